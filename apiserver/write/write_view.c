/* The admission view over this replica's caches, which a stage may use on any thread.
 *
 * The admission configuration comes from a snapshot. Every other lookup is made once, on the loop, and keeps references
 * to its objects until view_refresh. view_prefetch makes the usual ones before a job starts. For any other, the worker
 * waits for the loop. Trees and lists live as long as the attempt. What is read goes into the request's basis. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/write/admission_config.h"
#include "apiserver/write/snapshot.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

struct lookup {
    struct api_request *request;
    const struct kind *kind;
    struct slice namespace, name; /* borrowed until it is made; the name of a list is what its objects must contain */
    bool is_list;
    size_t count;
    struct cached **objects;
    struct bytes **texts;
    const struct json **trees; /* NULL: not parsed yet */
};

/* A kind that view_open was asked for. */
struct opened {
    struct api_request *request;
    struct slice group, version, name; /* borrowed until it is made */
    struct registry_entry *entry;      /* the basis keeps it; NULL: it is not served */
    bool loaded;
};

/* A snapshot that the write's trees may point into. */
struct kept_snapshot {
    struct snapshot *snapshot;
    struct kept_snapshot *before;
};

static void open_on_loop(void *arg)
{
    struct opened *o = arg;
    struct apiserver *a = o->request->api;
    const struct kind *const *k = definitions_kinds(a);
    while (*k != NULL &&
           !(slice_is(o->name, (*k)->name) && slice_is(o->group, (*k)->group) && slice_is(o->version, (*k)->version)))
        k++;
    struct registry_entry *e =
        *k == NULL ? NULL : registry_find(a->registry, o->group, o->version, slice_str((*k)->plural));
    if (e == NULL)
        definitions_missed(o->request);
    if (e == NULL || api_cache(a, e) == NULL)
        return;
    basis_keep(&o->request->basis, e);
    o->entry = e;
    o->loaded = watch_cache_revision(e->cache) > 0;
}

static const struct kind *view_open(const struct admission_view *view, struct slice group, struct slice version,
                                    struct slice kind)
{
    struct api_request *r = view->impl;
    struct write *w = r->write;
    SCOPED(buf_release) struct buf key = {0};
    buf_printf(&key, "%.*s/%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(version), SLICE_ARGS(kind));
    struct opened *o = map_get(&w->opened, buf_slice(&key));
    if (o == NULL) {
        o = NEW(struct opened);
        *o = (struct opened){.request = r, .group = group, .version = version, .name = kind};
        request_on_loop(r, open_on_loop, o);
        (void)map_put(&w->opened, buf_slice(&key), o); /* the key is new */
    }
    if (o->entry != NULL && !o->loaded && w->lacks == NULL && !w->loading_failed)
        w->lacks = o->entry;
    return o->loaded ? o->entry->kind : NULL;
}

static void loaded(struct api_request *r, int status)
{
    r->write->loading_failed = status != 0;
    if (status != 0 && watch_cache_trouble(r->write->lacks->cache) == NULL)
        request_fail_wait(r, status);
    else
        write_repeat(r); /* if the conversion webhook fails, the policy's failurePolicy decides */
}

bool view_waits(struct api_request *r)
{
    if (r->write->lacks == NULL)
        return false;
    failure_release(&r->failure);
    request_wait(r, r->write->lacks->cache, 0, FRESH_WAIT_MS, loaded);
    return true;
}

static struct watch_cache *cache_of(const struct lookup *l)
{
    const struct api_request *r = l->request;
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&r->write->opened, &i)) != NULL;) {
        const struct registry_entry *entry = ((const struct opened *)e->value)->entry;
        if (entry != NULL && entry->kind == l->kind)
            return entry->cache;
    }
    return api_cache_of(r->api, l->kind);
}

/* Takes the reference. */
static void hold(struct lookup *l, struct cached *o, struct slice having)
{
    struct bytes *text = cached_json(o);
    if (having.size > 0 && memmem(text->data, text->size, having.data, having.size) == NULL) {
        bytes_unref(text);
        cached_unref(o);
        return;
    }
    l->objects[l->count] = o;
    l->texts[l->count++] = text;
}

