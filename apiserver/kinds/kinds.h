/* All kinds, one row each, and how to find them. */
#ifndef APISERVER_KINDS_KINDS_H
#define APISERVER_KINDS_KINDS_H

#include "apiserver/fields/kind.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/kinds/storage/storage.h"

#define KINDS_MAX 256 /* that are built in */

const struct kind *const *kinds_all(void); /* NULL-terminated; core group first, then groups by rank */
size_t kinds_index(const struct kind *k);  /* position in kinds_all */
const struct kind *kinds_find(struct slice group, struct slice version, struct slice plural); /* NULL: none */
const struct kind *kinds_find_name(struct slice group, struct slice version, struct slice name);

/* Duplicate or half-filled rows: ERR_INTERNAL naming the kind. Run at start-up. */
int kinds_check(struct err *reterr);

#endif
