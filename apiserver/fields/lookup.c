/* Sets and indexes over JSON lists. */
#include "common/base.h"

#include "apiserver/fields/field_set.h"
#include "apiserver/fields/lookup.h"

void members_fill(struct json_doc *d, struct json *to, const struct json *from)
{
    struct json_iterator i = json_iterate(from);
    while (json_next(&i))
        if (json_get_slice(to, i.key) == NULL)
            json_add_slice(d, to, i.key, json_copy(d, i.value));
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
    struct buf text = {0};
    *v = (struct values){.list = list};
    while (json_size(list) > LOOKUP_FEW && json_next(&i)) {
        value_text(i.value, &text);
        (void)map_put(&v->many, buf_slice(&text), v); /* a duplicate is harmless */
    }
    buf_release(&text);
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
    struct json_iterator i = json_iterate(e->list);
    if (e->many.size > 0)
        return map_get(&e->many, text);
    while (json_next(&i))
        if (slice_equal(json_string_at(i.value, e->key), text))
            return i.value;
    return NULL;
}

void elements_release(struct elements *e) { map_release(&e->many); }
