/* nftables, by maps. A packet is looked up in `service-ips` or `service-nodeports`; the verdict names a chain that says
 * how to choose (at random or by the client's address, masqueraded or not) and among how many. The chain puts a slot
 * number into `meta priority`, and the endpoint is the element (address, protocol, port, slot) of one large map. That
 * field is scratch space for the first packet of a connection. The packet mark is not: VPNs and CNI's portmap act on it.
 *
 * So a service is elements only, and a change of it is a handful of elements in one transaction, whatever the number of
 * services. Chains exist per way of choosing and number of endpoints, not per service; they are made when first needed.
 * Rulesets with a chain per service take seconds to change at thousands of services. */
#include "common/base.h"

#include "common/buf.h"
#include "common/map.h"
#include "common/env/net.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/conntrack.h"
#include "netproxy/services/nft_batch.h"

#include <nftables/libnftables.h>
#include <stdio.h>

#define TABLE_NAME "kube-proxy"
#define TABLE "$ip " TABLE_NAME /* of the backend's family: backend_run */
#define GUARD_NAME "kube-proxy-localnet"
#define GUARD "ip " GUARD_NAME /* a table of its own: there before the rules, and while they are replaced */
#define REDIRECT "kube-proxy-dns"
#define MASQUERADE BACKEND_MASQUERADE
#define AFFINITY_CLIENTS_MAX "262144" /* remembered at a time; beyond it new ones are balanced, not remembered */
#define STICKY_LOCAL 0x80000000u /* in the mark of an endpoint chosen among this node's */
#define LOCAL_SLOTS MODEL_ENDPOINTS_MAX /* slots of this node's endpoints begin here */

/* A pod of this node that is sent to itself must see an answer from elsewhere. */
struct hairpin {
    size_t uses; /* endpoints of rules */
    bool held;   /* by the kernel */
};

struct backend {
    struct nft_ctx *nft;
    enum ip_family family;
    char *cidr;
    struct map chains;   /* name → backend; those of the next commit too */
    struct map hairpins; /* address → struct hairpin * */
    bool loaded;         /* the kernel holds what was committed */
    bool hides_pods;
    struct netfilter *kernel;
    uint64_t sums[BACKEND_TABLES]; /* of each table's rules as we left them; 0: we keep no such table */
    struct ip_range pods;
    /* Of the next commit: */
    struct buf made;    /* definitions of chains; before them the table, when it is not loaded */
    struct map pending; /* "map key" → what happens to the element, owned: "-", "+VALUE" or "-+VALUE" */
    size_t elements;    /* there will be, of all maps and sets */
    struct conntrack_changes flows;
    struct conntrack_work stale; /* of what was committed: before, the next packet would be sent there again */
    struct backend_figures figures;
};

/* --- rendering: one rule → its elements and the chains they name --- */

struct picture {
    struct backend *backend;
    struct map elements; /* "map key" → its value, owned */
};

static bool chain_wanted(struct picture *p, const char *name)
{
    return map_put(&p->backend->chains, slice_str(name), p->backend) == NULL;
}

/* Its rules are a line each. A chain that is added with its rules in braces finds no maps but those of its own command. */
static void make_chain(struct picture *p, const char *name, struct buf *rules)
{
    struct buf *out = &p->backend->made;
    struct slice rest = buf_slice(rules);
    buf_printf(out, "add chain " TABLE " %s\n", name);
    while (rest.size > 0) {
        struct slice rule = slice_cut(&rest, '\n');
        buf_printf(out, "add rule " TABLE " %s %.*s\n", name, SLICE_ARGS(rule));
    }
    buf_release(rules);
}

static void element(struct picture *p, const char *map, const char *key, const char *value)
{
    char full[224];
    int n = snprintf(full, sizeof full, "%s %s", map, key);
    ASSERT(n > 0 && (size_t)n < sizeof full);
    mem_free(map_put(&p->elements, slice_of(full, (size_t)n), mem_strdup(value)));
}

/* How a packet's service, or node port, is written in keys of maps, and the maps of the two kinds. */
struct kind {
    const char *name, *where; /* of chains */
    const char *services, *unserved, *endpoints;
    const char *affinity, *sticky_slots, *sticky_endpoints;
};

