/* Begins and ends the faults of a run, and is the owner of the proxy. Each fault of the program is something that a
 * real API server, network or kubelet does, so a correct program has no reason to fail.
 *
 * A write counts if it has succeeded and is neither an Event nor a Lease, whose numbers depend on time. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include "tools/keelson/scenario/reader.h"

#define CALM_MS 300      /* without a request, after which the program has done what it can */
#define CALM_MAX_MS 3000 /* a program that polls or retries is never calm */
#define BLOCKED_MS 1000  /* a step that takes longer may be waiting for the fault's end */
#define EVENT_MS 80      /* for the program's reaction to each event of the past */
#define RACE_MS 2500     /* for which a candidate waits for a second one */

#define FOR_EACH_INJECTION(i, t) for (auto i = (t)->injections; i < (t)->injections + (t)->order->faults.count; i++)

static bool is_active(const struct injection *i, enum scenario_fault_kind kind)
{
    return i->state == INJECTION_ACTIVE && i->fault->kind == kind;
}

static bool has_begun(const struct injection *i) { return i->state != INJECTION_PENDING && i->state != INJECTION_OVER; }
static unsigned last_step(const struct injection *i) { return i->fault->step + i->fault->steps - 1; }
static bool is_lease(const struct proxied_request *r) { return slice_is(r->resource, "leases"); }

static bool is_counted(const struct proxied_request *r)
{
    return r->verb == PROXIED_WRITE && !is_lease(r) && !slice_is(r->resource, "events");
}

/* --- beginnings and ends --- */

static int replica_at_work(const struct tester *t)
{
    return t->scenario->elects_leader ? t->leader : MAX(t->writer, 0);
}

/* `write` is NULL before a step. */
static void injection_begin(struct tester *t, struct injection *i, const struct proxied_request *write)
{
    const enum scenario_fault_kind kind = i->fault->kind;
    const int replica = write != NULL ? (int)write->client : replica_at_work(t);
    i->state = kind == SCENARIO_CLUSTER ? INJECTION_DUE : INJECTION_ACTIVE;
    i->began_ms = i->since_ms = tester_now(t);
    i->resource = i->fault->resource;
    if (i->resource == NULL && write != NULL)
        i->resource = scenario_printf(t->doc, "%.*s", SLICE_ARGS(write->resource));
    t->is_disturbed = true;
    tester_touch(t);

    if (kind == SCENARIO_STALE_RESTART) /* a standby would keep its current cache */
        program_kill(t, ~0u);
    if (kind == SCENARIO_LOST_RESPONSE) {
        i->ran = true;
        injection_finish(t, i, NULL);
    }
    if (kind != SCENARIO_CRASH && kind != SCENARIO_LOST_LEASE)
        return;

    if (replica == TESTER_NOBODY || !t->replicas[replica].process.is_running) {
        injection_finish(t, i, "another fault has already stopped the program");
        return;
    }

    i->victims = 1u << replica;
    i->victim_starts = t->replicas[replica].starts;
    i->ran = true;
    if (kind == SCENARIO_CRASH)
        program_kill(t, i->victims);
}

void injection_finish(struct tester *t, struct injection *i, const char *reason)
{
    SCOPED(buf_release) struct buf text = {};
    scenario_fault_describe(i->fault, &text);
    if (i->ran)
        tester_note(t, "faults", i->began_ms, "%s%s%s", text.data, i->did != NULL ? ": " : "",
                    i->did != NULL ? i->did : "");

    if (i->state != INJECTION_PENDING)
        tester_touch(t);
    i->state = INJECTION_OVER;
    i->reason = reason;
}

static bool has_reacted(const struct tester *t, uint64_t since_ms, unsigned silence_ms)
{
    const uint64_t now_ms = tester_now(t);
    return now_ms >= since_ms + CALM_MAX_MS ||
           (now_ms >= MAX(t->asked_ms, since_ms) + silence_ms && !program_is_busy(t));
}

bool tester_is_calm(const struct tester *t) { return t->step_done_ms != 0 && has_reacted(t, t->step_done_ms, CALM_MS); }

static bool may_end(const struct tester *t, const struct injection *i)
{
    const uint64_t now_ms = tester_now(t);
    if (now_ms < i->began_ms + MAX(i->fault->for_ms, (unsigned)CALM_MS) || t->step_began_ms == 0)
        return false;
    if (t->step_done_ms == 0)
        return t->step > last_step(i) || now_ms >= MAX(t->step_began_ms, i->began_ms) + BLOCKED_MS;
    return t->step >= last_step(i) && tester_is_calm(t);
}

