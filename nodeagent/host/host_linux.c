/* Files, mounts and cgroups of the node: see host.h. Nothing here decides anything. */
#include "common/base.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <ftw.h>
#include <libgen.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/text_file.h"

#define CGROUP_ROOT "/sys/fs/cgroup"
#define CGROUP_UNIFIED CGROUP_ROOT "/unified"
#define CGROUP2_MAGIC 0x63677270
#define HUGE_PAGES "/sys/kernel/mm/hugepages"
#define TREE_FDS_MAX 32
#define VACATE_ROUNDS_MAX 8 /* processes may fork while they are moved */
#define PROCESSES_BYTES_MAX (1024 * 1024)
#define ARGUMENTS_BYTES_MAX 65536
#define CGROUP_FILE_BYTES_MAX 16384

/* --- mounts --- */

/* The runtime takes the cover for one more hierarchy and leaves a file in it for each container that it starts: each shim covers
 * it afresh, so that these end with their container. */
int host_cover_hybrid_cgroup(const char *cgroup, struct err *reterr)
{
    struct stat unified, above;
    bool is_mounted = stat(CGROUP_UNIFIED, &unified) == 0 && stat(CGROUP_ROOT, &above) == 0 && unified.st_dev != above.st_dev;
    if (!is_mounted)
        return 0;
    if (mount("none", CGROUP_UNIFIED, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "size=1m,mode=755") != 0)
        return err_set_errno(reterr, errno, "cover %s", CGROUP_UNIFIED);
    if (cgroup == NULL)
        return 0;

    /* crun still enters the container's cgroup there, and only its earlier versions create this file. */
    char *directory SCOPED_TEXT = mem_printf(CGROUP_UNIFIED "/%s", cgroup);
    char *processes SCOPED_TEXT = mem_printf("%s/cgroup.procs", directory);
    const int rv = host_mkdirs(directory, 0755, reterr);
    return rv < 0 ? rv : host_write_file(processes, (struct slice){0}, 0644, reterr);
}

int host_machine_mounts(struct err *reterr)
{
    int fd = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    return fd >= 0 ? fd : err_set_errno(reterr, errno, "open the host's mount namespace");
}

int host_private_mounts(struct err *reterr)
{
    if (unshare(CLONE_NEWNS) != 0)
        return err_set_errno(reterr, errno, "cannot create a mount namespace (the agent must run as root)");
    if (mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
        return err_set_errno(reterr, errno, "cannot disable mount propagation to the host");
    return host_cover_hybrid_cgroup(NULL, reterr);
}

/* --- files --- */

/* The position after the deepest ancestor that exists. That is nearly always the parent. */
static char *existing_end(char *path)
{
    for (char *at = strrchr(path, '/'); at != NULL && at > path; at = memrchr(path, '/', (size_t)(at - path))) {
        *at = '\0';
        const bool exists = access(path, F_OK) == 0;
        *at = '/';
        if (exists)
            return at + 1;
    }
    return path + (path[0] == '/');
}

int host_mkdirs(const char *path, unsigned mode, struct err *reterr)
{
    char *copy SCOPED_TEXT = mem_strdup(path);
    for (char *at = existing_end(copy); *at != '\0'; at++) {
        if (*at != '/')
            continue;
        *at = '\0';
        if (mkdir(copy, 0755) != 0 && errno != EEXIST)
            return err_set_errno(reterr, errno, "create directory %s", copy);
        *at = '/';
    }
    struct stat st;
    if (mkdir(copy, (mode_t)mode) == 0) /* the umask has no say */
        return chmod(copy, (mode_t)mode) == 0 ? 0 : err_set_errno(reterr, errno, "set the mode of %s", copy);
    if (errno != EEXIST || stat(copy, &st) != 0 || !S_ISDIR(st.st_mode))
        return err_set_errno(reterr, errno == EEXIST ? ENOTDIR : errno, "create directory %s", copy);
    return 0;
}

int host_sync_directory(const char *path, struct err *reterr) { return file_sync(path, reterr); }

static bool has_content(const char *path, struct slice content)
{
    struct buf old = {0};
    const bool has = host_read_file(path, 0, content.size + 1, &old, NULL) == 0 && slice_equal(buf_slice(&old), content);
    buf_release(&old);
    return has;
}

/* The agent writes several files again at each start. It must start on a full disk, because only it can evict a pod. */
int host_replace_file(const char *path, struct slice content, unsigned mode, enum file_durability durability, struct err *reterr)
{
    const int rv = file_replace(path, content, mode, durability, reterr);
    return rv == ERR_NO_SPACE && durability != FILE_DURABLE && has_content(path, content) ? 0 : rv;
}

int host_write_file(const char *path, struct slice content, unsigned mode, struct err *reterr)
{
    return host_replace_file(path, content, mode, FILE_VOLATILE, reterr);
}

char *host_program_hold(const char *path, int *ret_fd)
{
    *ret_fd = open(path, O_PATH | O_CLOEXEC);
    return *ret_fd < 0 ? mem_strdup(path) : mem_printf("/proc/%d/fd/%d", (int)getpid(), *ret_fd);
}

void host_program_release(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

int host_read_file(const char *path, uint64_t offset, size_t bytes_max, struct buf *out, struct err *reterr)
{
    int fd SCOPED_FD = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "open %s", path);
    const int failure = lseek(fd, (off_t)offset, SEEK_SET) < 0 ? errno : fd_read_all(fd, bytes_max, out);
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "read %s", path);
}

