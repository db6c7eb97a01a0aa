/* One question:
 *
 *   received ──▶ in the zone ────────────────▶ answered
 *        └─────▶ foreign, or an alias that leads out ──▶ forward: asked upstream ──▶ answered
 *                                                          │ no answer yet: the next server, too
 *                                                          │ a server fails: the next one at once (RFC 1034, 5.3.3)
 *                                                          │ all have failed, or none answers in time: failed
 * A forward has sockets of its own, so that neither its ports nor its number can be guessed from outside. Questions
 * over TCP are forwarded over TCP: their answers may be larger than a datagram. */
#include "common/base.h"

#include "common/closing.h"
#include "common/env/net_peer.h"
#include "common/mem.h"
#include "netproxy/dns/dns.h"
#include "netproxy/dns/dns_cache.h"
#include "netproxy/dns/dns_wire.h"
#include "netproxy/services/model.h"

#include <limits.h>
#include <stdio.h>

#define QUESTION_BYTES_MAX 4096 /* of a client, over TCP as well */
#define ALIASES_MAX 8
#define SILENT_QUESTIONS 3 /* late in a row: the server is no longer asked first … */
#define SILENT_MS 5000     /* … except once in this time */
#define LOST_QUESTIONS 3   /* failed in a row: clients do not wait long for these servers */

/* UDP and TCP on one address. */
struct port {
    struct dns *dns;
    struct net_datagram udp;
    struct net_listener tcp;
    bool udp_open, tcp_open;
};

enum { PORT_OWN, PORT_CLUSTER, PORTS };

/* Where a response goes. */
struct peer {
    struct client *client;         /* TCP; NULL once it has left */
    struct net_datagram *socket;   /* UDP */
    char address[NET_ADDRESS_MAX]; /* a datagram's sender */
};

struct client {
    struct dns *dns;
    const struct port *port;
    struct net_conn conn;
    struct list link;
    struct timer idle;
    struct buf in;
    bool open;
};

struct upstream {
    char address[NET_ADDRESS_MAX];
    unsigned unanswered; /* questions in a row, within DNS_UPSTREAM_WAIT_MS */
    uint64_t asked_ms;
};

/* The servers of one domain, or of all other names. Shared with the forwards in flight. */
struct group {
    struct upstream upstreams[DNS_UPSTREAMS_MAX];
    size_t count;
    unsigned lost; /* questions in a row to which none has responded at all */
    unsigned references;
};

struct forward {
    struct dns *dns;
    struct group *group;
    uint64_t configuration; /* the number of the one that chose the group */
    uint64_t began_ms;
    struct list link;
    struct net_datagram sockets[DNS_UPSTREAMS_MAX]; /* a datagram's: one for each server that was asked */
    struct net_conn conn;       /* a TCP client's */
    struct timer wait;
    struct buf asked;           /* what is sent, under our number */
    struct buf original;        /* what the client sent */
    struct buf in;              /* from the connection */
    struct buf declined;        /* the latest response that reports a failure */
    struct peer from;
    const struct dns_record *aliases[ALIASES_MAX];
    struct buf alias_text; /* owns what `aliases` borrow: the zone may change meanwhile */
    struct dns_record alias_copies[ALIASES_MAX];
    size_t alias_count;
    size_t answer_bytes;
    size_t upstream;                    /* the last one that was asked */
    bool has_failed[DNS_UPSTREAMS_MAX]; /* it is not asked again */
    bool tcp, socket_open[DNS_UPSTREAMS_MAX], conn_open, replied, done;
};

struct dns {
    struct env *env;
    struct port ports[PORTS];
    struct ip_range pods; /* they may use PORT_CLUSTER */
    struct map allowed;   /* so may these addresses, as bytes */
    struct list clients, forwards;
    size_t client_count, forward_count;
    struct group *own, *configured; /* of the node; of the cluster's configuration, or NULL */
    struct map stubs;               /* domain → struct group * */
    uint64_t configuration;
    const char *domain;
    struct dns_zone *zone; /* NULL: not known yet */
    struct dns_cache cache;
    uint64_t questions, answered, missing, forwarded, failed, unanswered, strangers;
    struct closing close;
};

/* --- which servers are asked --- */

static struct group *group_new(const struct dns_servers *servers)
{
    struct group *g = NEW(struct group);
    g->references = 1;
    for (; g->count < servers->count; g->count++)
        (void)snprintf(g->upstreams[g->count].address, NET_ADDRESS_MAX, "%s", servers->addresses[g->count]);
    return g;
}

