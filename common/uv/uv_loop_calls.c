/* A worker queues its call, wakes the loop, and sleeps on a semaphore of its own. The API server's main.c creates it. */
#include "common/base.h"

#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_loop_calls.h"

#include <stdatomic.h>
#include <uv.h>

struct call {
    struct call *next;
    void (*fn)(void *arg);
    void *arg;
    uv_sem_t returned;
};

struct calls {
    uv_async_t wake;
    _Atomic(struct call *) waiting; /* at most one for each worker */
};

static void serve(uv_async_t *handle)
{
    struct calls *all = container_of(handle, struct calls, wake);
    for (struct call *c = atomic_exchange(&all->waiting, NULL), *next; c != NULL; c = next) {
        next = c->next; /* the call is on the worker's stack */
        c->fn(c->arg);
        uv_sem_post(&c->returned);
    }
}

static void call(void *impl, void (*fn)(void *arg), void *arg)
{
    struct calls *all = impl;
    struct call c = {.fn = fn, .arg = arg};
    int rv = uv_sem_init(&c.returned, 0);
    ASSERT(rv == 0); /* it takes no resource */
    while (!atomic_compare_exchange_weak(&all->waiting, &c.next, &c)) {
    }
    rv = uv_async_send(&all->wake);
    ASSERT(rv == 0);
    uv_sem_wait(&c.returned);
    uv_sem_destroy(&c.returned);
}

static void closed(uv_handle_t *handle) { mem_free(container_of((uv_async_t *)handle, struct calls, wake)); }
static void close_calls(void *seam) { uv_close((uv_handle_t *)&((struct calls *)seam)->wake, closed); }

struct loop_calls uv_loop_calls(struct uv_env *uv)
{
    struct calls *all = NEW(struct calls);
    const int rv = uv_async_init(uv_env_loop(uv), &all->wake, serve);
    ASSERT(rv == 0);                     /* the loop has its descriptor already */
    uv_unref((uv_handle_t *)&all->wake); /* the job that calls keeps the loop running */
    uv_env_add(uv, close_calls, all);
    return (struct loop_calls){call, all};
}
