/* See peer.h. A link is what we dial to one member; a guest is who dialled us.
 *
 *   link:  waiting ──timer──▶ dialling ──open──▶ up ──close──▶ waiting …      (back-off 50 … 500 ms)
 *          any ──no member any more──▶ leaving ──closed──▶ freed
 *   guest: open ──hello──▶ known ──newer hello of the same member, error──▶ closing */
#include "common/base.h"

#include "raftstore/consensus/peer.h"

#include "common/buf.h"
#include "common/closing.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/encoding/wire/frame.h"
#include "common/transition.h"
#include "raftstore/api/store_errors.h"
#include "raftstore/consensus/peer_wire.h"
#include "raftstore/log/roster.h"

#include <stdio.h>

#define WINDOW_BYTES (16u * 1024 * 1024)
#define BULK_WINDOW_BYTES (4u * 1024 * 1024)
#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 500
#define DIAL_TIMEOUT_MS 2000
/* Every third attempt waits twice as long, for a slow link that is not measured yet. The others stay short, because TCP's own
 * attempts become rarer, and would notice the end of a partition late. */
#define LONG_DIAL_EVERY 3
#define TIMEOUT_ROUND_TRIPS 4
/* A network that was cut comes back seconds before TCP tries again: as long as it had been cut. A new connection is there at once. A
 * shut window counts as silence too, so not for snapshots, which a slow disk may keep waiting. */
#define SILENCE_MS 2000
#define LONG_FRAME_BYTES 1024 /* only entries, snapshots and forwarded writes are longer */
#define PADDING_MS 1500
#define PADDING_FRAMES 2
#define PADDING_BYTES 800 /* of each frame: together they exceed an Ethernet packet, and none is a long frame */
#define GUESTS_MAX (CONSENSUS_MEMBERS_MAX * 4)
#define HELLO_BYTES 59 /* without the address */
#define HELLO_KIND 'M'
#define FORMATS_SHIFT 56 /* in the hello's epoch */
#define HAS_MARKS (1ull << 55)           /* likewise; every supported release sets it */
#define EXPECTED_SHIFT 32                /* likewise: the mark that the sender remembers of the receiver */
#define MARK_SHIFT (64 - MARK_BITS)      /* in the hello's run: the sender's own mark */
#define REFUSAL_BYTES 10 /* without the text */
#define REFUSAL_KIND 'R'
#define REFUSAL_BYTES_MAX 256
#define REFUSAL_TEXT "it is not a member of this cluster's committed configuration"

enum link_state { LINK_WAITING, LINK_DIALLING, LINK_UP, LINK_LEAVING };

struct link {
    struct list list; /* in peer->links */
    struct peer *peer;
    uint64_t member;
    uint64_t run;         /* of the member, as it last told; 0: not yet */
    uint64_t heard_index; /* of a configuration that the member itself told of, ours being older; 0: it is in ours */
    char address[MEMBER_TEXT_MAX];
    char moved_to[MEMBER_TEXT_MAX]; /* the address of the member's hello, if that differs */
    bool bulk, tries_moved;
    enum link_state state;
    bool open; /* the struct belongs to the net seam */
    unsigned backoff_ms;
    uint64_t open_ms; /* when this connection was opened */
    uint64_t padding_due_ms;
    struct net_conn conn;
    struct timer retry;
    struct buf in, out; /* out: of this turn */
    uint64_t sent_bytes, received_bytes; /* by the connection that it opened */
    struct net_segments reported;        /* of this connection */
    uint64_t failures;                   /* connections that were lost, or could not be opened */
    struct deferred flush;
};

struct guest {
    struct list link;
    struct peer *peer;
    uint64_t member, run, epoch; /* member 0: no hello yet */
    bool bulk, closing;
    char address[MEMBER_TEXT_MAX]; /* of its hello */
    struct net_conn conn;
    struct buf in;
};

