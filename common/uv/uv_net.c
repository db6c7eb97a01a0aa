#include "common/base.h"

#include "common/buf.h"
#include "common/env/net_peer.h"
#include "common/http/http_gateway.h"
#include "common/ip.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/tcp_segments.h"
#include "common/uv/uv_handshakes.h"
#include "common/uv/uv_inherit.h"
#include "common/uv/uv_lookup.h"
#include "common/uv/uv_net.h"
#include "common/uv/uv_share.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define NET_BACKLOG 1024
/* Of connections that we open, through which whole states are read. The window that the kernel finds by itself shuts again and
 * again while a long answer is worked on, and each time costs a probe. */
#define NET_RECEIVE_BYTES (2 * 1024 * 1024)
#define NET_READ_BYTES (64 * 1024)
#define NET_KEPT_BYTES (16 * 1024)
#define NET_CROWD_KEPT_BYTES 4096 /* the same for the HTTP server, which may write a batch to thousands */
#define NET_RECORD_BYTES (16 * 1024) /* of TLS */
#define NET_LONG_BYTES (32 * 1024) /* what is longer does not wait for the turn's end */
#define NET_CONNECT_TIMEOUT_MS 5000
#define NET_NEXT_IP_MS 1500 /* until the next address of a DNS name is tried; a probe of five seconds reaches the fourth */
#define NET_HANDSHAKE_TIMEOUT_MS 10000
#define NET_CROWD_TIMEOUT_MS 32000 /* the same where thousands may come at once, each with a millisecond of work */
#define NET_FLUSH_TIMEOUT_MS 1000 /* of a closing connection: the peer may have vanished without a word */
#define NET_CLOSE_NS 100000 /* what a closed connection costs later in the iteration, with its requests */
#define NET_KEEPALIVE_S 15
#define NET_USER_TIMEOUT_MS 15000
#define LOCAL_PREFIX "unix:"
#define NET_REFUSAL_TOLD_MS 60000 /* at most one line in so long */

/* Connections that share a part of each iteration for their input. One that is readable after that part leaves the poll, and
 * waits in a queue. libuv would otherwise report it again and again, and up to 48 times in one iteration. */
struct readers {
    struct uv_share share;
    struct list waiting; /* struct uv_conn */
    struct deferred serve;
};

struct uv_net {
    uv_loop_t *uv;
    struct loop *loop;
    struct log *log;
    struct readers established;
    struct readers greeting; /* those that shake hands: a crowd of them does not keep the others waiting */
    uint64_t closed_count;   /* in this iteration */
    struct handshakes handshakes;
    struct uv_resolver resolver;
    uint64_t refusal_told_ms; /* when the log was last told that a connection could not be taken; 0: never */
    uint64_t detour_told_ms;  /* the same, that a gateway has failed */
    const char *const *allowed;      /* see uv_net_isolate; NULL: all addresses are */
    size_t allowed_count;
    struct uv_net_gateways gateways; /* zero: all connections are direct */
    char read_buffer[NET_READ_BYTES];
    struct buf plain; /* the same, decrypted */
    struct buf record, wire; /* of a write: of nobody between two */
};

struct uv_listener {
    struct uv_net *net;
    struct net_listener *listener;
    struct tls *tls;
    bool patient, is_local;
    union {
        uv_tcp_t tcp;
        uv_pipe_t local; /* of "unix:" addresses */
    };
};

/* The addresses of a DNS name, until one of them accepts the connection. */
struct named {
    struct uv_conn *conn; /* valid during the lookup */
    struct uv_lookup lookup;
    bool (*allows)(struct slice ip);
    struct uv_ips ips; /* those that are allowed */
    size_t tried;
    unsigned port, timeout_ms;
};

/* One connection. Bytes to send gather in `next` for a loop turn, then move to `sending` while the kernel takes them. */
struct uv_conn {
    struct uv_net *net;
    struct net_conn *conn;
    struct tls *tls;
    struct tls_session *session; /* NULL for plain TCP */
    struct http_gateway *gateway; /* NULL: direct. Otherwise `next` passes through it when it is flushed */
    char *destination;            /* beyond the gateway, while a direct connection may still replace it; else NULL */
    struct named *named;          /* NULL: there is no other address to try */
    struct handshake_step *step; /* in flight; it has the session, and nothing is read meanwhile */
    bool responded, has_responded; /* the latest step did; any step did */
    union {
        uv_tcp_t tcp;
        uv_pipe_t local; /* of "unix:" addresses */
    };
    uv_connect_t connecting;
    uv_write_t writing;
    struct buf next, sending;
    struct deferred flush;
    struct timer opening; /* until on_open; of a closing connection: until it is flushed */
    bool open, closing, close_when_flushed, paused, is_local, patient, accepted, shut;
    bool unheard; /* a write has failed; the peer's end follows */
    bool wrote;   /* something, since on_drain was last called */
    bool full;    /* the kernel did not take all of it in this turn */
    int untaken;         /* bytes that a closing one's peer had not taken when it was looked at last */
    unsigned stalls;     /* so many looks ago */
    unsigned silence_ms; /* 0: NET_USER_TIMEOUT_MS */
    struct list waiting; /* in its readers' queue, or self-linked */
    uv_poll_t *hangup; /* on a duplicate of an accepted, patient connection's socket; started while it is paused */
    struct err why;
};

int uv_net_address(const char *text, struct sockaddr_storage *ret, struct err *reterr)
{
    char host[64];
    const char *colon = strrchr(text, ':');
    if (colon == NULL || (size_t)(colon - text) >= sizeof host)
        return err_set(reterr, ERR_BAD_REQUEST, "address '%s' is not host:port", text);
    bool brackets = text[0] == '[' && colon[-1] == ']';
    size_t size = (size_t)(colon - text) - (brackets ? 2 : 0);
    memcpy(host, text + brackets, size);
    host[size] = '\0';
    char *end;
    unsigned long port = strtoul(colon + 1, &end, 10);
    if (end == colon + 1 || *end != '\0' || port > UINT16_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "address '%s' has no valid port", text);
    if (uv_ip4_addr(host, (int)port, (struct sockaddr_in *)ret) != 0 &&
        uv_ip6_addr(host, (int)port, (struct sockaddr_in6 *)ret) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "address '%s' is not an IP address and port", text);
    return 0;
}

