/* A backup: one file that nobody reads or changes without its key. AES-256-GCM, a block of at most ARCHIVE_BLOCK at a
 * time, so that its size is no matter:
 *
 *   "keelson backup 1"   16 bytes
 *   salt                  8 bytes, random: with the block's number, in 4 bytes, the nonce
 *   length, block        4 bytes, most significant first, and so many: ciphertext and tag; …
 *
 * What a block is sealed with tells whether it is the last one: a file that was cut short does not open. The first
 * block is the JSON of keelson_backup.h, the others are the store's snapshot. */
#ifndef TOOLS_KEELSON_ARCHIVE_H
#define TOOLS_KEELSON_ARCHIVE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/crypto/cipher.h"
#include "common/err.h"

#include <stdio.h>

#define ARCHIVE_BLOCK (1024 * 1024)
#define ARCHIVE_KEY_SIZE 32
#define ARCHIVE_KEY_TEXT (2 * ARCHIVE_KEY_SIZE + 1) /* hexadecimal */

struct archive {
    const char *path; /* borrowed */
    FILE *file;
    uint8_t key[ARCHIVE_KEY_SIZE], nonce[CIPHER_GCM_NONCE_SIZE];
    uint32_t number;
    bool ended; /* the last block was taken */
};

/* False unless `text` is exactly `size` bytes in lower-case hexadecimal. Join tokens use it too. */
bool key_from_hex(struct slice text, uint8_t *ret, size_t size);
int archive_key_make(char ret[ARCHIVE_KEY_TEXT], struct err *reterr);
void archive_key_print(const uint8_t key[ARCHIVE_KEY_SIZE], char ret[ARCHIVE_KEY_TEXT]);
/* ERR_BAD_REQUEST: it has not that form. */
int archive_key_parse(struct slice text, uint8_t ret[ARCHIVE_KEY_SIZE], struct err *reterr);

/* Close each with archive_close, also after an error. */
int archive_create(struct archive *a, const char *path, struct err *reterr);           /* a->key is set */
int archive_put(struct archive *a, struct slice block, bool last, struct err *reterr); /* synced with the last one */
int archive_open(struct archive *a, const char *path, struct err *reterr);
/* Appends the next block. ERR_CORRUPT: another key, or not the bytes that were written. */
int archive_take(struct archive *a, struct buf *out, struct err *reterr);
void archive_close(struct archive *a);

#endif
