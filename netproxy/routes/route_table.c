#include "common/base.h"

#include "common/mem.h"
#include "netproxy/services/model.h"
#include "netproxy/routes/route_table.h"

#include <stdio.h>

#define NETWORK_ID "77"
#define PORT "8472" /* Linux' own; 4789 may be Docker's */

static const struct {
    const char *name, *device;
    unsigned bytes; /* that it adds to a packet */
} tunnels[TUNNELS] = {
    [TUNNEL_VXLAN] = {"vxlan", ROUTE_VXLAN_DEVICE, 50},
    [TUNNEL_WIREGUARD] = {"wireguard", ROUTE_WIREGUARD_DEVICE, 60},
};

const char *route_mode_name(enum route_mode mode)
{
    static const char *const names[] = {[ROUTE_MODE_NONE] = "",
                                        [ROUTE_MODE_AUTO] = "auto",
                                        [ROUTE_MODE_ROUTES] = "routes",
                                        [ROUTE_MODE_VXLAN] = "vxlan",
                                        [ROUTE_MODE_WIREGUARD] = "wireguard"};
    return names[mode];
}

int route_mode_parse(const char *text, enum route_mode *ret, struct err *reterr)
{
    for (enum route_mode mode = ROUTE_MODE_NONE; mode <= ROUTE_MODE_WIREGUARD; mode++)
        if (strcmp(text, route_mode_name(mode)) == 0) {
            *ret = mode;
            return 0;
        }
    return err_set(reterr, ERR_BAD_REQUEST, "--pod-network '%s' must be auto, routes, vxlan or wireguard", text);
}

/* TUNNELS: it is a route. */
static enum route_tunnel tunnel_of(const char *way)
{
    struct slice rest = slice_str(way);
    enum route_tunnel t = 0;
    (void)slice_cut(&rest, ' ');
    const struct slice name = slice_cut(&rest, ' ');
    while (t < TUNNELS && !slice_is(name, tunnels[t].name))
        t++;
    return t;
}

static struct slice address_of(const char *way)
{
    struct slice rest = slice_str(way);
    return slice_cut(&rest, ' ');
}

static void put(struct route_table *w, struct slice pods, struct slice address, enum route_tunnel t, struct slice key)
{
    char *way = t == TUNNELS    ? mem_slice_dup(address)
                : key.size == 0 ? mem_printf("%.*s %s", SLICE_ARGS(address), tunnels[t].name)
                                : mem_printf("%.*s %s %.*s", SLICE_ARGS(address), tunnels[t].name, SLICE_ARGS(key));
    char *old = map_put(&w->nodes, pods, way);
    w->tunnels += t != TUNNELS;
    w->tunnels -= old != NULL && tunnel_of(old) != TUNNELS;
    mem_free(old);
}

/* The next hop through the tunnel to pods of the node `to`. Of IPv6 it follows from that address, too, so that nodes
 * need no other: fe80::4b:a09:d of 10.9.0.13. */
static void hop_of(struct slice pods, struct slice to, char ret[IP_TEXT_MAX])
{
    struct ip node, hop = {16, {0xfe, 0x80, [11] = 0x4b}};
    (void)snprintf(ret, IP_TEXT_MAX, "%.*s", SLICE_ARGS(to));
    if (!route_is_ipv6(pods) || !ip_read(to, &node))
        return;
    memcpy(hop.bytes + 12, node.bytes, 4);
    ip_print(&hop, ret);
}

/* And back. */
static struct slice node_of(struct slice hop, char text[IP_TEXT_MAX])
{
    struct ip address;
    if (!ip_read(hop, &address) || ip_family(&address) == IP_V4 || address.bytes[0] != 0xfe)
        return hop;
    const struct ip node = {4, {address.bytes[12], address.bytes[13], address.bytes[14], address.bytes[15]}};
    ip_print(&node, text);
    return slice_str(text);
}

/* 240.0.0.0/4 is reserved, so no LAN, pod or Service has such an address. Linux routes it like any other. */
void route_master_address(struct slice address, enum ip_family family, char ret[IP_TEXT_MAX])
{
    struct ip four = {.size = 4}, six = {16, {0xfd, 0, 0, 0x4b}};
    (void)ip_read(address, &four); /* the caller has checked it */
    memcpy(six.bytes + 12, four.bytes, 4);
    four.bytes[0] |= 0xf0;
    ip_print(family == IP_V4 ? &four : &six, ret);
}

/* `ip` prints a route to one address without a prefix length. */
static bool leads_to_master(struct slice destination) { return slice_find(destination, '/') == destination.size; }

void route_add_master_address6(const struct route_self *self, const char *prefix, const char *device, struct buf *out)
{
    char address[IP_TEXT_MAX];
    if (!self->master || !self->dual_stack)
        return;
    route_master_address(slice_str(self->address), IP_V6, address);
    buf_printf(out, "%saddr add %s/128 dev %s nodad\n", prefix, address, device);
}

