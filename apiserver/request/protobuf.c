/* The messages of the kinds come from their tables. Those of Status, lists, metadata and discovery are here. */
#include "common/base.h"

#include "apiserver/fields/proto.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/request/protobuf.h"
#include "common/encoding/json_member.h"
#include "common/encoding/json_scan.h"
#include "common/encoding/wire/protobuf_flat.h"

#define METADATA 1
#define LIST_ITEMS 2
#define ENVELOPE_BYTES 128 /* enough for most */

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

#define TEXT(NAME, NUMBER) {.name = (NAME), .type = FIELD_STRING, .proto = (NUMBER)}
#define TEXTS(NAME, NUMBER) {.name = (NAME), .type = FIELD_STRING, .shape = FIELD_LIST, .proto = (NUMBER)}
#define NESTED(NAME, NUMBER, SHAPE, TYPE)                                                                              \
    {.name = (NAME), .type = FIELD_OBJECT, .shape = (SHAPE), .object = &(TYPE), .proto = (NUMBER)}
#define MESSAGE(...)                                                                                                   \
    {                                                                                                                  \
        .fields = (const struct field[])                                                                               \
        {                                                                                                              \
            __VA_ARGS__, { .name = NULL }                                                                              \
        }                                                                                                              \
    }

static const struct type type_server = MESSAGE(TEXT("clientCIDR", 1), TEXT("serverAddress", 2));
static const struct type type_versions =
    MESSAGE(TEXTS("versions", 1), NESTED("serverAddressByClientCIDRs", 2, FIELD_LIST, type_server));
static const struct type type_group_version = MESSAGE(TEXT("groupVersion", 1), TEXT("version", 2));
static const struct type type_group = MESSAGE(TEXT("name", 1), NESTED("versions", 2, FIELD_LIST, type_group_version),
                                              NESTED("preferredVersion", 3, FIELD_ONE, type_group_version),
                                              NESTED("serverAddressByClientCIDRs", 4, FIELD_LIST, type_server));
static const struct type type_groups = MESSAGE(NESTED("groups", 1, FIELD_LIST, type_group));
static const struct type type_verbs = MESSAGE(TEXTS("items", 1));
static const struct type type_resource =
    MESSAGE(TEXT("name", 1), {.name = "namespaced", .type = FIELD_BOOL, .proto = 2}, TEXT("kind", 3),
            NESTED("verbs", 4, FIELD_ONE, type_verbs), TEXTS("shortNames", 5), TEXT("singularName", 6),
            TEXTS("categories", 7), TEXT("group", 8), TEXT("version", 9), TEXT("storageVersionHash", 10));
static const struct type type_resources =
    MESSAGE(TEXT("groupVersion", 1), NESTED("resources", 2, FIELD_LIST, type_resource));

static struct slice text_of(struct slice json, const char *name) { return json_unquoted(json_member(json, name)); }

static bool put_sealed(const struct type *t, struct slice version, struct slice name, struct slice json,
                       struct buf *out)
{
    const size_t before = out->size;
    buf_reserve(out, json.size + ENVELOPE_BYTES);
    proto_seal_head(version, name, out);

    const size_t mark = proto_begin_long(out, PROTO_SEALED_MESSAGE);
    if (!proto_encode(t, json, NULL, out)) {
        out->size = before;
        out->data[before] = '\0';
        return false;
    }

    proto_end_long(out, mark);
    buf_append_slice(out, PROTO_SEAL_TAIL);
    return true;
}

/* In protobuf, the verbs of a resource are a message of their own. */
static bool nest_verbs(struct slice json, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    const bool is_json = json_parse(d, json, &v, NULL) == 0;
    for (struct json_iterator i = json_iterate(json_get(v, "resources")); json_next(&i);) {
        struct json *verbs = json_copy(d, json_get(i.value, "verbs"));
        if (verbs != NULL)
            json_set(d, json_ensure_object(d, i.value, "verbs"), "items", verbs);
    }

    if (is_json)
        json_print(v, out);
    return is_json;
}

static bool put_discovery(struct slice name, struct slice json, struct buf *out)
{
    static const struct {
        const char *kind;
        const struct type *type;
    } documents[] = {{"APIVersions", &type_versions},
                     {"APIGroup", &type_group},
                     {"APIGroupList", &type_groups},
                     {"APIResourceList", &type_resources}};
    size_t at = 0;
    while (at < ARRAY_LEN(documents) && !slice_is(name, documents[at].kind))
        at++;
    if (at == ARRAY_LEN(documents))
        return false;

    SCOPED(buf_release) struct buf nested = {0};
    return nest_verbs(json, &nested) && put_sealed(documents[at].type, SLICE("v1"), name, buf_slice(&nested), out);
}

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

