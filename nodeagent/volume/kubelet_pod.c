/* A pod's directory below /var/lib/kubelet/pods; see kubelet_pod.h. Files are created through the node's directory,
 * because a hard link cannot cross a mount. Names and modes are those of kubelet 1.34. */
#include "common/base.h"
#include "nodeagent/volume/kubelet_pod.h"

#include <stdlib.h>

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/volume/volume_metrics.h"

#define DIRECTORY_MODE 0750
#define EMPTY_DIR_MODE 0755 /* a kubelet's mode for the directories of an emptyDir, or of a volume on top of one */

/* Creates each missing level of `below` in the pod's directory. */
static int directories_make(const char *root, const char *uid, const char *below, unsigned mode, struct err *reterr)
{
    struct host_stat st;
    SCOPED_TEXT char *path = mem_printf("%s/kubelet/pods/%s/%s", root, uid, below);
    int rv = 0;
    const bool exists = host_stat(path, &st) == 0;
    for (char *at = path + strlen(path) - strlen(below) - 1; !exists && rv == 0 && at != NULL;
         at = strchr(at + 1, '/')) {
        *at = '\0';
        rv = host_mkdirs(path, mode, reterr);
        *at = '/';
    }
    if (!exists && rv == 0)
        rv = host_mkdirs(path, mode, reterr);
    return rv;
}

int kubelet_pod_make(const char *root, const char *uid, struct err *reterr)
{
    const int rv = directories_make(root, uid, "volumes", DIRECTORY_MODE, reterr);
    return rv < 0 ? rv : directories_make(root, uid, "plugins", DIRECTORY_MODE, reterr);
}

/* --- termination logs --- */

char *kubelet_pod_messages(const char *root, const char *uid, const char *container)
{
    return mem_printf("%s/kubelet/pods/%s/containers/%s", root, uid, container);
}

struct messages {
    char *attempts, *links; /* directories */
    int status;
    struct err *reterr;
};

/* A kubelet names the file with eight random hexadecimal digits. Here they are the attempt's number. */
static void message_link(struct messages *m, unsigned long attempt)
{
    struct host_stat st;
    SCOPED_TEXT char *file = mem_printf("%s/%lu/termination-log", m->attempts, attempt);
    SCOPED_TEXT char *link = mem_printf("%s/%08lx", m->links, attempt);
    const int rv =
        host_stat(file, &st) == 0 ? host_hard_link(file, link, m->reterr) : host_remove_empty(link, m->reterr);
    m->status = rv < 0 ? rv : m->status;
}

static void on_attempt(void *arg, const char *name) { message_link(arg, strtoul(name, NULL, 10)); }
static void on_link(void *arg, const char *name) { message_link(arg, strtoul(name, NULL, 16)); }

int kubelet_pod_link_messages(const char *root, const char *uid, const char *container, struct err *reterr)
{
    struct host_stat st;
    struct messages m = {.attempts = mem_printf("%s/run/%s/containers/%s", root, uid, container),
                         .links = kubelet_pod_messages(root, uid, container),
                         .reterr = reterr};
    char *below = mem_printf("containers/%s", container);
    const bool has_started = host_stat(m.attempts, &st) == 0;
    int rv = has_started ? directories_make(root, uid, below, DIRECTORY_MODE, reterr) : 0;
    if (has_started && rv == 0)
        rv = host_list(m.links, on_link, &m, reterr);
    if (has_started && rv == 0)
        rv = host_list(m.attempts, on_attempt, &m, reterr);
    mem_free(below);
    mem_free(m.attempts);
    mem_free(m.links);
    return rv < 0 ? rv : m.status;
}

/* --- volumes --- */

static char *own_path(const struct volumes *v, const char *below)
{
    return arena_printf(v->arena, "%s/kubelet/pods/%s/%s", v->root, v->pod->uid, below);
}

/* "PLUGIN/NAME". A claim has the name of its PersistentVolume. */
static char *target_of(const struct volumes *v, const struct pod_volume *real)
{
    return arena_printf(v->arena, "kubernetes.io~%s/%s", volume_plugin(v->pod, real, v->fetched),
                        real->spec_name != NULL ? real->spec_name : real->name);
}

const char *kubelet_pod_volume(const struct volumes *v, const struct pod_volume *real)
{
    return arena_printf(v->arena, HOST_KUBELET "/pods/%s/volumes/%s", v->pod->uid, target_of(v, real));
}

static int ready_mark(const struct volumes *v, const struct pod_volume *real, struct err *reterr)
{
    struct host_stat st;
    const char *below = arena_printf(v->arena, "plugins/kubernetes.io~empty-dir/%s%s",
                                     real->kind == POD_VOLUME_FILES ? "wrapped_" : "", real->name);
    const char *file = arena_printf(v->arena, "%s/ready", own_path(v, below));
    if (host_stat(file, &st) == 0)
        return 0;
    const int rv = directories_make(v->root, v->pod->uid, below, DIRECTORY_MODE, reterr);
    return rv < 0 ? rv : host_write_file(file, (struct slice){0}, 0644, reterr);
}

