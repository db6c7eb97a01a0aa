/* The checks of keelson doctor on an installed host's network: firewalls that netproxy cannot open, the MTU, and
 * disabled parts. */
#include "common/base.h"
#include "tools/keelson/doctor/doctor.h"
#include "tools/keelson/health/firewall.h"
#include "tools/keelson/install/ranges.h"
#include "tools/keelson/store/members.h"

#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/text_file.h"
#include "common/uv/uv_netfilter.h"
#include "tools/keelson/cluster/keelson_host.h"

#define DNS_SPARE_PORT 10253               /* netproxy's port where another program has port 53 */
#define SAVED_RULESET "/etc/nftables.conf" /* what nftables.service loads */
#define DNS_SLICES "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices?labelSelector=k8s-app%3Dkube-dns"

enum firewall_kind { FIREWALL_IPTABLES, FIREWALL_UFW, FIREWALL_FIREWALLD, FIREWALL_NFTABLES };

struct firewall {
    enum firewall_kind kind;
    const char *name; /* "iptables-legacy", "ufw", "the nftables table inet filter" */
    struct slice listing;
    const char *pods;
};

/* Returns the MTU of the device that `ip addr show KEY VALUE` finds, or 0. */
static unsigned long mtu_of(const char *key, const char *value)
{
    SCOPED(buf_release) struct buf text = {0};
    const char *at = host_output(&text, NULL, "ip", "addr", "show", key, value, NULL) == 0 && text.size > 0
                         ? strstr(text.data, " mtu ")
                         : NULL;
    return at == NULL ? 0 : strtoul(at + strlen(" mtu "), NULL, 10);
}

static void put_remedy(const struct firewall *f, const char *protocol, unsigned port, struct buf *out)
{
    buf_append_str(out, out->size > 0 ? "; " : "");
    if (f->kind == FIREWALL_UFW)
        buf_printf(out, "ufw allow from HOSTS to any port %u proto %s", port, protocol);
    else if (f->kind == FIREWALL_FIREWALLD)
        buf_printf(out, "firewall-cmd --permanent --add-port=%u/%s", port, protocol);
    else if (f->kind == FIREWALL_NFTABLES)
        buf_printf(out, "add 'ip saddr HOSTS %s dport %u accept' to its input chain", protocol, port);
    else
        buf_printf(out, "%s -I INPUT -s HOSTS -p %s --dport %u -j ACCEPT", f->name, protocol, port);
}

/* `later`: the ports that a cluster's only master needs once others join. */
static void check_ports(struct doctor *d, const struct firewall *f, bool alone, bool later)
{
    const struct cluster *c = d->c;
    const struct {
        bool needed, later;
        const char *protocol;
        unsigned port;
        const char *purpose;
    } rows[] = {{cluster_has_master(c), false, "tcp", 6443, "API"},
                {cluster_has_store(c), alone, "tcp", 2379, "store clients"},
                {cluster_has_store(c), alone, "tcp", 2380, "store members"},
                {c->nodes > 0, alone, "tcp", 10250, "logs and exec"},
                {if_nametoindex("keelson-vxlan") != 0, false, "udp", 8472, "VXLAN"},
                {if_nametoindex("keelson-wg") != 0, false, "udp", 51820, "WireGuard"}};
    SCOPED(buf_release) struct buf ports = {0}, remedy = {0};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (!rows[i].needed || rows[i].later != later ||
            !firewall_blocks_port(f->listing, f->pods, rows[i].protocol, rows[i].port, false))
            continue;
        buf_printf(&ports, "%s%u/%s (%s)", ports.size > 0 ? ", " : "", rows[i].port, rows[i].protocol, rows[i].purpose);
        put_remedy(f, rows[i].protocol, rows[i].port, &remedy);
    }
    buf_append_str(&remedy, f->kind == FIREWALL_FIREWALLD ? "; firewall-cmd --reload"
                                                          : " (HOSTS is the network of the cluster's hosts)");
    if (ports.size > 0 && later)
        doctor_note(remedy.data, "%s blocks %s, which another master will need", f->name, ports.data);
    else if (ports.size > 0)
        doctor_report(d, remedy.data, "%s blocks %s from other hosts", f->name, ports.data);
}

