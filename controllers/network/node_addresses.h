/* What the controllers for load balancers and the DNS share: nodes' addresses, the Services that get them, and the
 * settings. */
#ifndef CONTROLLERS_NETWORK_NODE_ADDRESSES_H
#define CONTROLLERS_NETWORK_NODE_ADDRESSES_H

#include "common/base.h"
#include "common/ip.h"
#include "common/map.h"
#include "controllers/framework/controller.h"

/* The node that announces a Service's address from the pool. */
#define LOAD_BALANCER_NODE_ANNOTATION "keelson.io/load-balancer-node"

bool object_mentions(const struct object *o, const char *text); /* anywhere in its JSON: a filter that parses nothing */

bool node_can_serve(const struct object *node); /* it is ready, and has a netproxy */
/* The Node's first address of that type and family, in canonical form. One that Endpoints may not have is ignored. */
bool node_address_find(const struct object *node, const char *type, enum ip_family family, char ret[IP_TEXT_MAX]);
/* For a watch of Nodes: their readiness, labels or addresses have changed. */
bool node_addresses_matter(const struct object *old, const struct object *new);

/* The ConfigMap of common/kube/network_parts.h. */
bool network_parts_is(const struct object *o);
bool network_parts_has(const struct view *v, const char *key); /* the setting is true */
bool node_balancer_is_enabled(const struct view *v);

bool service_is_balanced(const struct object *service);
bool node_balancer_has_served(const struct object *service); /* its status has the condition of node_balancer.c */
const struct object *service_of_slice(const struct view *v, const struct object *slice); /* may be NULL */
/* Adds the names of the nodes with a ready endpoint of the Service to `ret`. */
void service_serving_nodes(const struct view *v, const struct object *service, struct json_doc *d, struct map *ret);

struct slice port_protocol(const struct json *port);
struct slice port_text(struct arena *arena, const struct json *port, const char *member); /* such as "80/TCP" */
bool port_is_usual_node_port(int64_t number); /* it is in the default range */

#endif
