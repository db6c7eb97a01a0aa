/* The steps by which an ephemeral cluster becomes a copy of a backup, in their order. */
#ifndef TOOLS_KEELSON_CMD_EPHEMERAL_COPY_H
#define TOOLS_KEELSON_CMD_EPHEMERAL_COPY_H

#include "common/base.h"
#include "tools/keelson/backup/source.h"

/* Takes the settings on which stored objects depend, and none that name files or other hosts. */
int copy_plan(const struct source *s, struct cluster *c, struct err *reterr);
int copy_restore(struct source *s, const struct cluster *c, struct err *reterr);
int copy_list_nodes(const struct cluster *c, struct err *reterr); /* those that are to be simulated; the API must run */
int simulated_nodes_await(const struct cluster *c, struct err *reterr);

#endif
