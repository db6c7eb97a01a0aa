/* The mounts of volumes below HOST_KUBELET/pods; see host_expose.h.
 *
 * Invariant: a mount point is removed only with host_detach, so no failure can delete the files of a volume. */
#include "common/base.h"
#include "nodeagent/host/host_expose.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#define LIST_BYTES_MAX ((size_t)4 * 1024 * 1024)
#define MISSING "volume %s is missing in " HOST_KUBELET "/pods"
#define CSI_PLUGIN "kubernetes.io~csi" /* the drivers mount and unmount these */
#define EMPTY_DIR_PLUGIN "kubernetes.io~empty-dir"

char *host_path_in_mounts_of(int pid, const char *root, const char *path, struct arena *arena)
{
    const size_t size = strlen(root);
    char *real = strncmp(path, root, size) == 0 && path[size] == '/' ? realpath(root, NULL) : NULL;
    char *name =
        arena_printf(arena, "/proc/%d/root%s%s", pid, real != NULL ? real : "", real != NULL ? path + size : path);
    free(real);
    return name;
}

bool host_is_same_file(const char *a, const char *b)
{
    struct statx x, y;
    return statx(AT_FDCWD, a, AT_STATX_DONT_SYNC, STATX_INO, &x) == 0 &&
           statx(AT_FDCWD, b, AT_STATX_DONT_SYNC, STATX_INO, &y) == 0 && x.stx_ino == y.stx_ino &&
           x.stx_dev_major == y.stx_dev_major && x.stx_dev_minor == y.stx_dev_minor;
}

int host_hard_link(const char *file, const char *path, struct err *reterr)
{
    if (host_is_same_file(file, path))
        return 0;
    (void)unlink(path); /* link reports what matters */
    return link(file, path) == 0 ? 0 : err_set_errno(reterr, errno, "link %s to %s", path, file);
}

/* --- withdrawing --- */

struct walk {
    const char *directory;
    bool keeps_empty_dirs;
    int status;
    struct err *reterr;
};

/* A missing directory has no entries. */
static int walk(const char *directory, bool keeps_empty_dirs, void (*each)(void *arg, const char *name),
                struct err *reterr)
{
    struct walk w = {.directory = directory, .keeps_empty_dirs = keeps_empty_dirs, .reterr = reterr};
    (void)host_list(directory, each, &w, NULL);
    return w.status;
}

static void on_mount_point(void *arg, const char *name)
{
    struct walk *w = arg;
    char *path SCOPED_TEXT = mem_printf("%s/%s", w->directory, name);
    const int rv = host_detach(path, w->reterr);
    w->status = rv < 0 ? rv : w->status;
}

static void on_plugin(void *arg, const char *name)
{
    struct walk *w = arg;
    char *path SCOPED_TEXT = mem_printf("%s/%s", w->directory, name);
    const bool stays = strcmp(name, CSI_PLUGIN) == 0 || (w->keeps_empty_dirs && strcmp(name, EMPTY_DIR_PLUGIN) == 0);
    const int rv = stays ? 0 : walk(path, false, on_mount_point, w->reterr);
    w->status = rv < 0 ? rv : w->status;
}

/* False in a process that is not among the node's mounts. */
static bool has_node_mounts(const char *root)
{
    char *own SCOPED_TEXT = mem_printf("%s/kubelet/pods", root);
    return host_is_same_file(own, HOST_KUBELET "/pods");
}

int host_expose_withdraw(const char *root, const char *uid, bool keeps_empty_dirs, struct err *reterr)
{
    char *volumes SCOPED_TEXT = mem_printf(HOST_KUBELET "/pods/%s/volumes", uid);
    return has_node_mounts(root) ? walk(volumes, keeps_empty_dirs, on_plugin, reterr) : 0;
}

static void on_empty(void *arg, const char *name)
{
    const struct walk *w = arg;
    char *path SCOPED_TEXT = mem_printf("%s/%s", w->directory, name);
    (void)rmdir(path); /* it stays while it has a CSI volume */
}

/* No mount propagates to the node's directory, so the trees that this removes there have none. */
int host_expose_remove(const char *root, const char *uid, struct err *reterr)
{
    static const char *const own[] = {"etc-hosts", "containers", "plugins", "volumeDevices"};
    char *pod SCOPED_TEXT = mem_printf("%s/kubelet/pods/%s", root, uid);
    char *volumes SCOPED_TEXT = mem_printf("%s/volumes", pod);
    int rv = host_expose_withdraw(root, uid, false, reterr);
    for (size_t i = 0; i < ARRAY_LEN(own); i++) {
        char *path SCOPED_TEXT = mem_printf("%s/%s", pod, own[i]);
        const int removed = host_remove_tree(path, reterr);
        rv = removed < 0 ? removed : rv;
    }
    (void)walk(volumes, false, on_empty, NULL);
    (void)rmdir(volumes); /* csi_records_remove removes what is left */
    (void)rmdir(pod);
    return rv;
}

