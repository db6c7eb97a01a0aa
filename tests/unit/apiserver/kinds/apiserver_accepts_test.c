/* Valid input that is easily refused, and what becomes of it: manifests of public projects have all of it. */
#include "tests/support/api/api_fixture.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/subresource.h"

#define NS "/api/v1/namespaces/default"
#define POD(more) "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i:1'" more "}]}}"
#define POD_WITH(more) "{'metadata':{'name':'p'},'spec':{" more ",'containers':[{'name':'c','image':'i:1'}]}}"
#define KEPT(finalizer) "{'metadata':{'name':'k','finalizers':['" finalizer "']}}"
#define SET(mount)                                                                                                     \
    "{'metadata':{'name':'s'},'spec':{'serviceName':'s','selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{" \
    "'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i:1','volumeMounts':[{'name':'" mount              \
    "','mountPath':"                                                                                                   \
    "'/data'}]}]}},'volumeClaimTemplates':[{'metadata':{'name':'data'},'spec':{'accessModes':['ReadWriteOnce'],"       \
    "'resources':{'requests':{'storage':'1Gi'}}}}]}}"

static const struct {
    const char *line, *body;
    int status;
    const char *answer, *warning; /* what stands in them; NULL: anything */
} cases[] = {
    {"POST /apis/apps/v1/namespaces/default/statefulsets", SET("data"), 201, NULL, NULL},
    {"POST /apis/apps/v1/namespaces/default/statefulsets", SET("other"), 422,
     "volumeMounts[0].name: Not found: \\\"other\\\"", NULL},
    {"POST /apis/apps/v1/namespaces/default/deployments", SET("data"), 422, "volumeMounts[0].name: Not found", NULL},
    {"POST /apis/coordination.k8s.io/v1/namespaces/default/leases", KEPT("keep"), 201, "'finalizers':['keep']", NULL},
    {"POST /apis/policy/v1/namespaces/default/poddisruptionbudgets", KEPT("keep"), 201, "'finalizers':['keep']", NULL},
    {"POST /apis/policy/v1/namespaces/default/poddisruptionbudgets", KEPT("a b"), 422, "name part must consist", NULL},
    {"POST " NS "/serviceaccounts", KEPT("keep"), 422, "metadata.finalizers[0]: Invalid value", NULL},
    {"POST " NS "/secrets", "{'metadata':{'name':'s'},'data':{'a':'aGVs\\nbG8=\\r\\n'}}", 201, "'a':'aGVsbG8='", NULL},
    {"POST " NS "/configmaps", "{'metadata':{'name':'s'},'binaryData':{'a':'aGVs\\nbG8='}}", 201, "'a':'aGVsbG8='",
     NULL},
    {"POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
     "{'metadata':{'name':'w'},'webhooks':[{'name':'a.b.c','sideEffects':'None','admissionReviewVersions':['v1'],"
     "'clientConfig':{'url':'https://x.example/','caBundle':'LS0t\\nLS0t'}}]}",
     201, "'caBundle':'LS0tLS0t'", NULL},
    {"POST " NS "/secrets", "{'metadata':{'name':'s'},'data':{'a':'aG\\nV!'}}", 400,
     "illegal base64 data at input byte 4", NULL},
    {"POST " NS "/secrets", "{'metadata':{'name':'s'},'type':'kubernetes.io/tls','data':{'tls.crt':'','tls.key':''}}",
     201, NULL, "tls: failed to find any PEM data in certificate input"},
    {"POST /apis/networking.k8s.io/v1/namespaces/default/ingresses",
     "{'metadata':{'name':'i','annotations':{'kubernetes.io/"
     "ingress.class':'x'}},'spec':{'defaultBackend':{'service':{'name':'s',"
     "'port':{'number':80}}}}}",
     201, NULL, "annotation \\\"kubernetes.io/ingress.class\\\" is deprecated, please use "},
    {"POST " NS "/pods", POD(",'env':[{'name':'A','value':'1'},{'name':'A','value':'2'}]"), 201, "'value':'2'",
     "spec.containers[0].env[1]: hides previous definition of \\\"A\\\""},
    {"POST " NS "/pods", POD(",'env':[{'name':'A','value':'1'},{'name':'A','value':'$(A)2'}]"), 201, NULL, ""},
    {"POST " NS "/pods", POD_WITH("'imagePullSecrets':[{'name':'a'},{'name':'a'}]"), 201, NULL,
     "spec.imagePullSecrets[1].name: duplicate name \\\"a\\\""},
    {"POST " NS "/pods", POD_WITH("'hostAliases':[{'ip':'1.1.1.1'},{'ip':'1.1.1.1'}]"), 201, NULL,
     "spec.hostAliases[1].ip: duplicate ip \\\"1.1.1.1\\\""},
    {"POST " NS "/pods",
     POD_WITH("'topologySpreadConstraints':[{'topologyKey':'zone','whenUnsatisfiable':'DoNotSchedule','maxSkew':1}]"),
     201, NULL, "spec.topologySpreadConstraints[0].labelSelector: a null labelSelector results in matching no pod"},
    {"POST " NS "/pods",
     POD_WITH("'affinity':{'podAntiAffinity':{'preferredDuringSchedulingIgnoredDuringExecution':["
              "{'weight':1,'podAffinityTerm':{'topologyKey':'zone'}}]}}"),
     201, NULL,
     "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].podAffinityTerm.labelSelector: "
     "a null labelSelector results in matching no pod"},
    {"POST " NS "/pods",
     POD_WITH("'affinity':{'podAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':["
              "{'topologyKey':'zone','labelSelector':{}}]}}"),
     201, NULL, ""},
    {"POST " NS "/pods", POD_WITH("'volumes':[{'name':'tmp'}]"), 201, "{'name':'tmp','emptyDir':{}}", ""},
    {"POST " NS "/pods", POD_WITH("'terminationGracePeriodSeconds':-1"), 201, "'terminationGracePeriodSeconds':1,",
     "spec.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will be treated as 1"},
    {"POST " NS "/pods", POD_WITH("'nodeSelector':{'beta.kubernetes.io/os':'linux'}"), 201, NULL,
     "spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use \\\"kubernetes.io/os\\\" instead"},
    {"POST " NS "/pods", POD_WITH("'nodeSelector':{'node-role.kubernetes.io/master':''}"), 201, NULL,
     "spec.nodeSelector[node-role.kubernetes.io/master]: use \\\"node-role.kubernetes.io/control-plane\\\" instead"},
    {"POST " NS "/pods",
     "{'metadata':{'name':'p','annotations':{'scheduler.alpha.kubernetes.io/critical-pod':''}},'spec':{'containers':[{"
     "'name':'c','image':'i:1'}]}}",
     201, NULL,
     "metadata.annotations[scheduler.alpha.kubernetes.io/critical-pod]: non-functional in v1.16+; use the "
     "\\\"priorityClassName\\\" field "
     "instead"},
    {"POST " NS "/pods",
     POD_WITH("'topologySpreadConstraints':[{'maxSkew':1,'whenUnsatisfiable':'ScheduleAnyway','topologyKey':"
              "'failure-domain.beta.kubernetes.io/zone'}]"),
     201, NULL,
     "spec.topologySpreadConstraints[0].topologyKey: failure-domain.beta.kubernetes.io/zone is deprecated since v1.17; "
     "use "
     "\\\"topology.kubernetes.io/zone\\\" instead"},
    {"POST /api/v1/persistentvolumes",
     "{'metadata':{'name':'v'},'spec':{'capacity':{'storage':'1Gi'},'accessModes':['ReadWriteOnce'],'hostPath':{'path':"
     "'/x'},"
     "'persistentVolumeReclaimPolicy':'Recycle'}}",
     201, NULL, "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated."},
    {"POST " NS "/pods", POD(",'resources':{'limits':{'cpu':'1 ','memory':'1.1Gi'}}"), 201,
     "'limits':{'cpu':'1','memory':'1181116006400m'}",
     "fractional byte value \\\"1181116006400m\\\" is invalid, must be an integer"},
    {"POST " NS "/pods", POD(",'resources':{'limits':{'cpu':'0.123456789012345678Ei'}}"), 201,
     "'142335986942043632727m'", ""},
    {"POST " NS "/pods", POD(",'ports':[{'containerPort':80.0}]"), 400, "cannot unmarshal number 80.0", ""},
    {"POST " NS "/pods", POD(",'resources':{'requests':{'cpu':0.0001,'memory':'1.5Gi'}}"), 201,
     "'requests':{'cpu':'1m','memory':'1536Mi'}", ""},
    {"POST /api/v1/nodes", "{'metadata':{'name':'n','namespace':'default'}}", 201, "'metadata':{'name':'n','uid'",
     NULL},
    {"POST /api/v1/namespaces", "{'metadata':{'name':'m','namespace':'x'}}", 201, "'metadata':{'name':'m','uid'", NULL},
};

