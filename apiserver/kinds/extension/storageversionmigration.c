/* StorageVersionMigration, storagemigration.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/object_rows.h"

static const struct field fields_group_resource[] = {
    {.name = "group",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "API group; empty for the core group."},
    {.name = "resource",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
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

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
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
};
