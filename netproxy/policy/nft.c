/* Writes NetworkPolicies as nftables rules; see nft.h. Rules match a connection's two ends, whichever direction a
 * packet has. So replies need no rule, and a policy change applies at the connection's next packet. After all NAT,
 * `ct original ip saddr` is the client and `ct reply ip saddr` is the server.
 *
 *   forward ─▶ ingress-guard: the server is isolated ─▶ ingress ─▶ from the pod itself? accept
 *                                                             └─▶ ingress-asked ─▶ the pod's policies ─▶ accept
 *                                                             └─▶ reject
 *
 * Egress works the same way for the client. The node's own traffic does not pass the forward hook. */
#include "common/base.h"

#include "common/buf.h"
#include "netproxy/policy/nft.h"

#include <arpa/inet.h>
#include <stdio.h>

#define PIECE_BYTES 65536 /* about 2 000 elements, which take a few milliseconds */
#define PLACES 8          /* initial number of policies per pod */

static const char *const direction_names[POLICY_DIRECTIONS] = {"ingress", "egress"};
static const enum nft_side guarded[POLICY_DIRECTIONS] = {NFT_SERVER, NFT_CLIENT},
                           peers[POLICY_DIRECTIONS] = {NFT_CLIENT, NFT_SERVER};

/* --- the table --- */

/* When a connection becomes forbidden, one more packet of the server passes. The client's reply and the server's
 * next packet are then reset, so both ends notice. Otherwise a client that only reads would wait forever. */
static void write_table(const char *name, struct buf *out)
{
    static const char *const marks[POLICY_DIRECTIONS] = {"0x8000", "0x10000"};
    buf_printf(out, "add table $ip %s\ndelete table $ip %s\ntable $ip %s {\n", name, name, name);
    buf_append_str(out, "  comment \"network policies of the pods of this node\"\n");
    for (size_t direction = 0; direction < POLICY_DIRECTIONS; direction++) {
        const char *w = direction_names[direction], *t = marks[direction];
        buf_printf(out,
                   "  set %s-isolated { type $addr; }\n"
                   "  set %s-itself { type $addr . $addr; }\n"
                   "  chain %s-asked { }\n"
                   "  chain %s {\n"
                   "    ct original $ip saddr . ct reply $ip saddr @%s-itself accept\n"
                   "    meta l4proto $icmp ct state related accept\n"
                   "    jump %s-asked\n"
                   "    meta l4proto tcp ct state established ct direction reply ct mark and %s == 0 "
                   "ct mark set ct mark or %s accept\n"
                   "    meta l4proto tcp ct state established counter reject with tcp reset\n"
                   "    counter drop\n"
                   "  }\n",
                   w, w, w, w, w, w, t, t);
    }
    buf_append_str(out, "}\n");
}

/* Invalid and untracked packets have no connection whose ends could be checked, so they are dropped. IPv6 neighbor
 * discovery is untracked too, also on the pods' bridge, and is accepted first. */
static void write_hooks(const char *name, enum ip_family family, struct buf *out)
{
    static const struct {
        const char *connection, *packet;
    } sides[POLICY_DIRECTIONS] = {{"ct reply $ip saddr", "$ip daddr"}, {"ct original $ip saddr", "$ip saddr"}};
    for (size_t direction = 0; direction < POLICY_DIRECTIONS; direction++) {
        const char *w = direction_names[direction];
        buf_printf(out,
                   "add chain $ip %s %s-guard { type filter hook forward priority %zu; }\n"
                   "add rule $ip %s %s-guard %s @%s-isolated jump %s\n",
                   name, w, direction, name, w, sides[direction].connection, w, w);
        if (family == IP_V6)
            buf_printf(out, "add rule $ip %s %s-guard icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept\n",
                       name, w);
        buf_printf(out, "add rule $ip %s %s-guard ct state invalid,untracked %s @%s-isolated counter drop\n", name, w,
                   sides[direction].packet, w);
    }
}

static void add_place(struct policy_nft *n, enum policy_direction direction)
{
    char map[NFT_NAME_BYTES], chain[NFT_NAME_BYTES];
    (void)snprintf(map, sizeof map, "%s-policies-%u", direction_names[direction], ++n->places[direction]);
    (void)snprintf(chain, sizeof chain, "%s-asked", direction_names[direction]);
    nft_add_set(&n->batch, map, NFT_KEY_ADDRESS, true, NULL);
    nft_rule(&n->batch, chain);
    nft_then_look_up(&n->batch, guarded[direction], map);
}