static void group_unref(struct group *g)
{
    if (g != NULL && --g->references == 0)
        mem_free(g);
}

static struct group *group_of(const struct dns *d, const char *name)
{
    for (struct slice rest = slice_str(name); rest.size > 0 && d->stubs.size > 0; (void)slice_cut(&rest, '.')) {
        struct group *g = map_get(&d->stubs, rest);
        if (g != NULL)
            return g;
    }
    return d->configured != NULL ? d->configured : d->own;
}

static void forget_forwarding(struct dns *d)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&d->stubs, &at)) != NULL;)
        group_unref(e->value);
    map_release(&d->stubs);
    group_unref(d->configured);
    d->configured = NULL;
}

void dns_set_forwarding(struct dns *d, const struct dns_forwarding *forwarding)
{
    struct map_entry *e;
    forget_forwarding(d);
    for (size_t at = 0; (e = map_next(&forwarding->stubs, &at)) != NULL;)
        map_put(&d->stubs, map_key(e), group_new(e->value));
    if (forwarding->upstreams.count > 0)
        d->configured = group_new(&forwarding->upstreams);
    d->configuration++;
    dns_cache_release(&d->cache);
}

void dns_set_upstreams(struct dns *d, const struct dns_servers *servers)
{
    group_unref(d->own);
    d->own = group_new(servers);
    d->configuration++;
    dns_cache_release(&d->cache);
}

void dns_forwarding_release(struct dns_forwarding *f)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&f->stubs, &at)) != NULL;)
        mem_free(e->value);
    map_release(&f->stubs);
    f->upstreams.count = 0;
}

static void end_if_closed(struct dns *d)
{
    if (!d->close.begun || !list_empty(&d->clients) || !list_empty(&d->forwards))
        return;
    for (size_t i = 0; i < PORTS; i++)
        if (d->ports[i].udp_open || d->ports[i].tcp_open)
            return;
    map_release(&d->allowed);
    dns_cache_release(&d->cache);
    forget_forwarding(d);
    group_unref(d->own);
    closing_free(d->close, d);
}

/* --- answers --- */

static void send_tcp(struct dns *d, struct net_conn *c, struct slice message)
{
    char size[2] = {(char)(message.size >> 8), (char)message.size};
    const struct slice parts[] = {slice_of(size, sizeof size), message};
    net_write(&d->env->net, c, parts, ARRAY_LEN(parts));
}

static void reply(struct dns *d, const struct peer *to, struct slice message)
{
    if (message.size == 0 || message.size > NET_DATAGRAM_MAX)
        return;
    if (to->client != NULL)
        send_tcp(d, &to->client->conn, message);
    else
        net_datagram_send(&d->env->net, to->socket, to->address, message);
}

static void reply_code(struct dns *d, const struct peer *to, struct slice packet, enum dns_code code)
{
    struct buf out = {0};
    if (dns_wire_answer(packet, code, NULL, 0, NULL, NET_DATAGRAM_MAX, &out) != 0)
        dns_wire_refuse(packet, code, &out);
    d->failed++;
    reply(d, to, buf_slice(&out));
    buf_release(&out);
}

/* An alias whose target nobody knows is an answer all the same: it is what the cluster knows. */
static void reply_aliases(struct dns *d, const struct peer *to, struct slice packet,
                          const struct dns_record *const *aliases, size_t count, size_t bytes_max)
{
    struct buf out = {0};
    if (count > 0 && dns_wire_answer(packet, DNS_OK, aliases, count, NULL, bytes_max, &out) == 0)
        reply(d, to, buf_slice(&out));
    else
        reply_code(d, to, packet, DNS_SERVER_FAILED);
    buf_release(&out);
}

/* --- forwards --- */

static void forward_free(struct forward *f)
{
    struct dns *d = f->dns;
    for (size_t i = 0; i < DNS_UPSTREAMS_MAX; i++)
        if (f->socket_open[i] || f->conn_open)
            return;
    list_remove(&f->link);
    d->forward_count--;
    group_unref(f->group);
    buf_release(&f->asked);
    buf_release(&f->original);
    buf_release(&f->alias_text);
    buf_release(&f->in);
    buf_release(&f->declined);
    mem_free(f);
    end_if_closed(d);
}

