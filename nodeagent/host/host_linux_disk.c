/* `nodeagent disk` (host.h) mounts the block device of a local volume for one pod, and formats it first if it is
 * empty. Pods that share the device share the kernel's file system, each through a mount of its own.
 * `nodeagent grow` enlarges that file system. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"
#include "nodeagent/host/host_linux_parts.h"

#define BLKID_FOUND_NOTHING 2
#define FSCK_REPAIRED 1
#define FSCK_LEFT_ERRORS 4

/* Returns the program's exit code, or -1. */
static int run_with(const char *const *argv, const posix_spawn_file_actions_t *files, const posix_spawnattr_t *options)
{
    pid_t pid;
    int status = 0;
    const int rv = posix_spawnp(&pid, argv[0], files, options, (char *const *)argv, environ);
    if (rv != 0)
        (void)fprintf(stderr, "cannot run %s: is it installed? (%s)\n", argv[0], strerror(rv));
    return rv == 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int run(const char *const *argv) { return run_with(argv, NULL, NULL); }

/* The program outlives this helper, whose process group is killed at a timeout or with its pod. It keeps `lock`, so the
 * next helper waits for it. These calls fail only without memory. */
static int run_to_end(const char *const *argv, int lock)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t options;
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, lock, lock);
    (void)posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    (void)posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
    (void)posix_spawnattr_init(&options);
    (void)posix_spawnattr_setflags(&options, POSIX_SPAWN_SETSID);

    const int code = run_with(argv, &files, &options);
    (void)posix_spawnattr_destroy(&options);
    (void)posix_spawn_file_actions_destroy(&files);
    return code;
}

static bool is_unused(const char *device)
{
    const int fd SCOPED_FD = open(device, O_RDONLY | O_EXCL | O_CLOEXEC);
    return fd >= 0;
}

/* The kernel would write to a file system that is marked as damaged. A check that cannot run prevents no mount. */
static bool repair(const char *device, int lock)
{
    const int code = is_unused(device) ? run_to_end((const char *[]){"fsck", "-a", device, NULL}, lock) : 0;
    if (code == FSCK_LEFT_ERRORS)
        (void)fprintf(stderr, "%s has errors that fsck -a does not repair: run fsck on the node\n", device);
    else if (code == FSCK_REPAIRED)
        (void)fprintf(stderr, "fsck -a has repaired %s\n", device);
    else if (code > 0)
        (void)fprintf(stderr, "fsck -a %s exited with code %d\n", device, code);
    return code != FSCK_LEFT_ERRORS;
}

/* blkid also finds partition tables, RAID members and encrypted volumes, which must stay. */
static bool format_or_repair(const char *device, const char *type, bool read_only)
{
    char first;
    /* The lock keeps two pods from formatting at once. blkid reports an unreadable device as empty, too. */
    int fd SCOPED_FD = open(device, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) != 0 || read(fd, &first, 1) != 1) {
        (void)fprintf(stderr, "cannot read %s: %s\n", device, strerror(errno));
        return false;
    }
    const int found =
        run((const char *[]){"blkid", "--probe", "--no-part-details", "--match-tag", "none", device, NULL});
    if (found != BLKID_FOUND_NOTHING)
        return found == 0 && (read_only || repair(device, fd));
    if (read_only) {
        (void)fprintf(stderr, "%s has no file system, and a read-only volume is not formatted\n", device);
        return false;
    }
    SCOPED_TEXT char *program = mem_printf("mkfs.%s", type);
    const bool is_ext = strncmp(type, "ext", 3) == 0; /* a volume has no blocks that are reserved for root */
    const int made = is_ext ? run((const char *[]){program, "-q", "-F", "-m0", device, NULL})
                            : run((const char *[]){program, device, NULL});
    return made == 0;
}

static bool disk_mount(const char *device, const char *type, const char *options, const char *target)
{
    return run((const char *[]){"mount", "--no-mtab", "-t", type, "-o", *options == '\0' ? "defaults" : options, device,
                                target, NULL}) == 0;
}

/* grow DEVICE TYPE OPTIONS TARGET: the programs need a mount that they can see, and the pods' are in other namespaces. */
int host_grow_main(int argc, char **argv)
{
    struct err err;
    if (argc != 5 || argv[1][0] != '/')
        return 2;
    const char *device = argv[1], *type = argv[2], *target = argv[4];
    struct host_stat st = {0};
    if (host_stat(device, &st) == 0 && st.is_folder) /* a directory has nothing to grow */
        return 0;

    if (!st.is_block) { /* its mount point would make the volume count as a disk */
        (void)fprintf(stderr, "it cannot be read, or is not a block device\n");
        return 1;
    }

    const char *const *program = strncmp(type, "ext", 3) == 0 ? (const char *[]){"resize2fs", device, NULL}
                                 : strcmp(type, "xfs") == 0   ? (const char *[]){"xfs_growfs", "-d", target, NULL}
                                 : strcmp(type, "btrfs") == 0
                                     ? (const char *[]){"btrfs", "filesystem", "resize", "max", target, NULL}
                                     : NULL;
    if (program == NULL)
        (void)err_set(&err, ERR_INVALID, "only ext3, ext4, xfs and btrfs can grow, not %s", type);
    if (program == NULL || host_mount_prepare(0, target, &err) < 0) {
        (void)fprintf(stderr, "%s\n", err.message);
        return 1;
    }
    return (host_is_mount_point(target) || disk_mount(device, type, argv[3], target)) && run(program) == 0 ? 0 : 1;
}

/* disk PID DEVICE TYPE rw|ro OPTIONS TARGET [GID always|once] */
int host_disk_main(int argc, char **argv)
{
    struct err err;
    if ((argc != 7 && argc != 9) || argv[2][0] != '/')
        return 2;
    const char *device = argv[2], *type = argv[3];
    char *target = argv[6];
    if (host_mount_prepare((int)strtol(argv[1], NULL, 10), target, &err) < 0) {
        (void)fprintf(stderr, "%s\n", err.message);
        return 1;
    }
    if (!host_is_mount_point(target) &&
        (!format_or_repair(device, type, strcmp(argv[4], "ro") == 0) || !disk_mount(device, type, argv[5], target)))
        return 1;
    return argc == 7 ? 0 : host_own_main(4, (char *[]){argv[0], argv[7], argv[8], target, NULL});
}
