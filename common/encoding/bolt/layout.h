/* The file format of bbolt, private to this directory. All numbers are little-endian. Pages are referred to by number.
 * Each entry gives the offset, the field and its size in bytes.
 *
 *   page     0  page number         8     10  element count       2     16  elements, then keys and values
 *            8  kind (PAGE_ below)  2     12  overflow pages      4
 *   meta    16  magic               4     32  root of the buckets 8     56  pages in use      8
 *           20  version = 2         4     40  0                   8     64  transaction       8
 *           24  page size           4     48  free list's page    8     72  FNV-1a of 16-71   8
 *           28  0                   4         (all ones: not written)
 *   branch   0  key offset          4      4  key size            4      8  child page        8
 *   leaf     0  1: a bucket         4      4  key offset          4      8  key size          4    12  value size  4
 *   bucket   0  root page           8      8  0                   8     16  if the root is 0: an inline page
 *
 * A key offset counts from its element. Of the two metas, the valid one with the later transaction counts. */
#ifndef COMMON_ENCODING_BOLT_LAYOUT_H
#define COMMON_ENCODING_BOLT_LAYOUT_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"

#define META_MAGIC 0xed0cdaedu
#define META_VERSION 2u
#define PAGE_HEAD_BYTES 16
#define META_BYTES 64 /* after the page header */
#define ELEMENT_BYTES 16
#define BUCKET_BYTES 16

enum page_kind { PAGE_BRANCH = 1, PAGE_LEAF = 2, PAGE_META = 4, PAGE_FREE = 16 };

static inline uint64_t little_at(const char *at, size_t size)
{
    uint64_t v = 0;
    for (size_t i = 0; i < size; i++)
        v |= (uint64_t)(uint8_t)at[i] << (8 * i);
    return v;
}
static inline uint32_t le32_at(const char *at) { return (uint32_t)little_at(at, 4); }
static inline uint64_t le64_at(const char *at) { return little_at(at, 8); }

static inline void put_little(struct buf *out, uint64_t v, size_t size)
{
    char bytes[8];
    for (size_t i = 0; i < size; i++)
        bytes[i] = (char)(v >> (8 * i));
    buf_append(out, bytes, size);
}

static inline uint64_t meta_sum(const char *meta) { return hash_bytes(slice_of(meta, META_BYTES - 8)); }

#endif
