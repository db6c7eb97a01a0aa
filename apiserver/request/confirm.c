/* Confirms the basis of a request (cache/basis.h) against the store. Every response passes here, and handlers call it
 * before they stream or have an effect outside a transaction.
 *
 *   read the store's revision ──▶ wait until the caches have it ──▶ compare ──same──▶ continue
 *                                                                      └──changed──▶ the request starts again
 *
 * The revision stays for the next start, whose reads are thus confirmed at once, however often objects change. */
#include "common/base.h"

#include "apiserver/request/request.h"

#define RESTARTS_MAX 64 /* each cache causes BASIS_LOSSES_MAX, and more only together with other conflicts */

/* client-go resumes a watch after 429, but lists everything again after 503. */
static void fail_unconfirmed(struct api_request *r, const char *why)
{
    failure_release(&r->failure);
    memset(&r->cache, 0, sizeof r->cache); /* the headers of a held response */
    r->failure.retry_after_seconds = 1;
    request_fail_with(r, r->route.verb == ROUTE_WATCH ? ERR_BUSY : ERR_UNAVAILABLE,
                      "this API server %s; try again, or use another API server", why);
}

bool request_refuse_if_lost(struct api_request *r)
{
    if (r->api->store_lost)
        fail_unconfirmed(r, "has lost the store");
    return r->api->store_lost;
}

void request_restart(struct api_request *r, int status)
{
    (void)status; /* the new start has its own confirmation */
    if (r->ops > 0 || ++r->restarts > RESTARTS_MAX)
        fail_unconfirmed(r, "has seen too many changes while it decided the request");
    else
        r->api->hooks->restart(&r->answer_wait);
}

static void caught_up(struct api_request *r, int status)
{
    if (status == ERR_TIMEOUT)
        limit_hit(&r->api->count.limits, LIMIT_FRESH_WAIT);
    if (status == ERR_INTERNAL)
        fail_unconfirmed(r, "cannot decrypt some stored objects that this request needs");
    else if (status != 0)
        fail_unconfirmed(r, "cannot confirm that its caches are current");
    else
        request_confirm(r, r->after_confirm);
}

static void direct_done(struct api_request *r, struct store_call *call, int status, const struct err *why UNUSED)
{
    struct basis_direct *d = r->basis.direct;
    watch_cache_wait_cancel(&r->wait); /* a response may have been held meanwhile */
    if (status != 0 || (call->range.kv_count > 0 && !watch_cache_decode(d->read.cache, call->range.kvs, &d->object))) {
        request_wait_fresh(r, d->read.cache, caught_up);
        return;
    }

    d->as_of = call->header.revision;
    if (basis_direct_confirms(d, &d->read))
        request_confirm(r, r->after_confirm);
    else
        request_restart(r, 0);
}

/* One object pauses its cache, and must not stop the requests that consult only others. */
static bool reads_directly(struct api_request *r, const struct watch_cache *c)
{
    if (watch_cache_paused(c) == NULL || r->ops > 0 || r->api->closing || !basis_add_direct(&r->basis, c))
        return false;

    SCOPED(buf_release) struct buf key = {0};
    buf_append_slice(&key, watch_cache_span(c).key);
    buf_append_slice(&key, r->basis.direct->read.key);

    struct store_op *op = request_op(r, direct_done);
    op->is_current = true;
    store_range(r->api->store, &op->call, &(struct kv_range){.span = {.key = buf_slice(&key)}}, STORE_TIMEOUT_MS);
    return true;
}

bool request_is_confirmed(struct api_request *r)
{
    struct watch_cache *c;
    return r->basis.count == 0 || basis_check(&r->basis, &c) == BASIS_HOLDS;
}

void request_confirm(struct api_request *r, void (*next)(struct api_request *r))
{
    struct watch_cache *c;
    r->after_confirm = next;
    switch (basis_check(&r->basis, &c)) {
    case BASIS_HOLDS: next(r); break;
    case BASIS_BEHIND:
        if (!request_refuse_if_lost(r) && !reads_directly(r, c))
            request_wait_fresh(r, c, caught_up);
        break;
    case BASIS_CHANGED:
        basis_count_losses(&r->basis);
        metric_add(r->api->count.restarts, 1);
        request_wait(r, c, 0, FRESH_WAIT_MS, request_restart); /* the callers still use what a restart frees */
        break;
    case BASIS_UNAVAILABLE: fail_unconfirmed(r, "is still indexing the pods"); break;
    }
}
