/* ResourceQuota admission, as a stage of a write. Added usage is charged to the namespace's quotas in the transaction
 * that writes the object, on condition that no quota of the namespace has been added or changed. The last free unit is thus granted only once across
 * all replicas, and a failed write is charged nothing.
 *
 *   free ──a write needs a charge──▶ held ──transaction completes──▶ held by the next write, or free
 *                                     │ other writes wait
 *
 * Within one replica, the writes that charge a namespace run in sequence, and each starts from the previous result.
 * In parallel they would only conflict with each other. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/fields.h"
#include "common/kube/quota.h"
#include "common/mem.h"

#define ATTEMPTS_MAX 100    /* conflicts with other replicas */
#define STATUS_WAIT_MS 3000 /* the controller takes a second to copy new limits into a quota's status */

/* The known state of a quota. `charged` is its state after the write commits. */
struct quota {
    struct buf key, bytes, charged; /* charged empty: it does not count the object */
    int64_t revision;
};

/* The queue of one namespace. It exists while a write holds it or waits for it. */
struct quota_queue {
    struct list link; /* entry in api->quota_queues */
    struct apiserver *api;
    char *namespace;
    struct api_request *holder;
    struct list waiting; /* writes, linked by their `turn` */
    struct quota *quotas;
    size_t count;
    int64_t as_of;   /* `quotas` has every addition and change up to this revision */
    bool fresh;      /* the quotas came from the store or from this replica's own transaction */
    bool is_pending; /* the last charge saw limits that are not in a quota's status yet */
    struct deferred next;
};

static const struct quota_queue *held(const struct api_request *r)
{
    const struct quota_queue *q = r->write->quota;
    return q != NULL && q->holder == r ? q : NULL;
}

/* --- known quotas --- */

static void forget(struct quota_queue *q)
{
    for (size_t i = 0; i < q->count; i++) {
        buf_release(&q->quotas[i].key);
        buf_release(&q->quotas[i].bytes);
        buf_release(&q->quotas[i].charged);
    }
    mem_free(q->quotas);
    q->quotas = NULL;
    q->count = 0;
}

static void learn_from_cache(struct quota_queue *q)
{
    struct selection of = {.namespace = slice_str(q->namespace)};
    const struct watch_cache *c = api_cache_of(q->api, &kind_resourcequota);
    struct cache_page page;
    q->as_of = watch_cache_page(c, &of, SLICE(""), 0, &page) ? watch_cache_revision(c) : 0;
    struct cached **found = page.objects;
    const size_t n = page.count;
    forget(q);
    q->quotas = mem_zalloc((n + 1) * sizeof *q->quotas);
    for (; q->count < n; q->count++) {
        struct quota *one = &q->quotas[q->count];
        store_key(&kind_resourcequota, found[q->count]->namespace, found[q->count]->name, &one->key);
        unsplice_revision(bytes_slice(found[q->count]->json), &one->bytes);
        one->revision = found[q->count]->revision;
    }
    cache_page_release(&page);
    q->fresh = false;
}

static void learn(struct quota_queue *q, const struct kv_range_result *seen)
{
    forget(q);
    q->quotas = mem_zalloc((seen->kv_count + 1) * sizeof *q->quotas);
    for (; q->count < seen->kv_count; q->count++) {
        struct quota *one = &q->quotas[q->count];
        buf_append_slice(&one->key, seen->kvs[q->count].key);
        /* The bytes of a corrupt one stay empty, and decide() refuses the write. */
        (void)stored_normalize(&kind_resourcequota, stored_short_key(&kind_resourcequota, buf_slice(&one->key)),
                               seen->kvs[q->count].value, &one->bytes, NULL);
        one->revision = seen->kvs[q->count].mod_revision;
        q->as_of = MAX(q->as_of, one->revision);
    }
    q->fresh = true;
}

/* The store range of the namespace's quotas. */
static struct kv_range range_of(struct arena *memory, const char *namespace)
{
    const char *prefix = kind_resourcequota.storage_prefix;
    return (struct kv_range){.span = {slice_str(arena_printf(memory, "/registry/%s/%s/", prefix, namespace)),
                                      slice_str(arena_printf(memory, "/registry/%s/%s0", prefix, namespace))}};
}

