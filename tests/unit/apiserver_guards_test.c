/* Requests that must be refused because they would grant or open more than the user asked for or may have. The statuses
 * and messages are those of kube-apiserver 1.32. */
#include "tests/unit/api_expect.h"

#define CORE "/api/v1/namespaces/default/"
#define RBAC "/apis/rbac.authorization.k8s.io/v1/namespaces/default/"

static void patch_and_update_do_not_create(void **state)
{
#define MAP "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'n'}}"
#define SERVICE "{'metadata':{'name':'n'},'spec':{'ports':[{'port':80}]}}"
    static const struct expectation rows[] = {
        {"POST " RBAC "roles",
         "{'metadata':{'name':'p'},'rules':[{'apiGroups':[''],'resources':['services','configmaps'],'verbs':['patch','"
         "update']}]}",
         201, ""},
        {"POST " RBAC "rolebindings",
         "{'metadata':{'name':'p'},'roleRef':{'kind':'Role','name':'p'},'subjects':[{'kind':'User','name':'alice'}]}",
         201, ""},
        {"alice APPLY " CORE "configmaps/n?fieldManager=m", MAP, 403,
         "configmaps \\'n\\' is forbidden: User \\'alice\\' cannot create resource \\'configmaps\\' in API group "
         "\\'\\' in the namespace \\'default\\'"},
        {"alice PUT " CORE "services/n", SERVICE, 403, "cannot create resource \\'services\\'"},
        {"alice PUT " CORE "configmaps/n", MAP, 404, ""},
        {"APPLY " CORE "configmaps/n?fieldManager=m", MAP, 201, ""},
        {"PUT " CORE "services/n", SERVICE, 201, ""},
        {"alice APPLY " CORE "configmaps/n?fieldManager=m", MAP, 200, ""},
        {"alice PUT " CORE "services/n", SERVICE, 200, ""},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(patch_and_update_do_not_create, setup, teardown),
    };
    return RUN_TESTS(tests);
}
