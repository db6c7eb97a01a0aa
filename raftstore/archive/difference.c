/* Finds the blocks of one value in the next one; see difference.h. */
#include "common/base.h"
#include "raftstore/archive/difference.h"

#include "common/encoding/wire/frame.h"
#include "common/encoding/wire/pack.h"
#include "common/mem.h"

#define BLOCK 32
#define SLOT_BITS 16
#define VALUE_BYTES_MAX (8 * 1024 * 1024)

static size_t slot_of(const char *block)
{
    uint64_t words[BLOCK / 8], hash = 0;
    memcpy(words, block, BLOCK);
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        hash = (hash ^ (hash >> 32) ^ words[i]) * 0x9e3779b97f4a7c15;
    return (size_t)(hash >> (64 - SLOT_BITS));
}

static size_t common_size(struct slice a, struct slice b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size])
        size++;
    return size;
}

static void put_piece(struct slice literal, size_t offset, size_t size, struct buf *out)
{
    pack_bytes(out, literal);
    pack_uint(out, offset);
    pack_uint(out, size);
}

bool difference_make(struct slice from, struct slice to, struct buf *out)
{
    if (from.size < DIFFERENCE_FROM_BYTES || to.size < DIFFERENCE_FROM_BYTES)
        return false;

    /* The first of equal blocks wins, because it starts the longest copy. */
    uint32_t *offsets = mem_zalloc(sizeof *offsets << SLOT_BITS);
    for (size_t i = from.size / BLOCK; i-- > 0;)
        offsets[slot_of(from.data + i * BLOCK)] = (uint32_t)(i * BLOCK);

    buf_reset(out);
    pack_uint(out, crc32c(0, from.data, from.size));
    size_t written = 0;
    for (size_t at = 0; at + BLOCK <= to.size;) {
        const size_t offset = offsets[slot_of(to.data + at)];
        const size_t size = common_size(slice_from(from, offset), slice_from(to, at));
        if (size < BLOCK) {
            at++;
            continue;
        }
        put_piece(slice_of(to.data + written, at - written), offset, size, out);
        at += size;
        written = at;
    }
    put_piece(slice_from(to, written), 0, 0, out);

    mem_free(offsets);
    return out->size < to.size / 2;
}

bool difference_apply(struct slice from, struct slice difference, struct buf *out)
{
    struct unpack u = unpack_of(difference);
    if (from.size < DIFFERENCE_FROM_BYTES || unpack_uint(&u) != crc32c(0, from.data, from.size))
        return false;

    buf_reset(out);
    while (u.in.size > 0) {
        const struct slice literal = unpack_bytes(&u);
        const uint64_t offset = unpack_below(&u, from.size);
        const uint64_t size = unpack_uint(&u);
        if (u.bad || size > from.size - offset || out->size + literal.size + size > VALUE_BYTES_MAX)
            return false;

        buf_append_slice(out, literal);
        buf_append(out, from.data + offset, size);
    }
    return !u.bad;
}
