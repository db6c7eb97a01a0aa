/* A queue of references to bytes that wait to be sent. The HTTP servers use it to avoid copies. */
#ifndef COMMON_HTTP_PIECES_H
#define COMMON_HTTP_PIECES_H

#include "common/base.h"
#include "common/buf.h"

/* A ring in one allocation, which is freed when the ring is empty. */
struct pieces {
    struct bytes **ring; /* references */
    size_t first, count, capacity;
    size_t offset; /* bytes already consumed from the first piece */
    size_t bytes;  /* not taken */
};

void pieces_push(struct pieces *p, struct bytes *bytes); /* takes a reference of its own */
size_t pieces_gather(const struct pieces *p, size_t max, struct slice *parts,
                     size_t parts_max); /* the first `max` bytes; borrowed */
void pieces_take(struct pieces *p, size_t size);
void pieces_drop(struct pieces *p);

#endif
