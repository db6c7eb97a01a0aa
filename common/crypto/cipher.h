/* Encryption of values with a key that somebody else keeps. OpenSSL's home together with tls.c, pki.c and jwt.c. */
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

/* AES-GCM: appends ciphertext and tag. A nonce serves one value only. `about` is not in it, and has to be the same when
 * it is opened. */
void cipher_gcm_seal(struct slice key, const uint8_t nonce[CIPHER_GCM_NONCE_SIZE], struct slice about,
                     struct slice plain, struct buf *out);
/* Appends the plain text. ERR_CORRUPT: another key, another `about`, or other bytes than were made; `out` is as it was.
 */
int cipher_gcm_open(struct slice key, const uint8_t nonce[CIPHER_GCM_NONCE_SIZE], struct slice about,
                    struct slice sealed, struct buf *out);

/* AES-CBC with the padding of PKCS #7: hides, but does not tell whether somebody has changed the bytes. */
void cipher_cbc_seal(struct slice key, const uint8_t iv[CIPHER_CBC_BLOCK_SIZE], struct slice plain, struct buf *out);
int cipher_cbc_open(struct slice key, const uint8_t iv[CIPHER_CBC_BLOCK_SIZE], struct slice sealed, struct buf *out);

#endif
