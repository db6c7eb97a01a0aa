#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/http/http_body.h"
#include "common/http/http_dial.h"
#include "common/http/http_route.h"
#include "common/http/http_target.h"
#include "common/ip.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_links.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <uv.h>

#define LINKS_MAX 4096 /* a watch has one to itself, and there may be one for each of a thousand custom resources */
/* A handshake is a millisecond of work on both sides, so a few are made at a time. Whoever is not through after
 * OPENING_MS keeps nobody waiting: his server may be gone. */
#define OPENING_MAX 6
#define OPENING_MS 250
#define CONNECT_TIMEOUT_MS 3000
#define IDLE_MS_MAX 110000 /* servers close connections that say nothing for two minutes */
#define RECEIVE_BYTES (64 * 1024)
#define SEND_BYTES (16 * 1024)                 /* of a body, at a time: a TLS record */
#define RESPONSE_RESERVE_MAX (8 * 1024 * 1024) /* more is believed when it comes */
#define ADDRESSES_MAX 4                        /* of one name */
#define ADDRESSES_MS_MAX 30000                 /* so long a name leads where it led */
#define REASON_MAX 160
#define ENDED "the connection closed before the response was complete"

struct uv_links {
    uv_loop_t *uv;
    struct env *env;
    struct uv_share *share;
    struct map servers;       /* see key_of */
    struct list crowded;      /* those of them that somebody waits for */
    struct list idle;         /* links; who has been so for longest is first */
    struct list links, rides; /* all */
    size_t link_count, opening;
    uint64_t sequence; /* of rides and links */
    struct deferred open;
    struct buf head, plain, key; /* scratch */
    char received[RECEIVE_BYTES];
};

struct server {
    struct uv_links *all;
    char *key;
    size_t key_size;
    char *host;         /* that its certificate has to carry */
    char *dialed;       /* the host, its proxy, or the call's `address` */
    uint16_t port;      /* of `dialed` */
    struct buf connect; /* the CONNECT request for the proxy; empty: there is no proxy */
    bool is_named;      /* `dialed` is no number: its addresses are looked up, and again after a while */
    struct sockaddr_storage addresses[ADDRESSES_MAX];
    size_t address_count, address; /* address: the one to go to; those before it lead nowhere */
    uint64_t looked_up_ms;
    struct lookup *lookup; /* under way */
    struct tls *tls;       /* NULL: plain */
    struct list idle;      /* links; the one that was used last is first */
    struct list waiting;   /* rides */
    size_t waiting_count, opening;
    size_t users; /* its links, and whoever looks at it */
    struct list crowded;
};

struct lookup {
    struct server *server; /* NULL: nobody waits for it any more */
    uv_getaddrinfo_t request;
};

/* A call under way. */
struct ride {
    struct uv_links *all;
    struct server *server;
    struct http_call *call;
    struct link *link;         /* NULL: it waits, or is ending */
    struct list queue, member; /* queue: among those who wait */
    struct timer limit, silence;
    uint64_t number, heard_ms;
    bool sent;            /* once, over a connection that ended without an answer: it may have been carried out */
    struct deferred over; /* it was canceled, or */
    struct err *refused;  /* could not begin; NULL: it could */
};

struct link {
    struct uv_links *all;
    struct server *server;
    struct ride *ride;  /* NULL: idle, or not open */
    struct list member; /* of all */
    struct list idle;   /* of its server's idle ones */
    struct list age;    /* of all idle ones */
    uv_poll_t poll;
    int fd;
    size_t address; /* of its server's */
    enum link_state { LINK_CONNECTING, LINK_TUNNELING, LINK_SHAKING, LINK_OPEN, LINK_CLOSED } state;
    struct tls_session *session; /* NULL: plain */
    unsigned tls_changes;        /* of its credentials, when it was opened */
    struct timer opening;
    bool counted; /* among those that are opening */
    uint64_t number, idle_since_ms, served_round;
    unsigned rides;
    struct buf wire; /* to be sent */
    size_t wire_sent, body_sent;
    struct buf head; /* what has come of an answer's head */
    bool answering, last;
    struct http_body body;
};

/* --- which server --- */

/* An address that is a number, as of a host and a port. */
static bool address_take(struct server *s, const char *host, uint16_t port)
{
    struct sockaddr_storage *to = &s->addresses[0];
    s->address_count = uv_ip4_addr(host, port, (struct sockaddr_in *)to) == 0 ||
                       uv_ip6_addr(host, port, (struct sockaddr_in6 *)to) == 0;
    return s->address_count > 0;
}