static void check_pods(struct doctor *d, const struct firewall *f)
{
    const char *ip = strchr(f->pods, ':') == NULL ? "ip" : "ip6";
    char dns[IP_TEXT_MAX];
    const bool no_dns = firewall_blocks_port(f->listing, f->pods, "udp", 53, true) &&
                        firewall_blocks_port(f->listing, f->pods, "udp", DNS_SPARE_PORT, true) &&
                        mtu_of("to", plan_service_address(d->c, SERVICE_DNS, dns)) > 0; /* otherwise it is disabled */
    const bool no_api = cluster_has_master(d->c) && firewall_blocks_port(f->listing, f->pods, "tcp", 6443, true);
    const bool no_forwarding = firewall_blocks_forwarding(f->listing, f->pods);
    SCOPED(buf_release) struct buf remedy = {0};
    if (f->kind == FIREWALL_FIREWALLD)
        buf_printf(&remedy,
                   "firewall-cmd --permanent --zone=trusted --add-source=%s --add-source=%s --add-source=HOSTS; "
                   "firewall-cmd --reload (HOSTS is the network of the cluster's hosts)",
                   f->pods, d->c->ipv6 ? "fd00:4b::/32" : "240.0.0.0/4");
    else if (f->kind == FIREWALL_NFTABLES)
        buf_printf(&remedy,
                   "add '%s saddr %s accept' to its input and forward chains, and '%s daddr %s accept' to its forward "
                   "chain; keep them in /etc/nftables.conf",
                   ip, f->pods, ip, f->pods);
    else
        buf_append_str(&remedy, "netproxy adds these rules itself unless KEELSON_OPEN_FIREWALL=false: keelson logs "
                                "netproxy says why it has not");
    if (no_forwarding)
        doctor_report(d, remedy.data, "%s drops forwarded packets: pods cannot reach each other or external hosts",
                      f->name);
    if (no_dns)
        doctor_report(d, remedy.data, "%s blocks port 53 from pods: they have no DNS", f->name);
    if (no_api && (f->kind == FIREWALL_UFW || f->kind == FIREWALL_IPTABLES)) {
        buf_reset(&remedy);
        if (f->kind == FIREWALL_UFW)
            buf_printf(&remedy, "ufw allow from %s to any port 6443 proto tcp", f->pods);
        else
            buf_printf(&remedy, "%s -I INPUT -s %s -p tcp --dport 6443 -j ACCEPT", f->name, f->pods);
    }
    if (no_api)
        doctor_report(d, remedy.data, "%s blocks 6443/tcp from this host's pods: they cannot reach its API server",
                      f->name);
}

static void check(struct doctor *d, const struct firewall *f, bool alone)
{
    check_ports(d, f, alone, false);
    check_ports(d, f, alone, true);
    if (d->c->nodes > 0 && strcmp(d->c->pod_network, "none") != 0)
        check_pods(d, f);
}

/* Listing a legacy table would create it. */
static void check_iptables(struct doctor *d, struct firewall f, bool legacy, bool alone)
{
    SCOPED(buf_release) struct buf text = {0};
    char program[32], save[40];
    (void)snprintf(program, sizeof program, "%s-%s", d->c->ipv6 ? "ip6tables" : "iptables", legacy ? "legacy" : "nft");
    (void)snprintf(save, sizeof save, "%s-save", program);
    if ((!legacy || netfilter_legacy(d->c->ipv6 ? IP_V6 : IP_V4, "filter") != 0) &&
        host_output(&text, NULL, save, "-t", "filter", NULL) == 0 && text.size > 0) {
        f.kind = strstr(text.data, "-before-input\n") != NULL && strstr(text.data, "-user-input ") != NULL
                     ? FIREWALL_UFW
                     : FIREWALL_IPTABLES;
        f.name = f.kind == FIREWALL_UFW ? "ufw" : program;
        f.listing = buf_slice(&text);
        check(d, &f, alone);
    }
}

static void note_unread(const char *what)
{
    doctor_note("if hosts or pods cannot reach each other, inspect the rules with the newest nft that this host or its "
                "pods use",
                "nft cannot list %s, so a firewall there is not checked", what);
}

/* `line`: "table inet filter". The tables of iptables-nft have chains in capitals, and are checked as such. */
static void check_table(struct doctor *d, struct firewall f, struct slice line, bool alone)
{
    struct slice table = line;
    SCOPED(buf_release) struct buf text = {0};
    (void)slice_cut(&table, ' ');
    const struct slice family = slice_cut(&table, ' ');
    SCOPED_TEXT char *its_family = mem_slice_dup(family), *its_name = mem_slice_dup(table),
                     *name = mem_printf("the nftables %.*s", SLICE_ARGS(line));
    if ((slice_is(family, "inet") || slice_is(family, d->c->ipv6 ? "ip6" : "ip")) &&
        !slice_has_prefix(table, SLICE("kube-")) &&
        host_output(&text, NULL, "nft", "-t", "list", "table", its_family, its_name, NULL) != 0)
        note_unread(name);
    if (text.size > 0 && (slice_is(family, "inet") || (strstr(text.data, "chain INPUT {") == NULL &&
                                                       strstr(text.data, "chain FORWARD {") == NULL))) {
        f.kind = slice_is(table, "firewalld") ? FIREWALL_FIREWALLD : FIREWALL_NFTABLES;
        f.name = f.kind == FIREWALL_FIREWALLD ? "firewalld" : name;
        f.listing = buf_slice(&text);
        check(d, &f, alone);
    }
}

