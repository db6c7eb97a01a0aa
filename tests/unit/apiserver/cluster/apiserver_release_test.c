/* An upgraded cluster, with mixed masters and the data of older releases; ServiceCIDRs and IPAddresses; the API server's Lease. */
#include "tests/support/api/api_expect.h"

#define SERVICES "/api/v1/namespaces/default/services"
#define PODS "/api/v1/namespaces/default/pods"
#define DEPLOYMENTS "/apis/apps/v1/namespaces/default/deployments"
#define POLICIES "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies"
#define RANGES "/apis/networking.k8s.io/v1/servicecidrs"
#define ADDRESSES "/apis/networking.k8s.io/v1/ipaddresses"
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"

#define SERVICE(name, address)                                                                                         \
    "{'metadata':{'name':'" name "'},'spec':{'clusterIP':'" address "','ports':[{'port':80}]}}"
#define RANGE(name, cidrs) "{'metadata':{'name':'" name "'},'spec':{'cidrs':[" cidrs "]}}"
#define ADDRESS(name) "{'metadata':{'name':'" name "'},'spec':{'parentRef':{'resource':'gateways','name':'g'}}}"
#define CONTAINERS "'containers':[{'name':'c','image':'i:1'}]"
#define NEW_POD "{'metadata':{'name':'p'},'spec':{'hostnameOverride':'h'," CONTAINERS "}}"
#define DEPLOYMENT(name)                                                                                               \
    "{'metadata':{'name':'" name "'},'spec':{'selector':{'matchLabels':{'a':'b'}},"                                    \
    "'template':{'metadata':{'labels':{'a':'b'}},'spec':{" CONTAINERS "}}}}"
#define AMBIGUOUS(name)                                                                                                \
    "{'metadata':{'name':'" name "'},'spec':{'ingress':[{'from':[{'ipBlock':{'cidr':'10.0.0.1/8'}}]}]}}"
#define EXPECT(f, ...)                                                                                                 \
    do {                                                                                                               \
        static const struct expectation rows[] = {__VA_ARGS__};                                                        \
        expect_all(f, rows, ARRAY_LEN(rows));                                                                          \
    } while (0)

static void put(struct fixture *f, const char *key, const char *value)
{
    char *json = quoted(value);
    direct_put(&f->d, slice_str(key), slice_str(json));
    mem_free(json);
}

static void start(struct fixture *f)
{
    const struct apiserver_options o = {.store = (struct store_client *)&f->d, .advertise = "10.0.0.1:6443"};
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    direct_run_ms(&f->d, 1000);
    assert_true(apiserver_ready(f->api));
}

static int setup_store(void **state)
{
    struct fixture *f = *state = NEW(struct fixture);
    direct_init(&f->d);
    f->d.member_count = 2;
    return 0;
}

/* The second master renews its lease for a while. The first releases state no version there. */
static void other_master_runs(struct fixture *f, const char *lease)
{
    for (int i = 0; i < 4; i++) {
        put(f, "/registry/masterleases/10.0.0.2", lease);
        direct_run_ms(&f->d, 3000);
    }
}

