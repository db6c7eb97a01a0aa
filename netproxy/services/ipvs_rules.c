/* Prints Service rules for the ipvs mode; see ipvs_rules.h. */
#include "common/base.h"
#include "netproxy/services/ipvs_rules.h"

#include <stdio.h>

#include "common/mem.h"
#include "netproxy/services/iptables_rules.h"

#define DRAINING " -m -w 0"

static const char *const protocols[] = {[RULE_TCP] = "tcp", [RULE_UDP] = "udp", [RULE_SCTP] = "sctp"};
static const char *const options[] = {[RULE_TCP] = "-t", [RULE_UDP] = "-u", [RULE_SCTP] = "--sctp-service"};

static const char *address_of(const struct ipvs_rules *r, const struct rule *rule)
{
    return rule->address[0] == '\0' ? r->node_ip : rule->address;
}

/* --- virtual servers --- */

/* The first line has the scheduler options. With a Local policy, external addresses get only this node's endpoints,
 * because IPVS cannot distinguish internal clients. Without any, they get the others, for internal clients alone. */
static void server_text(const struct ipvs_rules *r, const struct rule *rule, struct buf *out)
{
    const bool local = rule->internal_local || (rule->external_local && model_count_serving(rule, true) > 0);
    buf_printf(out, "-s %s", r->scheduler);
    if (rule->affinity_seconds > 0)
        buf_printf(out, " -p %u", rule->affinity_seconds);
    for (size_t i = 0; i < rule->endpoint_count; i++)
        if (model_serves(&rule->endpoints[i], local))
            buf_printf(out, "\n-r %s:%u -m -w 1", rule->endpoints[i].address, rule->endpoints[i].port);
}

/* "-r 10.244.1.2:8080", from a line that begins with it. */
static struct slice real_of(struct slice line)
{
    const size_t flag = MIN(strlen("-r "), line.size);
    return slice_of(line.data, flag + slice_find(slice_from(line, flag), ' '));
}

static bool drains(const struct ipvs_rules *r, const char *server, struct slice line)
{
    const size_t flag = strlen("-t ");
    if (!slice_has_prefix(slice_str(server), SLICE("-t ")))
        return false;

    const struct slice real = slice_from(real_of(line), MIN(flag, line.size));
    SCOPED_TEXT char *key = mem_printf("%s %.*s", server + flag, SLICE_ARGS(real));
    return r->abandoned == NULL || map_get(r->abandoned, slice_str(key)) == NULL;
}

static void write_removal(const struct ipvs_rules *r, const char *server, struct slice line, struct buf *draining,
                          struct buf *out)
{
    if (!drains(r, server, line)) {
        buf_printf(out, "-d %s %.*s\n", server, SLICE_ARGS(real_of(line)));
        return;
    }

    buf_printf(draining, "\n%.*s" DRAINING, SLICE_ARGS(real_of(line)));
    if (!slice_has_suffix(line, SLICE(DRAINING)))
        buf_printf(out, "-e %s %.*s" DRAINING "\n", server, SLICE_ARGS(real_of(line)));
}

/* Deleting a real server would end its connections. So one of TCP gets the weight 0, and a line in `draining`. */
static void write_reals(const struct ipvs_rules *r, const char *server, struct slice old, struct slice new,
                        struct buf *draining, struct buf *out)
{
    SCOPED(map_release) struct map lines = {0}, leaving = {0};
    for (struct slice rest = old; rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        map_put(&lines, line, &lines);
        map_put(&leaving, real_of(line), &leaving);
    }

    while (new.size > 0) {
        const struct slice line = slice_cut(&new, '\n');
        const bool exists = map_remove(&leaving, real_of(line)) != NULL;
        if (map_get(&lines, line) == NULL)
            buf_printf(out, "%s %s %.*s\n", exists ? "-e" : "-a", server, SLICE_ARGS(line));
    }

    while (old.size > 0) {
        const struct slice line = slice_cut(&old, '\n');
        if (map_get(&leaving, real_of(line)) != NULL)
            write_removal(r, server, line, draining, out);
    }
}

