/* Requests that must be refused, or must not be misread in silence. The statuses and messages are those of
 * kube-apiserver 1.32. */
#include "tests/support/api/api_expect.h"

#include "common/encoding/base64.h"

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

static void apply_refuses_unknown_fields_in_atomic_values(void **state)
{
    static const struct expectation rows[] = {
        {"APPLY /apis/networking.k8s.io/v1/namespaces/default/networkpolicies/u?fieldManager=m",
         "{'apiVersion':'networking.k8s.io/"
         "v1','kind':'NetworkPolicy','metadata':{'name':'u'},'spec':{'podSelector':{},'ingress':[{'form':[{'"
         "podSelector':{}}]}]}}",
         500, ".spec.ingress[0].form: field not declared in schema"},
        {"APPLY /apis/networking.k8s.io/v1/namespaces/default/networkpolicies/u?fieldManager=m",
         "{'apiVersion':'networking.k8s.io/"
         "v1','kind':'NetworkPolicy','metadata':{'name':'u'},'spec':{'podSelector':{'zork':1}}}",
         500, ".spec.podSelector.zork: field not declared in schema"},
        {"APPLY /apis/networking.k8s.io/v1/namespaces/default/networkpolicies/u?fieldManager=m",
         "{'apiVersion':'networking.k8s.io/"
         "v1','kind':'NetworkPolicy','metadata':{'name':'u'},'spec':{'podSelector':{},'ingress':[{},{'from':[{'"
         "podSelector':{'matchLabels':{'a':1}}}]}]}}",
         500, ".spec.ingress[1].from[0].podSelector.matchLabels.a: expected string"},
        {"APPLY /apis/rbac.authorization.k8s.io/v1/namespaces/default/roles/u?fieldManager=m",
         "{'apiVersion':'rbac.authorization.k8s.io/"
         "v1','kind':'Role','metadata':{'name':'u'},'rules':[{'apiGroups':[''],'resources':['secrets'],'verbs':['get'],"
         "'resourceName':['a']}]}",
         500, ".rules[0].resourceName: field not declared in schema"},
        {"APPLY /apis/example.com/v1/atoms/a?fieldManager=m",
         "{'apiVersion':'example.com/v1','kind':'Atom','metadata':{'name':'a'},'list':[{'b':'x'}]}", 500,
         ".list[0].b: field not declared in schema"},
        {"APPLY /apis/example.com/v1/atoms/a?fieldManager=m",
         "{'apiVersion':'example.com/"
         "v1','kind':'Atom','metadata':{'name':'a'},'list':[{'bare':{'b':'x'}}],'kept':[{'b':'x'}]}",
         201, "'kept':[{'b':'x'}],'kind':'Atom','list':[{'bare':{}}]"},
    };
    struct fixture *f = *state;
    expect(f, "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions",
           "{'metadata':{'name':'atoms.example.com'},'spec':{'group':'example.com','scope':'Cluster','names':{'plural':"
           "'atoms','kind':'Atom'},'versions':[{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{'"
           "type':'object','properties':{'list':{'type':'array','items':{'type':'object','properties':{'a':{'type':'"
           "string'},'bare':{'type':'object'}}}},'kept':{'type':'array','x-kubernetes-preserve-unknown-fields':true,'"
           "items':{'type':'object','properties':{'a':{'type':'string'}}}}}}}}]}}",
           201, "");
    direct_run_ms(&f->d, 1000);
    expect_all(f, rows, ARRAY_LEN(rows));
}

static void query_booleans(void **state)
{
    static const char *const yes[] = {"true", "True", "1", "", "no", "f", "00"}, *const no[] = {"false", "False",
                                                                                                "FALSE", "0"};
    struct fixture *f = *state;
    for (size_t i = 0; i < ARRAY_LEN(yes) + ARRAY_LEN(no); i++) {
        const bool on = i < ARRAY_LEN(yes);
        const char *word = on ? yes[i] : no[i - ARRAY_LEN(yes)];
        char *watch = mem_printf("GET /api/v1/namespaces?timeoutSeconds=1&watch=%s", word);
        char *apply = mem_printf("APPLY " CORE "configmaps/n?fieldManager=second&force=%s", word);
        struct client c = {.status = 0};
        client_send(f, &c, watch, NULL, NULL, SLICE(""));
        direct_run_ms(&f->d, 1500);
        assert_non_null(strstr(c.answer.data, on ? "{\"type\":\"ADDED\"" : "NamespaceList"));
        expect(f, "APPLY " CORE "configmaps/n?fieldManager=first&force=true",
               "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'n'},'data':{'a':'1'}}", i == 0 ? 201 : 200,
               "");
        expect(f, apply, "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'n'},'data':{'a':'2'}}",
               on ? 200 : 409, "");
        client_release(&c);
        mem_free(watch);
        mem_free(apply);
    }
}