static const struct kind kind_ip = {
    "ip",        "$ip daddr . meta l4proto . th dport", "service-ips",      "no-endpoint-services",
    "endpoints", "affinity",                           "sticky-slots",     "sticky-endpoints",
};
static const struct kind kind_port = {
    "port",               "meta l4proto . th dport", "service-nodeports",     "no-endpoint-nodeports",
    "nodeport-endpoints", "nodeport-affinity",       "sticky-nodeport-slots", "sticky-nodeport-endpoints",
};

static const struct kind *kind_of(const struct rule *r) { return r->address[0] == '\0' ? &kind_port : &kind_ip; }

static void choose_slot(struct buf *out, size_t count, unsigned first_slot)
{
    buf_printf(out, "meta priority set numgen random mod %zu", count);
    if (first_slot > 0)
        buf_printf(out, " offset %u", first_slot);
    buf_append_char(out, '\n');
}

static void translate(struct buf *out, const struct kind *k, const char *map)
{
    buf_printf(out, "meta l4proto { tcp, udp, sctp } dnat $ip to %s . meta priority map @%s\n", k->where, map);
}

/* What a client of a service is remembered by. Of IPv6 it is a hash, as libnftables 1.0 ends where a rule updates a map whose
 * keys are longer than 16 bytes. Two that meet there push each other out, and are new then. Without a seed each rule
 * would have its own. */
static void put_client(struct buf *out, enum ip_family family, const struct kind *k)
{
    buf_printf(out, family == IP_V6 ? "jhash $ip saddr . %s mod 4294967295 seed 0x6b6e" : "$ip saddr . %s", k->where);
}

/* Puts into `meta priority` where the client went; 0: it is new. */
static void recall(struct picture *p, struct buf *out, const struct kind *k)
{
    struct buf rules = {0};
    char chain[32];
    buf_append_str(out, p->backend->family == IP_V6 ? "meta priority set " : "meta priority set 0\nmeta priority set ");
    put_client(out, p->backend->family, k);
    if (p->backend->family == IP_V4) {
        buf_printf(out, " map @%s\n", k->affinity);
        return;
    }
    (void)snprintf(chain, sizeof chain, "recall-%s", k->name); /* there is one for each kind */
    buf_printf(out, "\njump %s\n", chain);
    if (!chain_wanted(p, chain))
        return;
    buf_printf(&rules, "meta priority set meta priority map @%s return\nmeta priority set 0\n", k->affinity);
    make_chain(p, chain, &rules);
}

static void remember(struct picture *p, struct buf *out, const struct kind *k, unsigned seconds)
{
    buf_printf(out, "update @%s { ", k->affinity);
    put_client(out, p->backend->family, k);
    buf_printf(out, " timeout %us : meta priority }\n", seconds);
}

/* A client that is known goes where it went, and is known for another `seconds`. The map of clients holds no slot, which
 * moves when endpoints come and go, but a mark that stays the endpoint's own; where that has left, the lookup fails, the
 * entry is dropped and the client is new. (An update of an element that exists sets its time only.) */
static void choose_sticky(struct picture *p, struct buf *out, const struct kind *k, unsigned seconds, size_t count,
                          unsigned first_slot)
{
    recall(p, out, k);
    buf_append_str(out, "meta priority != 0 ");
    remember(p, out, k, seconds);
    translate(out, k, k->sticky_endpoints);
    buf_printf(out, "delete @%s { ", k->affinity);
    put_client(out, p->backend->family, k);
    buf_append_str(out, " : meta priority }\n");
    choose_slot(out, count, first_slot);
    buf_printf(out, "meta priority set %s . meta priority map @%s\n", k->where, k->sticky_slots);
    remember(p, out, k, seconds);
    translate(out, k, k->sticky_endpoints);
}

static void choose(struct picture *p, struct buf *out, const struct rule *r, size_t count, unsigned first_slot)
{
    const struct kind *k = kind_of(r);
    if (r->affinity_seconds > 0) {
        choose_sticky(p, out, k, r->affinity_seconds, count, first_slot);
        return;
    }
    choose_slot(out, count, first_slot);
    translate(out, k, k->endpoints);
}

/* Cluster addresses: only clients from outside the cluster network are masqueraded, so that their answers come back
 * here. */
static void chain_inner(struct picture *p, const struct rule *r, char name[64])
{
    if (r->affinity_seconds > 0)
        (void)snprintf(name, 64, "%s-sticky-%us-%zu", kind_of(r)->name, r->affinity_seconds, r->endpoint_count);
    else
        (void)snprintf(name, 64, "%s-any-%zu", kind_of(r)->name, r->endpoint_count);
    if (!chain_wanted(p, name))
        return;
    struct buf rules = {0};
    buf_printf(&rules, "$ip saddr != %s jump mark-masquerade\n", p->backend->cidr);
    choose(p, &rules, r, r->endpoint_count, 0);
    make_chain(p, name, &rules);
}

