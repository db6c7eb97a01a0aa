/* User namespaces for pods with hostUsers: false. The pod's UIDs map to unprivileged host UIDs. The shim calls this.
 *
 *   files on disk, in layers and volumes     0 … 65535
 *   files as the pod sees them               0 … 65535, through ID-mapped mounts
 *   the pod's processes, seen from the host  BASE … BASE+65535
 *
 * Such a pod cannot enter the agent's directories. So its mount sources are staged in a separate directory, which
 * exists only in the shim's mount namespace. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/mem.h"

#define LIST_BYTES_MAX (1024 * 1024)

static int map_write(int pid, const char *file, const char *map)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/%s", pid, file); /* fits */
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    int rv = fd < 0 || write(fd, map, strlen(map)) < 0 ? -errno : 0;
    if (fd >= 0)
        (void)close(fd); /* errors are reported by write */
    return rv;
}

/* A descriptor keeps a namespace alive, so the process that created it can exit immediately. */
int host_users_open(int64_t base, struct err *reterr)
{
    char map[64], path[64];
    int ready[2], fd = -1, rv = 0;
    if (pipe2(ready, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "create a pipe");
    pid_t pid = fork();
    if (pid == 0) {
        char ok = unshare(CLONE_NEWUSER) == 0;
        (void)!write(ready[1], &ok, 1);
        for (;;)
            (void)pause();
    }
    char ok = 0;
    (void)close(ready[1]);
    if (pid < 0 || read(ready[0], &ok, 1) != 1 || !ok)
        rv = err_set(reterr, ERR_UNAVAILABLE, "the host's kernel cannot create user namespaces");
    (void)close(ready[0]);
    (void)snprintf(map, sizeof map, "0 %lld %d", (long long)base, HOST_USERS); /* both fit */
    (void)snprintf(path, sizeof path, "/proc/%d/ns/user", (int)pid);
    if (rv == 0 && ((rv = map_write(pid, "uid_map", map)) < 0 || (rv = map_write(pid, "gid_map", map)) < 0))
        rv = err_set_errno(reterr, -rv, "map users");
    if (rv == 0 && (fd = open(path, O_RDONLY | O_CLOEXEC)) < 0)
        rv = err_set_errno(reterr, errno, "open %s", path);
    if (pid > 0) {
        (void)kill(pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
    }
    return rv < 0 ? rv : fd;
}

int64_t host_users_of(int pid)
{
    char path[64];
    SCOPED(buf_release) struct buf text = {0};
    long long inner = 0, base = 0;
    (void)snprintf(path, sizeof path, "/proc/%d/uid_map", pid); /* fits */
    if (host_read_file(path, 0, 4096, &text, NULL) < 0 ||
        text.size == 0 /* gone */
        /* The kernel writes it. NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion) */
        || sscanf(text.data, "%lld %lld", &inner, &base) != 2)
        base = 0;
    return base;
}

/* Returns a detached copy of the mounts at `path`, ID-mapped with the namespace `users`; -1: not mapped. */
static int tree_get(const char *path, int users, struct err *reterr)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP, .userns_fd = (unsigned)MAX(users, 0)};
    int tree = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
    if (tree < 0)
        return err_set_errno(reterr, errno, "look at %s", path);
    if (users < 0 || mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &attributes, sizeof attributes) == 0)
        return tree;
    int number = errno;
    (void)close(tree);
    return number == EINVAL
               ? err_set(reterr, ERR_INVALID,
                         "%s is on a filesystem without ID-mapped mounts, which hostUsers false requires", path)
               : err_set_errno(reterr, number, "create an ID-mapped mount of %s", path);
}

static int tree_put(int tree, const char *target, struct err *reterr)
{
    struct stat st;
    int rv = fstat(tree, &st) != 0 ? err_set_errno(reterr, errno, "look at %s", target) : 0;
    if (rv == 0)
        rv = S_ISDIR(st.st_mode) ? host_mkdirs(target, 0755, reterr)
                                 : host_write_file(target, (struct slice){0}, 0644, reterr);
    if (rv == 0 && move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        rv = err_set_errno(reterr, errno, "mount at %s", target);
    (void)close(tree);
    return rv;
}

int host_users_map(const char *from, const char *to, int users, struct err *reterr)
{
    int tree = tree_get(from, users, reterr);
    return tree < 0 ? tree : tree_put(tree, to, reterr);
}

/* Opens all sources first, because the staging mount may hide one of them. */
int host_users_stage(const char *directory, int users, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    size_t count = 0;
    SCOPED_TEXT char *file = mem_printf("%s/" HOST_STAGED ".json", directory),
                     *root = mem_printf("%s/rootfs", directory);
    int rv = host_list_read(directory, HOST_STAGED, LIST_BYTES_MAX, d, &list, reterr);
    int *trees = mem_alloc((json_size(list) + 1) * sizeof *trees);
    if (rv == 0 && (rv = tree_get(root, -1, reterr)) >= 0)
        trees[count++] = rv;
    for (struct json_iterator at = json_iterate(list); rv >= 0 && json_next(&at);) {
        const char *source = json_string(json_get(at.value, "source")).data;
        const bool mapped = json_bool_at(at.value, "mapped", false);
        rv = source == NULL ? err_set(reterr, ERR_CORRUPT, "%s has an invalid format", file)
                            : tree_get(source, mapped ? users : -1, reterr);
        if (rv >= 0)
            trees[count++] = rv;
    }
    if (rv >= 0)
        rv = mount("tmpfs", HOST_STAGE, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755") == 0
                 ? 0
                 : err_set_errno(reterr, errno, "mount at " HOST_STAGE);
    for (size_t i = 0; i < count; i++) {
        SCOPED_TEXT char *target = i == 0 ? mem_strdup(HOST_STAGE "/rootfs") : mem_printf(HOST_STAGE "/%zu", i - 1);
        if (rv == 0)
            rv = tree_put(trees[i], target, reterr);
        else
            (void)close(trees[i]);
    }
    mem_free(trees);
    return rv;
}

/* The copy of a Bidirectional volume is a peer of the host's mount, whose children would be unmounted too. */
void host_users_unstage(void) { (void)host_unmount_top(HOST_STAGE); /* otherwise it goes with the shim */ }
