/* Validates a value against its schema, with Kubernetes' messages. Unchanged values are not validated again, so that
 * a schema may become stricter (KEP-4008). CEL rules run in a second pass, once the types are correct. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "common/cel/cel.h"
#include "common/cel/regex.h"
#include "common/work_budget.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define BUDGET_OF_OBJECT ((uint64_t)10 * CEL_COST_MAX) /* cost of all rules together, as in Kubernetes */

struct validator {
    struct custom_compiled *compiled;
    struct check *c;
    struct custom_budget *budget; /* set in the second pass, which runs only CEL rules; NULL in the first */
    bool unchanged;               /* the value is inside of one that the update leaves as it was */
};

static void validate_value(const struct validator *j, const struct json *schema, const struct json *v,
                           const struct json *old, bool root);

static const char *place(const struct check *c)
{
    if (c->path.size <= c->value)
        return "";
    const char *at = c->path.data + c->value;
    return at + (c->value > 0 && *at == '.');
}

static double number_of(const struct json *v)
{
    struct slice text = json_number_text(v);
    char digits[64];
    (void)snprintf(digits, sizeof digits, "%.*s",
                   SLICE_ARGS(text)); /* further digits change nothing that a double holds */
    return strtod(digits, NULL);
}

static bool is_whole(const struct json *v)
{
    int64_t n;
    return json_int(v, &n);
}

static const char *type_word(const struct json *v)
{
    switch (json_type(v)) {
    case JSON_BOOL: return "boolean";
    case JSON_NUMBER: return is_whole(v) ? "integer" : "number";
    case JSON_STRING: return "string";
    case JSON_ARRAY: return "array";
    case JSON_OBJECT: return "object";
    default: return "null";
    }
}

static void fail_type(struct check *c, const char *wanted, const char *got)
{
    char shown[64];
    (void)snprintf(shown, sizeof shown, "\"%s\"", got); /* one of a few words */
    check_fail_shown(c, "", CHECK_TYPE, shown, "%s in body must be of type %s: \"%s\"", place(c), wanted, got);
}

/* These errors have the path only in their message. */
static void fail_without_path(struct check *c, const char *message)
{
    struct buf path = c->path;
    c->path = (struct buf){0};
    check_fail_text_at(c, "<nil>", CHECK_INVALID, SLICE(""), "%s", message);
    buf_release(&c->path);
    c->path = path;
}

static void fail_fraction(struct check *c, struct slice format)
{
    SCOPED_TEXT char *message =
        format.size == 0
            ? mem_printf("Checked value must be of type integer (default format) in %s", place(c))
            : mem_printf("Checked value must be of type integer with format %.*s in %s", SLICE_ARGS(format), place(c));
    fail_without_path(c, message);
}

/* Returns false if the value cannot be validated further. */
static bool validate_type(struct check *c, const struct json *schema, const struct json *v)
{
    struct slice type = json_string_at(schema, "type");
    const char *got = type_word(v);
    if (json_type(v) == JSON_NULL && json_bool_at(schema, "nullable", false))
        return false;
    if (custom_int_or_string(schema)) {
        bool either = strcmp(got, "integer") == 0 || strcmp(got, "string") == 0;
        if (!either)
            fail_type(c, "integer,string", got);
        return either;
    }
    bool fits = type.size == 0 || slice_is(type, got) || (slice_is(type, "number") && strcmp(got, "integer") == 0);
    if (!fits)
        fail_type(c, type.data, got);
    if (!fits && strcmp(got, "number") == 0 && slice_is(type, "integer"))
        fail_fraction(c, json_string_at(schema, "format"));
    return fits;
}

void custom_enum_free(void *values)
{
    values_release(values);
    mem_free(values);
}