int host_json_read(const char *path, size_t bytes_max, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct buf text = {0};
    int rv = host_read_file(path, 0, bytes_max, &text, reterr);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&text), ret, reterr);
    buf_release(&text);
    return rv;
}

int host_json_write(const char *path, const struct json *value, unsigned mode, struct err *reterr)
{
    return host_json_replace(path, value, mode, FILE_VOLATILE, reterr);
}

int host_json_replace(const char *path, const struct json *value, unsigned mode, enum file_durability durability, struct err *reterr)
{
    struct buf text = {0};
    json_print(value, &text);
    const int rv = host_replace_file(path, buf_slice(&text), mode, durability, reterr);
    buf_release(&text);
    return rv;
}

int host_list_read(const char *folder, const char *name, size_t bytes_max, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct buf text = {0};
    struct host_stat st;
    char *file = mem_printf("%s/%s.json", folder, name);
    *ret = NULL;
    int rv = host_stat(file, &st) == ERR_NOT_FOUND ? 0 : host_read_file(file, 0, bytes_max, &text, reterr);
    if (rv == 0 && text.size > 0)
        rv = json_parse(d, buf_slice(&text), ret, reterr);
    mem_free(file);
    buf_release(&text);
    return rv;
}

int host_symlink(const char *to, const char *path, struct err *reterr)
{
    char *temporary SCOPED_TEXT = file_temporary_name(path);
    (void)unlink(temporary); /* of an interrupted one */
    if (symlink(to, temporary) != 0 || rename(temporary, path) != 0)
        return err_set_errno(reterr, errno, "link %s to %s", path, to);
    return 0;
}

int host_read_link(const char *path, struct buf *out)
{
    char target[4096];
    ssize_t n = readlink(path, target, sizeof target);
    if (n < 0)
        return ERR_NOT_FOUND;
    buf_append(out, target, (size_t)n);
    return 0;
}

int host_lock(const char *directory, struct err *reterr)
{
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rv = fd < 0 ? -1 : flock(fd, LOCK_EX);
    while (rv != 0 && errno == EINTR)
        rv = flock(fd, LOCK_EX);
    if (rv == 0)
        return fd;
    rv = err_set_errno(reterr, errno, "lock %s", directory);
    host_unlock(fd);
    return rv;
}

void host_unlock(int fd)
{
    if (fd >= 0)
        (void)close(fd); /* nothing was written */
}

int host_rename(const char *from, const char *to, struct err *reterr)
{
    return rename(from, to) == 0 ? 0 : err_set_errno(reterr, errno, "rename %s to %s", from, to);
}

