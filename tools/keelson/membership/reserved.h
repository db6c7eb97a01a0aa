/* The masters' names and addresses in the ConfigMap HOST_RESERVED_NAMES. `a` is always an administrator. */
#ifndef TOOLS_KEELSON_MEMBERSHIP_RESERVED_H
#define TOOLS_KEELSON_MEMBERSHIP_RESERVED_H

#include "common/base.h"
#include "common/kube/host_names.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/store/members.h"

int reserved_publish(struct api *a, const struct cluster *c, struct err *reterr);
int reserved_set(struct api *a, const char *host, struct slice names, struct err *reterr);
int reserved_addresses(struct api *a, struct store_addresses *all, struct err *reterr); /* adds those of all masters */
int reserved_remove(struct api *a, const char *host, struct err *reterr);
/* A former master is no member of this host's store. Neither is a witness that is joining. `out` is a list. */
int reserved_list_former(struct api *a, const struct cluster *c, struct buf *out, struct err *reterr);
int reserved_remove_if_former(struct api *a, const struct cluster *c, const char *host, struct err *reterr);

#endif
