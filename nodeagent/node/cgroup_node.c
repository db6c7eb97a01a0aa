/* The parent cgroups of pods; see cgroup_node.h. */
#include "common/base.h"
#include "nodeagent/node/cgroup_node.h"

#include "common/mem.h"
#include "nodeagent/host/slices.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/runtime/cgroup.h"

#define SLICES_TIMEOUT_MS 60000
#define RETRY_MS 10000

enum group { GROUP_ROOT, GROUP_ALL, GROUP_BEST_EFFORT, GROUP_BURSTABLE, GROUP_COUNT };
static const char *const names[GROUP_COUNT] = {"", "kubepods", "kubepods/besteffort", "kubepods/burstable"};

/* The helper that tells systemd the limits. It may outlive the cgroup_node. */
struct slices_run {
    struct cgroup_node *owner; /* NULL: it is freed */
    struct proc_run run;
    const char *argv[3 + GROUP_COUNT * HOST_SLICE_ARGUMENTS];
    struct arena arena;
};

struct cgroup_node {
    struct nodeagent *agent;
    const char *root; /* as last written; NULL: not yet, or without success */
    struct cgroup_limits limits[GROUP_COUNT];
    int64_t pids_max; /* the limit of GROUP_ALL; -1: none are reserved */
    bool is_retrying; /* the failure has been logged */
    struct deferred deferred;
    struct timer retry;
    struct slices_run *slices; /* NULL: none is running */
};

static int pids_limit(const char *path, int64_t pids_max, struct err *reterr)
{
    SCOPED_TEXT char *text = pids_max < 0 ? mem_strdup("max") : mem_printf("%lld", (long long)pids_max);
    const int rv = host_cgroup_write("pids", path, "pids.max", text, reterr);
    return pids_max < 0 ? 0 : rv; /* only a reservation needs that controller */
}

static bool group_set(struct cgroup_node *n, enum group g)
{
    struct err err;
    SCOPED_TEXT char *path = cgroup_below(n->root, names[g]);
    int rv = cgroup_group_set(path, n->limits[g].cpu_request_milli, n->limits[g].memory_limit_bytes, &err);
    if (rv == 0 && g == GROUP_ALL)
        rv = pids_limit(path, n->pids_max, &err);

    if (rv < 0 && !n->is_retrying)
        log_warn(n->agent->env->log, "cannot set the limits of a cgroup", "cgroup=%s why=%s", path, err.message);
    return rv == 0;
}

static void retry_later(struct cgroup_node *n)
{
    n->root = NULL;
    loop_timer_start(&n->agent->env->loop, &n->retry, RETRY_MS);
}

/* cgroup v1 refuses a memory limit below the current usage, as after a larger reservation. */
static void groups_set(struct cgroup_node *n, enum group first)
{
    bool are_set = true;
    for (enum group g = first; g < GROUP_COUNT; g++)
        are_set &= group_set(n, g);

    n->is_retrying = !are_set;
    if (!are_set)
        retry_later(n);
}

static void on_slices_set(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct slices_run *s = run->data;
    struct cgroup_node *n = s->owner;
    if (n != NULL && (status < 0 || exit->code != 0 || exit->signal != 0)) {
        const struct slice why = status < 0 ? slice_str(run->err.message) : slice_trim(buf_slice(&run->errors));
        log_warn(n->agent->env->log, "cannot set the limits of the pods' slices", "why=%.*s", SLICE_ARGS(why));
        retry_later(n);
    } else {
        cgroup_node_changed(n); /* pods may have come meanwhile */
    }
    if (n != NULL)
        n->slices = NULL;
    buf_release(&run->output);
    buf_release(&run->errors);
    arena_clear(&s->arena);
    mem_free(s);
}

