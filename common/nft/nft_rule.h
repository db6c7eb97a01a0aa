/* Appends rules to a batch. Call nft_rule, then any nft_if_* and nft_do_*, and then one nft_then_* or nft_rule_end.
 * The comments show nft(8)'s syntax. */
#ifndef COMMON_NFT_NFT_RULE_H
#define COMMON_NFT_NFT_RULE_H

#include "common/base.h"
#include "common/nft/nft_batch.h"

/* Values of fields. */
enum { NFT_ICMP = 1, NFT_TCP = 6, NFT_UDP = 17, NFT_ICMPV6 = 58, NFT_SCTP = 132 };
enum {
    NFT_STATE_INVALID = 1,
    NFT_STATE_ESTABLISHED = 2,
    NFT_STATE_RELATED = 4,
    NFT_STATE_NEW = 8,
    NFT_STATE_UNTRACKED = 64
};
enum { NFT_STATUS_DNAT = 32 };
enum { NFT_DIRECTION_ORIGINAL, NFT_DIRECTION_REPLY };

enum nft_test { NFT_IS, NFT_IS_NOT };

#define NFT_BYTES(...) slice_of((const uint8_t[]){__VA_ARGS__}, sizeof((const uint8_t[]){__VA_ARGS__}))

void nft_rule(struct nft_batch *b, const char *chain);

void nft_if_family(struct nft_batch *b); /* in an inet table: the packet has the batch's family */
void nft_if_number(struct nft_batch *b, enum nft_field field, enum nft_test test, uint32_t value);
void nft_if_between(struct nft_batch *b, enum nft_field field, uint32_t first, uint32_t last);
void nft_if_any_bit(struct nft_batch *b, enum nft_field field, uint32_t mask);
void nft_if_bits(struct nft_batch *b, enum nft_field field, uint32_t mask, uint32_t value); /* FIELD & MASK == VALUE */
void nft_if_one_of(struct nft_batch *b, enum nft_field field, struct slice values);         /* a field of one byte */
void nft_if_interface(struct nft_batch *b, enum nft_field field, enum nft_test test, const char *name);
void nft_if_address(struct nft_batch *b, enum nft_field field, const struct ip_range *addresses);
void nft_if_network(struct nft_batch *b, enum nft_field field, enum nft_test test, const char *cidr); /* a valid one */
void nft_if_local(struct nft_batch *b, enum nft_field field); /* fib saddr|daddr type local */
void nft_if_in(struct nft_batch *b, struct nft_key key, enum nft_test test, const char *set);

void nft_do_packet_mark(struct nft_batch *b, uint32_t mask, uint32_t bits); /* sets those bits of `meta mark` */
void nft_do_count(struct nft_batch *b);
void nft_do_mark(struct nft_batch *b, uint32_t bits);    /* ct mark set ct mark | BITS */
void nft_do_tag(struct nft_batch *b, uint32_t priority); /* meta priority set PRIORITY */
/* meta priority set KEY map @MAP. Without a map, it is set to the key, and to 0 without fields. */
void nft_do_set_priority(struct nft_batch *b, struct nft_key key, const char *map);

void nft_then_accept(struct nft_batch *b);
void nft_then_drop(struct nft_batch *b);
void nft_then_return(struct nft_batch *b);
void nft_then_jump(struct nft_batch *b, const char *chain);
void nft_then_goto(struct nft_batch *b, const char *chain);
void nft_then_look_up(struct nft_batch *b, struct nft_key key, const char *map); /* KEY vmap @MAP */
void nft_then_reject(struct nft_batch *b);                                       /* with "port unreachable" */
void nft_then_reset(struct nft_batch *b);                                        /* reject with tcp reset */
void nft_then_masquerade(struct nft_batch *b, bool fully_random);
void nft_then_dnat(struct nft_batch *b, const struct ip *address, uint16_t port);
void nft_then_dnat_by(struct nft_batch *b, struct nft_key key, const char *map); /* to an address and a port */
void nft_then_clamp_mss(struct nft_batch *b); /* tcp flags syn tcp option maxseg size set rt mtu */
void nft_then_random_priority(struct nft_batch *b, uint32_t first, uint32_t count);
/* update @MAP { KEY timeout SECONDS : meta priority }; 0 seconds delete the element. */
void nft_then_store_priority(struct nft_batch *b, struct nft_key key, const char *map, unsigned seconds);

/* A base chain "input" that drops new connections from other interfaces to 127.0.0.0/8, unless a rule has sent them
 * there. Whatever sets route_localnet needs it (CVE-2020-8558). */
void nft_add_loopback_guard(struct nft_batch *b);

#endif
