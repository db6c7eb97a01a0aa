#include "common/base.h"

#include "jepsen/history/files.h"
#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int file_read(const char *name, struct buf *out, struct err *reterr)
{
    const bool is_input = strcmp(name, "-") == 0;
    const int fd = is_input ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC);
    const int failure = fd < 0 ? errno : fd_read_all(fd, FILE_BYTES_MAX, out);
    if (fd >= 0 && !is_input)
        (void)close(fd); /* was only read */
    if (failure != 0)
        return err_set_errno(reterr, failure, "%s", name);
    if (out->size >= FILE_BYTES_MAX)
        return err_set(reterr, ERR_TOO_LARGE, "%s: more than %zu bytes", name, FILE_BYTES_MAX);
    return 0;
}

int file_create(const char *directory, const char *name, struct slice text, struct err *reterr)
{
    struct buf path = {0};
    buf_printf(&path, "%s/%s", directory, name);
    const int fd = open(path.data, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    int failure = fd < 0 ? errno : fd_write_all(fd, text);
    if (fd >= 0 && close(fd) != 0 && failure == 0)
        failure = errno;
    buf_release(&path);
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "%s/%s", directory, name);
}