static void forward_end(struct forward *f)
{
    if (f->done)
        return;
    f->done = true;
    loop_timer_stop(&f->dns->env->loop, &f->wait);
    for (size_t i = 0; i < DNS_UPSTREAMS_MAX; i++)
        if (f->socket_open[i])
            net_datagram_close(&f->dns->env->net, &f->sockets[i]);
    if (f->conn_open)
        net_close(&f->dns->env->net, &f->conn, false);
    forward_free(f); /* as soon as all are closed */
}

static bool client_waits(const struct forward *f) { return !f->replied && (!f->tcp || f->from.client != NULL); }

/* Another server's response, under the client's own number. Empty: there is none. */
static void reply_with(struct forward *f, struct slice message)
{
    SCOPED(buf_release) struct buf out = {};
    const bool waits = client_waits(f);
    f->replied = true;
    if (!waits)
        return;

    if (message.size > 0 && f->alias_count == 0) {
        buf_append_slice(&out, message);
        memcpy(out.data, f->original.data, 2);
        const unsigned code = out.data[3] & 15;
        f->dns->failed += code != DNS_OK && code != DNS_NXDOMAIN;
    } else if (message.size == 0 ||
               dns_wire_join(buf_slice(&f->original), f->aliases, f->alias_count, message, f->answer_bytes, &out) != 0) {
        reply_aliases(f->dns, &f->from, buf_slice(&f->original), f->aliases, f->alias_count, f->answer_bytes);
        return;
    }
    reply(f->dns, &f->from, buf_slice(&out));
}

static void forward_answer(struct forward *f, struct slice message)
{
    reply_with(f, message);
    forward_end(f);
}

static void forward_fail(struct forward *f) { forward_answer(f, buf_slice(&f->declined)); }

static void remember(const struct forward *f, struct slice message)
{
    struct dns *d = f->dns;
    if (f->configuration == d->configuration)
        dns_cache_put(&d->cache, f->tcp, buf_slice(&f->asked), message, clock_monotonic_ms(&d->env->clock));
}

/* False: this server has failed, and the forward goes on. A server that fails for some names keeps its place, because
 * the next one may not know its private names. */
static bool heard(struct forward *f, size_t upstream, struct slice message, enum dns_verdict verdict)
{
    SCOPED(buf_release) struct buf cut = {};
    f->group->upstreams[upstream].unanswered = 0;
    f->group->lost = 0;
    if (verdict == DNS_CUT) {
        dns_wire_cut(message, &cut);
        message = buf_slice(&cut);
    }
    if (verdict == DNS_USABLE || verdict == DNS_CUT) {
        remember(f, message);
        forward_answer(f, message);
        return true;
    }

    f->has_failed[upstream] = true;
    if (verdict == DNS_DECLINED) {
        buf_reset(&f->declined);
        buf_append_slice(&f->declined, message);
    } else if (verdict == DNS_MISMATCHED && f->declined.size == 0) { /* as CoreDNS */
        (void)dns_wire_answer(buf_slice(&f->asked), DNS_BAD_FORMAT, NULL, 0, NULL, DNS_PLAIN_BYTES, &f->declined); /* it has parsed */
    }
    return false;
}

static void note_silence(struct forward *f, size_t upstream)
{
    f->group->upstreams[upstream].unanswered++;
    f->dns->unanswered++;
}

static void forward_ask(struct forward *f);

static void next_upstream(struct forward *f)
{
    f->upstream = (f->upstream + 1) % f->group->count;
    forward_ask(f);
}

static void on_datagram(struct net_datagram *socket, UNUSED const char *from, struct slice bytes)
{
    struct forward *f = socket->data;
    const size_t upstream = (size_t)(socket - f->sockets);
    const enum dns_verdict verdict = dns_wire_judge(buf_slice(&f->asked), bytes, true);
    if (f->done || (bytes.size > 0 && verdict == DNS_UNRELATED))
        return;

    if (bytes.size == 0) { /* ICMP */
        note_silence(f, upstream);
        f->has_failed[upstream] = true;
    } else if (heard(f, upstream, bytes, verdict)) {
        return;
    }
    if (upstream == f->upstream)
        next_upstream(f);
}

static void on_socket_closed(struct net_datagram *socket)
{
    struct forward *f = socket->data;
    f->socket_open[socket - f->sockets] = false;
    forward_free(f);
}

static void upstream_opened(struct net_conn *c)
{
    struct forward *f = container_of(c, struct forward, conn);
    send_tcp(f->dns, c, buf_slice(&f->asked));
}

