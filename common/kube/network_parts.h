/* Names and ports on which `keelson`, the controllers, netproxy and the node agent agree for the built-in parts of the
 * network. */
#ifndef COMMON_KUBE_NETWORK_PARTS_H
#define COMMON_KUBE_NETWORK_PARTS_H

#include "common/base.h"

/* A ConfigMap in kube-system, into which `keelson` copies these settings as "true" or "false". */
#define NETWORK_PARTS_NAME "keelson-network-parts"
#define NETWORK_PARTS_NO_DNS "disable.dns"
#define NETWORK_PARTS_NO_SERVICE_PROXY "disable.serviceProxy"
#define NETWORK_PARTS_NO_NETWORK_POLICY "disable.networkPolicy"
#define NETWORK_PARTS_NODE_BALANCER "nodeLoadBalancer"
#define NETWORK_PARTS_COVER_NODE "policiesCoverNode"

/* The condition of a LoadBalancer Service that the nodes serve on their own addresses, and the label of a Node that
 * does not. */
#define NODE_BALANCER_CONDITION "keelson.io/NodeAddresses"
#define NODE_BALANCER_EXCLUDED "node.kubernetes.io/exclude-from-external-load-balancers"

/* netproxy serves its health at the spare port while kube-proxy may need the usual one. */
#define NETPROXY_HEALTH_PORT 10256
#define NETPROXY_SPARE_HEALTH_PORT 10252

/* The ports of a node's address at which it serves as an endpoint of the Service kube-dns. Port 53 may belong to the
 * host's own resolver. */
#define DNS_ENDPOINT_PORT 10253
#define DNS_ENDPOINT_METRICS_PORT 9153

#endif
