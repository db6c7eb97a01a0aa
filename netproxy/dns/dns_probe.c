/* Asks for the TXT record of dns-version, which every cluster has; see dns_probe.h. Only the header of a response is
 * read, because this process has privileges. */
#include "common/base.h"
#include "netproxy/dns/dns_probe.h"

#include "common/closing.h"
#include "common/ip.h"
#include "common/mem.h"

#define UNANSWERED_MAX 2
#define HEADER_BYTES 12
#define ANSWER_COUNT_AT 6

struct dns_probe {
    struct env *env;
    char source[NET_ADDRESS_MAX];
    struct buf query;
    struct net_datagram *socket; /* the last query's; may be NULL */
    unsigned sockets;            /* including those that are closing */
    bool has_worked;
    unsigned unanswered;
    struct deferred end;
    struct closing close;
};

static void print_query(const char *domain, struct buf *out)
{
    buf_append_slice(out, SLICE("\0\0\0\0\0\1\0\0\0\0\0\0\13dns-version"));
    for (struct slice rest = slice_str(domain); rest.size > 0;) {
        const struct slice label = slice_cut(&rest, '.');
        buf_append_char(out, (char)label.size);
        buf_append_slice(out, label);
    }
    buf_append_slice(out, SLICE("\0\0\20\0\1")); /* the root, TXT, IN */
}

static void on_receive(struct net_datagram *socket, const char *from UNUSED, struct slice bytes)
{
    struct dns_probe *p = socket->data;
    if (bytes.size < HEADER_BYTES || be16_at(bytes.data + ANSWER_COUNT_AT) == 0)
        return;

    p->unanswered = 0;
    p->has_worked = true;
}

static void end(struct deferred *d)
{
    struct dns_probe *p = container_of(d, struct dns_probe, end);
    buf_release(&p->query);
    closing_free(p->close, p);
}

static void on_close(struct net_datagram *socket)
{
    struct dns_probe *p = socket->data;
    mem_free(socket);
    if (--p->sockets == 0 && p->close.begun)
        loop_defer(&p->env->loop, &p->end);
}

static void close_socket(struct dns_probe *p)
{
    if (p->socket != NULL)
        net_datagram_close(&p->env->net, p->socket);
    p->socket = NULL;
}

/* Queries from one port would keep their conntrack entry alive, and with it the translation of rules that are gone. */
static void replace_socket(struct dns_probe *p)
{
    struct err why; /* the address is missing, so the query counts as lost */
    struct net_datagram *socket = NEW(struct net_datagram);
    *socket = (struct net_datagram){.on_receive = on_receive, .on_close = on_close, .data = p};
    close_socket(p);
    if (net_datagram_open(&p->env->net, socket, p->source, &why) != 0) {
        mem_free(socket);
        return;
    }

    p->socket = socket;
    p->sockets++;
}

struct dns_probe *dns_probe_new(struct env *env, const char *address, const char *domain)
{
    struct dns_probe *p = NEW(struct dns_probe);
    p->env = env;
    deferred_init(&p->end, end);

    ip_host_port(slice_str(address), 0, p->source, sizeof p->source);
    print_query(domain, &p->query);
    return p;
}

void dns_probe_send(struct dns_probe *p, const char *server)
{
    if (!p->has_worked && p->unanswered == UNANSWERED_MAX)
        log_warn(p->env->log, "the host's own queries do not reach the cluster DNS: check the host's firewall",
                 "server=%s", server);

    p->unanswered++;
    replace_socket(p);
    if (p->socket != NULL)
        net_datagram_send(&p->env->net, p->socket, server, buf_slice(&p->query));
}

bool dns_probe_has_begun(const struct dns_probe *p) { return p->has_worked || p->unanswered > 0; }

bool dns_probe_fails(const struct dns_probe *p) { return p->has_worked && p->unanswered > UNANSWERED_MAX; }

void dns_probe_close(struct dns_probe *p, void (*closed)(void *arg), void *arg)
{
    closing_begin(&p->close, closed, arg);
    if (p->sockets == 0)
        loop_defer(&p->env->loop, &p->end);
    close_socket(p);
}