static bool enum_has(struct custom_compiled *compiled, const struct json *allowed, const struct json *v)
{
    const struct slice key = slice_of(&allowed, sizeof(struct json *));
    struct values *values = shared_map_get(&compiled->enums, key);
    if (values == NULL) {
        values = NEW(struct values);
        values_init(values, allowed);
        values = shared_map_add(&compiled->enums, key, values, custom_enum_free);
    }
    return values_have(values, v);
}

static void validate_enum(const struct validator *j, const struct json *allowed, const struct json *v)
{
    struct buf list = {0};
    struct json_iterator i = json_iterate(allowed);
    if (json_size(allowed) == 0 || j->c->count == CHECK_ERRORS_MAX || j->c->bytes >= CHECK_BYTES_MAX ||
        enum_has(j->compiled, allowed, v))
        return;
    while (json_next(&i)) {
        SCOPED(buf_release) struct buf text = {0};
        if (json_type(i.value) == JSON_STRING)
            buf_append_slice(&text, json_string(i.value));
        else
            json_print(i.value, &text);
        buf_append_str(&list, i.position == 1 ? "" : ", ");
        json_print_string(buf_slice(&text), &list);
    }
    check_fail(j->c, CHECK_NOT_SUPPORTED, v, "supported values: %.*s", SLICE_ARGS(buf_slice(&list)));
    buf_release(&list);
}

/* One such value would keep a typed client from decoding a whole list. */
static void validate_range(struct check *c, const struct json *schema, double n)
{
    const struct slice type = json_string_at(schema, "type"), format = json_string_at(schema, "format");
    const bool overflows = slice_is(type, "integer")
                               ? slice_is(format, "int32") && (n < INT32_MIN || n > INT32_MAX)
                               : slice_is(type, "number") && slice_is(format, "float") && fabs(n) > (double)FLT_MAX;
    if (!overflows)
        return;
    SCOPED_TEXT char *message = mem_printf("Checked value must be of type %.*s with format %.*s in %s",
                                           SLICE_ARGS(type), SLICE_ARGS(format), place(c));
    fail_without_path(c, message);
}

/* Fractions get a tolerance. */
static void validate_multiple(struct check *c, const struct json *step, const struct json *v)
{
    int64_t whole, divisor;
    const double n = number_of(v);
    const bool is_near = fabs(remainder(n, number_of(step))) <= 1e-9 * fmax(1, fabs(n));
    if (!is_near || (json_int(v, &whole) && json_int(step, &divisor) && whole % divisor != 0))
        check_fail(c, CHECK_INVALID, v, "%s in body should be a multiple of %.*s", place(c),
                   SLICE_ARGS(json_number_text(step)));
}

static void validate_number(struct check *c, const struct json *schema, const struct json *v)
{
    const struct json *max = json_get(schema, "maximum"), *min = json_get(schema, "minimum"),
                      *step = json_get(schema, "multipleOf");
    bool below = json_bool_at(schema, "exclusiveMaximum", false),
         above = json_bool_at(schema, "exclusiveMinimum", false);
    double n = number_of(v);
    if (max != NULL && (below ? n >= number_of(max) : n > number_of(max)))
        check_fail(c, CHECK_INVALID, v, "%s in body should be less than %s%.*s", place(c), below ? "" : "or equal to ",
                   SLICE_ARGS(json_number_text(max)));
    if (min != NULL && (above ? n <= number_of(min) : n < number_of(min)))
        check_fail(c, CHECK_INVALID, v, "%s in body should be greater than %s%.*s", place(c),
                   above ? "" : "or equal to ", SLICE_ARGS(json_number_text(min)));
    if (step != NULL && number_of(step) > 0)
        validate_multiple(c, step, v);
    if (fabs(n) > INT32_MAX)
        validate_range(c, schema, n);
}

void custom_pattern_free(void *regex) { regex_free(regex); }

