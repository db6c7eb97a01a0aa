/* Charges an HTTP server's connections, tunnels and request bodies to their callers. The core identifies a caller from
 * a request's head. Client addresses play no part, because a load balancer or NAT gives many clients the same one. */
#include "common/base.h"

#include "common/uv/http_server_parts.h"

#define IDENTITY_MS 60000 /* a connection's caller is identified again after this time */
#define UNIDENTIFIED SLICE("")

void http_connection_charge(struct connection *c)
{
    if (c->server->options.identify == NULL)
        return;
    fair_join(&c->server->connection_shares, UNIDENTIFIED, FAIR_HALF, &c->share);
    fair_force(&c->share, 1);
}

/* A front proxy and a browser's WebSocket name the caller in other headers. */
static bool is_cacheable(const struct http_request *head)
{
    return (head->peer == NULL || head->peer->proxy == NULL) &&
           http_header_get(head->headers, head->header_count, "Upgrade").data == NULL;
}

/* The cache only spares a second signature check for the accounting. The core authenticates every request itself. */
const struct http_caller *http_connection_caller(struct connection *c, const struct http_request *head)
{
    struct http_server *s = c->server;
    if (s->options.identify == NULL)
        return &c->caller;
    const struct slice credential = http_header_get(head->headers, head->header_count, "Authorization");
    const uint64_t now_ms = clock_monotonic_ms(&s->env->clock);
    const bool cacheable = is_cacheable(head);
    if (cacheable && now_ms < c->caller_until_ms && slice_equal(credential, buf_slice(&c->credential)))
        return &c->caller;
    c->caller = (struct http_caller){.trust = HTTP_CALLER_REFUSED, .percent = FAIR_HALF};
    c->caller_until_ms = 0;
    s->options.identify(s->options.core, head, &c->caller);
    if (c->caller.trust != HTTP_CALLER_AUTHENTICATED)
        return &c->caller;
    if (!c->evicted) {
        fair_join(&s->connection_shares, slice_str(c->caller.name), c->caller.percent, &c->share);
        fair_force(&c->share, 1);
    }
    if (cacheable && credential.size <= HTTP_SERVER_HEAD_BYTES_MAX) { /* the copy is in nobody's share */
        c->caller_until_ms = now_ms + IDENTITY_MS;
        buf_reset(&c->credential);
        buf_append_slice(&c->credential, credential);
    }
    return &c->caller;
}

bool http_server_evict(struct http_server *s, size_t above)
{
    struct fair_claim *oldest = fair_largest(&s->connection_shares, MAX(above, (size_t)1));
    if (oldest == NULL)
        return false;
    struct connection *c = container_of(oldest, struct connection, share);
    http_server_hit(s, HTTP_LIMIT_CONNECTION_SHARE);
    fair_leave(&c->share);
    c->evicted = true;
    http_connection_used(c);
    c->net.close_gently = false;
    net_close(&s->env->net, &c->net, false);
    return true;
}

static void join_bodies(struct http_server *s, const struct http_caller *caller, struct fair_claim *claim)
{
    if (s->options.identify != NULL && caller->percent == FAIR_EXEMPT)
        fair_join(&s->trusted_body_shares, slice_str(caller->name), FAIR_HALF, claim);
    else
        fair_join(&s->body_shares, slice_str(caller->name), caller->percent, claim);
}

/* Strangers have one share together, so they cannot take the room of a client that is already known. */
static struct slice known_name(struct connection *c)
{
    const struct http_identity *who = http_connection_who(c);
    if (who != NULL && who->status == 0)
        return slice_str(who->peer.proxy != NULL ? who->peer.proxy : who->peer.common_name);
    return c->caller.trust == HTTP_CALLER_AUTHENTICATED ? slice_str(c->caller.name) : UNIDENTIFIED;
}

bool http_head_hold(struct connection *c, struct fair_claim *claim, size_t bytes, size_t headers)
{
    const size_t free = HTTP_SERVER_HEAD_BYTES_MAX + HTTP_SERVER_HEADERS_MAX * sizeof(struct http_header);
    const size_t size = MIN(bytes, http_head_bytes_max(c->server)) + headers * sizeof(struct http_header);
    if (size <= free + claim->amount)
        return true;

    if (claim->holder == NULL)
        fair_join(&c->server->body_shares, known_name(c), FAIR_HALF, claim);
    if (fair_grow(claim, size - free - claim->amount))
        return true;
    http_server_hit(c->server, HTTP_LIMIT_BODY_SHARE);
    return false;
}

bool http_head_charge(struct connection *c, struct fair_claim *claim, const struct http_request *head)
{
    const size_t held = claim->amount;
    if (held == 0 || http_connection_caller(c, head)->trust != HTTP_CALLER_AUTHENTICATED)
        return true;

    join_bodies(c->server, &c->caller, claim);
    if (fair_grow(claim, held))
        return true;
    fair_force(claim, held); /* until the refusal is sent */
    http_server_hit(c->server, HTTP_LIMIT_BODY_SHARE);
    return false;
}

bool http_body_charge(struct connection *c, struct http_body_charge *b, const struct http_request *head)
{
    const struct http_caller *caller = http_connection_caller(c, head);
    const size_t held = b->share.amount;
    b->pending = caller->trust == HTTP_CALLER_PENDING;
    join_bodies(c->server, caller, &b->share);
    fair_force(&b->share, held);
    return c->server->options.identify == NULL || caller->trust != HTTP_CALLER_REFUSED;
}

bool http_body_hold(struct connection *c, struct http_body_charge *b, size_t bytes)
{
    const size_t more = bytes - MIN(bytes, b->free_bytes + b->share.amount);
    const size_t free = MIN(more, HTTP_SERVER_FREE_BODY_BYTES - c->free_body_bytes);
    b->free_bytes += free;
    c->free_body_bytes += free;
    if (fair_grow(&b->share, more - free))
        return true;
    http_server_hit(c->server, HTTP_LIMIT_BODY_SHARE);
    return false;
}

void http_body_discharge(struct connection *c, struct http_body_charge *b)
{
    c->free_body_bytes -= b->free_bytes;
    b->free_bytes = 0;
    b->pending = false;
    fair_leave(&b->share);
}