/* --- what the machine has --- */

void route_table_query(const struct route_self *self, struct buf *out)
{
    buf_printf(out, "addr show to %s\naddr show group " ROUTE_GROUP "\nroute show table all proto " ROUTE_PROTOCOL "\n",
               self->address);
}

static struct slice next_word(struct slice *line)
{
    struct slice word;
    do
        word = slice_cut(line, ' ');
    while (word.size == 0 && line->size > 0);
    return word;
}

static struct slice word_after(struct slice line, const char *key)
{
    while (line.size > 0)
        if (slice_is(next_word(&line), key))
            return next_word(&line);
    return (struct slice){0};
}

/* Of a device there are several lines; those of its addresses are indented:
 *   2: eth0@if7: <BROADCAST,…> mtu 1500 …
 *       link/ether 02:4b:0a:00:00:0b …
 *       inet 10.0.0.11/24 … */
struct device {
    enum route_tunnel tunnel; /* TUNNELS: none of ours */
    unsigned mtu;
    struct slice hardware;
};

static void read_address(const struct route_self *self, const struct device *d, struct slice address, struct route_table *ret)
{
    struct slice prefix = address, number = slice_cut(&prefix, '/');
    if (d->tunnel != TUNNELS) {
        (void)snprintf(ret->devices[d->tunnel], sizeof ret->devices[0], "%.*s %u %.*s", SLICE_ARGS(d->hardware), d->mtu,
                       SLICE_ARGS(address));
    } else if (slice_is(number, self->address)) {
        (void)snprintf(ret->link, sizeof ret->link, "%.*s", SLICE_ARGS(address));
        ret->mtu = d->mtu;
    }
}

static enum route_tunnel tunnel_by(struct slice device)
{
    enum route_tunnel t = 0;
    while (t < TUNNELS && !slice_is(device, tunnels[t].device))
        t++;
    return t;
}

static struct device read_device(struct slice rest, struct route_table *ret)
{
    struct slice mtu = word_after(rest, "mtu"), name = next_word(&rest);
    name.size -= name.size > 0; /* its colon */
    struct device d = {.tunnel = tunnel_by(name)};
    for (size_t i = 0; i < mtu.size && i < 6; i++)
        d.mtu = d.mtu * 10 + (unsigned)(mtu.data[i] - '0');
    if (d.tunnel != TUNNELS) /* one that is not finished is another one */
        (void)snprintf(ret->devices[d.tunnel], sizeof ret->devices[0], "without an address");
    return d;
}

bool route_is_wireguard_key(struct slice text)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    bool is = text.size == WIREGUARD_KEY_SIZE && text.data[text.size - 1] == '=';
    for (size_t i = 0; is && i < text.size - 1; i++)
        is = text.data[i] != '\0' && strchr(letters, text.data[i]) != NULL;
    return is;
}

/* "KEY" is this node's, "KEY<tab>10.244.3.0/24 fd00:10:244:3::/64 10.9.0.13/32" another one's, in any order. A way
 * needs both, its route and its peer. */
static void read_key(struct slice line, struct route_table *ret)
{
    struct slice rest = line, key = slice_cut(&rest, '\t'), all = rest, address = {0}, one;
    if (slice_trim(rest).size == 0) {
        (void)snprintf(ret->key, sizeof ret->key, "%.*s", SLICE_ARGS(key));
        return;
    }
    map_put(&ret->peers, key, ret);
    while ((one = next_word(&rest)).size > 0) {
        const struct slice number = slice_cut(&one, '/');
        if (slice_is(one, "32") && map_get(&ret->nodes, number) == NULL) /* not a master's tunnel address */
            address = number;
    }
    while ((one = next_word(&all)).size > 0) {
        if (slice_has_suffix(one, SLICE("/32")) || slice_has_suffix(one, SLICE("/128")))
            one.size = slice_find(one, '/');
        const char *way = map_get(&ret->nodes, one);
        if (way != NULL && tunnel_of(way) == TUNNEL_WIREGUARD && slice_equal(address_of(way), address))
            put(ret, one, address, TUNNEL_WIREGUARD, key);
    }
}

