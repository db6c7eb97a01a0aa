/* Starts, watches and ends the holders of host ports; see pod_ports.h. The states of one sandbox:
 *
 *   idle ──▶ mapping ──▶ held ──▶ idle        the holder has exited
 *               └────────────────▶ idle       it has failed
 *
 * A timer leaves `idle` again while the sandbox runs. */
#include "common/base.h"
#include "nodeagent/runtime/pod_ports.h"

#include <signal.h>

#include "common/map.h"
#include "common/mem.h"
#include "common/transition.h"
#include "common/uv/uv_netfilter.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_ports.h"
#include "nodeagent/runtime/netns.h"
#include "nodeagent/runtime/portmap_rules.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/runtime/runtime_work.h"

#define PID_FILE "ports.pid" /* in the sandbox's directory */
#define MAP_WAIT_MS 60000
#define RESTART_MS 100
#define RETRY_MS 5000
#define UID_TAIL_BYTES 12 /* a cgroup of systemd has other characters for a UID's dashes */

enum ports_state { PORTS_IDLE, PORTS_MAPPING, PORTS_HELD };

struct sandbox {
    struct pod_ports *all;
    char *uid, *directory;
    struct buf plan; /* the holder's argument; empty: there is nothing to map */
    enum ports_state state;
    struct runtime_call *waiting; /* the worker's SANDBOX_START or SANDBOX_STOP; NULL: none */
    struct runtime_call start;    /* the runtime's copy of the former */
    const char *argv[4];
    struct proc_run run;
    struct proc_watch holder;
    struct timer timer;
};

struct pod_ports {
    struct env *env;
    char *root, *self, *pod_cidr;
    struct runtime runtime;
    struct runtime_ops ops;
    struct map sandboxes; /* UID → struct sandbox * */
    struct portmap_rules *former;
    struct timer timer;
    void (*found)(void *arg, const struct runtime_found *f); /* during the recovery */
    void (*stopped)(void *arg);                              /* NULL: not stopping */
    void *arg;                                               /* the argument of both */
};

/* --- a sandbox --- */

static void on_restart(struct timer *t);

static struct sandbox *sandbox_new(struct pod_ports *all, const char *uid)
{
    struct sandbox *s = NEW(struct sandbox);
    s->all = all;
    s->uid = mem_strdup(uid);
    s->directory = mem_printf("%s/run/%s/sandbox", all->root, uid);
    timer_init(&s->timer, on_restart);
    const struct sandbox *former = map_put(&all->sandboxes, slice_str(uid), s);
    ASSERT(former == NULL); /* a worker stops the sandbox that it has started or found before it starts another */
    return s;
}

static void sandbox_free(struct sandbox *s)
{
    (void)map_remove(&s->all->sandboxes, slice_str(s->uid)); /* returns `s` */
    loop_timer_stop(&s->all->env->loop, &s->timer);
    if (s->state == PORTS_HELD)
        proc_unwatch(&s->all->env->proc, &s->holder);
    buf_release(&s->plan);
    mem_free(s->uid);
    mem_free(s->directory);
    mem_free(s);
}

/* The record outlives a reboot, after which another process has its ID. */
static bool sandbox_runs(const struct sandbox *s)
{
    SCOPED(buf_release) struct buf cgroups = {};
    SCOPED_TEXT char *path = mem_printf("/proc/%lld/cgroup", (long long)recovery_number(s->directory, "pid"));
    const char *tail = s->uid + strlen(s->uid) - MIN(strlen(s->uid), (size_t)UID_TAIL_BYTES);
    return host_read_file(path, 0, RUNTIME_STATE_BYTES_MAX, &cgroups, NULL) == 0 && cgroups.size > 0 &&
           strstr(cgroups.data, tail) != NULL;
}

/* `p` is NULL for the sandbox of an earlier agent, whose pod may not be known yet. */
static void plan_make(struct sandbox *s, const struct runtime_found *f, const struct pod *p)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *ports = netns_host_ports(s->all->root, s->uid, f->address, p, d), *plan = json_new_object(d);
    if (json_size(ports) == 0)
        return;

    SCOPED_TEXT char *name = mem_printf("%s/%s", f->namespace, f->name);
    SCOPED_TEXT char *pid_file = mem_printf("%s/" PID_FILE, s->directory);
    json_set_str(d, plan, "pod", name);
    json_set_int(d, plan, "sandbox", recovery_number(s->directory, "pid"));
    json_set_str(d, plan, "addresses", f->address);
    json_set_str(d, plan, "podCIDRs", s->all->pod_cidr);
    json_set(d, plan, "ports", ports);
    json_set_str(d, plan, "pidFile", pid_file);
    json_print(plan, &s->plan);
}

