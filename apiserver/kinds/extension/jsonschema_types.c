/* JSONSchemaProps of apiextensions.k8s.io/v1: the schema of a custom resource, and when it is structural. It holds
 * itself, so a tree is as deep as JSON may be (JSON_DEPTH_MAX). Four of its members are one of two shapes in JSON;
 * those that are schemas are brought into canonical form by a hook, since a table has one shape per field. */
#include "common/base.h"

#include "apiserver/custom/custom.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/types.h"
#include "common/cel/regex.h"
#include "common/mem.h"

static const char *const schema_types[] = {"array", "boolean", "integer", "number", "object", "string", NULL};
static const char *const list_types[] = {"atomic", "set", "map", NULL};
static const char *const map_types[] = {"atomic", "granular", NULL};
static const char *const reasons[] = {"FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired", NULL};

static void check_schema(struct check *c, const struct json *v);
static void check_pattern(struct check *c, const struct json *v);
static void check_rule(struct check *c, const struct json *v);
static void fill_schema(struct json_doc *d, struct json *v);

static const struct field fields_external_documentation[] = {
    {.name = "description", .type = FIELD_STRING, .proto = 1, .doc = "Description of the documentation."},
    {.name = "url", .type = FIELD_STRING, .proto = 2, .doc = "URL of the documentation."},
    {.name = NULL},
};
static const struct type type_external_documentation = {
    .name = "ExternalDocumentation",
    .doc = "A link to external documentation.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.ExternalDocumentation",
    .fields = fields_external_documentation,
};

static const struct field fields_validation_rule[] = {
    {.name = "rule",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "CEL expression that must be true."},
    {.name = "message", .type = FIELD_STRING, .proto = 2, .check = check_rule_message, .doc = "Error message if the rule fails."},
    {.name = "messageExpression",
     .type = FIELD_STRING,
     .proto = 3,
     .doc = "CEL expression for the error message; overrides `message`."},
    {.name = "reason",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .one_of = reasons,
     .doc = "Reason of the error, such as FieldValueInvalid."},
    {.name = "fieldPath", .type = FIELD_STRING, .proto = 5, .doc = "Relative path of the field that the error is reported for."},
    {.name = "optionalOldSelf",
     .type = FIELD_BOOL,
     .proto = 6,
     .flags = FIELD_POINTER,
     .doc = "Whether the rule is evaluated without an old value."},
    {.name = NULL},
};
static const struct type type_validation_rule = {
    .name = "ValidationRule",
    .doc = "A CEL rule of a schema.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.ValidationRule",
    .fields = fields_validation_rule,
    .check = check_rule,
};

