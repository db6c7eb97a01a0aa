/* The default roles and bindings, under Kubernetes' names: for users, components and controllers. keelson's own
 * components run as administrators and do not need them. Additional schedulers, provisioners and extension servers
 * are bound to them. */
#include "common/base.h"

#include "apiserver/cluster/bootstrap_parts.h"
#include "common/encoding/json.h"
#include "common/kube/host_names.h"
#include "common/kube/ingress_names.h"

#define LISTS_MAX 4

/* --- rules; words between blanks --- */

struct rule {
    const char *groups; /* "core" is the group without a name */
    const char *resources, *verbs;
    const char *paths; /* non-resource paths, instead of groups and resources */
    const char *names; /* resourceNames; NULL: all */
};

#define ALL "create delete deletecollection get list patch update watch"
#define CHANGE "create delete deletecollection patch update"
#define READ "get list watch"

/* The group "extensions" is no longer served. Old manifests still grant permissions in it, and their writer must
 * hold these. */
static const struct rule view[] = {
    {"core",
     "configmaps endpoints persistentvolumeclaims persistentvolumeclaims/status pods replicationcontrollers "
     "replicationcontrollers/scale serviceaccounts services services/status",
     READ, NULL, NULL},
    {"core",
     "bindings limitranges namespaces/status pods/log pods/status replicationcontrollers/status resourcequotas "
     "resourcequotas/status",
     READ, NULL, NULL},
    {"core", "namespaces", READ, NULL, NULL},
    {"core events.k8s.io", "events", READ, NULL, NULL},
    {"resource.k8s.io", "resourceclaims resourceclaims/status resourceclaimtemplates", READ, NULL, NULL},
    {"discovery.k8s.io", "endpointslices", READ, NULL, NULL},
    {"apps",
     "controllerrevisions daemonsets/status deployments/status replicasets/status statefulsets/status daemonsets "
     "deployments "
     "deployments/scale replicasets replicasets/scale statefulsets statefulsets/scale",
     READ, NULL, NULL},
    {"autoscaling", "horizontalpodautoscalers horizontalpodautoscalers/status", READ, NULL, NULL},
    {"batch", "cronjobs cronjobs/status jobs jobs/status", READ, NULL, NULL},
    {"policy", "poddisruptionbudgets poddisruptionbudgets/status", READ, NULL, NULL},
    {"networking.k8s.io", "ingresses ingresses/status networkpolicies", READ, NULL, NULL},
    {"extensions",
     "daemonsets daemonsets/status deployments deployments/scale deployments/status ingresses ingresses/status "
     "networkpolicies replicasets replicasets/scale replicasets/status replicationcontrollers/scale",
     READ, NULL, NULL},
    {0},
};

static const struct rule metrics[] = {{"metrics.k8s.io", "pods nodes", READ, NULL, NULL}, {0}};

/* Endpoints are excluded: they could point a Service's clients to addresses that the writer cannot reach. */
static const struct rule edit[] = {
    {"core", "pods/attach pods/exec pods/portforward pods/proxy secrets services/proxy", READ, NULL, NULL},
    {"core", "serviceaccounts", "impersonate", NULL, NULL},
    {"core",
     "pods pods/attach pods/exec pods/portforward pods/proxy configmaps persistentvolumeclaims "
     "replicationcontrollers "
     "replicationcontrollers/scale secrets serviceaccounts services services/proxy",
     CHANGE, NULL, NULL},
    {"core events.k8s.io", "events", CHANGE, NULL, NULL},
    {"resource.k8s.io", "resourceclaims resourceclaimtemplates", CHANGE, NULL, NULL},
    {"core", "pods/eviction serviceaccounts/token", "create", NULL, NULL},
    {"apps",
     "deployments/rollback daemonsets deployments deployments/scale replicasets replicasets/scale statefulsets "
     "statefulsets/scale",
     CHANGE, NULL, NULL},
    {"autoscaling", "horizontalpodautoscalers", CHANGE, NULL, NULL},
    {"batch", "cronjobs jobs", CHANGE, NULL, NULL},
    {"policy", "poddisruptionbudgets", CHANGE, NULL, NULL},
    {"networking.k8s.io", "ingresses networkpolicies", CHANGE, NULL, NULL},
    {"extensions",
     "daemonsets deployments deployments/rollback deployments/scale ingresses networkpolicies replicasets "
     "replicasets/scale replicationcontrollers/scale",
     CHANGE, NULL, NULL},
    {"coordination.k8s.io", "leases", ALL, NULL, NULL},
    {0},
};

static const struct rule admin[] = {
    {"authorization.k8s.io", "localsubjectaccessreviews", "create", NULL, NULL},
    {"rbac.authorization.k8s.io", "rolebindings roles", ALL, NULL, NULL},
    {0},
};

static const struct rule everything[] = {{"*", "*", "*", NULL, NULL}, {.verbs = "*", .paths = "*"}, {0}};

static const struct rule discovery[] = {
    {.verbs = "get",
     .paths = "/api /api/* /apis /apis/* /healthz /livez /openapi /openapi/* /readyz /version /version/"},
    {0}};

