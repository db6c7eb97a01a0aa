/* Permitted faults: bytes arrive late and in other pieces; they wait while a direction is cut; a connection is reset; a
 * host without power leaves its peers in the dark. Not permitted: changed, lost or repeated bytes.
 *
 *   connecting ──▶ greeting ──▶ open ──▶ closing ──▶ closed
 *
 * TLS is a greeting of one byte in each direction, which names the process. Like a handshake, it takes a round trip,
 * needs the server's event loop, and passes through the load balancer. */
#include "common/base.h"

#include "tests/sim/cluster/network.h"

#include "common/table_hash.h"
#include "tests/sim/cluster/invariants.h"
#include "tests/sim/cluster/virtual_address.h"

#include <stdio.h>

#define FAST_SEGMENT_BYTES 65536
#define SLOW_SEGMENT_BYTES 4096
#define FAST_WINDOW_BYTES (1024 * 1024)
#define SLOW_WINDOW_BYTES 32768 /* that a connection queues on a link, beyond what the delay needs */
#define PACKET_HEAD_BYTES 80
#define RETRANSMIT_US (200 * MS)
#define UNACKNOWLEDGED_US (15 * SECOND)
#define KEEPALIVE_US (60 * SECOND)

struct listener {
    struct process *process;
    struct net_listener *net;
    bool has_tls;
};

struct segment {
    struct list link;
    enum segment_kind { SEGMENT_SYN, SEGMENT_ESTABLISHED, SEGMENT_DATA, SEGMENT_FIN } kind;
    uint64_t arrival_us;
    size_t size;
    char data[];
};

struct end {
    struct connection *connection;
    struct end *peer;
    struct host *host;
    struct process *process; /* NULL: it has none yet, or no longer */
    struct net_conn *net;
    enum { END_CONNECTING, END_GREETING, END_OPEN, END_CLOSING, END_CLOSED } state;
    bool has_tls, is_paused;
    int error;

    struct list outbox, inbox;
    size_t unsent_bytes, flying_bytes;
    uint64_t patience_us, last_arrival_us;
    struct sim_event arrival, drained, ending;
};

struct connection {
    struct list link;
    char address[NET_ADDRESS_MAX];
    bool is_virtual; /* to the virtual address; its SYN decides the server's host */
    struct end client, server;
};

static struct list connections = {&connections, &connections};
static struct map listeners; /* by key_of */

/* Each master listens on the virtual address. The result lasts until the next call. */
static struct slice key_of(const struct host *h, const char *address)
{
    static char key[NET_ADDRESS_MAX + 16];
    snprintf(key, sizeof key, "%s %s", h->name, address);
    return slice_str(key);
}

/* --- links --- */

bool network_is_cut(const struct host *from, const struct host *to)
{
    return from->cuts[to->index] > 0 || to->power_cuts > 0;
}

static uint64_t cross(const struct link *l, uint64_t *busy_until_us, uint64_t at_us, size_t size)
{
    if (l->bytes_per_s == 0)
        return at_us + l->delay_us;

    *busy_until_us = MAX(*busy_until_us, world_now()) + (size + PACKET_HEAD_BYTES) * SECOND / l->bytes_per_s;
    return MAX(*busy_until_us, at_us) + l->delay_us;
}

static uint64_t arrival_of(struct host *from, struct host *to, size_t size)
{
    if (from == to)
        return world_now() + 20 + world_below(50);

    const uint64_t sent_us = cross(&from->link, &from->link.sending_until_us, world_now(), size);
    return cross(&to->link, &to->link.receiving_until_us, sent_us, size) + 100 + world_below(400);
}

static uint64_t rate_of(const struct end *e)
{
    return e->host == e->peer->host ? 0 : MAX(e->host->link.bytes_per_s, e->peer->host->link.bytes_per_s);
}

static size_t window_of(const struct end *e)
{
    if (rate_of(e) == 0)
        return FAST_WINDOW_BYTES;
    return SLOW_WINDOW_BYTES + rate_of(e) * (e->host->link.delay_us + e->peer->host->link.delay_us) / SECOND;
}

/* --- sending --- */

/* The event waits while the end's process is paused. */
static void arm(struct end *e, struct sim_event *event, uint64_t at_us)
{
    heap_remove(&world.sim.events, &event->heap);
    event->node = e->process == NULL ? NULL : e->process->node;
    sim_schedule(&world.sim, event, MAX(at_us, world_now()) - world_now());
}

static void await_next(struct end *e)
{
    const struct segment *g = LIST_FIRST(&e->inbox, struct segment, link);
    if (g != NULL)
        arm(e, &e->arrival, g->arrival_us);
}

