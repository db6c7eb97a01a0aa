/* The job controller runs pods until enough have succeeded or too many have failed. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/mem.h"
#include "controllers/framework/claim.h"
#include "controllers/batch/job.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/resource.h"

/* --- keys --- */

#define ADOPTION_MS 10000
#define ORPHAN "pods|" /* begins the key of a pod whose Job may no longer count it */

static bool is_managed_elsewhere(const struct json *spec)
{
    const struct slice manager = json_string_at(spec, "managedBy");
    return manager.size > 0 && !slice_is(manager, "kubernetes.io/job-controller");
}

/* The Job that controls the pod, or NULL. */
static const struct object *job_of(const struct view *v, const struct object *pod)
{
    const struct object_owner *owner = object_controller(pod);
    if (owner == NULL)
        return NULL;
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(pod->namespace), SLICE_ARGS(owner->name));
    const struct object *job = view_get(v, "jobs.batch", slice_str(key));
    return job != NULL && slice_is(owner->uid, job->uid) ? job : NULL;
}

static void add_orphan(void *adder, struct object *pod)
{
    const struct controller_adder *a = adder;
    if (!job_pod_is_tracked(pod))
        return;
    SCOPED_TEXT char *key = mem_printf(ORPHAN "%s", pod->key);
    a->add(a->arg, slice_str(key));
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (pod->controller_uid != NULL)
        controller_owner_key(pod, "Job", add, arg);
    else if (!pod->deleting)
        claim_keys(v, "jobs.batch", pod, add, arg);
    if (pod->finalizers && job_of(v, pod) == NULL)
        add_orphan(&(struct controller_adder){add, arg}, pod);
}

static void job_keys(const struct view *v, struct object *job, controller_add_fn *add, void *arg)
{
    add(arg, slice_str(job->key));
    if (view_get(v, "jobs.batch", slice_str(job->key)) != job)
        view_owned(v, "pods", slice_str(job->uid), add_orphan, &(struct controller_adder){add, arg});
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return old->finalizers != new->finalizers || pod_counts_differently(old, new) ||
           (new->finalizers &&
            (job_pod_is_tracked(old) != job_pod_is_tracked(new) || job_pod_restarts(old) != job_pod_restarts(new)));
}

static void namespace_keys(const struct view *v, struct object *namespace, controller_add_fn *add, void *arg)
{
    if (namespace->deleting)
        view_in(v, "jobs.batch", namespace->name, controller_add_key, &(struct controller_adder){add, arg});
}

static const struct controller_watch job_watches[] = {
    {.resource = "namespaces", .keys = namespace_keys, .matters = controller_on_deletion},
    {.resource = "jobs.batch", .keys = job_keys},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {0},
};

/* --- pods without a Job --- */

static void note_key(void *found, struct slice key)
{
    (void)key;
    *(bool *)found = true;
}

/* Removes the finalizer, which would otherwise keep the pod forever. A pod that a Job is about to adopt keeps it, and
 * is checked again in case that Job is deleted first. */
static void release_orphan(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *pod = view_get(v, "pods", key);
    if (pod == NULL || !job_pod_is_tracked(pod) || job_of(v, pod) != NULL)
        return;
    const struct object_owner *owner = object_controller(pod);
    bool adopted = false;
    if (owner == NULL && !pod->deleting)
        claim_keys(v, "jobs.batch", pod, note_key, &adopted);
    if (adopted)
        plan->again_ms = ADOPTION_MS;
    else if (owner == NULL || (slice_is(owner->kind, "Job") && slice_is(owner->api_version, "batch/v1")))
        job_pod_release(plan, pod);
    if (owner == NULL || plan->count == 0)
        return;
    struct plan_owner *job = arena_alloc(&plan->arena, sizeof *job);
    job->path = resource_path(&plan->arena, resource_find("jobs.batch"), pod->namespace, owner->name, NULL);
    job->uid = arena_strdup(&plan->arena, owner->uid);
    plan_if_gone(plan, job, 1);
}

