/* Decides which ports of LoadBalancer Services this node serves on its own addresses. The controllers grant ports in
 * the Service's status. A port that a program of the host uses, such as an ssh server's, stays that program's.
 * netproxy.c owns it. */
#ifndef NETPROXY_SERVICES_NODE_BALANCER_H
#define NETPROXY_SERVICES_NODE_BALANCER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/map.h"
#include "netproxy/services/model.h"

/* Embedded by its owner, which sets the first three members before node_balancer_init. */
struct node_balancer {
    struct env *env;
    void (*changed)(void *arg); /* a program has taken or released such a port: put all Services again */
    void *arg;
    struct model_node_ports served; /* the result of the last node_balancer_put */
    struct map services;            /* "namespace/name" → struct probes * */
    size_t next_service, next_probe;
    struct timer probe;
};

void node_balancer_init(struct node_balancer *b);
/* `node` is this node's object, or NULL. True: its addresses have changed, so put all Services again. */
bool node_balancer_set_node(struct node_balancer *b, const struct json *node);
/* Sets `served` for that Service; NULL: it was deleted. Returns a granted port that the host uses, or 0. */
uint16_t node_balancer_put(struct node_balancer *b, struct slice key, const struct json *service);
void node_balancer_release(struct node_balancer *b);

#endif
