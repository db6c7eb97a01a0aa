/* gzip (RFC 1952) of a stream of bytes, at the speed that answers on a local network need (level 1). The home of ISA-L. */
#ifndef COMMON_GZIP_H
#define COMMON_GZIP_H

#include "common/base.h"
#include "common/buf.h"

struct gzip;
struct gzip *gzip_new(void);
void gzip_free(struct gzip *g); /* NULL is fine */

/* Appends to `out` what `in` compresses to so far; `last` ends the stream, after which only gzip_free may follow. */
void gzip_write(struct gzip *g, struct slice in, bool last, struct buf *out);

/* A stream that a reader can decode after each piece. The pieces are independent, so it needs no memory between them.
 * Zero-initialised is a new one. */
struct gzip_pieces {
    uint32_t crc, size;
    bool has_begun;
};
/* Appends a piece to `out`. A short one is only framed, because to compress it would cost more than it saves. */
void gzip_piece(struct gzip_pieces *g, struct slice in, struct buf *out);
void gzip_pieces_end(struct gzip_pieces *g, struct buf *out);

/* ERR_BAD_REQUEST when `in` is no gzip stream, or would grow beyond `bytes_max`. */
int gzip_read(struct slice in, size_t bytes_max, struct buf *out);

#endif
