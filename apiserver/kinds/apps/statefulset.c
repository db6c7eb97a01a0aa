/* StatefulSet, apps/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

#include <stdlib.h>

static const struct type type_rolling_update_stateful_set_strategy;

static const char *const retentions[] = {"Retain", "Delete", NULL};

/* Its pods are named after it, and their hosts after them. */
static int check_name(struct slice name, struct err *reterr)
{
    if (slice_find(name, '.') < name.size)
        return err_set(reterr, ERR_INVALID, "must not contain dots");
    return name_check_label(name, reterr);
}

static void check_management(struct check *c, const struct json *v)
{
    if (!slice_is(json_string(v), "OrderedReady") && !slice_is(json_string(v), "Parallel"))
        check_fail(c, CHECK_INVALID, v, "must be 'OrderedReady' or 'Parallel'");
}

/* Who says the type says how, too; only the partition is filled in. */
static void fill_strategy(struct json_doc *d, struct json *v)
{
    if (json_string_at(v, "type").size == 0) {
        json_set_str(d, v, "type", "RollingUpdate");
        (void)json_ensure_object(d, v, "rollingUpdate"); /* for what follows */
    }
    struct json *rolling = slice_is(json_string_at(v, "type"), "RollingUpdate") ? json_get(v, "rollingUpdate") : NULL;
    if (rolling != NULL && json_get(rolling, "partition") == NULL)
        json_set_int(d, rolling, "partition", 0);
}

static void check_strategy(struct check *c, const struct json *v)
{
    const struct json *type = json_get(v, "type"), *rolling = json_get(v, "rollingUpdate");
    if (slice_is(json_string(type), "OnDelete")) {
        if (rolling != NULL)
            check_fail_struct(c, "rollingUpdate", CHECK_INVALID, &type_rolling_update_stateful_set_strategy, rolling,
                             "only allowed for updateStrategy 'RollingUpdate'");
    } else if (!slice_is(json_string(type), "RollingUpdate")) {
        check_fail(c, CHECK_INVALID, v, "must be 'RollingUpdate' or 'OnDelete'");
    }
    const struct json *most = json_get(rolling, "maxUnavailable");
    check_part(c, "rollingUpdate.maxUnavailable", most);
    if (is_int_or_percent_zero(most) || (json_type(most) == JSON_STRING && strtol(json_string(most).data, NULL, 10) == 0))
        check_fail_int_or_string(c, "rollingUpdate.maxUnavailable", most, "cannot be 0");
}

static void check_service_name(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_dns_label(c, v);
}

static void begin_spec(struct check *c, const struct json *v) { c->claim_templates = json_get(v, "volumeClaimTemplates"); }

/* Each claim template becomes a volume of the pods, and Kubernetes reports its name as that volume's. */
static void check_claim_names(struct check *c, const struct json *templates)
{
    for (struct json_iterator i = json_iterate(templates); json_next(&i);) {
        const struct json *metadata = json_get(i.value, "metadata");
        const size_t mark = check_enter_item(c, "template.spec.volumes", i.position - 1);
        if (json_get(metadata, "name") == NULL)
            check_fail_at(c, "persistentVolumeClaim.claimName", CHECK_REQUIRED, NULL, "%s", "");
        check_required(c, metadata, "name");
        check_member(c, metadata, "name", check_dns_label);
        check_leave(c, mark);
    }
}

/* The controller replaces these parts of the template, so they may hold placeholders. */
static void forgive_replaced(struct check *c, const struct json *v)
{
    check_move(c, "template.spec.hostname", NULL);
    if (json_string_at(v, "serviceName").size > 0)
        check_move(c, "template.spec.subdomain", NULL);

    struct names claims = {.count = 0};
    for (struct json_iterator i = json_iterate(json_get(v, "volumeClaimTemplates")); json_next(&i);)
        (void)names_add(&claims, json_string_at(i.value, "metadata.name")); /* a duplicate is harmless */
    for (struct json_iterator i = json_iterate(json_at(v, "template.spec.volumes")); json_next(&i);) {
        const size_t mark = check_enter_item(c, "template.spec.volumes", i.position - 1);
        if (names_have(&claims, json_string_at(i.value, "name")))
            check_move(c, "", NULL);
        check_leave(c, mark);
    }
    names_release(&claims);
}

