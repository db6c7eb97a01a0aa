/* Admits requests, dispatches queued ones, and schedules the pieces of long responses. */
#include "common/base.h"

#include "apiserver/flow/flow_parts.h"
#include "apiserver/flow/shares.h"
#include "apiserver/request/selected_name.h"
#include "common/ledger.h"
#include "common/mem.h"
#include "common/siblings.h"

#include <stdlib.h>

#define TURN_NS (4 * 1000000) /* per event-loop iteration, for pieces of long responses and for late requests */
#define LATE_MS 8             /* a request that arrives later in an iteration is scheduled instead of started */
#define SEND_NS_A_BYTE 1      /* later cost of TLS and the kernel: 0.8 s per GB */
#define LET_IN 64             /* queued requests of a level that start in one iteration: a few milliseconds */
#define LOOK_MS 1000
#define SLOW_LOOK_MS 5000

static uint64_t now_ms(const struct flow *f) { return clock_monotonic_ms(&f->api->env->clock); }

void flow_dispatch_soon(struct flow *f)
{
    if (f->waiting > 0 && !f->api->closing)
        loop_defer(&f->api->env->loop, &f->dispatch);
}

/* --- accounting --- */

static void observe(struct flow_times *t, uint64_t ms)
{
    size_t i = 0;
    while (i < FLOW_BUCKETS && ms > flow_bounds_ms[i])
        i++;
    t->buckets[i]++;
    t->sum_ms += ms;
}

/* Removes the request from its queue, or releases its seats. */
static void give_back(struct flow *f, struct flow_ticket *t, enum flow_reason why)
{
    struct flow_count *c = t->count;
    const uint64_t now = now_ms(f);
    if (t->place.state == FLOW_WAITS) {
        c->waiting--;
        c->refused[why]++;
        observe(&c->waited_in_vain, now - t->place.since_ms);
        f->waiting--;
    } else if (t->place.state == FLOW_HAS_SEATS) {
        c->working--;
        c->seats -= t->place.seats;
        observe(&c->worked, now - t->place.since_ms);
    }
    flow_queues_leave(&c->level->queues, &t->place, now);
    flow_seats_post(f->board, c->level, now);
    flow_dispatch_soon(f);
}

static void refuse(struct flow *f, struct flow_ticket *t, enum flow_reason why)
{
    if (t->place.state == FLOW_OUT)
        t->count->refused[why]++;
    else
        give_back(f, t, why);
    request_fail_crowded(t->request, LIMIT_FLOW);
}

static void start_once(struct flow *f, struct timer *t, uint64_t delay_ms)
{
    if (!timer_armed(t))
        loop_timer_start(&f->api->env->loop, t, delay_ms);
}

static void begin(struct flow *f, struct flow_ticket *t, uint64_t waited_ms)
{
    struct flow_count *c = t->count;
    if (f->board != NULL)
        start_once(f, &f->slow, SLOW_LOOK_MS);
    c->dispatched++;
    c->working++;
    c->seats += t->place.seats;
    observe(&c->waited, waited_ms);
}

/* Cancels a scheduled piece of work or a scheduled start. */
static void forget_piece(struct flow *f, struct flow_ticket *t)
{
    flow_levels_forget(&f->levels, &t->piece);
    f->beginning -= t->begins;
    t->begins = false;
}

/* --- arriving requests --- */

bool flow_lasts(const struct route *r)
{
    return r->sub != NULL && (r->sub->connects != CONNECTS_NOT || strcmp(r->sub->name, "log") == 0);
}

/* Does the query contain this text? That is precise enough to estimate the work. */
static bool asks(const struct api_request *r, const char *words)
{
    struct slice query = r->x->request.query;
    return query.size > 0 && memmem(query.data, query.size, words, strlen(words)) != NULL;
}

static bool begins_with_objects(const struct api_request *watch)
{
    SCOPED(buf_release) struct buf version = {0};
    const bool resumes =
        request_query(watch, "resourceVersion", &version) && version.size > 0 && !slice_is(buf_slice(&version), "0");
    return !resumes || asks(watch, "sendInitialEvents");
}

