/* A NetworkPolicy as decisions need it: its selectors read once, networks and ports as numbers. Pure. */
#ifndef NETPROXY_POLICY_POLICY_H
#define NETPROXY_POLICY_POLICY_H

#include "common/base.h"
#include "common/err.h"
#include "common/kube/selector.h"
#include "netproxy/services/model.h"

enum { POLICY_TCP = 6, POLICY_UDP = 17, POLICY_SCTP = 132 }; /* as in packets */
enum policy_way { POLICY_INGRESS, POLICY_EGRESS, POLICY_WAYS };

/* Pods of all namespaces that match, or of the policy's own. */
struct policy_peer {
    bool own_namespace;
    struct selector namespaces, pods;
};

/* One port of the server, a range, or what pods call by a name. */
struct policy_port {
    uint8_t protocol;
    uint16_t first, last; /* 0 to 65535: all */
    char *name;           /* NULL: none */
};

/* What may pass. No ports: all of them. */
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
    } ways[POLICY_WAYS];
};

struct json;

/* As connections of one family see it: networks of the other are left out. ERR_INVALID for what an apiserver would not
 * have taken. `*ret` is set even then and fails closed: it has no rules, and selects every pod if its own selector is
 * the unreadable part. */
int policy_read(const struct json *object, enum ip_family family, struct policy *ret, struct err *reterr);
void policy_release(struct policy *p);
uint8_t policy_protocol(struct slice text); /* "" is TCP */

#endif
