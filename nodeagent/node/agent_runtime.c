/* Dispatches to the built-in or the CRI runtime; see agent_runtime.h. */
#include "common/base.h"
#include "nodeagent/node/agent_runtime.h"

#include <stdio.h>

#include "common/mem.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/runtime/container_id.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/runtime/netns_repair.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/oci/runtime_handlers.h"

#define VERSION_TIMEOUT_MS 10000
#define VERSION_AGAIN_MS 10000

/* --- the built-in runtime --- */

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
    struct image_users users = runtime_oci_image_users(a->oci);
    image_store_collect(a->images, &users, o->gc_high_percent, o->gc_low_percent);
    return 0;
}

/* "crun version 1.8.1\n…" → "crun://1.8.1". The node does not register or report until its runtime works. */
static void on_version(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct nodeagent *a = run->data;
    struct slice rest = buf_slice(&run->output), line = slice_cut(&rest, '\n');
    (void)slice_cut(&line, ' ');
    (void)slice_cut(&line, ' ');
    bool runs = status == 0 && exit->code == 0 && exit->signal == 0;
    if (runs && !a->close.begun) {
        a->runtime_version = mem_printf("%s://%.*s", a->runtime_program, SLICE_ARGS(line));
        a->report_options.facts.runtime_version = a->runtime_version;
        a->report = report_new(&a->report_options);
    } else if (!a->close.begun) {
        const char *why = status < 0 ? run->err.message : exit->signal != 0 ? "it hangs" : "it exited with an error";
        if (!a->runtime_was_down)
            log_error(a->env->log,
                      "cannot run the container runtime; the node does not register or report until it is installed "
                      "and works",
                      "runtime=%s why=%s", a->runtime_program, why);
        a->runtime_was_down = true;
        loop_timer_start(&a->env->loop, &a->version_timer, VERSION_AGAIN_MS);
    }
    a->version_argv[0] = NULL;
    buf_release(&run->output);
    buf_release(&run->errors);
    if (a->report_closed != NULL)
        a->report_closed(a);
}

static void version_query(struct nodeagent *a)
{
    a->version_argv[0] = a->runtime_program;
    a->version_argv[1] = "--version";
    a->version_run = (struct proc_run){.argv = a->version_argv,
                                       .stdout_fd = -1,
                                       .stderr_fd = -1,
                                       .timeout_ms = VERSION_TIMEOUT_MS,
                                       .done = on_version,
                                       .data = a};
    proc_run(&a->env->proc, &a->version_run);
}

static void on_version_timer(struct timer *t)
{
    struct nodeagent *a = container_of(t, struct nodeagent, version_timer);
    if (!a->close.begun)
        version_query(a);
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

int agent_runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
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
    a->netns_repair = netns_repair_new(a->env, &oci.network, o->runtime_endpoint != NULL);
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
    return runtime_cri_new(a->env, &cri, &a->runtime, &a->cri, reterr);
}

static void on_repair_stopped(void *arg)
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
    loop_timer_stop(&a->env->loop, &a->version_timer);
    a->runtime_closed = closed;
    netns_repair_stop(a->netns_repair, on_repair_stopped, a);
}

void agent_runtime_free(struct nodeagent *a)
{
    netns_repair_free(a->netns_repair);
    runtime_oci_free(a->oci);
    image_store_free(a->images);
    credential_providers_free(a->providers);
    mem_free(a->runtime_program);
    mem_free(a->runtime_handlers);
    mem_free(a->default_handler);
    mem_free(a->cgroup_root);
    mem_free(a->runtime_version);
}

void agent_runtime_report(struct nodeagent *a)
{
    timer_init(&a->version_timer, on_version_timer);
    if (a->cri == NULL)
        version_query(a);
    /* else on_changed */
}

void agent_runtime_report_close(struct nodeagent *a, void (*closed)(void *arg))
{
    if (a->report != NULL)
        report_close(a->report, closed, a);
    else if (a->version_argv[0] != NULL)
        a->report_closed = closed; /* on_version calls it */
    else
        closed(a);
}

struct json *agent_runtime_images(void *agent, struct json_doc *d, size_t max)
{
    const struct nodeagent *a = agent;
    return a->cri != NULL ? runtime_cri_images(a->cri, d, max) : image_store_list(a->images, d, max);
}

struct json *agent_runtime_handlers(void *agent, struct json_doc *d)
{
    const struct nodeagent *a = agent;
    return a->cri != NULL ? runtime_cri_handlers(a->cri, d)
                          : runtime_handlers_status(a->runtime_handlers, a->default_handler, d);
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
        image_store_make_room(a->images);
}

const char *agent_runtime_problem(const struct nodeagent *a)
{
    return a->cri != NULL ? runtime_cri_problem(a->cri) : agent_runtime_network_problem(a);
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
    const char *name = container_cgroup_name(agent_runtime_container_id(w, container), container);
    return cgroup_path_of(agent_runtime_cgroup_root(a), pod_worker_pod(w), name);
}