static int device_link(const struct volumes *v, const struct pod_volume *real, struct err *reterr)
{
    char *below = arena_printf(v->arena, "volumeDevices/%s", target_of(v, real));
    const char *link = own_path(v, below), *device = volumes_data(v, real);
    struct buf present = {0};
    const bool is_linked = host_read_link(link, &present) == 0 && slice_is(buf_slice(&present), device);
    buf_release(&present);
    if (is_linked)
        return 0;

    *strrchr(below, '/') = '\0';
    const int rv = directories_make(v->root, v->pod->uid, below, DIRECTORY_MODE, reterr);
    return rv < 0 ? rv : host_symlink(device, link, reterr);
}

/* Adds the volume to `list`, unless it is mounted already. */
static int mount_list(const struct volumes *v, const struct pod_volume *real, struct json *list, struct err *reterr)
{
    const bool is_empty_dir = real->kind == POD_VOLUME_EMPTY_DIR,
               is_own = is_empty_dir || real->kind == POD_VOLUME_FILES;
    const char *source = volumes_data(v, real);
    const char *target = kubelet_pod_volume(v, real);
    /* A mount that an earlier sandbox has left shows the right files, unless they were that sandbox's own. */
    if (is_own ? host_is_same_file(host_path_in_mounts_of(v->sandbox, v->root, source, v->arena), target)
               : host_entry_at(target) == HOST_ENTRY_MOUNT)
        return 0;
    int rv = is_own ? ready_mark(v, real, reterr) : 0;
    if (rv == 0 && is_empty_dir)
        rv = volumes_source(v, real, &source, reterr);
    if (rv < 0)
        return rv;
    struct json *entry = json_new_object(v->doc);
    json_set_str(v->doc, entry, "name", real->name);
    json_set_str(v->doc, entry, "source", source);
    json_set_str(v->doc, entry, "target", target_of(v, real));
    json_set_int(v->doc, entry, "mode", is_own ? EMPTY_DIR_MODE : DIRECTORY_MODE);
    json_set_bool(v->doc, entry, "readOnly", !is_own && real->read_only);
    json_append(list, entry);
    return 0;
}

/* As under a kubelet, hostPath and image volumes have no directory. A CSI driver mounts its volume there itself. */
static int volume_update(const struct volumes *v, const struct pod_volume *volume, struct json *list,
                         struct err *reterr)
{
    struct pod_volume real;
    if (!volumes_is_used(volume) || volumes_resolve(v, volume, &real, NULL) < 0) /* the next refresh fetches it again */
        return 0;
    if (real.is_block)
        return device_link(v, &real, reterr);
    const bool has_mount = real.kind == POD_VOLUME_EMPTY_DIR || real.kind == POD_VOLUME_FILES ||
                           real.kind == POD_VOLUME_LOCAL || real.kind == POD_VOLUME_NFS;
    return has_mount ? mount_list(v, &real, list, reterr) : 0;
}

/* Returns the last error, after it has tried every link. */
static int links_update(const struct volumes *v, struct err *reterr)
{
    int rv = host_hard_link(arena_printf(v->arena, "%s/etc/hosts", v->pod_directory), own_path(v, "etc-hosts"), reterr);
    for (size_t i = 0; i < v->pod->container_count; i++) {
        const int linked = kubelet_pod_link_messages(v->root, v->pod->uid, v->pod->containers[i].name, reterr);
        rv = linked < 0 ? linked : rv;
    }
    return rv;
}

static int lists_write(const struct volumes *v, const struct json *mounts, struct err *reterr)
{
    const char *memory = arena_printf(v->arena, "%s/" HOST_MEMORY ".json", v->pod_directory);
    const char *exposed = arena_printf(v->arena, "%s/" HOST_EXPOSED ".json", v->pod_directory);
    const int rv = json_size(v->in_memory) == 0 ? 0 : host_json_write(memory, v->in_memory, 0640, reterr);
    return rv < 0 ? rv : host_json_write(exposed, mounts, 0640, reterr);
}

int kubelet_pod_update(const struct volumes *given, bool *ret_has_mounts, struct err *reterr)
{
    ASSERT(given->sandbox > 0);
    struct volumes v = *given;
    *ret_has_mounts = false;
    int rv = kubelet_pod_make(v.root, v.pod->uid, reterr);
    if (rv < 0)
        return rv;
    v.doc = json_doc_new();
    v.in_memory = json_new_array(v.doc);
    struct json *mounts = json_new_array(v.doc);
    rv = links_update(&v, reterr);
    for (size_t i = 0; i < v.pod->volume_count; i++) {
        const int updated = volume_update(&v, &v.pod->volumes[i], mounts, reterr);
        rv = updated < 0 ? updated : rv;
    }
    /* Outside the node's mounts, HOST_KUBELET belongs to the machine. */
    if (json_size(mounts) > 0 &&
        host_is_same_file(own_path(&v, ""), arena_printf(v.arena, HOST_KUBELET "/pods/%s", v.pod->uid))) {
        const int written = lists_write(&v, mounts, reterr);
        *ret_has_mounts = written == 0;
        rv = written < 0 ? written : rv;
    }
    json_doc_free(v.doc);
    return rv;
}
