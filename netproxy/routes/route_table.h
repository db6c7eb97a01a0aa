/* Pure: how the pods of other nodes are reached from this one. A node on the same link is the next hop of a route.
 * Others get the packets through a VXLAN device, one for all of them; the route says to whom:
 *
 *     10.244.2.0/24 via 10.0.0.12 dev eth0
 *     10.244.3.0/24 encap ip id 77 src 10.0.0.11 dst 10.9.0.13 … via 10.9.0.13 dev keelson-vxlan onlink
 *
 * IPv6 always takes a tunnel, as nodes need no address of it. Where they have no other, there are routes alone, and the
 * network's routers have to know the ways to other links.
 *
 * The device's hardware address follows from its node's address, so nobody has to be asked for it. Its own address is
 * the first of this node's pods, which no pod gets: what the node itself sends to pods then comes back by the device,
 * too.
 *
 * With WireGuard all nodes are reached by another such device (wireguard.h). Other nodes themselves are, too, where
 * pods ask: a table of their own has routes to them.
 *
 * A master without pods has no pod network to take a tunnel address from. Its tunnel address is derived from its host
 * address instead (250.0.0.11 and fd00:4b::a00:b for 10.0.0.11), and nodes route that one address like a pod network.
 * So only replies to the master's own connections use the tunnel, and requests to the API do not depend on it. */
#ifndef NETPROXY_ROUTES_ROUTE_TABLE_H
#define NETPROXY_ROUTES_ROUTE_TABLE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/ip.h"
#include "common/map.h"

#define ROUTE_PROTOCOL "77" /* of routes; the kernel only keeps the number */
#define ROUTE_VXLAN_DEVICE "keelson-vxlan"
#define ROUTE_WIREGUARD_DEVICE "keelson-wg"
#define ROUTE_GROUP "77" /* of our devices */
#define ROUTE_POD_TABLE "77" /* of routes for pods alone */
#define WIREGUARD_KEY_SIZE 44

enum route_mode { ROUTE_MODE_NONE, ROUTE_MODE_AUTO, ROUTE_MODE_ROUTES, ROUTE_MODE_VXLAN, ROUTE_MODE_WIREGUARD };
enum route_tunnel { TUNNEL_VXLAN, TUNNEL_WIREGUARD, TUNNELS };

/* "": ROUTE_MODE_NONE, somebody else cares for them. */
int route_mode_parse(const char *text, enum route_mode *ret, struct err *reterr);
const char *route_mode_name(enum route_mode mode);

struct route_self {
    enum route_mode mode;
    char address[IP_TEXT_MAX], pods[IP_NETWORK_TEXT_MAX]; /* of this Node: "10.0.0.11", "10.244.1.0/24" */
    const char *all_pods;                                 /* "10.244.0.0/16" */
    bool master; /* without pods; `pods` is its tunnel address, "250.0.0.11/32" */
    bool dual_stack;
};

struct route_table {
    struct map nodes;            /* podCIDR → "10.0.0.12", "10.9.0.13 vxlan" or "10.9.0.13 wireguard KEY"; owned */
    struct map peers;            /* of WireGuard, by key; the values say nothing */
    char devices[TUNNELS][64];   /* "HARDWARE-ADDRESS MTU ADDRESS"; "": there is none */
    char key[WIREGUARD_KEY_SIZE + 1]; /* this node's own public one; "": none */
    char
        link[IP_NETWORK_TEXT_MAX]; /* "10.0.0.11/24", as the device has it that has this node's address; "": none has */
    unsigned mtu;                  /* of that device */
    uint64_t sum;                  /* of all that was read: the same again, if nothing has changed */
    unsigned tunnels;              /* how many of `nodes` */
    unsigned none;                 /* left to the network's routers, or without a key yet */
};

/* What the machine has, from what `ip -batch` answers to route_table_query, and `wg`. */
void route_table_query(const struct route_self *self, struct buf *out);
void route_table_read(const struct route_self *self, struct slice text, struct route_table *ret);

bool route_is_wireguard_key(struct slice text); /* WireGuard's, as text */
static inline bool route_is_ipv6(struct slice network) { return slice_find(network, ':') < network.size; } /* IPv6 */

/* Before the first route_table_want. */
void route_table_begin(const struct route_self *self, const struct route_table *has, struct route_table *wanted);

/* One more node that is wanted, or its pods of IPv6, of which WireGuard needs the key; `has`: what route_table_read told of
 * this machine. */
struct route_node {
    struct slice pods, address, key;
};
void route_table_want(const struct route_self *self, const struct route_table *has, const struct route_node *node, struct route_table *wanted);

/* The return route to a master without pods. `address` is its IPv4 host address. */
void route_table_want_master(const struct route_self *self, const struct route_table *has, struct slice address, struct slice key,
                      struct route_table *wanted);
/* The tunnel address of such a master, without a prefix length. */
void route_master_address(struct slice address, enum ip_family family, char ret[IP_TEXT_MAX]);
/* The line for `ip` that gives a dual-stack master its IPv6 tunnel address, after `prefix`. Nothing on other hosts. */
void route_add_master_address6(const struct route_self *self, const char *prefix, const char *device, struct buf *out);

/* Lines for `ip -batch` that make `has` into `wanted`; WireGuard's device is not made by them. */
void route_table_difference(const struct route_self *self, const struct route_table *has, const struct route_table *wanted, struct buf *out);

void route_table_release(struct route_table *w);

#endif
