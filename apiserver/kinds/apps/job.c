/* Job, batch/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"
#include "common/kube/selector.h"

#include <stdio.h>

#define LABEL_UID "batch.kubernetes.io/controller-uid"
#define LABEL_NAME "batch.kubernetes.io/job-name"
#define OLD_LABEL_UID "controller-uid"
#define OLD_LABEL_NAME "job-name"

static void set_default_int(struct json_doc *d, struct json *spec, const char *field, int64_t v)
{
    if (json_get(spec, field) == NULL)
        json_set_int(d, spec, field, v);
}

static void set_default_text(struct json_doc *d, struct json *spec, const char *field, const char *v)
{
    if (json_get(spec, field) == NULL)
        json_set_str(d, spec, field, v);
}

static void set_default_bool(struct json_doc *d, struct json *spec, const char *field)
{
    if (json_get(spec, field) == NULL)
        json_set_bool(d, spec, field, false);
}

/* Defaults of a Job are its own: a CronJob's template has none until a job is made of it. */
static void fill_job(struct json_doc *d, struct json *v)
{
    struct json *spec = json_get(v, "spec");
    if (json_get(spec, "completions") == NULL && json_get(spec, "parallelism") == NULL)
        json_set_int(d, spec, "completions", 1);
    set_default_int(d, spec, "parallelism", 1);
    set_default_int(d, spec, "backoffLimit", json_get(spec, "backoffLimitPerIndex") != NULL ? INT32_MAX : 6);
    set_default_text(d, spec, "completionMode", "NonIndexed");
    set_default_bool(d, spec, "suspend");
    set_default_bool(d, spec, "manualSelector");
    set_default_text(d, spec, "podReplacementPolicy",
                     json_get(spec, "podFailurePolicy") != NULL ? "Failed" : "TerminatingOrFailed");
}

static bool is_manual(const struct json *v) { return json_bool_at(v, "spec.manualSelector", false); }

/* A user's own labels of these names would make two jobs fight over pods. */
static void check_generated(struct check *c, const struct json *v)
{
    const struct json *labels = json_at(v, "spec.template.metadata.labels");
    struct slice uid = json_string_at(v, "metadata.uid"), name = json_string_at(v, "metadata.name");
    const struct {
        const char *label;
        struct slice wanted;
    } rules[] = {{LABEL_UID, uid}, {OLD_LABEL_UID, uid}, {LABEL_NAME, name}, {OLD_LABEL_NAME, name}};
    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        const struct json *value = json_get(labels, rules[i].label);
        size_t mark = check_enter(c, "spec.template.metadata.labels");
        (void)check_enter_key(c, slice_str(rules[i].label));
        if (value == NULL)
            check_fail(c, CHECK_REQUIRED, NULL, "must be '%.*s'", SLICE_ARGS(rules[i].wanted));
        else if (!slice_equal(json_string(value), rules[i].wanted))
            check_fail(c, CHECK_INVALID, labels, "must be '%.*s'", SLICE_ARGS(rules[i].wanted));
        check_leave(c, mark);
    }
    struct json_doc *d = json_doc_new();
    struct json *generated = json_new_object(d);
    struct selector selector = {0};
    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        json_set_string(d, generated, rules[i].label, rules[i].wanted);
    const bool fits = selector_from_json(json_at(v, "spec.selector"), &selector, NULL) != 0 || selector_matches_json(&selector, generated);
    selector_release(&selector);
    json_doc_free(d);
    if (fits)
        return;
    SCOPED(buf_release) struct buf shown = {0};
    label_selector_text(json_at(v, "spec.selector"), &shown);
    check_fail_shown(c, "spec.selector", CHECK_INVALID, shown.data, "`selector` not auto-generated");
}

/* The pods of an Indexed Job have the host name NAME-INDEX. */
static void check_create(struct check *c, const struct json *v)
{
    const int64_t completions = json_int_at(v, "spec.completions", 0);
    struct buf host = {0};
    if (!slice_is(json_string_at(v, "spec.completionMode"), "Indexed") || completions <= 0)
        return;
    buf_printf(&host, "%.*s-%lld", SLICE_ARGS(json_string_at(v, "metadata.name")), (long long)completions - 1);
    if (name_check_label(buf_slice(&host), NULL) != 0)
        check_fail_at(c, "metadata.name", CHECK_INVALID, json_at(v, "metadata.name"), "will not able to create pod with invalid DNS label: %s", host.data);
    buf_release(&host);
}