/* --- turns --- */

static void queue_free(struct quota_queue *q)
{
    loop_undefer(&q->api->env->loop, &q->next);
    list_remove(&q->link);
    forget(q);
    mem_free(q->namespace);
    mem_free(q);
}

static void next_turn(struct deferred *d)
{
    struct quota_queue *q = container_of(d, struct quota_queue, next);
    while (q->holder == NULL && !list_empty(&q->waiting)) {
        struct write *w = container_of(q->waiting.next, struct write, turn);
        list_remove(&w->turn);
        if (w->turn_of->x == NULL) { /* the client has disconnected */
            w->quota = NULL;
            continue;
        }
        q->holder = w->turn_of;
        q->fresh = false;         /* a write that would be rejected reads the store again itself */
        write_repeat(w->turn_of); /* this may free `q` */
        return;
    }
    if (q->holder == NULL)
        queue_free(q);
}

void quota_leave(struct write *w)
{
    struct quota_queue *q = w->quota;
    if (q == NULL)
        return;
    w->quota = NULL;
    list_remove(&w->turn);
    if (q->holder == w->turn_of)
        q->holder = NULL;
    if (q->holder != NULL)
        return;
    if (list_empty(&q->waiting))
        queue_free(q);
    else
        loop_defer(&q->api->env->loop, &q->next);
}

/* False: another write holds the queue. */
static bool take_turn(struct api_request *r)
{
    struct apiserver *a = r->api;
    struct write *w = r->write;
    struct quota_queue *q = w->quota;
    if (q != NULL)
        return q->holder == r;
    LIST_FOR_EACH(node, &a->quota_queues)
    {
        struct quota_queue *one = container_of(node, struct quota_queue, link);
        if (slice_is(r->route.namespace, one->namespace))
            q = one;
    }
    if (q == NULL) {
        q = NEW(struct quota_queue);
        *q = (struct quota_queue){.api = a, .namespace = mem_slice_dup(r->route.namespace)};
        list_init(&q->waiting);
        list_init(&q->link);
        list_push_back(&a->quota_queues, &q->link);
        deferred_init(&q->next, next_turn);
        learn_from_cache(q);
    }
    w->quota = q;
    w->turn_of = r;
    w->queued_ms = clock_monotonic_ms(&a->env->clock);
    list_init(&w->turn);
    if (q->holder == NULL && list_empty(&q->waiting)) {
        q->holder = r;
        return true;
    }
    list_push_back(&q->waiting, &w->turn);
    return false;
}

/* --- the decision --- */

/* The usage to charge, and its names. */
struct charge {
    struct quota_object object, old; /* old.tree is NULL for a create */
    struct arena memory;
    struct amounts usage;
    struct amounts delta; /* the increase; negative for a decrease */
    struct buf resource;
};

static int refuse(struct api_request *r, const struct json *quota, const char *what, struct slice why)
{
    const struct write *w = r->write;
    struct admission a = {&w->facts, r->doc, (struct json *)(uintptr_t)w->result.object, w->tree};
    return admission_forbid(&a, &r->failure, "%s%.*s%.*s", what, SLICE_ARGS(json_string_at(quota, "metadata.name")),
                            SLICE_ARGS(why));
}

/* The quota's limits that apply to such objects; an empty object if none does. */
static struct json *bounds_of(struct api_request *r, const struct charge *c, const struct json *hard)
{
    struct json *own = json_new_object(r->doc);
    struct json_iterator i = json_iterate(hard);
    while (json_next(&i))
        if (quota_counts(c->object.resource, i.key))
            json_set_slice(r->doc, own, i.key, json_share(r->doc, i.value));
    return own;
}

/* Before a charge, a pod must specify the limited resources, and the controller must have counted the usage. */
static int check_ready(struct api_request *r, const struct charge *c, const struct json *quota,
                       const struct json *bounds)
{
    SCOPED(buf_release) struct buf text = {0};
    int code = 0;
    buf_append_str(&text, ": ");
    if (quota_misses(&c->object, bounds, &text)) {
        code = refuse(r, quota, "failed quota: ", buf_slice(&text));
    } else {
        bool unknown = false;
        struct json_iterator i = json_iterate(bounds);
        buf_reset(&text);
        while (json_next(&i)) {
            unknown |= json_get_slice(json_at(quota, "status.used"), i.key) == NULL;
            buf_printf(&text, "%s%.*s", i.position == 1 ? ", resources: " : ",", SLICE_ARGS(i.key));
        }
        if (unknown)
            code = refuse(r, quota, "status unknown for quota: ", buf_slice(&text));
    }
    return code;
}

