/* What a pass has found → what the API is told: addresses of Ingresses, events about what is wrong with them,
 * conditions of Gateways and HTTPRoutes, and classes where there is none of ours. */
#ifndef NETPROXY_INGRESS_REPORTS_H
#define NETPROXY_INGRESS_REPORTS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/map.h"
#include "netproxy/ingress/gateway.h"
#include "netproxy/ingress/model.h"
#include "netproxy/ingress/teller.h"

#define INGRESS_CLASSES "/apis/networking.k8s.io/v1/ingressclasses"

struct findings {
    struct env *env;
    struct teller *teller;
    const char *node_name;
    size_t rank;           /* of this node, see teller.h */
    const char *addresses; /* JSON: where Ingresses are reached */
    const struct model *model;
    const struct gateways *gateways;
    const struct map *classes, *gateway_classes; /* name → struct object *; gateway_classes NULL: no definitions */
};

void reports_tell(const struct findings *f, struct json_doc *d);

#endif
