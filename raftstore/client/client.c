/* The client's connection: which endpoint, hello, pings, frames in and out. Calls and watches outlive connections; they
 * are in client_call.c and client_watch.c. */
#include "common/base.h"

#include "raftstore/client/client.h"

#include "common/crypto/tls.h"
#include "common/encoding/wire/frame.h"
#include "common/env/beat.h"
#include "common/transition.h"
#include "raftstore/client/client_internal.h"

static uint64_t now_ms(struct store_client *c) { return clock_monotonic_ms(&c->env->clock); }

static void append_frame(struct store_client *c, enum store_frame type, struct slice values, struct slice more)
{
    size_t mark = frame_begin(&c->out);
    wire_begin(&c->out, type);
    buf_append_slice(&c->out, values);
    buf_append_slice(&c->out, more);
    frame_end(&c->out, mark);
    loop_defer(&c->env->loop, &c->flush);
}

void client_send(struct store_client *c, enum store_frame type, struct slice values, struct slice more)
{
    ASSERT(c->state == CLIENT_READY);
    append_frame(c, type, values, more);
}

static void run_flush(struct deferred *d)
{
    struct store_client *c = container_of(d, struct store_client, flush);
    if ((c->state != CLIENT_READY && c->state != CLIENT_GREETING) || c->out.size == 0)
        return;
    struct slice part = buf_slice(&c->out);
    net_write(&c->env->net, &c->net, &part, 1);
    buf_reset(&c->out);
    if (c->out.capacity > 4 * STORE_PART_BYTES)
        buf_release(&c->out);
}

static void run_end(struct deferred *d)
{
    struct store_client *c = container_of(d, struct store_client, end);
    calls_run_ended(c);
    watches_run_ended(c);
    client_finish_close(c);
}

void client_hang_up(struct store_client *c, int code, const char *why)
{
    if (c->state != CLIENT_CONNECTING && c->state != CLIENT_GREETING && c->state != CLIENT_READY)
        return;
    err_set(&c->last, code, "%s: %s", c->endpoints[c->endpoint], why);
    c->state = CLIENT_HANGING_UP;
    net_close(&c->env->net, &c->net, false);
}

static void send_hello(struct net_conn *net)
{
    struct store_client *c = container_of(net, struct store_client, net);
    struct buf hello = {0};
    static const uint8_t unknown[STORE_ID_BYTES];
    bool known = memcmp(c->cluster_id, unknown, STORE_ID_BYTES) != 0;
    TRANSITION(c->state, FROM(CLIENT_CONNECTING), CLIENT_GREETING);
    c->heard_ms = now_ms(c);
    c->round_trip_ms = c->heard_ms - c->dialled_ms;
    pack_bytes(&hello, slice_of(c->cluster_id, known ? STORE_ID_BYTES : 0));
    pack_uint(&hello, c->formats);
    if (c->user != NULL) {
        pack_bytes(&hello, slice_str(c->user));
        pack_bytes(&hello, slice_str(c->password));
    }
    append_frame(c, STORE_HELLO, buf_slice(&hello), SLICE(""));
    buf_release(&hello);
}

static void receive_welcome(struct store_client *c, struct unpack *u)
{
    struct slice cluster = unpack_bytes(u);
    uint64_t member = unpack_uint(u);
    (void)unpack_uint(u); /* its limit on requests: the same constant in this version */
    if (u->bad || cluster.size != STORE_ID_BYTES || c->state != CLIENT_GREETING) {
        client_hang_up(c, ERR_CORRUPT, "malformed welcome");
        return;
    }
    memcpy(c->cluster_id, cluster.data, STORE_ID_BYTES);
    c->member_id = member;
    c->state = CLIENT_READY;
    c->failures = 0;
    calls_ready(c);
    watches_ready(c);
    leader_connected(c); /* last: the status of a member that refuses the watches must not count */
}

static void receive_refusal(struct store_client *c, struct unpack *u)
{
    int64_t code = unpack_int(u);
    struct slice why = unpack_bytes(u);
    char text[256];
    size_t n = MIN(why.size, sizeof text - 1);
    if (n > 0)
        memcpy(text, why.data, n);
    text[n] = '\0';
    c->refusals += c->state == CLIENT_READY;
    client_hang_up(c, u->bad || code >= 0 || code < ERR_TLS ? ERR_CORRUPT : (int)code, text);
    if (c->user != NULL && c->last.code == ERR_PERMISSION) { /* all members know the same users */
        const struct err refusal = c->last;
        calls_refuse_all(c, &refusal);
        watches_refuse_all(c, &refusal);
    }
}

/* A ping's number is the time at which it was sent. A member sends 0 by itself. */
static void receive_pong(struct store_client *c, struct unpack *u)
{
    const uint64_t sent_ms = unpack_uint(u);
    if (sent_ms != 0 && sent_ms <= c->heard_ms)
        c->round_trip_ms = MIN(c->heard_ms - sent_ms, (uint64_t)CLIENT_CONNECT_MAX_MS);
}

