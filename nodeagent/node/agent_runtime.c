/* Dispatches to the built-in or the CRI runtime; see agent_runtime.h. */
#include "common/base.h"
#include "nodeagent/node/agent_runtime.h"

#include <stdio.h>

#include "common/mem.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/runtime/image_node.h"
#include "nodeagent/runtime/pod_ports.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/oci/runtime_handlers.h"
#include "nodeagent/node/runtime_monitor.h"

#define IMPORT_CHECK_MS 2000

/* A runtime knows only what runs. A pod also needs the images of its exited containers, for example after a reboot. */
static bool pods_need_image(void *arg, const char *id)
{
    const struct nodeagent *a = arg;
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        if (pod_worker_needs_image(e->value, id))
            return true;
    return false;
}

/* --- the built-in runtime --- */

static bool image_is_used(void *arg, const char *id)
{
    const struct image_users running = runtime_oci_image_users(((struct nodeagent *)arg)->oci);
    return running.image(running.arg, id) || pods_need_image(arg, id);
}

static bool layer_is_used(void *arg, const char *name)
{
    const struct image_users running = runtime_oci_image_users(((struct nodeagent *)arg)->oci);
    return running.layer(running.arg, name);
}

static int own_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_oci_options *oci,
                    struct err *reterr)
{
    const struct image_store_options images = {.root = a->root,
                                               .preloaded = o->images,
                                               .self = o->self,
                                               .insecure_registry = o->insecure_registry,
                                               .registries_conf = o->registries_conf,
                                               .providers = a->providers};
    int rv = image_store_new(a->env, &images, &a->images, reterr);
    if (rv < 0)
        return rv;
    struct runtime_oci_options with_images = *oci;
    with_images.images = a->images;
    a->runtime_program = mem_strdup(o->runtime);
    a->runtime_handlers = mem_strdup(o->runtime_handlers);
    a->default_handler = mem_strdup(o->default_handler);
    a->cgroup_root = mem_strdup(o->cgroup_root);
    rv = runtime_oci_new(a->env, &with_images, &a->runtime, &a->oci, reterr);
    if (rv < 0)
        return rv;
    const struct image_users users = {image_is_used, layer_is_used, a};
    image_store_collect(a->images, &users, o->gc_high_percent, o->gc_low_percent);
    return 0;
}

static void on_checked(void *arg)
{
    struct nodeagent *a = arg;
    const bool is_down = runtime_monitor_problem(a->monitor) != NULL, was_down = a->runtime_was_down;
    if (a->close.begun)
        return;

    a->runtime_was_down = is_down;
    if (was_down && !is_down) {
        cgroup_node_free(a->cgroups); /* its limits may not have been written */
        a->cgroups = cgroup_node_new(a);
        agent_retry(a);
    }

    a->report_options.facts.runtime_version = runtime_monitor_version(a->monitor);
    if (a->report == NULL)
        a->report = report_new(&a->report_options);
    else if (was_down != is_down)
        report_changed(a->report);
}

static void on_network_changed(void *arg)
{
    struct nodeagent *a = arg;
    if (a->close.begun)
        return;
    if (runtime_oci_network_problem(a->oci) == NULL)
        agent_retry(a);
    if (a->report != NULL)
        report_changed(a->report);
}

/* --- a CRI runtime --- */

/* The Node's status is also reported while the runtime is down, with that as the reason. */
static void on_changed(void *arg)
{
    struct nodeagent *a = arg;
    const bool is_known = *runtime_cri_version(a->cri) != '\0' || runtime_cri_problem(a->cri) != NULL;
    const bool is_down = runtime_cri_problem(a->cri) != NULL;
    if (a->close.begun || !is_known)
        return;
    cgroup_node_changed(a->cgroups);
    if (a->runtime_was_down && !is_down) /* failures during the outage were not the node's or the pods' fault */
        agent_retry(a);
    a->runtime_was_down = is_down;
    a->report_options.facts.runtime_version =
        runtime_cri_version(a->cri); /* the runtime updates this string in place */
    if (a->report == NULL)
        a->report = report_new(&a->report_options);
    else
        report_changed(a->report);
}

/* --- both --- */

/* `keelson image import` does not talk to the agent. A pod that waits for the image would sit out its back-off. */
static void on_import_check(struct timer *t)
{
    struct nodeagent *a = container_of(t, struct nodeagent, import_check);
    char *index = mem_printf("%s/%s/index.json", a->root, a->cri != NULL ? IMAGE_PINNED : IMAGE_IMPORTED);
    struct host_stat st;
    const bool has_changed = host_stat(index, &st) == 0 && st.changed_ns != a->imported_ns;
    mem_free(index);
    loop_timer_start(&a->env->loop, t, IMPORT_CHECK_MS);
    if (!has_changed)
        return;

    struct map_entry *e;
    a->imported_ns = st.changed_ns;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        pod_worker_retry(e->value);
}