bool uv_links_is_number(const struct http_call *c)
{
    struct http_target t;
    struct sockaddr_in6 address;
    return http_target_parse(c->url, &t) && (uv_ip4_addr(t.host, t.port, (struct sockaddr_in *)&address) == 0 ||
                                             uv_ip6_addr(t.host, t.port, &address) == 0);
}

/* What calls have in common that may share links: a host, and whom they trust to be it. */
static struct slice key_of(struct uv_links *all, const struct http_call *c, const struct http_target *t)
{
    buf_reset(&all->key);
    buf_append(&all->key, (const char *)&c->tls, sizeof c->tls);
    buf_append_char(&all->key, (char)('0' + t->secure + 2 * c->unverified + 4 * c->external));
    buf_append_slice(&all->key, t->authority);
    if (c->address != NULL)
        buf_printf(&all->key, " %s", c->address);
    if (c->tls == NULL && t->secure)
        buf_printf(&all->key, " %.*s", SLICE_ARGS(c->authorities));
    return buf_slice(&all->key);
}

static int credentials_take(struct server *s, const struct http_call *c, struct err *reterr)
{
    const struct tls_options strangers = {.verify = c->unverified ? TLS_VERIFY_NONE : TLS_VERIFY_PEER,
                                          .authorities = c->authorities,
                                          .system_authorities = !c->unverified && c->authorities.size == 0};
    if (c->tls == NULL)
        return tls_new(&strangers, &s->tls, reterr);
    s->tls = tls_ref(c->tls);
    return 0;
}

static const char *variable(const char *name, const char *other)
{
    const char *value = getenv(name);
    value = value != NULL && *value != '\0' ? value : getenv(other);
    return value != NULL ? value : "";
}

static void print_user(const char *header, struct slice user, struct buf *out);

/* Decides where the connections of a new server go. */
static int route_take(struct server *s, const struct http_call *c, const struct http_target *t, struct err *reterr)
{
    const char *proxy = c->external && c->address == NULL && t->secure ? variable("HTTPS_PROXY", "https_proxy") : "";
    const bool proxied = *proxy != '\0' && !http_route_is_direct(t, slice_str(variable("NO_PROXY", "no_proxy")));
    const char *via = proxied ? proxy : c->address;
    char *url = via == NULL ? NULL : mem_printf("%s%s", strstr(via, "://") == NULL ? "http://" : "", via);
    struct http_target dialed = *t;
    if (url != NULL && (!http_target_parse(url, &dialed) || dialed.secure)) {
        mem_free(url);
        return err_set(reterr, ERR_BAD_REQUEST, "%s",
                       proxied ? "HTTPS_PROXY must be an http:// URL" : "invalid address");
    }
    if (proxied) {
        char to[HTTP_HOST_MAX + 8];
        ip_host_port(slice_str(t->host), t->port, to, sizeof to);
        buf_printf(&s->connect, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", to, to);
        if (dialed.user.size > 0)
            print_user("Proxy-Authorization", dialed.user, &s->connect);
        buf_append_str(&s->connect, "\r\n");
    }
    s->dialed = mem_strdup(dialed.host);
    s->port = dialed.port;
    s->is_named = !address_take(s, s->dialed, s->port);
    mem_free(url);
    return 0;
}

static void server_free(struct server *s)
{
    tls_unref(s->tls);
    buf_release(&s->connect);
    mem_free(s->key);
    mem_free(s->host);
    mem_free(s->dialed);
    mem_free(s);
}

static int server_of(struct uv_links *all, const struct http_call *c, struct server **ret, struct err *reterr)
{
    struct http_target t;
    if (!http_request_is_sendable(slice_str(c->url), c->headers, c->header_count))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: invalid space or control character in the URL or a header",
                       c->method);
    if (!http_target_parse(c->url, &t))
        return err_set(reterr, ERR_BAD_REQUEST, "%s %s: invalid URL", c->method, c->url);
    const struct slice key = key_of(all, c, &t);
    *ret = map_get(&all->servers, key);
    if (*ret != NULL)
        return 0;
    struct server *s = NEW(struct server);
    int rv = t.secure ? credentials_take(s, c, reterr) : 0;
    if (rv == 0)
        rv = route_take(s, c, &t, reterr);
    if (rv != 0) {
        server_free(s);
        return err_wrap(reterr, rv, "%s %s", c->method, c->url);
    }
    s->all = all;
    s->key = mem_slice_dup(key);
    s->key_size = key.size;
    s->host = mem_strdup(t.host);
    list_init(&s->idle);
    list_init(&s->waiting);
    list_init(&s->crowded);
    map_put(&all->servers, key, s);
    *ret = s;
    return 0;
}

