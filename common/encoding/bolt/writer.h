/* Writes a database of bbolt (layout.h) from its first byte to its last, in memory of a page for each level of a tree,
 * however large it becomes. Its first pages say where the rest is, so everything is put twice, in the same order:
 *
 *   measure ─▶ put …, end_bucket, … ─▶ write ─▶ the same puts ─▶ end
 *
 * Keys come in their order, and so do the names of buckets. */
#ifndef COMMON_ENCODING_BOLT_WRITER_H
#define COMMON_ENCODING_BOLT_WRITER_H

#include "common/base.h"
#include "common/buf.h"

#define BOLT_PAGE_BYTES 4096 /* as bbolt has it on most machines */
#define BOLT_HEIGHT_MAX 12

struct bolt_item {
    uint32_t key_size, value_size;
    uint64_t page; /* below; of a leaf 1: the value is a bucket's */
};

/* What waits to become a page. */
struct bolt_level {
    struct bolt_item *items;
    size_t count, capacity, bytes; /* bytes: as a page */
    struct buf texts;              /* keys and values; measuring, keys only */
    bool wrote;
};

struct bolt_tree {
    struct bolt_level levels[BOLT_HEIGHT_MAX]; /* leaves first */
};

struct bolt_writer {
    struct buf *out; /* where pages are appended; may be another before each call */
    bool measuring;
    size_t page_bytes;
    struct bolt_tree bucket, buckets;
    uint64_t next_page, root_page, page_count;
};

void bolt_measure(struct bolt_writer *w, size_t page_bytes); /* a power of 2, from 1024 to 65536 */
/* Of a value only the size counts while measuring. */
void bolt_put(struct bolt_writer *w, struct slice key, struct slice value);
void bolt_end_bucket(struct bolt_writer *w, struct slice name); /* of all that was put since the last one */
uint64_t bolt_write(struct bolt_writer *w);                     /* everything was measured: how long the file will be */
void bolt_end(struct bolt_writer *w);                           /* everything was written */
void bolt_writer_release(struct bolt_writer *w);                /* at any time */

#endif