static void check_job(struct check *c, const struct json *v)
{
    const struct json *selector = json_at(v, "spec.selector");
    if (!is_manual(v) && json_string_at(v, "metadata.uid").size > 0)
        check_generated(c, v);
    if (selector == NULL)
        check_fail_at(c, "spec.selector", CHECK_REQUIRED, NULL, "%s", "");
    check_selects_template(c, json_get(v, "spec"), "spec");
}

static const struct field fields_job_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO),
    {.name = "lastProbeTime",
     .type = FIELD_TIME,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "When the condition was last checked."},
    CONDITION_CHANGE_ROWS(4, 5, 6),
    {.name = NULL},
};
static const struct type type_job_condition = {
    .name = "JobCondition", .doc = "A condition of a Job.", .fields = fields_job_condition};

static const struct field fields_uncounted_terminated_pods[] = {
    {.name = "succeeded",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .list = LIST_SET,
     .doc = "UIDs of the pods that succeeded."},
    {.name = "failed",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .list = LIST_SET,
     .doc = "UIDs of the pods that failed."},
    {.name = NULL},
};
static const struct type type_uncounted_terminated_pods = {.name = "UncountedTerminatedPods",
                                                           .doc = "Finished pods that are not in the counts yet.",
                                                           .fields = fields_uncounted_terminated_pods};

static const struct field fields_job_status[] = {
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_job_condition,
     .proto = 1,
     .patch = PATCH_MERGE,
     .merge_key = "type",
     .doc = "Current conditions, one per type."},
    {.name = "startTime", .type = FIELD_TIME, .proto = 2, .doc = "When the Job started or was last resumed."},
    {.name = "completionTime", .type = FIELD_TIME, .proto = 3, .doc = "When the Job completed."},
    {.name = "active",
     .type = FIELD_INT32,
     .proto = 4,
     .check = check_not_negative,
     .doc = "Pending and running pods."},
    {.name = "succeeded", .type = FIELD_INT32, .proto = 5, .check = check_not_negative, .doc = "Pods that succeeded."},
    {.name = "failed", .type = FIELD_INT32, .proto = 6, .check = check_not_negative, .doc = "Pods that failed."},
    {.name = "completedIndexes", .type = FIELD_STRING, .proto = 7, .doc = "Completed indexes, such as \"1,3-5\"."},
    {.name = "uncountedTerminatedPods",
     .type = FIELD_OBJECT,
     .object = &type_uncounted_terminated_pods,
     .proto = 8,
     .doc = "Finished pods that are not in the counts yet."},
    {.name = "ready",
     .type = FIELD_INT32,
     .proto = 9,
     .flags = FIELD_POINTER,
     .check = check_not_negative,
     .doc = "Active pods that are ready."},
    {.name = "failedIndexes", .type = FIELD_STRING, .proto = 10, .flags = FIELD_POINTER, .doc = "Indexes that failed."},
    {.name = "terminating",
     .type = FIELD_INT32,
     .proto = 11,
     .flags = FIELD_POINTER,
     .check = check_not_negative,
     .doc = "Terminating pods."},
    {.name = NULL},
};
static const struct type type_job_status = {.name = "JobStatus", .doc = "State of a Job.", .fields = fields_job_status};

static const struct field fields_job[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_job_spec, FIELD_ALWAYS),
    STATUS_ROW(type_job_status, 3),
    {.name = NULL},
};
static const struct type type_job = {.name = "Job",
                                     .doc = "Runs pods until enough of them have succeeded.",
                                     .fields = fields_job,
                                     .fill = fill_job,
                                     .check = check_job};

static void label(struct json_doc *d, struct json *labels, const char *name, struct slice value)
{
    json_set_string(d, labels, name, value);
}