static void server_leave(struct server *s)
{
    if (s->users > 0 || s->waiting_count > 0)
        return;
    map_remove(&s->all->servers, slice_of(s->key, s->key_size));
    server_free(s);
}

/* --- rides --- */

static void queue_leave(struct ride *r)
{
    struct server *s = r->server;
    if (list_empty(&r->queue))
        return;
    list_remove(&r->queue);
    if (--s->waiting_count == 0)
        list_remove(&s->crowded);
}

static void queue_join(struct ride *r, bool first)
{
    struct server *s = r->server;
    if (first)
        list_push_front(&s->waiting, &r->queue);
    else
        list_push_back(&s->waiting, &r->queue);
    if (s->waiting_count++ == 0)
        list_push_back(&s->all->crowded, &s->crowded);
    loop_defer(&s->all->env->loop, &s->all->open);
}

static void ride_free(struct ride *r)
{
    struct loop *loop = &r->all->env->loop;
    loop_timer_stop(loop, &r->limit);
    loop_timer_stop(loop, &r->silence);
    loop_undefer(loop, &r->over);
    list_remove(&r->member);
    r->call->impl = NULL;
    mem_free(r->refused);
    mem_free(r);
}

/* It has left its link and its queue. */
static void ride_end(struct ride *r, int status, const struct err *why)
{
    struct http_call *c = r->call;
    ride_free(r);
    c->done(c, status, why);
}

static void link_close(struct link *l);

static void ride_leave(struct ride *r)
{
    struct link *l = r->link;
    struct server *s = r->server;
    r->link = NULL;
    if (l != NULL) {
        l->ride = NULL;
        link_close(l); /* its answer may still come */
    } else if (!list_empty(&r->queue)) {
        queue_leave(r);
        server_leave(s);
    }
}

static void ride_fail(struct ride *r, int status, const char *reason)
{
    struct err why;
    (void)err_set(&why, status, "%s %s: %s", r->call->method, r->call->url, reason);
    ride_leave(r);
    ride_end(r, status, &why);
}

static void too_long(struct timer *t)
{
    ride_fail(container_of(t, struct ride, limit), ERR_TIMEOUT, "timed out waiting for the response");
}

static void look_for_silence(struct timer *t)
{
    struct ride *r = container_of(t, struct ride, silence);
    const uint64_t now_ms = clock_monotonic_ms(&r->all->env->clock), until_ms = r->heard_ms + r->call->silence_ms;
    if (now_ms < until_ms)
        loop_timer_start(&r->all->env->loop, t, until_ms - now_ms);
    else
        ride_fail(r, ERR_TIMEOUT, "timed out waiting for data");
}

static void run_over(struct deferred *d)
{
    struct ride *r = container_of(d, struct ride, over);
    if (r->refused == NULL) {
        ride_fail(r, ERR_CANCELED, "canceled");
        return;
    }
    const struct err why = *r->refused;
    ride_end(r, why.code, &why);
}

/* --- links --- */

static void link_freed(uv_handle_t *handle)
{
    struct link *l = handle->data;
    buf_release(&l->wire);
    buf_release(&l->head); /* whoever closed it may have been reading there */
    mem_free(l);
}

static void count_out(struct link *l)
{
    if (!l->counted)
        return;
    l->counted = false;
    l->server->opening--;
    if (l->all->opening-- == OPENING_MAX && !list_empty(&l->all->crowded))
        loop_defer(&l->all->env->loop, &l->all->open);
}

static void link_close(struct link *l)
{
    struct server *s = l->server;
    if (l->state == LINK_CLOSED)
        return;
    count_out(l);
    l->state = LINK_CLOSED;
    loop_timer_stop(&l->all->env->loop, &l->opening);
    list_remove(&l->member);
    list_remove(&l->idle);
    list_remove(&l->age);
    tls_session_free(l->session);
    l->session = NULL;
    uv_close((uv_handle_t *)&l->poll, link_freed);
    (void)close(l->fd);
    l->all->link_count--;
    s->users--;
    if (!list_empty(&l->all->crowded))
        loop_defer(&l->all->env->loop, &l->all->open);
    server_leave(s);
}

static void link_ready(uv_poll_t *poll, int status, int events);

static void wait_for(struct link *l, int events) { (void)uv_poll_start(&l->poll, events, link_ready); }

