/* What makes a host a master of the same cluster: its authorities and keys, and what it was told when it was made. A
 * master's token hands it over, and a backup holds it. As JSON: id, publicName, virtualAddress, podNetwork,
 * certificateSeconds, backupSeconds, backupCommand, apiserverArguments, files (by name in pki/), encryption (the file
 * of the apiserver's
 * --encryption-provider-config: path, text). */
#ifndef TOOLS_KEELSON_HANDOVER_H
#define TOOLS_KEELSON_HANDOVER_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "tools/keelson/cluster/keelson_settings.h"

int handover_print(const struct cluster *c, struct json_doc *d, struct json *all, struct err *reterr);
/* Writes the files, and sets what `c` says of the cluster. */
int handover_take(const struct json *all, struct cluster *c, struct err *reterr);

#endif