static int exceed(struct api_request *r, const struct json *quota, const struct amounts *requested,
                  const struct amounts *used, const struct amounts *hard)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_append_str(&text, ", requested: ");
    amounts_print(requested, &text);
    buf_append_str(&text, ", used: ");
    amounts_print(used, &text);
    buf_append_str(&text, ", limited: ");
    amounts_print(hard, &text);
    return refuse(r, quota, "exceeded quota: ", buf_slice(&text));
}

/* Adds the charge to status.used. A decrease is left to the controller, which sees when it has taken effect. */
static int charge_quota(struct api_request *r, struct charge *c, struct json *quota, const struct json *bounds,
                        struct buf *out)
{
    struct amounts hard = amounts_from_json(&c->memory, bounds),
                   used = amounts_from_json(&c->memory, json_at(quota, "status.used"));
    struct amounts over[3] = {{.memory = &c->memory}, {.memory = &c->memory}, {.memory = &c->memory}};
    struct json *canonical;
    struct err why;
    /* An update that brings the object into the quota's scope pays all of it. */
    const struct amounts *due =
        c->old.tree != NULL && quota_takes(json_get(quota, "spec"), &c->old) ? &c->delta : &c->usage;
    bool any = false;
    for (size_t i = 0; i < due->count; i++) {
        struct slice name = due->list[i].name;
        const struct quantity *most = amounts_get(&hard, name), *before = amounts_get(&used, name);
        if (most == NULL || due->list[i].is.nano <= 0)
            continue;
        struct quantity was = *before;
        amounts_add(&used, name, due->list[i].is);
        any = true;
        if (quantity_compare(*amounts_get(&used, name), *most) > 0) {
            amounts_set(&over[0], name, due->list[i].is);
            amounts_set(&over[1], name, was);
            amounts_set(&over[2], name, *most);
        }
    }
    if (over[0].count > 0)
        return exceed(r, quota, &over[0], &over[1], &over[2]);
    if (!any)
        return 0;
    json_set(r->doc, json_ensure_object(r->doc, quota, "status"), "used", amounts_to_json(&used, r->doc));
    if (schema_decode(r->doc, kind_resourcequota.type, quota, NULL, &canonical, &why) != 0)
        return failure_from(&r->failure, &why);
    json_print(canonical, out);
    return 0;
}

static int decide(struct api_request *r, struct charge *c, struct quota_queue *q)
{
    struct json **trees = arena_alloc(&c->memory, (q->count + 1) * sizeof *trees);
    const struct json **bounds = arena_alloc(&c->memory, (q->count + 1) * sizeof *bounds);
    int code = 0;
    for (size_t i = 0; i < q->count && code == 0; i++) {
        struct err why;
        buf_reset(&q->quotas[i].charged);
        if (q->quotas[i].bytes.size == 0)
            return failure_set(
                &r->failure, ERR_CORRUPT,
                "a ResourceQuota of this namespace is corrupt or cannot be decrypted; run keelson doctor");
        if (json_parse(r->doc, buf_slice(&q->quotas[i].bytes), &trees[i], &why) != 0)
            return failure_from(&r->failure, &why);
        bounds[i] = bounds_of(r, c, json_at(trees[i], "status.hard"));
        q->is_pending |= json_at(trees[i], "metadata.deletionTimestamp") == NULL &&
                         !json_equal(bounds[i], bounds_of(r, c, json_at(trees[i], "spec.hard")));
        if (json_size(bounds[i]) > 0 && quota_takes(json_get(trees[i], "spec"), &c->object))
            code = check_ready(r, c, trees[i], bounds[i]);
        else
            bounds[i] = NULL;
    }
    for (size_t i = 0; i < q->count && code == 0; i++)
        if (bounds[i] != NULL)
            code = charge_quota(r, c, trees[i], bounds[i], &q->quotas[i].charged);
    return code;
}

