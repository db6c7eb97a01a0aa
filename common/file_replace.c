/* Replaces files; see file_replace.h. */
#include "common/base.h"
#include "common/file_replace.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/text_file.h"

int file_sync(const char *path, struct err *reterr)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int rv = fd >= 0 && fsync(fd) == 0 ? 0 : err_set_errno(reterr, errno, "write %s", path);

    if (fd >= 0)
        (void)close(fd); /* only synced */
    return rv;
}

int file_sync_parent(const char *path, struct err *reterr)
{
    SCOPED_TEXT char *copy = mem_strdup(path);
    return file_sync(dirname(copy), reterr);
}

int file_rename(const char *from, const char *to, struct err *reterr)
{
    if (rename(from, to) != 0)
        return err_set_errno(reterr, errno, "cannot rename %s to %s", from, to);

    return file_sync_parent(to, reterr);
}

char *file_temporary_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash == NULL ? path : slash + 1;

    return mem_printf("%.*s..%.249s.new", (int)(name - path), path, name); /* a name has at most 255 bytes */
}

/* Returns 0 or an errno value. */
static int write_whole(const char *path, struct slice content, mode_t mode, enum file_durability durability)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0)
        return errno;

    /* FAT, which may hold a backup, refuses modes. */
    int failure = fchmod(fd, mode) == 0 || errno == EPERM ? fd_write_all(fd, content) : errno;
    if (failure == 0 && durability == FILE_WRITE_SOON)
        (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE); /* otherwise the kernel writes it later */
    if (failure == 0 && durability == FILE_DURABLE && fsync(fd) != 0)
        failure = errno;

    if (close(fd) != 0 && failure == 0)
        failure = errno;
    return failure;
}

int file_replace(const char *path, struct slice content, unsigned mode, enum file_durability durability,
                 struct err *reterr)
{
    SCOPED_TEXT char *temporary = file_temporary_name(path);
    int failure = write_whole(temporary, content, (mode_t)mode, durability);
    if (failure == 0 && rename(temporary, path) != 0)
        failure = errno;

    if (failure != 0)
        (void)unlink(temporary); /* it may not exist */

    if (failure != 0)
        return err_set_errno(reterr, failure, "write %s", path);
    return durability == FILE_DURABLE ? file_sync_parent(path, reterr) : 0;
}
