/* Texts in memory that resemble each other, compressed one by one and read one by one: LZ4 with an earlier text of the
 * same kind as dictionary. Kubernetes' objects become a tenth so, and half without one; reading one back takes half a
 * microsecond. For memory only: no byte of it is written or sent. */
#ifndef COMMON_ENCODING_COMPRESSOR_H
#define COMMON_ENCODING_COMPRESSOR_H

#include "common/base.h"

struct compressor;
struct dictionary; /* immutable; counted by who keeps what was compressed with it */

struct compressor *compressor_new(void);
void compressor_free(struct compressor *c); /* what was compressed stays readable */

/* The compressed bytes, until the next call, and a reference to what reads them; empty, and no reference, when they
 * would be longer than `max`. */
struct slice compressor_run(struct compressor *c, struct slice text, size_t max, struct dictionary **ret);

/* Writes the `size` bytes that `packed` was made of. Where memory has changed since and nothing can be read, it writes
 * zeros, which whoever compares hashes will find. Any thread may read. */
void dictionary_read(const struct dictionary *d, struct slice packed, char *out, size_t size);
void dictionary_unref(struct dictionary *d); /* NULL is fine */

#endif
