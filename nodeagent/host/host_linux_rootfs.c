/* What a container needs from its image's files before it starts: its user and groups, and the initial content of the
 * image's VOLUMEs. The shim calls this once it has mounted the root (see HOST_ROOTFS in host.h).
 *
 * The image is untrusted. The kernel resolves each path as if the container's root were the root directory, and a file
 * is opened for reading only after it proved to be a regular one, so that no FIFO blocks and no device is touched. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/oci_image.h"
#include "nodeagent/host/host_linux_parts.h"

#define ACCOUNTS_BYTES_MAX (10 * 1024 * 1024) /* size of /etc/passwd and of /etc/group */
#define JSON_BYTES_MAX (16 * 1024 * 1024)
#define LOOKUP_TRIES_MAX 64 /* any rename or mount on the machine can make the kernel give up a lookup with ".." */

struct rootfs {
    const char *directory; /* the attempt's directory */
    int root;
    const struct json *wanted; /* HOST_ROOTFS.json */
    struct json_doc *doc;
    struct arena arena;
};

/* An O_PATH descriptor, or -errno. */
static int open_in_root(const struct rootfs *r, const char *path, struct stat *ret_stat)
{
    struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
    for (int tries = 0; tries < LOOKUP_TRIES_MAX; tries++) {
        const int fd = (int)syscall(SYS_openat2, r->root, path, &how, sizeof how);
        if (fd < 0 && (errno == EAGAIN || errno == EINTR))
            continue;
        if (fd >= 0 && fstat(fd, ret_stat) == 0)
            return fd;
        const int number = errno;
        scoped_fd_close(&fd);
        return -number;
    }
    return -EAGAIN;
}

/* --- the user --- */

/* A missing file is an empty one. */
static int accounts_read(struct rootfs *r, const char *path, struct buf *out, struct err *reterr)
{
    struct stat st = {0};
    const int fd SCOPED_FD = open_in_root(r, path, &st);
    if (fd == -ENOENT || fd == -ENOTDIR)
        return 0;
    if (fd < 0)
        return err_set_errno(reterr, -fd, "open the image's %s", path);
    if (!S_ISREG(st.st_mode))
        return err_set(reterr, ERR_INVALID, "the image's %s is not a regular file", path);
    if (st.st_size > ACCOUNTS_BYTES_MAX)
        return err_set(reterr, ERR_INVALID, "the image's %s is larger than %d MiB", path, ACCOUNTS_BYTES_MAX >> 20);
    return host_read_file(arena_printf(&r->arena, "/proc/self/fd/%d", fd), 0, ACCOUNTS_BYTES_MAX, out, reterr);
}

/* Earlier releases gave the container another group. It stays a supplementary group where a volume depends on it. */
static int former_group_keep(struct rootfs *r, struct json *user, struct err *reterr)
{
    const struct json *former = json_get(r->wanted, "former");
    struct json *groups = json_get(user, "additionalGids");
    const struct host_group_need need = {.uid = json_int_at(user, "uid", 0),
                                         .gid = json_int_at(former, "gid", -1),
                                         .before_ms = json_int_at(former, "untilMs", 0)};
    if (need.gid < 0 || need.uid == 0)
        return 0;
    for (struct json_iterator at = json_iterate(groups); json_next(&at);)
        if (json_int_or(at.value, -1) == need.gid)
            return 0;
    for (struct json_iterator at = json_iterate(json_get(former, "volumes")); json_next(&at);) {
        const char *path = json_string(at.value).data;
        if (path == NULL || !host_volume_needs_group(path, &need))
            continue;
        json_append(groups, json_new_int(r->doc, need.gid));
        return host_write_file(arena_printf(&r->arena, "%s/" HOST_GROUP_KEPT, r->directory), (struct slice){0}, 0640,
                               reterr);
    }
    return 0;
}

/* For a user that is not in /etc/passwd runc sets HOME to "/" and crun sets none. A volume may bring another
 * /etc/passwd. */
