/* Converts a CRD's schema to the form that the OpenAPI documents publish. */
#include "common/base.h"

#include "apiserver/custom/parts.h"

/* Removes the keywords that OpenAPI 2.0 lacks. It also cannot allow unknown members beside named ones, and kubectl
 * would reject them, so such a schema lists no properties. */
static void strip(struct json *schema)
{
    static const char *const unsaid[] = {"oneOf", "anyOf", "allOf", "not", "nullable", "x-kubernetes-validations"};
    for (size_t i = 0; i < ARRAY_LEN(unsaid); i++)
        (void)json_remove(schema, unsaid[i]); /* it may not be there */
    struct json_iterator i = json_iterate(json_get(schema, "properties"));
    while (json_next(&i)) {
        strip(i.value);
        if (json_bool_at(i.value, "x-kubernetes-preserve-unknown-fields", false))
            (void)json_remove(i.value, "properties");
    }
    for (size_t k = 0; k < 2; k++) {
        struct json *inner = json_get(schema, k == 0 ? "items" : "additionalProperties");
        if (json_type(inner) == JSON_OBJECT)
            strip(inner);
    }
}

struct json *custom_publish(const struct type *t, struct json_doc *d, bool v3)
{
    struct json *schema = custom_schema_read(custom_type_of(t), d);
    if (!v3)
        strip(schema);
    return schema;
}