/* External addresses: always masqueraded, the endpoint may be on another node and would answer around this one. */
static void chain_external(struct picture *p, const struct rule *r, char name[64])
{
    char inner[64];
    chain_inner(p, r, inner);
    (void)snprintf(name, 64, "external-%.40s", inner);
    if (!chain_wanted(p, name))
        return;
    struct buf rules = {0};
    buf_printf(&rules, "jump mark-masquerade\ngoto %s\n", inner);
    make_chain(p, name, &rules);
}

static size_t local_count(const struct rule *r)
{
    size_t n = 0;
    for (size_t i = 0; i < r->endpoint_count; i++)
        n += r->endpoints[i].local;
    return n;
}

/* externalTrafficPolicy Local: the client's address is kept; pods and the node itself reach all endpoints. */
static void chain_external_local(struct picture *p, const struct rule *r, char name[64])
{
    char all[64];
    size_t local = local_count(r);
    chain_external(p, r, all);
    (void)snprintf(name, 64, "local-%zu-of-%.40s", local, all);
    if (!chain_wanted(p, name))
        return;
    struct buf rules = {0};
    buf_printf(&rules, "$ip saddr %s goto %s\nfib saddr type local goto %s\n", p->backend->cidr, all, all);
    if (local == 0)
        buf_append_str(&rules, "drop\n");
    else
        choose(p, &rules, r, local, LOCAL_SLOTS);
    make_chain(p, name, &rules);
}

/* What a client is remembered by to have gone to: never 0, the same as long as the endpoint is there. Two endpoints of one
 * service that meet here (one pair in 2^31) are one to new clients. */
static uint32_t sticky_mark(const struct rule_endpoint *e)
{
    uint32_t hash = 2166136261; /* FNV-1a */
    for (const char *at = e->address; *at != '\0'; at++)
        hash = (hash ^ (uint8_t)*at) * 16777619;
    hash = (hash ^ (e->port >> 8)) * 16777619;
    hash = (hash ^ (e->port & 0xff)) * 16777619;
    hash &= ~STICKY_LOCAL;
    return hash == 0 ? 1 : hash;
}

/* Slot `slot` of the service or port `where` leads to `e`. */
static void slot_elements(struct picture *p, const struct rule *r, const char *where, unsigned slot, const struct rule_endpoint *e)
{
    const struct kind *k = kind_of(r);
    char key[128], value[80], mark[16];
    (void)snprintf(value, sizeof value, "%s . %u", e->address, e->port);
    (void)snprintf(key, sizeof key, "%s . 0x%08x", where, slot);
    if (r->affinity_seconds == 0) {
        element(p, k->endpoints, key, value);
        return;
    }
    (void)snprintf(mark, sizeof mark, "0x%08x", sticky_mark(e) | (slot >= LOCAL_SLOTS ? STICKY_LOCAL : 0));
    element(p, k->sticky_slots, key, mark);
    (void)snprintf(key, sizeof key, "%s . %s", where, mark);
    element(p, k->sticky_endpoints, key, value);
}

static void endpoint_elements(struct picture *p, const struct rule *r, const char *where)
{
    unsigned local = LOCAL_SLOTS;
    for (size_t i = 0; i < r->endpoint_count; i++) {
        const struct rule_endpoint *e = &r->endpoints[i];
        slot_elements(p, r, where, (unsigned)i, e);
        if (e->local && r->external_local)
            slot_elements(p, r, where, local++, e);
    }
}

/* Who is not let in by a load balancer's address. */
static void client_elements(struct picture *p, const struct rule *r, const char *where)
{
    if (!r->restricted)
        return;
    element(p, "restricted", where, "");
    for (size_t i = 0; i < r->client_count; i++) {
        char key[192], range[MODEL_RANGE_TEXT_MAX];
        model_range_print(&r->clients[i], range);
        (void)snprintf(key, sizeof key, "%s . %s", where, range);
        element(p, "clients", key, "");
    }
}

