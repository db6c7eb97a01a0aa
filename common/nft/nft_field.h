/* The fields of packets and connections that nftables rules read and that sets are keyed by. Pure. */
#ifndef COMMON_NFT_NFT_FIELD_H
#define COMMON_NFT_NFT_FIELD_H

#include "common/base.h"
#include "common/ip.h"

enum nft_field {
    NFT_NO_FIELD,
    NFT_SADDR,
    NFT_DADDR,
    NFT_SPORT,
    NFT_DPORT,
    NFT_TCP_FLAGS,
    NFT_ICMPV6_TYPE,
    NFT_NEIGHBOR_TARGET, /* the address that an IPv6 neighbor solicitation or advertisement is about */
    NFT_HOP_LIMIT,
    NFT_ETHER_SADDR,
    NFT_ETHER_GROUP, /* the first byte of the destination, whose lowest bit marks a multicast */
    NFT_ETHER_TYPE,  /* that of the VLAN tag, if the frame has one */
    NFT_ARP_ETHER_SADDR,
    NFT_ARP_SADDR,
    NFT_NFPROTO,
    NFT_L4PROTO,
    NFT_PRIORITY,
    NFT_PACKET_MARK,
    NFT_IIF,
    NFT_OIF,
    NFT_IIFNAME,
    NFT_OIFNAME,
    NFT_CONNECTION_STATE,
    NFT_CONNECTION_STATUS,
    NFT_CONNECTION_MARK,
    NFT_CONNECTION_PROTOCOL,
    NFT_CONNECTION_DIRECTION,
    /* The connection's real ends, after all NAT, whichever direction the packet has. */
    NFT_CLIENT,
    NFT_SERVER,
    NFT_SERVER_PORT,
};

#define NFT_KEY_FIELDS_MAX 4

/* A concatenation of fields, each padded to four bytes. The data of maps has the same format. */
struct nft_key {
    enum nft_field fields[NFT_KEY_FIELDS_MAX + 1]; /* ends with NFT_NO_FIELD */
    bool hashed;                                   /* a rule uses a 32-bit hash of them */
};

#define NFT_KEY(...) ((struct nft_key){.fields = {__VA_ARGS__}})

enum nft_source {
    NFT_IN_LINK,
    NFT_IN_NETWORK,
    NFT_IN_TRANSPORT,
    NFT_IN_META,
    NFT_IN_CONNECTION,
    NFT_IN_ORIGINAL,
    NFT_IN_REPLY
};

struct nft_layout {
    enum nft_source source;
    uint32_t at; /* an offset in a header, or the kernel's number of the field */
    uint32_t bytes;
    uint32_t type; /* nft(8)'s number of the data type; 0: no set has this field */
    bool host_order;
};

struct nft_layout nft_field_layout(enum nft_field field, enum ip_family family);
static inline uint32_t nft_padded(uint32_t bytes) { return (bytes + 3) / 4 * 4; }

#endif
