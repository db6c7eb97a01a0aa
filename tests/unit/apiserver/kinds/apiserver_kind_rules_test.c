/* Objects of all other kinds that are wrong, or only look so, in one place. */
#include "tests/support/api/api_fixture.h"

#include "tests/support/api/rule_rows.h"

#define SUBDOMAIN "a lowercase RFC 1123 subdomain must consist of"
#define NAME_PART "name part must consist of alphanumeric characters"
#define PORTS "must be between 1 and 65535, inclusive"
#define RBAC "/apis/rbac.authorization.k8s.io/v1/"
#define RUN(line, body, rows) rules_run(*state, "POST " line, body, rows, ARRAY_LEN(rows))

static void test_bindings(void **state)
{
    static const struct rule_row subjects[] = {
        {"'kind':'ServiceAccount','name':'A_b','namespace':'default'", "Invalid", "subjects[0].name",
         "Invalid value: \"A_b\": " SUBDOMAIN},
        {"'kind':'ServiceAccount','name':'a','namespace':'default','apiGroup':'x'", "NotSupported",
         "subjects[0].apiGroup", "Unsupported value: \"x\": supported values: \"\""},
        {"'kind':'User','name':'a b','apiGroup':'x'", "NotSupported", "subjects[0].apiGroup",
         "supported values: \"rbac.authorization.k8s.io\""},
        {"'kind':'Group','name':'a','apiGroup':'x'", "NotSupported", "subjects[0].apiGroup",
         "\"rbac.authorization.k8s.io\""},
        {"'kind':'Robot','name':'a'", "NotSupported", "subjects[0].kind", "\"ServiceAccount\", \"User\", \"Group\""},
        {"'kind':'User'", "Required", "subjects[0].name", "Required value"},
        {"'kind':'User','name':'system:a b'", NULL, NULL, NULL},
        {"'kind':'ServiceAccount','name':'a.b','namespace':'default'", NULL, NULL, NULL},
    };
    static const struct rule_row rules[] = {
        {"'rules':[{'verbs':[],'apiGroups':[''],'resources':['pods']}]", "Required", "rules[0].verbs", ""},
        {"'rules':[{'verbs':['get'],'resources':['pods']}]", "Required", "rules[0].apiGroups",
         "at least one api group"},
        {"'rules':[{'verbs':['get'],'apiGroups':['']}]", "Required", "rules[0].resources", "at least one resource"},
        {"'aggregationRule':{}", "Required", "aggregationRule.clusterRoleSelectors",
         "at least one clusterRoleSelector required"},
        {"'aggregationRule':{'clusterRoleSelectors':[{'matchLabels':{'a b':'c'}}]}", "Invalid",
         "aggregationRule.clusterRoleSelectors[0].matchLabels", NAME_PART},
        {"'aggregationRule':{'clusterRoleSelectors':[{'matchLabels':{'a':'b'}}]}", NULL, NULL, NULL},
    };
    RUN(RBAC "clusterrolebindings",
        "{'metadata':{'name':'b'},'roleRef':{'apiGroup':'rbac.authorization.k8s.io','kind':'ClusterRole','name':'view'}"
        ",'subjects':[{@}]}",
        subjects);
    RUN(RBAC "clusterroles", "{'metadata':{'name':'r'},@}", rules);
}

