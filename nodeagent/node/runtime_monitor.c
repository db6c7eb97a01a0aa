/* Checks the built-in runtime; see runtime_monitor.h. A NotReady node loses its pods, so only repeated, definite failures
 * count. A timeout or a shortage changes nothing: the pressure conditions report those. */
#include "common/base.h"
#include "nodeagent/node/runtime_monitor.h"

#include <signal.h>
#include <stdio.h>

#include "common/kube/node_marks.h"
#include "common/mem.h"
#include "nodeagent/host/trial.h"
#include "nodeagent/runtime/cgroup.h"

#define FAILURES_MIN 3 /* in a row */
#define CONFIRM_MS 1000
#define SUSPECT_MS 3000
#define HEALTHY_MS 30000
#define RUN_TIMEOUT_MS 10000

enum outcome { OUTCOME_WORKS, OUTCOME_FAILS, OUTCOME_UNKNOWN };

struct runtime_monitor {
    struct runtime_monitor_options o;
    struct timer timer; /* armed whenever no process runs, until the stop */
    struct proc_run run;
    const char *argv[6];
    char *cgroup;
    bool is_suspect; /* the next check includes the test container */
    unsigned failures;
    char version[96], problem[ERR_MESSAGE_MAX]; /* "": none */
    char failure[ERR_MESSAGE_MAX];              /* why the current check has failed */
    void (*stopped)(void *arg);
};

/* The first message stays, because a runtime's messages may contain the time. */
static void outcome_note(struct runtime_monitor *m, enum outcome outcome, const char *why)
{
    m->failures = outcome == OUTCOME_FAILS ? MIN(m->failures + 1, (unsigned)FAILURES_MIN) : 0;
    m->is_suspect |= outcome != OUTCOME_WORKS;

    if (outcome == OUTCOME_WORKS && m->problem[0] != '\0') {
        m->problem[0] = '\0';
        log_info(m->o.env->log, "containers can start again", "runtime=%s", m->o.program);
    } else if (m->failures == FAILURES_MIN && m->problem[0] == '\0') {
        (void)snprintf(m->problem, sizeof m->problem, NODE_RUNTIME_FAILED "%.400s", why);
        log_error(m->o.env->log, "containers cannot start; the node is not Ready", "why=\"%s\"", why);
    }
}

static void check_end(struct runtime_monitor *m, enum outcome outcome)
{
    if (m->stopped != NULL) {
        m->stopped(m->o.arg);
        return;
    }

    outcome_note(m, outcome, m->failure);
    if (m->failures > 0 && m->failures < FAILURES_MIN) {
        loop_timer_start(&m->o.env->loop, &m->timer, CONFIRM_MS);
        return;
    }

    const bool is_urgent = m->problem[0] != '\0' || (m->is_suspect && outcome == OUTCOME_WORKS);
    loop_timer_start(&m->o.env->loop, &m->timer, is_urgent ? SUSPECT_MS : HEALTHY_MS);
    m->o.checked(m->o.arg);
}

static void process_run(struct runtime_monitor *m, void (*done)(struct proc_run *, int, const struct proc_exit *))
{
    buf_release(&m->run.output);
    buf_release(&m->run.errors);
    m->run = (struct proc_run){
        .argv = m->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = RUN_TIMEOUT_MS, .done = done, .data = m};
    proc_run(&m->o.env->proc, &m->run);
}

static const char *errors_line(struct proc_run *run)
{
    for (size_t i = 0; i < run->errors.size; i++)
        if (run->errors.data[i] == '\n')
            run->errors.data[i] = ' ';
    while (run->errors.size > 0 && run->errors.data[run->errors.size - 1] == ' ')
        run->errors.data[--run->errors.size] = '\0';
    return run->errors.size > 0 ? run->errors.data : "it fails or hangs without a message";
}

static int exit_code(int status, const struct proc_exit *exit)
{
    return status == 0 && exit->signal == 0 ? exit->code : -1;
}

static void on_reserves(struct proc_run *run, int status, const struct proc_exit *exit)
{
    check_end(run->data, exit_code(status, exit) == 0 ? OUTCOME_FAILS : OUTCOME_UNKNOWN);
}

