/* Reads the tar stream of an image layer entry by entry: ustar, pax and GNU headers. It does no I/O of its own.
 * host_linux_unpack.c calls it. The stream comes from users, so every size is checked. */
#ifndef NODEAGENT_IMAGE_TAR_H
#define NODEAGENT_IMAGE_TAR_H

#include "common/base.h"
#include "common/err.h"
#include "common/mem.h"

#define IMAGE_TAR_HEADER_BYTES_MAX (1024 * 1024) /* of a pax header or a long name, as in Go's archive/tar */

/* The values are the type flags of the format. */
enum image_tar_type {
    IMAGE_TAR_FILE = '0',
    IMAGE_TAR_HARD_LINK = '1',
    IMAGE_TAR_SYMLINK = '2',
    IMAGE_TAR_CHAR = '3',
    IMAGE_TAR_BLOCK = '4',
    IMAGE_TAR_DIRECTORY = '5',
    IMAGE_TAR_FIFO = '6',
};

struct image_tar_xattr {
    const char *name;
    struct slice value;
    const struct image_tar_xattr *next;
};

/* Valid until the next entry is read. */
struct image_tar_entry {
    enum image_tar_type type;
    const char *name, *link;
    int64_t mode, uid, gid, major, minor, mtime_s, mtime_ns;
    int64_t size_bytes; /* of the file, holes included */
    const struct image_tar_xattr *xattrs;
};

/* Zero-initialised but for the first two members. */
struct image_tar {
    size_t (*read)(void *arg, void *into, size_t size); /* returns less than `size` only at the end of the stream */
    void *arg;

    struct arena arena;
    int64_t left_bytes, padding_bytes; /* of the current entry */
    bool sparse;
};

/* 1 and the entry, 0 at the end of the archive, ERR_CORRUPT. Skips contents that were not read. */
int image_tar_next(struct image_tar *t, struct image_tar_entry *ret, struct err *reterr);
/* Passes the contents of the current file to `write`, piece by piece. Returns ERR_CORRUPT or the error of `write`. */
int image_tar_contents(struct image_tar *t, int (*write)(void *arg, int64_t offset, struct slice bytes), void *arg,
                       struct err *reterr);
void image_tar_release(struct image_tar *t);

#endif
