/* Translates JSON text to a protobuf message in one pass, without a tree. Fields are in the order of their numbers, as
 * Go writes them. Go also writes the zero values that JSON omits; they are left out here, which reads the same.
 *
 * The pass accepts JSON as json_print writes it, so other text is printed again first. Each put_ function takes the
 * position of a value, and returns the position after it, or NULL if it does not accept the text. Unknown members are
 * skipped, and a value of another type counts as the zero value. */
#include "common/base.h"

#include "apiserver/fields/proto.h"
#include "apiserver/fields/proto_memo.h"
#include "common/duration.h"
#include "common/encoding/base64.h"
#include "common/encoding/json_scan.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/env/clock.h"
#include "common/hex.h"

#include <endian.h>
#include <stdlib.h>

#define MICROSECONDS 1000000
#define HEAD_BYTES_MAX 16 /* a tag and a varint */
#define ONE_BYTE_MAX 0x7f /* the largest varint of one byte */
#define INT64_DIGITS 18   /* so many digits always fit */
#define SORTS_MAX 64      /* in one message; only repeated keys need more, and would take quadratic time */
#define LONG_DEPTH_MAX 2  /* down to a pod's containers and managers, most messages are long */

/* A call costs as much as the translation of a short string. */
#define IN_LINE inline __attribute__((always_inline))
#define OUT_OF_LINE __attribute__((noinline))

struct encoder {
    const char *end; /* the text's end */
    unsigned depth;
    struct buf out; /* not terminated during the pass */
    struct buf scratch;
    struct proto_memo *memo; /* may be NULL */
    size_t element;          /* the index in the innermost list */
};

/* --- the message --- */

static IN_LINE char *varint_at(char *at, uint64_t v)
{
    for (; v > ONE_BYTE_MAX; v >>= 7)
        *at++ = (char)(v | 0x80);
    *at = (char)v;
    return at + 1;
}

/* Appends a tag, a varint and `more` bytes, which the caller fills. */
static IN_LINE char *add_head(struct buf *out, unsigned tag, uint64_t v, size_t more)
{
    if (out->size + HEAD_BYTES_MAX + more >= out->capacity)
        buf_reserve(out, HEAD_BYTES_MAX + more);

    char *const data = out->data, *const at = varint_at(varint_at(data + out->size, tag), v);
    out->size = (size_t)(at - data) + more;
    return at;
}

static void add_uint(struct encoder *e, unsigned number, uint64_t v)
{
    add_head(&e->out, number << 3 | PROTO_VARINT, v, 0);
}

static IN_LINE void add_bytes(struct encoder *e, unsigned number, struct slice bytes)
{
    memcpy(add_head(&e->out, number << 3 | PROTO_BYTES, bytes.size, bytes.size), bytes.data, bytes.size);
}

static IN_LINE size_t nested_begin(struct encoder *e, unsigned number)
{
    add_head(&e->out, number << 3 | PROTO_BYTES, 0, 0);
    return e->out.size;
}

static IN_LINE void nested_end(struct encoder *e, size_t mark)
{
    if (e->out.size - mark <= ONE_BYTE_MAX)
        e->out.data[mark - 1] = (char)(e->out.size - mark);
    else
        proto_end(&e->out, mark);
}

/* Moves the last field of a message before those with a higher number. Both arguments are offsets in the output. */
OUT_OF_LINE static void sort_last(struct encoder *e, size_t message, size_t last, unsigned number)
{
    struct proto_reader r = proto_reader(slice_of(e->out.data + message, last - message));
    size_t higher = r.in.size;
    for (struct proto_field f; proto_next(&r, &f) && f.number <= number;)
        higher = r.in.size;

    const size_t size = e->out.size - last;
    buf_reserve(&e->out, higher);
    char *const place = e->out.data + last - higher;
    memcpy(place + higher + size, place, higher);
    memmove(place, place + higher, size + higher);
}

/* --- the text --- */

