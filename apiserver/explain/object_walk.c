/* Visits the objects of several kinds without blocking the event loop.
 *
 *   count each kind ──▶ sync the cache of the next non-empty kind ──▶ visit its objects in time slices
 *                         ▲                                             │
 *                         └─────────────────────────────────────────────┘ */
#include "common/base.h"

#include "apiserver/explain/object_walk.h"
#include "apiserver/auth/authz/authz.h"
#include "common/kube/client/share.h"
#include "common/mem.h"

#define COUNTS_AT_ONCE 100

static void count_next(struct object_walk *s);

static void next_kind(struct object_walk *s)
{
    struct apiserver *a = s->request->api;
    bool late = clock_monotonic_ms(&a->env->clock) - s->began_ms > OBJECT_WALK_MS_MAX;
    s->cut |= s->at < s->found && (late || s->seen >= OBJECT_WALK_OBJECTS_MAX);
    if (s->at < s->found && !s->cut)
        watch_cache_wait(api_cache(a, s->kinds[s->at]), &s->wait, s->request->basis.floor, OBJECT_WALK_MS_MAX);
    else
        s->done(s);
}

static void look(struct deferred *d)
{
    struct object_walk *s = container_of(d, struct object_walk, turn);
    struct share share = share_begin(s->request->api->env);
    if (s->request->x == NULL) /* the client has disconnected; the request and the walk will be freed */
        return;
    while (s->object_next < s->object_count) {
        struct cached *o = s->objects[s->object_next++];
        struct bytes *json = cached_json(o);
        if (s->seen++ < OBJECT_WALK_OBJECTS_MAX)
            s->see(s, s->kinds[s->at]->kind, o, bytes_slice(json));
        else
            s->cut = true;
        bytes_unref(json);
        cached_unref(o);
        if (share_is_over(&share) && s->object_next < s->object_count) {
            loop_defer(&s->request->api->env->loop, &s->turn);
            return;
        }
    }
    mem_free(s->objects);
    s->objects = NULL;
    s->at++;
    next_kind(s);
}

static void filled(struct cache_wait *w, int status)
{
    struct object_walk *s = w->data;
    struct selection of = {.namespace = s->namespace};
    struct cache_page page = {.count = 0};
    if (status != 0 || !watch_cache_select(s->kinds[s->at]->cache, &of, SLICE(""), 0, &page))
        s->cut = true;
    s->objects = page.objects;
    s->object_count = page.count;
    s->object_next = 0;
    loop_defer(&s->request->api->env->loop, &s->turn);
}

/* --- kinds that have objects --- */

static bool may_list(const struct object_walk *s, const struct kind *k)
{
    const struct api_request *r = s->request;
    return authorizer_may_read(r->api->authorizer, &r->user, "list", k, s->namespace, SLICE(""));
}

static void counted(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct object_walk *s = call->data;
    (void)r, (void)why;
    for (size_t i = 0; status == 0 && i < call->txn.result_count; i++, s->counted++) {
        if (call->txn.results[i].range.count > 0 && (!s->restricted || may_list(s, s->kinds[s->counted]->kind)))
            s->kinds[s->found++] = s->kinds[s->counted];
        else
            registry_unref(s->kinds[s->counted]);
    }
    if (status == 0) {
        count_next(s);
        return;
    }
    s->cut = true; /* the result is incomplete */
    s->done(s);
}

static void count_next(struct object_walk *s)
{
    struct kv_op ops[COUNTS_AT_ONCE];
    struct arena memory = {0};
    size_t n = MIN(s->kind_count - s->counted, (size_t)COUNTS_AT_ONCE);
    if (n == 0) {
        next_kind(s);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const char *prefix = s->kinds[s->counted + i]->kind->storage_prefix, *slash = s->namespace.size > 0 ? "/" : "";
        char *first = arena_printf(&memory, "/registry/%s%s%.*s/", prefix, slash, SLICE_ARGS(s->namespace)),
             *end = arena_printf(&memory, "/registry/%s%s%.*s0", prefix, slash, SLICE_ARGS(s->namespace));
        ops[i] = (struct kv_op){.kind = KV_OP_RANGE,
                                .range = {.span = {slice_str(first), slice_str(end)}, .count_only = true}};
    }
    struct kv_txn txn = {.success = ops, .success_count = n};
    struct store_op *op = request_op(s->request, counted);
    op->call.data = s;
    op->is_current = true;
    store_txn(s->request->api->store, &op->call, &txn, STORE_TIMEOUT_MS);
    arena_clear(&memory);
}

/* Lists each kind once, in its storage version. */
static void list_kinds(struct object_walk *s)
{
    struct registry *registry = s->request->api->registry;
    const struct kind *const *all = registry_kinds(registry);
    size_t n = 0;
    while (all[n] != NULL)
        n++;
    s->kinds = mem_alloc((n + 1) * sizeof *s->kinds);
    for (size_t i = 0; i < n; i++) {
        const struct kind *k = all[i], *stored = kinds_stored(k);
        if (k->never_stored || stored->expires || (s->namespace.size > 0 && !k->namespaced) ||
            (s->only != NULL && s->only != stored))
            continue;
        struct registry_entry *e =
            registry_find(registry, slice_str(k->group), slice_str(k->version), slice_str(k->plural));
        bool known = e == NULL;
        for (size_t at = 0; at < s->kind_count && !known; at++)
            known = s->kinds[at] == e->stored;
        if (!known)
            s->kinds[s->kind_count++] = registry_ref(e->stored);
    }
}

void object_walk_start(struct object_walk *s)
{
    s->began_ms = clock_monotonic_ms(&s->request->api->env->clock);
    s->wait.done = filled;
    s->wait.data = s;
    deferred_init(&s->turn, look);
    s->restricted = !may_list(s, s->only);
    list_kinds(s);
    count_next(s);
}

void object_walk_release(struct object_walk *s)
{
    if (s->kinds == NULL) /* it was never started */
        return;
    watch_cache_wait_cancel(&s->wait);
    loop_undefer(&s->request->api->env->loop, &s->turn);
    for (size_t i = s->object_next; s->objects != NULL && i < s->object_count; i++)
        cached_unref(s->objects[i]);
    for (size_t i = 0; i < s->found; i++)
        registry_unref(s->kinds[i]);
    for (size_t i = s->counted; i < s->kind_count; i++)
        registry_unref(s->kinds[i]);
    mem_free(s->objects);
    mem_free(s->kinds);
}
