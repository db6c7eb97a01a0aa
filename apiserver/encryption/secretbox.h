/* NaCl's secretbox (XSalsa20 and Poly1305) for providers.c. OpenSSL lacks it, so libsodium is loaded, but only if a
 * configuration has this provider. */
#ifndef APISERVER_SECRETBOX_H
#define APISERVER_SECRETBOX_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define SECRETBOX_KEY_SIZE 32
#define SECRETBOX_NONCE_SIZE 24

typedef int secretbox_fn(void *out, const void *in, unsigned long long size, const void *nonce, const void *key);

struct secretbox {
    secretbox_fn *seal, *open;
};

int secretbox_load(struct secretbox *ret, struct err *reterr); /* ERR_UNAVAILABLE names the missing package */
/* Appends the tag and the ciphertext. */
void secretbox_seal(const struct secretbox *b, struct slice key, const uint8_t *nonce, struct slice plain,
                    struct buf *out);
/* Appends the plaintext. After ERR_CORRUPT, `out` has its previous size. */
int secretbox_open(const struct secretbox *b, struct slice key, const uint8_t *nonce, struct slice sealed,
                   struct buf *out);

#endif