/* The body as it can be sent, a piece at a time. */
static bool next_piece(struct link *l)
{
    struct err why;
    if (l->ride == NULL || l->body_sent == l->ride->call->body.size)
        return false;
    struct slice piece = slice_from(l->ride->call->body, l->body_sent);
    piece.size = MIN(piece.size, (size_t)SEND_BYTES);
    l->body_sent += piece.size;
    if (l->session == NULL)
        buf_append_slice(&l->wire, piece);
    else if (tls_session_send(l->session, piece, &l->wire, &why) != 0)
        return false; /* the other side has ended it, which the next read tells */
    return true;
}

/* Calls nobody back: an end is told by the next read. */
static void push(struct link *l)
{
    while (l->wire.size > 0 || next_piece(l)) {
        const ssize_t n = send(l->fd, l->wire.data + l->wire_sent, l->wire.size - l->wire_sent, MSG_NOSIGNAL);
        if (n < 0 && errno == EAGAIN)
            wait_for(l, UV_READABLE | UV_WRITABLE);
        if (n < 0)
            return;
        l->wire_sent += (size_t)n;
        if (l->wire_sent < l->wire.size)
            continue;
        buf_release(&l->wire); /* thousands may be idle */
        l->wire_sent = 0;
    }
}

static bool has_header(const struct http_call *c, const char *name)
{
    return http_header_get(c->headers, c->header_count, name).data != NULL;
}

static void print_user(const char *header, struct slice user, struct buf *out)
{
    struct buf plain = {0};
    if (http_percent_decode(user, false, &plain) == 0) { /* else it names nobody */
        buf_printf(out, "%s: Basic ", header);
        base64_append(out, buf_slice(&plain));
        buf_append_str(out, "\r\n");
    }
    buf_release(&plain);
}

static void print_request(const struct http_call *c, const struct http_target *t, struct buf *out)
{
    const bool tells_size = c->body.size > 0 || (strcmp(c->method, "GET") != 0 && strcmp(c->method, "DELETE") != 0 &&
                                                 strcmp(c->method, "HEAD") != 0);
    buf_append_str(out, c->method);
    buf_append_str(out, t->path.size > 0 && t->path.data[0] == '/' ? " " : " /");
    buf_append_slice(out, t->path);
    buf_append_str(out, " HTTP/1.1\r\n");
    if (!has_header(c, "Host")) {
        buf_append_str(out, "Host: ");
        buf_append_slice(out, t->authority);
        buf_append_str(out, "\r\n");
    }
    if (t->user.size > 0 && !has_header(c, "Authorization"))
        print_user("Authorization", t->user, out);
    for (size_t i = 0; i < c->header_count; i++) {
        buf_append_slice(out, c->headers[i].name);
        buf_append_str(out, ": ");
        buf_append_slice(out, c->headers[i].value);
        buf_append_str(out, "\r\n");
    }
    if (tells_size)
        buf_printf(out, "Content-Length: %zu\r\n", c->body.size);
    buf_append_str(out, "\r\n");
}

/* Calls nobody back. */
static void link_take(struct link *l, struct ride *r)
{
    const struct http_call *c = r->call;
    struct buf *head = &l->all->head;
    struct http_target t;
    struct err why;
    (void)http_target_parse(c->url, &t); /* it was one when the call came */
    queue_leave(r);
    list_remove(&l->idle);
    list_remove(&l->age);
    uv_ref((uv_handle_t *)&l->poll); /* an open call keeps the loop alive */
    l->ride = r;
    r->link = l;
    l->rides++;
    l->answering = l->last = false;
    buf_reset(head);
    print_request(c, &t, head);
    l->body_sent = head->size + c->body.size <= SEND_BYTES ? c->body.size : 0; /* most go as one record */
    buf_append_slice(head, slice_of(c->body.data, l->body_sent));
    if (l->session == NULL)
        buf_append_slice(&l->wire, buf_slice(head));
    else
        (void)tls_session_send(l->session, buf_slice(head), &l->wire, &why); /* the next read tells, too */
    push(l);
}

static bool is_fresh(const struct link *l)
{
    const struct tls *tls = l->server->tls;
    return clock_monotonic_ms(&l->all->env->clock) - l->idle_since_ms < IDLE_MS_MAX &&
           (tls == NULL || tls_own(tls).changes == l->tls_changes);
}

/* As many of those who wait as there are free links. Calls nobody back. */
static void serve(struct server *s)
{
    while (!list_empty(&s->waiting) && !list_empty(&s->idle)) {
        struct link *l = LIST_FIRST(&s->idle, struct link, idle);
        if (is_fresh(l))
            link_take(l, LIST_FIRST(&s->waiting, struct ride, queue));
        else
            link_close(l); /* somebody waits: the server stays */
    }
}