static void slices_set(struct cgroup_node *n, enum group first)
{
    struct slices_run *s = n->slices = NEW(struct slices_run);
    const char **next = s->argv;
    s->owner = n;
    *next++ = arena_strdup(&s->arena, slice_str(n->agent->self));
    *next++ = "slices";
    for (enum group g = first; g < GROUP_COUNT; g++, next += HOST_SLICE_ARGUMENTS) {
        SCOPED_TEXT char *path = cgroup_below(n->root, names[g]);
        cgroup_slice_arguments(path, &n->limits[g], g == GROUP_ALL ? n->pids_max : -1, next, &s->arena);
    }
    s->run = (struct proc_run){.argv = s->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = SLICES_TIMEOUT_MS,
                               .done = on_slices_set,
                               .data = s};
    proc_run(&n->agent->env->proc, &s->run);
}

/* The Burstable pods together get the weight of their CPU requests, as each Guaranteed pod does. */
static int64_t burstable_milli(const struct nodeagent *a)
{
    struct map_entry *e;
    int64_t milli = 0;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const struct pod *p = pod_worker_pod(e->value);
        if (p != NULL && p->qos == POD_QOS_BURSTABLE && !pod_worker_is_over(e->value))
            milli += pod_cgroup_limits(p).cpu_request_milli;
    }
    return milli;
}

/* A weight counts only among siblings. A kubelet's `kubepods` is beside system.slice, and here the root is. A root
 * that the administrator has chosen keeps its weight. */
static enum group top_group(const char *root)
{
    const bool is_own = slice_has_prefix(slice_str(root), SLICE("keelson")) && strchr(root, '/') == NULL;
    return is_own ? GROUP_ROOT : GROUP_ALL;
}

static void on_changed(struct deferred *d)
{
    struct cgroup_node *n = container_of(d, struct cgroup_node, deferred);
    const char *root = agent_runtime_cgroup_root(n->agent);
    const int64_t milli = burstable_milli(n->agent);
    if (n->slices != NULL || timer_armed(&n->retry) ||
        (root == n->root && milli == n->limits[GROUP_BURSTABLE].cpu_request_milli))
        return;
    const enum group first = root == n->root ? GROUP_BURSTABLE : top_group(root);
    n->root = root;
    n->limits[GROUP_BURSTABLE].cpu_request_milli = milli;
    if (host_is_slice(root))
        slices_set(n, first);
    else
        groups_set(n, first);
}

static void on_retry(struct timer *t) { cgroup_node_changed(container_of(t, struct cgroup_node, retry)); }

static int64_t pids_of_pods(uint64_t reserved)
{
    struct host_usage usage;
    if (reserved == 0 || host_usage("/", &usage, NULL) < 0 || reserved >= usage.pids_total)
        return -1;
    return (int64_t)(usage.pids_total - reserved);
}

struct cgroup_node *cgroup_node_new(struct nodeagent *a)
{
    const struct report_facts *facts = &a->report_options.facts;
    const uint64_t memory_bytes = facts->host.memory_bytes, reserved_bytes = facts->reserved.memory_bytes;
    struct cgroup_node *n = NEW(struct cgroup_node);
    n->agent = a;
    n->pids_max = pids_of_pods(facts->reserved.pids);
    /* The eviction threshold is not subtracted, so that eviction comes before the OOM killer. */
    n->limits[GROUP_ALL] =
        (struct cgroup_limits){(int64_t)node_allocatable(&facts->host, &facts->reserved).cpu_milli, -1,
                               reserved_bytes < memory_bytes ? (int64_t)(memory_bytes - reserved_bytes) : -1};
    n->limits[GROUP_ROOT] = (struct cgroup_limits){n->limits[GROUP_ALL].cpu_request_milli, -1, -1};
    n->limits[GROUP_BEST_EFFORT] = n->limits[GROUP_BURSTABLE] = (struct cgroup_limits){0, -1, -1};
    deferred_init(&n->deferred, on_changed);
    timer_init(&n->retry, on_retry);
    on_changed(&n->deferred);
    return n;
}

void cgroup_node_changed(struct cgroup_node *n)
{
    if (n != NULL)
        loop_defer(&n->agent->env->loop, &n->deferred);
}

void cgroup_node_free(struct cgroup_node *n)
{
    if (n == NULL)
        return;
    loop_undefer(&n->agent->env->loop, &n->deferred);
    loop_timer_stop(&n->agent->env->loop, &n->retry);
    if (n->slices != NULL)
        n->slices->owner = NULL;
    mem_free(n);
}
