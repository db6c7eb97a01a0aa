/* Sets and indexes over JSON lists. */
#include "common/base.h"

#include "apiserver/fields/field_set.h"
#include "apiserver/fields/lookup.h"
#include "common/mem.h"

#include <stdlib.h>

void members_fill(struct json_doc *d, struct json *to, const struct json *from)
{
    struct json_iterator i = json_iterate(from);
    while (json_next(&i))
        if (json_get_slice(to, i.key) == NULL)
            json_add_slice(d, to, i.key, json_copy(d, i.value));
}

static struct json *aliased_members(struct json_doc *d, const struct json *object)
{
    struct json *copy = json_new_object(d);
    for (struct json_iterator i = json_iterate(object); json_next(&i);)
        json_add_slice(d, copy, i.key, json_alias(d, i.value));
    return copy;
}

struct json *object_shallow_copy(struct json_doc *d, const struct json *object)
{
    struct json *copy = aliased_members(d, object);
    if (json_type(json_get(object, "metadata")) == JSON_OBJECT)
        json_set(d, copy, "metadata", aliased_members(d, json_get(object, "metadata")));
    return copy;
}

void member_keep(struct json_doc *d, struct json *to, const struct json *from, const char *name)
{
    const struct json *value = json_get(from, name);
    if (json_same(value, json_get(to, name)))
        return;
    if (value != NULL)
        json_set(d, to, name, json_share(d, value));
    else
        (void)json_remove(to, name); /* absent is as good */
}

void member_keep_omitted(struct json_doc *d, struct json *to, const struct json *from, const char *name)
{
    if (json_get(to, name) == NULL)
        member_keep(d, to, from, name);
}

void member_append(struct json_doc *d, struct json *to, const char *name, struct json *value)
{
    if (json_type(json_get(to, name)) != JSON_ARRAY)
        json_set(d, to, name, json_new_array(d));
    json_append(json_get(to, name), value);
}

void member_set_nonempty(struct json_doc *d, struct json *to, const char *name, struct slice value)
{
    if (value.size > 0)
        json_set_string(d, to, name, value);
}

static int by_key(const void *a, const void *b)
{
    return slice_compare(((const struct sorted_member *)a)->key, ((const struct sorted_member *)b)->key);
}

struct sorted_member *members_sorted(const struct json *object)
{
    struct sorted_member *members = mem_alloc((json_size(object) + 1) * sizeof *members);
    struct json_iterator i = json_iterate(object);
    while (json_next(&i))
        members[i.position - 1] = (struct sorted_member){i.key, i.value};
    qsort(members, json_size(object), sizeof *members, by_key);
    return members;
}

bool list_allows(const struct json *list, struct slice text)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        const struct slice one = json_string(i.value);
        if (slice_equal(one, text) || slice_is(one, "*"))
            return true;
    }
    return false;
}

void value_text(const struct json *value, struct buf *out)
{
    buf_reset(out);
    buf_append_char(out, json_type(value) == JSON_STRING ? 's' : 'v');
    if (json_type(value) == JSON_STRING)
        buf_append_slice(out, json_string(value));
    else
        field_value_print(value, out);
}

void values_init(struct values *v, const struct json *list)
{
    struct json_iterator i = json_iterate(list);
    SCOPED(buf_release) struct buf text = {0};
    *v = (struct values){.list = list};
    while (json_size(list) > LOOKUP_FEW && json_next(&i)) {
        value_text(i.value, &text);
        (void)map_put(&v->many, buf_slice(&text), v); /* a duplicate is harmless */
    }
}

bool values_have(const struct values *v, const struct json *value)
{
    struct json_iterator i = json_iterate(v->list);
    struct buf text = {0};
    bool found = false;
    if (v->many.size == 0) {
        while (!found && json_next(&i))
            found = json_equal(i.value, value);
        return found;
    }
    value_text(value, &text);
    found = map_get(&v->many, buf_slice(&text)) != NULL;
    buf_release(&text);
    return found;
}

void values_release(struct values *v) { map_release(&v->many); }

bool seen_text_before(struct seen *s, struct slice text) { return map_put(&s->texts, text, s) != NULL; }

bool seen_before(struct seen *s, const struct json *value)
{
    value_text(value, &s->text);
    return seen_text_before(s, buf_slice(&s->text));
}

void seen_release(struct seen *s)
{
    map_release(&s->texts);
    buf_release(&s->text);
}

bool names_add(struct names *n, struct slice name)
{
    if (name.data == NULL)
        name = SLICE("");
    if (n->many.size > 0)
        return map_put_borrowed(&n->many, name, n) == NULL;
    for (size_t i = 0; i < n->count; i++)
        if (slice_equal(n->few[i], name))
            return false;
    if (n->count < ARRAY_LEN(n->few)) {
        n->few[n->count++] = name;
        return true;
    }
    for (size_t i = 0; i < n->count; i++)
        (void)map_put_borrowed(&n->many, n->few[i], n); /* all differ */
    return map_put_borrowed(&n->many, name, n) == NULL;
}

bool names_have(const struct names *n, struct slice name)
{
    for (size_t i = 0; i < n->count; i++)
        if (slice_equal(n->few[i], name))
            return true;
    return map_get(&n->many, name) != NULL;
}

void names_release(struct names *n) { map_release(&n->many); }

void elements_init(struct elements *e, const struct json *list, const char *key)
{
    struct json_iterator i = json_iterate(list);
    *e = (struct elements){.list = list, .key = key};
    while (json_size(list) > LOOKUP_FEW && json_next(&i)) {
        struct slice text = json_string_at(i.value, key);
        if (map_get(&e->many, text) == NULL)
            (void)map_put(&e->many, text, i.value); /* the key is new */
    }
}

struct json *elements_get(const struct elements *e, struct slice text)
{
    return e->many.size > 0 ? map_get(&e->many, text) : json_find(e->list, e->key, text);
}

void elements_release(struct elements *e) { map_release(&e->many); }
