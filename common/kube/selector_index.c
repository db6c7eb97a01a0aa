/* Merges a selector's terms by key, and matches them; see selector_index.h. */
#include "common/base.h"

#include "common/kube/selector_index.h"
#include "common/map.h"
#include "common/mem.h"

#include <stdlib.h>

struct value_rule {
    size_t lists; /* the first so many of the key's lists all have it */
    bool is_excluded;
};

struct key_rule {
    bool is_required, is_excluded;
    size_t lists;                        /* terms that list the allowed values */
    struct map values;                   /* → struct value_rule * */
    struct selector_term *above, *below; /* the strictest comparisons, or NULL */
};

struct selector_index {
    struct arena memory;
    struct map keys; /* → struct key_rule * */
    size_t required;
};

static void *entry_of(struct selector_index *x, struct map *m, const char *name, size_t size)
{
    void *entry = map_get(m, slice_str(name));
    if (entry == NULL) {
        entry = arena_alloc(&x->memory, size);
        (void)map_put_borrowed(m, slice_str(name), entry); /* it was not there */
    }
    return entry;
}

/* The parser has checked it. */
static long long limit_of(const struct selector_term *t) { return strtoll(t->values[0], NULL, 10); }

static void add_term(struct selector_index *x, struct selector_term *t)
{
    const enum selector_operator op = t->operator;
    const bool lists = op == SELECTOR_IN || op == SELECTOR_EQUAL;
    const bool excludes = op == SELECTOR_NOT_IN || op == SELECTOR_NOT_EQUAL;
    struct key_rule *k = entry_of(x, &x->keys, t->key, sizeof *k);
    for (size_t i = 0; (lists || excludes) && i < t->value_count; i++) {
        struct value_rule *v = entry_of(x, &k->values, t->values[i], sizeof *v);
        v->lists += lists && v->lists == k->lists;
        v->is_excluded |= excludes;
    }
    k->lists += lists;
    k->is_excluded |= op == SELECTOR_NOT_EXISTS;
    if (op == SELECTOR_GREATER && (k->above == NULL || limit_of(t) > limit_of(k->above)))
        k->above = t;
    if (op == SELECTOR_LESS && (k->below == NULL || limit_of(t) < limit_of(k->below)))
        k->below = t;
    if (!excludes && op != SELECTOR_NOT_EXISTS && !k->is_required) {
        k->is_required = true;
        x->required++;
    }
}

struct selector_index *selector_index_new(const struct selector *s)
{
    struct selector_index *x = NEW(struct selector_index);
    for (size_t i = 0; i < s->count; i++)
        add_term(x, &s->terms[i]);
    return x;
}

static void key_rule_release(struct key_rule *k) { map_release(&k->values); }

void selector_index_free(struct selector_index *x)
{
    if (x == NULL)
        return;
    MAP_RELEASE_WITH(&x->keys, key_rule_release);
    arena_clear(&x->memory);
    mem_free(x);
}

size_t selector_index_keys(const struct selector_index *x) { return x->keys.size; }

static struct slice only_value(void *arg, struct slice key UNUSED) { return *(const struct slice *)arg; }

static bool term_holds(struct selector_term *t, struct slice value)
{
    return t == NULL || selector_matches(&(struct selector){t, 1}, only_value, &value);
}

static bool rule_holds(const struct key_rule *k, struct slice value)
{
    if (value.data == NULL)
        return !k->is_required;
    const struct value_rule *v = map_get(&k->values, value);
    return !k->is_excluded && (v == NULL ? k->lists == 0 : v->lists == k->lists && !v->is_excluded) &&
           term_holds(k->above, value) && term_holds(k->below, value);
}

bool selector_index_matches(const struct selector_index *x, struct slice (*get)(void *arg, struct slice key), void *arg)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&x->keys, &at)) != NULL;)
        if (!rule_holds(e->value, get(arg, map_key(e))))
            return false;
    return true;
}

bool selector_index_matches_each(const struct selector_index *x, size_t count,
                                 struct slice (*at)(void *arg, size_t index, struct slice *ret_key), void *arg)
{
    size_t required = 0;
    for (size_t i = 0; i < count; i++) {
        struct slice key;
        const struct slice value = at(arg, i, &key);
        const struct key_rule *k = map_get(&x->keys, key);
        if (k != NULL && !rule_holds(k, value))
            return false;
        required += k != NULL && k->is_required;
    }
    return required >= x->required;
}
