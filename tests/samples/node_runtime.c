/* A container runtime without processes. It builds the configurations and volume files of the real ones, and discards
 * them. Permitted faults: a start, a pull or a command fails, a container exits, a container ignores SIGTERM.
 *
 * This file defines the functions of nodeagent/node/agent_runtime.h, so the linker omits agent_runtime.c. */
#include "common/base.h"

#include "tests/samples/node.h"

#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/runtime/cgroup.h"
#include "tests/samples/runtime_queries.h"
#include "tests/samples/samples.h"

#include <signal.h>
#include <stdio.h>

#define CALL_MS 20

struct fake {
    struct env *env;
    struct runtime_events events;
    struct list containers;
    struct deferred closed;
    struct nodeagent *agent;
    unsigned sandboxes, starts;
    bool faults;
};

struct container {
    struct fake *runtime;
    struct list link;
    char *uid, *name;
    unsigned attempt;
    int code;
    struct timer exit;
};

struct call {
    struct fake *runtime;
    struct runtime_call *call;
    struct timer done;
    bool canceled;
};

static bool fault(struct fake *r, uint64_t one_in) { return r->faults && random_below(&r->env->random, one_in) == 0; }

/* --- containers --- */

static void container_free(struct container *c)
{
    loop_timer_stop(&c->runtime->env->loop, &c->exit);
    list_remove(&c->link);
    mem_free(c->uid);
    mem_free(c->name);
    mem_free(c);
}

static void container_exited(struct timer *t)
{
    struct container *c = container_of(t, struct container, exit);
    struct fake *r = c->runtime;
    const struct runtime_exit exit = {.code = c->code, .finished_ms = clock_wall_ms(&r->env->clock)};
    r->events.ended(r->events.arg, c->uid, c->name, c->attempt, &exit);
    container_free(c);
}

static void container_start(struct fake *r, struct runtime_call *call)
{
    struct container *c = NEW(struct container);
    *c = (struct container){.runtime = r,
                            .uid = mem_strdup(call->pod->uid),
                            .name = mem_strdup(call->pod->containers[call->index].name),
                            .attempt = call->attempt,
                            .code = fault(r, 2)};
    list_push_back(&r->containers, &c->link);
    timer_init(&c->exit, container_exited);
    const struct pod_container *spec = &call->pod->containers[call->index];
    if ((spec->init && !spec->sidecar) || fault(r, 4))
        loop_timer_start(&r->env->loop, &c->exit, random_below(&r->env->random, 2000));
    (void)snprintf(call->container_id, sizeof call->container_id, "fake://%u", ++r->starts); /* fits */
    call->started_ms = clock_wall_ms(&r->env->clock);
}

/* `name` NULL: all of the pod. */
static void containers_signal(struct fake *r, const char *uid, const char *name, int signal)
{
    LIST_FOR_EACH(node, &r->containers)
    {
        struct container *c = container_of(node, struct container, link);
        if (strcmp(c->uid, uid) != 0 || (name != NULL && strcmp(c->name, name) != 0) ||
            (signal == SIGTERM && fault(r, 4)))
            continue;
        c->code = 128 + signal;
        loop_timer_stop(&r->env->loop, &c->exit);
        loop_timer_start(&r->env->loop, &c->exit, 0);
    }
}

/* --- calls --- */

static int carry_out(struct fake *r, struct runtime_call *c, struct err *reterr)
{
    const bool may_fail =
        c->verb == RUNTIME_SANDBOX_START || c->verb == RUNTIME_IMAGE || c->verb == RUNTIME_CONTAINER_START;
    if (may_fail && fault(r, 16))
        return err_set(reterr, ERR_UNAVAILABLE, "a simulated fault");
    switch (c->verb) {
    case RUNTIME_SANDBOX_START:
        sample_configure_container(c->pod, NULL, NULL);
        (void)snprintf(c->address, sizeof c->address, "10.244.0.%u", 3 + r->sandboxes++ % 250); /* fits */
        break;
    case RUNTIME_VOLUMES_WRITE: sample_configure_volumes(c->pod, c->fetched); break;
    case RUNTIME_IMAGE: memcpy(c->image_id, "sha256:0", sizeof "sha256:0"); break;
    case RUNTIME_CONTAINER_START:
        sample_configure_container(c->pod, &c->pod->containers[c->index], c->fetched);
        container_start(r, c);
        break;
    case RUNTIME_POD_LIMITS: (void)pod_cgroup_limits(c->pod); break; /* for the sanitizers */
    case RUNTIME_CONTAINER_EXEC: c->exit_code = fault(r, 4); break;
    default: break;
    }
    return 0;
}