static void receive_frame(struct store_client *c, struct slice payload)
{
    if (payload.size < 2 || payload.data[0] != STORE_WIRE_FORMAT) {
        client_hang_up(c, ERR_FORMAT, "unknown frame format: this client supports format 1");
        return;
    }
    enum store_frame type = (enum store_frame)(uint8_t)payload.data[1];
    struct unpack u = unpack_of(slice_from(payload, 2));
    if (c->state == CLIENT_GREETING && type != STORE_WELCOME && type != STORE_REFUSED) {
        client_hang_up(c, ERR_CORRUPT, "received a response before the welcome frame");
        return;
    }
    switch ((int)type) {
    case STORE_WELCOME: receive_welcome(c, &u); break;
    case STORE_REFUSED: receive_refusal(c, &u); break;
    case STORE_PONG: receive_pong(c, &u); break;
    case STORE_RANGE_PART: call_part(c, &u, payload); break;
    case STORE_RESULT: call_result(c, &u, payload); break;
    case STORE_EVENTS:
    case STORE_PROGRESS:
    case STORE_CLOSED: watch_frame(c, type, &u, payload); break;
    default: client_hang_up(c, ERR_CORRUPT, "unknown frame type"); break;
    }
}

static bool connected(const struct store_client *c) { return c->state == CLIENT_GREETING || c->state == CLIENT_READY; }

static void receive_frames(struct store_client *c)
{
    struct slice payload, rest = buf_slice(&c->in), after = rest;
    struct err err;
    int rv = 0;
    while (connected(c) && (rv = frame_next(&after, STORE_ANSWER_BYTES_MAX + STORE_PART_BYTES, &payload, &err)) == 1) {
        c->held = !codec_is_ready(c->codec, payload);
        if (c->held)
            break;
        rest = after;
        receive_frame(c, payload);
    }
    if (rv < 0)
        client_hang_up(c, rv, err.message);
    buf_consume(&c->in, c->in.size - rest.size);
    if (c->in.size == 0 && c->in.capacity > 4 * STORE_PART_BYTES)
        buf_release(&c->in);
}

static void on_read(struct net_conn *net, struct slice bytes)
{
    struct store_client *c = container_of(net, struct store_client, net);
    c->heard_ms = now_ms(c);
    buf_append_slice(&c->in, bytes);
    if (!c->held)
        receive_frames(c);
}

void store_client_resume(struct store_client *c)
{
    if (c->held)
        receive_frames(c);
}

static void on_close(struct net_conn *net, const struct err *why)
{
    struct store_client *c = container_of(net, struct store_client, net);
    if (c->state != CLIENT_HANGING_UP)
        err_set(&c->last, why->code, "%s: %s", c->endpoints[c->endpoint], why->message);
    bool was_ready = c->failures == 0 && c->state != CLIENT_CONNECTING;
    TRANSITION(c->state, FROM(CLIENT_CONNECTING, CLIENT_GREETING, CLIENT_READY, CLIENT_HANGING_UP), CLIENT_WAITING);
    c->failures += !was_ready || c->pinned;
    buf_reset(&c->in);
    c->held = false;
    buf_reset(&c->out);
    calls_lost(c);
    if (c->close.begun) {
        client_finish_close(c);
        return;
    }
    leader_endpoint_failed(c);
    c->failures = MAX(c->failures, (size_t)1);
    endpoint_choose_next(c);
    bool all_tried = c->failures % c->endpoint_count == 0, long_gone = c->failures / c->endpoint_count > CLIENT_ROUNDS_QUICK;
    if (c->refusals >= c->endpoint_count) {
        all_tried = true;
        c->refusals = 0;
    }
    loop_timer_start(&c->env->loop, &c->retry, !all_tried ? 0 : long_gone ? CLIENT_RETRY_MAX_MS : CLIENT_RETRY_MS);
}

static unsigned connect_timeout_ms(const struct store_client *c)
{
    if (c->connect_timeout_ms != 0)
        return c->connect_timeout_ms;
    size_t rounds = MIN(c->failures / c->endpoint_count, (size_t)3);
    return MIN(CLIENT_CONNECT_MS << rounds, CLIENT_CONNECT_MAX_MS);
}

static void start_connecting(struct timer *t)
{
    static const struct net_conn_callbacks callbacks = {.on_open = send_hello, .on_read = on_read, .on_close = on_close};
    struct store_client *c = container_of(t, struct store_client, retry);
    TRANSITION(c->state, FROM(CLIENT_WAITING), CLIENT_CONNECTING);
    c->dialled_ms = now_ms(c);
    c->net = (struct net_conn){.callbacks = &callbacks};
    net_connect(&c->env->net, &c->net, &(struct net_connect_options){.address = c->endpoints[c->endpoint], .tls = c->tls,
                                                                     .timeout_ms = connect_timeout_ms(c)});
}

