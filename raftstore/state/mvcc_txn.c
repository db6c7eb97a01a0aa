/* Transactions: the check of a request's form, and its execution. All compares, nested ones too, are judged on the state
 * before the transaction; then the operations of the branches taken run in order and see each other's changes. */
#include "common/base.h"

#include "raftstore/api/store_errors.h"
#include "raftstore/api/store_wire.h"
#include "raftstore/state/mvcc_internal.h"

#include <stdlib.h>

#define KEY_ARGS(key) (int)MIN((key).size, (size_t)200), (key).data /* for "%.*s": what a message shows of it */

/* --- form --- */

/* Which branch of which transaction an operation stands in; operations of both branches of one never run together. */
struct branch {
    const struct branch *parent; /* NULL: the outermost transaction's branches */
    const struct kv_txn *txn;
    bool success;
};

struct write {
    struct kv_span span;
    const struct branch *branch;
    bool is_put;
};

struct check {
    size_t write_count, total, bytes;
};

struct writes {
    struct write writes[KV_TXN_OPS_TOTAL_MAX];
    struct branch branches[2 * (KV_TXN_OPS_TOTAL_MAX + 1)];
    size_t write_count, branch_count;
};

static bool branches_exclusive(const struct branch *a, const struct branch *b)
{
    for (const struct branch *x = a; x != NULL; x = x->parent)
        for (const struct branch *y = b; y != NULL; y = y->parent)
            if (x->txn == y->txn && x->success != y->success)
                return true;
    return false;
}

static int check_put(const struct kv_put *put, struct err *reterr)
{
    if (put->key.size == 0)
        return store_err(reterr, STORE_EMPTY_KEY, "put");
    if (put->ignore_value && put->value.size != 0)
        return store_err(reterr, STORE_VALUE_PROVIDED, "with ignore_value, to the put of %.*s", KEY_ARGS(put->key));
    if (put->ignore_lease && put->lease != 0)
        return store_err(reterr, STORE_LEASE_PROVIDED, "with ignore_lease, to the put of %.*s", KEY_ARGS(put->key));
    return 0;
}

static int check_compare(const struct kv_compare *c, struct check *k, struct err *reterr)
{
    k->bytes += c->span.key.size + c->span.end.size + c->value.size;
    if (c->span.key.size == 0)
        return store_err(reterr, STORE_EMPTY_KEY, "compare");
    if ((unsigned)c->target > KV_COMPARE_LEASE || (unsigned)c->result > KV_NOT_EQUAL)
        return err_set(reterr, ERR_INVALID, "compare: unknown target %d or result %d", (int)c->target, (int)c->result);
    return 0;
}

static int check_txn(const struct kv_txn *txn, size_t ops_max, struct check *k, struct err *reterr);

static int check_op(const struct kv_op *op, size_t ops_max, struct check *k, struct err *reterr)
{
    switch (op->kind) {
    case KV_OP_RANGE:
        k->bytes += op->range.span.key.size + op->range.span.end.size;
        return range_check(&op->range, reterr);
    case KV_OP_PUT:
        k->bytes += op->put.key.size + op->put.value.size;
        k->write_count++;
        return check_put(&op->put, reterr);
    case KV_OP_DELETE:
        k->bytes += op->delete.span.key.size + op->delete.span.end.size;
        k->write_count++;
        return op->delete.span.key.size != 0 ? 0 : store_err(reterr, STORE_EMPTY_KEY, "delete");
    case KV_OP_TXN: return check_txn(&op->txn, ops_max, k, reterr);
    }
    return err_set(reterr, ERR_INVALID, "unknown operation %d", (int)op->kind);
}

static int check_branch(const struct kv_op *ops, size_t n, size_t ops_max, struct check *k, struct err *reterr)
{
    int status = 0;
    for (size_t i = 0; status == 0 && i < n; i++)
        status = check_op(&ops[i], ops_max, k, reterr);
    return status;
}

