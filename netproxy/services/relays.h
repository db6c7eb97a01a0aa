/* The userspace mode: connections and UDP packets of Services are carried by this process, each new one to the next
 * endpoint in turn. iptables leads them here, by the names that kube-proxy gives to its chains in that mode:
 *
 *   PREROUTING ─▶ KUBE-PORTALS-CONTAINER, KUBE-NODEPORT-CONTAINER ─▶ REDIRECT to a port of ours
 *   OUTPUT ─────▶ KUBE-PORTALS-HOST, KUBE-NODEPORT-HOST ───────────▶ DNAT to the same at the node's address */
#ifndef NETPROXY_SERVICES_RELAYS_H
#define NETPROXY_SERVICES_RELAYS_H

#include "common/base.h"
#include "common/env/env.h"
#include "netproxy/services/book.h"

struct relays;
struct uv_env;

struct relays_options {
    struct env *env;
    struct uv_env *uv;
    const char *cidr, *node_ip; /* of the pods, and this node's own; copied */
    bool hides_pods;
};

struct relays *relays_new(const struct relays_options *o);
/* A book_changed_fn; `relays` is the struct relays. */
void relays_change(void *relays, const struct rule *before, const struct rule *after);
/* All rules anew: what was there and is not among them goes. */
void relays_replace(struct relays *r, const struct book *b);
/* For iptables-restore. */
void relays_write(const struct relays *r, const struct book *b, struct buf *out);
void relays_free(struct relays *r); /* connections are cut */

/* Pure: whose turn it is. */
struct turns {
    const struct rule_endpoint *endpoints;
    size_t count, next;
};
/* NULL: there is none. */
const struct rule_endpoint *turns_take(struct turns *t, bool only_local);

#endif
