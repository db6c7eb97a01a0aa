/* Reads: a round that proves leadership (unless serializable), then the answer, in parts when it is long.
 *
 *   waiting for the round ──▶ answering ──▶ done        (a failed round is asked again at the next tick until the deadline)
 *
 * A long answer holds its revision and goes on, a part per turn, while the connection takes it. It fails if the client is
 * so slow that this keeps too much compacted history in memory. */
#include "common/base.h"

#include "common/mem.h"
#include "raftstore/server/budget.h"
#include "raftstore/server/server_internal.h"

#define READ_PAGE_KEYS 1024
#define READ_PAGE_KEYS_FIRST 8 /* their values are decompressed, and may be large */
#define READ_WHOLE_BYTES (4u * 1024 * 1024) /* a longer answer goes in pages, however few keys it has */
#define READ_EARLIER_MS 1200 /* before its deadline, so that a single round that times out is enough */

static void read_free(struct read *r)
{
    if (r->holding)
        mvcc_unhold(server_store(r->server), &r->hold);
    list_remove(&r->link);
    list_remove(&r->queue);
    if (r->caller != NULL)
        r->caller->call_count--;
    arena_clear(&r->arena);
    buf_release(&r->next_key);
    mem_free(r);
}

void read_forget(struct read *r)
{
    if (!r->waiting) {
        read_free(r);
        return;
    }
    r->caller->call_count--;
    r->caller = NULL;
    r->watch = NULL;
    list_remove(&r->link);
}

static void read_fail(struct read *r, int status, const char *message)
{
    if (!r->is_ask)
        caller_error(r->caller, r->id, status, message);
    read_free(r);
}

static void read_refuse(struct read *r, enum store_error cause, const char *detail)
{
    struct err why;
    int status = store_err(&why, cause, "%s", detail);
    read_fail(r, status, why.message);
}

/* --- answering --- */

static void read_finish(struct read *r, const struct kv_range_result *last)
{
    struct kv_header h = server_header(r->server);
    h.revision = r->revision;
    r->caller->front->range(r->caller, r->id, &h, last);
    read_free(r);
}

static size_t kv_bytes(const struct kv *kv) { return kv->key.size + kv->value.size + 64; }

/* How many of the first key-values make a part. */
static size_t part_count(const struct kv *kvs, size_t n)
{
    size_t bytes = 0, i = 0;
    while (i < n && (i == 0 || bytes + kv_bytes(&kvs[i]) <= STORE_PART_BYTES))
        bytes += kv_bytes(&kvs[i++]);
    return i;
}

static void send_part(struct read *r, const struct kv *kvs, size_t n) { r->caller->front->part(r->caller, r->id, kvs, n); }

static void measure(struct read *r, const struct kv *kvs, size_t n)
{
    struct kv_header h = server_header(r->server);
    h.revision = r->revision;
    r->caller->front->measure(r->caller, r->id, &h, kvs, n);
}

static bool is_measured(const struct read *r) { return r->caller->front->measure != NULL && !r->is_stream; }

/* Sends all of an answer that is complete in memory. */
static void send_whole(struct read *r, struct kv_range_result result)
{
    size_t n;
    if (is_measured(r) && part_count(result.kvs, result.kv_count) < result.kv_count)
        measure(r, result.kvs, result.kv_count);
    while ((n = part_count(result.kvs, result.kv_count)) < result.kv_count) {
        send_part(r, result.kvs, n);
        result.kvs += n;
        result.kv_count -= n;
    }
    read_finish(r, &result);
}

/* Order and filters need all keys at once; a count has none; one key is one part. */
static bool pageable(const struct kv_range *range)
{
    return range->order == KV_ORDER_NONE && range->sort == KV_SORT_KEY && !range->count_only && range->span.end.size != 0 &&
           range->min_mod_revision == 0 && range->max_mod_revision == 0 && range->min_create_revision == 0 &&
           range->max_create_revision == 0;
}

static void page_begin(struct read *r)
{
    r->left = r->range.limit > 0 ? r->range.limit : INT64_MAX;
    r->page_keys = READ_PAGE_KEYS_FIRST;
    buf_reset(&r->next_key);
    buf_append_slice(&r->next_key, r->range.span.key);
}