static void upstream_read(struct net_conn *c, struct slice bytes)
{
    struct forward *f = container_of(c, struct forward, conn);
    if (f->done)
        return;
    buf_append_slice(&f->in, bytes);
    if (f->in.size < 2 || f->in.size < 2 + (size_t)be16_at(f->in.data))
        return;
    struct slice message = slice_of(f->in.data + 2, be16_at(f->in.data));
    const enum dns_verdict verdict = dns_wire_judge(buf_slice(&f->asked), message, false);
    if (verdict == DNS_UNRELATED || !heard(f, f->upstream, message, verdict))
        net_close(&f->dns->env->net, c, false); /* the next server, or the end */
}

static void upstream_closed(struct net_conn *c, const struct err *why)
{
    struct forward *f = container_of(c, struct forward, conn);
    (void)why;
    f->conn_open = false;
    if (f->done) {
        forward_free(f);
        return;
    }
    if (!f->has_failed[f->upstream])
        note_silence(f, f->upstream);
    f->has_failed[f->upstream] = true;
    next_upstream(f);
}

static const struct net_conn_callbacks upstream_callbacks = {upstream_opened, upstream_read, upstream_closed, NULL, NULL};

/* The first one that is not known to be silent; the very first if all are. */
static size_t first_upstream(const struct group *g, uint64_t now_ms)
{
    for (size_t i = 0; i < g->count; i++)
        if (g->upstreams[i].unanswered < SILENT_QUESTIONS || now_ms - g->upstreams[i].asked_ms >= SILENT_MS)
            return i;
    return 0;
}

/* False: this machine lacks the server's family, or a route to it. */
static bool send_datagram(struct forward *f, const char *to)
{
    struct net_datagram *socket = &f->sockets[f->upstream];
    bool *is_open = &f->socket_open[f->upstream];
    if (!*is_open) {
        *socket = (struct net_datagram){.on_receive = on_datagram, .on_close = on_socket_closed, .data = f};
        *is_open = net_datagram_connect(&f->dns->env->net, socket, to, NULL) == 0;
    }
    if (*is_open)
        net_datagram_send(&f->dns->env->net, socket, to, buf_slice(&f->asked));
    return *is_open;
}

/* The servers that have not failed, and have been late fewer times in a row than `late_max`. */
static unsigned count_hopes(const struct forward *f, unsigned late_max)
{
    unsigned count = 0;
    for (size_t i = 0; i < f->group->count; i++)
        count += !f->has_failed[i] && f->group->upstreams[i].unanswered < late_max;
    return count;
}

/* Datagrams go to the servers in turn until the time is over. Over TCP each server has one attempt. Servers that seem
 * dead are asked all the same, because a few names that they cannot resolve look no different. Only the client does
 * not wait for them for long: a late response still fills the cache, and shows that they are alive. */
static void forward_ask(struct forward *f)
{
    struct dns *d = f->dns;
    struct group *g = f->group;
    const uint64_t now_ms = clock_monotonic_ms(&d->env->clock), waited_ms = now_ms - f->began_ms;
    const unsigned hopes = count_hopes(f, UINT_MAX);
    if (waited_ms >= DNS_FORWARD_WAIT_MS || hopes == 0 || d->close.begun) {
        g->lost += g->lost < LOST_QUESTIONS && f->declined.size == 0; /* also after ICMP errors, which hosts ration */
        if (f->declined.size > 0)
            remember(f, buf_slice(&f->declined));
        forward_fail(f);
        return;
    }
    const bool seem_dead = g->lost >= LOST_QUESTIONS || (f->declined.size > 0 && count_hopes(f, SILENT_QUESTIONS) == 0);
    if (seem_dead && waited_ms >= DNS_UPSTREAM_WAIT_MS / 2)
        reply_with(f, buf_slice(&f->declined));
    while (f->has_failed[f->upstream])
        f->upstream = (f->upstream + 1) % g->count;
    struct upstream *u = &g->upstreams[f->upstream];
    const unsigned left_ms = (unsigned)(DNS_FORWARD_WAIT_MS - waited_ms);
    const unsigned wait_ms = f->tcp ? left_ms / hopes : MIN(left_ms, (unsigned)DNS_UPSTREAM_WAIT_MS);
    u->asked_ms = now_ms;
    loop_timer_start(&d->env->loop, &f->wait, wait_ms);
    if (!f->tcp) {
        f->has_failed[f->upstream] = !send_datagram(f, u->address);
        if (f->has_failed[f->upstream])
            loop_timer_start(&d->env->loop, &f->wait, 0);
        return;
    }
    buf_reset(&f->in);
    f->conn = (struct net_conn){.callbacks = &upstream_callbacks};
    f->conn_open = true;
    struct net_connect_options o = {.address = u->address, .timeout_ms = MAX(wait_ms, 1u)};
    net_connect(&d->env->net, &f->conn, &o);
}

