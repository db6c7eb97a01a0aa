/* Adds device mounts and device nodes to a container's binds; see device_binds.h. */
#include "common/base.h"
#include "nodeagent/runtime/device_binds.h"

#include "common/kube/fields.h"
#include "nodeagent/host/mountinfo.h"

#define ITEMS_MAX 1024 /* mounts, and device nodes, of one container */
#define NESTING_MAX 3  /* depth of directories below one that a plugin gives as a device */

size_t device_binds_count(const struct json *edits) { return edits == NULL ? 0 : 2 * ITEMS_MAX; }

static const char *text_at(const struct json *object, const char *key, const char *fallback)
{
    const struct slice text = json_string_at(object, key);
    return text.size > 0 ? text.data : fallback;
}

static bool is_for_cri(const struct binds *b) { return b->image == NULL; }

static int cri_refusal(const char *what, const char *name, struct err *reterr)
{
    return err_set(reterr, ERR_INVALID,
                   "the CDI %s %.200s needs a container runtime with CDI: use containerd 2, set enable_cdi in "
                   "containerd 1.7, or use the node agent's built-in runtime",
                   what, name);
}

/* --- mounts --- */

/* `replaces`: it wins over an earlier mount at the same path. */
static void bind_put(struct binds *b, struct oci_bind bind, bool replaces)
{
    size_t i = 0;
    bind.target = pod_path_clean(b->arena, slice_str(bind.target));
    bind.has_pod_owners = true; /* /dev and other sources of drivers have no ID-mapped mounts */
    while (i < b->count && strcmp(b->binds[i].target, bind.target) != 0)
        i++;
    if (replaces || i == b->count)
        b->binds[i] = bind;
    b->count = MAX(b->count, i + 1);
}

static unsigned restrictions_named(const struct json *options, const char *exec, const char *suid, const char *dev)
{
    return (json_has(options, exec) ? HOST_NO_EXEC : 0U) | (json_has(options, suid) ? HOST_NO_SUID : 0U) |
           (json_has(options, dev) ? HOST_NO_DEVICES : 0U);
}

/* crun would drop the options of the host's mount. `options` may lift its restrictions. A request for a read-only
 * mount lifts them all, as with runc, and drivers rely on that for programs below /run. */
static void options_inherit(struct oci_bind *bind, const struct json *options, struct buf *mount_table)
{
    const unsigned lifted = restrictions_named(options, "exec", "suid", "dev");
    if (bind->read_only)
        return;

    bind->restrictions |= host_restrictions(bind->source, mount_table) & ~lifted;
    bind->read_only = host_mount_is_read_only(bind->source, mount_table);
    bind->read_only_filesystem = host_filesystem_is_read_only(bind->source, mount_table);
}

/* crun 1.27 to 1.29 keep the restrictions of a read-only mount's source. So the shim mounts a copy without them. */
static void source_unrestrict(struct binds *b, struct oci_bind *bind, struct buf *mount_table)
{
    if (is_for_cri(b) || !bind->read_only)
        return;
    const unsigned lifted = host_restrictions(bind->source, mount_table) & ~bind->restrictions;
    if (lifted == 0)
        return;

    struct json *part = json_new_object(b->doc);
    json_set_str(b->doc, part, "volume", bind->target);
    json_set_str(b->doc, part, "root", bind->source);
    json_set_str(b->doc, part, "path", "");
    json_set_bool(b->doc, part, "slave", true);
    json_set_int(b->doc, part, "lifted", lifted);
    bind->source = binds_part_add(b, part);
}

/* As under a kubelet, a volume at the same path wins, and a missing source is created. */
static int plugin_mount_add(struct binds *b, const struct json *m, struct buf *mount_table, struct err *reterr)
{
    struct host_stat st;
    struct oci_bind bind = {.source = text_at(m, "host_path", ""),
                            .target = text_at(m, "container_path", ""),
                            .read_only = json_bool_at(m, "read_only", false)};
    const int rv = host_stat(bind.source, &st) == ERR_NOT_FOUND ? host_mkdirs(bind.source, 0755, reterr) : 0;

    options_inherit(&bind, NULL, mount_table);
    source_unrestrict(b, &bind, mount_table);
    bind_put(b, bind, false);
    return rv;
}

