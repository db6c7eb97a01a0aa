/* Starts the roll calls of common/kube/standby.h on the Leases of the controllers and the scheduler. masters.c owns the
 * state, and calls the roll when an API server falls silent. A watch does so when its client leaves. */
#ifndef APISERVER_CLUSTER_ROLL_CALL_H
#define APISERVER_CLUSTER_ROLL_CALL_H

#include "common/base.h"

#include "apiserver/cluster/self.h"

struct api_request;
struct selection;

#define ROLL_CALL_LEASES 2

struct roll_call {
    struct self_call call;
    bool repeats; /* another suspicion arose while the call was in flight */
};

struct roll_calls {
    struct roll_call of[ROLL_CALL_LEASES];
    struct roll_call of_standby[ROLL_CALL_LEASES]; /* the leader need not respond to these */
};

void roll_calls_init(struct roll_calls *all, struct apiserver *a);
void roll_calls_release(struct roll_calls *all);
struct roll_calls *masters_roll_calls(const struct apiserver *a); /* NULL: this API server is not registered */

/* Returns the roll call for a component's watch of its own Lease, and NULL for any other watch. */
struct roll_call *roll_call_of_watch(const struct api_request *r, const struct selection *s);
void roll_call_start(struct roll_call *c);

#endif
