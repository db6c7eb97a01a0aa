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
#include "common/mem.h"
#include "netproxy/services/backend.h"
#include "common/nft/conntrack.h"
#include "netproxy/services/nft_tables.h"

#include <stdio.h>

#define TABLE_NAME "kube-proxy"
#define GUARD_NAME "kube-proxy-localnet" /* a table of its own: there before the rules, and while they are replaced */
#define REDIRECT "kube-proxy-dns"
#define STICKY_LOCAL 0x80000000u /* in the mark of an endpoint chosen among this node's */
#define LOCAL_SLOTS MODEL_ENDPOINTS_MAX /* slots of this node's endpoints begin here */

/* A pod of this node that is sent to itself must see an answer from elsewhere. */
struct hairpin {
    size_t uses; /* endpoints of rules */
    bool held;   /* by the kernel */
};

struct backend {
    enum ip_family family;
    char *cidr;
    struct map chains;   /* name → backend; those of the next commit too */
    struct map hairpins; /* address → struct hairpin * */
    struct map cluster_ips; /* address → the number of its rules */
    struct map balancer_ips; /* address → backend */
    bool loaded;         /* the kernel holds what was committed */
    bool hides_pods, other_proxy;
    struct netfilter *kernel;
    struct nft_keeper *keeper;
    bool keeps[BACKEND_TABLES]; /* it has written that table */
    struct ip_range pods;
    /* Of the next commit: */
    struct nft_batch made; /* definitions of chains; before them the table, when it is not loaded */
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

/* False: the chain exists already. Otherwise the caller adds its rules. */
static bool chain_add(struct picture *p, const char *name)
{
    if (map_put(&p->backend->chains, slice_str(name), p->backend) != NULL)
        return false;
    nft_add_chain(&p->backend->made, name);
    return true;
}

static void element(struct picture *p, const char *map, const char *key, const char *value)
{
    char full[224];
    int n = snprintf(full, sizeof full, "%s %s", map, key);
    ASSERT(n > 0 && (size_t)n < sizeof full);
    mem_free(map_put(&p->elements, slice_of(full, (size_t)n), mem_strdup(value)));
}

static const struct service_maps *kind_of(const struct rule *r)
{
    return r->address[0] == '\0' ? &service_maps_by_port : &service_maps_by_ip;
}

static void choose_slot(struct nft_batch *out, const char *chain, size_t count, unsigned first_slot)
{
    nft_rule(out, chain);
    nft_then_random_priority(out, first_slot, (uint32_t)count);
}

static void set_slot(struct nft_batch *out, const char *chain, struct nft_key key, const char *map)
{
    nft_rule(out, chain);
    nft_do_set_priority(out, key, map);
    nft_rule_end(out);
}

static void translate(struct nft_batch *out, const char *chain, const struct service_maps *k, const char *map)
{
    nft_rule(out, chain);
    nft_if_one_of(out, NFT_L4PROTO, NFT_BYTES(NFT_TCP, NFT_UDP, NFT_SCTP));
    nft_then_dnat_by(out, k->slot, map);
}

/* An IPv6 client is remembered by a hash, because nft 1.0 could not load a saved rule that updates a map with keys of more
 * than 16 bytes. Two clients with the same hash displace each other. */
static struct nft_key client_key(enum ip_family family, const struct service_maps *k)
{
    struct nft_key key = k->client;
    key.hashed = family == IP_V6;
    return key;
}

/* Puts into `meta priority` where the client went; 0: it is new. */
static void recall(struct picture *p, const char *chain, const struct service_maps *k)
{
    struct nft_batch *out = &p->backend->made;
    char lookup[32];
    if (out->family == IP_V4) {
        set_slot(out, chain, NFT_KEY(NFT_NO_FIELD), NULL);
        set_slot(out, chain, k->client, k->affinity);
        return;
    }
    (void)snprintf(lookup, sizeof lookup, "recall-%s", k->name);
    if (chain_add(p, lookup)) {
        nft_rule(out, lookup);
        nft_do_set_priority(out, NFT_KEY(NFT_PRIORITY), k->affinity);
        nft_then_return(out);
        set_slot(out, lookup, NFT_KEY(NFT_NO_FIELD), NULL);
    }
    set_slot(out, chain, client_key(out->family, k), NULL);
    nft_rule(out, chain);
    nft_then_jump(out, lookup);
}

/* A client that is known goes where it went, and is known for another timeout. The map of clients holds no slot, which
 * moves when endpoints come and go, but a mark that stays the endpoint's own; where that has left, the lookup fails, the
 * entry is dropped and the client is new. (An update of an element that exists sets its time only.) */
static void choose_sticky(struct picture *p, const char *chain, const struct rule *r, size_t count, unsigned first_slot)
{
    struct nft_batch *out = &p->backend->made;
    const struct service_maps *k = kind_of(r);
    const struct nft_key client = client_key(out->family, k);
    recall(p, chain, k);
    nft_rule(out, chain);
    nft_if_number(out, NFT_PRIORITY, NFT_IS_NOT, 0);
    nft_then_store_priority(out, client, k->affinity, r->affinity_seconds);
    translate(out, chain, k, k->sticky_endpoints);
    nft_rule(out, chain);
    nft_then_store_priority(out, client, k->affinity, 0);
    choose_slot(out, chain, count, first_slot);
    set_slot(out, chain, k->slot, k->sticky_slots);
    nft_rule(out, chain);
    nft_then_store_priority(out, client, k->affinity, r->affinity_seconds);
    translate(out, chain, k, k->sticky_endpoints);
}

static void choose(struct picture *p, const char *chain, const struct rule *r, size_t count, unsigned first_slot)
{
    if (r->affinity_seconds > 0) {
        choose_sticky(p, chain, r, count, first_slot);
        return;
    }
    choose_slot(&p->backend->made, chain, count, first_slot);
    translate(&p->backend->made, chain, kind_of(r), kind_of(r)->endpoints);
}

/* Cluster addresses: only clients from outside the cluster network are masqueraded, so that their answers come back
 * here. */
static void chain_inner(struct picture *p, const struct rule *r, char name[64])
{
    const size_t count = model_count_serving(r, false);
    if (r->affinity_seconds > 0)
        (void)snprintf(name, 64, "%s-sticky-%us-%zu", kind_of(r)->name, r->affinity_seconds, count);
    else
        (void)snprintf(name, 64, "%s-any-%zu", kind_of(r)->name, count);
    if (!chain_add(p, name))
        return;
    struct nft_batch *out = &p->backend->made;
    nft_rule(out, name);
    nft_if_network(out, NFT_SADDR, NFT_IS_NOT, p->backend->cidr);
    nft_then_jump(out, "mark-masquerade");
    choose(p, name, r, count, 0);
}

/* External addresses: always masqueraded, the endpoint may be on another node and would answer around this one. */
static void chain_external(struct picture *p, const struct rule *r, char name[64])
{
    char inner[64];
    chain_inner(p, r, inner);
    (void)snprintf(name, 64, "external-%.40s", inner);
    if (!chain_add(p, name))
        return;
    struct nft_batch *out = &p->backend->made;
    nft_rule(out, name);
    nft_then_jump(out, "mark-masquerade");
    nft_rule(out, name);
    nft_then_goto(out, inner);
}

/* externalTrafficPolicy Local: the client's address is kept; pods and the node itself reach all endpoints. Pods keep
 * their address too, except at an address of the node: replies to another node's pod would not pass this one. */
static void chain_external_local(struct picture *p, const struct rule *r, char name[64])
{
    char all[64], inner[64];
    size_t local = model_count_serving(r, true);
    chain_inner(p, r, inner);
    chain_external(p, r, all);
    const char *for_pods = r->on_node ? all : inner;
    (void)snprintf(name, 64, "local-%zu-of-%.40s", local, for_pods);
    if (!chain_add(p, name))
        return;
    struct nft_batch *out = &p->backend->made;
    nft_rule(out, name);
    nft_if_network(out, NFT_SADDR, NFT_IS, p->backend->cidr);
    nft_then_goto(out, for_pods);
    nft_rule(out, name);
    nft_if_local(out, NFT_SADDR);
    nft_then_goto(out, all);
    if (local > 0) {
        choose(p, name, r, local, LOCAL_SLOTS);
        return;
    }
    nft_rule(out, name);
    nft_then_drop(out);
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
    const struct service_maps *k = kind_of(r);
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
    unsigned any = 0, local = LOCAL_SLOTS;
    for (size_t i = 0; i < r->endpoint_count; i++) {
        const struct rule_endpoint *e = &r->endpoints[i];
        if (!e->only_local)
            slot_elements(p, r, where, any++, e);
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
    const struct service_maps *k = kind_of(r);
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

void backend_hide_pods(struct backend *b) { b->hides_pods = true; }
void backend_beside_other_proxy(struct backend *b) { b->other_proxy = true; }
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

/* The set has the address while any port of its Service has a rule. */
static void use_cluster_ip(struct backend *b, const struct rule *r, bool more)
{
    if (r == NULL || r->external)
        return;
    char full[128];
    const struct slice address = slice_str(r->address);
    const uintptr_t before = (uintptr_t)map_get(&b->cluster_ips, address), after = more ? before + 1 : before - 1;
    (void)snprintf(full, sizeof full, "cluster-ips %s", r->address);
    if (before == 0)
        add_element(b, slice_str(full), "");
    if (after > 0) {
        map_put(&b->cluster_ips, address, (void *)after);
        return;
    }
    (void)map_remove(&b->cluster_ips, address); /* a number */
    remove_element(b, slice_str(full));
}

void backend_set_balancer_ips(struct backend *b, const struct map *addresses)
{
    char full[128];
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->balancer_ips, &at)) != NULL;) {
        if (map_get(addresses, map_key(e)) != NULL)
            continue;
        (void)snprintf(full, sizeof full, "balancer-ips %s", e->key);
        remove_element(b, slice_str(full));
        (void)map_remove(&b->balancer_ips, map_key(e));
    }
    for (size_t at = 0; (e = map_next(addresses, &at)) != NULL;) {
        if (map_put(&b->balancer_ips, map_key(e), b) != NULL)
            continue;
        (void)snprintf(full, sizeof full, "balancer-ips %s", e->key);
        add_element(b, slice_str(full), "");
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
    const size_t count = r->endpoint_count + r->bypassed_count;
    if (serves && count == 0)
        conntrack_spare_service(&b->flows, &service, r->port);
    else
        conntrack_service(&b->flows, &service, r->port);
    for (size_t i = 0; i < count; i++) {
        const struct rule_endpoint *e = i < r->endpoint_count ? &r->endpoints[i] : &r->bypassed[i - r->endpoint_count];
        conntrack_endpoint(&b->flows, &(struct conntrack_flow){service, address_of(e->address), r->port, e->port}, serves);
    }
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
    use_cluster_ip(b, after, true);
    use_cluster_ip(b, before, false);
    backend_note_flows(b, before, after);
}

/* --- transactions --- */

int backend_send(struct backend *b, struct nft_batch *changes, struct err *reterr)
{
    b->figures.transactions++;
    changes->keeper = b->keeper;
    const int rv = nft_batch_commit(changes, reterr);
    b->figures.failures += rv != 0;
    return rv;
}

static void nothing_pending(struct backend *b)
{
    nft_batch_release(&b->made);
    release_elements(&b->pending);
    conntrack_release(&b->flows);
}

static void forget_all(struct backend *b)
{
    nothing_pending(b);
    release_elements(&b->hairpins);
    map_release(&b->cluster_ips);
    map_release(&b->balancer_ips);
    map_release(&b->chains);
    b->loaded = false;
    b->elements = 0;
}

bool backend_loaded(const struct backend *b) { return b->loaded; }
size_t backend_pending(const struct backend *b) { return b->pending.size; }

bool backend_is_there(struct backend *b) { return netfilter_table(b->kernel, b->family, TABLE_NAME) != 0; }

int backend_remove(struct backend *b, struct err *reterr)
{
    struct nft_batch changes = {.family = b->family, .table = TABLE_NAME};
    nft_delete_table(&changes);
    return backend_send(b, &changes, reterr);
}

void backend_delete_own(struct backend *b, struct nft_batch *changes)
{
    changes->table = TABLE_NAME;
    if (netfilter_has_chain(b->kernel, b->family, TABLE_NAME, "mark-masquerade"))
        nft_delete_table(changes);
}

void backend_begin(struct backend *b)
{
    forget_all(b);
    nft_tables_services(&b->made, b->hides_pods ? b->cidr : NULL);
}

void backend_render(struct backend *b)
{
    settle_hairpins(b);
    write_changes(b, true, &b->made);
    write_changes(b, false, &b->made);
}

static const char *const table_names[BACKEND_TABLES] = {
    [BACKEND_SERVICES] = TABLE_NAME, [BACKEND_DNS] = REDIRECT};

bool backend_is_damaged(struct backend *b, enum backend_table t)
{
    return b->keeps[t] && nft_keeper_is_damaged(b->keeper, &(struct nft_batch){.family = b->family, .table = table_names[t]});
}

void backend_unload(struct backend *b)
{
    forget_all(b);
    b->keeps[BACKEND_SERVICES] = false;
}

struct netfilter *backend_kernel(struct backend *b) { return b->kernel; }
struct nft_keeper *backend_keeper(const struct backend *b) { return b->keeper; }

void backend_share_keeper(struct backend *b, const struct backend *with)
{
    nft_keeper_unref(b->keeper);
    b->keeper = nft_keeper_ref(with->keeper);
}

/* Chains that no element names any more stay: there are few of them, and they cost nothing until a restart. */
int backend_commit(struct backend *b, struct err *reterr)
{
    backend_render(b);
    const int rv = nft_batch_waiting(&b->made) > 0 ? backend_send(b, &b->made, reterr) : 0;
    b->keeps[BACKEND_SERVICES] = rv == 0;
    if (rv == 0)
        backend_applied(b);
    else
        forget_all(b);
    return rv;
}

void backend_applied(struct backend *b)
{
    if (!b->loaded || b->pending.size > 0)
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

int backend_guard_loopback(struct backend *b, struct err *reterr)
{
    struct nft_batch changes = {.family = IP_V4, .table = GUARD_NAME, .keeper = b->keeper};
    nft_replace_guard_table(&changes, "route_localnet is set: what listens on 127.0.0.0/8 is still this machine's alone");
    nft_add_loopback_guard(&changes);
    return nft_keeper_put(&changes, reterr);
}

int backend_redirect_dns(struct backend *b, const char *address, unsigned port, unsigned served, const char *endpoint,
                         struct err *reterr)
{
    struct nft_batch changes = {.family = b->family, .table = REDIRECT};
    const struct ip ip = address_of(address), node = address_of(endpoint);
    nft_tables_dns(&changes, &ip, (uint16_t)port, (uint16_t)served, b->other_proxy, node.size == ip.size ? &node : NULL);
    const int rv = backend_send(b, &changes, reterr);
    if (rv != 0)
        return rv;
    b->keeps[BACKEND_DNS] = true;

    /* A client that keeps its socket would stay with what it reached without the redirect. */
    struct conntrack_changes flows = {0};
    conntrack_service(&flows, &ip, (uint16_t)port);
    conntrack_endpoint(&flows, &(struct conntrack_flow){ip, ip, (uint16_t)port, (uint16_t)port}, served == port);
    conntrack_endpoint(&flows, &(struct conntrack_flow){ip, ip, (uint16_t)port, (uint16_t)served}, true);
    conntrack_work_add(&b->stale, &flows);
    conntrack_release(&flows);
    return 0;
}

int backend_remove_dns(struct backend *b, struct err *reterr)
{
    struct nft_batch changes = {.family = b->family, .table = REDIRECT};
    if (netfilter_table(b->kernel, b->family, REDIRECT) == 0)
        return 0;

    nft_delete_table(&changes);
    return backend_send(b, &changes, reterr);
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
    b->keeper = nft_keeper_new();
    b->family = b->stale.family = ip_family(&network.first);
    b->made = (struct nft_batch){.family = b->family, .table = TABLE_NAME};
    *ret = b;
    return 0;
}

void backend_free(struct backend *b)
{
    if (b == NULL)
        return;
    forget_all(b);
    conntrack_work_release(&b->stale);
    netfilter_free(b->kernel);
    nft_keeper_unref(b->keeper);
    mem_free(b->cidr);
    mem_free(b);
}