static const struct rule basic_user[] = {
    {"authorization.k8s.io", "selfsubjectaccessreviews selfsubjectrulesreviews", "create", NULL, NULL},
    {"authentication.k8s.io", "selfsubjectreviews", "create", NULL, NULL},
    {0},
};

static const struct rule public_info[] = {{.verbs = "get", .paths = "/healthz /livez /readyz /version /version/"}, {0}};

static const struct rule monitoring[] = {
    {.verbs = "get", .paths = "/healthz /healthz/* /livez /livez/* /metrics /metrics/slis /readyz /readyz/*"},
    {"core", "nodes/metrics", "get", NULL, NULL},
    {0},
};

static const struct rule auth_delegator[] = {{"authentication.k8s.io", "tokenreviews", "create", NULL, NULL},
                                             {"authorization.k8s.io", "subjectaccessreviews", "create", NULL, NULL},
                                             {0}};

static const struct rule issuer_discovery[] = {
    {.verbs = "get",
     .paths = "/.well-known/openid-configuration /.well-known/openid-configuration/ /openid/v1/jwks /openid/v1/jwks/"},
    {0}};

static const struct rule bundle_discovery[] = {{"certificates.k8s.io", "clustertrustbundles", READ, NULL, NULL}, {0}};

static const struct rule node_proxier[] = {
    {"core", "services endpoints", "list watch", NULL, NULL},
    {"core", "nodes", READ, NULL, NULL},
    {"core events.k8s.io", "events", "create patch update", NULL, NULL},
    {"discovery.k8s.io", "endpointslices", "list watch", NULL, NULL},
    {"networking.k8s.io", "servicecidrs", "list watch", NULL, NULL},
    {"networking.k8s.io", "networkpolicies", "list watch", NULL, NULL}, /* for policies between pods */
    {"core", "pods namespaces", "list watch", NULL, NULL},
    {0},
};

/* netproxy: pods only in their reduced form. */
static const struct rule netproxy[] = {
    {"core", "services nodes namespaces pods/network", "list watch", NULL, NULL},
    {"discovery.k8s.io", "endpointslices", "list watch", NULL, NULL},
    {"networking.k8s.io", "networkpolicies servicecidrs", "list watch", NULL, NULL},
    {"core", "events", "create", NULL, NULL},
    {0},
};

/* ingress: the objects that Ingresses refer to, the status that it writes, and the Services of Gateways. */
static const struct rule ingress[] = {
    {"networking.k8s.io", "ingresses", "list watch", NULL, NULL},
    {"networking.k8s.io", "ingressclasses", "create list watch", NULL, NULL},
    {"networking.k8s.io", "ingresses/status", "patch", NULL, NULL},
    {"gateway.networking.k8s.io", "gatewayclasses", "create list watch", NULL, NULL},
    {"gateway.networking.k8s.io", "gateways httproutes grpcroutes tlsroutes referencegrants backendtlspolicies",
     "list watch", NULL, NULL},
    {"gateway.networking.k8s.io",
     "gatewayclasses/status gateways/status httproutes/status grpcroutes/status tlsroutes/status "
     "backendtlspolicies/status",
     "patch", NULL, NULL},
    {"apiextensions.k8s.io", "customresourcedefinitions", "list watch", NULL, NULL},
    {"core", "secrets configmaps nodes namespaces", "list watch", NULL, NULL},
    {"core", "configmaps", "create patch", NULL, INGRESS_CLAIMS_NAME},
    {"core", "services", "create list patch watch", NULL, NULL},
    {"discovery.k8s.io", "endpointslices", "create list patch watch", NULL, NULL},
    {"core", "events", "create", NULL, NULL},
    {0},
};

/* Automatic approval of kubelet client CSRs. These roles are meant for bootstrap users and for nodes. */
static const struct rule node_client[] = {
    {"certificates.k8s.io", "certificatesigningrequests/nodeclient", "create", NULL, NULL}, {0}};
static const struct rule self_node_client[] = {
    {"certificates.k8s.io", "certificatesigningrequests/selfnodeclient", "create", NULL, NULL}, {0}};

#define EVENTS {"core events.k8s.io", "events", "create patch update", NULL, NULL}
#define REVIEWS                                                                                                        \
    {"authentication.k8s.io", "tokenreviews", "create", NULL, NULL},                                                   \
    {                                                                                                                  \
        "authorization.k8s.io", "subjectaccessreviews", "create", NULL, NULL                                           \
    }

/* --- roles of separately deployed components --- */

