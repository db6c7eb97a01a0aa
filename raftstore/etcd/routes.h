/* etcd's v3 API as its JSON gateway has it: which method stands behind a path, and how its messages read. */
#ifndef RAFTSTORE_ETCD_ROUTES_H
#define RAFTSTORE_ETCD_ROUTES_H

#include "common/base.h"
#include "common/encoding/wire/protobuf.h"

struct etcd_route {
    const char *path, *method;
    const struct protobuf_message *request, *response;
};
const struct etcd_route *etcd_route(struct slice path); /* NULL: there is none */

#endif
