/* Deployment, apps/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_rolling_update_deployment[] = {
    {.name = "maxUnavailable",
     .type = FIELD_INT_OR_STRING,
     .proto = 1,
     .fallback = "\"25%\"",
     .flags = FIELD_POINTER, .doc = "Maximum unavailable pods during an update: a number or a percentage of the desired pods."},
    {.name = "maxSurge",
     .type = FIELD_INT_OR_STRING,
     .proto = 2,
     .fallback = "\"25%\"",
     .flags = FIELD_POINTER, .doc = "Maximum extra pods during an update: a number or a percentage of the desired pods."},
    {.name = NULL},
};
static const struct type type_rolling_update_deployment = {
    .name = "RollingUpdateDeployment",
    .doc = "Limits of a rolling update.",
    .fields = fields_rolling_update_deployment,
};

static const char *const strategy_types[] = {"Recreate", "RollingUpdate", NULL};

static void check_strategy(struct check *c, const struct json *v)
{
    if (!is_one_of(json_string_at(v, "type"), strategy_types))
        check_fail_one_of(c, v, strategy_types);
    check_deployment_strategy(c, v);
}


static const struct field fields_deployment_strategy[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"RollingUpdate\"",
     .published = strategy_types,
     .doc = "RollingUpdate replaces pods gradually. Recreate deletes all old pods first."},
    {.name = "rollingUpdate",
     .type = FIELD_OBJECT,
     .object = &type_rolling_update_deployment,
     .proto = 2,
     .doc = "Parameters for type RollingUpdate."},
    {.name = NULL},
};
static const struct type type_deployment_strategy = {
    .name = "DeploymentStrategy",
    .doc = "How old pods are replaced by new ones.",
    .fields = fields_deployment_strategy,
    .fill = fill_deployment_strategy,
    .check = check_strategy,
};

static const struct field fields_deployment_spec[] = {
    {.name = "replicas",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_POINTER,
     .fallback = "1",
     .check = check_not_negative,
     .doc = "Desired number of pods."},
    {.name = "selector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .doc = "Label selector of the pods. Immutable."},
    {.name = "template",
     .type = FIELD_OBJECT,
     .object = &type_pod_template_spec,
     .proto = 3,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Template of the pods."},
    {.name = "strategy",
     .type = FIELD_OBJECT,
     .object = &type_deployment_strategy,
     .proto = 4,
     .flags = FIELD_ALWAYS,
     .patch = PATCH_RETAIN_KEYS,
     .doc = "How old pods are replaced by new ones."},
    {.name = "minReadySeconds",
     .type = FIELD_INT32,
     .proto = 5,
     .check = check_not_negative,
     .doc = "Seconds a pod must be ready before it counts as available."},
    {.name = "revisionHistoryLimit",
     .type = FIELD_INT32,
     .proto = 6,
     .flags = FIELD_POINTER,
     .fallback = "10",
     .check = check_not_negative,
     .doc = "Number of old ReplicaSets kept for a rollback."},
    {.name = "paused", .type = FIELD_BOOL, .proto = 7, .doc = "Whether the rollout of template changes is paused."},
    {.name = "progressDeadlineSeconds",
     .type = FIELD_INT32,
     .proto = 9,
     .flags = FIELD_POINTER,
     .fallback = "600",
     .check = check_not_negative,
     .doc = "Seconds without progress after which the rollout counts as failed."},
    {.name = NULL},
};
static const struct type type_deployment_spec = {
    .name = "DeploymentSpec",
    .doc = "Desired state of the workload.",
    .fields = fields_deployment_spec,
    .check = check_workload_spec,
};

static const struct field fields_deployment_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO | FIELD_OPTIONAL),
    {.name = "reason", .type = FIELD_STRING, .proto = 4, .doc = "Machine-readable reason, in one word."},
    {.name = "message", .type = FIELD_STRING, .proto = 5, .doc = "Human-readable details."},
    {.name = "lastUpdateTime",
     .type = FIELD_TIME,
     .proto = 6,
     .flags = FIELD_ALWAYS,
     .doc = "When the condition was last written."},
    {.name = "lastTransitionTime",
     .type = FIELD_TIME,
     .proto = 7,
     .flags = FIELD_ALWAYS,
     .doc = "When the status last changed."},
    {.name = NULL},
};
static const struct type type_deployment_condition = {
    .name = "DeploymentCondition",
    .doc = "A condition of a Deployment.",
    .fields = fields_deployment_condition,
};

static const struct field fields_deployment_status[] = {
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 1,
     .doc = "Generation last processed by the controller."},
    {.name = "replicas", .type = FIELD_INT32, .proto = 2, .check = check_not_negative, .doc = "Current number of pods."},
    {.name = "updatedReplicas", .type = FIELD_INT32, .proto = 3, .check = check_not_negative, .doc = "Pods with the latest template."},
    {.name = "availableReplicas", .type = FIELD_INT32, .proto = 4, .check = check_not_negative, .doc = "Pods ready for at least minReadySeconds."},
    {.name = "unavailableReplicas", .type = FIELD_INT32, .proto = 5, .check = check_not_negative, .doc = "Desired pods that are not available."},
    CONDITIONS_ROW(type_deployment_condition, 6),
    {.name = "readyReplicas", .type = FIELD_INT32, .proto = 7, .check = check_not_negative, .doc = "Pods that are ready."},
    {.name = "collisionCount",
     .type = FIELD_INT32,
     .proto = 8,
     .flags = FIELD_POINTER,
     .check = check_not_negative, .doc = "Number of name collisions of new ReplicaSets."},
    {.name = "terminatingReplicas",
     .type = FIELD_INT32,
     .proto = 9,
     .flags = FIELD_POINTER,
     .since = 35,
     .check = check_not_negative,
     .doc = "Number of pods that are being deleted and have not ended yet."},
    {.name = NULL},
};
static const struct type type_deployment_status = {
    .name = "DeploymentStatus", .doc = "Observed state of the workload.", .fields = fields_deployment_status, .check = check_replica_counts};

static const struct field fields_deployment[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_deployment_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_deployment_status, 3),
    {.name = NULL},
};
static const struct type type_deployment = {
    .name = "Deployment",
    .doc = "Keeps a number of pods running, and rolls out changes to them.",
    .fields = fields_deployment,
};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Ready", .type = "string", .doc = "Ready pods out of the desired number."},
    {.name = "Up-to-date", .type = "string", .doc = "Pods with the latest template."},
    {.name = "Available", .type = "string", .doc = "Pods ready for at least minReadySeconds."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "Containers", .type = "string", .doc = "Names of the containers in the template.", .priority = 1},
    {.name = "Images", .type = "string", .doc = "Images of the containers in the template.", .priority = 1},
    {.name = "Selector", .type = "string", .doc = "Selector of the pods.", .priority = 1},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_printf(out, "%lld/%lld", (long long)json_int_at(o, "status.readyReplicas", 0),
                 (long long)json_int_at(o, "spec.replicas", 0));
    cells_int(out, json_int_at(o, "status.updatedReplicas", 0));
    cells_int(out, json_int_at(o, "status.availableReplicas", 0));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    workload_wide_cells(o, out);
}

static const char *const short_names[] = {"deploy", NULL};
static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"scale", "autoscaling", "v1", "Scale", "get,patch,update", CONNECTS_NOT},
    {"status", "apps", "v1", "Deployment", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_deployment = {
    .group = "apps",
    .version = "v1",
    .name = "Deployment",
    .plural = "deployments",
    .singular = "deployment",
    .short_names = short_names,
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "deployments",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_deployment,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_update = check_workload_update,
    .pod_spec = "spec.template.spec",
    .check_status = check_collisions,
    .status_keeps = KEPT_LABELS,
    .generation_path = "metadata.annotations", /* its ReplicaSet gets them */
};
