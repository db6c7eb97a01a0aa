/* Prepares a new Node for a cloud controller manager. The node agent creates Nodes, and so does `keelson join`. */
#ifndef COMMON_KUBE_NODE_CLOUD_H
#define COMMON_KUBE_NODE_CLOUD_H

#include "common/base.h"
#include "common/encoding/json.h"

/* The manager keeps the addresses of `node_ip`, and removes the taint when it has finished. */
static inline void node_leave_to_cloud(struct json_doc *d, struct json *node, const char *node_ip)
{
    json_set_str(d, json_ensure_object(d, node, "metadata.annotations"), "alpha.kubernetes.io/provided-node-ip",
                 node_ip);

    struct json *spec = json_ensure_object(d, node, "spec"), *taint = json_new_object(d);
    json_set_str(d, taint, "key", "node.cloudprovider.kubernetes.io/uninitialized");
    json_set_str(d, taint, "value", "true");
    json_set_str(d, taint, "effect", "NoSchedule");
    if (json_get(spec, "taints") == NULL)
        json_set(d, spec, "taints", json_new_array(d));
    json_append(json_get(spec, "taints"), taint);
}

#endif
