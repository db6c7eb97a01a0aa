/* Removes mounts that may be peers of the host's, or have such mounts on or below them; see host.h.
 *
 * Any mount that a privileged container can reach is of that kind, and a plain unmount would unmount the same on the
 * host. But when a mount point is removed, the kernel detaches its mounts in all other namespaces, and that never
 * propagates. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"
#include "nodeagent/host/host_linux_parts.h"

#define STACKED_MOUNTS_MAX 16

bool host_unmount_top(const char *path)
{
    return mount("none", path, NULL, MS_REC | MS_SLAVE, NULL) == 0 && umount2(path, MNT_DETACH) == 0;
}

/* A mount point cannot be removed while any mount of the caller's namespace is on it, also through another path. */
static bool enter_empty_namespace(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
           mount("none", "/proc", "tmpfs", 0, NULL) == 0 && chdir("/proc") == 0 &&
           syscall(SYS_pivot_root, ".", ".") == 0 && umount2(".", MNT_DETACH) == 0;
}

/* This and the next function return 0 or an errno value. */
static int remove_at(int directory, const char *name)
{
    if (unlinkat(directory, name, AT_REMOVEDIR) == 0 || (errno == ENOTDIR && unlinkat(directory, name, 0) == 0))
        return 0;
    return errno == ENOENT ? 0 : errno;
}

static int remove_from_outside(int directory, const char *name)
{
    int status = 0;
    const pid_t child = fork();
    if (child == 0)
        _exit(enter_empty_namespace() ? remove_at(directory, name) : errno);
    if (child < 0 || waitpid(child, &status, 0) != child)
        return errno;
    return WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
}

int host_detach(const char *mount_point, struct err *reterr)
{
    const char *slash = strrchr(mount_point, '/'), *name = slash == NULL ? mount_point : slash + 1;
    char *parent SCOPED_TEXT = mem_printf("%.*s.", (int)(name - mount_point), mount_point);
    const int directory SCOPED_FD = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return errno == ENOENT ? 0 : err_set_errno(reterr, errno, "open %s", parent);

    int failure = remove_at(directory, name);
    if (failure == EBUSY)
        failure = remove_from_outside(directory, name);
    if (failure != ENOTEMPTY && failure != EROFS && failure != EINVAL)
        return failure == 0 ? 0 : err_set_errno(reterr, failure, "detach %s", mount_point);

    /* The mount point has files, its disk is read-only, or the root is an initramfs, which pivot_root refuses. */
    for (int i = 0; i < STACKED_MOUNTS_MAX && host_is_mount_root(mount_point) && host_unmount_top(mount_point); i++)
        continue;
    if (host_is_mount_root(mount_point))
        return err_set_errno(reterr, EBUSY, "unmount %s", mount_point);
    (void)remove_at(directory, name); /* it may stay */
    return 0;
}
