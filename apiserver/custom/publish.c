/* Converts a CRD's schema to the form that the OpenAPI documents publish. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/lookup.h"

static void each_child(struct json_doc *d, struct json *schema, void (*visit)(struct json_doc *d, struct json *schema))
{
    static const char *const inner[] = {"items", "additionalProperties"};
    for (struct json_iterator i = json_iterate(json_get(schema, "properties")); json_next(&i);)
        visit(d, i.value);
    for (size_t i = 0; i < ARRAY_LEN(inner); i++)
        if (json_type(json_get(schema, inner[i])) == JSON_OBJECT)
            visit(d, json_get(schema, inner[i]));
}

static bool is_nullable(const struct json *schema) { return json_bool_at(schema, "nullable", false); }

/* kubectl counts a null as missing. */
static void unrequire_nullable(struct json *schema)
{
    const struct json *properties = json_get(schema, "properties");
    struct json *required = json_get(schema, "required");
    for (struct json_iterator i = json_iterate(required); json_next(&i);)
        if (is_nullable(json_get_slice(properties, json_string(i.value))) || is_nullable(custom_rest(schema)))
            json_iterator_remove(&i);
    if (json_size(required) == 0)
        (void)json_remove(schema, "required"); /* it may not be there */
}

/* Removes the keywords that OpenAPI 2.0 lacks. It can allow neither null nor unknown members beside named ones, and
 * kubectl would reject them, so such a value gets no type. */
static void reduce_to_v2(struct json_doc *d, struct json *schema)
{
    static const char *const unknown[] = {"oneOf", "anyOf", "allOf", "not", "nullable"};
    static const char *const shape[] = {"type", "items", "properties"};
    const bool open = is_nullable(schema) || custom_keeps(schema);
    for (size_t i = 0; open && i < ARRAY_LEN(shape); i++)
        (void)json_remove(schema, shape[i]); /* it may not be there */
    for (size_t i = 0; i < ARRAY_LEN(unknown); i++)
        (void)json_remove(schema, unknown[i]); /* likewise */
    unrequire_nullable(schema);
    each_child(d, schema, reduce_to_v2);
}

/* Spells out x-kubernetes-int-or-string for clients that do not know the extension. */
static void unfold(struct json_doc *d, struct json *schema)
{
    static const char *const types[] = {"integer", "string"};
    const bool folded =
        custom_int_or_string(schema) && json_get(schema, "anyOf") == NULL && json_get(schema, "allOf") == NULL;
    for (size_t i = 0; folded && i < ARRAY_LEN(types); i++) {
        struct json *one = json_new_object(d);
        json_set_str(d, one, "type", types[i]);
        member_append(d, schema, "anyOf", one);
    }
    each_child(d, schema, unfold);
}

struct json *custom_publish(const struct type *t, struct json_doc *d, bool v3)
{
    struct json *schema = custom_schema_read(custom_type_of(t), d);
    if (v3)
        unfold(d, schema);
    else
        reduce_to_v2(d, schema);
    return schema;
}