bool host_is_mount_root(const char *path)
{
    struct statx st;
    return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &st) == 0 && (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

char *host_mount_root_of(const char *path)
{
    char resolved[PATH_MAX], *at = realpath(path, resolved);
    while (at != NULL && strcmp(at, "/") != 0 && !host_is_mount_root(at))
        at = dirname(at);
    return mem_strdup(at);
}

static int remove_one(const char *path)
{
    int rv = remove(path);
    if (rv != 0 && errno == EBUSY) {
        (void)host_detach(path, NULL); /* the second removal reports a failure */
        rv = remove(path);
    }
    return rv == 0 || errno == ENOENT ? 0 : errno;
}

/* A volume that is bound into a pod's directory often has the same device, so FTS_XDEV alone would enter it. */
int host_remove_tree(const char *path, struct err *reterr)
{
    char *roots[] = {(char *)path, NULL};
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
    if (walk == NULL)
        return err_set_errno(reterr, errno, "remove %s", path);

    int failure = 0;
    for (FTSENT *at; failure == 0 && (at = fts_read(walk)) != NULL;) {
        if (at->fts_info == FTS_NS)
            failure = at->fts_errno == ENOENT ? 0 : at->fts_errno;
        else if (at->fts_info != FTS_D)
            failure = remove_one(at->fts_path);
        else if (host_is_mount_root(at->fts_path))
            (void)fts_set(walk, at, FTS_SKIP);
    }
    if (failure == 0)
        failure = errno; /* fts_read clears it at the end of the tree */
    (void)fts_close(walk);
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "remove %s", path);
}

static int give_group(const char *path, int64_t gid, unsigned mode, struct err *reterr)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int rv = fd >= 0 && fstat(fd, &st) == 0 && fchown(fd, (uid_t)-1, (gid_t)gid) == 0 &&
                     fchmod(fd, (st.st_mode & 07777) | (mode_t)mode) == 0
                 ? 0
                 : err_set_errno(reterr, errno, "change the group of %s to %lld", path, (long long)gid);
    if (fd >= 0)
        (void)close(fd); /* nothing was written */
    return rv;
}

static int give_group_tree(const char *path, int64_t gid, struct err *reterr)
{
    char *roots[] = {(char *)path, NULL};
    int rv = 0;
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
    if (walk == NULL)
        return err_set_errno(reterr, errno, "walk %s", path);
    for (FTSENT *at; rv == 0 && (at = fts_read(walk)) != NULL;)
        if (at->fts_info == FTS_D || at->fts_info == FTS_F)
            rv = give_group(at->fts_path, gid, at->fts_info == FTS_D ? 02550 : 0440, reterr);
    (void)fts_close(walk);
    return rv;
}

int host_give_group(const char *path, int64_t gid, bool tree, struct err *reterr)
{
    return tree ? give_group_tree(path, gid, reterr) : give_group(path, gid, 02770, reterr);
}

int host_give_user(const char *path, int64_t uid, struct err *reterr)
{
    return lchown(path, (uid_t)uid, (gid_t)-1) == 0 ? 0 : err_set_errno(reterr, errno, "change the owner of %s to %lld", path, (long long)uid);
}

int host_remove_empty(const char *path, struct err *reterr)
{
    if (remove(path) == 0 || errno == ENOENT)
        return 0;
    return err_set_errno(reterr, errno, "remove %s", path);
}

