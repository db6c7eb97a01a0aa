/* Records of objects that a cache does not keep; see seen_versions.h. */
#include "common/base.h"

#include "common/kube/client/seen_versions.h"

#define LIST_BITS UINT64_C(0xffff) /* two lists this far apart are never both remembered */

static uint64_t mark_of(const struct object *o, uint32_t list)
{
    const uint64_t version = hash_bytes(slice_str(o->resource_version)) * 31 + hash_bytes(slice_str(o->uid));
    return (version & ~LIST_BITS) | (list & LIST_BITS);
}

void seen_versions_release(struct seen_versions *s) { map_release(&s->all); }

void seen_versions_put(struct seen_versions *s, const struct object *o, uint32_t list)
{
    (void)map_put(&s->all, slice_str(o->key), (void *)(uintptr_t)mark_of(o, list)); /* a mark owns nothing */
}

bool seen_versions_again(struct seen_versions *s, const struct object *o, uint32_t list)
{
    const uint64_t before = (uintptr_t)map_get(&s->all, slice_str(o->key)), now = mark_of(o, list);
    if (before == 0)
        return false;
    const uint64_t listed = (before & ~LIST_BITS) | (list & LIST_BITS);
    if (before != listed)
        (void)map_put(&s->all, slice_str(o->key), (void *)(uintptr_t)listed); /* a mark owns nothing */
    return listed == now;
}

bool seen_versions_remove(struct seen_versions *s, struct slice key) { return map_remove(&s->all, key) != NULL; }

struct slice seen_versions_missing(const struct seen_versions *s, uint32_t list, size_t *at)
{
    const struct map_entry *e;
    while ((e = map_next(&s->all, at)) != NULL)
        if (((uintptr_t)e->value & LIST_BITS) != (list & LIST_BITS))
            return map_key(e);
    return (struct slice){0};
}
