/* Opens paths in volumes: for subPath mounts, which the shim and `nodeagent stage` prepare, and for the files of
 * fileKeyRef. A container can replace any name in a volume with a symbolic link at any time. So the kernel resolves
 * the whole path below the volume in one call, and the resulting descriptor is mounted or read. */
#include "common/base.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/text_file.h"
#include "nodeagent/host/mountinfo.h"
#include "nodeagent/host/netns_mounts.h"

#define RACES_MAX 64 /* retries when a name changes during the lookup */

/* Returns an O_PATH descriptor or -errno. */
static int open_resolving(int root, const char *path, int flags, unsigned resolve)
{
    struct open_how how = {.flags = (unsigned)(flags | O_PATH | O_CLOEXEC), .resolve = resolve | RESOLVE_NO_MAGICLINKS};
    for (int tries = 0; tries < RACES_MAX; tries++) {
        long fd = syscall(SYS_openat2, root, path, &how, sizeof how);
        if (fd >= 0)
            return (int)fd;
        if (errno != EAGAIN && errno != EINTR)
            return -errno;
    }
    return -EAGAIN;
}

/* With O_PATH alone, the kernel would open an automount point itself, and not mount what belongs there. */
static int open_mounted(int root, const char *path, unsigned resolve)
{
    const int fd = open_resolving(root, path, O_DIRECTORY, resolve);
    return fd == -ENOTDIR ? open_resolving(root, path, 0, resolve) : fd;
}

/* Opens `path` below `root`, following only links that end below it. The kernel refuses every absolute link, so those
 * are resolved by name first. It still confines the result, whatever has changed meanwhile. */
static int open_below(int root, const char *root_path, const char *path)
{
    char base[PATH_MAX], real[PATH_MAX];
    char *whole SCOPED_TEXT = mem_printf("%s/%s", root_path, path);
    const int fd = open_mounted(root, path, RESOLVE_BENEATH);
    if (fd != -EXDEV || realpath(root_path, base) == NULL)
        return fd;
    if (realpath(whole, real) == NULL) {
        struct stat st;
        return lstat(whole, &st) != 0 && errno == ENOENT ? -ENOENT : fd;
    }

    const size_t size = strcmp(base, "/") == 0 ? 0 : strlen(base);
    if (strncmp(real, base, size) != 0 || (real[size] != '/' && real[size] != '\0'))
        return fd;
    char *relative SCOPED_TEXT = mem_printf(".%s", real + size);
    return open_mounted(root, relative, RESOLVE_BENEATH);
}

/* The type is checked before the file is really opened, because opening a device has effects. O_NONBLOCK keeps a
 * lease on the file from blocking the agent. */
int host_read_in_root(const char *root, const char *path, size_t bytes_max, struct buf *out, struct err *reterr)
{
    char again[64];
    struct stat st;
    const size_t before = out->size;
    int volume SCOPED_FD = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int place SCOPED_FD = volume < 0 ? -errno : open_resolving(volume, path, 0, RESOLVE_IN_ROOT | RESOLVE_NO_XDEV);
    if (place < 0)
        return err_set_errno(reterr, -place, "open it");
    if (fstat(place, &st) != 0 || !S_ISREG(st.st_mode))
        return err_set(reterr, ERR_INVALID, "it is not a regular file");
    (void)snprintf(again, sizeof again, "/proc/self/fd/%d", place); /* fits */
    int file SCOPED_FD = open(again, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const int number = file < 0 ? errno : fd_read_all(file, bytes_max + 1, out);
    if (number != 0)
        return err_set_errno(reterr, number, "read it");
    return out->size - before <= bytes_max
               ? 0
               : err_set(reterr, ERR_TOO_LARGE, "it is larger than %zu KiB", bytes_max / 1024);
}

/* Creates the directory `name` in `parent`, with the parent's group. Returns a descriptor or -errno. */
static int make_directory(int parent, const char *name, mode_t mode)
{
    struct stat st;
    bool is_ours = mkdirat(parent, name, mode) == 0;
    if (!is_ours && errno != EEXIST)
        return -errno;
    int made SCOPED_FD = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (made < 0 || fstat(made, &st) != 0)
        return -errno;
    if (is_ours && fchmod(made, (st.st_mode & 07000) | mode) != 0) /* overrides the umask */
        return -errno;
    return fcntl(made, F_DUPFD_CLOEXEC, 0);
}

/* Opens `path` below `root` and creates missing directories. Each prefix is resolved from the root, because a link
 * may point upward. */
static int reach(int root, const char *root_path, const char *path, mode_t mode)
{
    SCOPED_TEXT char *copy = mem_strdup(path);
    int at = fcntl(root, F_DUPFD_CLOEXEC, 0);
    if (at < 0)
        at = -errno;
    for (char *part = copy, *end; at >= 0 && *part != '\0'; part = end) {
        end = strchrnul(part, '/');
        char after = *end;
        *end = '\0';
        int next = open_below(root, root_path, copy);
        if (next == -ENOENT && *part != '\0')
            next = make_directory(at, part, mode);
        (void)close(at);
        at = next;
        *end = after;
        end += after == '/';
    }
    return at;
}

static int target_make(const char *target, bool is_directory, struct err *reterr)
{
    return is_directory ? host_mkdirs(target, 0755, reterr) : host_write_file(target, (struct slice){0}, 0644, reterr);
}

/* One entry of the list. */
struct part {
    const char *root, *path;
    int place; /* `path`, once it is open */
    struct json_doc *doc;
    struct json *options; /* NULL unless `place` is on another mount than `root` */
};

/* Returns a descriptor of the namespace to come back to, or an error. */
static int machine_enter(int machine, int *ret_here, struct err *reterr)
{
    *ret_here = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    const int ours = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    if (*ret_here >= 0 && ours >= 0 && setns(machine, CLONE_NEWNS) == 0)
        return ours;

    const int number = errno;
    scoped_fd_close(&ours);
    return err_set_errno(reterr, number, "enter the host's mount namespace");
}

static int machine_leave(int ours, int here, struct err *reterr)
{
    return setns(ours, CLONE_NEWNS) == 0 && fchdir(here) == 0
               ? 0
               : err_set_errno(reterr, errno, "leave the host's mount namespace");
}

static uint64_t mount_id(int fd)
{
    struct statx st;
    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, &st) == 0 ? st.stx_mnt_id : 0;
}

