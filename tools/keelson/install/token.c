/* Creates and uses join tokens; see token.h. */
#include "common/base.h"
#include "tools/keelson/install/token.h"

#include "tools/keelson/backup/backup.h"
#include "tools/keelson/backup/handover.h"

#include <stdio.h>
#include <time.h>

#include "common/encoding/base64.h"
#include "common/crypto/cipher.h"
#include "common/env/clock.h"
#include "common/mem.h"
#include "tools/keelson/cluster/keelson_host.h"

#define SECRETS "/api/v1/namespaces/kube-system/secrets"
#define ROLES "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles"
#define BINDINGS "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/rolebindings"
#define SEALED "keelson-authorities" /* key in the token's Secret */

/* --- the text --- */

static bool take_part(struct slice part, const char *letters, char *ret, size_t size)
{
    if (part.size != size - 1)
        return false;
    for (size_t i = 0; i < part.size; i++)
        if (strchr(letters, part.data[i]) == NULL)
            return false;
    memcpy(ret, part.data, part.size);
    ret[part.size] = '\0';
    return true;
}

#define LETTERS "0123456789abcdefghijklmnopqrstuvwxyz"
#define DIGITS "0123456789abcdef"

int token_parse(const char *text, struct join_token *ret, struct err *reterr)
{
    struct slice rest = slice_str(text);
    struct slice id = slice_cut(&rest, '.'), secret = slice_cut(&rest, '.');
    *ret = (struct join_token){.id = ""};
    if (!take_part(id, LETTERS, ret->id, sizeof ret->id) ||
        !take_part(secret, LETTERS, ret->secret, sizeof ret->secret) ||
        (rest.size > 0 && !take_part(rest, DIGITS, ret->key, sizeof ret->key)))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--token is malformed or incomplete: run keelson token [--master] on a master to create one");
    return 0;
}

void token_print(const struct join_token *t, struct buf *out)
{
    buf_printf(out, "%s.%s%s%s", t->id, t->secret, t->key[0] == '\0' ? "" : ".", t->key);
}

/* --- creation --- */

/* Rejects bytes above the last whole multiple of the alphabet's size, which would bias the result. */
static int random_text(const char *letters, char *ret, size_t size, struct err *reterr)
{
    const size_t count = strlen(letters);
    for (size_t i = 0; i < size - 1;) {
        uint8_t byte;
        int rv = random_bytes(&byte, 1, reterr);
        if (rv != 0)
            return rv;
        if (byte < 256 / count * count)
            ret[i++] = letters[byte % count];
    }
    ret[size - 1] = '\0';
    return 0;
}

/* Appends a nonce, followed by the encrypted JSON of the files. */
static int seal(const struct cluster *c, const struct join_token *t, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    uint8_t nonce[CIPHER_GCM_NONCE_SIZE], key[16];
    int rv = random_bytes(nonce, sizeof nonce, reterr);
    if (rv == 0)
        rv = handover_print(c, d, all, reterr);
    if (rv == 0)
        rv = backup_key_print(c, d, all, reterr);
    json_print(all, &text);
    const bool valid = key_from_hex(slice_str(t->key), key, sizeof key);
    ASSERT(valid); /* it comes from token_create or token_parse */
    buf_append(out, (const char *)nonce, sizeof nonce);
    cipher_gcm_seal(slice_of((const char *)key, sizeof key), nonce, slice_str(t->id), buf_slice(&text), out);
    return rv;
}

static int put_sealed(const struct cluster *c, const struct join_token *t, struct json_doc *d, struct json *secret,
                      struct err *reterr)
{
    SCOPED(buf_release) struct buf sealed = {0}, text = {0};
    int rv = seal(c, t, &sealed, reterr);
    base64_append(&text, buf_slice(&sealed));
    json_set_string(d, json_ensure_object(d, secret, "data"), SEALED, buf_slice(&text));
    return rv;
}

