/* Wiring: informer → workers → runtime, and the order in which all of it closes. */
#include "common/base.h"
#include "nodeagent/nodeagent.h"

#include <stdio.h>

#include "common/kube/version.h"
#include "common/kube/client/client_metrics.h"
#include "common/kube/client/multiplex.h"
#include "common/kube/reverse_tunnel.h"
#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_devices.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/node/netproxy_monitor.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/server/dial_back.h"
#include "nodeagent/server/forward.h"
#include "nodeagent/server/pods_api.h"
#include "nodeagent/server/tunnels.h"
#include "nodeagent/runtime/image_node.h"
#include "nodeagent/server/server.h"
#include "nodeagent/server/streams.h"
#include "nodeagent/server/system_logs.h"
#include "nodeagent/volume/volumes.h"
#include "nodeagent/node/runtime_monitor.h"


/* --- pods --- */

static const struct pod_worker *claim_user(void *arg, const struct pod *p, const struct pod_volume *volume)
{
    struct nodeagent *a = arg;
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        if (strcmp(pod_worker_uid(e->value), p->uid) != 0 && pod_worker_uses(e->value, p, volume))
            return e->value;
    return NULL;
}

/* Pods that ask for more than they have, of what the others leave. */
static enum pod_resize resize_judge(void *arg, const struct pod_resize_rival *own, char *why)
{
    struct nodeagent *a = arg;
    struct map_entry *e;
    const struct report_facts *facts = &a->report_options.facts;
    const struct node_amounts all = node_allocatable(&facts->host, &facts->reserved);
    struct pod_resize_node node = {.capacity = {(int64_t)all.cpu_milli, (int64_t)all.memory_bytes},
                                   .host = &facts->host,
                                   .others = mem_alloc(a->workers.size * sizeof *node.others)};
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        if (pod_worker_pod(e->value) != own->pod && !pod_worker_is_over(e->value))
            node.others[node.other_count++] = pod_worker_rival(e->value);
    const enum pod_resize verdict = pod_resize_decide(own, &node, why);
    mem_free(node.others);
    return pod_admission_resize(a->admission, own->pod, verdict, why);
}

static bool runs_a_pod(const struct nodeagent *a)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        if (*pod_worker_addresses(e->value) != '\0')
            return true;
    return false;
}

/* A NotReady node loses its running pods. They may be well, for example if the node has run out of addresses. */
static void on_sandbox_tried(void *arg, const struct pod *p, const struct err *why)
{
    struct nodeagent *a = arg;
    if (why == NULL) {
        health_started(&a->health);
        return;
    }

    runtime_monitor_suspect(a->monitor);
    if (health_is_plain(p) && !runs_a_pod(a))
        health_failed(&a->health, p->uid, why->message, clock_monotonic_ms(&a->env->clock));
}

static bool pressure_of(void *arg, enum eviction_resource r)
{
    return evictor_pressure(((struct nodeagent *)arg)->evictor, r);
}

static const char *network_problem(void *arg)
{
    const struct nodeagent *a = arg;
    const char *problem = agent_runtime_network_problem(a);
    return problem != NULL ? problem : netproxy_monitor_problem(a->netproxy);
}

static const char *netproxy_url(void *arg) { return netproxy_monitor_url(((const struct nodeagent *)arg)->netproxy); }

static void on_netproxy_changed(void *arg)
{
    struct nodeagent *a = arg;
    if (network_problem(a) == NULL)
        agent_retry(a);
    if (a->report != NULL)
        report_changed(a->report);
}

static const char *trouble_of(void *arg)
{
    struct nodeagent *a = arg;
    const char *trouble = agent_runtime_problem(a);
    if (trouble == NULL)
        trouble = network_problem(a);
    return trouble != NULL ? trouble : health_problem(&a->health, clock_monotonic_ms(&a->env->clock));
}

static void on_pod_ended(void *arg)
{
    struct nodeagent *a = arg;
    shutdown_pod_ended(a->shutdown);
    pod_admission_wake(a->admission);
}

static void on_pod_changed(void *arg, const char *uid) { pods_api_changed(((struct nodeagent *)arg)->pods_api, uid); }

static struct json *node_of(void *arg, struct json_doc *d) { return pod_admission_node_object(((struct nodeagent *)arg)->admission, d); }
static bool machine_ends(void *arg) { return shutdown_is_reported(((struct nodeagent *)arg)->shutdown); }

