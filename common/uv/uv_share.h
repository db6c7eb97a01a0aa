/* Limits the time that input takes in one iteration of a libuv loop. The kernel may report hundreds of ready
 * descriptors, each with a millisecond of work (a TLS handshake, a page of watch events). A callback that is refused
 * returns at once. Its descriptor is reported again at the next poll, after deferred calls and timers. The kernel
 * always reports descriptors in the same order, so one that was served waits until all refused ones have been
 * served. */
#ifndef COMMON_UV_UV_SHARE_H
#define COMMON_UV_UV_SHARE_H

#include "common/base.h"

#include <time.h>
#include <uv.h>

/* CPU time. On a busy machine, a slice of wall time would end after the first descriptor. */
#define UV_SHARE_NS (4 * 1000000)

/* CPU time of the calling thread. */
static inline uint64_t uv_share_cpu_ns(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t); /* every Linux has it */
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

struct uv_share {
    uint64_t turn_ms;     /* when the current iteration's poll returned */
    uint64_t round;       /* a round serves each descriptor once */
    bool refused;         /* a descriptor was refused in this iteration */
    bool owing;           /* one was refused in the previous iteration */
    uint64_t wall_end_ns; /* the slice's end in wall time; it starts at the first request */
    uint64_t end_ns;      /* the same in CPU time */
};

/* Call it from a poll callback. `served_round` belongs to the descriptor and starts at 0. */
static inline bool uv_share_take(struct uv_share *s, const uv_loop_t *loop, uint64_t *served_round)
{
    const uint64_t turn_ms = uv_now(loop);
    if (s->round == 0 || turn_ms != s->turn_ms) {
        s->owing = s->refused;
        s->round += !s->owing;
        s->turn_ms = turn_ms;
        s->refused = false;
        s->wall_end_ns = 0;
    }
    if (s->owing && *served_round == s->round)
        return false;
    const uint64_t wall_ns = uv_hrtime();
    if (s->wall_end_ns == 0) {
        s->wall_end_ns = wall_ns + UV_SHARE_NS;
        s->end_ns = uv_share_cpu_ns() + UV_SHARE_NS;
    }
    if (wall_ns >= s->wall_end_ns && uv_share_cpu_ns() >= s->end_ns) { /* only the second test needs a system call */
        /* One that was served in this round is owed nothing. Otherwise the loop would spin while it waits for itself. */
        s->refused = s->refused || *served_round != s->round;
        return false;
    }
    *served_round = s->round;
    return true;
}

#endif
