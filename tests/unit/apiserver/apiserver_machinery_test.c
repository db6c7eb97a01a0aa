/* Rules that belong to no one kind: which writes webhooks see, unsafe deletions, storage migrations, what a CRD brings
 * with it, and compressed streaming lists. */
#include "tests/support/api/api_expect.h"

#include "common/encoding/gzip.h"

#define MAPS "/api/v1/namespaces/default/configmaps"
#define HOOKS "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
#define CRDS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define SERVICES "/apis/apiregistration.k8s.io/v1/apiservices"
#define MIGRATIONS "/apis/storagemigration.k8s.io/v1/storageversionmigrations"
#define EXPECT_ALL(...)                                                                                                \
    do {                                                                                                               \
        static const struct expectation rows[] = {__VA_ARGS__};                                                        \
        expect_all(*state, rows, ARRAY_LEN(rows));                                                                     \
    } while (0)

static void a_dead_webhook_does_not_stop_reviews(void **state)
{
    EXPECT_ALL({"POST " HOOKS,
                "{'metadata':{'name':'w'},'webhooks':[{'name':'w.example.com','sideEffects':'None',"
                "'admissionReviewVersions':['v1'],'clientConfig':{'service':{'namespace':'n','name':'absent'}},"
                "'rules':[{'operations':['*'],'apiGroups':['*'],'apiVersions':['*'],'resources':['*']},"
                "{'operations':['*'],'apiGroups':['authentication.k8s.io'],'apiVersions':['*'],"
                "'resources':['tokenreviews']}]}]}",
                201, "Warning: webhooks[0].rules[1]: tokenreviews.authentication.k8s.io is excluded from admission"},
               {"POST " MAPS, "{'metadata':{'name':'m'}}", 500, "failed calling webhook"},
               {"POST /apis/authentication.k8s.io/v1/tokenreviews", "{'spec':{'token':'t'}}", 201, ""},
               {"POST /apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", 201, "admin"},
               {"POST /apis/authorization.k8s.io/v1/subjectaccessreviews",
                "{'spec':{'user':'u','resourceAttributes':{'verb':'get','resource':'pods'}}}", 201, ""});
}

#define UNSAFE "'ignoreStoreReadErrorWithClusterBreakingPotential':true"

static void an_unsafe_deletion_leaves_a_readable_object(void **state)
{
    EXPECT_ALL({"POST " MAPS, "{'metadata':{'name':'m'}}", 201, ""},
               {"DELETE " MAPS "/m", "{" UNSAFE "}", 409, "the object is decodable from storage"},
               {"DELETE " MAPS "/m", "{" UNSAFE ",'gracePeriodSeconds':0}", 422, "together with .gracePeriodSeconds"},
               {"DELETE " MAPS, "{" UNSAFE "}", 422, "is not allowed with DELETECOLLECTION"},
               {"DELETE " MAPS "/absent", "{" UNSAFE "}", 404, ""}, {"GET " MAPS "/m", "", 200, ""});
}

#define CONDITION(type)                                                                                                \
    "{'type':'" type "','status':'True','reason':'R','message':'','lastTransitionTime':'2026-01-01T00:00:00Z'}"

static void the_rules_of_a_migration(void **state)
{
    EXPECT_ALL(
        {"POST " MIGRATIONS, "{'metadata':{'name':'m'}}", 422, "spec.resource.resource: Required value"},
        {"POST " MIGRATIONS, "{'metadata':{'name':'m'},'spec':{'resource':{'resource':'Pods'}}}", 422, "DNS-1035"},
        {"POST " MIGRATIONS, "{'metadata':{'name':'m'},'spec':{'resource':{'group':'_','resource':'a'}}}", 422,
         "spec.resource.group"},
        {"POST " MIGRATIONS, "{'metadata':{'name':'m'},'spec':{'resource':{'resource':'secrets'}}}", 201, ""},
        {"PATCH " MIGRATIONS "/m", "{'spec':{'resource':{'resource':'pods'}}}", 422, "field is immutable"},
        {"PATCH " MIGRATIONS "/m/status", "{'status':{'resourceVersion':'07'}}", 422, "not well formed"},
        {"PATCH " MIGRATIONS "/m/status", "{'status':{'resourceVersion':'7'}}", 200, ""},
        {"PATCH " MIGRATIONS "/m/status", "{'status':{'resourceVersion':'8'}}", 422, "field is immutable"},
        {"PATCH " MIGRATIONS "/m/status",
         "{'status':{'conditions':[" CONDITION("Failed") "," CONDITION("Succeeded") "]}}", 422,
         "Both success and failed"},
        {"PATCH " MIGRATIONS "/m/status", "{'status':{'conditions':[" CONDITION("Failed") "]}}", 200, ""},
        {"PATCH " MIGRATIONS "/m/status", "{'status':{'conditions':[]}}", 422, "Failed condition cannot be set"});
}