struct peer {
    struct env *env;
    uint8_t cluster_id[16];
    uint64_t member_id, run, configuration_index, committed_index;
    uint32_t epoch;
    bool waits;
    bool is_alone; /* this is the only member, so no configuration can be newer than its own */
    uint32_t (*mark_of)(void *arg, uint64_t member);
    bool (*on_expected)(void *arg, uint64_t member, uint32_t own_mark);
    bool (*on_mark)(void *arg, uint64_t member, uint32_t mark);
    char advertised_address[MEMBER_TEXT_MAX], certificate_name[NET_PEER_NAME_MAX];
    struct tls *tls;
    void (*on_message)(void *arg, uint64_t from, struct slice message);
    unsigned formats;
    void (*on_started)(void *arg, uint64_t member);
    void (*on_lost)(void *arg, uint64_t member);
    void (*on_sending)(void *arg, uint64_t member);
    uint64_t (*round_trip_ms)(void *arg, uint64_t member);
    void (*on_refused)(void *arg, uint64_t member, uint64_t committed_index);
    void *arg;
    struct buf padding; /* frames */
    struct list links;
    struct list guests;
    size_t guest_count;
    struct net_listener listener;
    bool listening;
    struct deferred close_turn;
    struct closing close;
};

static void settle(struct peer *p)
{
    if (!p->close.begun || p->listening || p->guest_count > 0)
        return;
    LIST_FOR_EACH(node, &p->links)
        if (container_of(node, struct link, list)->open)
            return;
    loop_defer(&p->env->loop, &p->close_turn);
}

static void lost(struct peer *p, uint64_t member)
{
    if (!p->close.begun && p->on_lost != NULL && member != 0)
        p->on_lost(p->arg, member);
}

/* Dialling */

static void link_dial(struct timer *t);

static void put_hello(struct link *l)
{
    struct peer *p = l->peer;
    size_t mark = frame_begin(&l->out);
    buf_append_char(&l->out, PEER_FORMAT_1);
    buf_append_char(&l->out, HELLO_KIND);
    buf_append_char(&l->out, l->bulk ? 1 : 0);
    buf_append(&l->out, p->cluster_id, sizeof p->cluster_id);
    buf_append_be64(&l->out, p->member_id);
    buf_append_be64(&l->out, l->member);
    buf_append_be64(&l->out, p->run);
    /* A remembered mark only grows, so the epochs of a run stay in order. */
    const uint64_t expected = p->mark_of == NULL ? MARK_NONE : p->mark_of(p->arg, l->member);
    buf_append_be64(&l->out, (uint64_t)p->formats << FORMATS_SHIFT | HAS_MARKS | expected << EXPECTED_SHIFT | ++p->epoch);
    buf_append_be64(&l->out, p->configuration_index);
    buf_append_str(&l->out, p->advertised_address);
    frame_end(&l->out, mark);
}

static void make_padding(struct peer *p, void (*put_padding)(struct buf *out, size_t bytes))
{
    SCOPED(buf_release) struct buf ignored = {0};
    put_padding(&ignored, PADDING_BYTES);

    for (int i = 0; i < PADDING_FRAMES; i++) {
        const size_t mark = frame_begin(&p->padding);
        peer_message_encode(&(struct peer_message){.kind = PEER_STORE, .store = buf_slice(&ignored)}, &p->padding);
        frame_end(&p->padding, mark);
    }
}

/* A path with a wrong MTU carries heartbeats but no writes, so a leader behind it would stay and commit nothing. A
 * packet of full size now and then makes such a link fail like any other. Each connection begins with one: otherwise it
 * would work for a moment, and followers that reconnect in turn would keep that leader's majority. */
static void link_pad(struct link *l)
{
    const uint64_t now_ms = clock_monotonic_ms(&l->peer->env->clock);
    if (l->bulk || now_ms < l->padding_due_ms)
        return;

    l->padding_due_ms = now_ms + PADDING_MS;
    if (l->out.size < l->peer->padding.size)
        buf_append_slice(&l->out, buf_slice(&l->peer->padding));
}

static void link_flush(struct deferred *d)
{
    struct link *l = container_of(d, struct link, flush);
    if (l->state == LINK_UP && l->out.size > 0) {
        link_pad(l);
        struct slice bytes = buf_slice(&l->out);
        net_write(&l->peer->env->net, &l->conn, &bytes, 1);
        l->sent_bytes += bytes.size;
    }
    buf_reset(&l->out);
}

