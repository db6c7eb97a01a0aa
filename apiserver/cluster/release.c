/* Reads and raises the Kubernetes version that all masters support; see release.h.
 *
 *   reading ──no key──▶ checking ──the cluster is empty──▶ creating ──▶ idle; otherwise each of the two leads to idle
 *   idle ──all live API servers are newer than the key──▶ listing the store's members ──▶ raising ──▶ idle
 *
 * A start in an existing cluster only reads, because a full store refuses a put in either branch of a transaction.
 * A master that is down has no lease, but may return with an older release. Its store member shows that it exists. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/migration.h"
#include "apiserver/cluster/release.h"
#include "apiserver/request/request.h"
#include "common/kube/version.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/siblings.h"

#define FIRST_OBJECT "/registry/namespaces/default"

enum step { STEP_READING, STEP_CHECKING, STEP_CREATING, STEP_IDLE, STEP_LISTING, STEP_RAISING };

struct release_record {
    struct apiserver *api;
    enum step step;
    unsigned emulated, recorded, imported, oldest_live;
    struct buf value; /* the key's value; "{}" if it is absent */
    int64_t revision; /* its mod revision, or 0 */
    bool calling;
    struct map hosts; /* the set of the live API servers' addresses */
    struct store_call call;
    int status; /* result of the call */
    bool all_present, is_empty;
    struct deferred over; /* the library owns the call until `done` has returned */
    struct timer retry;
};

bool release_is_known(const struct apiserver *a) { return a->release_record->step >= STEP_IDLE; }
bool release_is_imported(const struct apiserver *a) { return a->release_record->imported != 0; }

unsigned release_own_minor(const struct apiserver *a)
{
    return a->release_record->emulated != 0 ? a->release_record->emulated : KUBE_MINOR_NUMBER;
}

static unsigned number_in(struct slice value, const char *name, unsigned otherwise)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    const int64_t n = json_parse(d, value, &tree, NULL) == 0 ? json_int_at(tree, name, 0) : 0;
    return n >= KUBE_MINOR_OLDEST && n < SINCE_DISABLED ? (unsigned)n : otherwise;
}

/* The migration learns of it at once, because the store's next response may be the list of a cache. */
static void record_take(struct release_record *r, const struct kv_range_result *found)
{
    const struct slice value = found->kv_count > 0 ? found->kvs[0].value : SLICE("{}");
    r->revision = found->kv_count > 0 ? found->kvs[0].mod_revision : 0;
    r->recorded = number_in(value, "minor", KUBE_MINOR_OLDEST);
    r->imported = number_in(value, "imported", 0);
    buf_reset(&r->value);
    buf_append_slice(&r->value, value);
    migration_observe(r->api->migration, value, r->revision);
}

/* Returns true if the served version has changed. */
static bool publish(struct release_record *r)
{
    struct apiserver *a = r->api;
    const unsigned minor = r->emulated != 0 ? r->emulated : MIN(r->recorded, r->oldest_live);
    const unsigned held_at = minor < KUBE_MINOR_NUMBER ? minor : 0;
    /* It is absent until the key is known, because keelson doctor would take a 0 for a fact. */
    metric_set(metrics_gauge(a->metrics, "apiserver_served_minor_version",
                             "Minor version of the Kubernetes API that all masters support."),
               minor);
    if (held_at == a->release.held_at)
        return false;
    a->release.held_at = held_at;
    registry_serve_up_to(a->registry, minor);
    service_cidrs_wake(a);
    ip_addresses_wake(a);
    log_info(a->env->log, "the served Kubernetes version has changed", "version=" KUBE_MAJOR ".%u", minor);
    return true;
}

/* "10.0.0.11:2380" or "[fd00::11]:2380" */
static struct slice host_of(struct slice address)
{
    const char *colon = address.size == 0 ? NULL : memrchr(address.data, ':', address.size);
    const struct slice host = slice_of(address.data, colon == NULL ? 0 : (size_t)(colon - address.data));
    return host.size > 2 && host.data[0] == '[' ? slice_of(host.data + 1, host.size - 2) : host;
}

/* A store on hosts of its own says nothing about API servers. */
static bool all_masters_are_present(const struct release_record *r, const struct store_members_result *list)
{
    size_t with = 0, without = 0;
    for (const struct store_member *m = list->members; m < list->members + list->count; m++)
        if (!m->witness)
            ++*(map_get(&r->hosts, host_of(m->peer_address)) != NULL ? &with : &without);
    return with == 0 || without == 0;
}

static void on_response(struct store_call *call, int status, const struct err *why)
{
    struct release_record *r = container_of(call, struct release_record, call);
    r->status = status;
    loop_defer(&r->api->env->loop, &r->over);
    if (status != 0 && !r->api->closing)
        log_warn(r->api->env->log, "cannot read or write the cluster's Kubernetes version", "why=\"%s\"",
                 why == NULL ? err_text(status) : why->message);
    if (status != 0)
        return;
    if (r->step == STEP_LISTING)
        r->all_present = all_masters_are_present(r, &call->members);
    else if (r->step == STEP_READING)
        record_take(r, &call->range);
    else
        record_take(r, &call->txn.results[call->txn.result_count - 1].range);
    if (r->step == STEP_CHECKING)
        r->is_empty = call->txn.results[0].range.kv_count == 0;
}

static struct store_call *call_begin(struct release_record *r, enum step step)
{
    r->step = step;
    r->calling = true;
    r->call = (struct store_call){.done = on_response};
    r->api->ops_open++;
    return &r->call;
}

