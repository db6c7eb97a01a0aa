/* Replaces files atomically, and where needed durably; see files.h. */
#include "common/base.h"
#include "tools/keelson/cluster/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"

int file_sync(const char *path, struct err *reterr)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rv = fd >= 0 && fsync(fd) == 0 ? 0 : err_set_errno(reterr, errno, "write %s", path);
    if (fd >= 0)
        (void)close(fd); /* only synced */
    return rv;
}

int directory_make(const char *path, unsigned mode, struct err *reterr)
{
    struct stat st;
    if (mkdir(path, (mode_t)mode) != 0 && (errno != EEXIST || stat(path, &st) != 0 || !S_ISDIR(st.st_mode)))
        return err_set_errno(reterr, errno == EEXIST ? ENOTDIR : errno, "create the directory %s", path);
    return 0;
}

static int sync_parent(const char *path, struct err *reterr)
{
    char *copy = mem_strdup(path);
    const int rv = file_sync(dirname(copy), reterr);
    mem_free(copy);
    return rv;
}

int file_rename(const char *from, const char *to, struct err *reterr)
{
    return rename(from, to) == 0 ? sync_parent(to, reterr) : err_set_errno(reterr, errno, "rename %s to %s", from, to);
}

int directory_sync(const char *path, struct err *reterr)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return err_set_errno(reterr, errno, "read %s", path);
    int rv = 0;
    for (const struct dirent *entry; rv == 0 && (entry = readdir(directory)) != NULL;) {
        char *file = mem_printf("%s/%s", path, entry->d_name);
        rv = file_sync(file, reterr); /* with "." and ".." */
        mem_free(file);
    }
    (void)closedir(directory); /* only read */
    return rv;
}

int directories_make_for(const char *path, unsigned mode, struct err *reterr)
{
    int rv = 0;
    for (const char *end = path; rv == 0 && *end != '\0' && (end = strchr(end + 1, '/')) != NULL;) {
        char *directory = mem_printf("%.*s", (int)(end - path), path);
        const bool is_new = access(directory, F_OK) != 0; /* an existing one may be on a read-only file system */
        rv = directory_make(directory, mode, reterr);
        if (rv == 0 && is_new)
            rv = sync_parent(directory, reterr);
        mem_free(directory);
    }
    return rv;
}

/* The sync precedes the rename, so that a power loss cannot leave an empty file under the final name. */
static int replace(const char *path, struct slice content, unsigned mode, bool syncs, struct err *reterr)
{
    char *temporary = mem_printf("%s.new", path);
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, (mode_t)mode);
    const bool written =
        fd >= 0 && write(fd, content.data, content.size) == (ssize_t)content.size && (!syncs || fsync(fd) == 0);
    int rv = 0;
    if (fd < 0 || close(fd) != 0 || !written || rename(temporary, path) != 0)
        rv = err_set_errno(reterr, errno, "write %s", path);
    if (rv != 0)
        (void)unlink(temporary); /* it may not exist */
    mem_free(temporary);
    return rv;
}

int file_write(const char *path, struct slice content, unsigned mode, struct err *reterr)
{
    return replace(path, content, mode, false, reterr);
}

int file_write_durably(const char *path, struct slice content, unsigned mode, struct err *reterr)
{
    const int rv = replace(path, content, mode, true, reterr);
    return rv == 0 ? sync_parent(path, reterr) : rv;
}