int uv_net_port(const struct sockaddr_storage *address)
{
    return ntohs(address->ss_family == AF_INET ? ((const struct sockaddr_in *)address)->sin_port
                                               : ((const struct sockaddr_in6 *)address)->sin6_port);
}

static void print_address(const struct sockaddr *address, char text[NET_ADDRESS_MAX])
{
    char host[48] = "";
    (void)uv_ip_name(address, host, sizeof host);
    ip_host_port(slice_str(host), (unsigned)uv_net_port((const struct sockaddr_storage *)(const void *)address), text, NET_ADDRESS_MAX);
}

static void peer_address(uv_tcp_t *tcp, char text[NET_ADDRESS_MAX])
{
    struct sockaddr_storage address;
    int size = sizeof address;
    if (uv_tcp_getpeername(tcp, (struct sockaddr *)&address, &size) == 0)
        print_address((const struct sockaddr *)&address, text);
}

static void connect_directly(struct uv_conn *failed);
static struct uv_conn *conn_replace(struct uv_conn *failed);
static void connect_next_ip(struct uv_conn *u);

static void forget_destination(struct uv_conn *u)
{
    mem_free(u->destination);
    u->destination = NULL;
    if (u->named != NULL)
        uv_lookup_cancel(&u->named->lookup);
    mem_free(u->named);
    u->named = NULL;
}

static void closed(uv_handle_t *handle)
{
    struct uv_conn *u = handle->data;
    struct net_conn *c = u->conn;
    struct err why = u->why;
    const bool goes_on = u->destination != NULL && why.code != ERR_TIMEOUT && !u->net->gateways.ops->reached(u->gateway);
    const bool has_next_ip = u->named != NULL && u->named->tried < u->named->ips.count;
    if (goes_on)
        connect_directly(u);
    else if (has_next_ip)
        connect_next_ip(conn_replace(u));
    forget_destination(u);
    if (u->gateway != NULL)
        u->net->gateways.ops->destroy(u->gateway);
    tls_session_free(u->session);
    buf_release(&u->next);
    buf_release(&u->sending);
    mem_free(u);
    if (goes_on || has_next_ip)
        return;
    c->impl = NULL;
    c->callbacks->on_close(c, &why);
}

static void hangup_freed(uv_handle_t *handle) { mem_free(handle); }

static void hangup_close(struct uv_conn *u)
{
    uv_os_fd_t fd;
    if (u->hangup == NULL)
        return;
    int rv = uv_fileno((uv_handle_t *)u->hangup, &fd);
    (void)uv_poll_stop(u->hangup); /* 0 on a live handle */
    uv_close((uv_handle_t *)u->hangup, hangup_freed);
    if (rv == 0)
        close(fd);
    u->hangup = NULL;
}

static void close_now(struct uv_conn *u, const struct err *why)
{
    if (u->closing)
        return;
    u->closing = true;
    u->net->closed_count++;
    list_remove(&u->waiting);
    hangup_close(u);
    if (u->step != NULL) {
        handshake_step_abandon(u->step);
        u->step = NULL;
        u->session = NULL;
    }
    u->why = *why;
    loop_undefer(u->net->loop, &u->flush);
    loop_timer_stop(u->net->loop, &u->opening);
    uv_close((uv_handle_t *)&u->tcp, closed);
}

static void fail(struct uv_conn *u, int uv_code, const char *what)
{
    struct err why = {0};
    if (uv_code == UV_EOF)
        err_set(&why, ERR_EOF, "%s: connection closed by the peer", what);
    else
        err_set_errno(&why, -uv_code, "%s", what);
    close_now(u, &why);
}

/* The peer takes nothing more. What it said before that is still read, up to its end. */
static void write_failed(struct uv_conn *u, int uv_code)
{
    if (!u->open || u->paused || u->close_when_flushed || (uv_code != UV_EPIPE && uv_code != UV_ECONNRESET)) {
        fail(u, uv_code, "write");
        return;
    }
    u->unheard = true;
    buf_release(&u->next);
}

static void flush(struct uv_conn *u);

static void account(struct uv_conn *u)
{
    u->conn->write_bytes_pending = u->next.size + u->sending.size;
    if (u->conn->write_bytes_pending > 0 || !u->wrote)
        return;
    u->wrote = false;
    if (u->conn->callbacks->on_drain != NULL && u->open && !u->closing)
        u->conn->callbacks->on_drain(u->conn);
}

/* Bytes that the kernel holds for a peer that does not take them; the end stands behind them in line. */
static int kernel_pending(struct uv_conn *u)
{
    uv_os_fd_t fd;
    int bytes = 0;
    if (u->is_local || uv_fileno((uv_handle_t *)&u->tcp, &fd) != 0 || ioctl(fd, SIOCOUTQ, &bytes) != 0)
        return 0;
    return bytes;
}

static void finish_close(struct uv_conn *u)
{
    struct err why = {0};
    uv_os_fd_t fd;
    /* A patient connection's peer may never take them, and so never learn of the end: it gets a second, then a reset. */
    if (u->close_when_flushed && u->patient && kernel_pending(u) > 0) {
        if (!u->shut && uv_fileno((uv_handle_t *)&u->tcp, &fd) == 0)
            (void)shutdown(fd, SHUT_WR); /* the end, in time for a peer that reads; fails only when it is gone */
        u->shut = true;
        return;
    }
    err_set(&why, ERR_CANCELED, "closed");
    close_now(u, &why);
}

static void written(uv_write_t *request, int status)
{
    struct uv_conn *u = request->data;
    buf_reset(&u->sending);
    if (u->closing)
        return;
    if (status != 0) {
        write_failed(u, status);
        return;
    }
    flush(u);
}

