#include "common/base.h"

#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/nft/conntrack.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack_tcp.h>
#include <sys/socket.h>
#include <sys/time.h>

#define PROTOCOL_TCP 6
#define PROTOCOL_UDP 17
#define REQUEST_BYTES 4096 /* nfct_nlmsg_build checks no size; an entry has less than 1 KiB */
#define ANSWER_BYTES 65536
#define ANSWER_WAIT_S 2

/* --- what is stale --- */

enum known { KNOWN_NOT, KNOWN_SERVICE, KNOWN_SPARED, KNOWN_SERVES, KNOWN_LEFT };

static void know(struct conntrack_changes *c, const struct conntrack_flow *f, enum known what)
{
    map_put(&c->flows, slice_of(f, sizeof *f), (void *)(uintptr_t)what);
}

static enum known known(const struct conntrack_changes *c, struct conntrack_flow f)
{
    return (enum known)(uintptr_t)map_get(&c->flows, slice_of(&f, sizeof f));
}

void conntrack_service(struct conntrack_changes *c, const struct ip *service, uint16_t port)
{
    know(c, &(struct conntrack_flow){.service = *service, .service_port = port}, KNOWN_SERVICE);
}

void conntrack_spare_service(struct conntrack_changes *c, const struct ip *service, uint16_t port)
{
    know(c, &(struct conntrack_flow){.service = *service, .service_port = port}, KNOWN_SPARED);
}

void conntrack_endpoint(struct conntrack_changes *c, const struct conntrack_flow *flow, bool serves)
{
    know(c, flow, serves ? KNOWN_SERVES : KNOWN_LEFT);
}

void conntrack_release(struct conntrack_changes *c) { map_release(&c->flows); }

/* A service's address is the proxy's alone: whatever does not lead to one of its endpoints is stale. The port of a node
 * port may be used by others at other addresses; there a flow that is only masqueraded stays. One that nobody has
 * translated loses nothing. The endpoint of a stale flow may be unknown: it may have left while netproxy was down. */
bool conntrack_is_stale(const struct conntrack_changes *c, const struct conntrack_tuple *original,
                        const struct conntrack_tuple *reply)
{
    struct conntrack_flow f = {.service = original->destination, .service_port = original->destination_port};
    if (original->protocol != PROTOCOL_UDP)
        return false;
    const bool by_port = known(c, f) == KNOWN_NOT;
    if (by_port)
        f.service = (struct ip){.size = 0};
    if (known(c, f) != KNOWN_SERVICE)
        return false;
    if (by_port && ip_order(&reply->source, &original->destination) == 0 && reply->source_port == original->destination_port)
        return ip_order(&reply->destination, &original->source) == 0 && reply->destination_port == original->source_port;
    f.endpoint = reply->source;
    f.endpoint_port = reply->source_port;
    return known(c, f) != KNOWN_SERVES;
}

/* --- the kernel's attributes --- */

static struct ip address_of(const struct nf_conntrack *entry, enum nf_conntrack_attr v4, enum nf_conntrack_attr v6)
{
    const bool is_v6 = nfct_attr_is_set(entry, v6) > 0;
    const void *bytes = nfct_get_attr(entry, is_v6 ? v6 : v4);
    struct ip address = {.size = bytes == NULL ? 0 : is_v6 ? 16 : 4};
    if (bytes != NULL)
        memcpy(address.bytes, bytes, address.size);
    return address;
}

static struct conntrack_tuple original_of(const struct nf_conntrack *entry)
{
    return (struct conntrack_tuple){.source = address_of(entry, ATTR_ORIG_IPV4_SRC, ATTR_ORIG_IPV6_SRC),
                                    .destination = address_of(entry, ATTR_ORIG_IPV4_DST, ATTR_ORIG_IPV6_DST),
                                    .source_port = ntohs(nfct_get_attr_u16(entry, ATTR_ORIG_PORT_SRC)),
                                    .destination_port = ntohs(nfct_get_attr_u16(entry, ATTR_ORIG_PORT_DST)),
                                    .protocol = nfct_get_attr_u8(entry, ATTR_ORIG_L4PROTO)};
}

static struct conntrack_tuple reply_of(const struct nf_conntrack *entry)
{
    return (struct conntrack_tuple){.source = address_of(entry, ATTR_REPL_IPV4_SRC, ATTR_REPL_IPV6_SRC),
                                    .destination = address_of(entry, ATTR_REPL_IPV4_DST, ATTR_REPL_IPV6_DST),
                                    .source_port = ntohs(nfct_get_attr_u16(entry, ATTR_REPL_PORT_SRC)),
                                    .destination_port = ntohs(nfct_get_attr_u16(entry, ATTR_REPL_PORT_DST)),
                                    .protocol = nfct_get_attr_u8(entry, ATTR_REPL_L4PROTO)};
}

static void entry_free(struct nf_conntrack **entry) { nfct_destroy(*entry); }

/* --- netlink --- */

/* The values of CTA_FILTER_ORIG_FLAGS, which the kernel's headers lack. */
enum { BY_DESTINATION = 1 << 1, BY_PROTOCOL = 1 << 3, BY_DESTINATION_PORT = 1 << 5 };