static void draw(struct picture *p, const struct rule *r)
{
    static const char *const protocols[] = {[RULE_TCP] = "tcp", [RULE_UDP] = "udp", [RULE_SCTP] = "sctp"};
    if (r == NULL)
        return;
    char where[96], chain[64], verdict[96];
    bool by_port = r->address[0] == '\0';
    const struct kind *k = kind_of(r);
    (void)snprintf(where, sizeof where, "%s%s%s . %u", r->address, by_port ? "" : " . ",
                   protocols[r->protocol], r->port);
    client_elements(p, r, where);
    if (r->verdict != RULE_FORWARD) {
        element(p, k->unserved, where, r->verdict == RULE_DROP ? "goto drop-chain" : "goto reject-chain");
        return;
    }
    if (!r->external)
        chain_inner(p, r, chain);
    else if (!r->external_local)
        chain_external(p, r, chain);
    else
        chain_external_local(p, r, chain);
    (void)snprintf(verdict, sizeof verdict, "goto %s", chain);
    element(p, k->services, where, verdict);
    endpoint_elements(p, r, where);
}

/* Sets and maps come first: chains refer to them, elements refer to chains. A set of intervals is asked with `ct protocol`: for
 * `meta l4proto` libnftables 1.0.6 has two bytes swapped where there is one, and newer kernels refuse the whole table for that. */
static void table(struct buf *out)
{
    buf_append_str(
        out, "add table " TABLE "\ndelete table " TABLE "\ntable " TABLE " {\n"
             "  comment \"rules of the service proxy\"\n"
             "  map service-ips { type $addr . inet_proto . inet_service : verdict; }\n"
             "  map service-nodeports { type inet_proto . inet_service : verdict; }\n"
             "  map no-endpoint-services { type $addr . inet_proto . inet_service : verdict; }\n"
             "  map no-endpoint-nodeports { type inet_proto . inet_service : verdict; }\n"
             "  map endpoints { type $addr . inet_proto . inet_service . classid : $addr . inet_service; }\n"
             "  map nodeport-endpoints { type inet_proto . inet_service . classid : $addr . inet_service; }\n"
             "  map sticky-slots { type $addr . inet_proto . inet_service . classid : classid; }\n"
             "  map sticky-nodeport-slots { type inet_proto . inet_service . classid : classid; }\n"
             "  map sticky-endpoints { type $addr . inet_proto . inet_service . classid : $addr . inet_service; }\n"
             "  map sticky-nodeport-endpoints { type inet_proto . inet_service . classid : $addr . inet_service; }\n"
             "  map affinity { type $client-ip : classid;\n"
             "    flags dynamic, timeout; size " AFFINITY_CLIENTS_MAX "; }\n"
             "  map nodeport-affinity { type $client-port : classid;\n"
             "    flags dynamic, timeout; size " AFFINITY_CLIENTS_MAX "; }\n"
             "  set hairpin { type $addr . $addr; }\n"
             "  set restricted { type $addr . inet_proto . inet_service; }\n"
             "  set clients { type $addr . inet_proto . inet_service . $addr; flags interval; }\n"
             "  chain mark-masquerade { ct mark set ct mark or " MASQUERADE "; }\n"
             "  chain reject-chain { meta l4proto tcp reject with tcp reset; reject; }\n"
             "  chain drop-chain { drop; }\n"
             "  chain services {\n"
             "    $ip daddr . meta l4proto . th dport vmap @service-ips\n"
             "    $local meta l4proto . th dport vmap @service-nodeports\n"
             "  }\n"
             "  chain no-endpoints {\n"
             "    $ip daddr . meta l4proto . th dport vmap @no-endpoint-services\n"
             "    $local meta l4proto . th dport vmap @no-endpoint-nodeports\n"
             "  }\n"
             "  chain restrict {\n"
             "    ct state new $ip daddr . meta l4proto . th dport @restricted\\\n"
             "      $ip daddr . ct protocol . th dport . $ip saddr != @clients drop\n"
             "  }\n"
             "  chain raw-prerouting { type filter hook prerouting priority -110; jump restrict; }\n"
             "  chain nat-prerouting { type nat hook prerouting priority dstnat; jump services; }\n"
             "  chain nat-output { type nat hook output priority -100; jump services; }\n"
             "  chain nat-postrouting { type nat hook postrouting priority srcnat;\n"
             "    ct status dnat meta priority set none\n"
             "    ct mark and " MASQUERADE " == " MASQUERADE " masquerade fully-random\n"
             "    $ip saddr . $ip daddr @hairpin masquerade fully-random\n"
             "  }\n"
             "  chain filter-input { type filter hook input priority -110; ct state new jump no-endpoints; }\n"
             "  chain filter-forward { type filter hook forward priority -110; ct state new jump no-endpoints; }\n"
             "  chain filter-output { type filter hook output priority -110; jump restrict; ct state new jump no-endpoints; }\n"
             "}\n");
}