/* Hands `next` to the kernel: at once what it takes, the rest when it can. */
static void flush(struct uv_conn *u)
{
    if (u->closing || u->sending.size > 0)
        return;
    struct err why;
    if (u->gateway != NULL && u->net->gateways.ops->seal(u->gateway, &u->next, &why) != 0) {
        close_now(u, &why);
        return;
    }
    size_t sent = 0;
    u->full = false;
    if (u->next.size > 0) {
        uv_buf_t part = uv_buf_init(u->next.data, (unsigned)MIN(u->next.size, (size_t)INT32_MAX));
        int n = uv_try_write((uv_stream_t *)&u->tcp, &part, 1);
        if (n < 0 && n != UV_EAGAIN) {
            write_failed(u, n);
            return;
        }
        sent = n > 0 ? (size_t)n : 0;
    }
    if (sent == u->next.size) {
        buf_reset(&u->next);
        if (u->next.capacity > (u->accepted && u->patient ? NET_CROWD_KEPT_BYTES : NET_KEPT_BYTES)) /* connections are many, and few of them have much to say */
            buf_release(&u->next);
        account(u);
        if (u->close_when_flushed && !u->closing)
            finish_close(u);
        return;
    }
    struct buf rest = u->sending;
    u->sending = u->next;
    u->next = rest;
    uv_buf_t part = uv_buf_init(u->sending.data + sent, (unsigned)MIN(u->sending.size - sent, (size_t)UINT32_MAX));
    u->writing.data = u;
    int rv = uv_write(&u->writing, (uv_stream_t *)&u->tcp, &part, 1, written);
    if (rv != 0)
        fail(u, rv, "write");
    else
        account(u);
}

static void run_flush(struct deferred *d) { flush(container_of(d, struct uv_conn, flush)); }

static void flush_soon(struct uv_conn *u)
{
    if (!u->closing && (u->next.size > 0 || u->wrote))
        loop_defer(u->net->loop, &u->flush);
}

static void opened(struct uv_conn *u)
{
    u->open = true;
    loop_timer_stop(u->net->loop, &u->opening);
    if (u->session != NULL)
        tls_session_peer(u->session, &u->conn->peer);
    u->conn->http2 = u->session != NULL && tls_session_has_http2(u->session);
    u->conn->callbacks->on_open(u->conn);
}

/* The peer has said all, in good order. Whoever wants to know goes on writing, and closes. */
static void ended(struct uv_conn *u, const struct err *why)
{
    if (u->conn->callbacks->on_end == NULL || !u->open || u->close_when_flushed) {
        close_now(u, why);
        return;
    }
    (void)uv_read_stop((uv_stream_t *)&u->tcp); /* it always succeeds */
    u->paused = true;
    u->conn->callbacks->on_end(u->conn);
}

/* Acts on the results of tls_session_receive, whose output for the peer is in `next`. */
static void deliver_tls(struct uv_conn *u, int rv, const struct err *why, bool open, const struct buf *plain)
{
    if (open && !u->open)
        opened(u);
    if (plain->size > 0 && u->open && !u->closing)
        u->conn->callbacks->on_read(u->conn, buf_slice(plain));
    if (u->closing)
        return;
    if (rv == ERR_EOF) {
        ended(u, why);
        return;
    }
    if (rv != 0) {
        if (u->next.size > 0 && u->gateway == NULL) { /* an alert says why to the other side */
            uv_buf_t part = uv_buf_init(u->next.data, (unsigned)u->next.size);
            (void)uv_try_write((uv_stream_t *)&u->tcp, &part, 1); /* it is being closed for an error already */
        }
        close_now(u, why);
        return;
    }
    u->conn->write_bytes_pending = u->next.size + u->sending.size;
    flush_soon(u);
}

static void offer_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *ret);
static void received(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer);

/* An overloaded server would otherwise work only for clients that have given up, and never catch up. After the first
 * response an end of input proves nothing: it may follow a complete request. */
static bool client_left(const struct handshake_step *step)
{
    const struct uv_conn *u = step->data;
    struct pollfd socket = {.events = POLLRDHUP};
    return !u->has_responded && uv_fileno((const uv_handle_t *)&u->tcp, &socket.fd) == 0 && poll(&socket, 1, 0) == 1;
}

static void step_done(struct handshake_step *step)
{
    struct uv_conn *u = step->data;
    u->step = NULL;
    u->responded = step->wire.size > 0;
    u->has_responded |= u->responded;
    buf_append_slice(&u->next, buf_slice(&step->wire));
    const int rv = uv_read_start((uv_stream_t *)&u->tcp, offer_buffer, received);
    if (rv != 0)
        fail(u, rv, "read");
    else
        deliver_tls(u, step->status, &step->why, step->open, &step->plain);
}

static void receive_tls(struct uv_conn *u, struct slice bytes)
{
    struct uv_net *n = u->net;
    if (u->accepted && !u->open && n->handshakes.workers->threads > 0) {
        const struct handshake_step step = {.session = u->session, .has_begun = u->responded, .client_left = client_left, .done = step_done, .data = u};
        (void)uv_read_stop((uv_stream_t *)&u->tcp); /* it always succeeds */
        u->step = handshake_step_start(&n->handshakes, &step, bytes);
        return;
    }
    struct err why = {0};
    bool open = false;
    buf_reset(&n->plain);
    const int rv = tls_session_receive(u->session, bytes, &n->plain, &u->next, &open, &why);
    deliver_tls(u, rv, &why, open, &n->plain);
}

static struct readers *readers_of(const struct uv_conn *u) { return u->open ? &u->net->established : &u->net->greeting; }

static bool may_read(const struct uv_conn *u, struct uv_share *share, uint64_t limit_ns)
{
    return uv_share_take(share, limit_ns - MIN(limit_ns, u->net->closed_count * NET_CLOSE_NS));
}

/* While there is a queue, it gets half of the share. */
static void offer_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *ret)
{
    (void)suggested;
    struct uv_conn *u = handle->data;
    struct readers *r = readers_of(u);
    const bool now = may_read(u, &r->share, list_empty(&r->waiting) ? UV_SHARE_NS : UV_SHARE_NS / 2);
    *ret = uv_buf_init(u->net->read_buffer, now ? sizeof u->net->read_buffer : 0); /* without room uv reads nothing: UV_ENOBUFS */
}

static void wait_to_read(struct uv_conn *u)
{
    (void)uv_read_stop((uv_stream_t *)&u->tcp); /* it always succeeds */
    list_push_back(&readers_of(u)->waiting, &u->waiting);
    loop_defer(u->net->loop, &readers_of(u)->serve);
}

