#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/pod_target.h"
#include "common/kube/node_marks.h"
#include "common/mem.h"

#include <stdio.h>

#define KUBELET_PORT 10250

static void names_of(const struct json *list, struct buf *out)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        buf_printf(out, "%s%.*s", i.position == 1 ? "" : " ", SLICE_ARGS(json_string_at(i.value, "name")));
}

/* Admission does not see a container that the annotation selects, so only logs may use it. */
static struct slice default_container(const struct api_request *r, const struct json *pod)
{
    if (r->route.sub->connects == CONNECTS_NODE)
        return SLICE("");
    return json_string(json_get(json_at(pod, "metadata.annotations"), "kubectl.kubernetes.io/default-container"));
}

int pod_target_container(struct api_request *r, struct slice query, const struct json *pod,
                         char ret_name[POD_TARGET_NAME_MAX])
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    SCOPED(buf_release) struct buf asked = {0}, all = {0};
    const struct json *containers = json_at(pod, "spec.containers");
    struct slice name = {NULL, 0};
    int code = 0;
    if (!http_query_get(query, "container", &asked, &name) || name.size == 0)
        name = json_size(containers) == 1 ? json_string_at(json_element(containers, 0), "name") : default_container(r, pod);
    bool found = false;
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        found |= name.size > 0 && json_find(json_get(json_get(pod, "spec"), lists[i]), "name", name) != NULL;
    names_of(containers, &all);
    if (name.size == 0)
        code = failure_set(&r->failure, ERR_BAD_REQUEST,
                           "a container name must be specified for pod %.*s, choose one of: [%s]",
                           SLICE_ARGS(r->route.name), all.data);
    else if (!found)
        code = failure_set(&r->failure, ERR_BAD_REQUEST, "container %.*s is not valid for pod %.*s", SLICE_ARGS(name),
                           SLICE_ARGS(r->route.name));
    else
        (void)snprintf(ret_name, POD_TARGET_NAME_MAX, "%.*s", SLICE_ARGS(name)); /* names are at most 63 long */
    return code;
}

int pod_target_assigned(struct api_request *r, const struct json *pod)
{
    if (json_string_at(pod, "spec.nodeName").size > 0)
        return 0;
    return failure_set(&r->failure, ERR_BAD_REQUEST, "pod %.*s does not have a host assigned", SLICE_ARGS(r->route.name));
}

void pod_target_join(struct slice ip, struct slice port, char ret_address[POD_TARGET_ADDRESS_MAX])
{
    bool ipv6 = slice_find(ip, ':') < ip.size;
    (void)snprintf(ret_address, POD_TARGET_ADDRESS_MAX, "%s%.*s%s:%.*s", ipv6 ? "[" : "", SLICE_ARGS(ip), ipv6 ? "]" : "",
                   SLICE_ARGS(port));
}

static bool find_ip(const struct json *node, struct slice *ret_ip, int *ret_agent_port)
{
    struct json_iterator i = json_iterate(json_at(node, "status.addresses"));
    int64_t port = json_int_at(node, "status.daemonEndpoints.kubeletEndpoint.Port", 0); /* 0: it has not said so yet */
    *ret_agent_port = port == 0 ? KUBELET_PORT : (int)port;
    while (json_next(&i)) {
        *ret_ip = json_string_at(i.value, "address");
        if (slice_is(json_string_at(i.value, "type"), "InternalIP") && ret_ip->size <= 45)
            return true;
    }
    return false;
}

/* Its address belongs to no host of the cluster. */
static bool is_simulated(const struct json *node)
{
    return slice_is(json_string_at(node, "status.nodeInfo.containerRuntimeVersion"), NODE_SIMULATED_RUNTIME);
}

bool pod_target_agent(const struct json *node, char ret_address[POD_TARGET_ADDRESS_MAX])
{
    struct slice ip;
    char port[16];
    int agent_port;
    if (is_simulated(node) || !find_ip(node, &ip, &agent_port))
        return false;
    (void)snprintf(port, sizeof port, "%d", agent_port); /* fits */
    pod_target_join(ip, slice_str(port), ret_address);
    return true;
}

int pod_target_node_ip(struct api_request *r, const struct json *node, struct slice *ret_ip, int *ret_agent_port)
{
    if (is_simulated(node))
        return failure_set(&r->failure, ERR_BAD_REQUEST,
                           "node \"%.*s\" is simulated and runs no containers, so it has no logs, exec, attach or ports",
                           SLICE_ARGS(json_string_at(node, "metadata.name")));
    if (find_ip(node, ret_ip, ret_agent_port))
        return 0;
    return failure_set(&r->failure, ERR_INTERNAL, "node \"%.*s\" has no InternalIP address",
                       SLICE_ARGS(json_string_at(node, "metadata.name")));
}

int pod_target_node(struct api_request *r, const struct json *pod, char ret_address[POD_TARGET_ADDRESS_MAX])
{
    struct slice name = json_string_at(pod, "spec.nodeName"), ip;
    struct cached *node = request_find(r, &kind_node, SLICE(""), name);
    struct json *tree = NULL;
    char port[16];
    int agent_port;
    if (node == NULL || json_parse(r->doc, bytes_slice(node->json), &tree, NULL) != 0)
        return failure_set(&r->failure, ERR_INTERNAL, "node \"%.*s\" of pod \"%.*s\" not found", SLICE_ARGS(name),
                           SLICE_ARGS(r->route.name));
    if (pod_target_node_ip(r, tree, &ip, &agent_port) != 0)
        return r->failure.code;
    (void)snprintf(port, sizeof port, "%d", agent_port); /* fits */
    pod_target_join(ip, slice_str(port), ret_address);
    return 0;
}
