/* Lets the charge of a quota and the renewal of a Lease go before other changes of these objects. Both rewrite their
 * object, so they cannot stop comparing it, and a client of a faster replica would win every race. write_commit.c calls
 * this.
 *
 * A starved write puts a key when it loses again, and deletes it when it commits. Meanwhile the other changes wait. */
#include "common/base.h"

#include "apiserver/kinds/core/core.h"
#include "apiserver/write/write_parts.h"

#define TURN_KEYS "/registry/turns/" /* NAMESPACE for its quotas, or NAMESPACE/LEASE */
#define YIELD_MS 500 /* then the key is deleted, because its write may have been refused or its server may have died */

static uint64_t now_ms(const struct api_request *r) { return clock_monotonic_ms(&r->api->env->clock); }

static bool keeps_spec(const struct write *w)
{
    return json_equal(json_get(w->tree, "spec"), json_get(w->result.object, "spec"));
}

enum turn { TURN_NONE, TURN_YIELDS, TURN_STARVED };

static enum turn lease_turn(const struct write *w)
{
    if (keeps_spec(w))
        return TURN_YIELDS;
    return w->kind == WRITE_PATCH && w->conflicts > 0 ? TURN_STARVED : TURN_NONE;
}

static enum turn quota_turn(const struct api_request *r)
{
    if (r->write->quota != NULL && r->write->quota_attempts >= BASIS_LOSSES_MAX)
        return TURN_STARVED;
    return r->route.kind == &kind_resourcequota ? TURN_YIELDS : TURN_NONE;
}

/* `lease` is NULL for the turn of the namespace's quotas. */
static struct kv_span span_of(const struct api_request *r, struct write_txn *t, const char *lease)
{
    const char *key = arena_printf(&t->memory, TURN_KEYS "%.*s", SLICE_ARGS(r->route.namespace));

    if (lease != NULL)
        key = arena_printf(&t->memory, "%s/%s", key, lease);
    return (struct kv_span){.key = slice_str(key)};
}

static void claim_turn(struct write_txn *t, struct kv_span span)
{
    txn_else(t, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = span.key, .value = SLICE("{}")}});
    txn_do(t, (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = span}});
}

static void yield_turn(const struct api_request *r, struct write_txn *t, struct kv_span span)
{
    if (r->write->yields_until_ms > 0 && now_ms(r) >= r->write->yields_until_ms) {
        txn_do(t, (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = span}});
        return;
    }

    txn_compare(t, (struct kv_compare){.span = span, .target = KV_COMPARE_CREATE, .result = KV_EQUAL});
    txn_look(t, (struct kv_range){.span = span});
}

static void join(struct api_request *r, struct write_txn *t)
{
    const struct write *w = r->write;
    const bool of_lease = r->route.kind == &kind_lease && !w->creating && w->result.action == VERB_PUT;
    const enum turn turn = of_lease ? lease_turn(w) : quota_turn(r);
    if (w->dry_run || turn == TURN_NONE)
        return;

    const struct kv_span span = span_of(r, t, of_lease ? w->name.data : NULL);
    if (turn == TURN_STARVED)
        claim_turn(t, span);
    else
        yield_turn(r, t, span);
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
    request_wait(r, stored_cache(r), w->lost_revision + 1, w->yields_until_ms - MIN(now_ms(r), w->yields_until_ms),
                 waited);
    return true;
}

const struct write_condition condition_turn = {join, lost};
