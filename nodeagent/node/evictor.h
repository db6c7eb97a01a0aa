/* Node-pressure eviction; nodeagent.c owns it. Every ten seconds it checks the available memory, disk and process
 * IDs, and evicts pods one at a time until there is enough. It also evicts pods that exceed their storage limits. */
#ifndef NODEAGENT_NODE_EVICTOR_H
#define NODEAGENT_NODE_EVICTOR_H

#include "nodeagent/node/eviction.h"

struct nodeagent;
struct evictor;

struct evictor_options {
    struct nodeagent *agent;
    struct eviction rules;
    int64_t soft_grace_ms; /* maximum grace period for a soft threshold; a hard one gives none */
    const char *self;      /* the agent's executable, for helpers (host.h); copied */
};

struct evictor *evictor_new(const struct evictor_options *o);
bool evictor_pressure(const struct evictor *e, enum eviction_resource r);    /* false for NULL */
void evictor_close(struct evictor *e, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