/* Estimates how many objects the request reads. */
static size_t objects_of(const struct api_request *r)
{
    const struct route *route = &r->route;
    const enum route_verb verb = route->verb;
    bool many = verb == ROUTE_LIST || verb == ROUTE_DELETECOLLECTION || (verb == ROUTE_WATCH && begins_with_objects(r));
    if (!many || r->entry == NULL || r->entry->cache == NULL)
        return 1;
    size_t n = watch_cache_count_in(r->entry->cache, route->kind->namespaced ? route->namespace : SLICE(""));
    SCOPED(buf_release) struct buf text = {0};
    if (n > FLOW_OBJECTS_OF_SEAT && request_selected_name(r, &text).size > 0)
        n = 1;
    if (n > FLOW_OBJECTS_OF_SEAT && !asks(r, "Selector=") && request_query(r, "limit", &text)) {
        long long limit = strtoll(text.data, NULL, 10);
        n = limit > 0 ? MIN(n, (size_t)limit) : n;
    }
    return n;
}

static void await_loop(struct flow *f, struct flow_ticket *t, void (*work)(struct api_request *r))
{
    t->work = work;
    t->piece.level = t->count->level;
    t->piece.queue = t->place.queue;
    flow_levels_await(&f->levels, &t->piece);
    loop_defer(&f->api->env->loop, &f->work);
}

/* Starts a request that has its seats. A flood of simultaneous requests would block the event loop and delay more
 * important ones. Late in an iteration, requests therefore start in the order of levels and flows. */
static void go_on(struct flow *f, struct flow_ticket *t)
{
    const struct loop_turns *turns = f->api->env->loop.turns;
    if (f->beginning == 0 && (turns == NULL || now_ms(f) - turns->began_ms < LATE_MS)) {
        t->go(t->request);
        return;
    }
    t->begins = true;
    f->beginning++;
    await_loop(f, t, t->go);
}

static void enter_level(struct flow *f, struct flow_ticket *t)
{
    struct api_request *r = t->request;
    size_t at = 0;
    flow_refresh(f);
    while (at < f->schema_count && !flow_schema_matches(&f->schemas[at], &r->user, &r->route, r->x->request.path))
        at++;
    at = at == f->schema_count ? f->catch_all : at;
    t->count = f->counts[at];
    t->count->references++;
    struct flow_level *l = t->count->level;
    const uint64_t now = now_ms(f);
    uint64_t number = 0;
    unsigned seats = 1, free = 1;
    if (!l->queues.limits.exempt) {
        number = flow_number(&f->schemas[at], &r->user, &r->route);
        seats = flow_level_width(l, objects_of(r));
        free = flow_seats_claim(f->board, &f->levels, l, seats, now);
    }
    const enum flow_verdict verdict = flow_queues_arrive(&l->queues, &t->place, number, seats, free, now);
    flow_seats_post(f->board, l, now);
    switch (verdict) {
    case FLOW_GOES:
        begin(f, t, 0);
        go_on(f, t);
        break;
    case FLOW_QUEUED:
        t->count->waiting++;
        f->waiting++;
        start_once(f, &f->look, LOOK_MS);
        if (f->board != NULL)
            start_once(f, &f->poll, FLOW_POLL_MS);
        break;
    case FLOW_NO_SEAT: refuse(f, t, FLOW_REASON_NO_SEAT); break;
    case FLOW_QUEUE_FULL: refuse(f, t, FLOW_REASON_FULL); break;
    }
}

static struct slice kind_of(const struct flow_ticket *t) { return t->mutates ? SLICE("writes") : SLICE("reads"); }

static void uncount(struct flow *f, struct flow_ticket *t)
{
    --*(t->mutates ? &f->mutations : &f->reads);
    ledger_add(f->board, kind_of(t), -1);
    t->counted = false;
}

/* Without priority levels there are two limits. Administrators, health checks and the cluster's Leases are exempt. */
static void enter_without_levels(struct flow *f, struct flow_ticket *t)
{
    struct api_request *r = t->request;
    const size_t own = ++*(t->mutates ? &f->mutations : &f->reads);
    ledger_add(f->board, kind_of(t), 1);
    t->counted = true;
    if (own + ledger_held_elsewhere(f->board, kind_of(t)) >
            (t->mutates ? f->options.mutations_max : f->options.reads_max) &&
        !user_in_group(&r->user, SLICE("system:masters")) && !share_is_vital(&r->route, r->x->request.path)) {
        uncount(f, t);
        request_fail_crowded(r, LIMIT_FLOW);
        return;
    }
    t->go(r);
}

void flow_enter(struct api_request *r, void (*go)(struct api_request *r))
{
    struct flow *f = r->api->flow;
    bool watches = r->route.verb == ROUTE_WATCH;
    if (r->flow != NULL || flow_lasts(&r->route) || (watches && f->options.unfair)) {
        go(r);
        return;
    }
    struct flow_ticket *t = r->flow = NEW(struct flow_ticket);
    t->request = r;
    t->go = go;
    t->mutates = !route_reads(&r->route);
    list_init(&t->piece.link);
    if (f->options.unfair)
        enter_without_levels(f, t);
    else
        enter_level(f, t);
}

