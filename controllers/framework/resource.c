#include "common/base.h"

#include "common/buf.h"
#include "common/kube/path.h"
#include "common/kube/resource_claim.h"
#include "controllers/framework/reduce.h"
#include "controllers/framework/references.h"
#include "controllers/framework/resource.h"

#include <stdlib.h>

static const struct resource_seen metadata = {.metadata_only = true}, whole = {0}, pods = {.reduce = reduce_pod, .references = references_of_pod},
                                  config_maps = {.reduce = reduce_config_map},
                                  selecting = {.selects = CACHE_SELECTS_BY_SELECTOR},
                                  selecting_by_map = {.selects = CACHE_SELECTS_BY_MAP};

/* There is one or more for each application, and each is read only when it or its pods change. */
static const struct resource_seen packed = {.outline = reduce_to_outline},
                                  packed_selecting = {.outline = reduce_to_outline, .selects = CACHE_SELECTS_BY_SELECTOR};

/* One after the other: an autoscaler decides on the last one that it needs, and the Scales have the selectors for the readings. */
#define POLLED .every_ms = 15000, .needed_for = "horizontalpodautoscalers.autoscaling"
static const struct resource_seen scales = {POLLED, .timeout_ms = 5000},
                                  measured = {POLLED, .timeout_ms = 15000, .after = AUTOSCALER_SCALES},
                                  readings = {POLLED, .timeout_ms = 10000, .after = "pods.metrics.k8s.io"};

static const struct resource_seen late = {.late = true}, claims = {.late = true, .references = references_of_claim},
                                  slices = {.late = true, .references = references_of_slice},
                                  taint_rules = {.late = true, .references = references_of_rule};

static const struct resource_seen storage = {.references = references_of_storage}, late_metadata = {.late = true, .metadata_only = true};

