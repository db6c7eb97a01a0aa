/* Decides whose share a request, a connection, a tunnel or a request body counts against (common/fair_share.h). Pure.
 */
#ifndef APISERVER_FLOW_SHARES_H
#define APISERVER_FLOW_SHARES_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"

#define SHARE_PENDING_NAME "system:unverified" /* callers whose token a webhook or an issuer has yet to confirm */
#define SHARE_PENDING_PERCENT 10

struct share_holder {
    struct slice name; /* borrowed from the user */
    unsigned percent;
};

/* All ServiceAccounts of a namespace are one holder, because a tenant can create any number of them. */
struct share_holder share_holder_of(const struct user *u);
/* True for a request that no share limits: a health check, or a short request for a Lease. */
bool share_exempts(const struct route *r, struct slice path);
/* True for one of those that the cluster itself depends on. It also passes --max-requests-inflight. */
bool share_is_vital(const struct route *r, struct slice path);

#endif
