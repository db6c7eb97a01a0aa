/* Image volumes on containerd, whose CRI has none before version 2.1. `ctr` mounts a read-only snapshot of the image.
 *
 *   nodeagent snapshot SOCKET POD SNAPSHOTTER VOLUME IMAGE    mounts the image with that ID at POD/volumes/VOLUME
 *   nodeagent snapshot SOCKET POD                             unmounts and removes all snapshots of the pod
 *
 * POD/snapshots/VOLUME names the snapshotter. It is written first, so that an interrupted mount is removed too. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mount.h>

#include "nodeagent/host/host_linux_parts.h"

#define SNAPSHOTTER_BYTES_MAX 256
#define CTR(s, ...)                                                                                                    \
    host_program_run((const char *[]){"ctr", "--address", (s)->socket, "--namespace", "k8s.io", __VA_ARGS__, NULL},    \
                     NULL, &(s)->err)

struct snapshots {
    const char *socket, *pod;
    char *records;
    int status;
    struct err err;
};

/* The path of the mount is also the snapshot's key. */
static char *target_of(const struct snapshots *s, const char *volume)
{
    return mem_printf("%s/volumes/%s", s->pod, volume);
}

static void snapshot_remove(void *arg, const char *volume)
{
    struct snapshots *s = arg;
    SCOPED(buf_release) struct buf snapshotter = {0};
    char *record SCOPED_TEXT = mem_printf("%s/%s", s->records, volume), *target SCOPED_TEXT = target_of(s, volume);
    int rv = host_read_file(record, 0, SNAPSHOTTER_BYTES_MAX, &snapshotter, &s->err);
    if (rv == 0 && snapshotter.size > 0)
        rv = CTR(s, "images", "unmount", "--rm", "--snapshotter", snapshotter.data, target);
    if (rv == 0)
        rv = host_remove_empty(record, &s->err);
    s->status = MIN(s->status, rv);
}

/* ctr protects the snapshot from containerd's garbage collection for one day. The label does so without a limit. */
static int snapshot_mount(struct snapshots *s, const char *snapshotter, const char *volume, const char *image)
{
    struct host_stat st;
    char *record SCOPED_TEXT = mem_printf("%s/%s", s->records, volume), *target SCOPED_TEXT = target_of(s, volume);
    if (host_stat(record, &st) == 0) /* ctr would mount the earlier image again */
        snapshot_remove(s, volume);
    int rv = s->status < 0 ? s->status : host_mkdirs(s->records, 0700, &s->err);
    if (rv == 0)
        rv = host_mkdirs(target, 0755, &s->err);
    if (rv == 0)
        rv = host_write_file(record, slice_str(snapshotter), 0600, &s->err);
    if (rv == 0)
        rv = CTR(s, "images", "mount", "--snapshotter", snapshotter, image, target);
    if (rv == 0)
        rv = CTR(s, "snapshots", "--snapshotter", snapshotter, "label", target, "containerd.io/gc.root=keelson");
    if (rv == 0 && mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV, NULL) != 0)
        rv = err_set_errno(&s->err, errno, "restrict the mount at %s", target);
    return rv;
}

int host_snapshot_main(int argc, char **argv)
{
    if (argc != 3 && argc != 6)
        return 2;
    struct snapshots s = {.socket = argv[1], .pod = argv[2], .records = mem_printf("%s/" HOST_SNAPSHOTS, argv[2])};
    const int rv =
        argc == 6 ? snapshot_mount(&s, argv[3], argv[4], argv[5]) : host_list(s.records, snapshot_remove, &s, &s.err);
    mem_free(s.records);
    if (rv == 0 && s.status == 0)
        return 0;
    (void)fprintf(stderr, "%s\n", s.err.message);
    return 1;
}
