/* Limits the pods that start at once; see start_queue.h. */
#include "common/base.h"

#include "nodeagent/oci/start_queue.h"

#define LOOK_MS 10

static size_t count_starts(const struct start_queue *q, uint64_t now_ns)
{
    size_t count = 0;

    LIST_FOR_EACH(at, q->calls)
    {
        const struct runtime_work *w = container_of(at, struct runtime_work, link);
        const bool starts = w->request->verb == RUNTIME_SANDBOX_START || w->request->verb == RUNTIME_CONTAINER_START;
        count += starts && now_ns - w->began_ns < START_COUNTS_MS * UINT64_C(1000000);
    }
    return count;
}

/* Starts one at a time, because each takes milliseconds of the event loop. */
static void look(struct timer *t)
{
    struct start_queue *q = container_of(t, struct start_queue, look);
    struct env *env = q->place->env;
    const uint64_t now_ns = clock_monotonic_ns(&env->clock);
    const bool has_room = count_starts(q, now_ns) < (size_t)STARTS_PER_CORE * MAX(q->place->facts.cpu_count, 1U);

    if (has_room) {
        struct runtime_work *w = LIST_FIRST(&q->waiting, struct runtime_work, link);
        ASSERT(w != NULL);
        list_remove(&w->link);
        list_push_back(q->calls, &w->link);
        w->began_ns = now_ns;
        q->start(w);
    }

    if (!list_empty(&q->waiting))
        loop_timer_start(&env->loop, t, has_room ? 1 : LOOK_MS);
}

void start_queue_init(struct start_queue *q)
{
    list_init(&q->waiting);
    timer_init(&q->look, look);
}

void start_queue_add(struct start_queue *q, struct runtime_work *w)
{
    list_push_back(&q->waiting, &w->link);
    if (!timer_armed(&q->look))
        look(&q->look);
}