/* The certificate's authority has been verified; is it one of a member? */
static bool good_name(const struct peer *p, const struct net_conn *c)
{
    bool good = p->certificate_name[0] == '\0' || strcmp(c->peer.common_name, p->certificate_name) == 0;
    for (size_t i = 0; i < c->peer.organization_count && !good; i++)
        good = strcmp(c->peer.organizations[i], p->certificate_name) == 0;
    return good;
}

static void link_on_open(struct net_conn *c)
{
    struct link *l = c->data;
    if (!good_name(l->peer, c)) {
        log_warn(l->peer->env->log, "refused a peer's certificate", "member=%016llx address=%s name=%s wanted=%s",
                 (unsigned long long)l->member, l->address, c->peer.common_name, l->peer->certificate_name);
        net_close(&l->peer->env->net, c, false);
        return;
    }
    TRANSITION(l->state, FROM(LINK_DIALLING), LINK_UP);
    l->open_ms = l->padding_due_ms = clock_monotonic_ms(&l->peer->env->clock);
    (void)net_segments(&l->peer->env->net, c, &l->reported); /* attempts during a partition are no losses */
    buf_reset(&l->out);
    put_hello(l);
    loop_defer(&l->peer->env->loop, &l->flush);
    log_info(l->peer->env->log, "connected to member", "member=%016llx address=%s bulk=%d", (unsigned long long)l->member,
             l->address, l->bulk);
}

static void link_free(struct link *l)
{
    loop_timer_stop(&l->peer->env->loop, &l->retry);
    loop_undefer(&l->peer->env->loop, &l->flush);
    list_remove(&l->list);
    buf_release(&l->in);
    buf_release(&l->out);
    mem_free(l);
}

/* All that is ever said on a connection that we dialled is why it is refused. */
static void link_on_read(struct net_conn *c, struct slice bytes)
{
    struct link *l = c->data;
    struct slice frame, rest;
    buf_append_slice(&l->in, bytes);
    rest = buf_slice(&l->in);
    int rv = frame_next(&rest, REFUSAL_BYTES_MAX, &frame, NULL);
    if (rv == 0)
        return; /* not whole yet */
    net_close(&l->peer->env->net, c, false);
    if (rv != 1 || frame.size < REFUSAL_BYTES || frame.data[0] != PEER_FORMAT_1 || frame.data[1] != REFUSAL_KIND)
        return;
    /* Only this text says that the index is committed. */
    if (slice_is(slice_from(frame, REFUSAL_BYTES), REFUSAL_TEXT) && l->peer->on_refused != NULL && !l->peer->close.begun)
        l->peer->on_refused(l->peer->arg, l->member, be64_at(frame.data + 2));
}

static struct link *link_to(const struct peer *p, uint64_t member, bool bulk);

/* The bulk connection has no limit of SILENCE_MS, but takes the same path. After a partition, the writes that it
 * forwards would wait for TCP's backoff. */
static void close_bulk(struct peer *p, uint64_t member)
{
    struct link *l = link_to(p, member, true);
    if (l != NULL && l->state == LINK_UP)
        net_close(&p->env->net, &l->conn, false);
}

static void link_on_close(struct net_conn *c, const struct err *why)
{
    struct link *l = c->data;
    struct peer *p = l->peer;
    bool was_up = l->state == LINK_UP;
    l->open = false;
    buf_reset(&l->in);
    buf_reset(&l->out);
    loop_undefer(&p->env->loop, &l->flush);
    if (l->state == LINK_LEAVING) {
        link_free(l);
        settle(p);
        return;
    }
    TRANSITION(l->state, FROM(LINK_DIALLING, LINK_UP), LINK_WAITING);
    if (p->close.begun) {
        settle(p);
        return;
    }
    l->failures++;
    if (was_up)
        log_info(p->env->log, "connection to member closed", "member=%016llx bulk=%d why=\"%s\"",
                 (unsigned long long)l->member, l->bulk, why->message);
    /* Who refuses us, such as the next member at an old one's address, is not asked again at once: a handshake is dear. */
    if (was_up && clock_monotonic_ms(&p->env->clock) - l->open_ms >= BACKOFF_MAX_MS)
        l->backoff_ms = BACKOFF_MIN_MS;
    loop_timer_start(&p->env->loop, &l->retry, l->backoff_ms);
    l->backoff_ms = MIN(l->backoff_ms * 2, (unsigned)BACKOFF_MAX_MS);
    if (was_up && !l->bulk) {
        close_bulk(p, l->member);
        lost(p, l->member);
    }
}