void backend_hide_pods(struct backend *b) { b->hides_pods = true; }
enum ip_family backend_family(const struct backend *b) { return b->family; }

/* --- changes --- */

static void plan(struct backend *b, struct slice full_key, const char *removal, const char *addition, const char *value)
{
    char *what = removal[0] == '\0' && addition[0] == '\0' ? NULL : mem_printf("%s%s%s", removal, addition, value);
    mem_free(what == NULL ? map_remove(&b->pending, full_key) : map_put(&b->pending, full_key, what));
}

/* One element may change several times before a commit, when services take addresses from one another. */
static void remove_element(struct backend *b, struct slice full_key)
{
    const char *what = map_get(&b->pending, full_key);
    plan(b, full_key, what == NULL || what[0] == '-' ? "-" : "", "", "");
    b->elements--;
}

static void add_element(struct backend *b, struct slice full_key, const char *value)
{
    const char *what = map_get(&b->pending, full_key);
    plan(b, full_key, what == NULL ? "" : "-", "+", value);
    b->elements++;
}

/* The value that it gets; NULL: it is only removed. */
static const char *added_value(const char *what)
{
    what += what[0] == '-';
    return what[0] == '+' ? what + 1 : NULL;
}

/* One command for all elements of a map: each command costs as much as hundreds of elements. */
static void write_commands(struct backend *b, struct buf *out)
{
    struct map lists = {0}; /* map → struct buf * */
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->pending, &at)) != NULL;) {
        const char *value = added_value(e->value);
        struct slice key = map_key(e), map = slice_cut(&key, ' ');
        if (value == NULL)
            continue;
        struct buf *list = map_get(&lists, map);
        if (list == NULL) {
            list = NEW(struct buf);
            map_put(&lists, map, list);
        }
        buf_printf(list, "%s%.*s%s%s", list->size == 0 ? "" : ", ", SLICE_ARGS(key), value[0] == '\0' ? "" : " : ",
                   value);
    }
    for (size_t at = 0; (e = map_next(&lists, &at)) != NULL;) {
        struct buf *list = e->value;
        buf_printf(out, "add element " TABLE " %s { ", e->key);
        buf_append_slice(out, buf_slice(list));
        buf_append_str(out, " }\n");
        buf_release(list);
        mem_free(list);
    }
    map_release(&lists);
}

static struct nft_value read_value(const char *text, struct buf *data)
{
    static const char leads[] = "goto ";
    if (text[0] == '\0')
        return (struct nft_value){0};
    if (strncmp(text, leads, strlen(leads)) == 0)
        return (struct nft_value){NFT_VALUE_GOTO, slice_of(text + strlen(leads), strlen(text) + 1 - strlen(leads))};
    buf_reset(data);
    nft_write_key(slice_str(text), false, data);
    return (struct nft_value){NFT_VALUE_DATA, buf_slice(data)};
}

/* All removals first: an element that changed is removed and added. */
static void write_changes(struct backend *b, bool removals, struct nft_batch *out)
{
    struct buf key = {0}, last = {0}, data = {0};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->pending, &at)) != NULL;) {
        const char *what = e->value, *value = added_value(what);
        struct slice text = map_key(e), map = slice_cut(&text, ' ');
        char name[NFT_NAME_BYTES];
        if (removals ? what[0] != '-' : value == NULL)
            continue;
        (void)snprintf(name, sizeof name, "%.*s", SLICE_ARGS(map));
        buf_reset(&key);
        buf_reset(&last);
        nft_write_key(text, false, &key);
        if (memchr(text.data, '-', text.size) != NULL)
            nft_write_key(text, true, &last);
        if (removals)
            nft_delete_element(out, name, buf_slice(&key), buf_slice(&last));
        else
            nft_add_element(out, name, buf_slice(&key), buf_slice(&last), read_value(value, &data));
    }
    buf_release(&key);
    buf_release(&last);
    buf_release(&data);
}

