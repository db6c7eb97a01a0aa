/* The bind mounts of a container; see binds.h. */
#include "common/base.h"
#include "nodeagent/runtime/binds.h"

#include "common/buf.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_propagation.h"
#include "nodeagent/runtime/device_binds.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"

static const struct pod_volume *volume_named(const struct pod *p, const char *name)
{
    for (size_t i = 0; i < p->volume_count; i++)
        if (strcmp(p->volumes[i].name, name) == 0)
            return &p->volumes[i];
    return NULL;
}

/* With an empty variable, "logs/$(NAME)" would mount the directory that holds the data of all pods. */
static const char *nonempty_variable(void *environment, struct slice name)
{
    const char *value = environment_get(environment, name);
    return value == NULL || *value == '\0' ? NULL : "x";
}

/* Expands subPathExpr with the container's environment. */
static int sub_path_expand(struct binds *b, const char *text, const char **ret, struct err *reterr)
{
    struct environment *e = &b->environment;
    struct environment_options o = {.pod = b->pod, .container = b->container, .data = b->fetched, .facts = b->facts};
    int rv = e->count > 0 ? 0 : environment_build(e, &o, reterr); /* built once for all mounts */
    if (rv == 0) {
        *ret = arena_strdup(b->arena, slice_str(environment_expand(e, text)));
        rv = environment_check(e, reterr);
    }
    /* The message reaches Events, so it omits the result, which may come from a Secret. */
    if (rv == 0 && (**ret == '\0' || !pod_path_descends(*ret) || strstr(*ret, "$(") != NULL ||
                    strstr(pod_expand(b->arena, text, nonempty_variable, e), "$(") != NULL))
        rv =
            err_set(reterr, ERR_INVALID,
                    "subPathExpr %s must expand to a relative path without '..' or empty or undefined variables", text);
    return rv;
}

static unsigned option_restrictions(const struct pod_volume *real)
{
    return (volume_claim_has_option(real, "noexec") ? HOST_NO_EXEC : 0) |
           (volume_claim_has_option(real, "nosuid") ? HOST_NO_SUID : 0) |
           (volume_claim_has_option(real, "nodev") ? HOST_NO_DEVICES : 0);
}

/* The CRI has a field for it. An OCI runtime may ignore the option "rro", and crun 1.8 refuses it for a file. */
static bool is_sealed_by_shim(const struct binds *b, const struct pod_mount *m)
{
    return m->recursive != POD_RECURSIVE_NEVER && !b->restricts_sources;
}

const char *binds_part_add(struct binds *b, struct json *part)
{
    json_append(b->subpaths, part);
    return arena_printf(b->arena, "%s/" HOST_SUBPATHS "/%zu", b->directory, json_size(b->subpaths) - 1);
}

/* crun 1.27 to 1.29 keep the restrictions of a read-only mount's source, which an emptyDir must not have. */
static unsigned restrictions_to_lift(const struct binds *b, const struct pod_mount *m, const struct pod_volume *real)
{
    SCOPED(buf_release) struct buf table = {};
    const bool is_lifted = real->kind == POD_VOLUME_EMPTY_DIR && m->read_only && !b->restricts_sources;
    return is_lifted ? host_restrictions(b->pod_directory, &table) : 0;
}

/* Lists a source for the shim to mount: a subPath of the volume, a path in the host's mount namespace, or one that
 * gains or loses restrictions. */
