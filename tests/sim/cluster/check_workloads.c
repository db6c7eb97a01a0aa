/* Rollouts keep their limits, an identity runs once, and finished work does not run again. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/node_runtime.h"
#include "tests/sim/cluster/timeline.h"

static const struct record *workload_of(const struct record *pod)
{
    const struct record *owner = record_controller(pod);
    return record_is(owner, "ReplicaSet") ? record_controller(owner) : owner;
}

static long count_pods(const struct record *workload, bool (*counts)(const struct json *pod))
{
    long count = 0;
    FOR_EACH(pod, "Pod") { count += counts(pod->json) && record_belongs_to(pod, workload); }
    return count;
}

/* --- rollouts --- */

/* Kubernetes promises the limits of a rollout only while nothing else changes the workload's size or takes its pods. */
static bool is_undisturbed(const struct record *workload)
{
    const uint64_t since_us = faults_cache_horizon();
    const struct record *namespace = record_named("Namespace", "", slice_str(workload->namespace));
    if (workload->gone_us != 0 || is_terminating(workload->json) || is_terminating(namespace->json))
        return false;

    FOR_EACH_EVER(pod, "Pod")
    {
        const bool is_own =
            strcmp(pod->namespace, workload->namespace) == 0 && strstr(pod->name, workload->name) == pod->name;
        const bool is_inherited =
            pod->created_us < workload->created_us && (pod->gone_us == 0 || pod->gone_us > since_us);
        if (is_own && (pod->lost_us > since_us || is_inherited))
            return false;
    }
    return record_least(workload, "spec.replicas", since_us) == record_most(workload, "spec.replicas", since_us);
}

static bool is_of_steady(const struct object_write *w, const char *kind)
{
    return record_is(workload_of(w->record), kind) && is_undisturbed(workload_of(w->record));
}

static bool adds_replica(const struct object_write *w) { return w->before == NULL && is_of_steady(w, "Deployment"); }

static const char *check_surge(const struct object_write *w)
{
    const struct record *deployment = workload_of(w->record);
    const long replicas = record_most(deployment, "spec.replicas", 0);
    const long active = count_pods(deployment, is_active_pod);
    return active <= replicas + (replicas + 3) / 4 ? NULL : TEXT("is pod %ld for %ld replicas", active, replicas);
}

static bool served_at(const struct record *pod, uint64_t at_us)
{
    bool served = false;
    FOR_EACH_VERSION(v, pod, at_us) { served = is_serving_pod(v->json); }
    return served;
}

/* A Deployment may shrink a ReplicaSet by the pods that its status counts as unavailable. That status comes from a cache.
 * If they become ready meanwhile, the ReplicaSet may delete as many of its other pods instead. */
static bool leaves_fewer_than_counted(const struct record *pod)
{
    const struct record *set = record_controller(pod);
    if (!record_is(set, "ReplicaSet"))
        return true;

    const struct version *scaled = set->newest;
    while (scaled->previous != NULL && json_same(json_get(scaled->previous->json, "spec"), json_get(set->json, "spec")))
        scaled = scaled->previous;

    /* A webhook can delay the deletions of a user's scale-down, and refuse the ReplicaSet's later growth. */
    const struct record *owner = record_controller(set);
    if (owner != NULL &&
        record_least(owner, "spec.replicas", scaled->at_us) < json_int_at(owner->json, "spec.replicas", 0))
        return false;

    const long available = json_int_at(scaled->json, "status.availableReplicas", 0);
    if (json_int_at(scaled->json, "spec.replicas", 0) < available)
        return served_at(pod, scaled->at_us);

    const uint64_t counted_us = MIN(scaled->at_us, faults_cache_horizon());
    long counted = 0;
    FOR_EACH_EVER(other, "Pod") { counted += record_controller(other) == set && served_at(other, counted_us); }
    return served_at(pod, counted_us) && count_pods(set, is_serving_pod) < MAX(counted, available);
}

static bool takes_replica(const struct object_write *w)
{
    return begins_deletion(w) && is_serving_pod(w->before) && leaves_fewer_than_counted(w->record) &&
           (is_of_steady(w, "Deployment") || is_of_steady(w, "StatefulSet"));
}

