/* Compresses similar texts in memory, each on its own: LZ4 with an earlier text of the same kind as the dictionary.
 * Kubernetes' objects shrink to a tenth, compared with a half without a dictionary. Decompressing one takes half a
 * microsecond. The output is never stored or sent. */
#ifndef COMMON_ENCODING_COMPRESSOR_H
#define COMMON_ENCODING_COMPRESSOR_H

#include "common/base.h"

struct compressor;
struct dictionary; /* immutable; each compressed text holds a reference */

struct compressor *compressor_new(void);
void compressor_free(struct compressor *c); /* what was compressed stays readable */

/* Returns the compressed bytes, valid until the next call, and a reference to their dictionary. If they would be
 * longer than `max`, returns an empty slice and no reference. */
struct slice compressor_run(struct compressor *c, struct slice text, size_t max, struct dictionary **ret);
/* The same for a text whose first bytes do not name its kind. Similar texts have the same hash `kind`. */
struct slice compressor_run_as(struct compressor *c, uint64_t kind, struct slice text, size_t max,
                               struct dictionary **ret);

/* Decompresses `packed` into its original `size` bytes. If memory is corrupt and that fails, it writes zeros, which
 * a comparison of hashes detects. Any thread may call it. */
void dictionary_read(const struct dictionary *d, struct slice packed, char *out, size_t size);
void dictionary_unref(struct dictionary *d); /* NULL is fine */

/* One compressed text in an allocation of its own, with the reference to its dictionary. */
struct packed_text;

/* NULL if the compressed bytes would be longer than `max`. */
struct packed_text *packed_text_new(struct compressor *c, struct slice text, size_t max);
size_t packed_text_size(const struct packed_text *p);          /* the original text's */
void packed_text_read(const struct packed_text *p, char *out); /* as dictionary_read */
void packed_text_free(struct packed_text *p);

#endif