/* Some kernels invert the comparison of IPv6 addresses, so those are not filtered. */
static void filter_put(struct nlmsghdr *m, enum ip_family family)
{
    struct nlattr *filter = mnl_attr_nest_start(m, CTA_FILTER);
    mnl_attr_put_u32(m, CTA_FILTER_ORIG_FLAGS, BY_PROTOCOL | BY_DESTINATION_PORT | (family == IP_V4 ? BY_DESTINATION : 0));
    mnl_attr_put_u32(m, CTA_FILTER_REPLY_FLAGS, 0);
    mnl_attr_nest_end(m, filter);
}

/* `entry` may be NULL. In a dump, it selects by its protocol and its destination. */
static bool request(struct mnl_socket *socket, enum ip_family family, unsigned type, unsigned flags, const struct nf_conntrack *entry)
{
    _Alignas(struct nlmsghdr) char bytes[REQUEST_BYTES];
    struct nlmsghdr *m = mnl_nlmsg_put_header(bytes);
    struct nfgenmsg *general = mnl_nlmsg_put_extra_header(m, sizeof *general);
    m->nlmsg_type = (uint16_t)(NFNL_SUBSYS_CTNETLINK << 8 | type);
    m->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
    general->nfgen_family = family == IP_V6 ? AF_INET6 : AF_INET;
    if (entry != NULL && nfct_nlmsg_build(m, entry) < 0)
        return false;
    if (entry != NULL && flags == NLM_F_DUMP)
        filter_put(m, family);
    return mnl_socket_sendto(socket, m, m->nlmsg_len) >= 0;
}

/* Reads one datagram. 1: more to come; 0: the end; negative errno. */
static int answer(struct mnl_socket *socket, mnl_cb_t each, void *arg)
{
    char *bytes = mem_alloc(ANSWER_BYTES);
    const ssize_t n = mnl_socket_recvfrom(socket, bytes, ANSWER_BYTES);
    int rv = n < 0 ? MNL_CB_ERROR : mnl_cb_run(bytes, (size_t)n, 0, 0, each, arg);
    rv = rv < 0 ? -errno : rv;
    mem_free(bytes);
    return rv;
}

struct reading {
    const struct conntrack_work *work;
    bool (*is_gone)(void *arg, const struct ip *address); /* NULL: the work's changes decide */
    void *arg;
    size_t found;
    bool failed; /* to forget an entry */
};

static bool is_unwanted(const struct reading *r, const struct nf_conntrack *entry)
{
    const struct conntrack_tuple original = original_of(entry), reply = reply_of(entry);
    if (r->is_gone == NULL)
        return conntrack_is_stale(&r->work->changes, &original, &reply);
    return r->is_gone(r->arg, &original.source) || r->is_gone(r->arg, &reply.source);
}

static int forget_if_stale(const struct nlmsghdr *m, void *arg)
{
    struct reading *r = arg;
    const struct conntrack_work *w = r->work;
    SCOPED(entry_free) struct nf_conntrack *entry = nfct_new();
    if (entry == NULL)
        PANIC("out of memory for a connection%s", "");
    if (nfct_nlmsg_parse(m, entry) < 0 || !is_unwanted(r, entry))
        return MNL_CB_OK;
    const int rv = request(w->writer, w->family, IPCTNL_MSG_CT_DELETE, NLM_F_ACK, entry) ? answer(w->writer, NULL, NULL) : -EIO;
    r->failed = rv < 0 && rv != -ENOENT; /* ENOENT: it has run out meanwhile */
    r->found++;
    return r->failed ? MNL_CB_STOP : MNL_CB_OK;
}

/* --- piece by piece --- */

static bool open_socket(struct mnl_socket **ret)
{
    struct timeval wait = {.tv_sec = ANSWER_WAIT_S};
    *ret = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
    return *ret != NULL && setsockopt(mnl_socket_get_fd(*ret), SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) == 0;
}

static void end_reading(struct conntrack_work *w)
{
    if (w->reader != NULL)
        (void)mnl_socket_close(w->reader);
    if (w->writer != NULL)
        (void)mnl_socket_close(w->writer);
    w->reader = w->writer = NULL;
}

static bool begin_reading(struct conntrack_work *w)
{
    w->again = false;
    return open_socket(&w->reader) && open_socket(&w->writer) && request(w->reader, w->family, IPCTNL_MSG_CT_GET, NLM_F_DUMP, NULL);
}

void conntrack_work_add(struct conntrack_work *w, struct conntrack_changes *c)
{
    struct map_entry *e;
    if (w->changes.flows.size == 0) {
        conntrack_release(&w->changes);
        w->changes = *c;
        *c = (struct conntrack_changes){0};
        return;
    }
    w->again = w->again || c->flows.size > 0;
    for (size_t at = 0; (e = map_next(&c->flows, &at)) != NULL;)
        map_put(&w->changes.flows, map_key(e), e->value);
    conntrack_release(c);
}

