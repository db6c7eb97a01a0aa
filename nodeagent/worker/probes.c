/* A probe, per container and kind:
 *
 *   OFF ──probe_wanted──▶ ON: timer ──▶ handler ──▶ tally ──▶ timer …     off again as soon as it is not wanted
 *
 * Where it goes off and on while a handler is open, the old handler's outcome is dropped and the first run waits for it. */
#include "common/base.h"
#include "nodeagent/worker/probes.h"

#include "common/mem.h"
#include "nodeagent/worker/handler.h"

/* A kubelet probes an unready container at each sync of its pod: twice as it starts, and then about every minute. */
#define EARLY_PAUSE_MS 1000
#define EARLY_SPAN_MS 2000
#define UNREADY_PAUSE_MS_MAX 60000

enum probe_result probe_tally_add(struct probe_tally *t, const struct pod_probe *p, bool ok)
{
    t->in_a_row = t->last_ok == ok ? t->in_a_row + 1 : 1;
    t->last_ok = ok;
    if (t->in_a_row < (ok ? p->success_threshold : p->failure_threshold))
        return PROBE_UNDECIDED;
    return ok ? PROBE_SUCCESS : PROBE_FAILURE;
}

bool probe_wanted(const struct pod *p, const struct pod_observed *o, size_t index, enum pod_probe_kind kind)
{
    const struct pod_observed_container *c = &o->containers[index];
    bool exists = p->containers[index].probes[kind].handler.kind != POD_HANDLER_NONE;
    bool waits = p->containers[index].init && !p->containers[index].sidecar;
    if (!exists || waits || c->state != POD_CONTAINER_RUNNING || c->post_starting)
        return false;
    if (kind == POD_PROBE_STARTUP)
        return !c->started && !pod_is_stopping(p, o) && c->kill_reason[0] == '\0';
    if (kind == POD_PROBE_LIVENESS)
        return c->started && !pod_is_stopping(p, o) && c->kill_reason[0] == '\0';
    return c->started; /* readiness counts until the end */
}

struct probe_schedule probe_schedule_make(const struct pod_probe *p, enum pod_probe_kind kind, uint64_t age_ms,
                                          bool ready)
{
    const uint64_t period_ms = (uint64_t)p->period_s * 1000, earliest_ms = MAX(age_ms, (uint64_t)p->delay_s * 1000);
    const uint64_t tick_ms = (earliest_ms / period_ms + 1) * period_ms;
    const bool waits_for_tick = kind == POD_PROBE_LIVENESS || (kind == POD_PROBE_READINESS && ready);
    const uint64_t first_ms = waits_for_tick ? tick_ms : earliest_ms;
    return (struct probe_schedule){.first_ms = first_ms, .tick_ms = tick_ms, .run_ms = first_ms};
}

bool probe_failure_counts(const struct probe_schedule *s, enum pod_probe_kind kind, bool ready)
{
    return kind == POD_PROBE_READINESS ? ready || s->run_ms > s->first_ms : s->run_ms >= s->tick_ms;
}

uint64_t probe_schedule_advance(struct probe_schedule *s, const struct pod_probe *p, enum pod_probe_kind kind, bool is_awaited)
{
    const uint64_t retry_ms = s->run_ms < s->first_ms + EARLY_SPAN_MS ? EARLY_PAUSE_MS : UNREADY_PAUSE_MS_MAX;
    uint64_t pause_ms = (uint64_t)p->period_s * 1000;
    if (kind == POD_PROBE_READINESS && is_awaited)
        pause_ms = MIN(pause_ms, retry_ms);
    else if (kind == POD_PROBE_STARTUP && s->run_ms < s->tick_ms)
        pause_ms = MIN(s->tick_ms - s->run_ms, retry_ms);
    s->run_ms += pause_ms;
    return pause_ms;
}

struct probe {
    struct probes *of;
    size_t index;
    enum pod_probe_kind kind;
    bool on, due; /* due: runs as soon as the handler before is through */
    unsigned attempts;
    uint64_t begun_ms;
    struct probe_schedule schedule;
    struct probe_tally tally;
    unsigned outcomes[3]; /* failed, successful, unknown */
    struct timer timer;
    struct handler handler;
};

struct probes {
    struct probes_options o;
    const struct pod *pod;
    const struct pod_observed *observed;
    struct probe *probes; /* POD_PROBE_COUNT for each container */
    size_t count;
    bool stopped;
};

static uint64_t now_ms(const struct probes *s) { return clock_monotonic_ms(&s->o.env->clock); }

static const struct pod_probe *spec_of(const struct probe *p) { return &p->of->pod->containers[p->index].probes[p->kind]; }

static void run(struct probe *p)
{
    struct probes *s = p->of;
    struct handler_options o = {.env = s->o.env, .runtime = s->o.runtime, .pod = s->pod, .index = p->index,
                                .attempt = p->attempts - 1, .address = s->observed->address, .what = &spec_of(p)->handler,
                                .timeout_ms = spec_of(p)->timeout_s * 1000};
    p->due = false;
    p->begun_ms = now_ms(s);
    handler_start(&p->handler, &o);
}

