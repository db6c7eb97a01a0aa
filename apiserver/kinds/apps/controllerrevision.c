/* ControllerRevision, apps/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

#include <ctype.h>

static void check_data(struct check *c, const struct json *v)
{
    if (json_type(v) != JSON_OBJECT)
        check_fail(c, CHECK_REQUIRED, NULL, "data must be a valid JSON object");
}

static const struct field fields_controller_revision[] = {
    OBJECT_ROWS,
    {.name = "data",
     .type = FIELD_RAW,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .required = "data is mandatory",
     .check = check_data,
     .doc = "The serialized state."},
    {.name = "revision",
     .type = FIELD_INT64,
     .proto = 3,
     .flags = FIELD_ZERO | FIELD_OPTIONAL | FIELD_ALWAYS,
     .check = check_not_negative,
     .doc = "Revision number; it increases with each revision."},
    {.name = NULL},
};
static const struct type type_controller_revision = {.name = "ControllerRevision",
                                                     .doc = "A snapshot of a controller's state, used for rollbacks.",
                                                     .fields = fields_controller_revision};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Controller", .type = "string", .doc = "Controller that owns the revision."},
    {.name = "Revision", .type = "string", .doc = "Number of the revision."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

/* As kubectl names an object: "statefulset.apps/web". */
static void owner_text(const struct json *owner, struct buf *out)
{
    struct slice version = json_string_at(owner, "apiVersion");
    const struct slice kind = json_string_at(owner, "kind"), group = slice_cut(&version, '/');
    for (size_t i = 0; i < kind.size; i++)
        buf_append_char(out, (char)tolower((unsigned char)kind.data[i]));
    if (version.data != NULL)
        buf_printf(out, ".%.*s", SLICE_ARGS(group));
    buf_printf(out, "/%.*s", SLICE_ARGS(json_string_at(owner, "name")));
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct buf owner = {0};
    cells_add(out, json_string_at(o, "metadata.name"));
    for (struct json_iterator i = json_iterate(json_at(o, "metadata.ownerReferences")); json_next(&i);)
        if (owner.size == 0 && json_bool_at(i.value, "controller", false))
            owner_text(i.value, &owner);
    cells_or(out, buf_slice(&owner), "<none>");
    buf_release(&owner);
    cells_int(out, json_int_at(o, "revision", 0));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_get(object, "data"), *was = json_get(old, "data");
    if ((now == NULL) != (was == NULL) || (now != NULL && !json_equal(now, was)))
        check_fail_at(c, "data", CHECK_INVALID, NULL, "field is immutable");
}

const struct kind kind_controllerrevision = {
    .group = "apps",
    .version = "v1",
    .name = "ControllerRevision",
    .plural = "controllerrevisions",
    .singular = "controllerrevision",
    .namespaced = true,
    .storage_prefix = "controllerrevisions",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_controller_revision,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .no_generation = true,
    .has_go_escapes = true, /* kubectl and Kubernetes' controllers compare its data */
};