static void options_read(struct part *p, int fd, const struct stat *same)
{
    char *path SCOPED_TEXT = mem_printf("/proc/self/fd/%d", fd);
    host_mount_describe(path, same, p->doc, p->options);
}

static int machine_options_read(struct part *p, int machine, struct err *reterr)
{
    struct stat st;
    char real[PATH_MAX] = "";
    char *link SCOPED_TEXT = mem_printf("/proc/self/fd/%d", p->place);
    if (readlink(link, real, sizeof real - 1) < 0 || fstat(p->place, &st) != 0)
        return err_set_errno(reterr, errno, "stat the path");

    int here SCOPED_FD = -1;
    const int ours SCOPED_FD = machine_enter(machine, &here, reterr);
    if (ours < 0)
        return ours;

    const int fd SCOPED_FD = open_resolving(AT_FDCWD, real, 0, RESOLVE_NO_SYMLINKS);
    if (fd >= 0)
        options_read(p, fd, &st);
    return machine_leave(ours, here, reterr);
}

/* Returns a detached copy of the part's mounts, for mount_put, or an error. */
static int mount_get(struct part *p, struct err *reterr)
{
    const char *root = p->root;
    int volume SCOPED_FD = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC); /* as in open_mounted */
    if (volume < 0 && errno == ENOTDIR)
        volume = open(root, O_PATH | O_CLOEXEC); /* a hostPath may be a file or a socket */
    struct stat st;                              /* as under a kubelet, new directories get the volume's mode */
    if (volume < 0 || fstat(volume, &st) != 0)
        return err_set_errno(reterr, errno, "open %s", root);
    const int place = p->place = reach(volume, root, p->path, st.st_mode & 07777);
    if (place == -EXDEV || place == -ELOOP)
        return err_set(reterr, ERR_INVALID, "a symbolic link in the path points outside the volume");
    if (place < 0)
        return err_set_errno(reterr, -place, "open the path in the volume");

    if (mount_id(place) != mount_id(volume)) {
        p->options = json_new_object(p->doc);
        options_read(p, place, NULL);
    }

    int tree = open_tree(place, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
    return tree >= 0 ? tree : err_set_errno(reterr, errno, "stat the path");
}

static int mount_put(int tree, const char *target, struct err *reterr)
{
    struct stat st;
    if (fstat(tree, &st) != 0)
        return err_set_errno(reterr, errno, "stat the path");
    int rv = target_make(target, S_ISDIR(st.st_mode), reterr);
    if (rv < 0)
        return rv;
    return move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) == 0
               ? 0
               : err_set_errno(reterr, errno, "mount it");
}

/* Like mount_get, but in the host's mount namespace. The agent's mounts are slaves, which do not propagate back. */
static int machine_mount_get(int machine, struct part *p, struct err *reterr)
{
    int here SCOPED_FD = -1;
    const int ours SCOPED_FD = machine_enter(machine, &here, reterr);
    if (ours < 0)
        return ours;

    const int tree = mount_get(p, reterr), rv = machine_leave(ours, here, reterr);
    if (rv < 0)
        scoped_fd_close(&tree);
    return rv < 0 ? rv : tree;
}

