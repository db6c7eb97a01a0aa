/* Rules that Kubernetes applies to the writes of every kind: preconditions, grace periods, owners and sizes. */
#include "tests/support/api/api_expect.h"

#include "apiserver/fields/limits.h"

#define MAPS "/api/v1/namespaces/default/configmaps"
#define PODS "/api/v1/namespaces/default/pods"
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/default/leases"
#define DEPLOYMENTS "/apis/apps/v1/namespaces/default/deployments"
#define TEMPLATES "/api/v1/namespaces/default/podtemplates"
#define POLICIES "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolic"
#define OWNER "{'kind':'Pod','name':'o','uid':'u','apiVersion':'v1','controller':true}"
#define MAP_HEAD "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'a'"
#define LAST_APPLIED "kubectl.kubernetes.io/last-applied-configuration"

static struct json *send_raw(struct fixture *f, struct json_doc *d, const char *line, const char *type,
                             const char *body, int status)
{
    struct client c = {.status = 0};
    struct json *response = NULL;
    char *sent = quoted(body);
    client_send(f, &c, line, NULL, type, slice_str(sent));
    if (c.status != status)
        fail_msg("%s: %d %.300s", line, c.status, c.answer.data);

    assert_ok(json_parse(d, json_string(json_new_string(d, buf_slice(&c.answer))), &response, NULL));
    mem_free(sent);
    client_release(&c);
    return response;
}

static void append_letters(struct buf *out, size_t count)
{
    for (size_t i = 0; i < count; i++)
        buf_append_char(out, 'x');
}

