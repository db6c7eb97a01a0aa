/* Sends nf_tables changes as netlink messages, and reads no other program's table. nft(8) and libnftables parse the
 * sets of all tables before most commands: that is slow, and a set from a newer nft crashes them. Names and meanings
 * are those of nft(8), which can list the result. nft_rule.h adds rules. */
#ifndef COMMON_NFT_NFT_BATCH_H
#define COMMON_NFT_NFT_BATCH_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/ip.h"
#include "common/nft/nft_field.h"

#define NFT_NAME_BYTES 128 /* size of a chain or set, including the NUL */
#define NFT_KEY_BYTES_MAX 64

/* Pending messages. They may be sent in several transactions, each of which ends where nft_batch_whole
 * was called. Set `family` and `table`, which apply to the messages that follow, and zero the rest. */
struct nft_batch {
    enum ip_family family; /* the table's family: ip or ip6 */
    const char *table;     /* borrowed */
    bool inet;             /* the table has both families; `family` is then that of the addresses in rules */
    bool bridge;           /* the table filters the frames of bridges; `family` is then as with `inet` */

    struct nft_keeper *keeper; /* sends and records it (nft_keeper.h); may be NULL */
    struct buf messages;
    struct buf ends; /* size_t offsets at which a transaction may end */
    size_t sent, ends_sent;
    size_t message; /* offset of the last message */
    size_t list;    /* offset of the last message's elements, which more of that set may join */
    char set[NFT_NAME_BYTES];
    unsigned type;
    struct nftnl_rule *rule; /* from nft_rule until its verdict */
    uint32_t sets;           /* created so far; the kernel needs an ID for each */
};

unsigned nft_batch_protocol(const struct nft_batch *b); /* the table's NFPROTO_… */
void nft_batch_whole(struct nft_batch *b);
size_t nft_batch_waiting(const struct nft_batch *b); /* bytes */
/* Sends what fits into `bytes_max`, and at least one transaction. ERR_IO names what the kernel rejected. Then it has
 * applied nothing of that piece, and all pending messages are dropped. */
int nft_batch_send(struct nft_batch *b, size_t bytes_max, struct err *reterr);
int nft_batch_commit(struct nft_batch *b, struct err *reterr); /* sends all as one transaction, and releases it */
void nft_batch_release(struct nft_batch *b);

void nft_delete_table(struct nft_batch *b);                       /* if it exists */
void nft_replace_table(struct nft_batch *b, const char *comment); /* with an empty one */
/* The same for a table that only filters, and must hold through `nft flush ruleset`. The batch needs a keeper. */
void nft_replace_guard_table(struct nft_batch *b, const char *comment);
/* A table that only the sending socket can change, and that the kernel deletes with it. Fails if another one has it. */
void nft_add_owned_table(struct nft_batch *b, const char *comment);

struct nft_set {
    const char *name, *comment; /* the comment may be NULL */
    struct nft_key key, data;   /* with data, it is a map */
    bool verdicts;              /* a map to chains */
    bool ranges;                /* only for a key of several fields */
    uint32_t dynamic_max;       /* rules may add this many elements, which expire */
};

struct nft_value {
    enum { NFT_VALUE_NONE, NFT_VALUE_JUMP, NFT_VALUE_GOTO, NFT_VALUE_DATA } is;
    struct slice of; /* the chain's name including the NUL, or the data */
};

/* Builds a key from nft(8)'s syntax: addresses, protocols, ports and marks (0x…), such as "10.96.0.10 . udp . 53 .
 * 0x00000001". Of a range such as "10.0.0.0-10.0.0.7" it takes the first value, or the last if `last` is set. */
void nft_write_key(struct slice text, bool last, struct buf *out);

void nft_add_set(struct nft_batch *b, const struct nft_set *s);
void nft_delete_set(struct nft_batch *b, const char *name); /* with its elements */
/* `last` is the end of a range; empty: a single value. */
void nft_add_element(struct nft_batch *b, const char *set, struct slice key, struct slice last, struct nft_value value);
void nft_delete_element(struct nft_batch *b, const char *set, struct slice key, struct slice last);

void nft_add_chain(struct nft_batch *b, const char *name);
void nft_delete_chain(struct nft_batch *b, const char *name); /* with its rules */

enum nft_hook { NFT_PREROUTING, NFT_INPUT, NFT_FORWARD, NFT_OUTPUT, NFT_POSTROUTING }; /* the kernel's numbers */
enum { NFT_AT_MANGLE = -150, NFT_AT_DSTNAT = -100, NFT_AT_FILTER = 0, NFT_AT_SRCNAT = 100 };
/* `type`: "filter" or "nat". */
void nft_add_base_chain(struct nft_batch *b, const char *name, const char *type, enum nft_hook hook, int priority);

/* For nft_rule.c. */
#define NFT_ANONYMOUS_SET "__set%d" /* the kernel chooses the number */
/* Adds a constant set of one-byte values for the open rule, and returns its ID. */
uint32_t nft_add_anonymous_set(struct nft_batch *b, enum nft_field field, struct slice values);
void nft_rule_end(struct nft_batch *b);
void *nft_allocated(void *object); /* panics on NULL */

#endif
