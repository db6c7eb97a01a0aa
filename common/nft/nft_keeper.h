/* Keeps the nftables tables of a running process. It records every batch that names it, and compares the kernel's
 * chains, rules and elements with that record after another program has changed nftables. netproxy owns one.
 *
 * A guard table (nft_replace_guard_table) also gets a locked copy, which belongs to the keeper's socket: no other
 * program can change it, and `nft flush ruleset` skips it. nft_holder.h keeps that socket open between two netproxies.
 * If it closes nevertheless, the kernel deletes the copy, and the table itself stays.
 *
 * nft(8) refuses a whole file that names a locked table, and the output of `nft list ruleset` is often loaded as the
 * host's firewall. So a copy's name ends with a space, which nft prints and does not read. Such a file then names
 * another table, which belongs to the loading process, and is deleted at its exit. */
#ifndef COMMON_NFT_NFT_KEEPER_H
#define COMMON_NFT_NFT_KEEPER_H

#include "common/base.h"
#include "common/nft/nft_batch.h"

#define NFT_GUARD_MARK "guard: " /* begins the comment of a guard table */

struct nft_keeper;
struct nlmsghdr;

struct nft_keeper *nft_keeper_new(void);
struct nft_keeper *nft_keeper_ref(struct nft_keeper *k);
void nft_keeper_unref(struct nft_keeper *k);

/* The name of a table's locked copy: "kube-locked-policies-1 " for "kube-policies-1". */
void nft_locked_name(const char *table, char ret[NFT_NAME_BYTES]);
uint32_t nft_copy_owner(const struct nlmsghdr *table); /* the netlink port; 0: the table is no locked copy */

/* Call it several times a second. It costs one question unless another program has changed nftables. A missing table
 * is noticed at once. Between two comparisons, a table skips one call for each thousand of its parts. */
void nft_keeper_inspect(struct nft_keeper *k);
/* Whether the table that `b` names differs from what was written, or exists although it was deleted. That holds until
 * it is replaced or deleted. False for a table that the keeper has never written. */
bool nft_keeper_is_damaged(const struct nft_keeper *k, const struct nft_batch *b);

/* For a table that is always written whole. `b` names the keeper, and replaces or deletes that one table. It is sent
 * unless the table already is so, and is released. The keeper remembers it, also after an error. */
int nft_keeper_put(struct nft_batch *b, struct err *reterr);
/* Makes an unused keeper write through the socket of nft_holder.h, and puts the guard tables as the kernel has them. So
 * they are locked and restored until a batch changes them. They must have no anonymous set. If the socket owns copies,
 * only those count, because a saved ruleset may have brought the others. An error concerns one table or all. */
int nft_keeper_adopt(struct nft_keeper *k, int socket, struct err *reterr);
/* Writes one such table again that is damaged or was refused. `ret_table` is its name, or NULL if there is none. */
int nft_keeper_restore(struct nft_keeper *k, const char **ret_table, struct err *reterr);
bool nft_keeper_finds(const struct nft_batch *b); /* whether the kernel has that table, whichever program wrote it */

int nft_keeper_transact(struct nft_keeper *k, struct slice messages); /* for nft_batch.c; 0 or an errno */

#endif
