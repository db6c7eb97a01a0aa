/* The kinds of dynamic resource allocation, and the rules for pods, volumes and addresses that came after Kubernetes
 * 1.32. The texts are those of Kubernetes' validation. */
#include "tests/support/api/api_expect.h"

#include "common/kube/amounts.h"
#include "tests/support/api/rule_rows.h"

#define NS "/api/v1/namespaces/default"
#define DRA "/apis/resource.k8s.io/v1"
#define CLAIMS DRA "/namespaces/default/resourceclaims"
#define RUN(line, body, rows) rules_run(*state, line, body, rows, ARRAY_LEN(rows))
#define CLAIM(name, more)                                                                                              \
    "{'metadata':{'name':'" name                                                                                       \
    "'},'spec':{'devices':{'requests':[{'name':'r','exactly':{'deviceClassName':'gpu'" more "}}]}}}"
#define ALLOCATION(device)                                                                                             \
    "'allocation':{'devices':{'results':[{'request':'r','driver':'d.io','pool':'p','device':'" device "'}]}}"
#define C "{'name':'c','image':'i'"

static void claim_specs(void **state)
{
#define REQUEST "spec.devices.requests[0]"
#define EXACT(more) "'requests':[{'name':'r','exactly':{'deviceClassName':'gpu'" more "}}]"
    static const struct rule_row rows[] = {
        {"'requests':[{'name':'r'}]", "Required", REQUEST, "exactly one of `exactly` or `firstAvailable`"},
        {EXACT(",'allocationMode':'All','count':2"), "Invalid", REQUEST ".exactly.count", "must not be specified"},
        {EXACT(",'count':-1"), "Invalid", REQUEST ".exactly.count", "must be greater than zero"},
        {EXACT(",'selectors':[{}]"), "Required", REQUEST ".exactly.selectors[0].cel", ""},
        {EXACT(",'selectors':[{'cel':{'expression':'device.zork'}}]"), "Invalid",
         REQUEST ".exactly.selectors[0].cel.expression", "compilation failed"},
        {EXACT(",'selectors':[{'cel':{'expression':'device.driver == `d.io`'}}]"), NULL, NULL, NULL},
        {EXACT(",'adminAccess':true"), "Forbidden", REQUEST ".adminAccess", "label on the containing namespace"},
        {EXACT(",'tolerations':[{'operator':'Exists','value':'v'}]"), "Invalid",
         REQUEST ".exactly.tolerations[0].value", "must be empty for operator"},
        {EXACT("") ",'constraints':[{'requests':['x'],'matchAttribute':'d.io/a'}]", "Invalid",
         "spec.devices.constraints[0].requests[0]", "must be the name of a request"},
        {EXACT("") ",'constraints':[{'matchAttribute':'a'}]", "Invalid", "spec.devices.constraints[0].matchAttribute",
         "a fully qualified name"},
        {EXACT("") ",'config':[{'opaque':{'driver':'d.io','parameters':[1]}}]", "Invalid",
         "spec.devices.config[0].opaque.parameters", "must be a valid JSON object"},
        {"'requests':[{'name':'r','firstAvailable':[{'name':'a','deviceClassName':'x'},{'name':'a','deviceClassName':"
         "'y'}]}]",
         "Duplicate", REQUEST ".firstAvailable[1]", "\"a\""},
        {"'requests':[{'name':'r','firstAvailable':[{'name':'a','deviceClassName':'x'}]}],'config':[{'requests':['r/"
         "a'],'opaque':{'driver':'d.io','parameters':{}}}]",
         NULL, NULL, NULL},
    };
    RUN("POST " CLAIMS, "{'metadata':{'name':'c'},'spec':{'devices':{@}}}", rows);
    expect(*state, "PATCH " NS, "{'metadata':{'labels':{'resource.kubernetes.io/admin-access':'true'}}}", 200, "");
    expect(*state, "POST " CLAIMS, CLAIM("a", ",'adminAccess':true"), 201, "'allocationMode':'ExactCount','count':1");
    expect(*state, "PATCH " CLAIMS "/a", "{'spec':{'devices':{'requests':null}}}", 422,
           "spec: Invalid value: {\\'Devices\\':{\\'Requests\\':null,\\'Constraints\\':null,\\'Config\\':null}}: field "
           "is immutable");
}

