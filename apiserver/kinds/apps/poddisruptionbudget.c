/* PodDisruptionBudget, policy/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct type type_pod_disruption_budget_spec;

static const char *const eviction_policies[] = {"AlwaysAllow", "IfHealthyBudget", NULL};

static void check_share(struct check *c, const struct json *v) { check_part(c, "", v); }

static void check_status(struct check *c, const struct json *object, const struct json *old)
{
    (void)old;
    check_member(c, object, "status.conditions", check_conditions_fully);
}

static void check_spec(struct check *c, const struct json *v)
{
    if (json_get(v, "minAvailable") != NULL && json_get(v, "maxUnavailable") != NULL)
        check_fail_struct(c, "", CHECK_INVALID, &type_pod_disruption_budget_spec, v,
                         "minAvailable and maxUnavailable cannot be both set");
}

static const struct field fields_pod_disruption_budget_spec[] = {
    {.name = "minAvailable",
     .type = FIELD_INT_OR_STRING,
     .proto = 1,
     .check = check_share,
     .flags = FIELD_POINTER, .doc = "Minimum available pods: a number or a percentage."},
    {.name = "selector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 2,
     .patch = PATCH_WHOLE,
     .doc = "Labels of the pods that belong to the object."},
    {.name = "maxUnavailable",
     .type = FIELD_INT_OR_STRING,
     .proto = 3,
     .check = check_share,
     .flags = FIELD_POINTER, .doc = "Maximum unavailable pods: a number or a percentage."},
    {.name = "unhealthyPodEvictionPolicy",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .one_of = eviction_policies,
     .doc = "When unready pods may be evicted: IfHealthyBudget or AlwaysAllow."},
    {.name = NULL},
};
static const struct type type_pod_disruption_budget_spec = {.name = "PodDisruptionBudgetSpec",
                                                            .doc = "Limits on voluntary disruptions.",
                                                            .fields = fields_pod_disruption_budget_spec,
                                                            .check = check_spec};

static const struct field fields_pod_disruption_budget_status[] = {
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 1,
     .doc = "Generation last processed by the controller."},
    {.name = "disruptedPods",
     .type = FIELD_TIME,
     .shape = FIELD_MAP,
     .proto = 2,
     .doc = "Pods being evicted, with the time of eviction."},
    {.name = "disruptionsAllowed",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_OPTIONAL | FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Evictions currently allowed."},
    {.name = "currentHealthy",
     .type = FIELD_INT32,
     .proto = 4,
     .flags = FIELD_OPTIONAL | FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Healthy pods."},
    {.name = "desiredHealthy",
     .type = FIELD_INT32,
     .proto = 5,
     .flags = FIELD_OPTIONAL | FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Minimum number of healthy pods."},
    {.name = "expectedPods",
     .type = FIELD_INT32,
     .proto = 6,
     .flags = FIELD_OPTIONAL | FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Pods covered by the budget."},
    CONDITIONS_ROW(type_condition, 7),
    {.name = NULL},
};
static const struct type type_pod_disruption_budget_status = {
    .name = "PodDisruptionBudgetStatus", .doc = "State of a budget.", .fields = fields_pod_disruption_budget_status};

static const struct field fields_pod_disruption_budget[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_pod_disruption_budget_spec, FIELD_ALWAYS),
    STATUS_ROW(type_pod_disruption_budget_status, 3),
    {.name = NULL},
};
static const struct type type_pod_disruption_budget = {
    .name = "PodDisruptionBudget",
    .doc = "Limits how many pods of a workload are evicted at once.",
    .fields = fields_pod_disruption_budget};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Min Available", .type = "string", .doc = "Minimum available pods."},
    {.name = "Max Unavailable", .type = "string", .doc = "Maximum unavailable pods."},
    {.name = "Allowed Disruptions", .type = "integer", .doc = "Evictions currently allowed."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void share_cell(const struct json *v, struct cells *out)
{
    if (json_type(v) == JSON_NUMBER)
        cells_add(out, json_number_text(v));
    else
        cells_or(out, json_string(v), "N/A");
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    share_cell(json_at(o, "spec.minAvailable"), out);
    share_cell(json_at(o, "spec.maxUnavailable"), out);
    cells_int(out, json_int_at(o, "status.disruptionsAllowed", 0));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const char *const short_names[] = {"pdb", NULL};
static const struct subresource subresources[] = {
    {"status", "policy", "v1", "PodDisruptionBudget", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_poddisruptionbudget = {
    .group = "policy",
    .version = "v1",
    .name = "PodDisruptionBudget",
    .plural = "poddisruptionbudgets",
    .singular = "poddisruptionbudget",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "poddisruptionbudgets",
    .check_name = name_check_path_segment,
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_pod_disruption_budget,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .update_needs_version = true,
    .check_status = check_status,
};
