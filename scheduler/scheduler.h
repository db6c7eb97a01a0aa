/* The component: gives every pending pod a node while it holds the Lease kube-system/kube-scheduler. */
#ifndef SCHEDULER_SCHEDULER_H
#define SCHEDULER_SCHEDULER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"

/* Each pod is a binding and an event. This limits the calls of one namespace. The Lease is exempt. */
#define SCHEDULER_CALLS_MAX 32

struct scheduler;
struct scheduler_config;

struct scheduler_options {
    struct kube_client *client; /* outlives it */
    const char *identity;       /* unique per process */
    const struct scheduler_config *config; /* profile.h; outlives it; NULL: the defaults */
    unsigned lease_ms, renew_ms, retry_ms; /* of the leader's Lease; 0: see leader.h */
};

struct scheduler *scheduler_new(struct env *env, const struct scheduler_options *o);
bool scheduler_leads(const struct scheduler *s);
void scheduler_metrics(const struct scheduler *s, struct buf *out);
void scheduler_close(struct scheduler *s, void (*closed)(void *arg), void *arg);

#endif
