/* Sends nf_tables changes as netlink messages. libnftables reads all sets and chains of the host before most
 * commands, which is slow with many of them. So backend_nft.c and policy/nft.c send frequent and large changes
 * through this. Names and meanings are those of nft(8), which can list the result. */
#ifndef NETPROXY_SERVICES_NFT_BATCH_H
#define NETPROXY_SERVICES_NFT_BATCH_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/ip.h"

#define NFT_NAME_BYTES 128 /* of a chain or set, including the NUL */
#define NFT_KEY_BYTES_MAX 64

/* Pending messages for one table. They may be sent in several transactions, each of which ends where nft_batch_whole
 * was called. Set `family` and `table`, and zero the rest. */
struct nft_batch {
    enum ip_family family; /* of the table: ip or ip6 */
    const char *table;     /* borrowed */
    struct buf messages;
    struct buf ends; /* size_t offsets at which a transaction may end */
    size_t sent, ends_sent;
    size_t message; /* offset of the last message */
    size_t list;    /* of the last message's elements, which more of that set may join */
    char set[NFT_NAME_BYTES];
    unsigned type;
    struct nftnl_rule *rule; /* from nft_rule until its verdict */
    uint32_t sets;           /* created so far; the kernel needs an ID for each */
};

void nft_batch_whole(struct nft_batch *b);
size_t nft_batch_waiting(const struct nft_batch *b); /* bytes */
/* Sends what fits into `bytes_max`, and at least one transaction. ERR_IO names what the kernel rejected. Then it has
 * applied nothing of that piece, and all pending messages are dropped. */
int nft_batch_send(struct nft_batch *b, size_t bytes_max, struct err *reterr);
void nft_batch_release(struct nft_batch *b);

/* A key is a concatenation of packet fields, each padded to four bytes. The data of maps has the same format. */
enum nft_key { NFT_KEY_ADDRESS, NFT_KEY_ADDRESS_PORT, NFT_KEY_ADDRESSES };

struct nft_value {
    enum { NFT_VALUE_NONE, NFT_VALUE_JUMP, NFT_VALUE_GOTO, NFT_VALUE_DATA } is;
    struct slice of; /* the chain's name including the NUL, or the data */
};

/* Builds a key from nft(8)'s syntax: addresses, protocols, ports and marks (0x…), such as "10.96.0.10 . udp . 53 .
 * 0x00000001". Of a range such as "10.0.0.0-10.0.0.7" it takes the first value, or the last if `last` is set. */
void nft_write_key(struct slice text, bool last, struct buf *out);

/* `verdicts`: a map to chains. Deleting a set also deletes its elements. */
void nft_add_set(struct nft_batch *b, const char *name, enum nft_key key, bool verdicts, const char *comment);
void nft_delete_set(struct nft_batch *b, const char *name);
/* `last` is the end of a range; empty: a single value. */
void nft_add_element(struct nft_batch *b, const char *set, struct slice key, struct slice last, struct nft_value value);
void nft_delete_element(struct nft_batch *b, const char *set, struct slice key, struct slice last);

void nft_add_chain(struct nft_batch *b, const char *name);
void nft_delete_chain(struct nft_batch *b, const char *name); /* with its rules */

/* To append a rule, call nft_rule, then its conditions, then one verdict. Ports and addresses are those of the
 * connection's real ends, after all NAT, whichever direction the packet has. */
enum nft_side { NFT_CLIENT, NFT_SERVER };
void nft_rule(struct nft_batch *b, const char *chain);
void nft_if_address(struct nft_batch *b, enum nft_side side, const struct ip_range *addresses);
void nft_if_address_in(struct nft_batch *b, enum nft_side side, const char *set);
void nft_if_protocol(struct nft_batch *b, uint8_t protocol);
void nft_if_port(struct nft_batch *b, uint16_t first, uint16_t last); /* the server's */
/* Matches if the server's address and port are in a set. Requests and replies have them in different fields, so each
 * direction needs a rule. */
void nft_if_server_in(struct nft_batch *b, const char *set, bool replies);
void nft_then_accept(struct nft_batch *b);
void nft_then_jump(struct nft_batch *b, const char *chain);
void nft_then_look_up(struct nft_batch *b, enum nft_side side, const char *map); /* looks up the verdict by address */

#endif
