#include "common/base.h"

#include "common/buf.h"
#include "common/err.h"
#include "netproxy/services/conntrack.h"

#include <errno.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netlink.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define PROTOCOL_UDP 17
#define HEADER_BYTES sizeof(struct nlattr) /* aligned already */
#define ANSWER_BYTES 65536
#define ANSWER_WAIT_S 2

/* --- what is stale --- */

enum known { KNOWN_NOT, KNOWN_SERVICE, KNOWN_SERVES, KNOWN_LEFT };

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

void conntrack_endpoint(struct conntrack_changes *c, const struct conntrack_flow *flow, bool serves)
{
    know(c, flow, serves ? KNOWN_SERVES : KNOWN_LEFT);
}

void conntrack_release(struct conntrack_changes *c) { map_release(&c->flows); }

/* A service's address is the proxy's alone: whatever does not lead to one of its endpoints is stale. The port of a node
 * port may be used by others at other addresses; there only what the proxy had sent on is, and what nobody has
 * translated, which loses nothing. */
bool conntrack_is_stale(const struct conntrack_changes *c, const struct conntrack_tuple *original,
                        const struct conntrack_tuple *reply)
{
    struct conntrack_flow f = {.service = original->destination, .service_port = original->destination_port};
    if (original->protocol != PROTOCOL_UDP)
        return false;
    if (known(c, f) != KNOWN_NOT) {
        f.endpoint = reply->source;
        f.endpoint_port = reply->source_port;
        return known(c, f) != KNOWN_SERVES;
    }
    f.service = (struct ip){.size = 0};
    if (known(c, f) == KNOWN_NOT)
        return false;
    if (ip_order(&reply->source, &original->destination) == 0 && reply->source_port == original->destination_port &&
        ip_order(&reply->destination, &original->source) == 0 && reply->destination_port == original->source_port)
        return true;
    f.endpoint = reply->source;
    f.endpoint_port = reply->source_port;
    return known(c, f) == KNOWN_LEFT;
}

/* --- the kernel's attributes --- */

/* Calls `each` for the attributes in `bytes`; stops at the first that does not fit. */
static void attributes(struct slice bytes,
                       void (*each)(void *arg, unsigned type, struct slice whole, struct slice value), void *arg)
{
    while (bytes.size >= HEADER_BYTES) {
        struct nlattr a;
        memcpy(&a, bytes.data, sizeof a);
        if (a.nla_len < HEADER_BYTES || a.nla_len > bytes.size)
            return;
        each(arg, (unsigned)(a.nla_type & NLA_TYPE_MASK), slice_of(bytes.data, a.nla_len),
             slice_of(bytes.data + HEADER_BYTES, a.nla_len - HEADER_BYTES));
        bytes = slice_from(bytes, MIN((size_t)NLA_ALIGN(a.nla_len), bytes.size));
    }
}

static void take_ip(void *arg, unsigned type, struct slice whole, struct slice value)
{
    struct conntrack_tuple *t = arg;
    (void)whole;
    struct ip *to = type == CTA_IP_V4_SRC || type == CTA_IP_V6_SRC   ? &t->source
                    : type == CTA_IP_V4_DST || type == CTA_IP_V6_DST ? &t->destination
                                                                     : NULL;
    if (to == NULL || (value.size != 4 && value.size != 16))
        return;
    to->size = (uint8_t)value.size;
    memcpy(to->bytes, value.data, value.size);
}

static void take_protocol(void *arg, unsigned type, struct slice whole, struct slice value)
{
    struct conntrack_tuple *t = arg;
    (void)whole;
    if (type == CTA_PROTO_NUM && value.size == 1)
        t->protocol = (uint8_t)value.data[0];
    else if (type == CTA_PROTO_SRC_PORT && value.size == 2)
        t->source_port = be16_at(value.data);
    else if (type == CTA_PROTO_DST_PORT && value.size == 2)
        t->destination_port = be16_at(value.data);
}

static void take_tuple(void *arg, unsigned type, struct slice whole, struct slice value)
{
    (void)whole;
    if (type == CTA_TUPLE_IP)
        attributes(value, take_ip, arg);
    else if (type == CTA_TUPLE_PROTO)
        attributes(value, take_protocol, arg);
}

struct entry {
    struct conntrack_tuple original, reply;
    struct slice name; /* the attribute that identifies it */
};

static void take_entry(void *arg, unsigned type, struct slice whole, struct slice value)
{
    struct entry *e = arg;
    if (type == CTA_TUPLE_ORIG) {
        e->name = whole;
        attributes(value, take_tuple, &e->original);
    } else if (type == CTA_TUPLE_REPLY) {
        attributes(value, take_tuple, &e->reply);
    }
}

/* --- netlink --- */