static IN_LINE bool is_at(const struct encoder *e, const char *p, char c) { return p != NULL && p < e->end && *p == c; }

static struct slice between(const char *from, const char *to) { return slice_of(from, (size_t)(to - from)); }

static const char *skip_value(const struct encoder *e, const char *p)
{
    const size_t size = json_skip(between(p, e->end), 0);
    return size == 0 ? NULL : p + size;
}

/* The next quote or backslash, or `end`. */
static IN_LINE const char *skip_plain(const char *p, const char *end)
{
    for (char block __attribute__((vector_size(16))); end - p >= (ptrdiff_t)sizeof block; p += sizeof block) {
        memcpy(&block, p, sizeof block);
        const uint64_t found __attribute__((vector_size(16))) = (typeof(found))((block == '"') | (block == '\\'));
        if (found[0] != 0)
            return p + (unsigned)__builtin_ctzll(le64toh(found[0])) / 8;
        if (found[1] != 0)
            return p + 8 + (unsigned)__builtin_ctzll(le64toh(found[1])) / 8;
    }

    while (p < end && *p != '"' && *p != '\\')
        p++;
    return p;
}

/* `p` follows a backslash. json_print writes \u only for control characters. */
static const char *unescape(struct encoder *e, const char *p)
{
    static const char letters[] = "\"n\\trbf", meanings[] = "\"\n\\\t\r\b\f";
    for (size_t i = 0; letters[i] != '\0'; i++)
        if (is_at(e, p, letters[i])) {
            buf_append_char(&e->scratch, meanings[i]);
            return p + 1;
        }

    if (e->end - p < 5 || memcmp(p, "u00", 3) != 0 || p[3] < '0' || p[3] > '7' || hex_digit(p[4]) < 0)
        return NULL;
    buf_append_char(&e->scratch, (char)(hex_digit(p[3]) << 4 | hex_digit(p[4])));
    return p + 5;
}

/* Reads a string with escapes into e->scratch. */
OUT_OF_LINE static const char *take_escaped(struct encoder *e, const char *p)
{
    buf_reserve(&e->scratch, 0);
    buf_reset(&e->scratch);
    if (!is_at(e, p, '"'))
        return skip_value(e, p);

    for (p++; p != NULL;) {
        const char *special = skip_plain(p, e->end);
        if (special == e->end)
            return NULL;

        buf_append_slice(&e->scratch, between(p, special));
        if (*special == '"')
            return special + 1;
        p = unescape(e, special + 1);
    }
    return NULL;
}

/* *ret is valid until the next call. */
static IN_LINE const char *take_string(struct encoder *e, const char *p, struct slice *ret)
{
    const char *close = is_at(e, p, '"') ? skip_plain(p + 1, e->end) : NULL;
    if (is_at(e, close, '"')) {
        *ret = between(p + 1, close);
        return close + 1;
    }

    p = take_escaped(e, p);
    *ret = buf_slice(&e->scratch);
    return p;
}

/* `p` is at the brace or the comma before a member. Returns the position of its value. */
static IN_LINE const char *take_key(struct encoder *e, const char *p, struct slice *ret)
{
    p = take_string(e, p + 1, ret);
    return is_at(e, p, ':') ? p + 1 : NULL;
}

static int64_t parsed_integer(struct slice text)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    return json_parse(d, text, &v, NULL) == 0 ? json_int_or(v, 0) : 0;
}

static int64_t integer_of(struct slice text)
{
    const bool negative = text.data[0] == '-';
    int64_t n = 0;
    for (size_t i = negative; i < text.size; i++) {
        if (i >= INT64_DIGITS || text.data[i] < '0' || text.data[i] > '9')
            return parsed_integer(text);
        n = n * 10 + (text.data[i] - '0');
    }
    return negative ? -n : n;
}

/* --- values. `owner` is the type that has the field --- */

