/* The file format of a backup, which cannot be read or modified without its key. Backup and restore call it. The
 * file is encrypted with AES-256-GCM in blocks of at most ARCHIVE_BLOCK bytes, so it can have any size.
 *
 *   "keelson backup 1"   16 bytes
 *   salt                  8 random bytes; a block's nonce is the salt and the block's number in 4 bytes
 *   for each block        4 bytes of length, big-endian, and that many bytes of ciphertext and tag
 *
 * A block's associated data marks whether it is the last one, so a truncated file is detected. The first block is
 * the JSON of handover.h, and the others are the store's snapshot. */
#ifndef TOOLS_KEELSON_BACKUP_ARCHIVE_H
#define TOOLS_KEELSON_BACKUP_ARCHIVE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/crypto/cipher.h"
#include "common/err.h"
#include "tools/keelson/pki/backup_key.h"

#include <stdio.h>

#define ARCHIVE_BLOCK (1024 * 1024)

struct archive {
    const char *path; /* borrowed */
    FILE *file;
    uint8_t key[ARCHIVE_KEY_SIZE], nonce[CIPHER_GCM_NONCE_SIZE];
    uint32_t number;
    bool ended; /* the last block has been read */
};

/* Close each with archive_close, also after an error. */
int archive_create(struct archive *a, const char *path, struct err *reterr); /* set a->key first */
int archive_put(struct archive *a, struct slice block, bool last,
                struct err *reterr); /* the last block also syncs the file */
int archive_open(struct archive *a, const char *path, struct err *reterr);
/* Appends the next block. ERR_CORRUPT: the key is wrong, or the file was modified. */
int archive_take(struct archive *a, struct buf *out, struct err *reterr);
void archive_close(struct archive *a);

#endif