static void page_go_on(struct read *r, const struct kv_range_result *page, size_t n)
{
    r->left -= (int64_t)n;
    buf_reset(&r->next_key);
    buf_append_slice(&r->next_key, page->kvs[n - 1].key);
    buf_append_char(&r->next_key, '\0'); /* the least key after it */
}

/* The same pages twice: first for their size, then to be sent. */
static void measure_page(struct read *r, struct kv_range page)
{
    struct server *s = r->server;
    struct kv_range_result sizes;
    page.limit = MIN(r->left, (int64_t)READ_PAGE_KEYS);
    mvcc_sizes_held(server_store(s), &r->hold, &page, &s->arena, &sizes);
    measure(r, sizes.kvs, sizes.kv_count);

    page_go_on(r, &sizes, sizes.kv_count);
    r->measuring = sizes.more && r->left > 0;
    if (!r->measuring)
        page_begin(r);
    arena_clear(&s->arena);
}

/* The next page of a held read: a part goes out; true when it was the last. */
static bool send_page(struct read *r)
{
    struct server *s = r->server;
    struct kv_range page = r->range;
    struct kv_range_result result;
    struct err err;
    const int refused = caller_reads(r->caller, &r->range.span, &err); /* the permission may be revoked meanwhile */
    if (refused != 0) {
        read_fail(r, refused, err.message);
        return true;
    }
    page.span.key = buf_slice(&r->next_key);
    if (r->measuring) {
        measure_page(r, page);
        return false;
    }
    page.limit = MIN(r->left, r->page_keys);
    int status = mvcc_range_held(server_store(s), &r->hold, &page, &s->arena, &result, NULL);
    ASSERT(status == 0); /* checked when it began */
    size_t n = part_count(result.kvs, result.kv_count);
    bool last = n == result.kv_count && (!result.more || r->left == (int64_t)n);
    if (last) {
        result.count = r->count;
        read_finish(r, &result);
    } else {
        /* Values that no part has room for are decompressed in vain. */
        r->page_keys = (int64_t)MIN(n < result.kv_count ? n + 1 : n * 2, (size_t)READ_PAGE_KEYS);
        send_part(r, result.kvs, n);
        page_go_on(r, &result, n);
    }
    arena_clear(&s->arena);
    return last;
}

static void read_page_on(struct read *r)
{
    struct server *s = r->server;
    list_remove(&r->queue);
    list_push_back(&s->pumped, &r->queue);
    loop_defer(&s->env->loop, &s->pump);
}

/* Whether the first page alone is too large. False also for a range that mvcc_range refuses. */
static bool has_large_values(struct mvcc *m, struct kv_range range, struct arena *arena)
{
    const struct mvcc_hold at = {.revision = range.revision > 0 ? range.revision : mvcc_revision(m)};
    struct kv_range_result sizes;
    size_t bytes = 0;
    if (range.keys_only || range.span.key.size == 0 || at.revision < mvcc_compact_revision(m) || at.revision > mvcc_revision(m))
        return false;

    range.limit = range.limit > 0 ? MIN(range.limit, (int64_t)READ_PAGE_KEYS) : READ_PAGE_KEYS;
    mvcc_sizes_held(m, &at, &range, arena, &sizes);
    for (size_t i = 0; i < sizes.kv_count; i++)
        bytes += kv_bytes(&sizes.kvs[i]);
    return bytes > READ_WHOLE_BYTES;
}

/* Whether it is answered in pages: `range` is then asked for its count only, which costs little. */
static int is_long(struct mvcc *m, struct kv_range range, struct arena *arena, bool *ret_long, int64_t *ret_count, struct err *reterr)
{
    struct kv_range_result result;
    const int64_t limit = range.limit > 0 ? range.limit : INT64_MAX;
    *ret_long = false;
    if (!pageable(&range))
        return 0;
    const bool is_large = has_large_values(m, range, arena);
    if (!is_large && limit <= READ_PAGE_KEYS)
        return 0;
    range.count_only = true;
    int status = mvcc_range(m, &range, arena, &result, reterr);
    if (status != 0)
        return status;
    *ret_count = result.count;
    *ret_long = is_large || result.count > READ_PAGE_KEYS;
    return 0;
}

