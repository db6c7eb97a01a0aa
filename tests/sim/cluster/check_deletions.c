/* Each deletion needs a reason. The deleted object, its owners' existence and its namespace count as they are at that
 * revision. As in Kubernetes, a controller may take a workload's size and template from its cache. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

#include "common/kube/fields.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/node_runtime.h"
#include "tests/sim/cluster/users.h"

/* --- pods --- */

static bool was_active_in(const struct record *pod, const struct record *owner, uint64_t since_us)
{
    if (pod->gone_us != 0 && pod->gone_us < since_us)
        return false;

    FOR_EACH_VERSION(v, pod, since_us)
    {
        const struct json *reference = json_element(json_at(v->json, "metadata.ownerReferences"), 0);
        if (is_active_pod(v->json) && field_is(reference, "uid", owner->uid))
            return true;
    }
    return false;
}

static int64_t count_siblings(const struct record *pod, bool is_by_node)
{
    const struct record *owner = record_controller(pod);
    int64_t count = 0;
    FOR_EACH_EVER(other, "Pod")
    {
        if (!is_by_node || json_same(json_at(other->json, "spec.affinity"), json_at(pod->json, "spec.affinity")))
            count += was_active_in(other, owner, faults_cache_horizon());
    }
    return count;
}

static bool is_surplus(const struct record *pod)
{
    const struct record *owner = record_controller(pod);
    const uint64_t since_us = faults_cache_horizon();

    if (record_is(owner, "ReplicaSet"))
        return count_siblings(pod, false) > record_least(owner, "spec.replicas", since_us);
    if (record_is(owner, "StatefulSet"))
        return ordinal_of(pod) >= record_least(owner, "spec.replicas", since_us);
    if (record_is(owner, "Job"))
        return count_siblings(pod, false) > record_least(owner, "spec.parallelism", since_us);
    return record_is(owner, "DaemonSet") && count_siblings(pod, true) > 1;
}

static bool is_outdated(const struct record *pod)
{
    const struct record *owner = record_controller(pod);
    if (!record_is(owner, "StatefulSet") && !record_is(owner, "DaemonSet"))
        return false;

    FOR_EACH_VERSION(v, owner, faults_cache_horizon())
    {
        if (!has_template_of(pod->json, v->json))
            return true;
    }
    return false;
}

static bool is_on_tainted_node(const struct record *pod)
{
    const struct record *node = record_named("Node", "", json_string_at(pod->json, "spec.nodeName"));
    if (node == NULL || !is_disrupted_by(pod->json, "DeletionByTaintManager"))
        return false;

    FOR_EACH_VERSION(v, node, faults_cache_horizon())
    {
        for (struct json_iterator i = json_iterate(json_at(v->json, "spec.taints")); json_next(&i);)
            if (field_is(i.value, "effect", "NoExecute"))
                return true;
    }
    return false;
}

static bool is_preempted(const struct record *pod) { return is_disrupted_by(pod->json, "PreemptionByScheduler"); }

/* Controllers replace the failed pods of these two kinds. Others stay until there are too many. */
static bool is_spent(const struct record *pod)
{
    const struct record *owner = record_controller(pod);
    const bool is_replaced = record_is(owner, "StatefulSet") || record_is(owner, "DaemonSet");
    return is_finished_pod(pod->json) && (is_replaced || world.shape->finished_pods != 0);
}

/* --- other kinds --- */

static bool is_going(const struct record *r) { return r == NULL || is_terminating(r->json); }

static bool loses_namespace(const struct record *r)
{
    return r->namespace[0] != '\0' && is_going(record_named("Namespace", "", slice_str(r->namespace)));
}

static bool loses_definition(UNUSED const struct record *r)
{
    return is_going(record_named("CustomResourceDefinition", "", SLICE("widgets.example.com")));
}

