/* The fields that netproxy reads; see netproxy_reduce.h. A change here needs a new NETPROXY_VIEW_TYPE. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/netproxy_reduce.h"
#include "common/kube/client/reduce.h"
#include "common/kube/host_names.h"
#include "common/kube/network_parts.h"

/* clang-format off */
#define IDENTITY \
    {.path = "metadata.resourceVersion"}, {.path = "metadata.name"}, {.path = "metadata.namespace"}, {.path = "metadata.uid"}
/* clang-format on */

/* --- Services --- */

static const struct reduce_field port_fields[] = {
    {.path = "name"},
    {.path = "protocol"},
    {.path = "port"},
    {.path = "nodePort"},
};
static const struct reduction port_table = {REDUCE_FIELDS(port_fields)};

static const struct reduce_field condition_fields[] = {{.path = "type"}};
static const struct reduction condition_table = {REDUCE_FIELDS(condition_fields)};

static const char *const service_labels[] = {"service.kubernetes.io/service-proxy-name", NULL};
static const char *const service_annotations[] = {"keelson.io/load-balancer-node",
                                                  "service.beta.kubernetes.io/load-balancer-source-ranges", NULL};
static const struct reduce_field service_fields[] = {
    IDENTITY,
    {.path = "metadata.labels", .keys = service_labels},
    {.path = "metadata.annotations", .keys = service_annotations},
    {.path = "spec.type"},
    {.path = "spec.clusterIP"},
    {.path = "spec.clusterIPs"},
    {.path = "spec.ports", .of = &port_table},
    {.path = "spec.externalIPs"},
    {.path = "spec.externalName"},
    {.path = "spec.externalTrafficPolicy"},
    {.path = "spec.internalTrafficPolicy"},
    {.path = "spec.healthCheckNodePort"},
    {.path = "spec.loadBalancerSourceRanges"},
    {.path = "spec.sessionAffinity"},
    {.path = "spec.sessionAffinityConfig"},
    {.path = "status.loadBalancer.ingress"},
    {.path = "status.conditions", .of = &condition_table},
};
static const struct reduction service_table = {REDUCE_FIELDS(service_fields)};

void netproxy_reduce_service(struct slice json, struct buf *out) { reduce_write(&service_table, json, out); }

/* --- EndpointSlices --- */

enum { TERMINATES = 1 };

/* Absent conditions mean ready, serving and not terminating. */
static unsigned endpoint_traits(const struct reduce_source *s)
{
    const bool terminates = slice_is(reduce_value(s, "conditions.terminating"), "true");
    const bool drains = terminates && !slice_is(reduce_value(s, "conditions.serving"), "false");
    if (slice_is(reduce_value(s, "conditions.ready"), "false") && !drains)
        return REDUCE_DROP;
    return terminates ? TERMINATES : 0;
}

static const struct reduce_field endpoint_fields[] = {
    {.path = "addresses"},
    {.path = "conditions.ready", .when = TERMINATES},
    {.path = "conditions.serving", .when = TERMINATES},
    {.path = "conditions.terminating", .when = TERMINATES},
    {.path = "hostname"},
    {.path = "nodeName"},
    {.path = "hints"},
};
static const struct reduction endpoint_table = {REDUCE_FIELDS(endpoint_fields), .traits = endpoint_traits};

static const char *const slice_labels[] = {"kubernetes.io/service-name", "service.kubernetes.io/headless", NULL};
static const struct reduce_field slice_fields[] = {
    IDENTITY,
    {.path = "metadata.labels", .keys = slice_labels},
    {.path = "addressType"},
    {.path = "ports", .of = &port_table},
    {.path = "endpoints", .of = &endpoint_table},
};
static const struct reduction slice_table = {REDUCE_FIELDS(slice_fields)};

void netproxy_reduce_endpoint_slice(struct slice json, struct buf *out) { reduce_write(&slice_table, json, out); }

/* --- Nodes --- */

static unsigned address_traits(const struct reduce_source *s)
{
    return slice_has_suffix(reduce_value(s, "type"), SLICE("IP\"")) ? 0 : REDUCE_DROP;
}

static const struct reduce_field address_fields[] = {{.path = "type"}, {.path = "address"}};
static const struct reduction address_table = {REDUCE_FIELDS(address_fields), .traits = address_traits};

