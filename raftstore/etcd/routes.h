/* The routes of etcd's JSON gateway, for gateway.c: the gRPC method of each path, and the fields of its messages. */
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
