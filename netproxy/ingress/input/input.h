/* The objects that a configuration is made from, and snapshots of them, which later changes of the caches leave alone. */
#ifndef NETPROXY_INGRESS_INPUT_INPUT_H
#define NETPROXY_INGRESS_INPUT_INPUT_H

#include "common/base.h"
#include "common/map.h"
#include "netproxy/ingress/model/certificates.h"

enum input_kind {
    INPUT_INGRESSES,
    INPUT_GATEWAYS,
    INPUT_HTTP_ROUTES,
    INPUT_GRPC_ROUTES,
    INPUT_TLS_ROUTES,
    /* The quarantine never omits these. They decide what the others add. */
    INPUT_INGRESS_CLASSES,
    INPUT_GATEWAY_CLASSES,
    INPUT_GRANTS,
    INPUT_TLS_POLICIES,
    INPUT_SERVICES,
    INPUT_SLICES,
    INPUT_NAMESPACES,
    INPUT_CLAIMS, /* the ConfigMap of host_record.h */
    INPUT_KINDS
};

struct input {
    const struct map *objects[INPUT_KINDS]; /* key → struct object *; never NULL */
    const struct certificates *certificates;
};

/* A zeroed struct is empty. */
struct snapshot {
    struct map objects[INPUT_KINDS];
    struct certificates certificates;
};

void snapshot_take(const struct input *in, struct snapshot *ret); /* into an empty one */
struct input snapshot_input(const struct snapshot *s);
void snapshot_release(struct snapshot *s);

#endif
