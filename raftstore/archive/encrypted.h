/* Differences between values that are encrypted at rest, whose ciphertexts have nothing in common. Pure;
 * docs/internals/formats.md has the bytes.
 *
 * The head of each file has the API servers' keys. So the writer compares the plaintexts, and encrypts the difference.
 * A reader encrypts its result with the original nonce, which gives the store's exact bytes. No caller gets plaintext. */
#ifndef RAFTSTORE_ARCHIVE_ENCRYPTED_H
#define RAFTSTORE_ARCHIVE_ENCRYPTED_H

#include "common/base.h"
#include "common/buf.h"

/* As difference_make and difference_apply, which get the values that neither aesgcm nor aescbc has encrypted. `key` is
 * the store's. Also false: no encryption key in `head` fits both values. */
bool encrypted_difference_make(struct slice head, struct slice key, struct slice from, struct slice to,
                               struct buf *out);
bool encrypted_difference_apply(struct slice head, struct slice key, struct slice from, struct slice difference,
                                struct buf *out);

#endif
