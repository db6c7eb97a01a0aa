/* Graceful node shutdown; see shutdown.h. */
#include "common/base.h"
#include "nodeagent/node/shutdown.h"

#include <stdio.h>

#include "common/backoff.h"
#include "common/closing.h"
#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/host/host.h"

#define RETRY_FIRST_MS 1000U /* doubling */
#define RETRY_MS 60000U
#define KILL_MS 1000U
#define TERMINATED "Pod was terminated in response to imminent node shutdown."
#define LINES_MAX 4096
#define SETTLE_MS 5000   /* for the sandboxes and statuses of halted pods, because the API may be gone */
#define UNMOUNT_MS 60000 /* instead, if they have CSI volumes */
#define LOOK_MS 100

static const struct shutdown_plan default_plan = {{{0, 300000}, {SHUTDOWN_CRITICAL, 60000}}, 2};

enum shutdown_state { SHUTDOWN_WATCHING, SHUTDOWN_ENDING, SHUTDOWN_OVER };

struct shutdown {
    struct nodeagent *a;
    struct shutdown_plan plan;
    bool halts; /* the plan is the default one */
    enum shutdown_state state;
    void (*over)(void *arg); /* the callback of shutdown_now, or NULL */
    void *over_arg;
    size_t group;       /* in ENDING, the group of pods that is terminating */
    struct timer timer; /* in ENDING, the group's deadline; otherwise `over`, or the restart of the helper */
    bool only_users;    /* in ENDING, only the group's pods with CSI volumes are terminating */
    struct timer look;  /* in ENDING, the next check of those volumes */
    unsigned retry_ms;
    struct proc_session session;
    bool runs, warned; /* the helper runs; the lack of logind was logged */
    char *self, period[32];
    const char *argv[4];
    struct buf lines, errors;
    struct closing close;
};

/* --- pods --- */

static bool any_pod(const struct shutdown *s, bool (*is)(const struct pod_worker *w))
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->a->workers, &i)) != NULL;)
        if (is(e->value))
            return true;
    return false;
}

/* The end of the period is reserved for killing the pods that remain. */
static int64_t grace_of(const struct shutdown_group *g) { return g->grace_ms - MIN(g->grace_ms / 10, KILL_MS); }

static void stop_pod(const struct shutdown *s, struct pod_worker *w)
{
    const int64_t grace_ms = grace_of(&s->plan.groups[shutdown_group_of(&s->plan, pod_worker_pod(w))]);
    if (s->halts)
        pod_worker_halt(w, grace_ms);
    else if (!pod_worker_is_over(w))
        pod_worker_end(w, "Terminated", TERMINATED, grace_ms);
}

static bool is_in_stage(const struct shutdown *s, const struct pod_worker *w)
{
    const struct pod *p = pod_worker_pod(w);
    if (p == NULL || shutdown_group_of(&s->plan, p) != s->group)
        return false;
    return !s->only_users || csi_holds(s->a->csi, p->uid) || csi_wanted(p, pod_worker_data(w));
}

static void stage_begin(struct shutdown *s)
{
    const struct shutdown_group *g = &s->plan.groups[s->group];
    struct map_entry *e;
    size_t count = 0;
    for (size_t i = 0; (e = map_next(&s->a->workers, &i)) != NULL;) {
        if (!is_in_stage(s, e->value))
            continue;

        count += !pod_worker_is_over(e->value);
        stop_pod(s, e->value);
    }

    if (count > 0 || !s->only_users)
        log_info(s->a->env->log, "the host is shutting down: terminating pods",
                 "priority=%lld pods=%zu grace_ms=%u only_csi=%d", (long long)g->priority, count, g->grace_ms,
                 s->only_users);
    loop_timer_start(&s->a->env->loop, &s->timer, g->grace_ms + (s->only_users ? UNMOUNT_MS : 0));
    shutdown_pod_ended(s); /* the stage may be empty */
}

