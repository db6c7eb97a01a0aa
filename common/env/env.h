/* The seams through which every component meets the world. Components include nothing of libuv, sockets, files or
 * clocks: they are handed a `struct env`, real (uv_env.h) or simulated (tests/sim). All calls and callbacks happen on
 * the one loop thread of the component, except the `run` of a worker's job. */
#ifndef COMMON_ENV_H
#define COMMON_ENV_H

#include "common/env/clock.h"
#include "common/env/disk.h"
#include "common/env/http_client.h"
#include "common/env/log.h"
#include "common/env/loop.h"
#include "common/env/net.h"
#include "common/env/proc.h"
#include "common/env/random.h"
#include "common/env/workers.h"

struct env {
    struct loop loop;
    struct clock clock;
    struct random random;
    struct disk disk;
    struct net net;
    struct http_client http;
    struct proc proc;
    struct log *log;
    struct workers workers;
};

static inline void env_submit(struct env *env, struct work *work) { workers_submit(&env->workers, &env->loop, work); }

/* Whether the turn under way has gone on for so long that what can wait should. Whoever works on something in pieces asks after each,
 * and does one in any case. Never where time is not real. */
#define ENV_TURN_LATE_MS 5
static inline bool env_turn_is_late(struct env *env)
{
    const struct loop_turns *turns = env->loop.turns;
    return turns != NULL && clock_monotonic_ms(&env->clock) >= turns->began_ms + ENV_TURN_LATE_MS;
}

#endif
