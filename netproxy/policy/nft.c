/* Writes NetworkPolicies as nftables rules; see nft.h. Rules match a connection's two ends, whichever direction a
 * packet has. So replies need no rule, and a policy change applies at the connection's next packet. After all NAT,
 * `ct original ip saddr` is the client and `ct reply ip saddr` is the server.
 *
 *   forward ─▶ ingress-guard: the server is isolated ─▶ ingress ─▶ from the pod itself? accept
 *                                                             └─▶ ingress-asked ─▶ the pod's policies ─▶ accept
 *                                                             └─▶ reject
 *
 * Egress works the same way for the client. The node's own traffic does not pass the forward hook, so
 * node-guard applies the egress chain at the input hook. */
#include "common/base.h"

#include "common/buf.h"
#include "common/kube/network_parts.h"
#include "netproxy/policy/nft.h"

#include <arpa/inet.h>
#include <stdio.h>

#define PIECE_BYTES 65536 /* about 2 000 elements, which take a few milliseconds */
#define PLACES 8          /* initial number of policies per pod */
#define NODE_GUARD "node-guard"
#define AFTER_IPVS (NFT_AT_SRCNAT + 10) /* which takes the packets for Services out of the input hook */
#define DNS_PORT 53
#define LAST_PACKET 0x6b650001 /* a priority; the kernel resets that of a packet that leaves a pod */
#define UNROUTED 255           /* the hop limit of neighbor discovery (RFC 4861) */

static const char *const table_names[] = {POLICY_NFT_FIRST, POLICY_NFT_SECOND};
static const char *const direction_names[POLICY_DIRECTIONS] = {"ingress", "egress"};
static const struct {
    const char *isolated, *itself, *asked, *guard;
    uint32_t mark;
} parts[POLICY_DIRECTIONS] = {{"ingress-isolated", "ingress-itself", "ingress-asked", "ingress-guard", 0x8000},
                              {"egress-isolated", "egress-itself", "egress-asked", "egress-guard", 0x10000}};
static const enum nft_field guarded[POLICY_DIRECTIONS] = {NFT_SERVER, NFT_CLIENT},
                            peers[POLICY_DIRECTIONS] = {NFT_CLIENT, NFT_SERVER};

/* --- the table --- */

static void if_established_reply(struct nft_batch *b, const char *chain)
{
    nft_rule(b, chain);
    nft_if_number(b, NFT_L4PROTO, NFT_IS, NFT_TCP);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_ESTABLISHED);
    nft_if_number(b, NFT_CONNECTION_DIRECTION, NFT_IS, NFT_DIRECTION_REPLY);
}

/* When a connection becomes forbidden, one more packet of the server passes. The client's reply and the server's
 * next packet are then reset, so both ends notice. Otherwise a client that only reads would wait forever. That packet
 * must pass both the table and its locked copy, so the first of them tags it. */
static void write_denial(struct nft_batch *b, const char *chain, uint32_t mark)
{
    if_established_reply(b, chain);
    nft_if_bits(b, NFT_CONNECTION_MARK, mark, 0);
    nft_do_mark(b, mark);
    nft_do_tag(b, LAST_PACKET);
    nft_then_accept(b);
    if_established_reply(b, chain);
    nft_if_number(b, NFT_PRIORITY, NFT_IS, LAST_PACKET);
    nft_then_accept(b);

    nft_rule(b, chain);
    nft_if_number(b, NFT_L4PROTO, NFT_IS, NFT_TCP);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_ESTABLISHED);
    nft_do_count(b);
    nft_then_reset(b);
    nft_rule(b, chain);
    nft_do_count(b);
    nft_then_drop(b);
}

static void write_direction(struct nft_batch *b, enum policy_direction direction)
{
    const char *chain = direction_names[direction];
    const struct nft_key ends = NFT_KEY(NFT_CLIENT, NFT_SERVER);
    nft_add_set(b, &(struct nft_set){.name = parts[direction].isolated, .key = NFT_KEY(guarded[direction])});
    nft_add_set(b, &(struct nft_set){.name = parts[direction].itself, .key = ends});
    nft_add_chain(b, parts[direction].asked);
    nft_add_chain(b, chain);
    nft_rule(b, chain);
    nft_if_in(b, ends, NFT_IS, parts[direction].itself);
    nft_then_accept(b);
    nft_rule(b, chain);
    nft_if_number(b, NFT_L4PROTO, NFT_IS, b->family == IP_V6 ? NFT_ICMPV6 : NFT_ICMP);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_RELATED);
    nft_then_accept(b);
    nft_rule(b, chain);
    nft_then_jump(b, parts[direction].asked);
    write_denial(b, chain, parts[direction].mark);
}

