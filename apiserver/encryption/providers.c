/* Parses an EncryptionConfiguration, and encrypts and decrypts values. */
#include "common/base.h"

#include "apiserver/encryption/providers.h"
#include "apiserver/encryption/secretbox.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/storage_key.h"
#include "common/encoding/base64.h"
#include "common/crypto/cipher.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/kube/config_file.h"

#define MARK "k8s:enc:"
#define KMS_MARK MARK "kms:v2:"
#define KMS_SCHEME "unix://"
#define KMS_TIMEOUT_MS 3000
#define SOCKET_PATH_MAX 107
#define RESOURCES_MAX 256 /* named by one rule */

enum method { METHOD_GCM, METHOD_CBC, METHOD_SECRETBOX, METHOD_KMS, METHOD_IDENTITY };

struct secret_key {
    enum method method;
    char *prefix; /* "k8s:enc:aesgcm:v1:key1:"; empty for identity */
    struct buf secret;
    struct kms_key *kms; /* set only for a KMS provider */
};

struct kms_key {
    char *name, *socket;
    unsigned timeout_ms;
    struct kms *plugin; /* borrowed */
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
            if (r->keys[k].kms != NULL) {
                mem_free(r->keys[k].kms->name);
                mem_free(r->keys[k].kms->socket);
                mem_free(r->keys[k].kms);
            }
        }
    }
    mem_free(p);
}

/* Takes `prefix`, which identifies the key in stored values. */
static int add_key(struct rule *r, enum method method, char *prefix, struct secret_key **ret, struct err *reterr)
{
    int code = r->key_count < PROVIDERS_KEYS_MAX
                   ? 0
                   : err_set(reterr, ERR_BAD_REQUEST, "name: a resource has more than %d keys", PROVIDERS_KEYS_MAX);
    for (size_t i = 0; code == 0 && method != METHOD_IDENTITY && i < r->key_count; i++)
        if (strcmp(r->keys[i].prefix, prefix) == 0)
            code = err_set(reterr, ERR_BAD_REQUEST, "name: Duplicate value");
    if (code != 0) {
        mem_free(prefix);
        return code;
    }
    *ret = &r->keys[r->key_count++];
    **ret = (struct secret_key){.method = method, .prefix = prefix};
    return 0;
}

static int check_name(struct slice name, struct err *reterr)
{
    return name.size > 0 && slice_find(name, ':') == name.size
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "name: must be a string without ':' that is not empty");
}

static int take_key(struct rule *r, enum method method, const char *provider, const struct json *key,
                    struct err *reterr)
{
    const struct slice name = json_string_at(key, "name");
    struct secret_key *k = NULL;
    int code = check_name(name, reterr);
    code = code != 0 ? code : add_key(r, method, mem_printf(MARK "%s:v1:%s:", provider, name.data), &k, reterr);
    if (k == NULL)
        return code;
    const bool is_box = method == METHOD_SECRETBOX;
    if (base64_decode(json_string_at(key, "secret"), &k->secret) != 0 ||
        (is_box ? k->secret.size != SECRETBOX_KEY_SIZE : !cipher_key_fits(buf_slice(&k->secret))))
        return err_set(reterr, ERR_BAD_REQUEST, "secret: must be %s32 bytes in base64", is_box ? "" : "16, 24 or ");
    return 0;
}

static int take_keys(struct rule *r, enum method method, const char *provider, const struct json *keys,
                     struct err *reterr)
{
    int code = json_size(keys) > 0 ? 0 : err_set(reterr, ERR_BAD_REQUEST, "keys: Required value");
    for (struct json_iterator i = json_iterate(keys); code == 0 && json_next(&i);)
        code = config_inside(reterr, take_key(r, method, provider, i.value, reterr), "keys[%zu]", i.position - 1);
    return code;
}

