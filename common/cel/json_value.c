/* Converts between JSON and values. A JSON array or object gets one view for the whole run, however often an
 * expression names it, so it is converted and indexed only once. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/cel/json_value.h"
#include "common/cel/text.h"
#include "common/duration.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

struct view {
    const struct json *json;
    const struct cel_type *type;
    struct cel_value value;
};

/* An open-addressing hash table, keyed by address. */
struct cel_views {
    struct view *slots;
    size_t capacity, used;
};

static struct view *view_slot(const struct cel_views *views, const struct json *v, const struct cel_type *type)
{
    uint64_t h = (uint64_t)(uintptr_t)v * 0x9e3779b97f4a7c15u;
    size_t at = (h ^ h >> 32) & (views->capacity - 1);
    while (views->slots[at].json != NULL && (views->slots[at].json != v || views->slots[at].type != type))
        at = (at + 1) & (views->capacity - 1);
    return &views->slots[at];
}

static void views_grow(struct cel_run *r)
{
    struct cel_views old = r->views == NULL ? (struct cel_views){0} : *r->views;
    if (r->views == NULL)
        r->views = arena_alloc(r->arena, sizeof *r->views);
    r->views->capacity = MAX(old.capacity * 2, (size_t)64);
    r->views->slots = arena_alloc(r->arena, r->views->capacity * sizeof *r->views->slots);
    for (size_t i = 0; i < old.capacity; i++)
        if (old.slots[i].json != NULL)
            *view_slot(r->views, old.slots[i].json, old.slots[i].type) = old.slots[i];
}

static struct cel_value view_new(struct cel_run *r, const struct json *v, const struct cel_type *type)
{
    if (json_type(v) == JSON_ARRAY) {
        struct cel_list *l = arena_alloc(r->arena, sizeof *l);
        *l = (struct cel_list){.size = json_size(v), .json = v, .element = cel_type_plain(CEL_DYN)};
        if (type->kind == CEL_LIST)
            l->element = type->parameters[0];
        l->unordered = type->unordered ? type : NULL;
        return CEL_VALUE_OF(CEL_LIST, list, l);
    }
    struct cel_map *m = arena_alloc(r->arena, sizeof *m);
    *m = (struct cel_map){.size = json_size(v), .json = v, .type = type};
    return CEL_VALUE_OF(CEL_MAP, map, m);
}

static struct cel_value view_of(struct cel_run *r, const struct json *v, const struct cel_type *type)
{
    if (r->views == NULL || r->views->used * 2 >= r->views->capacity)
        views_grow(r);
    struct view *at = view_slot(r->views, v, type);
    if (at->json == NULL) {
        *at = (struct view){v, type, view_new(r, v, type)};
        r->views->used++;
    }
    return at->value;
}

void cel_view_items(struct cel_run *r, struct cel_list *l)
{
    struct cel_value *items = arena_alloc(r->arena, l->size * sizeof *items);
    struct json_iterator i = json_iterate(l->json);
    for (size_t n = 0; json_next(&i); n++)
        items[n] = cel_from_json(r, i.value, l->element);
    l->items = items;
}

static const struct cel_type *member_type(const struct cel_map *m, const struct cel_field *field)
{
    if (m->type->kind == CEL_MAP)
        return m->type->parameters[1];
    return field != NULL ? field->type : cel_type_plain(CEL_DYN);
}

static const struct cel_field *field_of_key(const struct cel_type *object, struct slice key)
{
    for (size_t i = 0; i < object->fields_count; i++) {
        const struct cel_field *f = &object->fields[i];
        if (slice_is(key, f->key != NULL ? f->key : f->name))
            return f;
    }
    return NULL;
}

void cel_view_entries(struct cel_run *r, struct cel_map *m)
{
    struct cel_entry *entries = arena_alloc(r->arena, m->size * sizeof *entries);
    struct json_iterator i = json_iterate(m->json);
    for (size_t n = 0; json_next(&i); n++) {
        const struct cel_field *field = field_of_key(m->type, i.key);
        entries[n].key = cel_string(field != NULL ? slice_str(field->name) : i.key);
        entries[n].value = cel_from_json(r, i.value, member_type(m, field));
    }
    m->entries = entries;
}

