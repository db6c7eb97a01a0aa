/* Fences the writes of a leader. Each write names the leader's Lease and its acquire time, and commits only while
 * the sender still holds it. A write that a leader sent before it died or paused has no effect once another one
 * leads. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/write/write_lease.h"
#include "common/encoding/json_scan.h"
#include "common/mem.h"

#define HEADER "Keelson-Leads"         /* "kube-system/kube-scheduler 2026-01-01T10:00:00.000000Z" */
#define HOLDER_HEADER "Keelson-Holder" /* percent-encoded; optional */
/* After so many conflicts with harmless changes of the Lease, a write compares LEASE_TERM instead. It does not start
 * with that, because a manual edit changes the holder without the marker. */
#define CONFLICTS_MAX 2

struct leading {
    struct slice namespace, name, since, holder;
    struct buf key; /* the Lease's key in the store */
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
    ret->holder = http_header_get(r->x->request.headers, r->x->request.header_count, HOLDER_HEADER);
    store_key(&kind_lease, ret->namespace, ret->name, &ret->key);
    if (!slice_equal(buf_slice(&ret->key), buf_slice(&r->write->key)))
        return true;
    buf_release(&ret->key);
    return false;
}

/* `quoted` is JSON text, or empty. */
static bool is_holder(struct slice quoted, struct slice holder)
{
    if (slice_find(quoted, '\\') == quoted.size)
        return slice_equal(json_unquoted(quoted), holder);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *text = NULL;
    return json_parse(d, quoted, &text, NULL) == 0 && slice_equal(json_string(text), holder);
}

/* `first` is the value of LEASE_HOLDER, or empty. A sender that names no holder counts as the first one. */
static bool still_leads(const struct leading *l, struct slice lease, struct slice first)
{
    static const char *const paths[] = {"spec.acquireTime", "spec.holderIdentity"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(lease, paths, ARRAY_LEN(paths), v, NULL) != 0 || l->since.size == 0 ||
        !slice_equal(json_unquoted(v[0]), l->since))
        return false;
    if (l->holder.size == 0)
        return first.size == 0 || !slice_equal(slice_cut(&first, ' '), l->since) || is_holder(v[1], first);
    SCOPED(buf_release) struct buf holder = {0};
    return http_percent_decode(l->holder, false, &holder) == 0 && is_holder(v[1], buf_slice(&holder));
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
    if (still_leads(l, bytes_slice(json), SLICE("")))
        revision = lease->revision;
    bytes_unref(json);
    return revision;
}

static void compare(struct write_txn *t, struct kv_span span, enum kv_compare_target target,
                    enum kv_compare_result result, int64_t number)
{
    txn_compare(t, (struct kv_compare){.span = span, .target = target, .result = result, .number = number});
}

static void leader_join(struct api_request *r, struct write_txn *t)
{
    struct write *w = r->write;
    struct leading l;
    lease_record_term(r, t);
    if (!leading_read(r, &l))
        return;
    if (w->fence.lease == 0)
        w->fence.lease = cached_revision(r, &l);
    const struct kv_span span = {arena_slice(&t->memory, buf_slice(&l.key)), {NULL, 0}};
    if (w->fence.conflicts < CONFLICTS_MAX) {
        compare(t, span, KV_COMPARE_MOD, KV_EQUAL, w->fence.lease);
    } else {
        compare(t, span, KV_COMPARE_CREATE, KV_EQUAL, w->fence.created);
        compare(t, lease_marker(&t->memory, l.namespace, l.name, LEASE_TERM), KV_COMPARE_MOD, KV_LESS,
                w->fence.lease + 1);
    }
    if (l.holder.size == 0)
        compare(t, lease_marker(&t->memory, l.namespace, l.name, LEASE_HOLDER), KV_COMPARE_MOD, KV_EQUAL,
                w->fence.marker);
    txn_look(t, (struct kv_range){.span = lease_marker(&t->memory, l.namespace, l.name, NULL)});
    txn_look(t, (struct kv_range){.span = span});
    buf_release(&l.key);
}

/* The markers were read just before the Lease. An absent one is all zero. */
static struct kv marker_before(const struct kv_range_result *lease, const char *marker)
{
    const struct kv_op_result *markers =
        container_of((struct kv_range_result *)(uintptr_t)lease, struct kv_op_result, range) - 1;
    for (size_t i = 0; i < markers->range.kv_count; i++)
        if (slice_has_suffix(markers->range.kvs[i].key, slice_str(marker)))
            return markers->range.kvs[i];
    return (struct kv){.mod_revision = 0};
}

/* Each renewal changes the Lease's revision, so the write is retried. */
static bool leader_lost(struct api_request *r, const struct kv_range_result *seen)
{
    struct write *w = r->write;
    struct leading l;
    if (seen == NULL || !leading_read(r, &l))
        return false;
    buf_release(&l.key);
    const struct kv first = marker_before(seen, LEASE_HOLDER), *lease = seen->kvs;
    if (seen->kv_count == 0 || !still_leads(&l, lease->value, first.value)) {
        failure_set(&r->failure, ERR_CONFLICT, "the sender no longer holds the Lease %.*s/%.*s",
                    SLICE_ARGS(l.namespace), SLICE_ARGS(l.name));
        request_fail(r);
        return true;
    }
    const bool by_term = w->fence.conflicts >= CONFLICTS_MAX;
    const bool same = by_term ? lease->create_revision == w->fence.created &&
                                    marker_before(seen, LEASE_TERM).mod_revision <= w->fence.lease
                              : lease->mod_revision == w->fence.lease;
    if (same && (l.holder.size > 0 || first.mod_revision == w->fence.marker))
        return false;
    w->fence.lease = lease->mod_revision;
    w->fence.created = lease->create_revision;
    w->fence.marker = first.mod_revision;
    w->fence.conflicts++;
    if (!by_term || write_tries_again(r))
        write_repeat(r);
    return true;
}

const struct write_condition condition_leader = {leader_join, leader_lost};