/* Adds the draining real servers to `text`. */
static void server_change(const struct ipvs_rules *r, const char *server, const char *before, struct buf *text,
                          struct buf *out)
{
    struct slice old = slice_str(before == NULL ? "" : before), new = buf_slice(text);
    const struct slice old_way = slice_cut(&old, '\n'), new_way = slice_cut(&new, '\n');
    if (!slice_equal(old_way, new_way))
        buf_printf(out, "%s %s %.*s\n", before == NULL ? "-A" : "-E", server, SLICE_ARGS(new_way));

    SCOPED(buf_release) struct buf draining = {0};
    write_reals(r, server, old, new, &draining, out);
    buf_append_slice(text, buf_slice(&draining));
}

static bool has_reals(const char *text) { return text != NULL && strchr(text, '\n') != NULL; }

static void write_servers(struct ipvs_rules *r, const struct rule_table *b, struct map *addresses, struct buf *out)
{
    struct map wanted = {0};
    struct map_entry *e;
    SCOPED(buf_release) struct buf text = {0};
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        const struct rule *rule = e->value;
        char server[96];
        if (rule->address[0] != '\0')
            map_put(addresses, slice_str(rule->address), r);
        (void)snprintf(server, sizeof server, "%s %s:%u", options[rule->protocol], address_of(r, rule), rule->port);
        if (rule->verdict != RULE_FORWARD && !has_reals(map_get(&r->servers, slice_str(server))))
            continue;
        buf_reset(&text);
        server_text(r, rule, &text);
        SCOPED_TEXT char *before = map_remove(&r->servers, slice_str(server));
        if (before == NULL || strcmp(before, text.data) != 0)
            server_change(r, server, before, &text, out);
        char *after = mem_slice_dup(buf_slice(&text));
        mem_free(map_put(&wanted, slice_str(server),
                         after)); /* an external address may be the node's own: the later rule wins */
    }
    for (size_t at = 0; (e = map_next(&r->servers, &at)) != NULL;) {
        buf_printf(out, "-D %.*s\n", SLICE_ARGS(map_key(e)));
        mem_free(e->value);
    }
    map_release(&r->servers);
    r->servers = wanted;
}

/* --- addresses --- */

static void write_addresses(struct ipvs_rules *r, struct map *wanted, struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(wanted, &at)) != NULL;)
        if (map_get(&r->addresses, map_key(e)) == NULL && !slice_is(map_key(e), r->node_ip))
            buf_printf(out, "addr replace %.*s/32 dev " IPVS_DEVICE "\n", SLICE_ARGS(map_key(e)));
    for (size_t at = 0; (e = map_next(&r->addresses, &at)) != NULL;)
        if (map_get(wanted, map_key(e)) == NULL && !slice_is(map_key(e), r->node_ip))
            buf_printf(out, "addr del %.*s/32 dev " IPVS_DEVICE "\n", SLICE_ARGS(map_key(e)));
    map_release(&r->addresses);
    r->addresses = *wanted;
}

/* --- filtering and masquerading --- */

static void match(const struct ipvs_rules *r, const struct rule *rule, struct buf *out)
{
    buf_printf(out, " -d %s/32 -p %s -m comment --comment \"%s\" -m %s --dport %u", address_of(r, rule),
               protocols[rule->protocol], rule->comment, protocols[rule->protocol], rule->port);
}

