/* Removes a mount that is a peer of one of the host's; see host_detach in host.h.
 *
 * Unmounting it, or anything on or below it, would unmount the same on the host. Making it a slave first does not
 * suffice, because no path reaches a mount that another one covers. But when a mount point is removed, the kernel
 * detaches its mounts in all other namespaces, and that never propagates. */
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

/* A mount point cannot be removed while any mount of the caller's namespace is on it, also through another path. */
static bool enter_empty_namespace(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
           mount("none", "/proc", "tmpfs", 0, NULL) == 0 && chdir("/proc") == 0 &&
           syscall(SYS_pivot_root, ".", ".") == 0 && umount2(".", MNT_DETACH) == 0;
}

static bool remove_at(int directory, const char *name)
{
    return unlinkat(directory, name, AT_REMOVEDIR) == 0 || (errno == ENOTDIR && unlinkat(directory, name, 0) == 0) ||
           errno == ENOENT;
}

int host_detach(const char *mount_point, struct err *reterr)
{
    const char *name = strrchr(mount_point, '/');
    ASSERT(name != NULL);
    char *parent SCOPED_TEXT = mem_slice_dup(slice_of(mount_point, (size_t)(name - mount_point)));
    const int directory SCOPED_FD = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return errno == ENOENT ? 0 : err_set_errno(reterr, errno, "open %s", parent);

    int status = 0;
    const pid_t child = fork();
    if (child == 0)
        _exit(enter_empty_namespace() && remove_at(directory, name + 1) ? 0 : errno);
    if (child < 0 || waitpid(child, &status, 0) != child)
        return err_set_errno(reterr, errno, "detach %s", mount_point);
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
        return err_set_errno(reterr, WIFEXITED(status) ? WEXITSTATUS(status) : EINTR, "detach %s", mount_point);
    return 0;
}
