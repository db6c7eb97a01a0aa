/* Lets a charge go before changes of its quota. A charge rewrites the quota, so it cannot stop comparing it, and a
 * client that changes the quota constantly would starve it. write_commit.c calls this.
 *
 * A charge that has lost BASIS_LOSSES_MAX times writes a key for its namespace when it loses again, and deletes the key
 * when it commits. Meanwhile, writes of that namespace's ResourceQuotas wait. */
#include "common/base.h"

#include "apiserver/kinds/core/core.h"
#include "apiserver/write/write_parts.h"

#define TURN_KEYS "/registry/quotaturns/"
#define YIELD_MS 500 /* then the key is deleted, because its charge may have been refused or its server may have died */

static uint64_t now_ms(const struct api_request *r) { return clock_monotonic_ms(&r->api->env->clock); }

static void join(struct api_request *r, struct write_txn *t)
{
    const struct write *w = r->write;
    const bool is_starved = w->quota != NULL && w->quota_attempts >= BASIS_LOSSES_MAX;
    if (w->dry_run || (!is_starved && r->route.kind != &kind_resourcequota))
        return;
    const struct kv_span span = {
        .key = slice_str(arena_printf(&t->memory, TURN_KEYS "%.*s", SLICE_ARGS(r->route.namespace)))};
    if (is_starved)
        txn_else(t, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = span.key, .value = SLICE("{}")}});
    if (is_starved || (w->yields_until_ms > 0 && now_ms(r) >= w->yields_until_ms)) {
        txn_do(t, (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = span}});
        return;
    }
    txn_compare(t, (struct kv_compare){.span = span, .target = KV_COMPARE_CREATE, .result = KV_EQUAL});
    txn_look(t, (struct kv_range){.span = span});
}

static void waited(struct api_request *r, int status)
{
    (void)status; /* the transaction shows whether the key is still there */
    write_repeat(r);
}

static bool lost(struct api_request *r, const struct kv_range_result *seen)
{
    struct write *w = r->write;
    if (seen == NULL || seen->kv_count == 0)
        return false;
    if (w->yields_until_ms == 0)
        w->yields_until_ms = now_ms(r) + YIELD_MS;
    request_wait(r, stored_cache(r), r->basis.floor + 1, w->yields_until_ms - MIN(now_ms(r), w->yields_until_ms),
                 waited);
    return true;
}

const struct write_condition condition_quota_turn = {join, lost};
