/* Files that cannot be read or modified without their key: backups and the archive. A file is encrypted with AES-256-GCM
 * in blocks, so it can have any size. All calls block, so an event loop must leave them to a job.
 *
 *   magic                16 bytes, which name the format
 *   salt                  8 random bytes; a block's nonce is the salt and the block's number in 4 bytes
 *   for each block        4 bytes of length, big-endian, and that many bytes of ciphertext and tag
 *
 * A block's associated data marks whether it is the last one, so a truncated file is detected. */
#ifndef COMMON_CRYPTO_SEALED_FILE_H
#define COMMON_CRYPTO_SEALED_FILE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/crypto/cipher.h"
#include "common/err.h"

#include <stdio.h>

#define SEALED_MAGIC_SIZE 16
#define SEALED_KEY_SIZE 32
#define SEALED_KEY_TEXT (2 * SEALED_KEY_SIZE + 1) /* hexadecimal */

struct sealed_format {
    const char *magic, *noun; /* the noun is for messages: "a keelson backup" */
    size_t block_bytes_max;
    unsigned mode;
};

/* The caller sets `format` and `key`. */
struct sealed_file {
    const struct sealed_format *format;
    uint8_t key[SEALED_KEY_SIZE], nonce[CIPHER_GCM_NONCE_SIZE];
    const char *path; /* borrowed */
    FILE *file;
    uint32_t number;
    bool ended; /* the last block has been read */
};

/* Close each with sealed_file_close, also after an error. */
int sealed_file_create(struct sealed_file *f, const char *path, struct err *reterr);
/* The last block also syncs the file. */
int sealed_file_put(struct sealed_file *f, struct slice block, bool last, struct err *reterr);
int sealed_file_open(struct sealed_file *f, const char *path, struct err *reterr);
/* Appends the next block. ERR_CORRUPT: the key is wrong, or the file was modified. */
int sealed_file_take(struct sealed_file *f, struct buf *out, struct err *reterr);
void sealed_file_close(struct sealed_file *f);

int sealed_key_make(char ret[SEALED_KEY_TEXT], struct err *reterr);
void sealed_key_print(const uint8_t key[SEALED_KEY_SIZE], char ret[SEALED_KEY_TEXT]);
int sealed_key_parse(struct slice text, uint8_t ret[SEALED_KEY_SIZE], struct err *reterr); /* ERR_BAD_REQUEST */
/* `text` is the key itself, or a file that contains it. */
int sealed_key_read(const char *text, uint8_t ret[SEALED_KEY_SIZE], struct err *reterr);

#endif
