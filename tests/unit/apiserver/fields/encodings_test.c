/* Random objects of every kind, in each encoding that works on text, compared with the same work on a whole tree.
 * SEEDS=n runs more objects of each kind, and SEED=n repeats one. */
#include "tests/test.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/print/format.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/request/protobuf.h"
#include "common/encoding/gzip.h"
#include "common/encoding/json_member.h"
#include "tests/support/api/proto_reference.h"

#include <zlib.h>

#define SEEDS 20
#define DEPTH_MAX 9
#define NOW_MS 1767323045000
#define ONE_OF(g, ...) (((const char *const[]){__VA_ARGS__})[below(g, ARRAY_LEN(((const char *const[]){__VA_ARGS__})))])

struct generator {
    unsigned short state[3];
    struct json_doc *d;
    unsigned depth;
    bool is_untidy; /* members are out of order, null or unknown */
};

static size_t below(struct generator *g, size_t limit) { return (size_t)nrand48(g->state) % limit; }

static struct json *parsed(struct json_doc *d, struct slice text)
{
    struct json *v = NULL;
    assert_ok(json_parse(d, text, &v, NULL));
    return v;
}

/* Some are words that rows look for, and some need a length of two or three bytes. */
static struct json *random_string(struct generator *g)
{
    if (below(g, 2) == 0)
        return json_new_str(g->d, ONE_OF(g, "", "Always", "True", "Ready", "Failed"));

    struct buf text = {0};
    buf_printf(&text, "%*s", (int)below(g, below(g, 200) == 0 ? 20000 : 140), "");
    for (size_t i = below(g, 5); i > 0; i--)
        buf_append_str(&text, ONE_OF(g, "a", "\"", "\\", "\n", "\t\r\b\f", "\x01\x1f", "/", "ä€😀", "}]", "\\u0041"));
    if (below(g, 20) == 0)
        buf_append_char(&text, '\0');

    struct json *v = json_new_string(g->d, buf_slice(&text));
    buf_release(&text);
    return v;
}

static const char *random_raw(struct generator *g, const struct field *f)
{
    if (f->flags & FIELD_SCHEMA_OR_LIST)
        return ONE_OF(g, "{\"items\":{\"type\":\"a\"},\"id\":\"b\"}", "[{\"type\":\"a\"},{\"maximum\":1.5}]");
    if (f->flags & FIELD_SCHEMA_OR_BOOL)
        return ONE_OF(g, "true", "false", "{\"type\":\"a\"}");
    if (f->shape == FIELD_MAP)
        return ONE_OF(g, "[]", "[\"a\",\"\\\"\"]");
    return ONE_OF(g, "{}", "{\"k:{\\\"name\\\":\\\"a\\\"}\":{\".\":{}}}", "[1.50,null]", "\"a\"", "7");
}

static const char *random_literal(struct generator *g, const struct field *f)
{
    switch (f->type) {
    case FIELD_BOOL: return ONE_OF(g, "true", "false");
    case FIELD_INT32: return ONE_OF(g, "0", "1", "128", "-1", "2147483647", "-2147483648");
    case FIELD_INT64: return ONE_OF(g, "0", "300", "-5", "9223372036854775807", "-9223372036854775808");
    case FIELD_DOUBLE: return ONE_OF(g, "0", "-2", "0.1", "1e+21");
    case FIELD_BYTES: return ONE_OF(g, "\"\"", "\"AA==\"", "\"/+8AYQ==\"");
    case FIELD_QUANTITY: return ONE_OF(g, "\"0\"", "\"100m\"", "\"2Gi\"");
    case FIELD_INT_OR_STRING: return ONE_OF(g, "0", "-8080", "\"25%\"");
    case FIELD_TIME: return ONE_OF(g, "\"2026-01-01T00:00:00Z\"", "\"1969-07-20T20:17:40Z\"");
    case FIELD_MICRO_TIME: return ONE_OF(g, "\"2026-01-01T00:00:00.000001Z\"", "\"1969-07-20T20:17:40.500000Z\"");
    case FIELD_DURATION: return ONE_OF(g, "\"0s\"", "\"1h30m0s\"");
    default: return random_raw(g, f);
    }
}

