/* Gives the sandboxes of either runtime their host ports. It stands between the pod workers and the runtime, and keeps
 * one holder (host/host_ports.h) running for each sandbox with such ports. RUNTIME_SANDBOX_START completes only when they
 * are mapped, and RUNTIME_SANDBOX_STOP reaches the runtime only when they are not. agent_runtime.c owns it. */
#ifndef NODEAGENT_RUNTIME_POD_PORTS_H
#define NODEAGENT_RUNTIME_POD_PORTS_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/runtime/runtime.h"

struct pod_ports;

struct pod_ports_options {
    const char *root, *self, *pod_cidr; /* copied */
};

/* Replaces `runtime` with one that forwards to it. */
struct pod_ports *pod_ports_new(struct env *env, const struct pod_ports_options *o, struct runtime *runtime);
/* After the last call's `done`. The ports stay mapped. `stopped` runs once no child process is left, possibly inside
 * this call. */
void pod_ports_stop(struct pod_ports *all, void (*stopped)(void *arg), void *arg);
void pod_ports_free(struct pod_ports *all); /* after pod_ports_stop, or before the loop has run */

#endif
