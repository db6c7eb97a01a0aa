/* Encrypts values with a key that the caller holds, for encryption at rest. Only common/crypto includes OpenSSL. */
#ifndef COMMON_CRYPTO_CIPHER_H
#define COMMON_CRYPTO_CIPHER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define CIPHER_GCM_NONCE_SIZE 12
#define CIPHER_GCM_TAG_SIZE 16
#define CIPHER_CBC_BLOCK_SIZE 16

/* AES keys have 16, 24 or 32 bytes. */
static inline bool cipher_key_fits(struct slice key) { return key.size == 16 || key.size == 24 || key.size == 32; }

/* AES-GCM: appends the ciphertext and the tag. Never reuse a nonce. `about` is authenticated but not stored, and
 * decryption needs the same bytes. */
void cipher_gcm_seal(struct slice key, const uint8_t nonce[CIPHER_GCM_NONCE_SIZE], struct slice about,
                     struct slice plain, struct buf *out);
/* Appends the plaintext. ERR_CORRUPT if the key, `about` or the ciphertext differs; `out` is then unchanged. */
int cipher_gcm_open(struct slice key, const uint8_t nonce[CIPHER_GCM_NONCE_SIZE], struct slice about,
                    struct slice sealed, struct buf *out);

/* AES-CBC with PKCS #7 padding. It encrypts, but does not detect tampering. */
void cipher_cbc_seal(struct slice key, const uint8_t iv[CIPHER_CBC_BLOCK_SIZE], struct slice plain, struct buf *out);
int cipher_cbc_open(struct slice key, const uint8_t iv[CIPHER_CBC_BLOCK_SIZE], struct slice sealed, struct buf *out);

#endif
