/* The requirements of a structural schema, other than types, that pruning, defaulting and field ownership rely on.
 * The messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "common/cel/regex.h"

static void check_pattern(struct check *c, const struct json *schema)
{
    struct slice pattern = json_string_at(schema, "pattern");
    char why[256];
    if (pattern.size == 0)
        return;
    struct regex *regex = regex_new(pattern.data, pattern.size, why, sizeof why);
    if (regex == NULL)
        check_fail_at(c, "pattern", CHECK_INVALID, json_get(schema, "pattern"),
                      "must be a valid regular expression, but isn't: %s", why);
    regex_free(regex);
}

/* Inside allOf, anyOf, oneOf and not, a schema may only validate. The structure must be declared outside. */
static void check_judging(struct check *c, const struct json *schema, bool may_type)
{
    static const char *const outside[] = {"description",
                                          "type",
                                          "title",
                                          "default",
                                          "additionalProperties",
                                          "nullable",
                                          "x-kubernetes-preserve-unknown-fields",
                                          "x-kubernetes-embedded-resource",
                                          "x-kubernetes-int-or-string",
                                          "x-kubernetes-list-type",
                                          "x-kubernetes-list-map-keys",
                                          "x-kubernetes-map-type"};
    for (size_t i = 0; i < ARRAY_LEN(outside); i++)
        if (json_get(schema, outside[i]) != NULL && !(may_type && strcmp(outside[i], "type") == 0))
            check_fail_at(c, outside[i], CHECK_FORBIDDEN, NULL, "must be empty to be structural");
    check_pattern(c, schema);
    struct json_iterator i = json_iterate(json_get(schema, "properties"));
    size_t mark = check_enter(c, "properties");
    while (json_next(&i)) {
        size_t at = check_enter_key(c, i.key);
        check_judging(c, i.value, false);
        check_leave(c, at);
    }
    check_leave(c, mark);
    mark = check_enter(c, "items");
    if (json_type(json_get(schema, "items")) == JSON_OBJECT)
        check_judging(c, json_get(schema, "items"), false);
    check_leave(c, mark);
}

/* `may_type`: an int-or-string schema may name the two types there. */
static void check_choices(struct check *c, const struct json *schema, bool may_type)
{
    static const char *const lists[] = {"allOf", "anyOf", "oneOf"};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(schema, lists[l]));
        size_t mark = check_enter(c, lists[l]);
        while (json_next(&i)) {
            size_t at = check_enter_index(c, i.position - 1);
            check_judging(c, i.value, may_type && strcmp(lists[l], "anyOf") == 0);
            check_choices(c, i.value, may_type && strcmp(lists[l], "allOf") == 0);
            check_leave(c, at);
        }
        check_leave(c, mark);
    }
    if (json_get(schema, "not") == NULL)
        return;
    size_t mark = check_enter(c, "not");
    check_judging(c, json_get(schema, "not"), false);
    check_choices(c, json_get(schema, "not"), false);
    check_leave(c, mark);
}

static void check_marks(struct check *c, const struct json *schema)
{
    static const char keeps[] = "x-kubernetes-preserve-unknown-fields";
    struct slice type = json_string_at(schema, "type");
    if (custom_embeds(schema) && !slice_is(type, "object"))
        check_fail_text_at(c, "type", CHECK_INVALID, type, "must be object if x-kubernetes-embedded-resource is true");
    if (custom_embeds(schema) && !custom_keeps(schema) && json_size(json_get(schema, "properties")) == 0)
        check_fail_at(
            c, "properties", CHECK_REQUIRED, NULL,
            "must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields");
    if (json_type(json_get(schema, keeps)) == JSON_BOOL && !custom_keeps(schema))
        check_fail_at(c, keeps, CHECK_INVALID, json_get(schema, keeps), "must be true or undefined");
}

/* A default must be a valid value. */
static void check_default(struct check *c, const struct json *schema)
{
    const struct json *value = json_get(schema, "default");
    struct custom_compiled compiled = {.arena = {0}};
    if (value == NULL)
        return;
    struct json_doc *d = json_doc_new();
    struct json *filled = json_copy(d, value);
    size_t mark = check_enter(c, "default"), before = c->value;
    c->value = c->path.size;
    custom_default(d, schema, filled, false);
    custom_validate(&compiled, schema, c, filled, NULL, false);
    check_leave(c, mark);
    c->value = before;
    custom_compiled_release(&compiled);
    json_doc_free(d);
}

/* Every element of a keyed list must have its keys. */
static void check_keys(struct check *c, const struct json *schema)
{
    const struct json *items = json_get(schema, "items"), *properties = json_get(items, "properties");
    struct json_iterator i = json_iterate(json_get(schema, "x-kubernetes-list-map-keys"));
    while (json_next(&i)) {
        const struct json *property = json_get_slice(properties, json_string(i.value));
        struct json_iterator r = json_iterate(json_get(items, "required"));
        bool there = json_get(property, "default") != NULL;
        while (!there && json_next(&r))
            there = json_equal(r.value, i.value);
        if (property == NULL) {
            size_t mark = check_enter(c, "x-kubernetes-list-map-keys"), at = check_enter_index(c, i.position - 1);
            check_fail(c, CHECK_INVALID, i.value, "entries must all be names of item properties");
            check_leave(c, at);
            check_leave(c, mark);
        } else if (!there) {
            size_t mark = check_enter(c, "items.properties"), at = check_enter_key(c, json_string(i.value));
            check_fail_at(
                c, "default", CHECK_REQUIRED, NULL,
                "this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property");
            check_leave(c, at);
            check_leave(c, mark);
        }
    }
}

/* Members are correlated by name, and list elements only by their keys. */
static bool keeps_parts(const struct json *schema)
{
    return !slice_is(json_string_at(schema, "type"), "array") ||
           slice_is(json_string_at(schema, "x-kubernetes-list-type"), "map");
}

static void check_schema(struct check *c, const struct json *schema, bool root, struct custom_scope scope)
{
    check_marks(c, schema);
    check_choices(c, schema, custom_int_or_string(schema));
    check_pattern(c, schema);
    check_keys(c, schema);
    check_default(c, schema);
    custom_rules_check(c, schema, root, &scope);
    char *apart = scope.apart == NULL && !keeps_parts(schema) ? mem_strdup(c->path.data) : NULL;
    scope.apart = apart != NULL ? apart : scope.apart;
    scope.repeats = custom_costs_below(schema, scope.repeats);
    struct json_iterator i = json_iterate(json_get(schema, "properties"));
    size_t mark = check_enter(c, "properties");
    while (json_next(&i)) {
        size_t at = check_enter_key(c, i.key);
        check_schema(c, i.value, false, scope);
        check_leave(c, at);
    }
    check_leave(c, mark);
    for (size_t k = 0; k < 2; k++) {
        const char *name = k == 0 ? "items" : "additionalProperties";
        mark = check_enter(c, name);
        if (json_type(json_get(schema, name)) == JSON_OBJECT)
            check_schema(c, json_get(schema, name), false, scope);
        check_leave(c, mark);
    }
    mem_free(apart);
}

void custom_schema_check(struct check *c, const struct json *schema)
{
    struct custom_costs costs = {.root = c->path.size};
    check_schema(c, schema, true, (struct custom_scope){.costs = &costs, .repeats = 1});
    custom_costs_end(&costs, c);
}