static const char *put_message(struct encoder *e, const char *p, const struct type *t);
static const char *put_list(struct encoder *e, const char *p, const struct type *owner, const struct field *f);

static IN_LINE const char *put_string(struct encoder *e, const char *p, unsigned number)
{
    struct slice text;
    p = take_string(e, p, &text);
    add_bytes(e, number, text);
    return p;
}

static const char *put_long_object(struct encoder *e, const char *p, const struct type *t, unsigned number)
{
    const size_t mark = proto_begin_long(&e->out, number);
    p = put_message(e, p, t);
    proto_end_long(&e->out, mark);
    return p;
}

static IN_LINE const char *put_object(struct encoder *e, const char *p, const struct type *t, unsigned number)
{
    if (e->depth <= LONG_DEPTH_MAX)
        return put_long_object(e, p, t, number);

    const size_t mark = nested_begin(e, number);
    p = put_message(e, p, t);
    nested_end(e, mark);
    return p;
}

static void add_double(struct encoder *e, unsigned number, struct slice text)
{
    buf_reset(&e->scratch);
    buf_append_slice(&e->scratch, text);
    const double value = strtod(e->scratch.data, NULL);

    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    bits = htole64(bits);
    proto_varint(&e->out, number << 3 | PROTO_8);
    buf_append(&e->out, &bits, sizeof bits);
}

/* A value that needs no unescaping: a number, a boolean, or JSON that stays JSON. */
static const char *put_literal(struct encoder *e, const char *p, enum field_type type, unsigned number)
{
    const char *after = skip_value(e, p);
    if (after == NULL)
        return NULL;

    switch (type) {
    case FIELD_RAW: add_bytes(e, number, between(p, after)); break;
    case FIELD_BOOL: add_uint(e, number, *p == 't'); break;
    case FIELD_DOUBLE: add_double(e, number, between(p, after)); break;
    default: add_uint(e, number, (uint64_t)integer_of(between(p, after))); break;
    }
    return after;
}

static void add_time(struct encoder *e, struct slice text, bool with_fraction)
{
    int64_t us;
    if (time_parse(text, &us) != 0)
        return;

    const int64_t fraction = (us % MICROSECONDS + MICROSECONDS) % MICROSECONDS;
    add_uint(e, 1, (uint64_t)((us - fraction) / MICROSECONDS));
    add_uint(e, 2, with_fraction ? (uint64_t)fraction * 1000 : 0);
}

static const char *put_formatted(struct encoder *e, const char *p, enum field_type type)
{
    struct slice text;
    int64_t ns;
    p = take_string(e, p, &text);

    switch (type) {
    case FIELD_QUANTITY: add_bytes(e, 1, text); break;
    case FIELD_BYTES: (void)base64_decode(text, &e->out); break; /* decoding the object has checked it */
    case FIELD_DURATION: add_uint(e, 1, duration_parse_ns(text, &ns) ? (uint64_t)ns : 0); break;
    default: add_time(e, text, type == FIELD_MICRO_TIME); break;
    }
    return p;
}

static const char *put_int_or_string(struct encoder *e, const char *p)
{
    add_uint(e, 1, is_at(e, p, '"'));
    if (is_at(e, p, '"'))
        add_uint(e, 2, 0);
    else if (put_literal(e, p, FIELD_INT32, 2) == NULL)
        return NULL;
    return put_string(e, p, 3);
}

/* A value of a JSON schema with two possible forms. */
static const char *put_schema_union(struct encoder *e, const char *p, const struct type *schema, bool or_bool)
{
    if (or_bool)
        add_uint(e, 1, !is_at(e, p, 'f'));
    if (is_at(e, p, '{'))
        return put_object(e, p, schema, or_bool ? 2 : 1);
    return put_list(e, p, schema, &(struct field){.type = FIELD_OBJECT, .object = schema, .proto = 2});
}