static const struct rule kube_scheduler[] = {
    EVENTS,
    {"coordination.k8s.io", "leases", "create", NULL, NULL},
    {"coordination.k8s.io", "leases", "get list update watch", NULL, "kube-scheduler"},
    {"coordination.k8s.io", "leasecandidates", ALL, NULL, NULL},
    {"core", "nodes", READ, NULL, NULL},
    {"core", "pods", "delete get list watch", NULL, NULL},
    {"core", "bindings pods/binding", "create", NULL, NULL},
    {"core", "pods/status", "patch update", NULL, NULL},
    {"core", "namespaces persistentvolumeclaims persistentvolumes replicationcontrollers services", READ, NULL, NULL},
    {"apps extensions", "replicasets", READ, NULL, NULL},
    {"apps", "statefulsets", READ, NULL, NULL},
    {"policy", "poddisruptionbudgets", READ, NULL, NULL},
    {"storage.k8s.io", "csidrivers csinodes csistoragecapacities volumeattachments", READ, NULL, NULL},
    {"resource.k8s.io", "deviceclasses resourceslices", READ, NULL, NULL},
    {"resource.k8s.io", "devicetaintrules", READ, NULL, NULL},
    {"resource.k8s.io", "resourceclaims", "create delete get list patch update watch", NULL, NULL},
    {"resource.k8s.io", "resourceclaims/status", "get list patch update watch", NULL, NULL},
    {"resource.k8s.io", "resourceclaims/binding", "patch update", NULL, NULL},
    {"core", "pods/finalizers", "update", NULL, NULL},
    REVIEWS,
    {0},
};
static const struct rule volume_scheduler[] = {
    {"core", "persistentvolumes", "get list patch update watch", NULL, NULL},
    {"core", "persistentvolumeclaims", "get list patch update watch", NULL, NULL},
    {"storage.k8s.io", "storageclasses", READ, NULL, NULL},
    {0},
};
static const struct rule kube_controller_manager[] = {
    EVENTS,
    {"coordination.k8s.io", "leases", "create", NULL, NULL},
    {"coordination.k8s.io", "leases", "get update", NULL, "kube-controller-manager"},
    {"core", "secrets serviceaccounts", "create", NULL, NULL},
    {"core", "secrets", "delete", NULL, NULL},
    {"core", "configmaps namespaces secrets serviceaccounts", "get", NULL, NULL},
    {"core", "secrets serviceaccounts", "update", NULL, NULL},
    {"core", "serviceaccounts/token", "create", NULL, NULL},
    {"*", "*", "list watch", NULL, NULL},
    REVIEWS,
    {0},
};
static const struct rule provisioner[] = {
    EVENTS,
    {"core", "persistentvolumes", "create delete get list watch", NULL, NULL},
    {"core", "persistentvolumeclaims", "get list update watch", NULL, NULL},
    {"core", "events", "watch", NULL, NULL},
    {"storage.k8s.io", "storageclasses", READ, NULL, NULL},
    {0},
};
static const struct rule kube_dns[] = {{"core", "endpoints services", "list watch", NULL, NULL}, {0}};
static const struct rule aggregator[] = {{"core", "endpoints services", READ, NULL, NULL}, {0}};
static const struct rule problem_detector[] = {
    {"core", "nodes", "get", NULL, NULL}, {"core", "nodes/status", "patch", NULL, NULL}, EVENTS, {0}};
static const struct rule bootstrapper[] = {
    {"certificates.k8s.io", "certificatesigningrequests", "create get list watch", NULL, NULL}, {0}};
static const struct rule kubelet_admin[] = {
    {"core", "nodes", "get list proxy watch", NULL, NULL},
    {"core", "nodes/configz nodes/healthz nodes/log nodes/metrics nodes/pods nodes/proxy nodes/stats", "*", NULL, NULL},
    {0},
};
/* It has no subjects: the Node authorizer grants permissions by a node's pods. */
static const struct rule node[] = {
    REVIEWS,
    EVENTS,
    {"core", "serviceaccounts", "get", NULL, NULL},
    {"authorization.k8s.io", "localsubjectaccessreviews", "create", NULL, NULL},
    {"core", "services", READ, NULL, NULL},
    {"core", "nodes", "create get list patch update watch", NULL, NULL},
    {"core", "nodes/status", "patch update", NULL, NULL},
    {"core", "pods", "create delete get list watch", NULL, NULL},
    {"core", "pods/status", "patch update", NULL, NULL},
    {"core", "pods/eviction serviceaccounts/token", "create", NULL, NULL},
    {"core", "configmaps secrets", READ, NULL, NULL},
    {"core", "endpoints persistentvolumeclaims persistentvolumes", "get", NULL, NULL},
    {"core", "persistentvolumeclaims/status", "get patch update", NULL, NULL},
    {"certificates.k8s.io", "certificatesigningrequests", "create get list watch", NULL, NULL},
    {"certificates.k8s.io", "clustertrustbundles", READ, NULL, NULL},
    {"certificates.k8s.io", "podcertificaterequests", "create get list watch", NULL, NULL},
    {"coordination.k8s.io", "leases", "create delete get patch update", NULL, NULL},
    {"storage.k8s.io", "volumeattachments", "get", NULL, NULL},
    {"storage.k8s.io", "csidrivers", READ, NULL, NULL},
    {"storage.k8s.io", "csinodes", "create delete get patch update", NULL, NULL},
    {"node.k8s.io", "runtimeclasses", READ, NULL, NULL},
    {"resource.k8s.io", "resourceclaims", "get", NULL, NULL},
    {"resource.k8s.io", "resourceslices", "deletecollection", NULL, NULL},
    {0},
};

#define SIGNER(name) {{"certificates.k8s.io", "signers", "approve", NULL, "kubernetes.io/" name}, {0}}
static const struct rule approve_client[] = SIGNER("kube-apiserver-client"),
                         approve_kubelet[] = SIGNER("kube-apiserver-client-kubelet"),
                         approve_serving[] = SIGNER("kubelet-serving"), approve_legacy[] = SIGNER("legacy-unknown");

