/* Converts objects between the storage version and other versions of a kind (kind.h, stored_as), for caches,
 * responses and writes. Pure. */
#ifndef APISERVER_CONVERT_H
#define APISERVER_CONVERT_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

/* True if the stored form may differ from what clients read: in another version, or if the schema can change. */
static inline bool convert_reads(const struct kind *k) { return k->stored_as != NULL || k->type->rules != NULL; }

void convert_set_version(const struct kind *k, struct json_doc *d, struct json *object); /* apiVersion and kind */

/* The version of the custom resource `k` with that apiVersion. NULL: the CRD has none, or `k` is built in. */
const struct kind *convert_version_named(const struct kind *k, struct slice api_version);

/* The canonical form of an object that has just been converted to `k`. It gets no defaults: those of a custom resource
 * are set in the version that it is written or stored in. */
int convert_prune(const struct kind *k, struct json_doc *d, const struct json *object, struct json **ret,
                  struct err *reterr);

/* A custom resource stays in the version that was the storage version at its last write. Returns that version of `k`,
 * or NULL if the CRD no longer has it. */
const struct kind *convert_written_as(const struct kind *k, struct slice stored);

/* True if only the conversion webhook can turn `stored` into an object of `k`. The functions below refuse such an
 * object with ERR_EXPIRED, because pruning it by the schema of `k` would drop its fields. */
bool convert_needs_webhook(const struct kind *k, struct slice stored);

/* Appends what the webhook gets of `stored`: the object pruned and defaulted in its own version, which is *ret_from. */
int convert_for_webhook(const struct kind *k, struct slice stored, struct buf *out, const struct kind **ret_from,
                        struct err *reterr);

/* Converts `stored` to an object of `k`, in canonical form, in `d`. Requires convert_reads(k). ERR_BAD_REQUEST if
 * the result does not fit the table, which means a corrupt object or a bug in the hook. */
int convert_from_stored(const struct kind *k, struct json_doc *d, const struct json *stored, struct json **ret,
                        struct err *reterr);

/* The same for bytes, with or without a resourceVersion. ERR_CORRUPT if they are not JSON. */
int convert_bytes(const struct kind *k, struct slice stored, struct buf *out, struct err *reterr);

/* Converts `object`, decoded as the built-in kind `k`, to the storage version. The caller sets defaults and makes it canonical. */
void convert_to_stored(const struct kind *k, struct json_doc *d, struct json *object);

#endif