static struct buf quoted(const char *text)
{
    struct buf out = {0};
    buf_append_str(&out, text);
    for (size_t i = 0; i < out.size; i++)
        out.data[i] = out.data[i] == '\'' ? '"' : out.data[i];
    return out;
}

static void test_objects(void **state)
{
    struct fixture *f = *state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct client c = {.status = 0};
        struct buf body = quoted(cases[i].body), wanted = quoted(cases[i].answer == NULL ? "{" : cases[i].answer);
        char *line = mem_printf("%s?dryRun=All", cases[i].line);
        client_send(f, &c, line, NULL, NULL, buf_slice(&body));
        const char *warnings = c.warnings.data == NULL ? "" : c.warnings.data, *warning = cases[i].warning;
        bool told = warning == NULL || (*warning == '\0' ? c.warning_count == 0 : strstr(warnings, warning) != NULL);
        if (c.status != cases[i].status || strstr(c.answer.data, wanted.data) == NULL || !told)
            fail_msg("%s: %d %s\nwarnings: %s", body.data, c.status, c.answer.data, warnings);
        buf_release(&body);
        buf_release(&wanted);
        mem_free(line);
        client_release(&c);
    }
}

#define DEPLOYMENT(missing)                                                                                            \
    "{'metadata':{'name':'d'},'spec':{'strategy':{'rollingUpdate':{'maxUnavailable':" missing "}},'selector':{"        \
    "'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':"  \
    "'i:1'}]}}}}"