static void transmit(struct end *e)
{
    while (!list_empty(&e->outbox) && e->flying_bytes < window_of(e)) {
        struct segment *g = LIST_FIRST(&e->outbox, struct segment, link);
        const uint64_t arrival_us = arrival_of(e->host, e->peer->host, g->size);
        g->arrival_us = e->last_arrival_us = MAX(e->last_arrival_us, arrival_us);
        e->unsent_bytes -= g->size;
        e->flying_bytes += g->size;

        list_remove(&g->link);
        list_push_back(&e->peer->inbox, &g->link);
        if (e->peer->inbox.next == &g->link)
            await_next(e->peer);
    }
}

static void post(struct end *e, enum segment_kind kind, struct slice bytes)
{
    struct segment *g = mem_alloc(sizeof *g + bytes.size);
    *g = (struct segment){.kind = kind, .size = bytes.size};
    memcpy(g->data, bytes.data, bytes.size);

    list_push_back(&e->outbox, &g->link);
    e->unsent_bytes += bytes.size;
    transmit(e);
}

static void greet(struct end *e) { post(e, SEGMENT_DATA, slice_of(&(char){(char)(e->process - world.processes)}, 1)); }

static void on_drained(UNUSED struct sim *s, struct sim_event *event)
{
    struct end *e = container_of(event, struct end, drained);
    if (e->state != END_OPEN)
        return;

    e->net->write_bytes_pending = e->unsent_bytes;
    if (e->unsent_bytes == 0 && e->net->callbacks->on_drain != NULL)
        e->net->callbacks->on_drain(e->net);
}

static void acknowledge(struct end *sender, size_t size)
{
    const size_t before = sender->unsent_bytes;
    sender->flying_bytes -= size;
    transmit(sender);
    if (sender->unsent_bytes < before)
        arm(sender, &sender->drained, 0);
}

/* --- ending --- */

static void discard(struct list *segments)
{
    LIST_FOR_EACH(at, segments) { mem_free(container_of(at, struct segment, link)); }
    list_init(segments);
}

static void end_release(struct end *e)
{
    discard(&e->inbox);
    discard(&e->outbox);
    heap_remove(&world.sim.events, &e->arrival.heap);
    heap_remove(&world.sim.events, &e->drained.heap);
    heap_remove(&world.sim.events, &e->ending.heap);
}

/* The earliest reason counts. */
static void end_within(struct end *e, uint64_t delay_us, int error)
{
    if (e->state == END_CLOSED || (e->error != 0 && e->ending.at_us <= world_now() + delay_us))
        return;

    e->error = error;
    arm(e, &e->ending, world_now() + delay_us);
}

static void on_ending(UNUSED struct sim *s, struct sim_event *event)
{
    struct end *e = container_of(event, struct end, ending);
    struct connection *c = e->connection;
    if (e->state != END_CLOSING)
        post(e, SEGMENT_FIN, SLICE(""));

    e->state = END_CLOSED;
    e->process = NULL;
    await_next(e);
    if (e->net != NULL) {
        struct err why;
        err_set(&why, e->error, "%s: %s", c->address, err_text(e->error));
        e->net->callbacks->on_close(e->net, &why);
    }

    if (e->peer->state != END_CLOSED)
        return;
    end_release(&c->client);
    end_release(&c->server);
    list_remove(&c->link);
    mem_free(c);
}

/* --- receiving --- */

static void become_open(struct end *e)
{
    if (e->error == ERR_TIMEOUT) {
        e->error = 0;
        heap_remove(&world.sim.events, &e->ending.heap);
    }

    e->state = END_OPEN;
    e->net->http2 = e->has_tls;
    if (e->net->callbacks->on_open != NULL)
        e->net->callbacks->on_open(e->net);
}

/* The kernel responds, even if the process is paused. */
static void receive_syn(struct end *e)
{
    const struct listener *l = map_get(&listeners, key_of(e->host, e->connection->address));
    if (l == NULL) {
        end_within(e, 0, ERR_CONNECT);
        return;
    }

    e->process = l->process;
    e->has_tls = l->has_tls;
    post(e, SEGMENT_ESTABLISHED, SLICE(""));
}

static void establish(struct end *e)
{
    const bool is_client = e == &e->connection->client;
    if (is_client) {
        post(e, SEGMENT_ESTABLISHED, SLICE(""));
    } else {
        const struct listener *l = map_get(&listeners, key_of(e->host, e->connection->address));
        e->net = l == NULL ? NULL : l->net->on_accept(l->net);
    }
    if (e->net == NULL) {
        end_within(e, 0, ERR_CONNECT);
        return;
    }

    e->net->impl = e;
    snprintf(e->net->peer.address, sizeof e->net->peer.address, "%s:1", e->peer->host->ip);
    e->state = END_GREETING;
    if (!e->has_tls)
        become_open(e);
    else if (is_client)
        greet(e);
}