static void forward_waited(struct timer *t)
{
    struct forward *f = container_of(t, struct forward, wait);
    if (f->conn_open) {
        net_close(&f->dns->env->net, &f->conn, false);
        return;
    }
    note_silence(f, f->upstream);
    next_upstream(f);
}

static void keep_aliases(struct forward *f, const struct dns_record *const *aliases, size_t count)
{
    f->alias_count = MIN(count, ARRAY_LEN(f->alias_copies));
    for (size_t i = 0; i < f->alias_count; i++) {
        f->alias_copies[i] = *aliases[i];
        buf_append(&f->alias_text, aliases[i]->name, strlen(aliases[i]->name) + 1);
        buf_append(&f->alias_text, aliases[i]->data, strlen(aliases[i]->data) + 1);
    }
    const char *at = f->alias_text.data;
    for (size_t i = 0; i < f->alias_count; i++) {
        f->alias_copies[i].name = at;
        at += strlen(at) + 1;
        f->alias_copies[i].data = at;
        at += strlen(at) + 1;
        f->aliases[i] = &f->alias_copies[i];
    }
}

/* `aliases`: the question is for what the last of them points at. */
static void forward_start(struct dns *d, const struct peer *from, struct slice packet,
                          const struct dns_question *q, const struct dns_record *const *aliases, size_t alias_count)
{
    size_t answer_bytes = from->client != NULL ? NET_DATAGRAM_MAX : q->answer_bytes;
    struct group *group = group_of(d, alias_count > 0 ? aliases[alias_count - 1]->data : q->name);
    if (group->count == 0) {
        reply_aliases(d, from, packet, aliases, alias_count, answer_bytes);
        return;
    }
    struct forward *f = NEW(struct forward);
    f->dns = d;
    f->group = group;
    group->references++;
    f->configuration = d->configuration;
    f->began_ms = clock_monotonic_ms(&d->env->clock);
    f->upstream = first_upstream(group, f->began_ms);
    f->from = *from;
    f->tcp = from->client != NULL;
    f->answer_bytes = answer_bytes;
    timer_init(&f->wait, forward_waited);
    list_push_back(&d->forwards, &f->link);
    d->forward_count++;
    buf_append_slice(&f->original, packet);
    keep_aliases(f, aliases, alias_count);
    int rv = 0;
    if (alias_count > 0)
        rv = dns_wire_follow(packet, aliases[alias_count - 1]->data, &f->asked);
    else
        buf_append_slice(&f->asked, packet);
    struct buf known = {0};
    if (rv == 0 && dns_cache_get(&d->cache, f->tcp, buf_slice(&f->asked), clock_monotonic_ms(&d->env->clock), &known)) {
        forward_answer(f, buf_slice(&known));
        buf_release(&known);
        return;
    }
    d->forwarded++;
    if (rv == 0 && d->forward_count <= DNS_FORWARDS_MAX && group->references <= DNS_GROUP_FORWARDS_MAX) {
        random_fill(&d->env->random, f->asked.data, 2);
        forward_ask(f);
    } else {
        forward_fail(f);
    }
}

/* --- questions --- */

/* Most clients take the first address, so each gets another order. Aliases stay in front. */
static void shuffle(struct dns *d, const struct dns_record **records, size_t count)
{
    size_t first = 0;
    while (first < count && records[first]->type == DNS_CNAME)
        first++;
    uint64_t state = count > first + 1 ? random_u64(&d->env->random) : 0;
    for (size_t end = count; end > first + 1; end--) {
        state = state * 6364136223846793005u + 1442695040888963407u; /* one call of the kernel is enough */
        const size_t other = first + (size_t)(state >> 33) % (end - first);
        const struct dns_record *last = records[end - 1];
        records[end - 1] = records[other];
        records[other] = last;
    }
}

static bool leads_out(const struct dns *d, const struct dns_question *q, const struct dns_record *const *found,
                      size_t count)
{
    const struct dns_record *last = count == 0 ? NULL : found[count - 1];
    return last != NULL && last->type == DNS_CNAME && q->type != DNS_CNAME && q->type != DNS_ANY &&
           !dns_zone_has(d->zone, last->data);
}

