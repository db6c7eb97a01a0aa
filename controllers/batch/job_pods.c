/* Finds, creates and deletes the pods of a Job, for job.c. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"
#include "common/saturate.h"
#include "controllers/framework/claim.h"
#include "controllers/batch/job.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/streaks.h"
#include "controllers/framework/template.h"

#include <stdlib.h>

#define BURST 250 /* pods created or deleted in one plan */
#define BACK_OFF_MS 10000
#define BACK_OFF_MAX_MS 600000

static int64_t label_number(const struct object *o, const char *label)
{
    struct slice text = object_label(o, slice_str(label));
    return text.size == 0 ? -1 : strtoll(text.data, NULL, 10);
}

bool job_pod_is_tracked(const struct object *o)
{
    static const char *const paths[] = {"metadata.finalizers"};
    struct slice list;
    return o->finalizers && json_pick(bytes_slice(o->json), paths, 1, &list, NULL) == 0 &&
           memmem(list.data, list.size, JOB_FINALIZER, strlen(JOB_FINALIZER)) != NULL;
}

static int64_t annotated_number(const struct object *o, const char *annotation)
{
    static const char *const paths[] = {"metadata.annotations"};
    struct slice annotations, name, value;
    if (json_pick(bytes_slice(o->json), paths, 1, &annotations, NULL) == 0 && annotations.size > 0)
        for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);)
            if (slice_is(json_unquoted(name), annotation))
                return saturate_int32(strtoll(value.data + 1, NULL, 10));
    return 0;
}

int64_t job_pod_restarts(const struct object *pod)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses"},
                             *const path[] = {"restartCount"};
    struct slice statuses[ARRAY_LEN(lists)], one, count;
    int64_t sum = 0;
    if (json_pick(bytes_slice(pod->json), lists, ARRAY_LEN(lists), statuses, NULL) != 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (size_t at = 0; json_pick_element(statuses[i], &at, &one);)
            if (json_pick(one, path, 1, &count, NULL) == 0 && count.size > 0)
                sum += saturate_int32(strtoll(count.data, NULL, 10));
    return sum;
}

static void add_pod(void *arg, struct object *o)
{
    struct job *j = arg;
    ARRAY_GROW(j->pods, j->count, j->capacity, 16);
    struct job_pod *p = &j->pods[j->count++];
    *p = (struct job_pod){.object = o,
                          .tracked = job_pod_is_tracked(o) && !j->object->deleting,
                          .index = j->indexed ? label_number(o, JOB_INDEX) : -1};
    /* The pods of a failed Job count as failed at once. Those of a successful one do not count. */
    const bool awaited = job_ends_as(j, "Complete") || (j->replace_failed_only && !job_ends_as(j, "Failed"));
    p->state = o->succeeded             ? JOB_POD_SUCCEEDED
               : o->ended               ? JOB_POD_FAILED
               : !o->deleting           ? JOB_POD_ACTIVE
               : awaited || !p->tracked ? JOB_POD_GOING
                                        : JOB_POD_FAILED;
    p->failures = j->index_limit >= 0 ? annotated_number(o, JOB_FAILURES) : 0;
    p->ignored = j->index_limit >= 0 ? annotated_number(o, JOB_IGNORED) : 0;
    j->active += p->state == JOB_POD_ACTIVE;
    j->ready += p->state == JOB_POD_ACTIVE && o->ready == OBJECT_READY;
    j->terminating += o->deleting && !o->ended;
}

void job_pods_collect(struct job *j, const struct selector *s, size_t *ret_claims)
{
    *ret_claims = claim_tracked_pods(j->view, j->plan, j->tree, s, JOB_FINALIZER, add_pod, j);
}

void job_pod_release(struct plan *plan, const struct object *pod)
{
    static const char *const paths[] = {"metadata.finalizers"};
    struct slice text;
    struct json *list = NULL;
    if (!job_pod_is_tracked(pod) || json_pick(bytes_slice(pod->json), paths, 1, &text, NULL) != 0 ||
        json_parse(plan->doc, text, &list, NULL) != 0)
        return;
    if (json_remove_all(list, NULL, slice_str(JOB_FINALIZER)))
        plan_patch_metadata(plan, "pods", pod, "finalizers", json_size(list) > 0 ? list : NULL);
}

