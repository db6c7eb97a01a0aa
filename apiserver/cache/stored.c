/* Checks that a stored value is a readable object; see stored.h. Validation rules are not applied, because earlier
 * releases stored objects that break today's. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/stored_text.h"
#include "raftstore/client.h"

#define KEY_TEXT_BYTES_MAX 512
#define ENCRYPTED_MARK "k8s:enc:"
#define ENCRYPTED_HEAD_MAX 100

static int check_identity(const struct kind *k, struct slice key, const struct json *object, struct err *reterr)
{
    const struct slice namespace = k->namespaced ? slice_cut(&key, '/') : SLICE("");
    char version[API_VERSION_MAX];
    if (key.size == 0 || memchr(key.data, '/', key.size) != NULL || memchr(key.data, '\0', key.size) != NULL ||
        (k->namespaced && namespace.size == 0))
        return err_set(reterr, ERR_CORRUPT, "the key is not that of an object");
    if (!slice_equal(key, json_string_at(object, "metadata.name")) ||
        !slice_equal(namespace, json_string_at(object, "metadata.namespace")))
        return err_set(reterr, ERR_CORRUPT, "its name or namespace differs from its key");
    if (k->versions == NULL && (!slice_is(json_string_at(object, "kind"), k->name) ||
                                !slice_is(json_string_at(object, "apiVersion"), kinds_api_version(k, version))))
        return err_set(reterr, ERR_CORRUPT, "its kind or apiVersion differs from its key");
    return 0;
}

/* The schema of a custom resource may have changed, so only its metadata must decode. */
static int decode_custom(struct json_doc *d, struct json **object, struct err *reterr)
{
    const struct type *type = schema_field(kind_namespace.type, SLICE("metadata"))->object;
    struct json *metadata;
    *object = json_last_of_each(d, *object, false);
    return schema_decode(d, type, json_get(*object, "metadata"), NULL, &metadata, reterr);
}

/* Decoding drops the fields of a newer release, which clients must still get during an upgrade. */
static void keep_unknown(struct json_doc *d, const struct type *t, const struct json *from, struct json *to)
{
    struct json_iterator i = json_iterate(from);
    while (json_type(to) == JSON_OBJECT && json_next(&i)) {
        const struct field *f = schema_field(t, i.key);
        if (f == NULL || f->since == SINCE_DISABLED) {
            json_add_slice(d, to, i.key, json_share(d, i.value));
            continue;
        }
        if (f->type != FIELD_OBJECT)
            continue;
        struct json *decoded = json_get_slice(to, i.key);
        struct json_iterator old = json_iterate(i.value), now = json_iterate(decoded);
        if (f->shape == FIELD_ONE)
            keep_unknown(d, f->object, i.value, decoded);
        while (f->shape != FIELD_ONE && json_next(&old) && json_next(&now))
            keep_unknown(d, f->object, old.value, f->shape == FIELD_MAP ? json_get_slice(decoded, old.key) : now.value);
    }
}

static int decode_built_in(const struct kind *k, struct json_doc *d, struct json **object, struct err *reterr)
{
    struct json *canonical;
    char version[API_VERSION_MAX];
    if (json_get(*object, "kind") == NULL)
        json_set_str(d, *object, "kind", k->name);
    if (json_get(*object, "apiVersion") == NULL)
        json_set_str(d, *object, "apiVersion", kinds_api_version(k, version));
    int code = schema_settle(d, k->type, NULL, *object, &canonical, reterr);
    if (code != 0 || json_same(*object, canonical))
        return code;
    const struct json *edited = json_last_of_each(d, *object, true);
    code = schema_settle(d, k->type, NULL, edited, object, reterr);
    if (code == 0)
        keep_unknown(d, k->type, edited, *object);
    return code;
}

int stored_normalize(const struct kind *k, struct slice key, struct slice value, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = NULL;
    k = kinds_stored(k);
    int code =
        value.size == 0 ? err_set(reterr, ERR_CORRUPT, "the value is empty") : json_parse(d, value, &object, reterr);
    if (code == 0 && json_type(json_get(object, "metadata")) != JSON_OBJECT)
        code = err_set(reterr, ERR_CORRUPT, "it has no metadata");
    if (code == 0)
        code = k->versions != NULL ? decode_custom(d, &object, reterr) : decode_built_in(k, d, &object, reterr);
    if (code == 0)
        code = check_identity(k, key, object, reterr);
    if (code == 0) {
        (void)json_remove(json_get(object, "metadata"), "resourceVersion"); /* usually absent */
        stored_text_print(k, object, out);
    }
    return code == 0 ? 0 : ERR_CORRUPT;
}

bool stored_is_encrypted(struct slice value) { return slice_has_prefix(value, SLICE(ENCRYPTED_MARK)); }

const struct kv *stored_find_encrypted(const struct kv *kvs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (stored_is_encrypted(kvs[i].value))
            return &kvs[i];
    return NULL;
}

void stored_explain_encrypted(const struct kind *k, struct slice value, struct err *ret)
{
    size_t printable = 0;
    ASSERT(stored_is_encrypted(value));
    if (slice_is(value, STORED_REFUSED_PLAINTEXT)) {
        (void)err_set(ret, ERR_INTERNAL,
                      "cannot read some stored %s, because they are not encrypted: if you trust them, add the provider "
                      "identity to the encryption configuration, and rewrite them",
                      k->plural);
        return;
    }

    while (printable < value.size && printable < ENCRYPTED_HEAD_MAX && value.data[printable] >= ' ' &&
           value.data[printable] <= '~')
        printable++;

    struct slice rest = slice_from(slice_of(value.data, printable), strlen(ENCRYPTED_MARK));
    const bool is_kms = slice_is(slice_cut(&rest, ':'), "kms");
    (void)slice_cut(&rest, ':'); /* the version */
    const struct slice name = slice_cut(&rest, ':');

    if (slice_has_prefix(value, SLICE(STORED_DAMAGED_CIPHERTEXT))) {
        (void)err_set(ret, ERR_CORRUPT,
                      "cannot decrypt one of the stored %s, which is damaged: the key %.*s decrypts others", k->plural,
                      SLICE_ARGS(name));
        return;
    }
    (void)err_set(ret, ERR_INTERNAL,
                  "cannot decrypt some stored %s: the %s %.*s %s, or is not in the encryption configuration", k->plural,
                  is_kms ? "KMS provider" : "key", SLICE_ARGS(name), is_kms ? "fails" : "does not fit");
}

struct slice stored_short_key(const struct kind *k, struct slice full)
{
    return slice_from(full, MIN(full.size, strlen("/registry/") + strlen(k->storage_prefix) + 1));
}

char *stored_key_text(const struct kind *k, struct slice key)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "/registry/%s/", k->storage_prefix);
    for (size_t i = 0; i < key.size && i < KEY_TEXT_BYTES_MAX; i++) {
        const unsigned char c = (unsigned char)key.data[i];
        buf_printf(&text, c > ' ' && c <= '~' && c != '\\' ? "%c" : "\\x%02x", c);
    }
    return mem_strdup(text.data);
}