static void test_upgrade(void **state)
{
    struct fixture *f = *state;
    put(f, "/registry/namespaces/default",
        "{'kind':'Namespace','apiVersion':'v1','metadata':{'name':'default','uid':'u'},'status':{'phase':'Active'}}");
    put(f, "/registry/clusterroles/system:aggregate-to-view",
        "{'kind':'ClusterRole','apiVersion':'rbac.authorization.k8s.io/"
        "v1','metadata':{'name':'system:aggregate-to-view',"
        "'uid':'v'},'rules':[{'verbs':['get'],'apiGroups':['mine'],'resources':['things']}]}");
    start(f);
    other_master_runs(f, "{}");
    EXPECT(f, {"GET " RANGES, "", 404, ""},
           {"POST " PODS, NEW_POD, 422, "needs Kubernetes 1.35, but the cluster serves 1.32"},
           {"POST " DEPLOYMENTS, DEPLOYMENT("old"), 201, "'creationTimestamp':null"},
           {"POST " SERVICES, SERVICE("old", "10.96.0.7"), 201, ""},
           {"GET /apis/rbac.authorization.k8s.io/v1/clusterroles/system:aggregate-to-view", "", 200, "'things'"},
           {"GET /apis/rbac.authorization.k8s.io/v1/clusterroles/system:aggregate-to-view", "", 200, "'configmaps'"});

    direct_run_ms(&f->d, 60000); /* the old master is down, but still a member of the store */
    EXPECT(f, {"GET " RANGES, "", 404, ""}, {"GET /metrics", "", 200, "apiserver_served_minor_version 32"});

    other_master_runs(f, "{'minor':36}");
    EXPECT(f, {"GET " RANGES "/kubernetes", "", 200, "'cidrs':['10.96.0.0/16']"},
           {"GET " ADDRESSES "/10.96.0.7", "", 200, "'resource':'services','namespace':'default','name':'old'"},
           {"POST " PODS, NEW_POD, 201, "'hostnameOverride':'h'"},
           {"POST " DEPLOYMENTS, DEPLOYMENT("new"), 201, "'template':{'metadata':{'labels'"},
           {"PUT " DEPLOYMENTS "/old", DEPLOYMENT("old"), 200, "'creationTimestamp':null"},
           {"GET " DEPLOYMENTS "/old", "", 200, "'generation':1,"},
           {"POST " POLICIES, AMBIGUOUS("b"), 422, "must not have bits set"});

    direct_run_ms(&f->d, 60000); /* an upgraded master that is down holds nothing back */
    EXPECT(f, {"GET " RANGES, "", 200, ""});
    other_master_runs(f, "{}"); /* it was rolled back */
    EXPECT(f, {"GET " RANGES, "", 404, ""}, {"DELETE " SERVICES "/old", "", 200, ""});
    other_master_runs(f, "{'minor':36}");
    EXPECT(f, {"GET " ADDRESSES "/10.96.0.7", "", 404, "NotFound"});
}

#define SETS "/apis/apps/v1/namespaces/default/statefulsets"
#define SET(name, policy)                                                                                              \
    "{'metadata':{'name':'" name "'},'spec':{'podManagementPolicy':'" policy "','selector':{'matchLabels':{'a':'b'}}," \
    "'template':{'metadata':{'labels':{'a':'b'}},'spec':{" CONTAINERS "}}}}"
#define AUTOSCALERS "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
#define TO_ZERO                                                                                                        \
    "{'metadata':{'name':'a'},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1','kind':'Deployment','name':'d'},"       \
    "'minReplicas':0,'maxReplicas':1,'metrics':[{'type':'External','external':{'metric':{'name':'m'},"                 \
    "'target':{'type':'Value','value':'1'}}}]}}"
#define DRIVERS "/apis/storage.k8s.io/v1/csidrivers"

static void test_values_of_1_37_wait_for_all_masters(void **state)
{
    struct fixture *f = *state;
    start(f);
    other_master_runs(f, "{'minor':36}");
    EXPECT(f, {"POST " SETS, SET("old", "OrderedReady"), 201, "'rollingUpdate':{'partition':0}"},
           {"POST " AUTOSCALERS, TO_ZERO, 422, "spec.minReplicas: Forbidden: needs Kubernetes 1.37"},
           {"POST " DRIVERS, "{'metadata':{'name':'a'}}", 201, "'seLinuxMount':false}"},
           {"POST " DRIVERS, "{'metadata':{'name':'b'},'spec':{'preventPodSchedulingIfMissing':true}}", 422,
            "needs Kubernetes 1.37"});

    other_master_runs(f, "{'minor':37}");
    EXPECT(f, {"POST " SETS, SET("new", "OrderedReady"), 201, "'rollingUpdate':{'partition':0,'maxUnavailable':1}"},
           {"PUT " SETS "/new", SET("new", "OrderedReady"), 200, "'generation':1,"},
           {"PUT " SETS "/old", SET("old", "OrderedReady"), 200, "'generation':1,"},
           {"POST " SETS, SET("parallel", "Parallel"), 201, "'rollingUpdate':{'partition':0}"},
           {"POST " AUTOSCALERS, TO_ZERO, 201, "'minReplicas':0"},
           {"POST " DRIVERS, "{'metadata':{'name':'b'}}", 201, "'preventPodSchedulingIfMissing':false"});
}