static const char *check_available(const struct object_write *w)
{
    const struct record *workload = workload_of(w->record);
    const long replicas = json_int_at(workload->json, "spec.replicas", 0);
    const long unavailable_max = record_is(workload, "Deployment") ? replicas / 4 : 1;
    const long serving = count_pods(workload, is_serving_pod);
    return serving >= replicas - unavailable_max ? NULL
                                                 : TEXT("is deleted, which leaves %ld of %ld", serving, replicas);
}

static bool adds_member(const struct object_write *w) { return w->before == NULL && is_of_steady(w, "StatefulSet"); }

static const char *check_order(const struct object_write *w)
{
    const struct record *set = workload_of(w->record);
    for (long i = 0; i < ordinal_of(w->record); i++) {
        const struct record *lower = record_named("Pod", set->namespace, slice_str(TEXT("%s-%ld", set->name, i)));
        if (lower == NULL || !is_serving_pod(lower->json))
            return TEXT("is created before member %ld serves", i);
    }
    return NULL;
}

/* --- finished work --- */

static bool changes_finished_pod(const struct object_write *w)
{
    return w->after != NULL && is_finished_pod(w->before);
}

static const char *check_phase(const struct object_write *w)
{
    return json_same(json_at(w->before, "status.phase"), json_at(w->after, "status.phase")) ? NULL
                                                                                            : "leaves its final phase";
}

/* Kubernetes may count a pod as failed once it is terminating. */
static long count_successes(const struct record *job, bool counts_terminating)
{
    long count = 0;
    FOR_EACH_EVER(pod, "Pod")
    {
        bool has_succeeded = false;
        FOR_EACH_VERSION(v, pod, 0)
        {
            const struct json *owner = json_element(json_at(v->json, "metadata.ownerReferences"), 0);
            has_succeeded |= field_is(v->json, "status.phase", "Succeeded") && field_is(owner, "uid", job->uid) &&
                             (counts_terminating || !is_terminating(v->json));
        }
        count += has_succeeded;
    }
    return count;
}

static bool adds_work(const struct object_write *w)
{
    return w->before == NULL && record_is(workload_of(w->record), "Job");
}

static const char *check_work_is_left(const struct object_write *w)
{
    const struct record *job = workload_of(w->record);
    const long done = count_successes(job, false), active = count_pods(job, is_active_pod);
    if (done + active <= json_int_at(job->json, "spec.completions", 0))
        return NULL;
    return TEXT("is too many: %ld pods have succeeded, and %ld are active", done, active);
}

static bool completes(const struct object_write *w)
{
    return !has_condition(w->before, "Complete") && has_condition(w->after, "Complete");
}

static const char *check_work_is_done(const struct object_write *w)
{
    const long done = count_successes(w->record, true);
    return done >= json_int_at(w->after, "spec.completions", 0) ? NULL : TEXT("is complete after %ld pods", done);
}

const struct invariant workload_invariants[] = {
    {"a rollout keeps maxSurge", "Pod", adds_replica, check_surge},
    {"a rollout keeps maxUnavailable", "Pod", takes_replica, check_available},
    {"a StatefulSet starts in order", "Pod", adds_member, check_order},
    {"a finished pod stays finished", "Pod", changes_finished_pod, check_phase},
    {"a Job repeats no work", "Pod", adds_work, check_work_is_left},
    {"a complete Job has done its work", "Job", completes, check_work_is_done},
    {0},
};

/* --- containers --- */

void invariants_check_start(const char *pod_uid)
{
    struct record *pod = record_with_uid(slice_str(pod_uid));
    const bool is_repeated = pod->starts++ > 0 && field_is(pod->json, "spec.restartPolicy", "Never");
    if (is_repeated || is_finished_pod(pod->json))
        timeline_violation("finished work does not run again", pod->title, "%s starts again", pod->title);

    FOR_EACH_EVER(other, "Pod")
    {
        if (strcmp(other->title, pod->title) == 0 && node_runtime_runs(other->uid))
            timeline_violation("an identity runs once", pod->title, "%s starts while it runs", pod->title);
    }
}
