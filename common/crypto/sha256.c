/* Incremental SHA-256 through OpenSSL; see sha256.h. */
#include "common/base.h"
#include "common/crypto/sha256.h"

#include <openssl/evp.h>

/* struct sha256 is an opaque name for EVP_MD_CTX. */
static EVP_MD_CTX *of(struct sha256 *s) { return (EVP_MD_CTX *)s; }

struct sha256 *sha256_new(void)
{
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    int good = c != NULL && EVP_DigestInit_ex(c, EVP_sha256(), NULL);
    ASSERT(good); /* fails only when out of memory, like the calls below */
    return (struct sha256 *)c;
}

void sha256_add(struct sha256 *s, struct slice bytes)
{
    int good = EVP_DigestUpdate(of(s), bytes.data, bytes.size);
    ASSERT(good);
}

void sha256_end(struct sha256 *s, uint8_t ret[SHA256_SIZE])
{
    int good = EVP_DigestFinal_ex(of(s), ret, NULL);
    ASSERT(good);
    sha256_free(s);
}

void sha256_free(struct sha256 *s) { EVP_MD_CTX_free(of(s)); }

void sha256_hmac(struct slice key, struct slice bytes, uint8_t ret[SHA256_SIZE])
{
    const unsigned char *made = EVP_Q_mac(NULL, "HMAC", NULL, "SHA256", NULL, key.data, key.size,
                                          (const unsigned char *)bytes.data, bytes.size, ret, SHA256_SIZE, NULL);
    ASSERT(made != NULL);
}
