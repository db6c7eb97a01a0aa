/* OCI image layouts on disk: index.json and blobs/sha256. Their contents are validated when they are read. The image
 * store, garbage collection and `nodeagent image` use this. */
#ifndef NODEAGENT_IMAGE_IMAGE_LAYOUT_H
#define NODEAGENT_IMAGE_IMAGE_LAYOUT_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image_ref.h"

#define IMAGE_LAYERS_MAX 128
#define IMAGE_DIGEST_HEX 64
#define IMAGE_JSON_BYTES_MAX (4 * 1024 * 1024) /* size of an index, a manifest or a configuration */
#define IMAGE_INDEX_DEPTH_MAX 4
#define IMAGE_FULL_NAME_KEY                                                                                            \
    "io.containerd.image.name" /* an annotation; where it is set, the OCI name is only the tag */

/* The index, in `d`. ERR_NOT_FOUND: there is no layout; ERR_CORRUPT names the file. */
int image_layout_index(const char *layout, struct json_doc *d, struct json **ret, struct err *reterr);
/* A manifest or configuration by its digest, "sha256:…". ERR_CORRUPT: it has another digest, or is not JSON. */
int image_layout_blob(const char *layout, struct slice digest, struct json_doc *d, struct json **ret,
                      struct err *reterr);
/* True if such a result means that the file is of no use, as opposed to an error that may pass. */
static inline bool image_file_is_lost(int status) { return status == ERR_NOT_FOUND || status == ERR_CORRUPT; }
bool image_digest_valid(struct slice digest);

/* The manifest that `digest` names, or the one for Linux on `architecture` if it names an index of platforms.
 * ERR_NOT_FOUND: a blob is missing. ERR_FORMAT: the index has no such platform. */
int image_layout_manifest(const char *layout, struct slice digest, const char *architecture, struct json_doc *d,
                          struct json **ret, struct err *reterr);
const struct json *image_index_platform(const struct json *index, const char *architecture); /* its entry; NULL: none */
bool image_entry_is_for(const struct json *entry, const char *architecture);     /* the entry is for that platform */
bool image_entry_needs_less(const struct json *entry, const struct json *other); /* its CPU variant is lower */
/* Adds the digest of every blob that the index's images need, except for those of the manifest `without`.
 * False: a manifest cannot be read at present, so the result is incomplete and no blob may be removed. */
bool image_layout_needs(const char *layout, const struct json *index, struct slice without, struct json_doc *d,
                        struct map *ret);
int64_t image_manifest_size(const struct json *manifest); /* bytes of its layers, as they are stored */

/* These take an entry of the index. */
struct slice image_layout_name(const struct json *entry);
struct slice image_layout_digest(const struct json *entry); /* names the entry's blob */
struct slice
image_layout_source(const struct json *entry);           /* its digest in the registry or archive; empty: not known */
int64_t image_layout_added_ms(const struct json *entry); /* wall time; 0: not known */
bool image_layout_matches(const struct json *entry, const struct image_ref *ref);
/* The entry, in `d`; NULL: none, or no layout. */
const struct json *image_layout_find(const char *layout, const struct image_ref *ref, struct json_doc *d);
/* The time for an entry of another layout that must win over this one's, even if the clock was set back. */
int64_t image_layout_later_ms(const char *layout, const struct image_ref *ref, int64_t now_ms);

/* Changes of the index take a lock, because `nodeagent image` can run at the same time as the agent.
 * They replace a damaged index by an empty one. */
struct image_layout_addition {
    const struct json *entry; /* from another index; blobs are not checked */
    const char *name;         /* replaces entries with an equivalent name */
    const char *source;       /* "": not known */
    int64_t now_ms;
    enum file_durability durability;
};
int image_layout_add(const char *layout, const struct image_layout_addition *a, struct err *reterr);
int image_layout_drop(const char *layout, struct slice digest, struct err *reterr); /* every name of that manifest */
int image_layout_untag(const char *layout, const struct image_ref *ref, enum file_durability durability,
                       struct err *reterr); /* the entries that match */

#endif
