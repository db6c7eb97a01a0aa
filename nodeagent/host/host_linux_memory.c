/* A pod's tmpfs; see HOST_MEMORY in host.h. It is mounted only in the mount namespace of the sandbox's shim. So it
 * outlives the agent, no other pod keeps it alive, and it disappears with the pod's processes. An emptyDir in memory
 * also has a mount below HOST_KUBELET (host_expose.h), which carries it from one sandbox to the next. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/host_linux_parts.h"
#include "nodeagent/host/host_propagation.h"

#define LIST_BYTES_MAX (1024 * 1024)
#define TMPFS_MAGIC 0x01021994
#define RAMFS_MAGIC 0x858458f6
#define HUGETLBFS_MAGIC 0x958458f6

static int memory_mount(const char *path, unsigned long flags, const char *options, struct err *reterr)
{
    if (mount("tmpfs", path, "tmpfs", flags, options) != 0)
        return err_set_errno(reterr, errno, "mount a tmpfs at %s", path);
    return 0;
}

/* Kernels before 6.4 do not know the option, and would log an error for every pod. A user namespace may not use it. */
static bool mounts_without_swap(const char *path, unsigned long flags, const char *options)
{
    struct utsname kernel;
    char *with SCOPED_TEXT = mem_printf("%s,noswap", options);
    return uname(&kernel) == 0 && strverscmp(kernel.release, "6.4") >= 0 && memory_mount(path, flags, with, NULL) == 0;
}

/* Swap would put secrets on disk. A ramfs is never swapped. It has no size limit, but no container can write to it. */
static int secrets_mount(const char *path, struct err *reterr)
{
    const unsigned long flags = MS_NOSUID | MS_NODEV;
    if (mounts_without_swap(path, flags, "mode=0700") || mount("ramfs", path, "ramfs", flags, "mode=0700") == 0)
        return 0;
    return err_set_errno(reterr, errno, "mount a ramfs at %s", path);
}

int host_memory_open(const char *directory, struct err *reterr)
{
    SCOPED_TEXT char *shm = mem_printf("%s/" HOST_MEMORY_SHM, directory);
    int rv = host_mkdirs(directory, 0700, reterr);
    if (rv == 0)
        rv = secrets_mount(directory, reterr);
    if (rv == 0)
        rv = host_mkdirs(shm, 01777, reterr);
    if (rv == 0)
        rv = memory_mount(shm, MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=1777,size=64m", reterr);
    return rv;
}

int host_memory_join(int pid, struct err *reterr)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/ns/mnt", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rv = fd >= 0 && setns(fd, CLONE_NEWNS) == 0
                 ? 0
                 : err_set_errno(reterr, errno, "enter the mount namespace of the pod's sandbox");
    if (fd >= 0)
        (void)close(fd); /* nothing was written */
    return rv;
}

static bool is_memory(const char *path)
{
    struct statfs fs = {0};
    struct stat here, above;
    SCOPED_TEXT char *parent = mem_printf("%s/..", path);
    const uint32_t type = statfs(path, &fs) == 0 ? (uint32_t)fs.f_type : 0;
    return (type == TMPFS_MAGIC || type == RAMFS_MAGIC || type == HUGETLBFS_MAGIC) && stat(path, &here) == 0 &&
           stat(parent, &above) == 0 && here.st_dev != above.st_dev;
}

int host_memory_here(const char *directory) { return is_memory(directory) ? (int)getpid() : 0; }

/* hugetlbfs drops the setgid bit from its option "mode". */
static int huge_pages_mount(const char *path, int64_t page_bytes, int64_t gid, struct err *reterr)
{
    char options[64];
    (void)snprintf(options, sizeof options, "mode=0777,pagesize=%lld", (long long)page_bytes);
    if (mount("nodev", path, "hugetlbfs", 0, options) != 0)
        return err_set_errno(reterr, errno, "mount huge pages of %lld bytes at %s", (long long)page_bytes, path);
    return gid < 0 ? 0 : host_give_group(path, gid, false, reterr);
}

static int volume_mount(const struct json *volume, struct err *reterr)
{
    char options[96];
    const char *path = json_string_at(volume, "path").data, *kept = json_string_at(volume, "kept").data;
    int64_t size = json_int_at(volume, "size", -1), gid = json_int_at(volume, "gid", -1);
    const char *source = json_string_at(volume, "source").data, *shared = json_string_at(volume, "shared").data;
    if (source != NULL && shared != NULL)
        return host_propagation_share(source, shared, reterr);
    if (path == NULL)
        return err_set(reterr, ERR_CORRUPT, HOST_MEMORY ".json has an invalid format");
    if (is_memory(path))
        return 0;
    if (kept != NULL && is_memory(kept))
        return mount(kept, path, NULL, MS_BIND, NULL) == 0 ? 0 : err_set_errno(reterr, errno, "mount %s", path);
    if (json_get(volume, "pageSize") != NULL)
        return huge_pages_mount(path, json_int_at(volume, "pageSize", 0), gid, reterr);
    int n = gid < 0 ? snprintf(options, sizeof options, "mode=01777")
                    : snprintf(options, sizeof options, "mode=03777,gid=%lld", (long long)gid);
    if (size >= 0)
        (void)snprintf(options + n, sizeof options - (size_t)n, ",size=%lld", (long long)size);
    return mounts_without_swap(path, 0, options) ? 0 : memory_mount(path, 0, options, reterr);
}

int host_memory_volumes_mount(const char *directory, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    int rv = host_list_read(directory, HOST_MEMORY, LIST_BYTES_MAX, d, &list, reterr);
    struct json_iterator at = json_iterate(list);
    while (rv == 0 && json_next(&at))
        rv = volume_mount(at.value, reterr);
    return rv;
}