/* --- removing --- */

static bool has_capacity(struct job *j) { return plan_has_capacity(j->plan, 3 * BURST); }

static void delete(struct job *j, const struct object *o)
{
    plan_delete_member(j->plan, "pods", o, "", j->tree);
    char *message = arena_printf(&j->plan->arena, "Deleted pod: %.*s", SLICE_ARGS(o->name));
    plan_told(j->plan, &(struct plan_told){j->tree, JOB_COMPONENT, "SuccessfulDelete", message, false, NULL, NULL});
}

void job_pods_end(struct job *j)
{
    bool first = true;
    for (size_t i = 0, n = 0; i < j->count && !j->plan->cut; i++) {
        if (j->pods[i].state != JOB_POD_ACTIVE)
            continue;
        delete(j, j->pods[i].object);
        if (first)
            plan_waits(j->plan); /* for the removal of finalizers */
        first = false;
        j->plan->cut = j->plan->cut || ++n == BURST;
    }
}

/* Moves the pods whose index is invalid or taken from `all` to `surplus`. Of one index the most advanced pod stays. */
static void take_misplaced(const struct job *j, struct pod_list *all, struct pod_list *surplus)
{
    struct index_set taken = {0};
    size_t first_kept = all->count;
    for (size_t i = all->count; i-- > 0;) {
        const int64_t index = label_number(all->pods[i], JOB_INDEX);
        if (index < 0 || index >= j->completions || index_set_has(&taken, index)) {
            pod_list_add(surplus, all->pods[i]);
        } else {
            index_set_add(&taken, index);
            all->pods[--first_kept] = all->pods[i];
        }
    }
    all->count -= first_kept;
    if (all->count > 0)
        memmove(all->pods, all->pods + first_kept, all->count * sizeof(struct object *));
    index_set_release(&taken);
}

bool job_pods_remove(struct job *j, int64_t wanted)
{
    struct pod_list list = {0}, surplus = {0};
    const size_t first = j->plan->count;
    if (!j->indexed && j->active <= wanted)
        return false;
    for (size_t i = 0; i < j->count; i++)
        if (j->pods[i].state == JOB_POD_ACTIVE)
            pod_list_add(&list, j->pods[i].object);
    pod_list_sort_for_deletion(&list);
    if (j->indexed)
        take_misplaced(j, &list, &surplus);
    for (size_t i = 0; i + (size_t)wanted < list.count; i++)
        pod_list_add(&surplus, list.pods[i]);
    const size_t n = MIN(surplus.count, (size_t)BURST);
    for (size_t i = 0; i < n; i++)
        job_pod_release(j->plan, surplus.pods[i]);
    for (size_t i = 0; i < n; i++) {
        delete(j, surplus.pods[i]);
        if (i == 0 && j->plan->count > first)
            plan_waits(j->plan); /* until they can no longer be counted */
    }
    j->plan->cut = j->plan->cut || n == BURST;
    pod_list_release(&list);
    pod_list_release(&surplus);
    return n > 0;
}

/* --- making --- */

/* When the pod's deletion began; 0: it has not. */
static int64_t deleted_us(const struct object *pod)
{
    static const char *const paths[] = {"metadata.deletionTimestamp", "metadata.deletionGracePeriodSeconds"};
    struct slice v[ARRAY_LEN(paths)];
    int64_t us;
    if (!pod->deleting || json_pick(bytes_slice(pod->json), paths, ARRAY_LEN(paths), v, NULL) != 0 ||
        time_parse(json_unquoted(v[0]), &us) != 0)
        return 0;
    return us - (v[1].size > 0 ? saturate_us(strtoll(v[1].data, NULL, 10)) : 0);
}