/* Such a packet that is being routed could carry data to any host. */
void policy_nft_if_neighbor_discovery(struct nft_batch *b)
{
    nft_if_number(b, NFT_L4PROTO, NFT_IS, NFT_ICMPV6);
    nft_if_between(b, NFT_ICMPV6_TYPE, POLICY_NEIGHBOR_SOLICITATION, POLICY_NEIGHBOR_ADVERTISEMENT);
    nft_if_number(b, NFT_HOP_LIMIT, NFT_IS, UNROUTED);
}

/* Invalid and untracked packets have no connection whose ends could be checked, so they are dropped. IPv6 neighbor
 * discovery is untracked too, also on the pods' bridge, and is accepted first. */
static void write_guard(struct nft_batch *b, enum policy_direction direction, const char *chain)
{
    const char *isolated = parts[direction].isolated;
    nft_rule(b, chain);
    nft_if_in(b, NFT_KEY(guarded[direction]), NFT_IS, isolated);
    nft_then_jump(b, direction_names[direction]);
    if (b->family == IP_V6) {
        nft_rule(b, chain);
        policy_nft_if_neighbor_discovery(b);
        nft_then_accept(b);
    }
    nft_rule(b, chain);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_INVALID | NFT_STATE_UNTRACKED);
    nft_if_in(b, NFT_KEY(direction == POLICY_INGRESS ? NFT_DADDR : NFT_SADDR), NFT_IS, isolated);
    nft_do_count(b);
    nft_then_drop(b);
}

static void write_hook(struct nft_batch *b, enum policy_direction direction)
{
    nft_add_base_chain(b, parts[direction].guard, "filter", NFT_FORWARD, NFT_AT_FILTER + (int)direction);
    write_guard(b, direction, parts[direction].guard);
}

static bool covers_dns(const struct policy_nft *n)
{
    return n->node.is_covered && n->node.dns.size > 0 && ip_family(&n->node.dns) == n->batch.family;
}

static void if_isolated_pod_asks_dns(struct nft_batch *b, const struct ip *dns)
{
    nft_rule(b, NODE_GUARD);
    nft_if_address(b, NFT_SERVER, &(struct ip_range){*dns, *dns});
    nft_if_in(b, NFT_KEY(NFT_CLIENT), NFT_IS, parts[POLICY_EGRESS].isolated);
}

/* The host's other servers listen at the DNS address too, and a rule for the DNS must not open them. */
static void write_dns_guard(struct nft_batch *b, const struct ip *dns)
{
    static const uint16_t ports[] = {DNS_PORT, DNS_ENDPOINT_PORT, DNS_ENDPOINT_METRICS_PORT};
    for (size_t i = 0; i < 2 * ARRAY_LEN(ports); i++) {
        if_isolated_pod_asks_dns(b, dns);
        nft_if_number(b, NFT_L4PROTO, NFT_IS, i % 2 == 0 ? NFT_UDP : NFT_TCP);
        nft_if_between(b, NFT_SERVER_PORT, ports[i / 2], ports[i / 2]);
        nft_then_jump(b, direction_names[POLICY_EGRESS]);
    }
    if_isolated_pod_asks_dns(b, dns);
    nft_then_drop(b);
}

static void write_node_hook(const struct policy_nft *n, struct nft_batch *b)
{
    nft_add_base_chain(b, NODE_GUARD, "filter", NFT_INPUT, AFTER_IPVS);
    if (covers_dns(n))
        write_dns_guard(b, &n->node.dns);
    if (n->node.relays) {
        nft_rule(b, NODE_GUARD);
        nft_if_any_bit(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT);
        nft_then_accept(b);
    }
    write_guard(b, POLICY_EGRESS, NODE_GUARD);
}

static void add_place(struct policy_nft *n, enum policy_direction direction)
{
    char map[NFT_NAME_BYTES];
    (void)snprintf(map, sizeof map, "%s-policies-%u", direction_names[direction], ++n->places[direction]);
    nft_add_set(&n->batch, &(struct nft_set){.name = map, .key = NFT_KEY(guarded[direction]), .verdicts = true});
    nft_rule(&n->batch, parts[direction].asked);
    nft_then_look_up(&n->batch, NFT_KEY(guarded[direction]), map);
}

static bool has_hooks(const struct policy_nft *n, const char *table)
{
    return netfilter_has_chain(backend_kernel(n->backend), n->batch.family, table, parts[POLICY_INGRESS].guard);
}

/* After a flush only a locked copy is left, and a saved ruleset may have brought the other table. */
static bool is_first_active(const struct policy_nft *n)
{
    char first[NFT_NAME_BYTES], second[NFT_NAME_BYTES];
    nft_locked_name(table_names[0], first);
    nft_locked_name(table_names[1], second);
    return has_hooks(n, first) || (has_hooks(n, table_names[0]) && !has_hooks(n, second));
}

