/* Namespace, core/v1. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static void check_own_finalizers(struct check *c, const struct json *v)
{
    static const char *const standard[] = {"kubernetes", "orphan", "foregroundDeletion", NULL};
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        check_qualified(c, i.value);
        if (!text_has(json_string(i.value), "/") && !is_one_of(json_string(i.value), standard))
            check_fail(c, CHECK_INVALID, i.value, "name is neither a standard finalizer name nor is it fully qualified");
    }
}

static void check_status(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *phase = json_at(object, "status.phase");
    const bool deleted = json_at(old, "metadata.deletionTimestamp") != NULL;
    const char *wanted = deleted ? "Terminating" : "Active";
    if (!slice_is(json_string(phase), wanted))
        check_fail_at(c, "status.Phase", CHECK_INVALID, phase, "may only be '%s' if `deletionTimestamp` is %s", wanted, deleted ? "not empty" : "empty");
}

static const struct field fields_namespace_spec[] = {
    {.name = "finalizers",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .check = check_own_finalizers, .doc = "Cleanup required before deletion."},
    {.name = NULL},
};
static const struct type type_namespace_spec = {
    .name = "NamespaceSpec", .doc = "Finalizers of a namespace.", .fields = fields_namespace_spec};

static const struct field fields_namespace_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO),
    {.name = "lastTransitionTime", .type = FIELD_TIME, .proto = 4, .doc = "When the status last changed."},
    {.name = "reason", .type = FIELD_STRING, .proto = 5, .doc = "Machine-readable reason, in one word."},
    {.name = "message", .type = FIELD_STRING, .proto = 6, .doc = "Human-readable details."},
    {.name = NULL},
};
static const struct type type_namespace_condition = {
    .name = "NamespaceCondition",
    .doc = "A condition of a terminating namespace.",
    .fields = fields_namespace_condition,
};

static const struct field fields_namespace_status[] = {
    {.name = "phase", .type = FIELD_STRING, .proto = 1, .fallback = "\"Active\"", .published = WORDS("Active", "Terminating"),
     .doc = "Active or Terminating."},
    CONDITIONS_ROW(type_namespace_condition, 2),
    {.name = NULL},
};
static const struct type type_namespace_status = {
    .name = "NamespaceStatus", .doc = "State of a namespace.", .fields = fields_namespace_status};

static const struct field fields_namespace[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_namespace_spec, FIELD_ALWAYS),
    STATUS_ROW(type_namespace_status, 3),
    {.name = NULL},
};
static const struct type type_namespace = {.name = "Namespace",
                                           .doc = "A scope for names. Deleting it deletes its objects.",
                                           .fields = fields_namespace,
                                           .fill = fill_namespace};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Status", .type = "string", .doc = "Active or Terminating."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "status.phase"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

/* Every namespace carries its name as a label, and is held by the namespace controller until its content is gone. */
void fill_namespace(struct json_doc *d, struct json *v)
{
    struct slice name = json_string_at(v, "metadata.name");
    if (name.size > 0)
        json_set_string(d, json_ensure_object(d, v, "metadata.labels"), "kubernetes.io/metadata.name", name);
}

static void prepare_create(struct json_doc *d, struct json *o)
{
    struct json *status = json_new_object(d), *own = json_new_str(d, "kubernetes");
    const struct json *asked = json_at(o, "spec.finalizers"); /* of others, who are waited for as well */
    struct json *finalizers = json_type(asked) == JSON_ARRAY ? json_copy(d, asked) : json_new_array(d);
    struct values held;
    json_set_str(d, status, "phase", "Active");
    json_set(d, o, "status", status);
    values_init(&held, asked);
    if (!values_have(&held, own))
        json_append(finalizers, own);
    values_release(&held);
    json_set(d, json_ensure_object(d, o, "spec"), "finalizers", finalizers);
}

/* Only the finalize subresource changes spec.finalizers. */
static void prepare_update(struct json_doc *d, struct json *o, const struct json *old)
{
    if (json_get(old, "spec") != NULL)
        json_set(d, o, "spec", json_copy(d, json_get(old, "spec")));
}

static const char *const short_names[] = {"ns", NULL};
static const struct subresource subresources[] = {
    {"finalize", "", "v1", "Namespace", "update", CONNECTS_NOT},
    {"status", "", "v1", "Namespace", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {
    {.label = "status.phase"},
    {.label = NULL},
};

static void prepare_delete(struct json_doc *d, struct json *object)
{
    json_set_str(d, json_ensure_object(d, object, "status"), "phase", "Terminating");
}

static const char *const permanent[] = {"default", "kube-system", "kube-public", NULL};

const struct kind kind_namespace = {
    .group = "",
    .version = "v1",
    .name = "Namespace",
    .plural = "namespaces",
    .singular = "namespace",
    .short_names = short_names,
    .namespaced = false,
    .storage_prefix = "namespaces",
    .verbs = "create,delete,get,list,patch,update,watch",
    .type = &type_namespace,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .check_name = name_check_label,
    .prepare_create = prepare_create,
    .prepare_update = prepare_update,
    .no_generation = true,
    .delete_answers_object = true,
    .prepare_delete = prepare_delete,
    .own_finalizers = "spec.finalizers",
    .permanent = permanent,
    .check_status = check_status,
    .status_keeps = KEPT_LABELS | KEPT_OWNERS, /* unlike Kubernetes: a status must not lift its policies or delete it */
};
