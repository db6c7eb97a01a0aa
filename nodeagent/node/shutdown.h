/* Graceful node shutdown; nodeagent.c owns it. logind announces the host's shutdown and waits while pods terminate
 * in order of priority. A helper process talks to logind (host_linux_logind.c).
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

struct shutdown *shutdown_new(const struct shutdown_options *o); /* NULL: the plan is empty */
bool shutdown_is_near(const struct shutdown *s);                 /* no pods may start any more; false for NULL */
void shutdown_pod_came(struct shutdown *s, struct pod_worker *w);
void shutdown_pod_ended(struct shutdown *s); /* or has reported its status; NULL is fine */
void shutdown_close(struct shutdown *s, void (*closed)(void *arg),
                    void *arg); /* frees it; for NULL, `closed` runs immediately */

#endif