static void call_done(struct timer *t)
{
    const struct call c = *container_of(t, struct call, done);
    struct err why = {0};
    mem_free(container_of(t, struct call, done));
    c.call->impl = NULL;
    c.call->done(c.call, c.canceled ? err_set(&why, ERR_CANCELED, "canceled") : carry_out(c.runtime, c.call, &why),
                 &why);
}

/* Signals act at once, so that the exits are reported before the call is done. */
static void call_start(void *impl, struct runtime_call *call)
{
    struct call *c = call->impl = NEW(struct call);
    *c = (struct call){.runtime = impl, .call = call};
    if (call->verb == RUNTIME_SANDBOX_STOP)
        containers_signal(impl, call->pod->uid, NULL, SIGKILL);
    if (call->verb == RUNTIME_CONTAINER_SIGNAL)
        containers_signal(impl, call->pod->uid, call->pod->containers[call->index].name, call->signal);
    timer_init(&c->done, call_done);
    loop_timer_start(&c->runtime->env->loop, &c->done, CALL_MS);
}

static void call_cancel(UNUSED void *impl, struct runtime_call *call)
{
    if (call->impl != NULL)
        ((struct call *)call->impl)->canceled = true;
}

static int recover(UNUSED void *impl, UNUSED void (*found)(void *arg, const struct runtime_found *f), UNUSED void *arg,
                   UNUSED struct err *reterr)
{
    return 0;
}

void sample_runtime_set_faults(struct nodeagent *a, bool faults) { ((struct fake *)a->runtime.impl)->faults = faults; }

size_t sample_runtime_containers(const struct nodeagent *a)
{
    struct fake *r = a->runtime.impl;
    size_t count = 0;
    LIST_FOR_EACH(node, &r->containers)
    count++;
    return count;
}

/* --- agent_runtime.h --- */

int agent_runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
                       UNUSED struct err *reterr)
{
    static const struct runtime_ops ops = {.call = call_start, .cancel = call_cancel, .recover = recover};
    struct fake *r = NEW(struct fake);
    *r = (struct fake){.env = a->env, .events = *events, .agent = a};
    list_init(&r->containers);
    a->cgroup_root = mem_strdup(o->cgroup_root);
    a->runtime = (struct runtime){.ops = &ops, .impl = r};
    return 0;
}

/* The machine's own facts would make a history differ between machines. */
void agent_runtime_report(struct nodeagent *a)
{
    a->report_options.facts.runtime_version = "fake://1";
    a->report_options.facts.host = (struct host_facts){.cpu_count = 64,
                                                       .memory_bytes = (uint64_t)99 << 30,
                                                       .disk_bytes = (uint64_t)1 << 40,
                                                       .os_image = "Linux",
                                                       .architecture = "amd64"};
    a->report = report_new(&a->report_options);
}

void agent_runtime_report_close(struct nodeagent *a, void (*closed)(void *arg)) { report_close(a->report, closed, a); }

static void runtime_closed(struct deferred *d)
{
    struct nodeagent *a = container_of(d, struct fake, closed)->agent;
    a->runtime_closed(a);
}

void agent_runtime_close(struct nodeagent *a, void (*closed)(void *arg))
{
    struct fake *r = a->runtime.impl;
    while (!list_empty(&r->containers))
        container_free(container_of(r->containers.next, struct container, link));
    a->runtime_closed = closed;
    deferred_init(&r->closed, runtime_closed);
    loop_defer(&a->env->loop, &r->closed);
}

void agent_runtime_free(struct nodeagent *a)
{
    mem_free(a->runtime.impl);
    mem_free(a->cgroup_root);
}

struct runtime_usage agent_runtime_usage(UNUSED const struct nodeagent *a, UNUSED const char *uid,
                                         UNUSED const char *container)
{
    return (struct runtime_usage){};
}