/* Reads without libuv, whose next poll would put the connection in a random place among the others. */
static void read_waiting(struct uv_conn *u)
{
    const uv_buf_t buffer = uv_buf_init(u->net->read_buffer, sizeof u->net->read_buffer);
    uv_os_fd_t fd;
    list_remove(&u->waiting);
    int rv = uv_read_start((uv_stream_t *)&u->tcp, offer_buffer, received);
    if (rv == 0)
        rv = uv_fileno((uv_handle_t *)&u->tcp, &fd);
    if (rv != 0) {
        fail(u, rv, "read");
        return;
    }

    const ssize_t n = read(fd, buffer.base, buffer.len);
    if (n >= 0)
        received((uv_stream_t *)&u->tcp, n == 0 ? UV_EOF : n, &buffer);
    else if (errno != EAGAIN && errno != EINTR)
        fail(u, uv_translate_sys_error(errno), "read");
}

static void serve_readers(struct deferred *d)
{
    struct readers *r = container_of(d, struct readers, serve);
    struct uv_share share = {0};
    struct uv_conn *u;
    while ((u = LIST_FIRST(&r->waiting, struct uv_conn, waiting)) != NULL && may_read(u, &share, UV_SHARE_NS / 2))
        read_waiting(u);
    if (u != NULL)
        loop_defer(u->net->loop, d);
}

static void readers_init(struct readers *r)
{
    list_init(&r->waiting);
    deferred_init(&r->serve, serve_readers);
}

static void receive(struct uv_conn *u, struct slice bytes)
{
    if (u->session != NULL)
        receive_tls(u, bytes);
    else
        u->conn->callbacks->on_read(u->conn, bytes);
}

static void begin_stream(struct uv_conn *u, bool client);

static void receive_through_gateway(struct uv_conn *u, struct slice bytes)
{
    struct buf plain = {0};
    struct err why;
    const bool was_open = u->net->gateways.ops->is_open(u->gateway);
    const int rv = u->net->gateways.ops->receive(u->gateway, bytes, &plain, &why);
    if (!was_open && u->net->gateways.ops->is_open(u->gateway)) {
        forget_destination(u);
        begin_stream(u, true);
    }
    if (plain.size > 0 && !u->closing)
        receive(u, buf_slice(&plain));
    buf_release(&plain);
    if (u->closing)
        return;
    if (rv == ERR_EOF)
        ended(u, &why);
    else if (rv != 0)
        close_now(u, &why);
    else if (!was_open)
        flush(u);
}

static void received(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
    struct uv_conn *u = stream->data;
    if (n == UV_ENOBUFS)
        wait_to_read(u);
    else if (n == UV_EOF)
        ended(u, &(struct err){ERR_EOF, "read: connection closed by the peer"});
    else if (n < 0)
        fail(u, (int)n, "read");
    else if (n > 0 && u->gateway != NULL)
        receive_through_gateway(u, slice_of(buffer->base, (size_t)n));
    else if (n > 0)
        receive(u, slice_of(buffer->base, (size_t)n));
}

/* Since the last look, or a while ago: its network may have lost something. */
static bool goes_on_taking(struct uv_conn *u)
{
    const int untaken = (int)(u->next.size + u->sending.size) + kernel_pending(u);
    u->stalls = untaken < u->untaken ? 0 : u->stalls + 1;
    u->untaken = untaken;
    return untaken > 0 && u->stalls * NET_FLUSH_TIMEOUT_MS < NET_USER_TIMEOUT_MS;
}

static void opening_timed_out(struct timer *t)
{
    struct uv_conn *u = container_of(t, struct uv_conn, opening);
    struct err why = {0};
    uv_os_fd_t fd;
    struct linger reset = {.l_onoff = 1};
    if (u->close_when_flushed && u->conn->close_gently && goes_on_taking(u)) {
        loop_timer_start(u->net->loop, t, NET_FLUSH_TIMEOUT_MS);
        return;
    }
    if (u->close_when_flushed && u->patient && kernel_pending(u) > 0 && uv_fileno((uv_handle_t *)&u->tcp, &fd) == 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset); /* else it closes as any other does */
    if (u->close_when_flushed)
        err_set(&why, ERR_TIMEOUT, "closed before the peer received the last bytes");
    else
        err_set(&why, ERR_TIMEOUT, "timed out while connecting");
    close_now(u, &why);
}

static struct uv_conn *conn_new(struct uv_net *net, struct tls *tls, enum tls_side side, const char *server_name, bool is_local)
{
    struct uv_conn *u = NEW(struct uv_conn);
    u->net = net;
    u->tls = tls;
    if (tls != NULL)
        u->session = tls_session_new(tls, side, server_name);
    list_init(&u->waiting);
    deferred_init(&u->flush, run_flush);
    timer_init(&u->opening, opening_timed_out);
    u->is_local = is_local;
    if (is_local)
        (void)uv_pipe_init(net->uv, &u->local, 0); /* cannot fail on a live loop */
    else
        uv_tcp_init(net->uv, &u->tcp);
    u->tcp.data = u; /* `data` is at the same place in every handle */
    return u;
}

