/* Decides whether an event loop is stuck, from what another thread observes of it. The loop is stuck when it has
 * computed or been blocked for LOOP_STALL_MS without completing an iteration. Time in which it waits for a processor
 * does not count, because restarting the process would not help. http_thread.c observes, and keeps the loop busy
 * meanwhile. */
#ifndef COMMON_UV_LOOP_STALL_H
#define COMMON_UV_LOOP_STALL_H

#include "common/base.h"

#define LOOP_STALL_MS 1000
#define LOOP_STALL_SAMPLE_MS 100 /* between two samples */

struct loop_sample {
    uint64_t at_ms;      /* monotonic */
    uint64_t iterations; /* that the loop has completed */
    uint64_t cpu_ms;     /* CPU time of the loop's thread */
    bool runnable;       /* that thread runs, or waits for a processor */
};

/* Zero-initialised is ready for use. */
struct loop_stall {
    struct loop_sample last;
    uint64_t counted_ms;
};

/* Returns true if the loop is stuck. */
static inline bool loop_stall_observe(struct loop_stall *s, struct loop_sample now)
{
    /* A longer gap says nothing of the loop: no client asked, or the whole process or machine was paused. */
    const uint64_t elapsed_ms = MIN(now.at_ms - s->last.at_ms, (uint64_t)2 * LOOP_STALL_SAMPLE_MS);
    if (s->last.at_ms == 0 || now.iterations != s->last.iterations)
        s->counted_ms = 0;
    else
        s->counted_ms += MAX(now.cpu_ms - s->last.cpu_ms, now.runnable ? 0 : elapsed_ms);
    s->last = now;
    return s->counted_ms >= LOOP_STALL_MS;
}

#endif
