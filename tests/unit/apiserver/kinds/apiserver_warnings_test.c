/* A field without effect gets one Warning header for the user who set it, and an Event. */
#include "tests/support/api/api_fixture.h"

#include <stdio.h>

#define NS "/api/v1/namespaces/default"
#define POLICIES "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies"
#define RUNTIMES "/apis/node.k8s.io/v1/runtimeclasses"
#define DRIVERS "/apis/storage.k8s.io/v1/csidrivers"
#define DRIVER(name) "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"seLinuxMount\":true}}"
#define WINDOWS(user) "\"securityContext\":{\"windowsOptions\":{\"runAsUserName\":\"" user "\"}}"
#define ONLY_LINUX "securityContext.windowsOptions: nodes run only Linux: the pod runs without these options"
#define POD(spec)                                                                                                      \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{" spec "\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"}]}}"
#define TEMPLATE(spec)                                                                                                 \
    "{\"metadata\":{\"name\":\"d\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},\"template\":{"             \
    "\"metadata\":"                                                                                                    \
    "{\"labels\":{\"a\":\"b\"}},\"spec\":{" spec "\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"}]}}}}"

/* `user` NULL: an administrator. `text` NULL: no warning. Each line of `text` is a part of one warning. */
static void expect(struct fixture *f, const char *user, const char *line, const char *body, int status,
                   const char *text)
{
    struct client c = {.status = 0};
    if (user != NULL) {
        (void)snprintf(c.peer.common_name, sizeof c.peer.common_name, "%s", user);
        memcpy(c.peer.organizations[0], "system:masters", 15);
        c.peer.organization_count = 1;
    }
    client_send(f, &c, line, NULL, strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                slice_str(body));
    size_t count = 0;
    bool right = true;
    for (struct slice rest = slice_str(text == NULL ? "" : text); rest.size > 0; count++) {
        const struct slice part = slice_cut(&rest, '\n');
        right &= c.warning_count > 0 && memmem(c.all_warnings.data, c.all_warnings.size, part.data, part.size) != NULL;
    }
    if (c.status != status || !right || c.warning_count != count)
        fail_msg("%s %s: %d, %zu warnings: %s", line, body, c.status, c.warning_count,
                 c.all_warnings.data == NULL ? "" : c.all_warnings.data);
    client_release(&c);
}

static void test_kinds(void **state)
{
    struct fixture *f = *state;
    expect(f, NULL, "POST " NS "/configmaps", "{\"metadata\":{\"name\":\"c\"}}", 201, NULL);
    expect(f, NULL, "POST " POLICIES, "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"podSelector\":{}}}", 201, NULL);
    expect(f, NULL, "POST " RUNTIMES, "{\"metadata\":{\"name\":\"q\"},\"handler\":\"h\"}", 201, NULL);
    expect(f, NULL, "POST " NS "/resourcequotas", "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"pods\":1}}}",
           201, NULL);
    expect(f, NULL, "POST " NS "/secrets", "{\"metadata\":{\"name\":\"o\"}}", 201, NULL);
    expect(f, NULL, "POST " NS "/secrets",
           "{\"metadata\":{\"name\":\"t\",\"annotations\":{\"kubernetes.io/service-account.name\":\"x\"}},"
           "\"type\":\"kubernetes.io/service-account-token\"}",
           201, "\"type: no token is generated: this apiserver has no --service-account-key-file");
    expect(f, NULL, "PATCH /api/v1/namespaces/default",
           "{\"metadata\":{\"labels\":{\"pod-security.kubernetes.io/enforce\":\"restricted\"}}}", 200, NULL);
}

