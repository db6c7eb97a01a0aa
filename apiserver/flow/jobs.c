/* Decides which jobs (request/job.h) get a worker, and in which order. core.c's hooks call it.
 *
 * Jobs wait for a worker in the order of levels and flows. The loop sees a worker's result only once in each iteration,
 * so a worker gets several jobs at once. A slow job runs alone, and first waits for its user's share of the workers. */
#include "common/base.h"

#include "apiserver/flow/flow_parts.h"
#include "apiserver/flow/shares.h"
#include "apiserver/request/job.h"
#include "common/mem.h"

#define BATCH_WEIGHT (128 * 1024) /* a batch that has reached it gets no further job: about 2 ms */
#define BLOCKS_OF_JOB 2           /* blocks of the JSON pool that an ordinary write takes */

struct queued {
    struct flow_piece piece; /* its level is a reference */
    struct list link;        /* entry in a batch, or in the parked jobs */
    struct fair_claim share; /* used only by a slow job */
    struct api_request *request;
    size_t weight;
};

struct batch {
    struct work work;
    struct flow *flow;
    struct list jobs;
    size_t count, weight;
    struct mem_pool blocks;
    uint64_t began_ns;
};

static uint64_t now_ns(const struct flow *f) { return clock_monotonic_ns(&f->api->env->clock); }
static size_t free_workers(const struct flow *f) { return workers_count(&f->api->env->workers) - f->jobs.busy; }
static size_t waiting_jobs(const struct flow *f) { return f->levels.piece_count[FLOW_WORKERS]; }
static uint64_t guess_ns(const struct queued *q) { return (uint64_t)q->weight * JOB_NS_A_BYTE; }

bool flow_wants_job(struct api_request *r, size_t weight)
{
    if (!r->api->bootstrapped) /* each job would add iterations to a long sequence of small writes */
        return false;
    return weight >= r->api->flow->options.job_weight_min;
}

/* A request without a level, such as an exec, competes as the catch-all schema does. */
static struct flow_piece piece_of(struct flow *f, const struct api_request *r)
{
    if (flow_cuts(r))
        return (struct flow_piece){
            .level = r->flow->count->level, .queue = r->flow->place.queue, .number = r->flow->job_number};
    flow_refresh(f);
    return (struct flow_piece){.level = f->counts[f->catch_all]->level};
}

static void enqueue(struct flow *f, struct queued *q)
{
    struct api_request *r = q->request;
    list_remove(&q->link);
    q->piece = piece_of(f, r);
    q->piece.resource = FLOW_WORKERS;
    flow_level_ref(q->piece.level);
    list_init(&q->piece.link);
    flow_levels_await(&f->levels, &q->piece);
    if (r->flow != NULL)
        r->flow->job_number = q->piece.number;
    loop_defer(&f->api->env->loop, &f->jobs.dispatch);
}

/* Other holders go first, so that they take turns even on one worker. */
static void unpark(struct flow *f, struct queued *finished)
{
    const uintptr_t last = (uintptr_t)finished->share.holder;
    fair_leave(&finished->share);
    for (int pass = 0; last != 0 && pass < 2; pass++) {
        LIST_FOR_EACH(node, &f->jobs.parked)
        {
            struct queued *q = container_of(node, struct queued, link);
            if ((pass == 1 || (uintptr_t)q->share.holder != last) && fair_grow(&q->share, 1))
                enqueue(f, q);
        }
    }
}

void flow_queue_job(struct api_request *r, size_t weight)
{
    struct flow *f = r->api->flow;
    struct queued *q = NEW(struct queued);
    *q = (struct queued){.request = r, .weight = weight};
    list_init(&q->link);
    metric_add(f->jobs.queued, 1);
    if (weight >= JOB_WEIGHT_SLOW) {
        const struct share_holder h = share_holder_of(&r->user);
        f->jobs.slow.capacity = workers_count(&f->api->env->workers);
        fair_join(&f->jobs.slow, h.name, h.percent, &q->share);
    }
    if (fair_grow(&q->share, 1))
        enqueue(f, q);
    else
        list_push_back(&f->jobs.parked, &q->link);
}

static void finish(struct queued *q)
{
    struct api_request *r = q->request;
    list_remove(&q->link);
    flow_level_unref(q->piece.level);
    unpark(r->api->flow, q);
    mem_free(q);
    job_finish(r);
}

