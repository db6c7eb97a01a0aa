/* Registers built-in kinds and the kinds of CRDs. */
#include "common/base.h"

#include "apiserver/cache/registry.h"
#include "common/map.h"
#include "common/mem.h"

#include <limits.h>
#include <stdlib.h>

/* The entries of one CRD. */
struct defined {
    size_t count;
    struct registry_entry *entries[] COUNTED_BY(count);
};

struct registry {
    struct registry_hooks hooks;
    struct list entries;       /* all entries, including those that are no longer served */
    struct map by_path;        /* "group/version/plural" → the served entry */
    struct map definitions;    /* struct defined, by name */
    struct map versions;       /* "group/version" → the number of CRDs that serve it */
    const struct kind **kinds; /* registry_kinds */
    size_t built_in;
    unsigned minor; /* registry_serve_up_to */
    bool stale;     /* `kinds` is out of date; CRDs arrive in bursts, so it is rebuilt on demand */
    uint64_t changes;
};

static void path_of(const struct kind *k, struct buf *out)
{
    buf_reset(out);
    buf_printf(out, "%s/%s/%s", k->group, k->version, k->plural);
}

static struct registry_entry *entry_new(struct registry *r, const struct kind *k)
{
    struct registry_entry *e = NEW(struct registry_entry);
    *e = (struct registry_entry){.registry = r, .references = 1, .kind = k};
    list_push_back(&r->entries, &e->link);
    return e;
}

static void make_findable(struct registry *r, struct registry_entry *e)
{
    SCOPED(buf_release) struct buf path = {0};
    path_of(e->kind, &path);
    if (*e->kind->plural != '\0')
        (void)map_put(&r->by_path, buf_slice(&path), e); /* the key is new */
}

static int by_group(const void *a, const void *b)
{
    const struct kind *p = *(const struct kind *const *)a, *q = *(const struct kind *const *)b;
    int order = strcmp(p->group, q->group);
    if (order == 0)
        order = custom_version_order(p->version, q->version);
    return order != 0 ? order : strcmp(p->plural, q->plural);
}

/* The kinds of one group are adjacent. */
static size_t take_group(struct registry *r, size_t n, const struct kind **others, size_t count, const char *group)
{
    for (size_t i = 0; i < count; i++)
        if (others[i] != NULL && (group == NULL || strcmp(others[i]->group, group) == 0)) {
            r->kinds[n++] = others[i];
            others[i] = NULL;
        }
    return n;
}

static bool is_listed(const struct registry_entry *e) { return !e->hidden && !e->custom->is_unlisted; }

static void list_kinds(struct registry *r)
{
    const struct kind *const *built_in = kinds_all();
    struct map_entry *m;
    size_t n = 0, count = 0, all = 0;
    for (size_t i = 0; (m = map_next(&r->definitions, &i)) != NULL;)
        all += ((struct defined *)m->value)->count;
    const struct kind **others = mem_alloc((all + 1) * sizeof *others);
    for (size_t i = 0; (m = map_next(&r->definitions, &i)) != NULL;) {
        const struct defined *d = m->value;
        for (size_t k = 0; k < d->count; k++)
            if (is_listed(d->entries[k]))
                others[count++] = d->entries[k]->kind;
    }
    qsort(others, count, sizeof *others, by_group);
    r->kinds = mem_realloc(r->kinds, (r->built_in + count + 1) * sizeof *r->kinds);
    for (size_t i = 0; i < r->built_in; i++) {
        if (built_in[i]->since <= r->minor)
            r->kinds[n++] = built_in[i];
        if (count > 0 && (built_in[i + 1] == NULL || strcmp(built_in[i + 1]->group, built_in[i]->group) != 0))
            n = take_group(r, n, others, count, built_in[i]->group);
    }
    n = take_group(r, n, others, count, NULL);
    r->kinds[n] = NULL;
    r->stale = false;
    mem_free(others);
}

struct registry *registry_new(const struct registry_hooks *hooks)
{
    struct registry *r = NEW(struct registry);
    if (hooks != NULL)
        r->hooks = *hooks;
    list_init(&r->entries);
    r->minor = UINT_MAX;
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++, r->built_in++)
        make_findable(r, entry_new(r, *k));
    LIST_FOR_EACH(node, &r->entries)
    {
        struct registry_entry *e = container_of(node, struct registry_entry, link);
        e->stored = registry_of(r, kinds_stored(e->kind));
    }
    r->stale = true;
    return r;
}

void registry_free_entry(struct registry_entry *e)
{
    if (e->custom != NULL && e->stored != e)
        registry_unref(e->stored);
    list_remove(&e->link);
    cached_unref(e->definition);
    custom_kinds_unref(e->custom);
    mem_free(e);
}

void registry_free(struct registry *r)
{
    struct map_entry *m;
    if (r == NULL)
        return;
    for (size_t i = 0; (m = map_next(&r->definitions, &i)) != NULL;)
        mem_free(m->value);
    while (!list_empty(&r->entries)) {
        struct registry_entry *e = container_of(r->entries.next, struct registry_entry, link);
        list_remove(&e->link);
        cached_unref(e->definition);
        custom_kinds_unref(e->custom);
        mem_free(e);
    }
    map_release(&r->definitions);
    map_release(&r->by_path);
    map_release(&r->versions);
    mem_free(r->kinds);
    mem_free(r);
}

