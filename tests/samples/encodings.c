/* A sample as block-style YAML and as Kubernetes' protobuf. */
#include "common/base.h"

#include "tests/samples/samples.h"

#include "common/encoding/base64.h"
#include "common/env/clock.h"

static void print_yaml(const struct json *v, int indent, struct buf *out)
{
    if (json_size(v) == 0) {
        buf_append_char(out, ' ');
        json_print(v, out);
    }
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        buf_printf(out, "\n%*s", indent, "");
        if (json_type(v) == JSON_OBJECT)
            json_print_string(i.key, out);
        buf_append_char(out, json_type(v) == JSON_OBJECT ? ':' : '-');
        print_yaml(i.value, indent + 1, out);
    }
}

void sample_print_yaml(const struct json *object, struct buf *out) { print_yaml(object, 0, out); }

static void put_varint(uint64_t v, struct buf *out)
{
    for (; v >= 0x80; v >>= 7)
        buf_append_char(out, (char)(v | 0x80));
    buf_append_char(out, (char)v);
}

static void put_number(unsigned field, int64_t v, struct buf *out)
{
    put_varint(field << 3, out);
    put_varint((uint64_t)v, out);
}

static void put_bytes(unsigned field, struct slice bytes, struct buf *out)
{
    put_varint(field << 3 | 2, out);
    put_varint(bytes.size, out);
    buf_append_slice(out, bytes);
}

static void put_message(unsigned field, struct buf *message, struct buf *out)
{
    put_bytes(field, buf_slice(message), out);
    buf_release(message);
}

static void put_fields(const struct type *t, const struct json *object, struct buf *out);

static void put_raw(const struct type *owner, const struct field *f, const struct json *v, struct buf *out)
{
    struct buf inner = {0};
    if (f->shape == FIELD_MAP) {
        for (struct json_iterator i = json_iterate(v); json_next(&i);)
            put_bytes(1, json_string(i.value), out);
    } else if (f->flags & (FIELD_SCHEMA_OR_LIST | FIELD_SCHEMA_OR_BOOL)) {
        put_fields(owner, v, &inner);
        put_message(f->flags & FIELD_SCHEMA_OR_LIST ? 1 : 2, &inner, out);
    } else {
        json_print(v, &inner);
        put_message(1, &inner, out);
    }
}

/* Doubles and durations are left out: no list has them. */
static void put_value(unsigned number, const struct type *owner, const struct field *f, const struct json *v,
                      struct buf *out)
{
    struct buf inner = {0};
    int64_t us = 0;
    switch (f->type) {
    case FIELD_BOOL: put_number(number, json_bool(v, false), out); return;
    case FIELD_INT32:
    case FIELD_INT64: put_number(number, json_int_or(v, 0), out); return;
    case FIELD_DOUBLE:
    case FIELD_DURATION: return;
    case FIELD_STRING: buf_append_slice(&inner, json_string(v)); break;
    case FIELD_BYTES: ASSERT(base64_decode(json_string(v), &inner) == 0); break;
    case FIELD_OBJECT: put_fields(f->object, v, &inner); break;
    case FIELD_QUANTITY: put_bytes(1, json_string(v), &inner); break;
    case FIELD_INT_OR_STRING:
        put_number(1, json_type(v) == JSON_STRING, &inner);
        put_number(2, json_int_or(v, 0), &inner);
        put_bytes(3, json_string(v), &inner);
        break;
    case FIELD_TIME:
    case FIELD_MICRO_TIME:
        (void)time_parse(json_string(v), &us); /* else Go's zero time */
        put_number(1, us / 1000000, &inner);
        break;
    case FIELD_RAW:
    case FIELD_FREE: put_raw(owner, f, v, &inner); break;
    }
    put_message(number, &inner, out);
}

static void put_fields(const struct type *t, const struct json *object, struct buf *out)
{
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        const struct json *v = f->flags & FIELD_INLINE ? object : json_get(object, f->name);
        if (v == NULL || f->proto == 0)
            continue;
        if (f->shape == FIELD_ONE)
            put_value(f->proto, t, f, v, out);
        for (struct json_iterator i = json_iterate(v); f->shape != FIELD_ONE && json_next(&i);) {
            struct buf entry = {0};
            if (f->shape == FIELD_LIST) {
                put_value(f->proto, t, f, i.value, out);
                continue;
            }
            put_bytes(1, i.key, &entry);
            put_value(2, t, f, i.value, &entry);
            put_message(f->proto, &entry, out);
        }
    }
}

void sample_print_protobuf(const struct kind *k, const struct json *object, struct buf *out)
{
    struct buf type = {0}, message = {0};
    buf_append(out, "k8s", 4);
    put_bytes(1, json_string_at(object, "apiVersion"), &type);
    put_bytes(2, json_string_at(object, "kind"), &type);
    put_message(1, &type, out);
    put_fields(k->type, object, &message);
    put_message(2, &message, out);
}
