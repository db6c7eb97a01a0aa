/* Converts between protobuf and JSON by tables of fields; see protobuf.h. */
#include "common/base.h"
#include "common/encoding/base64.h"
#include "common/encoding/wire/protobuf.h"
#include "common/encoding/wire/protobuf_flat.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* --- writing --- */

/* Also accepts a number in a string. */
static bool whole_number(const struct json *v, bool is_signed, uint64_t *ret)
{
    const struct slice text = json_type(v) == JSON_NUMBER ? json_number_text(v) : json_string(v);
    const size_t sign = text.size > 0 && text.data[0] == '-';
    char digits[24] = "", *end;
    int64_t small;
    if (json_int(v, &small)) { /* 1e3, too */
        *ret = (uint64_t)small;
        return is_signed || small >= 0;
    }
    if (text.size == sign || text.size >= sizeof digits || text.data[sign] < '0' || text.data[sign] > '9' ||
        (sign > 0 && !is_signed))
        return false;
    memcpy(digits, text.data, text.size);
    errno = 0;
    *ret = is_signed ? (uint64_t)strtoll(digits, &end, 10) : strtoull(digits, &end, 10);
    return errno == 0 && end == digits + text.size;
}

static bool enum_value(const struct protobuf_field *f, const struct json *v, uint64_t *ret)
{
    const struct slice name = json_string(v);
    for (uint64_t i = 0; name.data != NULL && f->names[i] != NULL; i++) {
        *ret = i;
        if (slice_is(name, f->names[i]))
            return true;
    }
    return name.data == NULL && whole_number(v, false, ret) && *ret <= INT32_MAX;
}

static void put_map(struct buf *out, unsigned number, const struct json *map)
{
    struct json_iterator at = json_iterate(map);
    while (json_next(&at)) {
        SCOPED(buf_release) struct buf entry = {0};
        proto_add_bytes(&entry, 1, at.key);
        proto_add_bytes(&entry, 2, json_string(at.value));
        proto_add_bytes(out, number, buf_slice(&entry));
    }
}

static bool number_of(const struct protobuf_field *f, const struct json *v, uint64_t *ret)
{
    *ret = json_bool(v, false);
    return f->type == PROTOBUF_BOOL   ? json_type(v) == JSON_BOOL
           : f->type == PROTOBUF_ENUM ? enum_value(f, v, ret)
                                      : whole_number(v, f->type != PROTOBUF_UINT64, ret);
}

static const char *wanted(enum protobuf_type type)
{
    switch (type) {
    case PROTOBUF_STRING: return "a string";
    case PROTOBUF_BYTES: return "a base64 string";
    case PROTOBUF_BOOL: return "true or false";
    case PROTOBUF_ENUM: return "a value of the enum";
    case PROTOBUF_MESSAGE:
    case PROTOBUF_MAP: return "an object";
    default: return "an integer";
    }
}

static int write_message(const struct protobuf_message *m, const struct json *value, bool own, unsigned depth,
                         struct buf *out, struct err *reterr);

/* `in_list`: zero values are written too. */
static int put_value(struct buf *out, const struct protobuf_field *f, const struct json *v, bool in_list, bool own,
                     unsigned depth, struct err *reterr)
{
    SCOPED(buf_release) struct buf inner = {0};
    uint64_t number = 0;
    bool good = true;
    int rv = 0;
    switch (f->type) {
    case PROTOBUF_STRING:
        good = json_string(v).data != NULL;
        if (in_list || json_string(v).size > 0)
            proto_add_bytes(out, f->number, json_string(v));
        break;
    case PROTOBUF_BYTES:
        good = json_string(v).data != NULL && base64_decode(json_string(v), &inner) == 0;
        if (in_list || inner.size > 0)
            proto_add_bytes(out, f->number, buf_slice(&inner));
        break;
    case PROTOBUF_INT:
    case PROTOBUF_INT64:
    case PROTOBUF_UINT64:
    case PROTOBUF_ENUM:
    case PROTOBUF_BOOL:
        good = number_of(f, v, &number);
        if (in_list || (good && number != 0))
            proto_add_uint(out, f->number, good ? number : 0);
        break;
    case PROTOBUF_MESSAGE:
        rv = write_message(f->message, v, own, depth, &inner, reterr);
        proto_add_bytes(out, f->number, buf_slice(&inner));
        break;
    case PROTOBUF_MAP: good = json_type(v) == JSON_OBJECT; put_map(out, f->number, v);
    }
    return good ? rv : err_set(reterr, ERR_BAD_REQUEST, "%s must be %s", f->name, wanted(f->type));
}