/* Returns whether the stage waits for volumes. A failed pod releases its own, but a halted pod would keep them. */
static bool volumes_release(struct shutdown *s)
{
    struct map_entry *e;
    bool waits = false, has_pods = false;
    if (s->halts && !s->only_users)
        return false;

    for (size_t i = 0; (e = map_next(&s->a->workers, &i)) != NULL;) {
        const struct pod_worker *w = e->value;
        if (!is_in_stage(s, w))
            continue;

        has_pods = true;
        if (s->halts && !pod_worker_has_sandbox(w))
            csi_suspend(s->a->csi, pod_worker_uid(w));
        else
            waits |= csi_holds(s->a->csi, pod_worker_uid(w));
    }
    return ((has_pods || s->group == 0) && csi_hurry(s->a->csi)) || waits;
}

static void groups_go_on(struct shutdown *s)
{
    s->group += !s->only_users;
    s->only_users = s->halts && !s->only_users;
    if (s->group < s->plan.count) {
        stage_begin(s);
        return;
    }

    s->state = SHUTDOWN_OVER;
    loop_timer_stop(&s->a->env->loop, &s->timer);
    log_info(s->a->env->log, "pods are terminated: the host's shutdown may continue", "%s", "");
    if (s->runs)
        proc_session_write(&s->a->env->proc, &s->session, SLICE(HOST_INHIBIT_GO));
    if (s->over != NULL)
        loop_timer_start(&s->a->env->loop, &s->timer, 0);
}

void shutdown_pod_ended(struct shutdown *s)
{
    if (s == NULL || s->state != SHUTDOWN_ENDING || s->close.begun)
        return;

    const bool has_volumes = volumes_release(s);
    const unsigned settle_ms = has_volumes ? UNMOUNT_MS : SETTLE_MS;
    const uint64_t settled_ms = clock_monotonic_ms(&s->a->env->clock) + settle_ms;
    if (has_volumes)
        loop_timer_start(&s->a->env->loop, &s->look, LOOK_MS);

    const bool is_halting = any_pod(s, pod_worker_is_halting);
    if (!has_volumes && !(s->only_users ? is_halting : any_pod(s, pod_worker_is_ending)))
        groups_go_on(s);
    else if (s->halts && !is_halting && s->timer.deadline_ms > settled_ms)
        loop_timer_start(&s->a->env->loop, &s->timer, settle_ms);
}

static void on_look(struct timer *t) { shutdown_pod_ended(container_of(t, struct shutdown, look)); }

/* The pod may be running already, if this agent started during the shutdown. */
void shutdown_pod_came(struct shutdown *s, struct pod_worker *w)
{
    if (s == NULL || s->state == SHUTDOWN_WATCHING || pod_worker_is_over(w))
        return;
    if (s->halts || pod_worker_has_sandbox(w))
        stop_pod(s, w);
    else
        pod_worker_end(w, "NodeShutdown", "Pod was rejected as the node is shutting down.", 0);
}

static void announce(const struct shutdown *s, const char *message)
{
    const struct events_subject node = events_node(s->a->events);
    events_post(s->a->events, &node, false, "Shutdown", "%s", message);
    if (s->a->report != NULL)
        report_changed(s->a->report);
}

static void begin(struct shutdown *s)
{
    if (s->state != SHUTDOWN_WATCHING)
        return;
    s->state = SHUTDOWN_ENDING;
    s->group = 0;
    s->only_users = s->halts;
    announce(s, "The host is shutting down");
    stage_begin(s);
}

static void cancel(struct shutdown *s)
{
    if (s->state == SHUTDOWN_WATCHING || s->over != NULL)
        return;
    s->state = SHUTDOWN_WATCHING;
    loop_timer_stop(&s->a->env->loop, &s->timer);
    log_info(s->a->env->log, "the host's shutdown was canceled", "%s", "");
    announce(s, "The host's shutdown was canceled");
}

void shutdown_now(struct shutdown *s, void (*over)(void *arg), void *arg)
{
    s->over = over;
    s->over_arg = arg;

    if (s->state == SHUTDOWN_OVER)
        loop_timer_start(&s->a->env->loop, &s->timer, 0);
    else
        begin(s);
}

/* A Node that is not ready gets a taint. If the whole cluster is then off for five minutes, that taint evicts the
 * halted pods at the next boot. */
bool shutdown_is_reported(const struct shutdown *s) { return s != NULL && !s->halts && s->state != SHUTDOWN_WATCHING; }

/* --- the helper --- */