static void move_blocks(struct mem_pool *from, struct mem_pool *to, size_t count)
{
    for (; count > 0 && from->count > 0; count--)
        mem_pool_give(to, mem_pool_take(from));
}

static void batch_run(struct work *work)
{
    struct batch *b = container_of(work, struct batch, work);
    LIST_FOR_EACH(node, &b->jobs)
    job_run(container_of(node, struct queued, link)->request);
}

static void feed_workers(struct flow *f);

static void batch_done(struct work *work)
{
    struct batch *b = container_of(work, struct batch, work);
    struct flow *f = b->flow;
    const uint64_t took_ns = now_ns(f) - b->began_ns;
    f->jobs.busy--;
    metric_add(f->jobs.running, -(int64_t)b->count);
    metric_add(f->jobs.completed, (int64_t)b->count);
    LIST_FOR_EACH(node, &b->jobs)
    {
        const struct queued *q = container_of(node, struct queued, link);
        const uint64_t ns = took_ns * q->weight / b->weight;
        flow_levels_charge(&f->levels, &q->piece, ns - MIN(ns, guess_ns(q)));
    }
    move_blocks(&b->blocks, &f->api->blocks, SIZE_MAX);
    feed_workers(f); /* first, so that the worker does not wait for these requests to continue */
    while (!list_empty(&b->jobs))
        finish(LIST_FIRST(&b->jobs, struct queued, link));
    mem_free(b);
}

static struct batch *batch_new(struct flow *f)
{
    struct batch *b = NEW(struct batch);
    b->work = (struct work){.run = batch_run, .done = batch_done};
    b->flow = f;
    list_init(&b->jobs);
    return b;
}

static void batch_add(struct batch *b, struct queued *q)
{
    metric_add(b->flow->jobs.queued, -1);
    if (!job_start(q->request, &b->blocks)) {
        finish(q);
        return;
    }
    flow_levels_charge(&b->flow->levels, &q->piece, guess_ns(q)); /* now, or one flow would get all free workers */
    list_push_back(&b->jobs, &q->link);
    b->count++;
    b->weight += q->weight;
}

static void batch_submit(struct batch *b)
{
    struct flow *f = b->flow;
    if (b->count == 0) {
        mem_free(b);
        return;
    }
    move_blocks(&f->api->blocks, &b->blocks, b->count * BLOCKS_OF_JOB);
    f->jobs.busy++;
    metric_add(f->jobs.running, (int64_t)b->count);
    b->began_ns = now_ns(f);
    env_submit(f->api->env, &b->work);
}

static size_t share_of(const struct flow *f, size_t jobs) { return (jobs + free_workers(f) - 1) / free_workers(f); }

/* A weight is only a guess. A batch therefore has one level, so that a slow job delays no job of another. */
static void feed_workers(struct flow *f)
{
    while (free_workers(f) > 0 && waiting_jobs(f) > 0) {
        const size_t share = share_of(f, waiting_jobs(f));
        struct batch *b = batch_new(f);
        struct flow_level *level = flow_levels_due(&f->levels, FLOW_WORKERS);
        do {
            struct queued *q = container_of(flow_levels_next(&f->levels, FLOW_WORKERS), struct queued, piece);
            if (b->count > 0 && q->weight >= JOB_WEIGHT_SLOW) {
                flow_levels_await(&f->levels, &q->piece);
                break;
            }
            batch_add(b, q);
        } while (b->count < share && b->weight < BATCH_WEIGHT && flow_levels_due(&f->levels, FLOW_WORKERS) == level);
        batch_submit(b);
    }
}

static void dispatch(struct deferred *d) { feed_workers(container_of(d, struct flow, jobs.dispatch)); }

void flow_jobs_init(struct flow *f)
{
    struct metrics *m = f->api->metrics;
    ASSERT(IMPLIES(f->api->env->workers.submit != NULL, f->api->calls.call != NULL));
    list_init(&f->jobs.parked);
    deferred_init(&f->jobs.dispatch, dispatch);
    metric_set(metrics_gauge(m, "apiserver_workers", "Worker threads."), (int64_t)f->api->env->workers.threads);
    f->jobs.queued = metrics_gauge(m, "apiserver_worker_jobs_queued", "Jobs that wait for a worker thread.");
    f->jobs.running = metrics_gauge(m, "apiserver_worker_jobs_running", "Jobs that worker threads have taken.");
    f->jobs.completed = metrics_counter(m, "apiserver_worker_jobs_total", "Jobs that worker threads have completed.");
}