static void receive_greeting(struct end *e, const struct process *from)
{
    struct net_peer *peer = &e->net->peer;
    snprintf(peer->common_name, sizeof peer->common_name, "%s", from->user);
    snprintf(peer->organizations[0], sizeof peer->organizations[0], "%s", from->group);
    peer->organization_count = from->group[0] != '\0';
    snprintf(peer->uid, sizeof peer->uid, "%s", from->name);

    if (e == &e->connection->server)
        greet(e);
    become_open(e);
}

static void receive_data(struct end *e, struct slice bytes)
{
    sim_trace(&world.sim, 8, e->host->index, table_hash(bytes));
    if (e->state == END_GREETING) {
        receive_greeting(e, &world.processes[(size_t)bytes.data[0]]);
        bytes = slice_from(bytes, 1);
    }

    if (e->state == END_OPEN && bytes.size > 0)
        e->net->callbacks->on_read(e->net, bytes);
}

static void receive(struct end *e, const struct segment *g)
{
    if (e->state >= END_CLOSING) {
        if (g->kind != SEGMENT_FIN)
            post(e, SEGMENT_FIN, SLICE(""));
        return;
    }

    switch (g->kind) {
    case SEGMENT_SYN: receive_syn(e); break;
    case SEGMENT_ESTABLISHED: establish(e); break;
    case SEGMENT_DATA: receive_data(e, slice_of(g->data, g->size)); break;
    case SEGMENT_FIN: end_within(e, 0, e->state == END_CONNECTING ? ERR_CONNECT : ERR_EOF); break;
    }
}

static void retransmit(struct end *e, const struct segment *g)
{
    const uint64_t waited_us = world_now() - g->arrival_us;
    if (waited_us >= e->peer->patience_us)
        end_within(e->peer, 0, ERR_TIMEOUT);

    if (g->kind == SEGMENT_SYN && e->peer->state == END_CLOSED)
        end_within(e, 0, ERR_TIMEOUT);
    else
        arm(e, &e->arrival, world_now() + RETRANSMIT_US + MIN(waited_us, 5 * SECOND));
}

/* A later holder of the virtual address does not know the connection. */
static void reset_if_moved(struct connection *c, const struct host *holder)
{
    if (holder == NULL || holder == c->server.host)
        return;

    end_within(&c->client, 0, ERR_EOF);
    end_within(&c->server, KEEPALIVE_US, ERR_EOF);
}

/* A master without the virtual address neither sends nor receives on it. */
static bool passes_virtual_address(struct end *e, const struct segment *g)
{
    struct connection *c = e->connection;
    if (e == &c->client)
        return virtual_address_is_on(c->server.host);

    struct host *holder = virtual_address_route(c->client.host);
    if (holder != NULL && g->kind == SEGMENT_SYN)
        e->host = holder;
    reset_if_moved(c, holder);
    return holder == e->host;
}

static void on_arrival(UNUSED struct sim *s, struct sim_event *event)
{
    struct end *e = container_of(event, struct end, arrival);
    struct segment *g = LIST_FIRST(&e->inbox, struct segment, link);
    if (g == NULL || (e->is_paused && e->state == END_OPEN))
        return;
    if ((e->connection->is_virtual && !passes_virtual_address(e, g)) || network_is_cut(e->peer->host, e->host)) {
        retransmit(e, g);
        return;
    }

    list_remove(&g->link);
    acknowledge(e->peer, g->size);
    receive(e, g);
    mem_free(g);
    await_next(e);
}

/* --- struct net_ops --- */

static int listen_at(void *process, struct net_listener *net, const struct net_listen_options *o, struct err *reterr)
{
    if (slice_has_prefix(slice_str(o->address), SLICE("unix:")))
        return err_set(reterr, ERR_UNAVAILABLE, "a simulated host has no plugins");

    struct listener *l = net->impl = LASTING(struct listener);
    *l = (struct listener){process, net, o->tls != NULL};
    const struct listener *earlier = map_put(&listeners, key_of(l->process->host, o->address), l);
    ASSERT(earlier == NULL);
    return 0;
}

static void report_closed(void *net) { ((struct net_listener *)net)->on_close(net); }

static void close_listener(struct net_listener *net)
{
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&listeners, &i)) != NULL;)
        if (e->value == net->impl)
            map_remove(&listeners, map_key(e));

    process_later(((struct listener *)net->impl)->process, 0, report_closed, net);
}

