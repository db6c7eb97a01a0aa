/* `nodeagent inspect` (host_volumes.h) describes the path of a volume. volume/volume_check.c judges the result. */
#include "common/base.h"
#include "nodeagent/host/host_volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/encoding/json.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"
#include "nodeagent/host/mountinfo.h"

static int path_stat(const char *path, struct stat *ret, struct err *reterr)
{
    if (stat(path, ret) == 0)
        return 0;
    if (errno == ENOENT || errno == ENOTDIR)
        return err_set(reterr, ERR_NOT_FOUND, "%s does not exist", path);
    return err_set(reterr, ERR_IO, "%s cannot be read: %s", path, strerror(errno));
}

static int path_create(const char *path, const char *kind, unsigned mode, struct err *reterr)
{
    (void)umask(0); /* the mode must be right even if this is killed before its chmod */
    if (strcmp(kind, "file") == 0)
        return host_write_file(path, (struct slice){0}, 0644, reterr);

    char *copy SCOPED_TEXT = mem_strdup(path);
    const int rv = strcmp(kind, "volume") == 0 ? host_mkdirs(dirname(copy), 0700, reterr) : 0;
    return rv < 0 ? rv : host_mkdirs(path, mode, reterr);
}

/* The agent's start protects only its present directory, and only the disk that was mounted there by then. A volume
 * of another name was not made by the provisioner, so its parent may be any directory of the host. */
static int parent_protect(const char *path, struct err *reterr)
{
    char *copy SCOPED_TEXT = mem_strdup(path);
    const char *slash = strrchr(path, '/');
    if (slash == NULL || !slice_has_prefix(slice_str(slash), SLICE("/pvc-")))
        return 0;
    return host_volumes_protect(dirname(copy), reterr);
}

static const char *type_of(mode_t mode)
{
    switch (mode & S_IFMT) {
    case S_IFDIR: return "Directory";
    case S_IFSOCK: return "Socket";
    case S_IFCHR: return "CharDevice";
    case S_IFBLK: return "BlockDevice";
    default: return "File";
    }
}

static void options_put(struct json_doc *d, struct json *o, const char *path, const struct stat *st)
{
    const char *host = getenv(HOST_MOUNTS_VARIABLE);
    const int fd SCOPED_FD = host == NULL ? -1 : open(host, O_RDONLY | O_CLOEXEC);
    host_mount_describe(path, NULL, d, o);
    if (fd >= 0 && setns(fd, CLONE_NEWNS) == 0)
        host_mount_describe(path, st, d, o);
}

static void describe(const char *path, const struct stat *st, char **names)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *o = json_new_object(d);
    json_set_str(d, o, "type", type_of(st->st_mode));
    json_set_int(d, o, "mode", st->st_mode & 07777);
    json_set_int(d, o, "uid", st->st_uid);
    json_set_int(d, o, "gid", st->st_gid);
    json_set_int(d, o, "major", major(st->st_rdev));
    json_set_int(d, o, "minor", minor(st->st_rdev));

    for (; *names != NULL; names++) {
        char *below SCOPED_TEXT = mem_printf("%s/%s", path, *names);
        if (access(below, F_OK) == 0)
            json_set_bool(d, json_ensure_object(d, o, "names"), *names, true);
    }

    options_put(d, o, path, st); /* last, because it changes the mount namespace */
    json_print(o, &text);
    (void)puts(text.data);
}

int host_inspect_main(int argc, char **argv)
{
    struct err err;
    struct stat st = {0};
    if (argc < 5)
        return 2;
    const int pid = (int)strtol(argv[1], NULL, 10);
    const char *path = argv[2], *kind = argv[3];
    const bool is_old_volume = strcmp(kind, "old-volume") == 0;

    int rv = pid > 0 ? host_memory_join(pid, &err) : 0;
    if (rv == 0 && (rv = path_stat(path, &st, &err)) == ERR_NOT_FOUND) {
        if (is_old_volume || strcmp(kind, "nothing") == 0)
            return puts("{}") < 0;
        rv = path_create(path, kind, (unsigned)strtoul(argv[4], NULL, 8), &err);
        if (rv == 0)
            rv = path_stat(path, &st, &err);
    }
    if (rv == 0 && (is_old_volume || strcmp(kind, "volume") == 0))
        rv = parent_protect(path, &err);

    if (rv == 0)
        describe(path, &st, argv + 5);
    else
        (void)fprintf(stderr, "%s\n", err.message);
    return rv < 0;
}
