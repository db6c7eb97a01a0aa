/* CRDs and their objects through the API. The expected responses are those of kube-apiserver. */
#include "tests/support/api/api_expect.h"

#define CRDS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define TABS "/apis/example.com/v1/namespaces/default/tabs"
#define TAB(name, rest) "{'apiVersion':'example.com/v1','kind':'Tab','metadata':{'name':'" name "'}" rest "}"
#define SPEC(members) "{'type':'object','properties':{'spec':{'type':'object','properties':{" members "}}}}"
#define OPEN "{'type':'object','x-kubernetes-preserve-unknown-fields':true}"

/* Creates or replaces the CRD. `more`: further members of its only version. */
static void define(struct fixture *f, int status, const char *schema, const char *more)
{
    char *text = mem_printf("{'apiVersion':'apiextensions.k8s.io/v1','kind':'CustomResourceDefinition','metadata':{"
                            "'name':'tabs.example.com'},'spec':{'group':'example.com','scope':'Namespaced','names':{"
                            "'plural':'tabs','kind':'Tab'},'versions':[{'name':'v1','served':true,'storage':true,"
                            "'schema':{'openAPIV3Schema':%s}%s}]}}",
                            schema, more);
    expect(f, "APPLY " CRDS "/tabs.example.com?fieldManager=test", text, status, "");
    direct_run_ms(&f->d, 1000);
    mem_free(text);
}

static void what_is_published(void **state)
{
    static const struct expectation open[] = {
        {"GET /openapi/v2", "", 200, "'com.example.v1.Tab':{'type':'object','x-kubernetes-group-version-kind'"},
        {"GET /openapi/v3/apis/example.com/v1", "", 200, "'description':'APIVersion defines"},
        {"GET /openapi/v3/apis/example.com/v1", "", 200, "'operationId':'readExampleComV1NamespacedTab','responses'"},
        {"GET /openapi/v3/api/v1", "", 200, "'items':{'type':'string'}"},
        {"GET /apis/example.com/v1", "", 200, "'storageVersionHash':'L1pB1A7Dkds='"},
    };
    static const struct expectation named[] = {
        {"GET /openapi/v2", "", 200, "'spec':{'type':'object','properties':{'a':{},'b':{'x-kubernetes-int-or"},
        {"GET /openapi/v3/apis/example.com/v1", "", 200, "'anyOf':[{'type':'integer'},{'type':'string'}]"},
    };
    define(*state, 201, OPEN, "");
    expect_all(*state, open, ARRAY_LEN(open));
    define(*state, 200, SPEC("'a':{'type':'string','nullable':true},'b':{'x-kubernetes-int-or-string':true}"), "");
    expect_all(*state, named, ARRAY_LEN(named));
}

static void other_media_types(void **state)
{
    struct client yaml = {.status = 0}, protobuf = {.status = 0};
    client_send(*state, &yaml, "GET /apis/apps", "application/yaml", NULL, SLICE(""));
    assert_string_equal(yaml.content_type.data, "application/yaml");
    client_send(*state, &protobuf, "GET /openapi/v3/apis/apps/v1",
                "application/com.github.proto-openapi.spec.v3@v1.0+protobuf", NULL, SLICE(""));
    assert_string_equal(protobuf.content_type.data, "application/com.github.proto-openapi.spec.v3.v1.0+protobuf");
    assert_true(slice_has_prefix(buf_slice(&protobuf.answer), SLICE("\n\0053.0.0")));
    client_release(&yaml);
    client_release(&protobuf);
}

static void a_condition_needs_no_type(void **state)
{
    define(*state, 201, OPEN, "");
    expect(*state, "PATCH " CRDS "/tabs.example.com/status", "{'status':{'conditions':[{'message':'m'}]}}", 200,
           "'message':'m'");
}

static void a_repeated_key_is_reported_with_its_line(void **state)
{
    define(*state, 201, OPEN, "");
    expect(*state, "APPLY " TABS "/a?fieldManager=m&fieldValidation=Strict",
           "apiVersion: example.com/v1\nkind: Tab\nmetadata: {name: a}\nspec:\n  foo: 1\n  foo: 2\n", 400,
           "unmarshal errors:\\n  line 6: key \\'foo\\' already set in map");
}

