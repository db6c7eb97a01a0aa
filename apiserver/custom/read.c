/* Decodes a custom resource by Kubernetes' rules for pruning and defaulting structural schemas. Unknown fields are
 * dropped, members are sorted by name, and missing fields get their defaults. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"

#include <math.h>
#include <stdlib.h>

struct reader {
    struct json_doc *d;
    struct strict *strict; /* NULL: unknown fields are not reported */
    struct buf path;
    const struct custom_type *type; /* NULL: the metadata of embedded objects is kept as it is */
    struct slice overflow;          /* a number that no float64 holds */
};

/* How a value is decoded: by a schema (NULL: it has no known members), or kept whole. */
struct how {
    const struct json *schema;
    bool keeps;
};

static struct json *read_value(struct reader *r, struct how how, const struct json *v);

static size_t enter(struct reader *r, struct slice name)
{
    size_t mark = r->path.size;
    if (r->strict != NULL)
        buf_printf(&r->path, "%s%.*s", mark == 0 ? "" : ".", SLICE_ARGS(name));
    return mark;
}

static void leave(struct reader *r, size_t mark)
{
    r->path.size = mark;
    if (r->path.data != NULL)
        r->path.data[mark] = '\0';
}

static void note_unknown(const struct reader *r)
{
    if (r->strict != NULL)
        strict_note(r->strict, mem_printf("unknown field \"%s\"", r->path.data));
}

struct member {
    struct slice name;
    struct json *value;
};

static int member_order(const void *a, const void *b)
{
    return slice_compare(((const struct member *)a)->name, ((const struct member *)b)->name);
}

/* The canonical order. `members` have different names. */
static struct json *in_order(struct json_doc *d, struct member *members, size_t n)
{
    struct json *out = json_new_object(d);
    qsort(members, n, sizeof *members, member_order);
    for (size_t i = 0; i < n; i++)
        json_add_slice(d, out, members[i].name, members[i].value);
    return out;
}

/* The metadata of an embedded object. Validation reports its errors later. */
static struct json *read_metadata(const struct reader *r, const struct json *v)
{
    struct json *made = NULL;
    struct strict noted = {0};
    if (r->type == NULL)
        return json_share(r->d, v);
    int code = schema_decode(r->d, r->type->metadata, v, r->strict == NULL ? NULL : &noted, &made, NULL);
    for (size_t i = 0; i < noted.count; i++) { /* their paths begin at the metadata */
        const char *path = strchr(noted.texts[i], '"') + 1;
        strict_note(r->strict,
                    mem_printf("%.*s%s.%s", (int)(path - noted.texts[i]), noted.texts[i], r->path.data, path));
    }
    strict_release(&noted);
    return code == 0 ? made : json_share(r->d, v);
}

static bool member_how(const struct how *of, const struct json *properties, struct slice name, struct how *ret)
{
    const struct json *property = json_get_slice(properties, name);
    bool any = json_get(of->schema, "additionalProperties") != NULL;
    ret->schema = property != NULL ? property : custom_rest(of->schema);
    ret->keeps = property == NULL && !any; /* a preserved member is kept whole */
    return property != NULL || any || of->keeps;
}

static struct json *read_object(struct reader *r, struct how how, const struct json *v)
{
    struct member *members = mem_alloc((json_size(v) + 1) * sizeof *members);
    struct json_iterator i = json_iterate(v);
    size_t n = 0;
    const struct json *properties = json_get(how.schema, "properties");
    while (json_next(&i)) {
        struct how inner;
        size_t mark = enter(r, i.key);
        if (custom_embeds(how.schema) && custom_is_meta(i.key))
            members[n++] = (struct member){i.key, slice_is(i.key, "metadata") ? read_metadata(r, i.value)
                                                                              : json_share(r->d, i.value)};
        else if (member_how(&how, properties, i.key, &inner))
            members[n++] = (struct member){i.key, read_value(r, inner, i.value)};
        else
            note_unknown(r);
        leave(r, mark);
    }
    struct json *out = in_order(r->d, members, n);
    mem_free(members);
    return out;
}

/* Go holds a number as an int64 or else as a float64, and prints 3.0 as 3. Typed clients rely on that. */
static struct json *read_number(struct reader *r, const struct json *v)
{
    struct json *made = go_number(r->d, v);
    if (made == NULL)
        r->overflow = json_number_text(v);
    return made != NULL ? made : json_share(r->d, v);
}