/* "range_end", or "rangeEnd". */
static bool is_named(const char *name, struct slice key)
{
    size_t i = 0;
    if (slice_is(key, name))
        return true;
    for (; *name != '\0' && i < key.size; name++, i++) {
        const bool joint = name[0] == '_' && name[1] >= 'a' && name[1] <= 'z';
        name += joint;
        if (key.data[i] != (joint ? (char)(*name - 'a' + 'A') : *name))
            return false;
    }
    return *name == '\0' && i == key.size;
}

static const struct protobuf_field *find_named(const struct protobuf_message *m, struct slice key)
{
    const struct protobuf_field *f = m->fields;
    while (f->number != 0 && !is_named(f->name, key))
        f++;
    return f->number == 0 ? NULL : f;
}

/* The caller's own values are trusted, and their unknown keys are left out. */
static int write_message(const struct protobuf_message *m, const struct json *value, bool own, unsigned depth,
                         struct buf *out, struct err *reterr)
{
    if (!own && json_type(value) != JSON_OBJECT)
        return err_set(reterr, ERR_BAD_REQUEST, "%s must be an object", m->name);
    if (!own && depth == PROTOBUF_DEPTH_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "%s is nested too deeply", m->name);
    struct json_iterator at = json_iterate(value);
    while (json_next(&at)) {
        const struct protobuf_field *f = find_named(m, at.key);
        int rv = 0;
        if (f == NULL && !own)
            return err_set(reterr, ERR_BAD_REQUEST, "%s has no field \"%.*s\"", m->name, SLICE_ARGS(at.key));
        if (f == NULL || (!own && json_type(at.value) == JSON_NULL))
            continue;
        if (f->repeated && !own && json_type(at.value) != JSON_ARRAY)
            return err_set(reterr, ERR_BAD_REQUEST, "%s.%s must be a list", m->name, f->name);
        struct json_iterator each = json_iterate(f->repeated ? at.value : NULL);
        while ((rv == 0 || own) && json_next(&each))
            rv = put_value(out, f, each.value, true, own, depth + 1, reterr);
        if (!f->repeated)
            rv = put_value(out, f, at.value, false, own, depth + 1, reterr);
        if (rv != 0 && !own)
            return err_wrap(reterr, rv, "%s", m->name);
    }
    return 0;
}

void protobuf_write(const struct protobuf_message *m, const struct json *value, struct buf *out)
{
    (void)write_message(m, value, true, 0, out, NULL); /* gives 0 */
}

int protobuf_parse(const struct protobuf_message *m, const struct json *value, struct buf *out, struct err *reterr)
{
    return write_message(m, value, false, 0, out, reterr);
}

/* --- reading --- */

static int read_message(struct json_doc *d, const struct protobuf_message *m, struct slice in, unsigned depth,
                        struct json **ret, struct err *reterr);

static const struct protobuf_field entry_fields[] = {{.number = 1, .name = "key"}, {.number = 2, .name = "value"}, {0}};
static const struct protobuf_message entry = {"a map entry", entry_fields};

static int read_entry(struct json_doc *d, struct slice in, unsigned depth, struct json *map, struct err *reterr)
{
    struct json *pair = NULL;
    int rv = read_message(d, &entry, in, depth, &pair, reterr);
    if (rv < 0)
        return rv;
    struct slice key = json_string(json_get(pair, "key")), value = json_string(json_get(pair, "value"));
    json_set_slice(d, map, key.data == NULL ? SLICE("") : key,
                   json_new_string(d, value.data == NULL ? SLICE("") : value));
    return 0;
}

static struct json *new_base64(struct json_doc *d, struct slice bytes)
{
    SCOPED(buf_release) struct buf text = {0};
    base64_append(&text, bytes);
    return json_new_string(d, text.size == 0 ? SLICE("") : buf_slice(&text));
}

static struct json *new_number_text(struct json_doc *d, uint64_t number, bool is_signed)
{
    char text[24];
    (void)snprintf(text, sizeof text, is_signed ? "%" PRId64 : "%" PRIu64, number); /* fits */
    return json_new_str(d, text);
}

