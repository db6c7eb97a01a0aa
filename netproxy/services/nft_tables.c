/* Writes the fixed parts of the tables; see nft_tables.h. tests/data/services.nft has the result in nft(8)'s syntax. */
#include "common/base.h"

#include "common/kube/network_parts.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/nft_tables.h"

#define AFFINITY_CLIENTS_MAX 262144 /* further clients are balanced, but not remembered */
#define BEFORE_DSTNAT (NFT_AT_DSTNAT - 10)
#define BEFORE_HOST_PORTS (NFT_AT_DSTNAT - 1) /* their rules match every local address, also a load balancer's */
#define AFTER_DSTNAT (NFT_AT_DSTNAT + 5)
#define AFTER_SRCNAT (NFT_AT_SRCNAT + 10) /* kube-proxy resets its packet mark at NFT_AT_SRCNAT */

/* `ct protocol`, because nft 1.0.6 could not load a saved ruleset that has `meta l4proto` in a key of ranges. */
#define CLIENTS_KEY NFT_KEY(NFT_DADDR, NFT_CONNECTION_PROTOCOL, NFT_DPORT, NFT_SADDR)

const struct service_maps service_maps_by_ip = {
    .name = "ip",
    .service.fields = {NFT_DADDR, NFT_L4PROTO, NFT_DPORT},
    .slot.fields = {NFT_DADDR, NFT_L4PROTO, NFT_DPORT, NFT_PRIORITY},
    .client.fields = {NFT_SADDR, NFT_DADDR, NFT_L4PROTO, NFT_DPORT},
    .services = "service-ips",
    .unserved = "no-endpoint-services",
    .endpoints = "endpoints",
    .affinity = "affinity",
    .sticky_slots = "sticky-slots",
    .sticky_endpoints = "sticky-endpoints",
};

const struct service_maps service_maps_by_port = {
    .name = "port",
    .service.fields = {NFT_L4PROTO, NFT_DPORT},
    .slot.fields = {NFT_L4PROTO, NFT_DPORT, NFT_PRIORITY},
    .client.fields = {NFT_SADDR, NFT_L4PROTO, NFT_DPORT},
    .services = "service-nodeports",
    .unserved = "no-endpoint-nodeports",
    .endpoints = "nodeport-endpoints",
    .affinity = "nodeport-affinity",
    .sticky_slots = "sticky-nodeport-slots",
    .sticky_endpoints = "sticky-nodeport-endpoints",
};

static void add_sets(struct nft_batch *b)
{
    const struct service_maps *ip = &service_maps_by_ip, *port = &service_maps_by_port;
    const struct nft_key endpoint = NFT_KEY(NFT_DADDR, NFT_DPORT), number = NFT_KEY(NFT_PRIORITY);
    const bool hashed = b->family == IP_V6;
    const struct nft_set sets[] = {
        {.name = ip->services, .key = ip->service, .verdicts = true},
        {.name = port->services, .key = port->service, .verdicts = true},
        {.name = ip->unserved, .key = ip->service, .verdicts = true},
        {.name = port->unserved, .key = port->service, .verdicts = true},
        {.name = ip->endpoints, .key = ip->slot, .data = endpoint},
        {.name = port->endpoints, .key = port->slot, .data = endpoint},
        {.name = ip->sticky_slots, .key = ip->slot, .data = number},
        {.name = port->sticky_slots, .key = port->slot, .data = number},
        {.name = ip->sticky_endpoints, .key = ip->slot, .data = endpoint},
        {.name = port->sticky_endpoints, .key = port->slot, .data = endpoint},
        {.name = ip->affinity,
         .key = hashed ? number : ip->client,
         .data = number,
         .dynamic_max = AFFINITY_CLIENTS_MAX},
        {.name = port->affinity,
         .key = hashed ? number : port->client,
         .data = number,
         .dynamic_max = AFFINITY_CLIENTS_MAX},
        {.name = "hairpin", .key = NFT_KEY(NFT_SADDR, NFT_DADDR)},
        {.name = "cluster-ips", .key = NFT_KEY(NFT_DADDR)},
        {.name = "balancer-ips", .key = NFT_KEY(NFT_DADDR)},
        {.name = "restricted", .key = ip->service},
        {.name = "clients", .key = CLIENTS_KEY, .ranges = true},
    };
    for (size_t i = 0; i < ARRAY_LEN(sets); i++)
        nft_add_set(b, &sets[i]);
}

static void add_verdicts(struct nft_batch *b)
{
    nft_add_chain(b, "mark-masquerade");
    nft_rule(b, "mark-masquerade");
    nft_do_mark(b, BACKEND_MASQUERADE);
    nft_rule_end(b);

    nft_add_chain(b, "reject-chain");
    nft_rule(b, "reject-chain");
    nft_if_number(b, NFT_L4PROTO, NFT_IS, NFT_TCP);
    nft_then_reset(b);
    nft_rule(b, "reject-chain");
    nft_then_reject(b);

    nft_add_chain(b, "drop-chain");
    nft_rule(b, "drop-chain");
    nft_then_drop(b);
}

