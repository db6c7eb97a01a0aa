/* Rotates the logs; see log_rotation.h. A log is copied and truncated, because its process keeps the file open. */
#include "common/base.h"
#include "tools/keelson/supervisor/log_rotation.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/state/files.h"

#define LOG_BYTES_MAX ((size_t)10 << 20)
#define KEPT_BYTES ((off_t)64 << 10) /* for keelson logs */
#define LOOK_S 60

/* Appends each path with its terminator. The directory also holds the audit log, which the API server rotates. */
static void list_long_logs(const struct cluster *c, struct buf *out)
{
    for (struct process_iterator i = plan_iterate(c, NULL); !c->host.units && plan_next(&i);) {
        SCOPED_TEXT char *path = process_log_path(c, i.member, i.name);
        if (file_stamp(path).size > LOG_BYTES_MAX)
            buf_append(out, path, strlen(path) + 1);
    }
}

static int copy_end(int fd, const char *path, struct err *reterr)
{
    struct stat log;
    if (fstat(fd, &log) != 0)
        return err_set_errno(reterr, errno, "read %s", path);

    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *copy = mem_printf("%s.1", path);
    const int failure = lseek(fd, -(off_t)LOG_BYTES_MAX, SEEK_END) < 0 ? errno : fd_read_all(fd, LOG_BYTES_MAX, &text);
    return failure != 0 ? err_set_errno(reterr, failure, "read %s", path)
                        : file_write(copy, buf_slice(&text), log.st_mode & 0777, reterr);
}

/* Keeps the last copied lines, and those that the process has written during the copy. */
static int drop_copied(int fd, const char *path, struct err *reterr)
{
    SCOPED(buf_release) struct buf later = {0};
    int failure = lseek(fd, -KEPT_BYTES, SEEK_CUR) < 0 ? errno : fd_read_all(fd, LOG_BYTES_MAX, &later);
    struct slice lines = buf_slice(&later);
    (void)slice_cut(&lines, '\n'); /* it lacks its beginning */
    if (failure == 0)
        failure = ftruncate(fd, 0) != 0 ? errno : fd_write_all(fd, lines);
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "empty %s", path);
}

static int rotate(const char *path, struct err *reterr)
{
    const int fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "open %s", path);

    int rv = copy_end(fd, path, reterr);
    if (rv == 0 || rv == ERR_NO_SPACE) /* the log may be what has filled the disk */
        rv = drop_copied(fd, path, reterr);
    (void)close(fd); /* a log is not synced */
    return rv;
}

int64_t log_rotation_due_s(const struct cluster *c) { return c->host.units ? 0 : time(NULL) + LOOK_S; }

bool log_rotation_is_needed(const struct cluster *c)
{
    SCOPED(buf_release) struct buf paths = {0};
    list_long_logs(c, &paths);
    return paths.size > 0;
}

int log_rotation_run(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf paths = {0};
    int rv = 0;
    list_long_logs(c, &paths);
    for (struct slice rest = buf_slice(&paths); rest.size > 0;) {
        const int status = rotate(slice_cut(&rest, '\0').data, reterr);
        rv = status != 0 ? status : rv;
    }
    return rv;
}
