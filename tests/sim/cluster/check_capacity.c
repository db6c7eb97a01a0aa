/* No node, quota or disruption budget gives more than it has. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/users.h"
#include "tests/support/placement.h"

#include <stdlib.h>

/* --- nodes --- */

static const struct record *node_of(const struct record *pod)
{
    return record_named("Node", "", json_string_at(pod->json, "spec.nodeName"));
}

/* A taint or a cordon can arrive while a binding is in flight, so they do not count. */
const char *capacity_refusal(const struct record *pod, const struct record *node, int64_t priority_min)
{
    struct json_doc *d = json_doc_new();
    struct json *open = json_share(d, node->json);
    json_remove(open, "spec");

    const struct json *nodes[NODES_MAX];
    struct placement cluster = {.nodes = nodes};
    FOR_EACH(n, "Node") { nodes[cluster.node_count++] = n == node ? open : n->json; }

    size_t capacity = 0;
    FOR_EACH(other, "Pod")
    {
        const struct record *n = node_of(other);
        if (other == pod || n == NULL || is_finished_pod(other->json) ||
            json_int_at(other->json, "spec.priority", 0) < priority_min)
            continue;
        ARRAY_GROW(cluster.pods, cluster.pod_count, capacity, 64);
        cluster.pods[cluster.pod_count++] = (struct placement_pod){other->json, n == node ? open : n->json, false};
    }

    struct placement_reasons why;
    const bool fits = placement_fits(&cluster, pod->json, open, &why);
    mem_free(cluster.pods);
    json_doc_free(d);
    return fits ? NULL : TEXT("%s", why.texts[0]);
}

static bool is_binding(const struct object_write *w)
{
    return json_at(w->before, "spec.nodeName") == NULL && json_at(w->after, "spec.nodeName") != NULL;
}

/* Deletions can change the skew while a binding is in flight. */
static const char *check_node_capacity(const struct object_write *w)
{
    const struct record *node = node_of(w->record);
    const char *why = capacity_refusal(w->record, node, INT64_MIN);
    return why == NULL || strstr(why, "spread") != NULL ? NULL : TEXT("is bound to %s: %s", node->name, why);
}

/* --- quotas --- */

static const struct record *quota_of(const struct record *pod)
{
    return record_named("ResourceQuota", pod->namespace, SLICE("pods"));
}

/* As in Kubernetes, a quota applies once it is in the status. */
static bool is_charged(const struct object_write *w)
{
    const struct record *quota = quota_of(w->record);
    return w->before == NULL && quota != NULL && json_at(quota->json, "status.hard.pods") != NULL;
}

/* A pod that came before the quota's first status was not charged. It counts once the controller has seen it. */
static bool may_be_unseen(const struct record *pod, const struct record *quota)
{
    const struct version *first = quota->newest;
    while (first->previous != NULL && json_at(first->previous->json, "status.hard.pods") != NULL)
        first = first->previous;
    return pod->created_us <= first->at_us && pod->created_us >= faults_cache_horizon();
}

static const char *check_quota(const struct object_write *w)
{
    const struct record *quota = quota_of(w->record);
    const long limit = strtol(json_string_at(quota->json, "status.hard.pods").data, NULL, 10);
    long used = 0;
    FOR_EACH(pod, "Pod")
    {
        used += strcmp(pod->namespace, quota->namespace) == 0 && is_active_pod(pod->json) && !may_be_unseen(pod, quota);
    }
    return used <= limit ? NULL : TEXT("is pod %ld under a quota of %ld", used, limit);
}

/* --- disruption budgets --- */

static const struct record *budget_of(const struct record *pod, const struct json *version)
{
    return record_named("PodDisruptionBudget", pod->namespace, json_string_at(version, "metadata.labels.app"));
}

static bool is_evicted(const struct json *pod)
{
    return is_terminating(pod) && is_disrupted_by(pod, "EvictionByEvictionAPI");
}

/* As in Kubernetes, an eviction lists the budgets once, and then deletes its pod. */
static bool may_have_missed(const struct record *pod, const struct record *budget, uint64_t evicted_us)
{
    return users_had_in_flight(path_of_eviction(pod), budget->created_us, evicted_us);
}

static bool is_guarded_eviction(const struct object_write *w)
{
    if (!is_serving_pod(w->before) || !is_evicted(w->after) || !slice_is(w->author, USER_NAME))
        return false;

    const struct record *budget = budget_of(w->record, w->before);
    return budget != NULL && !may_have_missed(w->record, budget, world_now());
}

/* As in Kubernetes, an eviction changes the budget's status only if the pod is ready and still has its labels. */
static bool is_charged_to(const struct record *pod, const struct record *budget)
{
    const struct version *first = pod->newest;
    while (first->previous != NULL && is_evicted(first->previous->json))
        first = first->previous;
    if (!is_evicted(first->json) || first->previous == NULL || first->at_us < budget->created_us ||
        may_have_missed(pod, budget, first->at_us))
        return false;

    return is_serving_pod(first->previous->json) && budget_of(pod, first->previous->json) == budget;
}

/* Evictions see each other through the budget's status. Other losses count once its controller has seen them. */
static bool may_count_as_healthy(const struct record *pod, const struct record *budget)
{
    const uint64_t since_us = faults_cache_horizon();
    if (is_charged_to(pod, budget) || (pod->gone_us != 0 && pod->gone_us < since_us))
        return false;

    FOR_EACH_VERSION(v, pod, since_us)
    {
        if (is_serving_pod(v->json) && budget_of(pod, v->json) == budget)
            return true;
    }
    return false;
}

static const char *check_budget(const struct object_write *w)
{
    const struct record *budget = budget_of(w->record, w->before);
    const long needed = record_least(budget, "spec.minAvailable", faults_cache_horizon());
    long healthy = 0;
    FOR_EACH_EVER(pod, "Pod") { healthy += may_count_as_healthy(pod, budget); }
    return healthy >= needed ? NULL : TEXT("is evicted, which leaves %ld of %ld pods", healthy, needed);
}

const struct invariant capacity_invariants[] = {
    {"no node is overcommitted", "Pod", is_binding, check_node_capacity},
    {"no quota is exceeded", "Pod", is_charged, check_quota},
    {"no eviction breaks a budget", "Pod", is_guarded_eviction, check_budget},
    {0},
};