int conntrack_work_step(struct conntrack_work *w, size_t *ret_forgotten)
{
    struct reading r = {.work = w};
    *ret_forgotten = 0;
    if (w->changes.flows.size == 0)
        return 0;
    const int rv = w->reader != NULL || begin_reading(w) ? answer(w->reader, forget_if_stale, &r) : -EIO;
    const bool failed = rv < 0 || r.failed;
    if (failed || rv == 0)
        end_reading(w);
    *ret_forgotten = failed ? 0 : r.found;
    if (!failed && (rv > 0 || w->again))
        return 1;
    conntrack_release(&w->changes);
    return failed ? ERR_IO : 0;
}

int conntrack_work_sweep(struct conntrack_work *w, bool (*is_gone)(void *arg, const struct ip *address), void *arg)
{
    struct reading r = {.work = w, .is_gone = is_gone, .arg = arg};
    const int rv = w->reader != NULL || begin_reading(w) ? answer(w->reader, forget_if_stale, &r) : -EIO;
    if (rv > 0 && !r.failed)
        return 1;

    end_reading(w);
    return rv < 0 || r.failed ? ERR_IO : 0;
}

void conntrack_work_release(struct conntrack_work *w)
{
    end_reading(w);
    conntrack_release(&w->changes);
}

/* --- the TCP connections of one address --- */

static void socket_close(struct mnl_socket **socket)
{
    if (*socket != NULL)
        (void)mnl_socket_close(*socket);
}

static struct nf_conntrack *entry_of(const struct conntrack_tuple *t)
{
    const bool is_v6 = ip_family(&t->destination) == IP_V6;
    struct nf_conntrack *entry = nfct_new();
    if (entry == NULL)
        PANIC("out of memory for a connection%s", "");

    nfct_set_attr_u8(entry, ATTR_ORIG_L3PROTO, is_v6 ? AF_INET6 : AF_INET);
    nfct_set_attr(entry, is_v6 ? ATTR_ORIG_IPV6_SRC : ATTR_ORIG_IPV4_SRC, t->source.bytes);
    nfct_set_attr(entry, is_v6 ? ATTR_ORIG_IPV6_DST : ATTR_ORIG_IPV4_DST, t->destination.bytes);
    nfct_set_attr_u8(entry, ATTR_ORIG_L4PROTO, t->protocol);
    nfct_set_attr_u16(entry, ATTR_ORIG_PORT_SRC, htons(t->source_port));
    nfct_set_attr_u16(entry, ATTR_ORIG_PORT_DST, htons(t->destination_port));
    return entry;
}

struct listing {
    struct conntrack_tuple wanted;
    struct conntrack_connections *out;
};

static int list_if_wanted(const struct nlmsghdr *m, void *arg)
{
    const struct listing *l = arg;
    SCOPED(entry_free) struct nf_conntrack *entry = nfct_new();
    if (entry == NULL)
        PANIC("out of memory for a connection%s", "");
    if (nfct_nlmsg_parse(m, entry) < 0)
        return MNL_CB_OK;

    const uint8_t state = nfct_get_attr_u8(entry, ATTR_TCP_STATE);
    const struct conntrack_connection c = {original_of(entry), reply_of(entry), state == TCP_CONNTRACK_ESTABLISHED};
    if (state <= TCP_CONNTRACK_ESTABLISHED && c.original.protocol == PROTOCOL_TCP &&
        c.original.destination_port == l->wanted.destination_port && ip_order(&c.original.destination, &l->wanted.destination) == 0) {
        ARRAY_GROW(l->out->list, l->out->count, l->out->capacity, 16);
        l->out->list[l->out->count++] = c;
    }
    return MNL_CB_OK;
}

int conntrack_list(const struct ip *address, uint16_t port, struct conntrack_connections *out, struct err *reterr)
{
    struct listing l = {{.destination = *address, .destination_port = port, .protocol = PROTOCOL_TCP}, out};
    SCOPED(entry_free) struct nf_conntrack *entry = entry_of(&l.wanted);
    SCOPED(socket_close) struct mnl_socket *socket = NULL;
    int rv = open_socket(&socket) && request(socket, ip_family(address), IPCTNL_MSG_CT_GET, NLM_F_DUMP, entry) ? 1 : -errno;

    out->count = 0;
    while (rv > 0)
        rv = answer(socket, list_if_wanted, &l);
    return rv == 0 ? 0 : err_set_errno(reterr, -rv, "list the tracked connections");
}

int conntrack_delete(const struct conntrack_tuple *original, struct err *reterr)
{
    SCOPED(entry_free) struct nf_conntrack *entry = entry_of(original);
    SCOPED(socket_close) struct mnl_socket *socket = NULL;
    const bool is_sent = open_socket(&socket) && request(socket, ip_family(&original->destination), IPCTNL_MSG_CT_DELETE, NLM_F_ACK, entry);
    const int rv = is_sent ? answer(socket, NULL, NULL) : -errno;
    return rv >= 0 || rv == -ENOENT ? 0 : err_set_errno(reterr, -rv, "delete a tracked connection");
}
