/* The sequence of a run: the cluster, setup, the program, each step of the workload until the objects have settled, the
 * checks, and cleanup.
 *
 * With expected objects, a run goes on as soon as it has them, and fails only after the timeout. So a slow machine makes
 * it slower, and not wrong. Without them it can only wait until nothing has changed for a while. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "tools/keelson/scenario/reader.h"
#include "tools/keelson/state/files.h"

#define TICK_MS 10
#define STALL_MS 60
#define BUSY_MAX_MS 3000  /* a program may compute all the time */
#define UNDISTURBED_MS 40 /* the quiet that suffices after a step without faults */
#define CLUSTER_START_MS 120000
#define REQUEST_MS 10000

static struct tester *current; /* for api_loop, whose callback has no argument */
static bool pause_current(unsigned ms) { return tester_pause(current, ms); }

/* --- the cluster --- */

static bool is_cluster_ready(struct tester *t)
{
    return !t->up.is_running || access(tester_path(t, "kubeconfig"), F_OK) == 0;
}

static bool start_cluster(struct tester *t)
{
    t->up = (struct tester_process){.argv = {scenario_printf(t->doc, "%s/keelson", t->setting->programs), "up",
                                             "--ephemeral", "--kubeconfig", tester_path(t, "kubeconfig"), "--masters",
                                             scenario_printf(t->doc, "%u", t->scenario->masters), "--nodes",
                                             scenario_printf(t->doc, "%u", t->scenario->nodes)}};
    (void)unsetenv("KEELSON_DIR");
    tester_spawn(t, &t->up, -1, 0);
    (void)tester_await(t, is_cluster_ready, CLUSTER_START_MS);

    SCOPED_TEXT char *directory = realpath(tester_path(t, "kubeconfig"), NULL);
    struct err why;
    if (directory == NULL || tester_has_result(t))
        return tester_give_up(t, 0, "the cluster has not started: %.*s", SLICE_ARGS(buf_slice(&t->up.run.errors)));

    *strrchr(directory, '/') = '\0';
    return cluster_load(directory, &t->cluster, &why) == 0 || tester_give_up(t, 0, "%s", why.message);
}

static void open_api(struct tester *t)
{
    api_close(t->api);
    t->api = api_open(
        &(struct api_options){.address = t->endpoint, .tls = t->admin, .timeout_ms = REQUEST_MS, .loop = &t->loop});
}

static bool enter_cluster(struct tester *t)
{
    if (t->setting->existing != NULL)
        t->cluster = *t->setting->existing;
    else if (!start_cluster(t))
        return false;

    struct err why;
    if ((t->admin = cluster_identity(&t->cluster, "ca", "admin", &why)) == NULL)
        return tester_give_up(t, 0, "%s", why.message);
    plan_endpoint(&t->cluster, t->endpoint, sizeof t->endpoint);
    open_api(t);

    /* A client prefers these two, which name the cluster that this command itself runs in. */
    (void)unsetenv("KUBERNETES_SERVICE_HOST");
    (void)unsetenv("KUBERNETES_SERVICE_PORT");
    (void)setenv("KUBECONFIG", scenario_printf(t->doc, "%s/admin.kubeconfig", t->cluster.directory), 1);
    (void)setenv("KEELSON_DIR", t->cluster.directory, 1);
    if (t->setting->existing == NULL)
        (void)setenv("KUBECACHEDIR", scenario_printf(t->doc, "%s/kubectl", t->cluster.directory), 1);

    if (chdir(t->setting->directory) != 0)
        return tester_give_up(t, 0, "cannot enter %s: %s", t->setting->directory, strerror(errno));
    return (t->setting->existing == NULL && t->scenario->masters == 1) || scripts_prepare(t);
}

static void leave_cluster(struct tester *t)
{
    if (tester_has_result(t) && t->admin != NULL && !t->cluster.installed && t->order->purpose != TESTER_PLAN) {
        struct tester_process copy = {
            .argv = {"cp", "-R", scenario_printf(t->doc, "%s/logs", t->cluster.directory), tester_path(t, "cluster")}};
        tester_spawn(t, &copy, t->log, REQUEST_MS);
        tester_reap(&copy);
    }

    api_close(t->api);
    tls_unref(t->admin);
    while (t->up.is_running && t->up.run.pid == 0)
        (void)tester_pause(t, 1);
    tester_signal(&t->up, SIGTERM);
    tester_reap(&t->up);
    buf_release(&t->up.run.output);
    buf_release(&t->up.run.errors);
}

