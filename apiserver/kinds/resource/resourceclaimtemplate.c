/* ResourceClaimTemplate, resource.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/pod_rules.h"

static const struct field fields_resource_claim_template_spec[] = {
    {.name = "metadata",
     .type = FIELD_OBJECT,
     .object = &type_object_meta,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .check = check_template_metadata,
     .doc = "Labels and annotations of the claims."},
    {.name = "spec",
     .type = FIELD_OBJECT,
     .object = &type_resource_claim_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "The request of the claims."},
    {.name = NULL},
};
static const struct type type_resource_claim_template_spec = {
    .name = "ResourceClaimTemplateSpec",
    .doc = "The claims that are made from a template.",
    .fields = fields_resource_claim_template_spec,
};

static const struct field fields_resource_claim_template[] = {
    OBJECT_ROWS,
    {.name = "spec",
     .type = FIELD_OBJECT,
     .object = &type_resource_claim_template_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "The claims. It cannot be changed."},
    {.name = NULL},
};
static const struct type type_resource_claim_template = {
    .name = "ResourceClaimTemplate",
    .doc = "A template from which each pod gets a ResourceClaim of its own.",
    .fields = fields_resource_claim_template,
};

static void check_create(struct check *c, const struct json *object)
{
    check_member(c, object, "spec.spec", check_claim_expressions);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *spec = json_get(object, "spec");
    if (!json_equal(spec, json_get(old, "spec")))
        check_fail_struct(c, "spec", CHECK_INVALID, &type_resource_claim_template_spec, spec, "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Age", .type = "string", .doc = "Time since it was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_resourceclaimtemplate = {
    .group = "resource.k8s.io",
    .version = "v1",
    .name = "ResourceClaimTemplate",
    .plural = "resourceclaimtemplates",
    .singular = "resourceclaimtemplate",
    .namespaced = true,
    .since = RESOURCE_SINCE,
    .storage_prefix = "resourceclaimtemplates",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_resource_claim_template,
    .columns = columns,
    .row = row,
    .check_create = check_create,
    .check_update = check_update,
    .no_generation = true,
    .delete_answers_object = true,
};
