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
#ifndef NETPROXY_ROUTES_WAYS_H
#define NETPROXY_ROUTES_WAYS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/ip.h"
#include "common/map.h"

#define WAYS_PROTOCOL "77" /* of routes; the kernel only keeps the number */
#define WAYS_VXLAN_DEVICE "keelson-vxlan"
#define WAYS_WIREGUARD_DEVICE "keelson-wg"
#define WAYS_GROUP "77" /* of our devices */
#define WAYS_TABLE "77" /* of routes for pods alone */
#define WAYS_KEY_SIZE 44

enum ways_mode { WAYS_NONE, WAYS_AUTO, WAYS_ROUTES, WAYS_VXLAN, WAYS_WIREGUARD };
enum ways_tunnel { TUNNEL_VXLAN, TUNNEL_WIREGUARD, TUNNELS };

/* "": WAYS_NONE, somebody else cares for them. */
int ways_mode_parse(const char *text, enum ways_mode *ret, struct err *reterr);
const char *ways_mode_name(enum ways_mode mode);

struct ways_self {
    enum ways_mode mode;
    char address[IP_TEXT_MAX], pods[IP_NETWORK_TEXT_MAX]; /* of this Node: "10.0.0.11", "10.244.1.0/24" */
    const char *all_pods;                                 /* "10.244.0.0/16" */
    bool master; /* without pods; `pods` is its tunnel address, "250.0.0.11/32" */
    bool dual_stack;
};

struct ways {
    struct map nodes;            /* podCIDR → "10.0.0.12", "10.9.0.13 vxlan" or "10.9.0.13 wireguard KEY"; owned */
    struct map peers;            /* of WireGuard, by key; the values say nothing */
    char devices[TUNNELS][64];   /* "HARDWARE-ADDRESS MTU ADDRESS"; "": there is none */
    char key[WAYS_KEY_SIZE + 1]; /* this node's own public one; "": none */
    char
        link[IP_NETWORK_TEXT_MAX]; /* "10.0.0.11/24", as the device has it that has this node's address; "": none has */
    unsigned mtu;                  /* of that device */
    uint64_t sum;                  /* of all that was read: the same again, if nothing has changed */
    unsigned tunnels;              /* how many of `nodes` */
    unsigned none;                 /* left to the network's routers, or without a key yet */
};

/* What the machine has, from what `ip -batch` answers to ways_ask, and `wg`. */
void ways_ask(const struct ways_self *self, struct buf *out);
void ways_read(const struct ways_self *self, struct slice text, struct ways *ret);

bool ways_is_key(struct slice text); /* WireGuard's, as text */
static inline bool ways_is_six(struct slice network) { return slice_find(network, ':') < network.size; } /* IPv6 */

/* Before the first ways_want. */
void ways_begin(const struct ways_self *self, const struct ways *has, struct ways *wanted);

/* One more node that is wanted, or its pods of IPv6, of which WireGuard needs the key; `has`: what ways_read told of
 * this machine. */
struct ways_node {
    struct slice pods, address, key;
};
void ways_want(const struct ways_self *self, const struct ways *has, const struct ways_node *node, struct ways *wanted);

/* The return route to a master without pods. `address` is its IPv4 host address. */
void ways_want_master(const struct ways_self *self, const struct ways *has, struct slice address, struct slice key,
                      struct ways *wanted);
/* The tunnel address of such a master, without a prefix length. */
void ways_master_address(struct slice address, enum ip_family family, char ret[IP_TEXT_MAX]);
/* The line for `ip` that gives a dual-stack master its IPv6 tunnel address, after `prefix`. Nothing on other hosts. */
void ways_add_master_address6(const struct ways_self *self, const char *prefix, const char *device, struct buf *out);

/* Lines for `ip -batch` that make `has` into `wanted`; WireGuard's device is not made by them. */
void ways_difference(const struct ways_self *self, const struct ways *has, const struct ways *wanted, struct buf *out);

void ways_release(struct ways *w);

#endif
