/* Transactions and questions over libmnl; see nft_socket.h. */
#include "common/base.h"

#include "common/buf.h"
#include "common/mem.h"
#include "common/nft/nft_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <libnftnl/common.h>
#include <linux/netfilter/nf_tables.h>
#include <sys/socket.h>

#define RESPONSE_BYTES 32768 /* the kernel fills no larger datagram of a dump */
#define QUESTION_BYTES 1024
#define DUMPS_MAX 100

static int socket_use(struct nft_socket *s, struct mnl_socket *mnl)
{
    s->mnl = mnl;
    if (s->mnl == NULL)
        return errno;

    /* Otherwise an error that quotes a large message is truncated. */
    (void)mnl_socket_setsockopt(s->mnl, NETLINK_CAP_ACK, &(int){1}, sizeof(int));
    return 0;
}

static int socket_open(struct nft_socket *s)
{
    return s->mnl != NULL ? 0 : socket_use(s, mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK));
}

struct reader {
    void (*each)(const struct nlmsghdr *m, void *arg);
    void *arg;
};

static int read_message(const struct nlmsghdr *m, void *arg)
{
    const struct reader *r = arg;
    if (r->each != NULL)
        r->each(m, r->arg);
    return MNL_CB_OK;
}

/* The kernel has queued its response when the send returns, and the next part of a dump when a receive returns. All of
 * it is read, so that none is taken for the next response. ENOBUFS precedes the errors that did fit. */
static int receive(struct nft_socket *s, struct reader reader)
{
    SCOPED_TEXT char *bytes = mem_alloc(RESPONSE_BYTES);
    int first = 0;
    for (bool more = true; more;) {
        const ssize_t size = mnl_socket_recvfrom(s->mnl, bytes, RESPONSE_BYTES);
        const bool fails = size < 0 || mnl_cb_run(bytes, (size_t)size, 0, 0, read_message, &reader) < 0;
        const int error = fails ? errno : 0;
        more = size > 0 || error == ENOBUFS;
        if ((first == 0 || first == ENOBUFS) && (size >= 0 || error != EAGAIN))
            first = error;
    }
    return first;
}

static int exchange(struct nft_socket *s, struct slice request, struct reader reader)
{
    return mnl_socket_sendto(s->mnl, request.data, request.size) < 0 ? errno : receive(s, reader);
}

int nft_socket_share(struct nft_socket *s, int fd)
{
    ASSERT(s->mnl == NULL);
    const int duplicate = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    const int rv = duplicate < 0 ? errno : socket_use(s, mnl_socket_fdopen(duplicate));
    if (rv == 0)
        (void)receive(s, (struct reader){}); /* its errors are those of another process */
    return rv;
}

uint32_t nft_socket_port(const struct nft_socket *s) { return mnl_socket_get_portid(s->mnl); }

int nft_socket_transact(struct nft_socket *s, struct slice messages)
{
    const int size = (int)MIN(messages.size + RESPONSE_BYTES, (size_t)INT32_MAX / 2);
    alignas(struct nlmsghdr) char fence[QUESTION_BYTES];
    struct buf out = {};
    int rv = socket_open(s);
    if (rv != 0)
        return rv;

    buf_append(&out, fence, nftnl_batch_begin(fence, 0)->nlmsg_len);
    buf_append_slice(&out, messages);
    buf_append(&out, fence, nftnl_batch_end(fence, 0)->nlmsg_len);

    /* Otherwise a large batch is rejected. */
    (void)setsockopt(mnl_socket_get_fd(s->mnl), SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size);
    rv = exchange(s, buf_slice(&out), (struct reader){});
    buf_release(&out);
    return rv;
}

int nft_socket_ask(struct nft_socket *s, const struct nft_question *q,
                   void (*each)(const struct nlmsghdr *m, void *arg), void *arg)
{
    alignas(struct nlmsghdr) char bytes[QUESTION_BYTES] = {};
    const int rv = socket_open(s);
    if (rv != 0)
        return rv;

    struct nlmsghdr *m =
        nftnl_nlmsg_build_hdr(bytes, (uint16_t)q->type, (uint16_t)q->protocol, q->dumps ? NLM_F_DUMP : 0, 0);
    if (q->table != NULL)
        mnl_attr_put_strz(m, NFTA_TABLE_NAME, q->table); /* all objects name their table by this number */
    if (q->set != NULL)
        mnl_attr_put_strz(m, NFTA_SET_ELEM_LIST_SET, q->set);
    return exchange(s, slice_of(m, m->nlmsg_len), (struct reader){each, arg});
}

int nft_socket_tables(struct nft_socket *s, void (*each)(const struct nlmsghdr *m, void *arg), void *arg)
{
    int rv = EINTR;
    for (int i = 0; rv == EINTR && i < DUMPS_MAX; i++)
        rv = nft_socket_ask(s, &(struct nft_question){NFT_MSG_GETTABLE, .dumps = true}, each, arg);
    return rv;
}

void nft_socket_release(struct nft_socket *s)
{
    if (s->mnl != NULL)
        (void)mnl_socket_close(s->mnl); /* every response has been read */
    s->mnl = NULL;
}
