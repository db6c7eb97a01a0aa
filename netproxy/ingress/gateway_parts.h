/* What gateway.c, which converts HTTPRoutes, shares with gateway_listeners.c, which converts Gateways. */
#ifndef NETPROXY_INGRESS_GATEWAY_PARTS_H
#define NETPROXY_INGRESS_GATEWAY_PARTS_H

#include "common/base.h"
#include "common/fair_share.h"
#include "common/kube/selector.h"
#include "netproxy/ingress/gateway.h"

#define GATEWAY_LINE_BYTES 96 /* charged for a line of the configuration, besides the user's text in it */

struct listener {
    const struct json *gateway, *spec;
    struct json *status; /* its entry in the Gateway's status */
    struct slice hostname;
    const char *refusal; /* why it is not accepted, or NULL */
    bool good, secure, takes_routes;
    int64_t attached;
    struct selector namespaces;
    const struct listener *siblings; /* all listeners of the Gateway */
    uint64_t narrower;               /* a bit for each sibling that takes some of its hosts */
    const char *isolation;           /* the condition that excludes those hosts */
};

struct listeners { /* all belong to one Gateway */
    size_t count;
    struct listener all[];
};

struct gateway_work {
    const struct gateway_input *in;
    struct model *model;
    struct json_doc *d;
    struct gateways *out;
    struct map listeners; /* "namespace/name" of a Gateway of this controller → struct listeners * */
    struct fair_pool bytes;
    struct map shares; /* namespace → struct fair_claim * */
};

void gateway_condition(struct gateway_work *w, struct json *status, const struct json *object, const char *type,
                       bool holds, const char *reason, const char *message);
struct json *gateway_status_for(struct gateway_work *w, const char *resource, const struct json *object);
struct slice gateway_namespace_of(const struct json *reference, const struct json *object);
/* Takes bytes from the share of the object's namespace. Returns why it cannot, or NULL. */
const char *gateway_charge(struct gateway_work *w, const struct json *object, size_t bytes);
/* Whether `pattern`, which may be a wildcard or empty, matches every host that `host` matches. */
bool gateway_host_includes(struct slice pattern, struct slice host);

void listeners_add_class(struct gateway_work *w, const struct json *class);
void listeners_add(struct gateway_work *w, const struct json *gateway);
struct listeners *listeners_find(const struct gateway_work *w, struct slice namespace, struct slice name); /* or NULL */
bool listener_allows(const struct gateway_work *w, const struct listener *l, const struct json *route);
bool listener_cedes(const struct listener *l, struct slice host); /* a more specific sibling has all of its requests */
void listeners_finish(struct gateway_work *w);                    /* completes their statuses, and releases the work */

#endif