static void claim_status(void **state)
{
#define REPORT(device) "'devices':[{'driver':'d.io','pool':'p','device':'" device "'}]"
    static const struct rule_row rows[] = {
        {"'reservedFor':[{'resource':'pods','name':'p','uid':'u'}]", "Forbidden", "status.reservedFor", "is not set"},
        {"'allocation':{'devices':{'results':[{'request':'x','driver':'d.io','pool':'p','device':'a'}]}}", "Invalid",
         "status.allocation.devices.results[0].request", "must be the name of a request"},
        {ALLOCATION("a") "," REPORT("b"), "Invalid", "status.devices[0]", "must be an allocated device"},
    };
    expect(*state, "POST " CLAIMS, CLAIM("a", ""), 201, "");
    RUN("PATCH " CLAIMS "/a/status", "{'status':{@}}", rows);
    expect(*state, "PATCH " CLAIMS "/a/status", "{'status':{" ALLOCATION("a") "," REPORT("a") "}}", 200, "'pool':'p'");
    expect(*state, "PATCH " CLAIMS "/a/status", "{'status':{" ALLOCATION("b") "}}", 422, "field is immutable");
    expect(*state, "PATCH " CLAIMS "/a/status", "{'status':{'allocation':null}}", 200, "'status':{}");
}

static void taint_rules(void **state)
{
#define RULES DRA "/devicetaintrules"
#define TAINT "'taint':{'key':'k','effect':'None'}"
#define THEN "'timeAdded':'2001-01-01T00:00:00Z'"
    static const struct rule_row rows[] = {
        {TAINT ",'deviceSelector':{'driver':'a_b'}", "Invalid", "spec.deviceSelector.driver", "RFC 1123 subdomain"},
        {TAINT ",'deviceSelector':{'pool':''}", "Required", "spec.deviceSelector.pool", ""},
        {TAINT ",'deviceSelector':{'device':'A'}", "Invalid", "spec.deviceSelector.device", "RFC 1123 label"},
        {"'taint':{'key':'k'}", "Required", "spec.taint.effect", ""},
        {TAINT ",'deviceSelector':{}", NULL, NULL, NULL},
    };
    RUN("POST " RULES, "{'metadata':{'name':'c'},'spec':{@}}", rows);

    expect(*state, "POST " RULES, "{'metadata':{'name':'now'},'spec':{" TAINT "}}", 201, "'timeAdded':'");
    expect(*state, "PUT " RULES "/now", "{'metadata':{'name':'now'},'spec':{" TAINT "}}", 422,
           "must be specified for an update");
    expect(*state, "PATCH " RULES "/now/status", "{'status':{'conditions':[{'type':'A','status':'Maybe'}]}}", 422,
           "status.conditions[0].status");

    expect(*state, "POST " RULES, "{'metadata':{'name':'a'},'spec':{'taint':{'key':'k','effect':'None'," THEN "}}}",
           201, THEN);
    expect(*state, "PATCH " RULES "/a", "{'spec':{'taint':{'value':'v'}}}", 200, THEN);
    expect(*state, "PATCH " RULES "/a", "{'spec':{'taint':{'effect':'NoSchedule','timeAdded':'2002-01-01T00:00:00Z'}}}",
           200, "'timeAdded':'2002");
    expect(*state, "PATCH " RULES "/a", "{'spec':{'taint':{'effect':'NoExecute'}}}", 200, "'timeAdded':'202");
}

