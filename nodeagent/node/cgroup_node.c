/* The parent cgroups of pods; see cgroup_node.h. */
#include "common/base.h"
#include "nodeagent/node/cgroup_node.h"

#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/runtime/cgroup.h"

struct cgroup_node {
    struct nodeagent *agent;
    char *root;
    struct deferred deferred;
    int64_t burstable_milli; /* as last written; -1: not yet */
};

static void group_set(struct cgroup_node *n, const char *name, int64_t cpu_milli, int64_t memory_bytes)
{
    struct err err;
    char *path = mem_printf("%s/%s", n->root, name);
    if (cgroup_group_set(path, cpu_milli, memory_bytes, &err) < 0)
        log_warn(n->agent->env->log, "cannot set the limits of a cgroup", "cgroup=%s why=%s", path, err.message);
    mem_free(path);
}

/* The Burstable pods together get the weight of their CPU requests, as each Guaranteed pod does. */
static void on_changed(struct deferred *d)
{
    struct cgroup_node *n = container_of(d, struct cgroup_node, deferred);
    struct map_entry *e;
    int64_t milli = 0;
    for (size_t i = 0; (e = map_next(&n->agent->workers, &i)) != NULL;) {
        const struct pod *p = pod_worker_pod(e->value);
        if (p != NULL && p->qos == POD_QOS_BURSTABLE && !pod_worker_is_over(e->value))
            milli += pod_cgroup_limits(p).cpu_request_milli;
    }
    if (milli != n->burstable_milli)
        group_set(n, "kubepods/burstable", milli, -1);
    n->burstable_milli = milli;
}

struct cgroup_node *cgroup_node_new(struct nodeagent *a, const char *root)
{
    const struct report_facts *facts = &a->report_options.facts;
    const uint64_t memory_bytes = facts->host.memory_bytes, reserved_bytes = facts->reserved.memory_bytes;
    struct cgroup_node *n = NEW(struct cgroup_node);
    *n = (struct cgroup_node){.agent = a, .root = mem_strdup(root), .burstable_milli = -1};
    deferred_init(&n->deferred, on_changed);
    /* The eviction threshold is not subtracted, so that eviction comes before the OOM killer. */
    group_set(n, "kubepods", (int64_t)node_allocatable(&facts->host, &facts->reserved).cpu_milli,
              reserved_bytes < memory_bytes ? (int64_t)(memory_bytes - reserved_bytes) : -1);
    group_set(n, "kubepods/besteffort", 0, -1);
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
    mem_free(n->root);
    mem_free(n);
}
