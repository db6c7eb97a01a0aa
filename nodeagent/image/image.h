/* Images of the node. Three OCI layouts are searched: the node's own, for pulled images; the one that
 * `nodeagent image import` writes; and the preloaded one. The agent only reads the last two.
 *
 * Layers are unpacked once, with overlayfs marks for what they delete; a rename publishes them. A layer's directory is
 * named DIGEST, or DIGEST-HASH if the layer inherits attributes from those below it, HASH being of their digests.
 * The blob of a pulled layer that does not inherit is then replaced by a link to its directory.
 *
 * Requests go beside each other: one whose image and layers are there waits for nobody. Pulls are bounded, for each
 * registry too, so that one that accepts and says nothing leaves room for the others. */
#ifndef NODEAGENT_IMAGE_H
#define NODEAGENT_IMAGE_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/list.h"
#include "nodeagent/image/image_collect.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/pod/pod_spec.h"

#define IMAGE_PULL_STALL_MS (5 * 60 * 1000) /* without progress, as containerd's image_pull_progress_timeout */
#define IMAGE_UNPACK_TIMEOUT_MS (60 * 60 * 1000)
#define IMAGE_IMPORTED "imported" /* a layout in the node's directory */
#define IMAGE_UNPACKS_MAX 6 /* with this many running, a request unpacks only its next layer */
#define IMAGE_PULLS_MAX 8 /* a namespace gets half of what the others leave */
#define IMAGE_PULLS_OF_REGISTRY_MAX 3 /* and one more for a namespace that has none of them */

struct credential_providers;
struct image_store;

struct image_store_options {
    const char *root;       /* the node's own folder: <root>/images, <root>/layers */
    const char *preloaded;  /* an OCI layout, or NULL */
    const char *self;       /* this program, for its helpers (host.h) */
    const char *puller;     /* NULL: IMAGE_PULL_PROGRAM beside `self` */
    bool insecure_registry; /* pull over plain HTTP or with any certificate */
    const char *registries_conf; /* outlives the store; NULL: the host's */
    unsigned pull_stall_ms; /* 0: IMAGE_PULL_STALL_MS */
    unsigned sync_ms;       /* from a layer's unpacking to its sync; 0: IMAGE_SYNC_MS */
    struct credential_providers *providers; /* outlives the store; NULL: none */
};

/* ERR_NOT_FOUND or ERR_CORRUPT about the preloaded layout; the message names it. */
int image_store_new(struct env *env, const struct image_store_options *o, struct image_store **ret, struct err *reterr);
void image_store_free(struct image_store *s);                /* no request may be open */
const char *image_store_layers(const struct image_store *s); /* folder with one folder per layer */

struct image_request {
    const char *image; /* as the container names it; borrowed until done, like `credentials` */
    struct slice credentials; /* for the registry (credentials.h); empty: what this machine has for everybody */
    struct slice namespace;   /* whose share a pull takes */
    enum pod_pull pull;
    bool checks_access; /* a pulled image counts as absent unless image_access_allows it for these credentials */
    /* status: 0; ERR_INVALID (InvalidImageName), ERR_NOT_FOUND (ErrImageNeverPull), anything else: ErrImagePull. */
    void (*done)(struct image_request *r, int status, const struct err *why);
    void *data;

    bool needs_pull;      /* set inside image_ensure */
    bool pulled;          /* from a registry, as against: was there already */
    char id[80];          /* "sha256:…" of the configuration */
    char digest_ref[IMAGE_DIGEST_REF_SIZE]; /* by which a registry serves it; "": not known */
    struct buf layers;    /* folder names, topmost first, separated by ':'; released by the caller */
    struct json_doc *doc; /* owns config; freed by the caller */
    const struct json *config;
};
void image_ensure(struct image_store *s, struct image_request *r);
/* Nobody waits for it any more: a pull is ended, unless others wait for it, too. `done` follows, mostly with ERR_CANCELED. */
void image_cancel(struct image_store *s, struct image_request *r);

/* Begins to make room where it is needed (image_collect.h). `users`: who has containers. */
void image_store_collect(struct image_store *s, const struct image_users *users, unsigned high_percent,
                         unsigned low_percent);
void image_store_make_room(struct image_store *s, enum image_demand demand);
bool image_store_is_collecting(const struct image_store *s);
/* Looks at the disk now; for tests. */
void image_store_collect_now(struct image_store *s, void (*done)(void *arg), void *arg);

/* Names and sizes of what is there, for the Node's status: an array of {names, sizeBytes} in `d`, the `max` largest. */
struct json *image_store_list(struct image_store *s, struct json_doc *d, size_t max);

#endif