static const char *put_raw(struct encoder *e, const char *p, const struct type *owner, const struct field *f)
{
    static const struct field extra = {.type = FIELD_STRING, .proto = 1};
    static const struct field dependencies = {.type = FIELD_STRING, .proto = 2};

    if (f->flags & (FIELD_SCHEMA_OR_LIST | FIELD_SCHEMA_OR_BOOL))
        return put_schema_union(e, p, owner, (f->flags & FIELD_SCHEMA_OR_BOOL) != 0);
    if (f->shape == FIELD_MAP) /* lists of strings */
        return put_list(e, p, owner, strcmp(f->name, "dependencies") == 0 ? &dependencies : &extra);
    return put_literal(e, p, FIELD_RAW, 1);
}

OUT_OF_LINE static const char *put_other(struct encoder *e, const char *p, const struct type *owner,
                                         const struct field *f, unsigned number)
{
    if (f->type == FIELD_BOOL || f->type == FIELD_INT32 || f->type == FIELD_INT64 || f->type == FIELD_DOUBLE)
        return put_literal(e, p, f->type, number);

    if (f->type == FIELD_RAW) {
        const size_t mark = proto_begin_long(&e->out, number);
        p = put_raw(e, p, owner, f);
        proto_end_long(&e->out, mark);
        return p;
    }

    const size_t mark = nested_begin(e, number);
    if (f->type == FIELD_INT_OR_STRING)
        p = put_int_or_string(e, p);
    else
        p = put_formatted(e, p, f->type);
    nested_end(e, mark);
    return p;
}

static IN_LINE const char *put_value(struct encoder *e, const char *p, const struct type *owner, const struct field *f,
                                     unsigned number)
{
    if (f->type == FIELD_STRING)
        return put_string(e, p, number);
    if (f->type == FIELD_OBJECT)
        return put_object(e, p, f->object, number);
    return put_other(e, p, owner, f, number);
}

/* --- containers --- */

OUT_OF_LINE static const char *put_list(struct encoder *e, const char *p, const struct type *owner,
                                        const struct field *f)
{
    if (!is_at(e, p, '[') || is_at(e, p + 1, ']'))
        return skip_value(e, p);

    const size_t outer = e->element;
    e->element = 0;
    do {
        p = put_value(e, p + 1, owner, f, f->proto);
        e->element++;
    } while (is_at(e, p, ','));

    e->element = outer;
    return is_at(e, p, ']') ? p + 1 : NULL;
}

OUT_OF_LINE static const char *put_map(struct encoder *e, const char *p, const struct type *owner,
                                       const struct field *f)
{
    if (!is_at(e, p, '{') || is_at(e, p + 1, '}'))
        return skip_value(e, p);

    do {
        struct slice key;
        if ((p = take_key(e, p, &key)) == NULL)
            return NULL;

        const size_t mark = nested_begin(e, f->proto);
        add_bytes(e, 1, key);
        p = put_value(e, p, owner, f, 2);
        nested_end(e, mark);
    } while (is_at(e, p, ','));
    return is_at(e, p, '}') ? p + 1 : NULL;
}

static IN_LINE const char *put_field(struct encoder *e, const char *p, const struct type *owner, const struct field *f)
{
    if (f->shape == FIELD_ONE)
        return put_value(e, p, owner, f, f->proto);
    return f->shape == FIELD_LIST ? put_list(e, p, owner, f) : put_map(e, p, owner, f);
}

OUT_OF_LINE static const char *put_with_memo(struct encoder *e, const char *p, const struct type *owner,
                                             const struct field *f)
{
    struct proto_memo_value *last = proto_memo_at(e->memo, f, e->element);
    if (last != NULL && last->json.size > 0 && slice_has_prefix(between(p, e->end), buf_slice(&last->json))) {
        buf_append_slice(&e->out, buf_slice(&last->encoded));
        return p + last->json.size;
    }

    const size_t before = e->out.size;
    const char *after = put_field(e, p, owner, f);
    if (last != NULL && after != NULL)
        proto_memo_set(last, between(p, after), slice_from(buf_slice(&e->out), before));
    return after;
}

