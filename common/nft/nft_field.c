/* Where the kernel finds each field; see nft_field.h. */
#include "common/base.h"

#include "common/nft/nft_field.h"

#include <linux/types.h>

#include <linux/netfilter/nf_tables.h>

/* nft(8) lists sets by these numbers. The kernel ignores them, and no library exports them. */
enum {
    TYPE_IPV4 = 7,
    TYPE_IPV6 = 8,
    TYPE_ETHER = 9,
    TYPE_PROTOCOL = 12,
    TYPE_SERVICE = 13,
    TYPE_INTERFACE = 20,
    TYPE_CLASSID = 23,
    TYPE_ICMPV6 = 29,
    TYPE_INTERFACE_NAME = 41
};

static const struct nft_layout layouts[][IP_FAMILIES] = {
    [NFT_SADDR] = {{NFT_IN_NETWORK, 12, 4, TYPE_IPV4, false}, {NFT_IN_NETWORK, 8, 16, TYPE_IPV6, false}},
    [NFT_DADDR] = {{NFT_IN_NETWORK, 16, 4, TYPE_IPV4, false}, {NFT_IN_NETWORK, 24, 16, TYPE_IPV6, false}},
    [NFT_SPORT] = {{NFT_IN_TRANSPORT, 0, 2, TYPE_SERVICE, false}},
    [NFT_DPORT] = {{NFT_IN_TRANSPORT, 2, 2, TYPE_SERVICE, false}},
    [NFT_TCP_FLAGS] = {{NFT_IN_TRANSPORT, 13, 1, 0, false}},
    [NFT_ICMPV6_TYPE] = {{NFT_IN_TRANSPORT, 0, 1, TYPE_ICMPV6, false}},
    [NFT_NEIGHBOR_TARGET] = {{NFT_IN_TRANSPORT, 8, 16, TYPE_IPV6, false}},
    [NFT_HOP_LIMIT] = {{NFT_IN_NETWORK, 8, 1, 0, false}, {NFT_IN_NETWORK, 7, 1, 0, false}},
    [NFT_ETHER_SADDR] = {{NFT_IN_LINK, 6, 6, TYPE_ETHER, false}},
    [NFT_ETHER_GROUP] = {{NFT_IN_LINK, 0, 1, 0, false}},
    [NFT_ETHER_TYPE] = {{NFT_IN_LINK, 12, 2, 0, false}},
    [NFT_ARP_ETHER_SADDR] = {{NFT_IN_NETWORK, 8, 6, TYPE_ETHER, false}},
    [NFT_ARP_SADDR] = {{NFT_IN_NETWORK, 14, 4, TYPE_IPV4, false}},
    [NFT_NFPROTO] = {{NFT_IN_META, NFT_META_NFPROTO, 1, 0, true}},
    [NFT_L4PROTO] = {{NFT_IN_META, NFT_META_L4PROTO, 1, TYPE_PROTOCOL, true}},
    [NFT_PRIORITY] = {{NFT_IN_META, NFT_META_PRIORITY, 4, TYPE_CLASSID, true}},
    [NFT_PACKET_MARK] = {{NFT_IN_META, NFT_META_MARK, 4, 0, true}},
    [NFT_IIF] = {{NFT_IN_META, NFT_META_IIF, 4, TYPE_INTERFACE, true}},
    [NFT_OIF] = {{NFT_IN_META, NFT_META_OIF, 4, TYPE_INTERFACE, true}},
    [NFT_IIFNAME] = {{NFT_IN_META, NFT_META_IIFNAME, 16, TYPE_INTERFACE_NAME, true}},
    [NFT_OIFNAME] = {{NFT_IN_META, NFT_META_OIFNAME, 16, TYPE_INTERFACE_NAME, true}},
    [NFT_CONNECTION_STATE] = {{NFT_IN_CONNECTION, NFT_CT_STATE, 4, 0, true}},
    [NFT_CONNECTION_STATUS] = {{NFT_IN_CONNECTION, NFT_CT_STATUS, 4, 0, true}},
    [NFT_CONNECTION_MARK] = {{NFT_IN_CONNECTION, NFT_CT_MARK, 4, 0, true}},
    [NFT_CONNECTION_PROTOCOL] = {{NFT_IN_CONNECTION, NFT_CT_PROTOCOL, 1, TYPE_PROTOCOL, false}},
    [NFT_CONNECTION_DIRECTION] = {{NFT_IN_CONNECTION, NFT_CT_DIRECTION, 1, 0, true}},
    [NFT_CLIENT] = {{NFT_IN_ORIGINAL, NFT_CT_SRC_IP, 4, TYPE_IPV4, false},
                    {NFT_IN_ORIGINAL, NFT_CT_SRC_IP6, 16, TYPE_IPV6, false}},
    [NFT_SERVER] = {{NFT_IN_REPLY, NFT_CT_SRC_IP, 4, TYPE_IPV4, false},
                    {NFT_IN_REPLY, NFT_CT_SRC_IP6, 16, TYPE_IPV6, false}},
    [NFT_SERVER_PORT] = {{NFT_IN_REPLY, NFT_CT_PROTO_SRC, 2, TYPE_SERVICE, false}},
};

struct nft_layout nft_field_layout(enum nft_field field, enum ip_family family)
{
    return layouts[field][layouts[field][family].bytes > 0 ? family : IP_V4];
}
