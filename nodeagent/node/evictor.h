/* The node protects itself: it looks every ten seconds at what is left of its memory, disk and process ids, and ends
 * pods, one after the other, until there is enough; and those whose files take more of the disk than they may. */
#ifndef NODEAGENT_NODE_EVICTOR_H
#define NODEAGENT_NODE_EVICTOR_H

#include "nodeagent/node/eviction.h"

struct nodeagent;
struct evictor;

struct evictor_options {
    struct nodeagent *agent;
    struct eviction rules;
    int64_t soft_grace_ms; /* the longest that a pod has to end when a soft threshold ends it; a hard one gives none */
    const char *self;      /* this program, for its helpers (host.h); copied */
};

struct evictor *evictor_new(const struct evictor_options *o);
bool evictor_pressure(const struct evictor *e, enum eviction_resource r);    /* NULL: no */
void evictor_close(struct evictor *e, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