static void on_timer(struct timer *t)
{
    struct probe *p = container_of(t, struct probe, timer);
    if (p->handler.open)
        p->due = true;
    else
        run(p);
}

static void again(struct probe *p, bool is_awaited)
{
    uint64_t next_ms = p->begun_ms + probe_schedule_advance(&p->schedule, spec_of(p), p->kind, is_awaited), now = now_ms(p->of);
    loop_timer_start(&p->of->o.env->loop, &p->timer, next_ms > now ? next_ms - now : 0);
}

static void on_outcome(struct handler *h, bool ok, const char *message)
{
    struct probe *p = h->data;
    struct probes *s = p->of;
    if (h->canceled || !p->on) {
        if (p->on && p->due)
            run(p);
        if (s->stopped && probes_idle(s))
            s->o.idle(s->o.arg);
        return;
    }
    const bool ready = s->observed->containers[p->index].ready;
    const bool counts = ok || probe_failure_counts(&p->schedule, p->kind, ready);
    again(p, !ok && !ready);
    if (!counts)
        return;
    p->outcomes[h->unknown ? 2 : ok]++;
    const enum probe_result result = h->unknown ? PROBE_ERROR : probe_tally_add(&p->tally, spec_of(p), ok);
    s->o.outcome(s->o.arg, p->index, p->kind, result, ok, message);
}

static void turn_off(struct probe *p)
{
    p->on = p->due = false;
    loop_timer_stop(&p->of->o.env->loop, &p->timer);
    handler_cancel(&p->handler);
}

/* Only the wall clock knows the age of a container that an earlier agent has started. */
static uint64_t age_of(const struct probes *s, const struct pod_observed_container *c)
{
    if (c->started_at_ms > 0)
        return now_ms(s) - c->started_at_ms;
    return (uint64_t)MAX(clock_wall_ms(&s->o.env->clock) - c->started_ms, (int64_t)0);
}

static void turn_on(struct probe *p)
{
    const struct pod_observed_container *c = &p->of->observed->containers[p->index];
    const uint64_t age_ms = age_of(p->of, c);
    p->on = true;
    p->attempts = c->attempts;
    p->tally = (struct probe_tally){0};
    p->schedule = probe_schedule_make(spec_of(p), p->kind, age_ms, c->ready);
    loop_timer_start(&p->of->o.env->loop, &p->timer, p->schedule.first_ms - age_ms);
}

/* Of those that there are: most containers have none. */
static void make(struct probes *s, const struct pod *pod)
{
    for (size_t i = 0; i < pod->own_count * POD_PROBE_COUNT; i++)
        s->count += pod->containers[i / POD_PROBE_COUNT].probes[i % POD_PROBE_COUNT].handler.kind != POD_HANDLER_NONE;
    s->probes = mem_zalloc(s->count * sizeof *s->probes);
    struct probe *p = s->probes;
    for (size_t i = 0; i < pod->own_count * POD_PROBE_COUNT; i++) {
        if (pod->containers[i / POD_PROBE_COUNT].probes[i % POD_PROBE_COUNT].handler.kind == POD_HANDLER_NONE)
            continue;
        p->of = s;
        p->index = i / POD_PROBE_COUNT;
        p->kind = (enum pod_probe_kind)(i % POD_PROBE_COUNT);
        p->handler.done = on_outcome;
        p->handler.data = p;
        timer_init(&p->timer, on_timer);
        p++;
    }
}

void probes_sync(struct probes *s, const struct pod *pod, const struct pod_observed *o)
{
    if (s->stopped)
        return;
    s->pod = pod;
    s->observed = o;
    if (s->probes == NULL)
        make(s, pod);
    for (size_t i = 0; i < s->count; i++) {
        struct probe *p = &s->probes[i];
        bool wanted = probe_wanted(pod, o, p->index, p->kind);
        if (p->on && (!wanted || p->attempts != o->containers[p->index].attempts))
            turn_off(p);
        if (wanted && !p->on)
            turn_on(p);
    }
}

void probes_print_counts(const struct probes *s, const struct pod *pod, struct buf *out)
{
    static const char *const results[] = {"failed", "successful", "unknown"};
    for (const struct probe *p = s->probes; s->count > 0 && p < s->probes + s->count; p++)
        for (size_t i = 0; i < ARRAY_LEN(results); i++)
            if (p->outcomes[i] > 0)
                buf_printf(out, "prober_probe_total{container=\"%s\",namespace=\"%s\",pod=\"%s\",pod_uid=\"%s\",probe_type=\"%s\",result=\"%s\"} %u\n",
                           pod->containers[p->index].name, pod->namespace, pod->name, pod->uid, pod_probe_text(p->kind), results[i], p->outcomes[i]);
}

void probes_stop(struct probes *s)
{
    s->stopped = true;
    for (size_t i = 0; i < s->count; i++)
        turn_off(&s->probes[i]);
}

bool probes_idle(const struct probes *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->probes[i].handler.open)
            return false;
    return true;
}

struct probes *probes_new(const struct probes_options *o)
{
    struct probes *s = NEW(struct probes);
    s->o = *o;
    return s;
}

void probes_free(struct probes *s)
{
    if (s == NULL)
        return;
    ASSERT(probes_idle(s));
    mem_free(s->probes);
    mem_free(s);
}
