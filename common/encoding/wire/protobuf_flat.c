/* Protobuf's wire format; see protobuf_flat.h. */
#include "common/base.h"
#include "common/encoding/wire/protobuf_flat.h"

/* --- reading --- */

static bool take_varint(struct slice *in, uint64_t *ret)
{
    uint64_t v = 0;
    for (unsigned shift = 0; shift < 64 && in->size > 0; shift += 7) {
        uint8_t byte = (uint8_t)in->data[0];
        *in = slice_from(*in, 1);
        v |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret = v;
            return true;
        }
    }
    return false;
}

static bool take_bytes(struct slice *in, uint64_t size, struct slice *ret)
{
    if (size > in->size)
        return false;
    *ret = slice_of(in->data, (size_t)size);
    *in = slice_from(*in, (size_t)size);
    return true;
}

static bool take_field(struct slice *in, struct proto_field *ret)
{
    uint64_t tag, size;
    if (!take_varint(in, &tag) || tag >> 3 == 0)
        return false;
    *ret = (struct proto_field){.number = tag >> 3, .wire = (enum proto_wire)(tag & 7)};
    switch (ret->wire) {
    case PROTO_VARINT: return take_varint(in, &ret->value);
    case PROTO_8: return take_bytes(in, 8, &ret->bytes);
    case PROTO_4: return take_bytes(in, 4, &ret->bytes);
    case PROTO_BYTES: return take_varint(in, &size) && take_bytes(in, size, &ret->bytes);
    default: return false; /* groups: not in proto3 */
    }
}

bool proto_next_packed(struct proto_reader *r, uint64_t *ret)
{
    if (r->bad || r->in.size == 0)
        return false;
    r->bad = !take_varint(&r->in, ret);
    return !r->bad;
}

bool proto_next(struct proto_reader *r, struct proto_field *ret)
{
    if (r->bad || r->in.size == 0)
        return false;
    r->bad = !take_field(&r->in, ret);
    return !r->bad;
}

/* --- writing --- */

size_t proto_varint_size(uint64_t v)
{
    size_t n = 1;
    for (; v >= 0x80; v >>= 7)
        n++;
    return n;
}

static size_t encode(uint64_t v, char bytes[10])
{
    size_t n = 0;
    for (; v >= 0x80; v >>= 7)
        bytes[n++] = (char)((v & 0x7f) | 0x80);
    bytes[n++] = (char)v;
    return n;
}

void proto_varint(struct buf *out, uint64_t v)
{
    char bytes[10];
    buf_append(out, bytes, encode(v, bytes));
}

void proto_add_uint(struct buf *out, unsigned number, uint64_t v)
{
    proto_varint(out, (uint64_t)number << 3 | PROTO_VARINT);
    proto_varint(out, v);
}

void proto_add_bytes(struct buf *out, unsigned number, struct slice bytes)
{
    proto_varint(out, (uint64_t)number << 3 | PROTO_BYTES);
    proto_varint(out, bytes.size);
    buf_append_slice(out, bytes);
}

void proto_put_uint(struct buf *out, unsigned number, uint64_t v)
{
    if (v != 0)
        proto_add_uint(out, number, v);
}

void proto_put_bytes(struct buf *out, unsigned number, struct slice bytes)
{
    if (bytes.size > 0)
        proto_add_bytes(out, number, bytes);
}

/* Reserves one byte for the length, because most messages are short. A longer length moves the content. */
size_t proto_begin(struct buf *out, unsigned number)
{
    proto_varint(out, (uint64_t)number << 3 | PROTO_BYTES);
    buf_append_char(out, 0);
    return out->size;
}

size_t proto_begin_long(struct buf *out, unsigned number)
{
    (void)proto_begin(out, number); /* the mark is one byte later */
    buf_append_char(out, 0);
    return out->size;
}

/* The field's length replaces the `reserved` bytes before the mark. */
static void put_length(struct buf *out, size_t mark, size_t reserved)
{
    char bytes[10];
    const size_t size = out->size - mark, n = encode(size, bytes), start = mark - reserved;
    if (n != reserved) {
        buf_reserve(out, n);
        memmove(out->data + start + n, out->data + mark, size);
        out->size = start + n + size;
        out->data[out->size] = '\0';
    }
    memcpy(out->data + start, bytes, n);
}

void proto_end(struct buf *out, size_t mark) { put_length(out, mark, 1); }
void proto_end_long(struct buf *out, size_t mark) { put_length(out, mark, 2); }
