/* Prints Service rules for iptables-restore; see iptables_rules.h. */
#include "common/base.h"

#include "common/mem.h"
#include "common/nft/conntrack.h"
#include "common/crypto/sha256.h"
#include "netproxy/services/iptables_rules.h"

#include <stdio.h>

#define HASH_LETTERS 16
#define MASQUERADE "0x4000"
#define UNMARKED "-m mark ! --mark " MASQUERADE "/" MASQUERADE

static const char *const protocols[] = {[RULE_TCP] = "tcp", [RULE_UDP] = "udp", [RULE_SCTP] = "sctp"};

void iptables_chain_name(const char *kind, const char *port, const char *protocol, const char *endpoint, char ret[32])
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    uint8_t hash[SHA256_SIZE];
    struct sha256 *s = sha256_new();
    sha256_add(s, slice_str(port));
    sha256_add(s, slice_str(protocol));
    sha256_add(s, slice_str(endpoint));
    sha256_end(s, hash);
    size_t at = (size_t)snprintf(ret, 32 - HASH_LETTERS, "KUBE-%s-", kind);
    for (size_t bit = 0; bit < (size_t)5 * HASH_LETTERS; bit += 5) { /* base 32 */
        const unsigned two = (unsigned)hash[bit / 8] << 8 | hash[bit / 8 + 1];
        ret[at++] = letters[two >> (11 - bit % 8) & 31];
    }
    ret[at] = '\0';
}

/* --- the ports of services, each with all its rules --- */

struct port {
    const char *name, *protocol;
    const struct rule *any;     /* the rule with the endpoints for internal clients */
    const struct rule *cluster; /* the rule of the cluster IP */
    const struct rule *external, *external_local;
};

static void key_of(const struct rule *r, char ret[512])
{
    (void)snprintf(ret, 512, "%s %s", r->comment, protocols[r->protocol]);
}

static void collect(const struct rule_table *b, struct map *ret)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        const struct rule *r = e->value;
        char key[512];
        if (r->verdict != RULE_FORWARD)
            continue;
        key_of(r, key);
        struct port *p = map_get(ret, slice_str(key));
        if (p == NULL) {
            p = NEW(struct port);
            p->name = r->comment;
            p->protocol = protocols[r->protocol];
            map_put(ret, slice_str(key), p);
        }
        if (!r->external)
            p->cluster = r;
        if (!r->internal_local && (p->any == NULL || !r->external))
            p->any = r;
        if (r->external && r->external_local)
            p->external_local = r;
        else if (r->external)
            p->external = r;
    }
}

/* --- writing --- */

struct writing {
    struct iptables_rules *rules;
    struct buf chains, nat, filter; /* chains: declarations, which also flush them */
    struct map written;             /* their names */
    struct buf names;               /* the chain names of the current port */
};

static void declare(struct writing *w, const char *name)
{
    buf_printf(&w->chains, ":%s - [0:0]\n", name);
    buf_printf(&w->names, "%s ", name);
    map_put(&w->written, slice_str(name), w);
}

static void endpoint(struct writing *w, const struct port *p, const struct rule *r, const struct rule_endpoint *e,
                     const char *chain)
{
    buf_printf(&w->nat, "-A %s -s %s/32 -m comment --comment \"%s\" -j KUBE-MARK-MASQ\n", chain, e->address, p->name);
    buf_printf(&w->nat, "-A %s -p %s -m comment --comment \"%s\"", chain, p->protocol, p->name);
    if (r->affinity_seconds > 0)
        buf_printf(&w->nat, " -m recent --name %s --set", chain);
    buf_printf(&w->nat, " -m %s -j DNAT --to-destination %s:%u\n", p->protocol, e->address, e->port);
}

/* Checks session affinity first. Then it picks an endpoint at random, each with its share of the remaining
 * probability. */
static void choose(struct writing *w, const struct port *p, const char *chain, const struct rule *r, bool local)
{
    for (int remembered = r->affinity_seconds > 0; remembered >= 0; remembered--) {
        size_t left = model_count_serving(r, local);
        for (size_t i = 0; i < r->endpoint_count; i++) {
            const struct rule_endpoint *e = &r->endpoints[i];
            char to[64], name[32];
            if (!model_serves(e, local))
                continue;
            (void)snprintf(to, sizeof to, "%s:%u", e->address, e->port);
            iptables_chain_name("SEP", p->name, p->protocol, to, name);
            buf_printf(&w->nat, "-A %s -m comment --comment \"%s -> %s\"", chain, p->name, to);
            if (remembered)
                buf_printf(&w->nat, " -m recent --name %s --rcheck --seconds %u --reap", name, r->affinity_seconds);
            else if (left > 1)
                buf_printf(&w->nat, " -m statistic --mode random --probability %.10f", 1.0 / (double)left);
            buf_printf(&w->nat, " -j %s\n", name);
            left--;
        }
    }
}