bool custom_pattern_matches(struct custom_compiled *compiled, struct slice pattern, struct slice text)
{
    char why[256];
    struct regex *regex = shared_map_get(&compiled->patterns, pattern);
    if (regex == NULL) {
        regex = regex_new(pattern.data, pattern.size, REGEX_LARGE, why, sizeof why);
        if (regex == NULL) /* from an older release, or beyond the request's budget, which voids the validation */
            return true;
        regex = shared_map_add(&compiled->patterns, pattern, regex, custom_pattern_free);
    }
    return !work_budget_spend(work_budget_current(), regex_search_work(regex, text.size), 0) ||
           regex_matches(regex, text.data, text.size);
}

static void validate_text(const struct validator *j, const struct json *schema, const struct json *v)
{
    struct slice text = json_string(v), pattern = json_string_at(schema, "pattern");
    int64_t max = json_int_at(schema, "maxLength", INT64_MAX), min = json_int_at(schema, "minLength", 0);
    int64_t length = (int64_t)cel_text_length(text);
    if (length > max)
        check_fail(j->c, CHECK_TOO_LONG, NULL, "may not be more than %lld bytes", (long long)max);
    else if (length < min)
        check_fail(j->c, CHECK_INVALID, v, "%s in body should be at least %lld chars long", place(j->c),
                   (long long)min);
    else if (pattern.size > 0 && !custom_pattern_matches(j->compiled, pattern, text))
        check_fail(j->c, CHECK_INVALID, v, "%s in body should match '%.*s'", place(j->c), SLICE_ARGS(pattern));
    struct slice format = json_string_at(schema, "format");
    if (format.size > 0 && !custom_format_fits(j->compiled, format, text))
        check_fail(j->c, CHECK_TYPE, v, "%s in body must be of type %.*s: \"%.*s\"", place(j->c), SLICE_ARGS(format),
                   (int)MIN(text.size, (size_t)256), text.data);
}

static void validate_size(struct check *c, const struct json *schema, const struct json *v, const char *max,
                          const char *min, const char *what)
{
    int64_t size = (int64_t)json_size(v), most = json_int_at(schema, max, INT64_MAX),
            least = json_int_at(schema, min, 0);
    char shown[24];
    (void)snprintf(shown, sizeof shown, "%lld", (long long)size); /* fits */
    if (size > most)
        check_fail_shown(c, "", CHECK_TOO_MANY, shown, "must have at most %lld item%s", (long long)most,
                         most == 1 ? "" : "s");
    if (size < least)
        check_fail_shown(c, "", CHECK_INVALID, shown, "%s in body should have at least %lld %s", place(c),
                         (long long)least, what);
}

/* ---- allOf, anyOf, oneOf, not ---- */

/* The number of errors that a value has against another schema. */
static size_t complaints(const struct validator *j, const struct json *schema, const struct json *v, struct check *ret)
{
    *ret = (struct check){.count = 0};
    buf_append_slice(&ret->path, buf_slice(&j->c->path));
    validate_value(&(struct validator){.compiled = j->compiled, .c = ret}, schema, v, NULL, false);
    return ret->count;
}

static void fail_choice(struct check *c, const char *format, const char *more)
{
    SCOPED_TEXT char *message = mem_printf("\"%s\" %s%s", c->path.size == 0 ? "" : c->path.data, format, more);
    fail_without_path(c, message);
}

/* Counts the schemas that match. If fewer than `wanted` match, reports the errors of the closest one. */
static size_t count_holding(const struct validator *j, const struct json *list, const struct json *v, bool reports)
{
    struct check nearest = {.count = 0};
    struct json_iterator i = json_iterate(list);
    size_t holding = 0;
    while (json_next(&i)) {
        struct check own;
        size_t n = complaints(j, i.value, v, &own);
        holding += n == 0 ? 1 : 0;
        bool nearer = n > 0 && (nearest.count == 0 || n < nearest.count);
        check_clear(nearer ? &nearest : &own);
        if (nearer)
            nearest = own;
    }
    if (reports && holding == 0)
        check_take(j->c, &nearest);
    check_clear(&nearest);
    return holding;
}

