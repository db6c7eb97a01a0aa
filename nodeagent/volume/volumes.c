/* The table of volume types; see volumes.h. */
#include "common/base.h"
#include "nodeagent/volume/volumes.h"

#include <stdio.h>

#include "common/env/random.h"
#include "common/mem.h"
#include "nodeagent/pod/huge_pages.h"
#include "nodeagent/pod/resources.h"
#include "nodeagent/volume/csi_records.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/volume/kubelet_pod.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volume_files.h"
#include "nodeagent/volume/volume_metrics.h"

const char *volumes_own_directory(const struct volumes *v, const struct pod_volume *volume)
{
    return arena_printf(v->arena, "%s/volumes/%s", v->pod_directory, volume->name);
}

/* --- emptyDir --- */

/* Lists a memory-backed volume, which the shim mounts. */
static void memory_list(const struct volumes *v, const struct pod_volume *volume, const char *path)
{
    struct json *entry = json_new_object(v->doc);
    json_set_str(v->doc, entry, "path", path);
    json_set_str(v->doc, entry, "kept", kubelet_pod_volume(v, volume));
    uint64_t page_bytes;
    if (volume->huge_medium != NULL && huge_pages_of_medium(v->pod, volume->huge_medium, &page_bytes, NULL) == 0)
        json_set_int(v->doc, entry, "pageSize", (int64_t)page_bytes);
    /* Its pages count as the pod's memory, so the pod's limit caps its size. */
    const int64_t limits[] = {volume->size_limit_bytes, pod_cgroup_limits(v->pod).memory_limit_bytes,
                              v->facts.memory_bytes};
    for (size_t i = 0; i < ARRAY_LEN(limits); i++)
        if (limits[i] > 0)
            json_set_int(v->doc, entry, "size", MIN(limits[i], json_int_at(entry, "size", INT64_MAX)));
    if (v->pod->fs_group >= 0)
        json_set_int(v->doc, entry, "gid", v->pod->fs_group);
    json_append(v->in_memory, entry);
}

static int empty_prepare(const struct volumes *v, const struct pod_volume *volume, struct err *reterr)
{
    uint64_t page_bytes;
    return volume->huge_medium == NULL ? 0 : huge_pages_of_medium(v->pod, volume->huge_medium, &page_bytes, reterr);
}

/* fsGroup applies once, because containers may change the directory. The rename makes that atomic. */
static int empty_make(const struct volumes *v, const char *path, int64_t group, struct err *reterr)
{
    if (group < 0 || host_entry_at(path) != HOST_ENTRY_ABSENT)
        return host_mkdirs(path, 0777, reterr);

    const char *fresh = arena_printf(v->arena, "%s.new", path);
    int rv = host_mkdirs(fresh, 0777, reterr);
    if (rv == 0)
        rv = host_give_group(fresh, group, false, reterr);
    return rv < 0 ? rv : host_rename(fresh, path, reterr);
}

static int empty_source(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr)
{
    *ret = volumes_own_directory(v, volume);
    int rv = empty_prepare(v, volume, reterr);
    if (rv == 0)
        rv = empty_make(v, *ret, volume->in_memory ? -1 : v->pod->fs_group, reterr);
    if (rv == 0 && volume->in_memory)
        memory_list(v, volume, *ret);
    return rv;
}

/* --- hostPath, local --- */

bool volumes_id_read(const char *root, char ret[17])
{
    SCOPED(buf_release) struct buf text = {0};
    struct err ignored;
    SCOPED_TEXT char *path = mem_printf("%s/" VOLUMES_ID_FILE, root);
    const bool found = host_read_file(path, 0, 64, &text, &ignored) >= 0 && text.size == 16;
    (void)snprintf(ret, 17, "%.16s", found ? text.data : "");
    return found;
}

void volumes_id_make(const char *root, struct random *random, char ret[17])
{
    struct err ignored; /* an agent must start on a full disk, too */
    if (volumes_id_read(root, ret))
        return;
    SCOPED_TEXT char *directory = mem_printf("%s/" VOLUMES_MADE, root), *path = mem_printf("%s/" VOLUMES_ID_FILE, root);
    (void)snprintf(ret, 17, "%016llx", (unsigned long long)random_u64(random));
    if (host_mkdirs(directory, 0700, &ignored) != 0 ||
        host_replace_file(path, slice_str(ret), 0600, FILE_DURABLE, &ignored) != 0) /* the loop does not run yet */
        ret[0] = '\0';
}

bool volumes_is_disk(const struct volumes *v, const struct pod_volume *real)
{
    if (real->kind != POD_VOLUME_LOCAL || real->is_block)
        return false;
    const enum host_entry entry = host_entry_at(volumes_own_directory(v, real));
    return entry == HOST_ENTRY_PLAIN || entry == HOST_ENTRY_MOUNT;
}