/* --- settling --- */

struct settling {
    int64_t revision; /* that `differences` are for */
    struct buf differences;
    const struct scenario_invariant *unmet;
    struct err why_unmet;
};

static void settling_release(struct settling *s) { buf_release(&s->differences); }

static void examine_objects(struct tester *t, struct settling *s, bool is_final)
{
    if (s->revision == t->changed_revision)
        return;

    s->revision = t->changed_revision;
    s->unmet = NULL;
    for (size_t i = 0; is_final && s->unmet == NULL && i < t->scenario->eventually.count; i++)
        if (!world_satisfies(&t->world, t->scenario->eventually.of[i].rule, NULL, &s->why_unmet))
            s->unmet = &t->scenario->eventually.of[i];

    SCOPED_DOC struct json_doc *d = json_doc_new();
    buf_reset(&s->differences);
    if (t->setting->expected != NULL)
        (void)expected_compare(t->setting->expected, t->step, world_snapshot(&t->world, d), &s->differences);
}

static const char *step_title(const struct tester *t)
{
    return t->step == 0 ? "the program's start" : t->scenario->workload.of[t->step - 1].title;
}

static unsigned step_line(const struct tester *t)
{
    return t->step == 0 ? t->scenario->program_line : t->scenario->workload.of[t->step - 1].line;
}

static void fail_to_settle(struct tester *t, const struct settling *s)
{
    const char *unless_faulty = t->is_disturbed ? "failed" : "undecided";
    const double seconds = t->scenario->timeout_ms / 1000.0;
    if (!program_is_up(t))
        (void)tester_conclude(t, unless_faulty, "down", t->scenario->program_line, "the program has %s within %g s%s",
                              t->replicas[0].has_asked && t->scenario->elects_leader ? "taken no Lease"
                                                                                     : "sent no request to $KUBECONFIG",
                              seconds, tester_log_tail(t, t->replicas[0].log));
    else if (s->unmet != NULL)
        json_set_int(t->doc,
                     tester_fail(t, "eventually", s->unmet->line,
                                 "%g s after the last step and fault, \"%s\" %s; the last write is %s", seconds,
                                 s->unmet->name, s->why_unmet.message, t->last_write.data),
                     "revision", t->revision);
    else if (s->differences.size > 0)
        json_set_int(t->doc,
                     tester_fail(t, "difference", step_line(t),
                                 "%g s after step %u (%s), the objects still differ from those without faults:%s",
                                 seconds, t->step, step_title(t), s->differences.data),
                     "revision", t->revision);
    else
        (void)tester_conclude(t, unless_faulty, "restless", step_line(t),
                              "%g s after step %u (%s), the program or its objects have not come to rest; the last "
                              "write is %s",
                              seconds, t->step, step_title(t), t->last_write.data);
}

/* Not every write shows in the compared fields, and one that came late would count for the next step. */
static bool is_quiet(const struct tester *t, bool is_final)
{
    const bool is_foreseen = t->setting->expected != NULL && !is_final && !t->is_disturbed &&
                             !injections_await_write(t) &&
                             t->writes >= json_size(json_element(t->setting->writes, t->step));
    const uint64_t quiet_ms = tester_now(t) - MAX(t->active_ms, t->step_done_ms);
    if (is_foreseen)
        return quiet_ms >= UNDISTURBED_MS;
    return quiet_ms >= t->scenario->settle_ms &&
           (quiet_ms >= t->scenario->settle_ms + BUSY_MAX_MS || !program_is_busy(t));
}

/* The next step begins while a fault lasts, so nothing can be compared after this one. */
static bool may_go_on_unsettled(const struct tester *t)
{
    return injections_outlast_step(t) && tester_is_calm(t) &&
           (!injections_await_write(t) || is_quiet(t, false) ||
            tester_now(t) >= t->step_done_ms + t->scenario->timeout_ms);
}