void route_table_read(const struct route_self *self, struct slice text, struct route_table *ret)
{
    struct device d = {.tunnel = TUNNELS};
    *ret = (struct route_table){.mtu = 0};
    while (text.size > 0) {
        struct slice line = slice_cut(&text, '\n'), rest = line, first = next_word(&rest),
                     via = word_after(rest, "via");
        if (!slice_is(first, "valid_lft")) /* a lease runs down all the time */
            ret->sum = ret->sum * 31 + hash_bytes(line);
        if (slice_has_suffix(first, SLICE(":"))) {
            d = read_device(rest, ret);
        } else if (slice_is(first, "link/ether")) {
            d.hardware = next_word(&rest);
        } else if (slice_is(first, "inet") || (slice_is(first, "inet6") && d.tunnel == TUNNELS)) {
            read_address(self, &d, next_word(&rest), ret);
        } else if (via.size > 0) {
            char node[IP_TEXT_MAX];
            put(ret, first, node_of(via, node), tunnel_by(word_after(rest, "dev")), (struct slice){0});
        } else if (line.size >= WIREGUARD_KEY_SIZE && route_is_wireguard_key(slice_of(line.data, WIREGUARD_KEY_SIZE))) {
            read_key(line, ret);
        }
    }
    char *device = ret->devices[TUNNEL_WIREGUARD];
    if (device[0] != '\0' && ret->key[0] == '\0')
        (void)snprintf(device, sizeof ret->devices[0], "without a key");
}

/* --- what is wanted --- */

static bool shares_link(const struct route_table *has, struct slice address)
{
    struct ip_range near;
    struct ip its;
    return ip_network_read(slice_str(has->link), &near) && ip_read(address, &its) && ip_range_has(&near, &its);
}

static void hardware_address(struct slice address, char ret[18])
{
    uint32_t a = 0;
    (void)model_address(address, &a); /* it is one */
    (void)snprintf(ret, 18, "02:4b:%02x:%02x:%02x:%02x", a >> 24, a >> 16 & 255, a >> 8 & 255, a & 255);
}

static void want_device(const struct route_self *self, const struct route_table *has, enum route_tunnel t, struct route_table *wanted)
{
    char hardware[18] = ""; /* WireGuard needs none */
    struct slice rest = slice_str(self->pods), own = slice_cut(&rest, '/');
    if (t == TUNNEL_VXLAN)
        hardware_address(slice_str(self->address), hardware);
    (void)snprintf(wanted->devices[t], sizeof wanted->devices[t], "%s %u %.*s/32", hardware,
                   has->mtu - tunnels[t].bytes, SLICE_ARGS(own));
}

void route_table_begin(const struct route_self *self, const struct route_table *has, struct route_table *wanted)
{
    *wanted = (struct route_table){.mtu = 0};
    if (self->mode == ROUTE_MODE_WIREGUARD) /* also while it is alone: others need its key */
        want_device(self, has, TUNNEL_WIREGUARD, wanted);
}

void route_table_want(const struct route_self *self, const struct route_table *has, const struct route_node *node, struct route_table *wanted)
{
    const bool near = route_is_ipv6(node->pods) == route_is_ipv6(node->address) && shares_link(has, node->address),
               encrypts = self->mode == ROUTE_MODE_WIREGUARD;
    if (encrypts ? !route_is_wireguard_key(node->key) : !near && self->mode == ROUTE_MODE_ROUTES) {
        wanted->none++;
        return;
    }
    const enum route_tunnel t = encrypts ? TUNNEL_WIREGUARD : near && self->mode != ROUTE_MODE_VXLAN ? TUNNELS : TUNNEL_VXLAN;
    put(wanted, node->pods, node->address, t, encrypts ? node->key : (struct slice){0});
    if (t == TUNNEL_VXLAN)
        want_device(self, has, t, wanted);
}

void route_table_want_master(const struct route_self *self, const struct route_table *has, struct slice address, struct slice key,
                      struct route_table *wanted)
{
    char tunnel_address[IP_TEXT_MAX];
    if (self->mode == ROUTE_MODE_ROUTES)
        return;
    if (self->mode != ROUTE_MODE_AUTO || !shares_link(has, address)) { /* a neighbour uses its host address */
        route_master_address(address, IP_V4, tunnel_address);
        route_table_want(self, has, &(struct route_node){slice_str(tunnel_address), address, key}, wanted);
    }
    if (self->dual_stack) {
        route_master_address(address, IP_V6, tunnel_address);
        route_table_want(self, has, &(struct route_node){slice_str(tunnel_address), address, key}, wanted);
    }
}

/* --- from one to the other --- */

static void make_device(const struct route_self *self, const char *text, struct buf *out)
{
    struct slice rest = slice_str(text), hardware = slice_cut(&rest, ' '), mtu = slice_cut(&rest, ' ');
    buf_printf(out,
               "link add " ROUTE_VXLAN_DEVICE " address %.*s mtu %.*s group " ROUTE_GROUP
               " type vxlan external dstport " PORT "\n"
               "link set " ROUTE_VXLAN_DEVICE " addrgenmode none\n"
               "addr add %.*s dev " ROUTE_VXLAN_DEVICE "\n"
               "link set " ROUTE_VXLAN_DEVICE " up\n",
               SLICE_ARGS(hardware), SLICE_ARGS(mtu), SLICE_ARGS(rest));
    route_add_master_address6(self, "", ROUTE_VXLAN_DEVICE, out);
}