static void a_migration_waits_while_the_masters_keys_differ(void **state)
{
    static const char line[] = "PATCH " MAPS "/m?fieldManager=storage-version-migrator-controller";
    struct fixture *f = *state;
    expect(f, "POST " MAPS, "{'metadata':{'name':'m'}}", 201, "");
    expect(f, line, "{}", 200, "");
    expect(f, "GET " MAPS "?checkKeys=0", "", 200, "'name':'m'");
    direct_put(&f->d, SLICE("/registry/masterleases/10.0.0.2"),
               SLICE("{\"address\":\"10.0.0.2\",\"port\":6443,\"minor\":37,\"keys\":\"none\"}"));
    direct_run_ms(&f->d, 4000);
    expect(f, "GET " MAPS "?checkKeys=4000", "", 503, "may not have stated their newest keys");
    expect(f, "GET " MAPS "?checkKeys=10000", "", 200, "'name':'m'");

    direct_put(&f->d, SLICE("/registry/masterleases/10.0.0.2"),
               SLICE("{\"address\":\"10.0.0.2\",\"port\":6443,\"minor\":37,\"keys\":\"other\"}"));
    direct_run_ms(&f->d, 4000);
    expect(f, line, "{}", 503, "encryption configurations differ");
    expect(f, "GET " MAPS "?checkKeys=10000", "", 503, "encryption configurations differ");
    expect(f, "PATCH " MAPS "/m", "{}", 200, "");
}

#define CRD(plural, kind, schema)                                                                                      \
    "{'metadata':{'name':'" plural ".example.com'},'spec':{'group':'example.com','scope':'Cluster','names':{'plural':" \
    "'" plural "','kind':'" kind "'},'versions':[{'name':'v2','served':false,'storage':false,'schema':{"               \
    "'openAPIV3Schema':{'type':'object'}}},{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{"    \
    "'type':'object'" schema "}}}]}}"

static void crds_have_api_services(void **state)
{
    struct fixture *f = *state;
    expect(f, "POST " CRDS, CRD("notes", "Note", ""), 201, "");
    expect(f, "POST " CRDS, CRD("memos", "Memo", ""), 201, "");
    expect(f, "POST " SERVICES,
           "{'metadata':{'name':'v9.example.com'},'spec':{'group':'example.com','version':'v9',"
           "'groupPriorityMinimum':1,'versionPriority':1}}",
           201, "");
    direct_run_ms(&f->d, 2000);
    expect(f, "GET " SERVICES "/v1.example.com", "", 200, "automanaged':'true'");
    expect(f, "GET " SERVICES "/v1.example.com", "", 200, "'reason':'Local'");
    expect(f, "GET " SERVICES "/v2.example.com", "", 404, "");

    expect(f, "PATCH " SERVICES "/v1.example.com", "{'spec':{'groupPriorityMinimum':5}}", 200, "");
    direct_run_ms(&f->d, 2000);
    expect(f, "GET " SERVICES "/v1.example.com", "", 200, "'groupPriorityMinimum':1000,'versionPriority':100");
    expect(f, "DELETE " SERVICES "/v1.example.com", "", 200, "");
    expect(f, "DELETE " CRDS "/notes.example.com", "", 200, "");
    direct_run_ms(&f->d, 10000);
    expect(f, "GET " SERVICES "/v1.example.com", "", 200, "");

    expect(f, "DELETE " CRDS "/memos.example.com", "", 200, "");
    direct_run_ms(&f->d, 10000);
    expect(f, "GET " SERVICES "/v1.example.com", "", 404, "");
    expect(f, "GET " SERVICES "/v9.example.com", "", 200, "");
    expect(f, "GET " SERVICES "/v1.apps", "", 200, "");
}

