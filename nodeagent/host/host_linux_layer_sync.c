/* Records which unpacked layers a crash of the host may damage.
 *
 * A pod does not wait until its layers are on disk. Instead, a new layer's directory has an attribute with the boot's
 * ID, which the helper `sync-layers` removes after a sync. An attribute from another boot means that no sync happened. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/xattr.h>

#include "nodeagent/host/host_linux_parts.h"

#define BOOT_ID_FILE "/proc/sys/kernel/random/boot_id"
#define BOOT_ID_MAX 64

int host_layer_mark_unsynced(const char *directory, struct err *reterr)
{
    SCOPED_FD const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "open %s", directory);
    SCOPED(buf_release) struct buf boot = {0};
    int rv = host_read_file(BOOT_ID_FILE, 0, BOOT_ID_MAX, &boot, reterr);
    /* The attribute must reach the disk before the rename that publishes the layer. */
    if (rv == 0 && (fsetxattr(fd, HOST_UNSYNCED_ATTRIBUTE, boot.data, boot.size, 0) != 0 || fsync(fd) != 0))
        rv = err_set_errno(reterr, errno, "mark %s as not synced", directory);
    return rv;
}

int host_sync_filesystem(const char *directory, struct err *reterr)
{
    SCOPED_FD const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && syncfs(fd) == 0 ? 0 : err_set_errno(reterr, errno, "sync %s", directory);
}

enum host_layer_state host_layer_state(const char *directory)
{
    char marked[BOOT_ID_MAX];
    struct buf boot = {0};
    const ssize_t size = lgetxattr(directory, HOST_UNSYNCED_ATTRIBUTE, marked, sizeof marked);
    if (size < 0)
        return HOST_LAYER_SYNCED;
    const bool is_of_this_boot = host_read_file(BOOT_ID_FILE, 0, BOOT_ID_MAX, &boot, NULL) == 0 &&
                                 slice_equal(buf_slice(&boot), slice_of(marked, (size_t)size));
    buf_release(&boot);
    return is_of_this_boot ? HOST_LAYER_UNSYNCED : HOST_LAYER_UNRELIABLE;
}

/* A descriptor follows its directory through a rename, so a layer that is unpacked again meanwhile keeps its mark. */
int host_sync_layers_main(int argc, char **argv)
{
    struct err err;
    int status = 0;
    for (int i = 1; i < argc; i++) {
        SCOPED_FD const int fd = open(argv[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0 && errno == ENOENT) /* the collector has removed it */
            continue;
        if (fd < 0 || syncfs(fd) != 0 || (fremovexattr(fd, HOST_UNSYNCED_ATTRIBUTE) != 0 && errno != ENODATA)) {
            (void)err_set_errno(&err, errno, "sync %s", argv[i]);
            (void)fprintf(stderr, "%s\n", err.message);
            status = 1;
        }
    }
    return status;
}