static void rules_select_fields_that_are_keywords(void **state)
{
    struct fixture *f = *state;
    expect(f, "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions",
           "{'metadata':{'name':'words.example.com'},'spec':{'group':'example.com','scope':'Cluster','names':{'plural':"
           "'words','kind':'Word'},'versions':[{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{'"
           "type':'object','properties':{'spec':{'type':'object','properties':{'namespace':{'type':'string'},'if':{'"
           "type':'integer'}},'x-kubernetes-validations':[{'rule':'size(self.namespace) == size(self.__namespace__) && "
           "has(self.if) && self.?if.orValue(0) > 1','message':'too small'}]}}}}}]}}",
           201, "");
    direct_run_ms(&f->d, 1000);
    expect(f, "POST /apis/example.com/v1/words",
           "{'apiVersion':'example.com/v1','kind':'Word','metadata':{'name':'a'},'spec':{'namespace':'x','if':1}}", 422,
           "too small");
    expect(f, "POST /apis/example.com/v1/words",
           "{'apiVersion':'example.com/v1','kind':'Word','metadata':{'name':'a'},'spec':{'namespace':'x','if':2}}", 201,
           "");
}

/* Each schema in the message has the empty strings that Go writes. */
static void a_crd_with_a_list_and_a_map_in_protobuf(void **state)
{
    struct client c = {.status = 0};
    struct buf body = {0};
    char *wanted = quoted("'properties':{'a':{'type':'array','items':{'type':'object','additionalProperties':{'type':'"
                          "string'}}},'b':{'type':'object','additionalProperties':true}}");
    assert_ok(base64_decode(SLICE("azhzAAozChdhcGlleHRlbnNpb25zLms4cy5pby92MRIYQ3VzdG9tUmVzb3VyY2VEZWZpbml0aW9uErsBCgkK"
                                  "B2FzLmIuaW8SrQEKBGIuaW8aBwoCYXMiAUEiB0NsdXN0ZXI6kgEKAnYxEAEYASKHAQqEAQoAEgAiACoGb2Jq"
                                  "ZWN0MgA6AFAA6gFMCgFhEkcKABIAIgAqBWFycmF5MgA6AFAAwgExCi8KABIAIgAqBm9iamVjdDIAOgBQAPIB"
                                  "GAgBEhQKABIAIgAqBnN0cmluZzIAOgBQAOoBHgoBYhIZCgASACIAKgZvYmplY3QyADoAUADyAQIIAQ=="),
                            &body));
    client_send(*state, &c, "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions", "application/json",
                "application/vnd.kubernetes.protobuf", buf_slice(&body));
    if (c.status != 201 || strstr(c.answer.data, wanted) == NULL)
        fail_msg("%d %s", c.status, c.answer.data);
    client_release(&c);
    buf_release(&body);
    mem_free(wanted);
}

static void metrics_for_alerts(void **state)
{
    static const char *const wanted[] = {
        "apiserver_client_certificate_expiration_seconds_bucket{le='3600'} 0\n",
        "apiserver_client_certificate_expiration_seconds_bucket{le='7200'} 1\n",
        ("apiserver_request_sli_duration_seconds_bucket{component='apiserver',group='',resource='secrets',scope='"
         "namespace',subresource='',verb='LIST',version='v1',le='5'} 1\n"),
        "aggregator_unavailable_apiservice{name='v1.example.com'} 1\n",
        "aggregator_unavailable_apiservice_total{name='v1.example.com',reason='ServiceNotFound'} 1\n",
        "kubernetes_build_info{git_version='v1.37.0+keelson',major='1',minor='37'} 1\n",
    };
    struct fixture *f = *state;
    struct client c = {.peer.expires_s = clock_wall_ms(&f->d.env.clock) / 1000 + 5000};
    client_send(f, &c, "GET " CORE "secrets", NULL, NULL, SLICE(""));
    expect(f, "POST /apis/apiregistration.k8s.io/v1/apiservices",
           "{'metadata':{'name':'v1.example.com'},'spec':{'group':'example.com','version':'v1','groupPriorityMinimum':"
           "1,'versionPriority':1,'insecureSkipTLSVerify':true,'service':{'namespace':'default','name':'absent'}}}",
           201, "");
    direct_run_ms(&f->d, 3000);
    for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
        expect(f, "GET /metrics", "", 200, wanted[i]);
    client_release(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(patch_and_update_do_not_create, setup, teardown),
        cmocka_unit_test_setup_teardown(apply_refuses_unknown_fields_in_atomic_values, setup, teardown),
        cmocka_unit_test_setup_teardown(query_booleans, setup, teardown),
        cmocka_unit_test_setup_teardown(rules_select_fields_that_are_keywords, setup, teardown),
        cmocka_unit_test_setup_teardown(a_crd_with_a_list_and_a_map_in_protobuf, setup, teardown),
        cmocka_unit_test_setup_teardown(metrics_for_alerts, setup, teardown),
    };
    return RUN_TESTS(tests);
}