static void write_filter(const struct ipvs_rules *r, const struct rule *rule, struct buf *out)
{
    const bool is_served = model_count_serving(rule, rule->external_local) > 0;
    const bool is_hidden = r->balancer_ips != NULL && map_get(r->balancer_ips, slice_str(rule->address)) != NULL;
    if (!is_served) {
        buf_append_str(out, "-A KUBE-SERVICES");
        match(r, rule, out);
        if (rule->verdict == RULE_FORWARD)
            buf_printf(out, " ! -s %s -m addrtype ! --src-type LOCAL", r->cidr);
        buf_printf(out, " -j %s\n", rule->verdict == RULE_REJECT ? "REJECT" : "DROP");
    }
    if (rule->external ? is_hidden : is_served) { /* the other ports of its address are rejected below */
        buf_append_str(out, "-A KUBE-SERVICES");
        match(r, rule, out);
        buf_append_str(out, " -j RETURN\n");
    }
    for (size_t i = 0; rule->restricted && i < rule->client_count; i++) {
        char range[MODEL_RANGE_TEXT_MAX];
        model_range_print(&rule->clients[i], range);
        buf_append_str(out, "-A KUBE-PROXY-FIREWALL");
        match(r, rule, out);
        buf_printf(out, " -m iprange --src-range %s -j RETURN\n", range);
    }
    if (rule->restricted) {
        buf_append_str(out, "-A KUBE-PROXY-FIREWALL");
        match(r, rule, out);
        buf_append_str(out, " -j DROP\n");
    }
}

/* Cluster IPs are local addresses, so the host's own servers and the pods' host ports would respond on them. An external
 * address may be one of the host's. */
static void write_cluster_ips(const struct rule_table *b, const char *target, struct buf *out)
{
    SCOPED(map_release) struct map addresses = {0};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        const struct rule *rule = e->value;
        if (!rule->external && map_put(&addresses, slice_str(rule->address), &addresses) == NULL)
            buf_printf(out, "-A KUBE-SERVICES -d %s/32 -j %s\n", rule->address, target);
    }
}

/* The pods' host ports would take the ports of external addresses before IPVS does. */
static void write_external_ports(const struct ipvs_rules *r, const struct rule_table *b, struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        const struct rule *rule = e->value;
        if (!rule->external || rule->address[0] == '\0')
            continue;
        buf_append_str(out, "-A KUBE-SERVICES");
        match(r, rule, out);
        buf_append_str(out, " -j " IPTABLES_NO_HOST_PORT "\n");
    }
}

/* The node's own packets are translated before `filter` sees them, and their source is the Service's address. */
static void write_own_filter(const struct ipvs_rules *r, const struct rule *rule, struct buf *out)
{
    struct ip node;
    bool may = !rule->restricted;
    for (size_t i = 0; !may && i < rule->client_count && ip_read(slice_str(r->node_ip), &node); i++)
        may = ip_range_has(&rule->clients[i], &node);
    if (may)
        return;
    buf_append_str(out, "-A KUBE-PROXY-FIREWALL");
    match(r, rule, out);
    buf_append_str(out, " -j DROP\n");
}

/* Masquerades hairpin traffic and clients that are not pods. A Local policy keeps the client's address. */
static void write_nat(const struct ipvs_rules *r, const struct rule_table *b, struct buf *out)
{
    SCOPED(map_release) struct map pods = {0};
    struct map_entry *e;
    struct ip_range network = {.first.size = 0};
    (void)ip_network_read(slice_str(r->cidr), &network); /* validated at startup */
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        const struct rule *rule = e->value;
        for (size_t i = 0; i < rule->endpoint_count; i++)
            if (model_may_be_own_pod(&rule->endpoints[i], &network) &&
                map_put(&pods, slice_str(rule->endpoints[i].address), &pods) == NULL)
                buf_printf(out, "-A KUBE-POSTROUTING -s %s/32 -d %s/32 -m ipvs --ipvs -j MASQUERADE\n",
                           rule->endpoints[i].address, rule->endpoints[i].address);
        if (rule->verdict == RULE_FORWARD && rule->external_local)
            buf_printf(out,
                       "-A KUBE-POSTROUTING -m ipvs --vproto %s --vaddr %s/32 --vport %u -m addrtype ! --src-type "
                       "LOCAL -j RETURN\n",
                       protocols[rule->protocol], address_of(r, rule), rule->port);
    }
    buf_printf(out, "-A KUBE-POSTROUTING ! -s %s -m ipvs --ipvs -j MASQUERADE\n", r->cidr);
    if (r->hides_pods)
        buf_printf(out, "-A KUBE-POSTROUTING -s %s ! -d %s -j MASQUERADE --random-fully\n", r->cidr, r->cidr);
}

