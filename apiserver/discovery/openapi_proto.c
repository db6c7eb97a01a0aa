/* OpenAPI in protobuf: a tree is written by tables of the messages of openapi.v2 and openapi.v3 (google/gnostic,
 * OpenAPIv2.proto and OpenAPIv3.proto: the field numbers). Every message is one of a few shapes: members by number, a
 * list of named things, a choice of one. */
#include "common/base.h"

#include "apiserver/discovery/openapi.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/mem.h"

#include <stdlib.h>

enum how {
    AS_STRING,
    AS_BOOL,
    AS_INTEGER,
    AS_DOUBLE,
    AS_STRINGS, /* repeated */
    AS_WORD,    /* TypeItem: a string in a message that could hold several */
    AS_ANYS,    /* repeated */
    AS_ANY,     /* Any: YAML text, of which JSON is some */
    AS_MESSAGE,
    AS_MESSAGES, /* repeated */
    AS_ONE_ITEM, /* ItemsItem: a message in a message that could hold several */
    AS_NAMED,    /* a message whose repeated members are {1: name, 2: value}, of an object */
    AS_CHOICE,   /* AdditionalPropertiesItem, ResponseValue, SchemaItem: the message as number 1 of another; a bool as
                    number 2 */
    AS_PARAMETERS,
    AS_PARAMETER,
    /* Only in openapi.v3: */
    AS_OR_REFERENCE,  /* the message as number 1 of another, or a Reference as number 2 */
    AS_OR_REFERENCES, /* repeated */
    AS_SUBSCHEMA,     /* ItemsItem, AdditionalPropertiesItem: AS_OR_REFERENCE as number 1 of another; a bool as number 2 */
    AS_DEFAULT,       /* DefaultType, which holds only scalars */
};

struct member {
    const char *key;
    unsigned number;
    enum how how;
    const struct message *message;
};
struct message {
    const struct member *members; /* ends with a NULL key */
    unsigned extension;           /* vendor_extension: where keys that begin with "x-" go */
    unsigned named;               /* AS_NAMED: number of the repeated member */
};

static const struct message schema, properties, operation, responses, path_item, query, path_parameter, body, paths,
    definitions, parameters, info;

static const struct member schema_members[] = {
    {"$ref", 1, AS_STRING, NULL},
    {"format", 2, AS_STRING, NULL},
    {"title", 3, AS_STRING, NULL},
    {"description", 4, AS_STRING, NULL},
    {"default", 5, AS_ANY, NULL},
    {"multipleOf", 6, AS_DOUBLE, NULL},
    {"maximum", 7, AS_DOUBLE, NULL},
    {"exclusiveMaximum", 8, AS_BOOL, NULL},
    {"minimum", 9, AS_DOUBLE, NULL},
    {"exclusiveMinimum", 10, AS_BOOL, NULL},
    {"maxLength", 11, AS_INTEGER, NULL},
    {"minLength", 12, AS_INTEGER, NULL},
    {"pattern", 13, AS_STRING, NULL},
    {"maxItems", 14, AS_INTEGER, NULL},
    {"minItems", 15, AS_INTEGER, NULL},
    {"uniqueItems", 16, AS_BOOL, NULL},
    {"maxProperties", 17, AS_INTEGER, NULL},
    {"minProperties", 18, AS_INTEGER, NULL},
    {"required", 19, AS_STRINGS, NULL},
    {"enum", 20, AS_ANYS, NULL},
    {"additionalProperties", 21, AS_CHOICE, &schema},
    {"type", 22, AS_WORD, NULL},
    {"items", 23, AS_ONE_ITEM, &schema},
    {"allOf", 24, AS_MESSAGES, &schema},
    {"properties", 25, AS_NAMED, &properties},
    {"discriminator", 26, AS_STRING, NULL},
    {"readOnly", 27, AS_BOOL, NULL},
    {"example", 30, AS_ANY, NULL},
    {NULL, 0, AS_STRING, NULL},
};
static const struct message schema = {schema_members, 31, 0};
/* A named list's members are all of one message, which stands in its first row. */
static const struct member properties_members[] = {{"*", 0, AS_MESSAGE, &schema}, {NULL, 0, AS_STRING, NULL}};
static const struct message properties = {properties_members, 0, 1};
static const struct message definitions = {properties_members, 0, 1};