static void tcp_options(struct uv_conn *u)
{
    int fd;
    unsigned timeout_ms = u->patient ? 0 : u->silence_ms != 0 ? u->silence_ms : NET_USER_TIMEOUT_MS; /* it counts a shut window as silence */
    (void)uv_tcp_nodelay(&u->tcp, 1);                    /* options that help but are not needed: */
    (void)uv_tcp_keepalive(&u->tcp, 1, NET_KEEPALIVE_S); /* a connection without them still works */
    if (uv_fileno((uv_handle_t *)&u->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    if (!u->accepted && uv_fileno((uv_handle_t *)&u->tcp, &fd) == 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){NET_RECEIVE_BYTES}, sizeof(int));
    peer_address(&u->tcp, u->conn->peer.address);
}

static void handshake_start(struct uv_conn *u)
{
    struct err why;
    if (tls_session_start(u->session, &u->next, &why) != 0)
        close_now(u, &why);
    else
        flush_soon(u);
}

static void begin_stream(struct uv_conn *u, bool client)
{
    if (u->session == NULL)
        opened(u);
    else if (client)
        handshake_start(u);
}

/* It is up: options, reading, and the client's first TLS bytes. */
static void established(struct uv_conn *u, bool client)
{
    if (u->named != NULL) {
        loop_timer_start(u->net->loop, &u->opening, u->named->timeout_ms);
        forget_destination(u);
    }
    if (!u->is_local)
        tcp_options(u);
    int rv = u->paused ? 0 : uv_read_start((uv_stream_t *)&u->tcp, offer_buffer, received);
    if (rv != 0) {
        fail(u, rv, "read");
        return;
    }
    if (u->gateway != NULL)
        flush(u);
    else
        begin_stream(u, client);
}

static void connected(uv_connect_t *request, int status)
{
    struct uv_conn *u = request->data;
    if (u->closing)
        return;
    if (status != 0)
        fail(u, status, "connect");
    else
        established(u, true);
}

static void connect_local(struct uv_conn *u, const char *path)
{
    struct err why;
    if (strlen(path) >= sizeof ((struct sockaddr_un *)NULL)->sun_path) { /* libuv would cut it */
        err_set(&why, ERR_BAD_REQUEST, "socket path %s is too long", path);
        close_now(u, &why);
        return;
    }
    uv_pipe_connect(&u->connecting, &u->local, path, connected);
}

static void connect_tcp(struct uv_conn *u, const char *text, unsigned timeout_ms)
{
    struct sockaddr_storage address;
    struct err why;
    if (uv_net_address(text, &address, &why) != 0) {
        close_now(u, &why);
        return;
    }
    loop_timer_start(u->net->loop, &u->opening, timeout_ms != 0 ? timeout_ms : NET_CONNECT_TIMEOUT_MS);
    int rv = uv_tcp_connect(&u->connecting, &u->tcp, (struct sockaddr *)&address, connected);
    if (rv != 0)
        fail(u, rv, text);
}

static bool is_time_to_tell(struct uv_net *n, uint64_t *told_ms)
{
    const uint64_t now = uv_now(n->uv);
    if (*told_ms != 0 && now - *told_ms < NET_REFUSAL_TOLD_MS)
        return false;
    *told_ms = now;
    return true;
}

/* For another attempt, since a socket cannot connect twice. */
static struct uv_conn *conn_replace(struct uv_conn *failed)
{
    struct uv_conn *u = conn_new(failed->net, NULL, TLS_CLIENT, NULL, false);
    u->tls = failed->tls;
    u->session = failed->session; /* it has not started */
    failed->session = NULL;
    u->named = failed->named;
    failed->named = NULL;
    u->patient = failed->patient;
    u->silence_ms = failed->silence_ms;
    u->conn = failed->conn;
    u->conn->impl = u->connecting.data = u;
    return u;
}

/* A kubelet and an older node agent have no tunnels, and the operator may have added routes to their pods. */
static void connect_directly(struct uv_conn *failed)
{
    struct uv_net *net = failed->net;
    if (is_time_to_tell(net, &net->detour_told_ms))
        log_warn(net->log, "cannot open a tunnel; connecting directly", "address=%s why=\"%s\"", failed->destination, failed->why.message);
    connect_tcp(conn_replace(failed), failed->destination, 0);
}

static void connect_next_ip(struct uv_conn *u)
{
    struct named *n = u->named;
    char address[NET_ADDRESS_MAX];
    ip_host_port(slice_str(n->ips.all[n->tried++]), n->port, address, sizeof address);
    connect_tcp(u, address, n->tried < n->ips.count ? MIN(n->timeout_ms, (unsigned)NET_NEXT_IP_MS) : n->timeout_ms);
}

static void looked_up(struct uv_lookup *lookup, const struct uv_ips *ips, const struct err *why)
{
    struct named *n = container_of(lookup, struct named, lookup);
    struct err refusal;
    if (n->conn->closing)
        return;
    for (size_t i = 0; i < ips->count; i++)
        if (n->allows(slice_str(ips->all[i])))
            memcpy(n->ips.all[n->ips.count++], ips->all[i], sizeof ips->all[i]);

    if (why != NULL) {
        close_now(n->conn, why);
    } else if (n->ips.count == 0) {
        err_set(&refusal, ERR_CONNECT, "address not allowed: %s", ips->all[0]);
        close_now(n->conn, &refusal);
    } else {
        connect_next_ip(n->conn);
    }
}

static void connect_by_name(struct uv_conn *u, const char *host, const struct net_connect_options *o)
{
    const char *colon = strrchr(o->address, ':');
    struct err why;
    ASSERT(colon != NULL);
    u->named = NEW(struct named);
    *u->named = (struct named){.conn = u,
                               .lookup.done = looked_up,
                               .allows = o->allows,
                               .port = (unsigned)strtoul(colon + 1, NULL, 10),
                               .timeout_ms = o->timeout_ms != 0 ? o->timeout_ms : NET_CONNECT_TIMEOUT_MS};
    loop_timer_start(u->net->loop, &u->opening, u->named->timeout_ms);
    if (uv_lookup_start(&u->net->resolver, &u->named->lookup, host, &why) != 0)
        close_now(u, &why);
}

void uv_net_use_gateways(struct uv_net *n, const struct uv_net_gateways *g) { n->gateways = *g; }

void uv_net_isolate(struct uv_net *n, const char *const *addresses, size_t count)
{
    n->allowed = addresses;
    n->allowed_count = count;
    n->resolver.is_forbidden = addresses != NULL;
}

struct uv_resolver *uv_net_resolver(struct uv_net *n) { return &n->resolver; }

static bool is_allowed(const struct uv_net *n, const char *address)
{
    bool is = n->allowed == NULL;
    for (size_t i = 0; !is && i < n->allowed_count; i++)
        is = strcmp(n->allowed[i], address) == 0;
    return is;
}

static void net_connect_(void *impl, struct net_conn *c, const struct net_connect_options *o)
{
    struct uv_net *net = impl;
    char host[NET_NAMED_ADDRESS_MAX] = "";
    size_t host_size = strcspn(o->address, ":");
    /* "unix" is also a valid DNS name. */
    bool is_local = o->allows == NULL && strncmp(o->address, LOCAL_PREFIX, strlen(LOCAL_PREFIX)) == 0;
    ASSERT(IMPLIES(is_local, o->tls == NULL));
    if (o->address[0] == '[')
        snprintf(host, sizeof host, "%.*s", (int)strcspn(o->address + 1, "]"), o->address + 1);
    else if (host_size < sizeof host)
        snprintf(host, sizeof host, "%.*s", (int)host_size, o->address);
    struct uv_conn *u = conn_new(net, o->tls, TLS_CLIENT, o->server_name != NULL ? o->server_name : host, is_local);
    if (o->http2 && u->session != NULL)
        tls_session_ask_http2(u->session);
    u->patient = o->patient;
    u->silence_ms = o->silence_ms;
    u->conn = c;
    c->impl = u;
    c->write_bytes_pending = 0;
    memset(&c->peer, 0, sizeof c->peer);
    u->connecting.data = u;
    if (!is_local && !is_allowed(net, o->address)) {
        close_now(u, &(struct err){ERR_CONNECT, "this cluster is an isolated copy"});
        return;
    }
    if (is_local) {
        connect_local(u, o->address + strlen(LOCAL_PREFIX));
        return;
    }
    if (o->allows != NULL) {
        connect_by_name(u, host, o);
        return;
    }
    const char *gateway = net->gateways.find == NULL ? NULL : net->gateways.find(net->gateways.arg, o->address);
    if (gateway != NULL) {
        u->gateway = net->gateways.ops->create(net->gateways.tls, gateway, o->address);
        u->destination = mem_strdup(o->address);
    }
    connect_tcp(u, gateway != NULL ? gateway : o->address, o->timeout_ms);
}

static void refused(uv_handle_t *handle)
{
    struct uv_conn *u = handle->data;
    tls_session_free(u->session);
    mem_free(u);
}

static void tell_refusal(struct uv_net *n, int status)
{
    if (is_time_to_tell(n, &n->refusal_told_ms))
        log_warn(n->log, "refused a client: too many open files", "error=%s", uv_err_name(status));
}

static void accept_one(uv_stream_t *stream, int status)
{
    struct uv_listener *l = stream->data;
    if (status == UV_EMFILE || status == UV_ENFILE)
        tell_refusal(l->net, status);
    if (status != 0)
        return; /* the next one may succeed */
    struct uv_conn *u = conn_new(l->net, l->tls, TLS_SERVER, NULL, l->is_local);
    u->patient = l->patient;
    u->accepted = true;
    struct net_conn *c = uv_accept(stream, (uv_stream_t *)&u->tcp) == 0 ? l->listener->on_accept(l->listener) : NULL;
    if (c == NULL) {
        uv_close((uv_handle_t *)&u->tcp, refused);
        return;
    }
    u->conn = c;
    c->impl = u;
    c->write_bytes_pending = 0;
    memset(&c->peer, 0, sizeof c->peer);
    loop_timer_start(l->net->loop, &u->opening, NET_HANDSHAKE_TIMEOUT_MS);
    established(u, false);
}

int uv_net_adopt(struct uv_net *n, int fd, struct tls *tls, struct net_conn *c, struct err *reterr)
{
    struct uv_conn *u = conn_new(n, tls, TLS_SERVER_ASKS, NULL, false);
    u->patient = u->accepted = true;
    int rv = uv_tcp_open(&u->tcp, fd);
    if (rv != 0) {
        close(fd);
        uv_close((uv_handle_t *)&u->tcp, refused);
        return err_set_errno(reterr, -rv, "cannot take over a connection");
    }
    u->conn = c;
    c->impl = u;
    c->write_bytes_pending = 0;
    memset(&c->peer, 0, sizeof c->peer);
    loop_timer_start(n->loop, &u->opening, NET_CROWD_TIMEOUT_MS);
    established(u, false);
    return 0;
}

void uv_net_start_tls(struct net_conn *c, struct tls *tls, const char *server_name)
{
    struct uv_conn *u = c->impl;
    ASSERT(u->open && u->session == NULL);
    u->open = false;
    u->tls = tls;
    u->session = tls_session_new(tls, TLS_CLIENT, server_name);
    handshake_start(u);
}

void uv_net_keep_loop(struct net_conn *c, bool keeps)
{
    struct uv_conn *u = c->impl;
    if (u != NULL && keeps)
        uv_ref((uv_handle_t *)&u->tcp);
    else if (u != NULL)
        uv_unref((uv_handle_t *)&u->tcp);
}

int uv_net_client(struct net_conn *c, const struct tls *cas, struct net_peer *ret)
{
    const struct uv_conn *u = c->impl;
    return u->session == NULL ? ERR_NOT_FOUND : tls_session_client(u->session, cas, ret, NULL);
}

static void listener_freed(uv_handle_t *handle)
{
    struct uv_listener *l = handle->data;
    struct net_listener *listener = l->listener;
    mem_free(l);
    if (listener != NULL && listener->on_close != NULL)
        listener->on_close(listener);
}

/* The socket file must not exist. libuv removes it when the listener closes. */
static int listen_local(struct uv_net *net, struct net_listener *listener, const char *path, struct err *reterr)
{
    if (strlen(path) >= sizeof ((struct sockaddr_un *)NULL)->sun_path) /* libuv would cut it */
        return err_set(reterr, ERR_BAD_REQUEST, "socket path %s is too long", path);
    struct uv_listener *l = NEW(struct uv_listener);
    l->net = net;
    l->is_local = true;
    (void)uv_pipe_init(net->uv, &l->local, 0); /* cannot fail on a live loop */
    l->local.data = l;
    int rv = uv_pipe_bind(&l->local, path);
    if (rv == 0)
        rv = uv_listen((uv_stream_t *)&l->local, NET_BACKLOG, accept_one);
    if (rv != 0) {
        uv_close((uv_handle_t *)&l->local, listener_freed);
        return err_set_errno(reterr, -rv, "cannot listen on %s", path);
    }
    l->listener = listener;
    listener->impl = l;
    return 0;
}

static int net_listen_(void *impl, struct net_listener *listener, const struct net_listen_options *o, struct err *reterr)
{
    struct uv_net *net = impl;
    struct sockaddr_storage address;
    if (strncmp(o->address, LOCAL_PREFIX, strlen(LOCAL_PREFIX)) == 0)
        return listen_local(net, listener, o->address + strlen(LOCAL_PREFIX), reterr);
    int rv = uv_net_address(o->address, &address, reterr);
    if (rv != 0)
        return rv;
    struct uv_listener *l = NEW(struct uv_listener);
    l->net = net;
    l->tls = o->tls;
    l->patient = o->patient;
    int inherited = uv_inherited_listener((const struct sockaddr *)&address);
    /* One that brings its socket begins without; else the bind fails where there is none. */
    (void)uv_tcp_init_ex(net->uv, &l->tcp, inherited >= 0 ? AF_UNSPEC : address.ss_family);
    l->tcp.data = l;
    uv_os_fd_t fd;
    if (inherited < 0 && o->shared && uv_fileno((uv_handle_t *)&l->tcp, &fd) == 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)); /* else the bind fails, and says why */
    if (inherited < 0 && o->absent && uv_fileno((uv_handle_t *)&l->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &(int){1}, sizeof(int)); /* the same */
    rv = inherited >= 0 ? uv_tcp_open(&l->tcp, inherited) : uv_tcp_bind(&l->tcp, (struct sockaddr *)&address, 0);
    if (rv == 0)
        rv = uv_listen((uv_stream_t *)&l->tcp, NET_BACKLOG, accept_one);
    if (rv != 0) {
        uv_close((uv_handle_t *)&l->tcp, listener_freed);
        return err_set_errno(reterr, -rv, "cannot listen on %s", o->address);
    }
    l->listener = listener;
    listener->impl = l;
    return 0;
}

static int net_port_(struct net_listener *listener)
{
    struct uv_listener *l = listener->impl;
    struct sockaddr_storage address;
    int size = sizeof address;
    if (uv_tcp_getsockname(&l->tcp, (struct sockaddr *)&address, &size) != 0)
        return 0;
    return uv_net_port(&address);
}

static void net_listener_close_(struct net_listener *listener)
{
    struct uv_listener *l = listener->impl;
    uv_close((uv_handle_t *)&l->tcp, listener_freed);
}

/* Several parts share their records, which are as long as they can be. */
static int seal(struct uv_conn *u, const struct slice *parts, size_t n, struct buf *out, struct err *reterr)
{
    struct buf *record = &u->net->record;
    int rv = 0;
    if (n == 1)
        return tls_session_send(u->session, parts[0], out, reterr);
    buf_reset(record);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        for (struct slice left = parts[i]; rv == 0 && left.size > 0;) {
            if (record->size == 0 && left.size >= NET_RECORD_BYTES) {
                const size_t whole = left.size - left.size % NET_RECORD_BYTES;
                rv = tls_session_send(u->session, slice_of(left.data, whole), out, reterr);
                left = slice_from(left, whole);
                continue;
            }
            const size_t some = MIN(left.size, NET_RECORD_BYTES - record->size);
            buf_append(record, left.data, some);
            left = slice_from(left, some);
            if (record->size < NET_RECORD_BYTES)
                continue;
            rv = tls_session_send(u->session, buf_slice(record), out, reterr);
            buf_reset(record);
        }
    }
    return rv != 0 ? rv : tls_session_send(u->session, buf_slice(record), out, reterr);
}

