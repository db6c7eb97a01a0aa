/* The kubelet's directories that pods, CSI drivers and log shippers expect. Their contents are stored in the node's
 * directory and bind-mounted. host_linux_mounts.c calls this when an agent starts.
 *
 *   a node that is alone on its host, in the host's mount namespace:
 *       /var/lib/kubelet/{plugins,plugins_registry,pods} and /var/log/{pods,containers}
 *   a node that shares its host, in its own mount namespace:
 *       all of /var/lib/kubelet and /var/log; the host's /var/lib/kubelet is read-only at ROOT/machine-kubelet */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/host/slices.h"

#define MACHINE_KUBELET "machine-kubelet"
#define SELF_BOUND "kubelet-self-bound" /* a file in the node's directory: the mount at HOST_KUBELET is the agent's */

struct directory {
    const char *own, *there; /* relative to the node's directory; absolute */
    unsigned mode;
};

static const struct directory whole_kubelet = {"kubelet", HOST_KUBELET, 0755}, whole_logs = {"logs", HOST_LOGS, 0755};
static const struct directory kubelet_parts[] = {
    {"kubelet/plugins", HOST_KUBELET "/plugins", 0750},
    {"kubelet/plugins_registry", HOST_KUBELET "/plugins_registry", 0750},
    {"kubelet/pods", HOST_KUBELET "/pods", 0750},
};
static const struct directory log_parts[] = {
    {"logs/pods", HOST_LOGS "/pods", 0755},
    {"logs/containers", HOST_LOGS "/containers", 0755},
};

static bool is_same_file(const char *a, const char *b)
{
    struct stat x, y;
    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static bool is_bound(const char *root, const struct directory *d)
{
    SCOPED_TEXT char *own = mem_printf("%s/%s", root, d->own);
    return is_same_file(own, d->there);
}

static int own_make(const char *root, const struct directory *parts, size_t count, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; i < count && rv == 0; i++) {
        SCOPED_TEXT char *own = mem_printf("%s/%s", root, parts[i].own);
        rv = host_mkdirs(own, parts[i].mode, reterr);
    }
    return rv;
}

/* Gives the mount its own peer group. A volume that is mounted below it must not appear in the node's directory,
 * which `keelson down` removes. */
static int bind_shared(const char *from, const char *to, struct err *reterr)
{
    if (mount(from, to, NULL, MS_BIND, NULL) != 0 || mount("none", to, NULL, MS_PRIVATE, NULL) != 0 ||
        mount("none", to, NULL, MS_SHARED, NULL) != 0)
        return err_set_errno(reterr, errno, "mount %s at %s", from, to);
    return 0;
}

static int bind_each(const char *root, const struct directory *parts, size_t count, struct err *reterr)
{
    int rv = own_make(root, parts, count, reterr);
    for (size_t i = 0; i < count && rv == 0; i++) {
        if (is_bound(root, &parts[i]))
            continue;
        SCOPED_TEXT char *own = mem_printf("%s/%s", root, parts[i].own);
        rv = host_mkdirs(parts[i].there, parts[i].mode, reterr);
        if (rv == 0)
            rv = bind_shared(own, parts[i].there, reterr);
    }
    return rv;
}

bool host_namespace_is_machines(const char *kind)
{
    char own[64], first[64];
    (void)snprintf(own, sizeof own, "/proc/self/ns/%s", kind);
    (void)snprintf(first, sizeof first, "/proc/1/ns/%s", kind);
    return is_same_file(own, first);
}

/* --- /var/log --- */

int host_directories_logs(const char *root, bool has_machine, struct err *reterr)
{
    if (has_machine)
        return bind_each(root, log_parts, ARRAY_LEN(log_parts), reterr);
    const int rv = own_make(root, log_parts, ARRAY_LEN(log_parts), reterr);
    return rv < 0 ? rv : bind_each(root, &whole_logs, 1, reterr);
}

/* --- /var/lib/kubelet --- */

