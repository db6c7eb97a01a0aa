/* Walks the directory of manifests within its limits. */
#include "common/base.h"
#include "tools/keelson/manifests/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/text_file.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/manifests/documents.h"

static int by_name(const FTSENT **a, const FTSENT **b) { return strcmp((*a)->fts_name, (*b)->fts_name); }

/* A name in another encoding than UTF-8 cannot be reported as it is. */
static struct json *add_entry(struct json_doc *d, struct json *files, const char *path, const char *error)
{
    struct json *file = json_new_object(d);
    const bool is_text = json_utf8(slice_str(path));
    SCOPED_TEXT char *shown = mem_strdup(path);
    for (char *at = shown; !is_text && *at != '\0'; at++)
        if ((unsigned char)*at >= 0x80)
            *at = '?';
    json_set_str(d, file, "path", shown);
    if (error != NULL || !is_text)
        json_set_str(d, file, "error", error != NULL ? error : "its name is not UTF-8");
    json_append(files, file);
    return file;
}

static char *version_of(const struct stat *s)
{
    return mem_printf("%ju %jd %jd.%ld", (uintmax_t)s->st_ino, (intmax_t)s->st_size, (intmax_t)s->st_ctim.tv_sec,
                      s->st_ctim.tv_nsec);
}

static void add_file(struct json_doc *d, struct json *files, const FTSENT *e)
{
    const struct stat *s = e->fts_statp;
    struct json *file = add_entry(d, files, e->fts_path, NULL);
    SCOPED_TEXT char *version = version_of(s);
    json_set_int(d, file, "modified", s->st_mtime);
    json_set_int(d, file, "changed", s->st_ctime);
    json_set_str(d, file, "version", version);
}

static void visit(struct json_doc *d, struct json *files, const FTSENT *e, off_t *bytes_left)
{
    if (e->fts_info == FTS_D || e->fts_info == FTS_DP || e->fts_info == FTS_DC)
        return;
    if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
        (void)add_entry(d, files, e->fts_path, strerror(e->fts_errno));
    else if (e->fts_info == FTS_SLNONE) /* it may have led to a directory */
        (void)add_entry(d, files, e->fts_path, "the link's target does not exist");
    else if (e->fts_level == FTS_ROOTLEVEL)
        (void)add_entry(d, files, e->fts_path, "it must be a directory");
    else if (!documents_is_file(e->fts_name))
        return;
    else if (e->fts_info != FTS_F)
        (void)add_entry(d, files, e->fts_path, "it is not a regular file");
    else if (e->fts_statp->st_size > *bytes_left)
        (void)add_entry(d, files, e->fts_path, "with it, the manifests are larger than 64 MiB");
    else {
        *bytes_left -= e->fts_statp->st_size;
        add_file(d, files, e);
    }
}

/* A walk that fails must not look like one that has seen all files. */
static FTSENT *next_entry(struct json_doc *d, struct json *files, FTS *walk, const char *directory)
{
    errno = 0;
    FTSENT *e = fts_read(walk);
    if (e == NULL && errno != 0)
        (void)add_entry(d, files, directory, strerror(errno));
    return e;
}

struct json *directory_list(struct json_doc *d, const char *directory)
{
    if (path_is_absent(directory))
        return NULL;
    struct json *files = json_new_array(d);
    char *roots[] = {mem_strdup(directory), NULL};
    FTS *walk = fts_open(roots, FTS_LOGICAL, by_name);
    off_t bytes_left = (off_t)DIRECTORY_BYTES_MAX;
    size_t count = 0;
    if (walk == NULL)
        (void)add_entry(d, files, directory, strerror(errno));
    for (FTSENT *e; walk != NULL && (e = next_entry(d, files, walk, directory)) != NULL;) {
        if (e->fts_level > FTS_ROOTLEVEL && e->fts_name[0] == '.') {
            (void)fts_set(walk, e, FTS_SKIP); /* the instruction is valid */
        } else if (e->fts_level > FTS_ROOTLEVEL && e->fts_info != FTS_DP && ++count > DIRECTORY_FILES_MAX) {
            (void)add_entry(d, files, e->fts_path, "it and the later files are beyond the limit of 2000 files");
            break;
        } else {
            visit(d, files, e, &bytes_left);
        }
    }
    if (walk != NULL)
        (void)fts_close(walk); /* it has changed no directory */
    mem_free(roots[0]);
    return files;
}

/* Linux refuses a read lease while any process has the file open for writing, and a new writer waits until `fd` is
 * closed. A network file system also refuses it without a writer, and some others have no leases. */
static bool has_writer(int fd)
{
    struct statfs fs;
    if (fcntl(fd, F_SETSIG, SIGURG) != 0) /* a new writer's signal; unlike SIGIO, it is ignored by default */
        return false;
    if (fcntl(fd, F_SETLEASE, F_RDLCK) == 0 || errno != EAGAIN)
        return false;

    const uint32_t type = fstatfs(fd, &fs) == 0 ? (uint32_t)fs.f_type : 0;
    return type != NFS_SUPER_MAGIC && type != CIFS_SUPER_MAGIC && type != SMB2_SUPER_MAGIC;
}

/* On NFS and SMB, a listing can come from a cache, which only opening the file refreshes. */
static bool has_version(int fd, const char *version)
{
    struct stat s;
    SCOPED_TEXT char *now = fstat(fd, &s) == 0 ? version_of(&s) : NULL;
    return now != NULL && strcmp(now, version) == 0;
}

int directory_read(const char *path, const char *version, struct buf *out, struct err *reterr)
{
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "read");

    const bool is_busy = has_writer(fd);
    const int error = is_busy ? 0 : fd_read_all(fd, (size_t)DIRECTORY_BYTES_MAX, out);
    const bool has_changed = version != NULL && !has_version(fd, version);
    (void)close(fd); /* it was only read */
    if (is_busy)
        return err_set(reterr, ERR_BUSY, "a process has it open for writing, so it may be incomplete");
    if (error != 0)
        return err_set_errno(reterr, error, "read");
    return has_changed ? err_set(reterr, ERR_BUSY, "it has just changed, so it may be incomplete") : 0;
}
