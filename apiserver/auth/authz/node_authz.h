/* What a node may do: the Node authorizer. It reads what the pods bound to it use, single objects by name, its pods and
 * its own Node; how far its writes go is for node_restriction.c. */
#ifndef APISERVER_NODE_AUTHZ_H
#define APISERVER_NODE_AUTHZ_H

#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/node_graph.h"
#include "apiserver/cache/watch_cache.h"
#include "common/base.h"
#include "common/buf.h"

struct node_authz {
    struct node_graph *graph;
    const struct watch_cache *pods, *claims, *volumes, *attachments; /* borrowed */
};

/* The node that a user stands for: system:node:NAME of the group system:nodes. False: no node. */
bool node_identity(const struct user *u, struct slice *ret_name);
/* The same for the netproxy of a node (common/kube/host_names.h), which may patch two annotations of that Node. */
bool netproxy_identity(const struct user *u, struct slice *ret_node);

enum node_answer {
    NODE_NO,     /* or no node at all */
    NODE_UNSURE, /* no pod of the node uses it, as far as the cache of pods knows: a newer one may say otherwise */
    NODE_YES,
};
/* `why` (may be NULL) gets the reason of a refusal, in Kubernetes' words; nothing when there is none to tell. */
enum node_answer node_authz(const struct node_authz *z, const struct user *u, const struct attributes *a,
                            struct buf *why);

#endif