static void on_ended(void *arg, const char *uid, const char *container, unsigned attempt, const struct runtime_exit *exit)
{
    struct nodeagent *a = arg;
    struct pod_worker *w = agent_worker(a, uid);
    log_info(a->env->log, "container exited", "uid=%s container=%s attempt=%u code=%d", uid,
             container == NULL ? "(sandbox)" : container, attempt, exit->code);
    if (w != NULL)
        pod_worker_ended(w, container, attempt, exit);
}

static void pod_refused(struct nodeagent *a, const struct object *o, const struct err *why)
{
    struct events_subject s = {"Pod", "", "", o->uid, NULL};
    char namespace[256], name[256];
    (void)snprintf(namespace, sizeof namespace, "%.*s", SLICE_ARGS(o->namespace));
    (void)snprintf(name, sizeof name, "%.*s", SLICE_ARGS(o->name));
    s.namespace = namespace;
    s.name = name;
    log_warn(a->env->log, "cannot run a pod", "pod=%s why=%s", o->key, why->message);
    events_post(a->events, &s, true, "Failed", "%s", why->message);
}

static void on_changed(void *arg, struct object *old, struct object *new)
{
    struct nodeagent *a = arg;
    struct pod *p;
    struct err err;
    const bool was_mirror = old != NULL && static_pods_is_mirror(old), is_mirror = new != NULL && static_pods_is_mirror(new);
    if (old != NULL)
        pods_api_changed(a->pods_api, old->uid);
    if (new != NULL)
        pods_api_changed(a->pods_api, new->uid);
    if (was_mirror || is_mirror)
        static_pods_seen(a->static_pods, new != NULL ? new->key : old->key);
    /* Also if it looks like a mirror: a stored pod may have that annotation without being one. A real mirror
     * has another UID than its static pod. */
    if (old != NULL && (new == NULL || strcmp(old->uid, new->uid) != 0)) {
        struct pod_worker *w = agent_worker_of(a, old);
        if (w != NULL && new == NULL && !old->deleting)
            absent_pods_add(a->absent, old->uid);
        else if (w != NULL)
            pod_worker_gone(w);
        pod_admission_gone(a->admission, old->uid);
    }
    if (new == NULL || (is_mirror && agent_worker(a, new->uid) == NULL))
        return;
    if (pod_parse(bytes_slice(new->json), &p, &err) < 0) {
        if (!pod_admission_refuse(a->admission, new, &err))
            pod_refused(a, new, &err);
        return;
    }
    pod_admission_update(a->admission, new, p);
}

static void on_synced(void *arg)
{
    struct nodeagent *a = arg;
    static_pods_seen_all(a->static_pods);
    pod_admission_wake(a->admission);
    agent_pods_known(a);
}

/* --- life --- */

static int parts_open(struct nodeagent *a, const struct nodeagent_options *o, struct err *reterr)
{
    const struct runtime_events events = {on_ended, a};
    int rv = host_mkdirs(a->root, 0755, reterr);
    if (rv == 0)
        volumes_id_make(a->root, &a->env->random, a->volumes_id);
    if (rv == 0)
        rv = image_node_describe(a->root, o->image_endpoint != NULL ? o->image_endpoint : o->runtime_endpoint, o->images, reterr);
    return rv < 0 ? rv : agent_runtime_open(a, o, &events, reterr);
}

static struct json *volumes_in_use(void *arg, struct json_doc *d) { return csi_in_use(((struct nodeagent *)arg)->csi, d); }

static void on_volumes_changed(void *arg)
{
    struct nodeagent *a = arg;
    if (a->report != NULL && !a->close.begun)
        report_changed(a->report);
}