/* With systemd every mount is shared already. */
static int kubelet_share(const char *root, struct err *reterr)
{
    if (host_mount_is_shared(HOST_KUBELET))
        return 0;
    SCOPED_TEXT char *marker = mem_printf("%s/" SELF_BOUND, root);
    int rv = host_write_file(marker, (struct slice){0}, 0644, reterr);
    return rv < 0 ? rv : bind_shared(HOST_KUBELET, HOST_KUBELET, reterr);
}

static int machine_kubelet_keep(const char *root, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/" MACHINE_KUBELET, root);
    int rv = host_mkdirs(path, 0755, reterr);
    if (rv == 0 &&
        (mount(HOST_KUBELET, path, NULL, MS_BIND, NULL) != 0 || mount("none", path, NULL, MS_PRIVATE, NULL) != 0 ||
         mount("none", path, NULL, MS_BIND | MS_REMOUNT | MS_RDONLY, NULL) != 0))
        rv = err_set_errno(reterr, errno, "mount %s at %s", HOST_KUBELET, path);
    return rv;
}

int host_directories_kubelet(const char *root, bool has_machine, struct err *reterr)
{
    if (is_bound(root, &whole_kubelet)) /* by an earlier agent; CSI volumes are mounted in it */
        return 0;
    int rv = host_mkdirs(HOST_KUBELET, 0755, reterr);
    if (rv == 0)
        rv = own_make(root, kubelet_parts, ARRAY_LEN(kubelet_parts), reterr);
    if (rv == 0)
        rv = has_machine ? kubelet_share(root, reterr) : machine_kubelet_keep(root, reterr);
    if (rv < 0)
        return rv;
    return has_machine ? bind_each(root, kubelet_parts, ARRAY_LEN(kubelet_parts), reterr)
                       : bind_each(root, &whole_kubelet, 1, reterr);
}

char *host_kubelet_file(const char *root, const char *name)
{
    static const char *const places[] = {"kubelet", MACHINE_KUBELET};
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        char *path = mem_printf("%s/%s/%s", root, places[i], name);
        if (access(path, F_OK) == 0)
            return path;
        mem_free(path);
    }
    return mem_printf(HOST_KUBELET "/%s", name);
}

/* --- `nodeagent leave ROOT` --- */

/* The bind mount may cover an administrator's disk, which stays. Returns whether it was mounted. */
static bool unbind(const char *root, const struct directory *d)
{
    char *inside = mem_printf("%s/", d->there);
    const bool was_bound = is_bound(root, d);
    if (was_bound)
        (void)host_unmount_below(inside, NULL); /* this also reaches the copies in other namespaces */
    mem_free(inside);

    while (is_bound(root, d) && host_unmount_top(d->there))
        continue;
    return was_bound;
}

static bool unbind_each(const char *root, const struct directory *parts, size_t count)
{
    bool any = false;
    for (size_t i = 0; i < count; i++)
        if (unbind(root, &parts[i])) {
            (void)rmdir(parts[i].there); /* it stays if it holds other files */
            any = true;
        }
    return any;
}

static void socket_directory_remove(const char *path)
{
    host_sockets_remove(path);
    (void)rmdir(path); /* it stays if a plugin has left other files */
}

int host_leave_main(int argc, char **argv)
{
    if (argc != 2)
        return 2;
    const char *root = argv[1];
    SCOPED_TEXT char *marker = mem_printf("%s/" SELF_BOUND, root), *kept = mem_printf("%s/" MACHINE_KUBELET, root);
    host_slices_leave(root);
    host_netns_sweep(root, (struct slice){0});
    (void)unbind_each(root, log_parts, ARRAY_LEN(log_parts));
    (void)host_unmount_below(kept, NULL); /* usually gone with the node's mount namespace */
    if (!unbind(root, &whole_kubelet) && unbind_each(root, kubelet_parts, ARRAY_LEN(kubelet_parts))) {
        socket_directory_remove(HOST_DEVICE_PLUGINS);
        socket_directory_remove(HOST_POD_RESOURCES);
        socket_directory_remove(HOST_KUBELET "/pods-api");
        if (unlink(marker) == 0)
            (void)host_unmount_top(HOST_KUBELET); /* a mount of the directory on itself does no harm */
        (void)rmdir(HOST_KUBELET);                /* it stays if it has the administrator's files */
    }
    return 0;
}