static void test_new_cluster(void **state)
{
    struct fixture *f = *state;
    put(f, "/registry/leases/kube-system/apiserver-gone",
        "{'kind':'Lease','apiVersion':'coordination.k8s.io/"
        "v1','metadata':{'name':'apiserver-gone','namespace':'kube-system',"
        "'uid':'u','labels':{'apiserver.kubernetes.io/identity':'kube-apiserver'}},"
        "'spec':{'leaseDurationSeconds':3600,'renewTime':'2025-01-01T00:00:00.000000Z'}}");
    start(f);
    EXPECT(f, {"POST " POLICIES, AMBIGUOUS("a"), 422, "must not have bits set beyond the prefix length"},
           {"POST " PODS, NEW_POD, 201, ""}, {"POST " SERVICES, SERVICE("1st", ""), 201, ""},
           {"GET /api/v1/endpoints", "", 200, ""},
           {"GET " LEASES "?labelSelector=apiserver.kubernetes.io/identity", "", 200, "'leaseDurationSeconds':3600"},
           {"GET " LEASES "/apiserver-gone", "", 404, "NotFound"},
           {"GET /metrics/slis", "", 200, "kubernetes_healthcheck{name='etcd',type='readyz'} 1"});
}

static void restart(struct fixture *f)
{
    apiserver_close(f->api, on_closed, &f->closed);
    direct_run_ms(&f->d, 100);
    f->closed = false;
    start(f);
}

#define BINDINGS "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
#define DEFAULT_NAMESPACE                                                                                              \
    "{'kind':'Namespace','apiVersion':'v1','metadata':{'name':'default','uid':'u'},'status':{'phase':'Active'}}"
#define MARKED ",'annotations':{'keelson.io/only-for-older-releases':'true'}"
#define SUBJECT(kind, name) "{'kind':'" kind "','apiGroup':'rbac.authorization.k8s.io','name':'" name "'}"
#define BINDING(name, metadata, role, subjects)                                                                        \
    "{'kind':'ClusterRoleBinding','apiVersion':'rbac.authorization.k8s.io/v1','metadata':{'name':'" name               \
    "','uid':'u'" metadata "},'subjects':[" subjects "],'roleRef':{'apiGroup':'rbac.authorization.k8s.io',"            \
    "'kind':'ClusterRole','name':'" role "'}}"
#define PUT_BINDING(f, name, ...) put(f, "/registry/clusterrolebindings/" name, BINDING(name, __VA_ARGS__))

static void on_record(struct store_call *call, int status, const struct err *why UNUSED)
{
    assert_ok(status);
    assert_int_equal(call->range.kv_count, 1);
    buf_append_slice(call->data, call->range.kvs[0].value);
}

static void assert_stored(struct fixture *f, const char *key, const char *wanted)
{
    SCOPED(buf_release) struct buf value = {0};
    SCOPED_TEXT char *json = quoted(wanted);
    struct store_call call = {.done = on_record, .data = &value};
    store_range((struct store_client *)&f->d, &call, &(struct kv_range){.span.key = slice_str(key)}, 0);
    direct_run_ms(&f->d, 10);
    assert_string_equal(value.data, json);
}

static void assert_record(struct fixture *f, const char *wanted) { assert_stored(f, "/registry/release", wanted); }

