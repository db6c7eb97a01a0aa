/* A TCP and UDP proxy in user space; see uv_port_proxy.h.
 *
 * Invariants:
 * - An end holds at most PIECE_BYTES, and is not read until they are sent. A slow receiver so slows the sender.
 * - Nothing is read from a client before a backend has accepted, so another backend can be tried without loss.
 * - A pair closes normally only after both EOFs were passed on. Any error resets both connections.
 * - `open` counts a pair's handles that libuv has not closed yet. A closing pair is freed when it reaches 0.
 * - A UDP client has at most one flow, and so one backend. */
#include "common/base.h"

#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/uv/uv_port_proxy.h"
#include "common/uv/uv_env.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <uv.h>

#define PIECE_BYTES 65536 /* the largest datagram, too */
#define ROUNDS_MAX 16     /* before other connections are served */
#define BACKLOG 512
#define FULL_MS 100    /* the pause while the process is out of descriptors */
#define FLOWS_MAX 4096 /* UDP clients at a time; others are ignored */
#define FLOW_SILENCE_MS 30000

struct uv_port_proxy {
    struct port_proxy_options options;
    struct env *env;
    uv_loop_t *loop;
    uv_poll_t poll;
    int fd;
    struct list pairs;
    struct timer full;
    struct map flows; /* by client */
};

/* --- sockets --- */

static struct sockaddr_in to_kernel(struct port_proxy_address a)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(a.port), .sin_addr.s_addr = htonl(a.address)};
}

static struct port_proxy_address from_kernel(const struct sockaddr_in *in)
{
    return (struct port_proxy_address){ntohl(in->sin_addr.s_addr), ntohs(in->sin_port)};
}

static int open_towards(bool udp, struct port_proxy_address to)
{
    const struct sockaddr_in in = to_kernel(to);
    const int fd = socket(AF_INET, (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&in, sizeof in) != 0 && errno != EINPROGRESS) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

/* Closes with RST, so that the client does not see a normal end. */
static void reset(int fd)
{
    const struct linger now = {.l_onoff = 1};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof now);
}

/* --- TCP --- */

enum side { CLIENT, SERVER, SIDES };

struct end {
    struct pair *pair;
    uv_poll_t poll;
    int fd;
    char *bytes; /* received from this end, not yet sent to the other */
    size_t begin, size;
    bool eof_read, eof_sent; /* EOF was read; EOF was passed on */
};

struct pair {
    struct uv_port_proxy *owner;
    struct list member;
    struct end ends[SIDES];
    struct port_proxy_address client, server;
    struct timer limit; /* the connect timeout */
    unsigned failed, open;
    bool connected, closing;
};

static void end_closed(uv_handle_t *handle)
{
    struct end *e = handle->data;
    struct pair *p = e->pair;
    mem_free(e->bytes);
    e->bytes = NULL;
    if (--p->open == 0 && p->closing)
        mem_free(p);
}

static void end_close(struct end *e)
{
    if (e->fd < 0)
        return;
    uv_close((uv_handle_t *)&e->poll, end_closed);
    (void)close(e->fd);
    e->fd = -1;
}

static void pair_close(struct pair *p, bool cut)
{
    if (p->closing)
        return;
    p->closing = true;
    list_remove(&p->member);
    loop_timer_stop(&p->owner->env->loop, &p->limit);
    for (enum side s = 0; s < SIDES; s++) {
        if (cut && p->ends[s].fd >= 0)
            reset(p->ends[s].fd);
        end_close(&p->ends[s]);
    }
}

static bool end_open(struct pair *p, enum side s, int fd)
{
    struct end *e = &p->ends[s];
    if (fd < 0 || uv_poll_init(p->owner->loop, &e->poll, fd) != 0) {
        if (fd >= 0)
            (void)close(fd);
        return false;
    }
    const int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    e->pair = p;
    e->poll.data = e;
    e->fd = fd;
    p->open++;
    return true;
}

