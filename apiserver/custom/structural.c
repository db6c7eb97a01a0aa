/* The requirements of a structural schema, other than types, that pruning, defaulting and field ownership rely on.
 * The messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/lookup.h"

#define KEEPS "x-kubernetes-preserve-unknown-fields"
#define EMBEDS "x-kubernetes-embedded-resource"
#define KEYS "x-kubernetes-list-map-keys"

void custom_expect_word(struct check *c, const struct json *schema, const char *keyword, const char *value,
                        const char *cause)
{
    const struct slice word = json_string_at(schema, keyword);
    if (!slice_is(word, value))
        check_fail_at(c, keyword, word.size == 0 ? CHECK_REQUIRED : CHECK_INVALID, json_get(schema, keyword),
                      "must be %s if %s", value, cause);
}

static void check_marks(struct check *c, const struct json *schema)
{
    static const char *const marks[] = {KEEPS, EMBEDS};
    for (size_t i = 0; i < ARRAY_LEN(marks) && custom_int_or_string(schema); i++)
        if (json_bool_at(schema, marks[i], false))
            check_fail_at(c, marks[i], CHECK_INVALID, json_get(schema, marks[i]),
                          "must be false if x-kubernetes-int-or-string is true");
    if (json_type(json_get(schema, KEEPS)) == JSON_BOOL && !custom_keeps(schema))
        check_fail_at(c, KEEPS, CHECK_INVALID, json_get(schema, KEEPS), "must be true or undefined");
    if (json_get(schema, "$schema") != NULL)
        check_fail_text(c, CHECK_INVALID, SLICE(""), "OpenAPIV3Schema 'schema' is not supported");
}

static void check_embedding(struct check *c, const struct json *schema, const struct custom_scope *scope)
{
    custom_expect_word(c, schema, "type", "object", EMBEDS " is true");
    if (!custom_keeps(schema) && json_size(json_get(schema, "properties")) == 0)
        check_fail_at(c, "properties", CHECK_REQUIRED, NULL, "must not be empty if " EMBEDS " is true without " KEEPS);
    if (json_get(schema, "additionalProperties") != NULL)
        check_fail_at(c, "additionalProperties", CHECK_FORBIDDEN, NULL, "must not be used if " EMBEDS " is set");
    if (scope->in_meta)
        check_fail_at(c, EMBEDS, CHECK_FORBIDDEN, NULL, "must not be used inside of resource meta");
}

/* A default must be a valid value as it is written, without the defaults of its members. */
static void check_default(struct check *c, const struct json *schema, const struct custom_scope *scope)
{
    const struct json *value = json_get(schema, "default");
    struct custom_compiled compiled = {.metadata = NULL};
    if (value == NULL)
        return;
    const size_t mark = check_enter(c, "default"), before = c->value;
    c->value = c->path.size;
    if (scope->no_defaults != NULL) {
        check_fail(c, CHECK_FORBIDDEN, NULL, "must not be set %s", scope->no_defaults);
    } else if (!scope->in_map) {
        if (!scope->in_meta && custom_has_unknown(schema, value))
            check_fail(c, CHECK_INVALID, value, "must not have unknown fields");
        custom_validate(&compiled, schema, c, value, NULL, false);
    }
    check_leave(c, mark);
    c->value = before;
    custom_compiled_release(&compiled);
}

static void check_key(struct check *c, const struct json *property, bool required)
{
    const struct slice type = json_string_at(property, "type");
    if (slice_is(type, "array") || slice_is(type, "object"))
        check_fail_text_at(c, "type", CHECK_INVALID, type,
                           "must be a scalar type if parent array's x-kubernetes-list-type is map");
    if (!required && json_get(property, "default") == NULL)
        check_fail_at(c, "default", CHECK_REQUIRED, NULL,
                      "this property is in " KEYS ", so it must have a default or be a required property");
    if (json_bool_at(property, "nullable", false))
        check_fail_at(c, "nullable", CHECK_FORBIDDEN, NULL, "this property is in " KEYS ", so it cannot be nullable");
}

/* Every element of a keyed list must have its keys. */
static void check_keys(struct check *c, const struct json *keys, const struct json *items)
{
    struct names seen = {.count = 0};
    struct values required;
    if (!slice_is(json_string_at(items, "type"), "object")) {
        check_fail_text_at(c, "items.type", CHECK_INVALID, json_string_at(items, "type"),
                           "must be object if parent array's x-kubernetes-list-type is map");
        return;
    }
    values_init(&required, json_get(items, "required"));
    for (struct json_iterator i = json_iterate(keys); json_next(&i);) {
        const struct json *property = json_get_slice(json_get(items, "properties"), json_string(i.value));
        if (!names_add(&seen, json_string(i.value))) {
            check_fail_at(c, KEYS, CHECK_INVALID, keys, "must not contain duplicate entries");
        } else if (property == NULL) {
            check_fail_at(c, KEYS, CHECK_INVALID, keys, "entries must all be names of item properties");
        } else {
            const size_t mark = check_enter_entry(c, "items.properties", json_string(i.value));
            check_key(c, property, values_have(&required, i.value));
            check_leave(c, mark);
        }
    }
    values_release(&required);
    names_release(&seen);
}