static struct json *read_value(struct reader *r, struct how how, const struct json *v)
{
    how.keeps = how.keeps || custom_keeps(how.schema);
    if (json_type(v) == JSON_OBJECT)
        return read_object(r, how, v);
    if (json_type(v) == JSON_NUMBER)
        return read_number(r, v);
    if (json_type(v) != JSON_ARRAY)
        return json_share(r->d, v);
    struct json *out = json_new_array(r->d);
    struct json_iterator i = json_iterate(v);
    how.schema = json_get(how.schema, "items");
    while (json_next(&i)) {
        size_t mark = r->path.size;
        if (r->strict != NULL)
            buf_printf(&r->path, "[%zu]", i.position - 1);
        json_append(out, read_value(r, how, i.value));
        leave(r, mark);
    }
    return out;
}

bool custom_has_unknown(const struct json *schema, const struct json *v)
{
    struct strict unknown = {0};
    struct reader r = {.d = json_doc_new(), .strict = &unknown};
    (void)read_value(&r, (struct how){.schema = schema}, v); /* only its notes count */
    const bool found = unknown.count > 0;
    strict_release(&unknown);
    buf_release(&r.path);
    json_doc_free(r.d);
    return found;
}

/* Decodes it inside a wrapper object, so that errors have the full path. */
static int read_root_metadata(struct reader *r, const struct json *v, struct json **ret, struct err *reterr)
{
    struct json *wrapped = json_new_object(r->d), *made = NULL;
    if (v != NULL)
        json_set(r->d, wrapped, "metadata", json_share(r->d, v));
    int code = schema_decode(r->d, r->type->wrapper, wrapped, r->strict, &made, reterr);
    if (code == 0)
        *ret = json_share(r->d, json_get(made, "metadata"));
    return code;
}

int custom_decode(const struct type *t, struct json_doc *d, const struct json *in, struct strict *strict,
                  struct json **ret, struct err *reterr)
{
    struct reader r = {.d = d, .strict = strict, .type = custom_type_of(t)};
    struct json *metadata = NULL;
    if (json_type(in) != JSON_OBJECT)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "json: cannot unmarshal %s into Go value of type map[string]interface {}", go_type_word(in));
    in = strict_once(strict, d, in);
    int code = read_root_metadata(&r, json_get(in, "metadata"), &metadata, reterr);
    if (code != 0)
        return code;
    struct json *rest = json_share(d, in), *made;
    (void)json_remove(rest, "metadata"); /* it may have none */
    for (size_t i = 0; i < 2; i++) {
        const char *name = i == 0 ? "apiVersion" : "kind";
        const struct json *v = json_get(in, name);
        if (v != NULL && json_type(v) != JSON_STRING)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "json: cannot unmarshal %s into Go struct field %s.%s of type string", go_type_word(v),
                           t->name, name);
        (void)json_remove(rest, name); /* as above */
    }
    struct member all[3] = {{SLICE("apiVersion"), json_share(d, json_get(in, "apiVersion"))},
                            {SLICE("kind"), json_share(d, json_get(in, "kind"))},
                            {SLICE("metadata"), metadata}};
    made = read_value(&r, (struct how){.schema = custom_schema(custom_type_of(t))}, rest);
    buf_release(&r.path);
    if (r.overflow.size > 0 && strict != NULL) /* one that an earlier release has stored stays readable */
        return err_set(reterr, ERR_BAD_REQUEST, "json: cannot unmarshal number %.*s into Go value of type float64",
                       (int)MIN(r.overflow.size, (size_t)64), r.overflow.data);
    struct member *members = mem_alloc((json_size(made) + ARRAY_LEN(all)) * sizeof *members);
    struct json_iterator i = json_iterate(made);
    size_t n = 0;
    for (size_t k = 0; k < ARRAY_LEN(all); k++)
        if (all[k].value != NULL)
            members[n++] = all[k];
    while (json_next(&i))
        members[n++] = (struct member){i.key, json_share(d, i.value)};
    *ret = in_order(d, members, n);
    mem_free(members);
    return 0;
}

/* ---- defaults ---- */

static void custom_default(struct json_doc *d, const struct json *schema, struct json *v, bool root);

static bool is_bare_null(const struct json *schema, const struct json *v)
{
    return json_type(v) == JSON_NULL && !json_bool_at(schema, "nullable", false);
}

