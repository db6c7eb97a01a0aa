/* Creates directories and files; see files.h. */
#include "common/base.h"
#include "tools/keelson/state/files.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"

int directory_make(const char *path, unsigned mode, struct err *reterr)
{
    struct stat st;
    if (mkdir(path, (mode_t)mode) != 0 && (errno != EEXIST || stat(path, &st) != 0 || !S_ISDIR(st.st_mode)))
        return err_set_errno(reterr, errno == EEXIST ? ENOTDIR : errno, "create the directory %s", path);
    return 0;
}

int directory_sync(const char *path, struct err *reterr)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return err_set_errno(reterr, errno, "read %s", path);
    int rv = 0;
    for (const struct dirent *entry; rv == 0 && (entry = readdir(directory)) != NULL;) {
        SCOPED_TEXT char *file = mem_printf("%s/%s", path, entry->d_name);
        rv = file_sync(file, reterr); /* with "." and ".." */
    }
    (void)closedir(directory); /* only read */
    return rv;
}

int directories_make_for(const char *path, unsigned mode, struct err *reterr)
{
    int rv = 0;
    for (const char *end = path; rv == 0 && *end != '\0' && (end = strchr(end + 1, '/')) != NULL;) {
        SCOPED_TEXT char *directory = mem_printf("%.*s", (int)(end - path), path);
        const bool is_new = access(directory, F_OK) != 0; /* an existing one may be on a read-only file system */
        rv = directory_make(directory, mode, reterr);
        if (rv == 0 && is_new)
            rv = file_sync_parent(directory, reterr);
    }
    return rv;
}

int file_write(const char *path, struct slice content, unsigned mode, struct err *reterr)
{
    return file_replace(path, content, mode, FILE_VOLATILE, reterr);
}

int file_write_durably(const char *path, struct slice content, unsigned mode, struct err *reterr)
{
    return file_replace(path, content, mode, FILE_DURABLE, reterr);
}