/* A value that is not in the table keeps its number. */
static struct json *new_enum(struct json_doc *d, const struct protobuf_field *f, uint64_t number)
{
    uint64_t i = 0;
    while (i < number && f->names[i] != NULL)
        i++;
    return f->names[i] == NULL ? json_new_int(d, (int64_t)number) : json_new_str(d, f->names[i]);
}

static int read_value(struct json_doc *d, const struct protobuf_field *f, const struct proto_field *t, unsigned depth,
                      struct json **ret, struct err *reterr)
{
    switch (f->type) {
    case PROTOBUF_STRING:
        if (!json_utf8(t->bytes))
            return err_set(reterr, ERR_BAD_REQUEST, "%s is not UTF-8", f->name);
        *ret = json_new_string(d, t->bytes.size == 0 ? SLICE("") : t->bytes);
        return 0;
    case PROTOBUF_BYTES: *ret = new_base64(d, t->bytes); return 0;
    case PROTOBUF_INT: *ret = json_new_int(d, (int64_t)t->value); return 0;
    case PROTOBUF_INT64:
    case PROTOBUF_UINT64: *ret = new_number_text(d, t->value, f->type == PROTOBUF_INT64); return 0;
    case PROTOBUF_ENUM: *ret = new_enum(d, f, t->value); return 0;
    case PROTOBUF_BOOL: *ret = json_new_bool(d, t->value != 0); return 0;
    default: return read_message(d, f->message, t->bytes, depth, ret, reterr);
    }
}

static int read_field(struct json_doc *d, const struct protobuf_field *f, const struct proto_field *t, unsigned depth,
                      struct json *object, struct err *reterr)
{
    struct json *v = NULL;
    bool is_number = f->type != PROTOBUF_STRING && f->type != PROTOBUF_BYTES && f->type != PROTOBUF_MESSAGE &&
                     f->type != PROTOBUF_MAP;
    if (is_number && f->repeated && t->wire == PROTO_BYTES) { /* packed, as proto3 writes them */
        struct proto_reader r = proto_reader(t->bytes);
        struct proto_field one = {.number = t->number, .wire = PROTO_VARINT};
        int rv = 0;
        while (rv == 0 && proto_next_packed(&r, &one.value))
            rv = read_field(d, f, &one, depth, object, reterr);
        return r.bad ? err_set(reterr, ERR_BAD_REQUEST, "%s is truncated", f->name) : rv;
    }
    if (t->wire != (is_number ? PROTO_VARINT : PROTO_BYTES))
        return err_set(reterr, ERR_BAD_REQUEST, "%s has the wrong type", f->name);
    if (f->type == PROTOBUF_MAP)
        return read_entry(d, t->bytes, depth, json_ensure_object(d, object, f->name), reterr);
    int rv = read_value(d, f, t, depth, &v, reterr);
    if (rv < 0)
        return rv;
    if (f->repeated && json_get(object, f->name) == NULL)
        json_set(d, object, f->name, json_new_array(d));
    if (f->repeated)
        json_append(json_get(object, f->name), v);
    else
        json_set(d, object, f->name, v);
    return 0;
}

static int read_message(struct json_doc *d, const struct protobuf_message *m, struct slice in, unsigned depth,
                        struct json **ret, struct err *reterr)
{
    struct json *object = json_new_object(d);
    struct proto_field t;
    if (depth == PROTOBUF_DEPTH_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "%s is nested too deeply", m->name);
    struct proto_reader r = proto_reader(in);
    while (proto_next(&r, &t)) {
        const struct protobuf_field *f = m->fields;
        while (f->number != 0 && f->number != t.number)
            f++;
        int rv = f->number == 0 ? 0 : read_field(d, f, &t, depth + 1, object, reterr);
        if (rv < 0)
            return err_wrap(reterr, rv, "%s", m->name);
    }
    if (r.bad)
        return err_set(reterr, ERR_BAD_REQUEST, "%s is not protobuf", m->name);
    *ret = object;
    return 0;
}

int protobuf_read(struct json_doc *d, const struct protobuf_message *m, struct slice in, struct json **ret,
                  struct err *reterr)
{
    return read_message(d, m, in, 0, ret, reterr);
}