static uint64_t attributes_of(int64_t restrictions)
{
    return ((restrictions & HOST_NO_EXEC) != 0 ? MOUNT_ATTR_NOEXEC : 0U) |
           ((restrictions & HOST_NO_SUID) != 0 ? MOUNT_ATTR_NOSUID : 0U) |
           ((restrictions & HOST_NO_DEVICES) != 0 ? MOUNT_ATTR_NODEV : 0U);
}

/* The part's "restrictions" are set, and those in "lifted" are cleared. A user namespace cannot clear them, and
 * neither can the runtime in it. */
static int mount_restrict(int tree, const struct json *entry, struct err *reterr)
{
    struct mount_attr attributes = {.attr_set = attributes_of(json_int_at(entry, "restrictions", 0)),
                                    .attr_clr = attributes_of(json_int_at(entry, "lifted", 0))};
    if ((attributes.attr_set | attributes.attr_clr) != 0 &&
        mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0 &&
        (errno != EPERM || attributes.attr_set != 0))
        return err_set_errno(reterr, errno, "set its mount options");
    return 0;
}

/* A disk that the host mounts over the path also covers the copy. If that were a peer, host_detach could not always
 * remove it without unmounting the host's disk. */
static int mount_make_slave(int tree, struct err *reterr)
{
    struct mount_attr attributes = {.propagation = MS_SLAVE};
    return mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &attributes, sizeof attributes) == 0
               ? 0
               : err_set_errno(reterr, errno, "set its mount propagation");
}

static void options_put(struct json_doc *d, const struct json *entry, struct json *options, struct json *by_target)
{
    if (json_bool_at(entry, "asked.readOnly", false)) {
        json_set_bool(d, options, "readOnly", true);
        json_set_bool(d, options, "readOnlyFilesystem", false); /* as in oci_bind */
    }
    json_set_int(d, options, "restrictions",
                 json_int_at(options, "restrictions", 0) | json_int_at(entry, "asked.restrictions", 0));
    if (json_string_at(entry, "target").data != NULL)
        json_set(d, by_target, json_string_at(entry, "target").data, options);
}

static int bind_below(struct json_doc *d, const struct json *entry, int machine, const char *target,
                      struct json *by_target, struct err *reterr)
{
    const bool shared = json_bool_at(entry, "shared", false);
    struct part p = {
        .root = json_string_at(entry, "root").data, .path = json_string_at(entry, "path").data, .place = -1, .doc = d};
    int tree SCOPED_FD = shared ? machine_mount_get(machine, &p, reterr) : mount_get(&p, reterr);

    int rv = tree < 0 ? tree : mount_restrict(tree, entry, reterr);
    if (rv == 0 && json_bool_at(entry, "slave", false))
        rv = mount_make_slave(tree, reterr);
    if (rv == 0 && p.options != NULL && !shared && machine >= 0)
        rv = machine_options_read(&p, machine, reterr);
    if (rv == 0 && p.options != NULL)
        options_put(d, entry, p.options, by_target);
    scoped_fd_close(&p.place);

    if (rv == 0)
        rv = mount_put(tree, target, reterr);
    if (rv == 0 && shared && !host_mount_is_shared(target))
        return err_set(reterr, ERR_INVALID,
                       "%s is not on a shared mount, which mountPropagation Bidirectional requires", p.root);
    return rv;
}

/* Whether the node may have another directory at this path than the host. */
static bool is_of_node(const char *path)
{
    static const char *const directories[] = {HOST_KUBELET, HOST_NETNS, "/run/netns"};
    for (size_t i = 0; i < ARRAY_LEN(directories); i++) {
        const size_t size = strlen(directories[i]);
        if (strncmp(path, directories[i], size) == 0 && (path[size] == '/' || path[size] == '\0'))
            return true;
    }
    return false;
}

/* A shared part must stay a peer, and cannot be made a slave later if the host's disk covers it. So it is mounted in a
 * tmpfs, which host_detach can always make a slave with all that is below it. */
static int targets_make(const char *targets, const struct json *list, struct err *reterr)
{
    bool has_shared = false;
    for (struct json_iterator at = json_iterate(list); json_next(&at);)
        has_shared |= json_bool_at(at.value, "shared", false);

    const int rv = host_mkdirs(targets, 0700, reterr);
    if (rv == 0 && has_shared && mount("tmpfs", targets, "tmpfs", 0, "mode=0700") != 0)
        return err_set_errno(reterr, errno, "mount a tmpfs at %s", targets);
    return rv;
}