static const struct member response_members[] = {
    {"description", 1, AS_STRING, NULL}, {"schema", 2, AS_CHOICE, &schema}, {NULL, 0, AS_STRING, NULL}};
static const struct message response = {response_members, 5, 0};
static const struct member response_value_members[] = {{"*", 0, AS_CHOICE, &response}, {NULL, 0, AS_STRING, NULL}};
static const struct message responses = {response_value_members, 2, 1};

static const struct member query_members[] = {{"required", 1, AS_BOOL, NULL},      {"in", 2, AS_STRING, NULL},
                                              {"description", 3, AS_STRING, NULL}, {"name", 4, AS_STRING, NULL},
                                              {"type", 6, AS_STRING, NULL},        {"uniqueItems", 20, AS_BOOL, NULL},
                                              {NULL, 0, AS_STRING, NULL}};
static const struct message query = {query_members, 23, 0};
static const struct member path_parameter_members[] = {
    {"required", 1, AS_BOOL, NULL}, {"in", 2, AS_STRING, NULL},   {"description", 3, AS_STRING, NULL},
    {"name", 4, AS_STRING, NULL},   {"type", 5, AS_STRING, NULL}, {"uniqueItems", 19, AS_BOOL, NULL},
    {NULL, 0, AS_STRING, NULL}};
static const struct message path_parameter = {path_parameter_members, 22, 0};
static const struct member body_members[] = {{"description", 1, AS_STRING, NULL}, {"name", 2, AS_STRING, NULL},
                                             {"in", 3, AS_STRING, NULL},          {"required", 4, AS_BOOL, NULL},
                                             {"schema", 5, AS_MESSAGE, &schema},  {NULL, 0, AS_STRING, NULL}};
static const struct message body = {body_members, 6, 0};

static const struct member operation_members[] = {
    {"tags", 1, AS_STRINGS, NULL},          {"summary", 2, AS_STRING, NULL},   {"description", 3, AS_STRING, NULL},
    {"schemes", 10, AS_STRINGS, NULL},      {"deprecated", 11, AS_BOOL, NULL}, {"operationId", 5, AS_STRING, NULL},
    {"produces", 6, AS_STRINGS, NULL},      {"consumes", 7, AS_STRINGS, NULL}, {"parameters", 8, AS_PARAMETERS, NULL},
    {"responses", 9, AS_NAMED, &responses}, {NULL, 0, AS_STRING, NULL}};
static const struct message operation = {operation_members, 13, 0};

static const struct member path_item_members[] = {
    {"get", 2, AS_MESSAGE, &operation},    {"put", 3, AS_MESSAGE, &operation},     {"post", 4, AS_MESSAGE, &operation},
    {"delete", 5, AS_MESSAGE, &operation}, {"options", 6, AS_MESSAGE, &operation}, {"head", 7, AS_MESSAGE, &operation},
    {"patch", 8, AS_MESSAGE, &operation},  {"parameters", 9, AS_PARAMETERS, NULL}, {NULL, 0, AS_STRING, NULL}};
static const struct message path_item = {path_item_members, 10, 0};
static const struct member paths_members[] = {{"*", 0, AS_MESSAGE, &path_item}, {NULL, 0, AS_STRING, NULL}};
static const struct message paths = {paths_members, 1, 2};

static const struct member parameters_members[] = {{"*", 0, AS_PARAMETER, NULL}, {NULL, 0, AS_STRING, NULL}};
static const struct message parameters = {parameters_members, 0, 1};

static const struct member info_members[] = {
    {"title", 1, AS_STRING, NULL}, {"version", 2, AS_STRING, NULL}, {NULL, 0, AS_STRING, NULL}};
