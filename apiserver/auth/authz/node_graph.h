/* Indexes the Secrets, ConfigMaps, PVCs and ServiceAccounts that the pods of each node use. Events of the pod cache
 * update one count for each node and object, so a query of the Node authorizer costs one lookup. */
#ifndef APISERVER_NODE_GRAPH_H
#define APISERVER_NODE_GRAPH_H

#include "apiserver/cache/watch_cache.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "common/base.h"
#include "common/env/env.h"

/* A further use, which the pod's status can name too. */
#define NODE_USES_RESOURCE_CLAIM ((enum pod_use)(POD_USES_ACCOUNT + 1))

struct node_graph;

/* `pods` is borrowed. Existing pods are counted in batches, one per event-loop iteration. */
struct node_graph *node_graph_new(struct env *env, struct watch_cache *pods);
void node_graph_stop(struct node_graph *g); /* before the cache closes */
void node_graph_free(struct node_graph *g); /* accepts NULL */

/* True once all cached pods are counted. Until then a use may be missing. */
bool node_graph_complete(const struct node_graph *g);
bool node_graph_uses(const struct node_graph *g, struct slice node, enum pod_use use, struct slice namespace,
                     struct slice name);
/* Calls `see` for each use of that type until it returns true, and returns whether it did. */
bool node_graph_any(const struct node_graph *g, struct slice node, enum pod_use use,
                    bool (*see)(void *arg, struct slice namespace, struct slice name), void *arg);

#endif