static void preconditions(void **state)
{
    static const struct expectation rows[] = {
        {"POST " MAPS, "{'metadata':{'name':'a'}}", 201, ""},
        {"DELETE " MAPS "/a?uid=x", "", 409, "UID in the precondition (x)"},
        {"DELETE " MAPS "/a?resourceVersion=1", "", 409, "ResourceVersion in the precondition (1)"},
        {"DELETE " MAPS "/a", "{'preconditions':{'uid':''}}", 409, "UID in the precondition ()"},
        {"DELETE " MAPS "/a", "{'preconditions':{'resourceVersion':''}}", 409, "ResourceVersion in the"},
        {"PATCH " MAPS "/a?dryRun=", "{}", 422, "dryRun: Unsupported value"},
        {"DELETE " MAPS "/a?uid=&resourceVersion=", "", 200, "Success"},

        {"PUT " LEASES "/l", "{'metadata':{'name':'l','uid':'x'}}", 409, "UID in precondition: x"},
        {"PUT " LEASES "/l", "{'metadata':{'name':'l','uid':'x','resourceVersion':'7'}}", 409, "UID in precondition"},
        {"PUT " LEASES "/l", "{'metadata':{'name':'l','resourceVersion':'7'}}", 201, ""},
        {"APPLY " MAPS "/a?fieldManager=m", MAP_HEAD ",'resourceVersion':'7'}}", 201, ""},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void collection_at_a_version(void **state)
{
    struct json_doc *d = json_doc_new();
    const struct json *first = send_raw(*state, d, "POST " MAPS, NULL, "{'metadata':{'name':'a'}}", 201);
    char *line = mem_printf("DELETE " MAPS "?resourceVersionMatch=Exact&resourceVersion=%.*s",
                            SLICE_ARGS(json_string_at(first, "metadata.resourceVersion")));
    expect(*state, "POST " MAPS, "{'metadata':{'name':'b'}}", 201, "");

    expect(*state, "DELETE " MAPS "?resourceVersionMatch=Exact&resourceVersion=99999", "{}", 504, "Too large");
    expect(*state, "DELETE " MAPS "?resourceVersionMatch=exact&resourceVersion=1", "{}", 422, "must be");
    expect(*state, "DELETE " MAPS "?resourceVersionMatch=Exact", "{}", 422, "must be");
    expect(*state, line, "{}", 200, "'name':'a'");
    expect(*state, "GET " MAPS "/a", "", 404, "");
    expect(*state, "GET " MAPS "/b", "", 200, "");
    mem_free(line);
    json_doc_free(d);
}

static void repeated_owners(void **state)
{
    static const struct expectation rows[] = {
        {"POST " MAPS, MAP_HEAD ",'ownerReferences':[" OWNER "," OWNER "]}}", 201, "Warning: observed: u"},
        {"PATCH " MAPS "/a", MAP_HEAD ",'ownerReferences':[" OWNER "," OWNER "]}}", 200, "Warning: observed: u"},
        {"GET " MAPS "/a", "", 200, "'ownerReferences':[" OWNER "]"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void finalizer_from_admission(void **state)
{
    static const struct expectation rows[] = {
        {"POST " MAPS, MAP_HEAD ",'finalizers':['a.b/c']}}", 201, ""},
        {"POST " POLICIES "ies",
         "{'metadata':{'name':'p'},'spec':{'reinvocationPolicy':'Never','matchConstraints':{'resourceRules':[{"
         "'apiGroups':[''],'apiVersions':['v1'],'operations':['UPDATE'],'resources':['configmaps']}]},'mutations':[{"
         "'patchType':'ApplyConfiguration','applyConfiguration':{"
         "'expression':'Object{metadata: Object.metadata{finalizers: [\\'a.b/new\\']}}'}}]}}",
         201, ""},
        {"POST " POLICIES "ybindings", "{'metadata':{'name':'p'},'spec':{'policyName':'p'}}", 201, ""},
        {"DELETE " MAPS "/a", "", 200, ""},
        {"PATCH " MAPS "/a", "{'metadata':{'finalizers':null}}", 422, "no new finalizers"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void terminating_pod(void **state)
{
    struct fixture *f = *state;
    static const struct expectation rows[] = {
        {"POST " PODS, "{'metadata':{'name':'p'},'spec':{'nodeName':'n','containers':[{'name':'c','image':'i'}]}}", 201,
         ""},
        {"DELETE " PODS "/p", "", 200, ""},
        {"DELETE " PODS "/p?propagationPolicy=Foreground", "", 200, ""},
        {"PATCH " PODS "/p", "{'metadata':{'deletionTimestamp':'2020-01-01T00:00:00Z'}}", 200, ""},
        {"PATCH " PODS "/p/status", "{'status':{'phase':'Succeeded'}}", 200, ""},
        {"DELETE " PODS "/p?gracePeriodSeconds=60", "", 200, "'deletionGracePeriodSeconds':30"},
    };
    expect_all(f, rows, ARRAY_LEN(rows));
    direct_run_ms(&f->d, 10000);

    expect(f, "DELETE " PODS "/p?gracePeriodSeconds=5", "", 200, "'deletionGracePeriodSeconds':1");
    expect(f, "DELETE " PODS "/p?gracePeriodSeconds=0", "", 200, "");
    expect(f, "GET " PODS "/p", "", 404, ""); /* so it has got no finalizer */
}

static void deployment_patches(void **state)
{
    struct json_doc *d = json_doc_new();
    expect(*state, "POST " DEPLOYMENTS,
           "{'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':"
           "{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}}",
           201, "");

    (void)send_raw(*state, d, "PATCH " DEPLOYMENTS "/d", "application/strategic-merge-patch+json",
                   "{'spec':{'template':{'spec':{'containers':[{'name':'c','image':'j'},"
                   "{'name':'c','$patch':'delete'}]}}}}",
                   200);
    expect(*state, "APPLY " DEPLOYMENTS "/d/status?fieldManager=m",
           "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'d','labels':{'x':'y'}},"
           "'status':{'replicas':1}}",
           200, "'fieldsV1':{'f:status':{'f:replicas':{}}}");
    json_doc_free(d);
}

static void one_entry_of_ancient_changes(void **state)
{
    static const char *const managers[] = {"z0", "z1", "z2", "z3", "z4", "z5", "z6", "z7", "a0", "a1"};
    struct json_doc *d = json_doc_new();
    struct buf body = {0};
    buf_append_str(&body, MAP_HEAD ",'managedFields':[");
    for (size_t i = 0; i <= ARRAY_LEN(managers); i++)
        buf_printf(&body,
                   "%s{'manager':'%s','operation':'Update','apiVersion':'v1','fieldsType':'FieldsV1',"
                   "'fieldsV1':{'f:data':{'f:%zu':{}}}}",
                   i > 0 ? "," : "", i < ARRAY_LEN(managers) ? managers[i] : "ancient-changes", i);
    buf_append_str(&body, "]}}");

    const struct json *made = send_raw(*state, d, "POST " MAPS, NULL, body.data, 201);
    size_t count = 0;
    for (struct json_iterator i = json_iterate(json_at(made, "metadata.managedFields")); json_next(&i);)
        count += slice_is(json_string_at(i.value, "manager"), "ancient-changes");
    assert_int_equal(count, 1);
    buf_release(&body);
    json_doc_free(d);
}

static void annotation_that_outgrows_its_limit(void **state)
{
    struct json_doc *d = json_doc_new();
    struct buf body = {0};
    expect(*state, "POST " MAPS, MAP_HEAD ",'annotations':{'" LAST_APPLIED "':'{}'}}}", 201, "");
    buf_append_str(&body, MAP_HEAD "},'data':{'k':'");
    append_letters(&body, (size_t)256 * 1024);
    buf_append_str(&body, "'}}");

    const struct json *applied =
        send_raw(*state, d, "PATCH " MAPS "/a?fieldManager=kubectl", "application/apply-patch+yaml", body.data, 200);
    assert_null(json_get(json_at(applied, "metadata.annotations"), LAST_APPLIED));
    buf_release(&body);
    json_doc_free(d);
}

static void template_of(size_t letters, struct buf *out)
{
    buf_reset(out);
    buf_append_str(out, "{'apiVersion':'v1','kind':'PodTemplate','metadata':{'name':'t'},"
                        "'template':{'spec':{'containers':[{'name':'c','image':'i','args':['");
    append_letters(out, letters);
    buf_append_str(out, "']}]}}}");
}

static void object_at_the_size_limit(void **state)
{
    struct json_doc *d = json_doc_new();
    struct buf body = {0}, small = {0};
    template_of(0, &body);
    struct json *probe = send_raw(*state, d, "POST " TEMPLATES "?dryRun=All", NULL, body.data, 201);
    (void)json_remove(json_get(probe, "metadata"), "managedFields");
    json_print(probe, &small);
    template_of(OBJECT_BYTES_MAX - small.size, &body);

    (void)send_raw(*state, d, "PATCH " TEMPLATES "/t?fieldManager=m", "application/apply-patch+yaml", body.data, 413);
    assert_null(json_at(send_raw(*state, d, "POST " TEMPLATES, NULL, body.data, 201), "metadata.managedFields"));
    expect(*state, "DELETE " TEMPLATES "/t", "", 200, "");
    buf_release(&body);
    buf_release(&small);
    json_doc_free(d);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void no_parameter_is_lost_to_its_escapes(void **state)
{
    expect(*state, "POST " MAPS, "{'metadata':{'name':'m'}}", 201, "");
    expect(*state, "DELETE " MAPS "?labelSelector=a%3Db%00", "", 400, "NUL");
    expect(*state, "DELETE " MAPS "?fieldSelector=metadata.name%3D%00", "", 400, "NUL");
    expect(*state, "DELETE " MAPS "?labelSelector=a%zz", "", 400, "malformed escape");
    expect(*state, "DELETE " MAPS "?label%53elector=a%3Db", "", 200, "'items':[]");
    expect(*state, "DELETE " MAPS "/m?dry%52un=All", "", 200, "");
    expect(*state, "DELETE " MAPS "/m?dryRun=All%00", "", 400, "NUL");
    expect(*state, "DELETE " MAPS "/m?dryRun=All%", "", 400, "malformed escape");
    expect(*state, "GET " MAPS "/m", "", 200, "");
}

/* The request's policy outranks the object's finalizer, and that outranks the kind's default. */
static void finalizers_after_a_deletion(void **state)
{
    static const struct {
        const char *path, *spec, *finalizer;
    } owners[] = {
        {MAPS, "", ""},
        {"/apis/batch/v1/namespaces/default/jobs",
         ",'spec':{'template':{'spec':{'restartPolicy':'Never','containers':[{'name':'c','image':'i'}]}}}",
         ",'orphan'"},
        {"/api/v1/namespaces/default/replicationcontrollers",
         ",'spec':{'template':{'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}",
         ",'orphan'"},
    };
    static const char *const finalizers[] = {"", ",'orphan'", ",'foregroundDeletion'"};
    static const char *const requests[][2] = {
        {"", NULL},
        {"{'propagationPolicy':'Background'}", ""},
        {"{'propagationPolicy':'Orphan'}", ",'orphan'"},
        {"{'propagationPolicy':'Foreground'}", ",'foregroundDeletion'"},
        {"{'orphanDependents':true}", ",'orphan'"},
    };

    for (size_t k = 0; k < ARRAY_LEN(owners); k++)
        for (size_t has = 0; has < ARRAY_LEN(finalizers); has++)
            for (size_t r = 0; r < ARRAY_LEN(requests); r++) {
                const char *unasked = has > 0 ? finalizers[has] : owners[k].finalizer;
                SCOPED_TEXT char *create = mem_printf("POST %s", owners[k].path);
                SCOPED_TEXT char *delete = mem_printf("DELETE %s/o%zu-%zu", owners[k].path, has, r);
                SCOPED_TEXT char *owner = mem_printf("{'metadata':{'name':'o%zu-%zu','finalizers':['a.b/c'%s]}%s}", has,
                                                     r, finalizers[has], owners[k].spec);
                SCOPED_TEXT char *wanted =
                    mem_printf("'finalizers':['a.b/c'%s]", requests[r][1] != NULL ? requests[r][1] : unasked);
                expect(*state, create, owner, 201, "");
                expect(*state, delete, requests[r][0], 200, wanted);
            }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(finalizers_after_a_deletion),
        CASE(preconditions),
        CASE(collection_at_a_version),
        CASE(no_parameter_is_lost_to_its_escapes),
        CASE(repeated_owners),
        CASE(finalizer_from_admission),
        CASE(terminating_pod),
        CASE(deployment_patches),
        CASE(one_entry_of_ancient_changes),
        CASE(annotation_that_outgrows_its_limit),
        CASE(object_at_the_size_limit),
    };
    return RUN_TESTS(tests);
}
