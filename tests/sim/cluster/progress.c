/* The wanted state of each kind. A pod may stay pending only if no node can take it, even by preemption. */
#include "common/base.h"

#include "tests/sim/cluster/progress.h"

#include "tests/sim/cluster/invariants.h"
#include "tests/sim/cluster/node_runtime.h"

/* --- pods --- */

static bool is_unbound(const struct record *pod) { return json_at(pod->json, "spec.nodeName") == NULL; }

static bool lacks_volume(const struct record *pod)
{
    const struct json *volume = json_element(json_at(pod->json, "spec.volumes"), 0);
    const struct slice map = json_string_at(volume, "configMap.name");
    if (map.size > 0)
        return record_named("ConfigMap", pod->namespace, map) == NULL;

    const struct slice name = json_string_at(volume, "persistentVolumeClaim.claimName");
    const struct record *claim = record_named("PersistentVolumeClaim", pod->namespace, name);
    return name.size > 0 &&
           (claim == NULL || is_terminating(claim->json) || !field_is(claim->json, "status.phase", "Bound"));
}

static const char *want_pod(const struct record *pod)
{
    if (is_finished_pod(pod->json))
        return json_size(json_at(pod->json, "metadata.finalizers")) > 0 ? "keeps its finalizer" : NULL;
    if (lacks_volume(pod))
        return NULL;

    if (!is_unbound(pod) && !node_runtime_runs(pod->uid))
        return "does not run";
    if (!is_unbound(pod))
        return is_serving_pod(pod->json) ? NULL : "runs, but is not ready";

    FOR_EACH(node, "Node")
    {
        if (capacity_refusal(pod, node, json_int_at(pod->json, "spec.priority", 0)) == NULL)
            return "is pending, but fits on a node";
    }
    return NULL;
}

/* --- workloads --- */

struct census {
    long active, current, serving, blocked;
};

/* A StatefulSet also waits for a released pod that has the name of a member. */
static struct census census_of(const struct record *workload)
{
    struct census c = {0};
    FOR_EACH(pod, "Pod")
    {
        if (strcmp(pod->namespace, workload->namespace) != 0 || strstr(pod->name, workload->name) != pod->name)
            continue;

        if (!record_belongs_to(pod, workload)) {
            c.blocked +=
                record_is(workload, "StatefulSet") && !field_is(pod->json, "metadata.labels.app", workload->name);
        } else if (is_active_pod(pod->json)) {
            c.active++;
            c.current += has_template_of(pod->json, workload->json);
            c.serving += is_serving_pod(pod->json);
            c.blocked += is_unbound(pod) || lacks_volume(pod);
        }
    }
    return c;
}

static const char *want_pods(const struct record *r, long wanted, const char *const counts[3])
{
    const struct census c = census_of(r);
    if (c.blocked > 0 || is_terminating(r->json))
        return NULL;
    if (c.active != wanted || c.current != wanted)
        return TEXT("has %ld pods, %ld of them current, but wants %ld", c.active, c.current, wanted);

    if (json_int_at(r->json, "status.observedGeneration", 0) != json_int_at(r->json, "metadata.generation", 0))
        return "has a generation that is not observed";
    for (size_t i = 0; i < 3; i++)
        if (json_int_at(json_get(r->json, "status"), counts[i], 0) != wanted)
            return TEXT("has a wrong status.%s", counts[i]);
    return NULL;
}

static const char *want_replicas(const struct record *r)
{
    static const char *const counts[] = {"replicas", "updatedReplicas", "availableReplicas"};
    return want_pods(r, json_int_at(r->json, "spec.replicas", 0), counts);
}

static const char *want_daemons(const struct record *r)
{
    static const char *const counts[] = {"desiredNumberScheduled", "updatedNumberScheduled", "numberAvailable"};
    return want_pods(r, (long)world.shape->nodes, counts);
}

static const char *want_replica_set(const struct record *r)
{
    const long active = census_of(r).active, wanted = json_int_at(r->json, "spec.replicas", 0);
    return active == wanted ? NULL : TEXT("has %ld pods, but wants %ld", active, wanted);
}

