/* A parsed NetworkPolicy: compiled selectors, and CIDRs and ports as numbers. Pure. index.c calls this. */
#ifndef NETPROXY_POLICY_POLICY_H
#define NETPROXY_POLICY_POLICY_H

#include "common/base.h"
#include "common/err.h"
#include "common/kube/selector.h"
#include "netproxy/services/model.h"

enum { POLICY_TCP = 6, POLICY_UDP = 17, POLICY_SCTP = 132 }; /* IP protocol numbers */
enum policy_direction { POLICY_INGRESS, POLICY_EGRESS, POLICY_DIRECTIONS };

/* Selected pods, in selected namespaces or in the policy's own. */
struct policy_peer {
    bool own_namespace;
    struct selector namespaces, pods;
};

/* A server port: a number, a range, or a name. */
struct policy_port {
    uint8_t protocol;
    uint16_t first, last; /* 0 to 65535: all */
    char *name;           /* NULL: none */
};

/* Allowed traffic. Without ports, all ports are allowed. */
struct policy_rule {
    bool everybody;
    struct policy_peer *peers;
    struct ip_range *addresses; /* without the exceptions */
    struct policy_port *ports;
    size_t peer_count, address_count, port_count;
};

struct policy {
    struct selector pods;
    struct {
        bool applies;
        struct policy_rule *rules;
        size_t count;
    } directions[POLICY_DIRECTIONS];
};

struct json;

/* Parses a policy for one IP family, and ignores CIDRs of the other. ERR_INVALID for a policy that an API server
 * would have rejected. `*ret` is set even then and fails closed: it has no rules, and selects every pod if its own
 * selector is the invalid part. */
int policy_read(const struct json *object, enum ip_family family, struct policy *ret, struct err *reterr);
void policy_release(struct policy *p);
uint8_t policy_protocol(struct slice text); /* "" is TCP */

#endif
