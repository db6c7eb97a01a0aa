/* One pass of the controller: from a snapshot of all objects to the model and HAProxy's files. Its time grows with the
 * cluster, so ingress.c runs it as a worker's job. */
#ifndef NETPROXY_INGRESS_PASS_H
#define NETPROXY_INGRESS_PASS_H

#include "common/base.h"
#include "common/kube/object.h"
#include "netproxy/ingress/haproxy/config.h"
#include "netproxy/ingress/input/input.h"
#include "netproxy/ingress/input/record_keeper.h"
#include "netproxy/ingress/input/references.h"

struct pass {
    /* The caller sets these. */
    const struct config_options *config;
    struct json_doc *doc;
    struct snapshot snapshot;
    struct referents referents;
    struct map excluded;                  /* as in struct model_input */
    const struct json *addresses, *nodes; /* as in struct gateway_input */
    struct slice default_certificate;     /* PEM */
    struct record_memory memory;
    bool lacks_gateways; /* a kind of the Gateway API has not been listed */

    /* These are the results. */
    struct model model;
    struct gateways gateways;
    struct map referenced;            /* the keys of the Services, Secrets and ConfigMaps that it has looked up */
    struct buf frame;                 /* the main file without the backends of Services */
    struct map files;                 /* the other files, except the route table */
    const struct json *claims_record; /* a patch for the ConfigMap of host_record.h, or NULL */
    bool replaces_queue;              /* 1.2.0 has written that last */
    const struct json *bad_record;    /* that ConfigMap, if it has a bad line */
    bool lacks_record;                /* there is none yet, so no host is served */
    struct map missing_namespaces;    /* as in struct host_record */

    /* These are private. */
    struct map slices;
    struct host_owners owners;
};

extern const enum input_kind pass_gateway_kinds[GATEWAY_KINDS];

void pass_run(struct pass *p);
void pass_release(struct pass *p);

/* Returns "namespace/name" of an EndpointSlice's Service. Empty: it has none, or `slice` is NULL. */
struct slice pass_service_of(const struct object *slice, struct buf *out);

#endif
