#include "common/base.h"

#include "common/map.h"
#include "netproxy/routes/wireguard.h"

#include <stdio.h>

#define DEVICE ROUTE_WIREGUARD_DEVICE
#define PORT "51820"

void wireguard_ask(struct slice lines, struct buf *out)
{
    buf_printf(out,
               "ip -batch - <<'END' || exit\n%.*sEND\n"
               "wg show " DEVICE " public-key 2>/dev/null\n"
               "wg show " DEVICE " allowed-ips 2>/dev/null\n"
               "exit 0\n",
               SLICE_ARGS(lines));
}

/* What pods send to nodes whose key is not known is refused, not sent as it is. */
static void make_device(const struct route_self *self, const char *text, struct buf *out)
{
    struct slice rest = slice_str(text), hardware = slice_cut(&rest, ' '), mtu = slice_cut(&rest, ' ');
    (void)hardware; /* it has none */
    buf_printf(out,
               "ip link del " DEVICE " 2>/dev/null || :\n"
               "ip link add " DEVICE " type wireguard 2>/dev/null || wireguard-go " DEVICE " >/dev/null 2>&1 ||\n"
               "    { echo 'WireGuard is neither in this kernel nor installed as wireguard-go' >&2; exit 1; }\n"
               "wg genkey | wg set " DEVICE " private-key /dev/stdin listen-port " PORT "\n"
               "ip link set " DEVICE " mtu %.*s group " ROUTE_GROUP "\n"
               "ip link set " DEVICE " addrgenmode none\n"
               "ip addr add %.*s dev " DEVICE "\n"
               "ip link set " DEVICE " up\n"
               "while ip rule del table " ROUTE_POD_TABLE " 2>/dev/null; do :; done\n"
               "ip rule add from %s lookup " ROUTE_POD_TABLE "\n"
               "ip route replace unreachable %s proto " ROUTE_PROTOCOL "\n",
               SLICE_ARGS(mtu), SLICE_ARGS(rest), self->pods, self->all_pods);
    route_add_master_address6(self, "ip ", DEVICE, out);
}

struct peer {
    struct slice address, key;
};

static struct peer peer_of(const char *way)
{
    struct slice rest = slice_str(way), address = slice_cut(&rest, ' ');
    (void)slice_cut(&rest, ' '); /* "wireguard" */
    return (struct peer){address, rest};
}

static void remove_peers(const struct route_table *has, const struct route_table *wanted, struct buf *out)
{
    struct map keys = {.entries = NULL};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&wanted->nodes, &at)) != NULL;)
        map_put(&keys, peer_of(e->value).key, e);
    for (size_t at = 0; (e = map_next(&has->peers, &at)) != NULL;)
        if (map_get(&keys, map_key(e)) == NULL)
            buf_printf(out, "wg set " DEVICE " peer %s remove\n", e->key);
    map_release(&keys);
}

static bool differs(const struct route_table *has, struct slice pods, const char *way)
{
    const char *now = map_get(&has->nodes, pods);
    return now == NULL || strcmp(now, way) != 0;
}

/* A peer has all its addresses in one place: what is added takes the place of what was there. */
static void put_peers(const struct route_table *has, const struct route_table *wanted, bool from_scratch, struct buf *out)
{
    struct map sixes = {.entries = NULL}; /* key → the entry of its pods of IPv6 */
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&wanted->nodes, &at)) != NULL;)
        if (route_is_ipv6(map_key(e)))
            map_put(&sixes, peer_of(e->value).key, e);
    for (size_t at = 0; (e = map_next(&wanted->nodes, &at)) != NULL;) {
        const struct peer p = peer_of(e->value);
        const struct map_entry *six = map_get(&sixes, p.key);
        if (route_is_ipv6(map_key(e)) ||
            !(from_scratch || differs(has, map_key(e), e->value) || (six != NULL && differs(has, map_key(six), six->value))))
            continue;
        buf_printf(out, "[Peer]\nPublicKey = %.*s\nEndpoint = %.*s:" PORT "\nAllowedIPs = %s, %s%s%.*s/32\n",
                   SLICE_ARGS(p.key), SLICE_ARGS(p.address), e->key, six == NULL ? "" : six->key,
                   six == NULL ? "" : ", ", SLICE_ARGS(p.address));
    }
    map_release(&sixes);
}

void wireguard_change(const struct route_self *self, const struct route_table *has, const struct route_table *wanted,
                      struct slice lines, struct buf *out)
{
    const char *device = wanted->devices[TUNNEL_WIREGUARD];
    const bool from_scratch = strcmp(has->devices[TUNNEL_WIREGUARD], device) != 0;
    struct buf script = {0}, peers = {0};
    if (from_scratch)
        make_device(self, device, &script);
    else
        remove_peers(has, wanted, &script);
    put_peers(has, wanted, from_scratch, &peers);
    if (peers.size > 0)
        buf_printf(&script, "wg addconf " DEVICE " /dev/stdin <<'END'\n%.*sEND\n", SLICE_ARGS(buf_slice(&peers)));
    if (lines.size > 0)
        buf_printf(&script, "ip -force -batch - <<'END'\n%.*sEND\n", SLICE_ARGS(lines));
    if (script.size > 0)
        buf_printf(out, "set -e\n%.*s", SLICE_ARGS(buf_slice(&script)));
    buf_release(&peers);
    buf_release(&script);
}