static void unknown_metadata_of_an_embedded_object(void **state)
{
    define(
        *state, 201,
        SPEC("'t':{'type':'object','x-kubernetes-embedded-resource':true,'x-kubernetes-preserve-unknown-fields':true}"),
        "");
    expect(*state, "POST " TABS "?fieldValidation=Strict",
           TAB("a", ",'spec':{'t':{'apiVersion':'v1','kind':'A','metadata':{'zork':1}}}"), 400,
           "unknown field \\'spec.t.metadata.zork\\'");
}

static void rules_that_are_newer_than_the_object(void **state)
{
#define SMALL "{'type':'integer','x-kubernetes-validations':[{'rule':'self < 5'}]}"
    static const struct expectation rows[] = {
        {"PATCH " TABS "/a", "{'spec':{'up':9}}", 422, "failed rule: self > oldSelf"},
        {"PATCH " TABS "/a", "{'spec':{'up':10,'map':{'y':1}}}", 422, "failed rule: self > oldSelf"},
        {"PATCH " TABS "/a", "{'spec':{'up':11}}", 200, "Warning: spec.list[0]: Invalid value"},
        {"PATCH " TABS "/a", "{'spec':{'up':12,'list':[7,1]}}", 422, "spec.list[0]: Invalid value"},
        {"PATCH " TABS "/a", "{'spec':{'up':12,'map':{'x':8}}}", 422, "spec.map[x]: Invalid value"},
    };
    define(*state, 201, OPEN, "");
    expect(*state, "POST " TABS, TAB("a", ",'spec':{'up':10,'list':[7],'map':{'x':7}}"), 201, "");
    define(*state, 200,
           SPEC("'up':{'type':'integer','x-kubernetes-validations':[{'rule':'self > oldSelf'}]},"
                "'list':{'type':'array','maxItems':9,'items':" SMALL "},"
                "'map':{'type':'object','maxProperties':9,'additionalProperties':" SMALL "}"),
           "");
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void owners_follow_the_schema(void **state)
{
#define OWNED(map_type)                                                                                                \
    SPEC("'m':{'type':'object','additionalProperties':{'type':'string'},'x-kubernetes-map-type':'" map_type "'},"      \
         "'f':" OPEN ",'l':{'type':'array','x-kubernetes-list-type':'set','items':{'type':'string'}}")
    static const struct expectation rows[] = {
        {"APPLY " TABS "/a?fieldManager=a", TAB("a", ",'spec':{'m':{'a':'1'}}"), 201, ""},
        {"APPLY " TABS "/b?fieldManager=a", TAB("b", ",'spec':{'f':{'a':{'b':'1'}}}"), 201, "'f:a':{'.':{},'f:b':{}}"},
        {"PATCH " TABS "/b?fieldManager=p", "{'spec':{'f':{'a':{'c':'1'}}}}", 200, ""},
        {"APPLY " TABS "/b?fieldManager=a", TAB("b", ",'spec':{'f':{'z':1}}"), 200, "'spec':{'f':{'z':1}}"},
        {"APPLY " TABS "/c?fieldManager=a", TAB("c", ",'spec':{'l':['x<1']}"), 201, "x\\\\u003c1"},
    };
    define(*state, 201, OWNED("granular"), "");
    expect_all(*state, rows, ARRAY_LEN(rows));
    define(*state, 200, OWNED("atomic"), "");
    expect(*state, "APPLY " TABS "/a?fieldManager=b", TAB("a", ",'spec':{'m':{'z':'1'}}"), 409, "\\'a\\': .spec.m");
}

static void owners_of_built_in_kinds(void **state)
{
#define APPS "/apis/apps/v1/namespaces/default/"
#define WORKLOAD                                                                                                       \
    "{'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'b'}" \
    "},'spec':{'containers':[{'name':'c','image':'i'}]}}}}"
#define SCALE "{'apiVersion':'autoscaling/v1','kind':'Scale','metadata':{'name':'d'},'spec':{'replicas':3}}"
    static const struct expectation rows[] = {
        {"POST " APPS "daemonsets", WORKLOAD, 201, "'f:deprecated.daemonset.template.generation':{}"},
        {"POST " APPS "statefulsets", WORKLOAD, 201, "'f:selector':{},'f:template'"},
        {"APPLY " APPS "statefulsets/d/scale?fieldManager=s", SCALE, 409, "using autoscaling/v1: .spec.replicas"},
        {"APPLY " APPS "statefulsets/d/scale?fieldManager=s&force=true", SCALE, 200, "'},'spec':{'replicas':3}"},
        {"GET " APPS "statefulsets/d", "", 200, "'fieldsV1':{'f:spec':{'f:replicas':{}}},'subresource':'scale'"},
        {"POST /apis/rbac.authorization.k8s.io/v1/clusterroles", "{'metadata':{'name':'e'},'rules':[]}", 201,
         "'f:rules':{}"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void values_that_typed_clients_can_read(void **state)
{
#define TRY "POST " TABS "?dryRun=All"
    static const struct expectation rows[] = {
        {TRY, TAB("a", ",'spec':{'n':3.0,'x':1.50}"), 201, "'spec':{'n':3,'x':1.5}"},
        {TRY, TAB("a", ",'spec':{'n':1e3,'x':0.025}"), 201, "'spec':{'n':1000,'x':0.025}"},
        {TRY, TAB("a", ",'spec':{'n':9223372036854775808}"), 422, "must be of type integer"},
        {TRY, TAB("a", ",'spec':{'n':'3'}"), 422, ".spec.n accessor error: 3 is of the type string, expected int64"},
        {TRY, TAB("a", ",'spec':{'n':-1}"), 422, ".spec.n: Invalid value: -1: should be a non-negative integer"},
        {TRY, TAB("a", ",'spec':{'day':'2025-04-31'}"), 422, "must be of type date"},
        {TRY, TAB("a", ",'spec':{'day':'2024-02-29','span':'1d'}"), 201, ""},
        {TRY, TAB("a", ",'spec':{'span':'1 hour'}"), 422, "failed rule"},
        {"POST /apis/coordination.k8s.io/v1/namespaces/default/leases",
         "{'metadata':{'name':'a'},'spec':{'renewTime':'2025-02-30T10:00:00.000000Z'}}", 400, "parsing time"},
    };
    define(*state, 201,
           SPEC("'n':{'type':'integer'},'x':{'type':'number'},'day':{'type':'string','format':'date'},'span':{'type':"
                "'string','format':'duration','x-kubernetes-validations':[{'rule':'self.getHours() == 24'}]}"),
           ",'subresources':{'scale':{'specReplicasPath':'.spec.n','statusReplicasPath':'.status.n'}},"
           "'additionalPrinterColumns':[{'name':'S','type':'string','jsonPath':'.status.conditions[-1:].type'}]");
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void a_crd_that_is_being_deleted(void **state)
{
    static const struct expectation rows[] = {
        {"POST " TABS, "{'apiVersion':'example.com/v1','kind':'Tab','metadata':{'name':'a','finalizers':['keep']}}",
         201, "Warning: prefer a domain-qualified finalizer name"},
        {"PATCH " TABS "/a", "{'status':{'n':1}}", 200, "'generation':2"}, /* the status is no subresource */
        {"DELETE " TABS "/a", "", 200, ""},
        {"POST " TABS, TAB("a", ""), 409, "object is being deleted: tabs.example.com"},
        {"DELETE " CRDS "/tabs.example.com", "", 200, ""},
        {"POST " TABS, TAB("b", ""), 403, "create not allowed while custom resource definition is terminating"},
        {"APPLY " TABS "/b?fieldManager=m", TAB("b", ""), 403, "is terminating"},
    };
    define(*state, 201, OPEN, ",'deprecated':true},{'name':'v2','served':true,'schema':{'openAPIV3Schema':" OPEN "}");
    expect(*state, "GET " TABS, "", 200, "Warning: example.com/v1 Tab is deprecated; use example.com/v2 Tab");
    define(*state, 200, OPEN, "");
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void watchers_see_the_deletions_of_a_crd(void **state)
{
    struct fixture *f = *state;
    struct client watch = {.status = 0};
    define(f, 201, OPEN, "");
    expect(f, "POST " TABS, TAB("a", ""), 201, "");
    expect(f, "POST " TABS, TAB("b", ""), 201, "");
    client_send(f, &watch, "GET " TABS "?watch=1", NULL, NULL, SLICE(""));

    expect(f, "DELETE " CRDS "/tabs.example.com", "", 200, "'generation':1");
    direct_run_ms(&f->d, 1000);
    const char *first = strstr(watch.answer.data, "DELETED");
    assert_non_null(first);
    assert_non_null(strstr(first + 1, "DELETED"));
    assert_true(watch.ended);
    client_release(&watch);
}

static void admission_does_not_keep_a_crd_terminating(void **state)
{
#define ADMISSION "POST /apis/admissionregistration.k8s.io/v1/"
#define RULES "[{'apiGroups':['example.com'],'apiVersions':['*'],'resources':['*'],'operations':['DELETE']}]"
#define DEAD_HOOK                                                                                                      \
    "{'metadata':{'name':'h'},'webhooks':[{'name':'a.b.c','sideEffects':'None','rules':" RULES ","                     \
    "'admissionReviewVersions':['v1'],'clientConfig':{'service':{'namespace':'default','name':'gone'}}}]}"
    static const struct expectation rows[] = {
        {"POST " TABS, TAB("a", ""), 201, ""},
        {ADMISSION "validatingwebhookconfigurations", DEAD_HOOK, 201, ""},
        {"DELETE " TABS, "", 500, "failed calling webhook"},
        {ADMISSION "validatingadmissionpolicies",
         "{'metadata':{'name':'p'},'spec':{'matchConstraints':{'resourceRules':" RULES "},"
         "'validations':[{'expression':'false'}]}}",
         201, ""},
        {ADMISSION "validatingadmissionpolicybindings",
         "{'metadata':{'name':'p'},'spec':{'policyName':'p','validationActions':['Deny']}}", 201, ""},
        {"DELETE " TABS, "", 422, "denied request"},
        {ADMISSION "mutatingwebhookconfigurations", DEAD_HOOK, 201, ""},
        {"DELETE " CRDS "/tabs.example.com", "", 200, ""},
    };
    struct fixture *f = *state;
    define(f, 201, OPEN, "");
    expect_all(f, rows, ARRAY_LEN(rows));
    direct_run_ms(&f->d, 1000);
    expect(f, "GET " CRDS "/tabs.example.com", "", 404, "");
    define(f, 201, OPEN, "");
    expect(f, "GET " TABS "/a", "", 404, "");
}

static void expect_settled(struct fixture *f, const struct expectation *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        expect_all(f, &rows[i], 1);
        direct_run_ms(&f->d, 1000);
    }
}

static void the_status_follows_the_bundle_and_the_names(void **state)
{
#define CRD CRDS "/tabs.example.com"
    static const struct expectation rows[] = {
        {"POST " CRDS,
         "{'metadata':{'name':'tabs.example.com'},'spec':{'group':'example.com','scope':'Namespaced','names':{"
         "'plural':'tabs','kind':'Tab','shortNames':['t'],'categories':['all']},'versions':[{'name':'v1',"
         "'served':true,'storage':true,'schema':{'openAPIV3Schema':" OPEN "}}],'conversion':{'strategy':'Webhook',"
         "'webhook':{'conversionReviewVersions':['v1'],'clientConfig':{'url':'https://a','caBundle':'Cg=='}}}}}",
         201, ""},
        {"GET " CRD, "", 200, "'reason':'InvalidCABundle'"},
        {"POST " TABS, TAB("early", ""), 201, ""},
        {"GET /apis/example.com/v1", "", 404, ""},
        {"PATCH " CRD, "{'spec':{'conversion':null,'names':{'shortNames':null,'categories':null}}}", 200, ""},
        {"GET " CRD, "", 200, "'acceptedNames':{'plural':'tabs','singular':'tab','kind':'Tab','listKind':'TabList'}"},
        {"GET " TABS, "", 200, "'name':'early'"},
        {"GET /apis/example.com/v1", "", 200, "'name':'tabs'"},
    };
    expect_settled(*state, rows, ARRAY_LEN(rows));
}

#define NAMED(group, plural, kind)                                                                                     \
    "{'metadata':{'name':'" plural "." group "','annotations':{'api-approved.kubernetes.io':'unapproved'}},'spec':{"   \
    "'group':'" group "','scope':'Cluster','names':{'plural':'" plural "','kind':'" kind "'},'versions':[{"            \
    "'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':" OPEN "}}]}}"

static void a_name_is_served_once_it_is_free(void **state)
{
    static const struct expectation rows[] = {
        {"POST " CRDS, NAMED("example.com", "ones", "One"), 201, ""},
        {"POST " CRDS, NAMED("example.com", "twos", "Two"), 201, ""},
        {"PATCH " CRDS "/ones.example.com", "{'spec':{'names':{'singular':'it'}}}", 200, ""},
        {"PATCH " CRDS "/twos.example.com", "{'spec':{'names':{'singular':'it'}}}", 200, ""},
        {"GET " CRDS "/twos.example.com", "", 200, "'reason':'SingularConflict'"},
        {"GET /apis/example.com/v1", "", 200, "'name':'twos','singularName':'two'"},
        {"PATCH " CRDS "/ones.example.com", "{'spec':{'names':{'singular':'one'}}}", 200, ""},
        {"GET " CRDS "/twos.example.com", "", 200, "'reason':'NoConflicts'"},
        {"GET /apis/example.com/v1", "", 200, "'name':'twos','singularName':'it'"},
    };
    expect_settled(*state, rows, ARRAY_LEN(rows));
}

static void a_crd_with_the_path_of_a_built_in_kind(void **state)
{
#define TWIN CRDS "/runtimeclasses.node.k8s.io"
    static const struct expectation rows[] = {
        {"POST /apis/node.k8s.io/v1/runtimeclasses", "{'metadata':{'name':'a'},'handler':'a'}", 201, ""},
        {"POST " CRDS, NAMED("node.k8s.io", "runtimeclasses", "Twin"), 201, ""},
        {"GET " TWIN, "", 200, "'type':'KubernetesAPIApprovalPolicyConformant','status':'False'"},
        {"GET /openapi/v2", "", 200, "io.k8s.api.node.v1.RuntimeClass"},
        {"DELETE " TWIN, "", 200, ""},
        {"GET " TWIN, "", 404, ""},
        {"GET /apis/node.k8s.io/v1/runtimeclasses/a", "", 200, ""},
    };
    expect_settled(*state, rows, ARRAY_LEN(rows));
}

static void a_status_is_written_although_the_root_is_invalid(void **state)
{
#define WITH_STATUS ",'subresources':{'status':{}}"
#define REQUIRING(names)                                                                                               \
    "{'type':'object','required':[" names "],'properties':{'spec':{'type':'integer'},'status':{'type':'integer'}}}"
    static const struct expectation rows[] = {
        {"PATCH " TABS "/a/status", "{'status':1}", 200, "'status':1"},
        {"PATCH " TABS "/a/status", "{'status':'x'}", 422, "must be of type integer"},
        {"PATCH " TABS "/a", "{'metadata':{'labels':{'a':'b'}}}", 422, "spec: Required value"},
    };
    define(*state, 201, REQUIRING(""), WITH_STATUS);
    expect(*state, "POST " TABS, TAB("a", ""), 201, "");
    define(*state, 200, REQUIRING("'spec'"), WITH_STATUS);
    expect_all(*state, rows, ARRAY_LEN(rows));
}

/* As in Kubernetes 1.36, whose status strategy resets the metadata and the spec. In 1.34 it owns the metadata. */
static void a_status_write_owns_only_the_status(void **state)
{
    static const struct expectation rows[] = {
        {"PATCH " TABS "/a/status?fieldManager=p", "{'metadata':{'labels':{'a':'b'}},'spec':1,'status':1}", 200,
         "'fieldsV1':{'f:status':{}},'subresource':'status'"},
        {"APPLY " TABS "/b/status?fieldManager=a",
         "{'apiVersion':'example.com/v1','kind':'Tab','metadata':{'name':'b','labels':{'a':'b'}},'spec':1,'status':1}",
         200, "'fieldsV1':{'f:status':{}},'subresource':'status'"},
    };
    define(*state, 201, REQUIRING(""), WITH_STATUS);
    expect(*state, "POST " TABS, TAB("a", ",'spec':2"), 201, "");
    expect(*state, "POST " TABS, TAB("b", ",'spec':2"), 201, "");
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void invalid_utf8_is_replaced(void **state)
{
#define MAPS "/api/v1/namespaces/default/configmaps"
    struct client c = {.status = 0};
    define(*state, 201, OPEN, "");
    expect(*state, "POST " TABS, TAB("a", ",'s':'x\xe2\x82'"), 201, "'s':'x\ufffd\ufffd'");
    expect(*state, "PATCH " TABS "/a", "{'s':'y\xff'}", 200, "'s':'y\ufffd'");

    client_send(*state, &c, "POST " MAPS, "application/json", "application/vnd.kubernetes.protobuf",
                SLICE("k8s\0\022\016\n\003\n\001m\022\007\n\001k\022\002z\303"));
    assert_int_equal(c.status, 201);
    expect(*state, "GET " MAPS "/m", "", 200, "'k':'z\ufffd'");
    client_release(&c);
}

static void a_new_crd_does_not_wait_for_the_deletion_of_another(void **state)
{
#define VERSION_KEY "\"resourceVersion\":\""
    enum { OBJECTS = 200 };
    struct fixture *f = *state;
    struct client watch = {.status = 0}, deletion = {.status = 0};
    struct json_doc *d = json_doc_new();
    struct json *crd = NULL;
    define(f, 201, OPEN, "");
    for (int i = 0; i < OBJECTS; i++)
        expect(f, "POST " TABS, "{'apiVersion':'example.com/v1','kind':'Tab','metadata':{'generateName':'t'}}", 201,
               "");
    client_send(f, &watch, "GET " TABS "?watch=1", NULL, NULL, SLICE(""));

    client_hand(f->api, &deletion, "DELETE " CRDS "/tabs.example.com", NULL, NULL, SLICE(""));
    while (strstr(watch.answer.data, "DELETED") == NULL)
        assert_true(direct_step(&f->d, UINT64_MAX));
    expect(f, "POST " CRDS, NAMED("example.org", "news", "New"), 201, "");
    direct_run_ms(&f->d, 1000);

    /* Each deletion takes a revision, and the new CRD's last one has established it. */
    const int64_t began = strtoll(strstr(deletion.answer.data, VERSION_KEY) + strlen(VERSION_KEY), NULL, 10);
    expect(f, "GET /apis/example.org/v1/news", "", 200, "");
    assert_int_equal(ask(f, "GET " CRDS "/news.example.org", "", d, &crd), 200);
    assert_in_range(strtoll(json_string_at(crd, "metadata.resourceVersion").data, NULL, 10) - began, 1, OBJECTS / 2);

    json_doc_free(d);
    client_release(&watch);
    client_release(&deletion);
}

/* The API server's own request gets the deleted objects in pieces. */
static void a_crd_with_large_objects_is_deleted(void **state)
{
    struct fixture *f = *state;
    char *body = mem_printf("{'apiVersion':'example.com/v1','kind':'Tab','metadata':{'generateName':'t'},"
                            "'spec':{'text':'%0100000d'}}",
                            0);
    define(f, 201, OPEN, "");
    for (int i = 0; i < 10; i++)
        expect(f, "POST " TABS, body, 201, "0000000000");

    expect(f, "DELETE " CRDS "/tabs.example.com", "", 200, "");
    direct_run_ms(&f->d, 1000);
    expect(f, "GET " CRDS "/tabs.example.com", "", 404, "");
    mem_free(body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_published, setup, teardown),
        cmocka_unit_test_setup_teardown(other_media_types, setup, teardown),
        cmocka_unit_test_setup_teardown(a_condition_needs_no_type, setup, teardown),
        cmocka_unit_test_setup_teardown(a_repeated_key_is_reported_with_its_line, setup, teardown),
        cmocka_unit_test_setup_teardown(unknown_metadata_of_an_embedded_object, setup, teardown),
        cmocka_unit_test_setup_teardown(rules_that_are_newer_than_the_object, setup, teardown),
        cmocka_unit_test_setup_teardown(owners_follow_the_schema, setup, teardown),
        cmocka_unit_test_setup_teardown(owners_of_built_in_kinds, setup, teardown),
        cmocka_unit_test_setup_teardown(values_that_typed_clients_can_read, setup, teardown),
        cmocka_unit_test_setup_teardown(a_crd_that_is_being_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(watchers_see_the_deletions_of_a_crd, setup, teardown),
        cmocka_unit_test_setup_teardown(admission_does_not_keep_a_crd_terminating, setup, teardown),
        cmocka_unit_test_setup_teardown(the_status_follows_the_bundle_and_the_names, setup, teardown),
        cmocka_unit_test_setup_teardown(a_name_is_served_once_it_is_free, setup, teardown),
        cmocka_unit_test_setup_teardown(a_crd_with_the_path_of_a_built_in_kind, setup, teardown),
        cmocka_unit_test_setup_teardown(a_status_is_written_although_the_root_is_invalid, setup, teardown),
        cmocka_unit_test_setup_teardown(a_status_write_owns_only_the_status, setup, teardown),
        cmocka_unit_test_setup_teardown(invalid_utf8_is_replaced, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_crd_does_not_wait_for_the_deletion_of_another, setup, teardown),
        cmocka_unit_test_setup_teardown(a_crd_with_large_objects_is_deleted, setup, teardown),
    };
    return RUN_TESTS(tests);
}