static void use_hairpins(struct backend *b, const struct rule *r, bool more)
{
    for (size_t i = 0; r != NULL && i < r->endpoint_count; i++) {
        if (!model_may_be_own_pod(&r->endpoints[i], &b->pods))
            continue;
        struct slice address = slice_str(r->endpoints[i].address);
        struct hairpin *h = map_get(&b->hairpins, address);
        if (h == NULL) {
            h = NEW(struct hairpin);
            map_put(&b->hairpins, address, h);
        }
        h->uses += more ? 1 : SIZE_MAX; /* less one */
    }
}

/* There are as many as the node has pods, and endpoints in the pod network that name no node. */
static void settle_hairpins(struct backend *b)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->hairpins, &at)) != NULL;) {
        struct hairpin *h = e->value;
        char full[128];
        (void)snprintf(full, sizeof full, "hairpin %s . %s", e->key, e->key);
        if (h->held && h->uses == 0)
            remove_element(b, slice_str(full));
        else if (!h->held && h->uses > 0)
            add_element(b, slice_str(full), "");
        h->held = h->uses > 0;
        if (!h->held)
            mem_free(map_remove(&b->hairpins, map_key(e)));
    }
}

/* A node port has none. */
static struct ip address_of(const char *text)
{
    struct ip address = {.size = 0};
    (void)ip_read(slice_str(text), &address); /* else it stays none */
    return address;
}

static void note_flows(struct backend *b, const struct rule *r, bool serves)
{
    if (r == NULL || r->protocol != RULE_UDP)
        return;
    const struct ip service = address_of(r->address);
    conntrack_service(&b->flows, &service, r->port);
    for (size_t i = 0; i < r->endpoint_count; i++)
        conntrack_endpoint(
            &b->flows,
            &(struct conntrack_flow){service, address_of(r->endpoints[i].address), r->port, r->endpoints[i].port},
            serves);
}

void backend_note_flows(void *backend, const struct rule *before, const struct rule *after)
{
    note_flows(backend, before, false);
    note_flows(backend, after, true);
}

void backend_flows_noted(struct backend *b)
{
    conntrack_work_add(&b->stale, &b->flows);
    conntrack_release(&b->flows);
}

static void release_elements(struct map *m)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(m, &at)) != NULL;)
        mem_free(e->value);
    map_release(m);
}

void backend_change(void *backend, const struct rule *before, const struct rule *after)
{
    struct backend *b = backend;
    struct picture was = {.backend = b}, is = {.backend = b};
    struct map_entry *e;
    draw(&was, before);
    draw(&is, after);
    for (size_t at = 0; (e = map_next(&was.elements, &at)) != NULL;) {
        const char *now = map_get(&is.elements, map_key(e));
        if (now == NULL || strcmp(now, e->value) != 0)
            remove_element(b, map_key(e));
    }
    for (size_t at = 0; (e = map_next(&is.elements, &at)) != NULL;) {
        const char *then = map_get(&was.elements, map_key(e));
        if (then == NULL || strcmp(then, e->value) != 0)
            add_element(b, map_key(e), e->value);
    }
    release_elements(&was.elements);
    release_elements(&is.elements);
    use_hairpins(b, after, true);
    use_hairpins(b, before, false);
    backend_note_flows(b, before, after);
}

/* --- transactions --- */

/* The words of the family in the place of those that stand for them. */
static int run(struct backend *b, const char *commands)
{
    static const struct {
        struct slice name;
        const char *is[IP_FAMILIES];
    } words[] = {{SLICE("$ip"), {"ip", "ip6"}},
                 {SLICE("$addr"), {"ipv4_addr", "ipv6_addr"}},
                 {SLICE("$client-ip"), {"ipv4_addr . ipv4_addr . inet_proto . inet_service", "classid"}},
                 {SLICE("$client-port"), {"ipv4_addr . inet_proto . inet_service", "classid"}},
                 {SLICE("$icmp"), {"icmp", "ipv6-icmp"}},
                 /* No setting lets ::1 lead elsewhere. */
                 {SLICE("$local"), {"fib daddr type local", "ip6 daddr != ::1 fib daddr type local"}}};
    struct buf text = {0};
    for (struct slice rest = slice_str(commands); rest.size > 0;) {
        const size_t at = slice_find(rest, '$');
        size_t i = 0;
        buf_append(&text, rest.data, at);
        rest = slice_from(rest, at);
        while (i < ARRAY_LEN(words) && !slice_has_prefix(rest, words[i].name))
            i++;
        ASSERT(rest.size == 0 || i < ARRAY_LEN(words));
        if (rest.size > 0) {
            buf_append_str(&text, words[i].is[b->family]);
            rest = slice_from(rest, words[i].name.size);
        }
    }
    buf_append(&text, "", 1);
    const int rv = nft_run_cmd_from_buffer(b->nft, text.data);
    buf_release(&text);
    return rv;
}

