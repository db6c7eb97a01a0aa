/* ClusterRole, rbac.authorization.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_aggregation_rule[] = {
    {.name = "clusterRoleSelectors",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_label_selector,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL, .required = "at least one clusterRoleSelector required if aggregationRule is non-nil", .doc = "Selectors of the ClusterRoles; one match is enough."},
    {.name = NULL},
};
static const struct type type_aggregation_rule = {
    .name = "AggregationRule", .doc = "Selects the ClusterRoles whose rules are aggregated.", .fields = fields_aggregation_rule};

static const struct field fields_cluster_role[] = {
    OBJECT_ROWS,
    {.name = "rules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_policy_rule,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO | FIELD_OPTIONAL,
     .doc = "Permissions of the role."},
    {.name = "aggregationRule",
     .type = FIELD_OBJECT,
     .object = &type_aggregation_rule,
     .proto = 3,
     .doc = "Aggregates other ClusterRoles into `rules`. If unset, `rules` is set directly."},
    {.name = NULL},
};
static void check_object(struct check *c, const struct json *v) { check_policy_rules(c, json_get(v, "rules"), false); }

static const struct type type_cluster_role = {.name = "ClusterRole",
                                              .doc = "Cluster-wide permissions, granted by bindings.",
                                              .fields = fields_cluster_role,
                                              .check = check_object};

const struct kind kind_clusterrole = {
    .group = "rbac.authorization.k8s.io",
    .version = "v1",
    .name = "ClusterRole",
    .plural = "clusterroles",
    .singular = "clusterrole",
    .namespaced = false,
    .storage_prefix = "clusterroles",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_cluster_role,
    .check_name = name_check_path_segment,
    .no_generation = true,
    .update_creates = true,
    .columns = role_columns,
    .row = role_row,
};