/* --- status --- */

static bool has(const struct job *j, const char *type)
{
    return slice_is(json_string_at(condition_find(j->status, type), "status"), "True");
}

static void set(struct job *j, const char *type, const char *is, const char *reason, const char *message)
{
    struct json *condition = condition_set(j->plan->doc, j->status, type, is, reason, message, j->view->wall_us);
    if (json_get(condition, "lastProbeTime") == NULL)
        json_set_time(j->plan->doc, condition, "lastProbeTime", j->view->wall_us);
}

/* The status is written even after a write to a pod has failed, and no later reconcile repeats its Event. */
static void emit_event(struct job *j, const char *type, const char *reason, const char *message)
{
    const size_t before = j->plan->count;
    plan_event(j->plan, j->tree, JOB_COMPONENT, type, reason, message, j->view->wall_us);
    if (j->plan->count > before)
        plan_always(j->plan);
}

static void suspend_or_resume(struct job *j)
{
    if (j->suspended && !has(j, "Suspended")) {
        set(j, "Suspended", "True", "JobSuspended", "Job suspended");
        json_remove(j->status, "startTime");
        emit_event(j, "Normal", "Suspended", "Job suspended");
    } else if (!j->suspended && has(j, "Suspended")) {
        set(j, "Suspended", "False", "JobResumed", "Job resumed");
        emit_event(j, "Normal", "Resumed", "Job resumed");
    }
}

/* Records the Job's outcome first. The Job finishes when no pod is running or uncounted. */
static void finish(struct job *j)
{
    bool good = job_ends_as(j, "Complete");
    const char *announced = good ? "SuccessCriteriaMet" : "FailureTarget";
    if (!has(j, announced))
        set(j, announced, "True", j->end_reason, j->end_message);
    if (j->active > 0 || j->terminating > 0 || j->uncounted)
        return;
    set(j, j->end_type, "True", j->end_reason, j->end_message);
    if (good) {
        int64_t started_us = 0; /* the API refuses an earlier completion, also if the start is in the future */
        (void)time_parse(json_string_at(j->status, "startTime"), &started_us);
        json_set_time(j->plan->doc, j->status, "completionTime", MAX(j->view->wall_us, started_us));
    }
    emit_event(j, good ? "Normal" : "Warning", good ? "Completed" : j->end_reason,
               good ? "Job completed" : j->end_message);
}

/* --- the whole --- */

static void read_spec(struct job *j)
{
    j->spec = json_get(j->tree, "spec");
    j->status = json_copy(j->plan->doc, json_get(j->tree, "status"));
    if (j->status == NULL)
        j->status = json_new_object(j->plan->doc);
    j->indexed = slice_is(json_string_at(j->spec, "completionMode"), "Indexed");
    j->suspended = json_bool_at(j->spec, "suspend", false);
    j->replace_failed_only = slice_is(json_string_at(j->spec, "podReplacementPolicy"), "Failed");
    j->parallelism = json_int_at(j->spec, "parallelism", 1);
    j->completions = json_int_at(j->spec, "completions", -1);
    j->index_limit = json_int_at(j->spec, "backoffLimitPerIndex", -1);
    j->failed_indexes_max = json_int_at(j->spec, "maxFailedIndexes", -1);
    j->backoff_limit = json_int_at(j->spec, "backoffLimit", j->index_limit >= 0 ? INT32_MAX : 6);
    index_set_parse(json_string_at(j->status, "completedIndexes"), MAX(j->completions, (int64_t)0), &j->completed);
    index_set_parse(json_string_at(j->status, "failedIndexes"), MAX(j->completions, (int64_t)0), &j->given_up);
    for (int good = 0; good < 2; good++) { /* a recorded outcome is final */
        const struct json *condition = condition_find(j->status, good == 1 ? "SuccessCriteriaMet" : "FailureTarget");
        if (!slice_is(json_string_at(condition, "status"), "True"))
            continue;
        j->end_type = good == 1 ? "Complete" : "Failed";
        j->end_reason = arena_strdup(&j->plan->arena, json_string_at(condition, "reason"));
        j->end_message = arena_strdup(&j->plan->arena, json_string_at(condition, "message"));
    }
}

