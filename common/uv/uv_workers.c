/* Implements struct workers on libuv's thread pool. The threads start with the first job. */
#include "common/base.h"

#include "common/mem.h"
#include "common/uv/uv_workers.h"

#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>
#include <uv.h>

#define LOOKUP_THREADS 2 /* DNS lookups share the pool, and may block for seconds */
#define NICENESS 5       /* when all cores are busy, the loop gets one first */

struct queued {
    uv_work_t request;
    struct work *work;
};

static void run(uv_work_t *request)
{
    static _Thread_local bool is_lowered;
    struct work *work = container_of(request, struct queued, request)->work;
    if (!is_lowered) { /* on Linux each thread has a priority of its own */
        const id_t self = (id_t)gettid();
        (void)setpriority(PRIO_PROCESS, self,
                          getpriority(PRIO_PROCESS, self) + NICENESS); /* jobs run at any priority */
        is_lowered = true;
    }
    work_run(work);
}

static void finish(uv_work_t *request, int status)
{
    struct queued *q = container_of(request, struct queued, request);
    struct work *work = q->work;
    ASSERT(status == 0); /* nothing cancels it */
    mem_free(q);
    work->done(work);
}

static void submit(void *impl, struct work *work)
{
    struct queued *q = NEW(struct queued);
    q->work = work;
    const int rv = uv_queue_work(impl, &q->request, run, finish);
    ASSERT(rv == 0); /* it fails only without a callback */
}

void uv_env_add_workers(struct uv_env *uv, size_t threads)
{
    char size[24];
    threads = MIN(threads > 0 ? threads : uv_available_parallelism(), (size_t)WORKERS_MAX);
    (void)snprintf(size, sizeof size, "%zu", threads + LOOKUP_THREADS);
    (void)uv_os_setenv("UV_THREADPOOL_SIZE", size); /* libuv's only way to set it; the default is 4 */
    uv_env_env(uv)->workers = (struct workers){submit, uv_env_loop(uv), threads};
}

void uv_env_add_idle_workers(struct uv_env *uv)
{
    uv_env_env(uv)->workers = (struct workers){.submit = submit, .impl = uv_env_loop(uv)};
}
