/* Connections and calls of the etcd frontend; see front.h.
 *
 * Invariants:
 * - A connection's first three bytes decide between HTTP/2 and HTTP/1.1, once. etcd serves both on one port.
 * - A call is one caller of the server, from etcd_call_new until on_gone, which alone frees it.
 * - A method without `half_closed` takes exactly one request message.
 * - A write whose outcome is unknown is never reported as refused. */
#include "common/base.h"
#include "common/transition.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"
#include "raftstore/etcd/parts.h"

#define MESSAGE_BYTES_MAX (KV_REQUEST_BYTES_MAX + 512 * 1024) /* as in the native protocol */
#define SILENT_MS 30000 /* a client is pinged after this much silence, and dropped after twice as much */

static struct etcd_call *of_caller(struct caller *c) { return container_of(c, struct etcd_call, caller); }
static struct etcd_call *of_grpc(struct grpc_serving *g) { return container_of(g, struct etcd_call, grpc); }
static struct etcd_connection *of_serving(struct http2_serving *s)
{
    return container_of(s, struct etcd_connection, serving);
}

/* --- responses --- */

/* etcd's clients match the whole text of an error, so our additions to etcd's text are dropped. */
void etcd_fail(struct etcd_call *c, int status, const char *message)
{
    static const struct {
        int status;
        enum grpc_status code;
    } codes[] = {
#define X(code, number, err, name) {err, code},
        GRPC_TABLE(X)
#undef X
    };
    const struct store_error_row *row = store_error_find(slice_str(message));
    enum grpc_status code = row != NULL ? (enum grpc_status)row->grpc_code : GRPC_UNKNOWN;
    for (size_t i = 0; row == NULL && i < ARRAY_LEN(codes); i++)
        if (codes[i].status == status && code == GRPC_UNKNOWN)
            code = codes[i].code;
    /* After these two codes etcd's Go client repeats any call, also a write that may still happen. */
    if (row == NULL && (code == GRPC_DEADLINE_EXCEEDED || code == GRPC_CANCELED))
        code = GRPC_UNAVAILABLE;
    if (c->method != NULL && c->method->no_codes && code != GRPC_UNAVAILABLE)
        code = GRPC_UNKNOWN;
    identity_settle(&etcd_of(c)->identity, &c->write);
    grpc_finish(&c->grpc, code, slice_str(row != NULL ? row->text : message));
}

/* gRPC's Go server, which etcd uses, reports an undecodable request as INTERNAL. */
void etcd_malformed(struct etcd_call *c)
{
    etcd_of(c)->limits.own[ETCD_LIMIT_BROKEN_MESSAGE]++;
    grpc_finish(&c->grpc, GRPC_INTERNAL,
                SLICE("grpc: error unmarshalling request: not a valid message for this method"));
}

bool etcd_take_fields(struct etcd_call *c, struct slice message, struct etcd_fields *ret)
{
    const bool is_good = etcd_read_fields(message, ret);
    if (!is_good)
        etcd_malformed(c);
    return is_good;
}

bool etcd_take_nothing(struct etcd_call *c, struct slice message)
{
    return etcd_take_fields(c, message, &(struct etcd_fields){0});
}

void etcd_write_number(struct etcd_call *c, struct slice message, enum store_command_kind kind)
{
    struct etcd_front *f = etcd_of(c);
    struct etcd_fields fields;
    if (!etcd_take_fields(c, message, &fields))
        return;
    buf_reset(&f->body);
    pack_int(&f->body, (int64_t)fields.number[1]);
    etcd_write(c, kind);
}

struct buf *etcd_response_begin(struct etcd_call *c, const struct kv_header *h, size_t *ret_mark)
{
    struct buf *out = grpc_message_begin(&c->grpc, ret_mark);
    etcd_put_header(out, h);
    return out;
}

void etcd_response_end(struct etcd_call *c, size_t mark)
{
    grpc_message_end(&c->grpc, mark);
    if (c->method->half_closed == NULL)
        grpc_finish(&c->grpc, GRPC_OK, SLICE(""));
}

