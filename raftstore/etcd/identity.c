/* The session under which this member writes for etcd's clients; see struct etcd_identity in parts.h. */
#include "common/base.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/parts.h"

#define USED_MS (SESSION_EXPIRY_MS / 2) /* a session that was idle for longer may be about to expire */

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

static bool may_send(const struct etcd_identity *i)
{
    return i->state == IDENTITY_OPEN && i->next - oldest(i) < SESSION_WINDOW_MAX;
}

static void send_waiting(struct etcd_identity *i)
{
    while (!list_empty(&i->waiting) && may_send(i)) {
        struct etcd_write *w = LIST_FIRST(&i->waiting, struct etcd_write, link);
        struct buf body = w->body;
        w->body = (struct buf){0};
        list_remove(&w->link);
        send(i, w, buf_slice(&body));
        buf_release(&body);
    }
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
    i->state = IDENTITY_OPEN;
    i->next = 1;
    i->generation++;
    send_waiting(i);
}

static void refused(struct caller *caller, uint64_t id, const struct kv_header *h, int status, const char *message)
{
    struct etcd_identity *i = of_caller(caller);
    (void)id;
    (void)h;
    i->state = IDENTITY_NONE;
    LIST_FOR_EACH(at, &i->waiting)
    {
        struct etcd_write *w = container_of(at, struct etcd_write, link);
        list_remove(at);
        etcd_fail(of_write(w), status, message);
    }
}

void identity_begin(struct etcd_identity *i, struct etcd_front *f)
{
    static const struct caller_front front = {.error = refused, .written = opened};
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
    if (may_send(i) && list_empty(&i->waiting)) {
        send(i, &c->write, buf_slice(&f->body));
        return;
    }
    buf_append_slice(&c->write.body, buf_slice(&f->body));
    list_push_back(&i->waiting, &c->write.link);
    open_session(i);
}

void identity_settle(struct etcd_identity *i, struct etcd_write *w)
{
    list_remove(&w->link);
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
