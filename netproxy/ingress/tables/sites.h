/* Gathers the routes of Ingresses and the matches of Gateways by host, and completes the model's route table. Pure. */
#ifndef NETPROXY_INGRESS_TABLES_SITES_H
#define NETPROXY_INGRESS_TABLES_SITES_H

#include "common/base.h"
#include "netproxy/ingress/gateway/gateway.h"
#include "netproxy/ingress/model/model.h"

#define SHARED_DOOR "node" /* the other doors are named by their ports */

void sites_make(struct model *m, const struct gateways *g);

#endif
