/* The job controller runs pods until enough have succeeded or too many have failed. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/mem.h"
#include "controllers/framework/claim.h"
#include "controllers/batch/job.h"
#include "controllers/framework/pods.h"

/* --- keys --- */

#define JOB_NAME "batch.kubernetes.io/job-name"

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    const struct slice job = object_label(pod, SLICE(JOB_NAME));
    if (pod->controller_uid != NULL) {
        controller_owner_key(pod, "Job", add, arg);
        return;
    }
    if (!pod->deleting)
        claim_keys(v, "jobs.batch", pod, add, arg);
    if (pod->finalizers && job.size > 0) { /* its Job may have been deleted */
        char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(pod->namespace), SLICE_ARGS(job));
        add(arg, slice_str(key));
        mem_free(key);
    }
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return old->finalizers != new->finalizers || old->restarts != new->restarts || pod_counts_differently(old, new);
}

static const struct controller_watch job_watches[] = {
    {.resource = "jobs.batch"},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {0},
};

/* --- pods whose Job is gone --- */

struct leaving {
    struct job *job;
    const char *uid; /* of the Job that has the name now; NULL: none */
};

static void release_orphan(void *arg, struct object *pod)
{
    const struct leaving *l = arg;
    const struct object_owner *owner = object_controller(pod);
    struct job_pod p = {.object = pod, .tracked = pod->finalizers};
    const bool left = owner == NULL ? l->uid == NULL || pod->deleting
                                    : slice_is(owner->kind, "Job") && (l->uid == NULL || !slice_is(owner->uid, l->uid));
    if (p.tracked && left)
        job_pods_release(l->job, &p);
}

/* Removes the finalizer from pods without a Job, which would otherwise stay forever. */
static void release_orphans(struct job *j, struct slice key)
{
    struct selector s = {0};
    size_t slash = slice_find(key, '/');
    struct slice namespace = slice_of(key.data, slash), name = slice_from(key, MIN(slash + 1, key.size));
    struct buf text = {0};
    buf_append_str(&text, JOB_NAME "=");
    buf_append_slice(&text, name);
    if (name.size <= 63 && selector_parse_labels(buf_slice(&text), &s, NULL) == 0)
        view_matching(j->view, "pods", namespace, &s, release_orphan,
                      &(struct leaving){j, j->object == NULL ? NULL : j->object->uid});
    selector_release(&s);
    buf_release(&text);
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

static void emit_event(struct job *j, const char *type, const char *reason, const char *message)
{
    plan_event(j->plan, j->tree, JOB_COMPONENT, type, reason, message, j->view->wall_us);
}

static void start_or_suspend(struct job *j)
{
    char now[TIME_TEXT_MAX];
    time_format(j->view->wall_us, 0, now);
    if (j->suspended && !has(j, "Suspended")) {
        set(j, "Suspended", "True", "JobSuspended", "Job suspended");
        json_remove(j->status, "startTime");
        emit_event(j, "Normal", "Suspended", "Job suspended");
    } else if (!j->suspended && has(j, "Suspended")) {
        set(j, "Suspended", "False", "JobResumed", "Job resumed");
        json_set_str(j->plan->doc, j->status, "startTime", now);
        emit_event(j, "Normal", "Resumed", "Job resumed");
    }
    if (!j->suspended && json_get(j->status, "startTime") == NULL)
        json_set_str(j->plan->doc, j->status, "startTime", now);
}

/* Records the Job's outcome first. The Job finishes when no pod is running or uncounted. */
static void finish(struct job *j)
{
    bool good = slice_is(slice_str(j->end_type), "Complete");
    const char *announced = good ? "SuccessCriteriaMet" : "FailureTarget";
    if (!has(j, announced))
        set(j, announced, "True", j->end_reason, j->end_message);
    if (j->active > 0 || j->terminating > 0 || j->uncounted)
        return;
    set(j, j->end_type, "True", j->end_reason, j->end_message);
    json_remove(j->status, "uncountedTerminatedPods");
    if (good) {
        json_set_time(j->plan->doc, j->status, "completionTime", j->view->wall_us);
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
    if (j->active > wanted)
        job_pods_remove(j, wanted);
    else if (missing > 0)
        job_pods_create(j, missing);
}

static void release_all(struct job *j)
{
    for (size_t i = 0; i < j->count; i++)
        if (j->pods[i].state != JOB_POD_ACTIVE || j->object->deleting)
            job_pods_release(j, &j->pods[i]);
}

static void reconcile(struct job *j)
{
    if (j->object->deleting || has(j, "Complete") || has(j, "Failed")) {
        release_all(j);
        return;
    }
    start_or_suspend(j);
    job_count(j);
    job_decide_end(j);
    if (j->end_type != NULL) {
        job_pods_end(j);
        finish(j);
    } else {
        manage(j);
    }
    set_count(j->plan->doc, j->status, "active", j->active);
    json_set_int(j->plan->doc, j->status, "ready", j->ready);
    json_set_int(j->plan->doc, j->status, "terminating", j->terminating);
    plan_status(j->plan, "jobs.batch", j->tree, j->status);
}

static void job_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct job j = {.view = v, .plan = plan, .object = view_get(v, "jobs.batch", key)};
    const struct selector *selector = j.object == NULL ? NULL : cache_selector(j.object);
    release_orphans(&j, key);
    if (selector == NULL || selector->count == 0)
        return;
    size_t claims;
    j.tree = object_tree(j.object, plan->doc);
    read_spec(&j);
    struct slice manager = json_string_at(j.spec, "managedBy");
    if (manager.size == 0 || slice_is(manager, "kubernetes.io/job-controller")) {
        job_pods_collect(&j, selector, &claims);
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