static int check_txn(const struct kv_txn *txn, size_t ops_max, struct check *k, struct err *reterr)
{
    size_t longest = MAX(txn->compare_count, MAX(txn->success_count, txn->failure_count));
    if (longest > ops_max)
        return store_err(reterr, STORE_TOO_MANY_OPS, "at most %d", KV_TXN_OPS_MAX);
    k->total += txn->compare_count + txn->success_count + txn->failure_count;
    if (k->total > KV_TXN_OPS_TOTAL_MAX)
        return store_err(reterr, STORE_TOO_MANY_OPS, "at most %d with all that is nested", KV_TXN_OPS_TOTAL_MAX);
    int status = 0;
    for (size_t i = 0; status == 0 && i < txn->compare_count; i++)
        status = check_compare(&txn->compares[i], k, reterr);
    if (status == 0)
        status = check_branch(txn->success, txn->success_count, ops_max - longest, k, reterr);
    if (status == 0)
        status = check_branch(txn->failure, txn->failure_count, ops_max - longest, k, reterr);
    return status;
}

static void collect_writes(const struct kv_txn *txn, bool success, const struct branch *parent, struct writes *k)
{
    struct branch *branch = &k->branches[k->branch_count++];
    *branch = (struct branch){parent, txn, success};
    const struct kv_op *ops = success ? txn->success : txn->failure;

    for (size_t i = 0; i < (success ? txn->success_count : txn->failure_count); i++) {
        if (ops[i].kind == KV_OP_PUT) {
            k->writes[k->write_count++] = (struct write){{.key = ops[i].put.key}, branch, true};
        } else if (ops[i].kind == KV_OP_DELETE) {
            k->writes[k->write_count++] = (struct write){ops[i].delete.span, branch, false};
        } else if (ops[i].kind == KV_OP_TXN) {
            collect_writes(&ops[i].txn, true, branch, k);
            collect_writes(&ops[i].txn, false, branch, k);
        }
    }
}

static int compare_writes(const void *left, const void *right)
{
    const struct write *a = left, *b = right;
    if (a->is_put != b->is_put)
        return b->is_put - a->is_put; /* puts first */
    int order = slice_compare(a->span.key, b->span.key);
    return order != 0 ? order : (a->branch > b->branch) - (a->branch < b->branch); /* one array: order of appearance */
}

static int refuse_twice(const struct write *put, struct err *reterr)
{
    return store_err(reterr, STORE_DUPLICATE_KEY, "%.*s", KEY_ARGS(put->span.key));
}

/* A key that is put is changed by nothing else that could run with it. The stack clash protection touches each page of this
 * frame of 100 KB, so it is kept out of the caller's. */
__attribute__((noinline)) static int check_conflicts(const struct kv_txn *txn, struct err *reterr)
{
    struct writes all __attribute__((uninitialized)), *k = &all;
    size_t puts = 0;
    k->write_count = k->branch_count = 0;
    collect_writes(txn, true, NULL, k);
    collect_writes(txn, false, NULL, k);

    qsort(k->writes, k->write_count, sizeof k->writes[0], compare_writes);
    while (puts < k->write_count && k->writes[puts].is_put)
        puts++;
    for (size_t i = 0; i < puts; i++)
        for (size_t j = i + 1; j < puts && slice_equal(k->writes[i].span.key, k->writes[j].span.key); j++)
            if (!branches_exclusive(k->writes[i].branch, k->writes[j].branch))
                return refuse_twice(&k->writes[i], reterr);
    for (size_t d = puts; d < k->write_count; d++)
        for (size_t i = 0; i < puts; i++)
            if (span_holds(&k->writes[d].span, k->writes[i].span.key) &&
                !branches_exclusive(k->writes[d].branch, k->writes[i].branch))
                return refuse_twice(&k->writes[i], reterr);
    return 0;
}