/* A null in a field that is not nullable counts as missing. */
static void default_properties(struct json_doc *d, const struct json *schema, struct json *v, bool root)
{
    struct json_iterator i = json_iterate(json_get(schema, "properties"));
    struct member *changes = mem_alloc((json_size(json_get(schema, "properties")) + 1) * sizeof *changes);
    size_t n = 0;
    while (json_next(&i)) {
        struct json *value = json_get_slice(v, i.key);
        const struct json *fallback = json_get(i.value, "default");
        if (root && custom_is_meta(i.key))
            continue;
        if (value == NULL ? fallback != NULL : is_bare_null(i.value, value))
            changes[n++] = (struct member){i.key, json_copy(d, fallback)};
    }
    for (size_t k = 0; k < n; k++) {
        if (changes[k].value == NULL)
            (void)json_remove_slice(v, changes[k].name); /* it exists */
        else
            json_set_slice(d, v, changes[k].name, changes[k].value);
    }
    mem_free(changes);
}

static bool is_undeclared(const struct json *properties, struct slice key, bool root)
{
    return json_get_slice(properties, key) == NULL && !(root && custom_is_meta(key));
}

/* Gives the nulls of a list or map the default of `element`. Each element is taken out and added again, because
 * replacing one would search for it. */
static void default_nulls(struct json_doc *d, const struct json *element, const struct json *properties, struct json *v,
                          bool root)
{
    const struct json *fallback = json_get(element, "default");
    const bool is_list = json_type(v) == JSON_ARRAY;
    if (fallback == NULL)
        return;

    struct member *all = mem_alloc((json_size(v) + 1) * sizeof *all);
    size_t n = 0;
    for (struct json_iterator i = json_iterate(v); json_next(&i); json_iterator_remove(&i)) {
        const bool replaced = is_bare_null(element, i.value) && (is_list || is_undeclared(properties, i.key, root));
        all[n++] = (struct member){i.key, replaced ? json_copy(d, fallback) : i.value};
    }
    for (size_t k = 0; k < n; k++) {
        if (is_list)
            json_append(v, all[k].value);
        else
            json_add_slice(d, v, all[k].name, all[k].value);
    }
    mem_free(all);
}

static void default_members(struct json_doc *d, const struct json *schema, struct json *v, bool root)
{
    const struct json *rest = custom_rest(schema), *properties = json_get(schema, "properties");
    default_properties(d, schema, v, root);
    default_nulls(d, rest, properties, v, root);
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        const struct json *property = json_get_slice(properties, i.key);
        if (root && custom_is_meta(i.key))
            continue;
        if (property == NULL && rest != NULL && is_bare_null(rest, i.value))
            json_iterator_remove(&i);
        else
            custom_default(d, property != NULL ? property : rest, i.value, false);
    }
}

static void custom_default(struct json_doc *d, const struct json *schema, struct json *v, bool root)
{
    const struct json *items = json_get(schema, "items");
    if (schema == NULL)
        return;
    if (json_type(v) == JSON_OBJECT)
        default_members(d, schema, v, root);
    if (json_type(v) != JSON_ARRAY || items == NULL)
        return;

    default_nulls(d, items, NULL, v, false);
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        custom_default(d, items, i.value, false);
}

static void drop_nulls(const struct json *schema, struct json *v, bool root)
{
    const struct json *properties = json_get(schema, "properties");
    const struct json *rest = json_type(v) == JSON_ARRAY ? json_get(schema, "items") : custom_rest(schema);
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const struct json *property = json_type(v) == JSON_OBJECT ? json_get_slice(properties, i.key) : NULL;
        const struct json *own = property != NULL ? property : rest;
        if (own == NULL || (root && custom_is_meta(i.key)))
            continue;
        if (json_type(v) == JSON_OBJECT && is_bare_null(own, i.value))
            json_iterator_remove(&i);
        else
            drop_nulls(own, i.value, false);
    }
}

void custom_drop_nulls(const struct type *t, struct json *v) { drop_nulls(custom_schema(custom_type_of(t)), v, true); }

void custom_fill(const struct type *t, struct json_doc *d, struct json *v)
{
    struct custom_type *c = custom_type_of(t);
    struct json *metadata = json_ensure_object(d, v, "metadata");
    schema_default(d, c->metadata, metadata);
    custom_default(d, custom_schema(c), v, true);
}