static void end_client_fault(struct tester *t, struct injection *i)
{
    if (i->fault->kind == SCENARIO_STALE)
        i->ran = fault_proxy_count_behind(t->proxy, i->resource) > 0;
    if (i->fault->kind == SCENARIO_MISSED_STATE)
        i->ran = fault_proxy_expire(t->proxy, i->resource) > 0;

    injection_finish(t, i, "no watch of the program had an event meanwhile");
    fault_proxy_resume(t->proxy);
}

/* The stale server catches up event by event, so the program sees every earlier state of the resource once more. */
static void replay_past(struct tester *t, struct injection *i)
{
    const uint64_t now_ms = tester_now(t);
    const bool is_over_time = now_ms >= i->began_ms + t->scenario->timeout_ms;
    if (!program_is_up(t))
        i->since_ms = now_ms;
    if (!is_over_time &&
        (now_ms < i->since_ms + CALM_MS || !has_reacted(t, MAX(i->delivered_ms, i->since_ms), EVENT_MS)))
        return;

    if (!is_over_time && fault_proxy_deliver_one(t->proxy, i->resource) > 0) {
        i->delivered_ms = now_ms;
        return;
    }

    if (is_over_time || i->ran || now_ms >= t->active_ms + t->scenario->settle_ms) {
        injection_finish(t, i, "the restarted program has listed nothing with resourceVersion=0");
        fault_proxy_resume(t->proxy);
    }
}

static bool is_victim(const struct tester *t, const struct injection *i, int replica)
{
    return replica != TESTER_NOBODY && i->victims == 1u << replica && t->replicas[replica].starts == i->victim_starts;
}

/* Two candidates that have both read the expired Lease must not both win it. */
static void run_race(struct tester *t, struct injection *i)
{
    unsigned candidates = fault_proxy_held_writers(t->proxy);
    if (is_victim(t, i, __builtin_ctz(i->victims)))
        candidates &= ~i->victims;
    if (candidates != 0 && i->race_ms == 0)
        i->race_ms = tester_now(t);

    if (__builtin_popcount(candidates) > 1 || (i->race_ms != 0 && tester_now(t) >= i->race_ms + RACE_MS)) {
        i->has_raced = true;
        fault_proxy_resume(t->proxy);
    }
}

void injections_tick(struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (is_active(i, SCENARIO_LOST_LEASE) && !i->has_raced)
            run_race(t, i);

        if (i->fault->kind == SCENARIO_CLUSTER)
            scripts_tick(t, i);
        else if (is_active(i, SCENARIO_STALE_RESTART))
            replay_past(t, i);
        else if (i->state == INJECTION_ACTIVE && may_end(t, i))
            end_client_fault(t, i);
    }
}

/* --- steps --- */

static bool are_in_force(struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        const bool is_starting = i->state == INJECTION_DUE || i->state == INJECTION_STARTING;
        if (is_starting && i->fault->after_ms == 0)
            return false;
    }
    return true;
}

static bool has_new_leader(struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (is_active(i, SCENARIO_LOST_LEASE) && (t->leader == TESTER_NOBODY || is_victim(t, i, t->leader)))
            return false;
    }
    return true;
}

bool injections_begin_step(struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (i->fault->step != t->step || i->fault->write != 0)
            continue;

        injection_begin(t, i, NULL);
        if (!tester_await(t, are_in_force, UINT32_MAX)) /* a script has its own timeout */
            return false;
    }

    if (tester_await(t, has_new_leader, t->scenario->timeout_ms + RACE_MS))
        return true;
    (void)tester_fail(t, "leaders", t->scenario->program_line,
                      "no other process has taken the Lease within the timeout, after the leader could not renew it");
    return false;
}

void injections_end_step(struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (i->state == INJECTION_PENDING && i->fault->step == t->step)
            injection_finish(t, i, scenario_printf(t->doc, "the program has made %u writes in that step", t->writes));
    }
}

bool injections_await_write(const struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (i->state == INJECTION_PENDING && i->fault->step == t->step)
            return true;
    }
    return false;
}

bool injections_outlast_step(const struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (has_begun(i) && last_step(i) > t->step)
            return true;
    }
    return false;
}

bool injections_are_idle(const struct tester *t)
{
    FOR_EACH_INJECTION(i, t)
    {
        if (has_begun(i))
            return false;
    }
    return true;
}

unsigned injections_down(const struct tester *t)
{
    unsigned replicas = 0;
    FOR_EACH_INJECTION(i, t) { replicas |= is_active(i, SCENARIO_CRASH) ? i->victims : 0; }
    return replicas;
}

/* --- the proxy's hooks --- */

static bool is_due_at(const struct tester *t, const struct injection *i, unsigned write)
{
    return i->state == INJECTION_PENDING && i->fault->step == t->step && i->fault->write == write;
}

static bool hides_events(const struct injection *i)
{
    return i->fault->kind == SCENARIO_STALE || i->fault->kind == SCENARIO_MISSED_STATE;
}

