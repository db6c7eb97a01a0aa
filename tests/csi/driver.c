/* A storage driver for stories: volumes are folders below DATA, staged and published as bind mounts. What it was asked
 * stands in DATA/calls, a line each ("NodeStageVolume a {…}"). A volume whose attribute `fail` names a method is
 * refused there. So is every call of a method while the file DATA/METHOD exists, with the status code in that file.
 * DATA/METHOD.HANDLE does that for one volume. With "+" before the code, the call has its effect first.
 * DATA/refused lists the calls that such a file has failed, also those without a volume.
 * NodeStageVolume waits while DATA/hold exists.
 * A volume that is a link to a block device is staged as ext4. Unstaging it fails if the file system stays alive.
 *
 *   csi-driver NAME DATA SOCKET REGISTRATION_SOCKET
 *
 * Its tables are written after csi.proto, apart from the agent's: a number that is wrong in one of them shows. */
#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/encoding/wire/protobuf.h"
#include "tests/support/grpc_server.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define INTERNAL "13"
#define UNIMPLEMENTED "12"

static const char *name, *data, *endpoint; /* of the command line */

/* --- messages --- */

/* clang-format off */
static const struct protobuf_field none_fields[] = {{0}};
static const struct protobuf_message none = {"nothing", none_fields};
static const struct protobuf_field capability_fields[] = {
    {.number = 1, .name = "block", .type = PROTOBUF_MESSAGE, .message = &none},
    {0},
};
static const struct protobuf_message capability = {"VolumeCapability", capability_fields};
static const struct protobuf_field stage_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 3, .name = "path"},
    {.number = 4, .name = "capability", .type = PROTOBUF_MESSAGE, .message = &capability},
    {.number = 5, .name = "secrets", .type = PROTOBUF_MAP},
    {.number = 6, .name = "context", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_field publish_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 3, .name = "staged"},
    {.number = 4, .name = "path"},
    {.number = 5, .name = "capability", .type = PROTOBUF_MESSAGE, .message = &capability},
    {.number = 6, .name = "readonly", .type = PROTOBUF_BOOL},
    {.number = 7, .name = "secrets", .type = PROTOBUF_MAP},
    {.number = 8, .name = "context", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_field unmount_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "path"},
    {0},
};
static const struct protobuf_field expand_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "path"},
    {.number = 6, .name = "secrets", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message expand = {"NodeExpandVolumeRequest", expand_fields};
static const struct protobuf_message stage = {"NodeStageVolumeRequest", stage_fields},
    publish = {"NodePublishVolumeRequest", publish_fields}, unmount = {"a request", unmount_fields};
/* clang-format on */

static void put_text(struct buf *out, unsigned number, const char *text)
{
    struct protobuf_field fields[] = {{.number = number, .name = "v"}, {0}};
    struct protobuf_message m = {"a text", fields};
    struct json_doc *d = json_doc_new();
    struct json *o = json_new_object(d);
    json_set_str(d, o, "v", text);
    protobuf_write(&m, o, out);
    json_doc_free(d);
}

/* --- what it does --- */

static int bind_mount(const char *from, const char *to, bool read_only)
{
    struct stat here, there;
    if (mkdir(to, 0755) != 0 && errno != EEXIST)
        return errno;
    if (stat(from, &here) == 0 && stat(to, &there) == 0 && here.st_dev == there.st_dev && here.st_ino == there.st_ino)
        return 0; /* it is there already */
    if (mount(from, to, NULL, MS_BIND, NULL) != 0)
        return errno;
    return !read_only || mount(NULL, to, NULL, MS_BIND | MS_REMOUNT | MS_RDONLY, NULL) == 0 ? 0 : errno;
}

/* It does not follow the link, which may lead to a mount that hangs. */
static bool is_disk(const char *path)
{
    char target[16] = "";
    return readlink(path, target, sizeof target - 1) > 0 && slice_has_prefix(slice_str(target), SLICE("/dev/"));
}

static int disk_check_unused(const char *path)
{
    const int fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);
    return fd >= 0 && close(fd) == 0 ? 0 : errno;
}