static void validate_choices(const struct validator *j, const struct json *schema, const struct json *v)
{
    const struct json *all = json_get(schema, "allOf"), *any = json_get(schema, "anyOf"),
                      *one = json_get(schema, "oneOf"), *negated = json_get(schema, "not");
    char found[48];
    struct json_iterator i = json_iterate(all);
    while (json_next(&i))
        validate_value(&(struct validator){.compiled = j->compiled, .c = j->c}, i.value, v, NULL, false);
    if (json_size(any) > 0 && count_holding(j, any, v, true) == 0)
        fail_choice(j->c, "must validate at least one schema (anyOf)", "");
    size_t ones = json_size(one) == 0 ? 1 : count_holding(j, one, v, true);
    (void)snprintf(found, sizeof found, ones == 0 ? "Found none valid" : "Found %zu valid alternatives",
                   ones); /* fits */
    if (ones != 1)
        fail_choice(j->c, "must validate one and only one schema (oneOf). ", found);
    struct check own;
    if (negated != NULL && complaints(j, negated, v, &own) == 0)
        fail_choice(j->c, "must not validate the schema (not)", "");
    if (negated != NULL)
        check_clear(&own);
}

/* ---- what is inside ---- */

/* The keys of an element of a list of type map, as text. */
static void key_text(const struct json *schema, const struct json *element, struct buf *out)
{
    struct json_iterator i = json_iterate(json_get(schema, "x-kubernetes-list-map-keys"));
    buf_reset(out);
    while (json_next(&i)) {
        const struct json *value = json_get_slice(element, json_string(i.value));
        if (value == NULL)
            value = json_get(json_get_slice(json_at(schema, "items.properties"), json_string(i.value)), "default");
        if (value == NULL) /* reported as a missing required field */
            continue;
        buf_printf(out, "%s\"%.*s\":", out->size == 0 ? "{" : ",", SLICE_ARGS(json_string(i.value)));
        json_print(value, out);
    }
    buf_append_str(out, out->size == 0 ? "{}" : "}");
}

/* `keys` is NULL for a set. */
static void fail_duplicate(struct check *c, const struct json *value, const char *keys)
{
    if (keys == NULL)
        check_fail(c, CHECK_DUPLICATE, value, "%s", "");
    else
        check_fail_shown(c, "", CHECK_DUPLICATE, keys, "%s", "");
}

static void validate_items(const struct validator *j, const struct json *schema, const struct json *v,
                           const struct json *old)
{
    struct slice kind = json_string_at(schema, "x-kubernetes-list-type");
    bool keyed = slice_is(kind, "map"), set = slice_is(kind, "set");
    const struct json *items = json_get(schema, "items");
    SCOPED(map_release) struct map before = {0}, seen = {0};
    SCOPED(buf_release) struct buf key = {0};
    struct json_iterator i = json_iterate(old);
    bool had_duplicates = false; /* then the list's type is newer than the list, which may keep them */
    while ((keyed || set) && json_next(&i)) {
        buf_reset(&key);
        if (keyed)
            key_text(schema, i.value, &key);
        else
            value_text(i.value, &key);
        had_duplicates |= map_put(&before, buf_slice(&key), i.value) != NULL; /* the last duplicate wins */
    }
    i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = check_enter_index(j->c, i.position - 1);
        buf_reset(&key);
        if (keyed)
            key_text(schema, i.value, &key);
        else if (set)
            value_text(i.value, &key);
        validate_value(j, items, i.value, keyed ? map_get(&before, buf_slice(&key)) : NULL, false);
        if (j->budget == NULL && (keyed || set) && !had_duplicates && map_put(&seen, buf_slice(&key), i.value) != NULL)
            fail_duplicate(j->c, i.value, keyed ? key.data : NULL);
        check_leave(j->c, mark);
    }
}

