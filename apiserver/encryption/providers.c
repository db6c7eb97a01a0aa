/* Parses an EncryptionConfiguration, and encrypts and decrypts values. */
#include "common/base.h"

#include "apiserver/encryption/providers.h"
#include "apiserver/kinds/kinds.h"
#include "common/encoding/base64.h"
#include "common/crypto/cipher.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/encoding/yaml.h"

#define MARK "k8s:enc:"
#define REGISTRY "/registry/"
#define RESOURCES_MAX 256 /* named by one rule */

enum method { METHOD_GCM, METHOD_CBC, METHOD_IDENTITY };

struct secret_key {
    enum method method;
    char *prefix;      /* "k8s:enc:aesgcm:v1:key1:"; empty for identity */
    struct buf secret; /* AES */
};

struct rule {
    char *resources[RESOURCES_MAX]; /* "secrets", "deployments.apps", "*.apps", "*." (the core group), "*.*" */
    size_t resource_count;
    struct secret_key keys[PROVIDERS_KEYS_MAX];
    size_t key_count;
};

struct providers {
    struct rule rules[PROVIDERS_RULES_MAX];
    size_t rule_count;
};

void providers_free(struct providers *p)
{
    for (size_t i = 0; p != NULL && i < p->rule_count; i++) {
        struct rule *r = &p->rules[i];
        for (size_t k = 0; k < r->resource_count; k++)
            mem_free(r->resources[k]);
        for (size_t k = 0; k < r->key_count; k++) {
            if (r->keys[k].secret.data != NULL)
                explicit_bzero(r->keys[k].secret.data, r->keys[k].secret.size);
            buf_release(&r->keys[k].secret);
            mem_free(r->keys[k].prefix);
        }
    }
    mem_free(p);
}

static int take_keys(struct rule *r, enum method method, const char *name, const struct json *keys, struct err *reterr)
{
    struct json_iterator i = json_iterate(keys);
    if (json_size(keys) == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "%s: keys is missing or empty", name);
    while (json_next(&i)) {
        struct slice key = json_string_at(i.value, "name");
        if (r->key_count == PROVIDERS_KEYS_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "a resource has more than %d keys", PROVIDERS_KEYS_MAX);
        struct secret_key *k = &r->keys[r->key_count++];
        k->method = method;
        k->prefix = mem_printf(MARK "%s:v1:%.*s:", name, SLICE_ARGS(key));
        if (key.size == 0 || slice_find(key, ':') < key.size)
            return err_set(reterr, ERR_BAD_REQUEST, "%s: a key needs a name without ':'", name);
        if (base64_decode(json_string_at(i.value, "secret"), &k->secret) != 0 ||
            !cipher_key_fits(buf_slice(&k->secret)))
            return err_set(reterr, ERR_BAD_REQUEST, "%s: the secret of key %.*s must be 16, 24 or 32 bytes in base64",
                           name, SLICE_ARGS(key));
        for (size_t other = 0; other + 1 < r->key_count; other++) {
            if (strcmp(r->keys[other].prefix, k->prefix) == 0)
                return err_set(reterr, ERR_BAD_REQUEST, "%s: duplicate key name %.*s", name, SLICE_ARGS(key));
        }
    }
    return 0;
}

static int take_provider(struct rule *r, const struct json *provider, struct err *reterr)
{
    struct json_iterator i = json_iterate(provider);
    if (json_size(provider) != 1 || !json_next(&i))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "providers: each entry must be exactly one of aesgcm, aescbc and identity");
    if (slice_is(i.key, "aesgcm"))
        return take_keys(r, METHOD_GCM, "aesgcm", json_get(i.value, "keys"), reterr);
    if (slice_is(i.key, "aescbc"))
        return take_keys(r, METHOD_CBC, "aescbc", json_get(i.value, "keys"), reterr);
    if (!slice_is(i.key, "identity"))
        return err_set(reterr, ERR_BAD_REQUEST, "providers: %.*s is not supported; use aesgcm, aescbc or identity",
                       SLICE_ARGS(i.key));
    if (r->key_count == PROVIDERS_KEYS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "a resource has more than %d keys", PROVIDERS_KEYS_MAX);
    r->keys[r->key_count++] = (struct secret_key){.method = METHOD_IDENTITY, .prefix = mem_strdup("")};
    return 0;
}

