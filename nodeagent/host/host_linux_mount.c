/* `nodeagent mount` (host.h) mounts a network filesystem for one pod. Like the pod's tmpfs, it is in the mount
 * namespace of the sandbox's shim, so it disappears with the pod and no other pod keeps it alive. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"

/* Enters a throwaway mount namespace, to test whether the mount works. */
static int mounts_try(struct err *reterr)
{
    if (unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0)
        return 0;
    return err_set_errno(reterr, errno, "create a mount namespace");
}

bool host_is_mount_point(const char *path)
{
    struct stat here, above;
    char *parent = mem_printf("%s/..", path);
    bool is = stat(path, &here) == 0 && stat(parent, &above) == 0 && here.st_dev != above.st_dev;
    mem_free(parent);
    return is;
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
    char *program = mem_printf("mount.%s", argv[2]);
    const char *command[] = {program, argv[3], target, "-o", argv[4], NULL};
    (void)execvp(program, (char *const *)command);
    (void)fprintf(stderr, "cannot run %s: is it installed? (%s)\n", program, strerror(errno));
    mem_free(program);
    return 1;
}
