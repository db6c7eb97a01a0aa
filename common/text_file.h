/* Reads small files whole, and has the read and write loops of all code that uses descriptors directly. */
#ifndef COMMON_TEXT_FILE_H
#define COMMON_TEXT_FILE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define TEXT_FILE_BYTES_MAX (4 * 1024 * 1024)

/* Appends the file's bytes. ERR_NOT_FOUND, ERR_PERMISSION, ERR_IO, ERR_TOO_LARGE; the message names the file. */
int text_file_read(const char *path, struct buf *out, struct err *reterr);

/* Appends what `fd` yields, up to its end or `bytes_max`, and terminates `out`. Returns 0 or an errno value. */
int fd_read_all(int fd, size_t bytes_max, struct buf *out);
/* Returns 0 or an errno value. */
int fd_write_all(int fd, struct slice bytes);

/* Identifies a file's version by its inode's metadata. All zero if the file does not exist. */
struct file_stamp {
    uint64_t inode, size;
    int64_t modified_ns;
};
struct file_stamp file_stamp(const char *path);
static inline bool file_stamp_same(struct file_stamp a, struct file_stamp b)
{
    return a.inode == b.inode && a.size == b.size && a.modified_ns == b.modified_ns;
}

/* For a library that reads only from files: the path of an in-memory file, valid in this process until it exits. */
#define TEXT_FILE_PATH_MAX 32
int text_file_of(struct slice text, char ret_path[TEXT_FILE_PATH_MAX], struct err *reterr);

#endif
