/* Lookups in a view; see view.h. */
#include "common/base.h"

#include "controllers/framework/view.h"

struct object *view_get(const struct view *v, const char *resource, struct slice key)
{
    const struct cache *c = v->cache(v, resource);
    return c == NULL ? NULL : cache_get(c, key);
}

struct object *view_named(const struct view *v, const char *resource, struct slice namespace, struct slice name)
{
    if (namespace.size == 0)
        return view_get(v, resource, name);
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    return view_get(v, resource, slice_str(key));
}

void view_each(const struct view *v, const char *resource, cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c != NULL)
        cache_each(c, each, arg);
}

void view_owned(const struct view *v, const char *resource, struct slice owner_uid, cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c != NULL)
        cache_owned(c, owner_uid, each, arg);
}

void view_in(const struct view *v, const char *resource, struct slice namespace, cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c != NULL)
        cache_in(c, namespace, each, arg);
}

void view_matching(const struct view *v, const char *resource, struct slice namespace, const struct selector *s,
                   cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c != NULL)
        cache_matching(c, namespace, s, each, arg);
}

void view_selecting(const struct view *v, const char *resource, const struct object *labelled, cache_each_fn *each,
                    void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c != NULL)
        cache_selecting(c, labelled, each, arg);
}

void view_claiming(const struct view *v, const char *resource, struct slice namespace, struct slice claim,
                   cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c != NULL)
        cache_claiming(c, namespace, claim, each, arg);
}

void view_pods_on(const struct view *v, struct slice node, cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, "pods");
    if (c != NULL)
        cache_on_node(c, node, each, arg);
}