#define DEPLOYMENTS "/apis/apps/v1/namespaces/default/deployments"

/* One after the other on one server; each answer has the text in it. */
static void run(struct fixture *f, const char *line, const char *body, int status, const char *text)
{
    struct client c = {.status = 0};
    struct buf sent = quoted(body), wanted = quoted(text);
    client_send(f, &c, line, NULL, strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                buf_slice(&sent));
    direct_run_ms(&f->d, 20);
    if (c.status != status || strstr(c.answer.data, wanted.data) == NULL)
        fail_msg("%s %s: %d %s", line, sent.data, c.status, c.answer.data);
    buf_release(&sent);
    buf_release(&wanted);
    client_release(&c);
}

static void test_shares(void **state)
{
    static const char *const wrong[] = {"'x%'", "'50 %'", "'-5%'", "'%'", "-1"};
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        char *body = mem_printf("%s", DEPLOYMENT("@"));
        struct buf text = {0};
        buf_printf(&text, "%.*s%s%s", (int)(strchr(body, '@') - body), body, wrong[i], strchr(body, '@') + 1);
        run(*state, "POST " DEPLOYMENTS, text.data, 422, "spec.strategy.rollingUpdate.maxUnavailable: Invalid value");
        buf_release(&text);
        mem_free(body);
    }
    run(*state, "POST " DEPLOYMENTS, DEPLOYMENT("'50%'"), 201, "'maxUnavailable':'50%'");
}

/* Through /status goes the status, whatever else is sent. */
static void test_status_alone(void **state)
{
    run(*state, "POST " DEPLOYMENTS, DEPLOYMENT("1"), 201, "{");
    run(*state, "PATCH " DEPLOYMENTS "/d/status",
        "{'metadata':{'labels':{'x':'y'},'annotations':{'seen':'1'}},'spec':{'replicas':7},'status':{'replicas':3}}",
        200, "'replicas':3");
    run(*state, "GET " DEPLOYMENTS "?labelSelector=x%3Dy", "", 200, "'items':[]");
    run(*state, "GET " DEPLOYMENTS "/d", "", 200, "'spec':{'replicas':1,");
}

static struct json *parsed(struct json_doc *d, const char *text)
{
    struct buf body = quoted(text);
    struct json *v;
    assert_ok(json_parse(d, buf_slice(&body), &v, NULL));
    buf_release(&body);
    return v;
}

static bool is_among(const struct kind *k, const char *names)
{
    for (struct slice rest = slice_str(names); rest.size > 0;)
        if (slice_is(slice_cut(&rest, ' '), k->name))
            return true;
    return false;
}

