/* What /proc/self/mountinfo says about the mount that a path is on (see host.h). Unlike statvfs(3), this sends no
 * request to the filesystem, so a network volume whose server is down does not block the agent.
 *
 *   36 35 98:0 / /mnt rw,nosuid shared:1 - ext4 /dev/sda rw */
#include "common/base.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/mountinfo.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#define MOUNTS_BYTES_MAX ((size_t)16 * 1024 * 1024)
#define FIELDS_BEFORE_OPTIONS 5
#define IN_VOLUME_PATHS "/kubernetes.io" /* where volumes are staged or published */

/* Returns the mount's line, starting at its options; empty if there is none. Fills `table` if it is empty. */
static struct slice mount_find(const char *path, struct buf *table)
{
    struct statx st;
    if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_MNT_ID, &st) != 0 ||
        (table->size == 0 && host_read_file("/proc/self/mountinfo", 0, MOUNTS_BYTES_MAX, table, NULL) < 0))
        return (struct slice){0};
    for (struct slice rest = buf_slice(table); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        if (strtoull(line.data, NULL, 10) != st.stx_mnt_id)
            continue;
        for (int i = 0; i < FIELDS_BEFORE_OPTIONS; i++)
            (void)slice_cut(&line, ' ');
        return line;
    }
    return (struct slice){0};
}

bool host_mount_is_shared(const char *path)
{
    SCOPED(buf_release) struct buf table = {0};
    const struct slice line = mount_find(path, &table);
    return line.size > 0 && memmem(line.data, line.size, " shared:", strlen(" shared:")) != NULL;
}

bool host_mount_is_read_only(const char *path, struct buf *table)
{
    return slice_has_prefix(mount_find(path, table), SLICE("ro"));
}

bool host_filesystem_is_read_only(const char *path, struct buf *table)
{
    const struct slice line = mount_find(path, table);
    const char *last = slice_has_prefix(line, SLICE("ro")) ? memrchr(line.data, ' ', line.size) : NULL;
    return last != NULL && strncmp(last, " ro", strlen(" ro")) == 0;
}

unsigned host_restrictions(const char *path, struct buf *table)
{
    struct slice line = mount_find(path, table);
    unsigned found = 0;
    for (struct slice options = slice_cut(&line, ' '); options.size > 0;) {
        const struct slice option = slice_cut(&options, ',');
        found |= slice_is(option, "noexec")   ? HOST_NO_EXEC
                 : slice_is(option, "nosuid") ? HOST_NO_SUID
                 : slice_is(option, "nodev")  ? HOST_NO_DEVICES
                                              : 0U;
    }
    return found;
}

void host_mount_describe(const char *path, const struct stat *same, struct json_doc *d, struct json *o)
{
    struct stat st;
    if (same != NULL && (stat(path, &st) != 0 || st.st_dev != same->st_dev || st.st_ino != same->st_ino))
        return;

    SCOPED(buf_release) struct buf table = {0};
    json_set_int(d, o, "restrictions", json_int_at(o, "restrictions", 0) | host_restrictions(path, &table));
    json_set_bool(d, o, "readOnly", host_mount_is_read_only(path, &table));
    json_set_bool(d, o, "readOnlyFilesystem", host_filesystem_is_read_only(path, &table));
}

/* Returns the line's device and the directory on it that is mounted, such as "98:0 /". */
static struct slice source_of(struct slice line, struct slice *ret_target)
{
    (void)slice_cut(&line, ' ');
    (void)slice_cut(&line, ' ');
    const struct slice device = slice_cut(&line, ' '), root = slice_cut(&line, ' ');
    *ret_target = slice_cut(&line, ' ');
    return slice_of(device.data, device.size + 1 + root.size);
}

/* Btrfs has major number 0, as have file systems without a disk. */
static bool is_on_disk(struct slice line, struct slice source)
{
    return !slice_has_prefix(source, SLICE("0:")) ||
           memmem(line.data, line.size, " - btrfs ", strlen(" - btrfs ")) != NULL;
}

/* Unrelated mounts of one network file system share their device. So without a disk, two kinds do not count: the
 * earlier ones, such as the host's own or a driver's source, and those of other volumes. */
bool host_volume_other_mount(const char *ending, struct buf *out)
{
    SCOPED(buf_release) struct buf table = {0};
    struct slice staged = {0}, candidates = {0}, target = {0};
    bool is_disk = false;
    (void)host_read_file("/proc/self/mountinfo", 0, MOUNTS_BYTES_MAX, &table, NULL); /* then there is none */
    for (struct slice rest = buf_slice(&table); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n'), source = source_of(line, &target);
        if (!slice_has_suffix(target, slice_str(ending)) || slice_equal(source, staged))
            continue;
        staged = source;
        is_disk = is_on_disk(line, source);
        candidates = is_disk ? buf_slice(&table) : rest;
    }

    bool found = false;
    while (candidates.size > 0 && !found)
        found = slice_equal(source_of(slice_cut(&candidates, '\n'), &target), staged) &&
                !slice_has_suffix(target, slice_str(ending)) &&
                (is_disk || memmem(target.data, target.size, IN_VOLUME_PATHS, strlen(IN_VOLUME_PATHS)) == NULL);
    if (found)
        buf_append_slice(out, target);
    return found;
}