static int sub_path_list(struct binds *b, const struct pod_mount *m, const struct pod_volume *real, bool is_of_host,
                         const char **source, struct err *reterr)
{
    const unsigned restrictions = b->restricts_sources ? option_restrictions(real) : 0;
    const unsigned lifted = restrictions_to_lift(b, m, real);
    const bool is_shared = is_of_host && m->propagation == POD_MOUNTS_SHARED;
    const bool is_recursive = is_sealed_by_shim(b, m);
    const char *path = m->sub_path == NULL ? "" : m->sub_path;
    int rv = m->expand ? sub_path_expand(b, m->sub_path, &path, reterr) : 0;
    if (rv < 0 || (*path == '\0' && !is_shared && (restrictions | lifted) == 0 && !is_recursive))
        return rv;
    struct json *part = json_new_object(b->doc);
    json_set_str(b->doc, part, "volume", m->volume);
    json_set_str(b->doc, part, "root", *source);
    json_set_str(b->doc, part, "path", path);
    if (m->expand) /* for messages, because the path may come from a Secret */
        json_set_str(b->doc, part, "expression", m->sub_path);
    json_set_bool(b->doc, part, "shared", is_shared);
    json_set_bool(b->doc, part, "slave", m->propagation != POD_MOUNTS_SHARED);
    json_set_int(b->doc, part, "restrictions", restrictions);
    json_set_int(b->doc, part, "lifted", lifted);
    json_set_bool(b->doc, part, "recursiveReadOnly", is_recursive);

    struct json *asked = json_ensure_object(b->doc, part, "asked");
    json_set_bool(b->doc, asked, "readOnly", binds_is_read_only(m, real));
    json_set_int(b->doc, asked, "restrictions", option_restrictions(real));
    json_set_str(b->doc, part, "target", m->path);

    *source = binds_part_add(b, part);
    return 0;
}

static bool is_bidirectional(const struct pod *p, const char *volume)
{
    for (size_t i = 0; i < p->container_count; i++) {
        const struct pod_container *c = &p->containers[i];
        for (size_t j = 0; j < c->mount_count; j++)
            if (c->mounts[j].propagation == POD_MOUNTS_SHARED && strcmp(c->mounts[j].volume, volume) == 0)
                return true;
    }
    return false;
}

/* Lists the volume's shared mount (host_propagation.h), and returns its path. */
static const char *shared_list(struct binds *b, const char *volume, const char *source)
{
    const char *shared = arena_printf(b->arena, "%s/" HOST_PROPAGATION "/%s", b->pod_directory, volume);
    struct json *entry = json_new_object(b->doc);
    json_set_str(b->doc, entry, "source", source);
    json_set_str(b->doc, entry, "shared", shared);
    json_append(b->memory, entry);
    return shared;
}

/* Resolves the volume `name`, which the container uses as a block device or as a filesystem. */
static int volume_get(const struct volumes *volumes, const char *name, bool as_block, struct pod_volume *ret,
                      struct err *reterr)
{
    const struct pod_volume *v = volume_named(volumes->pod, name);
    if (v == NULL)
        return err_set(reterr, ERR_INVALID, "volume %s cannot be mounted", name);
    int rv = volumes_resolve(volumes, v, ret, reterr);
    return rv < 0 ? rv : volumes_check_mode(ret, as_block, reterr);
}

bool binds_is_read_only(const struct pod_mount *m, const struct pod_volume *real)
{
    return m->read_only || real->read_only || real->kind == POD_VOLUME_FILES;
}

/* Not counting `ro` among a PersistentVolume's mount options, which a kubelet does not pass to the runtime. */
static bool requests_read_only(const struct pod *p, const struct pod_mount *m, const struct pod_volume *real)
{
    return binds_is_read_only(m, volume_claim_has_option(real, "ro") ? volume_named(p, m->volume) : real);
}

/* crun would mount it without the options that the administrator gave the file system or the PersistentVolume. */
static unsigned restrictions_of(const struct pod_volume *real, const struct json *found)
{
    if (real->kind == POD_VOLUME_IMAGE)
        return HOST_NO_EXEC;
    if (real->kind == POD_VOLUME_EMPTY_DIR || real->kind == POD_VOLUME_FILES)
        return 0;

    return (unsigned)json_int_at(found, "restrictions", 0) | option_restrictions(real);
}