static void write_tables(const struct ipvs_rules *r, const struct rule_table *b, struct buf *out)
{
    struct map_entry *e;
    buf_append_str(out, "*filter\n:KUBE-SERVICES - [0:0]\n:KUBE-PROXY-FIREWALL - [0:0]\n:KUBE-FORWARD - [0:0]\n");
    buf_append_str(out, "-A KUBE-SERVICES -m conntrack ! --ctstate NEW -j RETURN\n");
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;)
        write_filter(r, e->value, out);
    write_cluster_ips(b, "REJECT", out);
    iptables_hide_host(r->balancer_ips, "KUBE-SERVICES", out);
    buf_append_str(out, "-A KUBE-FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j "
                        "ACCEPT\nCOMMIT\n*mangle\n:KUBE-PROXY-FIREWALL - [0:0]\n");
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;)
        write_own_filter(r, e->value, out);
    buf_append_str(out, "COMMIT\n*nat\n:KUBE-SERVICES - [0:0]\n:KUBE-POSTROUTING - [0:0]\n");
    buf_append_str(out, ":" IPTABLES_NO_HOST_PORT " - [0:0]\n");
    iptables_no_host_port(out);
    write_cluster_ips(b, IPTABLES_NO_HOST_PORT, out);
    write_external_ports(r, b, out);
    write_nat(r, b, out);
    buf_append_str(out, "COMMIT\n");
}

/* Adds the first endpoint before it removes the reject rule. Otherwise conntrack would record connections in between
 * as local to the node. */
void ipvs_rules_write(struct ipvs_rules *r, const struct rule_table *b, struct buf *out)
{
    struct map addresses = {0};
    buf_append_str(out, "ipvsadm -R <<'SERVERS'\n");
    write_servers(r, b, &addresses, out);
    buf_append_str(out, "SERVERS\niptables-restore -w 10 --noflush <<'TABLES'\n");
    write_tables(r, b, out);
    buf_append_str(out, "TABLES\nip -batch - <<'ADDRESSES'\n");
    write_addresses(r, &addresses, out);
    buf_append_str(out, "ADDRESSES\n");
}

/* "-A -t 10.96.0.1:443 -s rr", "-a -t 10.96.0.1:443 -r 10.244.1.2:6443 -m -w 1" */
void ipvs_rules_adopt(struct ipvs_rules *r, struct slice lines)
{
    SCOPED(map_release) struct map texts = {0}; /* server → struct buf * */
    struct map_entry *e;
    ipvs_rules_release(r);
    while (lines.size > 0) {
        struct slice rest = slice_cut(&lines, '\n');
        const struct slice what = slice_cut(&rest, ' '), server = {rest.data, slice_find(rest, ' ')};
        if (slice_is(what, "address")) {
            map_put(&r->addresses, rest, r);
            continue;
        }
        const size_t port = server.size < rest.size ? slice_find(slice_from(rest, server.size + 1), ' ') : 0;
        const struct slice name = {rest.data, MIN(server.size + 1 + port, rest.size)},
                           more = slice_from(rest, MIN(name.size + 1, rest.size));
        struct buf *text = map_get(&texts, name);
        if (text == NULL && slice_is(what, "-A"))
            map_put(&texts, name, text = NEW(struct buf));
        if (slice_is(what, "-A"))
            buf_reset(text);
        if (text != NULL)
            buf_printf(text, "%s%.*s", slice_is(what, "-A") ? "" : "\n", SLICE_ARGS(more));
    }
    for (size_t at = 0; (e = map_next(&texts, &at)) != NULL;) {
        map_put(&r->servers, map_key(e), mem_slice_dup(buf_slice(e->value)));
        buf_release(e->value);
        mem_free(e->value);
    }
}

void ipvs_rules_release(struct ipvs_rules *r)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&r->servers, &at)) != NULL;)
        mem_free(e->value);
    map_release(&r->servers);
    map_release(&r->addresses);
}