const char *volumes_fs_type(const struct pod_volume *real) { return *real->fs_type == '\0' ? "ext4" : real->fs_type; }

static int node_source(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr)
{
    (void)reterr;
    *ret = volumes_is_disk(v, volume) ? volumes_own_directory(v, volume) : volume->path;
    return 0;
}

/* Kubernetes applies fsGroup to local volumes, but not to hostPath. Without a sandbox, a disk gets a trial mount. */
static size_t local_slow(const struct volumes *v, const struct pod_volume *volume, const char **argv)
{
    struct slice policy = json_string_at(v->pod->tree, "spec.securityContext.fsGroupChangePolicy");
    const bool gets_group = (v->sandbox == 0 || v->only_new) && v->pod->fs_group >= 0 && !volume->read_only &&
                            !volume->is_block && !volume->is_shared;
    const char *group = arena_printf(v->arena, "%lld", (long long)v->pod->fs_group);
    const char *when = slice_is(policy, "OnRootMismatch") ? "once" : "always";
    const char *own[] = {"own", group, when, volume->path};
    const char *disk[] = {"disk",
                          arena_printf(v->arena, "%d", v->sandbox),
                          volume->path,
                          volumes_fs_type(volume),
                          volume->read_only ? "ro" : "rw",
                          volume->options,
                          volumes_own_directory(v, volume),
                          group,
                          when};
    _Static_assert(ARRAY_LEN(disk) == VOLUMES_ARGV_MAX, "VOLUMES_ARGV_MAX must fit the longest command");
    if (volumes_is_disk(v, volume)) {
        memcpy(argv, disk, sizeof disk);
        return ARRAY_LEN(disk) - (gets_group ? 0 : 2);
    }
    memcpy(argv, own, sizeof own);
    return gets_group ? ARRAY_LEN(own) : 0;
}

/* --- nfs --- */

/* mount.nfs would parse a server name that begins with '-' as an option. */
static int nfs_prepare(const struct volumes *v, const struct pod_volume *volume, struct err *reterr)
{
    (void)v;
    return volume->path[0] != '-' ? 0 : err_set(reterr, ERR_INVALID, "the NFS server must not begin with '-'");
}

/* mount.nfs needs an IPv6 address in brackets. The export's path is absolute. */
static const char *nfs_export(const struct volumes *v, const char *given)
{
    const char *path = strstr(given, ":/");
    if (*given == '[' || path == NULL || path == strchr(given, ':'))
        return given;
    return arena_printf(v->arena, "[%.*s]%s", (int)(path - given), given, path);
}

/* Without a sandbox this is only a trial mount. mount.nfs need not retry, because the pod's worker does. */
static size_t nfs_slow(const struct volumes *v, const struct pod_volume *volume, const char **argv)
{
    const char *options = arena_printf(v->arena, "%s,retry=0%s%s", volume->read_only ? "ro" : "rw",
                                       *volume->options == '\0' ? "" : ",", volume->options);
    const char *mount[] = {"mount", arena_printf(v->arena, "%d", v->sandbox), "nfs", nfs_export(v, volume->path),
                           options, volumes_own_directory(v, volume)};
    memcpy(argv, mount, sizeof mount);
    return ARRAY_LEN(mount);
}

static int nfs_source(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr)
{
    (void)reterr;
    *ret = volumes_own_directory(v, volume);
    return 0;
}

/* --- csi --- */

/* The sandbox copies the agent's mounts, and later ones propagate to it. */
static int csi_source(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr)
{
    (void)reterr;
    *ret = csi_records_target(v->arena, HOST_KUBELET, v->pod->uid, volume->spec_name);
    if (volume->is_block)
        *ret = csi_records_follow(v->arena, (char *)*ret);
    return 0;
}

/* --- image --- */

/* The sandbox's shim has mounted it. */
static int image_source(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr)
{
    (void)reterr;
    *ret = volumes_own_directory(v, volume);
    return 0;
}

/* --- files made from API objects --- */

/* The files are in the sandbox's tmpfs. Before that exists, only their sources are checked. */
static int files_put(const struct volumes *v, const struct pod_volume *volume, const char *directory,
                     struct err *reterr)
{
    struct volume_files files = {.budget = v->budget};
    int rv = volume_files_build(&files, v->pod, volume, v->fetched, &v->facts, reterr);
    if (rv == 0 && directory != NULL)
        rv = volume_files_write(&files, directory, v->stamp, reterr);
    volume_files_release(&files);
    return rv;
}

