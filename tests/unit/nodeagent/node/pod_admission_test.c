/* The node's admission rules. tests/long/node/node_admission.sh has a kubelet give the same verdicts. */
#include "tests/test.h"

#include "common/mem.h"
#include "nodeagent/node/pod_admission_rules.h"
#include "nodeagent/node/report.h"

#define NODE                                                                                                           \
    "{'metadata':{'name':'n','labels':{'disk':'ssd'}},'spec':{'taints':[{'key':'a','effect':'NoSchedule'}]},"          \
    "'status':{'features':{'supplementalGroupsPolicy':false},'allocatable':{'cpu':'1','memory':'1Gi','pods':'5','"     \
    "example.com/foo':'3'}}}"
#define MAIN(more) "'containers':[{'name':'c','image':'i'" more "}]"
#define CPU(amount) MAIN(",'resources':{'requests':{'cpu':'" amount "'}}")
#define PORT(more) MAIN(",'ports':[{'containerPort':1,'hostPort':80" more "}]")
#define CRITICAL "'priority':2000001000,"

/* Takes `text`, which has ' for ". */
static struct slice quoted(char *text)
{
    for (char *at = text; *at != '\0'; at++)
        if (*at == '\'')
            *at = '"';
    return slice_str(text);
}

static struct pod *pod_of(struct arena *arena, const char *name, const char *spec)
{
    struct pod *p;
    assert_ok(pod_parse(
        quoted(arena_printf(
            arena,
            "{'metadata':{'namespace':'n','name':'%s','uid':'11111111-2222-3333-4444-555555555555'},'spec':{%s}}", name,
            spec)),
        &p, NULL));
    return p;
}

static struct json *object_of(struct arena *arena, struct json_doc *d, const char *text)
{
    struct json *object;
    assert_ok(json_parse(d, quoted(arena_strdup(arena, slice_str(text))), &object, NULL));
    return object;
}