int policy_nft_begin(struct policy_nft *n, struct err *reterr)
{
    const bool first_is_active = is_first_active(n);
    nft_batch_release(&n->batch);
    n->guards = false;
    n->batch.table = n->name = table_names[first_is_active];
    n->other = table_names[!first_is_active];
    nft_replace_guard_table(&n->batch, "network policies of the pods of this node");
    for (enum policy_direction direction = 0; direction < POLICY_DIRECTIONS; direction++) {
        write_direction(&n->batch, direction);
        n->places[direction] = 0;
        while (n->places[direction] < PLACES)
            add_place(n, direction);
    }
    return backend_send(n->backend, &n->batch, reterr);
}

static int take_over(struct policy_nft *n, struct err *reterr)
{
    struct nft_batch b = {.family = n->batch.family, .table = n->other};
    nft_delete_table(&b);
    b.table = n->name;
    write_hook(&b, POLICY_INGRESS);
    write_hook(&b, POLICY_EGRESS);
    if (n->node.is_covered)
        write_node_hook(n, &b);
    const int rv = backend_send(n->backend, &b, reterr);
    n->guards = rv == 0;
    return rv;
}

static bool is_damaged(const struct policy_nft *n, const char *table)
{
    return nft_keeper_is_damaged(backend_keeper(n->backend),
                                 &(struct nft_batch){.family = n->batch.family, .table = table});
}

/* The other table does not count while the new one is being built to replace it. */
bool policy_nft_is_damaged(const struct policy_nft *n)
{
    if (n->name != NULL && !n->guards)
        return is_damaged(n, n->name);
    return is_damaged(n, table_names[0]) || is_damaged(n, table_names[1]);
}

bool policy_nft_waits(const struct policy_nft *n)
{
    return n->name != NULL && (!n->guards || nft_batch_waiting(&n->batch) > 0);
}

int policy_nft_send(struct policy_nft *n, bool is_complete, struct err *reterr)
{
    int rv = nft_batch_send(&n->batch, PIECE_BYTES, reterr);
    return rv == 0 && is_complete && !n->guards && nft_batch_waiting(&n->batch) == 0 ? take_over(n, reterr) : rv;
}

void policy_nft_delete(struct nft_batch *b)
{
    for (size_t i = 0; i < ARRAY_LEN(table_names); i++) {
        b->table = table_names[i];
        nft_delete_table(b);
    }
}

int policy_nft_clear(struct policy_nft *n, struct err *reterr)
{
    nft_batch_release(&n->batch);
    n->name = NULL;
    n->guards = false;
    struct nft_batch b = {.family = n->batch.family};
    policy_nft_delete(&b);
    return backend_send(n->backend, &b, reterr);
}

void policy_nft_release(struct policy_nft *n) { nft_batch_release(&n->batch); }

/* --- changes of it --- */

static void set(void *arg, const char *name, bool with_ports, const char *comment)
{
    struct policy_nft *n = arg;
    const struct nft_key key = with_ports ? NFT_KEY(NFT_DADDR, NFT_DPORT) : NFT_KEY(NFT_DADDR);
    nft_add_set(&n->batch, &(struct nft_set){.name = name, .comment = comment, .key = key});
}

static void no_set(void *arg, const char *name) { nft_delete_set(&((struct policy_nft *)arg)->batch, name); }

static const struct slice one_value = {NULL, 0};

static void put_element(struct policy_nft *n, const char *name, struct slice key, bool there)
{
    if (there)
        nft_add_element(&n->batch, name, key, one_value, (struct nft_value){0});
    else
        nft_delete_element(&n->batch, name, key, one_value);
}

static struct slice address_key(const struct ip *address) { return slice_of(address->bytes, address->size); }

static void element(void *arg, const char *name, const struct ip *address, uint16_t port, bool there)
{
    const uint16_t filled[] = {htons(port), 0};
    SCOPED(buf_release) struct buf key = {0};
    buf_append_slice(&key, address_key(address));
    if (port != 0)
        buf_append(&key, filled, sizeof filled);
    put_element(arg, name, buf_slice(&key), there);
}

static void isolate(void *arg, enum policy_direction direction, const struct ip *address, bool isolated)
{
    char twice[2 * sizeof address->bytes];
    memcpy(twice, address->bytes, address->size);
    memcpy(twice + address->size, address->bytes, address->size);
    put_element(arg, parts[direction].itself, slice_of(twice, 2 * (size_t)address->size), isolated);
    put_element(arg, parts[direction].isolated, address_key(address), isolated);
}

