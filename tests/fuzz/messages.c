/* Messages of gRPC servers, read by a table that has every sort of field. What was read is written and read again: it
 * is the same. */
#include "tests/fuzz/fuzz.h"

#include "common/encoding/json.h"
#include "common/encoding/wire/protobuf.h"

static const char *const colours[] = {"RED", "GREEN", NULL};
static const struct protobuf_message tree;
static const struct protobuf_field fields[] = {
    {.number = 1, .name = "text"},
    {.number = 2, .name = "count", .type = PROTOBUF_INT},
    {.number = 3, .name = "set", .type = PROTOBUF_BOOL},
    {.number = 4, .name = "labels", .type = PROTOBUF_MAP},
    {.number = 5, .name = "below", .type = PROTOBUF_MESSAGE, .message = &tree},
    {.number = 6, .name = "list", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &tree},
    {.number = 7, .name = "words", .repeated = true},
    {.number = 8, .name = "long", .type = PROTOBUF_INT64},
    {.number = 9, .name = "longer", .type = PROTOBUF_UINT64, .repeated = true},
    {.number = 10, .name = "colour", .type = PROTOBUF_ENUM, .names = colours},
    {.number = 11, .name = "blob", .type = PROTOBUF_BYTES},
    {0},
};
static const struct protobuf_message tree = {"Tree", fields};

/* Zero values are read where they stand, and not written: the second round settles that. */
static struct json *again(struct json_doc *d, const struct json *v, struct buf *out)
{
    struct json *ret = NULL;
    struct err err;
    buf_reset(out);
    protobuf_write(&tree, v, out);
    int rv = protobuf_read(d, &tree, buf_slice(out), &ret, &err);
    ASSERT(rv == 0);
    return ret;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct json_doc *d = json_doc_new();
    struct json *first = NULL;
    struct buf bytes = {0};
    struct err err;
    if (protobuf_read(d, &tree, slice_of(data, size), &first, &err) == 0) {
        struct json *second = again(d, first, &bytes), *third = again(d, second, &bytes);
        ASSERT(json_equal(second, third));
    }
    buf_release(&bytes);
    json_doc_free(d);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const char text[] =
        "{\"text\":\"t\",\"count\":-1,\"set\":true,\"labels\":{\"a\":\"b\"},\"below\":{\"list\":[{},"
        "{\"count\":300}]},\"words\":[\"\",\"w\"],\"long\":\"-5\",\"longer\":[\"0\",\"7\"],\"colour\":\"GREEN\","
        "\"blob\":\"AP8=\"}";
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    struct buf bytes = {0};
    int rv = json_parse(d, SLICE(text), &v, NULL);
    ASSERT(rv == 0);
    protobuf_write(&tree, v, &bytes);
    add(arg, "tree", buf_slice(&bytes));
    buf_release(&bytes);
    json_doc_free(d);
}
