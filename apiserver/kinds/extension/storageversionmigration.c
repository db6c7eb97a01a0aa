/* StorageVersionMigration, storagemigration.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "common/kube/condition.h"

static void check_group(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_dns_subdomain(c, v);
}

static void check_resource(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_label1035(c, v);
    else
        check_fail(c, CHECK_REQUIRED, NULL, "resource is required to be set");
}

static const struct field fields_group_resource[] = {
    {.name = "group",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .check = check_group,
     .doc = "API group; empty for the core group."},
    {.name = "resource",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .check = check_resource,
     .doc = "Plural name of the resource."},
    {.name = NULL},
};
static const struct type type_group_resource = {.name = "GroupResource",
                                                .doc = "A resource and its API group.",
                                                .definition = META_V1 "GroupResource",
                                                .fields = fields_group_resource};

static const struct field fields_storage_version_migration_spec[] = {
    {.name = "resource",
     .type = FIELD_OBJECT,
     .object = &type_group_resource,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "The resource."},
    {.name = NULL},
};
static const struct type type_storage_version_migration_spec = {.name = "StorageVersionMigrationSpec",
                                                                .doc = "The resource whose objects are rewritten.",
                                                                .fields = fields_storage_version_migration_spec};

static const struct field fields_storage_version_migration_status[] = {
    CONDITIONS_ROW(type_condition, 1),
    {.name = "resourceVersion",
     .type = FIELD_STRING,
     .proto = 2,
     .doc = "Version at which the migration began. Later writes need no migration."},
    {.name = NULL},
};
static const struct type type_storage_version_migration_status = {.name = "StorageVersionMigrationStatus",
                                                                  .doc = "The progress of a migration.",
                                                                  .fields = fields_storage_version_migration_status};

static const struct field fields_storage_version_migration[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_storage_version_migration_spec, FIELD_ALWAYS),
    STATUS_ROW(type_storage_version_migration_status, 3),
    {.name = NULL},
};
static const struct type type_storage_version_migration = {.name = "StorageVersionMigration",
                                                           .doc =
                                                               "A request to rewrite all stored objects of a resource.",
                                                           .fields = fields_storage_version_migration};

static bool holds(const struct json *o, const char *type)
{
    return slice_is(json_string_at(condition_find(json_get(o, "status"), type), "status"), "True");
}

static void check_update(struct check *c, const struct json *o, const struct json *old)
{
    if (!json_equal(json_get(o, "spec"), json_get(old, "spec")))
        check_fail_at(c, "spec", CHECK_INVALID, json_get(o, "spec"), "field is immutable");
}

static void check_status(struct check *c, const struct json *o, const struct json *old)
{
    static const char path[] = "status.resourceVersion";
    const struct slice version = json_string_at(o, path), before = json_string_at(old, path);
    if (version.size > 0 && (version.data[0] == '0' || strspn(version.data, "0123456789") != version.size))
        check_fail_text_at(c, path, CHECK_INVALID, version, "resource version is not well formed: %s", version.data);
    if (before.size > 0 && !slice_equal(version, before))
        check_fail_text_at(c, path, CHECK_INVALID, version, "field is immutable");

    const struct json *all = json_at(o, "status.conditions");
    if (holds(o, "Succeeded") && holds(o, "Failed"))
        check_fail_at(c, "status.conditions", CHECK_INVALID, all,
                      "Both success and failed conditions cannot be true at the same time");
    if (holds(old, "Succeeded") && !holds(o, "Succeeded"))
        check_fail_at(c, "status.conditions", CHECK_INVALID, all,
                      "Success condition cannot be set to false once it is true");
    if (holds(old, "Failed") && !holds(o, "Failed"))
        check_fail_at(c, "status.conditions", CHECK_INVALID, all,
                      "Failed condition cannot be set to false once it is true");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .doc = "Name of the object, unique in the cluster."},
    {.name = "Resource", .type = "string", .doc = "The resource and its group."},
    {.name = "Status", .type = "string", .doc = "Running, Succeeded, Failed or Unknown."},
    {.name = NULL},
};

static void row(const struct json *o, UNUSED const struct column_now *now, struct cells *out)
{
    const struct slice group = json_string_at(o, "spec.resource.group");
    struct slice status = SLICE("Unknown");
    for (struct json_iterator i = json_iterate(json_at(o, "status.conditions")); json_next(&i);) {
        const struct slice type = json_string_at(i.value, "type");
        if (slice_is(json_string_at(i.value, "status"), "True") &&
            (slice_is(type, "Running") || slice_is(type, "Succeeded") || slice_is(type, "Failed")))
            status = type;
    }

    cells_add(out, json_string_at(o, "metadata.name"));
    cells_printf(out, "%.*s%s%.*s", SLICE_ARGS(json_string_at(o, "spec.resource.resource")), group.size > 0 ? "." : "",
                 SLICE_ARGS(group));
    cells_add(out, status);
}

static const struct subresource subresources[] = {
    {"status", "storagemigration.k8s.io", "v1", "StorageVersionMigration", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_storageversionmigration = {
    .group = "storagemigration.k8s.io",
    .version = "v1",
    .name = "StorageVersionMigration",
    .plural = "storageversionmigrations",
    .singular = "storageversionmigration",
    .since = 37,
    .storage_prefix = "storageversionmigrations",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_storage_version_migration,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .check_status = check_status,
    .no_generation = true,
    .update_needs_version = true,
    .status_keeps = KEPT_ALL,
};
