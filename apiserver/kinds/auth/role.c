/* Role, rbac.authorization.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_role[] = {
    OBJECT_ROWS,
    {.name = "rules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_policy_rule,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO | FIELD_OPTIONAL,
     .doc = "Permissions of the role."},
    {.name = NULL},
};
static void check_object(struct check *c, const struct json *v) { check_policy_rules(c, json_get(v, "rules"), true); }

static const struct type type_role = {.name = "Role",
                                      .doc = "Permissions in one namespace, granted by bindings.",
                                      .fields = fields_role,
                                      .check = check_object};

const struct kind kind_role = {
    .group = "rbac.authorization.k8s.io",
    .version = "v1",
    .name = "Role",
    .plural = "roles",
    .singular = "role",
    .namespaced = true,
    .storage_prefix = "roles",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_role,
    .check_name = name_check_path_segment,
    .no_generation = true,
    .update_creates = true,
    .columns = role_columns,
    .row = role_row,
};