static void client_open(struct nodeagent *a, const struct nodeagent_options *o)
{
    struct kube_client_options client = {.endpoints = o->endpoints, .endpoint_count = o->endpoint_count, .tls = o->tls,
                                         .user_agent = "keelson-nodeagent"};
    a->client = kube_client_new(a->env, &client);
    kube_client_multiplex(a->client);
    kube_client_measure(a->client, a->metrics);
    a->events = events_new(a->env, a->client, "kubelet", a->name);
    a->registry = plugin_registry_new(a->env, HOST_KUBELET "/plugins_registry");
    a->devices = agent_devices_new(a);
    struct csi_options csi = {.env = a->env,
                              .registry = a->registry,
                              .client = a->client,
                              .node = a->name,
                              .directory = HOST_KUBELET,
                              .root = a->root,
                              .node_object = node_of,
                              .metrics = a->metrics,
                              .changed = on_volumes_changed,
                              .arg = a};
    a->csi = csi_new(&csi);
    a->worker_options = (struct pod_worker_options){.env = a->env, .runtime = &a->runtime, .client = a->client,
                                                    .events = a->events, .csi = a->csi, .devices = a->devices, .providers = a->providers, .services = &a->services, .host_ip = a->node_ip, .root = a->root,
                                                    .forgotten = agent_worker_forgotten, .claim_user = claim_user, .resize_judge = resize_judge, .sandbox_tried = on_sandbox_tried, .ended = on_pod_ended, .arg = a};
    a->worker_options.retire = agent_worker_retire;
    a->worker_options.changed = on_pod_changed;
    a->worker_options.seccomp_default = o->seccomp_default;
    a->objects.client = a->client;
    a->worker_options.objects = &a->objects;
    pod_keys_init(&a->keys, a->env);
    a->worker_options.keys = &a->keys;
    a->worker_options.network_problem = network_problem;
    static const uint32_t bounds_ms[] = {5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 30000, 60000, 120000, 300000};
    a->worker_options.action_seconds = metrics_histogram_of(a->metrics, "kubelet_pod_worker_duration_seconds{operation_type=\"sync\"}",
                                                            "Duration of one action of a pod's worker.", bounds_ms, ARRAY_LEN(bounds_ms));
    a->worker_options.start_seconds = metrics_histogram_of(a->metrics, "kubelet_pod_start_duration_seconds",
                                                           "Time from a pod's arrival on the node until it runs.", bounds_ms, ARRAY_LEN(bounds_ms));
    a->worker_options.metrics = a->metrics;
    a->worker_options.boot_id = a->report_options.facts.host.boot_id; /* work_begin reads it */
}

static int work_begin(struct nodeagent *a, const struct nodeagent_options *o, struct err *reterr)
{
    struct report_options *report = &a->report_options;
    *report = (struct report_options){.env = a->env, .client = a->client, .images = agent_runtime_images,
                                      .handlers = agent_runtime_handlers, .features = agent_runtime_features, .volumes_in_use = volumes_in_use, .node = node_of,
                                      .devices = agent_devices_resources,
                                      .trouble = trouble_of, .ends = machine_ends, .pressure = pressure_of, .arg = a};
    report->facts = (struct report_facts){.name = a->name, .node_ip = a->node_ip, .pod_cidr = a->pod_cidr, .volumes_folder = a->volumes_folder,
                                          .volumes_id = a->volumes_id, .requests_pod_cidr = o->requests_pod_cidr,
                                          .labels = o->labels, .taints = o->taints, .pods_max = o->pods_max,
                                          .agent_version = KUBE_VERSION, .port = o->port, .reverse_tunnel = o->reverse_tunnel, .reserved = o->reserved};
    report->facts.has_cloud_provider = o->has_cloud_provider;
    report->facts.provider_id = o->provider_id;
    report->events = a->events;
    report->every_ms = o->status_every_ms;
    int rv = host_facts(a->root, &report->facts.host, reterr);
    const struct host_facts *host = &report->facts.host;
    report->facts.host.limited_swap = o->policy.limited_swap;
    if (rv == 0 && o->fails_with_swap && host->swap_bytes > 0)
        rv = err_set(reterr, ERR_UNAVAILABLE, "running with swap on is not supported, please disable swap or set --fail-swap-on flag to false");
    if (rv == 0 && host->limited_swap && !(host->cgroup_v2 && host->swap_accounting))
        log_warn(a->env->log, "pods get no swap, because LimitedSwap needs cgroup v2 with swap accounting", "cgroup_v2=%d", host->cgroup_v2);
    if (rv == 0)
        rv = runtime_recover(&a->runtime, agent_pod_found, a, reterr);
    if (rv < 0)
        return rv;
    agent_devices_recover(a);
    char *selector = mem_printf("spec.nodeName=%s", a->name);
    struct informer_options pods = {.path = "/api/v1/pods", .field_selector = selector, .changed = on_changed,
                                    .synced = on_synced, .arg = a, .newest = true};
    a->netproxy = netproxy_monitor_new(a->env, o->netproxy_address, a->root, on_netproxy_changed, a);
    a->worker_options.netproxy_url = a->netproxy == NULL ? NULL : netproxy_url;
    a->admission = pod_admission_new(a);
    a->absent = absent_pods_new(a);
    a->pods = informer_new(a->client, &pods);
    mem_free(selector);
    struct static_pods_options static_pods = {.agent = a,
                                              .directory = o->manifests,
                                              .url = o->manifest_url,
                                              .directory_every_ms = o->manifests_every_ms,
                                              .url_every_ms = o->manifest_url_every_ms};
    a->static_pods = static_pods_new(&static_pods);
    a->pods_api = pods_api_new(a);
    a->cgroups = cgroup_node_new(a);
    a->stats = stats_new(a, o);
    a->system_logs = o->serves_system_logs ? system_logs_new(a->env, o->self, HOST_LOGS) : NULL;
    struct evictor_options evictor = {.agent = a, .rules = o->eviction, .soft_grace_ms = o->eviction_grace_ms, .self = o->self};
    a->evictor = evictor_new(&evictor);
    struct shutdown_options shutdown = {.agent = a, .plan = o->shutdown, .self = o->self};
    a->shutdown = shutdown_new(&shutdown);
    struct volume_reclaim_options reclaim = {.env = a->env,
                                             .client = a->client,
                                             .events = a->events,
                                             .node = a->name,
                                             .root = a->root,
                                             .directory = a->volumes_folder,
                                             .volumes_id = a->volumes_id};
    a->reclaim = volume_reclaim_new(&reclaim);
    if (o->reverse_tunnel != NULL && strcmp(o->reverse_tunnel, REVERSE_TUNNEL_NEVER) != 0)
        a->dial_back = dial_back_new(&(struct dial_back_options){.client = a->client, .tls = o->tls, .node = a->name, .listen = o->listen});
    agent_runtime_report(a);
    return 0;
}