static const struct net_conn_callbacks link_callbacks = {
    .on_open = link_on_open, .on_read = link_on_read, .on_close = link_on_close};

static void link_dial(struct timer *t)
{
    struct link *l = container_of(t, struct link, retry);
    if (l->peer->waits)
        return;
    l->tries_moved = l->moved_to[0] != '\0' && !l->tries_moved;
    const uint64_t round_trip_ms = l->peer->round_trip_ms == NULL ? 0 : l->peer->round_trip_ms(l->peer->arg, l->member);
    const unsigned more_ms = TIMEOUT_ROUND_TRIPS * (unsigned)round_trip_ms;
    const unsigned dial_ms = (l->failures + 1) % LONG_DIAL_EVERY == 0 ? 2 * DIAL_TIMEOUT_MS : DIAL_TIMEOUT_MS;
    struct net_connect_options o = {.address = l->tries_moved ? l->moved_to : l->address, .tls = l->peer->tls, .timeout_ms = dial_ms + more_ms,
                                    .silence_ms = l->bulk ? 0 : SILENCE_MS + more_ms};
    l->conn = (struct net_conn){.callbacks = &link_callbacks, .data = l};
    TRANSITION(l->state, FROM(LINK_WAITING), LINK_DIALLING);
    l->open = true;
    net_connect(&l->peer->env->net, &l->conn, &o);
}

static struct link *link_to(const struct peer *p, uint64_t member, bool bulk)
{
    LIST_FOR_EACH(node, &p->links) {
        struct link *l = container_of(node, struct link, list);
        if (l->member == member && l->bulk == bulk && l->state != LINK_LEAVING)
            return l;
    }
    return NULL;
}

static size_t window(void *impl, uint64_t to, bool bulk)
{
    struct link *l = link_to(impl, to, bulk);
    if (l == NULL || l->state != LINK_UP)
        return 0;
    size_t all = bulk ? BULK_WINDOW_BYTES : WINDOW_BYTES, used = l->conn.write_bytes_pending + l->out.size;
    return used + FRAME_HEADER_BYTES >= all ? 0 : all - used - FRAME_HEADER_BYTES;
}

static void send(void *impl, uint64_t to, struct slice message, bool bulk)
{
    struct link *l = link_to(impl, to, bulk);
    if (l == NULL || l->state != LINK_UP || window(impl, to, bulk) < message.size)
        return; /* the one who sends counts on nothing */
    size_t mark = frame_begin(&l->out);
    buf_append_slice(&l->out, message);
    frame_end(&l->out, mark);
    loop_defer(&l->peer->env->loop, &l->flush);
}

static unsigned formats(void *impl, uint64_t member) { return peer_formats(impl, member); }

static bool segments(void *impl, uint64_t member, struct net_segments *ret)
{
    struct link *l = link_to(impl, member, false);
    struct net_segments all;
    if (l == NULL || l->state != LINK_UP || !net_segments(&l->peer->env->net, &l->conn, &all))
        return false;

    *ret = (struct net_segments){all.delivered - l->reported.delivered, all.retransmitted - l->reported.retransmitted};
    l->reported = all;
    return true;
}

static const struct transport_ops transport_ops = {send, window, formats, segments};

struct transport peer_transport(struct peer *p) { return (struct transport){&transport_ops, p}; }

bool peer_connected(const struct peer *p, uint64_t member)
{
    struct link *l = link_to(p, member, false);
    return l != NULL && l->state == LINK_UP;
}

