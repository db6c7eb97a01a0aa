/* Undoes recent events in a page; see earlier_page.h. */
#include "common/base.h"

#include "apiserver/cache/earlier_page.h"
#include "common/mem.h"

#include <stdlib.h>

/* Maps the keys that changed after the revision to their first event. */
static bool collect_changed(struct watch_cache *c, const struct earlier_page_options *o, struct map *ret)
{
    struct cache_watcher cursor = {.group = NULL};
    bool lost;
    if (watch_cache_join(c, &cursor, o->revision, NULL) != 0)
        return false;
    for (struct cache_event *e; (e = watch_cache_next(c, &cursor, &lost)) != NULL;)
        if (slice_compare(cached_key(e->object), o->start) >= 0 && map_get(ret, cached_key(e->object)) == NULL)
            (void)map_put_borrowed(ret, cached_key(e->object), e); /* the key is new */
    watch_cache_leave(&cursor);
    return true;
}

static int by_key(const void *a, const void *b)
{
    return slice_compare(cached_key(*(struct cached *const *)a), cached_key(*(struct cached *const *)b));
}

/* Returns the selected states before those events, sorted and borrowed. */
static struct cached **earlier_states(const struct map *changed, const struct earlier_page_options *o,
                                      size_t *ret_count)
{
    struct cached **states = mem_alloc((changed->size + 1) * sizeof(struct cached *));
    const struct map_entry *entry;
    *ret_count = 0;
    for (size_t at = 0; (entry = map_next(changed, &at)) != NULL;) {
        struct cached *previous = ((const struct cache_event *)entry->value)->previous;
        if (previous != NULL && selection_matches(o->selection, o->kind, previous))
            states[(*ret_count)++] = previous;
    }
    qsort(states, *ret_count, sizeof(struct cached *), by_key);
    return states;
}

static void merge(const struct cache_page *now, const struct map *changed, const struct earlier_page_options *o,
                  struct cache_page *ret)
{
    size_t count, i = 0, j = 0;
    struct cached **earlier = earlier_states(changed, o, &count);
    *ret = (struct cache_page){.objects = mem_alloc((now->count + count + 1) * sizeof(struct cached *))};
    while (ret->next == NULL && (i < now->count || j < count)) {
        const bool is_current = j == count || (i < now->count && by_key(&now->objects[i], &earlier[j]) < 0);
        struct cached *next = is_current ? now->objects[i++] : earlier[j++];
        if (is_current && next->revision > o->revision)
            continue;
        if (o->limit > 0 && ret->count == o->limit)
            ret->next = next;
        else
            ret->objects[ret->count++] = cached_ref(next);
    }
    mem_free(earlier);
}

bool earlier_page(struct watch_cache *c, const struct earlier_page_options *o, struct cache_page *ret)
{
    struct map changed = {.size = 0};
    struct cache_page now;
    if (!collect_changed(c, o, &changed))
        return false;
    /* Enough unchanged objects remain to fill the page, and to show whether another one follows. */
    const size_t limit = o->limit == 0 ? 0 : o->limit + changed.size + 1;
    const bool known = watch_cache_select(c, o->selection, o->start, limit, &now);
    ASSERT(known); /* a cursor could join */
    merge(&now, &changed, o, ret);
    cache_page_release(&now);
    map_release(&changed);
    return true;
}
