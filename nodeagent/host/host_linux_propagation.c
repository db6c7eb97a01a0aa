/* Mount propagation among the containers of a pod; see host_propagation.h. */
#include "common/base.h"
#include "nodeagent/host/host_propagation.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"
#include "nodeagent/host/host_volumes.h"

static int tree_copy(const char *path)
{
    return open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
}

/* The copy first becomes a slave. So nothing that a container mounts stays in the volume after the pod has ended. */
int host_propagation_share(const char *source, const char *target, struct err *reterr)
{
    if (host_entry_at(target) == HOST_ENTRY_MOUNT)
        return 0;
    const int rv = host_mkdirs(target, 0700, reterr);
    if (rv < 0)
        return rv;

    struct mount_attr slave = {.propagation = MS_SLAVE}, shared = {.propagation = MS_SHARED};
    const int tree SCOPED_FD = tree_copy(source);
    if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &slave, sizeof slave) != 0 ||
        mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &shared, sizeof shared) != 0 ||
        move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        return err_set_errno(reterr, errno, "create a shared mount of %s", source);
    return 0;
}

int host_propagation_unshare(const char *pod_directory, struct err *reterr)
{
    char *volumes SCOPED_TEXT = pod_directory == NULL ? NULL : mem_printf("%s/" HOST_PROPAGATION, pod_directory);
    const int peers SCOPED_FD = volumes == NULL ? -1 : tree_copy(volumes);
    if (volumes != NULL && peers < 0 && errno != ENOENT)
        return err_set_errno(reterr, errno, "clone the mounts at %s", volumes);

    if (unshare(CLONE_NEWNS) != 0 || mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
        return err_set_errno(reterr, errno, "create a mount namespace");
    if (peers >= 0 && move_mount(peers, "", AT_FDCWD, volumes, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        return err_set_errno(reterr, errno, "mount %s", volumes);
    return 0;
}