/* --- its holder --- */

static bool is_stopping(const struct sandbox *s)
{
    return s->waiting != NULL && s->waiting->verb == RUNTIME_SANDBOX_STOP;
}

static void on_holder_exit(struct proc_watch *w, const struct proc_exit *exit);

static bool holder_adopt(struct sandbox *s)
{
    const int pid = (int)recovery_number(s->directory, PID_FILE);
    SCOPED_TEXT char *marker = mem_printf("%s/sandbox/" PID_FILE, s->uid);
    if (!host_process_is(pid, marker))
        return false;

    TRANSITION(s->state, FROM(PORTS_IDLE), PORTS_HELD);
    s->holder = (struct proc_watch){.pid = pid, .exited = on_holder_exit, .data = s};
    proc_watch(&s->all->env->proc, &s->holder);
    return true;
}

static void stop_continue(struct sandbox *s)
{
    struct pod_ports *all = s->all;
    struct runtime_call *stop = s->waiting;
    if (s->state == PORTS_HELD) {
        proc_kill(&all->env->proc, s->holder.pid, SIGTERM);
        proc_kill(&all->env->proc, s->holder.pid, SIGCONT);
    } else if (s->state == PORTS_IDLE) {
        sandbox_free(s);
        runtime_call(&all->runtime, stop);
    }
}

static void on_holder_exit(struct proc_watch *w, const struct proc_exit *exit UNUSED)
{
    struct sandbox *s = w->data;
    TRANSITION(s->state, FROM(PORTS_HELD), PORTS_IDLE);
    if (is_stopping(s))
        stop_continue(s);
    else
        loop_timer_start(&s->all->env->loop, &s->timer, RESTART_MS);
}

static void start_finish(struct sandbox *s, int status, const struct err *why)
{
    struct runtime_call *c = s->waiting;
    s->start.done = c->done;
    *c = s->start;
    s->waiting = NULL;
    if (s->state == PORTS_IDLE)
        sandbox_free(s);
    c->done(c, status, why);
}

static void stop_check(struct pod_ports *all);

static void on_mapped(struct proc_run *run, int status, const struct proc_exit *exit UNUSED)
{
    struct sandbox *s = run->data;
    struct pod_ports *all = s->all;
    struct err why;
    TRANSITION(s->state, FROM(PORTS_MAPPING), PORTS_IDLE);
    const struct slice cause = status != 0 ? slice_str(run->err.message) : runtime_words(&run->errors);
    const int rv = holder_adopt(s) ? 0
                                   : err_set(&why, ERR_UNAVAILABLE, "cannot map the pod's host ports: %.*s",
                                             SLICE_ARGS(cause.size > 0 ? cause : SLICE("their process has exited")));
    buf_release(&run->output);
    buf_release(&run->errors);

    if (is_stopping(s)) {
        stop_continue(s);
    } else if (s->waiting != NULL) {
        start_finish(s, rv, rv == 0 ? NULL : &why);
    } else if (rv == 0) {
        log_info(all->env->log, "mapped the host ports of a running pod", "uid=%s", s->uid);
    } else {
        log_error(all->env->log, "cannot restore host ports", "uid=%s why=\"%s\" retry_ms=%d", s->uid, why.message,
                  RETRY_MS);
        loop_timer_start(&all->env->loop, &s->timer, RETRY_MS);
    }
    stop_check(all);
}

static void holder_start(struct sandbox *s)
{
    TRANSITION(s->state, FROM(PORTS_IDLE), PORTS_MAPPING);
    memcpy(s->argv, (const char *[]){s->all->self, HOST_PORTS_COMMAND, s->plan.data, NULL}, sizeof s->argv);
    s->run = (struct proc_run){
        .argv = s->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = MAP_WAIT_MS, .done = on_mapped, .data = s};
    proc_run(&s->all->env->proc, &s->run);
}

static void on_restart(struct timer *t)
{
    struct sandbox *s = container_of(t, struct sandbox, timer);
    if (s->all->stopped != NULL || s->plan.size == 0 || !sandbox_runs(s))
        sandbox_free(s);
    else if (!holder_adopt(s))
        holder_start(s);
}

/* --- the runtime's operations --- */