/* By name: it is looked up by halves. */
static const struct resource resources[] = {
    {"apiservices.apiregistration.k8s.io", "/apis/apiregistration.k8s.io/v1", "apiservices",
     "apiregistration.k8s.io/v1", "APIService", false, &metadata},
    {"certificatesigningrequests.certificates.k8s.io", "/apis/certificates.k8s.io/v1", "certificatesigningrequests",
     "certificates.k8s.io/v1", "CertificateSigningRequest", false, &whole},
    {"clusterrolebindings.rbac.authorization.k8s.io", "/apis/rbac.authorization.k8s.io/v1", "clusterrolebindings",
     "rbac.authorization.k8s.io/v1", "ClusterRoleBinding", false, &metadata},
    {"clusterroles.rbac.authorization.k8s.io", "/apis/rbac.authorization.k8s.io/v1", "clusterroles",
     "rbac.authorization.k8s.io/v1", "ClusterRole", false, &whole},
    {"clustertrustbundles.certificates.k8s.io", "/apis/certificates.k8s.io/v1", "clustertrustbundles", "certificates.k8s.io/v1",
     "ClusterTrustBundle", false, &late},
    {"configmaps", "/api/v1", "configmaps", "v1", "ConfigMap", true, &config_maps},
    {"controllerrevisions.apps", "/apis/apps/v1", "controllerrevisions", "apps/v1", "ControllerRevision", true, &whole},
    {"cronjobs.batch", "/apis/batch/v1", "cronjobs", "batch/v1", "CronJob", true, &whole},
    {"csidrivers.storage.k8s.io", "/apis/storage.k8s.io/v1", "csidrivers", "storage.k8s.io/v1", "CSIDriver", false, &whole},
    {"csinodes.storage.k8s.io", "/apis/storage.k8s.io/v1", "csinodes", "storage.k8s.io/v1", "CSINode", false, &metadata},
    {"csistoragecapacities.storage.k8s.io", "/apis/storage.k8s.io/v1", "csistoragecapacities", "storage.k8s.io/v1",
     "CSIStorageCapacity", true, &metadata},
    {"customresourcedefinitions.apiextensions.k8s.io", "/apis/apiextensions.k8s.io/v1", "customresourcedefinitions",
     "apiextensions.k8s.io/v1", "CustomResourceDefinition", false, &metadata},
    {"daemonsets.apps", "/apis/apps/v1", "daemonsets", "apps/v1", "DaemonSet", true, &selecting},
    {"deployments.apps", "/apis/apps/v1", "deployments", "apps/v1", "Deployment", true, &packed_selecting},
    {DEVICE_CLASSES, RESOURCE_API, "deviceclasses", "resource.k8s.io/v1", "DeviceClass", false, &late},
    {DEVICE_TAINT_RULES, RESOURCE_API, "devicetaintrules", "resource.k8s.io/v1", "DeviceTaintRule", false, &taint_rules},
    {"endpoints", "/api/v1", "endpoints", "v1", "Endpoints", true, &packed},
    {"endpointslices.discovery.k8s.io", "/apis/discovery.k8s.io/v1", "endpointslices", "discovery.k8s.io/v1",
     "EndpointSlice", true, &packed},
    {"events", "/api/v1", "events", "v1", "Event", true, NULL},
    {"flowschemas.flowcontrol.apiserver.k8s.io", "/apis/flowcontrol.apiserver.k8s.io/v1", "flowschemas",
     "flowcontrol.apiserver.k8s.io/v1", "FlowSchema", false, &metadata},
    {"horizontalpodautoscalers.autoscaling", "/apis/autoscaling/v2", "horizontalpodautoscalers", "autoscaling/v2",
     "HorizontalPodAutoscaler", true, &whole},
    {"ingressclasses.networking.k8s.io", "/apis/networking.k8s.io/v1", "ingressclasses", "networking.k8s.io/v1",
     "IngressClass", false, &metadata},
    {"ingresses.networking.k8s.io", "/apis/networking.k8s.io/v1", "ingresses", "networking.k8s.io/v1", "Ingress", true, &metadata},
    {"jobs.batch", "/apis/batch/v1", "jobs", "batch/v1", "Job", true, &selecting},
    {"leases.coordination.k8s.io", "/apis/coordination.k8s.io/v1", "leases", "coordination.k8s.io/v1", "Lease", true, &metadata},
    {"limitranges", "/api/v1", "limitranges", "v1", "LimitRange", true, &metadata},
    {"mutatingwebhookconfigurations.admissionregistration.k8s.io", "/apis/admissionregistration.k8s.io/v1",
     "mutatingwebhookconfigurations", "admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", false, &metadata},
    {"namespaces", "/api/v1", "namespaces", "v1", "Namespace", false, &whole},
    {"networkpolicies.networking.k8s.io", "/apis/networking.k8s.io/v1", "networkpolicies", "networking.k8s.io/v1",
     "NetworkPolicy", true, &metadata},
    {"nodes", "/api/v1", "nodes", "v1", "Node", false, &whole},
    {"persistentvolumeclaims", "/api/v1", "persistentvolumeclaims", "v1", "PersistentVolumeClaim", true, &storage},
    {"persistentvolumes", "/api/v1", "persistentvolumes", "v1", "PersistentVolume", false, &storage},
    {"podcertificaterequests.certificates.k8s.io", "/apis/certificates.k8s.io/v1", "podcertificaterequests", "certificates.k8s.io/v1",
     "PodCertificateRequest", true, &late_metadata},
    {"poddisruptionbudgets.policy", "/apis/policy/v1", "poddisruptionbudgets", "policy/v1", "PodDisruptionBudget", true, &selecting},
    {"pods", "/api/v1", "pods", "v1", "Pod", true, &pods},
    {"pods.metrics.k8s.io", "/apis/metrics.k8s.io/v1beta1", "pods", "metrics.k8s.io/v1beta1", "PodMetrics", true, &measured},
    {"podtemplates", "/api/v1", "podtemplates", "v1", "PodTemplate", true, &metadata},
    {"priorityclasses.scheduling.k8s.io", "/apis/scheduling.k8s.io/v1", "priorityclasses", "scheduling.k8s.io/v1",
     "PriorityClass", false, &metadata},
    {"prioritylevelconfigurations.flowcontrol.apiserver.k8s.io", "/apis/flowcontrol.apiserver.k8s.io/v1",
     "prioritylevelconfigurations", "flowcontrol.apiserver.k8s.io/v1", "PriorityLevelConfiguration", false, &metadata},
    {AUTOSCALER_READINGS, "/apis/custom.metrics.k8s.io/v1beta2", "metrics", "custom.metrics.k8s.io/v1beta2", "MetricValueList", true, &readings},
    {"replicasets.apps", "/apis/apps/v1", "replicasets", "apps/v1", "ReplicaSet", true, &packed_selecting},
    {"replicationcontrollers", "/api/v1", "replicationcontrollers", "v1", "ReplicationController", true, &selecting_by_map},
    {RESOURCE_CLAIMS, RESOURCE_API, "resourceclaims", "resource.k8s.io/v1", "ResourceClaim", true, &claims},
    {CLAIM_TEMPLATES, RESOURCE_API, "resourceclaimtemplates", "resource.k8s.io/v1", "ResourceClaimTemplate", true, &late},
    {"resourcequotas", "/api/v1", "resourcequotas", "v1", "ResourceQuota", true, &whole},
    {RESOURCE_SLICES, RESOURCE_API, "resourceslices", "resource.k8s.io/v1", "ResourceSlice", false, &slices},
    {"rolebindings.rbac.authorization.k8s.io", "/apis/rbac.authorization.k8s.io/v1", "rolebindings",
     "rbac.authorization.k8s.io/v1", "RoleBinding", true, &metadata},
    {"roles.rbac.authorization.k8s.io", "/apis/rbac.authorization.k8s.io/v1", "roles", "rbac.authorization.k8s.io/v1",
     "Role", true, &metadata},
    {"runtimeclasses.node.k8s.io", "/apis/node.k8s.io/v1", "runtimeclasses", "node.k8s.io/v1", "RuntimeClass", false, &metadata},
    {AUTOSCALER_SCALES, "/apis/autoscaling/v1", "scales", "autoscaling/v1", "Scale", true, &scales},
    {"secrets", "/api/v1", "secrets", "v1", "Secret", true, &metadata},
    {"serviceaccounts", "/api/v1", "serviceaccounts", "v1", "ServiceAccount", true, &metadata},
    {"services", "/api/v1", "services", "v1", "Service", true, &selecting_by_map},
    {"statefulsets.apps", "/apis/apps/v1", "statefulsets", "apps/v1", "StatefulSet", true, &selecting},
    {"storageclasses.storage.k8s.io", "/apis/storage.k8s.io/v1", "storageclasses", "storage.k8s.io/v1", "StorageClass",
     false, &whole},
    {"storageversionmigrations.storagemigration.k8s.io", "/apis/storagemigration.k8s.io/v1", "storageversionmigrations",
     "storagemigration.k8s.io/v1", "StorageVersionMigration", false, &late},
    {"validatingadmissionpolicies.admissionregistration.k8s.io", "/apis/admissionregistration.k8s.io/v1",
     "validatingadmissionpolicies", "admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", false, &metadata},
    {"validatingadmissionpolicybindings.admissionregistration.k8s.io", "/apis/admissionregistration.k8s.io/v1",
     "validatingadmissionpolicybindings", "admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicyBinding", false, &metadata},
    {"validatingwebhookconfigurations.admissionregistration.k8s.io", "/apis/admissionregistration.k8s.io/v1",
     "validatingwebhookconfigurations", "admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", false, &metadata},
    {"volumeattachments.storage.k8s.io", "/apis/storage.k8s.io/v1", "volumeattachments", "storage.k8s.io/v1",
     "VolumeAttachment", false, &whole},
    {ATTRIBUTES_CLASSES, "/apis/storage.k8s.io/v1", "volumeattributesclasses", "storage.k8s.io/v1", "VolumeAttributesClass", false,
     &late_metadata},
};