static void link_rests(struct link *l)
{
    l->idle_since_ms = clock_monotonic_ms(&l->all->env->clock);
    buf_release(&l->head);
    list_push_front(&l->server->idle, &l->idle);
    list_push_back(&l->all->idle, &l->age);
    uv_unref((uv_handle_t *)&l->poll);
    serve(l->server);
}

/* --- opening --- */

/* Who has waited for as long as it took to find out is told; others may be luckier. */
static void fail_waiting(struct server *s, uint64_t number, int status, const char *reason)
{
    struct ride *r;
    s->users++;
    while ((r = LIST_FIRST(&s->waiting, struct ride, queue)) != NULL && r->number < number)
        ride_fail(r, r->sent ? ERR_EOF : status, reason);
    s->users--;
    server_leave(s);
}

/* Of a name's addresses some may lead nowhere. */
static bool has_another(struct server *s, size_t tried)
{
    if (!s->is_named)
        return false;
    if (tried == s->address && ++s->address >= s->address_count) {
        s->address = s->address_count = 0; /* they are looked up anew */
        return false;
    }
    loop_defer(&s->all->env->loop, &s->all->open);
    return true;
}

static void opening_failed(struct link *l, int status, const char *reason)
{
    if (l->state != LINK_CONNECTING || !has_another(l->server, l->address))
        fail_waiting(l->server, l->number, status, reason);
    link_close(l);
}

static void connect_reason(int number, char ret[REASON_MAX])
{
    const char *text = number == EHOSTUNREACH ? "no route to host" : uv_strerror(-number);
    (void)snprintf(ret, REASON_MAX, "connect: %s", text); /* fits */
}

static void opened(struct link *l)
{
    count_out(l);
    l->state = LINK_OPEN;
    loop_timer_stop(&l->all->env->loop, &l->opening);
    link_rests(l);
}

static void handshake_begin(struct link *l)
{
    struct err why;
    l->state = LINK_SHAKING;
    l->tls_changes = tls_own(l->server->tls).changes;
    l->session = tls_session_new(l->server->tls, TLS_CLIENT, l->server->host);
    if (tls_session_start(l->session, &l->wire, &why) != 0)
        opening_failed(l, ERR_TLS, why.message);
    else
        push(l);
}

/* Takes the proxy's response to CONNECT. Nothing follows it, because a TLS client speaks first. */
static void take_tunnel(struct link *l, struct slice bytes)
{
    struct http_header headers[HTTP_DIAL_HEADERS_MAX];
    char reason[REASON_MAX];
    size_t count;
    int status = 0;
    buf_append_slice(&l->head, bytes);
    const int size = http_head_parse(buf_slice(&l->head), &status, headers, ARRAY_LEN(headers), &count);
    if (size > 0 && status == 200) {
        buf_release(&l->head);
        handshake_begin(l);
    } else if (size != 0) {
        (void)snprintf(reason, sizeof reason, "proxyconnect: the proxy responded with status %d", status); /* fits */
        opening_failed(l, ERR_CONNECT, size < 0 ? "proxyconnect: the response is not HTTP" : reason);
    }
}

static void connected(struct link *l)
{
    char reason[REASON_MAX];
    int number = 0;
    socklen_t size = sizeof number;
    if (getsockopt(l->fd, SOL_SOCKET, SO_ERROR, &number, &size) != 0)
        number = errno;
    if (number != 0) {
        connect_reason(number, reason);
        opening_failed(l, ERR_CONNECT, reason);
        return;
    }
    wait_for(l, UV_READABLE);
    if (l->server->tls == NULL) {
        opened(l);
    } else if (l->server->connect.size == 0) {
        handshake_begin(l);
    } else {
        l->state = LINK_TUNNELING;
        buf_append_slice(&l->wire, buf_slice(&l->server->connect));
        push(l);
    }
}

static void opening_takes_long(struct timer *t)
{
    struct link *l = container_of(t, struct link, opening);
    if (l->counted) {
        count_out(l);
        loop_timer_start(&l->all->env->loop, t, CONNECT_TIMEOUT_MS - OPENING_MS);
    } else {
        opening_failed(l, ERR_TIMEOUT, "timed out while connecting");
    }
}