int policy_nft_begin(struct policy_nft *n, struct err *reterr)
{
    static const char *const names[] = {"kube-policies-1", "kube-policies-2"};
    struct buf text = {0};
    const size_t old = backend_has(n->backend, "chain $ip kube-policies-1 ingress-guard") ? 0 : 1;
    nft_batch_release(&n->batch);
    n->guards = false;
    n->name = names[1 - old];
    n->other = names[old];
    write_table(n->name, &text);
    int rv = backend_run(n->backend, text.data, reterr);
    buf_release(&text);
    if (rv != 0)
        return rv;
    n->batch.table = n->name;
    for (enum policy_direction direction = 0; direction < POLICY_DIRECTIONS; direction++) {
        n->places[direction] = 0;
        while (n->places[direction] < PLACES)
            add_place(n, direction);
    }
    nft_batch_whole(&n->batch);
    return 0;
}

static int take_over(struct policy_nft *n, struct err *reterr)
{
    struct buf text = {0};
    write_hooks(n->name, n->batch.family, &text);
    buf_printf(&text, "add table $ip %s\ndelete table $ip %s\n", n->other, n->other);
    int rv = backend_run(n->backend, text.data, reterr);
    buf_release(&text);
    n->guards = rv == 0;
    n->table = netfilter_table(backend_kernel(n->backend), n->batch.family, n->name);
    return rv;
}

/* The chains of single policies are not listed: there may be thousands, and an emptied one allows less, not more. */
bool policy_nft_is_damaged(const struct policy_nft *n)
{
    static const char *const chains[] = {"ingress-guard", "ingress", "ingress-asked",
                                         "egress-guard",  "egress",  "egress-asked"};
    struct netfilter *kernel = backend_kernel(n->backend);
    const enum ip_family family = n->batch.family;
    if (n->name == NULL)
        return netfilter_table(kernel, family, "kube-policies-1") != 0 ||
               netfilter_table(kernel, family, "kube-policies-2") != 0;
    bool damaged = n->guards && netfilter_table(kernel, family, n->name) != n->table;
    for (size_t i = 0; n->guards && !damaged && i < ARRAY_LEN(chains); i++)
        damaged = netfilter_rules(kernel, family, n->name, chains[i]) == 0;
    return damaged;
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

int policy_nft_clear(struct policy_nft *n, struct err *reterr)
{
    nft_batch_release(&n->batch);
    n->name = NULL;
    n->guards = false;
    return backend_run(n->backend,
                       "add table $ip kube-policies-1\ndelete table $ip kube-policies-1\n"
                       "add table $ip kube-policies-2\ndelete table $ip kube-policies-2\n",
                       reterr);
}

void policy_nft_release(struct policy_nft *n) { nft_batch_release(&n->batch); }

/* --- changes of it --- */

static void set(void *arg, const char *name, bool with_ports, const char *comment)
{
    struct policy_nft *n = arg;
    nft_add_set(&n->batch, name, with_ports ? NFT_KEY_ADDRESS_PORT : NFT_KEY_ADDRESS, false, comment);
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
    struct buf key = {0};
    buf_append_slice(&key, address_key(address));
    if (port != 0)
        buf_append(&key, filled, sizeof filled);
    put_element(arg, name, buf_slice(&key), there);
    buf_release(&key);
}

static void isolate(void *arg, enum policy_direction direction, const struct ip *address, bool isolated)
{
    char name[NFT_NAME_BYTES], twice[2 * sizeof address->bytes];
    memcpy(twice, address->bytes, address->size);
    memcpy(twice + address->size, address->bytes, address->size);
    (void)snprintf(name, sizeof name, "%s-itself", direction_names[direction]);
    put_element(arg, name, slice_of(twice, 2 * (size_t)address->size), isolated);
    (void)snprintf(name, sizeof name, "%s-isolated", direction_names[direction]);
    put_element(arg, name, address_key(address), isolated);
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
        nft_if_address_in(b, peers[direction], m->peers);
    else if (m->addresses.first.size > 0)
        nft_if_address(b, peers[direction], &m->addresses);
    if (m->protocol != 0)
        nft_if_protocol(b, m->protocol);
}

static void end_rule(struct nft_batch *b, const struct policy_match *m)
{
    if (m->chain != NULL)
        nft_then_jump(b, m->chain);
    else
        nft_then_accept(b);
    nft_batch_whole(b); /* nothing jumps to the chain yet */
}

static void chain(void *arg, enum policy_direction direction, const char *name, const struct policy_match *rules,
                  size_t count)
{
    struct nft_batch *b = &((struct policy_nft *)arg)->batch;
    nft_add_chain(b, name);
    for (const struct policy_match *m = rules; m < rules + count; m++) {
        begin_rule(b, direction, name, m);
        if (m->ports != NULL) {
            nft_if_server_in(b, m->ports, false);
            end_rule(b, m);
            begin_rule(b, direction, name, m);
            nft_if_server_in(b, m->ports, true);
        } else if (m->first_port > 0 || m->last_port < UINT16_MAX) {
            nft_if_port(b, m->first_port, m->last_port);
        }
        end_rule(b, m);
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
