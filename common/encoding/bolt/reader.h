/* Reads a database of bbolt (layout.h), bucket by bucket, each in the order of its keys. Whatever its bytes are: an
 * answer or ERR_CORRUPT comes, in memory of one page for each level of a tree. */
#ifndef COMMON_ENCODING_BOLT_READER_H
#define COMMON_ENCODING_BOLT_READER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define BOLT_DEPTH_MAX 24
#define BOLT_PAGE_BYTES_MAX (256u * 1024 * 1024) /* with the pages that continue it */

struct bolt_source {
    /* Exactly `size` bytes. */
    int (*read)(void *arg, uint64_t offset, void *bytes, size_t size, struct err *reterr);
    void *arg;
    uint64_t size;
};

struct bolt {
    struct bolt_source source;
    uint64_t page_count, root;
    uint32_t page_bytes;
};

/* ERR_FORMAT: it is no database of bbolt; ERR_CORRUPT; or the source's errors. */
int bolt_open(struct bolt *b, const struct bolt_source *source, struct err *reterr);

/* Before a key, or at the end. */
struct bolt_cursor {
    const struct bolt *bolt;
    struct {
        struct buf page;
        size_t at, count;
        bool leaf;
    } stack[BOLT_DEPTH_MAX];
    size_t depth;
    uint64_t pages; /* that it has read: a tree has no more than there are */
    struct buf last;
    bool begun;
};

/* 1: it stands before the first key of the bucket; 0: there is none of that name. To be released, whatever comes back.
 */
int bolt_bucket(const struct bolt *b, struct slice name, struct bolt_cursor *c, struct err *reterr);
/* 1: the next key, borrowed until the next call; 0: that was all. A bucket within the bucket is refused. */
int bolt_next(struct bolt_cursor *c, struct slice *ret_key, struct slice *ret_value, struct err *reterr);
void bolt_cursor_release(struct bolt_cursor *c);

#endif