static const struct message info = {info_members, 7, 0};
static const struct member document_members[] = {{"swagger", 1, AS_STRING, NULL},
                                                 {"info", 2, AS_MESSAGE, &info},
                                                 {"paths", 8, AS_NAMED, &paths},
                                                 {"definitions", 9, AS_NAMED, &definitions},
                                                 {"parameters", 10, AS_NAMED, &parameters},
                                                 {NULL, 0, AS_STRING, NULL}};
static const struct message document_message = {document_members, 16, 0};

static const struct message schema3, named_schemas3;
static const struct member schema3_members[] = {
    {"nullable", 1, AS_BOOL, NULL},
    {"example", 7, AS_ANY, NULL},
    {"title", 9, AS_STRING, NULL},
    {"multipleOf", 10, AS_DOUBLE, NULL},
    {"maximum", 11, AS_DOUBLE, NULL},
    {"exclusiveMaximum", 12, AS_BOOL, NULL},
    {"minimum", 13, AS_DOUBLE, NULL},
    {"exclusiveMinimum", 14, AS_BOOL, NULL},
    {"maxLength", 15, AS_INTEGER, NULL},
    {"minLength", 16, AS_INTEGER, NULL},
    {"pattern", 17, AS_STRING, NULL},
    {"maxItems", 18, AS_INTEGER, NULL},
    {"minItems", 19, AS_INTEGER, NULL},
    {"uniqueItems", 20, AS_BOOL, NULL},
    {"maxProperties", 21, AS_INTEGER, NULL},
    {"minProperties", 22, AS_INTEGER, NULL},
    {"required", 23, AS_STRINGS, NULL},
    {"enum", 24, AS_ANYS, NULL},
    {"type", 25, AS_STRING, NULL},
    {"allOf", 26, AS_OR_REFERENCES, &schema3},
    {"oneOf", 27, AS_OR_REFERENCES, &schema3},
    {"anyOf", 28, AS_OR_REFERENCES, &schema3},
    {"not", 29, AS_MESSAGE, &schema3},
    {"items", 30, AS_SUBSCHEMA, &schema3},
    {"properties", 31, AS_NAMED, &named_schemas3},
    {"additionalProperties", 32, AS_SUBSCHEMA, &schema3},
    {"default", 33, AS_DEFAULT, NULL},
    {"description", 34, AS_STRING, NULL},
    {"format", 35, AS_STRING, NULL},
    {0},
};
static const struct message schema3 = {schema3_members, 36, 0};
static const struct message named_schemas3 = {(const struct member[]){{"*", 0, AS_OR_REFERENCE, &schema3}, {0}}, 0, 1};
static const struct message media_type3 = {(const struct member[]){{"schema", 1, AS_OR_REFERENCE, &schema3}, {0}}, 5, 0};
static const struct message content3 = {(const struct member[]){{"*", 0, AS_MESSAGE, &media_type3}, {0}}, 0, 1};
static const struct message response3 = {
    (const struct member[]){{"description", 1, AS_STRING, NULL}, {"content", 3, AS_NAMED, &content3}, {0}}, 5, 0};
static const struct message responses3 = {(const struct member[]){{"*", 0, AS_OR_REFERENCE, &response3}, {0}}, 3, 2};
static const struct message request_body3 = {
    (const struct member[]){{"content", 2, AS_NAMED, &content3}, {"required", 3, AS_BOOL, NULL}, {0}}, 4, 0};
static const struct member parameter3_members[] = {
    {"name", 1, AS_STRING, NULL},   {"in", 2, AS_STRING, NULL},                {"description", 3, AS_STRING, NULL},
    {"required", 4, AS_BOOL, NULL}, {"schema", 10, AS_OR_REFERENCE, &schema3}, {0}};
static const struct message parameter3 = {parameter3_members, 14, 0};
static const struct member operation3_members[] = {{"tags", 1, AS_STRINGS, NULL},
                                                   {"operationId", 5, AS_STRING, NULL},
                                                   {"parameters", 6, AS_OR_REFERENCES, &parameter3},
                                                   {"requestBody", 7, AS_OR_REFERENCE, &request_body3},
                                                   {"responses", 8, AS_NAMED, &responses3},
                                                   {0}};