static const char *want_job(const struct record *job)
{
    if (has_condition(job->json, "Complete") || census_of(job).blocked > 0)
        return NULL;
    return TEXT("is not complete: %ld pods have succeeded, and %ld have failed",
                (long)json_int_at(job->json, "status.succeeded", 0), (long)json_int_at(job->json, "status.failed", 0));
}

/* --- other kinds --- */

/* A claim stays while a released pod uses it, and so does an owner that waits for the claim. */
static bool is_held_by_pod(const struct record *r)
{
    FOR_EACH(pod, "Pod")
    {
        const struct json *volume = json_element(json_at(pod->json, "spec.volumes"), 0);
        const struct slice name = json_string_at(volume, "persistentVolumeClaim.claimName");
        if (name.size > 0 && record_belongs_to(record_named("PersistentVolumeClaim", pod->namespace, name), r))
            return true;
    }
    return false;
}

static const char *want_any(const struct record *r)
{
    if (is_terminating(r->json))
        return is_held_by_pod(r) ? NULL : "is still terminating";
    return record_is_garbage(r) ? "has outlived its owners" : NULL;
}

static const char *want_node(const struct record *node)
{
    if (!has_condition(node->json, "Ready"))
        return "is not ready";
    return json_size(json_at(node->json, "spec.taints")) > 0 ? "is still tainted" : NULL;
}

static const char *want_claim(const struct record *claim)
{
    FOR_EACH(volume, "PersistentVolume")
    {
        const bool is_free = json_at(volume->json, "spec.claimRef") == NULL;
        if (!field_is(claim->json, "status.phase", "Bound") &&
            (is_free || field_is(volume->json, "spec.claimRef.uid", claim->uid)))
            return "is not bound, but a volume is available";
    }
    return NULL;
}

static const char *want_endpoints(const struct record *service)
{
    const char *app = json_string_at(service->json, "spec.selector.app").data;
    if (app == NULL)
        return NULL;

    long serving = 0, listed = 0;
    FOR_EACH(pod, "Pod")
    {
        serving += strcmp(pod->namespace, service->namespace) == 0 && field_is(pod->json, "metadata.labels.app", app) &&
                   is_serving_pod(pod->json);
    }
    FOR_EACH(slice, "EndpointSlice")
    {
        for (struct json_iterator i = json_iterate(json_get(slice->json, "endpoints")); json_next(&i);)
            listed += record_belongs_to(slice, service) && json_bool_at(i.value, "conditions.ready", false);
    }
    return listed == serving ? NULL : TEXT("has %ld endpoints for %ld pods", listed, serving);
}

static const char *want_definition(const struct record *r)
{
    return has_condition(r->json, "Established") ? NULL : "is not established";
}

static const struct {
    const char *kind; /* NULL: any */
    const char *(*shortfall)(const struct record *r);
} wants[] = {
    {NULL, want_any},
    {"Pod", want_pod},
    {"Deployment", want_replicas},
    {"StatefulSet", want_replicas},
    {"DaemonSet", want_daemons},
    {"ReplicaSet", want_replica_set},
    {"Job", want_job},
    {"Node", want_node},
    {"PersistentVolumeClaim", want_claim},
    {"Service", want_endpoints},
    {"CustomResourceDefinition", want_definition},
};

/* Its objects go one by one, which can take long on a slow store. Each of them is progress. */
static const char *want_removal(const struct record *namespace)
{
    size_t left = 0;
    for (const struct record *r = records_all(); r != NULL; r = r->next_of_all)
        left += r->gone_us == 0 && strcmp(r->namespace, namespace->name) == 0;
    return TEXT("is still terminating, with %zu objects", left);
}

struct shortfall progress_shortfall(void)
{
    FOR_EACH(namespace, "Namespace")
    {
        if (is_terminating(namespace->json))
            return (struct shortfall){namespace, want_removal(namespace)};
    }

    for (const struct record *r = records_all(); r != NULL; r = r->next_of_all) {
        for (size_t i = 0; r->gone_us == 0 && i < ARRAY_LEN(wants); i++) {
            const char *what = wants[i].kind == NULL || record_is(r, wants[i].kind) ? wants[i].shortfall(r) : NULL;
            if (what != NULL)
                return (struct shortfall){r, what};
        }
    }
    return (struct shortfall){0};
}