/* False: it closes the connection. */
static bool put(struct uv_conn *u, const struct slice *parts, size_t n, struct buf *out)
{
    struct err why;
    if (u->session != NULL && seal(u, parts, n, out, &why) != 0) {
        close_now(u, &why);
        return false;
    }
    for (size_t i = 0; i < n && u->session == NULL; i++)
        buf_append_slice(out, parts[i]);
    return true;
}

/* Long writes go out at once, from a buffer that is always the same one and so in the processor's cache. The connection keeps what the
 * kernel does not take. */
static void write_long(struct uv_conn *u, const struct slice *parts, size_t n)
{
    struct buf *wire = &u->net->wire;
    buf_reset(wire);
    buf_append_slice(wire, buf_slice(&u->next));
    buf_reset(&u->next);
    if (!put(u, parts, n, wire))
        return;
    uv_buf_t all = uv_buf_init(wire->data, (unsigned)MIN(wire->size, (size_t)INT32_MAX));
    const int sent = uv_try_write((uv_stream_t *)&u->tcp, &all, 1);
    const size_t taken = sent > 0 ? (size_t)sent : 0; /* an error comes again with the rest */
    u->full = taken < wire->size;
    buf_append_slice(&u->next, slice_from(buf_slice(wire), taken));
}

static void net_write_(struct net_conn *c, const struct slice *parts, size_t n)
{
    struct uv_conn *u = c->impl;
    size_t size = 0;
    if (u == NULL || u->closing || u->close_when_flushed || u->unheard)
        return; /* on_close tells */
    ASSERT(u->open);
    for (size_t i = 0; i < n; i++)
        size += parts[i].size;
    if (size >= NET_LONG_BYTES && u->next.size < NET_LONG_BYTES && u->sending.size == 0 && !u->full && u->gateway == NULL)
        write_long(u, parts, n);
    else
        (void)put(u, parts, n, &u->next); /* it says so itself */
    u->wrote = true;
    c->write_bytes_pending = u->next.size + u->sending.size;
    flush_soon(u);
}