static void agent_free(struct nodeagent *a)
{
    MAP_RELEASE_WITH(&a->workers, pod_worker_free);
    pod_keys_release(&a->keys);
    map_release(&a->retired);
    MAP_RELEASE_WITH(&a->services, mem_free);
    netproxy_monitor_free(a->netproxy);
    cgroup_node_free(a->cgroups);
    static_pods_free(a->static_pods);
    plugin_registry_free(a->registry);
    events_free(a->events);
    metrics_free(a->metrics);
    agent_runtime_free(a);
    mem_free(a->name);
    mem_free(a->node_ip);
    mem_free(a->root);
    mem_free(a->self);
    mem_free(a->volumes_folder);
    mem_free(a->pod_cidr);
    mem_free(a->unsafe_sysctls);
    mem_free(a->configz);
    mem_free(a);
}

int nodeagent_new(struct env *env, const struct nodeagent_options *o, struct nodeagent **ret, struct err *reterr)
{
    struct nodeagent *a = NEW(struct nodeagent);
    a->env = env;
    a->name = mem_strdup(o->name);
    a->node_ip = mem_strdup(o->node_ip);
    a->root = mem_strdup(o->root);
    a->self = mem_strdup(o->self);
    a->volumes_folder = o->volumes_folder == NULL ? mem_printf("%s/volumes", o->root) : mem_strdup(o->volumes_folder);
    a->pod_cidr = mem_strdup(o->pod_cidr);
    a->unsafe_sysctls = mem_strdup(o->unsafe_sysctls);
    a->configz = mem_strdup(o->configz);
    a->guards_health = o->guards_health;
    a->metrics = metrics_new();
    list_init(&a->log_streams);
    a->log_shares.capacity = a->session_shares.capacity = a->forward_shares.capacity = AGENT_STREAMS_MAX;
    list_init(&a->sessions);
    list_init(&a->forwards);
    int rv = parts_open(a, o, reterr);
    if (rv < 0) {
        agent_free(a);
        return rv;
    }
    client_open(a, o);
    rv = work_begin(a, o, reterr);
    if (rv < 0)
        return rv; /* the process ends with this: the client's connections are not waited for */
    *ret = a;
    return 0;
}

