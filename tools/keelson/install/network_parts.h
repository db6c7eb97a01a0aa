/* Publishes the settings of the network's parts for netproxy and the controllers (common/kube/network_parts.h), and
 * hands the Service kube-dns over to another DNS or takes it back. permissions_publish and each change of the settings
 * call it. It also finds netproxy's health port, which depends on those settings. */
#ifndef TOOLS_KEELSON_INSTALL_NETWORK_PARTS_H
#define TOOLS_KEELSON_INSTALL_NETWORK_PARTS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

/* `a` is an administrator. If the cluster has newer settings than `c`, those are published. */
int network_parts_publish(struct api *a, const struct cluster *c, struct err *reterr);

/* The HTTP status of /readyz of the netproxy at that IP address, on whichever port it has, or an error. `timeout_ms`
 * is that of api_options. */
int netproxy_probe(const char *host, unsigned timeout_ms, struct err *why);

#endif