static void run_tick(struct timer *t)
{
    struct store_client *c = container_of(t, struct store_client, tick);
    loop_timer_start(&c->env->loop, &c->tick, beat_delay_ms(&c->env->clock, CLIENT_PING_MS, 0));
    const uint64_t now = now_ms(c), interval_ms = now - c->ticked_ms;
    c->ticked_ms = now;
    if (!connected(c))
        return;

    /* Timers run before reads, so a response can be waiting after a stall of this process. A late tick counts as half a
     * period: that leaves time to read a pong, and a client that always stalls still leaves a dead member. */
    if (interval_ms > CLIENT_PING_MS + CLIENT_LATE_MS)
        c->heard_ms = MIN(now, c->heard_ms + interval_ms - CLIENT_PING_MS / 2);
    if (now - c->heard_ms >= CLIENT_SILENCE_MS + 2 * c->round_trip_ms) {
        client_hang_up(c, ERR_TIMEOUT, "no response for 1.5 seconds or more");
        return;
    }
    /* Every second tick pings, so that the member hears this client. The others ping only a silent member. */
    const bool due = (uint64_t)clock_wall_ms(&c->env->clock) / CLIENT_PING_MS % 2 == 0;
    if (c->state != CLIENT_READY || (!due && now_ms(c) - c->heard_ms <= CLIENT_PING_MS))
        return;
    struct buf number = {0};
    pack_uint(&number, now_ms(c));
    client_send(c, STORE_PING, buf_slice(&number), SLICE(""));
    buf_release(&number);
}

struct store_client *store_client_new(struct env *env, const struct store_client_options *o)
{
    ASSERT(o->endpoint_count > 0 && o->endpoint_count <= STORE_ENDPOINTS_MAX);
    struct store_client *c = NEW(struct store_client);
    struct list *lists[] = {&c->calls, &c->writes, &c->ended, &c->watches, &c->ended_watches};
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        list_init(lists[i]);
    c->env = env;
    for (size_t i = 0; i < o->endpoint_count; i++)
        c->endpoints[i] = mem_strdup(o->endpoints[i]);
    c->pinned = o->pinned;
    c->endpoint_count = o->pinned ? 1 : o->endpoint_count;
    for (size_t i = c->endpoint_count; i < o->endpoint_count; i++)
        mem_free(c->endpoints[i]);
    endpoint_choose_home(c, o->own_address);
    c->tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    c->calls_max = o->calls_max != 0 ? o->calls_max : CLIENT_CALLS_MAX;
    c->formats = o->formats != 0 ? o->formats : FORMATS_READ;
    c->connect_timeout_ms = o->connect_timeout_ms;
    c->codec = o->codec;
    c->user = mem_strdup(o->user);
    c->password = mem_strdup(o->user == NULL ? NULL : o->password == NULL ? "" : o->password);
    c->next_id = c->next_sequence = 1;
    leader_init(c);
    timer_init(&c->retry, start_connecting);
    timer_init(&c->tick, run_tick);
    c->ticked_ms = now_ms(c);
    deferred_init(&c->flush, run_flush);
    deferred_init(&c->end, run_end);
    loop_timer_start(&env->loop, &c->retry, 0);
    if (!o->quiet)
        loop_timer_start(&env->loop, &c->tick, CLIENT_PING_MS);
    return c;
}

void client_finish_close(struct store_client *c)
{
    if (!c->close.begun || c->state != CLIENT_WAITING || !list_empty(&c->ended) || !list_empty(&c->ended_watches))
        return;
    loop_undefer(&c->env->loop, &c->flush);
    loop_undefer(&c->env->loop, &c->end);
    for (size_t i = 0; i < c->endpoint_count; i++)
        mem_free(c->endpoints[i]);
    mem_free(c->user);
    mem_free(c->password);
    tls_unref(c->tls);
    buf_release(&c->in);
    buf_release(&c->out);
    map_release(&c->calls_by_id);
    closing_free(c->close, c);
}

void store_client_print_cluster(const struct store_client *c, struct buf *out)
{
    for (size_t i = 0; i < STORE_ID_BYTES; i++)
        buf_printf(out, "%02x", c->cluster_id[i]);
}

void store_client_close(struct store_client *c, void (*closed)(void *arg), void *arg)
{
    ASSERT(!c->close.begun);
    closing_begin(&c->close, closed, arg);
    loop_timer_stop(&c->env->loop, &c->retry);
    loop_timer_stop(&c->env->loop, &c->tick);
    loop_timer_stop(&c->env->loop, &c->leader.poll);
    calls_cancel_all(c);
    watches_cancel_all(c);
    client_hang_up(c, ERR_CANCELED, "closed");
    loop_defer(&c->env->loop, &c->end);
}
