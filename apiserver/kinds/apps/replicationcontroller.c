/* ReplicationController, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_replication_controller_spec[] = {
    {.name = "replicas",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_POINTER,
     .fallback = "1",
     .check = check_not_negative,
     .doc = "Desired number of pods."},
    {.name = "selector",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 2,
     .flags = FIELD_ATOMIC,
     .doc = "Label selector of the pods."},
    {.name = "template",
     .type = FIELD_OBJECT,
     .object = &type_pod_template_spec,
     .proto = 3,
     .doc = "Template of the pods."},
    {.name = "minReadySeconds",
     .type = FIELD_INT32,
     .proto = 4,
     .check = check_not_negative,
     .doc = "Seconds a pod must be ready before it counts as available."},
    {.name = NULL},
};
/* The template's labels stand in for a selector that is not given. */
static void fill_spec(struct json_doc *d, struct json *v)
{
    const struct json *labels = json_at(v, "template.metadata.labels");
    if (json_size(json_get(v, "selector")) == 0 && json_size(labels) > 0)
        json_set(d, v, "selector", json_copy(d, labels));
}

static void check_spec(struct check *c, const struct json *v)
{
    const struct json *selector = json_get(v, "selector"), *template = json_get(v, "template");
    if (json_size(selector) == 0)
        check_fail_at(c, "selector", CHECK_REQUIRED, NULL, "%s", "");
    if (template == NULL) {
        check_fail_at(c, "template", CHECK_REQUIRED, NULL, "%s", "");
        return;
    }
    const struct json *labels = json_at(template, "metadata.labels");
    bool fits = true;
    for (struct json_iterator i = json_iterate(selector); json_next(&i);)
        fits &= json_equal(json_get_slice(labels, i.key), i.value);
    if (!fits)
        check_fail_at(c, "template.metadata.labels", CHECK_INVALID, labels,
                      "`selector` does not match template `labels`");
    const struct json *policy = json_at(template, "spec.restartPolicy");
    static const char *const allowed[] = {"Always", NULL};
    size_t mark = check_enter(c, "template.spec.restartPolicy");
    if (json_string(policy).size > 0 && !slice_is(json_string(policy), "Always"))
        check_fail_one_of(c, policy, allowed);
    check_leave(c, mark);
    if (json_at(template, "spec.activeDeadlineSeconds") != NULL)
        check_fail_at(c, "template.spec.activeDeadlineSeconds", CHECK_FORBIDDEN, NULL,
                      "activeDeadlineSeconds in ReplicationController is not Supported");
}

static const struct type type_replication_controller_spec = {.name = "ReplicationControllerSpec",
                                                             .doc = "Desired state of the workload.",
                                                             .fields = fields_replication_controller_spec,
                                                             .fill = fill_spec,
                                                             .check = check_spec};

static const struct field fields_replication_controller_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO),
    CONDITION_CHANGE_ROWS(3, 4, 5),
    {.name = NULL},
};
static const struct type type_replication_controller_condition = {
    .name = "ReplicationControllerCondition",
    .doc = "A condition of a ReplicationController.",
    .fields = fields_replication_controller_condition};

static const struct field fields_replication_controller_status[] = {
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
    CONDITIONS_ROW(type_replication_controller_condition, 6),
    {.name = NULL},
};
static const struct type type_replication_controller_status = {.name = "ReplicationControllerStatus",
                                                               .doc = "Observed state of the workload.",
                                                               .fields = fields_replication_controller_status, .check = check_replica_counts};

static const struct field fields_replication_controller[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_replication_controller_spec, FIELD_ALWAYS),
    STATUS_ROW(type_replication_controller_status, 3),
    {.name = NULL},
};
static void fill_labels(struct json_doc *d, struct json *v)
{
    const struct json *labels = json_at(v, "spec.template.metadata.labels");
    if (json_size(json_at(v, "metadata.labels")) == 0 && json_size(labels) > 0)
        json_set(d, json_ensure_object(d, v, "metadata"), "labels", json_copy(d, labels));
}

static const struct type type_replication_controller = {.name = "ReplicationController",
                                                        .doc = "The predecessor of ReplicaSet.",
                                                        .fields = fields_replication_controller,
                                                        .fill = fill_labels};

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
    SCOPED(buf_release) struct buf text = {0};
    workload_container_cells(o, out);
    struct json_iterator i = json_iterate(json_at(o, "spec.selector"));
    while (json_next(&i))
        buf_printf(&text, "%s%.*s=%.*s", text.size == 0 ? "" : ",", SLICE_ARGS(i.key),
                   SLICE_ARGS(json_string(i.value)));
    cells_or(out, buf_slice(&text), "<none>");
}

static const char *const short_names[] = {"rc", NULL};
static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"scale", "autoscaling", "v1", "Scale", "get,patch,update", CONNECTS_NOT},
    {"status", "", "v1", "ReplicationController", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {{.label = "status.replicas", .absent = "0"}, {.label = NULL}};

const struct kind kind_replicationcontroller = {
    .group = "",
    .version = "v1",
    .name = "ReplicationController",
    .plural = "replicationcontrollers",
    .singular = "replicationcontroller",
    .short_names = short_names,
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "controllers",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_replication_controller,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .orphans_dependents = true,
    .pod_spec = "spec.template.spec",
};