void peer_traffic(const struct peer *p, uint64_t member, uint64_t *ret_sent, uint64_t *ret_received)
{
    *ret_sent = *ret_received = 0;
    for (int bulk = 0; bulk < 2; bulk++) {
        const struct link *l = link_to(p, member, bulk == 1);
        *ret_sent += l == NULL ? 0 : l->sent_bytes;
        *ret_received += l == NULL ? 0 : l->received_bytes;
    }
}

uint64_t peer_failures(const struct peer *p, uint64_t member)
{
    const struct link *l = link_to(p, member, false);
    return l == NULL ? 0 : l->failures;
}

unsigned peer_formats(const struct peer *p, uint64_t member)
{
    LIST_FOR_EACH(node, &p->guests) {
        const struct guest *g = container_of(node, struct guest, link);
        if (g->member == member && !g->bulk && !g->closing)
            return (unsigned)(g->epoch >> FORMATS_SHIFT);
    }
    return 0;
}

/* Guests */

static void guest_close(struct guest *g)
{
    if (g->closing)
        return;
    g->closing = true;
    net_close(&g->peer->env->net, &g->conn, false);
}

static void guest_refuse(struct guest *g, const char *why)
{
    log_warn(g->peer->env->log, "refused a peer connection", "from=%s member=%016llx why=\"%s\"", g->conn.peer.address,
             (unsigned long long)g->member, why);
    guest_close(g);
}

/* And tells it why: it may have been removed. */
static void guest_dismiss(struct guest *g, uint64_t member)
{
    struct buf out = {0};
    size_t mark = frame_begin(&out);
    buf_append_char(&out, PEER_FORMAT_1);
    buf_append_char(&out, REFUSAL_KIND);
    buf_append_be64(&out, g->peer->committed_index);
    buf_append_str(&out, REFUSAL_TEXT);
    frame_end(&out, mark);
    struct slice bytes = buf_slice(&out);
    net_write(&g->peer->env->net, &g->conn, &bytes, 1);
    buf_release(&out);
    log_warn(g->peer->env->log, "refused a peer connection", "from=%s member=%016llx why=\"it is not a member of this cluster\"",
             g->conn.peer.address, (unsigned long long)member);
    g->closing = true;
    net_close(&g->peer->env->net, &g->conn, true);
}

static struct guest *guest_of(struct peer *p, const struct guest *other)
{
    LIST_FOR_EACH(node, &p->guests) {
        struct guest *g = container_of(node, struct guest, link);
        if (g != other && !g->closing && g->member == other->member && g->bulk == other->bulk)
            return g;
    }
    return NULL;
}

static void link_new(struct peer *p, uint64_t member, const char *address, bool bulk, uint64_t heard_index);

/* One that we do not know and that knows more: it is dialled where it says, until our own configuration has caught up. */
static void meet(struct peer *p, uint64_t member, const char *address, uint64_t heard_index)
{
    for (int bulk = 0; bulk < 2; bulk++)
        if (link_to(p, member, bulk == 1) == NULL)
            link_new(p, member, address, bulk == 1, heard_index);
}

/* Who dials us is there: we need not wait until it is our turn to try again. After a restart of all that is half a second. */
static void dial_back(struct peer *p, uint64_t member)
{
    for (int bulk = 0; bulk < 2; bulk++) {
        struct link *l = link_to(p, member, bulk == 1);
        if (l == NULL || l->state != LINK_WAITING)
            continue;
        l->backoff_ms = BACKOFF_MIN_MS;
        loop_timer_start(&p->env->loop, &l->retry, 0);
    }
}

void peer_dial(struct peer *p)
{
    if (!p->waits)
        return;
    p->waits = false;
    LIST_FOR_EACH(node, &p->links)
        dial_back(p, container_of(node, struct link, list)->member);
}

static bool is_wildcard(const char *address) { return strncmp(address, "0.0.0.0:", 8) == 0 || strncmp(address, "[::]:", 5) == 0; }

/* A member whose host has a new address may be needed for the quorum that updates the configuration. So a link that is down tries
 * both addresses in turn. */
