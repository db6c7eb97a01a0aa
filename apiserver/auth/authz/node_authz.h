/* The Node authorizer, which modes.c calls. A node may read its own Node, its pods, and by name the objects that
 * these pods use. write/node_restriction.c limits its writes. */
#ifndef APISERVER_NODE_AUTHZ_H
#define APISERVER_NODE_AUTHZ_H

#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/node_graph.h"
#include "apiserver/cache/watch_cache.h"
#include "common/base.h"
#include "common/buf.h"

struct node_authz {
    struct node_graph *graph;
    struct watch_cache *pods, *claims, *volumes, *attachments, *slices, *certificate_requests; /* borrowed */
};

/* The node of the user system:node:NAME in the group system:nodes. False: the user is not a node. */
bool node_identity(const struct user *u, struct slice *ret_name);
/* The same for the netproxy of a node (common/kube/host_names.h), which may patch two annotations of that Node. */
bool netproxy_identity(const struct user *u, struct slice *ret_node);

/* `why` (may be NULL) gets Kubernetes' reason for a denial, if there is one. */
bool node_authz(const struct node_authz *z, const struct user *u, const struct attributes *a, struct buf *why);

#endif