static void expect_as_driver(struct fixture *f, const char *patch, int status, const char *text)
{
    struct client c = {.peer.common_name = "driver"};
    struct buf sent = filled("{'status':{@}}", patch);
    client_send(f, &c, "PATCH " CLAIMS "/a/status", NULL, "application/merge-patch+json", buf_slice(&sent));
    if (c.status != status || strstr(c.answer.data, text) == NULL)
        fail_msg("%s: %d %s", patch, c.status, c.answer.data);
    client_release(&c);
    buf_release(&sent);
}

static void status_rights(void **state)
{
#define RBAC "/apis/rbac.authorization.k8s.io/v1"
#define STATUS_RULE "{'apiGroups':['resource.k8s.io'],'resources':['resourceclaims/status'],'verbs':['patch']}"
    struct fixture *f = *state;
    expect(f, "POST " CLAIMS, CLAIM("a", ""), 201, "");
    expect(f, "POST " RBAC "/clusterroles", "{'metadata':{'name':'d'},'rules':[" STATUS_RULE "]}", 201, "");
    expect(f, "POST " RBAC "/clusterrolebindings",
           "{'metadata':{'name':'d'},'roleRef':{'kind':'ClusterRole','name':'d'},'subjects':[{'kind':'User','name':"
           "'driver'}]}",
           201, "");
    expect_as_driver(f, ALLOCATION("a"), 422, "resourceclaims/binding");
    expect(f, "PATCH " CLAIMS "/a/status", "{'status':{" ALLOCATION("a") "}}", 200, "");
    expect_as_driver(f, REPORT("a"), 422, "[arbitrary-node:patch]");
    expect(f, "PATCH " RBAC "/clusterroles/d",
           "{'rules':[" STATUS_RULE ",{'apiGroups':['resource.k8s.io'],'resources':['resourceclaims/driver'],"
           "'resourceNames':['d.io'],'verbs':['arbitrary-node:patch']}]}",
           200, "");
    expect_as_driver(f, REPORT("a"), 200, "conditions");
}

static void slices(void **state)
{
#define DEVICE(more) "'nodeName':'n','devices':[{'name':'a'," more "}]"
#define POLICY(policy)                                                                                                 \
    DEVICE("'allowMultipleAllocations':true,'capacity':{'m':{'value':'8','requestPolicy':" policy "}}")
    static const struct rule_row rows[] = {
        {"'devices':[]", "Required", "spec", "exactly one of `nodeName`"},
        {"'nodeName':'n','allNodes':true", "Invalid", "spec", "{`nodeName`, `allNodes`}"},
        {"'perDeviceNodeSelection':true,'devices':[{'name':'a'}]", "Required", "spec.devices[0]", "exactly one of"},
        {DEVICE("'allNodes':true"), "Invalid", "spec.devices[0]", "can only be set if"},
        {DEVICE("'attributes':{'v':{'version':'1.02.3'}}"), "Invalid", "spec.devices[0].attributes[v].version",
         "semver.org"},
        {DEVICE("'attributes':{'v':{'version':'1.0.3-rc-1.0+007'},'d.io/n':{'int':0}}"), NULL, NULL, NULL},
        {DEVICE("'attributes':{'v':{'ints':[1]}}"), "Invalid", "spec.devices[0].attributes[v]", "exactly one value"},
        {DEVICE("'attributes':{'a-b':{'int':1}}"), "Invalid", "spec.devices[0].attributes", "a valid C identifier"},
        {DEVICE("'bindingConditions':['a']"), "Invalid", "spec.devices[0].bindingFailureConditions", "are required"},
        {DEVICE("'consumesCounters':[{'counterSet':'s'}]"), "Required", "spec.devices[0].consumesCounters[0].counters",
         ""},
        {POLICY("{'default':'2','validRange':{'min':'1','step':'2'}}"), "Invalid",
         "spec.devices[0].capacity[m].requestPolicy.validRange.step", "not a multiple of a given step (2) from (1)"},
        {POLICY("{'default':'2','validRange':{'min':'1','step':'0'}}"), "Invalid",
         "spec.devices[0].capacity[m].requestPolicy.validRange.step", "greater than zero"},
        {POLICY("{'default':'2','validValues':['2','9']}"), "Invalid",
         "spec.devices[0].capacity[m].requestPolicy.validValues[1]", "larger than capacity value: 8"},
    };
#define SLICE_OF(more)                                                                                                 \
    "{'metadata':{'name':'s'},'spec':{'driver':'d.io','pool':{'name':'p','resourceSliceCount':1}," more "}}"
    RUN("POST " DRA "/resourceslices", SLICE_OF("@"), rows);
    expect(*state, "POST " DRA "/resourceslices", SLICE_OF(DEVICE("'taints':[{'key':'k','effect':'None'}]")), 201,
           "'timeAdded':'");
    expect(*state, "PATCH " DRA "/resourceslices/s", "{'spec':{'driver':'e.io'}}", 422, "field is immutable");
    expect(*state, "GET " DRA "/resourceslices?fieldSelector=spec.driver=e.io", "", 200, "'items':[]");
    expect(*state, "GET " DRA "/resourceslices?fieldSelector=spec.nodeName=n", "", 200, "'name':'s'");
}