static const struct resource_seen account_tokens = {.reduce = reduce_account_token,
                                                    .fields = "type=kubernetes.io/service-account-token"};

static const struct resource_seen bootstrap_tokens = {.reduce = reduce_bootstrap_token,
                                                      .fields = "type=bootstrap.kubernetes.io/token"};

static const struct resource parts[] = {
    {ACCOUNT_TOKENS, "/api/v1", "secrets", "v1", "Secret", true, &account_tokens},
    {BOOTSTRAP_TOKENS, "/api/v1", "secrets", "v1", "Secret", true, &bootstrap_tokens},
};

size_t resource_count(void) { return ARRAY_LEN(resources); }
size_t resource_cache_count(void) { return ARRAY_LEN(resources) + ARRAY_LEN(parts); }

const struct resource *resource_at(size_t index)
{
    return index < ARRAY_LEN(resources) ? &resources[index] : &parts[index - ARRAY_LEN(resources)];
}

static int by_name(const void *name, const void *row) { return strcmp(name, ((const struct resource *)row)->name); }

const struct resource *resource_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (strcmp(name, parts[i].name) == 0)
            return &parts[i];
    return bsearch(name, resources, ARRAY_LEN(resources), sizeof resources[0], by_name);
}

size_t resource_index(const char *name)
{
    const struct resource *r = resource_find(name);
    if (r == NULL)
        PANIC("no resource '%s' in the table", name);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (r == &parts[i])
            return ARRAY_LEN(resources) + i;
    return (size_t)(r - resources);
}

