/* The state of a component between its X_close(x, closed, arg) and the call of `closed`. Every component that closes
 * asynchronously embeds one. Zero-initialised is open. */
#ifndef COMMON_CLOSING_H
#define COMMON_CLOSING_H

#include "common/base.h"
#include "common/mem.h"

struct closing {
    bool begun;
    void (*closed)(void *arg); /* may be NULL */
    void *arg;
};

static inline void closing_begin(struct closing *c, void (*closed)(void *arg), void *arg)
{
    *c = (struct closing){.begun = true, .closed = closed, .arg = arg};
}

/* Calls `closed`. Takes a copy, because the component's memory is usually freed first. */
static inline void closing_end(struct closing c)
{
    if (c.closed != NULL)
        c.closed(c.arg);
}

/* Frees `component`, which holds `c`, and then calls `closed`. */
static inline void closing_free(struct closing c, void *component)
{
    mem_free(component);
    closing_end(c);
}

#endif