static int request(int fd, enum ip_family family, unsigned type, unsigned flags, struct slice attribute)
{
    struct nlmsghdr head = {
        .nlmsg_len = (uint32_t)(NLMSG_LENGTH(sizeof(struct nfgenmsg)) + attribute.size),
        .nlmsg_type = (uint16_t)(NFNL_SUBSYS_CTNETLINK << 8 | type),
        .nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags),
    };
    struct nfgenmsg general = {.nfgen_family = family == IP_V6 ? AF_INET6 : AF_INET, .version = NFNETLINK_V0};
    struct buf out = {0};
    buf_append(&out, &head, sizeof head);
    buf_append(&out, &general, sizeof general);
    buf_append_slice(&out, attribute);
    ssize_t n = send(fd, out.data, out.size, 0);
    buf_release(&out);
    return n < 0 ? -errno : 0;
}

struct reading {
    const struct conntrack_changes *changes;
    size_t found;
    struct buf names; /* attributes of the entries to forget, one behind the other, aligned */
};

static void take_message(struct reading *r, struct slice body)
{
    struct entry e = {0};
    if (body.size < sizeof(struct nfgenmsg))
        return;
    attributes(slice_from(body, NLMSG_ALIGN(sizeof(struct nfgenmsg))), take_entry, &e);
    if (!conntrack_is_stale(r->changes, &e.original, &e.reply))
        return;
    buf_append_slice(&r->names, e.name);
    while (r->names.size % NLA_ALIGNTO != 0)
        buf_append_char(&r->names, '\0');
    r->found++;
}

/* 1: more to come; 0: the end; negative errno. */
static int take_answer(struct slice answer, struct reading *r)
{
    while (answer.size >= NLMSG_HDRLEN) {
        struct nlmsghdr head;
        int code;
        memcpy(&head, answer.data, sizeof head);
        if (head.nlmsg_len < NLMSG_HDRLEN || head.nlmsg_len > answer.size)
            return -EBADMSG;
        struct slice body = slice_of(answer.data + NLMSG_HDRLEN, head.nlmsg_len - NLMSG_HDRLEN);
        if (head.nlmsg_type == NLMSG_DONE)
            return 0;
        if (head.nlmsg_type == NLMSG_ERROR) {
            if (body.size < sizeof code)
                return -EBADMSG;
            memcpy(&code, body.data, sizeof code);
            return code;
        }
        if (r != NULL)
            take_message(r, body);
        answer = slice_from(answer, MIN((size_t)NLMSG_ALIGN(head.nlmsg_len), answer.size));
    }
    return 1;
}

static int answer(int fd, struct reading *r)
{
    struct buf in = {0};
    buf_reserve(&in, ANSWER_BYTES);
    ssize_t n = recv(fd, in.data, ANSWER_BYTES, 0);
    int rv = n < 0 ? -errno : n == 0 ? -EPIPE : take_answer(slice_of(in.data, (size_t)n), r);
    buf_release(&in);
    return rv;
}

static int forget(int fd, enum ip_family family, struct slice names)
{
    int rv = 0;
    while (rv == 0 && names.size >= HEADER_BYTES) {
        struct nlattr a;
        memcpy(&a, names.data, sizeof a);
        rv = request(fd, family, IPCTNL_MSG_CT_DELETE, NLM_F_ACK, slice_of(names.data, a.nla_len));
        if (rv == 0)
            rv = answer(fd, NULL);
        if (rv == -ENOENT) /* it has run out meanwhile */
            rv = 0;
        names = slice_from(names, MIN((size_t)NLA_ALIGN(a.nla_len), names.size));
    }
    return rv;
}

/* --- piece by piece --- */

static int open_socket(int *ret)
{
    struct timeval wait = {.tv_sec = ANSWER_WAIT_S};
    *ret = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
    return *ret < 0 || setsockopt(*ret, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) != 0 ? -errno : 0;
}

static void end_reading(struct conntrack_work *w)
{
    if (w->reading && w->reader >= 0)
        (void)close(w->reader);
    if (w->reading && w->writer >= 0)
        (void)close(w->writer);
    w->reading = false;
}

static int begin_reading(struct conntrack_work *w)
{
    w->reading = true;
    w->again = false;
    w->writer = -1;
    int rv = open_socket(&w->reader);
    if (rv == 0)
        rv = open_socket(&w->writer);
    return rv == 0 ? request(w->reader, w->family, IPCTNL_MSG_CT_GET, NLM_F_DUMP, (struct slice){NULL, 0}) : rv;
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
    struct reading r = {.changes = &w->changes};
    *ret_forgotten = 0;
    if (w->changes.flows.size == 0)
        return 0;
    int rv = w->reading ? 0 : begin_reading(w);
    if (rv == 0)
        rv = answer(w->reader, &r);
    int forgotten = rv < 0 ? rv : forget(w->writer, w->family, buf_slice(&r.names));
    buf_release(&r.names);
    if (rv > 0 && forgotten == 0) {
        *ret_forgotten = r.found;
        return 1;
    }
    end_reading(w);
    if (forgotten == 0) {
        *ret_forgotten = r.found;
        if (w->again)
            return 1;
    }
    conntrack_release(&w->changes);
    return forgotten == 0 ? 0 : ERR_IO;
}

void conntrack_work_release(struct conntrack_work *w)
{
    end_reading(w);
    conntrack_release(&w->changes);
}
