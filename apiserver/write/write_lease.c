/* The markers of a Lease; see write_lease.h. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/write/write_lease.h"

#define MARKERS "/registry/leasemarkers/%.*s/%.*s" /* never encrypted, so the store can compare their values */

struct kv_span lease_marker(struct arena *a, struct slice namespace, struct slice name, const char *marker)
{
    const char *base = arena_printf(a, MARKERS, SLICE_ARGS(namespace), SLICE_ARGS(name));
    if (marker != NULL)
        return (struct kv_span){slice_str(arena_printf(a, "%s/%s", base, marker)), {NULL, 0}};
    return (struct kv_span){slice_str(arena_printf(a, "%s/", base)), slice_str(arena_printf(a, "%s0", base))};
}

static struct kv_span own_marker(const struct api_request *r, struct write_txn *t, const char *marker)
{
    return lease_marker(&t->memory, r->route.namespace, buf_slice(&r->write->name), marker);
}

static struct kv_op put(struct kv_span marker, const char *value)
{
    return (struct kv_op){.kind = KV_OP_PUT, .put = {.key = marker.key, .value = slice_str(value)}};
}

static struct kv_op removal(struct kv_span span)
{
    return (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = span}};
}

static bool updates_lease(const struct api_request *r)
{
    const struct write *w = r->write;
    return r->route.kind == &kind_lease && !w->creating && !w->dry_run && w->result.action == VERB_PUT &&
           w->result.object != NULL;
}

/* Keeps a marker that has this acquireTime already. Such values sort between "ACQUIRETIME " and "ACQUIRETIME!". */
static struct kv_op put_first_holder(struct arena *a, struct kv_span marker, struct slice since, struct slice holder)
{
    struct kv_compare *same = arena_alloc(a, 2 * sizeof *same);
    struct kv_op *otherwise = arena_alloc(a, sizeof *otherwise);
    for (int i = 0; i < 2; i++)
        same[i] = (struct kv_compare){.span = marker,
                                      .target = KV_COMPARE_VALUE,
                                      .result = i == 0 ? KV_GREATER : KV_LESS,
                                      .value = slice_str(arena_printf(a, "%.*s%c", SLICE_ARGS(since), ' ' + i))};
    *otherwise = put(marker, arena_printf(a, "%.*s %.*s", SLICE_ARGS(since), SLICE_ARGS(holder)));
    return (struct kv_op){.kind = KV_OP_TXN,
                          .txn = {.compares = same, .compare_count = 2, .failure = otherwise, .failure_count = 1}};
}

void lease_record_term(struct api_request *r, struct write_txn *t)
{
    const struct write *w = r->write;
    if (r->route.kind == &kind_lease && w->result.action == VERB_DELETE)
        txn_do(t, removal(own_marker(r, t, NULL)));
    if (!updates_lease(r))
        return;
    const struct slice since = json_string_at(w->tree, "spec.acquireTime");
    const struct slice holder = json_string_at(w->tree, "spec.holderIdentity");
    const bool same_time = slice_equal(since, json_string_at(w->result.object, "spec.acquireTime"));
    if (since.size == 0 || (same_time && slice_equal(holder, json_string_at(w->result.object, "spec.holderIdentity"))))
        return;
    txn_do(t, put(own_marker(r, t, LEASE_TERM), ""));
    if (!same_time)
        txn_do(t, removal(own_marker(r, t, LEASE_HOLDER)));
    else if (holder.size > 0)
        txn_do(t, put_first_holder(&t->memory, own_marker(r, t, LEASE_HOLDER), since, holder));
}