static void home_default(struct rootfs *r, struct json *config)
{
    struct json *environment = json_at(config, "process.env");
    for (struct json_iterator at = json_iterate(environment); json_next(&at);)
        if (slice_has_prefix(json_string(at.value), SLICE("HOME=")))
            return;
    for (struct json_iterator at = json_iterate(json_get(config, "mounts")); json_next(&at);) {
        const struct slice target = json_string_at(at.value, "destination");
        if (slice_is(target, "/etc") || slice_is(target, "/etc/passwd"))
            return;
    }
    if (environment != NULL)
        json_append(environment, json_new_str(r->doc, "HOME=/"));
}

/* A device node without an owner belongs to the container's user, as CDI specifies. */
static void devices_own(struct rootfs *r, struct json *config, const struct json *user)
{
    static const char *const keys[] = {"uid", "gid"};
    for (struct json_iterator at = json_iterate(json_at(config, "linux.devices")); json_next(&at);)
        for (size_t i = 0; i < ARRAY_LEN(keys); i++)
            if (json_get(at.value, keys[i]) == NULL)
                json_set_int(r->doc, at.value, keys[i], json_int_at(user, keys[i], 0));
}

static struct json *options_replace(struct json_doc *d, const struct json *before, const struct json *wanted)
{
    const int64_t restrictions = json_int_at(wanted, "restrictions", 0);
    const bool is_read_only = json_bool_at(wanted, "readOnly", false);
    const struct {
        const char *word;
        bool is_set;
    } words[] = {{"rw", !is_read_only},
                 {"ro", is_read_only},
                 {"noexec", (restrictions & HOST_NO_EXEC) != 0},
                 {"nosuid", (restrictions & HOST_NO_SUID) != 0},
                 {"nodev", (restrictions & HOST_NO_DEVICES) != 0}};

    struct json *options = json_new_array(d);
    for (struct json_iterator at = json_iterate(before); json_next(&at);) {
        bool is_replaced = false;
        for (size_t i = 0; i < ARRAY_LEN(words); i++)
            is_replaced |= slice_is(json_string(at.value), words[i].word);
        if (!is_replaced)
            json_append(options, json_copy(d, at.value));
    }

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (words[i].is_set)
            json_append(options, json_new_str(d, words[i].word));
    return options;
}

/* crun remounts each bind mount with only the options in `config`. */
static int subpaths_restrict(struct rootfs *r, struct json *config, struct err *reterr)
{
    struct json *by_target = NULL;
    const int rv =
        host_list_read(r->directory, HOST_SUBPATH_OPTIONS, HOST_SUBPATHS_BYTES_MAX, r->doc, &by_target, reterr);
    for (struct json_iterator at = json_iterate(json_get(config, "mounts")); rv == 0 && json_next(&at);) {
        const struct json *wanted = json_get(by_target, json_string_at(at.value, "destination").data);
        if (wanted != NULL)
            json_set(r->doc, at.value, "options", options_replace(r->doc, json_get(at.value, "options"), wanted));
    }
    return rv;
}

/* Writes through the link config.json, which points into the pod's tmpfs because the file holds the environment. */
static int config_complete(struct rootfs *r, struct json *user, bool is_listed, struct err *reterr)
{
    SCOPED(buf_release) struct buf target = {0};
    struct json *config = NULL;
    const char *link = arena_printf(&r->arena, "%s/config.json", r->directory);
    int rv = host_read_link(link, &target) == 0 ? 0 : err_set(reterr, ERR_CORRUPT, "%s is not a symbolic link", link);
    if (rv == 0)
        rv = host_json_read(target.data, JSON_BYTES_MAX, r->doc, &config, reterr);
    if (rv == 0)
        rv = subpaths_restrict(r, config, reterr);
    if (rv == 0) {
        json_set(r->doc, json_ensure_object(r->doc, config, "process"), "user", user);
        devices_own(r, config, user);
        if (!is_listed)
            home_default(r, config);
        rv = host_json_write(target.data, config, 0600, reterr);
    }
    return rv;
}

static int user_report(struct rootfs *r, const struct json *user, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "{\"uid\":%lld,\"gid\":%lld,\"supplementalGroups\":", (long long)json_int_at(user, "uid", 0),
               (long long)json_int_at(user, "gid", 0));
    json_print(json_get(user, "additionalGids"), &text);
    buf_append_char(&text, '}');
    return host_write_file(arena_printf(&r->arena, "%s/" HOST_USER, r->directory), buf_slice(&text), 0640, reterr);
}

