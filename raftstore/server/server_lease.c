/* Leases at the front: the leader proposes the end of those whose time is over; everyone tells of them from its own state. */
#include "common/base.h"

#include "raftstore/server/server_internal.h"
#include "raftstore/state/lease.h"

#define LEASE_GRACE_MS 3000u

/* After an outage, holders need time to reconnect. Removes their leases from `due`, and returns the number left. */
static size_t spare_after_outage(struct server *s, int64_t *due, size_t n)
{
    const uint64_t serving_ms = s->clock.serving_ms;
    size_t left = 0;
    for (size_t i = 0; i < n; i++)
        if (serving_ms >= LEASE_GRACE_MS || serving_ms >= leases_find(apply_leases(s->options.apply), due[i])->ttl_ms)
            due[left++] = due[i];
    return left;
}

/* Proposed again at the next tick while it is not applied: a lease that is gone is not ended twice. */
void leases_tick(struct server *s)
{
    int64_t due[LEASE_EXPIRIES_PER_COMMAND];
    if (!server_leads(s))
        return;
    size_t n = leases_due(apply_leases(s->options.apply), server_cluster_time_ms(s), due, ARRAY_LEN(due));
    n = spare_after_outage(s, due, n);
    if (n == 0)
        return;
    struct buf body = {0}, command = {0};
    pack_uint(&body, n);
    for (size_t i = 0; i < n; i++)
        pack_int(&body, due[i]);
    struct store_command c = {.kind = COMMAND_LEASE_EXPIRE, .body = buf_slice(&body)};
    command_encode(&command, &c);
    server_batch(s, buf_slice(&command), FORMATS_RELEASED);
    buf_release(&body);
    buf_release(&command);
}

static void answer(struct caller *c, uint64_t id, int64_t wanted, bool with_keys)
{
    struct server *s = c->server;
    const struct leases *leases = apply_leases(s->options.apply);
    struct err why;
    int status = caller_reads_lease(c, with_keys ? wanted : 0, &why);
    struct map_entry *e;
    for (size_t at = 0; wanted == 0 && status == 0 && (e = map_next(&leases->by_id, &at)) != NULL;)
        status = caller_reads_lease(c, ((const struct lease *)e->value)->id, &why);
    if (status != 0) {
        caller_error(c, id, status, why.message);
        return;
    }
    const struct lease *one = wanted == 0 ? NULL : leases_find(leases, wanted);
    size_t n = wanted == 0 ? MIN(leases->by_id.size, (size_t)LEASE_LIST_MAX) : one != NULL, filled = 0, next = 0;
    const struct lease **list = arena_alloc(&s->arena, n * sizeof list[0]);
    if (one != NULL)
        list[filled++] = one;
    while (filled < n)
        list[filled++] = map_next(&leases->by_id, &next)->value; /* it holds as many at least */
    struct kv_header h = server_header(s);
    c->front->leases(c, id, &h, &(struct lease_list){list, n, server_leader_time_ms(s), wanted != 0 && with_keys});
    arena_clear(&s->arena);
}

void serve_leases(struct caller *c, uint64_t id, int64_t wanted, bool with_keys)
{
    if (caller_served_locally(c, id) && caller_admits(c, id, ROLES_ANY))
        answer(c, id, wanted, with_keys);
}

struct lease_question {
    int64_t lease;
    bool with_keys;
};

static void proved(struct read *r)
{
    const struct lease_question *q = r->data;
    answer(r->caller, r->id, q->lease, q->with_keys);
}

void serve_lease(struct caller *c, uint64_t id, int64_t lease, bool with_keys)
{
    const struct lease_question q = {lease, with_keys};
    if (!caller_served(c, id) || !caller_admits(c, id, ROLES_ANY))
        return;
    struct read *r = read_new(c, id, proved);
    r->data = arena_dup(&r->arena, &q, sizeof q);
    r->needs_time = true;
    read_start(r);
}