static int mount_once(const char *from, const char *to, const char *type, unsigned long flags)
{
    struct statx st;
    if (statx(AT_FDCWD, to, 0, 0, &st) == 0 && (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
        return 0;
    return mount(from, to, type, flags, NULL) == 0 ? 0 : errno;
}

static int do_stage(const struct json *r, struct buf *answer)
{
    char *folder = mem_printf("%s/%s", data, json_string_at(r, "volume_id").data);
    (void)answer;
    int rv = mkdir(folder, 0750) == 0 || errno == EEXIST ? 0 : errno;
    const char *path = json_string_at(r, "path").data;
    if (is_disk(folder))
        rv = json_at(r, "capability.block") != NULL ? 0 : mount_once(folder, path, "ext4", 0);
    else if (rv == 0)
        rv = bind_mount(folder, path, false);
    mem_free(folder);
    return rv;
}

/* The pod's own volumes are not staged. */
static int do_publish(const struct json *r, struct buf *answer)
{
    const char *staged = json_string_at(r, "staged").data, *path = json_string_at(r, "path").data;
    char *folder = mem_printf("%s/%s", data, json_string_at(r, "volume_id").data);
    (void)answer;
    int rv = staged != NULL || mkdir(folder, 0750) == 0 || errno == EEXIST ? 0 : errno;
    if (json_at(r, "capability.block") != NULL) {
        (void)mknod(path, S_IFREG | 0600, 0); /* the mount reports a failure */
        rv = mount_once(is_disk(folder) ? folder : "/dev/loop0", path, NULL, MS_BIND);
    } else if (rv == 0) {
        rv = bind_mount(staged == NULL ? folder : staged, path, json_bool_at(r, "readonly", false));
    }
    mem_free(folder);
    return rv;
}

static int do_unpublish(const struct json *r, struct buf *answer)
{
    const char *path = json_string_at(r, "path").data;
    (void)answer;
    if (umount(path) != 0 && errno != EINVAL && errno != ENOENT)
        return errno;
    return remove(path) == 0 || errno == ENOENT ? 0 : errno;
}

static int do_unstage(const struct json *r, struct buf *answer)
{
    (void)answer;
    if (umount(json_string_at(r, "path").data) != 0 && errno != EINVAL && errno != ENOENT)
        return errno;

    char *volume = mem_printf("%s/%s", data, json_string_at(r, "volume_id").data);
    const int rv = is_disk(volume) ? disk_check_unused(volume) : 0;
    mem_free(volume);
    return rv;
}

/* Fixed amounts, so that a test can tell them from those of the filesystem. */
static int do_stats(const struct json *r, struct buf *answer)
{
    struct statvfs fs;
    if (statvfs(json_string_at(r, "path").data, &fs) != 0)
        return errno;
    /* available 2^33, total 2^34, used 3, BYTES; available 4, total 9, used 5, INODES */
    buf_append_slice(answer, SLICE("\x0a\x10\x08\x80\x80\x80\x80\x20\x10\x80\x80\x80\x80\x40\x18\x03\x20\x01"));
    buf_append_slice(answer, SLICE("\x0a\x08\x08\x04\x10\x09\x18\x05\x20\x02"));
    return 0;
}

static int do_node_info(const struct json *r, struct buf *answer)
{
    (void)r;
    put_text(answer, 1, "here");
    buf_append_slice(answer, SLICE("\x10\x07")); /* max_volumes_per_node: 7 */
    /* accessible_topology: segments: story.example/zone: a */
    buf_append_slice(answer, SLICE("\x1a\x19\x0a\x17\x0a\x12story.example/zone\x12\x01"
                                   "a"));
    return 0;
}

static int do_capabilities(const struct json *r, struct buf *answer)
{
    (void)r;
    buf_append_slice(answer, SLICE("\x0a\x04\x0a\x02\x08\x01")); /* STAGE_UNSTAGE_VOLUME */
    buf_append_slice(answer, SLICE("\x0a\x04\x0a\x02\x08\x02")); /* GET_VOLUME_STATS */
    buf_append_slice(answer, SLICE("\x0a\x04\x0a\x02\x08\x03")); /* EXPAND_VOLUME */
    return 0;
}

static int do_registration_info(const struct json *r, struct buf *answer)
{
    (void)r;
    put_text(answer, 1, "CSIPlugin");
    put_text(answer, 2, name);
    put_text(answer, 3, endpoint);
    put_text(answer, 4, "1.0.0");
    return 0;
}

static int do_nothing(const struct json *r, struct buf *answer)
{
    (void)r;
    (void)answer;
    return 0;
}

static const struct {
    const char *path;
    const struct protobuf_message *request;
    int (*run)(const struct json *request, struct buf *answer); /* 0 or an errno */
} methods[] = {
    {"/csi.v1.Node/NodeStageVolume", &stage, do_stage},
    {"/csi.v1.Node/NodeUnstageVolume", &unmount, do_unstage},
    {"/csi.v1.Node/NodePublishVolume", &publish, do_publish},
    {"/csi.v1.Node/NodeUnpublishVolume", &unmount, do_unpublish},
    {"/csi.v1.Node/NodeExpandVolume", &expand, do_nothing},
    {"/csi.v1.Node/NodeGetVolumeStats", &unmount, do_stats},
    {"/csi.v1.Node/NodeGetInfo", &none, do_node_info},
    {"/csi.v1.Node/NodeGetCapabilities", &none, do_capabilities},
    {"/pluginregistration.Registration/GetInfo", &none, do_registration_info},
    {"/pluginregistration.Registration/NotifyRegistrationStatus", &none, do_nothing},
};

/* --- a request --- */

static void note(const char *list, const char *method, const struct json *request)
{
    char *file = mem_printf("%s/%s", data, list);
    FILE *calls = fopen(file, "a");
    struct buf text = {0};
    json_print(request, &text);
    if (calls != NULL) {
        (void)fprintf(calls, "%s %.*s %s\n", method, SLICE_ARGS(json_string_at(request, "volume_id")), text.data);
        (void)fclose(calls);
    }
    buf_release(&text);
    mem_free(file);
}

/* NULL: the method is not to fail. */
static const char *fault_of(const char *method, struct slice handle)
{
    static char code[8];
    char *file = mem_printf("%s/%s%s%s", data, method, handle.size > 0 ? "." : "", handle.size > 0 ? handle.data : "");
    FILE *fault = fopen(file, "r");
    const bool is_set = fault != NULL && fscanf(fault, "%7s", code) == 1;
    if (fault != NULL)
        (void)fclose(fault);
    mem_free(file);
    if (is_set)
        return code;
    return handle.size > 0 ? fault_of(method, SLICE("")) : NULL;
}

static void hold(void)
{
    char *file = mem_printf("%s/hold", data);
    while (access(file, F_OK) == 0)
        (void)poll(NULL, 0, 50);
    mem_free(file);
}

static void method_run(size_t index, struct slice message, struct grpc_answer *ret)
{
    struct json_doc *d = json_doc_new();
    struct json *request = NULL;
    const char *method = strrchr(methods[index].path, '/') + 1;
    int rv = protobuf_read(d, methods[index].request, message, &request, NULL) < 0 ? EPROTO : 0;
    /* This comes before the note, after which a test may remove the file. */
    const char *fault = fault_of(method, json_string_at(request, "volume_id"));
    if (rv == 0 && json_get(request, "volume_id") != NULL)
        note("calls", method, request);
    if (rv == 0 && fault != NULL)
        note("refused", method, request);
    if (methods[index].run == do_stage)
        hold();
    if (rv == 0 && fault != NULL && *fault == '+') {
        rv = methods[index].run(request, &ret->body);
        fault++;
    }
    bool fails = fault != NULL || slice_is(json_string_at(request, "context.fail"), method);
    if (fails)
        (void)snprintf(ret->message, sizeof ret->message, "the shelf is empty");
    else if (rv == 0)
        rv = methods[index].run(request, &ret->body);
    if (rv > 0)
        (void)snprintf(ret->message, sizeof ret->message, "%s: %s", method, strerror(rv));
    ret->status = rv == 0 && !fails ? "0" : fault != NULL ? fault : INTERNAL;
    json_doc_free(d);
}

static void handle(void *arg, struct slice method, struct slice request, struct grpc_answer *ret)
{
    (void)arg;
    ret->status = UNIMPLEMENTED;
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (slice_is(method, methods[i].path))
            method_run(i, request, ret);
}

int main(int argc, char **argv)
{
    struct grpc_server server = {.handle = handle};
    if (argc != 5) {
        (void)fprintf(stderr, "usage: csi-driver NAME DATA SOCKET REGISTRATION_SOCKET\n");
        return 2;
    }
    name = argv[1];
    data = argv[2];
    endpoint = argv[3];
    for (int i = 3; i < 5; i++) {
        int rv = grpc_server_listen(&server, argv[i]);
        if (rv == 0)
            continue;
        (void)fprintf(stderr, "csi-driver: listen at %s: %s\n", argv[i], strerror(rv));
        return 1;
    }

    /* Each socket gets a process, because a kubelet calls the driver while its registration is connected. */
    server.sockets[0] = server.sockets[fork() == 0];
    server.count = 1;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    grpc_server_run(&server);
}
