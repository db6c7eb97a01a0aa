/* What netproxy's view keeps of each kind, and that its version changes with that. */
#include "tests/test.h"

#include "common/kube/client/netproxy_reduce.h"
#include "common/kube/netproxy_view.h"
#include "common/map.h"
#include "common/mem.h"

#include <stdio.h>

#define IDENTITY "'metadata':{'resourceVersion':'7','name':'a','namespace':'ns','uid':'u'"
#define METADATA "'kind':'K'," IDENTITY ",'managedFields':[{}],'ownerReferences':[]"

static char *quoted(const char *text)
{
    char *copy = mem_strdup(text);
    for (char *c = copy; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    return copy;
}

/* netproxy reduces what the API server has reduced already. */
static void assert_keeps(void (*reduce)(struct slice json, struct buf *out), const char *object, const char *kept)
{
    char *const texts[] = {quoted(object), quoted(kept)};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct buf out = {0};
        reduce(slice_str(texts[i]), &out);
        assert_string_equal(out.data, texts[1]);
        buf_release(&out);
    }
    mem_free(texts[0]);
    mem_free(texts[1]);
}

static void services(void **state UNUSED)
{
    assert_keeps(netproxy_reduce_service,
                 "{" METADATA
                 ",'labels':{'app':'x','service.kubernetes.io/service-proxy-name':''}},'spec':{'selector':{'a':'b'},"
                 "'ports':[{'port':80,'targetPort':81}]},'status':{'loadBalancer':{},'conditions':[{'type':'T',"
                 "'message':'m'}]}}",
                 "{" IDENTITY
                 ",'labels':{'service.kubernetes.io/service-proxy-name':''}},'spec':{'ports':[{'port':80}]},"
                 "'status':{'conditions':[{'type':'T'}]}}");
}

#define ENDPOINT(ready, serving, terminating)                                                                          \
    "{'addresses':['10.0.0.1'],'conditions':{'ready':" #ready ",'serving':" #serving ",'terminating':" #terminating "}}"
#define SLICE_OF(endpoints) "{" IDENTITY "},'endpoints':[" endpoints "]}"

static void endpoint_slices(void **state UNUSED)
{
    static const char *const rows[][2] = {
        {SLICE_OF(ENDPOINT(true, true, false)), SLICE_OF("{'addresses':['10.0.0.1']}")},
        {SLICE_OF(ENDPOINT(true, false, true)), SLICE_OF(ENDPOINT(true, false, true))},
        {SLICE_OF(ENDPOINT(false, true, true)), SLICE_OF(ENDPOINT(false, true, true))},
        {SLICE_OF("{'conditions':{'ready':false,'terminating':true}}"),
         SLICE_OF("{'conditions':{'ready':false,'terminating':true}}")},
        {SLICE_OF(ENDPOINT(false, false, false)), "{" IDENTITY "}}"},
        {SLICE_OF(ENDPOINT(false, true, false)), "{" IDENTITY "}}"},
        {SLICE_OF(ENDPOINT(false, false, true)), "{" IDENTITY "}}"},
        {SLICE_OF("{'nodeName':'n','hostname':'h','targetRef':{'name':'p'},'zone':'z'},7,{}"),
         SLICE_OF("{'hostname':'h','nodeName':'n'},{}")},
        {"{" METADATA "},'addressType':'IPv4','ports':[{'port':1,'appProtocol':'p'}],'endpoints':null}",
         "{" IDENTITY "},'addressType':'IPv4','ports':[{'port':1}]}"},
        {"7", "7"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_keeps(netproxy_reduce_endpoint_slice, rows[i][0], rows[i][1]);
}

static void nodes(void **state UNUSED)
{
    assert_keeps(
        netproxy_reduce_node,
        "{" METADATA ",'labels':{'a':'b','topology.kubernetes.io/zone':'z'}},'spec':{'podCIDR':'c',"
        "'taints':[{'key':'other'}]},'status':{'conditions':[{}],'addresses':[{'type':'Hostname','address':'a'},"
        "{'type':'ExternalIP','address':'e'}]}}",
        "{" IDENTITY ",'labels':{'topology.kubernetes.io/zone':'z'}},'spec':{'podCIDR':'c'},"
        "'status':{'addresses':[{'type':'ExternalIP','address':'e'}]}}");
    assert_keeps(netproxy_reduce_node,
                 "{" METADATA ",'deletionTimestamp':'t'},'spec':{'taints':[{'key':'ToBeDeletedByClusterAutoscaler',"
                 "'value':'1'}]}}",
                 "{" IDENTITY
                 ",'deletionTimestamp':'t'},'spec':{'taints':[{'key':'ToBeDeletedByClusterAutoscaler'}]}}");
}

static void pods(void **state UNUSED)
{
    assert_keeps(netproxy_reduce_pod,
                 "{" METADATA "},'spec':{'containers':[{'env':[],'ports':[{'containerPort':1},{'name':'web'}]}],"
                 "'initContainers':[{'ports':[{'name':'once'}]},{'restartPolicy':'Always','ports':[{'name':'side'}]}]},"
                 "'status':{'podIP':'p','podIPs':[{'ip':'p'}]}}",
                 "{" IDENTITY "},'spec':{'containers':[{'ports':[{'name':'web'},{'name':'side'}]}]},"
                 "'status':{'podIP':'p'}}");
    assert_keeps(netproxy_reduce_pod,
                 "{" METADATA "},'spec':{'hostNetwork':true,'containers':[{'name':'c'}]},'status':{'podIP':'p'}}",
                 "{" IDENTITY "},'spec':{'containers':[]}}");
}

/* The tables' paths and keys are the string literals of their file. */
static void the_version_names_these_tables(void **state UNUSED)
{
    FILE *source = fopen("common/kube/client/netproxy_reduce.c", "re");
    struct buf literals = {0};
    char line[256];
    assert_non_null(source);
    while (fgets(line, sizeof line, source) != NULL) {
        bool inside = false;
        for (const char *c = line; line[0] != '#' && *c != '\0'; c++) {
            inside ^= *c == '"' && (c == line || c[-1] != '\\');
            if (inside)
                buf_append_char(&literals, *c);
        }
    }
    assert_ok(fclose(source));
    /* Once a release has this version, change both or neither. */
    assert_string_equal(NETPROXY_VIEW_TYPE, "application/json;keelson-view=netproxy.v2");
    assert_int_equal(hash_bytes(buf_slice(&literals)), 0x83481870752e493a);
    buf_release(&literals);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(services),
        cmocka_unit_test(endpoint_slices),
        cmocka_unit_test(nodes),
        cmocka_unit_test(pods),
        cmocka_unit_test(the_version_names_these_tables),
    };
    return RUN_TESTS(tests);
}