/* Lets the token read its own Secret. The Role and its binding are deleted with the Secret. */
static int let_read(struct api *a, const struct join_token *t, struct slice uid, struct err *reterr)
{
    SCOPED_TEXT char *metadata =
        mem_printf("\"metadata\":{\"name\":\"keelson:join-%s\",\"ownerReferences\":[{\"apiVersion\":\"v1\","
                   "\"kind\":\"Secret\",\"name\":\"bootstrap-token-%s\",\"uid\":\"%.*s\"}]}",
                   t->id, t->id, SLICE_ARGS(uid));
    SCOPED_TEXT char *role =
        mem_printf("{%s,\"rules\":[{\"apiGroups\":[\"\"],\"resources\":[\"secrets\"],\"resourceNames\":["
                   "\"bootstrap-token-%s\"],\"verbs\":[\"get\"]}]}",
                   metadata, t->id);
    SCOPED_TEXT char *binding =
        mem_printf("{%s,\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"Role\",\"name\":"
                   "\"keelson:join-%s\"},\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
                   "\"User\",\"name\":\"system:bootstrap:%s\"}]}",
                   metadata, t->id, t->id);
    int rv = api_make(a, ROLES, role, reterr);
    if (rv == 0)
        rv = api_make(a, BINDINGS, binding, reterr);
    return rv;
}

int token_create(struct api *a, const struct cluster *c, bool master, unsigned valid_s, struct join_token *ret,
                 struct err *reterr)
{
    char until[TIME_TEXT_MAX], name[32];
    int rv = random_text(LETTERS, ret->id, sizeof ret->id, reterr);
    if (rv == 0)
        rv = random_text(LETTERS, ret->secret, sizeof ret->secret, reterr);
    ret->key[0] = '\0';
    if (rv == 0 && master)
        rv = random_text(DIGITS, ret->key, sizeof ret->key, reterr);
    if (rv != 0)
        return rv;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *secret = json_new_object(d), *texts = json_ensure_object(d, secret, "stringData"), *made;
    (void)snprintf(name, sizeof name, "bootstrap-token-%s", ret->id);
    json_set_str(d, json_ensure_object(d, secret, "metadata"), "name", name);
    json_set_str(d, secret, "type", "bootstrap.kubernetes.io/token");
    time_format((int64_t)(time(NULL) + valid_s) * 1000000, 0, until);
    json_set_str(d, texts, "token-id", ret->id);
    json_set_str(d, texts, "token-secret", ret->secret);
    json_set_str(d, texts, "expiration", until);
    json_set_str(d, texts, "usage-bootstrap-authentication", "true");
    json_set_str(d, texts, "auth-extra-groups",
                 master ? "system:bootstrappers:keelson:masters" : "system:bootstrappers:keelson:nodes");
    json_set_str(d, texts, "description", master ? "for one more master" : "for nodes");
    if (master)
        rv = put_sealed(c, ret, d, secret, reterr);
    if (rv == 0)
        rv = api_result(api_request(a, "POST", SECRETS, secret, d, &made, reterr), reterr);
    if (rv == 0 && master)
        rv = let_read(a, ret, json_string_at(made, "metadata.uid"), reterr);
    return rv;
}

/* --- using a master's --- */

static int unseal(const struct join_token *t, struct slice sealed, struct buf *out, struct err *reterr)
{
    SCOPED(buf_release) struct buf bytes = {0};
    uint8_t key[16];
    const bool valid = key_from_hex(slice_str(t->key), key, sizeof key);
    ASSERT(valid); /* it comes from token_create or token_parse */
    int rv = base64_decode(sealed, &bytes) == 0 && bytes.size > CIPHER_GCM_NONCE_SIZE ? 0 : ERR_CORRUPT;
    if (rv == 0)
        rv = cipher_gcm_open(slice_of((const char *)key, sizeof key), (const uint8_t *)bytes.data, slice_str(t->id),
                             slice_from(buf_slice(&bytes), CIPHER_GCM_NONCE_SIZE), out);
    return rv == 0 ? 0 : err_set(reterr, ERR_CORRUPT, "--token: its last part does not decrypt the cluster's CAs");
}

int token_open(struct api *a, const struct join_token *t, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct json *secret;
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf(SECRETS "/bootstrap-token-%s", t->id);
    int rv = api_get(a, path, d, &secret, reterr);
    if (rv == 0)
        rv = unseal(t, json_string(json_get(json_get(secret, "data"), SEALED)), &text, reterr);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&text), ret, reterr);
    return rv;
}
