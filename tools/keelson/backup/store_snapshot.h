/* Reads the store's snapshots for newest.c and role.c. They cannot include the store's headers, which have another
 * `struct member`. */
#ifndef TOOLS_KEELSON_BACKUP_STORE_SNAPSHOT_H
#define TOOLS_KEELSON_BACKUP_STORE_SNAPSHOT_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

struct store_snapshot_position {
    uint8_t cluster_id[16];
    uint64_t index; /* the last Raft entry that it contains */
};

/* `start` has the first bytes of a snapshot. */
int store_snapshot_read_position(struct slice start, struct store_snapshot_position *ret, struct err *reterr);

typedef void store_snapshot_node_fn(void *arg, struct slice stored);
/* Loads the only snapshot in a restored data directory. */
int store_snapshot_each_node(const char *directory, store_snapshot_node_fn *each, void *arg, struct err *reterr);

#endif
