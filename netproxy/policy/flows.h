/* Deletes the tracked connections of a pod's address before another pod uses it. Policies judge a packet by its
 * connection, so the peers of a former pod could otherwise send "replies" to an isolated one. ports.c owns this.
 *
 * A pass over the kernel's table takes milliseconds even if that is empty. So it runs when a pod leaves, and a new pod
 * waits only if its address may have connections. The first pass finds those that earlier pods have left. */
#ifndef NETPROXY_POLICY_FLOWS_H
#define NETPROXY_POLICY_FLOWS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/map.h"
#include "common/nft/conntrack.h"

struct flows {
    struct env *env;
    void (*passed)(void *arg); /* after each pass */
    void *arg;
    enum flows_state { FLOWS_UNKNOWN, FLOWS_SURVEYING, FLOWS_IDLE, FLOWS_SWEEPING } state;
    struct map addresses; /* struct ip → enum use, for those that may have connections */
    struct buf networks;  /* the bridge's, during the survey */
    struct conntrack_work work;
    struct timer step;
    bool has_failed; /* the last pass */
};

void flows_init(struct flows *f, struct env *env, void (*passed)(void *arg), void *arg);
void flows_start(struct flows *f); /* may be repeated */
void flows_stop(struct flows *f);  /* frees its memory; it may be started again */

void flows_note(struct flows *f, const struct ip *address);   /* it may have another pod's connections */
void flows_forget(struct flows *f, const struct ip *address); /* deletes its connections soon */
/* For a pod that has no connections yet: deletes any others, and returns NULL once there are none. Else the reason. */
const char *flows_clear(struct flows *f, const struct ip *address);

#endif
