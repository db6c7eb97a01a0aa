/* Announces this node's load balancer addresses; netproxy.c owns it. The controllers elect a node for each address
 * and name it on the Service. That node adds the address to its host, which then responds to ARP, and notifies its
 * neighbors. */
#ifndef NETPROXY_SERVICES_ANNOUNCER_H
#define NETPROXY_SERVICES_ANNOUNCER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct announcer;

/* `announce` notifies the neighbors (common/uv/uv_arp.h). The name is copied. */
struct announcer *announcer_new(struct env *env, const char *node_name,
                                int (*announce)(const char *address, struct err *reterr));
/* Updates the Service `key`; NULL: it was deleted. Nothing is applied before announcer_sync. */
void announcer_put(struct announcer *a, struct slice key, const struct json *service);
/* Call it once all Services are known. From then on the host's addresses are reconciled, including those of an
 * earlier netproxy. */
void announcer_sync(struct announcer *a);
size_t announcer_held(const struct announcer *a);
/* The addresses stay on the host. */
void announcer_close(struct announcer *a, void (*closed)(void *arg), void *arg);

/* Pure. The address of `service` that the node announces; data NULL: none. */
struct slice announced_address(const struct json *service, struct slice node_name);

#endif