static int bind_volume(struct binds *b, const struct volumes *volumes, const struct pod_mount *m, struct err *reterr)
{
    struct pod_volume real;
    const char *source = "";
    int rv = volume_get(volumes, m->volume, false, &real, reterr);
    if (rv == 0)
        rv = volumes_source(volumes, &real, &source, reterr);
    if (rv == 0 && m->recursive == POD_RECURSIVE_ALWAYS && !b->can_recurse)
        rv = err_set(
            reterr, ERR_INVALID,
            "volume \"%s\" requested recursive read-only mode, but it is not supported by the container runtime",
            m->volume);
    if (rv < 0)
        return rv;

    /* A local disk is mounted only for the pod. At that path the host has an empty directory. */
    const bool is_of_host =
        real.kind == POD_VOLUME_HOST_PATH || (real.kind == POD_VOLUME_LOCAL && !volumes_is_disk(volumes, &real));
    if (!is_of_host && is_bidirectional(b->pod, m->volume))
        source = shared_list(b, m->volume, source);
    const char *whole = source;
    rv = sub_path_list(b, m, &real, is_of_host, &source, reterr);
    if (rv < 0)
        return rv;

    const struct json *found = json_get(b->found, m->volume);
    if ((source == whole || m->sub_path == NULL) && strcmp(m->path, "/etc") == 0)
        b->etc_names = json_get(found, "names");

    const bool is_image = real.kind == POD_VOLUME_IMAGE;
    const bool is_read_only_on_host = json_bool_at(found, "readOnly", false); /* crun would remount it as writable */
    const bool is_of_filesystem =
        !requests_read_only(b->pod, m, &real) && json_bool_at(found, "readOnlyFilesystem", false);
    b->binds[b->count++] = (struct oci_bind){
        .source = source,
        .target = m->path,
        .read_only = binds_is_read_only(m, &real) || is_read_only_on_host,
        .read_only_filesystem = is_of_filesystem,
        .propagation = m->propagation,
        .recursive = m->recursive != POD_RECURSIVE_NEVER && b->can_recurse && !is_sealed_by_shim(b, m),
        .restrictions = restrictions_of(&real, found),
        .has_pod_owners = is_image,
        .is_pod_volume = real.kind == POD_VOLUME_EMPTY_DIR || real.kind == POD_VOLUME_FILES};
    if (!is_image && real.kind != POD_VOLUME_FILES)
        b->written[b->written_count++] = source;
    return 0;
}

static int add_device(struct binds *b, const struct volumes *volumes, const struct pod_device *d, struct err *reterr)
{
    struct pod_volume real;
    const struct json *disk = json_get(b->found, d->volume);
    const char *source = "";
    int rv = volume_get(volumes, d->volume, true, &real, reterr);
    if (rv == 0)
        rv = volumes_source(volumes, &real, &source, reterr);
    if (rv == 0 && json_get(disk, "type") == NULL)
        rv = err_set(reterr, ERR_UNAVAILABLE, "%s is gone", source);
    if (rv == 0 &&
        !slice_is(json_string_at(disk, "type"), "BlockDevice")) /* a CSI driver may have provided something else */
        rv = err_set(reterr, ERR_UNAVAILABLE, "%s is not a block device", source);
    if (rv == 0)
        b->devices[b->device_count++] = (struct oci_device){.path = d->path,
                                                            .major = (unsigned)json_int_at(disk, "major", 0),
                                                            .minor = (unsigned)json_int_at(disk, "minor", 0),
                                                            .mode = (unsigned)json_int_at(disk, "mode", 0),
                                                            .uid = (unsigned)json_int_at(disk, "uid", 0),
                                                            .gid = (unsigned)json_int_at(disk, "gid", 0),
                                                            .access = real.read_only ? "rm" : "rwm",
                                                            .source = source};
    return rv;
}

static const struct oci_bind *bind_at(const struct binds *b, const char *target)
{
    for (size_t i = 0; i < b->count; i++)
        if (strcmp(b->binds[i].target, target) == 0)
            return &b->binds[i];
    return NULL;
}