/* Returns 0 or -errno. A source that does not exist yet is an image's VOLUME. */
static int mount_point_make(const char *root, const char *path, const char *source)
{
    struct stat st;
    const bool is_file = stat(source, &st) == 0 && !S_ISDIR(st.st_mode);
    const char *name = is_file ? basename(path) : strchr(path, '\0');
    char *directory SCOPED_TEXT = mem_slice_dup(slice_of(path, (size_t)(name - path)));

    const int volume SCOPED_FD = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const int place SCOPED_FD = volume < 0 ? -errno : reach(volume, root, directory, 0755);
    if (place < 0)
        return place;
    return !is_file || mknodat(place, name, S_IFREG | 0644, 0) == 0 || errno == EEXIST ? 0 : -errno;
}

/* A path through a link that leaves the volume, or through a file, is left to the runtime. It resolves links in the
 * container's root. */
static int mount_points_make(const char *directory, struct json_doc *d, struct err *reterr)
{
    struct json *list = NULL;
    const int rv = host_list_read(directory, HOST_MOUNT_POINTS, HOST_SUBPATHS_BYTES_MAX, d, &list, reterr);
    for (struct json_iterator at = json_iterate(list); rv == 0 && json_next(&at);) {
        const char *root = json_string_at(at.value, "root").data, *path = json_string_at(at.value, "path").data;
        const char *source = json_string_at(at.value, "source").data;
        if (root == NULL || path == NULL || source == NULL)
            return err_set(reterr, ERR_CORRUPT, HOST_MOUNT_POINTS ".json is corrupt");

        const int number = -mount_point_make(root, path, source);
        if (number != 0 && number != EXDEV && number != ELOOP && number != ENOTDIR)
            return err_set_errno(reterr, number, "create the mount point %.200s in a read-only volume", path);
    }
    return rv;
}

/* A runtime that does not know the option "rro" would ignore it. */
static int parts_seal(const char *targets, const struct json *list, struct err *reterr)
{
    struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};
    for (struct json_iterator at = json_iterate(list); json_next(&at);) {
        char *target SCOPED_TEXT = mem_printf("%s/%zu", targets, (size_t)at.position - 1);
        if (json_bool_at(at.value, "recursiveReadOnly", false) &&
            mount_setattr(AT_FDCWD, target, AT_RECURSIVE, &read_only, sizeof read_only) != 0)
            return err_set_errno(reterr, errno, "make volume %s read-only", json_string_at(at.value, "volume").data);
    }
    return 0;
}

int host_subpaths_mount(const char *directory, int machine_mounts, int node_mounts, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    char *options_file SCOPED_TEXT = mem_printf("%s/" HOST_SUBPATH_OPTIONS ".json", directory);
    SCOPED_TEXT char *targets = mem_printf("%s/" HOST_SUBPATHS, directory);
    int rv = host_list_read(directory, HOST_SUBPATHS, HOST_SUBPATHS_BYTES_MAX, d, &list, reterr);
    if (rv == 0 && list != NULL)
        rv = targets_make(targets, list, reterr);
    struct json *by_target = json_new_object(d);
    struct json_iterator at = json_iterate(list);
    for (size_t i = 0; rv == 0 && json_next(&at); i++) {
        const char *volume = json_string(json_get(at.value, "volume")).data,
                   *root = json_string(json_get(at.value, "root")).data;
        const char *path = json_string(json_get(at.value, "path")).data;
        const char *expression = json_string(json_get(at.value, "expression")).data;
        SCOPED_TEXT char *target = mem_printf("%s/" HOST_SUBPATHS "/%zu", directory, i);
        bool shared = json_bool_at(at.value, "shared", false);
        int mounts = root != NULL && is_of_node(root) ? node_mounts : machine_mounts;
        if (volume == NULL || root == NULL || path == NULL)
            rv = err_set(reterr, ERR_CORRUPT, "%s.json has an invalid format", targets);
        else if (shared && mounts < 0)
            rv = err_set(reterr, ERR_INVALID,
                         "volume %s: the agent has no file descriptor of the host's mount namespace", volume);
        else if ((rv = bind_below(d, at.value, mounts, target, by_target, reterr)) < 0)
            (void)err_wrap(reterr, rv, "failed to prepare %s%s%svolume %s", *path == '\0' ? "" : "subPath ",
                           expression != NULL ? expression : path, *path == '\0' ? "" : " of ", volume);
    }
    if (rv == 0)
        rv = mount_points_make(directory, d, reterr);
    if (rv == 0)
        rv = parts_seal(targets, list, reterr);
    if (rv == 0 && json_size(by_target) > 0)
        rv = host_json_write(options_file, by_target, 0640, reterr);
    return rv;
}