/* The exceptions are those of kube-apiserver 1.34.3, plus Namespace and Ingress. */
static struct json *after_status(struct json_doc *d, const struct kind *k)
{
    struct json *o = parsed(d, "{'metadata':{'name':'x','labels':{'a':'b'}},'spec':{'a':1},'status':{'b':2}}");
    if (is_among(k, "FlowSchema PriorityLevelConfiguration VolumeAttachment ValidatingAdmissionPolicy APIService "
                    "ServiceCIDR ResourceClaim PodCertificateRequest StorageVersionMigration"))
        return o;

    if (!is_among(k, "Deployment Namespace"))
        json_set_str(d, json_at(o, "metadata.labels"), "a", "c");
    if (!is_among(k, "Pod Namespace Ingress"))
        json_set(d, json_get(o, "metadata"), "ownerReferences", parsed(d, "[{'uid':'u'}]"));
    json_set(d, json_get(o, "metadata"), "finalizers", parsed(d, "['a.b/c']"));
    return o;
}

/* The same of each kind that has one. */
static void test_every_status(void **state)
{
    (void)state;
    size_t count = 0;
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        if (kinds_subresource(*k, SLICE("status")) == NULL)
            continue;
        struct json_doc *d = json_doc_new();
        struct verb_facts v = {.kind = *k, .subresource = "status"};
        struct json *old = parsed(d, "{'metadata':{'name':'x','labels':{'a':'b'}},'spec':{'a':1},'status':{'b':1}}"),
                    *sent = parsed(d, "{'metadata':{'name':'x','labels':{'a':'c'},'ownerReferences':[{'uid':'u'}],"
                                      "'finalizers':['a.b/c']},'spec':{'a':2},'status':{'b':2}}");
        struct buf text = {0};
        subresource_keep(&v, d, sent, old);
        json_print(sent, &text);
        if (!json_same(sent, after_status(d, *k)))
            fail_msg("%s: %s", (*k)->name, text.data);
        count++;
        buf_release(&text);
        json_doc_free(d);
    }
    assert_true(count > 10);
}

/* Cloud controllers hold and release a Service in this way. */
static void test_metadata_through_a_status(void **state)
{
#define SERVICE_LIST "/api/v1/namespaces/default/services"
    const char *service = "{'metadata':{'name':'s'},'spec':{'clusterIP':'10.96.0.77','ports':[{'port':80}]}}";
    run(*state, "POST " SERVICE_LIST, service, 201, "{");
    run(*state, "PATCH " SERVICE_LIST "/s/status", "{'metadata':{'labels':{'a':'b'},'finalizers':['a.b/c']}}", 200,
        "{");

    run(*state, "PUT " SERVICE_LIST "/s/status", "{'metadata':{'name':'s'},'status':{}}", 200, "'labels':{'a':'b'}");
    run(*state, "DELETE " SERVICE_LIST "/s", "", 200, "'finalizers':['a.b/c']");

    run(*state, "PATCH " SERVICE_LIST "/s/status", "{'metadata':{'finalizers':null}}", 200, "{");
    run(*state, "POST " SERVICE_LIST, service, 201, "{"); /* its name and its address are free */
}

static void test_status_keeps_pod_security(void **state)
{
    run(*state, "PATCH " NS, "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'baseline'}}}", 200, "{");
    run(*state, "PATCH " NS "/status", "{'metadata':{'labels':null}}", 200, "{");
    run(*state, "POST " NS "/pods", POD_WITH("'hostPID':true"), 403, "violates PodSecurity");
}

/* Finalizers of others hold a namespace beside our own. */
static void test_held_namespace(void **state)
{
    run(*state, "POST /api/v1/namespaces", "{'metadata':{'name':'h'},'spec':{'finalizers':['a.b/c']}}", 201,
        "'finalizers':['a.b/c','kubernetes']");
    run(*state, "DELETE /api/v1/namespaces/h", "", 200, "'phase':'Terminating'");
    run(*state, "PUT /api/v1/namespaces/h/finalize", "{'metadata':{'name':'h'},'spec':{'finalizers':['a.b/c']}}", 200,
        "{");
    run(*state, "GET /api/v1/namespaces/h", "", 200, "'finalizers':['a.b/c']");
    run(*state, "PUT /api/v1/namespaces/h/finalize", "{'metadata':{'name':'h'},'spec':{}}", 200, "{");
    run(*state, "GET /api/v1/namespaces/h", "", 404, "not found");
}

#define RC "/api/v1/namespaces/default/replicationcontrollers"

