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

int text_file_read(const char *path, struct buf *out, struct err *reterr)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), code = 0;
    size_t begin = out->size;
    ssize_t n = fd < 0 ? -1 : 1;
    while (n > 0 && out->size - begin <= TEXT_FILE_BYTES_MAX) {
        buf_reserve(out, STEP_BYTES);
        n = read(fd, out->data + out->size, STEP_BYTES);
        out->size += n > 0 ? (size_t)n : 0;
    }
    if (n < 0)
        code = err_set_errno(reterr, errno, "cannot read %s", path);
    else if (n > 0)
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
