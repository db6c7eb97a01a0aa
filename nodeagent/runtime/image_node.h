/* Access to a node's images for `nodeagent image` (image_command.c), while the agent runs. The images are in the
 * agent's layouts, or in containerd, which ctr changes. All calls block. */
#ifndef NODEAGENT_RUNTIME_IMAGE_NODE_H
#define NODEAGENT_RUNTIME_IMAGE_NODE_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/image/image_ref.h"

/* In the node's directory: an index with the names that were imported into containerd. */
#define IMAGE_PINNED "pinned"

/* The agent calls this when it starts. `endpoint` NULL: it uses the built-in runtime. `preloaded` may be NULL. */
int image_node_describe(const char *root, const char *endpoint, const char *preloaded, struct err *reterr);

enum image_origin { IMAGE_PULLED, IMAGE_WAS_IMPORTED, IMAGE_PRELOADED };

struct image_row {
    const char *name;   /* canonical */
    const char *id;     /* "sha256:…" of its configuration; "": not known */
    const char *source; /* its digest in the registry or archive; "": not known */
    const char *size;   /* "5.6 MiB" */
    enum image_origin origin;
    struct image_row *next;
};

/* A container of a pod, running or not, or an image volume. */
struct image_use {
    const char *pod;  /* "namespace/name" */
    const char *name; /* canonical; "": not known */
    const char *id;
    struct image_use *next;
};

enum image_listing {
    IMAGE_LIST_NAMES,      /* [{"name", "target": {"digest"}}] */
    IMAGE_LIST_SIZES,      /* [{"id", "size"}] */
    IMAGE_LIST_CONTAINERS, /* [{"id", "image"}] */
};

/* The caller sets the first four fields and zeroes the rest. */
struct image_node {
    const char *name, *root, *architecture;
    int (*list)(struct image_node *n, enum image_listing listing, struct json **ret,
                struct err *reterr); /* containerd */

    struct arena arena;
    struct json_doc *doc;
    const char *endpoint, *preloaded;
    int lock;
    struct image_row *rows;
    struct image_use *uses;
};

/* With `changes`, it takes a lock that excludes other commands that change the node's images, until the release. */
int image_node_open(struct image_node *n, bool changes, struct err *reterr);
void image_node_release(struct image_node *n);
int image_node_read(struct image_node *n, struct err *reterr); /* fills `rows` and `uses` */
bool image_row_matches(const struct image_row *row, const struct image_ref *ref);

/* `layout` and `entries` are the result of image_import. */
int image_node_add(struct image_node *n, const char *layout, const struct json *entries, int64_t now_ms,
                   struct err *reterr);
/* After image_node_read. ERR_NOT_FOUND: the node has no such image; ERR_CONFLICT: it is in use; ERR_FORBIDDEN:
 * preloaded. */
int image_node_may_remove(struct image_node *n, const struct image_ref *ref, struct err *reterr);
int image_node_remove(struct image_node *n, const struct image_ref *ref, struct err *reterr);

#endif