static void check_saved_ruleset(struct doctor *d)
{
    SCOPED(buf_release) struct buf text = {};
    if (text_file_read(SAVED_RULESET, &text, NULL) == 0 && firewall_has_former_rules(buf_slice(&text)))
        doctor_report(d, "delete the chains CNI-* and KEELSON-* from that file, and the jumps to them",
                      "%s has iptables rules that nft does not restore: the host may boot without its firewall, or "
                      "with tables that iptables cannot read",
                      SAVED_RULESET);
}

void doctor_firewalls(struct doctor *d)
{
    const struct ip_range range = plan_range(d->c, RANGE_PODS, d->c->ipv6 ? IP_V6 : IP_V4);
    char pods[IP_NETWORK_TEXT_MAX];
    ip_network_print(&range, pods);
    const struct firewall f = {.pods = pods};
    struct members_state members;
    struct buf tables = {0};
    if (!d->c->installed)
        return;
    const bool alone = cluster_has_master(d->c) && members_fetch(d->c, &members, NULL) == 0 && members.count == 1;
    check_saved_ruleset(d);
    check_iptables(d, f, false, alone);
    check_iptables(d, f, true, alone);
    /* `list tables` parses all sets, and may crash on those of a newer nft. `list chains` may be too long. */
    if (host_output(&tables, NULL, "nft", "list", "chains", NULL) != 0 &&
        host_output(&tables, NULL, "nft", "list", "tables", NULL) != 0 && geteuid() == 0)
        note_unread("the nftables tables");
    for (struct slice rest = buf_slice(&tables); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        if (slice_has_prefix(line, SLICE("table ")))
            check_table(d, f, slice_trim(slice_cut(&line, '{')), alone);
    }
    buf_release(&tables);
}

void doctor_mtu(struct doctor *d)
{
    if (!d->c->installed || d->c->nodes == 0 || strcmp(d->c->pod_network, "none") == 0)
        return;
    const unsigned long host = mtu_of("to", d->c->members[0].address), pods = mtu_of("dev", "cni0");
    if (host > 0 && pods > host)
        doctor_report(
            d, "keelson node drain, reboot this host, keelson node resume: the pods' bridge keeps its MTU until then",
            "pods have an MTU of %lu and this host only %lu: large packets are lost wherever ICMP is filtered", pods,
            host);
}

void doctor_ranges(struct doctor *d)
{
    struct err why;
    const enum overlap overlap = d->c->installed ? ranges_overlap_host(d->c, &why) : OVERLAP_NONE;
    if (overlap == OVERLAP_WITHIN)
        doctor_report(d, "move this host to another network, or create a new cluster with other ranges", "%s",
                      why.message);
    else if (overlap == OVERLAP_AROUND)
        doctor_note("give no machine an address in that range", "%s", why.message);
}

static bool lacks_dns_endpoints(struct doctor *d)
{
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json *list;
    struct err why;
    bool lacks = api_request(d->api, "GET", DNS_SLICES, NULL, doc, &list, &why) == 200;
    for (struct json_iterator s = json_iterate(json_get(list, "items")); json_next(&s);)
        for (struct json_iterator e = json_iterate(json_get(s.value, "endpoints")); json_next(&e);)
            lacks = lacks && !json_bool_at(e.value, "conditions.ready", true);
    return lacks;
}

/* Only masters know the settings. */
void doctor_parts(struct doctor *d)
{
    const struct cluster *c = d->c;
    if (c->disable_dns && d->api != NULL && lacks_dns_endpoints(d))
        doctor_report(d, "install a DNS with the label k8s-app=kube-dns on its Service, or set disable.dns to false",
                      "the built-in DNS is disabled, and no other one has a ready endpoint: pods have no DNS");
    if (c->disable_service_proxy)
        doctor_note("kube-proxy or another program must run on every node",
                    "the built-in Service proxy is disabled, so Services are not checked");
    if (c->disable_network_policy)
        doctor_note("the network plugin must enforce them", "keelson does not enforce NetworkPolicies in this cluster");
}
