/* One generic walker over the wire format (varints, 8-byte, length-delimited, 4-byte), steered by field numbers.
 * Unknown numbers are skipped, as every protobuf reader does. */
#include "common/base.h"

#include "apiserver/fields/proto.h"
#include "common/encoding/go_float.h"
#include "apiserver/fields/schema.h"
#include "common/encoding/base64.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/env/clock.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#define FIELD_NUMBER_MAX 0x1fffffff

/* Takes the next field of `in`, which is not empty. The value of a fixed-width field is decoded too. */
static int next_token(struct slice *in, struct proto_field *ret)
{
    struct proto_reader r = proto_reader(*in);
    if (!proto_next(&r, ret) || ret->number > FIELD_NUMBER_MAX)
        return ERR_BAD_REQUEST;
    for (size_t i = ret->bytes.size; ret->wire != PROTO_BYTES && i-- > 0;)
        ret->value = ret->value << 8 | (uint8_t)ret->bytes.data[i];
    *in = r.in;
    return 0;
}

struct walker {
    struct json_doc *d;
    unsigned depth;
    const struct json *last_map; /* that got the latest entry, with this key */
    struct slice last_key;
    bool unordered; /* a map's keys were not ascending, so one may occur twice */
    struct err *reterr;
};

static int malformed(struct walker *w, const char *what)
{
    return err_set(w->reterr, ERR_BAD_REQUEST, "malformed protobuf in %s", what);
}

static int walk(struct walker *w, const struct type *t, struct slice in, struct json *out);

/* A small message of our own knowledge, as up to three numbers and one string. */
struct small {
    uint64_t number[4];
    struct slice text;
};

static int small_message(struct slice in, struct small *ret)
{
    *ret = (struct small){.text = {"", 0}};
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0)
            return ERR_BAD_REQUEST;
        if (k.wire == PROTO_BYTES)
            ret->text = k.bytes;
        else if (k.number < ARRAY_LEN(ret->number))
            ret->number[k.number] = k.value;
    }
    return 0;
}

static struct json *time_value(struct walker *w, const struct field *f, const struct small *m)
{
    int64_t seconds = (int64_t)m->number[1], nanos = (int64_t)m->number[2];
    /* Go's zero time goes over the wire as an empty message. Outside RFC 3339's four-digit years nothing can be said.
     */
    if ((seconds == 0 && nanos == 0) || seconds < -62135596800 || seconds > 253402300799 || nanos < 0 ||
        nanos > 999999999)
        return json_new_null(w->d);
    char text[TIME_TEXT_MAX];
    time_format(seconds * 1000000 + nanos / 1000, f->type == FIELD_MICRO_TIME ? 6 : 0, text);
    return json_new_str(w->d, text);
}

/* {1: string, repeated}: ExtraValue, what a further attribute of a user is on the wire. */
static int strings_value(struct walker *w, const struct field *f, struct slice in, struct json **ret)
{
    *ret = json_new_array(w->d);
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0 || k.wire != PROTO_BYTES || !json_utf8(k.bytes))
            return malformed(w, f->name);
        json_append(*ret, json_new_string(w->d, k.bytes.size == 0 ? SLICE("") : k.bytes));
    }
    return 0;
}

static int message_value(struct walker *w, const struct field *f, struct slice bytes, struct json **ret)
{
    if (f->type == FIELD_OBJECT) {
        *ret = json_new_object(w->d);
        return walk(w, f->object, bytes, *ret);
    }
    if (f->type == FIELD_RAW && f->shape == FIELD_MAP) /* the only maps of free values that are taken */
        return strings_value(w, f, bytes, ret);
    struct small m;
    if (small_message(bytes, &m) != 0 || !json_utf8(m.text))
        return malformed(w, f->name);
    switch (f->type) {
    case FIELD_QUANTITY: *ret = json_new_string(w->d, m.text.size == 0 ? SLICE("0") : m.text); return 0;
    case FIELD_TIME:
    case FIELD_MICRO_TIME: *ret = time_value(w, f, &m); return 0;
    case FIELD_INT_OR_STRING:
        *ret = m.number[1] == 1 ? json_new_string(w->d, m.text) : json_new_int(w->d, (int32_t)m.number[2]);
        return 0;
    case FIELD_RAW:
        if (m.text.size == 0) {
            *ret = json_new_null(w->d);
            return 0;
        }
        return json_parse(w->d, m.text, ret, w->reterr);
    case FIELD_DURATION: {
        char text[48];
        (void)snprintf(text, sizeof text, "%" PRId64 "ns", (int64_t)m.number[1]); /* fits: at most 20 digits */
        *ret = json_new_str(w->d, text);
        return 0;
    }
    default: return malformed(w, f->name);
    }
}