static bool covers(const struct injection *i, const struct proxied_request *r)
{
    return i->resource == NULL ? !is_lease(r) : slice_is(r->resource, i->resource);
}

static void check_leadership(struct tester *t, const struct proxied_request *r)
{
    const bool is_guarded = t->scenario->elects_leader && scenario_resource_of(t->scenario, r->resource) != NULL;
    if (!is_guarded || t->leader == TESTER_NOBODY || t->leader == (int)r->client || t->replicas[r->client].is_killed)
        return;

    (void)tester_fail(t, "leaders", t->scenario->program_line,
                      "two leaders: program-%u has sent \"%s %.*s\" while program-%d held the Lease", r->client + 1,
                      r->action, SLICE_ARGS(r->path), t->leader + 1);
}

static void survey_read(struct tester *t, const struct proxied_request *r)
{
    struct json *watched = json_at(t->result, "survey.watched");
    if (watched != NULL && json_utf8(r->resource) && (r->may_be_stale || json_get_slice(watched, r->resource) == NULL))
        json_set_slice(t->doc, watched, r->resource, json_new_bool(t->doc, r->may_be_stale));
}

static int64_t on_program_request(void *owner, const struct proxied_request *r)
{
    struct tester *t = owner;
    struct tester_replica *replica = &t->replicas[r->client];
    if (!replica->has_asked || is_counted(r))
        tester_touch(t);
    replica->has_asked = true;
    if (is_lease(r))
        return 0;

    t->asked_ms = tester_now(t);
    if (r->verb == PROXIED_WATCH || r->may_be_stale) {
        tester_touch(t);
        survey_read(t, r);
    }
    if (is_counted(r))
        check_leadership(t, r);

    int64_t revision = 0;
    FOR_EACH_INJECTION(i, t)
    {
        /* A write's event may come before its response. */
        if (is_counted(r) && hides_events(i) && is_due_at(t, i, t->writes + 1))
            injection_begin(t, i, r);
        if (r->may_be_stale && is_active(i, SCENARIO_STALE_RESTART) && covers(i, r)) {
            i->ran = true;
            revision = t->first_revision;
        }
    }
    return revision;
}

static bool holds_request(void *owner, const struct proxied_request *r)
{
    const struct tester *t = owner;
    FOR_EACH_INJECTION(i, t)
    {
        if (i->state != INJECTION_ACTIVE)
            continue;
        if (r->verb == PROXIED_WATCH && (hides_events(i) || i->fault->kind == SCENARIO_STALE_RESTART) && covers(i, r))
            return true;
        if (i->fault->kind == SCENARIO_LOST_LEASE && is_lease(r) &&
            (is_victim(t, i, (int)r->client) || (r->verb == PROXIED_WRITE && !i->has_raced)))
            return true;
    }
    return false;
}

static void see_lease_write(struct tester *t, const struct proxied_request *r)
{
    const struct tester_replica *replica = &t->replicas[r->client];
    if (!t->scenario->elects_leader || t->leader == (int)r->client || replica->is_killed ||
        !replica->process.is_running)
        return;

    t->leader = (int)r->client;
    tester_touch(t);
    tester_note(t, "program", tester_now(t), "program-%u takes the Lease", r->client + 1);
}

static void count_write(struct tester *t, const struct proxied_request *r)
{
    t->writes++;
    t->writer = (int)r->client;
    tester_touch(t);
    tester_note(t, "program", tester_now(t), "write %u of step %u: program-%u: %s %.*s", t->writes, t->step,
                r->client + 1, r->action, SLICE_ARGS(r->path));

    struct json *writes = json_element(json_at(t->result, "survey.writes"), t->step);
    if (writes != NULL)
        json_append(writes, json_new_str(t->doc, scenario_printf(t->doc, "%s %.*s/%.*s", r->action,
                                                                 SLICE_ARGS(r->resource), SLICE_ARGS(r->subresource))));
}

static bool on_program_response(void *owner, const struct proxied_request *r, int status)
{
    struct tester *t = owner;
    if (!is_lease(r))
        t->asked_ms = tester_now(t);
    if (r->verb != PROXIED_WRITE || status >= 300)
        return true;
    if (is_lease(r))
        see_lease_write(t, r);
    if (!is_counted(r))
        return true;

    bool is_delivered = true;
    count_write(t, r);
    FOR_EACH_INJECTION(i, t)
    {
        if (!is_due_at(t, i, t->writes))
            continue;

        injection_begin(t, i, r);
        is_delivered &= i->fault->kind != SCENARIO_LOST_RESPONSE;
    }
    return is_delivered;
}

const struct fault_proxy_hooks injection_hooks = {on_program_request, holds_request, on_program_response};
