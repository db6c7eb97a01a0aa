/* Converts the Gateways and HTTPRoutes of gateway.networking.k8s.io/v1 into request matches and statuses. They share
 * one HAProxy with Ingresses, and take precedence over them on the hosts that they may serve (host_owners.h). Pure. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_GATEWAY_H
#define NETPROXY_INGRESS_GATEWAY_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "netproxy/ingress/backends.h"
#include "netproxy/ingress/certificates.h"
#include "netproxy/ingress/model.h"
#include "netproxy/ingress/route_text.h"

/* Limits of HAProxy's configuration. A namespace may have as much as is still free. */
#define GATEWAY_ROUTE_BYTES_MAX ((size_t)4 << 20)
#define GATEWAY_TOTAL_BYTES_MAX ((size_t)32 << 20)

struct gateway_choice {
    const char *backend;
    unsigned weight;
};

/* One match of a rule for one host. */
struct gateway_match {
    const char *tests;     /* the lines that define its ACLs */
    const char *condition; /* their names */
    struct gateway_choice *choices;
    size_t choice_count;
    bool fallback; /* it gets only the requests that no other route and no Ingress matches */
    /* The sort keys. The first matching entry gets the request. */
    bool any_host, wildcard;
    size_t host_bytes, sequence;
    struct route_match match;
};

/* The desired status of an object. Its conditions have no timestamps. */
struct gateway_status {
    const char *resource; /* "httproutes" */
    const struct json *object;
    struct json *status;
};

struct gateway_input {
    const struct json *const *classes, *const *gateways, *const *routes; /* all of the cluster, in any order */
    size_t class_count, gateway_count, route_count;
    const struct json *addresses; /* in the format of an Ingress's status */
    int64_t http_port, https_port;
    struct view view;
    const struct map *excluded;              /* as in struct model_input */
    const struct map *namespaces;            /* name → struct object *; may be NULL */
    const struct certificates *certificates; /* for their names; may be NULL */
};

struct gateways {
    struct gateway_match *matches; /* in order of precedence */
    struct gateway_status *statuses;
    size_t match_count, status_count;
    struct buf listener_tests; /* the ACLs that matches share */
};

/* Adds backends and certificates to the model. Strings are in the model's arena, and statuses in `d`. Release
 * `*ret`. */
void gateways_make(const struct gateway_input *in, struct model *m, struct json_doc *d, struct gateways *ret);
void gateways_release(struct gateways *g);

/* Sets the timestamps of the conditions in `status`. Those that are unchanged from `old` keep theirs. False: `old`
 * is already up to date. */
bool gateway_status_differs(struct json_doc *d, struct json *status, const struct json *old, const char *now);

#endif