/* Copies as much as possible now. False if the connection is broken. */
static bool carry(struct end *from, struct end *to)
{
    for (unsigned round = 0; round < ROUNDS_MAX; round++) {
        if (from->size == 0 && !from->eof_read) {
            if (from->bytes == NULL)
                from->bytes = mem_alloc(PIECE_BYTES);
            const ssize_t n = recv(from->fd, from->bytes, PIECE_BYTES, 0);
            if (n < 0)
                return errno == EAGAIN || errno == EINTR;
            from->eof_read = n == 0;
            from->begin = 0;
            from->size = (size_t)n;
        }
        if (from->size > 0) {
            const ssize_t n = send(to->fd, from->bytes + from->begin, from->size, MSG_NOSIGNAL);
            if (n < 0)
                return errno == EAGAIN || errno == EINTR;
            from->begin += (size_t)n;
            from->size -= (size_t)n;
        }
        if (from->eof_read && from->size == 0) {
            if (!from->eof_sent)
                (void)shutdown(to->fd, SHUT_WR); /* the peer may be gone, which its own read shows */
            from->eof_sent = true;
            return true;
        }
    }
    return true;
}

static void on_end(uv_poll_t *poll, int status, int events);

static void await(struct pair *p)
{
    for (enum side s = 0; s < SIDES; s++) {
        const struct end *other = &p->ends[1 - s];
        struct end *e = &p->ends[s];
        int events = (e->eof_read || e->size > 0 ? 0 : UV_READABLE) | (other->size > 0 ? UV_WRITABLE : 0);
        if (!p->connected) /* the client's input waits in the kernel */
            events = s == SERVER ? UV_WRITABLE : 0;
        if (e->size == 0 && e->bytes != NULL) { /* most connections are quiet most of the time */
            mem_free(e->bytes);
            e->bytes = NULL;
        }
        if (events == 0) /* a hang-up would wake the loop forever */
            (void)uv_poll_stop(&e->poll);
        else
            (void)uv_poll_start(&e->poll, events, on_end);
    }
}

static void pair_connect(struct pair *p);

static void server_closed(uv_handle_t *handle)
{
    struct end *e = handle->data;
    struct pair *p = e->pair;
    if (--p->open == 0 && p->closing)
        mem_free(p);
    else if (!p->closing)
        pair_connect(p);
}

static void try_another(struct pair *p)
{
    struct end *e = &p->ends[SERVER];
    p->failed++;
    uv_close((uv_handle_t *)&e->poll, server_closed); /* its handle is needed again */
    (void)close(e->fd);
    e->fd = -1;
}

static void too_late(struct timer *t) { try_another(container_of(t, struct pair, limit)); }

static void pair_connect(struct pair *p)
{
    struct uv_port_proxy *c = p->owner;
    do {
        if (!c->options.choose(c->options.arg, p->client, p->failed, &p->server)) {
            pair_close(p, true);
            return;
        }
    } while (!end_open(p, SERVER, open_towards(false, p->server)) && ++p->failed > 0);
    loop_timer_start(&c->env->loop, &p->limit, PORT_PROXY_CONNECT_MS);
    await(p);
}