static void ask(void *arg, enum policy_direction direction, unsigned place, const struct ip *address,
                const char *before, const char *after)
{
    struct policy_nft *n = arg;
    const struct slice key = address_key(address);
    char map[NFT_NAME_BYTES];
    while (place >= n->places[direction])
        add_place(n, direction);
    (void)snprintf(map, sizeof map, "%s-policies-%u", direction_names[direction], place + 1);
    if (before != NULL)
        nft_delete_element(&n->batch, map, key, one_value);
    if (after != NULL)
        nft_add_element(&n->batch, map, key, one_value,
                        (struct nft_value){NFT_VALUE_JUMP, slice_of(after, strlen(after) + 1)});
}

static void begin_rule(struct nft_batch *b, enum policy_direction direction, const char *name,
                       const struct policy_match *m)
{
    nft_rule(b, name);
    if (m->peers != NULL)
        nft_if_in(b, NFT_KEY(peers[direction]), NFT_IS, m->peers);
    else if (m->addresses.first.size > 0)
        nft_if_address(b, peers[direction], &m->addresses);
    if (m->protocol != 0)
        nft_if_number(b, NFT_L4PROTO, NFT_IS, m->protocol);
}

static void end_rule(struct nft_batch *b, const struct policy_match *m)
{
    if (m->chain != NULL)
        nft_then_jump(b, m->chain);
    else
        nft_then_accept(b);
    nft_batch_whole(b); /* nothing jumps to the chain yet */
}

/* Requests and replies have the server's address and port in different fields, so each direction needs a rule. */
static void if_server_in(struct nft_batch *b, const char *name, bool replies)
{
    nft_if_number(b, NFT_CONNECTION_DIRECTION, NFT_IS, replies ? NFT_DIRECTION_REPLY : NFT_DIRECTION_ORIGINAL);
    nft_if_in(b, replies ? NFT_KEY(NFT_SADDR, NFT_SPORT) : NFT_KEY(NFT_DADDR, NFT_DPORT), NFT_IS, name);
}

static void write_match(struct nft_batch *b, enum policy_direction direction, const char *name,
                        const struct policy_match *m)
{
    begin_rule(b, direction, name, m);
    if (m->ports != NULL) {
        if_server_in(b, m->ports, false);
        end_rule(b, m);
        begin_rule(b, direction, name, m);
        if_server_in(b, m->ports, true);
    } else if (m->first_port > 0 || m->last_port < UINT16_MAX) {
        nft_if_between(b, NFT_SERVER_PORT, m->first_port, m->last_port);
    }
    end_rule(b, m);
}

/* The DNS counts as a pod (enforcer.c), but its address is not in the pod network, and its port may be redirected. */
static void write_dns_matches(struct policy_nft *n, const char *name, struct policy_match m)
{
    const struct ip_range block = m.addresses;
    const bool has_dns = m.peers != NULL || block.first.size == 0 || ip_range_has(&block, &n->node.dns);
    if (!has_dns && !(ip_range_has(&block, &n->node.pods.first) && ip_range_has(&block, &n->node.pods.last)))
        return;

    m.addresses = (struct ip_range){n->node.dns, n->node.dns};
    if (!has_dns)
        write_match(&n->batch, POLICY_EGRESS, name, &m);
    if (m.first_port > DNS_PORT || m.last_port < DNS_PORT || m.last_port >= DNS_ENDPOINT_PORT)
        return;

    begin_rule(&n->batch, POLICY_EGRESS, name, &m);
    if (m.peers != NULL)
        nft_if_address(&n->batch, NFT_SERVER, &m.addresses);
    nft_if_between(&n->batch, NFT_SERVER_PORT, DNS_ENDPOINT_PORT, DNS_ENDPOINT_PORT);
    end_rule(&n->batch, &m);
}

static void chain(void *arg, enum policy_direction direction, const char *name, const struct policy_match *rules,
                  size_t count)
{
    struct policy_nft *n = arg;
    nft_add_chain(&n->batch, name);
    for (const struct policy_match *m = rules; m < rules + count; m++) {
        write_match(&n->batch, direction, name, m);
        if (direction == POLICY_EGRESS && covers_dns(n))
            write_dns_matches(n, name, *m);
    }
}

static void no_chain(void *arg, const char *name) { nft_delete_chain(&((struct policy_nft *)arg)->batch, name); }
static void whole(void *arg) { nft_batch_whole(&((struct policy_nft *)arg)->batch); }

const struct policy_table policy_nft_table = {
    .set = set,
    .no_set = no_set,
    .element = element,
    .chain = chain,
    .no_chain = no_chain,
    .ask = ask,
    .isolate = isolate,
    .whole = whole,
};
