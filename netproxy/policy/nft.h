/* The kernel's side of the network policies: a table of their own, beside the one of the services.
 *
 * A new proxy finds what the one before has left. It guards on until the new table is complete and takes its place, so
 * there are two names. */
#ifndef NETPROXY_POLICY_NFT_H
#define NETPROXY_POLICY_NFT_H

#include "common/base.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/nft_batch.h"
#include "netproxy/policy/book.h"

struct policy_nft {
    struct backend *backend;
    struct nft_batch batch;
    const char *name, *other; /* of the tables; NULL: none was begun */
    unsigned places[POLICY_WAYS];
    bool guards;    /* packets pass by */
    uint64_t table; /* its handle, while it guards */
};

/* Takes changes for the table that was begun; `arg` is the struct policy_nft. */
extern const struct policy_table policy_nft_table;

int policy_nft_begin(struct policy_nft *n, struct err *reterr);
/* Sends a piece of what waits. `all_told`: all that there is has been told; when it has been sent for the first time,
 * the table guards. ERR_IO: it has to be begun again, and told everything. */
int policy_nft_send(struct policy_nft *n, bool all_told, struct err *reterr);
bool policy_nft_waits(const struct policy_nft *n);
/* Has another program removed, emptied or replaced the table that guards? After policy_nft_clear: has one come back, as
 * it does from a saved ruleset? */
bool policy_nft_is_damaged(const struct policy_nft *n);
/* There are no policies: neither is there a table. */
int policy_nft_clear(struct policy_nft *n, struct err *reterr);
void policy_nft_release(struct policy_nft *n); /* the table stays */

#endif
