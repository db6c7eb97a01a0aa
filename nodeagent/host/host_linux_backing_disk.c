/* Creates and mounts a node's ext4 image; see backing_disk.h. host_linux_mounts.c calls it before the loop runs. */
#include "common/base.h"
#include "nodeagent/host/backing_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <poll.h>
#include <linux/magic.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#define IMAGE_FILE "containers.ext4"
#define IMAGE_BYTES_MAX ((uint64_t)64 << 30)
#define MKFS "/sbin/mkfs.ext4"
#define RELEASE_WAIT_MS 60000
#define RELEASE_POLL_MS 20
#define ATTACH_TRIES_MAX 256 /* other nodes compete for the same free device */

static int image_format(const char *path, struct err *reterr)
{
    const char *const argv[] = {
        MKFS, "-qF", "-m0", "-Jsize=16", "-Osparse_super2,^resize_inode", "-Elazy_itable_init,lazy_journal_init",
        path, NULL};
    pid_t pid;
    int status = 0;
    const int failure = posix_spawn(&pid, MKFS, NULL, NULL, (char *const *)argv, environ);
    if (failure != 0)
        return err_set_errno(reterr, failure, "run " MKFS " of the package e2fsprogs");
    return waitpid(pid, &status, 0) == pid && status == 0 ? 0 : err_set(reterr, ERR_IO, MKFS " failed");
}

/* The image gets its name only when it is complete. */
static int image_make(const char *image, struct err *reterr)
{
    struct statfs fs;
    char *part SCOPED_TEXT = mem_printf("%s.part", image);
    (void)unlink(part); /* the mkfs of a killed agent may still write to it */
    const int fd SCOPED_FD = open(part, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fstatfs(fd, &fs) != 0 ||
        ftruncate(fd, (off_t)MIN((uint64_t)fs.f_blocks * (uint64_t)fs.f_frsize, IMAGE_BYTES_MAX)) != 0)
        return err_set_errno(reterr, errno, "create %s", part);

    const int rv = image_format(part, reterr);
    return rv < 0 || rename(part, image) == 0 ? rv : err_set_errno(reterr, errno, "rename %s", part);
}

/* Two mounts through different devices would corrupt the image. The loop device inherits this lock, and holds it until
 * the last mount is gone. */
static int image_lock(int fd, struct err *reterr)
{
    const int64_t deadline_ms = monotonic_ms() + RELEASE_WAIT_MS;
    while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK || monotonic_ms() > deadline_ms)
            return err_set_errno(reterr, errno, "lock " IMAGE_FILE ", which earlier containers may still use");
        (void)poll(NULL, 0, RELEASE_POLL_MS);
    }
    return 0;
}

/* A container's /dev lacks the devices that the kernel has added since its start. */
static int loop_open(int number)
{
    char *path SCOPED_TEXT = mem_printf("/dev/loop%d", number);
    char *numbers SCOPED_TEXT = mem_printf("/sys/block/loop%d/dev", number);
    SCOPED(buf_release) struct buf text = {0};
    if (access(path, F_OK) != 0 && host_read_file(numbers, 0, 32, &text, NULL) == 0 && text.size > 0) {
        char *colon;
        const unsigned first = (unsigned)strtoul(text.data, &colon, 10);
        (void)mknod(path, S_IFBLK | 0600, makedev(first, (unsigned)strtoul(colon + 1, NULL, 10))); /* open reports it */
    }
    return open(path, O_RDWR | O_CLOEXEC);
}

static int loop_mount(int image_fd, const char *target, struct err *reterr)
{
    const struct loop_config config = {.fd = (unsigned)image_fd, .info.lo_flags = LO_FLAGS_AUTOCLEAR};
    const int control SCOPED_FD = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    if (control < 0)
        return err_set_errno(reterr, errno, "open /dev/loop-control");

    for (int tries = 0; tries < ATTACH_TRIES_MAX; tries++) {
        const int number = ioctl(control, LOOP_CTL_GET_FREE);
        const int device SCOPED_FD = number < 0 ? -1 : loop_open(number);
        if (device >= 0 && ioctl(device, LOOP_CONFIGURE, &config) == 0) {
            char *path SCOPED_TEXT = mem_printf("/dev/loop%d", number);
            return mount(path, target, "ext4", 0, "discard,noinit_itable") == 0 /* both keep the file sparse */
                       ? 0
                       : err_set_errno(reterr, errno, "mount " IMAGE_FILE);
        }
        if (errno != EBUSY && errno != ENXIO)
            return err_set_errno(reterr, errno, "set up a loop device");
    }
    return err_set(reterr, ERR_UNAVAILABLE, "no loop device is free");
}

static int directory_bind(const char *disk, const char *root, const char *name, struct err *reterr)
{
    char *from SCOPED_TEXT = mem_printf("%s/%s", disk, name), *to SCOPED_TEXT = mem_printf("%s/%s", root, name);
    int rv = host_mkdirs(from, 0700, reterr);
    if (rv == 0)
        rv = host_mkdirs(to, 0700, reterr);
    if (rv == 0 && mount(from, to, NULL, MS_BIND, NULL) != 0)
        rv = err_set_errno(reterr, errno, "mount %s", to);
    return rv;
}

static int image_mount(const char *image, const char *root, struct err *reterr)
{
    char *disk SCOPED_TEXT = mem_printf("%s.mount", image);
    const int fd SCOPED_FD = open(image, O_RDWR | O_CLOEXEC);
    int rv = fd < 0 ? err_set_errno(reterr, errno, "open %s", image) : image_lock(fd, reterr);
    if (rv == 0)
        rv = host_mkdirs(disk, 0700, reterr);
    if (rv == 0)
        rv = loop_mount(fd, disk, reterr);

    if (rv == 0)
        rv = directory_bind(disk, root, "layers", reterr);
    if (rv == 0)
        rv = directory_bind(disk, root, "run", reterr);
    (void)umount2(disk, MNT_DETACH); /* the bind mounts keep the file system */
    (void)rmdir(disk);
    return rv;
}

/* An administrator may have put `run` on another disk. */
static bool is_on_overlayfs(const char *root)
{
    struct statfs fs;
    char *run SCOPED_TEXT = mem_printf("%s/run", root);
    return (statfs(run, &fs) == 0 || statfs(root, &fs) == 0) && fs.f_type == OVERLAYFS_SUPER_MAGIC;
}

int host_backing_disk_mount(const char *root, struct err *reterr)
{
    char *image SCOPED_TEXT = mem_printf("%s/" IMAGE_FILE, root);
    const bool is_absent = access(image, F_OK) != 0 && errno == ENOENT;
    if (is_absent && !is_on_overlayfs(root))
        return 0;

    int rv = is_absent ? image_make(image, reterr) : 0;
    if (rv == 0)
        rv = image_mount(image, root, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "containers need an ext4 image, or a directory that is not on overlayfs");
}
