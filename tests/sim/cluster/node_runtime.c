/* A container runtime without processes, for pods with one container. Containers outlive their node agent, but not a
 * power cut. Those that are never restarted exit after some seconds. Permitted faults: such a container fails, and any
 * container is killed or ignores SIGTERM.
 *
 * This file defines the functions of nodeagent/node/agent_runtime.h, so the linker omits agent_runtime.c. */
#include "common/base.h"

#include "tests/sim/cluster/node_runtime.h"

#include "tests/samples/runtime_queries.h"
#include "tests/sim/cluster/invariants.h"

#include <signal.h>
#include <stdio.h>

#define IMAGE_ID "sha256:0"

struct task {
    struct host *host;
    struct runtime_found state; /* of a sandbox, or of one attempt of its container */
    int planned_code;
    struct task *container; /* of a sandbox: the latest attempt */
};

static struct map sandboxes; /* pod UID → struct task */
static struct runtime_events listeners[HOSTS_MAX];

/* --- containers --- */

static struct task *running_container(const struct task *sandbox)
{
    return sandbox != NULL && sandbox->container != NULL && sandbox->container->state.running ? sandbox->container
                                                                                              : NULL;
}

bool node_runtime_runs(const char *pod_uid)
{
    return running_container(map_get(&sandboxes, slice_str(pod_uid))) != NULL;
}

static void report_exit(void *task)
{
    const struct task *t = task;
    const struct runtime_events *events = &listeners[t->host->index];
    events->ended(events->arg, t->state.uid, t->state.container, t->state.attempt, &t->state.exit);
}

static void stop(struct task *t, int code)
{
    if (t == NULL || !t->state.running)
        return;

    t->state.running = false;
    t->state.exit.code = code;
    t->state.exit.unknown = t->host->power_cuts > 0;
    t->state.exit.finished_ms = world_wall_ms(t->host);
    process_later(t->host->processes[PROGRAM_AGENT], 0, report_exit, t);
}

static void finish(void *task) { stop(task, ((struct task *)task)->planned_code); }
static void terminate(void *task) { stop(task, 128 + SIGTERM); }

static struct task *task_new(struct host *h, const struct pod *p)
{
    struct task *t = LASTING(struct task);
    t->host = h;
    t->state.namespace = TEXT("%s", p->namespace);
    t->state.name = TEXT("%s", p->name);
    t->state.uid = TEXT("%s", p->uid);
    t->state.qos = p->qos;
    t->state.running = true;
    t->state.started_ms = world_wall_ms(h);
    return t;
}

static void start_sandbox(struct host *h, const struct task *earlier, struct runtime_call *c)
{
    static unsigned addresses[HOSTS_MAX];
    struct task *t = task_new(h, c->pod);
    t->container = earlier == NULL ? NULL : earlier->container;
    t->state.address = TEXT("10.244.%zu.%u", h->index, 2 + addresses[h->index]++ % 250);

    map_put(&sandboxes, slice_str(t->state.uid), t);
    snprintf(c->address, sizeof c->address, "%s", t->state.address);
}

static void start_container(struct task *sandbox, struct runtime_call *c)
{
    ASSERT(sandbox != NULL);
    ASSERT(c->pod->container_count == 1);
    invariants_check_start(c->pod->uid);

    struct task *t = sandbox->container = task_new(sandbox->host, c->pod);
    t->state.container = TEXT("%s", c->pod->containers[0].name);
    t->state.container_id = TEXT("fake://%s-%u", c->pod->uid, c->attempt);
    t->state.image_id = IMAGE_ID;
    t->state.attempt = c->attempt;
    snprintf(c->container_id, sizeof c->container_id, "%s", t->state.container_id);
    c->started_ms = t->state.started_ms;

    if (c->pod->restart == POD_RESTART_NEVER) {
        t->planned_code = world_below(8) == 0;
        world_later(100 * MS + world_below(5 * SECOND), finish, t);
    }
}

static void send_signal(struct task *container, int signal)
{
    if (signal == SIGKILL)
        stop(container, 128 + SIGKILL);
    else if (world_below(8) > 0)
        world_later(world_below(SECOND), terminate, container);
}

void node_runtime_lose_power(struct host *h)
{
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&sandboxes, &i)) != NULL;) {
        struct task *sandbox = e->value;
        if (sandbox->host != h)
            continue;
        stop(sandbox->container, 128 + SIGKILL);
        stop(sandbox, 128 + SIGKILL);
    }
}

void node_runtime_kill(struct host *h, unsigned which)
{
    struct task *chosen = NULL;
    const struct map_entry *e;
    for (size_t i = 0, seen = 0; (e = map_next(&sandboxes, &i)) != NULL;) {
        struct task *t = running_container(e->value);
        if (t != NULL && t->host == h && which % ++seen == 0)
            chosen = t;
    }
    stop(chosen, 128 + SIGKILL);
}

