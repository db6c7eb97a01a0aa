/* Writes a bbolt database (layout.h) sequentially, to export snapshots for etcd. It needs memory for one page at each
 * level of a tree. The first pages point to the rest, so the caller puts everything twice, in the same order:
 *
 *   measure ─▶ put …, end_bucket, … ─▶ write ─▶ the same puts ─▶ end
 *
 * Keys and bucket names must come in sorted order. */
#ifndef COMMON_ENCODING_BOLT_WRITER_H
#define COMMON_ENCODING_BOLT_WRITER_H

#include "common/base.h"
#include "common/buf.h"

#define BOLT_PAGE_BYTES 4096 /* bbolt's size on most machines */
#define BOLT_HEIGHT_MAX 12

struct bolt_item {
    uint32_t key_size, value_size;
    uint64_t page; /* the child page; in a leaf, 1 marks a bucket */
};

/* The items that are buffered for one page. */
struct bolt_level {
    struct bolt_item *items;
    size_t count, capacity, bytes; /* bytes: as a page */
    struct buf texts;              /* keys and values; only keys while measuring */
    bool wrote;
};

struct bolt_tree {
    struct bolt_level levels[BOLT_HEIGHT_MAX]; /* leaves first */
};

struct bolt_writer {
    struct buf *out; /* pages are appended here; may change between calls */
    bool measuring;
    size_t page_bytes;
    struct bolt_tree bucket, buckets;
    uint64_t next_page, root_page, page_count;
};

void bolt_measure(struct bolt_writer *w, size_t page_bytes); /* a power of 2, from 1024 to 65536 */
/* While measuring, only the size of the value is used. */
void bolt_put(struct bolt_writer *w, struct slice key, struct slice value);
void bolt_end_bucket(struct bolt_writer *w, struct slice name); /* holds all keys that were put since the last bucket */
uint64_t bolt_write(struct bolt_writer *w);                     /* ends the measuring; returns the file's size */
void bolt_end(struct bolt_writer *w);                           /* ends the writing */
void bolt_writer_release(struct bolt_writer *w);                /* at any time */

#endif