static int files_prepare(const struct volumes *v, const struct pod_volume *volume, struct err *reterr)
{
    return files_put(v, volume, NULL, reterr);
}

static const char *files_directory(const struct volumes *v, const struct pod_volume *volume)
{
    return arena_printf(v->arena, "%s/volumes/%s", v->memory, volume->name);
}

/* The volume's present files are in the budget already. The new ones replace them there only if they are written. */
static int files_mount(const struct volumes *v, const struct pod_volume *volume, struct err *reterr)
{
    const char *directory = files_directory(v, volume);
    const size_t left = v->budget->bytes;
    *v->budget = (struct work_budget){.work = v->budget->work, .bytes = left + volume_files_held(directory)};
    const int rv = files_put(v, volume, directory, reterr);
    if (rv < 0)
        v->budget->bytes = left;
    return rv;
}

static int files_source(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr)
{
    (void)reterr;
    *ret = arena_printf(v->arena, "%s/" HOST_MEMORY "/volumes/%s", v->pod_directory, volume->name);
    return 0;
}

/* --- the table --- */

static const struct volume_type {
    int (*prepare)(const struct volumes *v, const struct pod_volume *volume,
                   struct err *reterr); /* NULL: nothing to do */
    int (*mount)(const struct volumes *v, const struct pod_volume *volume,
                 struct err *reterr); /* NULL: nothing to do */
    size_t (*slow)(const struct volumes *v, const struct pod_volume *volume,
                   const char **argv); /* returns argc; NULL: nothing to do */
    int (*source)(const struct volumes *v, const struct pod_volume *volume, const char **ret, struct err *reterr);
} types[] = {
    [POD_VOLUME_EMPTY_DIR] = {empty_prepare, NULL, NULL, empty_source},
    [POD_VOLUME_HOST_PATH] = {NULL, NULL, NULL, node_source},
    [POD_VOLUME_LOCAL] = {NULL, NULL, local_slow, node_source},
    [POD_VOLUME_NFS] = {nfs_prepare, NULL, nfs_slow, nfs_source},
    [POD_VOLUME_CSI] = {NULL, NULL, NULL, csi_source}, /* csi.c does the rest */
    [POD_VOLUME_FILES] = {files_prepare, files_mount, NULL, files_source},
    [POD_VOLUME_IMAGE] = {NULL, NULL, NULL, image_source}, /* volume_images.c does the rest */
    [POD_VOLUME_CLAIM] = {NULL, NULL, NULL, NULL},         /* a PVC is always resolved first */
};

int volumes_resolve(const struct volumes *v, const struct pod_volume *volume, struct pod_volume *ret,
                    struct err *reterr)
{
    *ret = *volume;
    ret->read_only |= volume->kind == POD_VOLUME_CSI && json_bool_at(volume->spec, "csi.readOnly", false);
    if (volume->kind == POD_VOLUME_UNSUPPORTED)
        return err_set(reterr, ERR_INVALID, "volume %s cannot be mounted", volume->name);
    int rv =
        volume->kind == POD_VOLUME_CLAIM ? volume_claim_resolve(v->pod, volume, v->fetched, v->arena, ret, reterr) : 0;
    return rv == 0 ? 0
                   : err_wrap(reterr, rv,
                              "Unable to attach or mount volumes: unmounted volumes=[%s], unattached volumes=[]",
                              volume->name);
}

int volumes_failed(const struct pod_volume *volume, int code, struct err *reterr)
{
    return err_wrap(reterr, code, "MountVolume.SetUp failed for volume \"%s\" ", volume->name);
}

bool volumes_is_used(const struct pod_volume *volume)
{
    return (volume->is_mounted || volume->is_device) && !volume->is_withheld;
}

bool volumes_has_claim(const struct volumes *v, const char *namespace, const struct pod_volume *wanted)
{
    ASSERT(wanted->claim != NULL);
    for (size_t i = 0; i < v->pod->volume_count; i++) {
        const struct pod_volume *own = &v->pod->volumes[i];
        struct pod_volume real;
        if (own->kind != POD_VOLUME_CLAIM || !volumes_is_used(own))
            continue;

        if (strcmp(v->pod->namespace, namespace) == 0 && strcmp(own->claim, wanted->claim) == 0)
            return true;
        if (wanted->kind == POD_VOLUME_LOCAL && volumes_resolve(v, own, &real, NULL) == 0 &&
            real.kind == POD_VOLUME_LOCAL && strcmp(real.path, wanted->path) == 0)
            return true;
    }
    return false;
}

int volumes_check_mode(const struct pod_volume *real, bool as_device, struct err *reterr)
{
    if (real->is_block == as_device)
        return 0;
    return err_set(reterr, ERR_INVALID, "volume %s has volumeMode %s, but is specified in %s", real->name,
                   as_device ? "Filesystem" : "Block", as_device ? "volumeDevices" : "volumeMounts");
}