/* In a read-only volume at /etc the runtime cannot create a mount point, so only files that exist there are covered. */
static void bind_etc(struct binds *b)
{
    static const char *const names[] = VOLUMES_ETC_FILES;
    const struct oci_bind *etc = bind_at(b, "/etc");
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *target = arena_printf(b->arena, "/etc/%s", names[i]);
        const bool has_place = etc == NULL || !etc->read_only || json_get(b->etc_names, names[i]) != NULL;
        if (has_place && bind_at(b, target) == NULL)
            b->binds[b->count++] = (struct oci_bind){.source = arena_printf(b->arena, "%s%s", b->pod_directory, target),
                                                     .target = target,
                                                     .read_only = i > 0 && b->container->read_only_root};
    }
}

static void bind_image_volumes(struct binds *b, const struct json *volumes)
{
    for (struct json_iterator at = json_iterate(volumes); json_next(&at);) {
        const char *target = pod_path_clean(b->arena, at.key);
        if (bind_at(b, target) != NULL || strcmp(target, "/") == 0)
            continue;
        const char *source = arena_printf(b->arena, "%s/image-volumes/%zu", b->directory, b->image_volume_count);
        b->binds[b->count] = (struct oci_bind){.source = source, .target = target, .has_pod_owners = true};
        b->image_volumes[b->image_volume_count++] = b->binds[b->count++];
    }
}

static size_t depth_of(const char *path)
{
    size_t depth = 0;
    for (; *path != '\0'; path++)
        depth += *path == '/' && path[1] != '\0';
    return depth;
}

/* The runtime mounts in the order of the list, and a later mount would hide those nested in it. The sort is stable. */
static void binds_sort(struct binds *b)
{
    size_t *depths = arena_alloc(b->arena, b->count * sizeof *depths);
    for (size_t i = 0; i < b->count; i++) {
        const struct oci_bind bind = b->binds[i];
        const size_t depth = depth_of(bind.target);
        size_t at = i;
        for (; at > 0 && depths[at - 1] > depth; at--) {
            b->binds[at] = b->binds[at - 1];
            depths[at] = depths[at - 1];
        }
        b->binds[at] = bind;
        depths[at] = depth;
    }
}

static int list_write(const struct binds *b, const char *name, const struct json *list, struct err *reterr)
{
    if (json_size(list) == 0)
        return 0;
    return host_json_write(arena_printf(b->arena, "%s/%s.json", b->directory, name), list, 0640, reterr);
}

static int volumes_and_devices_bind(struct binds *b, struct err *reterr)
{
    int rv = 0;
    b->doc = json_doc_new();
    b->subpaths = json_new_array(b->doc);
    b->memory = json_new_array(b->doc);
    struct volumes volumes = {.pod = b->pod,
                              .fetched = b->fetched,
                              .facts = b->facts,
                              .root = b->root,
                              .pod_directory = b->pod_directory,
                              .arena = b->arena,
                              .doc = b->doc,
                              .in_memory = b->memory};
    for (size_t i = 0; i < b->container->mount_count && rv == 0; i++)
        rv = bind_volume(b, &volumes, &b->container->mounts[i], reterr);
    for (size_t i = 0; i < b->container->device_count && rv == 0; i++)
        rv = add_device(b, &volumes, &b->container->devices[i], reterr);
    if (rv == 0)
        rv = device_binds_add(b, reterr);
    if (rv == 0)
        rv = list_write(b, HOST_SUBPATHS, b->subpaths, reterr);
    if (rv == 0)
        rv = list_write(b, HOST_MEMORY, b->memory, reterr);
    json_doc_free(b->doc);
    return rv;
}

