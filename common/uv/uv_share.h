/* Input's share of a turn of a libuv loop. The kernel may name hundreds of descriptors at once, each with work of a
 * millisecond behind it (a TLS handshake, a page of watch events). Who is refused returns and does nothing: its
 * descriptor is still ready and is named again at the next poll, after deferred calls and timers. Whoever was served
 * waits until all who were refused had their turn, as the kernel always names them in the same order. */
#ifndef COMMON_UV_UV_SHARE_H
#define COMMON_UV_UV_SHARE_H

#include "common/base.h"

#include <time.h>
#include <uv.h>

/* Of processor time: on a busy machine, a turn by the clock would be over with the first. */
#define UV_SHARE_NS (4 * 1000000)

/* Processor time of the calling thread. */
static inline uint64_t uv_share_cpu_ns(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t); /* every Linux has it */
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

struct uv_share {
    uint64_t turn_ms;     /* when the poll of the turn under way returned */
    uint64_t round;       /* of serving everybody once */
    bool refused;         /* somebody, in this turn */
    bool owing;           /* somebody was, in the last one */
    uint64_t wall_end_ns; /* of this turn's share, by the clock; it begins with the first who asks */
    uint64_t end_ns;      /* the same in processor time */
};

/* From a callback of a poll. `served_round` is the descriptor's own, 0 at first. */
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
    if (wall_ns >= s->wall_end_ns && uv_share_cpu_ns() >= s->end_ns) { /* only the second takes a call of the kernel */
        s->refused = true;
        return false;
    }
    *served_round = s->round;
    return true;
}

#endif