static const struct message operation3 = {operation3_members, 13, 0};
static const struct member path_item3_members[] = {{"get", 4, AS_MESSAGE, &operation3},
                                                   {"put", 5, AS_MESSAGE, &operation3},
                                                   {"post", 6, AS_MESSAGE, &operation3},
                                                   {"delete", 7, AS_MESSAGE, &operation3},
                                                   {"options", 8, AS_MESSAGE, &operation3},
                                                   {"head", 9, AS_MESSAGE, &operation3},
                                                   {"patch", 10, AS_MESSAGE, &operation3},
                                                   {"parameters", 13, AS_OR_REFERENCES, &parameter3},
                                                   {0}};
static const struct message path_item3 = {path_item3_members, 14, 0};
static const struct message paths3 = {(const struct member[]){{"*", 0, AS_MESSAGE, &path_item3}, {0}}, 2, 1};
static const struct message components3 = {(const struct member[]){{"schemas", 1, AS_NAMED, &named_schemas3}, {0}}, 10, 0};
static const struct message info3 = {
    (const struct member[]){{"title", 1, AS_STRING, NULL}, {"version", 6, AS_STRING, NULL}, {0}}, 7, 0};
static const struct member document3_members[] = {{"openapi", 1, AS_STRING, NULL},
                                                  {"info", 2, AS_MESSAGE, &info3},
                                                  {"paths", 4, AS_NAMED, &paths3},
                                                  {"components", 5, AS_MESSAGE, &components3},
                                                  {0}};
static const struct message document3 = {document3_members, 9, 0};

static void put_message(struct buf *out, const struct message *m, const struct json *v);

/* `inner` as a member of a message of its own: takes its memory. */
static void put_buf(struct buf *out, unsigned number, struct buf *inner)
{
    proto_add_bytes(out, number, buf_slice(inner));
    buf_release(inner);
}

static void put_any(struct buf *out, unsigned number, const struct json *v)
{
    struct buf any = {0}, text = {0};
    json_print(v, &text);
    proto_add_bytes(&any, 2, buf_slice(&text));
    buf_release(&text);
    put_buf(out, number, &any);
}

static void put_sub(struct buf *out, unsigned number, const struct message *m, const struct json *v)
{
    struct buf inner = {0};
    put_message(&inner, m, v);
    put_buf(out, number, &inner);
}

/* Parameter {1: BodyParameter, 2: NonBodyParameter {1: header, 2: form, 3: query, 4: path}} */
static void put_parameter(struct buf *out, unsigned number, const struct json *v)
{
    struct slice in = json_string_at(v, "in");
    struct buf parameter = {0}, other = {0};
    bool form = slice_is(in, "formData");
    if (slice_is(in, "body"))
        put_sub(&parameter, 1, &body, v);
    else if (slice_is(in, "path") || slice_is(in, "header"))
        put_sub(&other, slice_is(in, "path") ? 4 : 1, &path_parameter, v); /* their numbers are the same */
    else
        put_sub(&other, form ? 2 : 3, &query, v); /* and theirs */
    if (other.size > 0)
        proto_add_bytes(&parameter, 2, buf_slice(&other));
    put_buf(out, number, &parameter);
    buf_release(&other);
}

/* ParametersItem {1: Parameter, 2: JsonReference {1: _ref}} */
static void put_parameter_item(struct buf *out, unsigned number, const struct json *v)
{
    struct buf item = {0}, reference = {0};
    struct slice to = json_string_at(v, "$ref");
    if (to.data == NULL) {
        put_parameter(&item, 1, v);
    } else {
        proto_add_bytes(&reference, 1, to);
        put_buf(&item, 2, &reference);
    }
    put_buf(out, number, &item);
}

static void put_double(struct buf *out, unsigned number, const struct json *v)
{
    char *text = mem_slice_dup(json_number_text(v));
    double value = text == NULL ? 0 : strtod(text, NULL);
    unsigned char bytes[sizeof value];
    memcpy(bytes, &value, sizeof value); /* little-endian, as this machine has it */
    proto_varint(out, (uint64_t)number << 3 | PROTO_8);
    buf_append(out, bytes, sizeof bytes);
    mem_free(text);
}