/* Events are never counted. Other objects are counted when created, on the updates that their kind's row names, and on
 * those that may bring them into another quota. A status is never refused: the controller counts it. */
static bool is_counted(const struct api_request *r)
{
    const struct write *w = r->write;
    const struct kind *k = kinds_stored(r->route.kind);
    const char *sub = r->route.sub == NULL ? NULL : r->route.sub->name;
    if (w->result.action != VERB_PUT || !k->namespaced || k->expires)
        return false;
    return w->creating || (k->update_uses_quota != NULL && k->update_uses_quota(sub)) ||
           (k == &kind_pod && sub == NULL && quota_pod_moves(w->tree, w->result.object));
}

/* Charges change quotas all the time, so only their absence goes into the basis. */
static bool has_quotas(struct api_request *r)
{
    struct watch_cache *c = api_cache_of(r->api, &kind_resourcequota);
    if (watch_cache_count(c) > 0 && watch_cache_count_in(c, r->route.namespace) > 0)
        return true;
    basis_range(&r->basis, c, r->route.namespace, BASIS_RANGE);
    return false;
}

/* After some conflicts a write compares only the quotas that it charges, so that changes of others cannot starve it. */
static bool compares_all(const struct write *w) { return w->quota_attempts < BASIS_LOSSES_MAX; }

static void loaded(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    if (status != 0) {
        request_fail_store(r, status, why);
        return;
    }
    if (held(r) != NULL)
        learn(r->write->quota, &call->range);
    write_repeat(r);
}

static enum stage_end load(struct api_request *r)
{
    struct arena memory = {0};
    struct kv_range range = range_of(&memory, r->write->quota->namespace);
    store_range(r->api->store, &request_op(r, loaded)->call, &range, STORE_TIMEOUT_MS);
    arena_clear(&memory);
    return STAGE_WAITS;
}

static const struct json *view_object(const struct quota_view *view, const char *resource, struct slice name)
{
    const struct api_request *r = view->impl;
    const struct admission_view *cluster = &r->write->view;
    return strcmp(resource, "pods") == 0 ? cluster->get(cluster, &kind_pod, r->route.namespace, name)
                                         : cluster->get(cluster, &kind_deviceclass, SLICE(""), name);
}

static size_t view_claims(const struct quota_view *view, const struct json *const **ret)
{
    const struct api_request *r = view->impl;
    const struct json *owner =
        json_find(json_at(r->write->result.object, "metadata.ownerReferences"), "kind", SLICE("Pod"));
    /* Only the claims of the same pod matter, so the others are not parsed. */
    return r->write->view.list(&r->write->view, &kind_resourceclaim, r->route.namespace,
                               json_string_at(owner, "uid").data, ret);
}

static int charge(struct api_request *r)
{
    const struct write *w = r->write;
    const struct quota_view view = {view_object, view_claims, r};
    struct charge c = {.object = {.tree = w->result.object, .now_us = w->facts.now_us, .view = &view}};
    kind_resource_text(kinds_stored(r->route.kind), &c.resource);
    c.object.resource = c.resource.data;
    c.old = c.object;
    c.old.tree = w->tree;
    c.usage = quota_usage(&c.memory, &c.object);
    if (w->tree != NULL) {
        const struct amounts old = quota_usage(&c.memory, &c.old);
        c.delta = (struct amounts){.memory = &c.memory};
        amounts_add_all(&c.delta, &c.usage);
        amounts_subtract_all(&c.delta, &old);
    }
    w->quota->is_pending = false;
    int code = decide(r, &c, w->quota);
    arena_clear(&c.memory);
    buf_release(&c.resource);
    return code;
}

static void status_waited(struct api_request *r, int status)
{
    (void)status;  /* the limit is checked again */
    (void)load(r); /* it waits */
}

