/* The transaction of a write. Its preconditions are a list of conditions, and each one handles its own conflict. The
 * first failed condition decides how the request continues. */
#include "common/base.h"

#include "apiserver/write/write_parts.h"
#include "common/mem.h"

/* --- building transactions --- */

void txn_compare(struct write_txn *t, struct kv_compare compare)
{
    ARENA_GROW(&t->memory, t->compares, t->txn.compare_count, t->compare_capacity, 1);
    t->compares[t->txn.compare_count++] = compare;
}

void txn_do(struct write_txn *t, struct kv_op op)
{
    if (t->dry_run)
        return;
    ARENA_GROW(&t->memory, t->done, t->txn.success_count, t->done_capacity, 1);
    t->done[t->txn.success_count++] = op;
}

void txn_else(struct write_txn *t, struct kv_op op)
{
    ASSERT(t->txn.failure_count < CONDITIONS_MAX);
    t->look[t->txn.failure_count++] = op;
}

void txn_look(struct write_txn *t, struct kv_range range)
{
    txn_else(t, (struct kv_op){.kind = KV_OP_RANGE, .range = range});
}

/* --- the object itself: not there yet, or as it was --- */

static struct kv_op put_object(const struct write *w)
{
    return (struct kv_op){.kind = KV_OP_PUT,
                          .put = {.key = buf_slice(&w->key), .value = buf_slice(&w->result.bytes), .lease = w->lease}};
}

static void object_join(struct api_request *r, struct write_txn *t)
{
    const struct write *w = r->write;
    struct kv_span span = {buf_slice(&w->key), {NULL, 0}};
    txn_compare(t, (struct kv_compare){.span = span,
                                       .target = w->creating ? KV_COMPARE_CREATE : KV_COMPARE_MOD,
                                       .result = KV_EQUAL,
                                       .number = w->creating ? 0 : w->revision});
    if (w->result.action != VERB_DELETE && !t->dry_run && stored_cache(r) != NULL)
        watch_cache_wrote(stored_cache(r), buf_slice(&w->result.bytes));
    txn_do(t, w->result.action == VERB_DELETE ? (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = span}}
                                              : put_object(w));
    txn_look(t, (struct kv_range){.span = span});
}

static void fail_generated(struct api_request *r)
{
    struct write *w = r->write;
    SCOPED(buf_release) struct buf resource = {0}; /* a name collision: the client may retry */
    kind_resource_text(r->route.kind, &resource);
    failure_about(&r->failure, r->route.kind, buf_slice(&w->name));
    r->failure.retry_after_seconds = 1;
    failure_limit(&r->failure, LIMIT_GENERATE_ATTEMPTS);
    failure_set(&r->failure, ERR_EXISTS,
                "%s \"%.*s\" already exists, the server was not able to generate a unique name for the object",
                resource.data, SLICE_ARGS(buf_slice(&w->name)));
}

static void fail_exists(struct api_request *r, struct slice existing)
{
    static const char *const paths[] = {"metadata.deletionTimestamp"};
    struct json *tree = NULL;
    struct buf message = {0};
    failure_exists(&r->failure, r->route.kind, buf_slice(&r->write->name));
    if (json_parse_paths(r->doc, existing, paths, 1, &tree, NULL) != 0 || json_at(tree, paths[0]) == NULL)
        return;
    buf_printf(&message, "object is being deleted: %s", r->failure.message.data);
    buf_release(&r->failure.message);
    r->failure.message = message;
}

static void create_again(struct api_request *r, struct slice existing)
{
    struct write *w = r->write;
    bool generated = w->result.name_generated;
    metric_add(r->api->count.conflicts, 1);
    if (generated && ++w->names_taken < GENERATE_ATTEMPTS_MAX) {
        write_decide_again(r);
    } else {
        if (generated)
            fail_generated(r);
        else
            fail_exists(r, existing);
        request_fail(r);
    }
}

static bool object_lost(struct api_request *r, const struct kv_range_result *seen)
{
    struct write *w = r->write;
    if (w->creating && seen->kv_count == 0)
        return false;
    if (!w->creating && seen->kv_count > 0 && seen->kvs[0].mod_revision == w->revision)
        return false;
    w->from_cache = false;
    if (w->kind == WRITE_CREATE)
        create_again(r, seen->kvs[0].value);
    else if (seen->kv_count == 0)
        write_decide(r, (struct slice){NULL, 0}, 0);
    else if (write_tries_again(r))
        write_decide(r, seen->kvs[0].value, seen->kvs[0].mod_revision);
    return true;
}

static const struct write_condition condition_object = {object_join, object_lost};

/* --- the transaction --- */

static const struct write_condition *const conditions[] = {&condition_object, &condition_claims, &condition_budget,
                                                           &condition_quota,  &condition_leader, &condition_decision,
                                                           &condition_turn,   &condition_guards};
_Static_assert(ARRAY_LEN(conditions) <= CONDITIONS_MAX, "each may ask a question");

static void lost(struct api_request *r, const struct store_call *call)
{
    struct write *w = r->write;
    bool found = false;
    const int64_t floor = r->basis.floor;
    w->lost_revision = call->header.revision;
    for (size_t i = 0; i < ARRAY_LEN(conditions) && !found; i++) {
        /* A race for the object says nothing about the guards. A contested one would restart the request each time. */
        const bool keeps_floor = floor > 0 && (conditions[i] == &condition_object || conditions[i] == &condition_turn);
        r->basis.floor = keeps_floor ? floor : MAX(floor, w->lost_revision);
        found = conditions[i]->lost(r, w->looks[i] == 0 ? NULL : &call->txn.results[w->looks[i] - 1].range);
    }
    ASSERT(found);
}

/* A dry run responds with the revision that it read. */
static void committed(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    if (expiry_lost(r, status)) {
        write_reserve_again(r);
    } else if (status != 0) {
        request_fail_store(r, status, why);
    } else if (!call->txn.succeeded) {
        lost(r, call);
    } else {
        r->is_final = true;
        quota_paid(r, call->header.revision);
        unsupported_events_record(r);
        write_response(r, r->write->dry_run ? r->write->revision : call->header.revision);
    }
}

static void send_txn(struct api_request *r, const struct kv_txn *txn)
{
    struct store_call *call = &request_op(r, committed)->call;
    call->purpose = write_purpose(r);
    store_txn(r->api->store, call, txn, STORE_TIMEOUT_MS);
}

void write_commit(struct api_request *r)
{
    struct write *w = r->write;
    struct kv_compare usual[16];
    struct write_txn t = {.dry_run = w->dry_run, .compares = usual, .compare_capacity = ARRAY_LEN(usual)};
    claims_update(r, w->tree);
    for (size_t i = 0; i < ARRAY_LEN(conditions); i++) {
        size_t before = t.txn.failure_count;
        conditions[i]->join(r, &t);
        w->looks[i] =
            (uint8_t)(t.txn.failure_count > before && t.look[before].kind == KV_OP_RANGE ? t.txn.failure_count : 0);
    }
    author_join(r, &t);
    t.txn.compares = t.compares;
    t.txn.success = t.done;
    t.txn.failure = t.look;
    if (t.unconfirmed)
        request_confirm(r, write_commit);
    else
        send_txn(r, &t.txn);
    arena_clear(&t.memory);
}