/* The older way to say what becomes of dependents. */
static void test_orphans(void **state)
{
    static const char body[] =
        "{'metadata':{'name':'r','finalizers':['a.b/c']},'spec':{'selector':{'a':'b'},'template':{"
        "'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i:1'}]}}}}";
    run(*state, "POST " RC, body, 201, "{");
    run(*state, "DELETE " RC "/r", "{'orphanDependents':false}", 202, "'finalizers':['a.b/c']");
    run(*state, "DELETE " RC "/r", "{'orphanDependents':true}", 200, "'finalizers':['a.b/c','orphan']");
}

static void test_sources_and_evictions(void **state)
{
    run(*state, "POST " NS "/events",
        "{'metadata':{'name':'e'},'involvedObject':{'namespace':'default'},'reportingComponent':'me'}", 201, "{");
    run(*state, "GET " NS "/events?fieldSelector=source%3Dme", "", 200, "'name':'e'");
    run(*state, "GET " NS "/events?fieldSelector=source%3Dyou", "", 200, "'items':[]");
    run(*state, "POST " NS "/pods", POD(""), 201, "{");
    run(*state, "POST " NS "/pods/p/eviction",
        "{'apiVersion':'policy/v1beta1','kind':'Eviction','metadata':{'name':'p'}}", 201, "Success");
}

static void test_pretty(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *query, *agent;
        bool pretty;
    } asked[] = {
        {"", "kubectl/v1", false}, {"", "curl/8", true}, {"?pretty=0", "curl/8", false}, {"?pretty=true", "x", true}};
    run(f, "POST " NS "/configmaps", "{'metadata':{'name':'c'},'data':{'a':'{\\'x\\':[1,2]}'},'binaryData':{}}", 201,
        "{");
    for (size_t i = 0; i < ARRAY_LEN(asked); i++) {
        struct client c = {.headers = {{SLICE("User-Agent"), slice_str(asked[i].agent)}}, .header_count = 1};
        char *line = mem_printf("GET " NS "/configmaps%s", asked[i].query);
        client_send(f, &c, line, NULL, NULL, SLICE(""));
        bool pretty =
            strstr(c.answer.data,
                   "{\n  \"kind\": \"ConfigMapList\",\n  \"apiVersion\": \"v1\",\n  \"metadata\": {\n") != NULL &&
            strstr(c.answer.data, "\n        \"a\": \"{\\\"x\\\":[1,2]}\"\n") != NULL;
        if (pretty != asked[i].pretty)
            fail_msg("%s %s: %s", line, asked[i].agent, c.answer.data);
        mem_free(line);
        client_release(&c);
    }
}

static void test_discovery(void **state)
{
    run(*state, "GET /", "", 200, "'/apis/apps','/apis/apps/v1'");
    run(*state, "GET /apis/apps/v1", "", 200, "'storageVersionHash':'");
}

static void test_selectors(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *selector;
        int status;
        const char *found;
    } selectors[] = {{"rank%3E1", 200, "two"},
                     {"rank%3C2", 200, "one"},
                     {"rank%3E2", 200, NULL},
                     {"rank%3E0,rank%3C2", 200, "one"},
                     {"rank%3E-1", 400, "a valid label must"},
                     {"rank%3Ex", 400, "must be an integer"},
                     {"none%3E1", 200, NULL}};
    assert_int_equal(
        ask(f, "POST " NS "/configmaps", "{\"metadata\":{\"name\":\"one\",\"labels\":{\"rank\":\"1\"}}}", NULL, NULL),
        201);
    assert_int_equal(
        ask(f, "POST " NS "/configmaps", "{\"metadata\":{\"name\":\"two\",\"labels\":{\"rank\":\"2\"}}}", NULL, NULL),
        201);
    for (size_t i = 0; i < ARRAY_LEN(selectors); i++) {
        struct client c = {.status = 0};
        char *line = mem_printf("GET " NS "/configmaps?labelSelector=%s", selectors[i].selector);
        client_send(f, &c, line, NULL, NULL, SLICE(""));
        const char *found = selectors[i].found == NULL ? "\"items\":[]" : selectors[i].found;
        bool both = strstr(c.answer.data, "\"one\"") != NULL && strstr(c.answer.data, "\"two\"") != NULL;
        if (c.status != selectors[i].status || strstr(c.answer.data, found) == NULL || both)
            fail_msg("%s: %d %s", line, c.status, c.answer.data);
        mem_free(line);
        client_release(&c);
    }
}