static int runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
                        struct err *reterr)
{
    const struct runtime_oci_options oci = {
        .root = a->root,
        .program = o->runtime,
        .handlers = o->runtime_handlers,
        .default_handler = o->default_handler,
        .self = o->self,
        .cgroup_root = o->cgroup_root,
        .node_ip = o->node_ip,
        .pause_image = o->pause_image,
        .cluster_dns = o->cluster_dns,
        .cluster_domain = o->cluster_domain,
        .resolv_conf = o->resolv_conf,
        .pod_pids_max = o->pod_pids_max,
        .reserved = o->reserved,
        .policy = o->policy,
        .network = {.root = a->root,
                    .pod_cidr = o->pod_cidr,
                    .plugins = o->cni_plugins,
                    .conf_dir = o->cni_conf_dir,
                    .builtin_dir = o->cni_builtin_dir,
                    .mtu = host_pod_mtu(o->node_ip, o->tunnel_bytes)},
        .events = *events,
        .network_changed = on_network_changed,
        .request_ms = o->runtime_request_ms,
        .machine_mounts = o->machine_mounts,
    };
    const int rv = o->provider_config == NULL ? 0
                                              : credential_providers_new(a->env, o->provider_config,
                                                                         o->provider_directory, &a->providers, reterr);
    if (rv < 0)
        return rv;
    if (o->runtime_endpoint == NULL)
        return own_open(a, o, &oci, reterr);
    const struct runtime_cri_options cri = {
        .root = a->root,
        .self = o->self,
        .endpoint = o->runtime_endpoint,
        .image_endpoint = o->image_endpoint == NULL ? o->runtime_endpoint : o->image_endpoint,
        .cgroup_root = o->cgroup_root,
        .default_handler = o->default_handler,
        .node = a->name,
        .node_ip = o->node_ip,
        .cluster_dns = o->cluster_dns,
        .cluster_domain = o->cluster_domain,
        .resolv_conf = o->resolv_conf,
        .pod_pids_max = o->pod_pids_max,
        .reserved = o->reserved,
        .policy = o->policy,
        .network = &oci.network,
        .gc_high_percent = o->gc_high_percent,
        .gc_low_percent = o->gc_low_percent,
        .request_ms = o->runtime_request_ms,
        .providers = a->providers,
        .events = *events,
        .changed = on_changed,
    };
    const int opened = runtime_cri_new(a->env, &cri, &a->runtime, &a->cri, reterr);
    if (opened == 0)
        runtime_cri_set_image_users(a->cri, &(struct image_users){.image = pods_need_image, .arg = a});
    return opened;
}

int agent_runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
                       struct err *reterr)
{
    const struct pod_ports_options ports = {.root = a->root, .self = o->self, .pod_cidr = o->pod_cidr};
    const int rv = runtime_open(a, o, events, reterr);
    if (rv == 0)
        a->pod_ports = pod_ports_new(a->env, &ports, &a->runtime);
    return rv;
}

static void on_ports_stopped(void *arg)
{
    struct nodeagent *a = arg;
    struct runtime_cri *cri = a->cri;
    a->cri = NULL;
    cgroup_node_free(a->cgroups); /* it asks the runtime for the root */
    a->cgroups = NULL;
    if (cri != NULL)
        runtime_cri_close(cri, a->runtime_closed, a);
    else
        a->runtime_closed(a);
}

void agent_runtime_close(struct nodeagent *a, void (*closed)(void *arg))
{
    a->runtime_closed = closed;
    pod_ports_stop(a->pod_ports, on_ports_stopped, a);
}

void agent_runtime_free(struct nodeagent *a)
{
    pod_ports_free(a->pod_ports);
    runtime_oci_free(a->oci);
    image_store_free(a->images);
    credential_providers_free(a->providers);
    mem_free(a->runtime_program);
    mem_free(a->runtime_handlers);
    mem_free(a->default_handler);
    mem_free(a->cgroup_root);
    runtime_monitor_free(a->monitor);
}

void agent_runtime_report(struct nodeagent *a)
{
    const struct runtime_monitor_options o = {.env = a->env,
                                              .self = a->self,
                                              .root = a->root,
                                              .program = a->runtime_program,
                                              .cgroup_root = a->cgroup_root,
                                              .has_default_handler = a->default_handler != NULL,
                                              .checked = on_checked,
                                              .arg = a};
    timer_init(&a->import_check, on_import_check);
    loop_timer_start(&a->env->loop, &a->import_check, 0);
    if (a->cri == NULL)
        a->monitor = runtime_monitor_new(&o);
    /* else on_changed */
}