static void answer_txn(struct read *r)
{
    const struct kv_header h = server_header(r->server);
    struct buf out = {0};
    struct mvcc_result result = {.out = &out, .bytes_max = STORE_ANSWER_BYTES_MAX};
    struct err err;
    result_begin(&out, h.revision, RESULT_TXN);

    int status = caller_reads_txn(r->caller, r->txn, &err);
    if (status == 0)
        status = mvcc_read(server_store(r->server), r->txn, &result, &err);
    if (status == 0 && out.size + result.omitted_bytes > STORE_ANSWER_BYTES_MAX)
        status = err_set(&err, ERR_TOO_LARGE, "the transaction's response is too large to send: the limit is %u bytes; read the keys with separate gets",
                         STORE_ANSWER_BYTES_MAX);

    if (status == 0)
        r->caller->front->written(r->caller, r->id, &h, buf_slice(&out));
    else
        caller_error(r->caller, r->id, status, err.message);
    buf_release(&out);
    read_free(r);
}

/* A long answer holds its revision. */
static void answer_range(struct read *r)
{
    struct server *s = r->server;
    struct mvcc *m = server_store(s);
    struct kv_range first = r->range;
    struct kv_range_result result;
    struct err err;
    int refused = caller_reads(r->caller, &first.span, &err);
    if (refused != 0) {
        read_fail(r, refused, err.message);
        return;
    }
    bool paged;
    r->revision = mvcc_revision(m);
    int64_t at = first.revision > 0 ? first.revision : r->revision;
    int status = is_long(m, first, &s->arena, &paged, &r->count, &err);
    if (status == 0 && !paged)
        status = mvcc_range(m, &first, &s->arena, &result, &err);
    if (status != 0) {
        read_fail(r, status, err.message);
    } else if (!paged) {
        send_whole(r, result);
    } else if (!mvcc_hold(m, at, &r->hold)) {
        read_refuse(r, STORE_TOO_MANY_REQUESTS, "too many large responses in flight on this member");
    } else {
        r->holding = true;
        r->measuring = is_measured(r);
        page_begin(r);
        read_page_on(r);
    }
    arena_clear(&s->arena);
}

static void read_answer(struct read *r)
{
    if (r->txn != NULL)
        answer_txn(r);
    else
        answer_range(r);
}

/* Many may be proved at once. Late in a turn those of ranges, which can be long, wait for the next ones. So do those of gRPC
 * whose connection has no room: each call is a caller of its own there, and thousands share one. */
static void read_answer_soon(struct read *r)
{
    const struct caller_front *front = r->caller->front;
    const bool may_be_long = r->txn != NULL || r->range.span.end.size != 0;
    const bool needs_space = r->txn != NULL || front->format == CALLER_GRPC;
    if ((may_be_long && env_turn_is_late(r->server->env)) || (needs_space && front->full(r->caller)))
        read_page_on(r);
    else
        read_answer(r);
}

bool reads_pump(struct server *s)
{
    struct list turn;
    bool again = false, late = false;
    list_init(&turn);
    list_splice(&turn, &s->pumped);
    while (!list_empty(&turn) && !late) {
        struct read *r = LIST_FIRST(&turn, struct read, queue);
        list_remove(&r->queue);
        list_push_back(&s->pumped, &r->queue);
        if (r->caller->front->full(r->caller))
            continue;
        if (r->holding)
            again |= !send_page(r);
        else
            read_answer(r); /* which goes on here, if it is long */
        late = env_turn_is_late(s->env);
    }
    again |= !list_empty(&turn);
    list_splice(&turn, &s->pumped); /* who had no turn is the next */
    list_splice(&s->pumped, &turn);
    return again;
}

void reads_restored(struct server *s)
{
    LIST_FOR_EACH(node, &s->pumped)
    {
        struct read *r = container_of(node, struct read, queue);
        if (!r->holding) /* it has not begun */
            continue;
        r->holding = false; /* the store that was held is gone */
        read_fail(r, ERR_UNAVAILABLE, "this member has just installed a snapshot: retry");
    }
}

/* --- rounds --- */

static void round_done(struct read_index *round, int status);

void read_start(struct read *r)
{
    if (r->needs_time)
        link_request_time(r->server);
    r->round = (struct read_index){.done = round_done};
    list_init(&r->round.link);
    r->waiting = true;
    r->server->reads_waiting++;
    r->server->options.consensus.read_index(r->server->options.consensus.impl, &r->round);
}

