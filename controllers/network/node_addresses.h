/* What the controllers that publish nodes' addresses share: those addresses, and the settings that enable them. */
#ifndef CONTROLLERS_NETWORK_NODE_ADDRESSES_H
#define CONTROLLERS_NETWORK_NODE_ADDRESSES_H

#include "common/base.h"
#include "common/ip.h"
#include "controllers/framework/controller.h"

struct slice node_pick(const struct object *node, const char *path); /* the JSON text there, without parsing the rest */
/* The Node's first address of that type and family, in canonical form. One that Endpoints may not have is ignored. */
bool node_address_find(const struct object *node, const char *type, enum ip_family family, char ret[IP_TEXT_MAX]);
/* For a watch of Nodes: their readiness, labels or addresses have changed. */
bool node_addresses_matter(const struct object *old, const struct object *new);

/* The ConfigMap of common/kube/network_parts.h. */
bool network_parts_is(const struct object *o);
bool network_parts_has(const struct view *v, const char *key); /* the setting is true */

#endif