static void hung_up(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    fail(poll->data, UV_EOF, "while paused");
}

/* libuv does not look at a stream that is not read. Out of descriptors, the end is noticed when reading goes on. */
static void hangup_watch(struct uv_conn *u, bool on)
{
    uv_os_fd_t socket;
    if (!u->accepted || !u->patient)
        return;
    if (u->hangup == NULL && on && uv_fileno((uv_handle_t *)&u->tcp, &socket) == 0) {
        int fd = fcntl(socket, F_DUPFD_CLOEXEC, 0);
        uv_poll_t *poll = fd < 0 ? NULL : NEW(uv_poll_t);
        if (poll != NULL && uv_poll_init(u->net->uv, poll, fd) != 0) {
            close(fd);
            mem_free(poll);
            poll = NULL;
        }
        if (poll != NULL)
            poll->data = u;
        u->hangup = poll;
    }
    if (u->hangup != NULL && on)
        (void)uv_poll_start(u->hangup, UV_DISCONNECT, hung_up); /* 0 on a live handle */
    else if (u->hangup != NULL)
        (void)uv_poll_stop(u->hangup);
}

static void net_read_pause_(struct net_conn *c, bool paused)
{
    struct uv_conn *u = c->impl;
    if (u == NULL || u->closing || u->paused == paused)
        return;
    u->paused = paused;
    if (!u->open)
        return;
    list_remove(&u->waiting);
    int rv = paused ? uv_read_stop((uv_stream_t *)&u->tcp) : uv_read_start((uv_stream_t *)&u->tcp, offer_buffer, received);
    if (rv != 0)
        fail(u, rv, "read");
    else
        hangup_watch(u, paused);
}