/* Other taints change often, and every node would be told. */
static unsigned taint_traits(const struct reduce_source *s)
{
    return slice_is(reduce_value(s, "key"), "\"ToBeDeletedByClusterAutoscaler\"") ? 0 : REDUCE_DROP;
}

static const struct reduce_field taint_fields[] = {{.path = "key"}};
static const struct reduction taint_table = {REDUCE_FIELDS(taint_fields), .traits = taint_traits};

static const char *const node_labels[] = {"topology.kubernetes.io/zone", NODE_BALANCER_EXCLUDED, NULL};
static const char *const node_annotations[] = {HOST_POD_NETWORK_ANNOTATION, HOST_WIREGUARD_ANNOTATION, NULL};
static const struct reduce_field node_fields[] = {
    IDENTITY,
    {.path = "metadata.deletionTimestamp"},
    {.path = "metadata.labels", .keys = node_labels},
    {.path = "metadata.annotations", .keys = node_annotations},
    {.path = "spec.podCIDR"},
    {.path = "spec.podCIDRs"},
    {.path = "spec.taints", .of = &taint_table},
    {.path = "status.addresses", .of = &address_table},
};
static const struct reduction node_table = {REDUCE_FIELDS(node_fields)};

void netproxy_reduce_node(struct slice json, struct buf *out) { reduce_write(&node_table, json, out); }

/* --- pods, namespaces and NetworkPolicies --- */

static void put_named_ports(struct slice containers, bool sidecars, struct buf *out)
{
    static const char *const paths[] = {"ports", "restartPolicy"}, *const port_paths[] = {"name"};
    struct slice one, port, name, v[ARRAY_LEN(paths)];
    for (size_t at = 0; containers.size > 0 && json_pick_element(containers, &at, &one);) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || v[0].size == 0 ||
            (sidecars && !slice_is(v[1], "\"Always\"")))
            continue;
        for (size_t i = 0; json_pick_element(v[0], &i, &port);)
            if (json_pick(port, port_paths, 1, &name, NULL) == 0 && name.size > 0) {
                buf_append_str(out, out->data[out->size - 1] == '[' ? "{\"ports\":[" : ",");
                buf_append_slice(out, port);
            }
    }
}

static void write_containers(const struct reduce_source *s, struct slice containers, struct buf *out)
{
    buf_append_char(out, '[');
    put_named_ports(containers, false, out);
    put_named_ports(reduce_value(s, "spec.initContainers"), true, out);
    buf_append_str(out, out->data[out->size - 1] == '[' ? "]" : "]}]");
}

enum { HAS_ADDRESS = 1, DUAL_STACK = 2 };

/* A hostNetwork pod has no address of its own, so it cannot be distinguished from its node. */
static unsigned pod_traits(const struct reduce_source *s)
{
    if (slice_is(reduce_value(s, "spec.hostNetwork"), "true"))
        return 0;
    return HAS_ADDRESS | (reduce_contains(s, "status.podIPs", ",") ? DUAL_STACK : 0);
}

static const struct reduce_field pod_fields[] = {
    IDENTITY,
    {.path = "metadata.labels"},
    {.path = "spec.nodeName"},
    {.path = "spec.hostNetwork", .when = REDUCE_NEVER},
    {.path = "spec.initContainers", .when = REDUCE_NEVER},
    {.path = "spec.containers", .write = write_containers},
    {.path = "status.phase"},
    {.path = "status.podIP", .when = HAS_ADDRESS},
    {.path = "status.podIPs", .when = DUAL_STACK},
};
static const struct reduction pod_table = {REDUCE_FIELDS(pod_fields), .traits = pod_traits};

void netproxy_reduce_pod(struct slice json, struct buf *out) { reduce_write(&pod_table, json, out); }

static const struct reduce_field namespace_fields[] = {IDENTITY, {.path = "metadata.labels"}};
static const struct reduction namespace_table = {REDUCE_FIELDS(namespace_fields)};

void netproxy_reduce_namespace(struct slice json, struct buf *out) { reduce_write(&namespace_table, json, out); }

static const struct reduce_field policy_fields[] = {IDENTITY, {.path = "spec"}};
static const struct reduction policy_table = {REDUCE_FIELDS(policy_fields)};

void netproxy_reduce_policy(struct slice json, struct buf *out) { reduce_write(&policy_table, json, out); }