/* 1.2.0 enforces the rules if "created" is set, and refuses plaintext if "strictData" is. */
static void test_older_records_are_strict(void **state)
{
    static const char *const records[][2] = {
        {"{'minor':36,'created':0}", "{'minor':36,'created':37,'strictData':true}"},
        {"{'minor':36,'created':36}", "{'minor':36,'created':37,'strictData':true}"},
        {"{'minor':36,'created':0,'imported':32,'strictData':true}",
         "{'minor':36,'created':37,'imported':32,'strictData':true}"},
    };
    struct fixture *f = *state;
    put(f, "/registry/namespaces/default", DEFAULT_NAMESPACE);
    put(f, "/registry/networkpolicies/default/a",
        "{'kind':'NetworkPolicy','apiVersion':'networking.k8s.io/v1','metadata':{'name':'a','namespace':'default',"
        "'uid':'a'},'spec':{'podSelector':{},'ingress':[{'from':[{'ipBlock':{'cidr':'10.0.0.1/8'}}]}]}}");
    start(f);
    for (size_t i = 0; i < ARRAY_LEN(records); i++) {
        put(f, "/registry/release", records[i][0]);
        restart(f);
        EXPECT(f, {"POST " POLICIES, AMBIGUOUS("b"), 422, "must not have bits set beyond the prefix length"},
               {"PATCH " POLICIES "/a", "{'metadata':{'labels':{'a':'b'}}}", 200, "10.0.0.1/8"});
        assert_record(f, records[i][1]);
    }
}

#define MAY_LIST(user, group, resource, result)                                                                        \
    {"POST /apis/authorization.k8s.io/v1/subjectaccessreviews",                                                        \
     "{'spec':{'user':'" user "','groups':['" group "'],'resourceAttributes':{'verb':'list','resource':'" resource     \
     "'}}}",                                                                                                           \
     201, "'allowed':" result}

static void put_older_bindings(struct fixture *f)
{
    PUT_BINDING(f, "keelson:nodes-forward", "", "system:node-proxier", SUBJECT("Group", "system:nodes"));
    PUT_BINDING(f, "keelson:older-nodes", "", "keelson:netproxy", SUBJECT("User", "system:node:n"));
    PUT_BINDING(f, "n:older-releases", MARKED, "keelson:ingress", SUBJECT("User", "system:node:n"));
}

static void assert_older_bindings_are_gone(struct fixture *f)
{
    EXPECT(f, {"GET " BINDINGS "/keelson:nodes-forward", "", 404, ""},
           {"GET " BINDINGS "/keelson:older-nodes", "", 404, ""}, {"GET " BINDINGS "/n:older-releases", "", 404, ""});
}

static void test_older_bindings(void **state)
{
    struct fixture *f = *state;
    put(f, "/registry/namespaces/default", DEFAULT_NAMESPACE);
    put_older_bindings(f);
    PUT_BINDING(f, "n", "", "keelson:ingress",
                SUBJECT("User", "system:node:n") "," SUBJECT("User", "keelson:ingress:n") "," SUBJECT(
                    "User", "system:node:m") "," SUBJECT("Group", "system:node:g"));
    PUT_BINDING(f, "keelson:mine", "", "system:node-proxier", SUBJECT("User", "system:node:trusted"));
    start(f);
    assert_older_bindings_are_gone(f);
    EXPECT(f,
           {"GET " BINDINGS "/n", "", 200,
            "'subjects':[" SUBJECT("User", "keelson:ingress:n") "," SUBJECT("User", "keelson:ingress:m") "," SUBJECT(
                "Group", "system:node:g") "]"},
           MAY_LIST("keelson:ingress:m", "g", "secrets", "true"),
           MAY_LIST("system:node:trusted", "g", "nodes", "true"));

    put_older_bindings(f); /* as a supervisor of 1.2.0 does */
    direct_run_ms(&f->d, 20);
    EXPECT(f, {"GET " BINDINGS "/keelson:nodes-forward", "", 200, ""},
           MAY_LIST("system:node:n", "system:nodes", "pods", "false"),
           MAY_LIST("system:node:n", "system:nodes", "nodes", "false"),
           MAY_LIST("system:node:n", "system:nodes", "secrets", "false"));
    direct_run_ms(&f->d, 61000);
    assert_older_bindings_are_gone(f);
}