static int cdi_mount_add(struct binds *b, const struct json *m, struct buf *mount_table, struct err *reterr)
{
    struct host_stat st;
    const struct json *options = json_get(m, "options");
    const char *type = text_at(m, "type", "bind");
    struct oci_bind bind = {.source = text_at(m, "hostPath", ""), .target = text_at(m, "containerPath", "")};
    if (strcmp(type, "bind") != 0 && !json_has(options, "bind") && !json_has(options, "rbind")) {
        if (is_for_cri(b))
            return cri_refusal("mount at", bind.target, reterr);
        bind.filesystem = m;
    } else if (json_has(options, "shared") || json_has(options, "rshared")) {
        return err_set(reterr, ERR_INVALID, "the CDI mount at %.200s is shared, which is not supported", bind.target);
    } else if (host_stat(bind.source, &st) < 0) {
        return err_set(reterr, ERR_UNAVAILABLE, "the source %.200s of a CDI mount does not exist", bind.source);
    }
    bind.read_only = json_has(options, "ro") || json_has(options, "rro");
    bind.recursive = json_has(options, "rro") && b->can_recurse;
    if (json_has(options, "slave") || json_has(options, "rslave"))
        bind.propagation = POD_MOUNTS_FROM_NODE;
    bind.restrictions = restrictions_named(options, "noexec", "nosuid", "nodev");
    if (bind.filesystem == NULL) {
        options_inherit(&bind, options, mount_table);
        source_unrestrict(b, &bind, mount_table);
    }
    bind_put(b, bind, true);
    return 0;
}

/* --- device nodes --- */

/* In a user namespace a node cannot be created, so the host's is mounted. */
static int device_put(struct binds *b, struct oci_device device, struct err *reterr)
{
    size_t i = 0;
    device.path = pod_path_clean(b->arena, slice_str(device.path));
    while (i < b->device_count && strcmp(b->devices[i].path, device.path) != 0)
        i++;
    if (i >= ITEMS_MAX)
        return err_set(reterr, ERR_INVALID, "container %s gets more than %d device nodes", b->container->name,
                       ITEMS_MAX);
    device.is_mounted = b->own_users;
    if (device.is_mounted)
        bind_put(b, (struct oci_bind){.source = device.source, .target = device.path}, true);
    b->devices[i] = device;
    b->device_count = MAX(b->device_count, i + 1);
    return 0;
}

struct walk {
    struct binds *binds;
    struct oci_device device; /* only its paths and access */
    unsigned depth;
    size_t *visited;
    int status;
    struct err *reterr;
};

static int plugin_device_add(struct walk w);

static void on_entry(void *arg, const char *name)
{
    struct walk *w = arg, inner = *w;
    if (w->status < 0)
        return;
    inner.device.path = arena_printf(w->binds->arena, "%s/%s", w->device.path, name);
    inner.device.source = arena_printf(w->binds->arena, "%s/%s", w->device.source, name);
    inner.depth++;
    w->status = plugin_device_add(inner);
}

/* A directory stands for the nodes in it, such as those of /dev/infiniband. */
static int plugin_device_add(struct walk w)
{
    struct host_stat st = {0};
    (void)host_stat(w.device.source, &st); /* a missing file is no device */
    if (++*w.visited > ITEMS_MAX)
        return err_set(w.reterr, ERR_INVALID, "device plugins name more than %d files as devices", ITEMS_MAX);
    if (st.is_folder && w.depth < NESTING_MAX) {
        const int rv = host_list(w.device.source, on_entry, &w, w.reterr);
        return rv < 0 ? rv : w.status;
    }
    if (!st.is_char && !st.is_block)
        return w.depth > 0 ? 0 : err_set(w.reterr, ERR_UNAVAILABLE, "%.200s is not a device node", w.device.source);
    w.device.major = st.major;
    w.device.minor = st.minor;
    w.device.mode = st.mode;
    w.device.uid = st.uid;
    w.device.gid = st.gid;
    w.device.is_char = st.is_char;
    return device_put(w.binds, w.device, w.reterr);
}

/* CRI names a device only by a node on the host, so one is created with the wanted numbers, mode and owner. */
static int node_make(struct binds *b, struct oci_device *device, size_t index, struct err *reterr)
{
    const struct pod_container *c = b->container;
    const unsigned uid = (unsigned)(c->run_as_user >= 0 ? c->run_as_user : b->image_uid);
    const struct host_stat st = {.is_char = device->is_char,
                                 .major = device->major,
                                 .minor = device->minor,
                                 .mode = device->mode,
                                 .uid = device->uid == OCI_CONTAINER_OWNS ? uid : device->uid,
                                 .gid = device->gid == OCI_CONTAINER_OWNS ? (unsigned)MAX(c->run_as_group, 0)
                                                                          : device->gid};
    device->source = arena_printf(b->arena, "%s/device-%zu", b->directory, index);
    return host_device_make(device->source, &st, reterr);
}

