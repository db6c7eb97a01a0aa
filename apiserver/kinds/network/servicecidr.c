/* ServiceCIDR, networking.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields[] = {
    OBJECT_ROWS,
    {.name = NULL},
};
static const struct type type = {.name = "ServiceCIDR", .doc = "Incomplete.", .fields = fields};

const struct kind kind_servicecidr = {
    .group = "networking.k8s.io",
    .version = "v1",
    .name = "ServiceCIDR",
    .plural = "servicecidrs",
    .singular = "servicecidr",
    .since = 33,
    .storage_prefix = "servicecidrs",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type,
};