/* A runtime has no exit code for a shortage, so a helper tries the same resources. */
static void failure_confirm(struct runtime_monitor *m, const char *why)
{
    const char *argv[ARRAY_LEN(m->argv)] = {m->o.self, "trial", m->o.root};
    memcpy(m->argv, argv, sizeof argv);
    (void)snprintf(m->failure, sizeof m->failure, "%s", why);
    if (m->stopped == NULL)
        process_run(m, on_reserves);
    else
        check_end(m, OUTCOME_UNKNOWN);
}

static void on_trial(struct proc_run *run, int status, const struct proc_exit *exit)
{
    const int code = exit_code(status, exit);
    if (code == HOST_TRIAL_FAILED)
        failure_confirm(run->data, errors_line(run));
    else
        check_end(run->data, code == 0 ? OUTCOME_WORKS : OUTCOME_UNKNOWN);
}

static void trial_start(struct runtime_monitor *m)
{
    const char *argv[ARRAY_LEN(m->argv)] = {m->o.self, "trial", m->o.root, m->o.program, m->cgroup};
    memcpy(m->argv, argv, sizeof argv);
    m->is_suspect = false;
    process_run(m, on_trial);
}

/* "crun version 1.8.1\n…" → "crun://1.8.1" */
static void version_note(struct runtime_monitor *m, struct slice output)
{
    struct slice line = slice_cut(&output, '\n');
    (void)slice_cut(&line, ' ');
    (void)slice_cut(&line, ' ');
    (void)snprintf(m->version, sizeof m->version, "%s://%.*s", m->o.program, SLICE_ARGS(line));
}

static void on_version(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct runtime_monitor *m = run->data;
    if (status < 0 || exit->code != 0 || exit->signal != 0) {
        struct err why;
        const bool is_slow = status == 0 && exit->signal == SIGKILL && m->version[0] != '\0';
        (void)err_set(&why, ERR_UNAVAILABLE, "cannot run %s: %.300s", m->o.program,
                      status < 0 ? run->err.message : errors_line(run));
        if (is_slow)
            check_end(m, OUTCOME_UNKNOWN);
        else
            failure_confirm(m, why.message);
        return;
    }

    version_note(m, buf_slice(&run->output));
    if (m->o.has_default_handler)
        m->is_suspect = false;
    if (m->is_suspect && m->stopped == NULL)
        trial_start(m);
    else
        check_end(m, OUTCOME_WORKS);
}

static void on_timer(struct timer *t)
{
    struct runtime_monitor *m = container_of(t, struct runtime_monitor, timer);
    const char *argv[ARRAY_LEN(m->argv)] = {m->o.program, "--version"};
    memcpy(m->argv, argv, sizeof argv);
    process_run(m, on_version);
}

struct runtime_monitor *runtime_monitor_new(const struct runtime_monitor_options *o)
{
    struct runtime_monitor *m = NEW(struct runtime_monitor);
    m->o = *o;
    m->cgroup = cgroup_below(o->cgroup_root, "keelson-trial");
    m->is_suspect = true;
    timer_init(&m->timer, on_timer);
    loop_timer_start(&o->env->loop, &m->timer, 0);
    return m;
}

const char *runtime_monitor_version(const struct runtime_monitor *m) { return m->version; }

const char *runtime_monitor_problem(const struct runtime_monitor *m)
{
    return m == NULL || m->problem[0] == '\0' ? NULL : m->problem;
}

void runtime_monitor_suspect(struct runtime_monitor *m)
{
    if (m == NULL || m->is_suspect)
        return;

    m->is_suspect = true;
    if (timer_armed(&m->timer))
        loop_timer_start(&m->o.env->loop, &m->timer, SUSPECT_MS);
}

void runtime_monitor_stop(struct runtime_monitor *m, void (*stopped)(void *arg))
{
    m->stopped = stopped;
    if (!timer_armed(&m->timer))
        return; /* a killed trial would leave its container behind */

    loop_timer_stop(&m->o.env->loop, &m->timer);
    stopped(m->o.arg);
}

void runtime_monitor_free(struct runtime_monitor *m)
{
    if (m == NULL)
        return;

    buf_release(&m->run.output);
    buf_release(&m->run.errors);
    mem_free(m->cgroup);
    mem_free(m);
}