static bool settle(struct tester *t, bool is_final)
{
    SCOPED(settling_release) struct settling s = {.revision = -1};
    uint64_t deadline_ms = tester_now(t) + t->scenario->timeout_ms;
    while (tester_pause(t, TICK_MS)) {
        if (may_go_on_unsettled(t))
            return true;
        if (!injections_are_idle(t) || (is_final && t->has_scripted && !t->is_healed && !injections_await_write(t))) {
            if (injections_are_idle(t) && !scripts_heal(t))
                return false;
            deadline_ms = tester_now(t) + t->scenario->timeout_ms;
            continue;
        }

        /* Other users of an existing cluster may never stop. */
        const bool is_late = tester_now(t) >= deadline_ms;
        const bool is_at_rest = is_quiet(t, is_final) || (is_late && t->setting->existing != NULL);
        if (!is_at_rest && !is_late)
            continue;

        examine_objects(t, &s, is_final);
        if (is_at_rest && program_is_up(t) && s.unmet == NULL && s.differences.size == 0) {
            t->is_disturbed = false;
            return true;
        }
        if (is_late)
            fail_to_settle(t, &s);
    }
    return false;
}

/* --- steps --- */

static bool do_steps(struct tester *t, const struct scenario_steps *steps, const char *result, const char *kind)
{
    for (const struct scenario_step *step = steps->of; step < steps->of + steps->count; step++) {
        const uint64_t began_ms = tester_now(t);
        struct err why;
        const int rv = tester_step(t, step, &why);
        tester_note(t, "steps", began_ms, "%s: %s", kind, step->title);
        if (rv == 0)
            continue;

        (void)tester_conclude(t, result, kind, step->line, "%s: %s: %s", kind, step->title, why.message);
        if (!t->is_ending)
            return false;
        json_set_bool(t->doc, t->result, "uncleaned", true);
    }
    return !tester_has_result(t);
}

static bool act(struct tester *t)
{
    if (t->step == 0)
        return program_start(t);

    const struct scenario_step *step = &t->scenario->workload.of[t->step - 1];
    const bool is_early = t->is_disturbed;
    struct err why;
    if (tester_step(t, step, &why) == 0)
        return true;

    /* A command may need what the fault has delayed, and it cannot be repeated safely. */
    const char *result = t->order->faults.count == 0 ? "undecided" : "failed";
    if (step->action == SCENARIO_RUN && (is_early || t->is_disturbed) && !t->has_scripted)
        result = "skipped";
    (void)tester_conclude(t, result, "workload", step->line, "step %u (%s): %s", t->step, step->title, why.message);
    return false;
}

static bool do_workload_step(struct tester *t)
{
    t->writes = 0;
    t->step_began_ms = t->step_done_ms = 0;
    for (unsigned i = 0; i < t->scenario->replicas; i++)
        t->replicas[i].exits = 0;
    if (t->order->purpose == TESTER_SURVEY) {
        json_append(json_at(t->result, "survey.writes"), json_new_array(t->doc));
        json_append(json_at(t->result, "survey.changed"), json_new_object(t->doc));
    }
    if (t->step > 0 && !injections_begin_step(t))
        return false;

    t->step_began_ms = tester_now(t);
    const bool has_acted = act(t);
    t->step_done_ms = tester_now(t);
    tester_note(t, "steps", t->step_began_ms, "step %u: %s", t->step, step_title(t));
    if (!has_acted || (t->step == 0 && !(probes_start(t) && injections_begin_step(t))))
        return false;
    if (!settle(t, t->step == t->scenario->workload.count))
        return false;

    injections_end_step(t);
    if (t->order->purpose == TESTER_SURVEY)
        json_append(json_at(t->result, "survey.states"), world_snapshot(&t->world, t->doc));
    return true;
}

static bool test(struct tester *t)
{
    const struct scenario *s = t->scenario;
    if (!do_steps(t, &s->setup, "undecided", "setup") || !tester_follow(t))
        return false;

    for (unsigned step = 0; step <= s->workload.count; step++) {
        t->step = step;
        if (!do_workload_step(t))
            return false;
    }
    return scripts_heal(t) && probes_await_recovery(t) && do_steps(t, &s->check, "failed", "check") &&
           tester_catch_up(t);
}

/* --- the run --- */

static void on_pause_over(struct timer *timer) { uv_env_stop(container_of(timer, struct tester, pause)->uv); }

