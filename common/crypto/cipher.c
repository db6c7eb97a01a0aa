/* AES-GCM and AES-CBC through OpenSSL; see cipher.h. */
#include "common/base.h"

#include "common/crypto/cipher.h"

#include <openssl/err.h>
#include <openssl/evp.h>

/* The parameters of one encryption or decryption, for GCM or CBC. */
struct run {
    struct slice key, about, in;
    const uint8_t *nonce;
    uint8_t *tag; /* GCM's authentication tag; NULL: CBC */
    bool seals;
};

static const EVP_CIPHER *cipher_of(const struct run *r)
{
    switch (r->key.size) {
    case 16: return r->tag != NULL ? EVP_aes_128_gcm() : EVP_aes_128_cbc();
    case 24: return r->tag != NULL ? EVP_aes_192_gcm() : EVP_aes_192_cbc();
    default: return r->tag != NULL ? EVP_aes_256_gcm() : EVP_aes_256_cbc();
    }
}

static bool step(EVP_CIPHER_CTX *c, const struct run *r, unsigned char *out, int *ret_size)
{
    int size = 0, rest = 0, skipped;
    bool good = EVP_CipherInit_ex(c, cipher_of(r), NULL, (const unsigned char *)r->key.data, r->nonce, r->seals) == 1;
    if (good && r->tag != NULL && !r->seals)
        good = EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, CIPHER_GCM_TAG_SIZE, r->tag) == 1;
    if (good && r->about.size > 0)
        good = EVP_CipherUpdate(c, NULL, &skipped, (const unsigned char *)r->about.data, (int)r->about.size) == 1;
    good = good && EVP_CipherUpdate(c, out, &size, (const unsigned char *)r->in.data, (int)r->in.size) == 1 &&
           EVP_CipherFinal_ex(c, out + size, &rest) == 1;
    if (good && r->tag != NULL && r->seals)
        good = EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, CIPHER_GCM_TAG_SIZE, r->tag) == 1;
    *ret_size = size + rest;
    return good;
}

static bool run(const struct run *r, struct buf *out)
{
    ASSERT(cipher_key_fits(r->key));
    ASSERT(r->in.size < INT32_MAX - CIPHER_CBC_BLOCK_SIZE);
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    int size = 0;
    buf_reserve(out, r->in.size + CIPHER_CBC_BLOCK_SIZE);
    bool good = c != NULL && step(c, r, (unsigned char *)out->data + out->size, &size);
    EVP_CIPHER_CTX_free(c);
    ERR_clear_error();
    out->size += good ? (size_t)size : 0;
    return good;
}

void cipher_gcm_seal(struct slice key, const uint8_t nonce[CIPHER_GCM_NONCE_SIZE], struct slice about,
                     struct slice plain, struct buf *out)
{
    uint8_t tag[CIPHER_GCM_TAG_SIZE];
    if (!run(&(struct run){key, about, plain, nonce, tag, true}, out))
        PANIC("OpenSSL cannot encrypt with AES-GCM");
    buf_append(out, tag, sizeof tag);
}

int cipher_gcm_open(struct slice key, const uint8_t nonce[CIPHER_GCM_NONCE_SIZE], struct slice about,
                    struct slice sealed, struct buf *out)
{
    uint8_t tag[CIPHER_GCM_TAG_SIZE];
    if (sealed.size < sizeof tag)
        return ERR_CORRUPT;
    sealed.size -= sizeof tag;
    memcpy(tag, sealed.data + sealed.size, sizeof tag);
    return run(&(struct run){key, about, sealed, nonce, tag, false}, out) ? 0 : ERR_CORRUPT;
}

void cipher_cbc_seal(struct slice key, const uint8_t iv[CIPHER_CBC_BLOCK_SIZE], struct slice plain, struct buf *out)
{
    if (!run(&(struct run){.key = key, .in = plain, .nonce = iv, .seals = true}, out))
        PANIC("OpenSSL cannot encrypt with AES-CBC");
}

int cipher_cbc_open(struct slice key, const uint8_t iv[CIPHER_CBC_BLOCK_SIZE], struct slice sealed, struct buf *out)
{
    if (sealed.size == 0 || sealed.size % CIPHER_CBC_BLOCK_SIZE != 0)
        return ERR_CORRUPT;
    return run(&(struct run){.key = key, .in = sealed, .nonce = iv}, out) ? 0 : ERR_CORRUPT;
}