static void add_dispatch(struct nft_batch *b, const char *chain, const char *by_ip, const char *by_port)
{
    nft_add_chain(b, chain);
    nft_rule(b, chain);
    nft_then_look_up(b, service_maps_by_ip.service, by_ip);
    nft_rule(b, chain);
    if (b->family == IP_V6) /* IPv6 has no route_localnet */
        nft_if_network(b, NFT_DADDR, NFT_IS_NOT, "::1/128");
    nft_if_local(b, NFT_DADDR);
    nft_then_look_up(b, service_maps_by_port.service, by_port);
}

static void add_source_ranges(struct nft_batch *b)
{
    nft_add_chain(b, "restrict");
    nft_rule(b, "restrict");
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_NEW);
    nft_if_in(b, service_maps_by_ip.service, NFT_IS, "restricted");
    nft_if_in(b, CLIENTS_KEY, NFT_IS_NOT, "clients");
    nft_then_drop(b);
}

static void add_filter_hook(struct nft_batch *b, const char *chain, enum nft_hook hook)
{
    nft_add_base_chain(b, chain, "filter", hook, BEFORE_DSTNAT);
    if (hook == NFT_PREROUTING || hook == NFT_OUTPUT) {
        nft_rule(b, chain);
        nft_then_jump(b, "restrict");
    }

    /* A host port would take a local address's packets before the input hook sees them. */
    nft_rule(b, chain);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_NEW);
    if (hook == NFT_PREROUTING)
        nft_if_local(b, NFT_DADDR);
    nft_then_jump(b, "no-endpoints");
}

/* A packet that still has a cluster IP after translation is for no port of the Service, and would leave by the default
 * route. */
static void reject_other_ports(struct nft_batch *b, const char *chain)
{
    nft_rule(b, chain);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_NEW);
    nft_if_in(b, NFT_KEY(NFT_DADDR), NFT_IS, "cluster-ips");
    nft_then_goto(b, "reject-chain");
}

/* Servers of the host that bind all addresses would respond on a load balancer's too. Pings still pass. */
static void hide_host(struct nft_batch *b, const char *chain)
{
    nft_rule(b, chain);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_NEW);
    nft_if_in(b, NFT_KEY(NFT_DADDR), NFT_IS, "balancer-ips");
    nft_if_bits(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT, 0);
    nft_if_one_of(b, NFT_L4PROTO, NFT_BYTES(NFT_TCP, NFT_UDP, NFT_SCTP));
    nft_then_goto(b, "reject-chain");
}

/* KEELSON-FORWARD accepts by the packet mark, because iptables cannot read a rule for the connection mark once nft has
 * saved and loaded it. The packet has that mark only around the firewall's chain: VPNs route by marks. */
static void mark_for_firewall(struct nft_batch *b, const char *chain, int priority, uint32_t bits)
{
    nft_add_base_chain(b, chain, "filter", NFT_FORWARD, priority);
    nft_rule(b, chain);
    nft_if_bits(b, NFT_CONNECTION_MARK, BACKEND_MASQUERADE, BACKEND_MASQUERADE);
    nft_do_packet_mark(b, BACKEND_MASQUERADE, bits);
    nft_rule_end(b);
}

static void add_dnat_hook(struct nft_batch *b, enum nft_hook hook, const char *target, int priority)
{
    const char *chain = hook == NFT_OUTPUT ? "nat-output" : "nat-prerouting";
    nft_add_base_chain(b, chain, "nat", hook, priority);
    nft_rule(b, chain);
    nft_then_jump(b, target);
}

/* A connection to a Service has its endpoint's address by now. */
static void masquerade_pods(struct nft_batch *b, const char *chain, const char *pods)
{
    nft_rule(b, chain);
    nft_if_network(b, NFT_SADDR, NFT_IS, pods);
    nft_if_network(b, NFT_DADDR, NFT_IS_NOT, pods);
    nft_then_masquerade(b, true);
}

void nft_tables_masquerade(struct nft_batch *b, const char *pods)
{
    nft_add_base_chain(b, "nat-postrouting", "nat", NFT_POSTROUTING, AFTER_SRCNAT);
    masquerade_pods(b, "nat-postrouting", pods);
}

