/* What the built-in runtime adds to a container where containerd would: the request for the shim's lookups in the
 * image (HOST_ROOTFS in host.h), and the node's devices. runtime_oci.c calls it before it starts a container's shim. */
#include "common/base.h"

#include "common/mem.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/oci/runtime_oci_parts.h"
#include "nodeagent/volume/volume_claim.h"

#define UPGRADED_FILE "user-lookup-since" /* in the agent's directory: runtime_oci.upgraded_ms */

int runtime_oci_upgrade_note(struct runtime_oci *rt, struct err *reterr)
{
    struct host_stat st;
    char room[DECIMAL_TEXT_SIZE], *path = mem_printf("%s/" UPGRADED_FILE, rt->place.root);
    int rv = 0;
    if (host_stat(path, &st) == ERR_NOT_FOUND) {
        const int64_t now_ms = host_stat(rt->state, &st) == 0 ? clock_wall_ms(&rt->env->clock) : 0;
        rv = host_replace_file(path, decimal_text(now_ms, room), 0640, FILE_WRITE_SOON, reterr);
    }
    rt->upgraded_ms = recovery_number(rt->place.root, UPGRADED_FILE);
    mem_free(path);
    return rv;
}

static struct json *former_group(struct json_doc *d, const struct runtime_oci *rt, const struct binds *b)
{
    struct json *former = json_new_object(d), *volumes = json_new_array(d);
    for (size_t i = 0; i < b->written_count; i++)
        json_append(volumes, json_new_str(d, b->written[i]));
    json_set_int(d, former, "gid", oci_former_group(b->container, b->image));
    json_set_int(d, former, "untilMs", rt->upgraded_ms);
    json_set(d, former, "volumes", volumes);
    return former;
}

int runtime_oci_rootfs_write(const struct runtime_oci *rt, const struct binds *b, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *wanted = oci_user_wanted(d, b->pod, b->container, b->image), *volumes = json_new_array(d);
    for (size_t i = 0; i < b->image_volume_count; i++) {
        struct json *volume = json_new_object(d);
        json_set_str(d, volume, "path", b->image_volumes[i].target);
        json_set_str(d, volume, "source", b->image_volumes[i].source);
        json_append(volumes, volume);
    }
    json_set(d, wanted, "volumes", volumes);
    volume_claim_groups_append(d, json_get(wanted, "groups"), b->pod, b->fetched);
    oci_device_groups_append(d, json_get(wanted, "groups"), b->facts.edits);
    if (rt->upgraded_ms > 0)
        json_set(d, wanted, "former", former_group(d, rt, b));
    return host_json_write(arena_printf(b->arena, "%s/" HOST_ROOTFS ".json", b->directory), wanted, 0640, reterr);
}

struct device_search {
    const struct binds *binds;
    struct buf found; /* struct oci_device, the container's own first */
};

static void on_device(void *arg, const char *path, const struct host_stat *st)
{
    struct device_search *s = arg;
    for (size_t i = 0; i < s->binds->device_count; i++)
        if (strcmp(s->binds->devices[i].path, path) == 0)
            return;
    const char *copy = arena_strdup(s->binds->arena, slice_str(path));
    const struct oci_device device = {.path = copy,
                                      .major = st->major,
                                      .minor = st->minor,
                                      .mode = st->mode,
                                      .uid = st->uid,
                                      .gid = st->gid,
                                      .access = "rwm",
                                      .source = copy,
                                      .is_char = st->is_char};
    buf_append(&s->found, &device, sizeof device);
}

void runtime_oci_devices_add(struct binds *b)
{
    struct device_search s = {.binds = b};
    if (!b->container->privileged)
        return;
    buf_append(&s.found, b->devices, b->device_count * sizeof *b->devices);
    host_devices(on_device, &s);
    b->devices = arena_dup(b->arena, s.found.data, s.found.size);
    b->device_count = s.found.size / sizeof *b->devices;
    buf_release(&s.found);
}