static void endpoints(struct writing *w, const struct port *p, const struct rule *r, struct map *seen)
{
    for (size_t i = 0; r != NULL && i < r->endpoint_count; i++) {
        const struct rule_endpoint *e = &r->endpoints[i];
        char to[64], name[32];
        (void)snprintf(to, sizeof to, "%s:%u", e->address, e->port);
        iptables_chain_name("SEP", p->name, p->protocol, to, name);
        if (map_put(seen, slice_str(name), seen) != NULL)
            continue;
        declare(w, name);
        endpoint(w, p, r, e, name);
    }
}

static void external(struct writing *w, const struct port *p, const char *chain, const char *all, const char *local)
{
    const char *cidr = w->rules->cidr;
    if (p->external_local == NULL) {
        buf_printf(&w->nat, "-A %s -m comment --comment \"%s from outside\" -j KUBE-MARK-MASQ\n-A %s -j %s\n", chain,
                   p->name, chain, all);
        return;
    }
    buf_printf(&w->nat, "-A %s -s %s -m comment --comment \"%s from pods\" -j %s\n", chain, cidr, p->name, all);
    buf_printf(&w->nat,
               "-A %s -m comment --comment \"%s from the node\" -m addrtype --src-type LOCAL -j KUBE-MARK-MASQ\n",
               chain, p->name);
    buf_printf(&w->nat, "-A %s -m comment --comment \"%s from the node\" -m addrtype --src-type LOCAL -j %s\n", chain,
               p->name, all);
    if (local != NULL)
        buf_printf(&w->nat, "-A %s -j %s\n", chain, local);
}

static bool has_local(const struct rule *r) { return r != NULL && model_count_serving(r, true) > 0; }

/* "-d 10.96.0.10/32 -p udp -m comment --comment "…" -m udp --dport 53". */
static void match(struct buf *out, const struct rule *r, const char *what)
{
    const char *protocol = protocols[r->protocol];
    if (r->address[0] != '\0')
        buf_printf(out, " -d %s/32", r->address);
    buf_printf(out, " -p %s -m comment --comment \"%s%s\"", protocol, r->comment, what);
    if (r->address[0] == '\0')
        buf_append_str(out, " -m addrtype --dst-type LOCAL");
    buf_printf(out, " -m %s --dport %u", protocol, r->port);
}

/* Masquerades clients that are not pods, so that the replies return through this node. */
static void strangers(struct writing *w, const struct port *p, const char *chain, bool local)
{
    if (p->cluster == NULL || p->cluster->internal_local != local)
        return;
    buf_printf(&w->nat, "-A %s ! -s %s", chain, w->rules->cidr);
    match(&w->nat, p->cluster, " cluster IP");
    buf_append_str(&w->nat, " -j KUBE-MARK-MASQ\n");
}

/* Writes the chains of one Service port. */
static void port_chains(struct writing *w, const struct port *p)
{
    SCOPED(map_release) struct map seen = {0};
    char all[32], local[32], outside[32];
    const struct rule *near = p->external_local != NULL                          ? p->external_local
                              : p->cluster != NULL && p->cluster->internal_local ? p->cluster
                                                                                 : NULL;
    iptables_chain_name("SVC", p->name, p->protocol, "", all);
    iptables_chain_name("SVL", p->name, p->protocol, "", local);
    iptables_chain_name("EXT", p->name, p->protocol, "", outside);
    endpoints(w, p, p->any, &seen);
    endpoints(w, p, near, &seen);
    if (p->any != NULL) {
        declare(w, all);
        strangers(w, p, all, false);
        choose(w, p, all, p->any, false);
    }
    if (has_local(near)) {
        declare(w, local);
        strangers(w, p, local, true);
        choose(w, p, local, near, true);
    }
    if (p->external != NULL || p->external_local != NULL) {
        declare(w, outside);
        external(w, p, outside, all, has_local(p->external_local) ? local : NULL);
    }
}

/* --- dispatch rules --- */