/* 0, or an errno. */
static int link_open(struct server *s)
{
    struct uv_links *all = s->all;
    const struct sockaddr_storage *address = &s->addresses[s->address];
    const socklen_t size = address->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    const int fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)); /* it works without both */
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    if (connect(fd, (const struct sockaddr *)address, size) != 0 && errno != EINPROGRESS) {
        const int number = errno;
        (void)close(fd);
        return number;
    }
    struct link *l = NEW(struct link);
    l->all = all;
    l->server = s;
    l->fd = fd;
    l->address = s->address;
    l->number = ++all->sequence;
    l->counted = true;
    l->poll.data = l;
    list_push_back(&all->links, &l->member);
    list_init(&l->idle);
    list_init(&l->age);
    timer_init(&l->opening, opening_takes_long);
    all->link_count++;
    all->opening++;
    s->users++;
    s->opening++;
    if (uv_poll_init_socket(all->uv, &l->poll, fd) != 0)
        PANIC("a new socket cannot be polled");
    wait_for(l, UV_WRITABLE);
    loop_timer_start(&all->env->loop, &l->opening, OPENING_MS);
    return 0;
}

static void looked_up(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct lookup *l = container_of(request, struct lookup, request);
    struct server *s = l->server;
    mem_free(l);
    if (s == NULL) {
        uv_freeaddrinfo(found);
        return;
    }
    s->lookup = NULL;
    s->looked_up_ms = clock_monotonic_ms(&s->all->env->clock);
    s->address = s->address_count = 0;
    for (const struct addrinfo *a = status == 0 ? found : NULL; a != NULL && s->address_count < ADDRESSES_MAX;
         a = a->ai_next)
        memcpy(&s->addresses[s->address_count++], a->ai_addr, a->ai_addrlen);
    uv_freeaddrinfo(found);
    if (s->address_count > 0) {
        loop_defer(&s->all->env->loop, &s->all->open);
    } else {
        char reason[HTTP_HOST_MAX + REASON_MAX];
        (void)snprintf(reason, sizeof reason, "lookup %s: %s", s->dialed,
                       status == UV_EAI_NONAME ? "no such host" : uv_strerror(status)); /* fits */
        fail_waiting(s, ++s->all->sequence, ERR_CONNECT, reason);
    }
    s->users--;
    server_leave(s);
}

/* True: it is known where the server is. Else it is being looked up. */
static bool is_found(struct server *s)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char port[8];
    if (!s->is_named ||
        (s->address_count > 0 && clock_monotonic_ms(&s->all->env->clock) - s->looked_up_ms < ADDRESSES_MS_MAX))
        return true;
    if (s->lookup != NULL)
        return false;
    s->lookup = NEW(struct lookup);
    s->lookup->server = s;
    s->users++;
    (void)snprintf(port, sizeof port, "%u", s->port); /* fits */
    const int rv = uv_getaddrinfo(s->all->uv, &s->lookup->request, looked_up, s->dialed, port, &hints);
    if (rv != 0) /* a name that nobody can have */
        looked_up(&s->lookup->request, rv, NULL);
    return false;
}

/* Every server that somebody waits for gets one more link, the rest in the next turn. */
static void open_some(struct deferred *d)
{
    struct uv_links *all = container_of(d, struct uv_links, open);
    size_t left = 0;
    LIST_FOR_EACH(node, &all->crowded)
    left++;
    for (; left > 0 && all->opening < OPENING_MAX && !list_empty(&all->crowded); left--) {
        struct server *s = LIST_FIRST(&all->crowded, struct server, crowded);
        list_remove(&s->crowded);
        list_push_back(&all->crowded, &s->crowded);
        if (s->opening >= s->waiting_count || !is_found(s))
            continue;
        if (all->link_count >= LINKS_MAX && !list_empty(&all->idle))
            link_close(LIST_FIRST(&all->idle, struct link, age));
        if (all->link_count >= LINKS_MAX)
            return; /* until one is closed */
        const int number = link_open(s);
        if (number != 0 && !has_another(s, s->address)) {
            char reason[REASON_MAX];
            connect_reason(number, reason);
            fail_waiting(s, ++all->sequence, ERR_CONNECT, reason);
        }
        loop_defer(&all->env->loop, &all->open);
    }
}

/* --- answers --- */

/* The whole answer is there. */
static void answered(struct link *l, bool more)
{
    struct ride *r = l->ride;
    const bool sent = l->wire.size == 0 && l->body_sent == r->call->body.size;
    l->ride = NULL;
    r->link = NULL;
    if (sent && !more && !l->last && l->body.framing != HTTP_BODY_TO_END)
        link_rests(l);
    else
        link_close(l);
    ride_end(r, 0, NULL);
}