static void put_or_reference(struct buf *out, unsigned number, const struct message *m, const struct json *v)
{
    struct buf either = {0}, reference = {0};
    const struct slice to = json_string_at(v, "$ref");
    if (to.data == NULL) {
        put_sub(&either, 1, m, v);
    } else {
        proto_add_bytes(&reference, 1, to);
        put_buf(&either, 2, &reference);
    }
    put_buf(out, number, &either);
}

static void put_default(struct buf *out, const struct json *v)
{
    if (json_type(v) == JSON_NUMBER)
        put_double(out, 1, v);
    else if (json_type(v) == JSON_BOOL)
        proto_add_uint(out, 2, json_bool(v, false));
    else if (json_type(v) == JSON_STRING)
        proto_add_bytes(out, 3, json_string(v));
}

static void put_member(struct buf *out, const struct member *m, unsigned number, const struct json *v);

static void put_named(struct buf *out, const struct message *m, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        struct buf entry = {0};
        proto_add_bytes(&entry, 1, i.key);
        put_member(&entry, m->members, 2, i.value);
        put_buf(out, m->named, &entry);
    }
}

static void put_member(struct buf *out, const struct member *m, unsigned number, const struct json *v)
{
    struct buf inner = {0};
    struct json_iterator i = json_iterate(v);
    switch (m->how) {
    case AS_STRING: proto_add_bytes(out, number, json_string(v)); return;
    case AS_BOOL:
        proto_add_uint(out, number, json_bool(v, false));
        return;
    case AS_INTEGER:
        proto_add_uint(out, number, (uint64_t)json_int_or(v, 0));
        return;
    case AS_DOUBLE: put_double(out, number, v); return;
    case AS_STRINGS:
        while (json_next(&i))
            proto_add_bytes(out, number, json_string(i.value));
        return;
    case AS_ANY: put_any(out, number, v); return;
    case AS_ANYS:
        while (json_next(&i))
            put_any(out, number, i.value);
        return;
    case AS_MESSAGE: put_sub(out, number, m->message, v); return;
    case AS_PARAMETERS:
        while (json_next(&i))
            put_parameter_item(out, number, i.value);
        return;
    case AS_PARAMETER: put_parameter(out, number, v); return;
    case AS_MESSAGES:
        while (json_next(&i))
            put_sub(out, number, m->message, i.value);
        return;
    case AS_OR_REFERENCE: put_or_reference(out, number, m->message, v); return;
    case AS_OR_REFERENCES:
        while (json_next(&i))
            put_or_reference(out, number, m->message, i.value);
        return;
    case AS_SUBSCHEMA:
        if (json_type(v) == JSON_BOOL)
            proto_add_uint(&inner, 2, json_bool(v, false));
        else
            put_or_reference(&inner, 1, m->message, v);
        break;
    case AS_DEFAULT: put_default(&inner, v); break;
    case AS_WORD: proto_add_bytes(&inner, 1, json_string(v)); break;
    case AS_CHOICE:
        if (json_type(v) == JSON_BOOL) {
            proto_add_uint(&inner, 2, json_bool(v, false));
            break;
        }
        put_sub(&inner, 1, m->message, v);
        break;
    case AS_ONE_ITEM: put_sub(&inner, 1, m->message, v); break;
    case AS_NAMED: put_named(&inner, m->message, v); break;
    }
    put_buf(out, number, &inner);
}

static void put_message(struct buf *out, const struct message *m, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        const struct member *row = m->members;
        while (row->key != NULL && !slice_is(i.key, row->key))
            row++;
        if (row->key != NULL) {
            put_member(out, row, row->number, i.value);
        } else if (slice_has_prefix(i.key, SLICE("x-"))) {
            struct buf named = {0};
            proto_add_bytes(&named, 1, i.key);
            put_any(&named, 2, i.value);
            put_buf(out, m->extension, &named);
        }
    }
}

void openapi_v2_protobuf(const struct json *document, struct buf *out)
{
    put_message(out, &document_message, document);
}

void openapi_v3_protobuf(const struct json *document, struct buf *out) { put_message(out, &document3, document); }
