/* The node agent as a component: takes the pods bound to its node from the API, runs them, reports. */
#ifndef NODEAGENT_NODEAGENT_H
#define NODEAGENT_NODEAGENT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "nodeagent/node/agent_options.h"

struct nodeagent;

/* Texts are copied. ERR_PERMISSION, ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO: about root or images; the message names it. */
int nodeagent_new(struct env *env, const struct nodeagent_options *o, struct nodeagent **ret, struct err *reterr);
/* For a shutdown of the host. `stopped` runs later, unless the agent closes first. */
void nodeagent_stop_pods(struct nodeagent *a, void (*stopped)(void *arg), void *arg);
/* Stops reporting and looking; containers run on. */
void nodeagent_close(struct nodeagent *a, void (*closed)(void *arg), void *arg);

#endif