#define PODS NS "/pods"

/* What may change of a pod, and in which direction. */
static void test_pod_changes(void **state)
{
    run(*state, "POST " PODS, POD(""), 201, "'terminationGracePeriodSeconds':30");
    run(*state, "PATCH " PODS "/p", "{'spec':{'terminationGracePeriodSeconds':31}}", 422,
        "spec: Forbidden: pod updates may not change fields");
    run(*state, "PATCH " PODS "/p", "{'spec':{'activeDeadlineSeconds':50}}", 200, "'activeDeadlineSeconds':50");
    run(*state, "PATCH " PODS "/p", "{'spec':{'activeDeadlineSeconds':40}}", 200, "'activeDeadlineSeconds':40");
    run(*state, "PATCH " PODS "/p", "{'spec':{'activeDeadlineSeconds':50}}", 422,
        "spec.activeDeadlineSeconds: Invalid value: 50: must be less than or equal to previous value");
    run(*state, "PATCH " PODS "/p", "{'spec':{'activeDeadlineSeconds':null}}", 422,
        "must not update from a positive integer to nil value");
    run(*state, "PATCH " PODS "/p", "{'spec':{'tolerations':[{'key':'z','operator':'Exists'}]}}", 200,
        "'tolerations':[{'key':'z','operator':'Exists'},{'key':'node.kubernetes.io/not-ready'");
    run(*state, "PATCH " PODS "/p", "{'spec':{'tolerations':[]}}", 422,
        "existing toleration can not be modified except its tolerationSeconds");
    run(*state, "PATCH " PODS "/p", "{'spec':{'schedulingGates':[{'name':'a'}]}}", 422,
        "only deletion is allowed, but found new scheduling gate");
    run(*state, "PATCH " PODS "/p", "{'metadata':{'deletionTimestamp':'2030-01-02T03:04:05Z'}}", 422,
        "metadata.deletionTimestamp: Invalid value: \\'2030-01-02T03:04:05Z\\': field is immutable");
    run(*state, "PATCH " PODS "/p/status", "{'status':{'podIP':'10.1.1.1'}}", 200, "'podIPs':[{'ip':'10.1.1.1'}]");
    run(*state, "POST " PODS,
        "{'metadata':{'name':'g'},'spec':{'schedulingGates':[{'name':'a'}],'nodeSelector':{'a':'b'},'containers':[{'"
        "name':'c',"
        "'image':'i'}]}}",
        201, "{");
    run(*state, "PATCH " PODS "/g", "{'spec':{'nodeSelector':{'c':'d'}}}", 200, "'nodeSelector':{'a':'b','c':'d'}");
    run(*state, "PATCH " PODS "/g", "{'spec':{'nodeSelector':{'a':'x'}}}", 422,
        "only additions to spec.nodeSelector are allowed");
}