static void note_address(struct peer *p, uint64_t member, const char *address)
{
    for (int bulk = 0; bulk < 2; bulk++) {
        struct link *l = link_to(p, member, bulk == 1);
        if (l != NULL)
            (void)member_text(l->moved_to, slice_str(is_wildcard(address) || strcmp(address, l->address) == 0 ? "" : address)); /* it was one */
    }
}

static uint32_t mark_in(uint64_t bits) { return (uint32_t)(bits & ((1u << MARK_BITS) - 1)); }

static void guest_hello(struct guest *g, struct slice hello)
{
    struct peer *p = g->peer;
    char address[MEMBER_TEXT_MAX];
    if (hello.size < HELLO_BYTES || hello.data[1] != HELLO_KIND || (uint8_t)hello.data[2] > 1 ||
        !member_text(address, slice_from(hello, HELLO_BYTES))) {
        guest_refuse(g, "its first frame is not a hello");
        return;
    }
    uint64_t member = be64_at(hello.data + 19);
    g->bulk = hello.data[2] == 1;
    g->run = be64_at(hello.data + 35);
    g->epoch = be64_at(hello.data + 43); /* with the formats in front, which are the same in a run */
    if (memcmp(hello.data + 3, p->cluster_id, 16) != 0) {
        guest_refuse(g, "it belongs to another cluster: check the peers' addresses");
        return;
    }
    if (be64_at(hello.data + 27) != p->member_id) {
        guest_refuse(g, "it expects another member at this address");
        return;
    }
    if ((g->epoch & HAS_MARKS) == 0) {
        guest_refuse(g, "it " STORE_TOO_OLD_TEXT);
        return;
    }
    if (p->on_expected != NULL && !p->on_expected(p->arg, member, mark_in(g->epoch >> EXPECTED_SHIFT))) {
        guest_close(g);
        return;
    }
    struct link *known = link_to(p, member, false);
    uint64_t index = be64_at(hello.data + 51);
    bool knows_more = !p->is_alone && index > p->committed_index && member != p->member_id && address[0] != '\0';
    if (known == NULL && !knows_more) {
        guest_dismiss(g, member);
        return;
    }
    if (known == NULL)
        meet(p, member, address, index);
    g->member = member;
    struct guest *old = guest_of(p, g);
    if (old != NULL && old->run == g->run && old->epoch > g->epoch) {
        guest_close(g);
        return;
    }
    if (old != NULL)
        guest_close(old);
    const bool has_its_log = p->on_mark == NULL || p->on_mark(p->arg, member, mark_in(g->run >> MARK_SHIFT));
    memcpy(g->address, address, sizeof g->address);
    note_address(p, member, address);
    dial_back(p, member);
    if (!has_its_log) { /* it may lead other such members until our hello reaches it */
        guest_refuse(g, "it has lost its log, and must rejoin under a new ID");
        return;
    }
    known = link_to(p, member, false);
    ASSERT(known != NULL); /* at the latest since we have met */
    if (!g->bulk && known->run != g->run) {
        known->run = g->run;
        if (p->on_started != NULL)
            p->on_started(p->arg, member);
    }
}

static int guest_frame(struct guest *g, struct slice frame)
{
    if (frame.size < 2 || frame.data[0] != PEER_FORMAT_1) {
        guest_refuse(g, "unknown format: run the same version on all members");
        return ERR_FORMAT;
    }
    if (g->member == 0)
        guest_hello(g, frame);
    else
        g->peer->on_message(g->peer->arg, g->member, frame);
    return 0;
}

static void guest_on_open(struct net_conn *c)
{
    struct guest *g = c->data;
    if (!good_name(g->peer, c))
        guest_refuse(g, "its certificate is signed by the CA, but is not a member's certificate");
}

static void guest_on_read(struct net_conn *c, struct slice bytes)
{
    struct guest *g = c->data;
    struct link *back = g->member == 0 ? NULL : link_to(g->peer, g->member, g->bulk);
    struct err e;
    struct slice frame;
    if (back != NULL)
        back->received_bytes += bytes.size;
    buf_append_slice(&g->in, bytes);
    struct slice rest = buf_slice(&g->in);
    int rv = 0;
    while (!g->closing && (rv = frame_next(&rest, PEER_MESSAGE_BYTES_MAX, &frame, &e)) == 1)
        if (guest_frame(g, frame) != 0)
            break;
    if (rv < 0 && !g->closing)
        guest_refuse(g, e.message);
    buf_consume(&g->in, g->in.size - rest.size);
    if (g->in.size >= LONG_FRAME_BYTES && g->member != 0 && !g->closing && g->peer->on_sending != NULL)
        g->peer->on_sending(g->peer->arg, g->member);
}

