/* etcd's Lease service. methods.c lists its functions. */
#include "common/base.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"

#define TTL_LEAST_S 2 /* etcd's minimum with its default election timeout; shorter TTLs are raised to it */

static struct etcd_call *of_caller(struct caller *c) { return container_of(c, struct etcd_call, caller); }

void etcd_lease_grant(struct etcd_call *c, struct slice message)
{
    struct etcd_front *f = etcd_of(c);
    struct etcd_fields fields;
    if (!etcd_take_fields(c, message, &fields))
        return;
    int64_t id = (int64_t)fields.number[2];
    if (id == 0)
        id = (int64_t)(random_u64(&f->env->random) >> 1 | 1);
    buf_reset(&f->body);
    pack_int(&f->body, id);
    pack_int(&f->body, MAX((int64_t)fields.number[1], (int64_t)TTL_LEAST_S));
    etcd_write(c, COMMAND_LEASE_GRANT);
}

struct seen_lease {
    int64_t id, granted_s;
};

/* Decodes one lease of a RESULT_LEASES without keys. */
static struct seen_lease next_lease(struct unpack *u)
{
    struct seen_lease l = {.id = unpack_int(u)};
    l.granted_s = unpack_int(u);
    (void)unpack_uint(u); /* the remaining time */
    uint64_t keys = unpack_uint(u);
    ASSERT(!u->bad && keys == 0); /* our own state machine encoded it */
    return l;
}

void etcd_lease_granted(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    size_t mark;
    uint64_t count = unpack_uint(u);
    struct seen_lease l = next_lease(u);
    struct buf *out = etcd_response_begin(c, h, &mark);
    ASSERT(count == 1);
    proto_put_uint(out, 2, (uint64_t)l.id);
    proto_put_uint(out, 3, (uint64_t)l.granted_s);
    etcd_response_end(c, mark);
}

void etcd_lease_revoke(struct etcd_call *c, struct slice message)
{
    etcd_write_number(c, message, COMMAND_LEASE_REVOKE);
}

/* --- a stream of renewals: those that arrive during a write are batched into the next one --- */

static void renew(struct etcd_call *c)
{
    struct etcd_front *f = etcd_of(c);
    const size_t n = MIN(c->renewals.size / sizeof(int64_t), (size_t)LEASE_KEEPALIVES_PER_COMMAND);
    if (n == 0 && c->renews_no_more)
        grpc_finish(&c->grpc, GRPC_OK, SLICE(""));
    if (n == 0 || c->renewing > 0)
        return;
    c->renewing = n;
    buf_reset(&f->body);
    pack_uint(&f->body, n);
    for (size_t i = 0; i < n; i++) {
        int64_t id;
        memcpy(&id, c->renewals.data + i * sizeof id, sizeof id);
        pack_int(&f->body, id);
    }
    etcd_write(c, COMMAND_LEASE_KEEPALIVE);
}

void etcd_lease_keepalive(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (!etcd_read_fields(message, &fields)) {
        etcd_malformed(c);
    } else if (c->renewals.size > LEASES_MAX * sizeof(int64_t)) {
        etcd_fail(c, ERR_BUSY, store_error_row(STORE_TOO_MANY_REQUESTS)->text);
    } else {
        buf_append(&c->renewals, &fields.number[1], sizeof fields.number[1]);
        renew(c);
    }
}

/* The result lists the leases that exist, in the order of the request. A missing one gets a TTL of 0. */
void etcd_lease_renewed(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    uint64_t left = unpack_uint(u);
    struct seen_lease l = {0};
    bool holds = false;
    for (size_t i = 0; i < c->renewing; i++) {
        int64_t id;
        size_t mark;
        memcpy(&id, c->renewals.data + i * sizeof id, sizeof id);
        if (!holds && left > 0) {
            l = next_lease(u);
            holds = true;
            left--;
        }
        bool is_there = holds && l.id == id;
        struct buf *out = etcd_response_begin(c, h, &mark);
        proto_put_uint(out, 2, (uint64_t)id);
        proto_put_uint(out, 3, is_there ? (uint64_t)l.granted_s : 0);
        grpc_message_end(&c->grpc, mark);
        holds = holds && !is_there;
    }
    buf_consume(&c->renewals, c->renewing * sizeof(int64_t));
    c->renewing = 0;
    renew(c);
}

void etcd_lease_half_closed(struct etcd_call *c)
{
    c->renews_no_more = true;
    renew(c);
}

/* --- queries --- */

void etcd_lease_time_to_live(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (!etcd_take_fields(c, message, &fields))
        return;
    c->asked = (int64_t)fields.number[1];
    c->asks_one = true;
    serve_lease(&c->caller, 0, c->asked == 0 ? -1 : c->asked,
                fields.number[2] != 0); /* no lease has ID 0, which would select all */
}

void etcd_lease_list(struct etcd_call *c, struct slice message)
{
    if (!etcd_take_nothing(c, message))
        return;
    serve_leases(&c->caller, 0, 0, false);
}

static void put_one(struct etcd_call *c, struct buf *out, const struct lease_list *l)
{
    const struct lease *one = l->count == 0 ? NULL : l->leases[0];
    struct map_entry *e;
    proto_put_uint(out, 2, (uint64_t)c->asked);
    if (one == NULL) {
        proto_put_uint(out, 3, (uint64_t)-1);
        return;
    }
    proto_put_uint(out, 3, one->expires_ms > l->now_ms ? (one->expires_ms - l->now_ms) / 1000 : 0);
    proto_put_uint(out, 4, one->ttl_ms / 1000);
    for (size_t at = 0; l->with_keys && (e = map_next(&one->keys, &at)) != NULL;)
        proto_add_bytes(out, 5, map_key(e));
}

void etcd_leases(struct caller *caller, uint64_t id, const struct kv_header *h, const struct lease_list *l)
{
    struct etcd_call *c = of_caller(caller);
    size_t mark;
    struct buf *out = etcd_response_begin(c, h, &mark);
    (void)id;
    if (c->asks_one)
        put_one(c, out, l);
    for (size_t i = 0; !c->asks_one && i < l->count; i++) {
        size_t lease = proto_begin(out, 2);
        proto_put_uint(out, 1, (uint64_t)l->leases[i]->id);
        proto_end(out, lease);
    }
    etcd_response_end(c, mark);
}