static void on_started(struct runtime_call *c, int status, const struct err *why)
{
    struct sandbox *s = container_of(c, struct sandbox, start);
    const struct runtime_found f = {.namespace = c->pod->namespace, .name = c->pod->name, .address = c->address};
    if (status == 0)
        plan_make(s, &f, c->pod);
    if (s->plan.size > 0)
        holder_start(s);
    else
        start_finish(s, status, why);
}

static void call(void *impl, struct runtime_call *c)
{
    struct pod_ports *all = impl;
    struct sandbox *s = c->verb == RUNTIME_SANDBOX_STOP ? map_get(&all->sandboxes, slice_str(c->pod->uid)) : NULL;
    if (s != NULL) {
        s->waiting = c;
        stop_continue(s);
    } else if (c->verb == RUNTIME_SANDBOX_START && c->pod->port_count > 0) {
        s = sandbox_new(all, c->pod->uid);
        s->waiting = c;
        s->start = *c;
        s->start.done = on_started;
        runtime_call(&all->runtime, &s->start);
    } else {
        runtime_call(&all->runtime, c);
    }
}

static void on_found(void *arg, const struct runtime_found *f)
{
    struct pod_ports *all = arg;
    if (f->container == NULL) {
        struct sandbox *s = sandbox_new(all, f->uid);
        if (f->running && f->address != NULL)
            plan_make(s, f, NULL);
        if (!holder_adopt(s))
            loop_timer_start(&all->env->loop, &s->timer, 0);
    }
    all->found(all->arg, f);
}

static int recover(void *impl, void (*found)(void *arg, const struct runtime_found *f), void *arg, struct err *reterr)
{
    struct pod_ports *all = impl;
    all->found = found;
    all->arg = arg;
    loop_timer_start(&all->env->loop, &all->timer, NETFILTER_POLL_MS);
    return runtime_recover(&all->runtime, on_found, all, reterr);
}

static void cancel(void *impl, struct runtime_call *c) { runtime_cancel(&((struct pod_ports *)impl)->runtime, c); }

static void stream_start(void *impl, struct runtime_stream *s)
{
    runtime_stream_start(&((struct pod_ports *)impl)->runtime, s);
}

/* --- all sandboxes --- */

/* portmap's rules serve a running pod until it has a holder. */
static void on_timer(struct timer *t)
{
    struct pod_ports *all = container_of(t, struct pod_ports, timer);
    const struct map_entry *e;
    bool are_held = true;
    for (size_t at = 0; (e = map_next(&all->sandboxes, &at)) != NULL;) {
        const struct sandbox *s = e->value;
        are_held = are_held && (s->state == PORTS_HELD || s->waiting != NULL);
    }
    if (are_held)
        portmap_rules_check(all->former);
    loop_timer_start(&all->env->loop, t, NETFILTER_POLL_MS);
}

static void stop_check(struct pod_ports *all)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&all->sandboxes, &at)) != NULL;)
        if (((const struct sandbox *)e->value)->state == PORTS_MAPPING)
            return;
    if (all->stopped != NULL)
        portmap_rules_stop(all->former, all->stopped, all->arg);
}

struct pod_ports *pod_ports_new(struct env *env, const struct pod_ports_options *o, struct runtime *runtime)
{
    struct pod_ports *all = NEW(struct pod_ports);
    *all = (struct pod_ports){.env = env,
                              .root = mem_strdup(o->root),
                              .self = mem_strdup(o->self),
                              .pod_cidr = mem_strdup(o->pod_cidr != NULL ? o->pod_cidr : ""),
                              .runtime = *runtime,
                              .ops = *runtime->ops};
    all->former = portmap_rules_new(env, all->pod_cidr);
    timer_init(&all->timer, on_timer);

    all->ops.call = call;
    all->ops.cancel = cancel;
    all->ops.stream_start = stream_start;
    all->ops.recover = recover;
    runtime->ops = &all->ops;
    runtime->impl = all;
    return all;
}

void pod_ports_stop(struct pod_ports *all, void (*stopped)(void *arg), void *arg)
{
    all->stopped = stopped;
    all->arg = arg;
    loop_timer_stop(&all->env->loop, &all->timer);
    stop_check(all);
}

void pod_ports_free(struct pod_ports *all)
{
    const struct map_entry *e;
    if (all == NULL)
        return;

    for (size_t at = 0; (e = map_next(&all->sandboxes, &at)) != NULL;)
        sandbox_free(e->value);
    loop_timer_stop(&all->env->loop, &all->timer);
    portmap_rules_free(all->former);
    map_release(&all->sandboxes);
    mem_free(all->root);
    mem_free(all->self);
    mem_free(all->pod_cidr);
    mem_free(all);
}