static void validate_required(struct check *c, const struct json *schema, const struct json *have)
{
    struct json_iterator i = json_iterate(json_get(schema, "required"));
    while (json_next(&i))
        if (json_get_slice(have, json_string(i.value)) == NULL)
            check_fail_at(c, json_string(i.value).data, CHECK_REQUIRED, NULL, "%s", "");
}

/* False if the member is not a string with content. */
static bool validate_embedded_word(struct check *c, const struct json *object, const char *name)
{
    const struct json *v = json_get(object, name);
    if (json_string(v).size > 0)
        return true;
    check_fail_at(c, name, v == NULL ? CHECK_REQUIRED : CHECK_INVALID, v, "%s",
                  v == NULL || json_type(v) == JSON_STRING ? "must not be empty" : "must be a string");
    return false;
}

static void validate_embedded_metadata(struct check *c, const struct type *type, const struct json *v)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *decoded = NULL;
    struct err why;
    const struct slice name = json_string_at(v, "name"), namespace = json_string_at(v, "namespace");
    const size_t mark = check_enter(c, "metadata");
    if (schema_decode(d, type, v, NULL, &decoded, &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
    else
        schema_check(c, type, decoded);
    if (name.size > 0 && name_check_path_segment(name, &why) != 0)
        check_fail_text_at(c, "name", CHECK_INVALID, name, "%s", why.message);

    if (namespace.size > 0 && name_check_label(namespace, &why) != 0)
        check_fail_text_at(c, "namespace", CHECK_INVALID, namespace, "%s", why.message);
    check_leave(c, mark);
}

static void validate_embedded(const struct validator *j, const struct json *v)
{
    const struct slice version = json_string_at(v, "apiVersion"), kind = json_string_at(v, "kind");
    struct slice rest = version;
    struct err why;
    if (validate_embedded_word(j->c, v, "apiVersion")) {
        (void)slice_cut(&rest, '/'); /* the group */
        if (slice_find(rest, '/') < rest.size)
            check_fail_text_at(j->c, "apiVersion", CHECK_INVALID, version, "unexpected GroupVersion string: %.*s",
                               SLICE_ARGS(version));
    }
    if (validate_embedded_word(j->c, v, "kind") && kind_name_check(kind, &why) != 0)
        check_fail_text_at(j->c, "kind", CHECK_INVALID, kind, "%s", why.message);
    if (j->compiled->metadata != NULL && json_type(json_get(v, "metadata")) > JSON_NULL)
        validate_embedded_metadata(j->c, j->compiled->metadata, json_get(v, "metadata"));
}

static void validate_members(const struct validator *j, const struct json *schema, const struct json *v,
                             const struct json *old, bool root)
{
    const struct json *rest = custom_rest(schema);
    struct json_iterator i = json_iterate(v);
    const struct json *properties = json_get(schema, "properties");
    const bool closed = j->budget == NULL && !json_bool_at(schema, "additionalProperties", true);
    while (json_next(&i)) {
        const struct json *property = json_get_slice(properties, i.key);
        const struct json *own = property != NULL ? property : rest;
        if (own == NULL && closed)
            check_fail_text(j->c, CHECK_INVALID, i.key, "%s.%.*s in body is a forbidden property", place(j->c),
                            SLICE_ARGS(i.key));
        if (own == NULL || (root && custom_is_meta(i.key) && !slice_is(i.key, "metadata")))
            continue;
        SCOPED_TEXT char *name = mem_slice_dup(i.key);
        size_t mark = j->budget != NULL && property == NULL ? check_enter_key(j->c, i.key) : check_enter(j->c, name);
        validate_value(j, own, i.value, json_get_slice(old, i.key), false);
        check_leave(j->c, mark);
    }
}

/* Validates the value itself, without its children. */
static void validate_itself(const struct validator *j, const struct json *schema, const struct json *v)
{
    validate_enum(j, json_get(schema, "enum"), v);
    switch (json_type(v)) {
    case JSON_NUMBER: validate_number(j->c, schema, v); break;
    case JSON_STRING: validate_text(j, schema, v); break;
    case JSON_ARRAY: validate_size(j->c, schema, v, "maxItems", "minItems", "items"); break;
    case JSON_OBJECT:
        validate_size(j->c, schema, v, "maxProperties", "minProperties", "properties");
        validate_required(j->c, schema, v);
        if (custom_embeds(schema))
            validate_embedded(j, v);
        break;
    default: break;
    }
    validate_choices(j, schema, v);
}

/* Such a write cannot repair the rest of the object, as when the schema requires a new member at its root. */
static bool writes_status(const struct check *c)
{
    return c->subresource != NULL && strcmp(c->subresource, "status") == 0;
}

static void validate_value(const struct validator *j, const struct json *schema, const struct json *v,
                           const struct json *old, bool root)
{
    const bool rules = j->budget != NULL;
    struct validator inner = *j;
    inner.unchanged = j->unchanged || (old != NULL && json_equal(v, old));
    if (schema == NULL || (!rules && (inner.unchanged || !validate_type(j->c, schema, v))))
        return;
    if (!rules && !(root && writes_status(j->c)))
        validate_itself(j, schema, v);
    if (rules && json_type(v) != JSON_NULL)
        custom_rules_validate(j->compiled, schema, j->c,
                              &(struct custom_change){v, json_type(old) == JSON_NULL ? NULL : old, inner.unchanged},
                              root, j->budget);
    if (json_type(v) == JSON_OBJECT)
        validate_members(&inner, schema, v, old, root);
    if (json_type(v) == JSON_ARRAY)
        validate_items(&inner, schema, v, old);
}

static bool has_rules(const struct json *schema)
{
    struct json_iterator i = json_iterate(json_get(schema, "properties"));
    bool found = json_size(json_get(schema, "x-kubernetes-validations")) > 0;
    while (!found && json_next(&i))
        found = has_rules(i.value);
    return found || (json_type(json_get(schema, "items")) == JSON_OBJECT && has_rules(json_get(schema, "items"))) ||
           (custom_rest(schema) != NULL && has_rules(custom_rest(schema)));
}

/* After such an error, a CEL rule could get a value of the wrong type. */
static bool blocks_rules(const struct check *c, size_t first)
{
    for (size_t i = first; i < c->count; i++)
        if (c->errors[i].kind != CHECK_INVALID && c->errors[i].kind != CHECK_DUPLICATE &&
            c->errors[i].kind != CHECK_FORBIDDEN)
            return true;
    return false;
}

void custom_validate(struct custom_compiled *compiled, const struct json *schema, struct check *c, const struct json *v,
                     const struct json *old, bool root)
{
    struct custom_budget budget = {.left = BUDGET_OF_OBJECT};
    size_t before = c->count;
    validate_value(&(struct validator){.compiled = compiled, .c = c}, schema, v, old, root);
    if (compiled->rules_are == RULES_UNKNOWN)
        compiled->rules_are = has_rules(schema) ? RULES_THERE : RULES_NONE;
    if (compiled->rules_are == RULES_NONE)
        return;
    if (!blocks_rules(c, before)) {
        validate_value(&(struct validator){.compiled = compiled, .c = c, .budget = &budget}, schema, v, old, root);
        return;
    }
    struct buf path = c->path;
    c->path = (struct buf){0};
    check_fail_at(
        c, "<nil>", CHECK_INVALID, NULL,
        "some validation rules were not checked because the object was invalid; correct the existing errors to "
        "complete validation");
    buf_release(&c->path);
    c->path = path;
}

void custom_validate_unchanged(struct custom_compiled *compiled, const struct json *schema, struct check *c,
                               const struct json *v, const struct json *old)
{
    struct custom_budget budget = {.left = BUDGET_OF_OBJECT, .warns = true};
    if (compiled->rules_are == RULES_THERE) /* custom_validate has run */
        validate_value(&(struct validator){.compiled = compiled, .c = c, .budget = &budget}, schema, v, old, true);
}
