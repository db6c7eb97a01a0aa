/* Refuses a name that another host of the cluster has, for `keelson join`, and frees the names of former masters. */
#ifndef TOOLS_KEELSON_INSTALL_NAMES_H
#define TOOLS_KEELSON_INSTALL_NAMES_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

/* ERR_EXISTS: the agent of the Node of this name runs at an address that is not this host's. May wait 20
 * seconds to tell that from a host that has just been set up again. `a` is that node, or an administrator. */
int names_check_node(struct api *a, const struct cluster *c, struct err *reterr);
/* For a new master or witness. ERR_EXISTS: a member at another address has the name. */
int names_check_master(const struct cluster *c, struct err *reterr);
/* For a master or a witness that moves. ERR_EXISTS: it is a copy of one that still runs. */
int names_check_copy(const struct cluster *c, struct err *reterr);
/* After a restore or a recovery. ERR_EXISTS: a host is joining under such a name. */
int names_free_former(struct api *a, const struct cluster *c, struct err *reterr);

#endif