/* The built-in kind that is stored under this key. *ret_prefix is the kind's part of the key: "pods",
 * "services/specs", or "GROUP/PLURAL" for a custom resource. It is empty for the apiservers' internal keys. */
static const struct kind *kind_of_key(struct slice key, struct slice *ret_prefix)
{
    *ret_prefix = (struct slice){NULL, 0};
    if (!slice_has_prefix(key, SLICE(REGISTRY)))
        return NULL;
    struct slice rest = slice_from(key, strlen(REGISTRY));
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        struct slice prefix = slice_str((*k)->storage_prefix);
        if ((*k)->never_stored || (*k)->stored_as != NULL || !slice_has_prefix(rest, prefix) ||
            rest.size == prefix.size || rest.data[prefix.size] != '/')
            continue;
        *ret_prefix = slice_of(rest.data, prefix.size);
        return *k;
    }
    struct slice behind = rest, group = slice_cut(&behind, '/'), plural = slice_cut(&behind, '/');
    if (slice_find(group, '.') < group.size)
        *ret_prefix = slice_of(rest.data, group.size + 1 + plural.size);
    return NULL;
}

struct slice providers_prefix(struct slice key)
{
    struct slice prefix;
    (void)kind_of_key(key, &prefix); /* only the prefix is needed */
    return prefix;
}

/* A misspelled resource would silently encrypt nothing. Other groups are not checked, because they may have custom
 * resources. */
static int check_resource(struct slice name, struct err *reterr)
{
    bool known = slice_find(name, '.') < name.size;
    for (const struct kind *const *k = kinds_all(); *k != NULL && !known; k++)
        known = (*k)->group[0] == '\0' && !(*k)->never_stored && slice_is(name, (*k)->plural);
    return known ? 0
                 : err_set(reterr, ERR_BAD_REQUEST, "resources: the core group has no resource \"%.*s\"",
                           SLICE_ARGS(name));
}

static int take_rule(struct rule *r, const struct json *entry, struct err *reterr)
{
    struct json_iterator i = json_iterate(json_get(entry, "resources")), p = json_iterate(json_get(entry, "providers"));
    int code = 0;
    if (json_size(json_get(entry, "resources")) == 0 || json_size(json_get(entry, "resources")) > RESOURCES_MAX ||
        json_size(json_get(entry, "providers")) == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "resources: each entry needs providers and 1 to %d resources",
                       RESOURCES_MAX);
    while (code == 0 && json_next(&i)) {
        r->resources[r->resource_count++] = mem_slice_dup(json_string(i.value));
        code = check_resource(json_string(i.value), reterr);
    }
    while (code == 0 && json_next(&p))
        code = take_provider(r, p.value, reterr);
    return code;
}

static int take(struct providers *to, const struct json *root, struct err *reterr)
{
    const struct json *rules = json_get(root, "resources");
    struct json_iterator i = json_iterate(rules);
    int code = 0;
    if (!slice_is(json_string_at(root, "kind"), "EncryptionConfiguration") ||
        !slice_is(json_string_at(root, "apiVersion"), "apiserver.config.k8s.io/v1"))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "the file must be an EncryptionConfiguration of apiserver.config.k8s.io/v1");
    if (json_size(rules) == 0 || json_size(rules) > PROVIDERS_RULES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "resources: 1 to %d", PROVIDERS_RULES_MAX);
    while (code == 0 && json_next(&i))
        code = take_rule(&to->rules[to->rule_count++], i.value, reterr);
    return code;
}