int backend_run(struct backend *b, const char *commands, struct err *reterr)
{
    b->figures.transactions++;
    if (run(b, commands) == 0)
        return 0;
    b->figures.failures++;
    const char *why = nft_ctx_get_error_buffer(b->nft);
    return err_set(reterr, ERR_IO, "nftables refused the rules: %.300s", why == NULL ? "no reason given" : why);
}

static void nothing_pending(struct backend *b)
{
    buf_release(&b->made);
    release_elements(&b->pending);
    conntrack_release(&b->flows);
}

static void forget_all(struct backend *b)
{
    nothing_pending(b);
    release_elements(&b->hairpins);
    map_release(&b->chains);
    b->loaded = false;
    b->elements = 0;
}

bool backend_loaded(const struct backend *b) { return b->loaded; }
size_t backend_pending(const struct backend *b) { return b->pending.size; }

bool backend_is_there(struct backend *b)
{
    if (run(b, "list tables $ip") != 0)
        return true; /* nobody knows: nothing is taken apart */
    const char *tables = nft_ctx_get_output_buffer(b->nft);
    return tables == NULL || strstr(tables, " " TABLE_NAME "\n") != NULL;
}

bool backend_has(struct backend *b, const char *what)
{
    char command[256];
    int n = snprintf(command, sizeof command, "list %s", what);
    ASSERT(n > 0 && (size_t)n < sizeof command);
    const bool there = run(b, command) == 0;
    (void)nft_ctx_get_error_buffer(b->nft); /* else it is told with the next error */
    return there;
}

void backend_begin(struct backend *b)
{
    forget_all(b);
    table(&b->made);
    if (b->hides_pods) /* who asked for a Service is judged by where that has led */
        buf_printf(&b->made, "add rule " TABLE " nat-postrouting $ip saddr %s $ip daddr != %s masquerade fully-random\n", b->cidr,
                   b->cidr);
}

struct slice backend_render(struct backend *b, struct nft_batch *ret_changes)
{
    *ret_changes = (struct nft_batch){.family = b->family, .table = TABLE_NAME};
    settle_hairpins(b);
    if (b->loaded) {
        write_changes(b, true, ret_changes);
        write_changes(b, false, ret_changes);
        nft_batch_whole(ret_changes);
    } else {
        write_commands(b, &b->made);
    }
    return buf_slice(&b->made);
}

static int send_changes(struct backend *b, struct nft_batch *changes, struct err *reterr)
{
    b->figures.transactions++;
    int rv = nft_batch_send(changes, SIZE_MAX, reterr);
    b->figures.failures += rv != 0;
    return rv;
}

static const char *const table_names[BACKEND_TABLES] = {
    [BACKEND_SERVICES] = TABLE_NAME, [BACKEND_LOOPBACK] = GUARD_NAME, [BACKEND_DNS] = REDIRECT};

/* A table that was flushed in this very moment gets a sum that no kernel state matches. */
static void note_sum(struct backend *b, enum backend_table t)
{
    b->sums[t] = MAX(netfilter_rules(b->kernel, b->family, table_names[t], NULL), (uint64_t)1);
}

bool backend_is_damaged(struct backend *b, enum backend_table t)
{
    return b->sums[t] != 0 && netfilter_rules(b->kernel, b->family, table_names[t], NULL) != b->sums[t];
}

void backend_unload(struct backend *b)
{
    forget_all(b);
    b->sums[BACKEND_SERVICES] = 0;
}

struct netfilter *backend_kernel(struct backend *b) { return b->kernel; }

/* A table is replaced in one transaction. Later new chains come first, and lead to nothing yet. Those that no element
 * names any more stay: there are few of them, and they cost nothing until a restart. */
