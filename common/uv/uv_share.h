/* Limits the time that one kind of work takes in an iteration of a libuv loop. After a pause of the process, thousands
 * of connections are readable and thousands of timers are due at once. */
#ifndef COMMON_UV_UV_SHARE_H
#define COMMON_UV_UV_SHARE_H

#include "common/base.h"

#include <time.h>
#include <uv.h>

/* CPU time. On a busy machine, a share of wall time would end after the first item. */
#define UV_SHARE_NS (4 * UINT64_C(1000000))

/* CPU time of the calling thread. */
static inline uint64_t uv_share_cpu_ns(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t); /* every Linux has it */
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

/* Zero-initialised is unused. Its time begins with the first item. */
struct uv_share {
    uint64_t began_ns, began_cpu_ns;
    bool is_over;
};

/* True if another item may begin, which the first one always may. */
static inline bool uv_share_take(struct uv_share *s, uint64_t limit_ns)
{
    if (s->began_ns == 0)
        *s = (struct uv_share){.began_ns = uv_hrtime(), .began_cpu_ns = uv_share_cpu_ns()};
    else if (!s->is_over && uv_hrtime() - s->began_ns >= limit_ns) /* only the CPU time needs a system call */
        s->is_over = uv_share_cpu_ns() - s->began_cpu_ns >= limit_ns;
    return !s->is_over;
}

#endif