static void add_members(struct generator *g, const struct type *t, struct json *out);

static struct json *random_object(struct generator *g, const struct type *t)
{
    struct json *v = json_new_object(g->d);
    if (++g->depth <= DEPTH_MAX)
        add_members(g, t, v);
    g->depth--;
    return v;
}

static struct json *random_value(struct generator *g, const struct field *f)
{
    if (f->type == FIELD_STRING)
        return random_string(g);
    if (f->type == FIELD_OBJECT)
        return random_object(g, f->object);
    return parsed(g->d, slice_str(random_literal(g, f)));
}

static struct json *random_field(struct generator *g, const struct field *f)
{
    if (g->is_untidy && g->depth > 1 && below(g, 12) == 0)
        return json_new_null(g->d);
    if (f->shape == FIELD_ONE)
        return random_value(g, f);

    struct json *all = f->shape == FIELD_LIST ? json_new_array(g->d) : json_new_object(g->d);
    for (size_t i = below(g, 3); i > 0; i--) {
        struct json *value = random_value(g, f);
        if (f->shape == FIELD_LIST)
            json_append(all, value);
        else
            json_set_slice(g->d, all, json_string(random_string(g)), value);
    }
    return all;
}

static void add_members(struct generator *g, const struct type *t, struct json *out)
{
    size_t count = 0;
    while (t->fields[count].name != NULL)
        count++;

    const bool shuffles = g->is_untidy && g->depth > 1;
    for (size_t i = 0; i < count; i++) {
        const struct field *f = &t->fields[shuffles ? below(g, count) : i];
        if (f->flags & FIELD_INLINE)
            add_members(g, f->object, out);
        else if (g->depth == 1 || below(g, g->depth + 2) < 3)
            json_set(g->d, out, f->name, random_field(g, f));
    }

    if (shuffles)
        json_set(g->d, out, ONE_OF(g, "", "nam", "namee", "n\"ew"), parsed(g->d, SLICE("{\"name\":[\"}\"]}")));
}

/* Gives new values to a few fields at any depth. */
static void change_some(struct generator *g, const struct type *t, struct json *object)
{
    for (const struct field *f = t->fields; f->name != NULL; f++) {
        struct json *value = json_get(object, f->name);
        if (value == NULL)
            continue;

        if (f->type == FIELD_OBJECT)
            change_some(g, f->object, f->shape == FIELD_ONE ? value : json_element(value, 0));
        else if (below(g, 8) == 0)
            json_set(g->d, object, f->name, random_field(g, f));
    }
}

/* --- the comparisons --- */

struct subject {
    const struct kind *kind;
    unsigned seed;
    struct json_doc *d;
    const struct json *tree;
    struct slice text;
};

/* Releases `expected`. */
static void expect(const struct subject *s, const char *what, struct slice got, struct buf *expected)
{
    if (!slice_equal(got, buf_slice(expected)))
        fail_msg("SEED=%u: %s of a %s differs", s->seed, what, s->kind->name);
    buf_release(expected);
}

static void check_items(const struct subject *s)
{
    struct buf got = {0}, expected = {0};
    protobuf_list_item(s->kind, false, s->text, NULL, &got);
    protobuf_list_item(s->kind, true, s->text, NULL, &got);

    put_object(s->kind->type, 2, s->tree, &expected);
    const size_t mark = proto_begin(&expected, 2);
    put_object(schema_field(kind_namespace.type, SLICE("metadata"))->object, 1, json_get(s->tree, "metadata"),
               &expected);
    proto_end(&expected, mark);

    expect(s, "a list's item", buf_slice(&got), &expected);
    buf_release(&got);
}