static void make_way(const struct route_self *self, struct slice pods, const char *way, struct buf *out)
{
    const struct slice to = address_of(way);
    const enum route_tunnel t = tunnel_of(way);
    char hardware[18], hop[IP_TEXT_MAX];
    hop_of(pods, to, hop);
    if (t == TUNNELS) {
        buf_printf(out, "route replace %.*s via %.*s proto " ROUTE_PROTOCOL "\n", SLICE_ARGS(pods), SLICE_ARGS(to));
    } else if (t == TUNNEL_WIREGUARD) {
        if (!route_is_ipv6(pods) && !leads_to_master(pods)) /* the node itself, once */
            buf_printf(
                out, "route replace %.*s dev " ROUTE_WIREGUARD_DEVICE " table " ROUTE_POD_TABLE " proto " ROUTE_PROTOCOL "\n",
                SLICE_ARGS(to));
        buf_printf(out, "route replace %.*s via %s dev " ROUTE_WIREGUARD_DEVICE " onlink proto " ROUTE_PROTOCOL "\n",
                   SLICE_ARGS(pods), hop);
    } else {
        hardware_address(to, hardware);
        buf_printf(out,
                   "neigh replace %s lladdr %s dev " ROUTE_VXLAN_DEVICE " nud permanent\n"
                   "route replace %.*s encap ip id " NETWORK_ID " src %s dst %.*s via %s dev " ROUTE_VXLAN_DEVICE
                   " onlink proto " ROUTE_PROTOCOL "\n",
                   hop, hardware, SLICE_ARGS(pods), self->address, SLICE_ARGS(to), hop);
    }
}

/* What belongs to a way beside its route. */
static void end_way(struct slice pods, const char *way, struct buf *out)
{
    const struct slice to = address_of(way);
    char hop[IP_TEXT_MAX];
    hop_of(pods, to, hop);
    if (tunnel_of(way) == TUNNEL_VXLAN)
        buf_printf(out, "neigh del %s dev " ROUTE_VXLAN_DEVICE "\n", hop);
    else if (tunnel_of(way) == TUNNEL_WIREGUARD && !route_is_ipv6(pods) && !leads_to_master(pods))
        buf_printf(out, "route del %.*s table " ROUTE_POD_TABLE " proto " ROUTE_PROTOCOL "\n", SLICE_ARGS(to));
}

void route_table_difference(const struct route_self *self, const struct route_table *has, const struct route_table *wanted, struct buf *out)
{
    bool other[TUNNELS + 1] = {false}; /* the device: what leads there goes with the old one */
    struct map_entry *e;
    for (enum route_tunnel t = 0; t < TUNNELS; t++)
        other[t] = strcmp(has->devices[t], wanted->devices[t]) != 0;
    for (size_t at = 0; (e = map_next(&has->nodes, &at)) != NULL;) {
        const char *now = map_get(&wanted->nodes, map_key(e));
        if (now == NULL && !other[tunnel_of(e->value)])
            buf_printf(out, "route del %.*s proto " ROUTE_PROTOCOL "\n", SLICE_ARGS(map_key(e)));
        if (!other[tunnel_of(e->value)] && (now == NULL || !slice_equal(address_of(now), address_of(e->value)) ||
                                            tunnel_of(now) != tunnel_of(e->value)))
            end_way(map_key(e), e->value, out);
    }
    if (other[TUNNEL_WIREGUARD] && wanted->devices[TUNNEL_WIREGUARD][0] == '\0')
        buf_printf(out,
                   "link del " ROUTE_WIREGUARD_DEVICE "\nrule del from %s lookup " ROUTE_POD_TABLE "\n"
                   "route del unreachable %s proto " ROUTE_PROTOCOL "\n",
                   self->pods, self->all_pods);
    if (other[TUNNEL_VXLAN] && has->devices[TUNNEL_VXLAN][0] != '\0')
        buf_append_str(out, "link del " ROUTE_VXLAN_DEVICE "\n");
    if (other[TUNNEL_VXLAN] && wanted->devices[TUNNEL_VXLAN][0] != '\0')
        make_device(self, wanted->devices[TUNNEL_VXLAN], out);
    for (size_t at = 0; (e = map_next(&wanted->nodes, &at)) != NULL;) {
        const char *before = map_get(&has->nodes, map_key(e));
        if (before == NULL || strcmp(before, e->value) != 0 || other[tunnel_of(e->value)])
            make_way(self, map_key(e), e->value, out);
    }
}

void route_table_release(struct route_table *w)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&w->nodes, &at)) != NULL;)
        mem_free(e->value);
    map_release(&w->nodes);
    map_release(&w->peers);
    *w = (struct route_table){.mtu = 0};
}
