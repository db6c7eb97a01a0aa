/* Encodes a value as copies from its predecessor, and the bytes between them. Pure; docs/internals/formats.md has the
 * bytes. */
#ifndef RAFTSTORE_ARCHIVE_DIFFERENCE_H
#define RAFTSTORE_ARCHIVE_DIFFERENCE_H

#include "common/base.h"
#include "common/buf.h"

/* Part of the format: readers do not remember smaller values. */
#define DIFFERENCE_FROM_BYTES (16 * 1024)

/* Both replace the content of `out`. False: a value is too small, or the difference saves too little. */
bool difference_make(struct slice from, struct slice to, struct buf *out);
/* False: it is malformed, or was made from another value. */
bool difference_apply(struct slice from, struct slice difference, struct buf *out);

#endif
