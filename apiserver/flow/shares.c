/* Assigns requests to fair-share holders. */
#include "common/base.h"

#include "apiserver/flow/shares.h"
#include "common/fair_share.h"

#define ACCOUNT_PREFIX "system:serviceaccount:"
#define EVERY_NODE_PERCENT 700 /* seven eighths, for an identity that runs on every node of a large cluster */

static const struct {
    const char *name;
    unsigned percent;
} holders[] = {
    {"system:apiserver", FAIR_EXEMPT},       {"system:kube-controller-manager", FAIR_EXEMPT},
    {"system:kube-scheduler", FAIR_EXEMPT},  {"system:kube-proxy", EVERY_NODE_PERCENT},
    {"keelson-ingress", EVERY_NODE_PERCENT}, {ACCOUNT_PREFIX "kube-system", EVERY_NODE_PERCENT},
};

struct share_holder share_holder_of(const struct user *u)
{
    struct share_holder h = {u->name, user_in_group(u, SLICE("system:masters")) ? FAIR_EXEMPT : FAIR_HALF};
    if (slice_has_prefix(h.name, SLICE(ACCOUNT_PREFIX)))
        h.name.size = strlen(ACCOUNT_PREFIX) + slice_find(slice_from(h.name, strlen(ACCOUNT_PREFIX)), ':');
    for (size_t i = 0; i < ARRAY_LEN(holders) && h.percent == FAIR_HALF; i++)
        if (slice_is(h.name, holders[i].name))
            h.percent = holders[i].percent;
    return h;
}

bool share_exempts(const struct route *r, struct slice path)
{
    if (r->is_resource)
        return slice_is(r->resource, "leases") && slice_is(r->group, "coordination.k8s.io") &&
               r->about == ABOUT_NOTHING && r->verb != ROUTE_WATCH && (r->name.size > 0 || r->verb == ROUTE_CREATE);
    return slice_is(path, "/livez") || slice_is(path, "/readyz") || slice_is(path, "/healthz");
}

bool share_is_vital(const struct route *r, struct slice path)
{
    return share_exempts(r, path) &&
           (!r->is_resource || slice_is(r->namespace, "kube-system") || slice_is(r->namespace, "kube-node-lease"));
}