static void on_tick(struct timer *timer)
{
    struct tester *t = container_of(timer, struct tester, tick);
    loop_timer_start(&t->env->loop, timer, TICK_MS);
    if (tester_now(t) > t->ticked_ms + STALL_MS) /* requests may be waiting in this process's sockets */
        t->asked_ms = tester_now(t);
    t->ticked_ms = tester_now(t);

    injections_tick(t);
    program_tick(t);
    probes_tick(t);

    if (t->admin != NULL && t->setting->existing == NULL && !t->up.is_running && !t->is_ending)
        (void)tester_give_up(t, 0, "the cluster has stopped: %.*s", SLICE_ARGS(buf_slice(&t->up.run.errors)));
}

static void record_faults(struct tester *t)
{
    struct json *all = json_new_array(t->doc);
    json_set(t->doc, t->result, "faults", all);

    for (struct injection *i = t->injections; i < t->injections + t->order->faults.count; i++) {
        if (i->state == INJECTION_ACTIVE) /* the failure may have come before the fault's effect was known */
            i->ran = true;
        if (i->state != INJECTION_OVER)
            injection_finish(t, i, "the run has ended before it");

        struct json *fault = scenario_fault_json(t->doc, i->fault);
        json_set_bool(t->doc, fault, "ran", i->ran);
        if (!i->ran)
            json_set_str(t->doc, fault, "reason", i->reason);
        json_append(all, fault);
        buf_release(&i->script.run.output);
        buf_release(&i->script.run.errors);
    }
}

static void tester_end(struct tester *t, bool has_set_up)
{
    t->is_ending = true;
    probes_stop(t);
    (void)scripts_heal(t);
    record_faults(t);

    if (has_set_up) {
        open_api(t); /* an interrupted client stays so */
        if (t->scenario->pods != NULL)
            program_save_logs(t);
        (void)do_steps(t, &t->scenario->cleanup, "undecided", "cleanup");
    }

    program_stop(t);
    tester_unfollow(t);
    leave_cluster(t);
    loop_timer_stop(&t->env->loop, &t->tick);
}

static void tester_begin(struct tester *t)
{
    t->env = uv_env_env(t->uv);
    uv_env_add_http(t->uv);
    uv_env_add_proc(t->uv);
    t->loop = (struct api_loop){t->env, pause_current};
    t->world.scenario = t->scenario;
    t->leader = t->writer = TESTER_NOBODY;
    t->began_ms = tester_now(t);
    for (size_t i = 0; i < t->order->faults.count; i++)
        t->injections[i].fault = &t->order->faults.of[i];

    t->discovered = json_new_object(t->doc);
    t->result = json_new_object(t->doc);
    json_set(t->doc, t->result, "timeline", json_new_array(t->doc));
    if (t->order->purpose == TESTER_SURVEY) {
        (void)json_ensure_object(t->doc, t->result, "survey.watched");
        json_set(t->doc, json_get(t->result, "survey"), "writes", json_new_array(t->doc));
        json_set(t->doc, json_get(t->result, "survey"), "states", json_new_array(t->doc));
        json_set(t->doc, json_get(t->result, "survey"), "changed", json_new_array(t->doc));
    }

    timer_init(&t->pause, on_pause_over);
    timer_init(&t->tick, on_tick);
    loop_timer_start(&t->env->loop, &t->tick, TICK_MS);

    sigset_t none;
    (void)tester_pause(t, 0); /* installs the handlers */
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

void tester_run(const struct tester_setting *setting, const struct tester_order *order, const char *directory)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct tester *t = current = NEW(struct tester);
    t->setting = setting;
    t->scenario = setting->scenario;
    t->order = order;
    t->directory = directory;
    t->doc = d;
    t->uv = uv_env_new("keelson", LOG_ERROR + 1);
    tester_begin(t);

    const bool has_cluster = (t->log = tester_open_log(t, "steps.log")) >= 0 && enter_cluster(t);
    const bool is_done = has_cluster && (order->purpose == TESTER_PLAN ? scripts_plan(t) : test(t));
    ASSERT(is_done || tester_has_result(t));
    tester_end(t, has_cluster && order->purpose != TESTER_PLAN);

    SCOPED(buf_release) struct buf text = {};
    if (!tester_has_result(t))
        json_set_str(d, t->result, "result", "passed");
    json_set_int(d, t->result, "duration", (int64_t)(tester_now(t) - t->began_ms));
    json_print(t->result, &text);
    (void)file_write(tester_path(t, TESTER_RESULT_FILE), buf_slice(&text), 0600, NULL); /* its reader reports that */

    (void)close(t->log);
    uv_env_free(t->uv);
    mem_free(t);
}
