/* The protobuf encoder of release 1.0, which walks a tree. Tests compare proto_encode with it. */
#ifndef TESTS_SUPPORT_API_PROTO_REFERENCE_H
#define TESTS_SUPPORT_API_PROTO_REFERENCE_H

#include "common/base.h"

#include "apiserver/fields/proto.h"
#include "common/duration.h"
#include "common/encoding/base64.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/env/clock.h"

#include <stdlib.h>

#define ROWS_MAX 64
#define MICROSECONDS 1000000

static void reference_encode(const struct type *t, const struct json *v, struct buf *out);

static void put_time(const struct field *f, const struct json *v, struct buf *out)
{
    int64_t us;
    if (time_parse(json_string(v), &us) != 0)
        return;
    const int64_t fraction = (us % MICROSECONDS + MICROSECONDS) % MICROSECONDS;
    proto_add_uint(out, 1, (uint64_t)((us - fraction) / MICROSECONDS));
    proto_add_uint(out, 2, f->type == FIELD_MICRO_TIME ? (uint64_t)fraction * 1000 : 0);
}

static void put_object(const struct type *t, unsigned number, const struct json *v, struct buf *out)
{
    const size_t mark = proto_begin(out, number);
    reference_encode(t, v, out);
    proto_end(out, mark);
}

/* A value of a JSON schema with two possible forms. `t` is the type of a schema. */
static void put_schema_union(const struct type *t, const struct field *f, const struct json *v, struct buf *out)
{
    const bool or_bool = (f->flags & FIELD_SCHEMA_OR_BOOL) != 0;
    if (or_bool)
        proto_add_uint(out, 1, json_bool(v, true));
    if (json_type(v) == JSON_OBJECT)
        put_object(t, or_bool ? 2 : 1, v, out);
    for (struct json_iterator i = json_iterate(json_type(v) == JSON_ARRAY ? v : NULL); json_next(&i);)
        put_object(t, 2, i.value, out);
}

static void put_raw(const struct type *t, const struct field *f, const struct json *v, struct buf *out)
{
    if (f->flags & (FIELD_SCHEMA_OR_LIST | FIELD_SCHEMA_OR_BOOL)) {
        put_schema_union(t, f, v, out);
    } else if (f->shape == FIELD_MAP) { /* lists of strings: a user's `extra`, and a schema's `dependencies` */
        for (struct json_iterator i = json_iterate(v); json_next(&i);)
            proto_add_bytes(out, strcmp(f->name, "dependencies") == 0 ? 2 : 1, json_string(i.value));
    } else {
        const size_t mark = proto_begin(out, 1);
        json_print(v, out);
        proto_end(out, mark);
    }
}

/* The contents of a length-delimited field. */
static void put_contents(const struct type *t, const struct field *f, const struct json *v, struct buf *out)
{
    int64_t ns;
    switch (f->type) {
    case FIELD_OBJECT: reference_encode(f->object, v, out); break;
    case FIELD_BYTES: (void)base64_decode(json_string(v), out); break; /* decoding the object has checked it */
    case FIELD_QUANTITY: proto_add_bytes(out, 1, json_string(v)); break;
    case FIELD_TIME:
    case FIELD_MICRO_TIME: put_time(f, v, out); break;
    case FIELD_INT_OR_STRING:
        proto_add_uint(out, 1, json_type(v) == JSON_STRING);
        proto_add_uint(out, 2, (uint64_t)json_int_or(v, 0));
        proto_add_bytes(out, 3, json_string(v));
        break;
    case FIELD_DURATION: proto_add_uint(out, 1, duration_parse_ns(json_string(v), &ns) ? (uint64_t)ns : 0); break;
    default: put_raw(t, f, v, out); break;
    }
}

static void put_double(unsigned number, const struct json *v, struct buf *out)
{
    struct buf text = {0};
    uint64_t bits;
    json_print(v, &text);
    const double value = strtod(text.data, NULL);
    memcpy(&bits, &value, sizeof bits);
    proto_varint(out, (uint64_t)number << 3 | PROTO_8);
    for (size_t i = 0; i < sizeof bits; i++)
        buf_append_char(out, (char)(bits >> 8 * i));
    buf_release(&text);
}

static void put_value(const struct type *t, const struct field *f, unsigned number, const struct json *v,
                      struct buf *out)
{
    if (f->type == FIELD_STRING) {
        proto_add_bytes(out, number, json_string(v));
    } else if (f->type == FIELD_BOOL) {
        proto_add_uint(out, number, json_bool(v, false));
    } else if (f->type == FIELD_INT32 || f->type == FIELD_INT64) {
        proto_add_uint(out, number, (uint64_t)json_int_or(v, 0));
    } else if (f->type == FIELD_DOUBLE) {
        put_double(number, v, out);
    } else {
        const size_t mark = proto_begin(out, number);
        put_contents(t, f, v, out);
        proto_end(out, mark);
    }
}

static void put_field(const struct type *t, const struct field *f, const struct json *v, struct buf *out)
{
    if (f->shape == FIELD_ONE) {
        put_value(t, f, f->proto, v, out);
        return;
    }
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        if (f->shape == FIELD_LIST) {
            put_value(t, f, f->proto, i.value, out);
            continue;
        }
        const size_t mark = proto_begin(out, f->proto);
        proto_add_bytes(out, 1, i.key);
        put_value(t, f, 2, i.value, out);
        proto_end(out, mark);
    }
}

static void reference_encode(const struct type *t, const struct json *v, struct buf *out)
{
    struct present {
        const struct field *row;
        const struct json *value;
    } sorted[ROWS_MAX];
    size_t count = 0;
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        const struct json *value = f->flags & FIELD_INLINE ? v : json_get(v, f->name);
        if (f->proto == 0 || value == NULL || json_type(value) == JSON_NULL)
            continue;
        ASSERT(count < ROWS_MAX);
        size_t at = count++;
        for (; at > 0 && sorted[at - 1].row->proto > f->proto; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = (struct present){f, value};
    }
    for (size_t i = 0; i < count; i++)
        put_field(t, sorted[i].row, sorted[i].value, out);
}

#endif
