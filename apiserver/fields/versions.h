/* Converts a custom resource between its versions for the pure code that decides a write. That code cannot wait for a
 * conversion webhook. A conversion whose result is not known yet therefore fails and is noted as wanted. The driver
 * (write/write_convert.c) calls the webhook, records the result, and repeats the decision, which then gets further. */
#ifndef APISERVER_FIELDS_VERSIONS_H
#define APISERVER_FIELDS_VERSIONS_H

#include "apiserver/fields/kind.h"
#include "common/buf.h"
#include "common/map.h"
#include "common/mem.h"

/* The conversions for one state of one object. Zero-initialised is empty. */
struct versions {
    struct map known; /* by version and object */
    struct arena memory;
    size_t count, bytes;
    const struct kind *from, *to; /* source and target of the wanted conversion; NULL: none is wanted */
    struct buf wanted;            /* its object */
};

/* A copy of `object` in version `to`, without defaults. `vs` may be NULL if no webhook can be called. An error is the
 * webhook's, unless versions_wait is true afterwards. */
int versions_convert(struct versions *vs, struct json_doc *d, const struct json *object, const struct kind *from,
                     const struct kind *to, struct json **ret, struct err *reterr);

static inline bool versions_wait(const struct versions *vs) { return vs != NULL && vs->to != NULL; }

/* Records the result of the wanted conversion: the object's JSON, or with a `status` the error's message. */
void versions_record(struct versions *vs, int status, struct slice result);
void versions_release(struct versions *vs); /* it is empty afterwards */

#endif
