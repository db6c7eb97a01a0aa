/* The queue of TLS handshake steps; see uv_handshakes.h. */
#include "common/base.h"

#include "common/uv/uv_handshakes.h"

#include "common/mem.h"

static void admit(struct deferred *d);

void handshakes_init(struct handshakes *all, const struct workers *workers, struct loop *loop, struct clock *clock)
{
    *all = (struct handshakes){.workers = workers, .loop = loop, .clock = clock};
    list_init(&all->begun);
    list_init(&all->fresh);
    deferred_init(&all->admission, admit);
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

static bool has_room(const struct handshakes *all)
{
    return all->submitted < HANDSHAKE_STEPS_PER_THREAD * workers_count(all->workers);
}

static bool has_left(const struct handshake_step *step) { return step->client_left != NULL && step->client_left(step); }

/* False: its client has left, so it does no work. */
static bool submit(struct handshakes *all, struct handshake_step *step)
{
    const uint64_t now_ms = clock_monotonic_ms(all->clock);
    const bool on_loop = now_ms < all->on_loop_until_ms, works = !has_left(step);
    list_remove(&step->link);
    if (!works)
        step->status = err_set(&step->why, ERR_EOF, "the client left before its handshake began");

    all->submitted++;
    step->threaded_ms = on_loop ? UINT64_MAX : now_ms;
    workers_submit(on_loop ? &(struct workers){0} : all->workers, all->loop, &step->work);
    return works;
}

/* Each step in `begun` stems from one in `fresh`, so their priority starves no client. */
static void submit_waiting(struct handshakes *all)
{
    while (has_room(all) && !list_empty(&all->begun))
        (void)submit(all, LIST_FIRST(&all->begun, struct handshake_step, link));
    if (has_room(all) && !list_empty(&all->fresh))
        loop_defer(all->loop, &all->admission);
}

static struct handshake_step *next_fresh(struct handshakes *all)
{
    struct handshake_step *oldest = LIST_FIRST(&all->fresh, struct handshake_step, link);
    const bool is_crowded = clock_monotonic_ms(all->clock) - oldest->queued_ms >= HANDSHAKE_CROWDED_MS;

    /* A waiting step reads nothing, so only this closes the connection of a client that has left. */
    return !is_crowded || has_left(oldest) ? oldest : container_of(all->fresh.prev, struct handshake_step, link);
}

/* Runs once in an iteration. */
static void admit(struct deferred *d)
{
    struct handshakes *all = container_of(d, struct handshakes, admission);
    for (size_t begun = 0; begun < HANDSHAKES_PER_ITERATION && has_room(all) && !list_empty(&all->fresh);)
        begun += submit(all, next_fresh(all));
    submit_waiting(all);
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
                                    .queued_ms = clock_monotonic_ms(all->clock),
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
