/* IPAddress, networking.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields[] = {
    OBJECT_ROWS,
    {.name = NULL},
};
static const struct type type = {.name = "IPAddress", .doc = "Incomplete.", .fields = fields};

const struct kind kind_ipaddress = {
    .group = "networking.k8s.io",
    .version = "v1",
    .name = "IPAddress",
    .plural = "ipaddresses",
    .singular = "ipaddress",
    .since = 33,
    .storage_prefix = "ipaddresses",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type,
};