int host_list(const char *path, void (*each)(void *arg, const char *name), void *arg, struct err *reterr)
{
    struct dirent **entries;
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return err_set_errno(reterr, errno, "list %s", path);
    for (int i = 0; i < count; i++) {
        if (strcmp(entries[i]->d_name, ".") != 0 && strcmp(entries[i]->d_name, "..") != 0)
            each(arg, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return 0;
}

int host_socket_path(const char *folder, const char *name, char ret_path[108], int *ret_fd, struct err *reterr)
{
    int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "%s", folder);
    *ret_fd = fd;
    (void)snprintf(ret_path, 108, "/proc/self/fd/%d/%s", fd, name); /* names are short */
    return 0;
}

void host_socket_path_close(int fd)
{
    if (fd >= 0)
        (void)close(fd); /* it only named a folder */
}

static struct host_stat stat_convert(struct stat st)
{
    return (struct host_stat){
        .size_bytes = (uint64_t)st.st_size,
        .inode = (uint64_t)st.st_ino,
        .changed_ns = (int64_t)st.st_ctim.tv_sec * 1000000000 + st.st_ctim.tv_nsec,
        .modified_ns = (int64_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec,
        .is_folder = S_ISDIR(st.st_mode),
        .is_socket = S_ISSOCK(st.st_mode),
        .is_block = S_ISBLK(st.st_mode),
        .is_char = S_ISCHR(st.st_mode),
        .mode = st.st_mode & 07777,
        .uid = st.st_uid,
        .gid = st.st_gid,
        .major = major(st.st_rdev),
        .minor = minor(st.st_rdev),
    };
}

int host_stat(const char *path, struct host_stat *ret)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return errno == ENOENT || errno == ENOTDIR ? ERR_NOT_FOUND : errno == EACCES ? ERR_PERMISSION : ERR_IO;
    *ret = stat_convert(st);
    return 0;
}

int host_device_make(const char *path, const struct host_stat *st, struct err *reterr)
{
    (void)unlink(path); /* usually missing */
    if (mknod(path, st->is_char ? S_IFCHR : S_IFBLK, makedev(st->major, st->minor)) != 0 || chown(path, st->uid, st->gid) != 0 ||
        chmod(path, st->mode) != 0)
        return err_set_errno(reterr, errno, "create the device node %s", path);
    return 0;
}

static void socket_remove(void *directory, const char *name)
{
    struct stat st;
    char *path SCOPED_TEXT = mem_printf("%s/%s", (const char *)directory, name);
    if (lstat(path, &st) == 0 && S_ISSOCK(st.st_mode))
        (void)unlink(path); /* its server may have removed it meanwhile */
}

void host_sockets_remove(const char *directory) { (void)host_list(directory, socket_remove, (void *)directory, NULL); }

/* Containers have terminals, shared memory and message queues of their own. */
static bool is_private_device(const char *name)
{
    static const char *const names[] = {"console", "ptmx", "pts", "shm", "fd", "mqueue", ".lxc", ".lxd-mounts", ".udev"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

void host_devices(void (*each)(void *arg, const char *path, const struct host_stat *st), void *arg)
{
    char *roots[] = {"/dev", NULL};
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    for (FTSENT *at; walk != NULL && (at = fts_read(walk)) != NULL;) {
        if (is_private_device(at->fts_name)) {
            (void)fts_set(walk, at, FTS_SKIP);
        } else if (at->fts_info == FTS_DEFAULT && (S_ISCHR(at->fts_statp->st_mode) || S_ISBLK(at->fts_statp->st_mode))) {
            const struct host_stat st = stat_convert(*at->fts_statp);
            each(arg, at->fts_path, &st);
        }
    }
    if (walk != NULL)
        (void)fts_close(walk);
}

/* --- processes --- */

bool host_program_exists(const char *program)
{
    if (program[0] == '/')
        return access(program, X_OK) == 0;
    const char *search = getenv("PATH");
    for (struct slice rest = slice_str(search == NULL ? "/bin:/usr/bin" : search); rest.size > 0;) {
        const struct slice directory = slice_cut(&rest, ':');
        char *path SCOPED_TEXT = mem_printf("%.*s/%s", SLICE_ARGS(directory), program);
        if (access(path, X_OK) == 0)
            return true;
    }
    return false;
}

int host_socket_listener(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t size = sizeof peer;
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    int fd SCOPED_FD = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    const bool known = fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) == 0 &&
                       getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0;
    return known && peer.pid > 1 ? (int)peer.pid : 0; /* process 1 only holds the socket for a service */
}

static bool is_zombie(int pid)
{
    char path[64];
    struct buf text = {0};
    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    bool gone = host_read_file(path, 0, 1024, &text, NULL) != 0;
    const char *after = gone ? NULL : strrchr(text.data == NULL ? "" : text.data, ')');
    bool zombie = gone || after == NULL || after[1] == '\0' || after[2] == 'Z' || after[2] == 'X';
    buf_release(&text);
    return zombie;
}

bool host_process_is(int pid, const char *marker)
{
    char path[64];
    struct buf text = {0};
    if (pid <= 1 || is_zombie(pid))
        return false;
    (void)snprintf(path, sizeof path, "/proc/%d/cmdline", pid);
    bool found = host_read_file(path, 0, 65536, &text, NULL) == 0 && text.size > 0 &&
                 memmem(text.data, text.size, marker, strlen(marker)) != NULL;
    buf_release(&text);
    return found;
}

char *host_process_argument(int pid, const char *name)
{
    char path[64];
    struct buf text = {0};
    (void)snprintf(path, sizeof path, "/proc/%d/cmdline", pid);
    (void)host_read_file(path, 0, ARGUMENTS_BYTES_MAX, &text, NULL); /* gone: it has none */
    struct slice rest = buf_slice(&text), value = {0};
    while (rest.size > 0 && value.data == NULL)
        if (slice_is(slice_cut(&rest, '\0'), name))
            value = slice_cut(&rest, '\0');
    char *copy = value.data == NULL ? mem_strdup("") : mem_slice_dup(value);
    buf_release(&text);
    return copy;
}

/* --- cgroups --- */

static const char *const controllers[] = {"cpu", "memory", "pids"};

int host_cgroup_version(void)
{
    struct statfs fs;
    return statfs(CGROUP_ROOT, &fs) == 0 && fs.f_type == CGROUP2_MAGIC ? 2 : 1;
}

static char *cgroup_path(const char *controller, const char *path, const char *file)
{
    if (host_cgroup_version() == 2)
        return mem_printf(CGROUP_ROOT "/%s%s%s", path, *file == '\0' ? "" : "/", file);
    return mem_printf(CGROUP_ROOT "/%s/%s%s%s", controller, path, *file == '\0' ? "" : "/", file);
}

static int write_plain(const char *path, const char *value, struct err *reterr)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    int failure = fd < 0 ? errno : fd_write_all(fd, slice_str(value));
    if (fd >= 0)
        (void)close(fd); /* cgroup files report at write */
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "write %s to %s", value, path);
}

