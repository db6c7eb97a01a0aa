/* Built without instrumentation. The compiler and the linker call the functions with reserved names (see the Makefile).
 */
#include "common/base.h"

#include "tests/cost/steps.h"

#include "common/buf.h"

#include <execinfo.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SITE_BYTES 16
#define BYTES_PER_STEP 32
#define BUSY_STEPS (1u << 16) /* the stack is recorded each time a site has taken so many more */
#define FRAMES_MAX 9
#define STACKS 4096

struct stack {
    size_t site;
    int depth;
    void *frames[FRAMES_MAX];
};

static struct steps *counting;
static struct stack stacks[STACKS];

/* NOLINTBEGIN(bugprone-reserved-identifier) */
extern const char __executable_start[];

static __attribute__((noinline)) void record_stack(size_t site)
{
    struct stack *s = &stacks[site % STACKS];
    s->site = site;
    s->depth = backtrace(s->frames, FRAMES_MAX);
}

static inline void count(const char *caller, size_t steps)
{
    if (counting == NULL)
        return;
    const size_t site = (size_t)(caller - __executable_start) / SITE_BYTES % STEPS_SITES;
    const uint32_t before = counting->at[site];
    counting->total += steps;
    counting->at[site] += (uint32_t)steps;
    if ((before ^ counting->at[site]) >= BUSY_STEPS)
        record_stack(site);
}

void __sanitizer_cov_trace_pc(void);
void __sanitizer_cov_trace_pc(void) { count(__builtin_return_address(0), 1); }

#define WRAP(type, name, parameters, arguments, bytes)                                                                 \
    type __real_##name parameters;                                                                                     \
    type __wrap_##name parameters;                                                                                     \
    type __wrap_##name parameters                                                                                      \
    {                                                                                                                  \
        type result = __real_##name arguments;                                                                         \
        count(__builtin_return_address(0), (size_t)(bytes) / BYTES_PER_STEP);                                          \
        return result;                                                                                                 \
    }
#define SCANNED(from, size) (result == NULL ? (size) : (size_t)((char *)result - (const char *)(from)))

WRAP(void *, memcpy, (void *to, const void *from, size_t size), (to, from, size), size)
WRAP(void *, memmove, (void *to, const void *from, size_t size), (to, from, size), size)
WRAP(int, memcmp, (const void *a, const void *b, size_t size), (a, b, size), result == 0 ? size : 0)
WRAP(void *, memchr, (const void *in, int c, size_t size), (in, c, size), SCANNED(in, size))
WRAP(void *, memmem, (const void *in, size_t size, const void *what, size_t n), (in, size, what, n), SCANNED(in, size))
WRAP(size_t, strlen, (const char *text), (text), result)

void steps_begin(struct steps *into) { counting = into; }
void steps_end(void) { counting = NULL; }
void steps_add(const void *caller, size_t steps) { count(caller, steps); }

void steps_add_bytes(int64_t bytes)
{
    if (counting == NULL)
        return;
    counting->allocated += MAX(bytes, (int64_t)0);
    counting->held += bytes;
    counting->peak = MAX(counting->peak, counting->held);
}

void steps_print_callers(size_t site)
{
    const struct stack *s = &stacks[site % STACKS];
    struct buf command = {0};
    char line[512];
    buf_printf(&command, "addr2line -f -p -s -e /proc/%d/exe %zx", (int)getpid(), site * SITE_BYTES);
    for (int i = 3; s->site == site && i < s->depth; i++) /* after the counter's frames and the site's */
        buf_printf(&command, " %zx", (size_t)((const char *)s->frames[i] - __executable_start) - 1);
    FILE *names = popen(command.data, "r"); /* NOLINT(cert-env33-c): the command has only numbers */
    while (names != NULL && fgets(line, sizeof line, names) != NULL)
        printf("        %s", line);
    if (names != NULL)
        pclose(names);
    buf_release(&command);
}
/* NOLINTEND(bugprone-reserved-identifier) */