static void test_selectors(void **state)
{
    static const struct rule_row policies[] = {
        {"'podSelector':{'matchLabels':{'a b':'c'}}", "Invalid", "spec.podSelector.matchLabels", NAME_PART},
        {"'podSelector':{'matchExpressions':[{'key':'a b','operator':'Exists'}]}", "Invalid",
         "spec.podSelector.matchExpressions[0].key", NAME_PART},
        {"'podSelector':{'matchExpressions':[{'key':'a','operator':'In','values':['b c']}]}", "Invalid",
         "spec.podSelector.matchExpressions[0].values[0]", "a valid label must be"},
        {"'podSelector':{},'ingress':[{'from':[{'namespaceSelector':{'matchExpressions':[{'key':'a "
         "b','operator':'Exists'}]}}]}]",
         "Invalid", "spec.ingress[0].from[0].namespaceSelector.matchExpressions[0].key", NAME_PART},
        {"'podSelector':{},'policyTypes':['x']", "NotSupported", "spec.policyTypes[0]", "\"Ingress\""},
        {"'podSelector':{'matchLabels':{'app.kubernetes.io/name':'x'}},'policyTypes':['Ingress','Egress']", NULL, NULL,
         NULL},
    };
    static const struct rule_row volumes[] = {
        {"{'matchExpressions':[{'key':'a b','operator':'Exists'}]}", "Invalid",
         "spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].key", NAME_PART},
        {"{'matchExpressions':[{'key':'a','operator':'In'}]}", "Required",
         "spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values", ""},
        {"{'matchExpressions':[{'key':'kubernetes.io/hostname','operator':'In','values':['n']}]}", NULL, NULL, NULL},
    };
    static const struct rule_row hooks[] = {
        {"'namespaceSelector':{'matchExpressions':[{'key':'a b','operator':'Exists'}]}", "Invalid",
         "webhooks[0].namespaceSelector.matchExpressions[0].key", NAME_PART},
        {"'objectSelector':{'matchLabels':{'a':'b c'}}", "Invalid", "webhooks[0].objectSelector.matchLabels",
         "a valid label must be"},
        {"'failurePolicy':''", "NotSupported", "webhooks[0].failurePolicy", "Unsupported value: \"\""},
        {"'matchPolicy':''", "NotSupported", "webhooks[0].matchPolicy", "Unsupported value: \"\""},
        {"'failurePolicy':'Fail','matchPolicy':'Exact'", NULL, NULL, NULL},
    };
    RUN("/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", "{'metadata':{'name':'n'},'spec':{@}}",
        policies);
    RUN("/api/v1/persistentvolumes",
        "{'metadata':{'name':'v'},'spec':{'capacity':{'storage':'1Gi'},'accessModes':['ReadWriteOnce'],'hostPath':{'"
        "path':'/x'},"
        "'nodeAffinity':{'required':{'nodeSelectorTerms':[@]}}}}",
        volumes);
    RUN("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
        "{'metadata':{'name':'w'},'webhooks':[{'name':'a.b.c','sideEffects':'None','admissionReviewVersions':['v1'],'"
        "clientConfig':{'url':"
        "'https://x.example/'},@}]}",
        hooks);
    static const struct rule_row paths[] = {
        {"'path':''", NULL, NULL, NULL},
        {"'path':'/a'", NULL, NULL, NULL},
        {"'path':'a'", "Invalid", "webhooks[0].clientConfig.service.path", "must start with a '/'"}};
    RUN("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
        "{'metadata':{'name':'w'},'webhooks':[{'name':'a.b.c','sideEffects':'None','admissionReviewVersions':['v1'],'"
        "clientConfig':{"
        "'service':{'name':'s','namespace':'n',@}}}]}",
        paths);
}