/* What came last of an answer, or what ended it. */
static void hung_up(struct link *l, const char *reason)
{
    struct ride *r = l->ride;
    if (l->state != LINK_OPEN) {
        opening_failed(l, ERR_CONNECT, reason);
    } else if (r == NULL) {
        link_close(l);
    } else if (l->answering && l->body.framing == HTTP_BODY_TO_END) {
        answered(l, false);
    } else if (l->rides > 1 && !l->answering && l->head.size == 0 && strcmp(r->call->method, "POST") != 0 &&
               strcmp(r->call->method, "PATCH") != 0) {
        /* The server had closed it, or was about to. What makes something might be made twice. */
        r->sent = true;
        r->link = NULL;
        l->ride = NULL;
        queue_join(r, true);
        link_close(l);
    } else {
        ride_fail(r, ERR_EOF, reason);
    }
}

/* Takes a head from the front of *bytes. False: there is no whole one yet, or the call has ended. */
static bool take_head(struct link *l, struct slice *bytes)
{
    struct http_header headers[HTTP_DIAL_HEADERS_MAX];
    struct http_call *c = l->ride->call;
    size_t count;
    int status;
    const bool kept = l->head.size > 0;
    if (kept)
        buf_append_slice(&l->head, *bytes);
    const struct slice all = kept ? buf_slice(&l->head) : *bytes;
    const int size = http_head_parse(all, &status, headers, ARRAY_LEN(headers), &count);
    if (size == 0) {
        if (!kept)
            buf_append_slice(&l->head, *bytes);
        return false;
    }
    if (size < 0 || http_body_init(&l->body, c->method, status, headers, count) != 0) {
        ride_fail(l->ride, ERR_IO, "the response is not valid HTTP");
        return false;
    }
    *bytes = slice_from(all, (size_t)size);
    if (status < 200) { /* the answer comes after it */
        if (kept) {
            buf_consume(&l->head, (size_t)size);
            *bytes = (struct slice){NULL, 0};
        }
        return l->head.size + bytes->size > 0;
    }
    const struct slice connection = http_header_get(headers, count, "Connection");
    l->answering = true;
    l->last = http_token_listed(connection, "close") ||
              http_token_listed(http_header_get(c->headers, c->header_count, "Connection"), "close") ||
              (slice_has_prefix(all, SLICE("HTTP/1.0")) && !http_token_listed(connection, "keep-alive"));
    c->http_status = status;
    buf_reset(&c->content_type);
    buf_append_slice(&c->content_type, http_header_get(headers, count, "Content-Type"));
    if (c->location != NULL) {
        buf_reset(c->location);
        buf_append_slice(c->location, http_header_get(headers, count, "Location"));
    }
    return true;
}

/* The call may end in it. */
static void give(struct ride *r, const struct http_body *body, struct slice piece)
{
    struct http_call *c = r->call;
    if (c->on_data != NULL) {
        c->on_data(c, piece);
        return;
    }
    if (c->response.size + piece.size > (c->body_bytes_max != 0 ? c->body_bytes_max : HTTP_BODY_MAX)) {
        ride_fail(r, ERR_TOO_LARGE, "the response is too large");
        return;
    }
    if (c->response.size == 0 && body->framing == HTTP_BODY_LENGTH && body->left <= RESPONSE_RESERVE_MAX)
        buf_reserve(&c->response,
                    piece.size + (size_t)body->left); /* else it would be copied each time it has doubled */
    buf_append_slice(&c->response, piece);
}

static void take(struct link *l, struct slice bytes)
{
    if (l->ride != NULL && l->ride->call->silence_ms != 0)
        l->ride->heard_ms = clock_monotonic_ms(&l->all->env->clock);
    while (l->ride != NULL && (l->answering || take_head(l, &bytes))) {
        struct slice piece = {NULL, 0};
        if (!l->answering)
            continue;
        if (http_body_take(&l->body, &bytes, &piece) != 0) {
            ride_fail(l->ride, ERR_IO, "the response is not valid HTTP");
            return;
        }
        if (piece.size > 0)
            give(l->ride, &l->body, piece);
        if (l->ride == NULL)
            return;
        if (l->body.done) {
            answered(l, bytes.size > 0);
            return;
        }
        if (bytes.size == 0)
            return;
    }
    if (l->ride == NULL && l->state == LINK_OPEN && bytes.size > 0)
        link_close(l); /* nobody has asked */
}

