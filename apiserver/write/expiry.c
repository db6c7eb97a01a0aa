/* Attaches objects of expiring kinds (Events) to store leases. The store deletes them when the lease expires.
 *
 *   none ──write──▶ requesting ──granted──▶ in use ──reuse period or LEASE_OBJECTS_MAX──▶ none
 *                       │ other writes wait
 *
 * All such writes share one lease for a reuse period, and the lease lasts for that period plus the TTL. Thousands of
 * Events thus cost one lease, and each lives for at least its TTL. */
#include "common/base.h"

#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

#define LEASES_LOST_MAX 8 /* for one write; only a revocation by hand loses a new lease */
#define LEASE_REUSE_MS 60000
#define LEASE_OBJECTS_MAX 1000 /* the store deletes them in one step */

struct expiry {
    int64_t lease;
    uint64_t used_until_ms;
    size_t objects;
    bool requesting;
    struct list waiting; /* list of struct expiry_wait */
};

/* A short TTL gets a short reuse period. */
static uint64_t reuse_ms(const struct apiserver *a)
{
    return MIN((uint64_t)a->event_ttl_ms / 10, (uint64_t)LEASE_REUSE_MS);
}

static void granted(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    struct expiry *e = a->expiry;
    struct list waiting;
    list_init(&waiting);
    e->requesting = false;
    if (status == 0 && call->leases.count != 1)
        status = ERR_CORRUPT; /* an invalid response of the store */
    if (status == 0) {
        e->lease = call->leases.leases[0].id;
        e->used_until_ms = clock_monotonic_ms(&a->env->clock) + reuse_ms(a);
        e->objects = 0;
    }
    list_splice(&waiting, &e->waiting);
    while (!list_empty(&waiting)) {
        struct expiry_wait *w = container_of(waiting.next, struct expiry_wait, link);
        list_remove(&w->link);
        if (w->request->x == NULL) /* the client has disconnected */
            continue;
        if (status == 0)
            write_repeat(w->request);
        else
            request_fail_store(w->request, status, why);
    }
}

static void ask(struct apiserver *a)
{
    uint64_t ttl_ms = a->event_ttl_ms + reuse_ms(a);
    a->expiry->requesting = true;
    store_lease_grant(a->store, &own_op(a, granted)->call, 0, (int64_t)((ttl_ms + 999) / 1000), STORE_TIMEOUT_MS);
}

bool expiry_join(struct api_request *r)
{
    struct apiserver *a = r->api;
    struct expiry *e = a->expiry;
    struct expiry_wait *w = &r->write->expiry;
    bool puts = r->write->result.action == VERB_PUT && !r->write->dry_run;
    if (!kinds_stored(r->route.kind)->expires || !puts)
        return true;
    if (e->lease != 0 && clock_monotonic_ms(&a->env->clock) < e->used_until_ms && e->objects < LEASE_OBJECTS_MAX) {
        e->objects += r->write->decision.size > 0 ? 2 : 1;
        r->write->lease = e->lease;
        return true;
    }
    *w = (struct expiry_wait){.request = r};
    list_init(&w->link);
    list_push_back(&e->waiting, &w->link);
    if (!e->requesting)
        ask(a);
    return false;
}

bool expiry_lost(struct api_request *r, int status)
{
    struct write *w = r->write;
    if (status != ERR_NOT_FOUND || w->lease == 0 || ++w->leases_lost >= LEASES_LOST_MAX)
        return false;
    if (r->api->expiry->lease == w->lease)
        r->api->expiry->lease = 0;
    w->lease = 0;
    return true;
}

void expiry_leave(struct write *w)
{
    if (w->expiry.request != NULL)
        list_remove(&w->expiry.link);
}

void expiry_start(struct apiserver *a)
{
    a->expiry = NEW(struct expiry);
    list_init(&a->expiry->waiting);
}

void expiry_free(struct apiserver *a)
{
    mem_free(a->expiry);
    a->expiry = NULL;
}
