/* Reads small files; see text_file.h. */
#include "common/base.h"

#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define STEP_BYTES (64 * 1024)

int fd_read_all(int fd, size_t bytes_max, struct buf *out)
{
    int failure = 0;
    for (ssize_t n = 1; n != 0 && bytes_max > 0 && failure == 0;) {
        const size_t step = MIN(bytes_max, (size_t)STEP_BYTES);
        buf_reserve(out, step);
        n = read(fd, out->data + out->size, step);
        if (n > 0) {
            out->size += (size_t)n;
            bytes_max -= (size_t)n;
        } else if (n < 0 && errno != EINTR) {
            failure = errno;
        }
        out->data[out->size] = '\0';
    }
    return failure;
}

int fd_write_all(int fd, struct slice bytes)
{
    while (bytes.size > 0) {
        const ssize_t n = write(fd, bytes.data, bytes.size);
        if (n < 0 && errno != EINTR)
            return errno;
        bytes = slice_from(bytes, n < 0 ? 0 : (size_t)n);
    }
    return 0;
}

int text_file_read(const char *path, struct buf *out, struct err *reterr)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), code = 0;
    size_t begin = out->size;
    const int failure = fd < 0 ? errno : fd_read_all(fd, TEXT_FILE_BYTES_MAX + 1, out);
    if (failure != 0)
        code = err_set_errno(reterr, failure, "cannot read %s", path);
    else if (out->size - begin > TEXT_FILE_BYTES_MAX)
        code = err_set(reterr, ERR_TOO_LARGE, "%s is larger than %d bytes", path, TEXT_FILE_BYTES_MAX);
    buf_append(out, "", 0); /* terminated */
    if (fd >= 0)
        close(fd);
    return code;
}

struct file_stamp file_stamp(const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return (struct file_stamp){0};
    return (struct file_stamp){.inode = st.st_ino,
                               .size = (uint64_t)st.st_size,
                               .modified_ns = (int64_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec};
}

int text_file_of(struct slice text, char ret_path[TEXT_FILE_PATH_MAX], struct err *reterr)
{
    int fd = memfd_create("text", MFD_CLOEXEC);
    if (fd < 0 || write(fd, text.data, text.size) != (ssize_t)text.size) {
        int code = err_set_errno(reterr, errno, "cannot create an in-memory file of %zu bytes", text.size);
        if (fd >= 0)
            close(fd);
        return code;
    }
    (void)snprintf(ret_path, TEXT_FILE_PATH_MAX, "/proc/self/fd/%d", fd); /* fits */
    return 0;
}
