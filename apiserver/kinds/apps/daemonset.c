/* DaemonSet, apps/v1. */
#include "common/base.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/decimal.h"
#include "common/saturate.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const strategy_types[] = {"RollingUpdate", "OnDelete", NULL};

/* Kubernetes counts a string that is no percentage as zero. */
static bool is_zero(const struct json *v)
{
    return is_int_or_percent_zero(v) || (json_type(v) == JSON_STRING && !slice_has_suffix(json_string(v), SLICE("%")));
}

static void check_rolling(struct check *c, const struct json *v)
{
    const struct json *missing = json_get(v, "maxUnavailable"), *surge = json_get(v, "maxSurge");
    check_part(c, "maxUnavailable", missing);
    check_part(c, "maxSurge", surge);
    if (is_zero(missing) && is_zero(surge))
        check_fail_at(c, "maxUnavailable", CHECK_REQUIRED, NULL, "cannot be 0 when maxSurge is 0");
    else if (!is_zero(missing) && !is_zero(surge))
        check_fail_int_or_string(c, "maxSurge", surge, "may not be set when maxUnavailable is non-zero");
}

static void fill_strategy(struct json_doc *d, struct json *v)
{
    if (!slice_is(json_string_at(v, "type"), "RollingUpdate"))
        return;
    struct json *rolling = json_ensure_object(d, v, "rollingUpdate");
    if (json_get(rolling, "maxUnavailable") == NULL)
        json_set_int(d, rolling, "maxUnavailable", 1);
    if (json_get(rolling, "maxSurge") == NULL)
        json_set_int(d, rolling, "maxSurge", 0);
}

static void check_strategy(struct check *c, const struct json *v)
{
    const struct json *type = json_get(v, "type");
    if (!slice_is(json_string(type), strategy_types[0]) && !slice_is(json_string(type), strategy_types[1]))
        check_fail_one_of(c, v, strategy_types);
    if (slice_is(json_string(type), "RollingUpdate"))
        check_member(c, v, "rollingUpdate", check_rolling);
}

static void check_spec(struct check *c, const struct json *v) { check_pods_spec(c, v, "daemonset", "DaemonSet"); }

static const struct field fields_rolling_update_daemon_set[] = {
    {.name = "maxUnavailable",
     .type = FIELD_INT_OR_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Maximum unavailable pods during an update: a number or a percentage of the nodes."},
    {.name = "maxSurge",
     .type = FIELD_INT_OR_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Maximum nodes that run both an old and a new pod during an update."},
    {.name = NULL},
};
static const struct type type_rolling_update_daemon_set = {.name = "RollingUpdateDaemonSet",
                                                           .doc = "Limits of a rolling update.",
                                                           .fields = fields_rolling_update_daemon_set};

static const struct field fields_daemon_set_update_strategy[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"RollingUpdate\"",
     .published = strategy_types,
     .doc = "RollingUpdate or OnDelete."},
    {.name = "rollingUpdate",
     .type = FIELD_OBJECT,
     .object = &type_rolling_update_daemon_set,
     .proto = 2,
     .doc = "Parameters for type RollingUpdate."},
    {.name = NULL},
};
static const struct type type_daemon_set_update_strategy = {.name = "DaemonSetUpdateStrategy",
                                                            .doc = "How pods are updated when the template changes.",
                                                            .fields = fields_daemon_set_update_strategy,
                                                            .fill = fill_strategy,
                                                            .check = check_strategy};

static const struct field fields_daemon_set_spec[] = {
    {.name = "selector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Labels of the pods that belong to the object."},
    {.name = "template",
     .type = FIELD_OBJECT,
     .object = &type_pod_template_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Template of the pods."},
    {.name = "updateStrategy",
     .type = FIELD_OBJECT,
     .object = &type_daemon_set_update_strategy,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "How pods are updated when the template changes."},
    {.name = "minReadySeconds",
     .type = FIELD_INT32,
     .proto = 4,
     .check = check_not_negative,
     .doc = "Seconds a pod must be ready before it counts as available."},
    {.name = "revisionHistoryLimit",
     .type = FIELD_INT32,
     .proto = 6,
     .flags = FIELD_POINTER,
     .fallback = "10",
     .check = check_not_negative,
     .doc = "Old revisions kept for a rollback."},
    {.name = NULL},
};
static const struct type type_daemon_set_spec = {.name = "DaemonSetSpec",
                                                 .doc = "Desired state of a DaemonSet.",
                                                 .fields = fields_daemon_set_spec,
                                                 .check = check_spec};

static const struct field fields_daemon_set_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO | FIELD_OPTIONAL),
    CONDITION_CHANGE_ROWS(3, 4, 5),
    {.name = NULL},
};
static const struct type type_daemon_set_condition = {
    .name = "DaemonSetCondition", .doc = "A condition of a DaemonSet.", .fields = fields_daemon_set_condition};