static void on_end(uv_poll_t *poll, int status, int events)
{
    struct end *e = poll->data;
    struct pair *p = e->pair;
    if (p->connected) {
        (void)events; /* both directions are tried: each ends separately */
        if (!carry(&p->ends[CLIENT], &p->ends[SERVER]) || !carry(&p->ends[SERVER], &p->ends[CLIENT]))
            pair_close(p, true);
        else if (p->ends[CLIENT].eof_sent && p->ends[SERVER].eof_sent)
            pair_close(p, false);
        else
            await(p);
        return;
    }
    int error = 0;
    socklen_t size = sizeof error;
    loop_timer_stop(&p->owner->env->loop, &p->limit);
    if (status < 0 || getsockopt(e->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0) {
        try_another(p);
        return;
    }
    p->connected = true;
    await(p);
}

static void accept_some(struct uv_port_proxy *c)
{
    for (unsigned i = 0; i < ROUNDS_MAX; i++) {
        struct sockaddr_in in;
        socklen_t size = sizeof in;
        const int fd = accept4(c->fd, (struct sockaddr *)&in, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && errno != EAGAIN && errno != ECONNABORTED && errno != EINTR) {
            (void)uv_poll_stop(&c->poll); /* the waiting client would wake the loop forever */
            loop_timer_start(&c->env->loop, &c->full, FULL_MS);
        }
        if (fd < 0)
            return;
        struct pair *p = NEW(struct pair);
        p->owner = c;
        p->client = from_kernel(&in);
        p->ends[SERVER].fd = -1;
        list_init(&p->member);
        timer_init(&p->limit, too_late);
        if (!end_open(p, CLIENT, fd)) {
            mem_free(p);
            return;
        }
        list_push_back(&c->pairs, &p->member);
        pair_connect(p);
    }
}

/* --- UDP --- */

struct flow {
    struct uv_port_proxy *owner;
    struct port_proxy_address client, server;
    struct in_addr requested; /* the local address; the client ignores replies from any other */
    uv_poll_t poll;
    int fd;
    struct timer silence;
    uint64_t heard_ms;
};

static uint64_t key_of(struct port_proxy_address a) { return (uint64_t)a.address << 16 | a.port; }

static void flow_closed(uv_handle_t *handle) { mem_free(handle->data); }

static void flow_close(struct flow *f)
{
    const uint64_t key = key_of(f->client);
    (void)map_remove(&f->owner->flows, slice_of(&key, sizeof key)); /* it is this one */
    loop_timer_stop(&f->owner->env->loop, &f->silence);
    uv_close((uv_handle_t *)&f->poll, flow_closed);
    (void)close(f->fd);
}

static void look_for_silence(struct timer *t)
{
    struct flow *f = container_of(t, struct flow, silence);
    const uint64_t now_ms = clock_monotonic_ms(&f->owner->env->clock);
    if (now_ms - f->heard_ms >= FLOW_SILENCE_MS)
        flow_close(f);
    else
        loop_timer_start(&f->owner->env->loop, t, f->heard_ms + FLOW_SILENCE_MS - now_ms);
}

/* A control message that carries the local address. */
union word {
    char bytes[CMSG_SPACE(sizeof(struct in_pktinfo))];
    struct cmsghdr head;
};

static void response(const struct flow *f, char *bytes, size_t size)
{
    struct sockaddr_in to = to_kernel(f->client);
    const struct in_pktinfo from = {.ipi_spec_dst = f->requested};
    struct iovec part = {bytes, size};
    union word word = {.bytes = {0}};
    const struct msghdr m = {.msg_name = &to,
                             .msg_namelen = sizeof to,
                             .msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &word,
                             .msg_controllen = sizeof word.bytes};
    word.head = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof from), .cmsg_level = IPPROTO_IP, .cmsg_type = IP_PKTINFO};
    memcpy(CMSG_DATA(&word.head), &from, sizeof from);
    (void)sendmsg(f->owner->fd, &m, 0); /* what the kernel refuses is lost, as on any network */
}

/* Negative if nothing is queued, or an earlier reply was undeliverable. */
static ssize_t receive(int fd, char *bytes, struct sockaddr_in *ret_from, struct in_addr *ret_requested)
{
    struct iovec part = {bytes, PIECE_BYTES};
    union word word;
    struct msghdr m = {.msg_name = ret_from,
                       .msg_namelen = sizeof *ret_from,
                       .msg_iov = &part,
                       .msg_iovlen = 1,
                       .msg_control = &word,
                       .msg_controllen = sizeof word.bytes};
    const ssize_t n = recvmsg(fd, &m, 0);
    ret_requested->s_addr = 0;
    for (struct cmsghdr *c = n < 0 ? NULL : CMSG_FIRSTHDR(&m); c != NULL; c = CMSG_NXTHDR(&m, c))
        if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO) {
            struct in_pktinfo info;
            memcpy(&info, CMSG_DATA(c), sizeof info);
            *ret_requested = info.ipi_addr;
        }
    return n;
}

static void on_response(uv_poll_t *poll, int status, int events)
{
    struct flow *f = poll->data;
    SCOPED_TEXT char *bytes = mem_alloc(PIECE_BYTES);
    (void)events;
    for (unsigned i = 0; status == 0 && i < ROUNDS_MAX; i++) {
        const ssize_t n = recv(f->fd, bytes, PIECE_BYTES, 0);
        if (n < 0 && errno != EAGAIN &&
            errno != EINTR) { /* the backend is not listening: the next packet chooses again */
            flow_close(f);
            break;
        }
        if (n < 0)
            break;
        f->heard_ms = clock_monotonic_ms(&f->owner->env->clock);
        response(f, bytes, (size_t)n);
    }
}

static struct flow *flow_new(struct uv_port_proxy *c, struct port_proxy_address client)
{
    struct port_proxy_address to;
    if (c->flows.size >= FLOWS_MAX || !c->options.choose(c->options.arg, client, 0, &to))
        return NULL;
    struct flow *f = NEW(struct flow);
    *f = (struct flow){.owner = c, .client = client, .server = to, .fd = open_towards(true, to)};
    if (f->fd < 0 || uv_poll_init(c->loop, &f->poll, f->fd) != 0) {
        if (f->fd >= 0)
            (void)close(f->fd);
        mem_free(f);
        return NULL;
    }
    f->poll.data = f;
    (void)uv_poll_start(&f->poll, UV_READABLE, on_response);
    const uint64_t key = key_of(client);
    map_put(&c->flows, slice_of(&key, sizeof key), f);
    timer_init(&f->silence, look_for_silence);
    loop_timer_start(&c->env->loop, &f->silence, FLOW_SILENCE_MS);
    return f;
}

