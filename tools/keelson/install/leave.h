/* The first part of `keelson down` on an installed host: it takes a master or a witness out of its cluster.
 *
 *   check the quorum ──▶ stop the apiserver ──▶ leave the membership ──▶ record the command ──▶ tidy the API
 *         └─ the last master: save a backup ───────────────────────────────────▲ */
#ifndef TOOLS_KEELSON_INSTALL_LEAVE_H
#define TOOLS_KEELSON_INSTALL_LEAVE_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

/* After an error the host runs as before. With `force`, errors are only printed. `command` is recorded as unfinished
 * once there is no way back. */
int leave_cluster(const struct cluster *c, bool force, const char *command, struct err *reterr);

#endif