/* The fields of pods, wherever a pod is described; what is told is told again when it changes, to people alone. */
static void test_pods(void **state)
{
    struct fixture *f = *state;
    static const char unserved[] = POD(WINDOWS("1") ",");
    expect(f, NULL, "POST " NS "/pods?dryRun=All", POD(""), 201, NULL);
    expect(f, NULL, "POST " NS "/pods?dryRun=All", POD("\"affinity\":{\"podAffinity\":{}},"), 201, NULL);
    expect(f, NULL, "POST " NS "/pods?dryRun=All",
           POD("\"volumes\":[{\"name\":\"a\",\"emptyDir\":{\"medium\":\"Memory\","
               "\"sizeLimit\":\"1Mi\"}}],"),
           201, NULL);
    expect(f, NULL, "POST " NS "/pods?dryRun=All",
           POD("\"volumes\":[{\"name\":\"a\",\"emptyDir\":{}},{\"name\":\"b\","
               "\"emptyDir\":{\"sizeLimit\":\"1Mi\"}}],"),
           201, NULL);
    expect(f, NULL, "POST " NS "/pods?dryRun=All",
           POD("\"volumes\":[{\"name\":\"a\",\"rbd\":{\"monitors\":[\"m\"],\"image\":\"i\"}}],"), 201,
           "\"spec.volumes[0].rbd: deprecated in v1.28, non-functional in v1.31+\"\n\"spec.volumes[0]: this volume "
           "type is not supported");
    static const struct {
        const char *first, *second, *what; /* two ports */
    } ports[] = {
        {"", "", "duplicate"},
        {"", ",\"protocol\":\"UDP\"", NULL},
        {",\"hostPort\":8", "", "overlapping"},
        {",\"hostPort\":8", ",\"hostPort\":9", NULL},
        {",\"hostPort\":8,\"hostIP\":\"1.1.1.1\"", ",\"hostPort\":8", "dangerously ambiguous"},
        {",\"hostPort\":8,\"hostIP\":\"1.1.1.1\"", ",\"hostPort\":8,\"hostIP\":\"1.1.1.2\"", NULL},
    };
    for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
        char *body =
            mem_printf("{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:1\","
                       "\"ports\":[{\"containerPort\":80%s}]},{\"name\":\"d\",\"image\":\"i:1\",\"ports\":["
                       "{\"containerPort\":80%s}]}]}}",
                       ports[i].first, ports[i].second);
        char *text = ports[i].what == NULL ? NULL
                                           : mem_printf("\"spec.containers[1].ports[0]: %s port definition with "
                                                        "spec.containers[0].ports[0]\"",
                                                        ports[i].what);
        expect(f, NULL, "POST " NS "/pods?dryRun=All", body, 201, text);
        mem_free(body);
        mem_free(text);
    }
    expect(f, NULL, "POST " NS "/services?dryRun=All",
           "{\"metadata\":{\"name\":\"s\"},\"spec\":{\"externalName\":\"a.b\",\"ports\":[{\"port\":80}]}}", 201,
           "spec.externalName is ignored when spec.type is not");
    expect(f, NULL, "POST /apis/apps/v1/namespaces/default/deployments", TEMPLATE(WINDOWS("1") ","), 201,
           "\"spec.template.spec." ONLY_LINUX "\"");
    expect(f, NULL, "PATCH /apis/apps/v1/namespaces/default/deployments/d",
           "{\"spec\":{\"template\":{\"spec\":{" WINDOWS("2") "}}}}", 200, ONLY_LINUX);
    expect(f, "system:serviceaccount:a:b", "POST " NS "/pods?dryRun=All", unserved, 201, ONLY_LINUX);
    expect(f, NULL, "POST " NS "/pods", unserved, 201, "\"spec." ONLY_LINUX);
    expect(f, NULL, "PATCH " NS "/pods/p", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200, NULL);
    expect(f, "system:kube-controller-manager", "DELETE " NS "/pods/p?gracePeriodSeconds=0", "", 200, NULL);
    expect(f, "system:kube-controller-manager", "POST " NS "/pods", unserved, 201, NULL);
}

#define PODS NS "/pods"
#define CLAIMS NS "/persistentvolumeclaims"
#define VOLUMES "/api/v1/persistentvolumes"
#define SCALERS "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
#define SETS "/apis/apps/v1/namespaces/default/statefulsets"

