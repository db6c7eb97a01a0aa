/* Indexes and reorders a list for strategic merge. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/patch/patch_list.h"
#include "common/mem.h"

struct patch_place {
    size_t first, last;
};

const struct json *patch_list_key(const struct patch_list *l, const struct json *element)
{
    return l->key == NULL ? element : json_get(element, l->key);
}

static struct patch_place *place_of(struct patch_list *l, const struct json *key_value)
{
    if (key_value == NULL)
        return NULL;
    value_text(key_value, &l->text);
    return map_get(&l->by_key, buf_slice(&l->text));
}

void patch_list_append(struct patch_list *l, const struct json *value, bool fresh)
{
    const struct json *key_value = patch_list_key(l, value);
    struct patch_place *p = place_of(l, key_value);
    if (l->count == l->capacity) {
        l->capacity = MAX(l->capacity * 2, (size_t)8);
        l->items = mem_realloc(l->items, l->capacity * sizeof *l->items);
    }
    l->items[l->count] = (struct patch_item){value, SIZE_MAX, fresh, p == NULL};
    if (p != NULL) {
        l->items[p->last].next = l->count;
        p->last = l->count;
    } else if (key_value != NULL) {
        p = NEW(struct patch_place);
        *p = (struct patch_place){l->count, l->count};
        (void)map_put(&l->by_key, buf_slice(&l->text), p); /* the key is new */
    }
    l->count++;
}

void patch_list_init(struct patch_list *l, const char *key, const struct json *list)
{
    struct json_iterator i = json_iterate(list);
    *l = (struct patch_list){.key = key};
    while (json_type(list) == JSON_ARRAY && json_next(&i))
        patch_list_append(l, i.value, false);
}

void patch_list_release(struct patch_list *l)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&l->by_key, &i)) != NULL;)
        mem_free(e->value);
    map_release(&l->by_key);
    mem_free(l->items);
    buf_release(&l->text);
}

size_t patch_list_find(struct patch_list *l, const struct json *key_value)
{
    const struct patch_place *p = place_of(l, key_value);
    size_t at = p == NULL ? SIZE_MAX : p->first;
    while (at != SIZE_MAX && l->items[at].value == NULL)
        at = l->items[at].next;
    return at;
}

static void put(const struct patch_item *item, struct json *out, struct json_doc *d)
{
    if (item->value != NULL)
        json_append(out, item->fresh ? (struct json *)(uintptr_t)item->value : json_copy(d, item->value));
}

/* The indexes of the elements that `order` names, in that order. */
static size_t named(struct patch_list *l, struct patch_list *order, size_t *out)
{
    size_t n = 0;
    for (size_t i = 0; i < order->count; i++)
        if (order->items[i].first)
            for (size_t at = patch_list_find(l, patch_list_key(l, order->items[i].value)); at != SIZE_MAX;
                 at = l->items[at].next)
                if (l->items[at].value != NULL)
                    out[n++] = at;
    return n;
}

static size_t others(struct patch_list *l, struct patch_list *order, size_t *out)
{
    size_t n = 0;
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].value != NULL && patch_list_find(order, patch_list_key(l, l->items[i].value)) == SIZE_MAX)
            out[n++] = i;
    return n;
}

struct json *patch_list_ordered(struct patch_list *l, const struct json *order, const struct json *live,
                                struct json_doc *d)
{
    struct patch_list wanted, before;
    struct json *out = json_new_array(d);
    size_t *places = mem_alloc((2 * l->count + 1) * sizeof *places), *rest = places + l->count, i = 0, k = 0;
    patch_list_init(&wanted, l->key, order);
    patch_list_init(&before, l->key, live);
    size_t n = named(l, &wanted, places), m = others(l, &wanted, rest);
    while (i < n || k < m) {
        bool other = i == n;
        if (i < n && k < m) {
            size_t a = patch_list_find(&before, patch_list_key(l, l->items[rest[k]].value)),
                   b = patch_list_find(&before, patch_list_key(l, l->items[places[i]].value));
            other = a != SIZE_MAX && b != SIZE_MAX && a < b;
        }
        put(&l->items[other ? rest[k++] : places[i++]], out, d);
    }
    patch_list_release(&wanted);
    patch_list_release(&before);
    mem_free(places);
    return out;
}