static void question(struct dns *d, const struct peer *from, struct slice packet)
{
    const struct dns_record *found[DNS_ANSWERS_MAX];
    struct dns_question q;
    enum dns_code code;
    size_t count = 0;
    int rv = dns_wire_parse(packet, &q, &code);
    d->questions++;
    if (rv == ERR_INVALID)
        reply_code(d, from, packet, code);
    if (rv != 0)
        return;
    if (q.class != 1) {
        reply_code(d, from, packet, DNS_REFUSED);
        return;
    }
    bool ours = dns_name_within(q.name, d->domain);
    if (d->zone == NULL && ours) { /* what there is is not known yet: a wrong "no such name" would be remembered */
        reply_code(d, from, packet, DNS_SERVER_FAILED);
        return;
    }
    enum dns_outcome outcome = DNS_FOREIGN;
    if (d->zone != NULL)
        outcome = dns_zone_find(d->zone, q.name, q.type, found, ARRAY_LEN(found), &count);
    shuffle(d, found, count);
    if (outcome == DNS_FOREIGN || (outcome == DNS_FOUND && leads_out(d, &q, found, count))) {
        forward_start(d, from, packet, &q, found, count);
        return;
    }
    struct buf out = {0};
    d->answered++;
    d->missing += outcome == DNS_NO_NAME;
    const bool is_negative = count == 0 || (found[count - 1]->type == DNS_CNAME && q.type != DNS_CNAME && q.type != DNS_ANY);
    const bool has_soa = is_negative && dns_name_within(count == 0 ? q.name : found[count - 1]->data, d->domain);
    const size_t bytes_max = from->client != NULL ? NET_DATAGRAM_MAX : q.answer_bytes;
    rv = dns_wire_answer(packet, outcome == DNS_NO_NAME ? DNS_NXDOMAIN : DNS_OK, found, count,
                         has_soa ? &d->zone->soa : NULL, bytes_max, &out);
    const struct dns_record *const *additional = dns_zone_additional(d->zone, &count);
    if (rv == 0)
        dns_wire_add(additional, count, bytes_max, &out);
    if (rv == 0)
        reply(d, from, buf_slice(&out));
    else
        reply_code(d, from, packet, DNS_SERVER_FAILED);
    buf_release(&out);
}

/* `from`: "10.0.0.2:40000" or "[fd00::2]:40000". Outsiders get no response, which they could direct at a victim. */
static bool admits(const struct port *p, const char *from)
{
    struct dns *d = p->dns;
    struct ip address;
    if (p == &d->ports[PORT_OWN])
        return true;
    struct slice rest = slice_str(from + (from[0] == '['));
    const bool known = ip_read(slice_cut(&rest, from[0] == '[' ? ']' : ':'), &address) &&
                       (ip_range_has(&d->pods, &address) || map_get(&d->allowed, slice_of(address.bytes, address.size)) != NULL);
    d->strangers += !known;
    return known;
}

static void on_question(struct net_datagram *socket, const char *from, struct slice bytes)
{
    const struct port *port = container_of(socket, struct port, udp);
    struct peer peer = {.socket = socket};
    (void)snprintf(peer.address, sizeof peer.address, "%s", from);
    if (!port->dns->close.begun && bytes.size <= QUESTION_BYTES_MAX && admits(port, from))
        question(port->dns, &peer, bytes);
}

/* --- clients over TCP --- */

static void client_opened(struct net_conn *conn)
{
    struct client *c = container_of(conn, struct client, conn);
    if (admits(c->port, conn->peer.address))
        return;
    c->open = false;
    net_close(&c->dns->env->net, conn, false);
}

static void client_read(struct net_conn *conn, struct slice bytes)
{
    struct client *c = container_of(conn, struct client, conn);
    buf_append_slice(&c->in, bytes);
    loop_timer_start(&c->dns->env->loop, &c->idle, DNS_CLIENT_IDLE_MS);
    while (c->open && c->in.size >= 2) {
        size_t size = be16_at(c->in.data);
        if (size < DNS_HEADER_BYTES || size > QUESTION_BYTES_MAX) {
            c->open = false;
            net_close(&c->dns->env->net, conn, false);
            return;
        }
        if (c->in.size < 2 + size)
            return;
        question(c->dns, &(struct peer){.client = c}, slice_of(c->in.data + 2, size));
        buf_consume(&c->in, 2 + size);
    }
}