static IN_LINE bool is_named(const struct field *f, struct slice key)
{
    if (f->name[0] != key.data[0] || (f->flags & FIELD_INLINE) != 0)
        return false;

    size_t same = 1;
    while (same < key.size && f->name[same] != '\0' && f->name[same] == key.data[same])
        same++;
    return same == key.size && f->name[same] == '\0';
}

/* Members are usually in the order of the table, so the search starts at `next`. */
static IN_LINE const struct field *find_row(const struct type *t, const struct field *next, struct slice key)
{
    for (const struct field *f = next; f->name != NULL; f++)
        if (is_named(f, key))
            return f;

    for (const struct field *f = t->fields; f < next; f++)
        if (is_named(f, key))
            return f;
    return NULL;
}

static IN_LINE const char *put_members(struct encoder *e, const char *p, const struct type *t)
{
    const struct field *next = t->fields;
    const size_t message = e->out.size;
    unsigned highest = 0, sorts = 0;

    do {
        struct slice key;
        if ((p = take_key(e, p, &key)) == NULL)
            return NULL;

        const struct field *f = find_row(t, next, key);
        if (f == NULL || f->proto == 0 || is_at(e, p, 'n')) {
            p = skip_value(e, p);
            continue;
        }

        const size_t last = e->out.size;
        if (e->memo != NULL && (f->shape != FIELD_ONE || f->type == FIELD_RAW))
            p = put_with_memo(e, p, t, f);
        else
            p = put_field(e, p, t, f);

        if (f->proto >= highest)
            highest = f->proto;
        else if (++sorts <= SORTS_MAX)
            sort_last(e, message, last, f->proto);
        next = f + 1;
    } while (is_at(e, p, ','));
    return is_at(e, p, '}') ? p + 1 : NULL;
}

static const char *put_message(struct encoder *e, const char *p, const struct type *t)
{
    if (!is_at(e, p, '{'))
        return skip_value(e, p);
    if (++e->depth > JSON_DEPTH_MAX)
        return NULL;

    const size_t message = e->out.size;
    const char *after = is_at(e, p + 1, '}') ? p + 2 : put_members(e, p, t);

    /* An inlined type takes its members from the same text. */
    for (const struct field *f = t->fields; f->name != NULL; f++)
        if ((f->flags & FIELD_INLINE) != 0 && f->proto != 0 && after != NULL) {
            const size_t last = e->out.size;
            after = put_object(e, p, f->object, f->proto);
            sort_last(e, message, last, f->proto);
        }

    e->depth--;
    return after;
}

static bool encode_compact(const struct type *t, struct slice json, struct proto_memo *memo, struct buf *out)
{
    buf_reserve(out, json.size);
    struct encoder e = {.end = json.data + json.size, .out = *out, .memo = memo};
    const bool accepted = put_message(&e, json.data, t) != NULL;

    if (!accepted)
        e.out.size = out->size;
    *out = e.out;
    out->data[out->size] = '\0';
    buf_release(&e.scratch);
    return accepted;
}

bool proto_encode(const struct type *t, struct slice json, struct proto_memo *memo, struct buf *out)
{
    ASSERT(t->fields != NULL);
    if (encode_compact(t, json, memo, out))
        return true;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    SCOPED(buf_release) struct buf compact = {0};
    if (json_parse(d, slice_of(json.data, json_skip(json, 0)), &v, NULL) == 0)
        json_print(v, &compact);

    return compact.size > 0 && encode_compact(t, buf_slice(&compact), NULL, out);
}

void proto_seal_head(struct slice api_version, struct slice kind, struct buf *out)
{
    buf_append(out, "k8s", sizeof "k8s");
    const size_t mark = proto_begin(out, 1);
    proto_add_bytes(out, 1, api_version);
    proto_add_bytes(out, 2, kind);
    proto_end(out, mark);
}