static void on_error(struct caller *caller, uint64_t id, const struct kv_header *h, int status, const char *message)
{
    (void)id;
    (void)h;
    etcd_fail(of_caller(caller), status, message);
}

/* etcd reports an unknown outcome as a timeout, so its clients know that the write may have been applied. */
static void on_written(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice result)
{
    struct etcd_call *c = of_caller(caller);
    struct etcd_front *f = etcd_of(c);
    struct unpack u = unpack_of(result);
    struct kv_header at = *h;
    struct store_result head;
    (void)id;
    bool good = result_decode(&u, &head);
    ASSERT(good); /* our own state machine encoded it */
    at.revision = head.revision;
    if (head.status == ERR_OUTCOME_UNKNOWN) {
        identity_lost(&f->identity, &c->write);
        etcd_fail(c, ERR_UNAVAILABLE, store_error_row(STORE_TIMED_OUT)->text);
    } else if (head.status != 0) {
        SCOPED_TEXT char *message = mem_slice_dup(head.message);
        etcd_fail(c, head.status, message);
    } else {
        identity_settle(&f->identity, &c->write);
        c->method->written(c, &at, &u);
    }
}

/* --- the connection --- */

static bool is_full(const struct caller *caller)
{
    const struct grpc_serving *g = &container_of(caller, struct etcd_call, caller)->grpc;
    return grpc_unsent(g) > CONNECTION_PART_WINDOW || grpc_is_crowded(g);
}

static void on_refuse(struct caller *caller, int status, const char *message)
{
    etcd_fail(of_caller(caller), status, message);
}

static const struct caller_front front = {.error = on_error,
                                          .written = on_written,
                                          .range = etcd_range_end,
                                          .measure = etcd_range_measure,
                                          .part = etcd_range_part,
                                          .status = etcd_status,
                                          .hash = etcd_hash,
                                          .leases = etcd_leases,
                                          .members = etcd_members,
                                          .snapshot = etcd_snapshot,
                                          .token = etcd_token,
                                          .hashed = etcd_hashed,
                                          .users = etcd_users,
                                          .format = CALLER_GRPC,
                                          .event_encode = etcd_put_event,
                                          .events = etcd_watch_events,
                                          .progress = etcd_watch_progress,
                                          .closed = etcd_watch_closed,
                                          .full = is_full,
                                          .refuse = on_refuse,
                                          .awaits_elections = true};

static void on_deadline(struct timer *t)
{
    struct etcd_call *c = container_of(t, struct etcd_call, deadline);
    etcd_fail(c, ERR_TIMEOUT, store_error_row(STORE_TIMED_OUT)->text);
}

/* etcd's clients can require a leader, so that a call to a partitioned member fails instead of waiting. */
static void on_called(struct grpc_serving *g)
{
    struct etcd_call *c = of_grpc(g);
    c->caller.token = g->token;
    c->method = etcd_method(g->method);
    if (c->method == NULL) {
        SCOPED(buf_release) struct buf why = {0};
        buf_printf(&why, "unknown method %s", g->method);
        grpc_finish(g, GRPC_UNIMPLEMENTED, buf_slice(&why));
        return;
    }
    if (g->timeout_ms > 0)
        loop_timer_start(&etcd_of(c)->env->loop, &c->deadline, g->timeout_ms);
    if (g->wants_leader)
        caller_require_leader(&c->caller);
}

static void on_message(struct grpc_serving *g, struct slice message)
{
    struct etcd_call *c = of_grpc(g);
    if (c->method->half_closed == NULL && c->received) {
        grpc_finish(g, GRPC_INTERNAL, SLICE("grpc: this method takes one message"));
        return;
    }
    c->received = true;
    c->method->message(c, message);
}

static void on_half_closed(struct grpc_serving *g)
{
    struct etcd_call *c = of_grpc(g);
    if (c->method->half_closed != NULL)
        c->method->half_closed(c);
    else if (!c->received)
        grpc_finish(g, GRPC_INTERNAL, SLICE("grpc: the request is missing"));
}