/* The elements of a set are compared whole, so they cannot have several owners. */
static void check_set_items(struct check *c, const struct json *items)
{
    const struct slice type = json_string_at(items, "type");
    const bool list = slice_is(type, "array");
    const struct json *mark = json_get(items, list ? "x-kubernetes-list-type" : "x-kubernetes-map-type");
    if ((list ? mark != NULL : slice_is(type, "object")) && !slice_is(json_string(mark), "atomic"))
        check_fail_at(c, list ? "items.x-kubernetes-list-type" : "items.x-kubernetes-map-type", CHECK_INVALID, mark,
                      "must be atomic as item of a list with x-kubernetes-list-type=set");
}

static void check_list(struct check *c, const struct json *schema)
{
    const struct slice kind = json_string_at(schema, "x-kubernetes-list-type");
    const struct json *items = json_get(schema, "items");
    if (json_type(items) != JSON_OBJECT || !(slice_is(kind, "set") || slice_is(kind, "map")))
        return;
    if (json_bool_at(items, "nullable", false))
        check_fail_at(c, "items.nullable", CHECK_FORBIDDEN, NULL,
                      "cannot be nullable when x-kubernetes-list-type is %.*s", SLICE_ARGS(kind));
    if (slice_is(kind, "set"))
        check_set_items(c, items);
    else
        check_keys(c, json_get(schema, KEYS), items);
}

/* Members are correlated by name, and list elements only by their keys. */
static bool keeps_parts(const struct json *schema)
{
    return !slice_is(json_string_at(schema, "type"), "array") ||
           slice_is(json_string_at(schema, "x-kubernetes-list-type"), "map");
}

static void check_schema(struct check *c, const struct json *schema, bool root, struct custom_scope scope);

/* apiVersion, kind or metadata of the root or of an embedded object. */
static void check_meta(struct check *c, struct slice name, const struct json *schema, bool root,
                       struct custom_scope scope)
{
    const char *type = slice_is(name, "metadata") ? "object" : "string";
    SCOPED_TEXT char *reason = mem_printf("in top-level %.*s", SLICE_ARGS(name));
    if (!slice_is(json_string_at(schema, "type"), type))
        check_fail_text_at(c, "type", CHECK_INVALID, json_string_at(schema, "type"), "must be %s", type);
    scope.in_meta = true;
    scope.no_defaults = root ? reason : scope.no_defaults;
    check_schema(c, schema, false, scope);
}

static void check_children(struct check *c, const struct json *schema, bool root, struct custom_scope scope)
{
    for (struct json_iterator i = json_iterate(json_get(schema, "properties")); json_next(&i);) {
        const size_t at = check_enter_entry(c, "properties", i.key);
        if ((root || custom_embeds(schema)) && custom_is_meta(i.key))
            check_meta(c, i.key, i.value, root, scope);
        else
            check_schema(c, i.value, false, scope);
        check_leave(c, at);
    }
    size_t mark = check_enter(c, "items");
    if (json_type(json_get(schema, "items")) == JSON_OBJECT)
        check_schema(c, json_get(schema, "items"), false, scope);
    check_leave(c, mark);
    scope.in_map = true;
    if (scope.in_meta)
        scope.no_defaults = "inside additionalProperties applying to object metadata";
    mark = check_enter(c, "additionalProperties");
    if (custom_rest(schema) != NULL)
        check_schema(c, custom_rest(schema), false, scope);
    check_leave(c, mark);
}

static void check_schema(struct check *c, const struct json *schema, bool root, struct custom_scope scope)
{
    check_marks(c, schema);
    if (custom_embeds(schema))
        check_embedding(c, schema, &scope);
    custom_junctors_check(c, schema);
    check_list(c, schema);
    check_default(c, schema, &scope);
    custom_rules_check(c, schema, root, &scope);
    SCOPED_TEXT char *apart = scope.apart == NULL && !keeps_parts(schema) ? mem_strdup(c->path.data) : NULL;
    scope.apart = apart != NULL ? apart : scope.apart;
    scope.repeats = custom_costs_below(schema, scope.repeats);
    check_children(c, schema, root, scope);
}

void custom_schema_check(struct check *c, const struct json *schema)
{
    struct custom_costs costs = {.root = c->path.size};
    if (json_get(schema, "additionalProperties") != NULL)
        check_fail_at(c, "additionalProperties", CHECK_FORBIDDEN, NULL, "must not be used at the root");
    if (json_bool_at(schema, "nullable", false))
        check_fail_at(c, "nullable", CHECK_FORBIDDEN, NULL, "nullable cannot be true at the root");
    custom_junctors_check_root(c, schema);
    check_schema(c, schema, true, (struct custom_scope){.costs = &costs, .repeats = 1});
    custom_costs_end(&costs, c);
}