/* The other members of an intact record stay. */
static void record_print(const struct release_record *r, unsigned minor, bool is_new, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    if (is_new || json_parse(d, buf_slice(&r->value), &tree, NULL) != 0 || json_type(tree) != JSON_OBJECT) {
        buf_printf(out, RELEASE_RECORD, minor, 0u);
        return;
    }
    json_set_int(d, tree, "minor", minor);
    json_print(tree, out);
}

/* Writes the key if it is unchanged and, with `is_new`, the cluster is empty. Reads it in any case. */
static void record_put(struct release_record *r, enum step step, unsigned minor, bool is_new)
{
    SCOPED(buf_release) struct buf value = {0};
    record_print(r, minor, is_new, &value);
    const struct kv_compare compares[] = {
        {.span = {.key = SLICE(RELEASE_KEY)}, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = r->revision},
        {.span = {.key = SLICE(FIRST_OBJECT)}, .target = KV_COMPARE_MOD, .result = KV_EQUAL},
    };
    const struct kv_op ops[] = {
        {.kind = KV_OP_PUT, .put = {.key = SLICE(RELEASE_KEY), .value = buf_slice(&value)}},
        {.kind = KV_OP_RANGE, .range = {.span = {.key = SLICE(RELEASE_KEY)}}},
    };
    const struct kv_txn txn = {.compares = compares,
                               .compare_count = is_new ? 2 : 1,
                               .success = ops,
                               .success_count = 2,
                               .failure = ops + 1,
                               .failure_count = 1};
    store_txn(r->api->store, call_begin(r, step), &txn, STORE_TIMEOUT_MS);
}

/* The response to a transaction could come after the caches' first lists, which the migration must precede. */
static void read_first(struct timer *t)
{
    struct release_record *r = container_of(t, struct release_record, retry);
    const struct kv_range range = {.span = {.key = SLICE(RELEASE_KEY)}};
    store_range(r->api->store, call_begin(r, STEP_READING), &range, STORE_TIMEOUT_MS);
}

/* It reads the key again, because another master may have created both since then. */
static void check_emptiness(struct release_record *r)
{
    const struct kv_op reads[] = {
        {.kind = KV_OP_RANGE, .range = {.span = {.key = SLICE(FIRST_OBJECT)}, .keys_only = true}},
        {.kind = KV_OP_RANGE, .range = {.span = {.key = SLICE(RELEASE_KEY)}}},
    };
    store_txn(r->api->store, call_begin(r, STEP_CHECKING),
              &(struct kv_txn){.success = reads, .success_count = ARRAY_LEN(reads)}, STORE_TIMEOUT_MS);
}

static void advance(struct release_record *r)
{
    const enum step done = r->step;
    if (done < STEP_IDLE && r->status != 0) {
        loop_timer_start(&r->api->env->loop, &r->retry, CACHE_RETRY_MS);
        return;
    }
    if (done == STEP_READING && r->revision == 0) {
        check_emptiness(r);
        return;
    }
    if (done == STEP_CHECKING && r->is_empty && r->revision == 0) {
        record_put(r, STEP_CREATING, release_own_minor(r->api), true);
        return;
    }
    r->step = STEP_IDLE;
    if (r->api->advertise == NULL) /* it has no lease, and knows of no other master */
        r->recorded = KUBE_MINOR_NUMBER;
    if (done == STEP_LISTING && r->status == 0 && r->all_present && r->oldest_live > r->recorded)
        record_put(r, STEP_RAISING, r->oldest_live, false);
    if (publish(r) || done < STEP_IDLE)
        bootstrap_start(r->api);
}

static void on_over(struct deferred *d)
{
    struct release_record *r = container_of(d, struct release_record, over);
    r->calling = false;
    if (!r->api->closing)
        advance(r);
    api_op_end(r->api);
}

void release_observe(struct apiserver *a, const struct kv_range_result *leases, const struct kv_range_result *record)
{
    struct release_record *r = a->release_record;
    if (r->step != STEP_IDLE)
        return;
    record_take(r, record);
    map_release(&r->hosts);
    r->oldest_live = release_own_minor(a);
    for (const struct kv *lease = leases->kvs; lease < leases->kvs + leases->kv_count; lease++) {
        r->oldest_live = MIN(r->oldest_live, number_in(lease->value, "minor", KUBE_MINOR_OLDEST));
        (void)map_put(&r->hosts, slice_from(lease->key, strlen(LEASE_PREFIX)), r); /* keys are unique */
    }
    if (publish(r))
        bootstrap_start(a);
    if (r->oldest_live > r->recorded && siblings_is_first(a->siblings)) /* the others may miss their own lease */
        store_member_list(a->store, call_begin(r, STEP_LISTING), false, STORE_TIMEOUT_MS);
}

void release_start(struct apiserver *a, unsigned emulated_minor)
{
    struct release_record *r = a->release_record = NEW(struct release_record);
    *r = (struct release_record){.api = a, .emulated = emulated_minor, .oldest_live = KUBE_MINOR_NUMBER};
    deferred_init(&r->over, on_over);
    timer_init(&r->retry, read_first);
    read_first(&r->retry);
}

void release_stop(struct apiserver *a)
{
    struct release_record *r = a->release_record;
    loop_timer_stop(&a->env->loop, &r->retry);
    if (r->calling && list_empty(&r->over.link))
        store_cancel(a->store, &r->call);
}

void release_free(struct release_record *r)
{
    map_release(&r->hosts);
    buf_release(&r->value);
    mem_free(r);
}
