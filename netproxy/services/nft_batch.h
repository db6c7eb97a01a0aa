/* Changes of nf_tables as the kernel takes them. libnftables reads the sets and chains of the whole machine before most
 * commands, which takes longer the more there are; what changes often, or is much, is written here instead. Names and
 * meanings are those of nft(8), which shows what has been made. */
#ifndef NETPROXY_SERVICES_NFT_BATCH_H
#define NETPROXY_SERVICES_NFT_BATCH_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/ip.h"

#define NFT_NAME_BYTES 128 /* of a chain or set, with its end */
#define NFT_KEY_BYTES_MAX 64

/* Messages that wait, of one table. They may be sent in pieces, each one transaction, that end where nft_batch_whole
 * was called. Zero-initialised but for `family` and `table` is empty. */
struct nft_batch {
    enum ip_family family; /* of the table: ip or ip6 */
    const char *table;     /* borrowed */
    struct buf messages;
    struct buf ends; /* size_t: where the kernel may be left alone for a while */
    size_t sent, ends_sent;
    size_t message; /* where the last one begins */
    size_t list;    /* of the last message, if it has elements: more of the same set join them */
    char set[NFT_NAME_BYTES];
    unsigned type;
    uint32_t sets; /* made so far: the kernel wants a number for each */
};

void nft_batch_whole(struct nft_batch *b);
size_t nft_batch_waiting(const struct nft_batch *b); /* bytes */
/* Sends what fits into `bytes_max`, at least up to the next end. ERR_IO says what was refused: the kernel has taken
 * none of that piece, and nothing waits any more. */
int nft_batch_send(struct nft_batch *b, size_t bytes_max, struct err *reterr);
void nft_batch_release(struct nft_batch *b);

/* Keys are one behind the other what packets have, each filled up to four bytes; so is the data of maps. */
enum nft_key { NFT_KEY_ADDRESS, NFT_KEY_ADDRESS_PORT, NFT_KEY_ADDRESSES };

struct nft_value {
    enum { NFT_VALUE_NONE, NFT_VALUE_JUMP, NFT_VALUE_GOTO, NFT_VALUE_DATA } is;
    struct slice of; /* the chain's name with its end, or the data */
};

/* The same from what nft(8) reads and writes: addresses, protocols, ports and, as 0x…, marks, such as
 * "10.96.0.10 . udp . 53 . 0x00000001". Of ranges, "10.0.0.0-10.0.0.7", the first or the `last` value. */
void nft_write_key(struct slice text, bool last, struct buf *out);

/* `verdicts`: a map to chains. A set goes with all its elements. */
void nft_add_set(struct nft_batch *b, const char *name, enum nft_key key, bool verdicts, const char *comment);
void nft_delete_set(struct nft_batch *b, const char *name);
/* `last`: the key is a range up to it; empty: one value. */
void nft_add_element(struct nft_batch *b, const char *set, struct slice key, struct slice last, struct nft_value value);
void nft_delete_element(struct nft_batch *b, const char *set, struct slice key, struct slice last);

void nft_add_chain(struct nft_batch *b, const char *name);
void nft_delete_chain(struct nft_batch *b, const char *name); /* with its rules */

/* A rule at the end of a chain: nft_rule, its conditions, one of the verdicts. Ports and addresses are those of the
 * connection's two sides behind all translation, whichever way a packet of it goes. */
enum nft_side { NFT_CLIENT, NFT_SERVER };
void nft_rule(struct nft_batch *b, const char *chain);
void nft_if_address(struct nft_batch *b, enum nft_side side, const struct ip_range *addresses);
void nft_if_address_in(struct nft_batch *b, enum nft_side side, const char *set);
void nft_if_protocol(struct nft_batch *b, uint8_t protocol);
void nft_if_port(struct nft_batch *b, uint16_t first, uint16_t last); /* the server's */
/* The server's address and port are in a set. Packets to it and from it tell so in different places: a rule for each.
 */
void nft_if_server_in(struct nft_batch *b, const char *set, bool answers);
void nft_then_accept(struct nft_batch *b);
void nft_then_jump(struct nft_batch *b, const char *chain);
void nft_then_look_up(struct nft_batch *b, enum nft_side side, const char *map); /* goes where its address leads */

#endif