static const struct field fields_json_schema_props[] = {
    {.name = "id", .type = FIELD_STRING, .proto = 1, .doc = "Not allowed."},
    {.name = "$schema", .type = FIELD_STRING, .proto = 2, .doc = "Not allowed."},
    {.name = "$ref",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Not allowed: schemas must be inline."},
    {.name = "description", .type = FIELD_STRING, .proto = 4, .doc = "Description of the value."},
    {.name = "type", .type = FIELD_STRING, .proto = 5, .doc = "object, array, string, integer, number or boolean."},
    {.name = "format",
     .type = FIELD_STRING,
     .proto = 6,
     .doc = "Format of the value within its type, such as date-time."},
    {.name = "title", .type = FIELD_STRING, .proto = 7, .doc = "Heading of the schema."},
    {.name = "default",
     .type = FIELD_RAW,
     .proto = 8,
     .flags = FIELD_POINTER,
     .doc = "Default for a missing value."},
    {.name = "maximum", .type = FIELD_DOUBLE, .proto = 9, .flags = FIELD_POINTER, .doc = "The largest number."},
    {.name = "exclusiveMaximum", .type = FIELD_BOOL, .proto = 10, .doc = "Whether the maximum is excluded."},
    {.name = "minimum", .type = FIELD_DOUBLE, .proto = 11, .flags = FIELD_POINTER, .doc = "The smallest number."},
    {.name = "exclusiveMinimum", .type = FIELD_BOOL, .proto = 12, .doc = "Whether the minimum is excluded."},
    {.name = "maxLength", .type = FIELD_INT64, .proto = 13, .flags = FIELD_POINTER, .doc = "Maximum length of a string."},
    {.name = "minLength",
     .type = FIELD_INT64,
     .proto = 14,
     .flags = FIELD_POINTER,
     .doc = "Minimum length of a string."},
    {.name = "pattern", .type = FIELD_STRING, .proto = 15, .check = check_pattern, .doc = "Regular expression that a string matches."},
    {.name = "maxItems",
     .type = FIELD_INT64,
     .proto = 16,
     .flags = FIELD_POINTER,
     .doc = "Maximum number of list items."},
    {.name = "minItems",
     .type = FIELD_INT64,
     .proto = 17,
     .flags = FIELD_POINTER,
     .doc = "Minimum number of list items."},
    {.name = "uniqueItems",
     .type = FIELD_BOOL,
     .proto = 18,
     .doc = "Must be false; use x-kubernetes-list-type for a set."},
    {.name = "multipleOf",
     .type = FIELD_DOUBLE,
     .proto = 19,
     .flags = FIELD_POINTER,
     .doc = "Number that the value is a multiple of."},
    {.name = "enum", .type = FIELD_RAW, .shape = FIELD_LIST, .proto = 20, .doc = "All values that are allowed."},
    {.name = "maxProperties",
     .type = FIELD_INT64,
     .proto = 21,
     .flags = FIELD_POINTER,
     .doc = "Maximum number of properties."},
    {.name = "minProperties",
     .type = FIELD_INT64,
     .proto = 22,
     .flags = FIELD_POINTER,
     .doc = "Minimum number of properties."},
    {.name = "required",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 23,
     .doc = "Required properties."},
    {.name = "items", .type = FIELD_RAW, .proto = 24, .flags = FIELD_SCHEMA_OR_LIST, .doc = "Schema of the elements of a list."},
    {.name = "allOf",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_json_schema_props,
     .proto = 25,
     .doc = "Schemas that must all match."},
    {.name = "oneOf",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_json_schema_props,
     .proto = 26,
     .doc = "Schemas of which exactly one must match."},
    {.name = "anyOf",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_json_schema_props,
     .proto = 27,
     .doc = "Schemas of which at least one must match."},
    {.name = "not",
     .type = FIELD_OBJECT,
     .object = &type_json_schema_props,
     .proto = 28,
     .doc = "Schema that must not match."},
    {.name = "properties",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_json_schema_props,
     .proto = 29,
     .doc = "Schema of each property."},
    {.name = "additionalProperties",
     .type = FIELD_RAW,
     .proto = 30,
     .flags = FIELD_POINTER | FIELD_SCHEMA_OR_BOOL,
     .doc = "Schema of properties not listed in `properties`, or true."},
    {.name = "patternProperties",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_json_schema_props,
     .proto = 31,
     .doc = "Not allowed."},
    {.name = "dependencies", .type = FIELD_RAW, .shape = FIELD_MAP, .proto = 32, .doc = "Not allowed."},
    {.name = "additionalItems",
     .type = FIELD_RAW,
     .proto = 33,
     .flags = FIELD_POINTER | FIELD_SCHEMA_OR_BOOL,
     .doc = "Not allowed: all items of a list have one schema."},
    {.name = "definitions",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_json_schema_props,
     .proto = 34,
     .doc = "Not allowed: schemas must be inline."},
    {.name = "externalDocs",
     .type = FIELD_OBJECT,
     .object = &type_external_documentation,
     .proto = 35,
     .doc = "A link to external documentation."},
    {.name = "example", .type = FIELD_RAW, .proto = 36, .flags = FIELD_POINTER, .doc = "An example of a value."},
    {.name = "nullable", .type = FIELD_BOOL, .proto = 37, .doc = "Whether null is allowed."},
    {.name = "x-kubernetes-preserve-unknown-fields",
     .type = FIELD_BOOL,
     .proto = 38,
     .flags = FIELD_POINTER,
     .doc = "Whether fields outside the schema are kept."},
    {.name = "x-kubernetes-embedded-resource",
     .type = FIELD_BOOL,
     .proto = 39,
     .doc = "Whether the value is a whole object, with apiVersion, kind and metadata."},
    {.name = "x-kubernetes-int-or-string",
     .type = FIELD_BOOL,
     .proto = 40,
     .doc = "Whether the value is an integer or a string; `type` is then unset."},
    {.name = "x-kubernetes-list-map-keys",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 41,
     .doc = "Fields that identify an item in a list of type map."},
    {.name = "x-kubernetes-list-type",
     .type = FIELD_STRING,
     .proto = 42,
     .flags = FIELD_POINTER,
     .one_of = list_types,
     .doc = "How lists are merged: atomic as a whole, set by value, map by keys."},
    {.name = "x-kubernetes-map-type",
     .type = FIELD_STRING,
     .proto = 43,
     .flags = FIELD_POINTER,
     .one_of = map_types,
     .doc = "How objects are merged: granular by field, atomic as a whole."},
    {.name = "x-kubernetes-validations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_validation_rule,
     .proto = 44,
     .list = LIST_MAP,
     .list_keys = "rule",
     .patch = PATCH_MERGE,
     .merge_key = "rule",
     .doc = "CEL rules that the value must satisfy."},
    {.name = NULL},
};
const struct type type_json_schema_props = {
    .name = "JSONSchemaProps",
    .doc = "The subset of JSON Schema that CRDs may use.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps",
    .fields = fields_json_schema_props,
    .fill = fill_schema,
    .check = check_schema,
};

/* A schema that stands where the table says "any JSON": canonical, with its own defaults. */
static void fill_member(struct json_doc *d, struct json *parent, struct slice key)
{
    struct json *value = json_get_slice(parent, key), *made = NULL;
    if (json_type(value) != JSON_OBJECT || schema_decode(d, &type_json_schema_props, value, NULL, &made, NULL) != 0)
        return; /* of the other shape; wrong types inside are told by check_schema_member */
    schema_default(d, &type_json_schema_props, made);
    json_set_slice(d, parent, key, made);
}

static void fill_schema(struct json_doc *d, struct json *v)
{
    static const char *const members[] = {"items", "additionalProperties", "additionalItems"};
    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        fill_member(d, v, slice_str(members[i]));
}

static void check_rule(struct check *c, const struct json *v)
{
    const struct slice rule = go_trim(json_string_at(v, "rule")), message = json_string_at(v, "messageExpression");
    if (rule.size == 0)
        check_fail_at(c, "rule", CHECK_REQUIRED, NULL, "rule is not specified");
    else if (has_line_break(rule) && json_string_at(v, "message").size == 0)
        check_fail_at(c, "message", CHECK_REQUIRED, NULL, "message must be specified if rule contains line breaks");
    if (message.size > 0 && is_blank(message))
        check_fail_at(c, "messageExpression", CHECK_REQUIRED, NULL, "messageExpression must be non-empty if specified");
}

static void check_pattern(struct check *c, const struct json *v)
{
    char why[256];
    const struct slice pattern = json_string(v);
    struct regex *regex = pattern.size == 0 ? NULL : regex_new(pattern.data, pattern.size, REGEX_LARGE, why, sizeof why);
    if (pattern.size > 0 && regex == NULL)
        check_fail(c, CHECK_INVALID, v, "must be a valid regular expression, but isn't: %s", why);
    regex_free(regex);
}

static void check_forbidden(struct check *c, const struct json *v)
{
    static const struct {
        const char *field, *text;
    } never[] = {
        {"$ref", "$ref is not supported"},
        {"additionalItems", "additionalItems is not supported"},
        {"definitions", "definitions is not supported"},
        {"dependencies", "dependencies is not supported"},
        {"id", "id is not supported"},
        {"patternProperties", "patternProperties is not supported"},
    };
    for (size_t i = 0; i < ARRAY_LEN(never); i++)
        if (json_get(v, never[i].field) != NULL)
            check_fail_at(c, never[i].field, CHECK_FORBIDDEN, NULL, "%s", never[i].text);
    if (json_bool_at(v, "uniqueItems", false))
        check_fail_at(c, "uniqueItems", CHECK_FORBIDDEN, NULL,
                      "uniqueItems cannot be set to true since the runtime complexity becomes quadratic");
    const struct json *rest = json_get(v, "additionalProperties");
    if (rest != NULL && json_type(rest) != JSON_BOOL && json_type(rest) != JSON_OBJECT)
        check_fail_at(c, "additionalProperties", CHECK_INVALID, rest, "boolean or JSON schema expected");
    if (rest != NULL && !json_bool(rest, false) && json_size(json_get(v, "properties")) > 0)
        check_fail_at(c, "additionalProperties", CHECK_FORBIDDEN, NULL,
                      "additionalProperties and properties are mutual exclusive");
}

static void check_list_type(struct check *c, const struct json *v)
{
    struct slice kind = json_string_at(v, "x-kubernetes-list-type");
    bool keyed = json_size(json_get(v, "x-kubernetes-list-map-keys")) > 0;
    if (json_get(v, "x-kubernetes-list-type") != NULL)
        custom_expect_word(c, v, "type", "array", "x-kubernetes-list-type is specified");
    if (json_get(v, "x-kubernetes-map-type") != NULL)
        custom_expect_word(c, v, "type", "object", "x-kubernetes-map-type is specified");
    if (slice_is(kind, "map") && !keyed)
        check_fail_at(c, "x-kubernetes-list-map-keys", CHECK_REQUIRED, NULL,
                      "must not be empty if x-kubernetes-list-type is map");
    if (keyed)
        custom_expect_word(c, v, "x-kubernetes-list-type", "map", "x-kubernetes-list-map-keys is non-empty");
}

/* One of two shapes: a schema that could not be read stands here as it came. */
static void check_schema_member(struct check *c, const struct json *v)
{
    if (json_type(v) != JSON_OBJECT)
        return;
    struct json_doc *d = json_doc_new();
    struct json *made = NULL;
    struct err why;
    if (schema_decode(d, &type_json_schema_props, v, NULL, &made, &why) != 0)
        check_fail(c, CHECK_INVALID, NULL, "%s", why.message);
    else
        schema_check(c, &type_json_schema_props, v);
    json_doc_free(d);
}

/* Of a schema as such, wherever it stands; that it has a type is asked of the structural ones alone (check_structural).
 */
static void check_schema(struct check *c, const struct json *v)
{
    struct slice type = json_string_at(v, "type");
    bool known = type.size == 0;
    for (size_t i = 0; schema_types[i] != NULL; i++)
        known |= slice_is(type, schema_types[i]);
    if (!known)
        check_fail_one_of_at(c, "type", json_get(v, "type"), schema_types);
    check_forbidden(c, v);
    check_list_type(c, v);
    if (json_type(json_get(v, "items")) == JSON_ARRAY)
        check_fail_at(c, "items", CHECK_FORBIDDEN, NULL, "items must be a schema object and not an array");
    static const char *const members[] = {"items", "additionalProperties", "additionalItems"};
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        size_t mark = check_enter(c, members[i]);
        check_schema_member(c, json_get(v, members[i]));
        check_leave(c, mark);
    }
}