static const struct field fields_daemon_set_status[] = {
    {.name = "currentNumberScheduled",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Nodes that should run the pod and do."},
    {.name = "numberMisscheduled",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Nodes that run the pod but should not."},
    {.name = "desiredNumberScheduled",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Nodes that should run the pod."},
    {.name = "numberReady",
     .type = FIELD_INT32,
     .proto = 4,
     .flags = FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Nodes whose pod is ready."},
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 5,
     .check = check_not_negative,
     .doc = "Generation last processed by the controller."},
    {.name = "updatedNumberScheduled",
     .type = FIELD_INT32,
     .proto = 6,
     .check = check_not_negative,
     .doc = "Nodes whose pod has the latest template."},
    {.name = "numberAvailable",
     .type = FIELD_INT32,
     .proto = 7,
     .check = check_not_negative,
     .doc = "Nodes whose pod is available."},
    {.name = "numberUnavailable",
     .type = FIELD_INT32,
     .proto = 8,
     .check = check_not_negative,
     .doc = "Nodes that should have an available pod and have none."},
    {.name = "collisionCount",
     .type = FIELD_INT32,
     .proto = 9,
     .flags = FIELD_POINTER,
     .check = check_not_negative, .doc = "Number of hash collisions in names; an input to the next hash."},
    CONDITIONS_ROW(type_daemon_set_condition, 10),
    {.name = NULL},
};
static const struct type type_daemon_set_status = {
    .name = "DaemonSetStatus", .doc = "State of a DaemonSet.", .fields = fields_daemon_set_status};

static const struct field fields_daemon_set[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_daemon_set_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_daemon_set_status, 3),
    {.name = NULL},
};
/* apps/v1 has no field for how often the template has changed; an annotation tells. */
#define TEMPLATE_GENERATION "deprecated.daemonset.template.generation"

static void set_template_generation(struct json_doc *d, struct json *o, int64_t generation)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRId64, generation); /* fits */
    json_set_slice(d, json_ensure_object(d, o, "metadata.annotations"), SLICE(TEMPLATE_GENERATION),
                   json_new_str(d, text));
}

/* As in Kubernetes, a client that leaves the annotation out writes a zero, and so becomes its manager. */
static void fill_daemon_set(struct json_doc *d, struct json *o)
{
    if (json_get(json_at(o, "metadata.annotations"), TEMPLATE_GENERATION) == NULL)
        set_template_generation(d, o, 0);
}

static const struct type type_daemon_set = {.name = "DaemonSet",
                                            .doc = "Runs one pod on every eligible node.",
                                            .fields = fields_daemon_set,
                                            .fill = fill_daemon_set};

/* A restored DaemonSet continues to count, so that no pod that it adopts has a number that comes again. */
static void prepare_create(struct json_doc *d, struct json *o)
{
    const struct slice given = json_string(json_get(json_at(o, "metadata.annotations"), TEMPLATE_GENERATION));
    set_template_generation(d, o, MAX(decimal_parse(given, INT32_MAX), (int64_t)1));
}

static void prepare_update(struct json_doc *d, struct json *o, const struct json *old)
{
    const struct json *now = json_at(o, "spec.template"), *was = json_at(old, "spec.template");
    struct slice text = json_string(json_get_slice(json_at(old, "metadata.annotations"), SLICE(TEMPLATE_GENERATION)));
    int64_t generation = text.size == 0 ? 1 : strtoll(text.data, NULL, 10);
    set_template_generation(d, o, saturate_add(generation, now != NULL && was != NULL && !json_equal(now, was)));
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Desired", .type = "integer", .doc = "Nodes that should run the pod."},
    {.name = "Current", .type = "integer", .doc = "Nodes that run the pod."},
    {.name = "Ready", .type = "integer", .doc = "Nodes whose pod is ready."},
    {.name = "Up-to-date", .type = "integer", .doc = "Nodes whose pod has the latest template."},
    {.name = "Available", .type = "integer", .doc = "Nodes whose pod is available."},
    {.name = "Node Selector", .type = "string", .doc = "Labels of the nodes."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "Containers", .type = "string", .doc = "Names of the containers in the template.", .priority = 1},
    {.name = "Images", .type = "string", .doc = "Images of the containers in the template.", .priority = 1},
    {.name = "Selector", .type = "string", .doc = "Selector of the pods.", .priority = 1},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    static const char *const counts[] = {"status.desiredNumberScheduled", "status.currentNumberScheduled",
                                         "status.numberReady", "status.updatedNumberScheduled",
                                         "status.numberAvailable"};
    struct buf nodes = {0};
    cells_add(out, json_string_at(o, "metadata.name"));
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        cells_int(out, json_int_at(o, counts[i], 0));
    labels_text(json_at(o, "spec.template.spec.nodeSelector"), &nodes);
    cells_or(out, buf_slice(&nodes), "<none>");
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    workload_wide_cells(o, out);
    buf_release(&nodes);
}

static const char *const short_names[] = {"ds", NULL};
static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"status", "apps", "v1", "DaemonSet", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_daemonset = {
    .group = "apps",
    .version = "v1",
    .name = "DaemonSet",
    .plural = "daemonsets",
    .singular = "daemonset",
    .short_names = short_names,
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "daemonsets",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_daemon_set,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .prepare_create = prepare_create,
    .prepare_update = prepare_update,
    .check_update = check_workload_update,
    .pod_spec = "spec.template.spec",
    .check_status = check_collisions,
};