static void test_services(void **state)
{
    static const struct rule_row services[] = {
        {"'ports':[{'name':'a'}]", "Invalid", "spec.ports[0].port", "Invalid value: 0: " PORTS},
        {"'ports':[{'port':0}]", "Invalid", "spec.ports[0].port", PORTS},
        {"'ports':[{'port':80,'appProtocol':'a b'}]", "Invalid", "spec.ports[0].appProtocol", NAME_PART},
        {"'ports':[{'port':80,'appProtocol':'kubernetes.io/h2c'}]", NULL, NULL, NULL},
        {"'ports':[{'port':80}],'externalIPs':['127.0.0.1']", "Invalid", "spec.externalIPs[0]",
         "may not be in the loopback range (127.0.0.0/8, ::1/128)"},
        {"'ports':[{'port':80}],'externalIPs':['169.254.1.1']", "Invalid", "spec.externalIPs[0]",
         "may not be in the link-local range"},
        {"'ports':[{'port':80}],'externalIPs':['x']", "Invalid", "spec.externalIPs[0]", "must be a valid IP address"},
        {"'ports':[{'port':80}],'externalIPs':['10.0.0.7']", NULL, NULL, NULL},
        {"'ports':[{'port':80}],'selector':{'a b':'c'}", "Invalid", "spec.selector", NAME_PART},
        {"'ports':[{'port':80}],'ipFamilyPolicy':''", "NotSupported", "spec.ipFamilyPolicy", "Unsupported value: \"\""},
        {"'ports':[{'port':80}],'internalTrafficPolicy':'x'", "NotSupported", "spec.internalTrafficPolicy",
         "\"Cluster\", \"Local\""},
        {"'ports':[{'port':80}],'trafficDistribution':'x'", "NotSupported", "spec.trafficDistribution",
         "\"PreferClose\""},
        {"'ports':[{'port':80}],'sessionAffinity':'x'", "NotSupported", "spec.sessionAffinity",
         "\"ClientIP\", \"None\""},
        {"'type':'ExternalName','externalName':'a.b.'", NULL, NULL, NULL},
        {"'type':'ExternalName','externalName':'a..b'", "Invalid", "spec.externalName", SUBDOMAIN},
        {"'type':'ExternalName','externalName':'.'", "Required", "spec.externalName", ""},
    };
    static const struct rule_row endpoints[] = {
        {"{'ports':[{'port':80}]}", "Required", "subsets[0]", "must specify `addresses` or `notReadyAddresses`"},
        {"{'addresses':[{}]}", "Invalid", "subsets[0].addresses[0].ip", "must be a valid IP address"},
        {"{'addresses':[{'ip':'10.0.0.1'}],'ports':[{'name':'a'}]}", "Invalid", "subsets[0].ports[0].port",
         "Invalid value: 0: " PORTS},
        {"{'addresses':[{'ip':'10.0.0.1'}],'ports':[{'port':80},{'port':81}]}", "Required", "subsets[0].ports[0].name",
         "Required value"},
        {"{'addresses':[{'ip':'10.0.0.1'}],'ports':[{'port':80,'name':'A'}]}", "Invalid", "subsets[0].ports[0].name",
         "a lowercase RFC 1123 label"},
        {"{'addresses':[{'ip':'127.0.0.1'}]}", "Invalid", "subsets[0].addresses[0].ip", "loopback range"},
        {"{'addresses':[{'ip':'10.0.0.1','hostname':'A'}]}", "Invalid", "subsets[0].addresses[0].hostname",
         "a lowercase RFC 1123 label"},
        {"{'addresses':[{'ip':'10.0.0.1','nodeName':'A'}]}", "Invalid", "subsets[0].addresses[0].nodeName", SUBDOMAIN},
        {"{'notReadyAddresses':[{'ip':'10.0.0.1'}],'ports':[{'port':80}]}", NULL, NULL, NULL},
        {"{'addresses':[{'ip':'10.0.0.1'}]}", NULL, NULL, NULL},
    };
    RUN("/api/v1/namespaces/default/services", "{'metadata':{'name':'s'},'spec':{@}}", services);
    RUN("/api/v1/namespaces/default/endpoints", "{'metadata':{'name':'e'},'subsets':[@]}", endpoints);
}

#define TEMPLATE                                                                                                       \
    "'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'" \
    "c','image':'i'}]}}"
#define PERCENT "a valid percent string must be a numeric string followed by an ending '%'"

