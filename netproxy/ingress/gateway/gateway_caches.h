/* Watches each kind of the Gateway API whose CRD the cluster has, which may be installed at any time. ingress.c owns
 * this. */
#ifndef NETPROXY_INGRESS_GATEWAY_GATEWAY_CACHES_H
#define NETPROXY_INGRESS_GATEWAY_GATEWAY_CACHES_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "common/map.h"
#include "netproxy/ingress/gateway/gateway.h"

struct gateway_caches;

struct gateway_caches *gateway_caches_new(struct env *env, struct kube_client *client, void (*changed)(void *arg),
                                          void *arg);
/* True if there is nothing to wait for: the CRDs are missing, the lists are complete, or they have timed out.
 * `changed` is called when this becomes true. */
bool gateway_caches_settled(const struct gateway_caches *g);
/* key → struct object *. NULL: the kind has not been listed. */
const struct map *gateway_caches_of(const struct gateway_caches *g, enum gateway_kind kind);
bool gateway_caches_complete(const struct gateway_caches *g); /* every kind that the cluster has is listed */
void gateway_caches_close(struct gateway_caches *g, void (*closed)(void *arg), void *arg);

#endif
