/* The userspace mode: netproxy relays the TCP connections and UDP packets of Services, round-robin over the
 * endpoints. netproxy.c owns it. iptables redirects the traffic here, with kube-proxy's chain names for that mode:
 *
 *   PREROUTING ─▶ KUBE-PORTALS-CONTAINER, KUBE-NODEPORT-CONTAINER ─▶ REDIRECT to a port of netproxy
 *   OUTPUT ─────▶ KUBE-PORTALS-HOST, KUBE-NODEPORT-HOST ───────────▶ DNAT to that port on the node's address */
#ifndef NETPROXY_SERVICES_RELAYS_H
#define NETPROXY_SERVICES_RELAYS_H

#include "common/base.h"
#include "common/env/env.h"
#include "netproxy/services/rule_table.h"

struct relays;
struct uv_env;

struct relays_options {
    struct env *env;
    struct uv_env *uv;
    const char *cidr, *node_ip; /* the pod CIDR and this node's address; copied */
    bool hides_pods;
};

struct relays *relays_new(const struct relays_options *o);
/* A rule_table_changed_fn; `relays` is the struct relays. */
void relays_change(void *relays, const struct rule *before, const struct rule *after);
/* Replaces all rules, and closes the ports that are not among them. */
void relays_replace(struct relays *r, const struct rule_table *b);
/* These concern the TCP connections from one address of a Service to one endpoint. The second returns their number. */
bool relays_have_connections(const struct relays *r, const struct ip *service, uint16_t port, const struct ip *endpoint,
                             uint16_t endpoint_port);
size_t relays_reset(struct relays *r, const struct ip *service, uint16_t port, const struct ip *endpoint,
                    uint16_t endpoint_port);
/* For iptables-restore. */
void relays_write(const struct relays *r, const struct rule_table *b, struct buf *out);
void relays_free(struct relays *r); /* closes all connections */

/* Round-robin state. Pure. */
struct turns {
    const struct rule_endpoint *endpoints;
    size_t count, next;
};
/* NULL: there is no endpoint. */
const struct rule_endpoint *turns_take(struct turns *t, bool only_local);

#endif