/* Every value has a type, but those that say they are an integer or a string, or keep what nobody knows. */
void check_structural(struct check *c, const struct json *v, const char *place)
{
    struct slice type = json_string_at(v, "type");
    bool free = json_bool_at(v, "x-kubernetes-int-or-string", false) ||
                json_bool_at(v, "x-kubernetes-preserve-unknown-fields", false);
    if (type.size == 0 && !free)
        check_fail_at(c, "type", CHECK_REQUIRED, NULL, "must not be empty %s", place);
    if (slice_is(type, "array") && json_get(v, "items") == NULL)
        check_fail_at(c, "items", CHECK_REQUIRED, NULL, "must be specified");
    size_t mark = check_enter(c, "properties");
    struct json_iterator i = json_iterate(json_get(v, "properties"));
    while (json_next(&i)) {
        size_t at = check_enter_key(c, i.key);
        check_structural(c, i.value, "for specified object fields");
        check_leave(c, at);
    }
    check_leave(c, mark);
    if (json_type(json_get(v, "items")) == JSON_OBJECT) {
        mark = check_enter(c, "items");
        check_structural(c, json_get(v, "items"), "for specified array items");
        check_leave(c, mark);
    }
    if (json_type(json_get(v, "additionalProperties")) == JSON_OBJECT) {
        mark = check_enter(c, "additionalProperties");
        check_structural(c, json_get(v, "additionalProperties"), "for specified object fields");
        check_leave(c, mark);
    }
}
