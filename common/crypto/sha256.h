/* Computes SHA-256 incrementally, and HMAC-SHA-256. */
#ifndef COMMON_CRYPTO_SHA256_H
#define COMMON_CRYPTO_SHA256_H

#include "common/base.h"

#define SHA256_SIZE 32

struct sha256;

struct sha256 *sha256_new(void);
void sha256_add(struct sha256 *s, struct slice bytes);
void sha256_end(struct sha256 *s, uint8_t ret[SHA256_SIZE]); /* frees it */
void sha256_free(struct sha256 *s);                          /* discards the hash; accepts NULL */

void sha256_hmac(struct slice key, struct slice bytes, uint8_t ret[SHA256_SIZE]);

#endif