static void members_answer(struct caller *c, uint64_t id, bool is_proved)
{
    struct kv_header h = server_header(c->server);
    const struct driver_status status = server_status(c->server);
    /* A member that has not caught up since its start does not know yet which changes are committed. */
    c->front->members(c, id, &h, server_configuration(c->server, !is_proved && (status.leader == 0 || status.catching_up)));
}

static void members_proved(struct read *r) { members_answer(r->caller, r->id, true); }

static void read_proved(struct read *r)
{
    if (r->proved != NULL) {
        r->proved(r);
        read_free(r);
        return;
    }
    if (!r->is_ask) {
        read_answer_soon(r);
        return;
    }
    if (r->watch != NULL)
        watch_answer(r->watch);
    read_free(r);
}

static void round_done(struct read_index *round, int status)
{
    struct read *r = container_of(round, struct read, round);
    struct server *s = r->server;
    r->waiting = false;
    s->reads_waiting--;
    if (r->caller == NULL || r->caller->closing || s->close.begun) {
        if (r->caller == NULL)
            read_free(r);
    } else if (status == 0) {
        read_proved(r);
    } else {
        list_push_back(&s->retries, &r->queue);
    }
    server_finish_close(s);
}

/* Not on a member that has just started: its state may be older than what it told this client before. It answers as if asked for the
 * newest state, until it has what was committed. */
static bool may_answer_now(const struct read *r)
{
    return r->range.serializable && !server_status(r->server).catching_up;
}

/* The client library repeats a refused read at another member, which the leader may hear better. It would also repeat its writes
 * there, so it is kept while large ones may be what delays the read. */
static bool is_overdue(const struct read *r, uint64_t now_ms)
{
    struct server *s = r->server;
    const bool can_move = r->caller->front->format == CALLER_FRAMES && s->write_bytes < ENTRY_BYTES_TARGET;
    return r->deadline_ms + server_status(s).allowance_ms < now_ms + (can_move ? READ_EARLIER_MS : 0);
}

/* etcd ends a stream at any compaction past its revision. Other reads never fail that way, so their clients are told to repeat. */
static void end_costly_holds(struct server *s)
{
    const size_t bytes_max = budget_queue_bytes(s->options.memory_bytes, READ_HOLD_BYTES_MAX);
    LIST_FOR_EACH(node, &s->pumped)
    {
        struct read *r = container_of(node, struct read, queue);
        if (!r->holding || mvcc_hold_bytes(server_store(s), &r->hold) <= bytes_max)
            continue;
        if (r->is_stream)
            read_refuse(r, STORE_COMPACTED, "the client has read too slowly");
        else
            read_fail(r, ERR_UNAVAILABLE, "the response was read too slowly, and its revision is compacted: retry");
    }
}

void reads_tick(struct server *s)
{
    end_costly_holds(s);

    uint64_t now = server_now_ms(s);
    bool leaderless = server_leaderless(s);
    struct list again;
    list_init(&again);
    list_splice(&again, &s->retries);
    LIST_FOR_EACH(node, &again)
    {
        struct read *r = container_of(node, struct read, queue);
        list_remove(&r->queue);
        if (r->is_ask && r->watch == NULL)
            read_free(r);
        else if (may_answer_now(r))
            read_answer_soon(r);
        else if (leaderless && !r->is_ask)
            read_refuse(r, STORE_NO_LEADER, "this member knows of no leader, try another member");
        else if (!r->is_ask && is_overdue(r, now))
            read_refuse(r, STORE_TIMED_OUT, "no leader responded in time");
        else
            read_start(r);
    }
}

struct read *read_new(struct caller *c, uint64_t id, void (*proved)(struct read *r))
{
    struct read *r = NEW(struct read);
    r->proved = proved;
    r->server = c->server;
    r->caller = c;
    r->id = id;
    r->deadline_ms = server_now_ms(c->server) + WRITE_PARKED_MS;
    list_init(&r->queue);
    list_push_back(&c->reads, &r->link);
    c->call_count++;
    return r;
}

static void begin_range(struct caller *c, uint64_t id, const struct kv_range *range, bool is_stream)
{
    if (!caller_served(c, id) || !caller_admits(c, id, 0))
        return;
    if (!caller_may(c, ROLE_READ, &range->span)) {
        caller_refuse(c, id, STORE_PERMISSION_DENIED, "this certificate may not read all of these keys");
        return;
    }
    struct read *r = read_new(c, id, NULL);
    r->is_stream = is_stream;
    r->range = *range;
    if (range->sort == KV_SORT_KEY && range->order == KV_ORDER_ASCEND) /* the tree's own order, which can be paged */
        r->range.order = KV_ORDER_NONE;
    r->range.span.key = arena_slice(&r->arena, range->span.key);
    r->range.span.end = arena_slice(&r->arena, range->span.end);
    if (may_answer_now(r))
        read_answer_soon(r);
    else
        read_start(r);
}

