/* ReplicaSet, apps/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_replica_set_spec[] = {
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
     .flags = FIELD_ALWAYS,
     .doc = "Template of the pods."},
    {.name = "minReadySeconds",
     .type = FIELD_INT32,
     .proto = 4,
     .check = check_not_negative,
     .doc = "Seconds a pod must be ready before it counts as available."},
    {.name = NULL},
};
static const struct type type_replica_set_spec = {
    .name = "ReplicaSetSpec",
    .doc = "Desired state of the workload.",
    .fields = fields_replica_set_spec,
    .check = check_workload_spec,
};

static const struct field fields_replica_set_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO | FIELD_OPTIONAL),
    CONDITION_CHANGE_ROWS(3, 4, 5),
    {.name = NULL},
};
static const struct type type_replica_set_condition = {
    .name = "ReplicaSetCondition",
    .doc = "A condition of a ReplicaSet.",
    .fields = fields_replica_set_condition,
};

static const struct field fields_replica_set_status[] = {
    {.name = "replicas",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative, .doc = "Current number of pods."},
    {.name = "fullyLabeledReplicas",
     .type = FIELD_INT32,
     .proto = 2,
     .check = check_not_negative, .doc = "Pods that have all labels of the template."},
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 3,
     .doc = "Generation last processed by the controller."},
    {.name = "readyReplicas", .type = FIELD_INT32, .proto = 4, .check = check_not_negative, .doc = "Pods that are ready."},
    {.name = "availableReplicas", .type = FIELD_INT32, .proto = 5, .check = check_not_negative, .doc = "Pods ready for at least minReadySeconds."},
    CONDITIONS_ROW(type_replica_set_condition, 6),
    {.name = "terminatingReplicas",
     .type = FIELD_INT32,
     .proto = 7,
     .flags = FIELD_POINTER,
     .since = 35,
     .check = check_not_negative,
     .doc = "Number of pods that are being deleted and have not ended yet."},
    {.name = NULL},
};
static const struct type type_replica_set_status = {
    .name = "ReplicaSetStatus", .doc = "Observed state of the workload.", .fields = fields_replica_set_status, .check = check_replica_counts};

static const struct field fields_replica_set[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_replica_set_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_replica_set_status, 3),
    {.name = NULL},
};
static const struct type type_replica_set = {
    .name = "ReplicaSet",
    .doc = "Keeps a number of identical pods running.",
    .fields = fields_replica_set,
};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Desired", .type = "integer", .doc = "Desired number of pods."},
    {.name = "Current", .type = "integer", .doc = "Current number of pods."},
    {.name = "Ready", .type = "integer", .doc = "Pods that are ready."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "Containers", .type = "string", .doc = "Names of the containers in the template.", .priority = 1},
    {.name = "Images", .type = "string", .doc = "Images of the containers in the template.", .priority = 1},
    {.name = "Selector", .type = "string", .doc = "Selector of the pods.", .priority = 1},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_int(out, json_int_at(o, "spec.replicas", 0));
    cells_int(out, json_int_at(o, "status.replicas", 0));
    cells_int(out, json_int_at(o, "status.readyReplicas", 0));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    workload_wide_cells(o, out);
}

static const char *const short_names[] = {"rs", NULL};
static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"scale", "autoscaling", "v1", "Scale", "get,patch,update", CONNECTS_NOT},
    {"status", "apps", "v1", "ReplicaSet", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {
    {.label = "status.replicas", .absent = "0"},
    {.label = NULL},
};

const struct kind kind_replicaset = {
    .group = "apps",
    .version = "v1",
    .name = "ReplicaSet",
    .plural = "replicasets",
    .singular = "replicaset",
    .short_names = short_names,
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "replicasets",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_replica_set,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .check_update = check_workload_update,
    .pod_spec = "spec.template.spec",
};