int mvcc_check(const struct kv_txn *txn, struct err *reterr)
{
    struct check k = {0};
    int status = check_txn(txn, KV_TXN_OPS_MAX, &k, reterr);
    if (status == 0 && k.write_count > 1)
        status = check_conflicts(txn, reterr);
    if (status == 0 && k.bytes > KV_REQUEST_BYTES_MAX)
        status = store_err(reterr, STORE_REQUEST_TOO_LARGE, "%zu bytes of keys and values, but at most %u are allowed", k.bytes,
                           KV_REQUEST_BYTES_MAX);
    return status;
}

static bool ops_are_read_only(const struct kv_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (ops[i].kind != KV_OP_RANGE && (ops[i].kind != KV_OP_TXN || !mvcc_is_read_only(&ops[i].txn)))
            return false;
    return true;
}

bool mvcc_is_read_only(const struct kv_txn *txn)
{
    return ops_are_read_only(txn->success, txn->success_count) && ops_are_read_only(txn->failure, txn->failure_count);
}

/* --- execution --- */

struct run {
    struct mvcc *m;
    struct arena *arena;
    struct mvcc_result *result;
    bool stops_at_limit;
    bool path[KV_TXN_OPS_TOTAL_MAX + 1]; /* branches taken, in the order of execution */
    size_t path_length, path_at;
    int64_t revision; /* of what is written */
};

static bool result_holds(enum kv_compare_result wanted, int order)
{
    switch (wanted) {
    case KV_EQUAL: return order == 0;
    case KV_GREATER: return order > 0;
    case KV_LESS: return order < 0;
    case KV_NOT_EQUAL: return order != 0;
    }
    return false;
}

static int64_t compare_target(const struct kv_compare *c, const struct version *v)
{
    if (v == NULL)
        return 0;
    switch (c->target) {
    case KV_COMPARE_VERSION: return version_number(v);
    case KV_COMPARE_CREATE: return version_create(v);
    case KV_COMPARE_MOD: return v->mod_revision;
    case KV_COMPARE_LEASE: return version_lease(v);
    case KV_COMPARE_VALUE: break;
    }
    return 0;
}

/* `v` NULL: no such key. */
static bool compare_one(const struct kv_compare *c, const struct version *v)
{
    if (c->target == KV_COMPARE_VALUE) {
        struct arena arena = {0};
        bool holds = v != NULL && result_holds(c->result, slice_compare(version_value(v, &arena), c->value));
        arena_clear(&arena);
        return holds;
    }
    int64_t number = compare_target(c, v);
    return result_holds(c->result, (number > c->number) - (number < c->number));
}

static bool compare_holds(const struct mvcc *m, const struct kv_compare *c)
{
    struct tree_cursor at;
    const struct version *v;
    bool any = false;
    if (!span_is_range(&c->span)) {
        v = tree_get(m->tree.root, c->span.key);
        return compare_one(c, v != NULL && version_live(v) ? v : NULL);
    }
    for (tree_seek(m->tree.root, c->span.key, &at); (v = tree_at(&at)) != NULL && span_holds(&c->span, version_key(v)); tree_next(&at)) {
        if (!version_live(v))
            continue;
        any = true;
        if (!compare_one(c, v))
            return false;
    }
    return any || compare_one(c, NULL);
}

/* An operation that would fail on the state as it is: then nothing of the transaction happens. */
static int op_possible(struct mvcc *m, const struct kv_op *op, struct err *reterr)
{
    if (op->kind == KV_OP_RANGE)
        return range_revision(m, op->range.revision, reterr);
    if (op->kind != KV_OP_PUT)
        return 0;
    if (op->put.lease != 0 && m->lease_known != NULL && !m->lease_known(m->lease_arg, op->put.lease))
        return store_err(reterr, STORE_LEASE_NOT_FOUND, "%016llx", (unsigned long long)op->put.lease);
    if (!op->put.ignore_value && !op->put.ignore_lease)
        return 0;
    const struct version *v = tree_get(m->tree.root, op->put.key);
    if (v != NULL && version_live(v))
        return 0;
    return store_err(reterr, STORE_KEY_NOT_FOUND, "%.*s", KEY_ARGS(op->put.key));
}

