/* The messages of the kinds come from their tables. Those of Status, lists and metadata are here. */
#include "common/base.h"

#include "apiserver/fields/proto.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/request/protobuf.h"
#include "common/encoding/wire/protobuf_flat.h"

#define LIST_ITEMS 2
#define FRAME_LENGTH_BYTES 4

static const struct field fields_shard_info[] = {
    {.name = "selector", .type = FIELD_STRING, .proto = 1},
    {.name = NULL},
};
static const struct type type_shard_info = {.fields = fields_shard_info};

static const struct field fields_list_meta[] = {
    {.name = "selfLink", .type = FIELD_STRING, .proto = 1},
    {.name = "resourceVersion", .type = FIELD_STRING, .proto = 2},
    {.name = "continue", .type = FIELD_STRING, .proto = 3},
    {.name = "remainingItemCount", .type = FIELD_INT64, .proto = 4},
    {.name = "shardInfo", .type = FIELD_OBJECT, .object = &type_shard_info, .proto = 5},
    {.name = NULL},
};
static const struct type type_list_meta = {.fields = fields_list_meta};

static const struct field fields_list[] = {
    {.name = "metadata", .type = FIELD_OBJECT, .object = &type_list_meta, .proto = 1},
    {.name = NULL},
};
static const struct type type_list = {.fields = fields_list};

static const struct field fields_partial[] = {
    {.name = "metadata", .type = FIELD_OBJECT, .object = &type_object_meta, .proto = 1},
    {.name = NULL},
};
static const struct type type_partial = {.fields = fields_partial};

static const struct field fields_cause[] = {
    {.name = "reason", .type = FIELD_STRING, .proto = 1},
    {.name = "message", .type = FIELD_STRING, .proto = 2},
    {.name = "field", .type = FIELD_STRING, .proto = 3},
    {.name = NULL},
};
static const struct type type_cause = {.fields = fields_cause};

static const struct field fields_details[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1},
    {.name = "group", .type = FIELD_STRING, .proto = 2},
    {.name = "kind", .type = FIELD_STRING, .proto = 3},
    {.name = "causes", .type = FIELD_OBJECT, .shape = FIELD_LIST, .object = &type_cause, .proto = 4},
    {.name = "retryAfterSeconds", .type = FIELD_INT32, .proto = 5},
    {.name = "uid", .type = FIELD_STRING, .proto = 6},
    {.name = NULL},
};
static const struct type type_details = {.fields = fields_details};

static const struct field fields_status[] = {
    {.name = "metadata", .type = FIELD_OBJECT, .object = &type_list_meta, .proto = 1},
    {.name = "status", .type = FIELD_STRING, .proto = 2},
    {.name = "message", .type = FIELD_STRING, .proto = 3},
    {.name = "reason", .type = FIELD_STRING, .proto = 4},
    {.name = "details", .type = FIELD_OBJECT, .object = &type_details, .proto = 5},
    {.name = "code", .type = FIELD_INT32, .proto = 6},
    {.name = NULL},
};
static const struct type type_status = {.fields = fields_status};

/* NULL: it is no built-in kind. */
static const struct type *type_named(struct slice version, struct slice name)
{
    const struct slice group = slice_find(version, '/') < version.size ? slice_cut(&version, '/') : SLICE("");
    if (group.size == 0 && slice_is(name, "Status"))
        return &type_status;
    if (slice_is(group, "meta.k8s.io") && slice_is(name, "PartialObjectMetadata"))
        return &type_partial;
    const struct kind *k = kinds_find_name(group, version, name);
    return k == NULL ? NULL : k->type;
}

static void put_item(const struct type *t, const struct json *item, struct buf *out)
{
    const size_t mark = proto_begin(out, LIST_ITEMS);
    proto_encode(t, item, out);
    proto_end(out, mark);
}

/* `more` are further items of a list, as messages. */
static bool put_sealed(const struct json *v, struct slice more, struct buf *out)
{
    const struct slice version = json_string_at(v, "apiVersion"), name = json_string_at(v, "kind");
    const bool list = slice_has_suffix(name, SLICE("List"));
    const struct type *t = name.size == 0 || version.size == 0
                               ? NULL
                               : type_named(version, slice_of(name.data, name.size - (list ? strlen("List") : 0)));
    struct buf message = {0};
    if (t == NULL)
        return false;
    proto_encode(list ? &type_list : t, v, &message);
    for (struct json_iterator i = json_iterate(list ? json_get(v, "items") : NULL); json_next(&i);)
        put_item(t, i.value, &message);
    buf_append_slice(&message, more);
    proto_seal(version, name, buf_slice(&message), out);
    buf_release(&message);
    return true;
}

static bool translate(struct slice json, struct slice more, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    const bool done = json_parse(d, json, &v, NULL) == 0 && put_sealed(v, more, out);
    json_doc_free(d);
    return done;
}

bool protobuf_response(struct slice json, struct buf *out) { return translate(json, SLICE(""), out); }

void protobuf_list_item(const struct kind *k, bool partial, struct slice json, struct buf *items)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    const int code = json_parse(d, json, &v, NULL);
    ASSERT(code == 0); /* the cache has checked it */
    put_item(partial ? &type_partial : k->type, v, items);
    json_doc_free(d);
}

void protobuf_list(struct slice empty_list, struct slice items, struct buf *out)
{
    const bool done = translate(empty_list, items, out);
    ASSERT(done); /* negotiation has admitted only built-in kinds */
}

void protobuf_event(struct slice json, bool framed, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    (void)json_parse(d, json, &v, NULL); /* an event without an object makes the client list again */
    buf_append(out, "\0\0\0", framed ? FRAME_LENGTH_BYTES : 0);
    const size_t start = out->size;
    proto_add_bytes(out, 1, json_string_at(v, "type"));
    const size_t object = proto_begin(out, 2), raw = proto_begin(out, 1);
    (void)put_sealed(json_get(v, "object"), SLICE(""), out); /* as above */
    proto_end(out, raw);
    proto_end(out, object);
    for (size_t i = 0; framed && i < FRAME_LENGTH_BYTES; i++)
        out->data[start - 1 - i] = (char)((out->size - start) >> 8 * i);
    json_doc_free(d);
}
