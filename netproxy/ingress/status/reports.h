/* Converts the results of a pass into writes for the status writer: the addresses of Ingresses, Events about their
 * problems, the conditions of Gateways and routes, the Services of dedicated Gateways, and missing classes. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_STATUS_REPORTS_H
#define NETPROXY_INGRESS_STATUS_REPORTS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/map.h"
#include "netproxy/ingress/gateway/gateway.h"
#include "netproxy/ingress/model/model.h"
#include "netproxy/ingress/status/status_writer.h"

#define INGRESS_CLASSES "/apis/networking.k8s.io/v1/ingressclasses"

struct findings {
    struct env *env;
    struct status_writer *writer;
    const char *node_name;
    size_t rank;           /* position of this node; see status_writer.h */
    const char *addresses; /* JSON: the addresses for the status of Ingresses */
    const struct model *model;
    const struct gateways *gateways;
    const struct json *claims_record;            /* as in struct pass */
    bool replaces_queue;                         /* likewise */
    const struct map *classes, *gateway_classes; /* name → struct object *; gateway_classes NULL: no CRDs */
};

void reports_write(const struct findings *f, struct json_doc *d);

#endif