/* Clients outside the source ranges are not translated, and the filter table drops them. */
static void restricted(struct writing *w, const struct rule *r, const char *outside)
{
    char chain[32];
    iptables_chain_name("FW", r->comment, protocols[r->protocol], r->address, chain);
    declare(w, chain);
    for (size_t i = 0; i < r->client_count; i++) {
        char range[MODEL_RANGE_TEXT_MAX];
        model_range_print(&r->clients[i], range);
        buf_printf(&w->nat, "-A %s -m iprange --src-range %s -j %s\n", chain, range, outside);
    }
    buf_append_str(&w->nat, "-A KUBE-SERVICES");
    match(&w->nat, r, " loadbalancer IP");
    buf_printf(&w->nat, " -j %s\n", chain);
    buf_append_str(&w->filter, "-A KUBE-PROXY-FIREWALL");
    match(&w->filter, r, " for other clients");
    buf_append_str(&w->filter, " -j DROP\n");
}

static void way(struct writing *w, const struct rule *r)
{
    const char *protocol = protocols[r->protocol];
    char chain[32];
    if (r->verdict != RULE_FORWARD || (r->external_local && !has_local(r))) {
        const bool drops = r->verdict != RULE_REJECT;
        buf_printf(&w->filter, "-A %s", r->external ? "KUBE-EXTERNAL-SERVICES" : "KUBE-SERVICES");
        match(&w->filter, r, drops ? " has no local endpoints" : " has no endpoints");
        buf_printf(&w->filter, " -j %s\n", drops ? "DROP" : "REJECT");
    }
    if (r->verdict != RULE_FORWARD)
        return;
    iptables_chain_name(r->external ? "EXT" : r->internal_local ? "SVL" : "SVC", r->comment, protocol, "", chain);
    if (r->restricted) {
        restricted(w, r, chain);
    } else if (r->address[0] == '\0') {
        buf_printf(&w->nat, "-A KUBE-NODEPORTS -p %s -m comment --comment \"%s\" -m %s --dport %u -j %s\n", protocol,
                   r->comment, protocol, r->port, chain);
    } else {
        buf_append_str(&w->nat, "-A KUBE-SERVICES");
        match(&w->nat, r, r->external ? " external IP" : " cluster IP");
        buf_printf(&w->nat, " -j %s\n", chain);
    }
}

/* A pod's host port would take the packets that the Service does not translate, before the filter table sees them. */
static void keep_from_host_ports(struct writing *w, const struct rule *r)
{
    const bool translates_all = r->verdict == RULE_FORWARD && !r->restricted && (!r->external_local || has_local(r));
    if (translates_all || !r->external || r->address[0] == '\0')
        return;

    buf_append_str(&w->nat, "-A KUBE-SERVICES");
    match(&w->nat, r, " is no host port");
    buf_append_str(&w->nat, " -j " IPTABLES_NO_HOST_PORT "\n");
}

/* The mark stops the node agent's tables, and the verdict stops another network's portmap. */
void iptables_no_host_port(struct buf *out)
{
    buf_printf(out, "-A " IPTABLES_NO_HOST_PORT " -j CONNMARK --set-xmark %#x/%#x\n", CONNTRACK_MARK_SERVICE,
               CONNTRACK_MARK_SERVICE);
    buf_append_str(out, "-A " IPTABLES_NO_HOST_PORT " -j ACCEPT\n");
}

