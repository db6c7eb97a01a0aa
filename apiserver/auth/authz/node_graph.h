/* Which Secrets, ConfigMaps, claims and accounts the pods of each node use, kept from the watch cache of pods: a number
 * for each node and object, changed by events, so that a question costs one look-up. */
#ifndef APISERVER_NODE_GRAPH_H
#define APISERVER_NODE_GRAPH_H

#include "apiserver/cache/watch_cache.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "common/base.h"
#include "common/env/env.h"

struct node_graph;

/* `pods` is borrowed. The pods that are there already are counted a few at a turn. */
struct node_graph *node_graph_new(struct env *env, struct watch_cache *pods);
void node_graph_stop(struct node_graph *g); /* before the cache closes */
void node_graph_free(struct node_graph *g); /* NULL is fine */

/* All pods of the cache are counted. Until then a use may be missing. */
bool node_graph_whole(const struct node_graph *g);
bool node_graph_uses(const struct node_graph *g, struct slice node, enum pod_use use, struct slice namespace,
                     struct slice name);
/* Calls `see` for every use of that sort until it says true, and says whether it did. */
bool node_graph_any(const struct node_graph *g, struct slice node, enum pod_use use,
                    bool (*see)(void *arg, struct slice namespace, struct slice name), void *arg);

#endif
