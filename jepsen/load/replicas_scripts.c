/* For each kind of guard: the requests that set it up and change it, and the probe that it admits or refuses.
 * Each guard has its own namespace or API group, so guards do not affect each other. */
#include "common/base.h"

#include "jepsen/load/replicas.h"

#define CORE "/api/v1/namespaces/@"
#define RBAC "/apis/rbac.authorization.k8s.io/v1/namespaces/@"
#define ADMISSION "/apis/admissionregistration.k8s.io/v1"
#define CRDS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

#define NAMED(fields) "{'metadata':{'name':'@'}," fields "}"
#define GENERATED "'metadata':{'generateName':'probe-'}"
#define ENFORCE(level) "'labels':{'pod-security.kubernetes.io/enforce':'" level "'}"
#define SELECTOR "'namespaceSelector':{'matchLabels':{'kubernetes.io/metadata.name':'@'}}"
#define SECRET_RULES "[{'apiGroups':[''],'apiVersions':['v1'],'operations':['CREATE'],'resources':['secrets']}]"
#define ROLE(verb) NAMED("'rules':[{'apiGroups':[''],'resources':['secrets'],'verbs':['" verb "']}]")
#define USER "{'kind':'User','name':'jepsen-1'}"

#define POST(path, body) {"POST", path, body, AS_ADMINISTRATOR}
#define PATCH(path, body) {"PATCH", path, body, AS_ADMINISTRATOR}
#define AWAIT_ESTABLISHED(path) {"GET", path, "", AS_ADMINISTRATOR}
#define DELETE(path) {"DELETE", path, "", AS_ADMINISTRATOR}

#define NEW_NAMESPACE POST("/api/v1/namespaces", "{'metadata':{'name':'@'}}")
#define NEW_SECRET(identity) {"POST", CORE "/secrets", "{" GENERATED "}", identity}
#define NEW_BINDING(kind, role, subject)                                                                               \
    POST(RBAC "/rolebindings", NAMED("'roleRef':{'kind':'" kind "','name':'" role "'},'subjects':[" subject "]"))
/* Applied, because the controllers may or may not have created `default` yet. */
#define NEW_ACCOUNT(name)                                                                                              \
    PATCH(CORE "/serviceaccounts/" name "?fieldManager=jepsen",                                                        \
          "{'apiVersion':'v1','kind':'ServiceAccount','metadata':{'name':'" name "'}}")
#define NEW_POD(account)                                                                                               \
    POST(CORE "/pods", "{" GENERATED ",'spec':{'schedulerName':'none','serviceAccountName':'" account "',"             \
                       "'containers':[{'name':'c','image':'none','securityContext':{'privileged':true},"               \
                       "'resources':{'limits':{'cpu':'2'}}}]}}")

