/* Records the cache reads on which a decision depends; see basis.h. */
#include "common/base.h"

#include "apiserver/cache/basis.h"

struct basis_loss {
    const struct watch_cache *cache;
    unsigned count;
    bool is_due;
    struct basis_loss *next;
};

struct basis_kept {
    struct registry_entry *entry;
    struct basis_kept *next;
};

void basis_release(struct basis *b)
{
    for (struct basis_kept *k = b->kept; k != NULL; k = k->next)
        registry_unref(k->entry);
    for (struct basis_direct *d = b->direct; d != NULL; d = d->next)
        cached_unref(d->object);
    arena_clear(&b->memory);
    *b = (struct basis){.count = 0};
}

void basis_keep(struct basis *b, struct registry_entry *e)
{
    struct basis_kept *k = b->kept;
    while (k != NULL && k->entry != e)
        k = k->next;
    if (k == NULL)
        b->kept = arena_dup(&b->memory, &(struct basis_kept){registry_ref(e), b->kept}, sizeof *k);
}

void basis_add(struct basis *b, struct basis_read read)
{
    size_t keys = 0;
    for (size_t i = 0; i < b->count; i++) {
        const struct basis_read *other = &b->reads[i];
        if (other->cache != read.cache)
            continue;
        if (other->type == read.type && slice_equal(other->key, read.key))
            return;
        keys += other->key.size > 0;
    }
    if (read.key.size > 0 && keys >= BASIS_KEYS_MAX) {
        basis_add(b, (struct basis_read){.cache = read.cache, .as_of = read.as_of, .type = BASIS_WIDE});
        return;
    }
    ARENA_GROW(&b->memory, b->reads, b->count, b->capacity, 12);
    read.key = read.key.size == 0 ? SLICE("") : arena_slice(&b->memory, read.key);
    b->reads[b->count++] = read;
}

void basis_forget(struct basis *b, size_t from, size_t to)
{
    ASSERT(from <= to && to <= b->count);
    if (from < to)
        memmove(b->reads + from, b->reads + to, (b->count - to) * sizeof *b->reads);
    b->count -= to - from;
}

/* A cache whose conversion webhook fails cannot catch up, and must not stop the writes that only consult it. */
static void record(struct basis *b, struct basis_read read)
{
    read.as_of = watch_cache_revision(read.cache);
    if (watch_cache_trouble(read.cache) == NULL)
        basis_add(b, read);
}

void basis_object(struct basis *b, struct watch_cache *c, const struct cached *o)
{
    record(b, (struct basis_read){.cache = c, .key = cached_key(o), .revision = o->revision, .type = BASIS_OBJECT});
}

void basis_range(struct basis *b, struct watch_cache *c, struct slice namespace, enum basis_type type)
{
    record(b, (struct basis_read){.cache = c, .key = namespace, .type = type});
}

static bool is_of_key(const struct basis_read *read) { return read->type == BASIS_OBJECT || read->type == BASIS_MISS; }

static int64_t revision_of(const struct cached *o) { return o == NULL ? 0 : o->revision; }

/* NULL unless it is current. */
static const struct basis_direct *find_direct(const struct basis *b, const struct watch_cache *c, struct slice key)
{
    for (const struct basis_direct *d = b->direct; d != NULL; d = d->next)
        if (d->read.cache == c && slice_equal(d->read.key, key) && d->as_of > 0 && d->as_of >= b->floor)
            return d;
    return NULL;
}

bool basis_add_direct(struct basis *b, const struct watch_cache *c)
{
    for (size_t i = 0; i < b->count; i++) {
        const struct basis_read *read = &b->reads[i];
        if (read->cache != c || !is_of_key(read) || basis_is_confirmed(b, read) || find_direct(b, c, read->key) != NULL)
            continue;

        b->direct = arena_dup(&b->memory, &(struct basis_direct){.read = *read, .next = b->direct}, sizeof *b->direct);
        return true;
    }
    return false;
}

bool basis_direct_confirms(const struct basis_direct *d, const struct basis_read *read)
{
    return is_of_key(read) && read->as_of > 0 && read->revision == revision_of(d->object);
}

