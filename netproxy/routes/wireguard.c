/* The WireGuard device and its peers; see wireguard.h. */
#include "common/base.h"

#include "common/map.h"
#include "netproxy/routes/wireguard.h"

#define DEVICE ROUTE_WIREGUARD_DEVICE
#define PORT ROUTE_WIREGUARD_PORT

/* They fail while there is no device. */
void wireguard_query(struct commands *out)
{
    commands_add(out, (struct command){{"wg", "show", DEVICE, "public-key"}, COMMAND_OPTIONAL, .captures = true});
    commands_add(out, (struct command){{"wg", "show", DEVICE, "allowed-ips"}, COMMAND_OPTIONAL, .captures = true});
    commands_add(out, (struct command){{"wg", "show", DEVICE, "listen-port"}, COMMAND_OPTIONAL, .captures = true});
}

static void create_device(const struct route_self *self, const struct tunnel_device *device, struct commands *out)
{
    static const struct command create[] = {
        {{"ip", "link", "del", DEVICE}, .kind = COMMAND_OPTIONAL},
        {{"ip", "link", "add", DEVICE, "type", "wireguard"}, .kind = COMMAND_OR_NEXT},
        /* With LOG_LEVEL, the daemon would keep writing to our pipes after they are closed. */
        {{"env", "-u", "LOG_LEVEL", "wireguard-go", DEVICE},
         .failure = "the kernel has no WireGuard, and wireguard-go is not installed or failed"},
        {{"wg", "genkey"}, .captures = true},
        {{"wg", "set", DEVICE, "private-key", "/dev/stdin", "listen-port", PORT}, .reads_output = true},
    };
    const char *lines =
        arena_printf(&out->arena,
                     "link set " DEVICE " mtu %u group " ROUTE_GROUP "\n"
                     "link set " DEVICE " addrgenmode none\n"
                     "addr add %s dev " DEVICE "%s\n",
                     device->mtu, device->address, route_is_ipv6(slice_str(self->address)) ? " nodad" : "");

    for (size_t i = 0; i < ARRAY_LEN(create); i++)
        commands_add(out, create[i]);
    commands_add(out, (struct command){{"ip", "-batch", "-"}, .input = slice_str(lines)});
}

static struct slice key_of(const struct map_entry *route) { return slice_str(((struct pod_route *)route->value)->key); }

static void remove_peers(const struct route_table *has, const struct route_table *wanted, struct commands *out)
{
    SCOPED(map_release) struct map keys = {.entries = NULL};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&wanted->routes, &at)) != NULL;)
        map_put(&keys, key_of(e), e);
    for (size_t at = 0; (e = map_next(&has->peers, &at)) != NULL;)
        if (map_get(&keys, map_key(e)) == NULL)
            commands_add(out, (struct command){.argv = {"wg", "set", DEVICE, "peer",
                                                        arena_strdup(&out->arena, map_key(e)), "remove"}});
}

static bool is_missing(const struct route_table *has, const struct map_entry *route)
{
    return route != NULL && !route_equal(map_get(&has->routes, map_key(route)), route->value);
}

/* The IPv6 route to an IPv4 node. */
static bool is_second(const struct map_entry *route)
{
    return route_is_ipv6(map_key(route)) && !route_is_ipv6(slice_str(((struct pod_route *)route->value)->node));
}

/* A peer's section must list the addresses of both families, because it replaces the previous list. */
static void put_peers(const struct route_table *has, const struct route_table *wanted, bool all, struct commands *out)
{
    SCOPED(map_release) struct map ipv6 = {.entries = NULL}; /* key → the entry of the peer's IPv6 route */
    struct map_entry *e;
    SCOPED(buf_release) struct buf config = {0};
    for (size_t at = 0; (e = map_next(&wanted->routes, &at)) != NULL;)
        if (is_second(e))
            map_put(&ipv6, key_of(e), e);
    for (size_t at = 0; (e = map_next(&wanted->routes, &at)) != NULL;) {
        const struct pod_route *route = e->value;
        const struct map_entry *six = map_get(&ipv6, key_of(e));
        if (is_second(e) || !(all || is_missing(has, e) || is_missing(has, six)))
            continue;
        const bool over_ipv6 = route_is_ipv6(slice_str(route->node));
        buf_printf(&config, "[Peer]\nPublicKey = %s\nEndpoint = %s%s%s:" PORT "\nAllowedIPs = %s, %s%s%s/%d",
                   route->key, over_ipv6 ? "[" : "", route->node, over_ipv6 ? "]" : "", e->key,
                   six == NULL ? "" : six->key, six == NULL ? "" : ", ", route->node, over_ipv6 ? 128 : 32);
        const char *node6 = six == NULL ? "" : ((const struct pod_route *)six->value)->node6;
        if (node6[0] != '\0')
            buf_printf(&config, ", %s/128", node6);
        buf_append_char(&config, '\n');
    }
    if (config.size > 0)
        commands_add(out, (struct command){{"wg", "addconf", DEVICE, "/dev/stdin"}, .input = buf_slice(&config)});
}

void wireguard_difference(const struct route_self *self, const struct route_table *has,
                          const struct route_table *wanted, struct commands *out)
{
    const bool is_new = !tunnel_device_equal(&has->devices[TUNNEL_WIREGUARD], &wanted->devices[TUNNEL_WIREGUARD]);
    if (is_new)
        create_device(self, &wanted->devices[TUNNEL_WIREGUARD], out);
    else
        remove_peers(has, wanted, out);
    if (!is_new && !has->listens)
        commands_add(out, (struct command){.argv = {"wg", "set", DEVICE, "listen-port", PORT}});
    put_peers(has, wanted, is_new, out);
}