static int bytes_value(struct walker *w, const struct field *f, struct slice bytes, struct json **ret)
{
    if (f->type == FIELD_STRING) {
        *ret = json_new_string(w->d, bytes.data == NULL ? SLICE("") : bytes); /* it replaces invalid UTF-8 */
        return 0;
    }
    if (f->type == FIELD_BYTES) {
        struct buf text = {0};
        base64_append(&text, bytes);
        *ret = json_new_string(w->d, text.size == 0 ? SLICE("") : buf_slice(&text));
        buf_release(&text);
        return 0;
    }
    return message_value(w, f, bytes, ret);
}

static int token_value(struct walker *w, const struct field *f, const struct proto_field *k, struct json **ret)
{
    if (k->wire == PROTO_BYTES)
        return f->type == FIELD_BOOL || f->type == FIELD_INT32 || f->type == FIELD_INT64 || f->type == FIELD_DOUBLE
                   ? malformed(w, f->name)
                   : bytes_value(w, f, k->bytes, ret);
    if (f->type == FIELD_DOUBLE && k->wire == PROTO_8) {
        double v;
        struct buf text = {0};
        memcpy(&v, &k->value, sizeof v);
        if (!isfinite(v))
            return malformed(w, f->name);
        go_float(v, &text);
        *ret = json_new_number(w->d, buf_slice(&text));
        buf_release(&text);
        return 0;
    }
    if (k->wire != PROTO_VARINT)
        return malformed(w, f->name);
    switch (f->type) {
    case FIELD_BOOL: *ret = json_new_bool(w->d, k->value != 0); return 0;
    case FIELD_INT32: *ret = json_new_int(w->d, (int32_t)k->value); return 0; /* negative ones come as ten bytes */
    case FIELD_INT64: *ret = json_new_int(w->d, (int64_t)k->value); return 0;
    default: return malformed(w, f->name);
    }
}

/* Maps are repeated {1: key, 2: value}; an absent part is its zero. */
static int map_entry(struct walker *w, const struct field *f, struct slice in, struct json *map)
{
    struct slice key = SLICE("");
    struct json *value = NULL;
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0)
            return malformed(w, f->name);
        if (k.number == 1 && k.wire == PROTO_BYTES) {
            key = k.bytes;
        } else if (k.number == 2) {
            int code = token_value(w, f, &k, &value);
            if (code != 0)
                return code;
        }
    }
    if (!json_utf8(key))
        return malformed(w, f->name);
    if (value == NULL)
        value = f->type == FIELD_QUANTITY ? json_new_str(w->d, "0") : json_new_str(w->d, "");
    w->unordered |= json_size(map) > 0 && (map != w->last_map || slice_compare(key, w->last_key) <= 0);
    w->last_map = map;
    w->last_key = key;
    json_add_slice(w->d, map, key, value);
    return 0;
}

/* An object that is being read. Go writes fields in the order of their numbers, which saves all lookups. */
struct target {
    struct json *object;
    const struct field *row; /* of the latest field */
    struct json *container;  /* its list or map; NULL: not yet known */
    uint64_t highest;        /* of the earlier fields' numbers */
};

static void set_member(struct walker *w, const struct field *f, struct json *value, struct target *out)
{
    if (f->proto > out->highest)
        json_add_named(w->d, out->object, f->name, strlen(f->name), value);
    else
        json_set(w->d, out->object, f->name, value);
}

static struct json *container(struct walker *w, const struct field *f, struct target *out)
{
    if (out->container == NULL && f->proto <= out->highest)
        out->container = json_get(out->object, f->name);
    if (out->container == NULL) {
        out->container = f->shape == FIELD_MAP ? json_new_object(w->d) : json_new_array(w->d);
        json_add_named(w->d, out->object, f->name, strlen(f->name), out->container);
    }
    return out->container;
}

/* Numbers of a repeated field may come packed: many varints in one run of bytes. */
static int packed(struct walker *w, const struct field *f, struct slice in, struct json *list)
{
    struct proto_reader r = proto_reader(in);
    while (r.in.size > 0) {
        struct proto_field k = {.wire = PROTO_VARINT};
        struct json *value = NULL;
        if (!proto_next_packed(&r, &k.value))
            return malformed(w, f->name);
        int code = token_value(w, f, &k, &value);
        if (code != 0)
            return code;
        json_append(list, value);
    }
    return 0;
}

/* A schema inside a raw value. Nothing decodes it later, so the zero values that Go writes are dropped here. */
static int inner_schema(struct walker *w, const struct type *t, struct slice in, struct json **ret)
{
    struct json *schema = json_new_object(w->d);
    const int code = walk(w, t, in, schema);
    return code != 0 ? code : schema_decode(w->d, t, schema, NULL, ret, w->reterr);
}