const struct resource *resource_of_kind(struct slice api_version, struct slice kind)
{
    for (size_t i = 0; i < ARRAY_LEN(resources); i++)
        if (slice_is(api_version, resources[i].api_version) && slice_is(kind, resources[i].kind))
            return &resources[i];
    return NULL;
}

size_t resources_count(const struct resources *r) { return ARRAY_LEN(resources) + (r == NULL ? 0 : r->count); }

const struct resource *resources_at(const struct resources *r, size_t index)
{
    return index < ARRAY_LEN(resources) ? &resources[index] : r->discovered[index - ARRAY_LEN(resources)];
}

bool resources_is_silent(const struct resources *r, const struct resource *one)
{
    if (r == NULL || r->silent == NULL)
        return false;
    char *line = mem_printf("\n%s\n", one->api_version);
    bool found = strstr(r->silent, line) != NULL;
    mem_free(line);
    return found;
}

const struct resource *resources_find(const struct resources *r, const char *name)
{
    const struct resource *row = resource_find(name);
    if (row == NULL && r != NULL)
        row = map_get(&r->by_name, slice_str(name));
    return row != NULL || r == NULL ? row : map_get(&r->unwatched, slice_str(name));
}

const struct resource *resources_of_kind(const struct resources *r, struct slice api_version, struct slice kind)
{
    const struct resource *row = resource_of_kind(api_version, kind);
    struct slice group = slice_of(api_version.data, slice_find(api_version, '/'));
    for (size_t i = 0; row == NULL && r != NULL && i < r->count; i++) {
        struct slice own = slice_str(r->discovered[i]->api_version);
        if (slice_is(kind, r->discovered[i]->kind) && slice_equal(group, slice_of(own.data, slice_find(own, '/'))))
            return r->discovered[i];
    }
    return row;
}

static struct slice group_of(struct slice api_version)
{
    return slice_find(api_version, '/') < api_version.size ? slice_cut(&api_version, '/') : SLICE("");
}

const struct resource *resources_of_group_kind(const struct resources *r, struct slice api_version, struct slice kind)
{
    for (size_t i = 0; i < resources_count(r); i++) {
        const struct resource *one = resources_at(r, i);
        if (slice_is(kind, one->kind) && slice_equal(group_of(api_version), group_of(slice_str(one->api_version))))
            return one;
    }
    return NULL;
}

char *resource_path(struct arena *arena, const struct resource *r, struct slice namespace, struct slice name,
                    const char *subresource)
{
    struct buf path = {0};
    buf_append_str(&path, r->api);
    if (namespace.size > 0)
        kube_path_append(&path, "/namespaces/%.*s", SLICE_ARGS(namespace));
    kube_path_append(&path, "/%s", r->plural);
    if (name.size > 0)
        kube_path_append(&path, "/%.*s", SLICE_ARGS(name));
    if (subresource != NULL)
        kube_path_append(&path, "/%s", subresource);
    char *text = arena_strdup(arena, buf_slice(&path));
    buf_release(&path);
    return text;
}