static void take_tls(struct link *l, struct slice bytes)
{
    struct buf plain = l->all->plain;
    struct err why;
    bool open = false;
    l->all->plain = (struct buf){0};
    const int rv = tls_session_receive(l->session, bytes, &plain, &l->wire, &open, &why);
    if (open && l->state == LINK_SHAKING)
        opened(l);
    if (plain.size > 0)
        take(l, buf_slice(&plain));
    if (l->state == LINK_SHAKING && rv != 0)
        opening_failed(l, rv, why.message);
    else if (l->state != LINK_CLOSED && rv != 0)
        hung_up(l, rv == ERR_EOF ? ENDED : why.message);
    else if (l->state != LINK_CLOSED)
        push(l);
    buf_reset(&plain);
    buf_release(&l->all->plain);
    l->all->plain = plain;
}

/* True: something came, and there may be more. */
static bool receive(struct link *l)
{
    const ssize_t n = recv(l->fd, l->all->received, sizeof l->all->received, 0);
    if (n > 0 && l->state == LINK_TUNNELING)
        take_tunnel(l, slice_of(l->all->received, (size_t)n));
    else if (n > 0 && l->session != NULL)
        take_tls(l, slice_of(l->all->received, (size_t)n));
    else if (n > 0)
        take(l, slice_of(l->all->received, (size_t)n));
    else if (n == 0 || errno != EAGAIN)
        hung_up(l, n == 0 ? ENDED : uv_strerror(-errno));
    return n > 0;
}

static void link_ready(uv_poll_t *poll, int status, int events)
{
    struct link *l = poll->data;
    if (status == 0 && !uv_share_take(l->all->share, l->all->uv, &l->served_round))
        return;
    if (l->state == LINK_CONNECTING) {
        connected(l);
        return;
    }
    if (status != 0) { /* it is broken, and libuv will not name it again */
        while (l->state != LINK_CLOSED && receive(l)) {
        }
        if (l->state != LINK_CLOSED)
            hung_up(l, ENDED);
        return;
    }
    if (events & UV_WRITABLE) {
        wait_for(l, UV_READABLE);
        push(l);
    }
    if (events & UV_READABLE)
        receive(l);
}

/* --- calls --- */

void uv_links_start(struct uv_links *all, struct http_call *c)
{
    struct err why;
    struct ride *r = NEW(struct ride);
    r->all = all;
    r->call = c;
    if (server_of(all, c, &r->server, &why) != 0)
        r->refused = mem_dup(&why, sizeof why);
    r->number = ++all->sequence;
    list_init(&r->queue);
    list_push_back(&all->rides, &r->member);
    timer_init(&r->limit, too_long);
    timer_init(&r->silence, look_for_silence);
    deferred_init(&r->over, run_over);
    c->impl = r;
    c->http_status = 0;
    if (r->refused != NULL) {
        loop_defer(&all->env->loop, &r->over);
        return;
    }
    if (c->timeout_ms != 0)
        loop_timer_start(&all->env->loop, &r->limit, c->timeout_ms);
    if (c->silence_ms != 0) {
        r->heard_ms = clock_monotonic_ms(&all->env->clock);
        loop_timer_start(&all->env->loop, &r->silence, c->silence_ms);
    }
    queue_join(r, false);
    serve(r->server);
}

void uv_links_cancel(struct http_call *c)
{
    struct ride *r = c->impl;
    if (r == NULL)
        return;
    ride_leave(r);
    loop_timer_stop(&r->all->env->loop, &r->limit);
    loop_timer_stop(&r->all->env->loop, &r->silence);
    loop_defer(&r->all->env->loop, &r->over);
}

struct uv_links *uv_links_new(struct uv_env *uv, struct uv_share *share)
{
    struct uv_links *all = NEW(struct uv_links);
    all->uv = uv_env_loop(uv);
    all->env = uv_env_env(uv);
    all->share = share;
    list_init(&all->crowded);
    list_init(&all->idle);
    list_init(&all->links);
    list_init(&all->rides);
    deferred_init(&all->open, open_some);
    return all;
}

void uv_links_free(struct uv_links *all)
{
    LIST_FOR_EACH(node, &all->rides)
    {
        struct ride *r = container_of(node, struct ride, member);
        ride_leave(r);
        ride_free(r);
    }
    LIST_FOR_EACH(node, &all->links)
    link_close(container_of(node, struct link, member));
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&all->servers, &i)) != NULL;) { /* what is left waits for its addresses */
        struct server *s = e->value;
        (void)uv_cancel((uv_req_t *)&s->lookup->request); /* if it has begun it ends by itself */
        s->lookup->server = NULL;
        s->users--;
        server_leave(s);
    }
    loop_undefer(&all->env->loop, &all->open);
    map_release(&all->servers);
    buf_release(&all->head);
    buf_release(&all->plain);
    buf_release(&all->key);
    mem_free(all);
}
