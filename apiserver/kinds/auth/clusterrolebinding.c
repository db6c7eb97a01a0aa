/* ClusterRoleBinding, rbac.authorization.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/types.h"

static void check_object(struct check *c, const struct json *v) { check_role_ref(c, v, false); }

static const struct type type_cluster_role_binding = {.name = "ClusterRoleBinding",
                                                      .doc = "Grants a ClusterRole in the whole cluster.",
                                                      .fields = fields_any_role_binding,
                                                      .check = check_object};

const struct kind kind_clusterrolebinding = {
    .group = "rbac.authorization.k8s.io",
    .version = "v1",
    .name = "ClusterRoleBinding",
    .plural = "clusterrolebindings",
    .singular = "clusterrolebinding",
    .namespaced = false,
    .storage_prefix = "clusterrolebindings",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_cluster_role_binding,
    .check_name = name_check_path_segment,
    .no_generation = true,
    .update_creates = true,
    .columns = binding_columns,
    .row = binding_row,
    .check_update = check_role_ref_update,
};