/* When the pod's last container exited. Without that, when it became unready, was deleted or was created. */
static int64_t finished_us(const struct object *pod)
{
    static const char *const list[] = {"status.containerStatuses"}, *const path[] = {"state.terminated.finishedAt"};
    struct slice statuses = {0}, one, text;
    int64_t last = 0, us;
    (void)json_pick(bytes_slice(pod->json), list, 1, &statuses, NULL); /* a cached object is valid */
    for (size_t at = 0; pod->ended && json_pick_element(statuses, &at, &one);)
        if (json_pick(one, path, 1, &text, NULL) == 0 && time_parse(json_unquoted(text), &us) == 0)
            last = MAX(last, us);
    if (last > 0)
        return last;
    const bool unready = pod->ready == OBJECT_NOT_READY && pod->ready_since_us > 0;
    return MAX(unready ? pod->ready_since_us : deleted_us(pod), pod->created_us);
}

static int64_t failed_us(const struct job *j, const struct object *pod)
{
    return view_since_us(j->view, pod, finished_us(pod));
}

/* A pod that the controller deleted itself, as for a suspension, has lost its finalizer before, and is no failure. */
static bool is_failure(const struct job_pod *p)
{
    return p->state == JOB_POD_FAILED && (p->tracked || !p->object->deleting);
}

void job_pods_note_results(const struct job *j)
{
    const char *key = j->object->uid;
    int64_t success_us = 0;
    for (size_t i = 0; i < j->count && j->index_limit < 0; i++) {
        const struct job_pod *p = &j->pods[i];
        if (p->state == JOB_POD_SUCCEEDED)
            success_us = MAX(success_us, view_since_us(j->view, p->object, p->object->ready_since_us));
        else if (is_failure(p) || (p->state == JOB_POD_FAILED && streak_has(j->view, key, p->object)))
            streak_note_failure(j->view, key, p->object, failed_us(j, p->object));
    }
    streak_note_success(j->view, key, success_us);
}

/* The time to wait after consecutive failures, or 0. */
static uint64_t back_off(const struct job *j, int64_t failures, int64_t last_us)
{
    if (failures <= 0)
        return 0;
    int64_t wait_ms = MIN((int64_t)BACK_OFF_MS << MIN(failures - 1, (int64_t)10), (int64_t)BACK_OFF_MAX_MS);
    int64_t left_ms = wait_ms - (j->view->wall_us - last_us) / 1000;
    return left_ms > 0 ? (uint64_t)left_ms : 0;
}

/* With backoffLimitPerIndex, the last failed pod has the count, and stays until it has a successor. */
static uint64_t index_back_off(const struct job *j, int64_t index)
{
    uint64_t wait_ms = 0;
    for (size_t i = 0; i < j->count; i++) {
        const struct job_pod *p = &j->pods[i];
        if (is_failure(p) && p->index == index)
            wait_ms = MAX(wait_ms, back_off(j, p->failures + p->ignored + 1, failed_us(j, p->object)));
    }
    return wait_ms;
}

static void notify_index(struct json_doc *d, struct json *containers)
{
    struct json_iterator i = json_iterate(containers);
    while (json_next(&i)) {
        struct json *env = json_get(i.value, "env"), *variable = json_new_object(d);
        if (json_find(env, "name", SLICE("JOB_COMPLETION_INDEX")) != NULL)
            continue;
        if (json_type(env) != JSON_ARRAY)
            json_set(d, i.value, "env", env = json_new_array(d));
        json_set_str(d, variable, "name", "JOB_COMPLETION_INDEX");
        json_set_str(d, json_ensure_object(d, variable, "valueFrom.fieldRef"), "fieldPath",
                     "metadata.labels['" JOB_INDEX "']");
        json_append(env, variable);
    }
}

/* The failures of an index so far. Each pod takes them over from its predecessor. */
struct attempts {
    int64_t failures, ignored;
};

static struct attempts attempts_of(const struct job *j, int64_t index)
{
    struct attempts all = {0};
    for (size_t i = 0; i < j->count && j->index_limit >= 0; i++) {
        const struct job_pod *p = &j->pods[i];
        if (p->index != index)
            continue;
        const bool failed = is_failure(p);
        const bool ignored = failed && job_failure_of(j, p->object, NULL) == JOB_FAILURE_IGNORED;
        all.failures = MAX(all.failures, p->failures + (failed && !ignored));
        all.ignored = MAX(all.ignored, p->ignored + ignored);
    }
    return all;
}