struct registry_entry *registry_find(const struct registry *r, struct slice group, struct slice version,
                                     struct slice plural)
{
    SCOPED(buf_release) struct buf path = {0};
    buf_append_slice(&path, group);
    buf_append_char(&path, '/');
    buf_append_slice(&path, version);
    buf_append_char(&path, '/');
    buf_append_slice(&path, plural);
    return map_get(&r->by_path, buf_slice(&path));
}

struct registry_entry *registry_of(const struct registry *r, const struct kind *k)
{
    const struct list *node = r->entries.next;
    while (container_of((struct list *)(uintptr_t)node, struct registry_entry, link)->kind != k) {
        node = node->next;
        ASSERT(node != &r->entries);
    }
    return container_of((struct list *)(uintptr_t)node, struct registry_entry, link); /* the list's own */
}

struct registry_entry *registry_ref(struct registry_entry *e)
{
    e->references++;
    return e;
}

void registry_unref(struct registry_entry *e)
{
    if (e == NULL || --e->references > 0)
        return;
    if (e->cache == NULL)
        registry_free_entry(e);
    else
        e->registry->hooks.unused(e->registry->hooks.arg, e);
}

static char *version_key(struct slice group, struct slice version)
{
    return mem_printf("%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(version));
}

static void count_version(struct registry *r, const struct registry_entry *e, bool served)
{
    if (!is_listed(e))
        return;
    SCOPED_TEXT char *key = version_key(slice_str(e->kind->group), slice_str(e->kind->version));
    map_count(&r->versions, slice_str(key), served);
}

static void undefine(struct registry *r, struct slice definition, void (*cut)(struct watch_cache *c))
{
    struct defined *d = map_remove(&r->definitions, definition);
    SCOPED(buf_release) struct buf path = {0};
    for (size_t i = 0; d != NULL && i < d->count; i++) {
        struct registry_entry *e = d->entries[i];
        path_of(e->kind, &path);
        (void)map_remove(&r->by_path, buf_slice(&path)); /* it exists */
        count_version(r, e, false);
        e->is_replaced = true;
        if (e->cache != NULL)
            cut(e->cache);
        registry_unref(e);
    }
    mem_free(d);
}

void registry_define(struct registry *r, struct slice definition, struct custom_kinds *kinds)
{
    if (kinds == NULL && map_get(&r->definitions, definition) == NULL)
        return;
    undefine(r, definition, kinds == NULL ? watch_cache_cut_when_fresh : watch_cache_cut);
    if (kinds != NULL) {
        struct defined *d = mem_zalloc(sizeof *d + kinds->count * sizeof d->entries[0]);
        d->count = kinds->count;
        for (size_t i = 0; i < d->count; i++) {
            struct registry_entry *e = d->entries[i] = entry_new(r, &kinds->list[i].kind);
            e->custom = custom_kinds_ref(kinds);
            e->hidden = !kinds->list[i].served;
            count_version(r, e, true);
            make_findable(r, e);
        }
        struct registry_entry *stored = d->entries[kinds->stored];
        for (size_t i = 0; i < d->count; i++)
            d->entries[i]->stored = d->entries[i] == stored ? stored : registry_ref(stored);
        (void)map_put(&r->definitions, definition, d); /* removed above */
        custom_kinds_unref(kinds);                     /* each entry has its own reference */
    }
    r->stale = true;
    r->changes++;
}

void registry_set_definition(struct registry *r, struct cached *crd)
{
    const struct defined *d = map_get(&r->definitions, crd->name);
    for (size_t i = 0; d != NULL && i < d->count; i++) {
        cached_unref(d->entries[i]->definition);
        d->entries[i]->definition = cached_ref(crd);
        d->entries[i]->ending = crd->deleting;
    }
}

void registry_serve_up_to(struct registry *r, unsigned minor)
{
    LIST_FOR_EACH(node, &r->entries)
    {
        struct registry_entry *e = container_of(node, struct registry_entry, link);
        if (e->custom == NULL)
            e->hidden = e->kind->since > minor;
    }
    r->minor = minor;
    r->stale = true;
    r->changes++;
}

void registry_definitions(const struct registry *r,
                          void (*each)(void *arg, struct slice definition, struct registry_entry *stored), void *arg)
{
    struct map_entry *m;
    for (size_t i = 0; (m = map_next(&r->definitions, &i)) != NULL;) {
        const struct defined *d = m->value;
        bool served = false;
        for (size_t k = 0; k < d->count; k++)
            served |= !d->entries[k]->hidden;
        if (served)
            each(arg, map_key(m), d->entries[0]->stored);
    }
}

const struct kind *const *registry_kinds(struct registry *r)
{
    if (r->stale)
        list_kinds(r);
    return r->kinds;
}
uint64_t registry_changes(const struct registry *r) { return r->changes; }
struct list *registry_entries(struct registry *r) { return &r->entries; }

/* Without registry_kinds, which sorts all kinds after each change: clients ask for a CRD until it is there. */
bool registry_serves(struct registry *r, struct slice group, struct slice version)
{
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
        if ((*k)->since <= r->minor && slice_is(group, (*k)->group) && slice_is(version, (*k)->version))
            return true;
    SCOPED_TEXT char *key = version_key(group, version);
    return map_get(&r->versions, slice_str(key)) != NULL;
}