// clang-format off
const struct guard_script guard_scripts[GUARD_KIND_COUNT] = {
    [GUARD_POD_SECURITY] = {NEW_POD("default"), {
        {EFFECT_REFUSES, POST("/api/v1/namespaces", "{'metadata':{'name':'@'," ENFORCE("baseline") "}}")},
        {EFFECT_NONE, NEW_ACCOUNT("default")},
        {EFFECT_ADMITS, PATCH(CORE, "{'metadata':{" ENFORCE("privileged") "}}")},
    }},
    [GUARD_LABEL] = {NEW_POD("default"), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_ADMITS, NEW_ACCOUNT("default")},
        {EFFECT_REFUSES, PATCH(CORE, "{'metadata':{" ENFORCE("baseline") "}}")},
        {EFFECT_ADMITS, PATCH(CORE, "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':null}}}")},
    }},
    [GUARD_LIMIT_RANGE] = {NEW_POD("default"), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_NONE, NEW_ACCOUNT("default")},
        {EFFECT_REFUSES, POST(CORE "/limitranges", NAMED("'spec':{'limits':[{'type':'Container','max':{'cpu':'1'}}]}"))},
        {EFFECT_ADMITS, DELETE(CORE "/limitranges/@")},
    }},
    /* A quota applies once it has a status. The controller writes the same one, but at an unknown time. */
    [GUARD_QUOTA] = {NEW_SECRET(AS_ADMINISTRATOR), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_NONE, POST(CORE "/resourcequotas", NAMED("'spec':{'hard':{'secrets':'0'}}"))},
        {EFFECT_REFUSES, PATCH(CORE "/resourcequotas/@/status",
            "{'status':{'hard':{'secrets':'0'},'used':{'secrets':'0'}}}")},
        {EFFECT_ADMITS, DELETE(CORE "/resourcequotas/@")},
    }},
    [GUARD_POLICY] = {NEW_SECRET(AS_ADMINISTRATOR), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_NONE, POST(ADMISSION "/validatingadmissionpolicies", NAMED("'spec':{'matchConstraints':{" SELECTOR
            ",'resourceRules':" SECRET_RULES "},'validations':[{'expression':'false'}]}"))},
        {EFFECT_REFUSES, POST(ADMISSION "/validatingadmissionpolicybindings",
            NAMED("'spec':{'policyName':'@','validationActions':['Deny']}"))},
        {EFFECT_ADMITS, DELETE(ADMISSION "/validatingadmissionpolicybindings/@")},
        {EFFECT_NONE, DELETE(ADMISSION "/validatingadmissionpolicies/@")},
    }},
    /* Nothing listens on that port in a master's network namespace. */
    [GUARD_WEBHOOK] = {NEW_SECRET(AS_ADMINISTRATOR), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_REFUSES, POST(ADMISSION "/validatingwebhookconfigurations", NAMED("'webhooks':[{'name':'@.jepsen.test',"
            "'clientConfig':{'url':'https://127.0.0.1:23999/'},'failurePolicy':'Fail','sideEffects':'None',"
            "'admissionReviewVersions':['v1']," SELECTOR ",'rules':" SECRET_RULES "}]"))},
        {EFFECT_ADMITS, DELETE(ADMISSION "/validatingwebhookconfigurations/@")},
    }},
    [GUARD_ROLE_BINDING] = {NEW_SECRET(AS_USER), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_ADMITS, NEW_BINDING("ClusterRole", "cluster-admin", USER)},
        {EFFECT_REFUSES, DELETE(RBAC "/rolebindings/@")},
    }},
    [GUARD_ROLE] = {NEW_SECRET(AS_USER), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_NONE, NEW_BINDING("Role", "@", USER)},
        {EFFECT_ADMITS, POST(RBAC "/roles", ROLE("create"))},
        {EFFECT_REFUSES, PATCH(RBAC "/roles/@", ROLE("get"))},
    }},
    [GUARD_SERVICE_ACCOUNT] = {NEW_POD("@"), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_ADMITS, NEW_ACCOUNT("@")},
        {EFFECT_REFUSES, DELETE(CORE "/serviceaccounts/@")},
    }},
    [GUARD_TOKEN] = {NEW_SECRET(AS_TOKEN), {
        {EFFECT_NONE, NEW_NAMESPACE},
        {EFFECT_NONE, NEW_BINDING("ClusterRole", "cluster-admin", "{'kind':'ServiceAccount','name':'@','namespace':'@'}")},
        {EFFECT_NONE, NEW_ACCOUNT("@")},
        {EFFECT_ADMITS, POST(CORE "/serviceaccounts/@/token", "{'spec':{'expirationSeconds':864000}}")},
        {EFFECT_REFUSES, DELETE(CORE "/serviceaccounts/@")},
    }},
    [GUARD_NAMESPACE] = {NEW_SECRET(AS_ADMINISTRATOR), {
        {EFFECT_ADMITS, NEW_NAMESPACE},
        {EFFECT_REFUSES, DELETE(CORE)},
    }},
    [GUARD_CRD] = {POST("/apis/@.jepsen.test/v1/probes", "{'apiVersion':'@.jepsen.test/v1','kind':'Probe'," GENERATED "}"), {
        {EFFECT_NONE, POST(CRDS, "{'metadata':{'name':'probes.@.jepsen.test'},'spec':{'group':'@.jepsen.test',"
            "'scope':'Cluster','names':{'plural':'probes','kind':'Probe'},'versions':[{'name':'v1','served':true,"
            "'storage':true,'schema':{'openAPIV3Schema':{'type':'object'}}}]}}")},
        {EFFECT_ADMITS, AWAIT_ESTABLISHED(CRDS "/probes.@.jepsen.test")},
        {EFFECT_REFUSES, DELETE(CRDS "/probes.@.jepsen.test")},
    }},
};
// clang-format on