int providers_parse(struct slice yaml, struct providers **ret, struct err *reterr)
{
    struct providers *p = NEW(struct providers);
    struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    struct buf json = {0};
    int code = yaml_to_json(yaml, &json, reterr);
    code = code != 0 ? code : json_parse(d, buf_slice(&json), &root, reterr);
    code = code != 0 ? code : take(p, root, reterr);
    if (code == 0)
        *ret = p;
    else
        providers_free(p);
    json_doc_free(d);
    buf_release(&json);
    return code;
}

static bool names(const char *pattern, struct slice plural, struct slice group)
{
    struct slice wanted_group = slice_str(pattern), wanted = slice_cut(&wanted_group, '.');
    bool any_group = slice_is(wanted_group, "*");
    return (slice_is(wanted, "*") || slice_equal(wanted, plural)) && (any_group || slice_equal(wanted_group, group));
}

static const struct rule *rule_for(const struct providers *p, struct slice key)
{
    struct slice plural;
    const struct kind *k = kind_of_key(key, &plural);
    if (plural.size == 0)
        return NULL;
    struct slice group = k == NULL ? slice_cut(&plural, '/') : slice_str(k->group);
    if (k != NULL)
        plural = slice_str(k->plural);
    for (size_t i = 0; i < p->rule_count; i++) {
        for (size_t n = 0; n < p->rules[i].resource_count; n++) {
            if (names(p->rules[i].resources[n], plural, group))
                return &p->rules[i];
        }
    }
    return NULL;
}

bool providers_seal(const struct providers *p, struct slice key, struct slice value,
                    const uint8_t nonce[PROVIDERS_NONCE_SIZE], struct buf *out)
{
    const struct rule *r = rule_for(p, key);
    const struct secret_key *k = r == NULL ? NULL : &r->keys[0];
    if (k == NULL || k->method == METHOD_IDENTITY)
        return false;
    buf_append_str(out, k->prefix);
    if (k->method == METHOD_GCM) {
        buf_append(out, nonce, CIPHER_GCM_NONCE_SIZE);
        cipher_gcm_seal(buf_slice(&k->secret), nonce, key, value, out); /* the ciphertext is bound to this store key */
    } else {
        buf_append(out, nonce, CIPHER_CBC_BLOCK_SIZE);
        cipher_cbc_seal(buf_slice(&k->secret), nonce, value, out);
    }
    return true;
}

static int open_with(const struct secret_key *k, struct slice key, struct slice sealed, struct buf *out)
{
    size_t nonce_size = k->method == METHOD_GCM ? CIPHER_GCM_NONCE_SIZE : CIPHER_CBC_BLOCK_SIZE;
    const uint8_t *nonce = (const uint8_t *)sealed.data;
    if (sealed.size < nonce_size)
        return ERR_CORRUPT;
    sealed = slice_from(sealed, nonce_size);
    return k->method == METHOD_GCM ? cipher_gcm_open(buf_slice(&k->secret), nonce, key, sealed, out)
                                   : cipher_cbc_open(buf_slice(&k->secret), nonce, sealed, out);
}

enum opened providers_open(const struct providers *p, struct slice key, struct slice stored, struct buf *out,
                           bool *ret_outdated)
{
    const struct rule *r = rule_for(p, key);
    if (!slice_has_prefix(stored, SLICE(MARK))) {
        *ret_outdated |= r != NULL && r->keys[0].method != METHOD_IDENTITY;
        return OPENED_AS_IT_IS;
    }
    for (size_t i = 0; r != NULL && i < r->key_count; i++) {
        const struct secret_key *k = &r->keys[i];
        struct slice prefix = slice_str(k->prefix);
        if (k->method == METHOD_IDENTITY || !slice_has_prefix(stored, prefix) ||
            open_with(k, key, slice_from(stored, prefix.size), out) != 0)
            continue;
        *ret_outdated |= i != 0;
        return OPENED;
    }
    return OPENED_NOT;
}
