/* Prints JSON values in Go's notation. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "common/mem.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static void map_text(const struct json *v, struct buf *out)
{
    struct sorted_member *members = members_sorted(v);
    buf_append_str(out, "map[");
    for (size_t k = 0; k < json_size(v); k++) {
        buf_printf(out, "%s%.*s:", k == 0 ? "" : " ", SLICE_ARGS(members[k].key));
        go_text(members[k].value, out);
    }
    buf_append_char(out, ']');
    mem_free(members);
}

void go_text(const struct json *v, struct buf *out)
{
    switch (json_type(v)) {
    case JSON_NONE:
    case JSON_NULL: buf_append_str(out, "<nil>"); break;
    case JSON_STRING: buf_append_slice(out, json_string(v)); break;
    case JSON_OBJECT: map_text(v, out); break;
    case JSON_ARRAY:
        buf_append_char(out, '[');
        for (struct json_iterator i = json_iterate(v); json_next(&i);) {
            buf_append_str(out, i.position == 1 ? "" : " ");
            go_text(i.value, out);
        }
        buf_append_char(out, ']');
        break;
    default: json_print(v, out);
    }
}

const char *go_type_word(const struct json *v)
{
    static const char *const words[] = {[JSON_NONE] = "null",     [JSON_NULL] = "null",     [JSON_BOOL] = "bool",
                                        [JSON_NUMBER] = "number", [JSON_STRING] = "string", [JSON_ARRAY] = "array",
                                        [JSON_OBJECT] = "object"};
    return words[json_type(v)];
}

bool go_is_integer(const struct json *number)
{
    const struct slice text = json_number_text(number);
    int64_t value;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '.' || text.data[i] > '9')
            return false;
    return json_int(number, &value);
}

struct json *go_double(struct json_doc *d, const struct json *number)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_append_slice(&text, json_number_text(number));
    const double value = strtod(text.data, NULL);
    buf_reset(&text);
    if (isfinite(value))
        go_float(value, &text);
    return isfinite(value) ? json_new_number(d, buf_slice(&text)) : NULL;
}

struct json *go_number(struct json_doc *d, const struct json *number)
{
    return go_is_integer(number) && !slice_is(json_number_text(number), "-0") ? json_share(d, number)
                                                                              : go_double(d, number);
}

static bool has_floats(const struct json *v)
{
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        if (has_floats(i.value))
            return true;
    return json_type(v) == JSON_NUMBER && !go_is_integer(v);
}

static struct json *with_go_numbers(struct json_doc *d, const struct json *v)
{
    const enum json_type type = json_type(v);
    if (type != JSON_OBJECT && type != JSON_ARRAY)
        return type == JSON_NUMBER ? go_number(d, v) : json_share(d, v);
    struct json *copy = type == JSON_OBJECT ? json_new_object(d) : json_new_array(d);
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        struct json *value = with_go_numbers(d, i.value);
        if (value == NULL)
            return NULL;
        if (type == JSON_OBJECT)
            json_add_slice(d, copy, i.key, value);
        else
            json_append(copy, value);
    }
    return copy;
}

struct json *go_numbers(struct json_doc *d, struct json *v) { return has_floats(v) ? with_go_numbers(d, v) : v; }

static bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

struct slice go_trim(struct slice text)
{
    while (text.size > 0 && is_space(text.data[0]))
        text = slice_from(text, 1);
    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    return text;
}

/* --- structs --- */

static struct json *struct_of(struct json_doc *d, const struct type *t, const struct json *v);

static void go_name(const char *name, struct buf *out)
{
    static const char *const initialisms[] = {"api", "cel", "dns", "grpc", "http", "ip", "os", "se", "tcp", "uid"};
    const size_t word = strcspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    size_t upper = 1;
    for (size_t i = 0; i < ARRAY_LEN(initialisms); i++)
        if (slice_is(slice_of(name, word), initialisms[i]))
            upper = word;
    buf_reset(out);
    for (size_t i = 0; name[i] != '\0'; i++)
        buf_append_char(out, i < upper ? (char)toupper((unsigned char)name[i]) : name[i]);
}

static struct json *zero_of(struct json_doc *d, const struct field *f)
{
    if (f->shape != FIELD_ONE || (f->flags & FIELD_POINTER))
        return json_new_null(d);
    switch (f->type) {
    case FIELD_STRING: return json_new_str(d, "");
    case FIELD_BOOL: return json_new_bool(d, false);
    case FIELD_INT32:
    case FIELD_INT64: return json_new_int(d, 0);
    default: return json_new_null(d);
    }
}

static struct json *member_of(struct json_doc *d, const struct field *f, const struct json *v)
{
    if (v == NULL)
        return zero_of(d, f);
    if (f->type != FIELD_OBJECT || json_type(v) == JSON_NULL)
        return json_share(d, v);
    if (f->shape != FIELD_MAP)
        return struct_of(d, f->object, v);
    struct json *map = json_new_object(d);
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        json_add_slice(d, map, i.key, struct_of(d, f->object, i.value));
    return map;
}

static void add_members(struct json_doc *d, const struct type *t, const struct json *v, struct json *out)
{
    SCOPED(buf_release) struct buf name = {0};
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->flags & FIELD_INLINE) {
            add_members(d, f->object, v, out);
        } else if (strcmp(f->name, "metadata") == 0) { /* it is embedded, and keeps its JSON names */
            for (struct json_iterator i = json_iterate(json_get(v, f->name)); json_next(&i);)
                json_add_slice(d, out, i.key, json_share(d, i.value));
        } else {
            go_name(f->name, &name);
            json_set_slice(d, out, buf_slice(&name), member_of(d, f, json_get(v, f->name)));
        }
    }
}

static struct json *struct_of(struct json_doc *d, const struct type *t, const struct json *v)
{
    if (v == NULL ||
        (t->definition != NULL && strstr(t->definition, ".meta.v1.") != NULL)) /* it has no internal twin */
        return json_share(d, v);
    struct json *out = json_type(v) == JSON_ARRAY ? json_new_array(d) : json_new_object(d);
    if (json_type(v) != JSON_ARRAY)
        add_members(d, t, v, out);
    for (struct json_iterator i = json_iterate(json_type(v) == JSON_ARRAY ? v : NULL); json_next(&i);)
        json_append(out, struct_of(d, t, i.value));
    return out;
}

void check_fail_struct(struct check *c, const char *field, enum check_kind kind, const struct type *t,
                       const struct json *bad, const char *text)
{
    if (c->count == CHECK_ERRORS_MAX)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    check_fail_at(c, field, kind, bad == NULL ? NULL : struct_of(d, t, bad), "%s", text);
}