/* Pods of a job are told by its uid. Labels that stand there already are left for validation to complain of. */
static void label_pods(struct json_doc *d, struct json *o)
{
    struct slice uid = json_string_at(o, "metadata.uid"), name = json_string_at(o, "metadata.name");
    static const char *const own[] = {OLD_LABEL_NAME, LABEL_NAME, OLD_LABEL_UID, LABEL_UID};
    if (is_manual(o))
        return;
    struct json *labels = json_ensure_object(d, o, "spec.template.metadata.labels");
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (json_get(labels, own[i]) == NULL)
            label(d, labels, own[i], i < 2 ? name : uid);
    struct json *match = json_ensure_object(d, o, "spec.selector.matchLabels");
    if (json_get(match, LABEL_UID) == NULL)
        label(d, match, LABEL_UID, uid);
}

static bool lacks_labels(const struct json *o)
{
    return json_size(json_at(o, "metadata.labels")) == 0 && json_size(json_at(o, "spec.template.metadata.labels")) > 0;
}

static void take_labels(struct json_doc *d, struct json *o)
{
    json_set(d, json_get(o, "metadata"), "labels", json_copy(d, json_at(o, "spec.template.metadata.labels")));
}

/* A job without labels has those of its pods, with the ones that are made for them. */
static void prepare_create(struct json_doc *d, struct json *o)
{
    label_pods(d, o);
    if (lacks_labels(o))
        take_labels(d, o);
}

static void prepare_update(struct json_doc *d, struct json *o, const struct json *old)
{
    (void)old;
    if (lacks_labels(o))
        take_labels(d, o);
}

static bool same(const struct json *a, const struct json *b)
{
    return a == NULL || b == NULL ? a == b : json_equal(a, b);
}

static void check_kept(struct check *c, const struct json *now, const struct json *was, const char *field)
{
    const struct type *t = schema_field(&type_job_spec, slice_str(field))->object;
    const struct json *value = json_get(now, field);
    if (same(value, json_get(was, field)))
        return;
    const size_t mark = check_enter(c, "spec");
    if (t == NULL)
        check_fail_at(c, field, CHECK_INVALID, value, "field is immutable");
    else
        check_fail_struct(c, field, CHECK_INVALID, t, value, "field is immutable");
    check_leave(c, mark);
}

/* A suspended Job has no pods that would differ from a changed template. */
static bool is_at_rest(const struct json *job)
{
    const struct json *suspended = json_find(json_at(job, "status.conditions"), "type", SLICE("Suspended"));
    return json_bool_at(job, "spec.suspend", false) && json_int_at(job, "status.active", 0) == 0 &&
           (json_at(job, "status.startTime") == NULL || slice_is(json_string_at(suspended, "status"), "True"));
}

static void drop_resources(struct json *template)
{
    static const char *const lists[] = {"spec.containers", "spec.initContainers"};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator i = json_iterate(json_at(template, lists[l])); json_next(&i);)
            (void)json_remove(i.value, "resources"); /* absent is as good */
}