static void client_closed(struct net_conn *conn, const struct err *why)
{
    struct client *c = container_of(conn, struct client, conn);
    struct dns *d = c->dns;
    (void)why;
    LIST_FOR_EACH(node, &d->forwards)
    {
        struct forward *f = container_of(node, struct forward, link);
        if (f->from.client == c)
            f->from.client = NULL;
    }
    loop_timer_stop(&d->env->loop, &c->idle);
    list_remove(&c->link);
    d->client_count--;
    buf_release(&c->in);
    mem_free(c);
    end_if_closed(d);
}

static void client_idle(struct timer *t)
{
    struct client *c = container_of(t, struct client, idle);
    c->open = false;
    net_close(&c->dns->env->net, &c->conn, false);
}

static const struct net_conn_callbacks client_callbacks = {client_opened, client_read, client_closed, NULL, NULL};

static struct net_conn *on_accept(struct net_listener *l)
{
    const struct port *port = container_of(l, struct port, tcp);
    struct dns *d = port->dns;
    if (d->close.begun || d->client_count >= DNS_CLIENTS_MAX)
        return NULL;
    struct client *c = NEW(struct client);
    c->dns = d;
    c->port = port;
    c->open = true;
    c->conn.callbacks = &client_callbacks;
    timer_init(&c->idle, client_idle);
    list_push_back(&d->clients, &c->link);
    d->client_count++;
    loop_timer_start(&d->env->loop, &c->idle, DNS_CLIENT_IDLE_MS);
    return &c->conn;
}

/* --- the server --- */

static void udp_closed(struct net_datagram *socket)
{
    struct port *p = container_of(socket, struct port, udp);
    p->udp_open = false;
    end_if_closed(p->dns);
}

static void tcp_closed(struct net_listener *l)
{
    struct port *p = container_of(l, struct port, tcp);
    p->tcp_open = false;
    end_if_closed(p->dns);
}

/* Opens what is not open yet. */
static int port_open(struct dns *d, struct port *p, const char *address, struct err *reterr)
{
    int rv = 0;
    p->dns = d;
    if (!p->udp_open) {
        p->udp = (struct net_datagram){.on_receive = on_question, .on_close = udp_closed};
        rv = net_datagram_open(&d->env->net, &p->udp, address, reterr);
        p->udp_open = rv == 0;
    }
    if (rv == 0 && !p->tcp_open) {
        p->tcp = (struct net_listener){.on_accept = on_accept, .on_close = tcp_closed};
        rv = net_listen(&d->env->net, &p->tcp, &(struct net_listen_options){.address = address}, reterr);
        p->tcp_open = rv == 0;
    }
    return rv;
}

int dns_new(struct env *env, const struct dns_options *o, struct dns **ret, struct err *reterr)
{
    struct dns *d = NEW(struct dns);
    d->env = env;
    d->domain = o->domain;
    list_init(&d->clients);
    list_init(&d->forwards);
    dns_cache_init(&d->cache);
    struct dns_servers own = {.count = 0};
    for (size_t i = 0; i < DNS_UPSTREAMS_MAX && o->upstreams[i] != NULL; i++)
        (void)snprintf(own.addresses[own.count++], sizeof own.addresses[0], "%s", o->upstreams[i]);
    d->own = group_new(&own);
    const int rv = port_open(d, &d->ports[PORT_OWN], o->listen, reterr);
    if (rv == 0)
        *ret = d;
    else
        dns_close(d, NULL, NULL);
    return rv;
}

int dns_serve_cluster(struct dns *d, const char *listen, const struct ip_range *pods, struct err *reterr)
{
    d->pods = *pods;
    return port_open(d, &d->ports[PORT_CLUSTER], listen, reterr);
}

void dns_allow(struct dns *d, const struct ip *address, bool allowed)
{
    if (allowed)
        map_put(&d->allowed, slice_of(address->bytes, address->size), d);
    else
        (void)map_remove(&d->allowed, slice_of(address->bytes, address->size)); /* it is `d` */
}

void dns_set_zone(struct dns *d, struct dns_zone *zone) { d->zone = zone; }