/* Kubernetes ignores new limits until they are in the status. Without controllers, as in envtest, they never are. */
static bool waits_for_status(struct api_request *r)
{
    struct watch_cache *quotas = api_cache_of(r->api, &kind_resourcequota);
    struct write *w = r->write;
    struct cached *lease;
    const uint64_t now_ms = clock_monotonic_ms(&r->api->env->clock), until_ms = w->queued_ms + STATUS_WAIT_MS;
    if (!w->quota->is_pending || now_ms >= until_ms ||
        watch_cache_get(api_cache_of(r->api, &kind_lease), SLICE("kube-system/kube-controller-manager"), &lease) ==
            CACHE_ABSENT)
        return false;
    failure_release(&r->failure);
    request_wait(r, quotas, watch_cache_revision(quotas) + 1, until_ms - now_ms, status_waited);
    return true;
}

enum stage_end quota_reserve(struct api_request *r)
{
    struct write *w = r->write;
    if (!is_counted(r) || (w->quota == NULL && !has_quotas(r)) ||
        !admission_plugin_runs(r->api->plugins, "ResourceQuota"))
        return STAGE_DONE;
    if (!take_turn(r))
        return STAGE_WAITS;
    if (w->dry_run && !w->quota->fresh) /* it may have no transaction */
        return load(r);
    const int code = charge(r);
    if (waits_for_status(r))
        return STAGE_WAITS;
    if (code == 0)
        return STAGE_DONE;
    if (!w->quota->fresh) { /* a rejection must be confirmed by the store */
        failure_release(&r->failure);
        return load(r);
    }
    request_fail(r);
    return STAGE_OVER;
}

void quota_paid(struct api_request *r, int64_t revision)
{
    struct quota_queue *q = r->write->quota;
    if (held(r) == NULL)
        return;
    for (size_t i = 0; i < q->count && !r->write->dry_run; i++) {
        struct quota *one = &q->quotas[i];
        if (one->charged.size == 0)
            continue;
        buf_release(&one->bytes);
        one->bytes = one->charged;
        one->charged = (struct buf){0};
        one->revision = revision;
    }
    if (compares_all(r->write))
        q->as_of = revision;
    quota_leave(r->write);
}

/* --- the condition --- */

static void quota_join(struct api_request *r, struct write_txn *t)
{
    const struct quota_queue *q = held(r);
    if (q == NULL)
        return;
    const struct kv_range all = range_of(&t->memory, q->namespace);
    if (compares_all(r->write))
        txn_compare(t, (struct kv_compare){
                           .span = all.span, .target = KV_COMPARE_MOD, .result = KV_LESS, .number = q->as_of + 1});
    for (size_t i = 0; i < q->count; i++) {
        const struct quota *one = &q->quotas[i];
        struct slice key = buf_slice(&one->key);
        if (one->charged.size == 0)
            continue;
        txn_compare(
            t, (struct kv_compare){
                   .span = {key, {NULL, 0}}, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = one->revision});
        txn_do(t, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = buf_slice(&one->charged)}});
    }
    txn_look(t, all);
}

/* Has a compared quota been added or changed, or a charged one been deleted? */
static bool has_changed(const struct quota_queue *q, const struct kv_range_result *seen)
{
    size_t same = 0, charged = 0;
    for (size_t k = 0; k < seen->kv_count && compares_all(q->holder->write); k++)
        if (seen->kvs[k].mod_revision > q->as_of)
            return true;
    for (size_t i = 0; i < q->count; i++) {
        charged += q->quotas[i].charged.size > 0;
        for (size_t k = 0; k < seen->kv_count && q->quotas[i].charged.size > 0; k++)
            same += slice_equal(seen->kvs[k].key, buf_slice(&q->quotas[i].key)) &&
                    seen->kvs[k].mod_revision == q->quotas[i].revision;
    }
    return same < charged;
}

static bool quota_lost(struct api_request *r, const struct kv_range_result *seen)
{
    struct quota_queue *q = r->write->quota;
    if (seen == NULL || held(r) == NULL || !has_changed(q, seen))
        return false;
    metric_add(r->api->count.conflicts, 1);
    learn(q, seen);
    if (++r->write->quota_attempts < ATTEMPTS_MAX) {
        write_reserve_again(r);
        return true;
    }
    failure_limit(&r->failure, LIMIT_UPDATE_ATTEMPTS);
    failure_conflict(&r->failure, &kind_resourcequota, SLICE(""));
    request_fail(r);
    return true;
}

const struct write_condition condition_quota = {quota_join, quota_lost};
