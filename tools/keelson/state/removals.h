/* This host's records of users' data that was removed early (common/kube/early_removals.h). */
#ifndef TOOLS_KEELSON_STATE_REMOVALS_H
#define TOOLS_KEELSON_STATE_REMOVALS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "tools/keelson/settings/plan.h"

#define REMOVALS_SHOWN_S (7 * 86400)

enum removal_kind { REMOVAL_ARCHIVE, REMOVAL_BACKUP };

/* Logs and records a removal. Call it afterwards, when the disk has space for the record. */
void removals_add(const struct cluster *c, enum removal_kind kind, const char *format, ...) PRINTF_ARGS(3, 4);
/* The recent entries of the supervisor and of this host's node agents. */
struct json *removals_here(const struct cluster *c, struct json_doc *d);

#endif