/* --- calls --- */

static int check_volumes(const struct pod_data *d, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && d != NULL && i < d->count; i++)
        if (d->refs[i].kind == POD_REF_CONFIG_MAP || d->refs[i].kind == POD_REF_CLAIM)
            rv = pod_data_check(d, d->refs[i].kind, d->refs[i].name, reterr);
    return rv;
}

static void carry_out(struct host *h, struct runtime_call *c)
{
    struct task *sandbox = map_get(&sandboxes, slice_str(c->pod->uid));
    switch (c->verb) {
    case RUNTIME_SANDBOX_START: start_sandbox(h, sandbox, c); break;
    case RUNTIME_IMAGE: memcpy(c->image_id, IMAGE_ID, sizeof IMAGE_ID); break;
    case RUNTIME_CONTAINER_START: start_container(sandbox, c); break;
    case RUNTIME_CONTAINER_SIGNAL: send_signal(running_container(sandbox), c->signal); break;
    case RUNTIME_SANDBOX_STOP:
        stop(running_container(sandbox), 128 + SIGKILL);
        if (sandbox != NULL)
            sandbox->state.running = false;
        break;
    case RUNTIME_POD_REMOVE:
        ASSERT(running_container(sandbox) == NULL);
        map_remove(&sandboxes, slice_str(c->pod->uid));
        break;
    default: break;
    }
}

static void complete(void *call)
{
    struct runtime_call *c = call;
    const struct err why = *(struct err *)c->impl;
    mem_free(c->impl);
    c->impl = NULL;
    c->done(c, why.code, &why);
}

/* A call takes effect at once, so the agent can die before it learns the result. */
static void call(void *process, struct runtime_call *c)
{
    struct process *p = process;
    const bool needs_volumes = c->verb == RUNTIME_VOLUMES_WRITE || c->verb == RUNTIME_SANDBOX_START;
    c->impl = NEW(struct err);

    if (!needs_volumes || check_volumes(c->fetched, c->impl) == 0)
        carry_out(p->host, c);
    process_later(p, MS + world_below(50 * MS), complete, c);
}

static void cancel(UNUSED void *process, struct runtime_call *c) { err_set(c->impl, ERR_CANCELED, "canceled"); }

static int recover(void *process, void (*found)(void *arg, const struct runtime_found *f), void *arg,
                   UNUSED struct err *reterr)
{
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&sandboxes, &i)) != NULL;) {
        const struct task *sandbox = e->value;
        if (sandbox->host != ((struct process *)process)->host)
            continue;

        found(arg, &sandbox->state);
        if (sandbox->container != NULL)
            found(arg, &sandbox->container->state);
    }
    return 0;
}

/* --- the agent's helper programs succeed, and measure empty directories --- */

static void helper_exited(void *run) { ((struct proc_run *)run)->done(run, 0, &(struct proc_exit){0}); }

static void run_helper(void *process, struct proc_run *run)
{
    for (size_t i = 2; strcmp(run->argv[1], "measure") == 0 && run->argv[i] != NULL; i++)
        buf_append_str(&run->output, "0 0\n");
    if (run->input.size > 0) /* the directory of volumes has no deleted ones */
        buf_append_str(&run->output, "{}");
    process_later(process, 10 * MS, helper_exited, run);
}

/* --- agent_runtime.h --- */

int agent_runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
                       UNUSED struct err *reterr)
{
    static const struct runtime_ops runtime = {.call = call, .cancel = cancel, .recover = recover};
    static const struct proc_ops helpers = {.run = run_helper};
    struct process *p = process_of(a->env);

    listeners[p->host->index] = *events;
    a->env->proc = (struct proc){&helpers, p};
    a->cgroup_root = TEXT("%s", o->cgroup_root);
    a->runtime = (struct runtime){.ops = &runtime, .impl = p};
    return 0;
}

void agent_runtime_report(struct nodeagent *a)
{
    a->report_options.facts.runtime_version = "fake://1";
    a->report = report_new(&a->report_options);
}

void agent_runtime_free(struct nodeagent *a)
{
    PANIC("the agent of %s closes, but simulated ones are killed", a->name);
}
void agent_runtime_close(struct nodeagent *a, UNUSED void (*closed)(void *arg)) { agent_runtime_free(a); }
void agent_runtime_report_close(struct nodeagent *a, UNUSED void (*closed)(void *arg)) { agent_runtime_free(a); }

struct runtime_usage agent_runtime_usage(UNUSED const struct nodeagent *a, UNUSED const char *uid,
                                         UNUSED const char *container)
{
    return (struct runtime_usage){};
}