void dns_metrics(const struct dns *d, struct buf *out)
{
    buf_printf(out,
               "# TYPE keelson_dns_questions_total counter\nkeelson_dns_questions_total %llu\n"
               "# TYPE keelson_dns_answers_total counter\nkeelson_dns_answers_total{from=\"cluster\"} %llu\n"
               "keelson_dns_answers_total{from=\"upstream\"} %llu\n"
               "keelson_dns_answers_total{from=\"cache\"} %llu\n"
               "# TYPE keelson_dns_cached_nothing_total counter\nkeelson_dns_cached_nothing_total %llu\n"
               "# TYPE keelson_dns_cache_answers gauge\nkeelson_dns_cache_answers %zu\n"
               "# TYPE keelson_dns_missing_total counter\nkeelson_dns_missing_total %llu\n"
               "# TYPE keelson_dns_failed_total counter\nkeelson_dns_failed_total %llu\n"
               "# TYPE keelson_dns_upstream_silent_total counter\nkeelson_dns_upstream_silent_total %llu\n"
               "# TYPE keelson_dns_outsiders_total counter\nkeelson_dns_outsiders_total %llu\n",
               (unsigned long long)d->questions, (unsigned long long)d->answered, (unsigned long long)d->forwarded,
               (unsigned long long)d->cache.hits, (unsigned long long)d->cache.hits_of_nothing, d->cache.responses.size,
               (unsigned long long)d->missing, (unsigned long long)d->failed, (unsigned long long)d->unanswered,
               (unsigned long long)d->strangers);
}

void dns_close(struct dns *d, void (*closed)(void *arg), void *arg)
{
    closing_begin(&d->close, closed, arg);
    LIST_FOR_EACH(node, &d->forwards)
    forward_end(container_of(node, struct forward, link));
    LIST_FOR_EACH(node, &d->clients)
    net_close(&d->env->net, &container_of(node, struct client, link)->conn, false);
    for (struct port *p = d->ports; p < d->ports + PORTS; p++) {
        if (p->udp_open)
            net_datagram_close(&d->env->net, &p->udp);
        if (p->tcp_open)
            net_listener_close(&d->env->net, &p->tcp);
    }
    end_if_closed(d);
}

/* False: it is no address that is the same on every link. */
static bool upstream_print(struct slice address, unsigned port, char ret[64])
{
    char text[IP_TEXT_MAX];
    struct ip ip;
    if (!ip_read(address, &ip) || ip_is_of_one_link(&ip))
        return false;
    ip_print(&ip, text); /* as the sender of an answer is told */
    ip_host_port(slice_str(text), port, ret, 64);
    return true;
}

size_t dns_upstreams_read(struct slice text, char ret[DNS_UPSTREAMS_MAX][64])
{
    size_t count = 0;
    while (text.size > 0 && count < DNS_UPSTREAMS_MAX) {
        struct slice line = slice_cut(&text, '\n');
        if (!slice_has_prefix(line, SLICE("nameserver")))
            continue;
        line = slice_from(line, strlen("nameserver"));
        while (line.size > 0 && (line.data[0] == ' ' || line.data[0] == '\t'))
            line = slice_from(line, 1);
        line.size = MIN(slice_find(line, ' '), MIN(slice_find(line, '\t'), slice_find(line, '\r')));
        count += upstream_print(line, 53, ret[count]);
    }
    return count;
}

bool dns_server_parse(struct slice one, char ret[64])
{
    struct slice port = one, address;
    bool good = true;
    if (one.size > 0 && one.data[0] == '[') {
        port = slice_from(one, 1);
        address = slice_cut(&port, ']');
        good = port.data != NULL && (port.size == 0 || port.data[0] == ':');
        port = slice_from(port, port.size > 0);
    } else {
        address = slice_cut(&port, ':');
        if (slice_find(port, ':') < port.size) { /* of IPv6, without a port */
            address = one;
            port = (struct slice){NULL, 0};
        }
    }
    unsigned number = port.size == 0 ? 53 : 0;
    for (size_t i = 0; i < port.size && port.size <= 5; i++)
        number = port.data[i] >= '0' && port.data[i] <= '9' ? number * 10 + (unsigned)(port.data[i] - '0') : UINT16_MAX + 1;
    return good && number >= 1 && number <= UINT16_MAX && upstream_print(address, number, ret);
}

int dns_upstreams_parse(struct slice list, char ret[DNS_UPSTREAMS_MAX][64], size_t *ret_count, struct err *reterr)
{
    size_t count = 0;
    while (list.size > 0) {
        if (count == DNS_UPSTREAMS_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "--dns-upstream: at most %d servers are supported", DNS_UPSTREAMS_MAX);
        const struct slice one = slice_cut(&list, ',');
        if (!dns_server_parse(one, ret[count++]))
            return err_set(reterr, ERR_BAD_REQUEST, "--dns-upstream: '%.*s' is not an address such as 10.0.0.2, 10.0.0.2:5353 or [fd00::2]:5353",
                           SLICE_ARGS(one));
    }
    *ret_count = count;
    return 0;
}
