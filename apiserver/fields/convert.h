/* Versions of a kind: objects of what is stored become objects of another version of it and back (kind.h, stored_as).
 * Pure. */
#ifndef APISERVER_CONVERT_H
#define APISERVER_CONVERT_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

/* Is what is stored something else than what clients read? Of another version it is, and where a schema may have
 * changed since. */
static inline bool convert_reads(const struct kind *k) { return k->stored_as != NULL || k->type->rules != NULL; }

/* A custom resource stays in the version that was the storage version at its last write. Returns that version of `k`,
 * or NULL if the CRD no longer has it. */
const struct kind *convert_written_as(const struct kind *k, struct slice stored);

/* True if only the conversion webhook can turn `stored` into an object of `k`. The functions below refuse such an
 * object with ERR_EXPIRED, because pruning it by the schema of `k` would drop its fields. */
bool convert_needs_webhook(const struct kind *k, struct slice stored);

/* Appends what the webhook gets of `stored`: the object pruned and defaulted in its own version, which is *ret_from. */
int convert_for_webhook(const struct kind *k, struct slice stored, struct buf *out, const struct kind **ret_from,
                        struct err *reterr);

/* `stored` as an object of `k`, in canonical form, in `d`. convert_reads(k). ERR_BAD_REQUEST when what the
 * conversion made does not fit the table, which is a damaged object or a mistake in the hook. */
int convert_from_stored(const struct kind *k, struct json_doc *d, const struct json *stored, struct json **ret,
                        struct err *reterr);

/* The same on bytes, which may or may not carry a resourceVersion. ERR_CORRUPT when they are no JSON. */
int convert_bytes(const struct kind *k, struct slice stored, struct buf *out, struct err *reterr);

/* Turns `object`, decoded as `k` has it, into what is stored. Its defaults are filled and it is put into canonical form
 * by whoever writes it. */
void convert_to_stored(const struct kind *k, struct json_doc *d, struct json *object);

#endif
