/* Groups idle watchers by the field value that they select; see watcher_index.h. Only watch_cache.c calls it. */
#include "common/base.h"
#include "apiserver/cache/watcher_index.h"

#include "common/mem.h"
#include "common/table_hash.h"

enum { FIELD_NAME, FIELD_NAMESPACE, FIELD_SELECTABLE, FIELDS_MAX = 64 };

struct watcher_group {
    struct watcher_index *owner;
    struct buf key;
    size_t members; /* asleep or awake */
    struct list asleep;
};

static void key_print(unsigned field, struct slice value, struct buf *out)
{
    buf_reset(out);
    buf_append_char(out, (char)field);
    buf_append_slice(out, value);
}

static uint64_t signature_of(struct slice value)
{
    const uint64_t hash = table_hash(value);
    return UINT64_C(1) << hash % 64 | UINT64_C(1) << hash / 64 % 64;
}

uint64_t watcher_index_signature(const struct cached *o)
{
    if (o == NULL)
        return 0;
    const uint64_t field = o->field_count > 0 ? signature_of(cached_field_at(o, 0)) : 0;
    return signature_of(o->name) | signature_of(o->namespace) | field;
}

/* Chooses the requirement that is likely to match the fewest objects. */
static bool key_of_selection(const struct kind *k, const struct selection *s, struct buf *out)
{
    const char *value = selector_required(&s->fields, "metadata.name");
    unsigned field = FIELD_NAME;
    for (unsigned i = 0; value == NULL && k->selectable != NULL && k->selectable[i].label != NULL; i++) {
        value = selector_required(&s->fields, k->selectable[i].label);
        field = FIELD_SELECTABLE + i;
    }
    ASSERT(field < FIELDS_MAX);
    if (value != NULL)
        key_print(field, slice_str(value), out);
    else if (s->namespace.size > 0)
        key_print(FIELD_NAMESPACE, s->namespace, out);
    return out->size > 0;
}

void watcher_index_join(struct watcher_index *s, struct cache_watcher *w, const struct kind *k,
                        const struct selection *selection)
{
    struct buf key = {0};
    if (!key_of_selection(k, selection, &key))
        return;
    w->group = map_get(&s->groups, buf_slice(&key));
    if (w->group == NULL) {
        w->group = NEW(struct watcher_group);
        w->group->owner = s;
        buf_append_slice(&w->group->key, buf_slice(&key));
        list_init(&w->group->asleep);
        (void)map_put(&s->groups, buf_slice(&key), w->group); /* the key is new */
        s->fields |= (uint64_t)1 << key.data[0];
    }
    w->group->members++;
    w->signature = key.data[0] <= FIELD_SELECTABLE ? signature_of(slice_from(buf_slice(&key), 1)) : 0;
    buf_release(&key);
}

void watcher_index_leave(struct cache_watcher *w)
{
    struct watcher_group *g = w->group;
    w->group = NULL;
    w->is_asleep = false;
    if (g == NULL || --g->members > 0)
        return;
    (void)map_remove(&g->owner->groups, buf_slice(&g->key)); /* `g` */
    if (g->owner->groups.size == 0) {
        map_release(&g->owner->groups);
        g->owner->fields = 0;
    }
    buf_release(&g->key);
    mem_free(g);
}

void watcher_index_rest(struct cache_watcher *w)
{
    list_remove(&w->link);
    list_push_back(&w->group->asleep, &w->link);
    w->is_asleep = true;
}

static void group_wake(struct watcher_group *g, uint64_t sequence, struct list *awake)
{
    if (g == NULL)
        return;
    LIST_FOR_EACH(node, &g->asleep)
    {
        struct cache_watcher *w = container_of(node, struct cache_watcher, link);
        w->is_asleep = false;
        w->sequence = sequence;
    }
    list_splice(awake, &g->asleep);
}

void watcher_index_wake(struct watcher_index *s, const struct cached *o, uint64_t sequence, struct list *awake)
{
    SCOPED(buf_release) struct buf key = {0};
    struct map_entry *e;
    for (size_t i = 0; o == NULL && (e = map_next(&s->groups, &i)) != NULL;)
        group_wake(e->value, sequence, awake);
    for (uint64_t left = s->fields; o != NULL && left != 0; left &= left - 1) {
        const unsigned field = (unsigned)__builtin_ctzll(left);
        key_print(field,
                  field == FIELD_NAME        ? o->name
                  : field == FIELD_NAMESPACE ? o->namespace
                                             : cached_field_at(o, field - FIELD_SELECTABLE),
                  &key);
        group_wake(map_get(&s->groups, buf_slice(&key)), sequence, awake);
    }
}
