/* Lists that have a limit are accepted up to it and refused beyond it. Others work at sizes beyond any table's own. */
#include "tests/samples/cluster.h"

#define CORE "/api/v1/namespaces/default/"
#define CRDS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define CRD(versions)                                                                                                  \
    "{'metadata':{'name':'ws.example.com'},'spec':{'group':'example.com','scope':'Cluster','names':{'plural':'ws','"   \
    "kind':'W'},"                                                                                                      \
    "'versions':[" versions "]}}"
#define VERSION(name, storage, more)                                                                                   \
    "{'name':'" name "','served':true,'storage':" storage ",'schema':{'openAPIV3Schema':{'type':'object'" more "}}}"
#define TEMPLATE(spec, container)                                                                                      \
    "{'metadata':{'name':'x'},'template':{'spec':{" spec "'containers':[{'name':'c','image':'i'" container "}]}}}"
#define SERVICE(more)                                                                                                  \
    "{'metadata':{'name':'x'},'spec':{'ports':[{'name':'a','port':1},{'name':'b','port':2}]," more "}}"

static struct response create(struct sim *s, const char *path, const char *quoted, unsigned count)
{
    struct json_doc *d = json_doc_new();
    struct json *template = NULL;
    char *text = mem_strdup(quoted);
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    assert_ok(json_parse(d, slice_str(text), &template, NULL));
    const struct response r = send_object(s, "POST", path, sample_expand(d, template, 1, count));
    mem_free(text);
    json_doc_free(d);
    return r;
}

static void limits(void **state)
{
    static const struct {
        unsigned most;
        const char *path, *template;
    } rows[] = {
        {512, CORE "podtemplates", TEMPLATE("'volumes':['*',{'name':'v#'}],", "")},
        {512, CORE "podtemplates",
         TEMPLATE("'volumes':[{'name':'v'}],", ",'volumeMounts':['*',{'name':'v','mountPath':'/#'}]")},
        {64, CORE "podtemplates",
         TEMPLATE(
             "'topologySpreadConstraints':['*',{'maxSkew':1,'topologyKey':'k#','whenUnsatisfiable':'DoNotSchedule'}],",
             "")},
        {256, CORE "limitranges",
         "{'metadata':{'name':'x'},'spec':{'limits':[{'type':'Container','max':{'*a.b/r#':'1'}}]}}"},
        {255, "/api/v1/nodes",
         "{'metadata':{'name':'x'},'spec':{'taints':['*',{'key':'k#','effect':'NoSchedule'}]}}"}, /* and not-ready */
        {127, CRDS, CRD(VERSION("v1", "true", "") ",'*'," VERSION("v2alpha#", "false", ""))},
        {2048, CORE "services", SERVICE("'externalIPs':['*','198.18.~']")},
        {16384, CORE "services", SERVICE("'type':'LoadBalancer','loadBalancerSourceRanges':['*','10.~.0/24']")},
    };
    struct sim s;
    sim_init(&s, *state, 1);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        for (unsigned count = rows[i].most; count <= rows[i].most + 1; count++) {
            char *path = mem_printf("%s?dryRun=All", rows[i].path);
            struct response r = create(&s, path, rows[i].template, count);
            if (count == rows[i].most ? r.status != 201 : strstr(r.body.data, "FieldValueTooMany") == NULL)
                fail_msg("%s with %u: %.400s", rows[i].template, count, r.body.data);
            buf_release(&r.body);
            mem_free(path);
        }
}

static void a_schema_with_many_properties(void **state)
{
    struct sim s;
    sim_init(&s, *state, 1);
    struct response r = create(&s, CRDS, CRD(VERSION("v1", "true", ",'properties':{'*k#':{'type':'string'}}")), 300);
    assert_int_equal(r.status, 201);
    buf_release(&r.body);
    direct_run_ms(&s.f->d, 1000);
    r = create(&s, "/apis/example.com/v1/ws",
               "{'apiVersion':'example.com/v1','kind':'W','metadata':{'name':'x'},'*k#':'v'}", 300);
    assert_int_equal(r.status, 201);
    assert_non_null(strstr(r.body.data, "\"f:k99\":{}"));
    buf_release(&r.body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(limits, setup, teardown),
        cmocka_unit_test_setup_teardown(a_schema_with_many_properties, setup, teardown),
    };
    return RUN_TESTS(tests);
}
