/* The interface through which caches and responses call the conversion webhook of a CRD. proxy/converter.c
 * implements it. */
#ifndef APISERVER_CONVERTER_H
#define APISERVER_CONVERTER_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define CONVERSION_OBJECTS_MAX 500 /* objects per webhook call; more take several calls */

/* Embedded by the caller, which owns it again in `done`. `done` runs once, and never inside `start`. */
struct conversion {
    const struct kind *from, *to;
    const struct slice *objects; /* JSON, borrowed until done */
    size_t count;                /* at least one */
    struct buf *converted;       /* `count` buffers of the caller, filled in canonical form if the status is 0 */
    struct basis *basis;         /* the request's basis; NULL: none */
    void (*done)(struct conversion *c, int status, const struct err *why);
    void *data;
};

struct converter {
    void (*start)(void *impl, struct conversion *c);
    void *impl;
};

#endif
