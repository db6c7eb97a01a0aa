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

static void rules_that_are_newer_than_the_object(void **state)
{
#define SMALL "{'type':'integer','x-kubernetes-validations':[{'rule':'self < 5'}]}"
    static const struct expectation rows[] = {
        {"PATCH " TABS "/a", "{'spec':{'up':9}}", 422, "failed rule: self > oldSelf"},
        {"PATCH " TABS "/a", "{'spec':{'up':10,'map':{'y':1}}}", 422, "failed rule: self > oldSelf"},
        {"PATCH " TABS "/a", "{'spec':{'up':11}}", 200, ""},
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_published, setup, teardown),
        cmocka_unit_test_setup_teardown(a_condition_needs_no_type, setup, teardown),
        cmocka_unit_test_setup_teardown(a_repeated_key_is_reported_with_its_line, setup, teardown),
        cmocka_unit_test_setup_teardown(rules_that_are_newer_than_the_object, setup, teardown),
    };
    return RUN_TESTS(tests);
}