static void look_up_on_loop(void *arg)
{
    struct lookup *l = arg;
    struct arena *memory = &l->request->write->memory;
    struct basis *basis = &l->request->basis;
    struct watch_cache *c = cache_of(l);
    struct cache_page page = {.count = 0};
    struct buf key = {0};
    struct cached *one = NULL;
    if (l->is_list) {
        basis_list(basis, c, &(struct selection){.namespace = l->namespace}, &page);
        /* Classes are rarely written, and must not cross the write of a ConfigMap (admission_nginx.h). */
        if (l->request->route.kind == &kind_ingressclass)
            basis_range(basis, c, l->namespace, BASIS_RANGE);
    } else {
        buf_append_slice(&key, l->namespace);
        buf_append_str(&key, l->kind->namespaced ? "/" : "");
        buf_append_slice(&key, l->name);
        one = basis_get(basis, c, buf_slice(&key));
        buf_release(&key);
    }
    l->objects = arena_alloc(memory, (page.count + 1) * sizeof(struct cached *));
    l->texts = arena_alloc(memory, (page.count + 1) * sizeof(struct bytes *));
    if (one != NULL)
        hold(l, cached_ref(one), SLICE(""));
    for (size_t i = 0; i < page.count; i++)
        hold(l, page.objects[i], l->name);
    mem_free(page.objects);
}

static struct lookup *look_up(struct api_request *r, const struct kind *k, bool is_list, struct slice namespace,
                              struct slice name)
{
    struct write *w = r->write;
    SCOPED(buf_release) struct buf key = {0};
    namespace = k->namespaced ? namespace : SLICE("");
    const uintptr_t head[] = {(uintptr_t)k, is_list, namespace.size};
    buf_append(&key, head, sizeof head);
    buf_append_slice(&key, namespace);
    buf_append_slice(&key, name);
    struct lookup *l = map_get(&w->lookups, buf_slice(&key));
    if (l == NULL) {
        l = arena_alloc(&w->memory, sizeof *l);
        *l = (struct lookup){.request = r, .kind = k, .namespace = namespace, .name = name, .is_list = is_list};
        request_on_loop(r, look_up_on_loop, l);
        (void)map_put(&w->lookups, buf_slice(&key), l); /* the key is new */
    }
    return l;
}

static const struct json *const *trees_of(struct lookup *l)
{
    if (l->trees != NULL || l->count == 0)
        return l->trees;
    l->trees = arena_alloc(&l->request->write->memory, l->count * sizeof(struct json *));
    for (size_t i = 0; i < l->count; i++) {
        struct json *tree = NULL;
        const int code = json_parse(l->request->doc, bytes_slice(l->texts[i]), &tree, NULL);
        ASSERT(code == 0); /* the cache has checked it */
        l->trees[i] = tree;
    }
    return l->trees;
}

const struct snapshot *view_snapshot(const struct api_request *r) { return r->write->snapshots->snapshot; }

/* The range covers additions and changes. Of many policies, few have an effect, so view_uses covers deletions. */
static const struct snapshot_kind *read_snapshot(struct api_request *r, const struct kind *k)
{
    const struct snapshot_kind *all = snapshot_of(view_snapshot(r), k);
    if (all != NULL && !(r->write->snapshot_reads & all->bit)) {
        r->write->snapshot_reads |= all->bit;
        basis_add(&r->basis, (struct basis_read){.cache = all->cache, .as_of = all->as_of, .type = BASIS_RANGE});
    }
    return all;
}

bool view_has(const struct api_request *r, const struct kind *k)
{
    return read_snapshot(r->write->view.impl, k)->count > 0;
}

static void view_uses(const struct admission_view *view, const struct kind *k, const struct json *object)
{
    struct api_request *r = view->impl;
    const struct slice name = json_string_at(object, "metadata.name");
    for (const struct kept_snapshot *s = r->write->snapshots; s != NULL; s = s->before) {
        const struct snapshot_kind *all = snapshot_of(s->snapshot, k);
        for (size_t i = 0; i < all->static_count; i++)
            if (all->trees[i] == object) /* the store knows nothing of it */
                return;
        if (snapshot_get(all, name) == object) {
            basis_add(&r->basis,
                      (struct basis_read){all->cache, name, all->as_of, snapshot_revision(all, name), BASIS_OBJECT});
            return;
        }
    }
    PANIC("%s %.*s is in no snapshot of the write", k->name, SLICE_ARGS(name));
}

static size_t view_static_count(const struct admission_view *view, const struct kind *k)
{
    return snapshot_of(view_snapshot(view->impl), k)->static_count;
}

static const struct json *view_get(const struct admission_view *view, const struct kind *k, struct slice namespace,
                                   struct slice name)
{
    const struct snapshot_kind *all = read_snapshot(view->impl, k);
    if (all != NULL)
        return snapshot_get(all, name);
    struct lookup *l = look_up(view->impl, k, false, namespace, name);
    return l->count == 0 ? NULL : trees_of(l)[0];
}

