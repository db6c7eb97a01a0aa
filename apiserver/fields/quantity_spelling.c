/* Walks the parts of an object that differ from the stored one. */
#include "common/base.h"

#include "apiserver/fields/quantity_spelling.h"
#include "common/kube/quantity.h"

static bool is_respelled(const struct json *now, const struct json *was)
{
    struct quantity a, b;
    return json_type(was) == JSON_STRING && !json_same(now, was) && quantity_parse(json_string(now), &a, NULL) == 0 &&
           quantity_parse(json_string(was), &b, NULL) == 0 && quantity_compare(a, b) == 0;
}

/* Both maps are sorted by key. Returns a copy, because replacing a member ends an iteration. */
static struct json *respelled_map(struct json_doc *d, const struct json *now, const struct json *was)
{
    struct json *out = json_new_object(d);
    struct json_iterator i = json_iterate(now), old = json_iterate(was);
    bool more = json_next(&old);
    while (json_next(&i)) {
        while (more && slice_compare(old.key, i.key) < 0)
            more = json_next(&old);
        const bool kept = more && slice_equal(old.key, i.key) && is_respelled(i.value, old.value);
        json_add_slice(d, out, i.key, json_copy(d, kept ? old.value : i.value));
    }
    return out;
}

static void keep_member(struct json_doc *d, const struct field *f, struct json *object, const struct json *was)
{
    struct json *now = json_get(object, f->name);
    if (now == NULL || was == NULL || json_same(now, was))
        return;
    if (f->type == FIELD_OBJECT && f->shape == FIELD_ONE) {
        quantity_spelling_keep(d, f->object, now, was);
    } else if (f->type == FIELD_OBJECT && f->shape == FIELD_LIST) {
        struct json_iterator i = json_iterate(now), old = json_iterate(was);
        while (json_next(&i) && json_next(&old))
            quantity_spelling_keep(d, f->object, i.value, old.value);
    } else if (f->type == FIELD_QUANTITY && f->shape == FIELD_MAP) {
        json_set(d, object, f->name, respelled_map(d, now, was));
    } else if (f->type == FIELD_QUANTITY && is_respelled(now, was)) {
        json_set(d, object, f->name, json_copy(d, was));
    }
}

void quantity_spelling_keep(struct json_doc *d, const struct type *t, struct json *object, const struct json *old)
{
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->flags & FIELD_INLINE)
            quantity_spelling_keep(d, f->object, object, old);
        else if ((f->type == FIELD_OBJECT || f->type == FIELD_QUANTITY) && strcmp(f->name, "metadata") != 0)
            keep_member(d, f, object, json_get(old, f->name));
    }
}