bool volumes_needs_setup(const struct volumes *v, const struct pod_volume *volume)
{
    return v->only_new ? volume->is_new : volumes_is_used(volume);
}

static int prepare_all(const struct volumes *v, struct err *reterr)
{
    for (size_t i = 0; i < v->pod->volume_count; i++) {
        const struct pod_volume *volume = &v->pod->volumes[i];
        struct pod_volume real;
        if (!volumes_needs_setup(v, volume))
            continue;
        int rv = volumes_resolve(v, volume, &real, reterr);
        if (rv == 0 && volume->kind == POD_VOLUME_CLAIM)
            rv = volume_claim_is_open(v->pod, volume, v->fetched, reterr);
        if (rv == 0)
            rv = volumes_check_mode(&real, real.is_block ? !real.is_mounted : real.is_device, reterr);
        if (rv < 0)
            return rv;
        if (types[real.kind].prepare != NULL && (rv = types[real.kind].prepare(v, &real, reterr)) < 0)
            return volumes_failed(&real, rv, reterr);
    }
    return 0;
}

int volumes_prepare(const struct volumes *v, struct err *reterr)
{
    struct work_budget budget = pod_data_budget(v->fetched);
    struct volumes limited = *v;
    limited.budget = &budget;
    return prepare_all(&limited, reterr);
}

/* Mounts the volumes that expire, or the others. Their errors are added to `all`. */
static void mount_some(const struct volumes *v, bool expiring, struct err *all)
{
    for (size_t i = 0; i < v->pod->volume_count; i++) {
        const struct pod_volume *volume = &v->pod->volumes[i];
        struct err err;
        if (types[volume->kind].mount == NULL || !volumes_is_used(volume) || pod_volume_expires(volume) != expiring)
            continue;
        const uint64_t began_ns = clock_monotonic_ns(v->clock);
        const int rv = types[volume->kind].mount(v, volume, &err);
        volume_metrics_observe(v->metrics, volume_plugin(v->pod, volume, v->fetched), "volume_mount", rv,
                               clock_monotonic_ns(v->clock) - began_ns);
        if (rv == 0)
            continue;
        const struct err earlier = *all;
        (void)volumes_failed(volume, rv, &err);
        (void)err_set(all, rv, "%s%s%s", earlier.message, earlier.code == 0 ? "" : "; ", err.message);
    }
}

int volumes_mount(const struct volumes *v, struct err *reterr)
{
    struct work_budget budget = pod_data_budget(v->fetched);
    struct volumes limited = *v;
    struct err all = {0};
    limited.budget = &budget;
    for (size_t i = 0; i < v->pod->volume_count; i++)
        if (v->pod->volumes[i].kind == POD_VOLUME_FILES)
            (void)work_budget_spend(&budget, 0, volume_files_held(files_directory(v, &v->pod->volumes[i])));
    if (v->fetched != NULL && v->fetched->certificates != NULL)
        pod_certificates_keep(v->fetched->certificates, v->memory);
    mount_some(&limited, true, &all);
    mount_some(&limited, false, &all);
    return all.code == 0 ? 0 : err_set(reterr, all.code, "%s", all.message);
}

bool volumes_slow_walks(const char *const *argv, size_t count)
{
    return strcmp(argv[0], "own") == 0 || count == VOLUMES_ARGV_MAX;
}

size_t volumes_slow(const struct volumes *v, size_t *index, const char **argv)
{
    while (*index < v->pod->volume_count) {
        const struct pod_volume *volume = &v->pod->volumes[(*index)++];
        struct pod_volume real;
        if (!volumes_needs_setup(v, volume) ||
            volumes_resolve(v, volume, &real, NULL) < 0) /* volumes_prepare reports it */
            continue;
        size_t count = types[real.kind].slow == NULL ? 0 : types[real.kind].slow(v, &real, argv);
        if (count > 0)
            return count;
    }
    return 0;
}

int volumes_source(const struct volumes *v, const struct pod_volume *real, const char **ret, struct err *reterr)
{
    return types[real->kind].source(v, real, ret, reterr);
}

const char *volumes_data(const struct volumes *v, const struct pod_volume *real)
{
    const char *path = volumes_own_directory(v, real);
    if (real->kind == POD_VOLUME_FILES || real->kind == POD_VOLUME_CSI)
        (void)volumes_source(v, real, &path, NULL); /* these only compute a path */
    return real->kind == POD_VOLUME_LOCAL && !volumes_is_disk(v, real) ? real->path : path;
}