static void guest_on_close(struct net_conn *c, const struct err *why)
{
    struct guest *g = c->data;
    struct peer *p = g->peer;
    bool newest = g->member != 0 && !g->bulk && guest_of(p, g) == NULL && !g->closing;
    uint64_t member = g->member;
    (void)why; /* the dialler logs it */
    list_remove(&g->link);
    p->guest_count--;
    buf_release(&g->in);
    mem_free(g);
    if (newest)
        lost(p, member);
    settle(p);
}

static const struct net_conn_callbacks guest_callbacks = {
    .on_open = guest_on_open, .on_read = guest_on_read, .on_close = guest_on_close};

static struct net_conn *on_accept(struct net_listener *listener)
{
    struct peer *p = listener->data;
    if (p->close.begun || p->guest_count >= GUESTS_MAX)
        return NULL;
    struct guest *g = NEW(struct guest);
    g->peer = p;
    g->conn = (struct net_conn){.callbacks = &guest_callbacks, .data = g};
    list_push_back(&p->guests, &g->link);
    p->guest_count++;
    return &g->conn;
}

/* Life */

static void peer_free(struct peer *p)
{
    LIST_FOR_EACH(node, &p->links)
        link_free(container_of(node, struct link, list));
    buf_release(&p->padding);
    tls_unref(p->tls);
    mem_free(p);
}

static void close_turn(struct deferred *d)
{
    struct peer *p = container_of(d, struct peer, close_turn);
    const struct closing closing = p->close;
    peer_free(p);
    closing_end(closing);
}

static void listener_closed(struct net_listener *l)
{
    struct peer *p = l->data;
    p->listening = false;
    settle(p);
}

static void link_new(struct peer *p, uint64_t member, const char *address, bool bulk, uint64_t heard_index)
{
    struct link *l = NEW(struct link);
    l->peer = p;
    l->member = member;
    l->bulk = bulk;
    l->heard_index = heard_index;
    l->backoff_ms = BACKOFF_MIN_MS;
    (void)member_text(l->address, slice_str(address)); /* one that does not fit cannot be dialled, and is not listed */
    list_push_back(&p->links, &l->list);
    timer_init(&l->retry, link_dial);
    deferred_init(&l->flush, link_flush);
    loop_timer_start(&p->env->loop, &l->retry, 0);
}

static void link_leave(struct link *l)
{
    struct peer *p = l->peer;
    if (l->state == LINK_LEAVING)
        return;
    bool open = l->open;
    loop_timer_stop(&p->env->loop, &l->retry);
    loop_undefer(&p->env->loop, &l->flush);
    l->state = LINK_LEAVING;
    if (open)
        net_close(&p->env->net, &l->conn, false); /* freed when that is done */
    else
        link_free(l);
}

static const struct peer_member *member_in(const struct peer_member *members, size_t n, uint64_t id)
{
    for (size_t i = 0; i < n; i++)
        if (members[i].id == id && members[i].address[0] != '\0')
            return &members[i];
    return NULL;
}

/* A member that catches up passes through old configurations, so `address` may be a former one. A connected peer sends no
 * further hello that would correct it. */
static void link_readdress(struct link *l, const char *address)
{
    struct peer *p = l->peer;
    const uint64_t member = l->member;
    const bool bulk = l->bulk;
    const struct guest *g = guest_of(p, &(struct guest){.member = member});
    const char *dialled = l->tries_moved ? l->moved_to : l->address;
    char known[MEMBER_TEXT_MAX] = "";

    if (g != NULL)
        memcpy(known, is_wildcard(g->address) ? dialled : g->address, sizeof known);

    link_leave(l);
    link_new(p, member, address, bulk, 0);
    memcpy(link_to(p, member, bulk)->moved_to, known, sizeof known);
}