static void on_output(struct proc_session *session, bool is_error, struct slice bytes)
{
    struct shutdown *s = session->data;
    struct buf *to = is_error ? &s->errors : &s->lines;
    if (to->size + bytes.size > LINES_MAX)
        buf_reset(to);
    buf_append_slice(to, bytes);
    for (char *end; !is_error && !s->close.begun && to->size > 0 && (end = memchr(to->data, '\n', to->size)) != NULL;) {
        const struct slice line = slice_of(to->data, (size_t)(end - to->data));
        const bool starts = slice_is(line, HOST_INHIBIT_SHUTDOWN), ends = slice_is(line, HOST_INHIBIT_CANCELED);
        if (slice_is(line, HOST_INHIBIT_READY))
            log_info(s->a->env->log, "graceful node shutdown is enabled", "most_ms=%s", s->period);
        else if (!starts && !ends)
            log_warn(s->a->env->log, "logind will not delay a shutdown for the whole grace period", "why=%.*s",
                     SLICE_ARGS(line));
        buf_consume(to, line.size + 1);
        s->warned = false;
        if (starts)
            begin(s);
        else if (ends)
            cancel(s);
    }
}

static void shutdown_free(struct shutdown *s)
{
    buf_release(&s->lines);
    buf_release(&s->errors);
    mem_free(s->self);
    mem_free(s);
}

static void finish_close(struct shutdown *s)
{
    const struct closing closing = s->close;
    shutdown_free(s);
    closing_end(closing);
}

static void on_helper_ended(struct proc_session *session, int status, const struct proc_exit *exit)
{
    struct shutdown *s = session->data;
    const struct slice why = status < 0 ? slice_str(session->err.message) : slice_trim(buf_slice(&s->errors));
    (void)exit;
    s->runs = false;
    if (s->close.begun) {
        finish_close(s);
        return;
    }
    if (!s->warned)
        log_warn(s->a->env->log, "graceful node shutdown is disabled: logind is not available", "why=%.*s",
                 SLICE_ARGS(why));
    s->retry_ms = s->warned ? backoff_next_ms(s->retry_ms, 0, RETRY_MS) : RETRY_FIRST_MS;
    s->warned = true;
    buf_reset(&s->errors);
    if (s->state != SHUTDOWN_ENDING && s->over == NULL) /* otherwise the timer is in use */
        loop_timer_start(&s->a->env->loop, &s->timer, s->retry_ms);
}

static void helper_start(struct shutdown *s)
{
    s->runs = true;
    s->session = (struct proc_session){
        .argv = s->argv, .input = true, .on_output = on_output, .done = on_helper_ended, .data = s};
    proc_session_start(&s->a->env->proc, &s->session);
}

static void on_timer(struct timer *timer)
{
    struct shutdown *s = container_of(timer, struct shutdown, timer);
    if (s->state == SHUTDOWN_ENDING) {
        log_warn(s->a->env->log, "pods did not terminate within their grace period, or still have volumes; continuing",
                 "priority=%lld", (long long)s->plan.groups[s->group].priority);
        groups_go_on(s);
    } else if (s->over != NULL) {
        s->over(s->over_arg);
    } else if (!s->runs) {
        helper_start(s);
    }
}

/* --- life cycle --- */

struct shutdown *shutdown_new(const struct shutdown_options *o)
{
    struct shutdown *s = NEW(struct shutdown);
    s->a = o->agent;
    s->halts = o->plan.count == 0;
    s->plan = s->halts ? default_plan : o->plan;
    s->self = mem_strdup(o->self);
    (void)snprintf(s->period, sizeof s->period, "%llu", (unsigned long long)shutdown_plan_ms(&s->plan)); /* fits */
    s->argv[0] = s->self;
    s->argv[1] = "inhibit";
    s->argv[2] = s->period;
    timer_init(&s->timer, on_timer);
    timer_init(&s->look, on_look);
    if (!s->halts)
        helper_start(s);
    return s;
}

void shutdown_close(struct shutdown *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    loop_timer_stop(&s->a->env->loop, &s->look);
    loop_timer_stop(&s->a->env->loop, &s->timer);
    if (s->runs)
        proc_session_input_end(&s->a->env->proc, &s->session); /* the helper exits at EOF */
    else
        finish_close(s);
}