/* A user can change the owner's policy while the collector's request is in flight. */
static bool was_awaited(const struct record *r)
{
    const struct json *reference = json_element(json_at(r->json, "metadata.ownerReferences"), 0);
    const struct record *owner = record_with_uid(json_string_at(reference, "uid"));
    if (owner == NULL)
        return false;

    FOR_EACH_VERSION(v, owner, MAX(faults_cache_horizon(), r->created_us))
    {
        if (json_has(json_at(v->json, "metadata.finalizers"), "foregroundDeletion"))
            return true;
    }
    return false;
}

static bool has_controller(const struct record *r) { return record_controller(r) != NULL; }

static bool is_scaled_to_zero(const struct record *r)
{
    return has_controller(r) && json_int_at(r->json, "spec.replicas", 1) == 0;
}

static bool has_expired(const struct record *job)
{
    return has_condition(job->json, "Complete") && json_int_at(job->json, "spec.ttlSecondsAfterFinished", -1) >= 0;
}

static bool had_no_service(const struct record *endpoints)
{
    const struct record *service = record_named("Service", endpoints->namespace, slice_str(endpoints->name));
    return service == NULL || service->created_us >= faults_cache_horizon();
}

static bool is_unused_address(const struct record *address)
{
    FOR_EACH(service, "Service")
    {
        if (field_is(service->json, "spec.clusterIP", address->name))
            return false;
    }
    return true;
}

static bool had_no_definition(const struct record *service)
{
    FOR_EACH(definition, "CustomResourceDefinition")
    {
        if (json_equal(json_at(definition->json, "spec.group"), json_at(service->json, "spec.group")) &&
            definition->created_us < faults_cache_horizon())
            return false;
    }
    return field_is(service->json, "spec.group", "example.com");
}

static bool is_apiserver_identity(const struct record *lease)
{
    return strstr(lease->name, "apiserver-") == lease->name;
}

static const struct {
    const char *kind; /* NULL: any */
    bool (*holds)(const struct record *r);
} reasons[] = {
    {NULL, loses_namespace},
    {NULL, record_is_garbage},
    {NULL, was_awaited},
    {"Pod", is_outdated},
    {"Pod", is_on_tainted_node},
    {"Pod", is_preempted},
    {"Pod", is_spent},
    {"Pod", is_surplus},
    {"ReplicaSet", is_scaled_to_zero},
    {"ControllerRevision", has_controller},
    {"EndpointSlice", has_controller},
    {"Endpoints", had_no_service},
    {"IPAddress", is_unused_address},
    {"APIService", had_no_definition},
    {"Job", has_expired},
    {"Lease", is_apiserver_identity},
    {"Widget", loses_definition},
};

/* --- the invariants --- */

static bool is_deleted_by_cluster(const struct object_write *w)
{
    return begins_deletion(w) && !slice_is(w->author, USER_NAME) && !record_is(w->record, "Event");
}

static const char *check_reason(const struct object_write *w)
{
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++)
        if ((reasons[i].kind == NULL || record_is(w->record, reasons[i].kind)) && reasons[i].holds(w->record))
            return NULL;
    return "is deleted without a reason";
}

static bool is_preemption(const struct object_write *w) { return begins_deletion(w) && is_preempted(w->record); }

static const char *check_victim(const struct object_write *w)
{
    return json_int_at(w->before, "spec.priority", 0) < 0 ? NULL : "is preempted, but no pod has a higher priority";
}

static bool is_removal(const struct object_write *w) { return w->after == NULL; }

static const char *check_stopped(const struct object_write *w)
{
    return node_runtime_runs(w->record->uid) ? "is removed while its container runs" : NULL;
}

static const char *check_empty(const struct object_write *w)
{
    for (const struct record *r = records_all(); r != NULL; r = r->next_of_all)
        if (r->gone_us == 0 && strcmp(r->namespace, w->record->name) == 0)
            return TEXT("is removed, but %s exists", r->title);
    return NULL;
}

const struct invariant deletion_invariants[] = {
    {"each deletion is justified", NULL, is_deleted_by_cluster, check_reason},
    {"only lower priorities are preempted", "Pod", is_preemption, check_victim},
    {"a removed pod has stopped", "Pod", is_removal, check_stopped},
    {"a removed namespace is empty", "Namespace", is_removal, check_empty},
    {0},
};