void flow_leave(struct api_request *r)
{
    struct flow_ticket *t = r->flow;
    struct flow *f = r->api->flow;
    if (t == NULL)
        return;
    if (t->counted)
        uncount(f, t);
    if (t->count == NULL)
        return;
    give_back(f, t, FLOW_REASON_GONE);
    forget_piece(f, t);
    if (t->count->level->quiescing)
        f->seen = UINT64_MAX; /* this may have been its last request */
    flow_count_unref(t->count);
    t->count = NULL;
}

void flow_forget(struct api_request *r)
{
    flow_leave(r);
    mem_free(r->flow);
    r->flow = NULL;
}

/* --- queued requests --- */

static struct flow_place *seat_next(struct flow *f, struct flow_level *l, uint64_t now)
{
    if (l->queues.waiting_count == 0)
        return NULL;
    struct flow_place *p = flow_queues_next(&l->queues, flow_seats_claim_next(f->board, &f->levels, l, now), now);
    flow_seats_post(f->board, l, now);
    return p;
}

/* All seats are assigned before any request continues, because a request may change the lists that this iterates
 * over. */
static void dispatch(struct deferred *d)
{
    struct flow *f = container_of(d, struct flow, dispatch);
    const uint64_t now = now_ms(f);
    struct list go;
    list_init(&go);
    for (size_t i = 0; i < f->levels.count; i++) {
        struct flow_level *l = f->levels.list[i];
        struct flow_place *p = NULL;
        for (int n = 0; n < LET_IN; n++) {
            p = seat_next(f, l, now);
            if (p == NULL)
                break;
            struct flow_ticket *t = container_of(p, struct flow_ticket, place);
            t->count->waiting--;
            f->waiting--;
            begin(f, t, p->waited_ms);
            list_push_back(&go, &p->in_queue);
        }
        if (p != NULL)
            flow_dispatch_soon(f);
    }
    while (!list_empty(&go)) {
        struct flow_ticket *t = container_of(go.next, struct flow_ticket, place.in_queue);
        list_remove(&t->place.in_queue);
        go_on(f, t);
    }
}

static void release_slow(struct flow *f, const struct flow_queues *q, uint64_t now)
{
    struct flow_place *p;
    while ((p = flow_queues_slow(q, now)) != NULL)
        give_back(f, container_of(p, struct flow_ticket, place), FLOW_REASON_GONE);
}

static void look(struct timer *timer)
{
    struct flow *f = container_of(timer, struct flow, look);
    const uint64_t now = now_ms(f);
    for (size_t i = 0; i < f->levels.count; i++) {
        const struct flow_queues *q = &f->levels.list[i]->queues;
        struct flow_place *p;
        release_slow(f, q, now);
        while ((p = flow_queues_expired(q, now)) != NULL)
            refuse(f, container_of(p, struct flow_ticket, place), FLOW_REASON_TIMEOUT);
    }
    if (f->waiting > 0)
        loop_timer_start(&f->api->env->loop, &f->look, LOOK_MS);
}

static void look_for_slow(struct timer *timer)
{
    struct flow *f = container_of(timer, struct flow, slow);
    const uint64_t now = now_ms(f);
    const bool others_wait = flow_seats_read(f->board, &f->levels, now);
    for (size_t i = 0; i < f->levels.count; i++) {
        const struct flow_queues *q = &f->levels.list[i]->queues;
        if (others_wait)
            release_slow(f, q, now);
        if (q->seats > 0)
            start_once(f, timer, SLOW_LOOK_MS);
    }
}

/* Waking the waiting processes whenever a seat is freed would cost a system call for each request of an overload. */
static void poll_seats(struct timer *timer)
{
    struct flow *f = container_of(timer, struct flow, poll);
    flow_dispatch_soon(f);
    if (f->waiting > 0)
        start_once(f, timer, FLOW_POLL_MS);
}

/* --- the time of the loop --- */

static uint64_t turn_of(const struct flow *f)
{
    const struct loop_turns *turns = f->api->env->loop.turns;
    return turns == NULL ? now_ms(f) : turns->began_ms;
}