static int resolve_path(struct run *run, const struct kv_txn *txn, struct err *reterr)
{
    bool success = true;
    for (size_t i = 0; success && i < txn->compare_count; i++)
        success = compare_holds(run->m, &txn->compares[i]);
    run->path[run->path_length++] = success;
    const struct kv_op *ops = success ? txn->success : txn->failure;
    int status = 0;
    for (size_t i = 0; status == 0 && i < (success ? txn->success_count : txn->failure_count); i++)
        status = ops[i].kind == KV_OP_TXN ? resolve_path(run, &ops[i].txn, reterr) : op_possible(run->m, &ops[i], reterr);
    return status;
}

/* Writes `now` as the newest version of its key and notes the event. */
static void change(struct run *run, const struct kv *now, struct version *before)
{
    struct mvcc *m = run->m;
    ASSERT(now->mod_revision == m->revision + 1);
    ASSERT_SLOW(before == NULL || before->mod_revision < now->mod_revision); /* a snapshot could not hold it; see mvcc_check */
    struct version *v = version_new(m, now, before);
    struct kv_event event = {.is_delete = !version_live(v), .kv = version_head(v)};
    event.kv.value = version_packed(v) ? arena_slice(run->arena, now->value) : version_value(v, NULL);
    event.has_prev = before != NULL && version_live(before);
    if (event.has_prev)
        event.prev = version_kv(before, run->arena);
    version_put(m, v, event.kv.value, event.prev.value);
    ARRAY_GROW(m->events, m->event_count, m->event_capacity, 16);
    m->events[m->event_count++] = event;
}

static void result_add(struct mvcc_result *result, const struct version *v, bool with_value)
{
    struct kv kv = version_head(v);
    kv.value.size = with_value ? v->value_size : 0;
    const size_t bytes = kv_encoded_bytes(&kv);
    if (result->omitted_bytes > 0 || result->out->size + bytes > result->bytes_max) {
        result->omitted_bytes += bytes;
        return;
    }

    struct arena arena = {0};
    if (with_value)
        kv.value = version_value(v, &arena);
    kv_encode(result->out, &kv);
    arena_clear(&arena);
}

static void run_put(struct run *run, const struct kv_put *put)
{
    struct version *before = tree_get(run->m->tree.root, put->key);
    bool exists = before != NULL && version_live(before);
    struct kv now = {
        .key = put->key,
        .value = put->ignore_value ? version_value(before, run->arena) : put->value,
        .lease = put->ignore_lease ? version_lease(before) : put->lease,
        .mod_revision = run->revision,
        .create_revision = exists ? version_create(before) : run->revision,
        .version = exists ? version_number(before) + 1 : 1,
    };
    pack_bool(run->result->out, put->prev_kv && exists);
    if (put->prev_kv && exists)
        result_add(run->result, before, true);
    change(run, &now, before);
}

/* The live keys of the span, copied because the deletions change the tree under a cursor. */
static struct version **collect_doomed(struct run *run, const struct kv_span *span, size_t *ret_count)
{
    struct version **doomed = NULL, *v;
    size_t count = 0, capacity = 0;
    struct tree_cursor at;
    for (tree_seek(run->m->tree.root, span->key, &at); (v = tree_at(&at)) != NULL && span_holds(span, version_key(v)); tree_next(&at)) {
        if (!version_live(v))
            continue;
        ARRAY_GROW(doomed, count, capacity, 8);
        doomed[count++] = v;
    }
    *ret_count = count;
    return doomed;
}

static void delete_version(struct run *run, struct version *v)
{
    change(run, &(struct kv){.key = version_key(v), .mod_revision = run->revision}, v);
}

