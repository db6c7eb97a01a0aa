/* The seam to whoever converts objects between versions of a custom resource: its webhook (proxy/converter.c). */
#ifndef APISERVER_CONVERTER_H
#define APISERVER_CONVERTER_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

/* Embedded by the caller, whose all of it is again in `done`: that runs once, never inside the start. */
struct conversion {
    const struct kind *from, *to;
    const struct slice *objects; /* JSON, borrowed until done */
    size_t count;                /* one at least */
    struct buf *converted;       /* as many, of the caller: filled in canonical form when the status is 0 */
    void (*done)(struct conversion *c, int status, const struct err *why);
    void *data;
};

struct converter {
    void (*start)(void *impl, struct conversion *c);
    void *impl;
};

#endif
