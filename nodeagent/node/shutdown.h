/* The machine is about to end: its logind says so, and waits while pods end in their order. A process of its own talks
 * to it (host_linux_logind.c).
 *
 *   WATCHING ──"shutdown"──▶ ENDING group 0 ─▶ ENDING group 1 ─▶ … ─▶ OVER, logind may go on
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
    const char *self; /* this program, for its helpers (host.h); copied */
};

struct shutdown *shutdown_new(const struct shutdown_options *o); /* NULL: the plan is empty */
bool shutdown_is_near(const struct shutdown *s);                 /* no pods begin any more. NULL: no */
void shutdown_pod_came(struct shutdown *s, struct pod_worker *w);
void shutdown_pod_ended(struct shutdown *s);                                   /* or has told the API. NULL is fine */
void shutdown_close(struct shutdown *s, void (*closed)(void *arg), void *arg); /* and frees it; NULL: closed at once */

#endif