static void check_spec(struct check *c, const struct json *v)
{
    c->claim_templates = NULL;
    if (c->count > 0)
        forgive_replaced(c, v);
    check_claim_names(c, json_get(v, "volumeClaimTemplates"));
    check_pods_spec(c, v, "statefulset", "StatefulSet");
}

static const struct field fields_stateful_set_ordinals[] = {
    {.name = "start",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_OPTIONAL,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Ordinal of the first pod."},
    {.name = NULL},
};
static const struct type type_stateful_set_ordinals = {
    .name = "StatefulSetOrdinals", .doc = "How pods are numbered.", .fields = fields_stateful_set_ordinals};

static const struct field fields_stateful_set_persistent_volume_claim_retention_policy[] = {
    {.name = "whenDeleted",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"Retain\"",
     .one_of = retentions,
     .doc = "When the StatefulSet is deleted: Retain or Delete."},
    {.name = "whenScaled",
     .type = FIELD_STRING,
     .proto = 2,
     .fallback = "\"Retain\"",
     .one_of = retentions,
     .doc = "When the StatefulSet is scaled down: Retain or Delete."},
    {.name = NULL},
};
static const struct type type_stateful_set_persistent_volume_claim_retention_policy = {
    .name = "StatefulSetPersistentVolumeClaimRetentionPolicy",
    .doc = "Whether PVCs are kept when their pods are removed.",
    .fields = fields_stateful_set_persistent_volume_claim_retention_policy};

static const struct field fields_rolling_update_stateful_set_strategy[] = {
    {.name = "partition",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_POINTER,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Pods with a lower ordinal keep the old template."},
    {.name = "maxUnavailable",
     .type = FIELD_INT_OR_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Maximum unavailable pods during an update."},
    {.name = NULL},
};
static const struct type type_rolling_update_stateful_set_strategy = {.name = "RollingUpdateStatefulSetStrategy",
                                                                      .doc = "Limits of a rolling update.",
                                                                      .fields =
                                                                          fields_rolling_update_stateful_set_strategy};

static const struct field fields_stateful_set_update_strategy[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .published = WORDS("OnDelete", "Recreate", "RollingUpdate"),
     .doc = "RollingUpdate or OnDelete."},
    {.name = "rollingUpdate",
     .type = FIELD_OBJECT,
     .object = &type_rolling_update_stateful_set_strategy,
     .proto = 2,
     .doc = "Parameters for type RollingUpdate."},
    {.name = NULL},
};
static const struct type type_stateful_set_update_strategy = {.name = "StatefulSetUpdateStrategy",
                                                              .doc = "How pods are updated when the template changes.",
                                                              .fields = fields_stateful_set_update_strategy,
                                                              .fill = fill_strategy,
                                                              .check = check_strategy};

static const struct field fields_stateful_set_spec[] = {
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
     .doc = "Labels of the pods that belong to the object."},
    {.name = "template",
     .type = FIELD_OBJECT,
     .object = &type_pod_template_spec,
     .proto = 3,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Template of the pods."},
    {.name = "volumeClaimTemplates",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_claim_template,
     .proto = 4,
     .each = check_claim_template, .doc = "PVCs created for each pod."},
    {.name = "serviceName",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_OPTIONAL | FIELD_ZERO,
     .fallback = "\"\"",
     .check = check_service_name, .doc = "Service that gives the pods their DNS names."},
    {.name = "podManagementPolicy",
     .type = FIELD_STRING,
     .proto = 6,
     .fallback = "\"OrderedReady\"",
     .check = check_management,
     .published = WORDS("OrderedReady", "Parallel"),
     .doc = "OrderedReady: one pod at a time. Parallel: all at once."},
    {.name = "updateStrategy",
     .type = FIELD_OBJECT,
     .object = &type_stateful_set_update_strategy,
     .proto = 7,
     .flags = FIELD_ALWAYS,
     .doc = "How pods are updated when the template changes."},
    {.name = "revisionHistoryLimit",
     .type = FIELD_INT32,
     .proto = 8,
     .flags = FIELD_POINTER,
     .fallback = "10",
     
     .doc = "Old revisions kept for a rollback."},
    {.name = "minReadySeconds",
     .type = FIELD_INT32,
     .proto = 9,
     .check = check_not_negative,
     .doc = "Seconds a pod must be ready before it counts as available."},
    {.name = "persistentVolumeClaimRetentionPolicy",
     .type = FIELD_OBJECT,
     .object = &type_stateful_set_persistent_volume_claim_retention_policy,
     .proto = 10,
     .fallback = "{}",
     .doc = "Whether PVCs are kept when their pods are removed."},
    {.name = "ordinals",
     .type = FIELD_OBJECT,
     .object = &type_stateful_set_ordinals,
     .proto = 11,
     .doc = "How pods are numbered."},
    {.name = NULL},
};
static const struct type type_stateful_set_spec = {.name = "StatefulSetSpec",
                                                   .doc = "Desired state of a StatefulSet.",
                                                   .fields = fields_stateful_set_spec,
                                                   .check = check_spec,
                                                   .begin = begin_spec};

static const struct field fields_stateful_set_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO | FIELD_OPTIONAL),
    CONDITION_CHANGE_ROWS(3, 4, 5),
    {.name = NULL},
};
static const struct type type_stateful_set_condition = {.name = "StatefulSetCondition",
                                                        .doc = "A condition of a StatefulSet.",
                                                        .fields = fields_stateful_set_condition};