/* What the server makes of what was not said, or was said in another way. */
static void test_filled_in(void **state)
{
    static const struct {
        const char *line, *body, *answer;
    } rows[] = {
        {"POST " NS "/secrets", "{'metadata':{'name':'s'},'stringData':{'a':'1'}}",
         "'fieldsV1':{'f:data':{'.':{},'f:a':{}},'f:type':{}}"},
        {"POST /apis/batch/v1/namespaces/default/jobs",
         "{'metadata':{'name':'j'},'spec':{'template':{'metadata':{'labels':{'a':'b'}},'spec':{'restartPolicy':'Never',"
         "'containers':[{'name':'c',"
         "'image':'i'}]}}}}",
         "'labels':{'a':'b','batch.kubernetes.io/controller-uid'"},
        {"POST " PODS, POD(",'resources':{'limits':{'cpu':1,'memory':0}}"), "'qosClass':'Burstable'"},
        {"POST " PODS, POD(",'resources':{'requests':{'cpu':0}}"), "'qosClass':'BestEffort'"},
        {"POST " PODS, POD(",'resources':{'limits':{'cpu':1,'memory':'1Gi'}}"), "'qosClass':'Guaranteed'"},
        {"POST " PODS, "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'PROJECT_ID/x:latest'}]}}",
         "'imagePullPolicy':'IfNotPresent'"},
        {"POST " PODS, "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'ko://x.y/z'}]}}",
         "'imagePullPolicy':'IfNotPresent'"},
        {"POST " PODS, "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'Reg.io:5000/a/b_c'}]}}",
         "'imagePullPolicy':'Always'"},
        {"POST " PODS, "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'localhost:5000/a:1'}]}}",
         "'imagePullPolicy':'IfNotPresent'"},
        {"POST /apis/apps/v1/namespaces/default/statefulsets",
         "{'metadata':{'name':'s'},'spec':{'updateStrategy':{'type':'RollingUpdate'},'selector':{'matchLabels':{'a':'b'"
         "}},'template':{'metadata':{"
         "'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}}",
         "'updateStrategy':{'type':'RollingUpdate'},"},
        /* in a pod, not in a template */
        {"POST " PODS,
         "{'metadata':{'name':'p'},'spec':{'hostNetwork':true,'containers':[{'name':'c','image':'i','ports':[{"
         "'containerPort':7946}]}]}}",
         "'ports':[{'hostPort':7946,'containerPort':7946,'protocol':'TCP'}]"},
        {"POST /apis/apps/v1/namespaces/default/daemonsets",
         "{'metadata':{'name':'s'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'"
         "b'}},'spec':{'hostNetwork':true,'containers':[{'name':'c','image':'i','ports':[{'containerPort':7946}]}]}}}}",
         "'ports':[{'containerPort':7946,'protocol':'TCP'}]"},
        {"POST /apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers",
         "{'metadata':{'name':'h'},'spec':{'maxReplicas':2,'targetCPUUtilizationPercentage':50,'scaleTargetRef':{'"
         "apiVersion':'a/v1','kind'"
         ":'a','name':'b'}}}",
         "'f:targetCPUUtilizationPercentage':{}"},
        {"POST /api/v1/nodes", "{'metadata':{'name':'n'},'spec':{'podCIDR':'10.1.0.0/24'}}",
         "'podCIDRs':['10.1.0.0/24']"},
        {"POST /apis/rbac.authorization.k8s.io/v1/clusterroles", "{'metadata':{'name':'r'}}", "'rules':null"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *line = mem_printf("%s?dryRun=All", rows[i].line);
        run(*state, line, rows[i].body, 201, rows[i].answer);
        mem_free(line);
    }
}

/* Changes that Kubernetes does not allow. */
static void test_kept(void **state)
{
    run(*state, "POST /api/v1/nodes", "{'metadata':{'name':'n'},'spec':{'podCIDR':'10.1.0.0/24'}}", 201, "{");
    run(*state, "PATCH /api/v1/nodes/n", "{'spec':{'podCIDR':'10.2.0.0/24'}}", 422,
        "node updates may not change podCIDR except from");
    run(*state, "PATCH /api/v1/nodes/n", "{'spec':{'unschedulable':true}}", 200, "'unschedulable':true");
    run(*state, "POST /apis/apps/v1/namespaces/default/statefulsets", SET("data"), 201, "{");
    run(*state, "PATCH /apis/apps/v1/namespaces/default/statefulsets/s", "{'spec':{'serviceName':'other'}}", 422,
        "spec.serviceName: Invalid value");
    run(*state, "POST " DEPLOYMENTS, DEPLOYMENT("1"), 201, "{");
    run(*state, "PUT " DEPLOYMENTS "/d/scale", "{}", 400, "name must be provided");
    run(*state, "PATCH " DEPLOYMENTS "/d/status", "{'status':{'replicas':-1}}", 422,
        "status.replicas: Invalid value: -1: must be greater than or equal to 0");
    run(*state, "GET " DEPLOYMENTS "/d", "", 200, "'replicas':1,");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_objects, setup, teardown),
        cmocka_unit_test_setup_teardown(test_selectors, setup, teardown),
        cmocka_unit_test_setup_teardown(test_shares, setup, teardown),
        cmocka_unit_test_setup_teardown(test_status_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_metadata_through_a_status, setup, teardown),
        cmocka_unit_test_setup_teardown(test_status_keeps_pod_security, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pod_changes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_filled_in, setup, teardown),
        cmocka_unit_test_setup_teardown(test_kept, setup, teardown),
        cmocka_unit_test(test_every_status),
        cmocka_unit_test_setup_teardown(test_held_namespace, setup, teardown),
        cmocka_unit_test_setup_teardown(test_orphans, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sources_and_evictions, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pretty, setup, teardown),
        cmocka_unit_test_setup_teardown(test_discovery, setup, teardown),
    };
    return RUN_TESTS(tests);
}
