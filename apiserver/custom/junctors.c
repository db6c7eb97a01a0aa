/* Validates allOf, anyOf, oneOf and not of a CRD's schema, for structural.c. The schemas in them may only constrain
 * values, because pruning and defaulting do not look there. The messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/custom/parts.h"

static const char *const lists[] = {"allOf", "anyOf", "oneOf"};

static void check_junctors(struct check *c, const struct json *schema, bool any_is_exempt, bool first_is_exempt);

/* The long form of x-kubernetes-int-or-string, which is the only place for a type here. */
static bool spells_int_or_string(const struct json *schema)
{
    const struct json *any = json_get(schema, "anyOf"), *first = json_element(any, 0), *second = json_element(any, 1);
    return json_size(any) == 2 && json_size(first) == 1 && slice_is(json_string_at(first, "type"), "integer") &&
           json_size(second) == 1 && slice_is(json_string_at(second, "type"), "string");
}

static void check_keywords(struct check *c, const struct json *schema)
{
    static const struct {
        const char *keyword, *zero;
    } outside[] = {{"description", "empty"},
                   {"type", "empty"},
                   {"title", "empty"},
                   {"default", "undefined"},
                   {"nullable", "false"},
                   {"x-kubernetes-preserve-unknown-fields", "false"},
                   {"x-kubernetes-embedded-resource", "false"},
                   {"x-kubernetes-int-or-string", "false"},
                   {"x-kubernetes-list-type", "undefined"},
                   {"x-kubernetes-list-map-keys", "empty"},
                   {"x-kubernetes-map-type", "undefined"},
                   {"x-kubernetes-validations", "empty"}};
    const struct json *rest = json_get(schema, "additionalProperties");
    for (size_t i = 0; i < ARRAY_LEN(outside); i++) {
        const struct json *value = json_get(schema, outside[i].keyword);
        if (!json_bool(value, true) && strcmp(outside[i].zero, "false") == 0)
            check_fail_at(c, outside[i].keyword, CHECK_INVALID, value, "must be true or undefined");
        else if (value != NULL)
            check_fail_at(c, outside[i].keyword, CHECK_FORBIDDEN, NULL, "must be %s to be structural", outside[i].zero);
    }
    if (rest != NULL && json_bool(rest, true))
        check_fail_at(c, "additionalProperties", CHECK_FORBIDDEN, NULL, "must be undefined to be structural");
    if (json_get(schema, "$schema") != NULL)
        check_fail_text(c, CHECK_INVALID, SLICE(""), "OpenAPIV3Schema 'schema' is not supported");
    if (json_at(schema, "properties.metadata") != NULL)
        check_fail_at(c, "properties[metadata]", CHECK_FORBIDDEN, NULL, "must not be specified in a nested context");
}

/* Checks `schema` at the check's path, and then returns to `mark`. */
static void check_nested(struct check *c, size_t mark, const struct json *schema, bool any_is_exempt)
{
    if (json_type(schema) == JSON_OBJECT) {
        check_keywords(c, schema);
        check_junctors(c, schema, any_is_exempt, false);
        for (struct json_iterator i = json_iterate(json_get(schema, "properties")); json_next(&i);)
            check_nested(c, check_enter_entry(c, "properties", i.key), i.value, false);
        check_nested(c, check_enter(c, "items"), json_get(schema, "items"), false);
    }
    check_leave(c, mark);
}

/* An exempt anyOf spells int-or-string: the schema's own, or that of the first entry of allOf. */
static void check_junctors(struct check *c, const struct json *schema, bool any_is_exempt, bool first_is_exempt)
{
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        if (any_is_exempt && strcmp(lists[l], "anyOf") == 0)
            continue;
        for (struct json_iterator i = json_iterate(json_get(schema, lists[l])); json_next(&i);)
            check_nested(c, check_enter_item(c, lists[l], i.position - 1), i.value,
                         first_is_exempt && i.position == 1 && strcmp(lists[l], "allOf") == 0);
    }
    check_nested(c, check_enter(c, "not"), json_get(schema, "not"), false);
}

void custom_junctors_check(struct check *c, const struct json *schema)
{
    check_junctors(c, schema, spells_int_or_string(schema),
                   spells_int_or_string(json_element(json_get(schema, "allOf"), 0)));
}

static void check_declared(struct check *c, const struct json *declared, const struct json *nested);

static void check_junctors_declared(struct check *c, const struct json *declared, const struct json *schema)
{
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator i = json_iterate(json_get(schema, lists[l])); json_next(&i);)
            check_declared(c, declared, i.value);
    check_declared(c, declared, json_get(schema, "not"));
}

/* The check's path is that of `declared`. */
static void check_declared(struct check *c, const struct json *declared, const struct json *nested)
{
    if (json_type(nested) != JSON_OBJECT)
        return;
    if (declared == NULL) {
        check_fail(c, CHECK_REQUIRED, NULL, "because it is defined in allOf, anyOf, oneOf or not");
        return;
    }
    check_junctors_declared(c, declared, nested);
    for (struct json_iterator i = json_iterate(json_get(nested, "properties")); json_next(&i);) {
        const size_t mark = check_enter_entry(c, "properties", i.key);
        check_declared(c, json_get_slice(json_get(declared, "properties"), i.key), i.value);
        check_leave(c, mark);
    }
    const size_t mark = check_enter(c, "items");
    check_declared(c, json_get(declared, "items"), json_get(nested, "items"));
    check_leave(c, mark);
}

void custom_junctors_check_root(struct check *c, const struct json *schema)
{
    check_junctors_declared(c, schema, schema);
}
