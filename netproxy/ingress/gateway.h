/* Gateways and HTTPRoutes of gateway.networking.k8s.io/v1 → where requests go, and what their authors are told: pure.
 * They use the same HAProxy as Ingresses, and are asked before them. */
#ifndef NETPROXY_INGRESS_GATEWAY_H
#define NETPROXY_INGRESS_GATEWAY_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "netproxy/ingress/backends.h"
#include "netproxy/ingress/model.h"
#include "netproxy/ingress/route_text.h"

struct gateway_choice {
    const char *backend;
    unsigned weight;
};

/* One match of a rule for one host. */
struct gateway_match {
    const char *tests;     /* lines that define what must hold */
    const char *condition; /* their names */
    struct gateway_choice *choices;
    size_t choice_count;
    /* For the order among all: the first that holds has the request. */
    bool any_host, wildcard;
    size_t host_bytes, sequence;
    struct route_match match;
};

/* What an object's status should say; conditions without their times. */
struct gateway_status {
    const char *resource; /* "httproutes" */
    const struct json *object;
    struct json *status;
};

struct gateway_input {
    const struct json *const *classes, *const *gateways, *const *routes; /* all of the cluster, in any order */
    size_t class_count, gateway_count, route_count;
    const struct json *addresses; /* as an Ingress shows them */
    int64_t http_port, https_port;
    struct view view;
    const struct map *excluded; /* as in struct model_input */
};

struct gateways {
    struct gateway_match *matches; /* in the order in which they are asked */
    struct gateway_status *statuses;
    size_t match_count, status_count;
};

/* Adds backends and certificates to the model, in whose arena texts are; statuses are made in `d`. Release `*ret`. */
void gateways_make(const struct gateway_input *in, struct model *m, struct json_doc *d, struct gateways *ret);
void gateways_release(struct gateways *g);

/* Gives the conditions of `status` their times: those of `old` that say the same keep theirs. False: `old` says all of
 * it already. */
bool gateway_status_differs(struct json_doc *d, struct json *status, const struct json *old, const char *now);

#endif