static void check_event(const struct subject *s)
{
    struct buf message = {0}, event = {0}, expected = {0};
    reference_encode(s->kind->type, s->tree, &message);
    proto_add_bytes(&event, 1, SLICE("ADDED"));
    const size_t object = proto_begin(&event, 2), raw = proto_begin(&event, 1);
    proto_seal_head(json_string_at(s->tree, "apiVersion"), slice_str(s->kind->name), &event);
    proto_add_bytes(&event, 2, buf_slice(&message));
    proto_add_bytes(&event, 3, SLICE(""));
    proto_add_bytes(&event, 4, SLICE(""));
    proto_end(&event, raw);
    proto_end(&event, object);
    buf_append_be32(&expected, (uint32_t)event.size);
    buf_append_slice(&expected, buf_slice(&event));

    struct bytes *got = protobuf_event("ADDED", s->text, true);
    expect(s, "an event", bytes_slice(got), &expected);
    bytes_unref(got);
    buf_release(&message);
    buf_release(&event);
}

static void check_initial_event(const struct subject *s, bool partial)
{
    struct buf item = {0}, object = {0};
    protobuf_list_item(s->kind, partial, s->text, NULL, &item);
    format_object(s->kind, partial ? EVENT_PARTIAL : EVENT_JSON, s->text, NOW_MS, false, &object);

    char *place;
    struct bytes *initial = protobuf_item_event(s->kind, partial, item.size, true, &place);
    memcpy(place, item.data, item.size);
    struct bytes *live = protobuf_event("ADDED", buf_slice(&object), true);
    assert_true(slice_equal(bytes_slice(initial), bytes_slice(live)));
    bytes_unref(initial);
    bytes_unref(live);
    buf_release(&item);
    buf_release(&object);
}

static void check_similar_items(const struct subject *s, struct generator *g)
{
    struct proto_memo memo = {.count = 0};
    struct buf text = {0}, got = {0}, expected = {0};
    struct json *tree = json_copy(s->d, s->tree);

    for (size_t i = 0; i < 4; i++) {
        buf_reset(&text);
        json_print(tree, &text);
        protobuf_list_item(s->kind, false, buf_slice(&text), &memo, &got);
        put_object(s->kind->type, 2, tree, &expected);
        change_some(g, s->kind->type, tree);
    }

    expect(s, "a list of similar items", buf_slice(&got), &expected);
    proto_memo_release(&memo);
    buf_release(&text);
    buf_release(&got);
}

static void check_row(const struct subject *s)
{
    struct buf row = {0}, expected = {0};
    format_row(s->kind, EVENT_TABLE, s->text, (struct column_now){.wall_ms = NOW_MS}, &row);
    columns_row(s->kind, s->tree, &(struct column_now){.wall_ms = NOW_MS}, &expected);

    expect(s, "the row", json_member(buf_slice(&row), "cells"), &expected);
    assert_true(json_same(json_at(parsed(s->d, buf_slice(&row)), "object.metadata"), json_get(s->tree, "metadata")));
    buf_release(&row);
}

static void check_decoding(const struct subject *s)
{
    struct buf message = {0}, again = {0};
    struct json *decoded = NULL;
    reference_encode(s->kind->type, s->tree, &message);
    assert_ok(proto_decode(s->d, s->kind->type, buf_slice(&message), &decoded, NULL));
    reference_encode(s->kind->type, decoded, &again);
    expect(s, "the decoded message", buf_slice(&again), &message);

    buf_append_slice(&message, buf_slice(&again)); /* each field twice */
    buf_append_slice(&message, buf_slice(&again));
    assert_ok(proto_decode(s->d, s->kind->type, buf_slice(&message), &decoded, NULL));
    assert_false(json_duplicate(decoded, &again));
    buf_release(&message);
    buf_release(&again);
}

/* The copy has no terminator, so ASan sees a read beyond it. */
static void check_truncated(const struct subject *s, size_t size)
{
    struct buf message = {0};
    char *part = mem_dup(s->text.data, size);
    assert_false(proto_encode(s->kind->type, slice_of(part, size), NULL, &message));
    assert_int_equal(message.size, 0);
    buf_release(&message);
    mem_free(part);
}