/* {1: schema, 2: repeated schema} or {1: bool, 2: schema}; `t` is the type of a schema. */
static int store_schema_union(struct walker *w, const struct type *t, const struct field *f, struct slice in, struct json *out)
{
    const bool or_list = (f->flags & FIELD_SCHEMA_OR_LIST) != 0;
    struct json *schema = NULL, *list = json_new_array(w->d);
    bool allows = false;
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0)
            return malformed(w, f->name);
        if (k.wire == PROTO_VARINT && k.number == 1)
            allows = k.value != 0;
        if (k.wire != PROTO_BYTES || k.number > 2)
            continue;
        struct json *one = NULL;
        const int code = inner_schema(w, t, k.bytes, &one);
        if (code != 0)
            return code;
        if (or_list && k.number == 2)
            json_append(list, one);
        else
            schema = one;
    }
    if (json_size(list) > 0 || schema != NULL)
        json_set(w->d, out, f->name, json_size(list) > 0 ? list : schema);
    else if (!or_list)
        json_set_bool(w->d, out, f->name, allows);
    return 0;
}

static int store_token(struct walker *w, const struct field *f, const struct proto_field *k, struct target *out)
{
    if (f->flags & FIELD_INLINE)
        return k->wire == PROTO_BYTES ? walk(w, f->object, k->bytes, out->object) : malformed(w, f->object->name);
    if (f->shape == FIELD_MAP)
        return k->wire == PROTO_BYTES ? map_entry(w, f, k->bytes, container(w, f, out)) : malformed(w, f->name);
    bool number = f->type == FIELD_INT32 || f->type == FIELD_INT64 || f->type == FIELD_BOOL;
    if (f->shape == FIELD_LIST && number && k->wire == PROTO_BYTES)
        return packed(w, f, k->bytes, container(w, f, out));
    struct json *value = NULL;
    int code = token_value(w, f, k, &value);
    if (code != 0)
        return code;
    if (f->shape == FIELD_LIST)
        json_append(container(w, f, out), value);
    else
        set_member(w, f, value, out);
    return 0;
}

static const struct field *find_row(const struct type *t, const struct field *from, uint64_t number)
{
    for (const struct field *f = from; f->name != NULL; f++)
        if (f->proto == number)
            return f;
    return from == type_fields(t) ? NULL : find_row(t, type_fields(t), number);
}

static int walk(struct walker *w, const struct type *t, struct slice in, struct json *out)
{
    /* The object of an inlined message may have any member already. */
    struct target target = {.object = out, .row = type_fields(t), .highest = json_size(out) > 0 ? FIELD_NUMBER_MAX : 0};
    if (++w->depth > PROTO_DEPTH_MAX)
        return err_set(w->reterr, ERR_BAD_REQUEST, "protobuf nested deeper than %d levels", PROTO_DEPTH_MAX);
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0)
            return malformed(w, t->name);
        const struct field *f = find_row(t, target.row, k.number);
        if (f == NULL)
            continue;
        if (f != target.row)
            target.container = NULL;
        target.row = f;

        const bool is_union = (f->flags & (FIELD_SCHEMA_OR_LIST | FIELD_SCHEMA_OR_BOOL)) != 0 && k.wire == PROTO_BYTES;
        const int code = is_union ? store_schema_union(w, t, f, k.bytes, out) : store_token(w, f, &k, &target);
        if (code != 0)
            return code;
        target.highest = MAX(target.highest, k.number);
    }
    w->depth--;
    return 0;
}

int proto_decode(struct json_doc *d, const struct type *t, struct slice message, struct json **ret, struct err *reterr)
{
    struct walker w = {.d = d, .reterr = reterr};
    struct json *out = json_new_object(d);
    int code = walk(&w, t, message, out);
    if (code == 0)
        *ret = w.unordered ? json_last_of_each(d, out, false) : out;
    return code;
}

static int type_meta(struct slice in, struct proto_envelope *ret)
{
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0)
            return ERR_BAD_REQUEST;
        if (k.wire == PROTO_BYTES && k.number == 1)
            ret->api_version = k.bytes;
        if (k.wire == PROTO_BYTES && k.number == 2)
            ret->kind = k.bytes;
    }
    return 0;
}

int proto_open(struct slice body, struct proto_envelope *ret, struct err *reterr)
{
    struct proto_envelope e = {0};
    if (!slice_has_prefix(body, SLICE("k8s\0")))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]");
    struct slice in = slice_from(body, 4);
    while (in.size > 0) {
        struct proto_field k;
        if (next_token(&in, &k) != 0 || (k.number == 1 && (k.wire != PROTO_BYTES || type_meta(k.bytes, &e) != 0)))
            return err_set(reterr, ERR_BAD_REQUEST, "malformed protobuf envelope");
        if (k.number == 2 && k.wire == PROTO_BYTES)
            e.raw = k.bytes;
        if (k.number == 4 && k.wire == PROTO_BYTES)
            e.content_type = k.bytes;
    }
    if (!json_utf8(e.kind) || !json_utf8(e.api_version))
        return err_set(reterr, ERR_BAD_REQUEST, "malformed protobuf envelope: kind and version are not UTF-8");
    *ret = e;
    return 0;
}