static void test_workloads(void **state)
{
    static const struct rule_row deployments[] = {
        {"'strategy':{'rollingUpdate':{'maxUnavailable':''}}", "Invalid", "spec.strategy.rollingUpdate.maxUnavailable",
         PERCENT},
        {"'strategy':{'rollingUpdate':{'maxSurge':'-25%'}}", "Invalid", "spec.strategy.rollingUpdate.maxSurge",
         PERCENT},
        {"'strategy':{'rollingUpdate':{'maxUnavailable':'101%'}}", "Invalid",
         "spec.strategy.rollingUpdate.maxUnavailable", "must not be greater than 100%"},
        {"'strategy':{'rollingUpdate':{'maxUnavailable':0,'maxSurge':0}}", "Invalid",
         "spec.strategy.rollingUpdate.maxUnavailable", "may not be 0 when `maxSurge` is 0"},
        {"'strategy':{'rollingUpdate':{'maxUnavailable':'100%','maxSurge':'200%'}}", NULL, NULL, NULL},
        {"'strategy':{'type':'x'}", "NotSupported", "spec.strategy", "\"Recreate\", \"RollingUpdate\""},
        {"'replicas':-1", "Invalid", "spec.replicas", "must be greater than or equal to 0"},
        {"'revisionHistoryLimit':-1", "Invalid", "spec.revisionHistoryLimit", "must be greater than or equal to 0"},
    };
    static const struct rule_row sets[] = {
        {"'updateStrategy':{'type':'x'}", "Invalid", "spec.updateStrategy", "must be 'RollingUpdate' or 'OnDelete'"},
        {"'updateStrategy':{'type':'OnDelete','rollingUpdate':{'partition':1}}", "Invalid",
         "spec.updateStrategy.rollingUpdate", "only allowed for updateStrategy 'RollingUpdate'"},
        {"'updateStrategy':{'rollingUpdate':{'partition':-1}}", "Invalid",
         "spec.updateStrategy.rollingUpdate.partition", "must be greater than or equal to 0"},
        {"'podManagementPolicy':'x'", "Invalid", "spec.podManagementPolicy", "must be 'OrderedReady' or 'Parallel'"},
        {"'updateStrategy':{'type':'OnDelete'}", NULL, NULL, NULL},
    };
    static const struct rule_row daemons[] = {
        {"'updateStrategy':{'rollingUpdate':{'maxUnavailable':'x'}}", "Invalid",
         "spec.updateStrategy.rollingUpdate.maxUnavailable", PERCENT},
        {"'updateStrategy':{'rollingUpdate':{'maxUnavailable':0,'maxSurge':0}}", "Required",
         "spec.updateStrategy.rollingUpdate.maxUnavailable", "cannot be 0 when maxSurge is 0"},
        {"'updateStrategy':{'type':'x'}", "NotSupported", "spec.updateStrategy", "\"RollingUpdate\", \"OnDelete\""},
        {"'updateStrategy':{'rollingUpdate':{'maxUnavailable':'10%'}}", NULL, NULL, NULL},
    };
    static const struct rule_row budgets[] = {
        {"'maxUnavailable':'101%'", "Invalid", "spec.maxUnavailable", "must not be greater than 100%"},
        {"'minAvailable':'101%'", "Invalid", "spec.minAvailable", "must not be greater than 100%"},
        {"'minAvailable':'-1%'", "Invalid", "spec.minAvailable", PERCENT},
        {"'minAvailable':-1", "Invalid", "spec.minAvailable", "must be greater than or equal to 0"},
        {"'minAvailable':1,'maxUnavailable':1", "Invalid", "spec",
         "minAvailable and maxUnavailable cannot be both set"},
        {"'minAvailable':1,'unhealthyPodEvictionPolicy':'x'", "NotSupported", "spec.unhealthyPodEvictionPolicy",
         "\"AlwaysAllow\""},
        {"'selector':{'matchExpressions':[{'key':'a b','operator':'Exists'}]}", "Invalid",
         "spec.selector.matchExpressions[0].key", NAME_PART},
        {"'minAvailable':'100%','selector':{'matchLabels':{'a':'b'}}", NULL, NULL, NULL},
    };
    static const struct rule_row crons[] = {
        {"'timeZone':'Mars/Phobos'", "Invalid", "spec.timeZone", "unknown time zone Mars/Phobos"},
        {"'timeZone':'leapseconds'", "Invalid", "spec.timeZone", "unknown time zone leapseconds"},
        {"'timeZone':'Europe'", "Invalid", "spec.timeZone", "unknown time zone Europe"},
        {"'timeZone':'Europe//Rome'", "Invalid", "spec.timeZone", "unknown time zone Europe//Rome"},
        {"'timeZone':'./UTC'", "Invalid", "spec.timeZone", "unknown time zone ./UTC"},
        {"'timeZone':'localtime'", "Invalid", "spec.timeZone", "unknown time zone localtime"},
        {"'timeZone':''", "Invalid", "spec.timeZone", "timeZone must be nil or non-empty string"},
        {"'timeZone':'Local'", "Invalid", "spec.timeZone", "timeZone must be an explicit time zone as defined in"},
        {"'concurrencyPolicy':'x'", "NotSupported", "spec.concurrencyPolicy", "\"Allow\", \"Forbid\", \"Replace\""},
        {"'startingDeadlineSeconds':-1", "Invalid", "spec.startingDeadlineSeconds",
         "must be greater than or equal to 0"},
        {"'timeZone':'Europe/Berlin'", NULL, NULL, NULL},
        {"'timeZone':'Etc/UTC'", NULL, NULL, NULL},
        {"'timeZone':'posix/Europe/Rome'", NULL, NULL, NULL},
    };
    RUN("/apis/apps/v1/namespaces/default/deployments", "{'metadata':{'name':'d'},'spec':{" TEMPLATE ",@}}",
        deployments);
    RUN("/apis/apps/v1/namespaces/default/statefulsets",
        "{'metadata':{'name':'d'},'spec':{'serviceName':'s'," TEMPLATE ",@}}", sets);
    RUN("/apis/apps/v1/namespaces/default/daemonsets", "{'metadata':{'name':'d'},'spec':{" TEMPLATE ",@}}", daemons);
    RUN("/apis/policy/v1/namespaces/default/poddisruptionbudgets", "{'metadata':{'name':'d'},'spec':{@}}", budgets);
    RUN("/apis/batch/v1/namespaces/default/cronjobs",
        "{'metadata':{'name':'c'},'spec':{'schedule':'* * * * "
        "*','jobTemplate':{'spec':{'template':{'spec':{'restartPolicy':'Never','containers':["
        "{'name':'c','image':'i'}]}}}},@}}",
        crons);
}

