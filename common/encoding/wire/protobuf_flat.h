/* Reads and writes protobuf's wire format (proto3) field by field, for messages without a table. Reads are
 * bounds-checked, and texts are borrowed from the input. Zero values are not written. */
#ifndef COMMON_ENCODING_WIRE_PROTOBUF_FLAT_H
#define COMMON_ENCODING_WIRE_PROTOBUF_FLAT_H

#include "common/base.h"
#include "common/buf.h"

enum proto_wire { PROTO_VARINT = 0, PROTO_8 = 1, PROTO_BYTES = 2, PROTO_4 = 5 };

struct proto_field {
    uint64_t number;
    enum proto_wire wire;
    uint64_t value;     /* for PROTO_VARINT */
    struct slice bytes; /* for the others */
};

struct proto_reader {
    struct slice in;
    bool bad; /* the input is malformed */
};

static inline struct proto_reader proto_reader(struct slice in) { return (struct proto_reader){in, false}; }
bool proto_next_packed(struct proto_reader *r, uint64_t *ret); /* the same, in the bytes of a packed repeated field */
bool proto_next(struct proto_reader *r, struct proto_field *ret); /* false: at the end, or `bad` is set */

void proto_varint(struct buf *out, uint64_t v);
void proto_put_uint(struct buf *out, unsigned number, uint64_t v);
void proto_put_bytes(struct buf *out, unsigned number, struct slice bytes);
/* Also writes a zero or empty value, as the elements of a list need. */
void proto_add_uint(struct buf *out, unsigned number, uint64_t v);
void proto_add_bytes(struct buf *out, unsigned number, struct slice bytes);
/* A nested message consists of what is appended between the two calls. */
size_t proto_begin(struct buf *out, unsigned number);
void proto_end(struct buf *out, size_t mark);
/* The same bytes, but faster for a field of 128 bytes to 16 KiB. */
size_t proto_begin_long(struct buf *out, unsigned number);
void proto_end_long(struct buf *out, size_t mark);

size_t proto_varint_size(uint64_t v);

#endif