static int take_kms(struct rule *r, struct json *kms, struct err *reterr)
{
    static const struct config_field fields[] = {
        {.name = "apiVersion"},
        {.name = "name", .required = true},
        {.name = "endpoint", .required = true},
        {.name = "timeout", .type = CONFIG_DURATION},
        {.name = "cachesize", .type = CONFIG_REFUSED, .why = "it belongs to KMS v1"},
        {0},
    };
    if (!slice_is(json_string_at(kms, "apiVersion"), "v2"))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "apiVersion: must be v2: KMS v1, which is the default, is not supported");
    int code = config_check_fields(fields, kms, reterr);
    const struct slice name = json_string_at(kms, "name"), endpoint = json_string_at(kms, "endpoint");
    struct secret_key *k = NULL;
    code = code != 0 ? code : check_name(name, reterr);
    if (code != 0)
        return code;
    if (slice_has_prefix(endpoint, SLICE(KMS_SCHEME "/@")))
        return err_set(reterr, ERR_BAD_REQUEST, "endpoint: abstract sockets are not supported: use a socket file");
    if (!slice_has_prefix(endpoint, SLICE(KMS_SCHEME "/")) || endpoint.size > strlen(KMS_SCHEME) + SOCKET_PATH_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "endpoint: must be unix:///PATH with a path of at most %d bytes",
                       SOCKET_PATH_MAX);
    code = add_key(r, METHOD_KMS, mem_printf(KMS_MARK "%s:", name.data), &k, reterr);
    if (k == NULL)
        return code;
    k->kms = NEW(struct kms_key);
    k->kms->name = mem_slice_dup(name);
    k->kms->socket = mem_slice_dup(slice_from(endpoint, strlen(KMS_SCHEME)));
    k->kms->timeout_ms = config_ms(json_get(kms, "timeout"), KMS_TIMEOUT_MS);
    return 0;
}

/* `n` is its index, for errors. */
static int take_provider(struct rule *r, const struct json *provider, size_t n, struct err *reterr)
{
    static const char *const names[] = {[METHOD_GCM] = "aesgcm",
                                        [METHOD_CBC] = "aescbc",
                                        [METHOD_SECRETBOX] = "secretbox",
                                        [METHOD_KMS] = "kms",
                                        [METHOD_IDENTITY] = "identity"};
    struct json_iterator i = json_iterate(provider);
    size_t method = json_size(provider) == 1 && json_next(&i) ? 0 : ARRAY_LEN(names);
    while (method < ARRAY_LEN(names) && !slice_is(i.key, names[method]))
        method++;
    if (method == ARRAY_LEN(names))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "providers[%zu]: must be exactly one of aesgcm, aescbc, secretbox, kms and identity", n);
    struct secret_key *k = NULL;
    int code = method == METHOD_SECRETBOX ? secretbox_init(reterr) : 0;
    if (code != 0)
        return err_wrap(reterr, code, "providers[%zu].secretbox", n);
    if (method == METHOD_IDENTITY)
        code = add_key(r, METHOD_IDENTITY, mem_strdup(""), &k, reterr);
    else if (method == METHOD_KMS)
        code = take_kms(r, i.value, reterr);
    else
        code = take_keys(r, (enum method)method, names[method], json_get(i.value, "keys"), reterr);
    return config_inside(reterr, code, "providers[%zu].%s", n, names[method]);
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
        code = take_provider(r, p.value, p.position - 1, reterr);
    return code;
}

static int take(struct providers *to, const struct json *root, struct err *reterr)
{
    const struct json *rules = json_get(root, "resources");
    struct json_iterator i = json_iterate(rules);
    int code = 0;
    const struct slice kind = json_string_at(root, "kind"), version = json_string_at(root, "apiVersion");
    if (!(slice_is(kind, "EncryptionConfiguration") && slice_is(version, CONFIG_GROUP "/v1")) &&
        !(slice_is(kind, "EncryptionConfig") && slice_is(version, "v1"))) /* its name before Kubernetes 1.13 */
        return err_set(reterr, ERR_BAD_REQUEST,
                       "the file must be an EncryptionConfiguration of apiserver.config.k8s.io/v1");
    if (json_size(rules) == 0 || json_size(rules) > PROVIDERS_RULES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "resources: 1 to %d", PROVIDERS_RULES_MAX);
    while (code == 0 && json_next(&i))
        code = config_inside(reterr, take_rule(&to->rules[to->rule_count++], i.value, reterr), "resources[%zu]",
                             i.position - 1);
    return code;
}

int providers_parse(struct slice yaml, struct providers **ret, struct err *reterr)
{
    struct providers *p = NEW(struct providers);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    int code = config_file_parse(d, yaml, &root, reterr);
    code = code != 0 ? code : take(p, root, reterr);
    if (code == 0)
        *ret = p;
    else
        providers_free(p);
    return code;
}

static bool names(const char *pattern, struct slice plural, struct slice group)
{
    struct slice wanted_group = slice_str(pattern), wanted = slice_cut(&wanted_group, '.');
    bool any_group = slice_is(wanted_group, "*");
    return (slice_is(wanted, "*") || slice_equal(wanted, plural)) && (any_group || slice_equal(wanted_group, group));
}

