/* `nodeagent mount` (host.h) mounts a network filesystem for one pod. Like the pod's tmpfs, it is in the mount
 * namespace of the sandbox's shim, so it disappears with the pod and no other pod keeps it alive. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/mem.h"
#include "nodeagent/host/host_linux_parts.h"
#include "nodeagent/host/host_volumes.h"

/* Enters a throwaway mount namespace, to test whether the mount works. It has a copy of every mount of the node.
 * Unmounts must propagate to those, or a CSI driver would disconnect a disk whose file system is still alive here. */
static int mounts_try(struct err *reterr)
{
    if (unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) == 0)
        return 0;
    return err_set_errno(reterr, errno, "create a mount namespace");
}

bool host_is_mount_point(const char *path)
{
    struct stat here, above;
    SCOPED_TEXT char *parent = mem_printf("%s/..", path);
    return stat(path, &here) == 0 && stat(parent, &above) == 0 && here.st_dev != above.st_dev;
}

enum host_entry host_entry_at(const char *path)
{
    const char *slash = strrchr(path, '/');
    ASSERT(slash != NULL);
    char *above SCOPED_TEXT = mem_slice_dup(slice_of(path, (size_t)(slash - path) + 1));
    const struct open_how how = {.flags = O_PATH | O_NOFOLLOW | O_CLOEXEC, .resolve = RESOLVE_NO_XDEV};

    const int parent SCOPED_FD = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const int entry SCOPED_FD = parent < 0 ? -1 : (int)syscall(SYS_openat2, parent, slash + 1, &how, sizeof how);
    if (entry >= 0)
        return HOST_ENTRY_PLAIN;
    if (errno == EXDEV)
        return HOST_ENTRY_MOUNT;
    return errno == ENOENT ? HOST_ENTRY_ABSENT : HOST_ENTRY_UNKNOWN;
}

int host_mount_prepare(int sandbox, const char *target, struct err *reterr)
{
    const int rv = sandbox > 0 ? host_memory_join(sandbox, reterr) : mounts_try(reterr);
    return rv < 0 ? rv : host_mkdirs(target, 0755, reterr);
}

/* mount PID TYPE SOURCE OPTIONS TARGET: runs mount.TYPE, which handles the details of the type. */
int host_mount_main(int argc, char **argv)
{
    struct err err;
    if (argc != 6 || argv[3][0] == '-')
        return 2;
    const char *target = argv[5];
    if (host_mount_prepare((int)strtol(argv[1], NULL, 10), target, &err) < 0) {
        (void)fprintf(stderr, "%s\n", err.message);
        return 1;
    }
    if (host_is_mount_point(target))
        return 0;
    SCOPED_TEXT char *program = mem_printf("mount.%s", argv[2]);
    const char *command[] = {program, argv[3], target, "-o", argv[4], NULL};
    (void)execvp(program, (char *const *)command);
    (void)fprintf(stderr, "cannot run %s: is it installed? (%s)\n", program, strerror(errno));
    return 1;
}
