/* Decrypts two versions to compare them, and encrypts the result; see encrypted.h. */
#include "common/base.h"
#include "raftstore/archive/encrypted.h"

#include "common/crypto/cipher.h"
#include "common/crypto/sha256.h"
#include "common/encoding/base64.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "raftstore/archive/difference.h"

#define GCM_MARK "k8s:enc:aesgcm:v1:"
#define CBC_MARK "k8s:enc:aescbc:v1:"
_Static_assert(sizeof GCM_MARK == sizeof CBC_MARK, "the key's name follows either");

/* --- stored values: MARK, the key's name, ":", the nonce, the ciphertext --- */

struct stored {
    bool is_gcm;
    struct slice name, nonce, ciphertext;
    struct slice header; /* all before the ciphertext */
};

static bool stored_parse(struct slice value, struct stored *ret)
{
    const bool is_gcm = slice_has_prefix(value, SLICE(GCM_MARK));
    if (!is_gcm && !slice_has_prefix(value, SLICE(CBC_MARK)))
        return false;

    struct slice rest = slice_from(value, strlen(GCM_MARK));
    const struct slice name = slice_cut(&rest, ':');
    const size_t nonce_size = is_gcm ? CIPHER_GCM_NONCE_SIZE : CIPHER_CBC_BLOCK_SIZE;
    if (rest.size < nonce_size)
        return false;

    *ret = (struct stored){is_gcm, name, slice_of(rest.data, nonce_size), slice_from(rest, nonce_size),
                           slice_of(value.data, value.size - rest.size + nonce_size)};
    return true;
}

/* A difference has the header of the later value, so `to` describes either. */
struct pair {
    struct slice key;
    struct stored from, to;
    bool (*convert)(struct pair *p);
    struct buf *out;

    struct buf secret, before, after, difference; /* not encrypted */
};

static bool value_open(const struct pair *p, const struct stored *v, struct buf *out)
{
    const uint8_t *nonce = (const uint8_t *)v->nonce.data;
    if (v->is_gcm)
        return cipher_gcm_open(buf_slice(&p->secret), nonce, p->key, v->ciphertext, out) == 0;
    return cipher_cbc_open(buf_slice(&p->secret), nonce, v->ciphertext, out) == 0;
}

/* The nonce is used again only for the same plaintext, which reveals nothing new. */
static void value_seal(struct pair *p)
{
    const uint8_t *nonce = (const uint8_t *)p->to.nonce.data;
    if (p->to.is_gcm)
        cipher_gcm_seal(buf_slice(&p->secret), nonce, p->key, buf_slice(&p->after), p->out);
    else
        cipher_cbc_seal(buf_slice(&p->secret), nonce, buf_slice(&p->after), p->out);
}

/* --- differences --- */

static struct slice derive(const struct pair *p, const char *purpose, uint8_t ret[SHA256_SIZE])
{
    sha256_hmac(buf_slice(&p->secret), slice_str(purpose), ret);
    return slice_of(ret, SHA256_SIZE);
}

/* The nonce is a keyed hash of the difference, so it repeats only with that. */
static bool make(struct pair *p)
{
    if (!value_open(p, &p->from, &p->before) || !value_open(p, &p->to, &p->after) ||
        !difference_make(buf_slice(&p->before), buf_slice(&p->after), &p->difference))
        return false;

    uint8_t derived[SHA256_SIZE], nonce[SHA256_SIZE];
    sha256_hmac(derive(p, "keelson nonce", derived), buf_slice(&p->difference), nonce);
    buf_append(p->out, nonce, CIPHER_GCM_NONCE_SIZE);
    cipher_gcm_seal(derive(p, "keelson difference", derived), nonce, SLICE(""), buf_slice(&p->difference), p->out);
    explicit_bzero(derived, sizeof derived);
    return true;
}

static bool apply(struct pair *p)
{
    const struct slice sealed = p->to.ciphertext;
    if (sealed.size < CIPHER_GCM_NONCE_SIZE)
        return false;

    uint8_t derived[SHA256_SIZE];
    const int rv = cipher_gcm_open(derive(p, "keelson difference", derived), (const uint8_t *)sealed.data, SLICE(""),
                                   slice_from(sealed, CIPHER_GCM_NONCE_SIZE), &p->difference);
    explicit_bzero(derived, sizeof derived);
    if (rv != 0 || !value_open(p, &p->from, &p->before) ||
        !difference_apply(buf_slice(&p->before), buf_slice(&p->difference), &p->after))
        return false;

    value_seal(p);
    return true;
}

/* --- keys --- */

static void wipe(struct buf *b)
{
    if (b->size > 0)
        explicit_bzero(b->data, b->size);
    buf_release(b);
}

static bool try_provider(struct pair *p, const struct json *provider)
{
    ASSERT(p->out->size == p->to.header.size);

    const struct json *keys = json_at(provider, p->from.is_gcm ? "aesgcm.keys" : "aescbc.keys");
    const struct slice secret = json_string_at(json_find(keys, "name", p->from.name), "secret");
    const bool fits = base64_decode(secret, &p->secret) == 0 && cipher_key_fits(buf_slice(&p->secret)) && p->convert(p);

    wipe(&p->secret);
    wipe(&p->before);
    wipe(&p->after);
    wipe(&p->difference);
    return fits;
}

/* Several rules and configurations may have different keys of one name. */
static bool try_configuration(struct pair *p, struct json_doc *d, struct slice text)
{
    struct json *configuration;
    if (config_file_parse(d, text, &configuration, NULL) != 0)
        return false;

    for (struct json_iterator rule = json_iterate(json_get(configuration, "resources")); json_next(&rule);)
        for (struct json_iterator i = json_iterate(json_get(rule.value, "providers")); json_next(&i);)
            if (try_provider(p, i.value))
                return true;
    return false;
}

static bool try_head(struct pair *p, struct slice head)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *parsed = NULL;
    (void)json_parse(d, head, &parsed, NULL); /* it then has no keys */

    buf_reset(p->out);
    buf_append_slice(p->out, p->to.header);
    bool fits = false;
    for (struct json_iterator i = json_iterate(json_get(parsed, "encryption")); !fits && json_next(&i);)
        fits = try_configuration(p, d, json_string(i.value));

    return fits;
}

bool encrypted_difference_make(struct slice head, struct slice key, struct slice from, struct slice to, struct buf *out)
{
    struct pair p = {.key = key, .convert = make, .out = out};
    if (!stored_parse(from, &p.from))
        return difference_make(from, to, out);
    return from.size >= DIFFERENCE_FROM_BYTES && stored_parse(to, &p.to) && try_head(&p, head);
}

bool encrypted_difference_apply(struct slice head, struct slice key, struct slice from, struct slice difference,
                                struct buf *out)
{
    struct pair p = {.key = key, .convert = apply, .out = out};
    if (!stored_parse(from, &p.from))
        return difference_apply(from, difference, out);
    return stored_parse(difference, &p.to) && try_head(&p, head);
}