/* Returns the plural, which is empty if the key is not an object's. */
static struct slice resource_of(struct slice key, struct slice *ret_group)
{
    struct storage_key k;
    if (!storage_key_parse(key, &k))
        return SLICE("");
    *ret_group = k.group;
    return k.plural;
}

/* The first entry behind `after` (NULL: of all) that names the key's resource. Later ones only decrypt. */
static const struct rule *rule_after(const struct providers *p, const struct rule *after, struct slice key)
{
    struct slice group = {0};
    const struct slice plural = resource_of(key, &group);
    if (plural.size == 0)
        return NULL;
    for (size_t i = after == NULL ? 0 : (size_t)(after - p->rules) + 1; i < p->rule_count; i++) {
        for (size_t n = 0; n < p->rules[i].resource_count; n++) {
            if (names(p->rules[i].resources[n], plural, group))
                return &p->rules[i];
        }
    }
    return NULL;
}

static const struct rule *rule_for(const struct providers *p, struct slice key) { return rule_after(p, NULL, key); }

/* Why a name in the entry `rule` encrypts nothing. NULL: it has its effect. */
static const char *why_void(const struct providers *p, size_t rule, const char *name)
{
    struct slice group = slice_str(name);
    const struct slice plural = slice_cut(&group, '.');
    if (strpbrk(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL)
        return "use the plural in lower case";
    if (slice_is(group, "events.k8s.io") || slice_is(group, "extensions"))
        return "nothing is stored under this group";

    for (const struct rule *r = p->rules; r < p->rules + rule; r++)
        for (size_t n = 0; n < r->resource_count; n++)
            if (strchr(r->resources[n], '*') != NULL && names(r->resources[n], plural, group))
                return "a wildcard in an earlier entry covers it";
    return NULL;
}

size_t providers_warn(const struct providers *p, struct log *log)
{
    size_t count = 0;
    for (size_t i = 0; i < p->rule_count; i++) {
        for (size_t n = 0; n < p->rules[i].resource_count; n++) {
            const char *name = p->rules[i].resources[n], *why = why_void(p, i, name);
            count += why != NULL;
            if (why != NULL)
                log_warn(log, "an entry of the encryption configuration does not encrypt a resource that it names",
                         "entry=%zu resource=%s why=\"%s\"", i, name, why);
        }
    }
    return count;
}

void providers_bind(struct providers *p, struct kms *(*find)(void *arg, const struct kms_settings *s), void *arg)
{
    for (size_t i = 0; i < p->rule_count; i++) {
        for (size_t n = 0; n < p->rules[i].key_count; n++) {
            struct kms_key *k = p->rules[i].keys[n].kms;
            if (k != NULL)
                k->plugin = find(arg, &(struct kms_settings){k->name, k->socket, k->timeout_ms});
        }
    }
}

void providers_print_kms_keys(const struct providers *p, struct buf *out)
{
    for (const struct rule *r = p->rules; r < p->rules + p->rule_count; r++)
        if (r->keys[0].kms != NULL)
            json_print_string(kms_key_id(r->keys[0].kms->plugin), out);
}

const char *providers_refusal(const struct providers *p, struct slice key)
{
    const struct rule *r = rule_for(p, key);
    return r == NULL || r->keys[0].kms == NULL ? NULL : kms_refusal(r->keys[0].kms->plugin);
}

bool providers_ready(const struct providers *p, struct slice key, struct slice stored)
{
    const struct rule *r = slice_has_prefix(stored, SLICE(KMS_MARK)) ? rule_for(p, key) : NULL;
    for (; r != NULL; r = rule_after(p, r, key)) {
        for (size_t i = 0; i < r->key_count; i++) {
            const struct slice prefix = slice_str(r->keys[i].prefix);
            if (r->keys[i].kms != NULL && slice_has_prefix(stored, prefix))
                return kms_ready(r->keys[i].kms->plugin, slice_from(stored, prefix.size));
        }
    }
    return true;
}

bool providers_seal(const struct providers *p, struct slice key, struct slice value,
                    const uint8_t nonce[PROVIDERS_NONCE_SIZE], struct buf *out)
{
    const struct rule *r = rule_for(p, key);
    const struct secret_key *k = r == NULL ? NULL : &r->keys[0];
    if (k == NULL || k->method == METHOD_IDENTITY)
        return false;
    buf_append_str(out, k->prefix);
    if (k->method == METHOD_KMS) {
        kms_seal(k->kms->plugin, nonce, key, value, out);
    } else if (k->method == METHOD_SECRETBOX) {
        buf_append(out, nonce, SECRETBOX_NONCE_SIZE);
        secretbox_seal(buf_slice(&k->secret), nonce, value, out);
    } else if (k->method == METHOD_GCM) {
        buf_append(out, nonce, CIPHER_GCM_NONCE_SIZE);
        cipher_gcm_seal(buf_slice(&k->secret), nonce, key, value, out); /* the ciphertext is bound to this store key */
    } else {
        buf_append(out, nonce, CIPHER_CBC_BLOCK_SIZE);
        cipher_cbc_seal(buf_slice(&k->secret), nonce, value, out);
    }
    return true;
}

/* CBC has no tag, and a wrong key yields valid padding for one value in 256. That intact value must not look corrupt. */
static int open_cbc(struct slice secret, const uint8_t *nonce, struct slice sealed, struct buf *out)
{
    SCOPED(buf_release) struct buf plain = {0};
    const int code = cipher_cbc_open(secret, nonce, sealed, &plain);
    const struct slice text = buf_slice(&plain);
    const bool is_json = slice_has_prefix(text, SLICE("{")) &&
                         (slice_has_suffix(text, SLICE("}")) || slice_has_suffix(text, SLICE("}\n")));
    const bool fits = code == 0 && (is_json || slice_has_prefix(text, SLICE("k8s\0")));

    if (fits)
        buf_append_slice(out, text);
    return fits ? 0 : ERR_CORRUPT;
}

static int open_with(const struct secret_key *k, struct slice key, struct slice sealed, struct buf *out)
{
    const size_t nonce_size = k->method == METHOD_SECRETBOX ? SECRETBOX_NONCE_SIZE
                              : k->method == METHOD_GCM     ? CIPHER_GCM_NONCE_SIZE
                                                            : CIPHER_CBC_BLOCK_SIZE;
    const uint8_t *nonce = (const uint8_t *)sealed.data;
    if (sealed.size < nonce_size)
        return ERR_CORRUPT;
    sealed = slice_from(sealed, nonce_size);
    if (k->method == METHOD_SECRETBOX)
        return secretbox_open(buf_slice(&k->secret), nonce, sealed, out);
    return k->method == METHOD_GCM ? cipher_gcm_open(buf_slice(&k->secret), nonce, key, sealed, out)
                                   : open_cbc(buf_slice(&k->secret), nonce, sealed, out);
}

static bool key_opens(const struct secret_key *k, struct slice key, struct slice stored, struct buf *out,
                      bool *ret_outdated)
{
    const struct slice prefix = slice_str(k->prefix);
    if (k->method == METHOD_IDENTITY || !slice_has_prefix(stored, prefix))
        return false;

    const struct slice sealed = slice_from(stored, prefix.size);
    if (k->kms != NULL)
        return kms_open(k->kms->plugin, key, sealed, out, ret_outdated) == 0;
    return open_with(k, key, sealed, out) == 0;
}

enum opened providers_open(const struct providers *p, struct slice key, struct slice stored, struct buf *out,
                           bool *ret_outdated)
{
    const struct rule *first = rule_for(p, key);
    if (!slice_has_prefix(stored, SLICE(MARK))) {
        *ret_outdated |= first != NULL && first->keys[0].method != METHOD_IDENTITY;
        return OPENED_AS_IT_IS;
    }

    for (const struct rule *r = first; r != NULL; r = rule_after(p, r, key)) {
        for (size_t i = 0; i < r->key_count; i++) {
            if (!key_opens(&r->keys[i], key, stored, out, ret_outdated))
                continue;
            *ret_outdated |= r != first || i != 0;
            return OPENED;
        }
    }
    return OPENED_NOT;
}

char *providers_without_identity(const struct providers *p, struct slice key)
{
    const struct rule *first = rule_for(p, key);
    for (const struct rule *r = first; r != NULL; r = rule_after(p, r, key))
        for (size_t i = 0; i < r->key_count; i++)
            if (r->keys[i].method == METHOD_IDENTITY)
                return NULL;
    if (first == NULL)
        return NULL;

    struct slice group = SLICE("");
    const struct slice plural = resource_of(key, &group);
    return mem_printf("%.*s%s%.*s", SLICE_ARGS(plural), group.size > 0 ? "." : "", SLICE_ARGS(group));
}