/* Runs as many pods as there is work left. */
static void manage(struct job *j)
{
    int64_t wanted = j->parallelism;
    if (j->suspended)
        wanted = 0;
    else if (j->completions >= 0)
        wanted = MIN(wanted, MAX(j->completions - j->succeeded - index_set_size(&j->given_up), (int64_t)0));
    else if (j->succeeded > 0)
        wanted = j->active; /* after the first success no new pods start */
    int64_t missing = wanted - j->active - (j->replace_failed_only ? j->terminating : 0);
    if (!job_pods_remove(j, wanted) && missing > 0)
        job_pods_create(j, missing);
}

/* Releases the pods that will not be counted: all of a deleted Job, and those that still run when it has succeeded. */
static void release_uncounted(struct job *j, bool all)
{
    for (size_t i = 0; i < j->count; i++)
        if (all || j->pods[i].state == JOB_POD_ACTIVE || j->pods[i].state == JOB_POD_GOING)
            job_pod_release(j->plan, j->pods[i].object);
}

static void reconcile(struct job *j)
{
    if (!j->suspended && (json_get(j->status, "startTime") == NULL || has(j, "Suspended")))
        json_set_time(j->plan->doc, j->status, "startTime", j->view->wall_us);
    job_pods_note_results(j);
    job_count(j);
    job_decide_end(j);
    if (j->object->deleting || job_ends_as(j, "Complete"))
        release_uncounted(j, j->object->deleting);
    if (j->end_type != NULL) {
        job_pods_end(j);
        finish(j);
    } else if (!j->object->deleting) {
        suspend_or_resume(j);
        manage(j);
    }
    set_count(j->plan->doc, j->status, "active", j->active);
    json_set_int(j->plan->doc, j->status, "ready", j->ready);
    json_set_int(j->plan->doc, j->status, "terminating", j->terminating);
    const size_t before = j->plan->count;
    plan_status(j->plan, "jobs.batch", j->tree, j->status);
    if (j->plan->count > before)
        plan_always(j->plan); /* it reports only what the cache shows, and must do so while pods are refused */
}

/* A Job that is being deleted disowns no pod, and a foreground deletion would wait for this one. */
static void release_if_relabeled(void *arg, struct object *pod)
{
    const struct job *j = arg;
    if (!object_matches(pod, cache_selector(j->object)))
        job_pod_release(j->plan, pod);
}

static void release_pod(void *plan, struct object *pod) { job_pod_release(plan, pod); }

static void job_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    if (slice_has_prefix(key, SLICE(ORPHAN))) {
        release_orphan(v, slice_from(key, strlen(ORPHAN)), plan);
        return;
    }
    struct job j = {.view = v, .plan = plan, .object = view_get(v, "jobs.batch", key)};
    const struct selector *selector = j.object == NULL ? NULL : cache_selector(j.object);
    if (selector == NULL || selector->count == 0)
        return;
    size_t claims;
    j.tree = object_tree(j.object, plan->doc);
    read_spec(&j);
    const bool is_ours = !is_managed_elsewhere(j.spec);
    if (is_ours && (has(&j, "Complete") || has(&j, "Failed"))) { /* it adopts no pod, which would be deleted with it */
        claim_each_controlled(v, "pods", j.object, release_pod, plan);
    } else if (is_ours) {
        job_pods_collect(&j, selector, &claims);
        if (j.object->deleting)
            claim_each_controlled(v, "pods", j.object, release_if_relabeled, &j);
        if (claims == 0)
            reconcile(&j);
    }
    index_set_release(&j.completed);
    index_set_release(&j.given_up);
    mem_free(j.pods);
}

const struct controller controller_job = {
    .name = "job",
    .watches = job_watches,
    .reconcile = job_reconcile,
};
