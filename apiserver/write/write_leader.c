/* Fences the writes of a leader. Each write names the leader's Lease and its acquire time, and commits only while
 * the sender still holds it. A write that a leader sent before it died or paused has no effect once another one
 * leads. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/write/write_parts.h"
#include "common/encoding/json_scan.h"
#include "common/mem.h"

#define HEADER "Keelson-Leads" /* "kube-system/kube-scheduler 2026-01-01T10:00:00.000000Z" */

struct leading {
    struct slice namespace, name, since;
    struct buf key; /* of the Lease in the store */
};

/* False: the request names no Lease, or writes that Lease itself. */
static bool leading_read(const struct api_request *r, struct leading *ret)
{
    struct slice rest = http_header_get(r->x->request.headers, r->x->request.header_count, HEADER);
    *ret = (struct leading){.since = {0}};
    if (rest.size == 0)
        return false;
    ret->namespace = slice_cut(&rest, '/');
    ret->name = slice_cut(&rest, ' ');
    ret->since = rest;
    store_key(&kind_lease, ret->namespace, ret->name, &ret->key);
    if (!slice_equal(buf_slice(&ret->key), buf_slice(&r->write->key)))
        return true;
    buf_release(&ret->key);
    return false;
}

static bool still_leads(const struct leading *l, struct slice lease)
{
    static const char *const paths[] = {"spec.acquireTime"};
    struct slice since;
    return json_pick(lease, paths, 1, &since, NULL) == 0 && since.size == l->since.size + 2 &&
           slice_equal(slice_of(since.data + 1, since.size - 2), l->since);
}

/* The Lease's revision in the cache; -1, which matches nothing, if the sender does not hold it there. */
static int64_t cached_revision(const struct api_request *r, const struct leading *l)
{
    const struct watch_cache *leases = api_cache_of(r->api, &kind_lease);
    struct cached *lease;
    int64_t revision = -1;
    if (watch_cache_get(leases, slice_from(buf_slice(&l->key), watch_cache_span(leases).key.size), &lease) !=
        CACHE_FOUND)
        return revision;
    struct bytes *json = cached_json(lease);
    if (still_leads(l, bytes_slice(json)))
        revision = lease->revision;
    bytes_unref(json);
    return revision;
}

static void leader_join(struct api_request *r, struct write_txn *t)
{
    struct write *w = r->write;
    struct leading l;
    if (!leading_read(r, &l))
        return;
    if (w->leads_by == 0)
        w->leads_by = cached_revision(r, &l);
    const struct kv_span span = {arena_slice(&t->memory, buf_slice(&l.key)), {NULL, 0}};
    txn_compare(t,
                (struct kv_compare){.span = span, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = w->leads_by});
    txn_look(t, (struct kv_range){.span = span});
    buf_release(&l.key);
}

/* Each renewal changes the Lease's revision, so the write is retried. */
static bool leader_lost(struct api_request *r, const struct kv_range_result *seen)
{
    struct write *w = r->write;
    struct leading l;
    if (seen == NULL || !leading_read(r, &l))
        return false;
    buf_release(&l.key);
    if (seen->kv_count == 0 || !still_leads(&l, seen->kvs[0].value)) {
        failure_set(&r->failure, ERR_CONFLICT, "the sender no longer holds the Lease %.*s/%.*s",
                    SLICE_ARGS(l.namespace), SLICE_ARGS(l.name));
        request_fail(r);
        return true;
    }
    if (w->leads_by == seen->kvs[0].mod_revision)
        return false;
    w->leads_by = seen->kvs[0].mod_revision;
    if (write_tries_again(r))
        write_repeat(r);
    return true;
}

const struct write_condition condition_leader = {leader_join, leader_lost};