/* Declares the shared chains, which flushes them. */
static void write_common(struct writing *w, struct buf *chains)
{
    static const char *const names[] = {"KUBE-SERVICES", "KUBE-NODEPORTS", "KUBE-POSTROUTING", "KUBE-MARK-MASQ"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        buf_printf(chains, ":%s - [0:0]\n", names[i]);
    buf_append_str(chains, ":" IPTABLES_NO_HOST_PORT " - [0:0]\n");
    iptables_no_host_port(&w->nat);
    buf_append_str(&w->nat,
                   "-A KUBE-SERVICES -m comment --comment \"node ports come last\" -m addrtype --dst-type LOCAL -j "
                   "KUBE-NODEPORTS\n"
                   "-A KUBE-MARK-MASQ -j MARK --or-mark " MASQUERADE "\n");
    if (w->rules->hides_pods)
        buf_printf(&w->nat, "-A KUBE-POSTROUTING -s %s ! -d %s " UNMARKED " -j MASQUERADE --random-fully\n",
                   w->rules->cidr, w->rules->cidr);

    /* A tunnel's outer packet would inherit the mark, and be masqueraded too. */
    buf_append_str(&w->nat, "-A KUBE-POSTROUTING " UNMARKED " -j RETURN\n"
                            "-A KUBE-POSTROUTING -j MARK --xor-mark " MASQUERADE "\n"
                            "-A KUBE-POSTROUTING -m comment --comment \"answers have to come back here\" -j MASQUERADE "
                            "--random-fully\n");
}

void iptables_hide_host(const struct map *addresses, const char *chain, struct buf *out)
{
    const struct map_entry *e;
    for (size_t at = 0; addresses != NULL && (e = map_next(addresses, &at)) != NULL;)
        for (size_t i = 0; i < ARRAY_LEN(protocols); i++)
            buf_printf(out, "-A %s -d %s/32 -p %s -m conntrack ! --ctstate DNAT -j REJECT\n", chain, e->key,
                       protocols[i]);
}

static void write_filter(const struct writing *w, struct buf *out)
{
    static const char *const names[] = {"KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "KUBE-PROXY-FIREWALL",
                                        "KUBE-FORWARD"};
    buf_append_str(out, "*filter\n");
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        buf_printf(out, ":%s - [0:0]\n", names[i]);
    buf_append_slice(out, buf_slice(&w->filter));
    iptables_hide_host(w->rules->balancer_ips, "KUBE-EXTERNAL-SERVICES", out);
    /* An invalid reply is not translated back, and the client would reset the connection. */
    buf_printf(out, "-A KUBE-FORWARD -s %s -m conntrack --ctstate INVALID -j DROP\n", w->rules->cidr);
    buf_append_str(out, "-A KUBE-FORWARD -m mark --mark " MASQUERADE "/" MASQUERADE " -j ACCEPT\n"
                        "-A KUBE-FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\nCOMMIT\n");
}

/* Deletes a port's old chains that were not rewritten. They are flushed first, because they may refer to each other. */
static void remove_unwritten(struct writing *w, struct slice names, struct buf *removals)
{
    while (names.size > 0) {
        struct slice name = slice_cut(&names, ' ');
        if (name.size == 0 || map_get(&w->written, name) != NULL)
            continue;
        buf_printf(&w->chains, ":%.*s - [0:0]\n", SLICE_ARGS(name));
        buf_printf(removals, "-X %.*s\n", SLICE_ARGS(name));
    }
}

static void keep_names(struct writing *w, struct slice key, struct buf *old)
{
    SCOPED_TEXT char *before = map_get(&w->rules->chains, key);
    if (before != NULL)
        buf_append_str(old, before);
    if (w->names.size > 0)
        map_put(&w->rules->chains, key, mem_slice_dup(buf_slice(&w->names)));
    else
        (void)map_remove(&w->rules->chains, key); /* returns `before` */
    buf_reset(&w->names);
}

void iptables_rules_write(struct iptables_rules *r, const struct rule_table *b, struct buf *out)
{
    struct writing w = {.rules = r};
    struct buf old = {0}, removals = {0};
    struct map ports = {0};
    struct map_entry *e;
    collect(b, &ports);
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        way(&w, e->value);
        keep_from_host_ports(&w, e->value);
    }
    keep_names(&w, SLICE(""), &old);
    for (size_t at = 0; (e = map_next(&r->changed, &at)) != NULL;) {
        const struct port *p = map_get(&ports, map_key(e));
        if (p != NULL)
            port_chains(&w, p);
        keep_names(&w, map_key(e), &old);
    }
    remove_unwritten(&w, buf_slice(&old), &removals);
    write_common(&w, &w.chains);
    write_filter(&w, out);
    buf_append_str(out, "*nat\n");
    buf_append_slice(out, buf_slice(&w.chains));
    buf_append_slice(out, buf_slice(&w.nat));
    buf_append_slice(out, buf_slice(&removals));
    buf_append_str(out, "COMMIT\n");
    for (size_t at = 0; (e = map_next(&ports, &at)) != NULL;)
        mem_free(e->value);
    map_release(&ports);
    map_release(&w.written);
    map_release(&r->changed);
    struct buf *all[] = {&w.chains, &w.nat, &w.filter, &w.names, &old, &removals};
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        buf_release(all[i]);
}

void iptables_rules_change(void *rules, const struct rule *before, const struct rule *after)
{
    struct iptables_rules *r = rules;
    const struct rule *both[] = {before, after};
    char key[512];
    for (size_t i = 0; i < ARRAY_LEN(both); i++)
        if (both[i] != NULL) {
            key_of(both[i], key);
            map_put(&r->changed, slice_str(key), r);
        }
}

void iptables_rules_adopt(struct iptables_rules *r, struct slice names)
{
    iptables_rules_release(r);
    map_put(&r->chains, SLICE(""), mem_slice_dup(names));
}

void iptables_rules_release(struct iptables_rules *r)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&r->chains, &at)) != NULL;)
        mem_free(e->value);
    map_release(&r->chains);
    map_release(&r->changed);
}
