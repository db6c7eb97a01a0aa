/* A byte stream inside an upgraded HTTPS request. common/uv/uv_net.c moves its bytes. */
#include "common/base.h"
#include "common/http/http_gateway.h"

#include "common/crypto/tls.h"
#include "common/http/http_response.h"
#include "common/mem.h"
#include "common/transition.h"

struct http_gateway {
    enum gateway_state { GATEWAY_NEW, GATEWAY_HANDSHAKING, GATEWAY_REQUESTED, GATEWAY_OPEN } state;
    struct tls_session *session;
    struct buf request;
    struct buf wire; /* to be sent */
    struct http_response response;
};

static struct http_gateway *gateway_new(struct tls *tls, const char *address, const char *destination)
{
    struct http_gateway *g = NEW(struct http_gateway);
    const bool brackets = address[0] == '[';
    char *host = mem_slice_dup(slice_of(address + brackets, strcspn(address + brackets, brackets ? "]" : ":")));
    g->session = tls_session_new(tls, TLS_CLIENT, host);
    mem_free(host);
    buf_append_str(&g->request, "POST " HTTP_GATEWAY_PATH);
    http_percent_encode(slice_str(destination), &g->request);
    buf_printf(&g->request,
               " HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: " HTTP_GATEWAY_PROTOCOL
               "\r\nContent-Length: 0\r\n\r\n",
               address);
    http_response_start(&g->response, "POST");
    return g;
}

static void gateway_free(struct http_gateway *g)
{
    tls_session_free(g->session);
    buf_release(&g->request);
    buf_release(&g->wire);
    http_response_release(&g->response);
    mem_free(g);
}

static bool gateway_is_open(const struct http_gateway *g) { return g->state == GATEWAY_OPEN; }

static bool gateway_reached(const struct http_gateway *g) { return g->response.has_head && g->response.status == 502; }

/* Removes the response's head from the front of `plain`. */
static int take_head(struct http_gateway *g, struct buf *plain, struct err *reterr)
{
    struct slice rest = buf_slice(plain);
    if (http_response_head(&g->response, &rest) != 0)
        return err_set(reterr, ERR_CONNECT, "the response of the tunnel's server is not HTTP");
    buf_consume(plain, plain->size - rest.size);
    if (!g->response.has_head)
        return 0;
    if (g->response.status != 101) {
        struct slice text = buf_slice(plain);
        return err_set(reterr, ERR_CONNECT, "the tunnel's server responded with status %d: %.*s", g->response.status,
                       SLICE_ARGS(slice_of(text.data, slice_find(text, '\n'))));
    }
    TRANSITION(g->state, FROM(GATEWAY_REQUESTED), GATEWAY_OPEN);
    return 0;
}

static int gateway_receive(struct http_gateway *g, struct slice received, struct buf *plain, struct err *reterr)
{
    bool is_secure = false;
    ASSERT(plain->size == 0);
    int rv = tls_session_receive(g->session, received, plain, &g->wire, &is_secure, reterr);
    if (rv == 0 && is_secure && g->state == GATEWAY_HANDSHAKING) {
        g->state = GATEWAY_REQUESTED;
        rv = tls_session_send(g->session, buf_slice(&g->request), &g->wire, reterr);
    }
    if (g->state == GATEWAY_REQUESTED && plain->size > 0 && take_head(g, plain, reterr) != 0)
        rv = ERR_CONNECT;
    if (g->state != GATEWAY_OPEN)
        buf_reset(plain);
    return rv;
}

static int gateway_seal(struct http_gateway *g, struct buf *bytes, struct err *reterr)
{
    int rv = 0;
    ASSERT(IMPLIES(bytes->size > 0, g->state == GATEWAY_OPEN));
    if (g->state == GATEWAY_NEW) {
        g->state = GATEWAY_HANDSHAKING;
        rv = tls_session_start(g->session, &g->wire, reterr);
    } else if (bytes->size > 0) {
        rv = tls_session_send(g->session, buf_slice(bytes), &g->wire, reterr);
    }
    buf_release(bytes);
    *bytes = g->wire;
    g->wire = (struct buf){0};
    return rv;
}

const struct http_gateway_ops http_gateway_ops = {gateway_new,     gateway_free,    gateway_is_open,
                                                  gateway_reached, gateway_receive, gateway_seal};
