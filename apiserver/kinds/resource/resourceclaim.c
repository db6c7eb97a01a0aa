/* ResourceClaim, resource.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/object_rows.h"

static const struct field fields_resource_claim[] = {
    OBJECT_ROWS,
    {.name = "spec",
     .type = FIELD_OBJECT,
     .object = &type_resource_claim_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "The request. It cannot be changed."},
    {.name = "status",
     .type = FIELD_OBJECT,
     .object = &type_resource_claim_status,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "The allocation and its users."},
    {.name = NULL},
};
static const struct type type_resource_claim = {
    .name = "ResourceClaim",
    .doc = "A request for devices, and the devices that are allocated to it.",
    .fields = fields_resource_claim,
};

static void check_create(struct check *c, const struct json *object)
{
    check_member(c, object, "spec", check_claim_expressions);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *spec = json_get(object, "spec");
    if (!json_equal(spec, json_get(old, "spec")))
        check_fail_struct(c, "spec", CHECK_INVALID, &type_resource_claim_spec, spec, "field is immutable");
}

static void state_cell(const struct json *o, struct cells *out)
{
    const bool deleted = json_at(o, "metadata.deletionTimestamp") != NULL;
    if (json_at(o, "status.allocation") == NULL)
        cells_str(out, deleted ? "deleted" : "pending");
    else
        cells_printf(out, "%sallocated%s", deleted ? "deleted," : "",
                     json_size(json_at(o, "status.reservedFor")) > 0 ? ",reserved" : "");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "State", .type = "string", .doc = "Whether it is pending, allocated, reserved or deleted."},
    {.name = "Age", .type = "string", .doc = "Time since it was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    state_cell(o, out);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct subresource subresources[] = {
    {"status", "resource.k8s.io", "v1", "ResourceClaim", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_resourceclaim = {
    .group = "resource.k8s.io",
    .version = "v1",
    .name = "ResourceClaim",
    .plural = "resourceclaims",
    .singular = "resourceclaim",
    .namespaced = true,
    .since = RESOURCE_SINCE,
    .storage_prefix = "resourceclaims",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_resource_claim,
    .columns = columns,
    .row = row,
    .subresources = subresources,
    .prepare_update = drop_deallocated_devices,
    .check_create = check_create,
    .check_update = check_update,
    .check_status = check_claim_status,
    .no_generation = true,
    .delete_answers_object = true,
    .status_keeps = KEPT_ALL,
};
