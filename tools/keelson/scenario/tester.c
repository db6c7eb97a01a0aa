/* A run: its cluster, its sequence (tester_sequence.c), its cleanup and its result. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/scenario/reader.h"
#include "tools/keelson/state/files.h"

#define STALL_MS 60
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

    environment_choose_cluster(t->cluster.directory);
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

/* --- the run --- */

static void on_pause_over(struct timer *timer) { uv_env_stop(container_of(timer, struct tester, pause)->uv); }

static void on_tick(struct timer *timer)
{
    struct tester *t = container_of(timer, struct tester, tick);
    loop_timer_start(&t->env->loop, timer, TESTER_TICK_MS);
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
        (void)tester_do_steps(t, &t->scenario->cleanup, "undecided", "cleanup");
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
    loop_timer_start(&t->env->loop, &t->tick, TESTER_TICK_MS);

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
    const bool is_done = has_cluster && (order->purpose == TESTER_PLAN ? scripts_plan(t) : tester_test(t));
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