static void on_gone(struct grpc_serving *g)
{
    struct etcd_call *c = of_grpc(g);
    struct etcd_front *f = etcd_of(c);
    loop_timer_stop(&f->env->loop, &c->deadline);
    caller_end(&c->caller);
    identity_settle(&f->identity, &c->write);
    etcd_watches_free(c);
    etcd_place_free(c);
    buf_release(&c->renewals);
    buf_release(&c->kept);
    mem_free(c);
}

static void on_refused(struct grpc_serving *g, enum grpc_status status)
{
    const enum etcd_limit which =
        status == GRPC_RESOURCE_EXHAUSTED ? ETCD_LIMIT_MESSAGE_BYTES : ETCD_LIMIT_BROKEN_MESSAGE;
    etcd_of(of_grpc(g))->limits.own[which]++;
}

struct etcd_call *etcd_call_new(struct etcd_front *f, const struct net_peer *peer)
{
    static const struct grpc_serving_ops ops = {
        .called = on_called, .message = on_message, .sent_all = on_half_closed, .gone = on_gone, .refused = on_refused};
    struct etcd_call *c = NEW(struct etcd_call);
    c->front = f;
    c->grpc.ops = &ops;
    c->grpc.message_max = MESSAGE_BYTES_MAX;
    list_init(&c->write.link);
    timer_init(&c->deadline, on_deadline);
    caller_begin(&c->caller, f->server, &front, peer);
    return c;
}

/* Rejects each call rather than the connection, because clients show a call's status but reconnect silently. Health
 * probes are served, as they are under /health. */
static void on_called_plain(struct grpc_serving *g)
{
    if (strcmp(g->method, "/grpc.health.v1.Health/Check") == 0) {
        on_called(g);
        return;
    }
    etcd_of(of_grpc(g))->limits.own[ETCD_LIMIT_PLAIN_CLIENT]++;
    grpc_finish(g, GRPC_PERMISSION_DENIED, SLICE(ETCD_PLAIN_REFUSAL));
}

static struct http2_exchange *on_begin(struct http2_serving *s)
{
    static const struct grpc_serving_ops plain = {.called = on_called_plain,
                                                  .message = on_message,
                                                  .sent_all = on_half_closed,
                                                  .gone = on_gone,
                                                  .refused = on_refused};
    const struct etcd_connection *connection = of_serving(s);
    struct etcd_call *c = etcd_call_new(connection->front, &connection->net->peer);
    if (!connection->admitted)
        c->grpc.ops = &plain;
    return grpc_serving_begin(&c->grpc);
}

static void on_limit(struct http2_serving *s, enum http2_limit which)
{
    of_serving(s)->front->limits.http[HTTP_LIMIT_HTTP2 + (unsigned)which]++;
}

/* Any caller will do: the server checks all that wait for buffer space. */
static void on_capacity(struct http2_serving *s) { caller_drained(&of_serving(s)->front->identity.caller); }

static void on_over(struct http2_serving *s) { frames_guest_close(of_serving(s)->net); }

static void *guest_begin(void *arg, struct net_conn *net)
{
    struct etcd_connection *c = NEW(struct etcd_connection);
    c->front = arg;
    c->net = net;
    c->began_ms = clock_monotonic_ms(&c->front->env->clock);
    c->admitted = etcd_front_admits(c->front, &net->peer);
    return c;
}

/* Every HTTP/1.1 method differs from "PRI * HTTP/2.0" within three bytes. */
static void detect_protocol(struct etcd_connection *c)
{
    if (c->first.size < 3)
        return;
    if (memcmp(c->first.data, "PRI", 3) == 0) {
        TRANSITION(c->state, FROM(CONNECTION_NEW), CONNECTION_HTTP2);
        c->serving = (struct http2_serving){.begin = on_begin,
                                            .room = on_capacity,
                                            .over = on_over,
                                            .limit = on_limit,
                                            .silent_ms = SILENT_MS,
                                            .takes_any_header = true};
        http2_serving_begin(&c->serving, c->front->env, c->net);
        return;
    }
    TRANSITION(c->state, FROM(CONNECTION_NEW), CONNECTION_PASSTHROUGH);
    c->passthrough = etcd_passthrough_begin(c->front, c->net);
    if (c->passthrough == NULL)
        frames_guest_close(c->net);
}