static void do_piece(struct flow *f, struct flow_ticket *t)
{
    struct flow_count *c = t->count; /* the request may leave meanwhile */
    const uint64_t began_ns = clock_monotonic_ns(&f->api->env->clock);
    c->references++;
    t->sent_bytes = 0;
    f->beginning -= t->begins;
    t->begins = false;
    f->working = true;
    t->work(t->request);
    f->working = false;
    uint64_t ns = clock_monotonic_ns(&f->api->env->clock) - began_ns + t->sent_bytes * SEND_NS_A_BYTE;
    ns = MAX(ns, UINT64_C(1)); /* every piece costs something, also with a simulated clock */
    f->spent_ns += ns;
    flow_levels_charge(&f->levels, &t->piece, ns);
    flow_count_unref(c);
}

void flow_work(struct api_request *r, void (*work)(struct api_request *r))
{
    struct flow_ticket *t = r->flow;
    struct flow *f = r->api->flow;
    if (!flow_cuts(r)) {
        work(r);
        return;
    }
    if (!list_empty(&t->piece.link))
        return;
    if (f->turn != turn_of(f)) {
        f->turn = turn_of(f);
        f->spent_ns = 0;
    }
    if (!f->working && f->levels.piece_count[FLOW_LOOP] == 0 && f->spent_ns < TURN_NS) {
        t->work = work;
        t->piece.level = t->count->level;
        t->piece.queue = t->place.queue;
        do_piece(f, t);
        return;
    }
    await_loop(f, t, work);
}

/* Runs at least one piece, and each piece at most once, because a simulated clock does not advance here. */
static void work(struct deferred *d)
{
    struct flow *f = container_of(d, struct flow, work);
    struct flow_piece *p;
    size_t left = f->levels.piece_count[FLOW_LOOP];
    f->turn = turn_of(f);
    f->spent_ns = 0;
    while (left-- > 0 && f->spent_ns < TURN_NS && (p = flow_levels_next(&f->levels, FLOW_LOOP)) != NULL)
        do_piece(f, container_of(p, struct flow_ticket, piece));
    if (f->levels.piece_count[FLOW_LOOP] > 0)
        loop_defer(&f->api->env->loop, &f->work);
}

bool flow_cuts(const struct api_request *r) { return r->flow != NULL && r->flow->count != NULL; }

void flow_sends(struct api_request *r, size_t bytes)
{
    if (r->flow != NULL)
        r->flow->sent_bytes += bytes;
}

const char *flow_schema_uid(const struct api_request *r)
{
    return flow_cuts(r) && *r->flow->count->uid != '\0' ? r->flow->count->uid : NULL;
}

const char *flow_level_uid(const struct api_request *r)
{
    return flow_cuts(r) && *r->flow->count->level->uid != '\0' ? r->flow->count->level->uid : NULL;
}

/* --- life --- */

struct flow *flow_new(struct apiserver *a, const struct flow_options *o)
{
    struct flow *f = NEW(struct flow);
    f->api = a;
    f->options = *o;
    f->stored_schemas = a->caches[kinds_index(&kind_flowschema)];
    f->stored_levels = a->caches[kinds_index(&kind_prioritylevelconfiguration)];
    f->levels.seats =
        (o->reads_max == FLOW_NO_LIMIT ? 0 : o->reads_max) + (o->mutations_max == FLOW_NO_LIMIT ? 0 : o->mutations_max);
    f->board = siblings_board(a->siblings, "flow");
    f->seen = UINT64_MAX;
    deferred_init(&f->dispatch, dispatch);
    deferred_init(&f->work, work);
    timer_init(&f->look, look);
    timer_init(&f->poll, poll_seats);
    timer_init(&f->slow, look_for_slow);
    flow_jobs_init(f);
    return f;
}

void flow_stop(struct flow *f)
{
    loop_undefer(&f->api->env->loop, &f->dispatch);
    loop_timer_stop(&f->api->env->loop, &f->look);
    loop_timer_stop(&f->api->env->loop, &f->poll);
    loop_timer_stop(&f->api->env->loop, &f->slow);
}

void flow_free(struct flow *f)
{
    if (f == NULL)
        return;
    ASSERT(f->waiting == 0 && f->levels.piece_count[FLOW_LOOP] == 0);
    ASSERT(f->jobs.busy == 0);
    loop_undefer(&f->api->env->loop, &f->work);
    loop_undefer(&f->api->env->loop, &f->jobs.dispatch);
    for (size_t i = 0; i < f->schema_count; i++)
        flow_count_unref(f->counts[i]);
    for (size_t i = 0; i < f->levels.count; i++)
        flow_level_unref(f->levels.list[i]);
    mem_free(f->levels.list);
    mem_free(f->schemas);
    mem_free(f->counts);
    arena_clear(&f->arena);
    json_doc_free(f->doc);
    mem_free(f);
}
