/* Announces this node's load balancer addresses; netproxy.c owns it. The controllers elect a node for each address
 * and name it on the Service. That node adds the address to its host, which then responds to ARP or neighbor
 * solicitations, and notifies its neighbors. */
#ifndef NETPROXY_SERVICES_ANNOUNCER_H
#define NETPROXY_SERVICES_ANNOUNCER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/ip.h"
#include "common/map.h"
#include "common/uv/uv_neighbor.h"

struct announcer;

#define ANNOUNCER_METRIC "7777" /* marks our IPv6 addresses, which cannot have a label */

/* The functions of common/uv/uv_neighbor.h, and a callback. */
struct announcer_link {
    int (*announce)(const char *address, struct err *reterr);
    bool (*device)(const char *address, char ret[NEIGHBOR_DEVICE_MAX], struct buf *subnets);
    bool (*has)(const char *address);
    void (*listed)(void *arg); /* announcer_added has changed */
    void *arg;
};

struct announcer *announcer_new(struct env *env, const char *node_name,
                                struct announcer_link link); /* copies the name */
/* Updates the Service `key`; NULL: it was deleted. Nothing is applied before announcer_sync. */
void announcer_put(struct announcer *a, struct slice key, const struct json *service);
/* Call it once all Services are known. From then on the host's addresses are reconciled, including those of an
 * earlier netproxy. */
void announcer_sync(struct announcer *a);
/* Call it when the host's links or addresses have changed. True: another program had removed an address. */
bool announcer_repair(struct announcer *a);
/* The keys are the addresses that the host has only from netproxy. */
const struct map *announcer_added(const struct announcer *a, enum ip_family family);
size_t announcer_held(const struct announcer *a);
/* The addresses stay on the host. */
void announcer_close(struct announcer *a, void (*closed)(void *arg), void *arg);

/* Pure. The address of `service` that the node announces; data NULL: none. */
struct slice announced_address(const struct json *service, struct slice node_name);

#endif
