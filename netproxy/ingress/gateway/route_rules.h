/* Converts the matches and filters of HTTPRoutes and GRPCRoutes to the router's rules and steps. Anything that the
 * router cannot do is rejected with the field's path, so no part of a rule is silently ignored. Pure. gateway_rules.c
 * calls this. */
#ifndef NETPROXY_INGRESS_GATEWAY_ROUTE_RULES_H
#define NETPROXY_INGRESS_GATEWAY_ROUTE_RULES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"

struct route_context {
    struct json_doc *d;
    const struct json *route;
    bool is_grpc;
    /* The name of the backend for a mirror's backendRef. NULL: there is none, and the callee has reported that. */
    const char *(*mirror_backend)(void *arg, const struct json *reference);
    void *arg;
};

/* Adds the conditions of one element of rules[].matches to `rule`. NULL matches everything. ERR_INVALID. */
int route_match(const struct route_context *c, const struct json *match, struct json *rule, struct err *reterr);
/* Adds filters to the member `steps` of `object`. `*ret_responds` is set if one responds itself, so that no pod is
 * needed. ERR_INVALID. */
int route_filters(const struct route_context *c, const struct json *filters, struct json *object, bool *ret_responds,
                  struct err *reterr);
/* ERR_INVALID names a member of `object` that is not in `known`, a space-separated list. */
int route_check_members(const struct json *object, const char *known, const char *path, struct err *reterr);

#endif