static size_t view_list(const struct admission_view *view, const struct kind *k, struct slice namespace,
                        const char *having, const struct json *const **ret)
{
    const struct snapshot_kind *all = read_snapshot(view->impl, k);
    if (all != NULL) {
        *ret = all->trees;
        return all->count;
    }
    struct api_request *r = view->impl;
    *ret = NULL;
    struct watch_cache *c = r->job == NULL && r->write->opened.size == 0 ? api_cache_of(r->api, k) : NULL;
    if (c != NULL && watch_cache_count(c) == 0) {
        basis_range(&r->basis, c, k->namespaced ? namespace : SLICE(""), BASIS_RANGE);
        return 0;
    }
    struct lookup *l = look_up(r, k, true, namespace, slice_str(having == NULL ? "" : having));
    *ret = trees_of(l);
    return l->count;
}

/* `k` is built in and cluster-scoped. Most writes have no job, and need not keep the object. */
static const struct cached *object_named(struct api_request *r, const struct kind *k, struct slice name)
{
    if (r->job == NULL)
        return request_find(r, k, SLICE(""), name);
    const struct lookup *l = look_up(r, k, false, SLICE(""), name);
    return l->count == 0 ? NULL : l->objects[0];
}

static struct slice label_of(struct api_request *r, const struct kind *k, struct slice name, const char *key)
{
    const struct cached *o = object_named(r, k, name);
    return o == NULL ? (struct slice){NULL, 0} : cached_label(o, slice_str(key));
}

const struct cached *view_namespace(struct api_request *r)
{
    if (r->write->namespace == NULL)
        r->write->namespace = request_find(r, &kind_namespace, SLICE(""), r->route.namespace);
    return r->write->namespace;
}

static struct slice view_label(const struct admission_view *view, struct slice namespace, const char *key)
{
    struct api_request *r = view->impl;
    if (r->job != NULL || !slice_equal(namespace, r->route.namespace))
        return label_of(r, &kind_namespace, namespace, key);
    const struct cached *o = view_namespace(r);
    return o == NULL ? (struct slice){NULL, 0} : cached_label(o, slice_str(key));
}

static struct slice view_node_label(const struct admission_view *view, struct slice node, const char *key)
{
    return label_of(view->impl, &kind_node, node, key);
}

void view_prefetch(struct api_request *r)
{
    const struct write *w = r->write;
    const struct kind *k = r->route.kind;
    const struct slice node = json_string_at(w->body, w->kind == WRITE_BIND ? "target.name" : "spec.nodeName");
    if (k->namespaced)
        (void)look_up(r, &kind_namespace, false, SLICE(""), r->route.namespace); /* the results are only kept */
    if (k == &kind_pod || k == &kind_persistentvolumeclaim)
        (void)look_up(r, &kind_limitrange, true, r->route.namespace, SLICE(""));
    if (k == &kind_pod && node.size > 0 && (w->creating || w->kind == WRITE_BIND))
        (void)look_up(r, &kind_node, false, SLICE(""), node);
    if (k == &kind_pod && w->creating)
        (void)look_up(r, &kind_serviceaccount, false, r->route.namespace, admission_account_name(w->body));
}

static void lookup_release(struct lookup *l)
{
    for (size_t i = 0; i < l->count; i++) {
        bytes_unref(l->texts[i]);
        cached_unref(l->objects[i]);
    }
}

static void forget_lookups(struct write *w)
{
    MAP_RELEASE_WITH(&w->lookups, lookup_release);
    MAP_RELEASE_WITH(&w->opened, mem_free);
    w->lookups = w->opened = (struct map){0};
    w->lacks = NULL;
    w->namespace = NULL;
}

void view_refresh(struct api_request *r)
{
    struct write *w = r->write;
    struct snapshot *now = snapshot_current(r->api);
    forget_lookups(w);
    if (w->snapshots != NULL && w->snapshots->snapshot == now)
        return;
    struct kept_snapshot *kept = arena_alloc(&w->memory, sizeof *kept);
    *kept = (struct kept_snapshot){snapshot_ref(now), w->snapshots};
    w->snapshots = kept;
}

void view_forget(struct api_request *r)
{
    ASSERT(r->write->lookups.size == 0 && r->basis.count >= r->write->authorized_reads);
    r->basis.count = r->write->authorized_reads;
    r->write->snapshot_reads = 0;
}

void view_release(struct write *w)
{
    forget_lookups(w);
    for (; w->snapshots != NULL; w->snapshots = w->snapshots->before)
        snapshot_unref(w->snapshots->snapshot);
}

void view_make(struct api_request *r)
{
    const struct admission_config *config = r->api->admission;
    r->write->view = (struct admission_view){.plugins = r->api->plugins,
                                             .security = config == NULL ? NULL : &config->security,
                                             .tolerations = r->api->tolerations,
                                             .get = view_get,
                                             .list = view_list,
                                             .static_count = view_static_count,
                                             .label = view_label,
                                             .node_label = view_node_label,
                                             .open = view_open,
                                             .uses = view_uses,
                                             .impl = r};
    view_refresh(r);
}
