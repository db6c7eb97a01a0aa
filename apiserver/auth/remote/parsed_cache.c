/* Keeps parsed trees in step with a watch cache. */
#include "common/base.h"

#include "apiserver/auth/remote/parsed_cache.h"
#include "common/mem.h"

#define SWEEP_MIN 16

/* Parallel arrays. Cached objects are immutable and `sources` holds references, so the same pointer means the same
 * content. */
struct parsed_namespace {
    uint64_t changes; /* change count of the watch cache, when it was last compared */
    size_t count;
    struct cached **sources;
    struct json_doc **docs;
    const struct json **trees;
};

static void namespace_clear(struct parsed_namespace *n)
{
    for (size_t i = 0; i < n->count; i++) {
        cached_unref(n->sources[i]);
        json_doc_free(n->docs[i]);
    }
    mem_free(n->sources);
    mem_free(n->docs);
    mem_free(n->trees);
}

static const struct json *parse(struct json_doc *d, const struct cached *o)
{
    struct json *tree = NULL;
    struct bytes *text = cached_json(o);
    int code = json_parse(d, bytes_slice(text), &tree, NULL);
    ASSERT(code == 0); /* the cache has validated it */
    bytes_unref(text);
    return tree;
}

static void namespace_update(struct parsed_namespace *n, const struct watch_cache *cache, struct slice namespace)
{
    struct cache_page page;
    const bool known = watch_cache_select(cache, &(struct selection){.namespace = namespace}, SLICE(""), 0, &page);
    ASSERT(known); /* it has objects */
    struct parsed_namespace next = {.changes = watch_cache_changes(cache),
                                    .count = page.count,
                                    .sources = page.objects,
                                    .docs = mem_alloc((page.count + 1) * sizeof(struct json_doc *)),
                                    .trees = mem_alloc((page.count + 1) * sizeof(struct json *))};
    for (size_t i = 0, old = 0; i < next.count; i++) {
        while (old < n->count && slice_compare(cached_key(n->sources[old]), cached_key(next.sources[i])) < 0)
            old++;
        if (old < n->count && n->sources[old] == next.sources[i]) {
            next.docs[i] = n->docs[old];
            next.trees[i] = n->trees[old];
            n->docs[old] = NULL;
        } else {
            next.docs[i] = json_doc_new();
            next.trees[i] = parse(next.docs[i], next.sources[i]);
        }
    }
    namespace_clear(n);
    *n = next;
}

static void drop(struct parsed_cache *c, struct slice namespace)
{
    struct parsed_namespace *n = map_remove(&c->namespaces, namespace);
    if (n != NULL)
        namespace_clear(n);
    mem_free(n);
}

/* A deleted namespace may never be asked for again. */
static void sweep(struct parsed_cache *c)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&c->namespaces, &i)) != NULL;)
        if (watch_cache_count_in(c->cache, map_key(e)) == 0)
            drop(c, map_key(e));
    c->sweep_at = 2 * c->namespaces.size + SWEEP_MIN;
}

struct parsed_list parsed_cache_list(struct parsed_cache *c, struct slice namespace)
{
    namespace = namespace.size == 0 ? SLICE("") : namespace;
    struct parsed_namespace *n = map_get(&c->namespaces, namespace);
    if (n != NULL && n->changes == watch_cache_changes(c->cache))
        return (struct parsed_list){n->trees, n->sources, n->count};
    if (watch_cache_count_in(c->cache, namespace) == 0) { /* clients choose the names: they must not fill the map */
        drop(c, namespace);
        return (struct parsed_list){.count = 0};
    }
    if (n == NULL) {
        if (c->namespaces.size >= c->sweep_at)
            sweep(c);
        n = NEW(struct parsed_namespace);
        (void)map_put(&c->namespaces, namespace, n); /* the key is new */
    }
    namespace_update(n, c->cache, namespace);
    return (struct parsed_list){n->trees, n->sources, n->count};
}

size_t parsed_list_find(struct parsed_list list, struct slice name)
{
    size_t low = 0, high = list.count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = slice_compare(list.sources[middle]->name, name);
        if (order == 0)
            return middle;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return list.count;
}

void parsed_cache_release(struct parsed_cache *c)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&c->namespaces, &i)) != NULL;) {
        namespace_clear(e->value);
        mem_free(e->value);
    }
    map_release(&c->namespaces);
}