bool protobuf_response(struct slice json, struct buf *out)
{
    const struct slice version = text_of(json, "apiVersion"), name = text_of(json, "kind");
    if (name.size == 0)
        return false;

    const bool is_list = slice_has_suffix(name, SLICE("List"));
    const struct slice item_name = slice_of(name.data, name.size - (is_list ? strlen("List") : 0));
    const struct type *t = version.size == 0 ? NULL : type_named(version, item_name);
    if (t == NULL)
        return put_discovery(name, json, out);
    if (!is_list)
        return put_sealed(t, version, name, json, out);

    const struct type list =
        MESSAGE(NESTED("metadata", METADATA, FIELD_ONE, type_list_meta), NESTED("items", LIST_ITEMS, FIELD_LIST, *t));
    return put_sealed(&list, version, name, json, out);
}

static void put_nested(const struct type *t, unsigned number, struct slice json, struct proto_memo *memo,
                       struct buf *out)
{
    const size_t mark = proto_begin_long(out, number);
    const bool is_json = proto_encode(t, json, memo, out);
    ASSERT(is_json); /* the cache has checked it, or this server has printed it */
    proto_end_long(out, mark);
}

void protobuf_list_item(const struct kind *k, bool partial, struct slice json, struct proto_memo *memo,
                        struct buf *items)
{
    if (!partial) {
        put_nested(k->type, LIST_ITEMS, json, memo, items);
        return;
    }

    const size_t mark = proto_begin_long(items, LIST_ITEMS);
    put_nested(&type_object_meta, METADATA, json_from_member(json, "metadata"), memo, items);
    proto_end_long(items, mark);
}

static void put_field_head(unsigned number, size_t size, struct buf *out)
{
    proto_varint(out, number << 3 | PROTO_BYTES);
    proto_varint(out, size);
}

void protobuf_list_head(struct slice empty_list, size_t item_bytes, struct buf *out)
{
    SCOPED(buf_release) struct buf metadata = {0};
    put_nested(&type_list_meta, METADATA, json_member(empty_list, "metadata"), NULL, &metadata);
    proto_seal_head(text_of(empty_list, "apiVersion"), text_of(empty_list, "kind"), out);
    put_field_head(PROTO_SEALED_MESSAGE, metadata.size + item_bytes, out);
    buf_append_slice(out, buf_slice(&metadata));
}

/* The size of a field with a length, whose tag has one byte. */
static size_t field_bytes(size_t size) { return 1 + proto_varint_size(size) + size; }

/* {1: type, 2: {1: the object in its envelope}}. The caller fills the last `missing` bytes, which follow `sealed`. */
static struct bytes *event_around(const char *type, struct slice sealed, size_t missing, bool framed)
{
    const size_t size = sealed.size + missing;
    SCOPED(buf_release) struct buf head = {0};
    if (framed)
        buf_append_be32(&head, (uint32_t)(field_bytes(strlen(type)) + field_bytes(field_bytes(size))));
    proto_add_bytes(&head, 1, slice_str(type));
    put_field_head(2, field_bytes(size), &head);
    put_field_head(1, size, &head);

    struct bytes *event = bytes_alloc(head.size + size);
    memcpy(event->data, head.data, head.size);
    if (sealed.size > 0)
        memcpy(event->data + head.size, sealed.data, sealed.size);
    return event;
}

struct bytes *protobuf_event(const char *type, struct slice object, bool framed)
{
    SCOPED(buf_release) struct buf sealed = {0};
    (void)protobuf_response(object, &sealed); /* an event without an object makes the client list again */
    return event_around(type, buf_slice(&sealed), 0, framed);
}

struct bytes *protobuf_item_event(const struct kind *k, bool partial, size_t item_size, bool framed, char **ret_item)
{
    _Static_assert(LIST_ITEMS == PROTO_SEALED_MESSAGE, "an item has the tag that an envelope needs");
    const struct slice tail = PROTO_SEAL_TAIL;
    char version[API_VERSION_MAX];
    SCOPED(buf_release) struct buf head = {0};
    if (partial)
        proto_seal_head(SLICE("meta.k8s.io/v1"), SLICE("PartialObjectMetadata"), &head);
    else
        proto_seal_head(slice_str(kinds_api_version(k, version)), slice_str(k->name), &head);

    struct bytes *event = event_around("ADDED", buf_slice(&head), item_size + tail.size, framed);
    *ret_item = event->data + event->size - tail.size - item_size;
    memcpy(*ret_item + item_size, tail.data, tail.size);
    return event;
}