static void guest_read(void *guest, struct slice bytes)
{
    struct etcd_connection *c = guest;
    struct buf first = {0};
    if (c->state == CONNECTION_NEW) {
        buf_append_slice(&c->first, bytes);
        detect_protocol(c);
        if (c->state == CONNECTION_NEW)
            return;
        first = c->first;
        c->first = (struct buf){0};
        bytes = buf_slice(&first);
    }
    if (c->state == CONNECTION_HTTP2)
        http2_serving_read(&c->serving, bytes);
    else if (c->passthrough != NULL)
        etcd_passthrough_read(c->passthrough, bytes);
    buf_release(&first);
}

static void guest_drained(void *guest)
{
    struct etcd_connection *c = guest;
    if (c->state == CONNECTION_HTTP2)
        http2_serving_drained(&c->serving);
    else if (c->passthrough != NULL)
        etcd_passthrough_drained(c->passthrough);
}

/* The HTTP server has its own timeouts. */
static bool guest_tick(void *guest)
{
    struct etcd_connection *c = guest;
    const uint64_t now_ms = clock_monotonic_ms(&c->front->env->clock);
    if (c->state == CONNECTION_HTTP2)
        http2_serving_look(&c->serving, now_ms);
    return c->state != CONNECTION_NEW || now_ms - c->began_ms <= (uint64_t)2 * SILENT_MS;
}

static void guest_farewell(void *guest)
{
    struct etcd_connection *c = guest;
    if (c->state == CONNECTION_HTTP2)
        http2_serving_farewell(&c->serving);
}

static void guest_end(void *guest)
{
    struct etcd_connection *c = guest;
    if (c->state == CONNECTION_HTTP2)
        http2_serving_end(&c->serving);
    etcd_passthrough_end(c->passthrough);
    buf_release(&c->first);
    mem_free(c);
}

static void guests_closed(void *arg)
{
    struct etcd_front *f = arg;
    etcd_json_end_all(f);
    identity_end(&f->identity);
    f->server = NULL;
}

struct frames_guests etcd_front_guests(struct etcd_front *f)
{
    return (struct frames_guests){.first_bytes = "CDGHOPT", /* initials of the HTTP methods, and of "PRI * HTTP/2.0" */
                                  .begin = guest_begin,
                                  .read = guest_read,
                                  .drained = guest_drained,
                                  .tick = guest_tick,
                                  .farewell = guest_farewell,
                                  .end = guest_end,
                                  .closed = guests_closed,
                                  .arg = f};
}

struct etcd_front *etcd_front_new(struct env *env, bool tls, bool plain_clients, const struct etcd_http *http)
{
    struct etcd_front *f = NEW(struct etcd_front);
    f->env = env;
    f->tls = tls;
    f->plain_clients = plain_clients;
    f->http = *http;
    list_init(&f->json);
    return f;
}

/* A listener on [::] sees IPv4 clients with the last of these prefixes. */
bool etcd_front_admits(const struct etcd_front *f, const struct net_peer *peer)
{
    const struct slice from = slice_str(peer->address);
    return f->tls || f->plain_clients || slice_has_prefix(from, SLICE("127.")) ||
           slice_has_prefix(from, SLICE("[::1]:")) || slice_has_prefix(from, SLICE("[::ffff:127."));
}

struct etcd_limits *etcd_front_limits(struct etcd_front *f) { return &f->limits; }

void etcd_front_serve(struct etcd_front *f, struct server *s)
{
    f->server = s;
    identity_begin(&f->identity, f);
}

void etcd_front_free(struct etcd_front *f)
{
    if (f == NULL)
        return;
    buf_release(&f->body);
    arena_clear(&f->arena);
    mem_free(f);
}
