/* The network state of the built-in runtime: whether a network is configured (cni_config.h), and the names of its
 * sandboxes' network namespaces (netns_mounts.h). runtime_oci.c calls it. A name is recorded in the sandbox's
 * directory before it is mounted, so that an agent that is killed leaves none without a record. */
#include "common/base.h"

#include "common/mem.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/oci/runtime_oci_parts.h"
#include "nodeagent/runtime/cni_config.h"

#define NETNS_FILE "netns"
#define POLL_MS 5000
#define POLL_LACKING_MS 500

/* --- the configuration --- */

/* Returns whether the result has changed. */
static bool network_check(struct runtime_oci *rt)
{
    struct json_doc *d = json_doc_new();
    struct json *network;
    struct err err;
    const bool lacked = rt->lacks_network;
    rt->lacks_network = cni_config_load(&rt->network, d, &network, &err) < 0;
    json_doc_free(d);
    if (rt->lacks_network && !lacked)
        log_warn(rt->env->log, "only pods with hostNetwork can start", "why=%s", err.message);
    loop_timer_start(&rt->env->loop, &rt->network_timer, rt->lacks_network ? POLL_LACKING_MS : POLL_MS);
    return rt->lacks_network != lacked;
}

static void on_network_timer(struct timer *t)
{
    struct runtime_oci *rt = container_of(t, struct runtime_oci, network_timer);
    if (network_check(rt))
        rt->network_changed(rt->events.arg);
}

static const char *text_keep(struct runtime_oci *rt, const char *text)
{
    return text == NULL ? NULL : arena_strdup(&rt->network_texts, slice_str(text));
}

void runtime_oci_network_init(struct runtime_oci *rt, const struct runtime_oci_options *o)
{
    struct netns_options *n = &rt->network;
    struct err err;
    *n = (struct netns_options){.root = rt->place.root,
                                .pod_cidr = text_keep(rt, o->network.pod_cidr),
                                .plugins = text_keep(rt, o->network.plugins),
                                .conf_dir = text_keep(rt, o->network.conf_dir),
                                .builtin_dir = text_keep(rt, o->network.builtin_dir),
                                .mtu = o->network.mtu,
                                .request_ms = o->request_ms,
                                .ipv6_first = addresses_begin_with_ipv6(o->node_ip)};
    rt->network_changed = o->network_changed;
    timer_init(&rt->network_timer, on_network_timer);
    const char *directory = n->conf_dir != NULL ? n->conf_dir : n->builtin_dir;
    if (directory != NULL && cni_config_prepare(n, directory, true, rt->env->log, &err) < 0) {
        log_warn(rt->env->log, "cannot maintain the file of the built-in network, so plugins cannot be added to it",
                 "why=%s", err.message);
        n->builtin_dir = NULL; /* pods start even if /etc is read-only */
    }
    if (n->conf_dir != NULL)
        (void)network_check(rt); /* the first report of the Node is still to come */
}

void runtime_oci_network_release(struct runtime_oci *rt)
{
    loop_timer_stop(&rt->env->loop, &rt->network_timer);
    arena_clear(&rt->network_texts);
}

const char *runtime_oci_network_problem(const struct runtime_oci *rt)
{
    return rt->lacks_network ? CNI_CONFIG_MISSING : NULL;
}

/* --- network namespaces --- */

const char *runtime_oci_netns(const struct runtime_oci *rt, const char *uid, struct arena *arena)
{
    SCOPED(buf_release) struct buf text = {0};
    const char *file = arena_printf(arena, "%s/run/%s/sandbox/" NETNS_FILE, rt->place.root, uid);
    (void)host_read_file(file, 0, RUNTIME_STATE_BYTES_MAX, &text, NULL); /* missing with hostNetwork */
    return text.size == 0 ? NULL : arena_strdup(arena, buf_slice(&text));
}

int runtime_oci_netns_choose(struct runtime_work *w, const char **ret_path)
{
    char uuid[UUID_TEXT_SIZE];
    random_uuid(&w->place->env->random, uuid);
    SCOPED_TEXT char *path = host_netns_path(w->place->root, uuid);
    *ret_path = arena_strdup(&w->arena, slice_str(path));
    return host_write_file(runtime_work_pod_directory(w, "/sandbox/" NETNS_FILE), slice_str(*ret_path), 0640, &w->err);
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