/* What the spec omits is taken from the node on the host. */
static int cdi_node_add(struct binds *b, const struct json *node, size_t index, struct err *reterr)
{
    struct host_stat st = {0};
    const char *path = text_at(node, "path", ""), *source = text_at(node, "hostPath", path);
    const char *access = text_at(node, "permissions", "rwm");
    const char type = *text_at(node, "type", "");
    const bool exists = host_stat(source, &st) == 0 && (st.is_char || st.is_block);
    const bool has_numbers = json_int_at(node, "major", 0) > 0;
    if (type == 'p')
        return err_set(reterr, ERR_INVALID, "the CDI device node %.200s is a FIFO, which is not supported", path);
    if (!exists && (type == '\0' || !has_numbers))
        return err_set(reterr, ERR_UNAVAILABLE, "failed to stat CDI host device \"%.200s\": it is not a device node",
                       source);
    if (type != '\0' && !has_numbers && st.is_block != (type == 'b'))
        return err_set(reterr, ERR_INVALID, "CDI device (\"%.200s\", \"%.200s\"), host type mismatch", path, source);
    struct oci_device device = {.path = path,
                                .source = source,
                                .is_char = type == '\0' ? st.is_char : type != 'b',
                                .major = has_numbers ? (unsigned)json_int_at(node, "major", 0) : st.major,
                                .minor = has_numbers ? (unsigned)json_int_at(node, "minor", 0) : st.minor,
                                .mode = (unsigned)json_int_at(node, "fileMode", exists ? st.mode : 0666) & 0777,
                                .uid = (unsigned)json_int_at(node, "uid", OCI_CONTAINER_OWNS),
                                .gid = (unsigned)json_int_at(node, "gid", OCI_CONTAINER_OWNS),
                                .access = strcmp(access, "none") == 0 ? "" : access};
    const int rv = is_for_cri(b) ? node_make(b, &device, index, reterr) : 0;
    return rv < 0 ? rv : device_put(b, device, reterr);
}

/* --- all edits --- */

static int edits_check(const struct binds *b, const struct json *edits, struct err *reterr)
{
    const struct json *hook = json_element(json_at(edits, "cdi.hooks"), 0);
    if (json_size(json_at(edits, "cdi.netDevices")) > 0 || json_at(edits, "cdi.intelRdt") != NULL)
        return err_set(reterr, ERR_INVALID, "the CDI edits netDevices and intelRdt are not supported");
    if (hook != NULL && is_for_cri(b))
        return cri_refusal("hook", text_at(hook, "path", ""), reterr);
    if (json_size(json_get(edits, "mounts")) + json_size(json_at(edits, "cdi.mounts")) > ITEMS_MAX ||
        json_size(json_at(edits, "cdi.deviceNodes")) > ITEMS_MAX)
        return err_set(reterr, ERR_INVALID, "the devices of container %s need more than %d mounts or device nodes",
                       b->container->name, ITEMS_MAX);
    return 0;
}

int device_binds_add(struct binds *b, struct err *reterr)
{
    const struct json *edits = b->facts.edits;
    size_t visited = 0;
    SCOPED(buf_release) struct buf mount_table = {0};
    int rv = edits_check(b, edits, reterr);
    for (struct json_iterator at = json_iterate(json_get(edits, "mounts")); rv == 0 && json_next(&at);)
        rv = plugin_mount_add(b, at.value, &mount_table, reterr);
    for (struct json_iterator at = json_iterate(json_get(edits, "devices")); rv == 0 && json_next(&at);)
        rv = plugin_device_add((struct walk){.binds = b,
                                             .device = {.path = text_at(at.value, "container_path", ""),
                                                        .source = text_at(at.value, "host_path", ""),
                                                        .access = text_at(at.value, "permissions", "rwm")},
                                             .visited = &visited,
                                             .reterr = reterr});
    for (struct json_iterator at = json_iterate(json_at(edits, "cdi.mounts")); rv == 0 && json_next(&at);)
        rv = cdi_mount_add(b, at.value, &mount_table, reterr);
    for (struct json_iterator at = json_iterate(json_at(edits, "cdi.deviceNodes")); rv == 0 && json_next(&at);)
        rv = cdi_node_add(b, at.value, at.position, reterr);
    return rv;
}