static void on_pod(void *arg, const char *uid)
{
    const char *root = arg;
    struct host_stat st;
    char *directory SCOPED_TEXT = mem_printf("%s/run/%s", root, uid);
    if (host_stat(directory, &st) == ERR_NOT_FOUND)
        (void)host_expose_remove(root, uid, NULL); /* the next agent tries again */
}

void host_expose_sweep(const char *root)
{
    char *pods SCOPED_TEXT = mem_printf("%s/kubelet/pods", root);
    (void)host_list(pods, on_pod, (void *)root, NULL); /* a new node has none */
}

/* --- exposing --- */

struct exposing {
    const char *uid, *pod_directory;
    int sandbox, node_mounts;
};

/* Returns a detached copy of the mount at `source` among the pod's mounts, or an error. The copy is private, so that
 * no mount below it reaches the source. */
static int source_get(const struct exposing *e, const char *source, bool read_only, struct err *reterr)
{
    struct mount_attr attributes = {.attr_set = read_only ? MOUNT_ATTR_RDONLY : 0, .propagation = MS_PRIVATE};
    int rv = host_memory_join(e->sandbox, reterr);
    if (rv < 0)
        return rv;
    const int tree = open_tree(AT_FDCWD, source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0)
        rv = err_set_errno(reterr, errno, "clone the mount of %s", source);
    if (setns(e->node_mounts, CLONE_NEWNS) != 0)
        rv = err_set_errno(reterr, errno, "return to the node's mount namespace");
    if (rv < 0)
        scoped_fd_close(&tree);
    return rv < 0 ? rv : tree;
}

/* A failure leaves no empty target, with which a backup would succeed without the data. An earlier mount goes only
 * once its successor is at hand, because it may be the last one of a volume in memory. */
static int volume_expose(const struct exposing *e, const struct json *volume, struct err *reterr)
{
    const char *name = json_string_at(volume, "name").data, *source = json_string_at(volume, "source").data;
    struct slice below = json_string_at(volume, "target");
    if (name == NULL || source == NULL || below.size == 0)
        return err_set(reterr, ERR_CORRUPT, HOST_EXPOSED ".json has an invalid format");
    char *target SCOPED_TEXT = mem_printf(HOST_KUBELET "/pods/%s/volumes/%s", e->uid, below.data);
    char *plugin SCOPED_TEXT = mem_slice_dup(slice_of(target, (size_t)(strrchr(target, '/') - target)));
    const int tree SCOPED_FD = source_get(e, source, json_bool_at(volume, "readOnly", false), reterr);
    if (tree < 0) {
        (void)rmdir(target); /* it stays if it is mounted */
        return err_wrap(reterr, tree, MISSING, name);
    }

    (void)host_detach(target, NULL); /* an earlier sandbox may have left it; the new mount covers it */
    int rv = host_mkdirs(plugin, (unsigned)json_int_at(volume, "mode", 0750), reterr);
    if (rv == 0)
        rv = host_mkdirs(target, 0750, reterr);
    if (rv == 0 && move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        rv = err_set_errno(reterr, errno, "mount %s", target);
    if (rv < 0)
        (void)host_detach(target, NULL);
    return rv < 0 ? err_wrap(reterr, rv, MISSING, name) : 0;
}

/* Otherwise the first container that uses such a volume would mount it, over the directory that is exposed here. */
static int memory_mount(const struct exposing *e, struct err *reterr)
{
    int rv = host_memory_join(e->sandbox, reterr);
    if (rv == 0)
        rv = host_memory_volumes_mount(e->pod_directory, reterr);
    if (setns(e->node_mounts, CLONE_NEWNS) != 0)
        rv = err_set_errno(reterr, errno, "return to the node's mount namespace");
    return rv;
}

int host_expose(const char *pod_directory, int sandbox, struct err *reterr)
{
    struct json *list = NULL;
    char *file SCOPED_TEXT = mem_printf("%s/" HOST_EXPOSED ".json", pod_directory);
    if (access(file, F_OK) != 0)
        return 0;
    const int node_mounts SCOPED_FD = host_machine_mounts(reterr);
    const struct exposing e = {.uid = strrchr(pod_directory, '/') + 1,
                               .pod_directory = pod_directory,
                               .sandbox = sandbox,
                               .node_mounts = node_mounts};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = node_mounts < 0 ? node_mounts : memory_mount(&e, reterr);
    if (rv == 0)
        rv = host_list_read(pod_directory, HOST_EXPOSED, LIST_BYTES_MAX, d, &list, reterr);
    (void)unlink(file); /* the agent lists again what is missing */
    for (struct json_iterator at = json_iterate(list); json_next(&at);) {
        const int exposed = volume_expose(&e, at.value, reterr);
        rv = exposed < 0 ? exposed : rv;
    }
    return rv;
}

int host_expose_main(int argc, char **argv)
{
    struct err err;
    if (argc != 3 || argv[1][0] != '/')
        return 2;
    if (host_expose(argv[1], (int)strtol(argv[2], NULL, 10), &err) < 0)
        (void)fprintf(stderr, "%s\n", err.message);
    return 0;
}