/* The placement and the containers' resources can change while the Job is at rest. */
static void check_template(struct check *c, const struct json *object, const struct json *old)
{
    static const char *const placement[] = {"spec.nodeSelector",            "spec.tolerations",
                                            "spec.schedulingGates", "metadata.annotations", "metadata.labels"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *now = json_copy(d, json_at(object, "spec.template")),
                *was = json_copy(d, json_at(old, "spec.template"));
    bool movable = is_at_rest(old);
    for (size_t i = 0; movable && i < ARRAY_LEN(placement); i++) {
        struct slice rest = slice_str(placement[i]);
        struct slice half = slice_cut(&rest, '.');
        (void)json_remove_slice(json_get_slice(now, half), rest); /* absent is as good */
        (void)json_remove_slice(json_get_slice(was, half), rest);
    }
    if (movable) {
        drop_resources(now);
        drop_resources(was);
        (void)json_remove(json_ensure_object(d, now, "spec.affinity"), "nodeAffinity"); /* absent is as good */
        (void)json_remove(json_ensure_object(d, was, "spec.affinity"), "nodeAffinity");
    }
    if (!same(now, was))
        check_fail_struct(c, movable ? "spec.template.spec" : "spec.template", CHECK_INVALID,
                          movable ? &type_pod_spec : &type_pod_template_spec,
                          json_at(object, movable ? "spec.template.spec" : "spec.template"), "field is immutable");
}

/* An indexed job may change its size as long as all of it runs at once. */
static void check_completions(struct check *c, const struct json *now, const struct json *was)
{
    const struct json *completions = json_get(now, "completions");
    if (!slice_is(json_string_at(now, "completionMode"), "Indexed"))
        check_kept(c, now, was, "completions");
    else if (!same(completions, json_get(was, "completions")) && !same(completions, json_get(now, "parallelism")))
        check_fail_at(c, "spec.completions", CHECK_INVALID, completions, "can only be modified in tandem with spec.parallelism");
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_get(object, "spec"), *was = json_get(old, "spec");
    check_completions(c, now, was);
    if (json_int_at(now, "completions", 0) > json_int_at(was, "completions", 0))
        check_create(c, object); /* more completions can make a host name too long */
    check_workload_update(c, object, old);
    check_template(c, object, old);
    check_kept(c, now, was, "completionMode");
    check_kept(c, now, was, "podFailurePolicy");
    check_kept(c, now, was, "backoffLimitPerIndex");
    check_kept(c, now, was, "managedBy");
    check_kept(c, now, was, "successPolicy");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Status", .type = "string", .doc = "Status of the Job."},
    {.name = "Completions", .type = "string", .doc = "Succeeded pods out of the required number."},
    {.name = "Duration", .type = "string", .doc = "How long the Job ran or has been running."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "Containers", .type = "string", .doc = "Names of the containers in the template.", .priority = 1},
    {.name = "Images", .type = "string", .doc = "Images of the containers in the template.", .priority = 1},
    {.name = "Selector", .type = "string", .doc = "Selector of the pods.", .priority = 1},
    {.name = NULL},
};

static const struct json *condition(const struct json *o, const char *type)
{
    struct json_iterator i = json_iterate(json_at(o, "status.conditions"));
    while (json_next(&i)) {
        if (slice_is(json_string_at(i.value, "type"), type) && slice_is(json_string_at(i.value, "status"), "True"))
            return i.value;
    }
    return NULL;
}

static const char *status_text(const struct json *o)
{
    static const char *const later[] = {"Suspended", "FailureTarget", "SuccessCriteriaMet"};
    if (condition(o, "Complete") != NULL)
        return "Complete";
    if (condition(o, "Failed") != NULL)
        return "Failed";
    if (json_at(o, "metadata.deletionTimestamp") != NULL)
        return "Terminating";
    for (size_t i = 0; i < ARRAY_LEN(later); i++) {
        if (condition(o, later[i]) != NULL)
            return later[i];
    }
    return "Running";
}

static void completions_cell(const struct json *o, struct cells *out)
{
    long long done = json_int_at(o, "status.succeeded", 0), parallel = json_int_at(o, "spec.parallelism", 0);
    if (json_at(o, "spec.completions") != NULL)
        cells_printf(out, "%lld/%lld", done, (long long)json_int_at(o, "spec.completions", 0));
    else if (parallel > 1)
        cells_printf(out, "%lld/1 of %lld", done, parallel);
    else
        cells_printf(out, "%lld/1", done);
}

/* From the start until it was done, failed, or now. */
static void duration_cell(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct slice end = json_string_at(o, "status.completionTime");
    int64_t from, to = now->wall_ms * 1000;
    char text[AGE_TEXT_MAX] = "";
    if (end.size == 0)
        end = json_string_at(condition(o, "Failed"), "lastTransitionTime");
    if (time_parse(json_string_at(o, "status.startTime"), &from) == 0) {
        if (end.size > 0 && time_parse(end, &to) != 0)
            to = from;
        age_text((to - from) / 1000000, text);
    }
    cells_str(out, text);
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_str(out, status_text(o));
    completions_cell(o, out);
    duration_cell(o, now, out);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    workload_wide_cells(o, out);
}

static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"status", "batch", "v1", "Job", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {
    {.label = "status.successful", .path = "status.succeeded", .absent = "0"},
    {.label = NULL},
};

const struct kind kind_job = {
    .group = "batch",
    .version = "v1",
    .name = "Job",
    .plural = "jobs",
    .singular = "job",
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "jobs",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_job,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .prepare_create = prepare_create,
    .prepare_update = prepare_update,
    .check_update = check_update,
    .orphans_dependents = true,
    .pod_spec = "spec.template.spec",
    .check_create = check_create,
    .check_status = check_job_status,
};