static struct host *host_at(const char *address)
{
    for (struct host *h = world.hosts; h < world.hosts + world.host_count; h++)
        if (slice_is(slice_of(address, strcspn(address, ":")), h->ip))
            return h;
    PANIC("no simulated host has the address %s", address);
}

static void end_init(struct end *e, struct connection *c, struct end *peer, struct host *h)
{
    *e = (struct end){.connection = c, .peer = peer, .host = h, .patience_us = UNACKNOWLEDGED_US};
    e->arrival.run = on_arrival;
    e->drained.run = on_drained;
    e->ending.run = on_ending;
    list_init(&e->outbox);
    list_init(&e->inbox);
}

static void connect_to(void *process, struct net_conn *net, const struct net_connect_options *o)
{
    struct process *p = process;
    struct connection *c = NEW(struct connection);
    snprintf(c->address, sizeof c->address, "%s", o->address);
    c->is_virtual = slice_has_prefix(slice_str(o->address), SLICE(VIRTUAL_IP ":"));
    end_init(&c->client, c, &c->server, p->host);
    end_init(&c->server, c, &c->client, c->is_virtual ? world_master(0) : host_at(o->address));
    list_push_back(&connections, &c->link);

    struct end *e = net->impl = &c->client;
    e->process = p;
    e->net = net;
    e->has_tls = o->tls != NULL;
    if (o->silence_ms != 0)
        e->patience_us = o->silence_ms * MS;
    if (o->patient)
        e->patience_us = UINT64_MAX;

    end_within(e, o->timeout_ms != 0 ? o->timeout_ms * MS : 5 * SECOND, ERR_TIMEOUT);
    post(e, SEGMENT_SYN, SLICE(""));
}

static void write_parts(struct net_conn *net, const struct slice *parts, size_t count)
{
    static struct buf all;
    struct end *e = net->impl;
    if (e->state >= END_CLOSING)
        return;
    ASSERT(e->state == END_OPEN);

    buf_reset(&all);
    for (size_t i = 0; i < count; i++)
        buf_append_slice(&all, parts[i]);

    const size_t most = rate_of(e) == 0 ? FAST_SEGMENT_BYTES : SLOW_SEGMENT_BYTES;
    for (size_t at = 0; at < all.size; at += most)
        post(e, SEGMENT_DATA, slice_of(all.data + at, MIN(most, all.size - at)));
    net->write_bytes_pending = e->unsent_bytes;

    /* Segments wait for a paused server, but its kernel would have acknowledged those before the address moved. */
    struct connection *c = e->connection;
    const struct process *server = c->server.process;
    if (c->is_virtual && e == &c->client && server != NULL && server->node->paused_until_us > world_now())
        reset_if_moved(c, virtual_address_route(e->host));
}

static void pause_reading(struct net_conn *net, bool is_paused)
{
    struct end *e = net->impl;
    e->is_paused = is_paused;
    await_next(e);
}

static void shut(struct end *e, bool flush)
{
    if (e->state >= END_CLOSING)
        return;
    if (!flush) {
        discard(&e->outbox);
        e->unsent_bytes = 0;
    }

    e->state = END_CLOSING;
    end_within(e, 0, ERR_CANCELED);
    if (e->host->power_cuts == 0)
        post(e, SEGMENT_FIN, SLICE(""));
    else
        end_within(e->peer, KEEPALIVE_US, ERR_EOF);
}

static void close_connection(struct net_conn *net, bool flush)
{
    struct end *e = net->impl;
    if (!flush && e->state == END_OPEN && e == &e->connection->server)
        invariants_check_abort(e->process);
    shut(e, flush);
}

struct net network_of(struct process *p)
{
    static const struct net_ops ops = {
        .listen = listen_at,
        .listener_close = close_listener,
        .connect = connect_to,
        .write = write_parts,
        .read_pause = pause_reading,
        .close = close_connection,
    };
    return (struct net){&ops, p};
}

/* --- faults --- */

static void for_each_end(struct process *p, void (*visit)(struct end *e))
{
    LIST_FOR_EACH(at, &connections)
    {
        struct connection *c = container_of(at, struct connection, link);
        if (c->client.process == p)
            visit(&c->client);
        if (c->server.process == p)
            visit(&c->server);
    }
}

static void abandon(struct end *e)
{
    world_retain(e->net);
    e->net = NULL;
    e->process = NULL;
    shut(e, false);
}

void network_abandon(struct process *p)
{
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&listeners, &i)) != NULL;)
        if (((struct listener *)e->value)->process == p)
            map_remove(&listeners, map_key(e));

    for_each_end(p, abandon);
}

static void reset(struct end *e) { end_within(e, world_below(100 * MS), ERR_EOF); }

void network_reset(struct process *p) { for_each_end(p, reset); }