static void verdicts(void **state)
{
    (void)state;
    static const struct {
        const char *spec, *verdict; /* the reason, or the victims */
        bool memory_pressure, disk_pressure, pid_pressure;
        bool is_resize, lacks_room;
    } rows[] = {
        {.spec = CPU("100m"), .verdict = ""},
        {.spec = CPU("101m"), .verdict = "OutOfcpu"},
        {.spec = "'resources':{'requests':{'cpu':'101m'}}," MAIN(""), .verdict = "OutOfcpu"},
        {.spec = "'securityContext':{'supplementalGroupsPolicy':'Strict'}," MAIN(""),
         .verdict = "SupplementalGroupsPolicyNotSupported"},
        {.spec = "'hostUsers':false,'hostNetwork':true," MAIN(""), .verdict = "PodFeatureUnsupported"},
        {.spec = MAIN(",'resources':{'requests':{'hugepages-2Mi':'2Mi'}}"), .verdict = "OutOfhugepages-2Mi"},
        {.spec = MAIN(",'resources':{'requests':{'example.com/foo':'4'}}"), .verdict = "OutOfexample.com/foo"},
        {.spec = MAIN(",'resources':{'requests':{'example.com/bar':'4'}}"), .verdict = ""},
        {.spec = PORT(""), .verdict = "NodePorts"},
        {.spec = PORT(",'hostIP':'10.0.0.2'"), .verdict = ""},
        {.spec = PORT(",'protocol':'UDP'"), .verdict = ""},
        {.spec = "'nodeSelector':{'disk':'hdd'}," MAIN(""), .verdict = "NodeAffinity"},
        {.spec = "'os':{'name':'windows'}," MAIN(""), .verdict = "PodOSNotSupported"},
        {.spec = "'securityContext':{'sysctls':[{'name':'net/ipv4/tcp_syncookies','value':'1'}]}," MAIN(""),
         .verdict = ""},
        {.spec =
             "'hostNetwork':true,'securityContext':{'sysctls':[{'name':'net.ipv4.tcp_syncookies','value':'1'}]}," MAIN(
                 ""),
         .verdict = "SysctlForbidden"},
        {.spec = "'securityContext':{'sysctls':[{'name':'net.ipv4.tcp_notsent_lowat','value':'1'},"
                 "{'name':'net.ipv4.tcp_slow_start_after_idle','value':'0'}]}," MAIN(""),
         .verdict = ""},
        {.spec = MAIN(""), .verdict = "Evicted", .memory_pressure = true},
        {.spec = "'tolerations':[{'operator':'Exists'}]," MAIN(""), .verdict = "", .memory_pressure = true},
        {.spec = CPU("1m"), .verdict = "", .memory_pressure = true},
        {.spec = CPU("1m"), .verdict = "Evicted", .disk_pressure = true},
        {.spec = CRITICAL CPU("1m"), .verdict = "", .disk_pressure = true},
        {.spec = CPU("1m"), .verdict = "Evicted", .pid_pressure = true},
        {.spec = "'tolerations':[{'operator':'Exists'}]," MAIN(""), .verdict = "Evicted", .pid_pressure = true},
        {.spec = CRITICAL CPU("1m"), .verdict = "", .pid_pressure = true},
        {.spec = CRITICAL CPU("200m"), .verdict = "small"},
        {.spec = CRITICAL CPU("350m"), .verdict = "large"},
        {.spec = CRITICAL CPU("600m"), .verdict = "large small"},
        {.spec = CRITICAL CPU("650m"), .verdict = "guaranteed small"},
        {.spec = CRITICAL CPU("1001m"), .verdict = "UnexpectedAdmissionError"},
        {.spec = CRITICAL "'nodeSelector':{'disk':'hdd'}," CPU("200m"), .verdict = "NodeAffinity"},
        {.spec = CPU("1m"), .verdict = "Evicted", .disk_pressure = true, .is_resize = true},
        {.spec = "'nodeSelector':{'disk':'hdd'}," CPU("1m"), .verdict = "NodeAffinity", .is_resize = true},
        {.spec = CPU("200m"), .verdict = "", .is_resize = true, .lacks_room = true},
        {.spec = CRITICAL CPU("200m"), .verdict = "", .is_resize = true}, /* a reduction on an overfull node */
        {.spec = CRITICAL CPU("200m"), .verdict = "small", .is_resize = true, .lacks_room = true},
    };
    struct arena arena = {0};
    struct json_doc *d = json_doc_new();
    struct pod *running[] = {
        pod_of(&arena, "large", CPU("300m")),
        pod_of(&arena, "small", CPU("200m")),
        pod_of(&arena, "guaranteed",
               MAIN(",'resources':{'requests':{'cpu':'400m','memory':'1Mi'},'limits':{'cpu':'400m','memory':'1Mi'}}")),
        pod_of(&arena, "idle", PORT(",'hostIP':'10.0.0.1'")),
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct pod_admission_node node = {.object = object_of(&arena, d, NODE),
                                                .memory_pressure = rows[i].memory_pressure,
                                                .disk_pressure = rows[i].disk_pressure,
                                                .pid_pressure = rows[i].pid_pressure,
                                                .pods = (const struct pod *const *)running,
                                                .pod_count = ARRAY_LEN(running)};
        struct pod *p = pod_of(&arena, "new", rows[i].spec);
        const struct pod_admission_verdict v = rows[i].is_resize
                                                   ? pod_admission_decide_resize(p, &node, rows[i].lacks_room, &arena)
                                                   : pod_admission_decide(p, &node, &arena);
        const char *text = v.reason == NULL ? "" : v.reason;
        for (size_t k = 0; k < v.victim_count; k++)
            text = arena_printf(&arena, "%s%s%s", text, k == 0 ? "" : " ", v.victims[k]->name);
        if (strcmp(text, rows[i].verdict) != 0)
            fail_msg("%s: \"%s\", wanted \"%s\"", rows[i].spec, text, rows[i].verdict);
        pod_free(p);
    }
    for (size_t i = 0; i < ARRAY_LEN(running); i++)
        pod_free(running[i]);
    json_doc_free(d);
    arena_clear(&arena);
}

static void extended_resources_follow_the_capacity(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct json_doc *d = json_doc_new();
    struct json *patch = json_new_object(d);
    const struct json *node =
        object_of(&arena, d,
                  "{'status':{'capacity':{'cpu':'2','a.io/new':'1','a.io/more':'3','a.io/same':'1'},"
                  "'allocatable':{'cpu':'1','a.io/gone':'1','a.io/more':'2','a.io/same':'1'}}}");
    assert_true(report_put_extended(d, patch, node));
    assert_true(json_equal(patch, object_of(&arena, d, "{'a.io/new':'1','a.io/more':'3','a.io/gone':null}")));
    assert_false(report_put_extended(d, json_new_object(d), NULL));
    json_doc_free(d);
    arena_clear(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(verdicts),
                                       cmocka_unit_test(extended_resources_follow_the_capacity)};
    return RUN_TESTS(tests);
}