/* Only the machine's root cgroup may have both processes and controllers for its children. A container's root, which
 * differs from it by the file cgroup.type, needs a leaf for its processes. False: none was found. */
static bool nested_root_vacate(void)
{
    struct buf text = {0};
    const bool found = access(CGROUP_ROOT "/cgroup.type", F_OK) == 0 &&
                       host_read_file(CGROUP_ROOT "/cgroup.procs", 0, PROCESSES_BYTES_MAX, &text, NULL) == 0 &&
                       text.size > 0 && host_mkdirs(CGROUP_ROOT "/init", 0755, NULL) == 0;
    for (struct slice rest = buf_slice(&text); found && rest.size > 0;) {
        char *pid SCOPED_TEXT = mem_slice_dup(slice_cut(&rest, '\n'));
        if (strcmp(pid, "0") != 0) /* a process of another PID namespace; writing 0 would move the agent */
            (void)write_plain(CGROUP_ROOT "/init/cgroup.procs", pid, NULL); /* it may have exited */
    }
    buf_release(&text);
    return found;
}

/* Version 2 hands controllers down level by level. */
static int enable_controllers(const char *path, const char *names, struct err *reterr)
{
    char *copy SCOPED_TEXT = mem_strdup(path);
    for (int round = 0; round < VACATE_ROUNDS_MAX && nested_root_vacate(); round++)
        ;
    int root = write_plain(CGROUP_ROOT "/cgroup.subtree_control", names, reterr);
    if (root < 0)
        return root;
    for (char *at = copy;; at++) {
        if (*at != '/' && *at != '\0')
            continue;
        bool last = *at == '\0';
        *at = '\0';
        char *file SCOPED_TEXT = cgroup_path("", copy, "cgroup.subtree_control");
        int rv = last ? 0 : write_plain(file, names, reterr);
        if (rv < 0)
            return rv;
        if (last)
            return 0;
        *at = '/';
    }
}