static void on_monitor_stopped(void *arg)
{
    struct nodeagent *a = arg;
    if (a->report != NULL)
        report_close(a->report, a->report_closed, a);
    else
        a->report_closed(a);
}

void agent_runtime_report_close(struct nodeagent *a, void (*closed)(void *arg))
{
    a->report_closed = closed;
    loop_timer_stop(&a->env->loop, &a->import_check);
    if (a->monitor != NULL)
        runtime_monitor_stop(a->monitor, on_monitor_stopped);
    else
        on_monitor_stopped(a);
}

struct json *agent_runtime_images(void *agent, struct json_doc *d, size_t max)
{
    const struct nodeagent *a = agent;
    return a->cri != NULL ? runtime_cri_images(a->cri, d, max) : image_store_list(a->images, d, max);
}

struct json *agent_runtime_handlers(void *agent, struct json_doc *d)
{
    const struct nodeagent *a = agent;
    return a->cri != NULL ? runtime_cri_handlers(a->cri, d) : runtime_handlers_status(a->runtime_handlers, d);
}

const struct runtime_features *agent_runtime_features(void *agent)
{
    const struct nodeagent *a = agent;
    return a->cri != NULL && *runtime_cri_version(a->cri) == '\0' ? NULL : a->runtime.features;
}

const char *agent_runtime_image_directory(const struct nodeagent *a)
{
    return a->cri != NULL ? runtime_cri_image_directory(a->cri) : image_store_layers(a->images);
}

void agent_runtime_processes(const struct nodeagent *a, void (*each)(void *arg, int pid), void *arg)
{
    const int pid = a->cri == NULL ? 0 : runtime_cri_process(a->cri);
    if (pid > 0)
        each(arg, pid);
    if (a->oci != NULL)
        runtime_oci_processes(a->oci, each, arg);
}

void agent_runtime_collect_images(struct nodeagent *a)
{
    if (a->cri != NULL)
        runtime_cri_collect_images(a->cri);
    else
        image_store_make_room(a->images, IMAGE_DEMAND_ALL);
}

bool agent_runtime_is_collecting(const struct nodeagent *a)
{
    return a->cri != NULL ? runtime_cri_is_collecting(a->cri) : image_store_is_collecting(a->images);
}

const char *agent_runtime_problem(const struct nodeagent *a)
{
    if (a->cri != NULL)
        return runtime_cri_problem(a->cri);

    const char *problem = runtime_monitor_problem(a->monitor);
    return problem != NULL ? problem : agent_runtime_network_problem(a);
}

const char *agent_runtime_network_problem(const struct nodeagent *a)
{
    if (a->cri != NULL)
        return runtime_cri_network_problem(a->cri);
    return a->oci == NULL ? NULL : runtime_oci_network_problem(a->oci);
}

void agent_runtime_metrics(const struct nodeagent *a, struct buf *out)
{
    if (a->cri != NULL)
        runtime_cri_metrics(a->cri, out);
    else
        runtime_oci_metrics(a->oci, out);
}

struct runtime_layer_usage agent_runtime_layers(const struct nodeagent *a, const char *uid, const char *container)
{
    return a->cri == NULL ? (struct runtime_layer_usage){0} : runtime_cri_layers(a->cri, uid, container);
}

struct runtime_usage agent_runtime_usage(const struct nodeagent *a, const char *uid, const char *container)
{
    return a->cri == NULL ? (struct runtime_usage){0} : runtime_cri_usage(a->cri, uid, container);
}

char *agent_runtime_attempt_directory(const struct nodeagent *a, const struct pod_worker *w, const char *container)
{
    if (!pod_worker_runs(w, container))
        return NULL;
    return mem_printf("%s/run/%s/containers/%s/%u", a->root, pod_worker_uid(w), container,
                      pod_worker_attempts(w, container) - 1);
}

const char *agent_runtime_container_id(const struct pod_worker *w, const char *container)
{
    const char *scheme_end = strstr(pod_worker_container_id(w, container), "://");
    return scheme_end == NULL ? "" : scheme_end + strlen("://");
}

const char *agent_runtime_cgroup_root(const struct nodeagent *a)
{
    return a->cri != NULL ? runtime_cri_cgroup_root(a->cri) : a->cgroup_root;
}

char *agent_runtime_cgroup(const struct nodeagent *a, const struct pod_worker *w, const char *container)
{
    const char *id = agent_runtime_container_id(w, container); /* an empty name would give the pod's own cgroup */
    return cgroup_path_of(agent_runtime_cgroup_root(a), pod_worker_pod(w), *id != '\0' ? id : "unknown");
}