void serve_range(struct caller *c, uint64_t id, const struct kv_range *range) { begin_range(c, id, range, false); }
void serve_range_stream(struct caller *c, uint64_t id, const struct kv_range *range) { begin_range(c, id, range, true); }

void serve_read_txn(struct caller *c, uint64_t id, struct slice body)
{
    if (!caller_served(c, id) || !caller_admits(c, id, ROLES_ANY))
        return;

    struct read *r = read_new(c, id, NULL);
    struct kv_txn *txn = arena_alloc(&r->arena, sizeof *txn);
    struct unpack u = unpack_of(arena_slice(&r->arena, body));
    struct err err;
    const int status = txn_decode(&u, &r->arena, txn, &err);
    r->txn = txn;

    const struct roles *roles = c->server->options.roles;
    if (status != 0)
        read_fail(r, status, err.message);
    else if (roles != NULL && c->peer != NULL && !roles_allow_txn(roles, c->peer, txn))
        read_refuse(r, STORE_PERMISSION_DENIED, "this certificate may not read all of these keys");
    else
        read_start(r);
}

void read_ask(struct watch *w)
{
    struct read *r = read_new(w->caller, 0, NULL);
    r->is_ask = true;
    r->watch = w;
    read_start(r);
}

/* As the leader knows them, unless the client is content with what this member has heard. */
void serve_members(struct caller *c, uint64_t id, bool serializable)
{
    if (!caller_admits(c, id, ROLES_ANY))
        return;
    if (serializable) {
        members_answer(c, id, false);
        return;
    }
    read_start(read_new(c, id, members_proved));
}

/* --- about the member --- */

void serve_status(struct caller *c, uint64_t id)
{
    struct server *s = c->server;
    struct mvcc *m = server_store(s);
    if (!caller_admits_status(c, id, ROLES_ANY))
        return;
    struct member_status status = {.consensus = server_status(s), .state_bytes = mvcc_bytes(m), .compact_revision = mvcc_compact_revision(m)};
    const struct member *self = configuration_member(server_configuration(s, false), status.consensus.member_id);
    struct server_metrics load;
    server_metrics(s, &load);
    status.connections = load.connections;
    status.watches = load.watches;
    status.requests_total = load.requests_total;
    status.disk_free_bytes = s->space.free_bytes;
    status.over_quota = memory_over_quota(s);
    status.data_bytes = load.data_bytes;
    status.data_bytes_max = s->options.witness ? 0 : budget_data_bytes_max(s->options.memory_bytes);
    status.quota_bytes = s->limits.least.quota_bytes != 0 ? s->limits.least.quota_bytes : s->limits.least.memory_bytes;
    status.calls_archiver = memory_calls_archiver(s, s->limits.of[0].archived);
    status.formats = load.formats;
    status.formats_logged = s->options.consensus.formats_logged == NULL ? FORMATS_RELEASED
                                                                        : s->options.consensus.formats_logged(s->options.consensus.impl);
    status.learner = self == NULL || !self->voter;
    struct kv_header h = server_header(s);
    c->front->status(c, id, &h, &status);
}

void serve_archived(struct caller *c, uint64_t id, int64_t revision)
{
    if (!caller_served(c, id) || !caller_admits(c, id, ROLE_MAINTENANCE) || !caller_root(c, id))
        return;
    limits_archived(c->server, revision);
    serve_status(c, id);
}

void serve_hash(struct caller *c, uint64_t id)
{
    struct server *s = c->server;
    struct mvcc *m = server_store(s);
    if (!caller_served_locally(c, id) || !caller_admits(c, id, ROLES_ANY) || !caller_root(c, id))
        return;
    struct member_hash hash = {.keys = mvcc_hash(m), .compact_revision = mvcc_compact_revision(m), .index = apply_index(s->options.apply),
                               .state = apply_hash(s->options.apply)};
    struct kv_header h = server_header(s);
    c->front->hash(c, id, &h, &hash);
}
