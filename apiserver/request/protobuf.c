/* The messages of the kinds come from their tables. Those of Status, lists, metadata and discovery are here. */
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

static bool put_discovery(struct json_doc *d, struct json *v, struct buf *out)
{
    static const struct {
        const char *kind;
        const struct type *type;
    } documents[] = {{"APIVersions", &type_versions},
                     {"APIGroup", &type_group},
                     {"APIGroupList", &type_groups},
                     {"APIResourceList", &type_resources}};
    size_t at = 0;
    while (at < ARRAY_LEN(documents) && !slice_is(json_string_at(v, "kind"), documents[at].kind))
        at++;
    if (at == ARRAY_LEN(documents))
        return false;
    for (struct json_iterator i = json_iterate(json_get(v, "resources")); json_next(&i);) {
        struct json *verbs = json_copy(d, json_get(i.value, "verbs")); /* in protobuf a message of their own */
        if (verbs != NULL)
            json_set(d, json_ensure_object(d, i.value, "verbs"), "items", verbs);
    }
    struct buf message = {0};
    proto_encode(documents[at].type, v, &message);
    proto_seal(SLICE("v1"), slice_str(documents[at].kind), buf_slice(&message), out);
    buf_release(&message);
    return true;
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

static void put_item(const struct type *t, const struct json *item, struct buf *out)
{
    const size_t mark = proto_begin(out, LIST_ITEMS);
    proto_encode(t, item, out);
    proto_end(out, mark);
}

static bool put_sealed(const struct json *v, struct buf *out)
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
    proto_seal(version, name, buf_slice(&message), out);
    buf_release(&message);
    return true;
}

bool protobuf_response(struct slice json, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    const bool done = json_parse(d, json, &v, NULL) == 0 && (put_sealed(v, out) || put_discovery(d, v, out));
    json_doc_free(d);
    return done;
}

void protobuf_list_item(const struct kind *k, bool partial, struct slice json, struct buf *items)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    const int code = json_parse(d, json, &v, NULL);
    ASSERT(code == 0); /* the cache has checked it */
    put_item(partial ? &type_partial : k->type, v, items);
    json_doc_free(d);
}

void protobuf_list_head(struct slice empty_list, size_t item_bytes, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    struct buf metadata = {0};
    const int code = json_parse(d, empty_list, &v, NULL);
    ASSERT(code == 0); /* this server has printed it */
    proto_encode(&type_list, v, &metadata);
    proto_seal_head(json_string_at(v, "apiVersion"), json_string_at(v, "kind"), metadata.size + item_bytes, out);
    buf_append_slice(out, buf_slice(&metadata));
    buf_release(&metadata);
    json_doc_free(d);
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
    (void)put_sealed(json_get(v, "object"), out); /* as above */
    proto_end(out, raw);
    proto_end(out, object);
    for (size_t i = 0; framed && i < FRAME_LENGTH_BYTES; i++)
        out->data[start - 1 - i] = (char)((out->size - start) >> 8 * i);
    json_doc_free(d);
}