static void run_delete(struct run *run, const struct kv_delete *d)
{
    size_t count;
    struct version **doomed = collect_doomed(run, &d->span, &count);
    pack_uint(run->result->out, count);
    pack_uint(run->result->out, d->prev_kv ? count : 0);
    for (size_t i = 0; i < count; i++) {
        if (d->prev_kv)
            result_add(run->result, doomed[i], true);
        delete_version(run, doomed[i]);
    }
    mem_free(doomed);
}

static void run_txn(struct run *run, const struct kv_txn *txn);

/* Within a transaction that has written already, "the newest" is what it wrote. */
static void run_range(struct run *run, const struct kv_range *range)
{
    struct arena arena = {0};
    struct kv_range_result found;
    range_find(run->m, range, range->revision <= 0 ? INT64_MAX : range->revision, &arena, &found);

    pack_uint(run->result->out, found.kv_count);
    for (size_t i = 0; i < found.kv_count; i++)
        result_add(run->result, range_version(&found.kvs[i]), !range->keys_only);
    pack_int(run->result->out, found.count);
    pack_bool(run->result->out, found.more);
    arena_clear(&arena);
}

static void run_op(struct run *run, const struct kv_op *op)
{
    pack_uint(run->result->out, (uint64_t)op->kind);
    switch (op->kind) {
    case KV_OP_RANGE: run_range(run, &op->range); break;
    case KV_OP_PUT: run_put(run, &op->put); break;
    case KV_OP_DELETE: run_delete(run, &op->delete); break;
    case KV_OP_TXN: run_txn(run, &op->txn); break;
    }
}

static void run_txn(struct run *run, const struct kv_txn *txn)
{
    ASSERT(run->path_at < run->path_length);
    const bool succeeded = run->path[run->path_at++];
    const struct kv_op *ops = succeeded ? txn->success : txn->failure;
    const size_t count = succeeded ? txn->success_count : txn->failure_count;
    pack_bool(run->result->out, succeeded);
    pack_uint(run->result->out, count);
    for (size_t i = 0; i < count && !(run->stops_at_limit && run->result->omitted_bytes > 0); i++)
        run_op(run, &ops[i]);
}

static int run_checked(struct run *run, const struct kv_txn *txn, struct err *reterr)
{
    int status = mvcc_check(txn, reterr);
    if (status == 0)
        status = resolve_path(run, txn, reterr);
    if (status == 0)
        run_txn(run, txn);
    return status;
}

int mvcc_read(struct mvcc *m, const struct kv_txn *txn, struct mvcc_result *result, struct err *reterr)
{
    ASSERT(mvcc_is_read_only(txn));
    return run_checked(&(struct run){.m = m, .result = result, .stops_at_limit = true}, txn, reterr);
}

void mvcc_set_leases(struct mvcc *m, bool (*lease_known)(void *arg, int64_t lease), void *arg)
{
    m->lease_known = lease_known;
    m->lease_arg = arg;
}

int mvcc_apply(struct mvcc *m, const struct kv_txn *txn, struct arena *arena, struct mvcc_result *result,
               const struct kv_event **ret_events, size_t *ret_event_count, struct err *reterr)
{
    struct run run = {.m = m, .arena = arena, .result = result, .revision = m->revision + 1};
    m->event_count = 0;
    int status = run_checked(&run, txn, reterr);
    if (status != 0)
        return status;
    if (m->event_count > 0)
        m->revision = run.revision;
    *ret_events = m->events;
    *ret_event_count = m->event_count;
    return 0;
}

void mvcc_delete_keys(struct mvcc *m, const struct slice *keys, size_t n, struct arena *arena, const struct kv_event **ret_events,
                      size_t *ret_event_count)
{
    struct run run = {.m = m, .arena = arena, .revision = m->revision + 1};
    m->event_count = 0;
    for (size_t i = 0; i < n; i++) {
        struct version *v = tree_get(m->tree.root, keys[i]);
        if (v != NULL && version_live(v))
            delete_version(&run, v);
    }
    if (m->event_count > 0)
        m->revision = run.revision;
    *ret_events = m->events;
    *ret_event_count = m->event_count;
}
