/* The files that a host's processes read and that follow from its settings: the encryption configuration, the audit
 * policy and registries.conf. A command that changes the settings writes them before cluster.json. */
#ifndef TOOLS_KEELSON_STATE_GENERATED_H
#define TOOLS_KEELSON_STATE_GENERATED_H

#include "common/base.h"
#include "tools/keelson/settings/settings.h"

/* An existing encryption configuration keeps its keys: only the place of the provider `identity` changes. A new one
 * has a key that is derived from pki/service-account.key, so it is the same on every master. */
int generated_write(const struct cluster *c, struct err *reterr);

#endif