/* Specs are written with ' for ". */
static const struct {
    const char *path, *spec, *warnings;
} rows[] = {
    {DRIVERS, "{'seLinuxMount':true}", "spec.seLinuxMount: "},
    {DRIVERS, "{'seLinuxMount':false}", NULL},
    {SCALERS,
     "{'scaleTargetRef':{'apiVersion':'apps/"
     "v1','kind':'Deployment','name':'d'},'maxReplicas':2,'metrics':[{'type':'Pods','pods':{'metric':{'name':'m'},'"
     "target':{'type':'AverageValue','averageValue':'1'}}}]}",
     NULL},
    {SCALERS,
     "{'scaleTargetRef':{'apiVersion':'apps/"
     "v1','kind':'Deployment','name':'d'},'maxReplicas':2,'metrics':[{'type':'External','external':{'metric':{'name':'"
     "m'},'target':{'type':'AverageValue','averageValue':'1'}}}]}",
     NULL},
    {SCALERS,
     "{'scaleTargetRef':{'apiVersion':'apps/"
     "v1','kind':'Deployment','name':'d'},'maxReplicas':2,'metrics':[{'type':'Object','object':{'metric':{'name':'m'},'"
     "target':{'type':'AverageValue','averageValue':'1'},'describedObject':{'kind':'Service','name':'s'}}}]}",
     NULL},
    {SCALERS,
     "{'scaleTargetRef':{'apiVersion':'apps/"
     "v1','kind':'Deployment','name':'d'},'maxReplicas':2,'metrics':[{'type':'Resource','resource':{'name':'cpu','"
     "target':{'type':'AverageValue','averageValue':'1'}}}]}",
     NULL},
    {VOLUMES, "{'accessModes':['ReadWriteOnce'],'capacity':{'storage':'1Gi'},'fc':{'wwids':['w']}}",
     "spec: this volume type"},
    {VOLUMES,
     "{'accessModes':['ReadWriteOnce'],'capacity':{'storage':'1Gi'},'csi':{'driver':'a.b','volumeHandle':'h'}}", NULL},
    {VOLUMES,
     "{'accessModes':['ReadWriteOnce'],'capacity':{'storage':'1Gi'},'csi':{'driver':'a.b','volumeHandle':'h'},'"
     "volumeAttributesClassName':'gold'}",
     NULL},
    {CLAIMS,
     "{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}},'volumeAttributesClassName':'gold'}",
     NULL},
    {SETS,
     "{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'"
     "c','image':'i:1'}]}},'volumeClaimTemplates':[{'metadata':{'name':'v'},'spec':{'accessModes':['ReadWriteOnce'],'"
     "resources':{'requests':{'storage':'1Gi'}},'volumeAttributesClassName':'gold'}}]}",
     NULL},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'resourceClaims':[{'name':'g','resourceClaimName':'g'}]}", NULL},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'resources':{'limits':{'cpu':'1'}}}", NULL},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'a','emptyDir':{'medium':'Tape'}}]}",
     "spec.volumes[0].emptyDir.medium: "},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'os':{'name':'windows'}}", "spec.os.name: "},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'os':{'name':'linux'}}", NULL},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'securityContext':{'windowsOptions':{'runAsUserName':'u'}}}",
     "spec.securityContext.windowsOptions: "},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'securityContext':{'sysctls':[{'name':'net.core.somaxconn','value':'1'"
     "}]}}",
     "spec.securityContext.sysctls[0].name: "},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'securityContext':{'sysctls':[{'name':'net.ipv4.tcp_rmem','value':'1'}"
     "]}}",
     NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'securityContext':{'sysctls':[{'name':'net/ipv4/"
     "tcp_wmem','value':'1'}]}}",
     NULL},
    {PODS,
     "{'containers':[{'name':'d','image':'i:1','resources':{'claims':[{'name':'g'}]}}],'resourceClaims':[{'name':'g','"
     "resourceClaimName':'g'}]}",
     NULL},
    {PODS, "{'containers':[{'name':'d','image':'i:1','securityContext':{'procMount':'Unmasked'}}],'hostUsers':false}",
     NULL},
    {PODS, "{'containers':[{'name':'d','image':'i:1','securityContext':{'windowsOptions':{'runAsUserName':'u'}}}]}",
     "spec.containers[0].securityContext.windowsOptions: "},
    {PODS,
     "{'containers':[{'name':'d','image':'i:1','ports':[{'containerPort':81},{'containerPort':80,'hostPort':80,'"
     "protocol':'SCTP'}]}]}",
     NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'initContainers':[{'name':'d','image':'i:1','resources':{'claims':[{'"
     "name':'g'}]}}],'resourceClaims':[{'name':'g','resourceClaimName':'g'}]}",
     NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'initContainers':[{'name':'d','image':'i:1','securityContext':{'"
     "procMount':'Unmasked'}}],'hostUsers':false}",
     NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'initContainers':[{'name':'d','image':'i:1','securityContext':{'"
     "windowsOptions':{'runAsUserName':'u'}}}]}",
     "spec.initContainers[0].securityContext.windowsOptions: "},
    {PODS, "{'containers':[{'name':'d','image':'i:1','securityContext':{'procMount':'Default'}}]}", NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'a','emptyDir':{}},{'name':'b','fc':{'wwids':['w']}"
     "}]}",
     "spec.volumes[1]: "},
    {PODS, "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'a','emptyDir':{}},{'name':'b'}]}", NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'a','emptyDir':{}},{'name':'b','emptyDir':{'medium'"
     ":'HugePages'}}]}",
     NULL},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'a','emptyDir':{}},{'name':'b','projected':{'"
     "sources':[{}]}}]}",
     "(Projected) has no sources provided"},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'b','projected':{'sources':[{'clusterTrustBundle':"
     "{'name':'n','path':'p'}},{'podCertificate':{'signerName':'a.b/c','keyType':'ED25519','keyPath':'p/k'}}]}}]}",
     "(PodCertificate key) with"},
    {PODS,
     "{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'a','emptyDir':{}},{'name':'b','ephemeral':{'"
     "volumeClaimTemplate':{'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}},'"
     "volumeAttributesClassName':'gold'}}}}]}",
     NULL},
};

static void test_rows(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *line = mem_printf("POST %s?dryRun=All", rows[i].path);
        char *body = mem_printf("{'metadata':{'name':'p'},'spec':%s}", rows[i].spec);
        for (char *c = strchr(body, '\''); c != NULL; c = strchr(c, '\''))
            *c = '"';
        expect(*state, NULL, line, body, 201, rows[i].warnings);
        mem_free(line);
        mem_free(body);
    }
}

/* An update is warned only of the list elements that it changes. */
static void test_list_update(void **state)
{
    struct fixture *f = *state;
    expect(f, NULL, "POST /apis/apps/v1/namespaces/default/deployments",
           TEMPLATE("\"volumes\":[{\"name\":\"a\",\"fc\":{\"wwids\":[\"w\"]}}],"), 201,
           "spec.template.spec.volumes[0]: ");
    expect(f, NULL, "PATCH /apis/apps/v1/namespaces/default/deployments/d",
           "{\"spec\":{\"template\":{\"spec\":{\"volumes\":[{\"name\":\"a\",\"fc\":{\"wwids\":[\"w\"]}},{\"name\":"
           "\"b\",\"fc\":{\"wwids\":[\"x\"]}}]}}}}",
           200, "spec.template.spec.volumes[1]: ");
}

/* The one event about an object of that name; `message` NULL: there is none. */
static void expect_event(struct fixture *f, const char *name, const char *message)
{
    struct json_doc *d = json_doc_new();
    struct json *list;
    char *line = mem_printf("GET /api/v1/events?fieldSelector=reason%%3DNotServed,involvedObject.name%%3D%s", name);
    assert_int_equal(ask(f, line, "", d, &list), 200);
    const struct json *events = json_get(list, "items"), *event = json_element(events, 0);
    assert_int_equal(json_size(events), message == NULL ? 0 : 1);
    if (message != NULL) {
        assert_slice_equal(json_string_at(event, "message"), message);
        assert_slice_equal(json_string_at(event, "type"), "Warning");
        assert_true(json_string_at(event, "involvedObject.uid").size > 0);
    }
    mem_free(line);
    json_doc_free(d);
}

/* Who looks at the object later is told, too: once, however often it is written. */
static void test_events(void **state)
{
    struct fixture *f = *state;
    expect(f, NULL, "POST " DRIVERS "?dryRun=All", DRIVER("q"), 201, "seLinuxMount");
    expect_event(f, "q", NULL);
    expect(f, NULL, "POST " DRIVERS, DRIVER("q"), 201, "seLinuxMount");
    expect(f, NULL, "PATCH " DRIVERS "/q", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200, NULL);
    expect_event(
        f, "q",
        "spec.seLinuxMount: SELinux mount options are not supported: volumes are mounted without an SELinux context");
    assert_int_equal(ask(f, "POST " NS "/pods", POD(WINDOWS("1") ","), NULL, NULL), 201);
    expect_event(f, "p", "spec." ONLY_LINUX);
    expect(f, "system:kube-controller-manager", "POST " DRIVERS, DRIVER("l"), 201, NULL);
    expect_event(f, "l", NULL);
    expect(f, NULL, "POST " NS "/configmaps", "{\"metadata\":{\"name\":\"c\"}}", 201, NULL);
    expect_event(f, "c", NULL);
    char *name = mem_printf("%0250d", 1); /* no room behind it */
    char *body = mem_printf("{\"metadata\":{\"name\":\"%s\"},\"spec\":{" WINDOWS(
                                "1") ",\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"}]}}",
                            name);
    expect(f, NULL, "POST " PODS, body, 201, "metadata.name: \n" ONLY_LINUX);
    expect_event(f, name, "spec." ONLY_LINUX);
    mem_free(name);
    mem_free(body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_kinds, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pods, setup, teardown),
        cmocka_unit_test_setup_teardown(test_rows, setup, teardown),
        cmocka_unit_test_setup_teardown(test_list_update, setup, teardown),
        cmocka_unit_test_setup_teardown(test_events, setup, teardown),
    };
    return RUN_TESTS(tests);
}