#define REVISION(name, text)                                                                                           \
    "{'kind':'ControllerRevision','apiVersion':'apps/v1','metadata':{'name':'" name "','namespace':'default',"         \
    "'uid':'u'},'data':{'a':'" text "'},'revision':1}"
#define REVISIONS "/apis/apps/v1/namespaces/default/controllerrevisions"

static void test_older_revisions_get_escapes(void **state)
{
    struct fixture *f = *state;
    put(f, "/registry/namespaces/default", DEFAULT_NAMESPACE);
    put(f, "/registry/controllerrevisions/default/new", REVISION("new", "\\u0026"));
    put(f, "/registry/controllerrevisions/default/old", REVISION("old", "&<>"));
    start(f);
    EXPECT(f, {"GET " REVISIONS "/old", "", 200, "'a':'\\u0026\\u003c\\u003e'"});

    direct_run_ms(&f->d, 61000);
    assert_stored(f, "/registry/controllerrevisions/default/old", REVISION("old", "\\u0026\\u003c\\u003e"));
    EXPECT(f, {"GET " REVISIONS "/new", "", 200, "'resourceVersion':'3'"});
}

#define ROLES "/apis/rbac.authorization.k8s.io/v1/clusterroles"
#define HOOKS "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"

static void test_start_without_default_objects(void **state)
{
    struct fixture *f = *state;
    start(f);
    EXPECT(f, {"DELETE " ROLES "/view", "", 200, ""},
           {"DELETE /apis/storage.k8s.io/v1/storageclasses/local-path", "", 200, ""},
           {"POST " HOOKS,
            "{'metadata':{'name':'w'},'webhooks':[{'name':'gone.example.com','admissionReviewVersions':['v1'],"
            "'sideEffects':'None','clientConfig':{'service':{'namespace':'default','name':'gone'}},'rules':[{"
            "'apiGroups':['*'],'apiVersions':['*'],'operations':['CREATE'],'resources':['clusterroles']}]}]}",
            201, ""});

    restart(f);
    EXPECT(f, {"GET " ROLES "/view", "", 404, ""},
           {"GET /apis/storage.k8s.io/v1/storageclasses/local-path", "", 200, ""}, {"DELETE " HOOKS "/w", "", 200, ""});
    direct_run_ms(&f->d, 6000);
    EXPECT(f, {"GET " ROLES "/view", "", 200, ""}, {"DELETE " ROLES "/view", "", 200, ""});

    direct_run_ms(&f->d, 120000); /* the repetitions have ended */
    EXPECT(f, {"GET " ROLES "/view", "", 404, ""});
}

static void test_unknown_release_is_not_reported(void **state)
{
    struct fixture *f = *state;
    struct client c = {.status = 0};
    const struct apiserver_options o = {.store = (struct store_client *)&f->d, .advertise = "10.0.0.1:6443"};
    f->d.leaderless = true;
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    direct_run_ms(&f->d, 1000);
    client_send(f, &c, "GET /metrics", NULL, NULL, SLICE(""));
    assert_int_equal(c.status, 200);
    assert_null(strstr(c.answer.data, "apiserver_served_minor_version"));
    client_release(&c);

    f->d.leaderless = false;
    direct_run_ms(&f->d, 2000);
    EXPECT(f, {"GET /readyz", "", 200, "ok"}, {"GET /metrics", "", 200, "apiserver_served_minor_version 37"});
}

