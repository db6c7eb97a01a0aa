/* StorageClass, storage.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/storage/storage.h"

#include <ctype.h>

#define PARAMETERS_MAX 512
#define PARAMETERS_BYTES_MAX (256 * 1024)

static const char *const reclaim_policies[] = {"Delete", "Retain", NULL};
static const char *const binding_modes[] = {"Immediate", "WaitForFirstConsumer", NULL};

static void check_topologies(struct check *c, const struct json *v);
static void check_topology_term(struct check *c, const struct json *v);

static const struct field fields_topology_selector_label_requirement[] = {
    {.name = "key",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_qualified,
     .doc = "Key of the label."},
    {.name = "values",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_each_once,
     .doc = "Values, one of which the label must have."},
    {.name = NULL},
};
static const struct type type_topology_selector_label_requirement = {
    .name = "TopologySelectorLabelRequirement",
    .definition = "io.k8s.api.core.v1.TopologySelectorLabelRequirement",
    .doc = "Values of a node label.",
    .fields = fields_topology_selector_label_requirement,
};

static const struct field fields_topology_selector_term[] = {
    {.name = "matchLabelExpressions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_topology_selector_label_requirement,
     .proto = 1,
     .doc = "Label requirements, all of which must match."},
    {.name = NULL},
};
static const struct type type_topology_selector_term = {
    .name = "TopologySelectorTerm",
    .definition = "io.k8s.api.core.v1.TopologySelectorTerm",
    .doc = "Labels of nodes.",
    .atomic = true,
    .fields = fields_topology_selector_term,
    .check = check_topology_term,
};

static const struct field fields_storage_class[] = {
    OBJECT_ROWS,
    {.name = "provisioner",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_provisioner,
     .doc = "Provisioner that creates the volumes."},
    {.name = "parameters",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 3,
     .check = check_parameters,
     .doc = "Parameters for the provisioner."},
    {.name = "reclaimPolicy",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "\"Delete\"",
     .one_of = reclaim_policies,
     .published = WORDS("Delete", "Recycle", "Retain"),
     .doc = "Action on a volume when its PVC is deleted: Delete or Retain."},
    {.name = "mountOptions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 5,
     .doc = "Options that volumes are mounted with."},
    {.name = "allowVolumeExpansion",
     .type = FIELD_BOOL,
     .proto = 6,
     .flags = FIELD_POINTER,
     .doc = "Whether PVCs of this class can be expanded."},
    {.name = "volumeBindingMode",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_POINTER,
     .fallback = "\"Immediate\"",
     .one_of = binding_modes,
     .doc = "When PVCs are bound: Immediate, or WaitForFirstConsumer to wait for a pod."},
    {.name = "allowedTopologies",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_topology_selector_term,
     .proto = 8,
     .check = check_topologies,
     .doc = "Where volumes may be provisioned. Default: anywhere."},
    {.name = NULL},
};
static const struct type type_storage_class = {
    .name = "StorageClass",
    .doc = "A class of storage that PVCs request by name.",
    .fields = fields_storage_class,
};

void check_provisioner(struct check *c, const struct json *v)
{
    struct err why;
    struct buf lower = {0};
    struct slice name = json_string(v);
    for (size_t i = 0; i < name.size; i++)
        buf_append_char(&lower, (char)tolower((unsigned char)name.data[i]));
    if (name.size > 0 && name_check_qualified(buf_slice(&lower), &why) != 0)
        check_fail_text(c, CHECK_INVALID, buf_slice(&lower), "%s", why.message);
    buf_release(&lower);
}

void check_parameters(struct check *c, const struct json *v)
{
    size_t bytes = 0;
    if (json_size(v) > PARAMETERS_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", PARAMETERS_MAX);
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        if (i.key.size == 0)
            check_fail_text(c, CHECK_INVALID, i.key, "field can not be empty.");
        bytes += i.key.size + json_string(i.value).size;
    }
    if (bytes > PARAMETERS_BYTES_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", PARAMETERS_BYTES_MAX);
}

static void check_topologies(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    struct seen seen = {0};
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        if (seen_before(&seen, i.value))
            check_fail_text_at(c, "matchLabelExpressions", CHECK_DUPLICATE, SLICE(""), "%s", "");
        check_leave(c, mark);
    }
    seen_release(&seen);
}

/* Keys stand once in a term. */
static void check_topology_term(struct check *c, const struct json *v)
{
    const struct json *list = json_get(v, "matchLabelExpressions");
    struct json_iterator i = json_iterate(list);
    struct seen seen = {0};
    size_t mark = check_enter(c, "matchLabelExpressions");
    while (json_next(&i)) {
        size_t at = check_enter_index(c, i.position - 1);
        if (seen_text_before(&seen, json_string_at(i.value, "key")))
            check_fail_at(c, "key", CHECK_DUPLICATE, json_get(i.value, "key"), "%s", "");
        check_leave(c, at);
    }
    seen_release(&seen);
    check_leave(c, mark);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    static const char *const fixed[] = {"parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (!json_equal(json_get(object, fixed[i]), json_get(old, fixed[i])))
            check_fail_shown(c, fixed[i], CHECK_INVALID, "null", "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Provisioner", .type = "string", .doc = "Provisioner that creates the volumes."},
    {.name = "ReclaimPolicy", .type = "string", .doc = "Action on a volume when its PVC is deleted."},
    {.name = "VolumeBindingMode", .type = "string", .doc = "When claims are bound."},
    {.name = "AllowVolumeExpansion", .type = "string", .doc = "Whether PVCs of this class can be expanded."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

/* As in Kubernetes, only a list marks the default, because a single class may be superseded. */
static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    const struct slice name = json_string_at(o, "metadata.name");
    const bool marked = now->default_class.size > 0 && slice_equal(name, now->default_class);
    cells_printf(out, "%.*s%s", SLICE_ARGS(name), marked ? " (default)" : "");
    cells_add(out, json_string_at(o, "provisioner"));
    cells_or(out, json_string_at(o, "reclaimPolicy"), "Delete");
    cells_or(out, json_string_at(o, "volumeBindingMode"), "Immediate");
    cells_bool(out, json_bool_at(o, "allowVolumeExpansion", false));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const char *const short_names[] = {"sc", NULL};

const struct kind kind_storageclass = {
    .group = "storage.k8s.io",
    .version = "v1",
    .name = "StorageClass",
    .plural = "storageclasses",
    .singular = "storageclass",
    .short_names = short_names,
    .storage_prefix = "storageclasses",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_storage_class,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .no_generation = true,
    .delete_answers_object = true,
};