static void pod_specs(void **state)
{
#define ONE "'containers':[" C "}],"
    static const struct rule_row rows[] = {
        {ONE "'resourceClaims':[{'name':'a'}]", "Invalid", "spec.resourceClaims[0]",
         "{\"Name\":\"a\",\"ResourceClaimName\":null,\"ResourceClaimTemplateName\":null}: must specify one of"},
        {"'containers':[" C ",'resources':{'claims':[{'name':'a'}]}}]", "NotFound",
         "spec.containers[0].resources.claims[0]", "pod.spec.resourceClaims which is empty"},
        {"'resourceClaims':[{'name':'a','resourceClaimName':'x'}],'containers':[" C
         ",'resources':{'claims':[{'name':'a','request':'r'},{'name':'a','request':'s'}]}}]",
         NULL, NULL, NULL},
        {ONE "'resources':{'requests':{'ephemeral-storage':'1'}}", "NotSupported",
         "spec.resources.requests[ephemeral-storage]", "\"cpu\", \"hugepages-\", \"memory\""},
        {"'resources':{'requests':{'cpu':'1'}},'containers':[" C ",'resources':{'requests':{'cpu':'2'}}}]", "Invalid",
         "spec.resources.requests[cpu]", "aggregate container requests of 2"},
        {"'resources':{'limits':{'cpu':'1'}},'containers':[" C
         ",'resources':{'requests':{'cpu':'1'},'limits':{'cpu':'2'}}}]",
         "Invalid", "spec.resources.containers[0][cpu].limits", "pod limits of 1"},
        {"'containers':[" C ",'restartPolicyRules':[{'action':'Restart','exitCodes':{'operator':'In'}}]}]", "Required",
         "spec.containers[0].restartPolicy", "when restart rules are used"},
        {"'containers':[" C ",'restartPolicy':'Never','restartPolicyRules':[{'action':'Stop'}]}]", "NotSupported",
         "spec.containers[0].restartPolicyRules[0].action", "RestartAllContainers"},
        {"'containers':[" C ",'restartPolicy':'Never','lifecycle':{'stopSignal':'x','preStop':{'sleep':{'seconds':0}}}}"
         "],'dnsConfig':{'searches':['.','_a.b_c']}",
         NULL, NULL, NULL},
        {"'volumes':[{'name':'v','hostPath':{'path':'/'}}],'containers':[" C
         ",'env':[{'name':'A','valueFrom':{'fileKeyRef':{'volumeName':'v','path':'p','key':'K'}}}]}]",
         "Invalid", "spec.containers[0].env[0].valueFrom.fileKeyRef.volumeName", "of type emptyDir"},
        {ONE "'hostnameOverride':'a.b','hostNetwork':true", "Forbidden", "spec.hostnameOverride", "hostNetwork"},
        {ONE "'dnsConfig':{'nameservers':['::ffff:1.2.3.4']}", "Invalid", "spec.dnsConfig.nameservers[0]",
         "IPv4-mapped"},
        {ONE "'dnsConfig':{'nameservers':['010.0.0.1']}", "Invalid", "spec.dnsConfig.nameservers[0]", "leading 0s"},
    };
    RUN("POST " NS "/pods", "{'metadata':{'name':'p'},'spec':{@}}", rows);
}