static void test_autoscalers(void **state)
{
    static const struct rule_row rows[] = {
        {"'behavior':{'scaleUp':{'policies':[]}}", "Required", "spec.behavior.scaleUp.policies",
         "must specify at least one Policy"},
        {"'behavior':{'scaleDown':{'policies':[{'type':'x','value':1,'periodSeconds':1}]}}", "NotSupported",
         "spec.behavior.scaleDown.policies[0].type", "\"Percent\", \"Pods\""},
        {"'behavior':{'scaleDown':{'policies':[{'type':'Pods','value':0,'periodSeconds':1}]}}", "Invalid",
         "spec.behavior.scaleDown.policies[0].value", "must be greater than zero"},
        {"'behavior':{'scaleDown':{'policies':[{'type':'Pods','value':1,'periodSeconds':1801}]}}", "Invalid",
         "spec.behavior.scaleDown.policies[0].periodSeconds", "must be less than or equal to 1800"},
        {"'behavior':{'scaleDown':{'stabilizationWindowSeconds':3601}}", "Invalid",
         "spec.behavior.scaleDown.stabilizationWindowSeconds", "must be less than or equal to 3600"},
        {"'behavior':{'scaleDown':{'selectPolicy':'Disabled'}}", NULL, NULL, NULL},
        {"'minReplicas':5", "Invalid", "spec.maxReplicas", "must be greater than or equal to `minReplicas`"},
        {"'metrics':[{'type':'Pods','pods':{'metric':{'name':'m','selector':{'matchLabels':{'a':'b "
         "c/d'}}},'target':{'type':'AverageValue',"
         "'averageValue':'1'}}}]",
         NULL, NULL, NULL},
        {"'metrics':[{'type':'Pods','pods':{'metric':{'name':'a/"
         "b'},'target':{'type':'AverageValue','averageValue':'1'}}}]",
         "Invalid", "spec.metrics[0].pods.metric.name", "may not contain '/'"},
    };
    RUN("/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers",
        "{'metadata':{'name':'h'},'spec':{'scaleTargetRef':{'kind':'Deployment','name':'d','apiVersion':'apps/"
        "v1'},'maxReplicas':3,@}}",
        rows);
}

