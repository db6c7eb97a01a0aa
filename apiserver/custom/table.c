/* Builds the field table of a schema, which describes ownership and how lists and maps merge (fields/typed.h). */
#include "common/base.h"

#include "apiserver/custom/parts.h"

#include <stdlib.h>

/* What a schema inherits from the schemas around it. */
struct context {
    const struct type *metadata;
    bool keeps; /* x-kubernetes-preserve-unknown-fields: an apply may name unknown fields anywhere below it */
};

static const struct field *table_of(struct arena *arena, const struct json *schema, struct context outer, bool root);

static const struct type *object_type(struct arena *a, const struct json *schema, struct context outer)
{
    struct type *t = arena_alloc(a, sizeof *t);
    t->name = "";
    t->fields = table_of(a, schema, outer, custom_embeds(schema));
    const bool open =
        json_size(json_get(schema, "properties")) == 0 || json_bool_at(schema, "additionalProperties", false);
    t->rest = outer.keeps || open ? type_free.rest : NULL;
    t->atomic = slice_is(json_string_at(schema, "x-kubernetes-map-type"), "atomic");
    return t;
}

static enum field_type scalar_type(const struct json *schema)
{
    static const struct {
        const char *word;
        enum field_type type;
    } types[] = {{"string", FIELD_STRING}, {"integer", FIELD_INT64}, {"number", FIELD_DOUBLE}, {"boolean", FIELD_BOOL}};
    if (custom_int_or_string(schema))
        return FIELD_INT_OR_STRING;
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (slice_is(json_string_at(schema, "type"), types[i].word))
            return types[i].type;
    return FIELD_FREE;
}

static struct field field_of(struct arena *a, const struct json *schema, struct context outer);

static const struct field *element_of(struct arena *a, const struct json *schema, struct context outer)
{
    struct field f = field_of(a, schema, outer);
    return arena_dup(a, &f, sizeof f);
}

static const char *keys_of(struct arena *a, const struct json *schema)
{
    SCOPED(buf_release) struct buf keys = {0};
    struct json_iterator i = json_iterate(json_get(schema, "x-kubernetes-list-map-keys"));
    while (json_next(&i))
        buf_printf(&keys, "%s%.*s", keys.size == 0 ? "" : ",", SLICE_ARGS(json_string(i.value)));
    return keys.size == 0 ? NULL : arena_strdup(a, buf_slice(&keys));
}

static void shape_list(struct arena *a, const struct json *schema, struct context outer, struct field *f)
{
    struct slice kind = json_string_at(schema, "x-kubernetes-list-type");
    f->shape = FIELD_LIST;
    f->element = element_of(a, json_get(schema, "items"), outer);
    f->type = f->element->type;
    f->object = f->element->object;
    f->list_keys = keys_of(a, schema);
    if (slice_is(kind, "set"))
        f->list = LIST_SET;
    else if (slice_is(kind, "map") && f->object != NULL && f->list_keys != NULL)
        f->list = LIST_MAP;
}

static struct field field_of(struct arena *a, const struct json *schema, struct context outer)
{
    struct field f = {.name = "", .type = scalar_type(schema)};
    const struct json *rest = custom_rest(schema);
    struct slice type = json_string_at(schema, "type");
    outer.keeps |= custom_keeps(schema);
    if (slice_is(type, "array")) {
        shape_list(a, schema, outer, &f);
    } else if (slice_is(type, "object") && rest != NULL) {
        f.shape = FIELD_MAP;
        f.element = element_of(a, rest, outer);
        f.type = f.element->type;
        f.object = f.element->object;
        f.flags = slice_is(json_string_at(schema, "x-kubernetes-map-type"), "atomic") ? FIELD_ATOMIC : 0;
    } else if (slice_is(type, "object")) {
        f.type = FIELD_OBJECT;
        f.object = object_type(a, schema, outer);
    }
    if (f.type == FIELD_FREE)
        f.object = &type_free;
    if (json_get(schema, "default") != NULL) {
        SCOPED(buf_release) struct buf text = {0};
        json_print(json_get(schema, "default"), &text);
        f.fallback = arena_strdup(a, buf_slice(&text));
    }
    return f;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct field *)a)->name, ((const struct field *)b)->name);
}

static const struct field *table_of(struct arena *arena, const struct json *schema, struct context outer, bool root)
{
    const struct json *properties = json_get(schema, "properties");
    struct field *fields = arena_alloc(arena, (json_size(properties) + 4) * sizeof *fields), *f = fields;
    struct json_iterator i = json_iterate(properties);
    if (root) {
        *f++ = (struct field){.name = "apiVersion", .type = FIELD_STRING};
        *f++ = (struct field){.name = "kind", .type = FIELD_STRING};
        *f++ =
            (struct field){.name = "metadata", .type = FIELD_OBJECT, .object = outer.metadata, .flags = FIELD_ALWAYS};
    }
    while (json_next(&i)) {
        if (root && custom_is_meta(i.key))
            continue;
        *f = field_of(arena, i.value, outer);
        (f++)->name = arena_strdup(arena, i.key);
    }
    qsort(fields, (size_t)(f - fields), sizeof *fields, by_name);
    fields->sorted_rows = (size_t)(f - fields);
    return fields; /* the arena's memory is zeroed: the last row has no name */
}

const struct field *custom_table(struct arena *arena, const struct json *schema, const struct type *metadata, bool root)
{
    return table_of(arena, schema, (struct context){metadata, custom_keeps(schema)}, root);
}