static void pod_life(void **state)
{
    struct fixture *f = *state;
    expect(f, "POST /api/v1/nodes",
           "{'metadata':{'name':'n','labels':{'topology.kubernetes.io/zone':'z'}},'status':{'allocatable':{'cpu':'4',"
           "'memory':'4Gi'}}}",
           201, "");
    expect(f, "POST " NS "/pods",
           "{'metadata':{'name':'p'},'spec':{'containers':[" C "}],'resources':{'limits':{'cpu':'1','memory':'1Gi'}}}}",
           201, "'requests':{'cpu':'1','memory':'1Gi'}}},'status':{'phase':'Pending','qosClass':'Guaranteed'");
    expect(f, "PATCH " NS "/pods/p/status", "{'status':{'nominatedNodeName':'n','observedGeneration':1}}", 200, "");
    expect(f, "POST " NS "/pods/p/binding", "{'metadata':{'name':'p','labels':{'a':'b'}},'target':{'name':'n'}}", 201,
           "");
    expect(f, "GET " NS "/pods?fieldSelector=status.nominatedNodeName=", "", 200, "'generation':1");
    expect(f, "GET " NS "/pods/p", "", 200, "'labels':{'a':'b','topology.kubernetes.io/zone':'z'}");
    expect(f, "PATCH " NS "/pods/p/status", "{'status':{'observedGeneration':null}}", 200, "'observedGeneration':1");
    expect(f, "PATCH " NS "/pods/p", "{'spec':{'schedulingGroup':{'podGroupName':'g'},'activeDeadlineSeconds':9}}", 200,
           "'generation':2");
#define RESIZE(memory) "{'spec':{'resources':{'limits':{'memory':'" memory "'},'requests':{'memory':'" memory "'}}}}"
    expect(f, "PATCH " NS "/pods/p/resize", RESIZE("512Mi"), 403, "features InPlacePodLevelResourcesVerticalScaling");
    expect(f, "PATCH /api/v1/nodes/n/status", "{'status':{'declaredFeatures':['B','A']}}", 422, "must be sorted");
    expect(f, "PATCH /api/v1/nodes/n/status",
           "{'status':{'declaredFeatures':['InPlacePodLevelResourcesVerticalScaling']}}", 200, "");
    expect(f, "PATCH " NS "/pods/p/resize", RESIZE("512Mi"), 200, "'generation':3");
    expect(f, "PATCH " NS "/pods/p/resize", RESIZE("4Gi"), 200, "'generation':4");
    expect(f, "PATCH " NS "/pods/p/resize", RESIZE("4294967297"), 403,
           "memory, requested: 4294967297, allocatable: 4294967296");
    expect(f, "PATCH /api/v1/nodes/n", "{'spec':{'podCIDRs':['10.0.0.1/8']}}", 422, "bits set beyond the prefix");
}

