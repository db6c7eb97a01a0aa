/* Stops the pods in order of priority when the host shuts down; nodeagent.c owns it.
 *
 * By default SIGPWR announces that, and the pods are halted: their containers start again after the boot. With a plan
 * from the flags, the pods fail as under a kubelet. logind then announces the shutdown earlier, and waits. A helper
 * process talks to it (host_linux_logind.c).
 *
 * A group ends when its pods have stopped and their CSI volumes are unmounted. The default plan takes each group in two
 * stages, first the pods with such volumes, because the priority of their drivers and servers may be no higher.
 *
 *   WATCHING ──"shutdown"──▶ ENDING group 0 ─▶ ENDING group 1 ─▶ … ─▶ OVER: logind may continue
 *      ▲                        │                                      │
 *      └───────"canceled"───────┴──────────────────────────────────────┘ */
#ifndef NODEAGENT_NODE_SHUTDOWN_H
#define NODEAGENT_NODE_SHUTDOWN_H

#include "nodeagent/node/shutdown_plan.h"

struct nodeagent;
struct shutdown;
struct pod_worker;

struct shutdown_options {
    struct nodeagent *agent;
    struct shutdown_plan plan;
    const char *self; /* the agent's executable, for helpers (host.h); copied */
};

struct shutdown *shutdown_new(const struct shutdown_options *o);
/* The shutdown cannot be canceled any more. `over` runs later, when the pods have stopped. */
void shutdown_now(struct shutdown *s, void (*over)(void *arg), void *arg);
bool shutdown_is_reported(const struct shutdown *s); /* the Node is not ready because of it; false for NULL */
void shutdown_pod_came(struct shutdown *s, struct pod_worker *w);
void shutdown_pod_ended(struct shutdown *s); /* or has reported its status; NULL is fine */
void shutdown_close(struct shutdown *s, void (*closed)(void *arg), void *arg); /* frees it */

#endif