int host_cgroup_make(const char *path, struct err *reterr)
{
    size_t count = host_cgroup_version() == 2 ? 1 : ARRAY_LEN(controllers);
    for (size_t i = 0; i < count; i++) {
        char *folder SCOPED_TEXT = cgroup_path(controllers[i], path, "");
        int rv = host_mkdirs(folder, 0755, reterr);
        if (rv < 0)
            return rv;
    }
    return host_cgroup_version() == 2 ? enable_controllers(path, "+cpu +memory +pids", reterr) : 0;
}

int host_cgroup_add_hugetlb(const char *path, struct err *reterr)
{
    char *directory SCOPED_TEXT = cgroup_path("hugetlb", path, "");
    return host_cgroup_version() == 2 ? enable_controllers(path, "+hugetlb", reterr) : host_mkdirs(directory, 0755, reterr);
}

int host_cgroup_write(const char *controller, const char *path, const char *file, const char *value, struct err *reterr)
{
    char *at SCOPED_TEXT = cgroup_path(controller, path, file);
    return write_plain(at, value, reterr);
}

int host_cgroup_read(const char *controller, const char *path, const char *file, struct buf *out, struct err *reterr)
{
    char *at SCOPED_TEXT = cgroup_path(controller, path, file);
    return host_read_file(at, 0, CGROUP_FILE_BYTES_MAX, out, reterr);
}

static int cgroup_rmdir(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    (void)at;
    if (kind == FTW_DP)
        (void)rmdir(path); /* busy ones stay; the caller tries again at its next start */
    return 0;
}