static void test_addresses(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, {"GET " ADDRESSES "/10.96.0.1", "", 200, "'name':'kubernetes'"},
           {"POST " SERVICES, SERVICE("a", "10.96.0.7"), 201, ""},
           {"GET " ADDRESSES "/10.96.0.7", "", 200,
            "'labels':{'ipaddress.kubernetes.io/ip-family':'IPv4','ipaddress.kubernetes.io/"
            "managed-by':'ipallocator.k8s.io'}"},
           {"PATCH " ADDRESSES "/10.96.0.7", "{'spec':{'parentRef':{'name':'b'}}}", 422, "field is immutable"},
           {"DELETE " SERVICES "/a", "", 200, ""}, {"GET " ADDRESSES "/10.96.0.7", "", 404, ""},
           {"POST " ADDRESSES, ADDRESS("10.96.0.7"), 201, ""},
           {"POST " SERVICES, SERVICE("a", "10.96.0.7"), 422, "provided IP is already allocated"},
           {"POST " ADDRESSES, ADDRESS("FE80::1"), 422, "must be in canonical form"},
           {"DELETE " ADDRESSES "/10.96.0.1", "", 200, ""},
           {"POST " ADDRESSES,
            "{'metadata':{'name':'10.96.0.9','labels':{'ipaddress.kubernetes.io/managed-by':'ipallocator.k8s.io'}},"
            "'spec':{'parentRef':{'resource':'services','namespace':'default','name':'gone'}}}",
            201, ""},
           {"POST " SERVICES, SERVICE("b", ""), 201, ""});
    direct_run_ms(&f->d, 200000);
    EXPECT(f, {"GET " ADDRESSES "/10.96.0.1", "", 200, ""}, {"GET " ADDRESSES "/10.96.0.7", "", 200, "gateways"},
           {"GET " ADDRESSES "/10.96.0.9", "", 404, ""});
}

static void test_ranges(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, {"POST " RANGES, RANGE("x", ""), 422, "at least one CIDR required"},
           {"POST " RANGES, RANGE("x", "'192.0.2.1/30'"), 422, "must not have bits set beyond the prefix length"},
           {"POST " RANGES, RANGE("x", "'192.0.2.0/30','192.0.2.8/30'"), 422, "no more than one IP for each IP family"},
           {"POST " SERVICES, SERVICE("a", "192.0.2.1"), 422, "the provided network does not match the current range"},
           {"POST " RANGES, RANGE("x", "'192.0.2.0/30'"), 201, ""},
           {"GET " RANGES "/x", "", 200, "'type':'Ready','status':'True'"},
           {"PATCH " RANGES "/x", "{'spec':{'cidrs':['192.0.2.0/29']}}", 422, "spec.cidrs[0]"},
           {"POST " SERVICES, SERVICE("a", "192.0.2.3"), 422, "does not match"},
           {"POST " SERVICES, SERVICE("a", "192.0.2.1"), 201, ""}, {"DELETE " RANGES "/kubernetes", "", 200, ""},
           {"POST " SERVICES, SERVICE("b", ""), 201, "'clusterIP':'192.0.2.2'"}, {"DELETE " SERVICES "/a", "", 200, ""},
           {"POST " SERVICES, SERVICE("a", ""), 201, "'clusterIP':'192.0.2.1'"}, {"DELETE " RANGES "/x", "", 200, ""},
           {"DELETE " SERVICES "/b", "", 200, ""}, {"POST " SERVICES, SERVICE("b", ""), 500, "range is full"});
    direct_run_ms(&f->d, 30000);
    EXPECT(f, {"GET " RANGES "/x", "", 200, "'reason':'Terminating'"}, {"DELETE " SERVICES "/a", "", 200, ""},
           {"POST " RANGES, RANGE("wide", "'10.96.0.0/12'"), 201, ""});
    direct_run_ms(&f->d, 30000);
    EXPECT(f, {"GET " RANGES "/x", "", 404, ""},
           {"GET " RANGES "/kubernetes", "", 200, "'type':'Ready','status':'True'"});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_upgrade, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_values_of_1_37_wait_for_all_masters, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_older_records_are_strict, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_older_bindings, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_older_revisions_get_escapes, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_new_cluster, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_start_without_default_objects, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_unknown_release_is_not_reported, setup_store, teardown),
        cmocka_unit_test_setup_teardown(test_addresses, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ranges, setup, teardown),
    };
    return RUN_TESTS(tests);
}
