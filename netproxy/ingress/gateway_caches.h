/* Watches GatewayClasses, Gateways and HTTPRoutes if the cluster has their CRDs, which may be installed at any time.
 * ingress.c owns this. */
#ifndef NETPROXY_INGRESS_GATEWAY_CACHES_H
#define NETPROXY_INGRESS_GATEWAY_CACHES_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "common/map.h"

struct gateway_caches;

enum gateway_kind { GATEWAY_CLASSES, GATEWAY_GATEWAYS, GATEWAY_ROUTES, GATEWAY_KINDS };

struct gateway_caches *gateway_caches_new(struct env *env, struct kube_client *client, void (*changed)(void *arg),
                                          void *arg);
/* True if there is nothing to wait for: the CRDs are missing, the lists are complete, or they have timed out.
 * `changed` is called when this becomes true. */
bool gateway_caches_settled(const struct gateway_caches *g);
bool gateway_caches_there(const struct gateway_caches *g); /* all lists are complete */
const struct map *gateway_caches_of(const struct gateway_caches *g,
                                    enum gateway_kind kind); /* name → struct object * */
/* For the selectors of listeners. It stays empty while an older API server denies the list. */
const struct map *gateway_caches_namespaces(const struct gateway_caches *g);
void gateway_caches_close(struct gateway_caches *g, void (*closed)(void *arg), void *arg);

#endif