void nodeagent_stop_pods(struct nodeagent *a, void (*stopped)(void *arg), void *arg)
{
    ASSERT(!a->close.begun);
    shutdown_now(a->shutdown, stopped, arg);
}

/* --- closing --- */

/* A step starts when the one before it has finished, because each part may use those below it. */
enum close_step {
    CLOSE_PODS_API,
    CLOSE_NETPROXY,
    CLOSE_SHUTDOWN,
    CLOSE_EVICTOR,
    CLOSE_STATS,
    CLOSE_STATIC_PODS,
    CLOSE_SESSIONS,
    CLOSE_FORWARDS,
    CLOSE_TUNNELS,
    CLOSE_SYSTEM_LOGS,
    CLOSE_INFORMER,
    CLOSE_ABSENT,
    CLOSE_ADMISSION,
    CLOSE_RECLAIM,
    CLOSE_REPORT,
    CLOSE_WORKERS,
    CLOSE_REGISTRY,
    CLOSE_DEVICES,
    CLOSE_CSI,
    CLOSE_RUNTIME,
    CLOSE_DIAL_BACK,
    CLOSE_CLIENT,
    CLOSE_MEMORY,
};

/* The callback of every close. Starts the next step once nothing of the current one is pending. */
static void close_next(void *arg)
{
    struct nodeagent *a = arg;
    ASSERT(a->closes_pending > 0);
    if (--a->closes_pending > 0)
        return;
    a->closes_pending = 1;
    switch ((enum close_step)a->close_step++) {
    case CLOSE_PODS_API: {
        struct pods_api *pods_api = a->pods_api;
        a->pods_api = NULL;
        pods_api_close(pods_api, close_next, a);
        break;
    }
    case CLOSE_NETPROXY: netproxy_monitor_stop(a->netproxy, close_next, a); break;
    case CLOSE_SHUTDOWN: shutdown_close(a->shutdown, close_next, a); break;
    case CLOSE_EVICTOR:
        a->shutdown = NULL;
        evictor_close(a->evictor, close_next, a);
        break;
    case CLOSE_STATS:
        a->evictor = NULL;
        stats_close(a->stats, close_next, a);
        a->stats = NULL;
        break;
    case CLOSE_STATIC_PODS: static_pods_close(a->static_pods, close_next, a); break;
    case CLOSE_SESSIONS: streams_close(a, close_next); break;
    case CLOSE_FORWARDS: forward_close(a, close_next); break;
    case CLOSE_TUNNELS: tunnels_close(a, close_next); break;
    case CLOSE_SYSTEM_LOGS: system_logs_close(a->system_logs, close_next, a); break;
    case CLOSE_INFORMER: informer_close(a->pods, close_next, a); break;
    case CLOSE_ABSENT: absent_pods_close(a->absent, close_next, a); break;
    case CLOSE_ADMISSION: {
        struct pod_admission *admission = a->admission;
        a->admission = NULL;
        pod_admission_close(admission, close_next, a);
        break;
    }
    case CLOSE_RECLAIM: volume_reclaim_close(a->reclaim, close_next, a); break;
    case CLOSE_REPORT: agent_runtime_report_close(a, close_next); break;
    case CLOSE_WORKERS: {
        struct map_entry *e;
        a->closes_pending += a->workers.size;
        for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
            pod_worker_close(e->value, close_next, a);
        close_next(a);
        break;
    }
    case CLOSE_REGISTRY: plugin_registry_close(a->registry, close_next, a); break;
    case CLOSE_DEVICES: devices_close(a->devices, close_next, a); break;
    case CLOSE_CSI: csi_close(a->csi, close_next, a); break;
    case CLOSE_RUNTIME: agent_runtime_close(a, close_next); break;
    case CLOSE_DIAL_BACK: dial_back_close(a->dial_back, close_next, a); break;
    case CLOSE_CLIENT: kube_client_close(a->client, close_next, a); break;
    case CLOSE_MEMORY: {
        const struct closing closing = a->close;
        a->client = NULL;
        agent_free(a);
        closing_end(closing);
        break;
    }
    }
}

void nodeagent_close(struct nodeagent *a, void (*closed)(void *arg), void *arg)
{
    ASSERT(!a->close.begun);
    closing_begin(&a->close, closed, arg);
    a->closes_pending = 1;
    agent_server_close(a);
    close_next(a);
}
