/* Encrypts and decrypts with libsodium, which only this file calls; see secretbox.h. */
#include "common/base.h"

#include "apiserver/encryption/secretbox.h"
#include "common/uv/library.h"

#define TAG_SIZE 16

int secretbox_load(struct secretbox *ret, struct err *reterr)
{
    int (*init)(void) = NULL;
    const struct library_symbol symbols[] = {{"sodium_init", (void *)&init},
                                             {"crypto_secretbox_easy", (void *)&ret->seal},
                                             {"crypto_secretbox_open_easy", (void *)&ret->open}};
    int code = library_load("libsodium.so.26", "libsodium26", symbols, ARRAY_LEN(symbols), NULL);
    if (code != 0)
        code = library_load("libsodium.so.23", "libsodium23", symbols, ARRAY_LEN(symbols), reterr);
    return code != 0 || init() >= 0 ? code : err_set(reterr, ERR_UNAVAILABLE, "cannot initialize libsodium");
}

void secretbox_seal(const struct secretbox *b, struct slice key, const uint8_t *nonce, struct slice plain,
                    struct buf *out)
{
    ASSERT(key.size == SECRETBOX_KEY_SIZE);
    buf_reserve(out, TAG_SIZE + plain.size);
    if (b->seal(out->data + out->size, plain.data, plain.size, nonce, key.data) != 0)
        PANIC("libsodium cannot encrypt");
    out->size += TAG_SIZE + plain.size;
}

int secretbox_open(const struct secretbox *b, struct slice key, const uint8_t *nonce, struct slice sealed,
                   struct buf *out)
{
    ASSERT(key.size == SECRETBOX_KEY_SIZE);
    buf_reserve(out, sealed.size);
    if (sealed.size < TAG_SIZE || b->open(out->data + out->size, sealed.data, sealed.size, nonce, key.data) != 0)
        return ERR_CORRUPT;
    out->size += sealed.size - TAG_SIZE;
    return 0;
}