static int user_set(struct rootfs *r, struct err *reterr)
{
    struct buf passwd = {0}, group = {0};
    struct json *user = NULL;
    int rv = accounts_read(r, "/etc/passwd", &passwd, reterr);
    if (rv == 0)
        rv = accounts_read(r, "/etc/group", &group, reterr);
    const struct oci_user_query query = {.user = json_string_at(r->wanted, "user"),
                                         .group = json_string_at(r->wanted, "group"),
                                         .strict = json_bool_at(r->wanted, "strict", false),
                                         .groups = json_get(r->wanted, "groups"),
                                         .passwd_file = buf_slice(&passwd),
                                         .group_file = buf_slice(&group)};
    if (rv == 0)
        rv = oci_user_resolve(&query, r->doc, &user, reterr);
    const bool is_listed = oci_user_is_listed(&query);
    buf_release(&passwd);
    buf_release(&group);
    if (rv == 0)
        rv = former_group_keep(r, user, reterr);
    if (rv == 0)
        rv = user_report(r, user, reterr);
    return rv < 0 ? rv : config_complete(r, user, is_listed, reterr);
}

/* --- the image's VOLUMEs --- */

/* Nothing runs in the container yet, so its files do not change, and cp follows no link below the directory. */
static bool directory_copy(int from, const char *to)
{
    int status = 0;
    const pid_t pid = fork();
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
        if (fchdir(from) == 0)
            (void)execlp("cp", "cp", "--archive", "--no-target-directory", "--", ".", to, (char *)NULL);
        _exit(127);
    }
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return pid > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static int volume_fill(struct rootfs *r, const char *path, const char *to, struct err *reterr)
{
    struct stat st = {0}, root;
    const int from SCOPED_FD = open_in_root(r, path, &st);
    int rv = host_mkdirs(to, 0755, reterr);
    if (rv < 0)
        return rv;
    if (from == -ENOENT) /* owned by the container's root, which may not be the host's */
        return fstat(r->root, &root) == 0 && chown(to, root.st_uid, root.st_gid) == 0
                   ? 0
                   : err_set_errno(reterr, errno, "set the owner of %s", to);
    if (from < 0)
        return err_set_errno(reterr, -from, "open the image's VOLUME %.200s", path);
    if (!S_ISDIR(st.st_mode))
        return err_set(reterr, ERR_INVALID, "the image's VOLUME %.200s is not a directory", path);
    return directory_copy(from, to) ? 0 : err_set(reterr, ERR_IO, "cannot copy the image's VOLUME %.200s", path);
}

static int volumes_fill(struct rootfs *r, struct err *reterr)
{
    int rv = 0;
    for (struct json_iterator at = json_iterate(json_get(r->wanted, "volumes")); rv == 0 && json_next(&at);) {
        const char *path = json_string_at(at.value, "path").data, *source = json_string_at(at.value, "source").data;
        rv = path == NULL || source == NULL ? err_set(reterr, ERR_CORRUPT, HOST_ROOTFS ".json is corrupt")
                                            : volume_fill(r, path, source, reterr);
    }
    return rv;
}

int host_rootfs_prepare(const char *directory, struct err *reterr)
{
    struct json *wanted = NULL;
    struct rootfs r = {.directory = directory, .root = -1, .doc = json_doc_new()};
    int rv = host_list_read(directory, HOST_ROOTFS, JSON_BYTES_MAX, r.doc, &wanted, reterr);
    if (rv < 0 || wanted == NULL)
        goto out;
    r.wanted = wanted;
    r.root = open(arena_printf(&r.arena, "%s/rootfs", directory), O_PATH | O_DIRECTORY | O_CLOEXEC);
    rv = r.root < 0 ? err_set_errno(reterr, errno, "open the container's root filesystem") : user_set(&r, reterr);
    if (rv == 0)
        rv = volumes_fill(&r, reterr);
out:
    scoped_fd_close(&r.root);
    json_doc_free(r.doc);
    arena_clear(&r.arena);
    return rv;
}
