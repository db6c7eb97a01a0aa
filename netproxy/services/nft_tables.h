/* The sets and chains of netproxy's nftables tables that do not depend on Services. backend_nft.c calls this. */
#ifndef NETPROXY_SERVICES_NFT_TABLES_H
#define NETPROXY_SERVICES_NFT_TABLES_H

#include "common/base.h"
#include "common/nft/nft_rule.h"

/* Services are found by address or by node port. Each kind has its own keys and maps. */
struct service_maps {
    const char *name;                     /* the prefix of its chains */
    struct nft_key service, slot, client; /* the service; with a slot; with a client */
    const char *services, *unserved, *endpoints;
    const char *affinity, *sticky_slots, *sticky_endpoints;
};

extern const struct service_maps service_maps_by_ip, service_maps_by_port;

/* These replace the batch's table. `masqueraded_pods`: their CIDR, or NULL. */
void nft_tables_services(struct nft_batch *b, const char *masqueraded_pods);
/* The arguments are those of backend_redirect_dns. `endpoint` may be NULL. */
void nft_tables_dns(struct nft_batch *b, const struct ip *address, uint16_t port, uint16_t served, bool other_proxy,
                    const struct ip *endpoint);
/* Adds a chain that only masquerades the pods' traffic to other networks. */
void nft_tables_masquerade(struct nft_batch *b, const char *pods);

#endif