bool cel_view_member(struct cel_run *r, const struct cel_map *m, struct slice name, struct cel_value *ret)
{
    const struct cel_field *field = cel_type_field(m->type, name);
    const struct json *v = json_get_slice(m->json, field != NULL && field->key != NULL ? slice_str(field->key) : name);
    if (v == NULL)
        return false;
    *ret = cel_from_json(r, v, member_type(m, field));
    return true;
}

static struct cel_value number_value(const struct json *v, enum cel_kind kind)
{
    struct slice text = json_number_text(v);
    char digits[400];
    int64_t whole;
    bool is_whole = true;
    for (size_t i = 0; i < text.size; i++)
        is_whole = is_whole && text.data[i] != '.' && text.data[i] != 'e' && text.data[i] != 'E';
    if ((kind == CEL_INT || (kind == CEL_DYN && is_whole)) && json_int(v, &whole))
        return cel_int(whole);
    if (kind == CEL_UINT && json_int(v, &whole) && whole >= 0)
        return cel_uint((uint64_t)whole);
    if ((kind != CEL_DYN && kind != CEL_DOUBLE) || text.size >= sizeof digits)
        return cel_error("invalid data, expected another type than a number");
    memcpy(digits, text.data, text.size);
    digits[text.size] = '\0';
    return cel_double(strtod(digits, NULL));
}

static int64_t unit_ns(struct slice word)
{
    static const struct {
        const char *short_name, *other_name, *prefix;
        int64_t ns;
    } units[] = {{"ns", "ns", "nano", 1},           {"us", "µs", "micro", 1000},
                 {"ms", "ms", "milli", 1000000},    {"s", "s", "sec", 1000000000},
                 {"m", "m", "min", 60000000000},    {"h", "hr", "hour", 3600000000000},
                 {"d", "d", "day", 86400000000000}, {"w", "wk", "week", 604800000000000}};
    char lower[8] = "";
    for (size_t i = 0; i < MIN(word.size, sizeof lower - 1); i++)
        lower[i] = (char)tolower((unsigned char)word.data[i]);
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (strcmp(lower, units[i].short_name) == 0 || strcmp(lower, units[i].other_name) == 0 ||
            slice_has_prefix(slice_str(lower), slice_str(units[i].prefix)))
            return units[i].ns;
    return 0;
}

bool cel_schema_duration(struct slice text, int64_t *ret_ns)
{
    int64_t sum = 0;
    bool found = false, fits = true;
    if (duration_parse_ns(text, ret_ns))
        return true;
    for (size_t at = 0; at < text.size && fits;) {
        const size_t begin = at;
        int64_t number = 0;
        for (; at < text.size && isdigit((unsigned char)text.data[at]); at++)
            fits &= !__builtin_mul_overflow(number, 10, &number) &&
                    !__builtin_add_overflow(number, text.data[at] - '0', &number);
        if (at == begin) {
            at++;
            continue;
        }
        while (at < text.size && isspace((unsigned char)text.data[at]))
            at++;
        const size_t word = at;
        while (at < text.size && (isalpha((unsigned char)text.data[at]) || (unsigned char)text.data[at] >= 0x80))
            at++;
        const int64_t unit = unit_ns(slice_of(text.data + word, at - word));
        found |= unit > 0;
        fits &= !__builtin_mul_overflow(number, unit, &number) && !__builtin_add_overflow(sum, number, &sum);
    }
    if (found && fits)
        *ret_ns = sum;
    return found && fits;
}

static struct cel_value duration_value(struct cel_run *r, struct slice text)
{
    int64_t ns;
    return cel_schema_duration(text, &ns) ? CEL_VALUE_OF(CEL_DURATION, integer, ns) : cel_duration_parse(r, text);
}

/* The schema format `date` has no time of day. */
static struct cel_value timestamp_value(struct cel_run *r, struct slice text)
{
    const bool date = text.size == strlen("2006-01-02");
    return cel_timestamp_parse(r, date ? slice_str(arena_printf(r->arena, "%.*sT00:00:00Z", SLICE_ARGS(text))) : text);
}

