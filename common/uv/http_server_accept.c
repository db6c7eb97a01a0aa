/* Handles an HTTP server's connections from accept until their protocol is known. It accepts a few in each
 * event-loop iteration, and the rest wait in the kernel's queue. */
#include "common/base.h"

#include "common/uv/http_server_parts.h"
#include "common/ledger.h"
#include "common/mem.h"
#include "common/uv/uv_net.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACCEPTS_MAX 8 /* in one event-loop iteration */

void http_connection_over(struct connection *c)
{
    struct http_server *s = c->server;
    list_remove(&c->link);
    list_remove(&c->unused);
    fair_leave(&c->share);
    buf_release(&c->credential);
    mem_free(c->who);
    mem_free(c);
    s->connection_count--;
    ledger_add(s->connection_board, SLICE(""), -1);
    http_server_accept(s);
    http_server_settle(s);
}

static void on_open(struct net_conn *net)
{
    struct connection *c = net->data;
    c->protocol = net->http2 ? &http_2 : &http_1;
    c->protocol->begin(c);
}

/* Called only during the handshake. */
static void on_close(struct net_conn *net, const struct err *why)
{
    struct connection *c = net->data;
    if (why->code == ERR_TIMEOUT)
        http_server_hit(c->server, HTTP_LIMIT_SLOW_HEAD);
    http_connection_over(c);
}

static const struct net_conn_callbacks callbacks = {.on_open = on_open, .on_close = on_close};

struct connection *http_connection_new(struct http_server *s)
{
    struct connection *c = NEW(struct connection);
    *c = (struct connection){.server = s, .net = {.callbacks = &callbacks, .data = c}};
    c->accepted_ms = clock_monotonic_ms(&s->env->clock);
    list_push_back(&s->connections, &c->link);
    list_init(&c->unused);
    s->connection_count++;
    ledger_add(s->connection_board, SLICE(""), 1);
    http_server_make_room(s); /* before it is charged: it cannot be closed yet */
    http_connection_charge(c);
    return c;
}

static void listener_ready(uv_poll_t *poll, int status, int events)
{
    struct http_server *s = poll->data;
    (void)status;
    (void)events;
    for (int i = 0; i < ACCEPTS_MAX; i++) {
        if (http_server_is_full(s)) {
            (void)uv_poll_stop(poll);                  /* until a connection closes */
            if (i == 0 && s->connection_board != NULL) /* a close in another process would not restart the poll */
                http_server_make_room(s);
            return;
        }
        int fd = accept4(s->listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM))
            (void)uv_poll_stop(poll); /* likewise, or the poll would fire again at once */
        if (fd < 0)
            return; /* no client, or it has disconnected */
        struct connection *c = http_connection_new(s);
        if (uv_net_adopt(uv_env_net(s->uv), fd, s->tls, &c->net, NULL) != 0) /* which has closed it */
            http_connection_over(c);
    }
}

void http_server_accept(struct http_server *s)
{
    if (s->listen_fd >= 0 && !s->closing && !uv_is_active((uv_handle_t *)&s->accepting))
        (void)uv_poll_start(&s->accepting, UV_READABLE, listener_ready); /* 0 on a live handle */
}

int http_server_join(struct http_server *s, const struct net_peer *peer, struct net_conn *c, struct err *reterr)
{
    int ends[2];
    ASSERT(s->tls == NULL);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
        return err_set_errno(reterr, errno, "cannot create a socket pair");
    struct connection *ours = http_connection_new(s);
    ours->judged = true;
    ours->who = NEW(struct http_identity);
    ours->who->peer = *peer;
    int rv = uv_net_adopt(uv_env_net(s->uv), ends[1], NULL, &ours->net, reterr);
    if (rv != 0) {
        (void)close(ends[0]); /* nothing was written to it */
        http_connection_over(ours);
        return rv;
    }
    memcpy(ours->net.peer.address, peer->address, sizeof peer->address);
    return uv_net_adopt(uv_env_net(s->uv), ends[0], NULL, c, reterr); /* at worst the other end sees EOF */
}