static void pod_totals(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct arena memory = {0};
    struct buf text =
                   filled("{'metadata':{'generation':2},'spec':{'overhead':{'cpu':'1'},'resources':{'requests':{'cpu'"
                          ":'2'}},'containers':[{'name':'c','resources':{'requests':{'cpu':'1','memory':'1Gi'}}}]},"
                          "'status':{'resources':{'requests':{'cpu':'4'}}}}@",
                          ""),
               shown = {0};
    struct json *pod;
    assert_ok(json_parse(d, buf_slice(&text), &pod, NULL));
    const struct amounts wanted = pod_amounts(&memory, json_get(pod, "spec"), "requests", true),
                         taken = pod_takes(&memory, pod);
    amounts_print(&wanted, &shown);
    buf_append_char(&shown, ' ');
    amounts_print(&taken, &shown);
    assert_string_equal(shown.data, "cpu=3,memory=1Gi cpu=5,memory=1Gi");
    buf_release(&text);
    buf_release(&shown);
    arena_clear(&memory);
    json_doc_free(d);
}

static void quotas(void **state)
{
    struct fixture *f = *state;
#define HARD(a, b) "{'gpu.deviceclass.resource.k8s.io/devices':'" a "','requests.d.io/gpu':'" b "'}"
    expect(f, "POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'},'spec':{'extendedResourceName':'gpu'}}", 422,
           "must be a domain-prefixed path");
    expect(f, "POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'},'spec':{'extendedResourceName':'d.io/gpu'}}",
           201, "");
    expect(f, "POST " NS "/resourcequotas", "{'metadata':{'name':'q'},'spec':{'hard':" HARD("3", "2") "}}", 201, "");
    expect(f, "PATCH " NS "/resourcequotas/q/status",
           "{'status':{'hard':" HARD("3", "2") ",'used':" HARD("0", "0") "}}", 200, "");
    expect(f, "POST " CLAIMS, CLAIM("a", ",'allocationMode':'All'"), 403,
           "requested: gpu.deviceclass.resource.k8s.io/devices=32");
    expect(f, "POST " CLAIMS, CLAIM("a", ",'count':3"), 403, "requested: requests.d.io/gpu=3");
    expect(f, "POST " CLAIMS, CLAIM("a", ",'count':2"), 201, "");
    expect(f, "GET " NS "/resourcequotas/q", "", 200, "'used':" HARD("2", "2"));
}

static void attribute_classes(void **state)
{
    struct fixture *f = *state;
#define CLASSES "/apis/storage.k8s.io/v1/volumeattributesclasses"
#define PVC(class)                                                                                                     \
    "{'metadata':{'name':'c'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1'}},"       \
    "'volumeAttributesClassName':'" class "'}}"
    expect(f, "POST " CLASSES, "{'metadata':{'name':'fast'},'driverName':'d.io'}", 422, "at least one key/value pair");
    expect(f, "POST " CLASSES, "{'metadata':{'name':'fast'},'driverName':'d.io','parameters':{'a':'b'}}", 201,
           "kubernetes.io/vac-protection");
    expect(f, "PATCH " CLASSES "/fast", "{'parameters':{'a':'c'}}", 422, "updates to parameters are forbidden.");
    expect(f, "POST " NS "/resourcequotas",
           "{'metadata':{'name':'q'},'spec':{'hard':{'persistentvolumeclaims':'0'},'scopeSelector':{'matchExpressions':"
           "[{'scopeName':'VolumeAttributesClass','operator':'In','values':['fast']}]}}}",
           201, "");
    expect(f, "PATCH " NS "/resourcequotas/q/status",
           "{'status':{'hard':{'persistentvolumeclaims':'0'},'used':{'persistentvolumeclaims':'0'}}}", 200, "");
    expect(f, "POST " NS "/persistentvolumeclaims", PVC("fast"), 403, "exceeded quota");
    expect(f, "POST " NS "/persistentvolumeclaims", PVC("slow"), 201, "");
    expect(f, "PATCH " NS "/persistentvolumeclaims/c/status",
           "{'status':{'phase':'Bound','currentVolumeAttributesClassName':'slow'}}", 200, "");
    expect(f, "PATCH " NS "/persistentvolumeclaims/c", PVC("fast"), 403, "exceeded quota");
    expect(f, "PATCH " NS "/persistentvolumeclaims/c", PVC(""), 422, "update to empty string is forbidden");
}