static void receive_some(struct uv_port_proxy *c)
{
    SCOPED_TEXT char *bytes = mem_alloc(PIECE_BYTES);
    for (unsigned i = 0; i < ROUNDS_MAX; i++) {
        struct sockaddr_in in;
        struct in_addr requested;
        const ssize_t n = receive(c->fd, bytes, &in, &requested);
        if (n < 0)
            break;
        const struct port_proxy_address client = from_kernel(&in);
        const uint64_t key = key_of(client);
        struct flow *f = map_get(&c->flows, slice_of(&key, sizeof key));
        if (f == NULL)
            f = flow_new(c, client);
        if (f == NULL)
            continue;
        f->requested = requested;
        f->heard_ms = clock_monotonic_ms(&c->env->clock);
        (void)send(f->fd, bytes, (size_t)n, 0); /* what the kernel refuses is lost, as on any network */
    }
}

/* --- the port --- */

static void on_port(uv_poll_t *poll, int status, int events)
{
    struct uv_port_proxy *c = poll->data;
    (void)status, (void)events;
    if (c->options.udp)
        receive_some(c);
    else
        accept_some(c);
}

static void listen_again(struct timer *t)
{
    struct uv_port_proxy *c = container_of(t, struct uv_port_proxy, full);
    (void)uv_poll_start(&c->poll, UV_READABLE, on_port);
}

int uv_port_proxy_new(struct uv_env *uv, const struct port_proxy_options *o, struct uv_port_proxy **ret,
                      uint16_t *ret_port, struct err *reterr)
{
    struct sockaddr_in in = {.sin_family = AF_INET};
    socklen_t size = sizeof in;
    const int on = 1;
    struct uv_port_proxy *c = NEW(struct uv_port_proxy);
    *c = (struct uv_port_proxy){.options = *o, .env = uv_env_env(uv), .loop = uv_env_loop(uv)};
    c->fd = socket(AF_INET, (o->udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0 || bind(c->fd, (struct sockaddr *)&in, sizeof in) != 0 || (!o->udp && listen(c->fd, BACKLOG) != 0) ||
        (o->udp && setsockopt(c->fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof on) != 0) ||
        getsockname(c->fd, (struct sockaddr *)&in, &size) != 0 || uv_poll_init(c->loop, &c->poll, c->fd) != 0) {
        const int error = errno;
        if (c->fd >= 0)
            (void)close(c->fd);
        mem_free(c);
        return err_set_errno(reterr, error, "listen on a free port");
    }
    list_init(&c->pairs);
    timer_init(&c->full, listen_again);
    c->poll.data = c;
    (void)uv_poll_start(&c->poll, UV_READABLE, on_port);
    *ret_port = ntohs(in.sin_port);
    *ret = c;
    return 0;
}

/* UDP has no close, so a client that keeps sending would otherwise stay with a removed endpoint. */
void uv_port_proxy_forget(struct uv_port_proxy *c, struct port_proxy_address gone)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->flows, &at)) != NULL;) {
        struct flow *f = e->value;
        if (f->server.address == gone.address && f->server.port == gone.port)
            flow_close(f);
    }
}

size_t uv_port_proxy_connections(struct uv_port_proxy *c, struct port_proxy_address backend, bool resets)
{
    size_t count = 0;
    LIST_FOR_EACH(node, &c->pairs)
    {
        struct pair *p = container_of(node, struct pair, member);
        if (p->server.address != backend.address || p->server.port != backend.port)
            continue;
        count++;
        if (resets)
            pair_close(p, true);
    }
    return count;
}

static void port_closed(uv_handle_t *handle) { mem_free(handle->data); }

void uv_port_proxy_free(struct uv_port_proxy *c)
{
    if (c == NULL)
        return;
    LIST_FOR_EACH(node, &c->pairs)
    pair_close(container_of(node, struct pair, member), true);
    MAP_RELEASE_WITH(&c->flows, flow_close);
    loop_timer_stop(&c->env->loop, &c->full);
    uv_close((uv_handle_t *)&c->poll, port_closed);
    (void)close(c->fd);
}
