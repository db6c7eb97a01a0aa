/* The content of one nftables table as hashes, built from netlink messages. The messages that write a table and those
 * of its dump give equal sums. Pure. nft_keeper.c calls this. */
#ifndef COMMON_NFT_NFT_LEDGER_H
#define COMMON_NFT_NFT_LEDGER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"

struct nlmsghdr;

/* Zeroed, it is empty. */
struct nft_ledger {
    struct map chains; /* name → the hash of its hook and its rules, in their order */
    struct map sets;   /* name → struct map * of its elements; not the anonymous sets, and not those that rules fill */
};

/* Takes a message that adds or deletes a chain, rule, set or element. Others are ignored. */
void nft_ledger_take(struct nft_ledger *l, const struct nlmsghdr *m);
uint64_t nft_ledger_sum(const struct nft_ledger *l);
void nft_ledger_release(struct nft_ledger *l);

/* The payload of a message's attribute, without a text's NUL; empty if there is none. */
struct slice nft_message_text(const struct nlmsghdr *m, uint16_t attribute);
struct slice nft_message_comment(const struct nlmsghdr *table);
uint32_t nft_message_number(const struct nlmsghdr *m, uint16_t attribute); /* 0 if there is none */
/* Appends the request that creates the chain, rule, set or elements of a dump's message. */
void nft_message_to_request(const struct nlmsghdr *m, struct buf *out);

#endif
