/* Counts each terminated pod of a Job exactly once, whenever the controller crashes. It takes three writes:
 *
 *   terminated, with finalizer ──status──▶ listed in the status ──patch──▶ without finalizer ──status──▶ counted
 *
 * A pod cannot vanish before it is listed. It is counted only after its finalizer is gone, in the write that removes it
 * from the list. The successes of an Indexed Job are counted by the set of indexes, so they are not listed. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "controllers/batch/job.h"

#define NAMES_MAX 500 /* in one status */

static bool is_tracked(const struct job *j, struct slice uid)
{
    for (size_t i = 0; i < j->count; i++)
        if (j->pods[i].tracked && slice_is(uid, j->pods[i].object->uid))
            return true;
    return false;
}

/* Counts the listed pods that have lost their finalizer. The others stay listed. */
static struct json *settle(struct job *j, const struct json *before, int64_t *counter)
{
    struct json *list = json_new_array(j->plan->doc);
    struct json_iterator i = json_iterate(before);
    while (json_next(&i)) {
        if (is_tracked(j, json_string(i.value)))
            json_append(list, json_copy(j->plan->doc, i.value));
        else
            ++*counter;
    }
    return list;
}

/* With backoffLimitPerIndex, a failed pod is kept until its successor has taken over its failure count. */
static bool is_succeeded_by_another(const struct job *j, const struct job_pod *p)
{
    if (j->index_limit < 0 || index_set_has(&j->given_up, p->index) || index_set_has(&j->completed, p->index))
        return true;
    for (size_t i = 0; i < j->count; i++)
        if (j->pods[i].index == p->index && j->pods[i].failures + j->pods[i].ignored > p->failures + p->ignored)
            return true;
    /* A terminating namespace takes no successor, and deletes the Job only after its pods. */
    const struct object *namespace = view_get(j->view, "namespaces", j->object->namespace);
    return j->end_type != NULL || j->object->deleting || (namespace != NULL && namespace->deleting);
}

/* Returns whether the success is not listed yet. */
static bool count_success(struct job *j, const struct job_pod *p, const struct json *named,
                          const struct index_set *before, struct json *list)
{
    bool valid = p->index >= 0 && p->index < j->completions;
    if (j->indexed) {
        if (valid)
            index_set_add(&j->completed, p->index);
        if (!valid || index_set_has(before, p->index))
            job_pod_release(j->plan, p->object);
    } else if (json_has(named, p->object->uid)) {
        job_pod_release(j->plan, p->object);
    } else if (json_size(list) < NAMES_MAX) {
        json_append(list, json_new_string(j->plan->doc, slice_str(p->object->uid)));
    } else {
        return true;
    }
    return false;
}

/* Returns whether the failure counts but is not listed yet. */
static bool count_failure(struct job *j, const struct job_pod *p, const struct json *named, struct json *list)
{
    const char *why = NULL;
    const enum job_failure what = job_failure_of(j, p->object, &why);
    if (j->indexed && (p->index < 0 || p->index >= j->completions) && !json_has(named, p->object->uid)) {
        job_pod_release(j->plan, p->object);
        return false;
    }
    if (what == JOB_FAILURE_ENDS_JOB && j->end_type == NULL) {
        j->end_type = "Failed";
        j->end_reason = "PodFailurePolicy";
        j->end_message = why;
    }
    if (j->index_limit >= 0 && what != JOB_FAILURE_IGNORED && p->index >= 0 && p->index < j->completions &&
        (what == JOB_FAILURE_ENDS_INDEX || p->failures >= j->index_limit) && !index_set_has(&j->completed, p->index))
        index_set_add(&j->given_up, p->index);
    const bool listed = json_has(named, p->object->uid), counts = what != JOB_FAILURE_IGNORED && !listed;
    if (!is_succeeded_by_another(j, p) || (counts && json_size(list) >= NAMES_MAX))
        return counts;
    if (counts)
        json_append(list, json_new_string(j->plan->doc, slice_str(p->object->uid)));
    else
        job_pod_release(j->plan, p->object);
    return false;
}

static void set_indexes(struct job *j, const char *name, const struct index_set *s, bool even_if_empty)
{
    SCOPED(buf_release) struct buf text = {0};
    index_set_print(s, &text);
    if (text.size > 0 || even_if_empty)
        json_set_string(j->plan->doc, j->status, name, text.size > 0 ? buf_slice(&text) : SLICE(""));
    else
        json_remove(j->status, name);
}

void job_count(struct job *j)
{
    struct json_doc *d = j->plan->doc;
    const struct json *old = json_get(j->tree, "status"), *named = json_get(old, "uncountedTerminatedPods");
    const struct json *named_succeeded = json_get(named, "succeeded"), *named_failed = json_get(named, "failed");
    int64_t succeeded = json_int_at(old, "succeeded", 0), failed = json_int_at(old, "failed", 0);
    struct json *new_succeeded = settle(j, named_succeeded, &succeeded), *new_failed = settle(j, named_failed, &failed);
    struct index_set before;
    int64_t unlisted = 0, unlisted_successes = 0;
    index_set_parse(json_string_at(old, "completedIndexes"), MAX(j->completions, (int64_t)0), &before);
    for (size_t i = 0; i < j->count; i++) {
        const bool is_success = j->pods[i].tracked && j->pods[i].state == JOB_POD_SUCCEEDED;
        if (is_success && !j->indexed && json_has(named_failed, j->pods[i].object->uid))
            job_pod_release(j->plan, j->pods[i].object); /* it was listed when its deletion began */
        else if (is_success)
            unlisted_successes += count_success(j, &j->pods[i], named_succeeded, &before, new_succeeded);
        else if (j->pods[i].tracked && j->pods[i].state == JOB_POD_FAILED)
            unlisted += count_failure(j, &j->pods[i], named_failed, new_failed);
    }
    index_set_release(&before);
    if (j->indexed) {
        succeeded = index_set_size(&j->completed);
        set_indexes(j, "completedIndexes", &j->completed, false);
    }
    if (j->index_limit >= 0)
        set_indexes(j, "failedIndexes", &j->given_up, true);
    struct json *uncounted = json_new_object(d);
    if (json_size(new_succeeded) > 0)
        json_set(d, uncounted, "succeeded", new_succeeded);
    if (json_size(new_failed) > 0)
        json_set(d, uncounted, "failed", new_failed);
    j->uncounted = json_size(uncounted) > 0 || unlisted > 0;
    j->succeeded = succeeded + (int64_t)json_size(new_succeeded) + unlisted_successes;
    j->failed = failed + (int64_t)json_size(new_failed) + unlisted;
    set_count(d, j->status, "succeeded", succeeded);
    set_count(d, j->status, "failed", failed);
    json_set(d, j->status, "uncountedTerminatedPods", uncounted);
}
