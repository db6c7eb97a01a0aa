/* Refuses a put below /registry whose value the API servers could not read. One such value fails the lists of its kind. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/encryption/providers.h"
#include "apiserver/kinds/internal_keys.h"
#include "apiserver/kinds/kubernetes_storage.h"
#include "apiserver/kinds/storage_key.h"
#include "tools/rsctl/rsctl_kubernetes.h"
#include "tools/rsctl/rsctl_past.h"

#include <stdlib.h>

static bool is_protobuf(struct slice value) { return slice_has_prefix(value, SLICE("k8s\0")); }

/* Its CRD may be encrypted or not yet restored, so only the name is compared. */
static int check_custom(const struct storage_key *k, struct slice value, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = NULL;
    struct slice name = k->rest;
    const struct slice namespace = slice_find(name, '/') < name.size ? slice_cut(&name, '/') : SLICE("");
    int rv = json_parse(d, value, &object, reterr);
    if (rv == 0 && (!slice_equal(json_string_at(object, "metadata.name"), name) ||
                    !slice_equal(json_string_at(object, "metadata.namespace"), namespace)))
        rv = err_set(reterr, ERR_CORRUPT, "its name or namespace differs from its key");
    return rv;
}

static int check_plain(const struct storage_key *k, struct slice value, struct err *reterr)
{
    SCOPED(buf_release) struct buf normal = {0};
    return k->kind == NULL ? check_custom(k, value, reterr)
                           : stored_normalize(k->kind, k->rest, value, &normal, reterr);
}

/* An API server converts what kube-apiserver has encrypted. */
static int check_encrypted(const struct providers *keys, const struct storage_key *k, const struct kv_put *put,
                           struct err *reterr)
{
    if (slice_has_prefix(put->value, SLICE("k8s:enc:kms:")))
        return err_set(reterr, ERR_FORMAT, "a KMS plugin has encrypted it, so rsctl cannot check it");
    if (keys == NULL)
        return err_set(reterr, ERR_FORMAT, "it is encrypted, and cannot be checked without --encryption-config");

    SCOPED(buf_release) struct buf plain = {0}, converted = {0};
    bool is_outdated = false;
    int rv = providers_open(keys, put->key, put->value, &plain, &is_outdated) == OPENED
                 ? 0
                 : err_set(reterr, ERR_CORRUPT, "no key of the encryption configuration decrypts it");
    if (rv == 0 && is_protobuf(buf_slice(&plain)))
        rv = kubernetes_stored(put->key, buf_slice(&plain), &converted, reterr);
    if (rv >= 0)
        rv = check_plain(k, buf_slice(rv == KUBERNETES_CHANGED ? &converted : &plain), reterr);

    return rv;
}

static int check_value(const struct providers *keys, const struct storage_key *k, const struct kv_put *put,
                       struct err *reterr)
{
    if (stored_is_encrypted(put->value))
        return check_encrypted(keys, k, put, reterr);

    SCOPED_TEXT char *resource = keys == NULL ? NULL : providers_without_identity(keys, put->key);
    return resource == NULL ? check_plain(k, put->value, reterr)
                            : err_set(reterr, ERR_CORRUPT, "%s must be encrypted", resource);
}

/* Other programs have their own formats below /registry. A failed read is no evidence of one. */
static bool belongs_to_other_program(struct rsctl *r, const struct kv_put *put)
{
    struct rsctl_call call;
    rsctl_call_init(&call, r, NULL);
    rsctl_read_quietly(&call, &(struct kv_range){.span.key = SLICE(RELEASE_KEY), .count_only = true});
    if (call.status != 0 || call.call.range.count > 0)
        return false;

    SCOPED(buf_release) struct buf unused = {0};
    const bool is_broken =
        is_protobuf(put->value) && kubernetes_stored(put->key, put->value, &unused, NULL) == ERR_CORRUPT;
    return !is_broken;
}

static int refuse(const struct kv_put *put, const struct err *why)
{
    const bool is_binary = stored_is_encrypted(put->value) || is_protobuf(put->value);
    rsctl_note("refusing the value for %.200s, which the API servers may not be able to read: %s", put->key.data,
               why->message);
    if (is_binary && slice_has_suffix(put->value, SLICE("\n")))
        rsctl_note("it ends with a newline; if get --print-value-only has added that, remove it with head -c -1");
    rsctl_note("--force stores it unchecked");
    return RSCTL_INPUT;
}

/* An API server may still come to use this store. */
static void warn_of_broken_json(const struct kv_put *put)
{
    struct json *parsed;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (slice_has_prefix(put->value, SLICE("{")) && json_parse(d, put->value, &parsed, NULL) != 0)
        rsctl_warn("the value for %.*s is not valid JSON, so API servers cannot read it", SLICE_ARGS(put->key));
}

int rsctl_check_put(struct rsctl *r, const struct kv_put *put, bool is_forced)
{
    struct storage_key k;
    if (is_forced || put->ignore_value || !storage_key_parse(put->key, &k))
        return RSCTL_OK;

    struct conversion c = {0};
    struct err why;
    const char *file =
        r->flags.encryption_config != NULL ? r->flags.encryption_config : getenv("RSCTL_ENCRYPTION_CONFIG");
    file = file != NULL ? file : r->host_encryption_config;
    int rv = file == NULL ? 0 : conversion_load_keys(&c, file, &why);
    if (rv == 0)
        rv = check_value(c.providers, &k, put, &why);
    conversion_release(&c);
    if (rv == 0)
        return RSCTL_OK;
    if (!belongs_to_other_program(r, put))
        return refuse(put, &why);
    warn_of_broken_json(put);
    return RSCTL_OK;
}