static struct cel_value string_value(struct cel_run *r, struct slice text, enum cel_kind kind)
{
    struct buf bytes = {0};
    switch (kind) {
    case CEL_DYN:
    case CEL_STRING: return cel_string(text);
    case CEL_TIMESTAMP: return timestamp_value(r, text);
    case CEL_DURATION: return duration_value(r, text);
    case CEL_BYTES:
        if (base64_decode(text, &bytes) != 0) {
            buf_release(&bytes);
            return cel_error("invalid data, expected base64");
        }
        struct cel_value v = cel_bytes(arena_slice(r->arena, buf_slice(&bytes)));
        buf_release(&bytes);
        return v;
    default: return cel_error("invalid data, expected another type than a string");
    }
}

struct cel_value cel_from_json(struct cel_run *r, const struct json *v, const struct cel_type *type)
{
    enum cel_kind kind = type->kind;
    switch (json_type(v)) {
    case JSON_BOOL:
        return kind == CEL_DYN || kind == CEL_BOOL ? cel_bool(json_bool(v, false))
                                                   : cel_error("invalid data, expected another type than a bool");
    case JSON_NUMBER: return number_value(v, kind);
    case JSON_STRING: return string_value(r, json_string(v), kind);
    case JSON_ARRAY:
        return kind == CEL_DYN || kind == CEL_LIST ? view_of(r, v, type)
                                                   : cel_error("invalid data, expected another type than a list");
    case JSON_OBJECT:
        if (kind == CEL_DYN)
            type = cel_type_plain(CEL_MAP);
        return type->kind == CEL_MAP || kind == CEL_OBJECT
                   ? view_of(r, v, type)
                   : cel_error("invalid data, expected another type than an object");
    default: return cel_null();
    }
}

/* Back to JSON. The run's limit of work then allows half a million values, or 16 MiB of text. */

#define JSON_VALUE_WORK 512
#define JSON_BYTE_WORK 16

static int list_to_json(struct cel_run *r, struct cel_list *l, struct json_doc *d, struct json **ret,
                        struct err *reterr)
{
    struct json *array = json_new_array(d);
    const struct cel_value *items = cel_list_items(r, l);
    for (size_t i = 0; i < l->size; i++) {
        struct json *item = NULL;
        int code = cel_to_json(r, &items[i], d, &item, reterr);
        if (code != 0)
            return code;
        json_append(array, item);
    }
    *ret = array;
    return 0;
}

static int map_to_json(struct cel_run *r, struct cel_map *m, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct json *object = json_new_object(d);
    const struct cel_entry *entries = cel_map_entries(r, m);
    for (size_t i = 0; i < m->size; i++) {
        struct json *value = NULL;
        struct buf key = {0};
        int code = cel_to_json(r, &entries[i].value, d, &value, reterr);
        if (code != 0)
            return code;
        (void)cel_print(&entries[i].key, &key); /* every kind of key has a text */
        json_add_slice(d, object, buf_slice(&key), value);
        buf_release(&key);
    }
    *ret = object;
    return 0;
}

int cel_to_json(struct cel_run *r, const struct cel_value *v, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct buf text = {0};
    /* A value that repeats others can be exponentially large. */
    if (!cel_work(r, JSON_VALUE_WORK +
                         (v->kind == CEL_STRING || v->kind == CEL_BYTES ? v->text.size * JSON_BYTE_WORK : 0)))
        return err_set(reterr, ERR_INVALID, "the value is too large");
    switch (v->kind) {
    case CEL_NULL: *ret = json_new_null(d); return 0;
    case CEL_BOOL: *ret = json_new_bool(d, v->boolean); return 0;
    case CEL_LIST: return list_to_json(r, v->list, d, ret, reterr);
    case CEL_MAP: return map_to_json(r, v->map, d, ret, reterr);
    case CEL_OPTIONAL:
        if (v->inside != NULL)
            return cel_to_json(r, v->inside, d, ret, reterr);
        *ret = json_new_null(d);
        return 0;
    case CEL_BYTES: base64_append(&text, v->text); break;
    default:
        if ((v->kind == CEL_DOUBLE && !isfinite(v->real)) || !cel_print(v, &text)) {
            buf_release(&text);
            return err_set(reterr, ERR_INVALID, "a value of type %s has no form in JSON",
                           cel_type_name(cel_type_of(v)));
        }
    }
    bool number = v->kind == CEL_INT || v->kind == CEL_UINT || v->kind == CEL_DOUBLE;
    *ret = number ? json_new_number(d, buf_slice(&text)) : json_new_string(d, buf_slice(&text));
    buf_release(&text);
    return 0;
}