static void net_close_(struct net_conn *c, bool flush_first)
{
    struct uv_conn *u = c->impl;
    if (u != NULL)
        forget_destination(u);
    if (u == NULL || u->closing)
        return;
    if (u->open && u->session != NULL)
        tls_session_close_notify(u->session, &u->next);
    u->close_when_flushed = flush_first && u->open;
    if (u->close_when_flushed)
        loop_timer_start(u->net->loop, &u->opening, NET_FLUSH_TIMEOUT_MS);
    if (u->close_when_flushed && u->next.size + u->sending.size > 0)
        flush_soon(u);
    else
        finish_close(u);
}

/* --- datagrams --- */

struct uv_datagram {
    struct uv_net *net;
    struct net_datagram *datagram; /* NULL when opening failed */
    bool has_peer;
    uv_udp_t udp;
};

static void datagram_freed(uv_handle_t *handle)
{
    struct uv_datagram *u = handle->data;
    struct net_datagram *d = u->datagram;
    mem_free(u);
    if (d != NULL)
        d->on_close(d);
}

static void datagram_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *ret)
{
    (void)suggested;
    struct uv_datagram *u = handle->data;
    *ret = uv_buf_init(u->net->read_buffer, sizeof u->net->read_buffer);
}

/* Without a peer, errors are of single packets: the socket goes on. */
static void datagram_received(uv_udp_t *udp, ssize_t n, const uv_buf_t *buffer, const struct sockaddr *from, unsigned flags)
{
    struct uv_datagram *u = udp->data;
    char text[NET_ADDRESS_MAX];
    if (n < 0 && u->has_peer && !uv_is_closing((uv_handle_t *)udp)) {
        (void)uv_udp_recv_stop(udp); /* the queued error would wake the loop for ever */
        u->datagram->on_receive(u->datagram, "", SLICE(""));
    }
    if (n <= 0 || from == NULL || (flags & UV_UDP_PARTIAL) != 0 || uv_is_closing((uv_handle_t *)udp))
        return;
    print_address(from, text);
    u->datagram->on_receive(u->datagram, text, slice_of(buffer->base, (size_t)n));
}

/* Without IP_RECVERR, the kernel hides that a host or a network is unreachable. */
static int datagram_connect(uv_udp_t *udp, const struct sockaddr_storage *peer)
{
    const struct sockaddr_storage any = {.ss_family = peer->ss_family};
    const int rv = uv_udp_bind(udp, (const struct sockaddr *)&any, UV_UDP_LINUX_RECVERR);
    return rv != 0 ? rv : uv_udp_connect(udp, (const struct sockaddr *)peer);
}

static int net_datagram_open_(void *impl, struct net_datagram *d, const char *text, struct err *reterr)
{
    struct uv_net *net = impl;
    struct sockaddr_storage address;
    const bool has_peer = text[0] == NET_PEER_MARK;
    int rv = uv_net_address(text + has_peer, &address, reterr);
    if (rv != 0)
        return rv;
    struct uv_datagram *u = NEW(struct uv_datagram);
    u->has_peer = has_peer;
    u->net = net;
    uv_udp_init(net->uv, &u->udp);
    u->udp.data = u;
    rv = has_peer ? datagram_connect(&u->udp, &address) : uv_udp_bind(&u->udp, (struct sockaddr *)&address, 0);
    if (rv == 0)
        rv = uv_udp_recv_start(&u->udp, datagram_buffer, datagram_received);
    if (rv != 0) {
        uv_close((uv_handle_t *)&u->udp, datagram_freed);
        return err_set_errno(reterr, -rv, "cannot open UDP %s", text);
    }
    u->datagram = d;
    d->impl = u;
    return 0;
}

static void net_datagram_send_(struct net_datagram *d, const char *to, struct slice bytes)
{
    struct uv_datagram *u = d->impl;
    struct sockaddr_storage address;
    uv_buf_t part = uv_buf_init((char *)bytes.data, (unsigned)bytes.size);
    if (uv_is_closing((uv_handle_t *)&u->udp) || bytes.size > NET_DATAGRAM_MAX || uv_net_address(to, &address, NULL) != 0)
        return;
    (void)uv_udp_try_send(&u->udp, &part, 1, u->has_peer ? NULL : (struct sockaddr *)&address); /* not taken: lost */
}

static void net_datagram_close_(struct net_datagram *d)
{
    struct uv_datagram *u = d->impl;
    if (!uv_is_closing((uv_handle_t *)&u->udp))
        uv_close((uv_handle_t *)&u->udp, datagram_freed);
}

static bool net_segments_(struct net_conn *c, struct net_segments *ret)
{
    struct uv_conn *u = c->impl;
    uv_os_fd_t fd;
    return !u->is_local && uv_fileno((uv_handle_t *)&u->tcp, &fd) == 0 && tcp_segments(fd, ret);
}

struct uv_net *uv_net_new(uv_loop_t *uv, struct loop *loop, const struct workers *workers, struct clock *clock, struct log *log, struct net *ret)
{
    static const struct net_ops ops = {
        .listen = net_listen_,
        .port = net_port_,
        .listener_close = net_listener_close_,
        .connect = net_connect_,
        .write = net_write_,
        .read_pause = net_read_pause_,
        .close = net_close_,
        .segments = net_segments_,
        .datagram_open = net_datagram_open_,
        .datagram_send = net_datagram_send_,
        .datagram_close = net_datagram_close_,
    };
    struct uv_net *n = NEW(struct uv_net);
    n->uv = uv;
    n->loop = loop;
    n->log = log;
    uv_resolver_init(&n->resolver, uv);
    readers_init(&n->established);
    readers_init(&n->greeting);
    handshakes_init(&n->handshakes, workers, loop, clock);
    *ret = (struct net){&ops, n};
    return n;
}

uint64_t uv_net_end_iteration(struct uv_net *n)
{
    const uint64_t began_ns = n->established.share.began_ns;
    n->established.share = n->greeting.share = (struct uv_share){0};
    n->closed_count = 0;
    return began_ns;
}

void uv_net_free(struct uv_net *n)
{
    uv_resolver_release(&n->resolver);
    buf_release(&n->plain);
    buf_release(&n->record);
    buf_release(&n->wire);
    mem_free(n);
}
