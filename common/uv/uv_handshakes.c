/* The queue of TLS handshake steps; see uv_handshakes.h. */
#include "common/base.h"

#include "common/uv/uv_handshakes.h"

#include "common/mem.h"

void handshakes_init(struct handshakes *all, const struct workers *workers, struct loop *loop, struct clock *clock)
{
    *all = (struct handshakes){.workers = workers, .loop = loop, .clock = clock};
    list_init(&all->begun);
    list_init(&all->fresh);
}

static void step_free(struct handshake_step *step)
{
    if (step->done == NULL)
        tls_session_free(step->session);
    buf_release(&step->received);
    buf_release(&step->plain);
    buf_release(&step->wire);
    mem_free(step);
}

/* Each step in `begun` stems from one in `fresh`, so their priority starves no client. */
static void submit_waiting(struct handshakes *all)
{
    while (all->submitted < HANDSHAKE_STEPS_PER_THREAD * workers_count(all->workers)) {
        struct list *queue = list_empty(&all->begun) ? &all->fresh : &all->begun;
        struct handshake_step *step = LIST_FIRST(queue, struct handshake_step, link);
        if (step == NULL)
            return;
        list_remove(&step->link);
        if (step->client_left != NULL && step->client_left(step))
            step->status = err_set(&step->why, ERR_EOF, "the client left before its handshake began");
        all->submitted++;
        const uint64_t now_ms = clock_monotonic_ms(all->clock);
        const bool on_loop = now_ms < all->on_loop_until_ms;
        step->threaded_ms = on_loop ? UINT64_MAX : now_ms;
        workers_submit(on_loop ? &(struct workers){0} : all->workers, all->loop, &step->work);
    }
}

static void run(struct work *work)
{
    struct handshake_step *step = container_of(work, struct handshake_step, work);
    if (step->status == 0)
        step->status = tls_session_receive(step->session, buf_slice(&step->received), &step->plain, &step->wire,
                                           &step->open, &step->why);
}

static void finish(struct work *work)
{
    struct handshake_step *step = container_of(work, struct handshake_step, work);
    const uint64_t now_ms = clock_monotonic_ms(step->all->clock);
    if (now_ms - MIN(now_ms, step->threaded_ms) >= HANDSHAKE_STARVED_MS)
        step->all->on_loop_until_ms = now_ms + HANDSHAKE_ON_LOOP_MS;
    step->all->submitted--;
    submit_waiting(step->all);
    if (step->done != NULL)
        step->done(step);
    step_free(step);
}

struct handshake_step *handshake_step_start(struct handshakes *all, const struct handshake_step *like,
                                            struct slice received)
{
    ASSERT(like->done != NULL);
    struct handshake_step *step = NEW(struct handshake_step);
    *step = (struct handshake_step){.session = like->session,
                                    .has_begun = like->has_begun,
                                    .client_left = like->client_left,
                                    .done = like->done,
                                    .data = like->data,
                                    .all = all,
                                    .work = {.run = run, .done = finish}};
    buf_append_slice(&step->received, received);
    list_push_back(step->has_begun ? &all->begun : &all->fresh, &step->link);
    submit_waiting(all);
    return step;
}

void handshake_step_abandon(struct handshake_step *step)
{
    step->done = NULL;
    if (list_empty(&step->link)) /* submitted */
        return;
    list_remove(&step->link);
    step_free(step);
}