static void suspended_jobs(void **state)
{
#define JOBS "/apis/batch/v1/namespaces/default/jobs"
#define TEMPLATE(more) "'template':{'spec':{'restartPolicy':'Never','containers':[" C more "}]}}"
#define BIGGER "{'spec':{" TEMPLATE(",'resources':{'requests':{'cpu':'1'}}") "}}"
    expect(*state, "POST " JOBS, "{'metadata':{'name':'j'},'spec':{'suspend':true," TEMPLATE("") "}}", 201, "");
    expect(*state, "PATCH " JOBS "/j?dryRun=All", BIGGER, 200, "'cpu':'1'");
    expect(*state, "PATCH " JOBS "/j", "{'spec':{'suspend':false}}", 200, "");
    expect(*state, "PATCH " JOBS "/j", BIGGER, 422, "field is immutable");
}

static void expect_warning(struct fixture *f, const char *line, const char *body, const char *warning)
{
    struct client c = {.status = 0};
    struct buf sent = filled("@", body);
    client_send(f, &c, line, NULL, NULL, buf_slice(&sent));
    if (c.status != 201 || c.all_warnings.size == 0 || strstr(c.all_warnings.data, warning) == NULL)
        fail_msg("%s: %d without the warning %s: %s", line, c.status, warning, c.answer.data);
    client_release(&c);
    buf_release(&sent);
}

static void warnings(void **state)
{
    expect_warning(*state, "POST " NS "/services",
                   "{'metadata':{'name':'s'},'spec':{'ports':[{'port':1}],'externalIPs':['2001:db8:0::1']}}",
                   "should be in RFC 5952 canonical format");
    expect_warning(*state, "POST /apis/storage.k8s.io/v1/csidrivers",
                   "{'metadata':{'name':'d.io'},'spec':{'tokenRequests':[{'audience':'a'}]}}",
                   "serviceAccountTokenInSecrets is unset");
    expect(*state, "PATCH /apis/storage.k8s.io/v1/csidrivers/d.io", "{'spec':{'nodeAllocatableUpdatePeriodSeconds':9}}",
           422, "greater than or equal to 10 seconds");
    expect_warning(
        *state, "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        "{'metadata':{'name':'as.d.io'},'spec':{'group':'d.io','scope':'Cluster','names':{'kind':'A','plural'"
        ":'as'},'versions':[{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{'type':"
        "'object','properties':{'x':{'type':'string','format':'zork'}}}}}]}}",
        "unrecognized format");
    direct_run_ms(&((struct fixture *)*state)->d, 1000);
    expect(*state, "GET /apis/apiextensions.k8s.io/v1/customresourcedefinitions/as.d.io", "", 200,
           "'observedGeneration':1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(claim_specs, setup, teardown),
        cmocka_unit_test_setup_teardown(claim_status, setup, teardown),
        cmocka_unit_test_setup_teardown(status_rights, setup, teardown),
        cmocka_unit_test_setup_teardown(slices, setup, teardown),
        cmocka_unit_test_setup_teardown(taint_rules, setup, teardown),
        cmocka_unit_test_setup_teardown(pod_specs, setup, teardown),
        cmocka_unit_test_setup_teardown(pod_life, setup, teardown),
        cmocka_unit_test(pod_totals),
        cmocka_unit_test_setup_teardown(quotas, setup, teardown),
        cmocka_unit_test_setup_teardown(attribute_classes, setup, teardown),
        cmocka_unit_test_setup_teardown(suspended_jobs, setup, teardown),
        cmocka_unit_test_setup_teardown(warnings, setup, teardown),
    };
    return RUN_TESTS(tests);
}