static void test_metadata(void **state)
{
    static const struct rule_row owners[] = {
        {"{'apiVersion':'v1','kind':'Event','name':'e','uid':'u'}", "Invalid", "metadata.ownerReferences[0]",
         "/v1, Kind=Event is disallowed from being an owner"},
        {"{'apiVersion':'v1','kind':'Pod','name':'e'}", "Required", "metadata.ownerReferences[0].uid",
         "must not be empty"},
        {"{'apiVersion':'v1','kind':'Pod','name':'e','uid':'u'}", NULL, NULL, NULL},
        {"{'apiVersion':'events.k8s.io/v1','kind':'Event','name':'e','uid':'u'}", NULL, NULL, NULL},
    };
    static const struct rule_row claims[] = {
        {"'volumeMode':''", "NotSupported", "spec.volumeMode",
         "Unsupported value: \"\": supported values: \"Block\", \"Filesystem\""},
        {"'volumeMode':'x'", "NotSupported", "spec.volumeMode", "\"Block\", \"Filesystem\""},
        {"'selector':{'matchExpressions':[{'key':'a b','operator':'Exists'}]}", "Invalid",
         "spec.selector.matchExpressions[0].key", NAME_PART},
        {"'storageClassName':'A_b'", "Invalid", "spec.storageClassName", SUBDOMAIN},
        {"'storageClassName':''", NULL, NULL, NULL},
    };
    RUN("/api/v1/namespaces/default/configmaps", "{'metadata':{'name':'c','ownerReferences':[@]}}", owners);
    RUN("/api/v1/namespaces/default/persistentvolumeclaims",
        "{'metadata':{'name':'c'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}},@}"
        "}",
        claims);
}

static void test_nodes(void **state)
{
    static const struct rule_row rows[] = {
        {"'taints':[{'key':'a','effect':'NoSchedule'},{'key':'a','value':'b','effect':'NoSchedule'}]", "Duplicate",
         "metadata.taints[1]", "taints must be unique by key and effect pair"},
        {"'taints':[{'key':'a b','effect':'NoSchedule'}]", "Invalid", "metadata.taints[0].key", NAME_PART},
        {"'taints':[{'key':'a','value':'b c','effect':'NoSchedule'}]", "Invalid", "metadata.taints[0].value",
         "a valid label must be"},
        {"'taints':[{'key':'a'}]", "Required", "metadata.taints[0].effect", "Required value"},
        {"'taints':[{'key':'a','effect':'x'}]", "NotSupported", "metadata.taints[0].effect", "\"NoSchedule\""},
        {"'taints':[{'key':'a','effect':'NoSchedule'},{'key':'a','effect':'NoExecute'}]", NULL, NULL, NULL},
        {"'podCIDRs':['x']", "Invalid", "spec.podCIDRs[0]", "must be a valid CIDR value"},
        {"'podCIDR':'10.1.0.0/24'", NULL, NULL, NULL},
    };
    RUN("/api/v1/nodes", "{'metadata':{'name':'n'},'spec':{@}}", rows);
}

#define CRD(group, meta, spec, version, schema)                                                                        \
    "'metadata':{'name':'things." group "'" meta "},'spec':{'group':'" group                                           \
    "','scope':'Namespaced','names':{'plural':'things','kind':"                                                        \
    "'Thing'}" spec ",'versions':[{'name':'v1','served':true,'storage':true" version                                   \
    ",'schema':{'openAPIV3Schema':{'type':'object'" schema "}}}]}"
#define SCHEMA "spec.validation.openAPIV3Schema"