struct cached *basis_get(struct basis *b, struct watch_cache *c, struct slice key)
{
    const struct basis_direct *d = find_direct(b, c, key);
    if (d != NULL && d->as_of > watch_cache_revision(c)) {
        const enum basis_type type = d->object == NULL ? BASIS_MISS : BASIS_OBJECT;
        basis_add(b, (struct basis_read){c, key, d->as_of, revision_of(d->object), type});
        return d->object;
    }

    struct cached *o;
    if (watch_cache_get(c, key, &o) == CACHE_FOUND)
        basis_object(b, c, o);
    else
        record(b, (struct basis_read){.cache = c, .key = key, .type = BASIS_MISS});
    return o;
}

/* The store compares a range key by key, so a large one is not given to it. */
void basis_list(struct basis *b, struct watch_cache *c, const struct selection *s, struct cache_page *ret)
{
    const bool is_small =
        watch_cache_select(c, s, SLICE(""), 0, ret) && watch_cache_count_in(c, s->namespace) < BASIS_KEYS_MAX;
    basis_range(b, c, s->namespace, is_small ? BASIS_RANGE : BASIS_WIDE);
    for (size_t i = 0; is_small && i < ret->count; i++)
        basis_object(b, c, ret->objects[i]);
}

bool basis_has_unknown(const struct basis *b)
{
    for (size_t i = 0; i < b->count; i++)
        if (b->reads[i].as_of == 0)
            return true;
    return false;
}

bool basis_has_paused(const struct basis *b)
{
    for (size_t i = 0; i < b->count; i++)
        if (b->reads[i].type != BASIS_INCOMPLETE && watch_cache_has_backlog(b->reads[i].cache))
            return true;
    return false;
}

static struct basis_loss *loss_of(const struct basis *b, const struct watch_cache *c)
{
    struct basis_loss *l = b->lost;
    while (l != NULL && l->cache != c)
        l = l->next;
    return l;
}

bool basis_is_contested(const struct basis *b, const struct watch_cache *c)
{
    const struct basis_loss *l = loss_of(b, c);
    return l != NULL && l->count >= BASIS_LOSSES_MAX;
}

static bool has_changed(const struct basis_read *read)
{
    if (is_of_key(read))
        return watch_cache_key_changed(read->cache, read->key, read->revision, read->as_of);
    return watch_cache_range_changed(read->cache, read->key, read->as_of);
}

enum basis_state basis_check(struct basis *b, struct watch_cache **ret_cache)
{
    struct watch_cache *behind = NULL, *changed = NULL;
    for (size_t i = 0; i < b->count; i++) {
        struct basis_read *read = &b->reads[i];
        if (read->type == BASIS_INCOMPLETE)
            return BASIS_UNAVAILABLE;

        const struct basis_direct *d = find_direct(b, read->cache, read->key);
        if (d != NULL && basis_direct_confirms(d, read))
            read->as_of = MAX(read->as_of, d->as_of);
        if (basis_is_confirmed(b, read))
            continue;
        if (b->floor == 0 || !watch_cache_reach(read->cache, b->floor))
            behind = behind == NULL ? read->cache : behind;
        else if (has_changed(read))
            changed = read->cache;
        else
            read->as_of = watch_cache_revision(read->cache);
    }
    *ret_cache = behind != NULL ? behind : changed;
    return behind != NULL ? BASIS_BEHIND : changed != NULL ? BASIS_CHANGED : BASIS_HOLDS;
}

void basis_count_losses(struct basis *b)
{
    for (size_t i = 0; i < b->count; i++) {
        if (basis_is_confirmed(b, &b->reads[i]))
            continue;
        struct basis_loss *l = loss_of(b, b->reads[i].cache);
        if (l == NULL)
            l = b->lost =
                arena_dup(&b->memory, &(struct basis_loss){.cache = b->reads[i].cache, .next = b->lost}, sizeof *l);
        l->is_due = true;
    }
    for (struct basis_loss *l = b->lost; l != NULL; l = l->next) {
        l->count += l->is_due;
        l->is_due = false;
    }
}