static void the_costs_warnings_and_columns_of_crds(void **state)
{
    EXPECT_ALL(
        {"POST " CRDS,
         CRD("notes", "Note",
             ",'properties':{'p':{'type':'string','maxLength':253}},'x-kubernetes-validations':["
             "{'rule':'self.metadata.name.contains(self.p)'},{'rule':'url(self.p).getHost().contains(self.p)'}]"),
         201, ""},
        {"POST " CRDS,
         CRD("memos", "Memo",
             ",'properties':{'s':{'type':'array','x-kubernetes-list-type':'set','items':{'type':'object',"
             "'x-kubernetes-map-type':'atomic'}}}"),
         201, "Warning: x-kubernetes-list-type: set for items of type"});

    struct fixture *f = *state;
    struct client c = {.status = 0};
    direct_run_ms(&f->d, 2000);
    client_send(f, &c, "GET " CRDS "/notes.example.com", "application/json;as=Table;v=v1;g=meta.k8s.io", NULL,
                SLICE(""));
    assert_non_null(strstr(c.answer.data, "[\"notes.example.com\",\"Cluster\",\"v1(storage)\","));
    assert_non_null(strstr(c.answer.data, "\"example.com\",\"Note\",\"\",true]"));
    client_release(&c);
}

static void a_metrics_server_takes_the_whole_group(void **state)
{
    struct fixture *f = *state;
    expect(f, "GET /apis/metrics.k8s.io/v1/nodes", "", 200, "'apiVersion':'metrics.k8s.io/v1'");
    expect(f, "GET /apis/metrics.k8s.io", "", 200, "'preferredVersion':{'groupVersion':'metrics.k8s.io/v1'");
    expect(f, "POST " SERVICES,
           "{'metadata':{'name':'v1beta1.metrics.k8s.io'},'spec':{'group':'metrics.k8s.io','version':'v1beta1',"
           "'groupPriorityMinimum':100,'versionPriority':100,'service':{'namespace':'n','name':'s'}}}",
           201, "");
    expect(f, "GET /apis", "", 200, "'versions':[{'groupVersion':'metrics.k8s.io/v1beta1','version':'v1beta1'}]");
    expect(f, "GET /apis/metrics.k8s.io", "", 200, "'preferredVersion':{'groupVersion':'metrics.k8s.io/v1beta1'");
}

static void a_streaming_list_is_compressed(void **state)
{
    static const char line[] = "GET " MAPS "?watch=1&timeoutSeconds=5&sendInitialEvents=true&allowWatchBookmarks=true"
                               "&resourceVersionMatch=NotOlderThan";
    struct fixture *f = *state;
    struct client plain = {.status = 0};
    struct client small = {.headers = {{SLICE("Accept-Encoding"), SLICE("gzip")}}, .header_count = 1}, watch = small;
    SCOPED(buf_release) struct buf text = {0};
    for (int i = 0; i < 200; i++) {
        SCOPED_TEXT char *map = mem_printf("{'metadata':{'name':'m%d'},'data':{'a':'%01000d'}}", i, i);
        expect(f, "POST " MAPS, map, 201, "");
    }
    client_send(f, &plain, line, NULL, NULL, SLICE(""));
    client_send(f, &small, line, NULL, NULL, SLICE(""));
    client_send(f, &watch, "GET " MAPS "?watch=1&timeoutSeconds=5", NULL, NULL, SLICE(""));
    expect(f, "POST " MAPS, "{'metadata':{'name':'late'}}", 201, "");
    (void)gzip_read(buf_slice(&small.answer), SIZE_MAX, &text); /* it has no end yet */
    assert_non_null(strstr(text.data, "\"name\":\"late\""));

    direct_run_ms(&f->d, 6000);
    buf_reset(&text);
    assert_ok(gzip_read(buf_slice(&small.answer), SIZE_MAX, &text));
    assert_string_equal(text.data, plain.answer.data);
    assert_true(small.answer.size < plain.answer.size / 10);
    assert_string_equal(small.encoding.data, "gzip");
    assert_int_equal(watch.encoding.size, 0);
    client_release(&plain);
    client_release(&small);
    client_release(&watch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_dead_webhook_does_not_stop_reviews, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unsafe_deletion_leaves_a_readable_object, setup, teardown),
        cmocka_unit_test_setup_teardown(the_rules_of_a_migration, setup, teardown),
        cmocka_unit_test_setup_teardown(a_migration_waits_while_the_masters_keys_differ, setup_master, teardown),
        cmocka_unit_test_setup_teardown(crds_have_api_services, setup, teardown),
        cmocka_unit_test_setup_teardown(the_costs_warnings_and_columns_of_crds, setup, teardown),
        cmocka_unit_test_setup_teardown(a_metrics_server_takes_the_whole_group, setup, teardown),
        cmocka_unit_test_setup_teardown(a_streaming_list_is_compressed, setup, teardown),
    };
    return RUN_TESTS(tests);
}
