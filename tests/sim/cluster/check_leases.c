/* Slow is not dead: a process keeps its Lease, unless a fault explains the loss. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/timeline.h"

#define NODE_GRACE_US (50 * SECOND) /* then Kubernetes marks the Node as unknown */
#define TAKEOVER_US (40 * SECOND)   /* after an outage */

static bool renews_leadership(const struct object_write *w)
{
    const char *name = w->record->name;
    return w->before != NULL && (strcmp(name, "kube-scheduler") == 0 || strcmp(name, "kube-controller-manager") == 0) &&
           world.has_booted && !faults_excuse(UPSETS_LEADERS, TAKEOVER_US);
}

static const char *check_same_term(const struct object_write *w)
{
    if (json_same(json_at(w->before, "spec.acquireTime"), json_at(w->after, "spec.acquireTime")))
        return NULL;
    return TEXT("is acquired by %s, although all masters work", json_string_at(w->after, "spec.holderIdentity").data);
}

static bool changes_reachable_node(const struct object_write *w)
{
    return has_condition(w->before, "Ready") && !faults_excuse(UPSETS_NODES, NODE_GRACE_US + TAKEOVER_US);
}

static const char *check_ready(const struct object_write *w)
{
    return has_condition(w->after, "Ready") ? NULL : "is no longer ready, but can reach a master";
}

const struct invariant lease_invariants[] = {
    {"a leader keeps its Lease", "Lease", renews_leadership, check_same_term},
    {"a node stays ready", "Node", changes_reachable_node, check_ready},
    {0},
};

void invariants_check_heartbeats(void)
{
    for (size_t i = 0; i < world.shape->nodes; i++) {
        const struct host *h = world_node(i);
        const struct process *agent = h->processes[PROGRAM_AGENT];
        const struct record *lease = record_named("Lease", "kube-node-lease", slice_str(h->name));
        if (lease == NULL || agent->holds > 0)
            continue;

        const uint64_t able_us = MAX(agent->run.started_us, faults_last(UPSETS_NODES));
        if (world_now() > MAX(able_us, lease->newest->at_us) + NODE_GRACE_US)
            timeline_violation("a node renews its Lease", lease->title, "%s is silent, but can reach a master",
                               h->name);
    }
}
