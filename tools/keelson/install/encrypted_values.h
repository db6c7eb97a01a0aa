/* Keeps `keelson config` from dropping an encryption configuration that stored objects still need. */
#ifndef TOOLS_KEELSON_INSTALL_ENCRYPTED_VALUES_H
#define TOOLS_KEELSON_INSTALL_ENCRYPTED_VALUES_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

/* If only `c` has --encryption-provider-config, fails unless the store shows that no object is encrypted. */
int encrypted_values_check(const struct cluster *c, const struct cluster *wanted, struct err *reterr);

#endif