int backend_commit(struct backend *b, struct err *reterr)
{
    struct nft_batch changes;
    const struct slice commands = backend_render(b, &changes);
    int rv = 0;
    if (commands.size > 0) {
        const bool damaged = b->loaded && backend_is_damaged(b, BACKEND_SERVICES); /* a new sum would hide that */
        rv = backend_run(b, commands.data, reterr);
        if (rv == 0 && !damaged)
            note_sum(b, BACKEND_SERVICES);
    }
    if (rv == 0 && b->loaded && b->pending.size > 0)
        rv = send_changes(b, &changes, reterr);
    nft_batch_release(&changes);
    if (rv == 0)
        backend_applied(b);
    else
        forget_all(b);
    return rv;
}

void backend_applied(struct backend *b)
{
    if (b->made.size + b->pending.size > 0)
        b->figures.last_changed = b->pending.size;
    b->figures.elements = b->elements;
    b->loaded = true;
    conntrack_work_add(&b->stale, &b->flows);
    nothing_pending(b);
}

/* A failure is counted, not an error of the rules. */
bool backend_forget(struct backend *b)
{
    size_t forgotten;
    int rv = conntrack_work_step(&b->stale, &forgotten);
    b->figures.flows_forgotten += forgotten;
    b->figures.failures += rv < 0;
    return rv > 0;
}

/* Answers to the node's own connections come to 127.0.0.1 from outside, and so does what a rule has sent there. */
int backend_guard_loopback(struct backend *b, struct err *reterr)
{
    int rv = backend_run(b,
               "add table " GUARD "\ndelete table " GUARD "\ntable " GUARD " {\n"
               "  comment \"route_localnet is set: what listens on 127.0.0.0/8 is still this machine's alone\"\n"
               "  chain input { type filter hook input priority filter;\n"
               "    iifname != \"lo\" ip daddr 127.0.0.0/8 ct state != { established, related } ct status & dnat != "
               "dnat drop\n"
               "  }\n"
               "}\n",
               reterr);
    if (rv == 0)
        note_sum(b, BACKEND_LOOPBACK);
    return rv;
}

/* Only the port changes, so responses have the right source address, also those to the node itself. */
int backend_redirect_dns(struct backend *b, const char *address, unsigned from, unsigned to, struct err *reterr)
{
    struct buf text = {0};
    char target[NET_ADDRESS_MAX];
    if (from == to && netfilter_table(b->kernel, b->family, REDIRECT) == 0)
        return 0;
    ip_host_port(slice_str(address), to, target, sizeof target);
    buf_append_str(&text, "add table $ip " REDIRECT "\ndelete table $ip " REDIRECT "\n");
    if (from != to)
        buf_printf(&text,
                   "table $ip " REDIRECT " {\n"
                   "  comment \"another program has the port of the cluster DNS\"\n"
                   "  chain redirect-dns { $ip daddr %s meta l4proto { tcp, udp } th dport %u dnat to %s; }\n"
                   "  chain nat-prerouting { type nat hook prerouting priority dstnat; jump redirect-dns; }\n"
                   "  chain nat-output { type nat hook output priority -100; jump redirect-dns; }\n"
                   "}\n",
                   address, from, target);
    int rv = backend_run(b, text.data, reterr);
    if (rv == 0 && from != to)
        note_sum(b, BACKEND_DNS);
    buf_release(&text);
    return rv;
}

struct backend_figures backend_figures(const struct backend *b) { return b->figures; }

int backend_new(const char *cluster_cidr, struct backend **ret, struct err *reterr)
{
    struct ip_range network;
    if (!ip_network_read(slice_str(cluster_cidr), &network))
        return err_set(reterr, ERR_BAD_REQUEST, "--cluster-cidr '%s' is not a CIDR such as 10.244.0.0/16", cluster_cidr);
    struct backend *b = NEW(struct backend);
    b->cidr = mem_strdup(cluster_cidr);
    b->pods = network;
    b->kernel = netfilter_new();
    b->family = b->stale.family = ip_family(&network.first);
    b->nft = nft_ctx_new(NFT_CTX_DEFAULT);
    if (b->nft == NULL || nft_ctx_buffer_error(b->nft) != 0 || nft_ctx_buffer_output(b->nft) != 0) {
        backend_free(b);
        return err_set(reterr, ERR_INTERNAL, "cannot open nftables: netproxy must run as root");
    }
    *ret = b;
    return 0;
}

void backend_free(struct backend *b)
{
    if (b == NULL)
        return;
    if (b->nft != NULL)
        nft_ctx_free(b->nft);
    forget_all(b);
    conntrack_work_release(&b->stale);
    netfilter_free(b->kernel);
    mem_free(b->cidr);
    mem_free(b);
}