static void test_definitions(void **state)
{
    static const struct rule_row rows[] = {
        {CRD("x.k8s.io", "", "", "", ""), "Required", "metadata.annotations[api-approved.kubernetes.io]",
         "protected groups must have approval annotation \"api-approved.kubernetes.io\""},
        {CRD("x.k8s.io", ",'annotations':{'api-approved.kubernetes.io':'x'}", "", "", ""), "Invalid",
         "metadata.annotations[api-approved.kubernetes.io]", "protected groups must have approval annotation"},
        {CRD("x.k8s.io", ",'annotations':{'api-approved.kubernetes.io':'unapproved, test'}", "", "", ""), NULL, NULL,
         NULL},
        {CRD("x.k8s.io",
             ",'annotations':{'api-approved.kubernetes.io':'https://github.com/kubernetes/kubernetes/pull/1'}", "", "",
             ""),
         NULL, NULL, NULL},
        {CRD("example.com", "", "", ",'additionalPrinterColumns':[{'name':'a','type':'string','jsonPath':'spec'}]", ""),
         "Invalid", "spec.additionalPrinterColumns[0].JSONPath", "must be a simple json path starting with ."},
        {CRD("example.com", "", "", ",'additionalPrinterColumns':[{'name':'a','type':'string','jsonPath':'.spec.a'}]",
             ""),
         NULL, NULL, NULL},
        {CRD("example.com", "", "",
             ",'subresources':{'scale':{'specReplicasPath':'.x','statusReplicasPath':'.status.r'}}", ""),
         "Invalid", "spec.subresources.scale.specReplicasPath", "should be a json path under .spec"},
        {CRD("example.com", "", "",
             ",'subresources':{'scale':{'specReplicasPath':'.spec.r','statusReplicasPath':'.x'}}", ""),
         "Invalid", "spec.subresources.scale.statusReplicasPath", "should be a json path under .status"},
        {CRD("example.com", "", "", "", ",'properties':{'a':{'type':'string','default':1}}"), "TypeInvalid",
         SCHEMA ".properties[a].default", "Invalid value: \"integer\":  in body must be of type string: \"integer\""},
        {CRD("example.com", "", "", "", ",'properties':{'a':{'type':'string','default':'b'}}"), NULL, NULL, NULL},
        {CRD("example.com", "", "", "",
             ",'properties':{'a':{'type':'object','properties':{'b':{'type':'integer'}},'default':{'b':'x'}}}"),
         "TypeInvalid", SCHEMA ".properties[a].default.b", "b in body must be of type integer: \"string\""},
        {CRD("example.com", "", "", "", ",'properties':{'a':{'type':'number','default':1}}"), NULL, NULL, NULL},
        {CRD("example.com", "", "", "", ",'properties':{'a':{'x-kubernetes-int-or-string':true,'default':1}}"), NULL,
         NULL, NULL},
        {CRD("example.com", "", "", "",
             ",'properties':{'a':{'type':'array','items':{'type':'string'},'default':['x']}}"),
         NULL, NULL, NULL},
        {CRD("example.com", "", "", "", ",'properties':{'a':{'type':'string','pattern':'('}}"), "Invalid",
         SCHEMA ".properties[a].pattern", "must be a valid regular expression, but isn't"},
        {CRD("example.com", "", "", "", ",'properties':{'a':{'type':'string','pattern':'^[a-z]{1,3}$'}}"), NULL, NULL,
         NULL},
        {CRD("example.com", "", "", "",
             ",'properties':{'metadata':{'type':'object','properties':{'labels':{'type':'object'}}}}"),
         "Forbidden", SCHEMA ".properties[metadata]",
         "must not specify anything other than name and generateName, but metadata is implicitly specified"},
        {CRD("example.com", "", "", "",
             ",'properties':{'metadata':{'type':'object','properties':{'name':{'type':'string'}}}}"),
         NULL, NULL, NULL},
    };
    RUN("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "{@}", rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_bindings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_selectors, setup, teardown),
        cmocka_unit_test_setup_teardown(test_services, setup, teardown),
        cmocka_unit_test_setup_teardown(test_workloads, setup, teardown),
        cmocka_unit_test_setup_teardown(test_autoscalers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_metadata, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nodes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_definitions, setup, teardown),
    };
    return RUN_TESTS(tests);
}