static void keep_or_leave(struct link *l, const struct peer_member *m)
{
    if (l->state == LINK_LEAVING || (m == NULL && l->heard_index > l->peer->committed_index))
        return;
    if (m == NULL)
        link_leave(l);
    else if (strcmp(m->address, l->address) != 0)
        link_readdress(l, m->address);
    else
        l->heard_index = 0;
}

void peer_configure(struct peer *p, const struct peer_member *members, size_t n, uint64_t configuration_index, uint64_t committed_index)
{
    p->committed_index = committed_index;
    p->configuration_index = configuration_index;
    p->is_alone = n == 1 && members[0].id == p->member_id;
    LIST_FOR_EACH(node, &p->links) {
        struct link *l = container_of(node, struct link, list);
        keep_or_leave(l, member_in(members, n, l->member));
    }
    for (size_t i = 0; i < n; i++)
        for (int bulk = 0; bulk < 2; bulk++)
            if (members[i].id != p->member_id && members[i].address[0] != '\0' && link_to(p, members[i].id, bulk == 1) == NULL)
                link_new(p, members[i].id, members[i].address, bulk == 1, 0);
    LIST_FOR_EACH(guest_node, &p->guests) {
        struct guest *g = container_of(guest_node, struct guest, link);
        if (!g->closing && g->member != 0 && link_to(p, g->member, false) == NULL)
            guest_dismiss(g, g->member);
    }
}

int peer_new(struct env *env, const struct peer_options *o, void (*on_message)(void *arg, uint64_t from, struct slice message),
             void *arg, struct peer **ret, struct err *reterr)
{
    struct peer *p = NEW(struct peer);
    p->env = env;
    memcpy(p->cluster_id, o->cluster_id, sizeof p->cluster_id);
    p->member_id = o->member_id;
    p->run = (uint64_t)o->mark << MARK_SHIFT | random_u64(&env->random) >> MARK_BITS;
    p->waits = o->waits;
    p->mark_of = o->mark_of;
    p->on_expected = o->on_expected;
    p->on_mark = o->on_mark;
    p->tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    p->on_message = on_message;
    p->formats = o->formats;
    p->on_started = o->on_started;
    p->on_lost = o->on_lost;
    p->on_sending = o->on_sending;
    p->round_trip_ms = o->round_trip_ms;
    p->on_refused = o->on_refused;
    (void)member_text(p->advertised_address, slice_str(o->advertised_address != NULL ? o->advertised_address : o->listen_address));
    (void)snprintf(p->certificate_name, sizeof p->certificate_name, "%s", o->certificate_name == NULL ? "" : o->certificate_name);
    p->arg = arg;
    if (o->put_padding != NULL)
        make_padding(p, o->put_padding);
    list_init(&p->links);
    list_init(&p->guests);
    deferred_init(&p->close_turn, close_turn);
    p->listener = (struct net_listener){.on_accept = on_accept, .on_close = listener_closed, .data = p};
    struct net_listen_options lo = {.address = o->listen_address, .tls = o->tls};
    int rv = net_listen(&env->net, &p->listener, &lo, reterr);
    if (rv != 0) {
        peer_free(p);
        return err_wrap(reterr, rv, "peers");
    }
    p->listening = true;
    peer_configure(p, o->members, o->member_count, o->configuration_index, o->committed_index);
    *ret = p;
    return 0;
}

void peer_close(struct peer *p, void (*closed)(void *arg), void *arg)
{
    ASSERT(!p->close.begun);
    closing_begin(&p->close, closed, arg);
    LIST_FOR_EACH(link_node, &p->links) {
        struct link *l = container_of(link_node, struct link, list);
        loop_timer_stop(&p->env->loop, &l->retry);
        loop_undefer(&p->env->loop, &l->flush);
        if (l->open)
            net_close(&p->env->net, &l->conn, false);
    }
    LIST_FOR_EACH(node, &p->guests)
        guest_close(container_of(node, struct guest, link));
    if (p->listening)
        net_listener_close(&p->env->net, &p->listener);
    settle(p);
}
