/* Admission plugins as tables: what the cluster has, what is asked, what is decided. Wanted texts are Kubernetes'. */
#include "tests/support/api/api_expect.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "tests/support/json_text.h"

#define NS "/api/v1/namespaces/default"
#define POD(rest) "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i'" rest "}]}}"
#define DRY "POST " NS "/pods?dryRun=All"
#define NO "pods \\'p\\' is forbidden: "
#define RANGE(limits) "{'metadata':{'name':'r'},'spec':{'limits':[" limits "]}}"
#define MAKE_RANGE(limits) {"POST " NS "/limitranges", RANGE(limits), 201, ""}
#define DROP_RANGE {"DELETE " NS "/limitranges/r", "", 200, ""}

/* A pod on its node's network has its ports there; a template says what it says. */
static void host_ports(void **state)
{
    static const char
        pod[] = "{'metadata':{'name':'p'},'spec':{'hostNetwork':true,'containers':[{'name':'c','image':'i','ports':[{'"
                "containerPort':80}]}]}}",
        set[] = "{'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels'"
                ":{'a':'b'}},'spec':{"
                "'hostNetwork':true,'containers':[{'name':'c','image':'i','ports':[{'containerPort':80}]}]}}}}";
    static const struct expectation rows[] = {
        {DRY, pod, 201, "'ports':[{'hostPort':80,'containerPort':80,'protocol':'TCP'}]"},
        {"POST /apis/apps/v1/namespaces/default/daemonsets?dryRun=All", set, 201,
         "'ports':[{'containerPort':80,'protocol':'TCP'}]"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void limit_ranges(void **state)
{
    static const struct expectation rows[] = {
        MAKE_RANGE("{'type':'Container','default':{'cpu':'500m','memory':'1Gi'},'defaultRequest':{'cpu':'100m'}}"),
        {DRY, POD(""), 201,
         "'resources':{'limits':{'cpu':'500m','memory':'1Gi'},'requests':{'cpu':'100m','memory':'1Gi'}}"},
        {DRY, POD(""), 201,
         "'kubernetes.io/limit-ranger':'LimitRanger plugin set: cpu, memory request for container c; cpu, memory limit "
         "for container c'"},
        {DRY, POD(""), 201, "'qosClass':'Burstable'"}, /* of what it has then */
        {DRY, POD(",'resources':{'requests':{'cpu':'1m'}}"), 201, "'requests':{'cpu':'1m','memory':'1Gi'}"},
        {DRY, POD(",'resources':{'limits':{'cpu':'2','memory':'2Gi'}}"), 201,
         "'limits':{'cpu':'2','memory':'2Gi'},'requests':{'cpu':'2','memory':'2Gi'}"},
        DROP_RANGE,

        MAKE_RANGE("{'type':'Container','min':{'cpu':'100m'},'default':{'cpu':'1'},'defaultRequest':{'cpu':'1'}}"),
        {DRY, POD(",'resources':{'requests':{'cpu':'50m'}}"), 403,
         NO "minimum cpu usage per Container is 100m, but request is 50m"},
        {DRY, POD(",'resources':{'requests':{'cpu':'100m'}}"), 201, ""},
        DROP_RANGE,

        MAKE_RANGE("{'type':'Container','max':{'memory':'1Gi'}}"),
        {DRY, POD(",'resources':{'limits':{'memory':'2Gi'}}"), 403,
         NO "maximum memory usage per Container is 1Gi, but limit is 2Gi"},
        {DRY, POD(",'resources':{'limits':{'memory':'1Gi'}}"), 201, ""},
        {DRY, POD(""), 201, "'limits':{'memory':'1Gi'}"}, /* the most is the default, too */
        DROP_RANGE,

        MAKE_RANGE("{'type':'Container','maxLimitRequestRatio':{'cpu':'2'}}"),
        {DRY, POD(",'resources':{'limits':{'cpu':'3'},'requests':{'cpu':'1'}}"), 403,
         NO "cpu max limit to request ratio per Container is 2, but provided ratio is 3.000000"},
        {DRY, POD(",'resources':{'limits':{'cpu':'2'},'requests':{'cpu':'1'}}"), 201, ""},
        {DRY, POD(",'resources':{'requests':{'cpu':'1'}}"), 403,
         NO "cpu max limit to request ratio per Container is 2, but no limit is specified or limit is 0"},
        {DRY, POD(""), 403,
         NO "cpu max limit to request ratio per Container is 2, but no request is specified or request is 0"},
        DROP_RANGE,

        MAKE_RANGE("{'type':'Pod','max':{'cpu':'1'},'min':{'memory':'1Mi'}}"),
        {DRY, POD(""), 403,
         NO
         "[minimum memory usage per Pod is 1Mi.  No request is specified, maximum cpu usage per Pod is 1.  No limit is "
         "specified]"},
        {DRY,
         "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'a','image':'i','resources':{'limits':{'cpu':'600m',"
         "'memory':'1Mi'}}},{'name':'b','image':'i','resources':{'limits':{'cpu':'600m'}}}]}}",
         403, NO "maximum cpu usage per Pod is 1, but limit is 1200m"},
        {DRY, POD(",'resources':{'limits':{'cpu':'1','memory':'1Mi'}}"), 201, ""},
        DROP_RANGE,

        MAKE_RANGE("{'type':'PersistentVolumeClaim','min':{'storage':'1Gi'},'max':{'storage':'2Gi'}}"),
        {"POST " NS "/persistentvolumeclaims",
         "{'metadata':{'name':'s'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'3Gi'}}}"
         "}",
         403,
         "persistentvolumeclaims \\'s\\' is forbidden: maximum storage usage per PersistentVolumeClaim is 2Gi, but "
         "request "
         "is 3Gi"},
        {"POST " NS "/persistentvolumeclaims",
         "{'metadata':{'name':'s'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Mi'}}}"
         "}",
         403, "minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi"},
        {"POST " NS "/persistentvolumeclaims",
         "{'metadata':{'name':'s'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}"
         "}",
         201, ""},

        {"POST /apis/storage.k8s.io/v1/storageclasses",
         "{'metadata':{'name':'grows'},'provisioner':'a.b/c','allowVolumeExpansion':true}", 201, ""},
        {"POST " NS "/persistentvolumeclaims",
         "{'metadata':{'name':'g'},'spec':{'accessModes':['ReadWriteOnce'],'storageClassName':'grows',"
         "'resources':{'requests':{'storage':'1Gi'}}}}",
         201, ""},
        {"PATCH " NS "/persistentvolumeclaims/g/status", "{'status':{'phase':'Bound'}}", 200, ""},
        {"PATCH " NS "/persistentvolumeclaims/g", "{'spec':{'resources':{'requests':{'storage':'3Gi'}}}}", 403,
         "maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi"},
        {"PATCH " NS "/persistentvolumeclaims/g", "{'spec':{'resources':{'requests':{'storage':'2Gi'}}}}", 200, ""},
        DROP_RANGE,

        /* A later, narrower range stops neither a claim's status nor its removal. */
        MAKE_RANGE("{'type':'PersistentVolumeClaim','max':{'storage':'1Gi'}}"),
        {"PATCH " NS "/persistentvolumeclaims/g/status", "{'status':{'capacity':{'storage':'2Gi'}}}", 200, ""},
        {"DELETE " NS "/persistentvolumeclaims/g", "", 200, ""},
        {"PATCH " NS "/persistentvolumeclaims/g", "{'metadata':{'finalizers':null}}", 200, ""},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

#define CLASSES "/apis/scheduling.k8s.io/v1/priorityclasses"
#define WITH(spec) "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i'}]," spec "}}"

static void priorities(void **state)
{
    static const struct expectation rows[] = {
        {DRY, POD(""), 201, "'priority':0"},
        {DRY, POD(""), 201, "'preemptionPolicy':'PreemptLowerPriority'"},
        {DRY, WITH("'priorityClassName':'high'"), 403, NO "no PriorityClass with name high was found"},
        {DRY, WITH("'priorityClassName':'system-node-critical'"), 201, "'priority':2000001000"},
        {"POST " CLASSES, "{'metadata':{'name':'high'},'value':1000,'preemptionPolicy':'Never'}", 201, ""},
        {DRY, WITH("'priorityClassName':'high'"), 201, "'priority':1000"},
        {DRY, WITH("'priorityClassName':'high'"), 201, "'preemptionPolicy':'Never'"},
        {DRY, WITH("'priorityClassName':'high','priority':1000"), 201, ""},
        {DRY, WITH("'priorityClassName':'high','priority':7"), 403,
         NO
         "the integer value of priority (7) must not be provided in pod spec; priority admission controller computed "
         "1000 from the given PriorityClass name"},
        {DRY, WITH("'priorityClassName':'high','preemptionPolicy':'PreemptLowerPriority'"), 403,
         NO "the string value of PreemptionPolicy (PreemptLowerPriority) must not be provided in pod spec; priority "
            "admission controller computed Never from the given PriorityClass name"},
        {"POST " CLASSES, "{'metadata':{'name':'usual'},'value':5,'globalDefault':true}", 201, ""},
        {DRY, POD(""), 201, "'priorityClassName':'usual'"},
        {DRY, POD(""), 201, "'priority':5"},
        {"POST " CLASSES, "{'metadata':{'name':'other'},'value':6,'globalDefault':true}", 403,
         "priorityclasses.scheduling.k8s.io \\'other\\' is forbidden: PriorityClass usual is already marked as "
         "default. "
         "Only one default can exist"},
        {"PATCH " CLASSES "/high", "{'globalDefault':true}", 403, "PriorityClass usual is already marked as default"},
        {"PATCH " CLASSES "/usual", "{'description':'x'}", 200, ""},
        {"POST " NS "/pods", POD(""), 201, ""},
        {"PATCH " NS "/pods/p", "{'metadata':{'labels':{'a':'b'}}}", 200, "'priority':5"},
        {"PATCH " NS "/pods/p", "{'spec':{'priority':null}}", 200, "'priority':5"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

#define RUNTIMES "/apis/node.k8s.io/v1/runtimeclasses"

static void runtime_classes(void **state)
{
    static const struct expectation rows[] = {
        {DRY, WITH("'runtimeClassName':'vm'"), 403, NO "pod rejected: RuntimeClass \\'vm\\' not found"},
        {DRY, WITH("'overhead':{'cpu':'1'}"), 403,
         NO "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead"},
        {"POST " RUNTIMES,
         "{'metadata':{'name':'vm'},'handler':'vm','overhead':{'podFixed':{'cpu':'250m'}},'scheduling':{'nodeSelector':"
         "{"
         "'vm':'yes'},'tolerations':[{'key':'vm','operator':'Exists'}]}}",
         201, ""},
        {DRY, WITH("'runtimeClassName':'vm'"), 201, "'overhead':{'cpu':'250m'}"},
        {DRY, WITH("'runtimeClassName':'vm'"), 201, "'nodeSelector':{'vm':'yes'}"},
        {DRY, WITH("'runtimeClassName':'vm'"), 201, "{'key':'vm','operator':'Exists'}"},
        {DRY, WITH("'runtimeClassName':'vm','nodeSelector':{'a':'b'}"), 201, "'nodeSelector':{'a':'b','vm':'yes'}"},
        {DRY, WITH("'runtimeClassName':'vm','nodeSelector':{'vm':'no'}"), 403,
         NO "conflict: runtimeClass.scheduling.nodeSelector[vm] = yes; pod.spec.nodeSelector[vm] = no"},
        {DRY, WITH("'runtimeClassName':'vm','overhead':{'cpu':'0.25'}"), 201, ""},
        {DRY, WITH("'runtimeClassName':'vm','overhead':{'cpu':'1'}"), 403, NO "pod rejected: Pod"},
        {"PATCH " RUNTIMES "/vm", "{'scheduling':{'tolerations':[{'effect':'NoExecute','operator':'Exists'}]}}", 200,
         ""},
        {DRY, WITH("'runtimeClassName':'vm'"), 201, "'tolerations':[{'operator':'Exists','effect':'NoExecute'}]"},
        {DRY, WITH("'runtimeClassName':'vm','tolerations':[{'operator':'Exists'}]"), 201,
         "'tolerations':[{'operator':'Exists'}]"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

#define LABEL(labels) {"PATCH /api/v1/namespaces/default", "{'metadata':{'labels':{" labels "}}}", 200, ""}
#define PS "pod-security.kubernetes.io/"
#define CONTEXT(c) POD(",'securityContext':{" c "}")
#define GOOD                                                                                                           \
    POD(",'securityContext':{'allowPrivilegeEscalation':false,'runAsNonRoot':true,'capabilities':{'drop':['ALL']},"    \
        "'seccompProfile':{'type':'RuntimeDefault'}}")
#define DEPLOYMENT                                                                                                     \
    "{'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'b'}" \
    "},"                                                                                                               \
    "'spec':{'hostNetwork':true,'containers':[{'name':'c','image':'i'}]}}}}"

static void pod_security(void **state)
{
    static const struct expectation rows[] = {
        {DRY, CONTEXT("'privileged':true"), 201, ""},
        LABEL("'" PS "enforce':'baseline'"),
        {DRY, POD(""), 201, ""},
        {DRY, CONTEXT("'privileged':true"), 403,
         NO "violates PodSecurity \\'baseline:latest\\': privileged (container \\'c\\' must not set "
            "securityContext.privileged=true)"},
        {DRY, POD(",'ports':[{'containerPort':1,'hostPort':8080}]"), 403,
         "hostPort (container \\'c\\' uses hostPort 8080)"},
        {DRY, CONTEXT("'capabilities':{'add':['NET_RAW','CHOWN','SYS_TIME']}"), 403,
         "non-default capabilities (container \\'c\\' must not include \\'NET_RAW\\', \\'SYS_TIME\\' in "
         "securityContext.capabilities.add)"},
        {DRY, WITH("'hostNetwork':true,'hostPID':true"), 403, "host namespaces (hostNetwork=true, hostPID=true)"},
        {DRY, WITH("'volumes':[{'name':'v','hostPath':{'path':'/'}}]"), 403, "hostPath volumes (volume \\'v\\')"},
        {DRY, WITH("'securityContext':{'seccompProfile':{'type':'Unconfined'}}"), 403,
         "seccompProfile (pod must not set securityContext.seccompProfile.type to \\'Unconfined\\')"},
        {DRY, WITH("'securityContext':{'sysctls':[{'name':'kernel.msgmax','value':'1'}]}"), 403,
         "forbidden sysctls (kernel.msgmax)"},
        {DRY, CONTEXT("'seLinuxOptions':{'type':'t','user':'u'}"), 403,
         "seLinuxOptions (container \\'c\\' set forbidden securityContext.seLinuxOptions: type \\'t\\'; user may not "
         "be "
         "set)"},
        {"POST /apis/apps/v1/namespaces/default/deployments?dryRun=All", DEPLOYMENT, 201,
         "Warning: would violate PodSecurity \\'baseline:latest\\': host namespaces (hostNetwork=true)"},
        LABEL("'" PS "enforce':'restricted','" PS "enforce-version':'v1.25'"),
        {DRY, GOOD, 201, ""},
        {DRY, POD(""), 403,
         NO
         "violates PodSecurity \\'restricted:v1.25\\': allowPrivilegeEscalation != false (container \\'c\\' must set "
         "securityContext.allowPrivilegeEscalation=false), unrestricted capabilities (container \\'c\\' must set "
         "securityContext.capabilities.drop=[\\'ALL\\']), runAsNonRoot != true (pod or container \\'c\\' must set "
         "securityContext.runAsNonRoot=true), seccompProfile (pod or container \\'c\\' must set "
         "securityContext.seccompProfile.type to \\'RuntimeDefault\\' or \\'Localhost\\')"},
        LABEL("'" PS "enforce':null,'" PS "enforce-version':null,'" PS "warn':'baseline'"),
        {DRY, CONTEXT("'privileged':true"), 201,
         "Warning: would violate PodSecurity \\'baseline:latest\\': privileged"},
        {"PATCH /api/v1/namespaces/default", "{'metadata':{'labels':{'" PS "enforce':'strict'}}}", 422,
         "metadata.labels[" PS
         "enforce]: Invalid value: \\'strict\\': must be one of privileged, baseline, restricted"},
        {"PATCH /api/v1/namespaces/default", "{'metadata':{'labels':{'" PS "warn-version':'1.2'}}}", 422,
         "must be \\'latest\\' or \\'v1.x\\'"},
        {"POST " NS "/pods", WITH("'hostPID':true"), 201, ""},
        {"PATCH /api/v1/namespaces/default", "{'metadata':{'labels':{'" PS "enforce':'baseline'}}}", 200,
         "Warning: existing pods in namespace \\'default\\' violate the new PodSecurity enforce level"},
        {"PATCH " NS "/pods/p", "{'metadata':{'labels':{'a':'b'}}}", 200, ""}, /* what runs stays */
        {"POST " NS "/pods", "{'metadata':{'name':'q'},'spec':{'containers':[{'name':'c','image':'i'}]}}", 201, ""},
        {"POST " NS "/pods", "{'metadata':{'name':'r'},'spec':{'containers':[{'name':'c','image':'i'}]}}", 201, ""},
    };
    struct client c = {.status = 0};
    expect_all(*state, rows, ARRAY_LEN(rows));

    client_send(*state, &c, "PATCH " NS, "application/json", "application/merge-patch+json",
                SLICE("{\"metadata\":{\"labels\":{\"" PS "enforce\":\"restricted\"}}}"));
    assert_int_equal(c.warning_count, 3);
    assert_non_null(strstr(c.all_warnings.data, "q (and 1 other pod): allowPrivilegeEscalation"));
    client_release(&c);
    expect(*state, "PATCH " NS, "{'metadata':{'labels':{'" PS "enforce':'baseline','" PS "enforce-version':'v1.30'}}}",
           200, "Warning: existing pods");
}

static void the_namespace_is_checked_first(void **state)
{
    static const struct expectation rows[] = {
        {"POST /api/v1/namespaces/shop/pods", WITH("'serviceAccountName':'a'"), 404, "namespaces \\'shop\\' not found"},
        {"POST /api/v1/namespaces", "{'metadata':{'name':'shop'}}", 201, ""},
        {"DELETE /api/v1/namespaces/shop", "", 200, ""},
        {"POST /api/v1/namespaces/shop/pods", WITH("'serviceAccountName':'a'"), 403, "'reason':'NamespaceTerminating'"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

/* --- flags --- */

static void flags(void **state)
{
    struct err why;
    uint64_t on;
    (void)state;
    assert_ok(admission_plugins_parse(NULL, NULL, &on, &why));
    assert_true(admission_plugin_runs(on, "LimitRanger"));
    assert_false(admission_plugin_runs(on, "AlwaysPullImages"));
    assert_ok(admission_plugins_parse("AlwaysPullImages,NodeRestriction", "LimitRanger", &on, &why));
    assert_false(admission_plugin_runs(on, "LimitRanger"));
    assert_true(admission_plugin_runs(on, "AlwaysPullImages"));
    assert_int_equal(admission_plugins_parse("Nonsense", NULL, &on, &why), ERR_BAD_REQUEST);
    assert_string_equal(why.message, "--enable-admission-plugins plugin \"Nonsense\" is unknown");
    assert_int_equal(admission_plugins_parse("Priority", "Priority", &on, &why), ERR_BAD_REQUEST);
    assert_non_null(
        strstr(why.message, "Priority in enable-admission-plugins and disable-admission-plugins overlapped"));
}

static void asked_for(void **state)
{
    struct fixture *f = *state;
    struct apiserver *usual = f->api, *second = NULL;
    bool closed = false;
    struct apiserver_options o = {.store = (struct store_client *)&f->d,
                                  .enabled_plugins =
                                      "AlwaysPullImages,DenyServiceExternalIPs,LimitPodHardAntiAffinityTopology",
                                  .disabled_plugins = "PodSecurity"};
    static const struct expectation rows[] = {
        LABEL("'" PS "enforce':'restricted'"),
        {DRY, POD(",'imagePullPolicy':'Never'"), 201, "'imagePullPolicy':'Always'"},
        {DRY, WITH("'volumes':[{'name':'v','image':{'reference':'r:1','pullPolicy':'Never'}}]"), 201,
         "'pullPolicy':'Always'"},
        {"PATCH " NS "/pods/old", "{'metadata':{'labels':{'a':'b'}}}", 200, "'imagePullPolicy':'Never'"},
        {"PATCH " NS "/pods/old", "{'spec':{'containers':[{'name':'c','image':'other','imagePullPolicy':'Never'}]}}",
         422, "pod updates may not change"},
        {"PATCH " NS "/pods/old/ephemeralcontainers", "{'spec':{'ephemeralContainers':[{'name':'e','image':'i:1'}]}}",
         200, "'imagePullPolicy':'Always'"},
        {"GET " NS "/pods/old", "", 200, "'imagePullPolicy':'Never'"},
        {"POST " NS "/services", "{'metadata':{'name':'s'},'spec':{'externalIPs':['1.2.3.4'],'ports':[{'port':1}]}}",
         403, "services \\'s\\' is forbidden: Use of external IPs is denied by admission control'"},
        {DRY,
         WITH("'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{'topologyKey':'zone',"
              "'labelSelector':{}}]}}"),
         403, "has TopologyKey zone but only key kubernetes.io/hostname is allowed"},
    };
    expect(f, "POST " NS "/pods",
           "{'metadata':{'name':'old'},'spec':{'containers':[{'name':'c','image':'i','imagePullPolicy':'Never'}]}}",
           201, "");
    assert_ok(apiserver_new(&f->d.env, &o, &second, NULL));
    direct_run_ms(&f->d, 1000);
    f->api = second;
    expect_all(f, rows, ARRAY_LEN(rows));
    f->api = usual;
    expect(f, DRY, POD(",'imagePullPolicy':'Never'"), 403, "violates PodSecurity");
    apiserver_close(second, on_closed, &closed);
    direct_run_ms(&f->d, 100);
    assert_true(closed);
}

static const struct json *find_class(const struct admission_view *view, UNUSED const struct kind *k,
                                     UNUSED struct slice namespace, UNUSED struct slice name)
{
    return parse(view->impl, "{\"overhead\":{\"podFixed\":{\"cpu\":\"1\"}}}");
}

/* Webhooks change a pod between a plugin's two phases, so neither phase can rely on the other. */
static void each_phase_refuses_by_itself(UNUSED void **state)
{
    static const struct {
        int (*phase)(const struct admission *a, struct failure *f);
        const char *pod;
        int code;
    } rows[] = {
        {admission_pull_validate, POD(",'imagePullPolicy':'Always'"), 0},
        {admission_pull_validate, POD(",'imagePullPolicy':'Never'"), ERR_FORBIDDEN},
        {admission_pull_validate, "{'spec':{'volumes':[{'image':{'pullPolicy':'Never'}}]}}", ERR_FORBIDDEN},
        {admission_runtime_change, WITH("'runtimeClassName':'vm','overhead':{'cpu':'1'}"), 0},
        {admission_runtime_change, WITH("'runtimeClassName':'vm','overhead':{'cpu':'2'}"), ERR_FORBIDDEN},
        {admission_runtime_validate, WITH("'runtimeClassName':'vm','overhead':{'cpu':'1'}"), 0},
        {admission_runtime_validate, WITH("'runtimeClassName':'vm','overhead':{'cpu':'2'}"), ERR_FORBIDDEN},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        const struct admission_view view = {.get = find_class, .impl = d};
        const struct verb_facts facts = {.kind = &kind_pod, .view = &view};
        struct failure failure = {.code = 0};
        char *pod = quoted(rows[i].pod);

        assert_int_equal(rows[i].phase(&(struct admission){&facts, d, parse(d, pod), NULL}, &failure), rows[i].code);

        failure_release(&failure);
        mem_free(pod);
        json_doc_free(d);
    }
}

static const struct json *find_guard(const struct admission_view *view, UNUSED const struct kind *k,
                                     struct slice namespace, struct slice name)
{
    SCOPED_TEXT char *map = quoted("{'metadata':{'namespace':'edge','name':'guard'},'data':{'block-cidrs':'::/0'}}");
    return slice_is(namespace, "edge") && slice_is(name, "guard") ? parse(view->impl, map) : NULL;
}

/* The view cannot list. */
static void a_class_reads_only_the_config_map_that_it_names(UNUSED void **state)
{
    static const struct {
        const char *named;
        int code;
    } rows[] = {{"none", 0}, {"edge/missing", 0}, {"edge/guard", ERR_FORBIDDEN}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        const struct admission_view view = {.get = find_guard, .impl = d};
        const struct verb_facts facts = {.kind = &kind_ingressclass, .view = &view};
        struct failure failure = {};
        SCOPED_TEXT char *text = mem_printf("{'metadata':{'name':'nginx','annotations':{'keelson.io/serve':'true',"
                                            "'keelson.io/nginx-configmap':'%s'}},"
                                            "'spec':{'controller':'k8s.io/ingress-nginx'}}",
                                            rows[i].named);
        SCOPED_TEXT char *class = quoted(text);

        assert_int_equal(admission_validate(&(struct admission){&facts, d, parse(d, class), NULL}, &failure),
                         rows[i].code);
        failure_release(&failure);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_phase_refuses_by_itself),
        cmocka_unit_test(a_class_reads_only_the_config_map_that_it_names),
        cmocka_unit_test_setup_teardown(host_ports, setup, teardown),
        cmocka_unit_test_setup_teardown(limit_ranges, setup, teardown),
        cmocka_unit_test_setup_teardown(priorities, setup, teardown),
        cmocka_unit_test_setup_teardown(runtime_classes, setup, teardown),
        cmocka_unit_test_setup_teardown(pod_security, setup, teardown),
        cmocka_unit_test_setup_teardown(the_namespace_is_checked_first, setup, teardown),
        cmocka_unit_test(flags),
        cmocka_unit_test_setup_teardown(asked_for, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
