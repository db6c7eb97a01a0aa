/* Finds out from a restored store's Nodes whether the new master should run pods. Called by `keelson snapshot restore`. */
#ifndef TOOLS_KEELSON_BACKUP_ROLE_H
#define TOOLS_KEELSON_BACKUP_ROLE_H

#include "common/base.h"
#include "common/encoding/json.h"

/* *ret is true if keelson's agent ran under the name `host`, or on all `masters`, which is the backup's list of addresses.
 * `store` is a data directory that has not been started. Nodes that are encrypted at rest do not count. */
int role_runs_pods(const char *store, const char *host, const struct json *masters, bool *ret, struct err *reterr);

#endif