static void add_snat_hook(struct nft_batch *b, const char *masqueraded_pods)
{
    const char *chain = "nat-postrouting";
    nft_add_base_chain(b, chain, "nat", NFT_POSTROUTING, NFT_AT_SRCNAT);
    nft_rule(b, chain);
    nft_if_any_bit(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT);
    nft_do_set_priority(b, NFT_KEY(NFT_NO_FIELD), NULL);
    nft_rule_end(b);
    nft_rule(b, chain);
    nft_if_bits(b, NFT_CONNECTION_MARK, BACKEND_MASQUERADE, BACKEND_MASQUERADE);
    nft_then_masquerade(b, true);
    nft_rule(b, chain);
    nft_if_any_bit(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT); /* the set has the node's address for hostNetwork pods */
    nft_if_in(b, NFT_KEY(NFT_SADDR, NFT_DADDR), NFT_IS, "hairpin");
    nft_then_masquerade(b, true);
    if (masqueraded_pods != NULL)
        masquerade_pods(b, chain, masqueraded_pods);
}

void nft_tables_services(struct nft_batch *b, const char *masqueraded_pods)
{
    nft_replace_table(b, "rules of the service proxy");
    add_sets(b);
    add_verdicts(b);
    add_dispatch(b, "services", service_maps_by_ip.services, service_maps_by_port.services);
    add_dispatch(b, "no-endpoints", service_maps_by_ip.unserved, service_maps_by_port.unserved);
    add_source_ranges(b);
    add_filter_hook(b, "raw-prerouting", NFT_PREROUTING);
    add_dnat_hook(b, NFT_PREROUTING, "services", BEFORE_HOST_PORTS);
    add_dnat_hook(b, NFT_OUTPUT, "services", BEFORE_HOST_PORTS);
    add_snat_hook(b, masqueraded_pods);
    add_filter_hook(b, "filter-input", NFT_INPUT);
    hide_host(b, "filter-input");
    add_filter_hook(b, "filter-forward", NFT_FORWARD);
    reject_other_ports(b, "filter-forward");
    mark_for_firewall(b, "before-firewall", NFT_AT_FILTER - 1, BACKEND_MASQUERADE);
    mark_for_firewall(b, "after-firewall", NFT_AT_FILTER + 1, 0);
    add_filter_hook(b, "filter-output", NFT_OUTPUT);
    nft_add_base_chain(b, "filter-output-translated", "filter", NFT_OUTPUT, NFT_AT_FILTER);
    reject_other_ports(b, "filter-output-translated");
}

/* The node's own queries have the DNS address as their source, which every node has. */
static void masquerade_own_queries(struct nft_batch *b, const struct ip *address)
{
    nft_add_base_chain(b, "nat-postrouting", "nat", NFT_POSTROUTING, AFTER_SRCNAT);
    nft_rule(b, "nat-postrouting");
    nft_if_address(b, NFT_SADDR, &(struct ip_range){*address, *address});
    nft_if_any_bit(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT);
    nft_then_masquerade(b, true);
}

static void redirect_port(struct nft_batch *b, const char *chain, const struct ip *address, uint16_t port,
                          const struct ip *to_address, uint16_t to_port)
{
    nft_rule(b, chain);
    nft_if_address(b, NFT_DADDR, &(struct ip_range){*address, *address});
    nft_if_one_of(b, NFT_L4PROTO, NFT_BYTES(NFT_TCP, NFT_UDP));
    nft_if_number(b, NFT_DPORT, NFT_IS, port);
    nft_then_dnat(b, to_address, to_port);
}

/* kube-proxy's nftables mode rejects what the node sends to a cluster IP, unless the address is translated. So a node
 * that is no endpoint redirects only the queries that no other rule has taken. */
static void redirect_own_queries(struct nft_batch *b, const struct ip *address, uint16_t port, uint16_t served,
                                 const struct ip *endpoint)
{
    nft_add_base_chain(b, "nat-output", "nat", NFT_OUTPUT, endpoint != NULL ? BEFORE_DSTNAT : AFTER_DSTNAT);
    if (endpoint != NULL)
        redirect_port(b, "nat-output", address, port, endpoint, DNS_ENDPOINT_PORT);
    else
        redirect_port(b, "nat-output", address, port, address, served);
    masquerade_own_queries(b, address);
}

/* The rules of host ports match every local address, but a connection is translated only once, even to itself. */
void nft_tables_dns(struct nft_batch *b, const struct ip *address, uint16_t port, uint16_t served, bool other_proxy,
                    const struct ip *endpoint)
{
    const char *chain = "redirect-dns";
    nft_replace_table(b, "queries to the cluster DNS stay on this node");
    nft_add_chain(b, chain);
    redirect_port(b, chain, address, port, address, served);
    add_dnat_hook(b, NFT_PREROUTING, chain, BEFORE_DSTNAT);

    if (other_proxy) {
        redirect_own_queries(b, address, port, served, endpoint);
    } else {
        redirect_port(b, chain, address, DNS_ENDPOINT_METRICS_PORT, address, DNS_ENDPOINT_METRICS_PORT);
        add_dnat_hook(b, NFT_OUTPUT, chain, BEFORE_DSTNAT);
    }
}
