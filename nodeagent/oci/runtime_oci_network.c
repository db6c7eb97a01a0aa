/* The network state of the built-in runtime: the names of its sandboxes' network namespaces (netns_mounts.h).
 * runtime_oci.c calls it. A name is recorded in the sandbox's directory before it is mounted, so that an agent that
 * is killed leaves none without a record. */
#include "common/base.h"

#include "common/mem.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/oci/runtime_oci_parts.h"

#define NETNS_FILE "netns"

const char *runtime_oci_netns(const struct runtime_oci *rt, const char *uid, struct arena *arena)
{
    struct buf text = {0};
    const char *file = arena_printf(arena, "%s/run/%s/sandbox/" NETNS_FILE, rt->place.root, uid);
    (void)host_read_file(file, 0, RUNTIME_STATE_BYTES_MAX, &text, NULL); /* missing with hostNetwork */
    const char *path = text.size == 0 ? NULL : arena_strdup(arena, buf_slice(&text));
    buf_release(&text);
    return path;
}

int runtime_oci_netns_choose(struct runtime_work *w, const char **ret_path)
{
    char uuid[UUID_TEXT_SIZE];
    random_uuid(&w->place->env->random, uuid);
    char *path = host_netns_path(w->place->root, uuid);
    *ret_path = arena_strdup(&w->arena, slice_str(path));
    mem_free(path);
    return host_write_file(runtime_work_pod_directory(w, "/sandbox/" NETNS_FILE), slice_str(*ret_path), 0640, &w->err);
}

const char *runtime_oci_netns_keep(const struct runtime_oci *rt, struct runtime_work *w)
{
    const char *uid = w->request->pod->uid, *path = runtime_oci_netns(rt, uid, &w->arena);
    if (path != NULL || w->request->pod->host_network || runtime_oci_sandbox_shim(&rt->place, uid) == 0)
        return path;
    const int pid = runtime_oci_pid(runtime_work_pod_directory(w, "/sandbox"), "pid");
    if (pid > 0 && runtime_oci_netns_choose(w, &path) == 0)
        (void)host_netns_mount(path, pid, NULL); /* DEL then gets no namespace, as in that release */
    return path;
}

struct recorded {
    const struct runtime_oci *rt;
    struct arena arena;
    struct buf paths;
};

static void on_pod(void *arg, const char *uid)
{
    struct recorded *r = arg;
    const char *path = runtime_oci_netns(r->rt, uid, &r->arena);
    if (path != NULL)
        buf_printf(&r->paths, "%s\n", path);
}

void runtime_oci_netns_sweep(const struct runtime_oci *rt)
{
    struct recorded r = {.rt = rt};
    if (host_list(arena_printf(&r.arena, "%s/run", rt->place.root), on_pod, &r, NULL) == 0)
        host_netns_sweep(rt->place.root, buf_slice(&r.paths));
    arena_clear(&r.arena);
    buf_release(&r.paths);
}
