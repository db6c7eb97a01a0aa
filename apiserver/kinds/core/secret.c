/* Secret, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/core/core.h"
#include "common/encoding/base64.h"
#include "apiserver/fields/patch/patch.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

#define SECRET_BYTES_MAX (1024 * 1024)

static const struct field fields_secret[] = {
    OBJECT_ROWS,
    {.name = "data",
     .type = FIELD_BYTES,
     .shape = FIELD_MAP,
     .proto = 2,
     .check = check_config_keys,
     .doc = "Values in base64, by key."},
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 3,
     .fallback = "\"Opaque\"",
     .doc = "Type of the Secret, which determines its keys."},
    {.name = "stringData",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 4,
     .check = check_config_keys,
     .doc = "Write-only text values, merged into `data`."},
    {.name = "immutable",
     .type = FIELD_BOOL,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Whether the data can no longer be changed."},
    {.name = NULL},
};
/* The parser's message is left out, because it may quote the secret. */
static void check_docker_config(struct check *c, const struct json *data, const char *key)
{
    struct json_doc *d = json_doc_new();
    struct buf text = {0};
    struct json *config = NULL;
    const size_t mark = check_enter_entry(c, "data", slice_str(key));
    if (json_get(data, key) != NULL &&
        (base64_decode(json_string(json_get(data, key)), &text) != 0 || json_parse(d, buf_slice(&text), &config, NULL) != 0 ||
         (json_type(config) != JSON_OBJECT && json_type(config) != JSON_NULL)))
        check_fail_text(c, CHECK_INVALID, SLICE("<secret contents redacted>"), "must be a JSON object");
    check_leave(c, mark);
    buf_release(&text);
    json_doc_free(d);
}

static void check_contents(struct check *c, struct slice type, const struct json *data)
{
    const struct json *key = json_get(data, "ssh-privatekey");
    if (slice_is(type, "kubernetes.io/dockercfg"))
        check_docker_config(c, data, ".dockercfg");
    if (slice_is(type, "kubernetes.io/dockerconfigjson"))
        check_docker_config(c, data, ".dockerconfigjson");
    if (slice_is(type, "kubernetes.io/ssh-auth") && key != NULL && json_string(key).size == 0)
        check_fail_at(c, "data[ssh-privatekey]", CHECK_REQUIRED, NULL, "%s", "");
    if (slice_is(type, "kubernetes.io/basic-auth") && json_get(data, "username") == NULL && json_get(data, "password") == NULL) {
        check_fail_at(c, "data[username]", CHECK_REQUIRED, NULL, "%s", "");
        check_fail_at(c, "data[password]", CHECK_REQUIRED, NULL, "%s", "");
    }
}

/* Keys that the well-known types must bring along. */
static void check_secret(struct check *c, const struct json *v)
{
    static const struct {
        const char *type, *keys[2];
    } wanted[] = {{"kubernetes.io/dockercfg", {".dockercfg", NULL}},
                  {"kubernetes.io/dockerconfigjson", {".dockerconfigjson", NULL}},
                  {"kubernetes.io/ssh-auth", {"ssh-privatekey", NULL}},
                  {"kubernetes.io/tls", {"tls.crt", "tls.key"}}};
    const struct json *data = json_get(v, "data");
    size_t bytes = 0;
    struct json_iterator i = json_iterate(data);
    while (json_next(&i))
        bytes += base64_bytes(json_string(i.value));
    if (bytes > SECRET_BYTES_MAX)
        check_fail_at(c, "data", CHECK_TOO_LONG, NULL, "may not be more than %d bytes", SECRET_BYTES_MAX);
    for (size_t k = 0; k < ARRAY_LEN(wanted); k++) {
        for (size_t n = 0; n < 2 && slice_is(json_string_at(v, "type"), wanted[k].type); n++) {
            if (wanted[k].keys[n] == NULL || json_get(data, wanted[k].keys[n]) != NULL)
                continue;
            size_t mark = check_enter(c, "data");
            (void)check_enter_key(c, slice_str(wanted[k].keys[n])); /* left with `mark` */
            check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
            check_leave(c, mark);
        }
    }
    check_contents(c, json_string_at(v, "type"), data);
    if (slice_is(json_string_at(v, "type"), "kubernetes.io/service-account-token") &&
        json_string(json_get(json_at(v, "metadata.annotations"), "kubernetes.io/service-account.name")).size == 0)
        check_fail_at(c, "metadata.annotations[kubernetes.io/service-account.name]", CHECK_REQUIRED, NULL, "%s", "");
}

/* stringData is a write-only way to give data: it is merged in before anybody is noted as its owner, and never stored. */
static void merge_string_data(struct json_doc *d, struct json *o)
{
    struct json_iterator i = json_iterate(json_get(o, "stringData"));
    struct json *data = json_new_object(d);
    while (json_next(&i)) {
        struct buf text = {0};
        buf_append(&text, "", 0);
        base64_append(&text, json_string(i.value));
        json_add_slice(d, data, i.key, json_new_string(d, buf_slice(&text)));
        buf_release(&text);
    }
    if (json_size(data) > 0)
        json_set(d, o, "data", patch_merge(d, json_get(o, "data"), data));
    (void)json_remove(o, "stringData"); /* absent is as good */
}

static const struct type type_secret = {
    .name = "Secret", .doc = "Confidential data for pods.", .fields = fields_secret, .fill = merge_string_data, .check = check_secret};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Type", .type = "string", .doc = "Type of the Secret."},
    {.name = "Data", .type = "string", .doc = "Number of keys."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "type"));
    cells_int(out, (int64_t)json_size(json_get(o, "data")));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *type = json_get(object, "type");
    if (!json_equal(type, json_get(old, "type")))
        check_fail_at(c, "type", CHECK_INVALID, type, "field is immutable");
    if (!json_bool_at(old, "immutable", false))
        return;
    const struct json *a = json_get(object, "data"), *b = json_get(old, "data");
    if (!json_bool_at(object, "immutable", false))
        check_fail_at(c, "immutable", CHECK_FORBIDDEN, NULL, "field is immutable when `immutable` is set");
    if ((a == NULL) != (b == NULL) || (a != NULL && !json_equal(a, b)))
        check_fail_at(c, "data", CHECK_FORBIDDEN, NULL, "field is immutable when `immutable` is set");
}

static const struct selectable selectable[] = {{.label = "type"}, {.label = NULL}};

const struct kind kind_secret = {
    .group = "",
    .version = "v1",
    .name = "Secret",
    .plural = "secrets",
    .singular = "secret",
    .namespaced = true,
    .storage_prefix = "secrets",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_secret,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .no_generation = true,
};
