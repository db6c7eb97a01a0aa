/* A time slice of an event-loop iteration, for work that can be interrupted. A worker runs until its slice ends, and
 * continues in later iterations. All slices of an iteration together leave time for urgent work. */
#ifndef COMMON_KUBE_CLIENT_SHARE_H
#define COMMON_KUBE_CLIENT_SHARE_H

#include "common/base.h"
#include "common/env/env.h"

#define SHARE_NS (3 * 1000000)       /* time slice of one worker */
#define SHARE_TURN_NS (10 * 1000000) /* after this much of an iteration, a slice is one piece of work */

struct share {
    struct env *env;
    uint64_t end_ns;
};

/* To be called from a deferred call or a timer. */
static inline struct share share_begin(struct env *env)
{
    uint64_t end = clock_monotonic_ns(&env->clock) + SHARE_NS;
    if (env->loop.turns != NULL)
        end = MIN(end, env->loop.turns->began_ms * 1000000 + SHARE_TURN_NS);
    return (struct share){env, end};
}

/* Always false in simulated time. */
static inline bool share_is_over(const struct share *s) { return clock_monotonic_ns(&s->env->clock) >= s->end_ns; }

#endif