/* The bind in which the mount point of binds[index] is; NULL: the container's root. */
static const struct oci_bind *outer_bind(const struct binds *b, size_t index)
{
    const char *target = b->binds[index].target;
    for (size_t i = index; i-- > 0;) {
        const size_t size = strlen(b->binds[i].target);
        if (strncmp(target, b->binds[i].target, size) == 0 && target[size] == '/')
            return &b->binds[i];
    }
    return NULL;
}

/* Only some runtimes create a mount point in a read-only mount. Other volumes than the pod's own are left as they are,
 * because the pod may not write to them. */
static int mount_points_list(struct binds *b, struct err *reterr)
{
    struct json_doc *d SCOPED_DOC = json_doc_new();
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < b->count; i++) {
        const struct oci_bind *inner = &b->binds[i], *outer = outer_bind(b, i);
        if (outer == NULL || !outer->read_only || !outer->is_pod_volume)
            continue;

        struct json *entry = json_new_object(d);
        json_set_str(d, entry, "root", outer->source);
        json_set_str(d, entry, "path", inner->target + strlen(outer->target) + 1);
        json_set_str(d, entry, "source", inner->filesystem == NULL ? inner->source : "/");
        json_append(list, entry);
    }
    return list_write(b, HOST_MOUNT_POINTS, list, reterr);
}

static int stage(struct binds *b, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < b->count; i++) {
        if (b->binds[i].filesystem != NULL)
            continue;
        struct json *entry = json_new_object(d);
        json_set_str(d, entry, "source", b->binds[i].source);
        json_set_bool(d, entry, "mapped", !b->binds[i].has_pod_owners);
        b->binds[i].source = arena_printf(b->arena, HOST_STAGE "/%zu", json_size(list));
        json_append(list, entry);
    }
    int rv = list_write(b, HOST_STAGED, list, reterr);
    json_doc_free(d);
    return rv;
}

int binds_build(struct binds *b, struct err *reterr)
{
    enum { OWN = 5 }; /* files in /etc, /dev/shm, and the termination log */
    const struct json *image_volumes = json_at(b->image, "config.Volumes");
    const size_t count = b->container->mount_count + json_size(image_volumes);
    if (count > BINDS_MAX)
        return err_set(reterr, ERR_INVALID, "container %s has more than %d volume mounts and image VOLUMEs",
                       b->container->name, BINDS_MAX);
    const size_t of_devices = device_binds_count(b->facts.edits);
    b->binds = arena_alloc(b->arena, (count + of_devices + OWN) * sizeof *b->binds);
    b->image_volumes = arena_alloc(b->arena, json_size(image_volumes) * sizeof *b->image_volumes);
    b->written = arena_alloc(b->arena, b->container->mount_count * sizeof *b->written);
    b->devices = arena_alloc(b->arena, (b->container->device_count + of_devices + 1) * sizeof *b->devices);
    int rv = volumes_and_devices_bind(b, reterr);
    struct buf mounts = {0};
    const unsigned shm_restrictions =
        b->pod->host_ipc ? host_restrictions(b->shm, &mounts) : HOST_NO_EXEC | HOST_NO_SUID | HOST_NO_DEVICES;
    buf_release(&mounts);
    environment_release(&b->environment);
    if (rv < 0)
        return rv;
    bind_image_volumes(b, image_volumes);
    bind_etc(b);
    if (bind_at(b, "/dev/shm") == NULL)
        b->binds[b->count++] =
            (struct oci_bind){.source = b->shm, .target = "/dev/shm", .restrictions = shm_restrictions};
    char *message = arena_printf(b->arena, "%s/" RUNTIME_MESSAGE_FILE, b->directory);
    b->binds[b->count++] =
        (struct oci_bind){.source = message, .target = pod_path_clean(b->arena, slice_str(b->container->message_path))};
    binds_sort(b);
    rv = host_write_file(message, (struct slice){0}, 0666, reterr);
    if (rv == 0)
        rv = mount_points_list(b, reterr);
    return rv == 0 && b->own_users ? stage(b, reterr) : rv;
}
