/* The admission view over this replica's caches. Its trees and lists are allocated in the request's memory. */
#include "common/base.h"

#include "apiserver/write/admission_config.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

static const struct kind *view_open(const struct admission_view *view, struct slice group, struct slice version,
                                    struct slice kind)
{
    struct api_request *r = view->impl;
    const struct kind *const *k = registry_kinds(r->api->registry);
    while (*k != NULL &&
           !(slice_is(kind, (*k)->name) && slice_is(group, (*k)->group) && slice_is(version, (*k)->version)))
        k++;
    struct registry_entry *e =
        *k == NULL ? NULL : registry_find(r->api->registry, group, version, slice_str((*k)->plural));
    const struct watch_cache *cache = e == NULL ? NULL : api_cache(r->api, e);
    if (cache == NULL)
        return NULL;
    if (watch_cache_synced(cache))
        return e->kind;
    if (r->write->loading == NULL && !r->write->loading_failed)
        r->write->loading = registry_ref(e);
    return NULL;
}

static void loaded(struct api_request *r, int status)
{
    registry_unref(r->write->loading);
    r->write->loading = NULL;
    r->write->loading_failed = status != 0; /* the policy's failurePolicy then decides */
    write_repeat(r);
}

bool view_waits(struct api_request *r)
{
    if (r->write->loading == NULL)
        return false;
    failure_release(&r->failure);
    request_wait(r, r->write->loading->cache, 0, FRESH_WAIT_MS, loaded);
    return true;
}

static const struct json *view_get(const struct admission_view *view, const struct kind *k, struct slice namespace,
                                   struct slice name)
{
    struct api_request *r = view->impl;
    return cached_parse(api_find(r->api, k, namespace, name), r->doc);
}

static size_t view_list(const struct admission_view *view, const struct kind *k, struct slice namespace,
                        const char *having, const struct json *const **ret)
{
    struct api_request *r = view->impl;
    struct selection of = {.namespace = namespace};
    struct cached **found;
    size_t n = 0;
    *ret = NULL;
    if (watch_cache_count(api_cache_of(r->api, k)) == 0)
        return 0;
    size_t all = watch_cache_list(api_cache_of(r->api, k), &of, &found);
    const struct json **trees = all == 0 ? NULL : arena_alloc(&r->write->memory, all * sizeof *trees);
    for (size_t i = 0; i < all; i++) {
        struct slice text = bytes_slice(found[i]->json);
        if (having == NULL || memmem(text.data, text.size, having, strlen(having)) != NULL)
            trees[n++] = cached_parse(found[i], r->doc);
        cached_unref(found[i]);
    }
    mem_free(found);
    *ret = trees;
    return n;
}

static struct slice label_of(const struct api_request *r, const struct kind *k, struct slice name, const char *key)
{
    const struct cached *o = watch_cache_get(api_cache_of(r->api, k), name);
    for (size_t i = 0; o != NULL && i < o->label_count; i++)
        if (slice_is(o->labels[i].key, key))
            return o->labels[i].value;
    return (struct slice){NULL, 0};
}

static struct slice view_label(const struct admission_view *view, struct slice namespace, const char *key)
{
    return label_of(view->impl, &kind_namespace, namespace, key);
}

static struct slice view_node_label(const struct admission_view *view, struct slice node, const char *key)
{
    return label_of(view->impl, &kind_node, node, key);
}

void view_make(struct api_request *r)
{
    const struct admission_config *config = r->api->admission;
    r->write->view = (struct admission_view){.plugins = r->api->plugins,
                                             .security = config == NULL ? NULL : &config->security,
                                             .get = view_get,
                                             .list = view_list,
                                             .label = view_label,
                                             .node_label = view_node_label,
                                             .open = view_open,
                                             .impl = r};
}
