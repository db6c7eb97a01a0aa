/* Reads a bbolt database (layout.h) bucket by bucket, in key order, to import etcd's snapshots. Any input gives a
 * result or ERR_CORRUPT. It needs memory for one page at each level of a tree. */
#ifndef COMMON_ENCODING_BOLT_READER_H
#define COMMON_ENCODING_BOLT_READER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define BOLT_DEPTH_MAX 24
#define BOLT_PAGE_BYTES_MAX (256u * 1024 * 1024) /* including overflow pages */

struct bolt_source {
    /* Reads exactly `size` bytes. */
    int (*read)(void *arg, uint64_t offset, void *bytes, size_t size, struct err *reterr);
    void *arg;
    uint64_t size;
};

struct bolt {
    struct bolt_source source;
    uint64_t page_count, root;
    uint32_t page_bytes;
};

/* Errors: ERR_FORMAT if it is not a bbolt database, ERR_CORRUPT, or those of the source. */
int bolt_open(struct bolt *b, const struct bolt_source *source, struct err *reterr);

/* Points before a key, or at the end. */
struct bolt_cursor {
    const struct bolt *bolt;
    struct {
        struct buf page;
        size_t at, count;
        bool leaf;
    } stack[BOLT_DEPTH_MAX];
    size_t depth;
    uint64_t pages; /* pages read; more than the file has means a cycle */
    struct buf last;
    bool begun;
};

/* Returns 1 with the cursor before the bucket's first key, or 0 if the bucket does not exist. Release the cursor in
 * every case. */
int bolt_bucket(const struct bolt *b, struct slice name, struct bolt_cursor *c, struct err *reterr);
/* Returns 1 with the next key, borrowed until the next call, or 0 at the end. A nested bucket is refused. */
int bolt_next(struct bolt_cursor *c, struct slice *ret_key, struct slice *ret_value, struct err *reterr);
void bolt_cursor_release(struct bolt_cursor *c);

#endif