/* The runtime makes the leaves in every controller, not only in those the agent writes to. */
static void remove_in(void *arg, const char *controller)
{
    char *folder SCOPED_TEXT = mem_printf(CGROUP_ROOT "/%s/%s", controller, (const char *)arg);
    (void)nftw(folder, cgroup_rmdir, TREE_FDS_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

void host_cgroup_remove(const char *path)
{
    if (host_cgroup_version() == 2)
        remove_in((void *)path, ".");
    else
        (void)host_list(CGROUP_ROOT, remove_in, (void *)path, NULL); /* absent: nothing to remove */
}

static int cgroup_kill_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    if (kind != FTW_F || strcmp(path + at->base, "cgroup.procs") != 0)
        return 0;
    struct buf text = {0};
    if (host_read_file(path, 0, PROCESSES_BYTES_MAX, &text, NULL) == 0 && text.size > 0) {
        for (char *next = text.data, *end; *next != '\0'; next = end + (*end == '\n')) {
            long pid = strtol(next, &end, 10);
            if (end == next)
                break;
            if (pid > 1 && pid != (long)getpid())
                (void)kill((pid_t)pid, SIGKILL);
        }
    }
    buf_release(&text);
    return 0;
}

void host_cgroup_kill(const char *path)
{
    char *folder SCOPED_TEXT = cgroup_path("pids", path, "");
    (void)nftw(folder, cgroup_kill_one, TREE_FDS_MAX, FTW_PHYS | FTW_MOUNT);
}

/* --- facts --- */

static void read_line(const char *path, char *text, size_t size)
{
    struct buf content = {0};
    if (host_read_file(path, 0, size - 1, &content, NULL) == 0 && content.size > 0)
        (void)snprintf(text, size, "%.*s", (int)slice_find(buf_slice(&content), '\n'), content.data);
    buf_release(&content);
}

/* The value after `name` on a line of its own ("CapPrm:\t…", "PRETTY_NAME=…"), without quotes and spaces around. */
static bool line_value(const char *path, const char *name, char *text, size_t size)
{
    struct buf content = {0};
    bool found = false;
    if (host_read_file(path, 0, 65536, &content, NULL) == 0) {
        struct slice rest = buf_slice(&content);
        while (rest.size > 0 && !found) {
            struct slice line = slice_cut(&rest, '\n');
            if (!slice_has_prefix(line, slice_str(name)))
                continue;
            line = slice_from(line, strlen(name));
            while (line.size > 0 && strchr(" \t\"=", line.data[0]) != NULL)
                line = slice_from(line, 1);
            while (line.size > 0 && strchr(" \t\"", line.data[line.size - 1]) != NULL)
                line.size--;
            (void)snprintf(text, size, "%.*s", SLICE_ARGS(line));
            found = true;
        }
    }
    buf_release(&content);
    return found;
}

static uint64_t capabilities_of_self(void)
{
    char permitted[32] = "0", bounding[32] = "0";
    (void)line_value("/proc/self/status", "CapPrm:", permitted, sizeof permitted);
    (void)line_value("/proc/self/status", "CapBnd:", bounding, sizeof bounding);
    return strtoull(permitted, NULL, 16) & strtoull(bounding, NULL, 16);
}

/* The root cgroup of version 2 has no memory.swap.max. Since Linux 6.1 every kernel that can swap has it in the others. */
static bool has_swap_accounting(void)
{
    char own[1024];
    if (host_cgroup_version() == 1)
        return access(CGROUP_ROOT "/memory/memory.memsw.limit_in_bytes", F_OK) == 0;
    if (!line_value("/proc/self/cgroup", "0::", own, sizeof own))
        return false;
    char *limit SCOPED_TEXT = cgroup_path("", own, "memory.max"), *swap SCOPED_TEXT = cgroup_path("", own, "memory.swap.max");
    return access(access(limit, F_OK) == 0 ? swap : "/proc/swaps", F_OK) == 0;
}

static bool has_hugetlb(void)
{
    char names[256] = "";
    if (host_cgroup_version() == 1)
        return access(CGROUP_ROOT "/hugetlb/cgroup.procs", F_OK) == 0;
    read_line(CGROUP_ROOT "/cgroup.controllers", names, sizeof names);
    return strstr(names, "hugetlb") != NULL;
}

/* `name` is like "hugepages-2048kB". */
static void pool_read(void *arg, const char *name)
{
    struct host_facts *facts = arg;
    char count[32] = "0", *path SCOPED_TEXT = mem_printf(HUGE_PAGES "/%s/nr_hugepages", name);
    const uint64_t page_bytes = strtoull(name + strcspn(name, "0123456789"), NULL, 10) * 1024;
    read_line(path, count, sizeof count);
    if (page_bytes > 0 && facts->page_size_count < HOST_PAGE_SIZES_MAX)
        facts->pages[facts->page_size_count++] = (struct host_pages){page_bytes, strtoull(count, NULL, 10)};
}

/* The first namespace maps all IDs to themselves. A kernel without user namespaces lacks the file. */
static bool is_in_user_namespace(void)
{
    char line[64] = "0 0 4294967295", first[16], outside[16], count[16];
    read_line("/proc/self/uid_map", line, sizeof line);
    return sscanf(line, "%15s %15s %15s", first, outside, count) != 3 || strcmp(count, "4294967295") != 0;
}

int host_facts(const char *folder, struct host_facts *ret, struct err *reterr)
{
    struct host_facts facts = {.os_image = "Linux"};
    struct utsname name;
    struct sysinfo info;
    struct rlimit files;
    struct statvfs fs;
    if (uname(&name) != 0 || sysinfo(&info) != 0 || getrlimit(RLIMIT_NOFILE, &files) != 0)
        return err_set_errno(reterr, errno, "get the host's system information");
    if (statvfs(folder, &fs) != 0)
        return err_set_errno(reterr, errno, "get the size of the filesystem of %s", folder);
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    facts.cpu_count = cpus > 0 ? (unsigned)cpus : 1;
    facts.memory_bytes = (uint64_t)info.totalram * info.mem_unit;
    facts.swap_bytes = (uint64_t)info.totalswap * info.mem_unit;
    facts.disk_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
    facts.open_files_max = files.rlim_max;
    facts.capabilities = capabilities_of_self();
    facts.apparmor = access("/sys/kernel/security/apparmor/profiles", F_OK) == 0;
    facts.selinux = access("/sys/fs/selinux/enforce", F_OK) == 0;
    facts.in_user_namespace = is_in_user_namespace();
    facts.cgroup_v2 = host_cgroup_version() == 2;
    facts.cgroup_nested = !facts.cgroup_v2 && access(CGROUP_ROOT "/memory/tasks", F_OK) == 0 &&
                          access(CGROUP_ROOT "/memory/release_agent", F_OK) != 0; /* only the root has it */
    facts.swap_accounting = has_swap_accounting();
    facts.hugetlb = has_hugetlb();
    (void)host_list(HUGE_PAGES, pool_read, &facts, NULL); /* missing in a kernel without huge pages */
    facts.thermal_throttle = access("/sys/devices/system/cpu/cpu0/thermal_throttle", F_OK) == 0;
    (void)snprintf(facts.hostname, sizeof facts.hostname, "%.64s", name.nodename);
    (void)snprintf(facts.kernel, sizeof facts.kernel, "%.63s", name.release);
    (void)snprintf(facts.architecture, sizeof facts.architecture, "%s",
                   strcmp(name.machine, "x86_64") == 0 ? "amd64" : strcmp(name.machine, "aarch64") == 0 ? "arm64" : "");
    if (facts.architecture[0] == '\0')
        (void)snprintf(facts.architecture, sizeof facts.architecture, "%.31s", name.machine);
    (void)line_value("/etc/os-release", "PRETTY_NAME", facts.os_image, sizeof facts.os_image);
    read_line("/etc/machine-id", facts.machine_id, sizeof facts.machine_id);
    read_line("/proc/sys/kernel/random/boot_id", facts.boot_id, sizeof facts.boot_id);
    read_line("/sys/class/dmi/id/product_uuid", facts.system_uuid, sizeof facts.system_uuid);
    if (facts.system_uuid[0] == '\0')
        (void)snprintf(facts.system_uuid, sizeof facts.system_uuid, "%s", facts.machine_id);
    *ret = facts;
    return 0;
}

/* systemd raises pid_max to four million, so the limit on threads is usually the lower one. 0: unknown. */
static uint64_t tasks_max(void)
{
    char pids[32] = "", threads[32] = "";
    read_line("/proc/sys/kernel/pid_max", pids, sizeof pids);
    read_line("/proc/sys/kernel/threads-max", threads, sizeof threads);

    const uint64_t pids_max = strtoull(pids, NULL, 10), threads_max = strtoull(threads, NULL, 10);
    return threads_max > 0 ? MIN(pids_max, threads_max) : pids_max;
}

int host_usage(const char *folder, struct host_usage *ret, struct err *reterr)
{
    struct statvfs fs;
    char available[64];
    if (statvfs(folder, &fs) != 0)
        return err_set_errno(reterr, errno, "get the free space of the filesystem of %s", folder);
    if (!line_value("/proc/meminfo", "MemAvailable:", available, sizeof available))
        return err_set(reterr, ERR_IO, "/proc/meminfo has no MemAvailable");
    struct buf load = {0};
    const uint64_t pids_max = tasks_max();
    const char *tasks = host_read_file("/proc/loadavg", 0, 256, &load, NULL) == 0 ? strchr(load.data, '/') : NULL;
    uint64_t pids_used = tasks == NULL ? 0 : strtoull(tasks + 1, NULL, 10);
    buf_release(&load);
    *ret = (struct host_usage){
        .memory_available_bytes = strtoull(available, NULL, 10) * 1024,
        .inodes_free = fs.f_favail,
        .inodes_total = fs.f_files,
        .pids_free = pids_max - MIN(pids_used, pids_max),
        .pids_total = pids_max,
        .disk_free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize,
        .disk_total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize,
    };
    return 0;
}

int host_self_program(char *path, size_t size, struct err *reterr)
{
    ssize_t n = readlink("/proc/self/exe", path, size - 1);
    if (n < 0)
        return err_set_errno(reterr, errno, "find the agent's executable");
    path[n] = '\0';
    return 0;
}
