/* RoleBinding, rbac.authorization.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_role_binding[] = {
    {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object."},
    {.name = "apiVersion", .type = FIELD_STRING, .doc = "API group and version of the object."},
    {.name = "metadata",
     .type = FIELD_OBJECT,
     .object = &type_object_meta,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "Object metadata: name, namespace, labels and annotations."},
    {.name = "subjects",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_subject,
     .proto = 2,
     .doc = "Subjects that are granted the role."},
    {.name = "roleRef",
     .type = FIELD_OBJECT,
     .object = &type_role_ref,
     .proto = 3,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The role. Immutable."},
    {.name = NULL},
};
static void check_object(struct check *c, const struct json *v) { check_role_ref(c, v, true); }

static const struct type type_role_binding = {.name = "RoleBinding",
                                              .doc = "Grants a role in one namespace.",
                                              .fields = fields_role_binding,
                                              .check = check_object};

const struct kind kind_rolebinding = {
    .group = "rbac.authorization.k8s.io",
    .version = "v1",
    .name = "RoleBinding",
    .plural = "rolebindings",
    .singular = "rolebinding",
    .namespaced = true,
    .storage_prefix = "rolebindings",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_role_binding,
    .check_name = name_check_path_segment,
    .no_generation = true,
    .update_creates = true,
    .columns = binding_columns,
    .row = binding_row,
    .check_update = check_role_ref_update,
};
