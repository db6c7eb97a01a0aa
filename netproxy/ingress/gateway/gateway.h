/* Converts the objects of gateway.networking.k8s.io into the router's matches and into statuses. Gateways share the
 * nodes' addresses with Ingresses, and take precedence over them on the hosts that they may serve (host_owners.h). A
 * Gateway of a dedicated class gets a Service of its own instead, and a door for each of its ports. Pure. ingress.c
 * calls this. */
#ifndef NETPROXY_INGRESS_GATEWAY_GATEWAY_H
#define NETPROXY_INGRESS_GATEWAY_GATEWAY_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "netproxy/ingress/model/certificates.h"
#include "netproxy/ingress/model/host_record.h"
#include "netproxy/ingress/model/model.h"

#define GATEWAY_GROUP "gateway.networking.k8s.io"
#define GATEWAY_DEDICATED_ANNOTATION "keelson.io/dedicated" /* "true" on a GatewayClass */

/* Limits of the route table. A namespace may have as much as is still free. */
#define GATEWAY_ROUTE_BYTES_MAX ((size_t)4 << 20)
#define GATEWAY_TOTAL_BYTES_MAX ((size_t)32 << 20)

enum gateway_kind {
    GATEWAY_CLASSES,
    GATEWAY_GATEWAYS,
    GATEWAY_HTTP_ROUTES,
    GATEWAY_GRPC_ROUTES,
    GATEWAY_TLS_ROUTES,
    GATEWAY_GRANTS,
    GATEWAY_TLS_POLICIES,
    GATEWAY_KINDS
};

extern const struct gateway_names {
    const char *kind, *resource;
} gateway_names[GATEWAY_KINDS];

/* Older releases of the Gateway API serve some kinds only in other versions. Empty: the CRD is not served yet. */
struct slice gateway_served_version(const struct json *definition);

/* One match of a rule for one host. */
struct gateway_match {
    unsigned door;
    struct slice host; /* a name, "*.suffix" or empty */
    bool is_passthrough;
    bool fallback; /* it gets only the requests that no other route and no Ingress matches */
    struct json *rule;
    size_t sequence;
};

/* A port of the nodes that stands for one port of a dedicated Gateway. */
struct gateway_door {
    unsigned port, listener_port;
    bool has_http, has_https, has_passthrough;
};

/* The desired status of an object. Its conditions have no timestamps. */
struct gateway_status {
    const char *resource; /* "httproutes" */
    const struct json *object;
    struct json *status;
};

/* A Service or an EndpointSlice of a dedicated Gateway that is missing, or else needs this merge patch. */
struct gateway_write {
    bool is_service, exists;
    const struct json *object;
};

struct gateway_objects {
    const struct json *const *all; /* in any order */
    size_t count;
};

struct gateway_input {
    struct gateway_objects of[GATEWAY_KINDS];
    const struct json *addresses; /* in the format of an Ingress's status */
    const struct json *nodes;     /* those that run the controller: [{"nodeName": "a", "addresses": ["192.0.2.1"]}] */
    int64_t http_port, https_port;
    struct view view;
    const struct map *excluded;              /* as in struct model_input */
    const struct map *namespaces;            /* name → struct object *; may be NULL */
    const struct certificates *certificates; /* for their names; may be NULL */
    struct host_owners *claims;              /* gets those of listeners and routes; may be NULL */
};

struct gateways {
    struct gateway_match *matches; /* in order of precedence */
    struct gateway_door *doors;
    struct gateway_status *statuses;
    struct gateway_write *writes;
    size_t match_count, door_count, status_count, write_count;
};

/* Decides the owners of all hosts, for struct model_input. `*ret` borrows from the inputs. Release it. */
void gateways_settle_hosts(const struct model_input *ingresses, const struct gateway_input *in,
                           const struct host_record *record, struct host_owners *ret);
/* Adds backends and certificates to the model, which also owns the strings and documents. Release `*ret`. */
void gateways_make(const struct gateway_input *in, struct model *m, struct gateways *ret);
bool gateways_pass_through(const struct gateways *g, const struct model *m); /* on the shared port for HTTPS */
void gateways_release(struct gateways *g);

/* Sets the timestamps of the conditions in `status`. Those that are unchanged from `old` keep theirs. False: `old`
 * is already up to date. */
bool gateway_status_differs(struct json_doc *d, struct json *status, const struct json *old, const char *now);

#endif