static void check_object(const struct kind *k, unsigned seed)
{
    struct generator g = {{1, (unsigned short)seed, (unsigned short)seed}, json_doc_new(), 0, seed % 2 == 0};
    struct json *tree = random_object(&g, k->type);
    struct buf text = {0};
    json_set_str(g.d, tree, "kind", k->name);
    json_set_str(g.d, tree, "apiVersion", kinds_api_version(k, (char[API_VERSION_MAX]){0}));
    json_print(tree, &text);

    const struct subject s = {k, seed, g.d, tree, buf_slice(&text)};
    check_items(&s);
    check_similar_items(&s, &g);
    check_event(&s);
    check_initial_event(&s, false);
    check_initial_event(&s, true);
    check_row(&s);
    check_decoding(&s);
    check_truncated(&s, 1 + below(&g, text.size - 1));
    buf_release(&text);
    json_doc_free(g.d);
}

static unsigned setting(const char *name, unsigned fallback)
{
    const char *text = getenv(name);
    return text == NULL ? fallback : (unsigned)strtoul(text, NULL, 10);
}

static void test_every_kind(void **state)
{
    (void)state;
    for (unsigned seed = setting("SEED", 1); seed <= setting("SEED", setting("SEEDS", SEEDS)); seed++)
        for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
            check_object(*k, seed);
}

static void test_a_column_shows_a_manager(void **state)
{
    const struct column columns[] = {{.name = "By", .type = "string", .path = ".metadata.managedFields[0].manager"},
                                     {0}};
    struct buf row = {0};
    (void)state;

    format_row(&(struct kind){.group = "a.b", .name = "Pod", .columns = columns}, EVENT_TABLE_NONE,
               SLICE("{\"metadata\":{\"name\":\"a\",\"managedFields\":[{\"manager\":\"helm\"}]}}"),
               (struct column_now){.wall_ms = NOW_MS}, &row);
    assert_string_equal(row.data, "{\"cells\":[\"helm\"],\"object\":null}");
    buf_release(&row);
}

/* --- gzip --- */

static void expect_from_zlib(const struct buf *packed, const struct buf *text)
{
    Bytef *back = mem_alloc(text->size + 1);
    z_stream z = {.next_in = (Bytef *)packed->data,
                  .avail_in = (uInt)packed->size,
                  .next_out = back,
                  .avail_out = (uInt)text->size + 1};
    assert_int_equal(inflateInit2(&z, 16 + MAX_WBITS), Z_OK);
    assert_int_equal(inflate(&z, Z_FINISH), Z_STREAM_END);
    assert_true(slice_equal(slice_of(back, z.total_out), buf_slice(text)));
    assert_int_equal(inflateEnd(&z), Z_OK);
    mem_free(back);
}

/* Pieces are empty, short or long, and regular or noise. Each is overwritten after its call. */
static void compress_pieces(struct generator *g, struct buf *text, struct buf *packed)
{
    static const size_t limits[] = {1, 200, 300000};
    struct gzip *z = gzip_new();
    for (size_t left = 1 + below(g, 5); left > 0; left--) {
        const size_t size = below(g, limits[below(g, ARRAY_LEN(limits))]), letters = below(g, 2) == 0 ? 2 : 256;
        char *piece = mem_alloc(size + 1);
        for (size_t i = 0; i < size; i++)
            piece[i] = (char)below(g, letters);

        buf_append(text, piece, size);
        gzip_write(z, slice_of(piece, size), left == 1, packed);
        memset(piece, '-', size);
        mem_free(piece);
    }
    gzip_free(z);
}

static void test_zlib_reads_our_gzip(void **state)
{
    struct generator g = {.state = {1, 2, 3}};
    (void)state;
    for (unsigned round = 0; round < setting("SEEDS", SEEDS); round++) {
        struct buf text = {0}, packed = {0}, back = {0};
        compress_pieces(&g, &text, &packed);
        expect_from_zlib(&packed, &text);

        assert_ok(gzip_read(buf_slice(&packed), text.size, &back));
        assert_true(slice_equal(buf_slice(&back), buf_slice(&text)));
        assert_int_equal(gzip_read(slice_of(packed.data, packed.size - 1), SIZE_MAX, &back), ERR_BAD_REQUEST);
        buf_release(&text);
        buf_release(&packed);
        buf_release(&back);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_kind),
        cmocka_unit_test(test_a_column_shows_a_manager),
        cmocka_unit_test(test_zlib_reads_our_gzip),
    };
    return RUN_TESTS(tests);
}