static const struct field fields_stateful_set_status[] = {
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 1,
     .doc = "Generation last processed by the controller."},
    {.name = "replicas",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_ZERO,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Current number of pods."},
    {.name = "readyReplicas",
     .type = FIELD_INT32,
     .proto = 3,
     .check = check_not_negative,
     .doc = "Pods that are ready."},
    {.name = "currentReplicas",
     .type = FIELD_INT32,
     .proto = 4,
     .check = check_not_negative,
     .doc = "Pods of the current revision."},
    {.name = "updatedReplicas",
     .type = FIELD_INT32,
     .proto = 5,
     .check = check_not_negative,
     .doc = "Pods of the newest revision."},
    {.name = "currentRevision", .type = FIELD_STRING, .proto = 6, .doc = "Revision the pods had before the update."},
    {.name = "updateRevision", .type = FIELD_STRING, .proto = 7, .doc = "Revision the pods are updated to."},
    {.name = "collisionCount",
     .type = FIELD_INT32,
     .proto = 9,
     .flags = FIELD_POINTER,
     .check = check_not_negative, .doc = "Number of hash collisions in names; an input to the next hash."},
    CONDITIONS_ROW(type_stateful_set_condition, 10),
    {.name = "availableReplicas",
     .type = FIELD_INT32,
     .proto = 11,
     .flags = FIELD_ZERO | FIELD_OPTIONAL,
     .fallback = "0",
     .check = check_not_negative,
     .doc = "Pods ready for at least minReadySeconds."},
    {.name = NULL},
};
static const struct type type_stateful_set_status = {
    .name = "StatefulSetStatus", .doc = "State of a StatefulSet.", .fields = fields_stateful_set_status, .check = check_replica_counts};

static const struct field fields_stateful_set[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_stateful_set_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_stateful_set_status, 3),
    {.name = NULL},
};
static const struct type type_stateful_set = {.name = "StatefulSet",
                                              .doc = "Runs pods with stable names and persistent storage.",
                                              .fields = fields_stateful_set};

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    static const char *const fixed[] = {"spec.selector", "spec.volumeClaimTemplates", "spec.serviceName",
                                        "spec.podManagementPolicy"};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (!json_equal(json_at(object, fixed[i]), json_at(old, fixed[i])))
            check_fail_at(c, fixed[i], CHECK_INVALID, json_at(object, fixed[i]), "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Ready", .type = "string", .doc = "Ready pods out of the desired number."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "Containers", .type = "string", .doc = "Names of the containers in the template.", .priority = 1},
    {.name = "Images", .type = "string", .doc = "Images of the containers in the template.", .priority = 1},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_printf(out, "%lld/%lld", (long long)json_int_at(o, "status.readyReplicas", 0),
                 (long long)json_int_at(o, "spec.replicas", 0));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    workload_container_cells(o, out);
}

static const char *const short_names[] = {"sts", NULL};
static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"scale", "autoscaling", "v1", "Scale", "get,patch,update", CONNECTS_NOT},
    {"status", "apps", "v1", "StatefulSet", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_statefulset = {
    .group = "apps",
    .version = "v1",
    .name = "StatefulSet",
    .plural = "statefulsets",
    .singular = "statefulset",
    .short_names = short_names,
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "statefulsets",
    .check_name = check_name,
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_stateful_set,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .pod_spec = "spec.template.spec",
    .check_status = check_collisions,
};