static struct json *new_pod(struct job *j, int64_t index)
{
    struct json_doc *d = j->plan->doc;
    struct json *pod = pod_of_template(d, j->tree, json_get(j->spec, "template"));
    struct json *metadata = json_get(pod, "metadata"), *spec = json_get(pod, "spec");
    struct slice job = json_string_at(j->tree, "metadata.name");
    struct json *finalizers = json_ensure_array(d, metadata, "finalizers");
    if (!json_has(finalizers, JOB_FINALIZER))
        json_append(finalizers, json_new_string(d, SLICE(JOB_FINALIZER)));
    if (index < 0) {
        json_set_str(d, metadata, "generateName", arena_printf(&j->plan->arena, "%.*s-", SLICE_ARGS(job)));
        return pod;
    }
    char *text = arena_printf(&j->plan->arena, "%lld", (long long)index);
    json_set_str(d, json_ensure_object(d, metadata, "labels"), JOB_INDEX, text);
    json_set_str(d, json_ensure_object(d, metadata, "annotations"), JOB_INDEX, text);
    const struct attempts before = attempts_of(j, index);
    if (j->index_limit >= 0)
        json_set_str(d, json_get(metadata, "annotations"), JOB_FAILURES,
                     arena_printf(&j->plan->arena, "%lld", (long long)before.failures));
    if (before.ignored > 0)
        json_set_str(d, json_get(metadata, "annotations"), JOB_IGNORED,
                     arena_printf(&j->plan->arena, "%lld", (long long)before.ignored));
    const int kept = (int)MIN(job.size, NAME_BASE_MAX - strlen(text) - 2); /* a long name must not cut off the index */
    json_set_str(d, metadata, "generateName", arena_printf(&j->plan->arena, "%.*s-%s-", kept, job.data, text));
    json_set_str(d, spec, "hostname", arena_printf(&j->plan->arena, "%.*s-%s", SLICE_ARGS(job), text));
    notify_index(d, json_get(spec, "containers"));
    notify_index(d, json_get(spec, "initContainers"));
    return pod;
}

static void create(struct job *j, int64_t index)
{
    plan_create(j->plan, "pods", json_string_at(j->tree, "metadata.namespace"), new_pod(j, index));
    plan_told(j->plan, &(struct plan_told){j->tree, JOB_COMPONENT, "SuccessfulCreate", "Created pod: ", true,
                                           "FailedCreate", "Error creating: "});
}

static void again_in(struct job *j, uint64_t ms)
{
    j->plan->again_ms = j->plan->again_ms == 0 ? ms : MIN(j->plan->again_ms, ms);
}

/* Creates pods for the lowest indexes that are not completed, failed or active. */
static void create_indexed(struct job *j, int64_t n)
{
    struct index_set busy = {0};
    for (size_t i = 0; i < j->count; i++)
        if (j->pods[i].index >= 0 &&
            (j->pods[i].state == JOB_POD_ACTIVE || (j->pods[i].state == JOB_POD_GOING && j->replace_failed_only)))
            index_set_add(&busy, j->pods[i].index);
    for (int64_t index = 0; index < j->completions && n > 0 && has_capacity(j); index++) {
        if (index_set_has(&busy, index) || index_set_has(&j->completed, index) || index_set_has(&j->given_up, index))
            continue;
        uint64_t wait_ms = j->index_limit >= 0 ? index_back_off(j, index) : 0;
        if (wait_ms > 0)
            again_in(j, wait_ms);
        else
            create(j, index);
        n--;
    }
    index_set_release(&busy);
}

void job_pods_create(struct job *j, int64_t n)
{
    int64_t last_us;
    const int64_t failures = streak_length(j->view, j->object->uid, &last_us);
    const uint64_t wait_ms = back_off(j, failures, last_us);
    if (wait_ms > 0) {
        again_in(j, wait_ms);
        return;
    }
    if (j->indexed)
        create_indexed(j, MIN(n, (int64_t)BURST));
    for (int64_t i = 0; !j->indexed && i < MIN(n, (int64_t)BURST) && has_capacity(j); i++)
        create(j, -1);
    j->plan->cut = j->plan->cut || n > BURST;
}
