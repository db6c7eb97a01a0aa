/* Releases addresses without an owner; see leases.h. */
#include "common/base.h"
#include "nodeagent/runtime/leases.h"

#include "common/ip.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"

#define LEASE_BYTES_MAX 256

struct sweep {
    const char *root, *directory;
    struct log *log;
    struct arena arena;
};

/* The built-in runtime gives a sandbox its pod's UID. containerd has longer IDs, and releases their addresses itself. */
static bool is_abandoned(struct sweep *s, struct slice lease)
{
    struct host_stat st;
    const struct slice id = slice_cut(&lease, '\r');
    if (id.size == 0 || id.data[0] == '\0')
        return true;

    const char *pod = arena_printf(&s->arena, "%s/run/%.*s", s->root, SLICE_ARGS(id));
    return id.size < UUID_TEXT_SIZE && host_stat(pod, &st) == ERR_NOT_FOUND;
}

static void release(const struct sweep *s, const char *path)
{
    struct err err;
    if (host_remove_empty(path, &err) == 0)
        log_info(s->log, "released an address that no pod has", "file=%s", path);
    else
        log_warn(s->log, "cannot release an address that no pod has", "why=%s", err.message);
}

static void on_file(void *arg, const char *name)
{
    struct sweep *s = arg;
    struct buf lease = {0};
    struct ip address;
    if (!ip_read(slice_str(name), &address))
        return;

    const char *path = arena_printf(&s->arena, "%s/%s", s->directory, name);
    if (host_read_file(path, 0, LEASE_BYTES_MAX, &lease, NULL) == 0 && is_abandoned(s, buf_slice(&lease)))
        release(s, path);
    buf_release(&lease);
}

void leases_sweep(const char *root, struct log *log)
{
    struct sweep s = {.root = root, .log = log};
    s.directory = arena_printf(&s.arena, "%s/cni/keelson", root);

    (void)host_list(s.directory, on_file, &s, NULL); /* missing before the first pod, and in another network */
    arena_clear(&s.arena);
}
