/* Bytes that wait to be sent, kept where they are: a ring of references. */
#ifndef COMMON_HTTP_PIECES_H
#define COMMON_HTTP_PIECES_H

#include "common/base.h"
#include "common/buf.h"

/* A ring, in one piece of memory, none while it is empty. */
struct pieces {
    struct bytes **ring; /* references */
    size_t first, count, capacity;
    size_t offset; /* already taken of the first */
    size_t bytes;  /* not taken */
};

void pieces_push(struct pieces *p, struct bytes *bytes); /* takes a reference of its own */
size_t pieces_gather(const struct pieces *p, size_t max, struct slice *parts,
                     size_t parts_max); /* the first `max` bytes; borrowed */
void pieces_take(struct pieces *p, size_t size);
void pieces_drop(struct pieces *p);

#endif
