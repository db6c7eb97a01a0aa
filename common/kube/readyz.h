/* Reads the list of checks in an API server's response to /readyz. */
#ifndef COMMON_KUBE_READYZ_H
#define COMMON_KUBE_READYZ_H

#include "common/base.h"

static inline bool readyz_has_lost_store(struct slice body)
{
    const struct slice check = SLICE("[-]etcd ");
    return body.size > 0 && memmem(body.data, body.size, check.data, check.size) != NULL;
}

#endif
