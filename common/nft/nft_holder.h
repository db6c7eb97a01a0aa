/* Keeps the netlink socket that owns the locked tables (nft_keeper.h) open while no netproxy runs. The kernel deletes
 * those tables with their socket. A table with the flag `persist` would outlive it, but not a flush.
 *
 * Each netproxy starts a holder, a process that only has the socket. The next netproxy gets the socket from it, starts
 * its own, and ends the former one. A holder also exits if the socket owns no table, and if a netproxy changes nftables
 * without the socket, as release 1.2.0 does: the locked tables would overrule that one's policies.
 *
 * The holder listens on an abstract Unix socket, whose name has the random port of the netlink socket. The kernel lists
 * that port as the tables' owner, so no other user can pose as the holder. */
#ifndef COMMON_NFT_NFT_HOLDER_H
#define COMMON_NFT_NFT_HOLDER_H

#include "common/base.h"
#include "common/err.h"

#define NFT_HOLDER_NAME "keelson-locks" /* the process's name and argv[0] */

struct nft_holder;

/* Takes the socket over, or opens one if no table is locked. It blocks for a few seconds while another netproxy has it,
 * and then fails. */
int nft_holder_new(struct nft_holder **ret, struct err *reterr);
int nft_holder_socket(const struct nft_holder *h);
/* Starts the process unless it runs. Call it at once, and then regularly. */
int nft_holder_run(struct nft_holder *h, struct err *reterr);
void nft_holder_free(struct nft_holder *h); /* the process stays */

/* Ends the holder, if there is one. The locked tables are then gone. */
int nft_holder_end(struct err *reterr);

/* The process. It is this program, whose `main` calls this if argv[0] is NFT_HOLDER_NAME. */
int nft_holder_main(void);

#endif
