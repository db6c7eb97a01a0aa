/* Reduces objects to the fields that netproxy reads. The API server applies these functions for
 * common/kube/netproxy_view.h, and netproxy applies them to whatever it receives. A second reduction loses nothing.
 * A result begins with the resourceVersion. Pure. */
#ifndef COMMON_KUBE_CLIENT_NETPROXY_REDUCE_H
#define COMMON_KUBE_CLIENT_NETPROXY_REDUCE_H

#include "common/base.h"
#include "common/buf.h"

void netproxy_reduce_service(struct slice json, struct buf *out);
/* It omits endpoints that get no traffic, and the conditions of those that are ready and not terminating. */
void netproxy_reduce_endpoint_slice(struct slice json, struct buf *out);
void netproxy_reduce_node(struct slice json, struct buf *out);
/* The result has at most one container, with the named ports of all containers and sidecars. It must show no more than
 * the subresource pods/network does. */
void netproxy_reduce_pod(struct slice json, struct buf *out);
void netproxy_reduce_namespace(struct slice json, struct buf *out);
void netproxy_reduce_policy(struct slice json, struct buf *out);

#endif
