/* The session under which this member writes for etcd's clients; see struct etcd_identity in parts.h. */
#include "common/base.h"
#include "common/transition.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/parts.h"

#define USED_MS (SESSION_EXPIRY_MS / 2) /* a session that was idle for longer may be about to expire */

/* The window for writes that return values. The session keeps their results, and a snapshot contains them. This makes
 * 48 MiB at most. */
#define LARGE_WINDOW_MAX 768

static struct etcd_call *of_write(struct etcd_write *w) { return container_of(w, struct etcd_call, write); }
static struct etcd_identity *of_caller(struct caller *c) { return container_of(c, struct etcd_identity, caller); }

static uint64_t now_ms(const struct etcd_front *f) { return clock_monotonic_ms(&f->env->clock); }

static uint64_t oldest(const struct etcd_identity *i)
{
    const struct etcd_write *first = LIST_FIRST(&i->in_flight, struct etcd_write, link);
    return first == NULL ? i->next : first->sequence;
}

static void send(struct etcd_identity *i, struct etcd_write *w, struct slice body)
{
    struct etcd_call *c = of_write(w);
    w->sequence = i->next++;
    w->generation = i->generation;
    list_push_back(&i->in_flight, &w->link);
    i->used_ms = now_ms(etcd_of(c));
    struct store_command command = {.sequence = w->sequence, .oldest = oldest(i), .kind = w->kind, .body = body};
    memcpy(command.client, i->client, STORE_ID_BYTES);
    serve_write(&c->caller, 0, &command);
}

static bool returns_values(const struct kv_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (ops[i].kind == KV_OP_PUT ? ops[i].put.prev_kv : ops[i].kind != KV_OP_DELETE || ops[i].delete.prev_kv)
            return true;
    return false;
}

static bool result_may_be_large(enum store_command_kind kind, struct slice body)
{
    struct unpack u = unpack_of(body);
    struct arena arena = {0};
    struct kv_txn txn;
    const bool large =
        kind == COMMAND_TXN && txn_decode(&u, &arena, &txn, NULL) == 0 &&
        (returns_values(txn.success, txn.success_count) || returns_values(txn.failure, txn.failure_count));
    arena_clear(&arena);
    return large;
}

static bool may_send(const struct etcd_identity *i, enum store_command_kind kind, struct slice body)
{
    const uint64_t window = i->next - oldest(i);
    return i->state == IDENTITY_OPEN && window < SESSION_WINDOW_MAX &&
           (window < LARGE_WINDOW_MAX || !result_may_be_large(kind, body));
}

static void send_waiting(struct etcd_identity *i)
{
    struct etcd_write *w;
    if (i->sending) /* a refused write settles inside send(), and the recursion would be as deep as the queue is long */
        return;
    i->sending = true;
    while ((w = LIST_FIRST(&i->waiting, struct etcd_write, link)) != NULL &&
           may_send(i, w->kind, buf_slice(&w->body))) {
        SCOPED(buf_release) struct buf body = w->body;
        i->waiting_bytes -= body.size;
        w->body = (struct buf){0};
        list_remove(&w->link);
        send(i, w, buf_slice(&body));
    }
    i->sending = false;
}

static void open_session(struct etcd_identity *i)
{
    struct etcd_front *f = container_of(i, struct etcd_front, identity);
    struct store_command command = {.kind = COMMAND_SESSION_OPEN, .body = SLICE("")};
    if (i->state != IDENTITY_NONE)
        return;
    i->state = IDENTITY_OPENING;
    random_fill(&f->env->random, command.client, STORE_ID_BYTES);
    serve_write(&i->caller, 0, &command);
}

static void opened(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice result)
{
    struct etcd_identity *i = of_caller(caller);
    struct unpack u = unpack_of(result);
    struct store_result head;
    (void)id;
    (void)h;
    bool good = result_decode(&u, &head) && head.kind == RESULT_SESSION;
    struct slice client = unpack_bytes(&u);
    ASSERT(good && !u.bad && client.size == STORE_ID_BYTES); /* our own state machine encoded it */
    memcpy(i->client, client.data, STORE_ID_BYTES);
    TRANSITION(i->state, FROM(IDENTITY_OPENING), IDENTITY_OPEN);
    i->next = 1;
    i->generation++;
    send_waiting(i);
}

static void refused(struct caller *caller, uint64_t id, const struct kv_header *h, int status, const char *message)
{
    struct etcd_identity *i = of_caller(caller);
    (void)id;
    (void)h;
    TRANSITION(i->state, FROM(IDENTITY_OPENING), IDENTITY_NONE);
    LIST_FOR_EACH(at, &i->waiting)
    {
        struct etcd_write *w = container_of(at, struct etcd_write, link);
        list_remove(at);
        etcd_fail(of_write(w), status, message);
    }
}

void identity_begin(struct etcd_identity *i, struct etcd_front *f)
{
    static const struct caller_front front = {.error = refused, .written = opened, .awaits_elections = true};
    *i = (struct etcd_identity){.state = IDENTITY_NONE};
    list_init(&i->in_flight);
    list_init(&i->waiting);
    caller_begin(&i->caller, f->server, &front, NULL);
}

void identity_end(struct etcd_identity *i) { caller_end(&i->caller); }

void etcd_write(struct etcd_call *c, enum store_command_kind kind)
{
    struct etcd_front *f = etcd_of(c);
    struct etcd_identity *i = &f->identity;
    c->write.kind = kind;
    if (i->state == IDENTITY_OPEN && list_empty(&i->in_flight) && now_ms(f) - i->used_ms > USED_MS)
        i->state = IDENTITY_NONE;
    if (list_empty(&i->waiting) && may_send(i, kind, buf_slice(&f->body))) {
        send(i, &c->write, buf_slice(&f->body));
        return;
    }
    if (i->waiting_bytes + f->body.size > WRITES_BYTES_MAX) {
        etcd_fail(c, ERR_BUSY, store_error_row(STORE_TOO_MANY_REQUESTS)->text);
        return;
    }
    i->waiting_bytes += f->body.size;
    buf_append_slice(&c->write.body, buf_slice(&f->body));
    list_push_back(&i->waiting, &c->write.link);
    open_session(i);
}

void identity_settle(struct etcd_identity *i, struct etcd_write *w)
{
    list_remove(&w->link);
    i->waiting_bytes -= w->body.size;
    buf_release(&w->body);
    send_waiting(i);
}

void identity_lost(struct etcd_identity *i, const struct etcd_write *w)
{
    if (w->generation != i->generation || i->state != IDENTITY_OPEN)
        return;
    i->state = IDENTITY_NONE;
    if (!list_empty(&i->waiting))
        open_session(i);
}