/* --- controllers, each with an account of its own in kube-system --- */

#define CONTROLLER "system:controller:"

static const struct controller_role {
    const char *name; /* names the role and binding and, without the common prefix, the ServiceAccount */
    struct rule rules[10];
} controllers[] = {
    {CONTROLLER "attachdetach-controller",
     {{"core", "persistentvolumeclaims persistentvolumes pods", "list watch", NULL, NULL},
      {"core", "nodes", READ, NULL, NULL},
      {"core", "nodes/status", "patch update", NULL, NULL},
      {"storage.k8s.io", "volumeattachments", "create delete get list watch", NULL, NULL},
      {"storage.k8s.io", "csidrivers csinodes", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "certificate-controller",
     {{"certificates.k8s.io", "certificatesigningrequests", "delete get list watch", NULL, NULL},
      {"certificates.k8s.io", "certificatesigningrequests/approval certificatesigningrequests/status", "update", NULL,
       NULL},
      {"certificates.k8s.io", "signers", "approve", NULL, "kubernetes.io/kube-apiserver-client-kubelet"},
      {"certificates.k8s.io", "signers", "sign", NULL,
       "kubernetes.io/kube-apiserver-client kubernetes.io/kube-apiserver-client-kubelet kubernetes.io/kubelet-serving "
       "kubernetes.io/legacy-unknown"},
      {"authorization.k8s.io", "subjectaccessreviews", "create", NULL, NULL},
      EVENTS}},
    {CONTROLLER "clusterrole-aggregation-controller",
     {{"rbac.authorization.k8s.io", "clusterroles", "escalate get list patch update watch", NULL, NULL}}},
    {CONTROLLER "cronjob-controller",
     {{"batch", "cronjobs", "get list update watch", NULL, NULL},
      {"batch", "jobs", "create delete get list patch update watch", NULL, NULL},
      {"batch", "cronjobs/finalizers cronjobs/status", "update", NULL, NULL},
      {"core", "pods", "delete list watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "daemon-set-controller",
     {{"apps extensions", "daemonsets", READ, NULL, NULL},
      {"apps extensions", "daemonsets/finalizers daemonsets/status", "update", NULL, NULL},
      {"core", "nodes", "list watch", NULL, NULL},
      {"core", "pods", "create delete list patch watch", NULL, NULL},
      {"core", "pods/binding", "create", NULL, NULL},
      {"apps", "controllerrevisions", "create delete get list patch update watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "deployment-controller",
     {{"apps extensions", "deployments", "get list update watch", NULL, NULL},
      {"apps extensions", "deployments/finalizers deployments/status", "update", NULL, NULL},
      {"apps extensions", "replicasets", "create delete get list patch update watch", NULL, NULL},
      {"core", "pods", "get list update watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "device-taint-eviction-controller",
     {{"core", "pods", "delete get list watch", NULL, NULL},
      {"core", "pods/status", "patch update", NULL, NULL},
      {"resource.k8s.io", "deviceclasses devicetaintrules resourceclaims resourceslices", READ, NULL, NULL},
      {"resource.k8s.io", "devicetaintrules/status", "patch update", NULL, NULL},
      EVENTS}},
    {CONTROLLER "disruption-controller",
     {{"apps extensions", "deployments replicasets", READ, NULL, NULL},
      {"core", "replicationcontrollers", READ, NULL, NULL},
      {"policy", "poddisruptionbudgets", READ, NULL, NULL},
      {"apps", "statefulsets", READ, NULL, NULL},
      {"policy", "poddisruptionbudgets/status", "update", NULL, NULL},
      {"core", "pods/status", "patch update", NULL, NULL},
      {"*", "*/scale", "get", NULL, NULL},
      EVENTS}},
    {CONTROLLER "endpoint-controller",
     {{"core", "pods services", READ, NULL, NULL},
      {"core", "endpoints", "create delete get list update watch", NULL, NULL},
      {"core", "endpoints/restricted", "create", NULL, NULL},
      EVENTS}},
    {CONTROLLER "endpointslice-controller",
     {{"core", "nodes pods services", READ, NULL, NULL},
      {"core", "services/finalizers", "update", NULL, NULL},
      {"discovery.k8s.io", "endpointslices", "create delete get list update watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "endpointslicemirroring-controller",
     {{"core", "endpoints services", READ, NULL, NULL},
      {"core", "endpoints/finalizers services/finalizers", "update", NULL, NULL},
      {"discovery.k8s.io", "endpointslices", "create delete get list update watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "ephemeral-volume-controller",
     {{"core", "pods", READ, NULL, NULL},
      {"core", "pods/finalizers", "update", NULL, NULL},
      {"core", "persistentvolumeclaims", "create get list watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "expand-controller",
     {{"core", "persistentvolumes", "get list patch update watch", NULL, NULL},
      {"core", "persistentvolumeclaims/status", "patch update", NULL, NULL},
      {"core", "persistentvolumeclaims", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "generic-garbage-collector", {{"*", "*", "delete get list patch update watch", NULL, NULL}, EVENTS}},
    {CONTROLLER "horizontal-pod-autoscaler",
     {{"autoscaling", "horizontalpodautoscalers", READ, NULL, NULL},
      {"autoscaling", "horizontalpodautoscalers/status", "update", NULL, NULL},
      {"*", "*/scale", "get update", NULL, NULL},
      {"core", "pods", "list watch", NULL, NULL},
      {"metrics.k8s.io", "pods", "list watch", NULL, NULL},
      {"custom.metrics.k8s.io external.metrics.k8s.io", "*", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "job-controller",
     {{"batch", "jobs", "get list patch update watch", NULL, NULL},
      {"batch", "jobs/finalizers jobs/status", "update", NULL, NULL},
      {"core", "pods", "create delete list patch watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "kube-apiserver-serving-clustertrustbundle-publisher",
     {{"certificates.k8s.io", "signers", "attest", NULL, "kubernetes.io/kube-apiserver-serving"},
      {"certificates.k8s.io", "clustertrustbundles", "create delete list update watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "legacy-service-account-token-cleaner",
     {{"core", "configmaps", "get", NULL, "kube-apiserver-legacy-service-account-token-tracking"},
      {"core", "secrets", "delete patch", NULL, NULL}}},
    {CONTROLLER "namespace-controller",
     {{"core", "namespaces", "delete get list watch", NULL, NULL},
      {"core", "namespaces/finalize namespaces/status", "update", NULL, NULL},
      {"*", "*", "delete deletecollection get list watch", NULL, NULL}}},
    {CONTROLLER "node-controller",
     {{"core", "nodes", "delete get list patch update watch", NULL, NULL},
      {"core", "nodes/status pods/status", "patch update", NULL, NULL},
      {"core", "pods", "delete get list watch", NULL, NULL},
      {"coordination.k8s.io", "leases", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "persistent-volume-binder",
     {{"core", "persistentvolumes", "create delete get list update watch", NULL, NULL},
      {"core", "persistentvolumeclaims/status persistentvolumes/status", "update", NULL, NULL},
      {"core", "persistentvolumeclaims", "get list update watch", NULL, NULL},
      {"core", "pods", "create delete get list watch", NULL, NULL},
      {"storage.k8s.io", "storageclasses", READ, NULL, NULL},
      {"core", "nodes", "list watch", NULL, NULL},
      {"core", "events", "watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "pod-garbage-collector",
     {{"core", "pods", "delete list watch", NULL, NULL},
      {"core", "nodes", READ, NULL, NULL},
      {"core", "pods/status", "patch", NULL, NULL}}},
    {CONTROLLER "podcertificaterequestcleaner",
     {{"certificates.k8s.io", "podcertificaterequests", "delete get list watch", NULL, NULL}}},
    {CONTROLLER "pv-protection-controller",
     {{"core", "persistentvolumes", "get list update watch", NULL, NULL}, EVENTS}},
    {CONTROLLER "pvc-protection-controller",
     {{"core", "persistentvolumeclaims", "get list update watch", NULL, NULL},
      {"core", "persistentvolumeclaims/status", "update", NULL, NULL},
      {"core", "pods", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "replicaset-controller",
     {{"apps extensions", "replicasets", "get list update watch", NULL, NULL},
      {"apps extensions", "replicasets/finalizers replicasets/status", "update", NULL, NULL},
      {"core", "pods", "create delete list patch watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "replication-controller",
     {{"core", "replicationcontrollers", "get list update watch", NULL, NULL},
      {"core", "replicationcontrollers/finalizers replicationcontrollers/status", "update", NULL, NULL},
      {"core", "pods", "create delete list patch watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "resource-claim-controller",
     {{"core", "pods", READ, NULL, NULL},
      {"core", "pods/finalizers", "update", NULL, NULL},
      {"core", "pods/status", "patch update", NULL, NULL},
      {"resource.k8s.io", "resourceclaims", "create delete get list patch update watch", NULL, NULL},
      {"resource.k8s.io", "resourceclaims/binding resourceclaims/status", "patch update", NULL, NULL},
      EVENTS}},
    {CONTROLLER "resourcequota-controller",
     {{"*", "*", "list watch", NULL, NULL}, {"core", "resourcequotas/status", "update", NULL, NULL}, EVENTS}},
    {CONTROLLER "root-ca-cert-publisher", {{"core", "configmaps", "create update", NULL, NULL}, EVENTS}},
    {CONTROLLER "route-controller",
     {{"core", "nodes", "list watch", NULL, NULL}, {"core", "nodes/status", "patch", NULL, NULL}, EVENTS}},
    {CONTROLLER "selinux-warning-controller",
     {{"core", "persistentvolumeclaims persistentvolumes pods", READ, NULL, NULL},
      {"storage.k8s.io", "csidrivers", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "service-account-controller", {{"core", "serviceaccounts", "create", NULL, NULL}, EVENTS}},
    {CONTROLLER "service-cidrs-controller",
     {{"networking.k8s.io", "servicecidrs", "get list patch update watch", NULL, NULL},
      {"networking.k8s.io", "servicecidrs/finalizers servicecidrs/status", "patch update", NULL, NULL},
      {"networking.k8s.io", "ipaddresses", READ, NULL, NULL},
      EVENTS}},
    {CONTROLLER "service-controller",
     {{"core", "services", READ, NULL, NULL},
      {"core", "services/status", "patch update", NULL, NULL},
      {"core", "nodes", "list watch", NULL, NULL},
      EVENTS}},
    {CONTROLLER "statefulset-controller",
     {{"core", "pods", "create delete get list patch update watch", NULL, NULL},
      {"apps", "statefulsets", READ, NULL, NULL},
      {"apps", "statefulsets/finalizers statefulsets/status", "update", NULL, NULL},
      {"apps", "controllerrevisions", "create delete get list patch update watch", NULL, NULL},
      {"core", "persistentvolumeclaims", "create delete get list update watch", NULL, NULL},
      {"core", "pods/finalizers", "update", NULL, NULL},
      EVENTS}},
    {CONTROLLER "storage-version-migrator-controller",
     {{"*", "*", "list patch", NULL, NULL},
      {"apiextensions.k8s.io", "customresourcedefinitions", "get", NULL, NULL},
      {"apiextensions.k8s.io", "customresourcedefinitions/status", "patch", NULL, NULL},
      {"storagemigration.k8s.io", "storageversionmigrations/status", "update", NULL, NULL}}},
    {CONTROLLER "ttl-after-finished-controller", {{"batch", "jobs", "delete get list watch", NULL, NULL}, EVENTS}},
    {CONTROLLER "ttl-controller", {{"core", "nodes", "list patch update watch", NULL, NULL}, EVENTS}},
    {CONTROLLER "validatingadmissionpolicy-status-controller",
     {{"admissionregistration.k8s.io", "validatingadmissionpolicies", READ, NULL, NULL},
      {"admissionregistration.k8s.io", "validatingadmissionpolicies/status", "get patch update", NULL, NULL},
      EVENTS}},
    {CONTROLLER "volumeattributesclass-protection-controller",
     {{"core", "persistentvolumeclaims persistentvolumes", READ, NULL, NULL},
      {"storage.k8s.io", "volumeattributesclasses", "get list update watch", NULL, NULL},
      EVENTS}},
};

/* --- roles, bindings --- */

struct role {
    const char *name;
    const char *part_of;    /* the role that aggregates this one, or NULL */
    const char *aggregates; /* this role aggregates the roles with that `part_of`, or NULL */
    const struct rule *rules[LISTS_MAX];
};

static const struct role roles[] = {
    {"cluster-admin", NULL, NULL, {everything}},
    {"admin", NULL, "admin", {admin, edit, view, metrics}},
    {"edit", "admin", "edit", {edit, view, metrics}},
    {"view", "edit", "view", {view, metrics}},
    {"system:aggregate-to-admin", "admin", NULL, {admin}},
    {"system:aggregate-to-edit", "edit", NULL, {edit}},
    {"system:aggregate-to-view", "view", NULL, {view}},
    {"keelson:aggregated-metrics-reader", "view", NULL, {metrics}},
    {"system:discovery", NULL, NULL, {discovery}},
    {"system:basic-user", NULL, NULL, {basic_user}},
    {"system:public-info-viewer", NULL, NULL, {public_info}},
    {"system:monitoring", NULL, NULL, {monitoring}},
    {"system:auth-delegator", NULL, NULL, {auth_delegator}},
    {"system:service-account-issuer-discovery", NULL, NULL, {issuer_discovery}},
    {"system:cluster-trust-bundle-discovery", NULL, NULL, {bundle_discovery}},
    {"system:node-proxier", NULL, NULL, {node_proxier}},
    {"keelson:ingress", NULL, NULL, {ingress}},
    {HOST_NETPROXY, NULL, NULL, {netproxy}},
    {"system:kube-scheduler", NULL, NULL, {kube_scheduler}},
    {"system:volume-scheduler", NULL, NULL, {volume_scheduler}},
    {"system:kube-controller-manager", NULL, NULL, {kube_controller_manager}},
    {"system:persistent-volume-provisioner", NULL, NULL, {provisioner}},
    {"system:kube-dns", NULL, NULL, {kube_dns}},
    {"system:kube-aggregator", NULL, NULL, {aggregator}},
    {"system:node-problem-detector", NULL, NULL, {problem_detector}},
    {"system:node-bootstrapper", NULL, NULL, {bootstrapper}},
    {"system:kubelet-api-admin", NULL, NULL, {kubelet_admin}},
    {"system:node", NULL, NULL, {node}},
    {"system:certificates.k8s.io:kube-apiserver-client-approver", NULL, NULL, {approve_client}},
    {"system:certificates.k8s.io:kube-apiserver-client-kubelet-approver", NULL, NULL, {approve_kubelet}},
    {"system:certificates.k8s.io:kubelet-serving-approver", NULL, NULL, {approve_serving}},
    {"system:certificates.k8s.io:legacy-unknown-approver", NULL, NULL, {approve_legacy}},
    {"system:certificates.k8s.io:certificatesigningrequests:nodeclient", NULL, NULL, {node_client}},
    {"system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", NULL, NULL, {self_node_client}},
};

struct binding {
    const char *role;    /* also the name of the binding */
    const char *groups;  /* words; NULL */
    const char *user;    /* NULL */
    const char *account; /* in kube-system, or NULL */
};

static const struct binding bindings[] = {
    {"cluster-admin", "system:masters", NULL, NULL},
    {"system:discovery", "system:authenticated", NULL, NULL},
    {"system:basic-user", "system:authenticated", NULL, NULL},
    {"system:public-info-viewer", "system:authenticated system:unauthenticated", NULL, NULL},
    {"system:monitoring", "system:monitoring", NULL, NULL},
    {"system:service-account-issuer-discovery", "system:serviceaccounts", NULL, NULL},
    {"system:cluster-trust-bundle-discovery", "system:serviceaccounts", NULL, NULL},
    {"system:node-proxier", NULL, "system:kube-proxy", NULL},
    {"keelson:ingress", NULL, "keelson-ingress", NULL},
    {HOST_NETPROXY, HOST_NETPROXY, NULL, NULL},
    {"system:kube-scheduler", NULL, "system:kube-scheduler", NULL},
    {"system:volume-scheduler", NULL, "system:kube-scheduler", NULL},
    {"system:kube-controller-manager", NULL, "system:kube-controller-manager", NULL},
    {"system:kube-dns", NULL, NULL, "kube-dns"},
    {"system:node", NULL, NULL, NULL},
};

/* --- roles of single namespaces; each is bound by the name of its own, or another --- */

static const struct local_role {
    const char *name, *binding; /* binding NULL: the same name */
    struct rule rules[4];
    const char *users, *accounts; /* space-separated; ServiceAccounts are in kube-system */
    const char *groups;
} system_roles[] =
    {
        {"extension-apiserver-authentication-reader",
         "system::extension-apiserver-authentication-reader",
         {{"core", "configmaps", READ, NULL, "extension-apiserver-authentication"}},
         "system:kube-controller-manager system:kube-scheduler",
         NULL,
         NULL},
        {"system:controller:bootstrap-signer",
         NULL,
         {{"core", "secrets", READ, NULL, NULL}},
         NULL,
         "bootstrap-signer",
         NULL},
        {"system:controller:cloud-provider",
         NULL,
         {{"core", "configmaps", "create get list watch", NULL, NULL}},
         NULL,
         "cloud-provider",
         NULL},
        {"system:controller:token-cleaner",
         NULL,
         {{"core", "secrets", "delete get list watch", NULL, NULL}, EVENTS},
         NULL,
         "token-cleaner",
         NULL},
        {"system::leader-locking-kube-controller-manager",
         NULL,
         {{"coordination.k8s.io", "leases leasecandidates", "create get list update watch", NULL, NULL}},
         "system:kube-controller-manager",
         "kube-controller-manager",
         NULL},
        {"system::leader-locking-kube-scheduler",
         NULL,
         {{"coordination.k8s.io", "leases leasecandidates", "create get list update watch", NULL, NULL}},
         "system:kube-scheduler",
         "kube-scheduler",
         NULL},
        /* netproxy reads the masters' tunnel keys, the DNS configuration and which parts are disabled. */
        {"keelson:netproxy",
         NULL,
         {{"core", "configmaps", READ, NULL, "keelson-masters kube-dns keelson-network-parts"}},
         "system:kube-proxy",
         NULL,
         HOST_NETPROXY},
},
  public_roles[] = {
      {"system:controller:bootstrap-signer",
       NULL,
       {{"core", "configmaps", READ, NULL, NULL}, {"core", "configmaps", "update", NULL, "cluster-info"}, EVENTS},
       NULL,
       "bootstrap-signer",
       NULL},
};

/* --- printing --- */

static void put_words(struct buf *out, const char *member, const char *words)
{
    struct slice rest = slice_str(words);
    buf_printf(out, "\"%s\":[", member);
    for (bool first = true; rest.size > 0; first = false) {
        struct slice word = slice_cut(&rest, ' ');
        buf_append_str(out, first ? "" : ",");
        json_print_string(slice_is(word, "core") ? SLICE("") : word, out);
    }
    buf_append_char(out, ']');
}

static void put_rule(struct buf *out, const struct rule *r, bool first)
{
    buf_append_str(out, first ? "{" : ",{");
    if (r->paths != NULL) {
        put_words(out, "nonResourceURLs", r->paths);
    } else {
        put_words(out, "apiGroups", r->groups);
        buf_append_char(out, ',');
        put_words(out, "resources", r->resources);
    }
    if (r->names != NULL) {
        buf_append_char(out, ',');
        put_words(out, "resourceNames", r->names);
    }
    buf_append_char(out, ',');
    put_words(out, "verbs", r->verbs);
    buf_append_char(out, '}');
}

static void put_rules(struct buf *out, const struct rule *const *lists, size_t n)
{
    bool first = true;
    buf_append_str(out, ",\"rules\":[");
    for (size_t i = 0; i < n && lists[i] != NULL; i++)
        for (const struct rule *r = lists[i]; r->verbs != NULL; r++, first = false)
            put_rule(out, r, first);
    buf_append_char(out, ']');
}

static void put_head(struct buf *out, const char *kind, const char *name, const char *part_of)
{
    buf_printf(
        out,
        "{\"kind\":\"%s\",\"metadata\":{\"name\":\"%s\",\"labels\":{\"kubernetes.io/bootstrapping\":\"rbac-defaults\"",
        kind, name);
    if (part_of != NULL)
        buf_printf(out, ",\"rbac.authorization.k8s.io/aggregate-to-%s\":\"true\"", part_of);
    buf_append_str(out, "},\"annotations\":{\"rbac.authorization.kubernetes.io/autoupdate\":\"true\"}}");
}

static void put_role(struct buf *out, const struct role *r)
{
    put_head(out, "ClusterRole", r->name, r->part_of);
    if (r->aggregates != NULL)
        buf_printf(out,
                   ",\"aggregationRule\":{\"clusterRoleSelectors\":[{\"matchLabels\":"
                   "{\"rbac.authorization.k8s.io/aggregate-to-%s\":\"true\"}}]}",
                   r->aggregates);
    put_rules(out, r->rules, LISTS_MAX);
    buf_append_char(out, '}');
}

/* Each argument is a space-separated list of one kind of subject. `accounts` are in kube-system. */
static void put_subjects(struct buf *out, const char *groups, const char *users, const char *accounts)
{
    const struct {
        const char *kind, *words, *rest;
    } kinds[] = {{"Group", groups, "\"apiGroup\":\"rbac.authorization.k8s.io\""},
                 {"User", users, "\"apiGroup\":\"rbac.authorization.k8s.io\""},
                 {"ServiceAccount", accounts, "\"namespace\":\"kube-system\""}};
    bool first = true;
    buf_append_str(out, ",\"subjects\":[");
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct slice rest = slice_str(kinds[i].words != NULL ? kinds[i].words : "");
        for (; rest.size > 0; first = false) {
            struct slice word = slice_cut(&rest, ' ');
            buf_printf(out, "%s{%s,\"kind\":\"%s\",\"name\":\"%.*s\"}", first ? "" : ",", kinds[i].rest, kinds[i].kind,
                       SLICE_ARGS(word));
        }
    }
    buf_append_char(out, ']');
}

static void put_role_ref(struct buf *out, const char *kind, const char *name)
{
    buf_printf(out, ",\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"%s\",\"name\":\"%s\"}", kind,
               name);
}

const char *bootstrap_role_name(size_t at)
{
    if (at < ARRAY_LEN(roles))
        return roles[at].name;
    return at - ARRAY_LEN(roles) < ARRAY_LEN(controllers) ? controllers[at - ARRAY_LEN(roles)].name : NULL;
}

void bootstrap_role_print(size_t at, struct buf *out)
{
    if (at < ARRAY_LEN(roles)) {
        put_role(out, &roles[at]);
        return;
    }
    const struct rule *rules = controllers[at - ARRAY_LEN(roles)].rules;
    put_head(out, "ClusterRole", bootstrap_role_name(at), NULL);
    put_rules(out, &rules, 1);
    buf_append_char(out, '}');
}

const char *bootstrap_binding_name(size_t at)
{
    if (at < ARRAY_LEN(bindings))
        return bindings[at].role;
    return at - ARRAY_LEN(bindings) < ARRAY_LEN(controllers) ? controllers[at - ARRAY_LEN(bindings)].name : NULL;
}

void bootstrap_binding_print(size_t at, struct buf *out)
{
    bool own = at < ARRAY_LEN(bindings);
    put_head(out, "ClusterRoleBinding", bootstrap_binding_name(at), NULL);
    put_role_ref(out, "ClusterRole", bootstrap_binding_name(at));
    if (own)
        put_subjects(out, bindings[at].groups, bindings[at].user, bindings[at].account);
    else
        put_subjects(out, NULL, NULL, controllers[at - ARRAY_LEN(bindings)].name + strlen(CONTROLLER));
    buf_append_char(out, '}');
}

static void put_local_role(struct buf *out, const struct local_role *r)
{
    const struct rule *rules = r->rules;
    put_head(out, "Role", r->name, NULL);
    put_rules(out, &rules, 1);
    buf_append_char(out, '}');
}

static const char *binding_of(const struct local_role *r) { return r->binding == NULL ? r->name : r->binding; }

static void put_local_binding(struct buf *out, const struct local_role *r)
{
    put_head(out, "RoleBinding", binding_of(r), NULL);
    put_role_ref(out, "Role", r->name);
    put_subjects(out, r->groups, r->users, r->accounts);
    buf_append_char(out, '}');
}

const char *bootstrap_system_role_name(size_t at)
{
    return at < ARRAY_LEN(system_roles) ? system_roles[at].name : NULL;
}
void bootstrap_system_role_print(size_t at, struct buf *out) { put_local_role(out, &system_roles[at]); }
const char *bootstrap_system_binding_name(size_t at)
{
    return at < ARRAY_LEN(system_roles) ? binding_of(&system_roles[at]) : NULL;
}
void bootstrap_system_binding_print(size_t at, struct buf *out) { put_local_binding(out, &system_roles[at]); }
const char *bootstrap_public_role_name(size_t at)
{
    return at < ARRAY_LEN(public_roles) ? public_roles[at].name : NULL;
}
void bootstrap_public_role_print(size_t at, struct buf *out) { put_local_role(out, &public_roles[at]); }
void bootstrap_public_binding_print(size_t at, struct buf *out) { put_local_binding(out, &public_roles[at]); }
