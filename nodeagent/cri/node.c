/* Monitors the CRI runtime's status, version and network, and removes orphaned sandboxes. cri.c owns this.
 *
 *   Version ──▶ RuntimeConfig ──▶ Status, every 5 s
 *                                   └──▶ once, in parallel: ListPodSandbox ──▶ Stop and Remove each orphan */
#include "common/base.h"
#include "nodeagent/cri/parts.h"

#include <stdio.h>

#include "nodeagent/cri/config.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/host/slices.h"
#include "nodeagent/runtime/cni_config.h"

#define POLL_MS 5000
#define SILENT_MS 30000 /* a runtime that is silent this long is down, as for a kubelet */

struct cri_monitor {
    struct runtime_cri *rt;
    struct netns_options network; /* its texts are in `texts` */
    struct arena texts;
    bool network_prepared;
    bool lacks_network; /* `problem` is about the network */
    struct timer timer;
    struct cri_query question, sweep;
    uint64_t heard_ms;         /* monotonic time of the last response */
    bool known;                /* the first Status call has finished */
    bool swept;                /* orphaned sandboxes were listed */
    int64_t driver;            /* enum cri_cgroup_driver from RuntimeConfig; -1: the runtime does not report it there */
    bool lacks_runtime_config; /* in this version */
    bool lacks_handler;        /* the default one */
    char problem[ERR_MESSAGE_MAX], version[128], sandbox_image[256], network_directory[256];
    char next_version[128]; /* it becomes `version` together with the features of that version */
    struct json_doc *doc;   /* holds the orphaned sandboxes */
    struct json *leftovers;
    struct json_doc *handlers_doc;
    struct json *handlers; /* runtime handlers in the last Status; NULL: none */
    size_t next;
};

/* --- requests --- */

const char *runtime_cri_socket(const struct runtime_cri *rt, const struct grpc_method *method)
{
    return strstr(method->path, ".ImageService/") != NULL || method == &containerd_plugins ? rt->image_socket
                                                                                           : rt->socket;
}

static void on_response(struct grpc_query *a, int status, const struct err *why)
{
    struct cri_query *q = a->data;
    struct runtime_cri *rt = q->rt;
    list_remove(&q->link);
    q->rt = NULL;
    if (!rt->close.begun)
        q->done(q, status, why);
    else if (list_empty(&rt->questions))
        loop_defer(&rt->env->loop, &rt->closing);
}

void cri_query_start(struct runtime_cri *rt, struct cri_query *q, const struct grpc_method *method,
                     const struct json *request, unsigned timeout_ms)
{
    ASSERT(!cri_query_open(q));
    q->rt = rt;
    list_push_back(&rt->questions, &q->link);
    q->query = (struct grpc_query){.done = on_response, .data = q};
    grpc_query_start(rt->env, &q->query, runtime_cri_socket(rt, method), method, request, timeout_ms);
}

void cri_query_cancel(struct cri_query *q)
{
    if (cri_query_open(q))
        grpc_query_cancel(&q->query);
}

struct json *cri_by_id(struct json_doc *d, const char *id)
{
    struct json *request = json_new_object(d);
    json_set_str(d, request, "id", id);
    json_set_bool(d, request, "verbose", true);
    return request;
}

/* {"info": {"info": "{\"pid\": 123, …}"}} */
int cri_info_pid(const struct json *response)
{
    struct json_doc *d = json_doc_new();
    struct json *info = NULL;
    const struct slice text = json_string_at(response, "info.info");
    const int64_t pid = text.size > 0 && json_parse(d, text, &info, NULL) == 0 ? json_int_at(info, "pid", 0) : 0;
    json_doc_free(d);
    return pid > 1 && pid < INT32_MAX ? (int)pid : 0;
}

/* --- the network --- */

/* `out` gets the reason for a failure. */
static void network_prepare(struct cri_monitor *m, char out[ERR_MESSAGE_MAX])
{
    struct err err;
    struct log *log = m->rt->env->log;
    m->network_prepared = cni_config_prepare(&m->network, m->network_directory, false, log, &err) == 0;
    if (!m->network_prepared)
        (void)snprintf(out, ERR_MESSAGE_MAX, "cannot update the CNI configuration: %.200s", err.message);
    else if (m->network.conf_dir != NULL && strcmp(m->network.conf_dir, m->network_directory) != 0)
        log_warn(log, "the container runtime reads CNI configurations from another directory than --cni-conf-dir",
                 "directory=%s", m->network_directory);
}

/* The kubelet's message tells `keelson` that the node waits for another program's network, so this one differs. */
static void network_restore(struct cri_monitor *m, struct slice message, char out[ERR_MESSAGE_MAX])
{
    struct err err;
    if (cni_config_restore(&m->network, m->network_directory, &err) < 0)
        message = slice_str(err.message);
    (void)snprintf(out, ERR_MESSAGE_MAX, "container runtime network not ready: nothing is loaded from %.200s: %.*s",
                   m->network_directory, (int)MIN(message.size, (size_t)200), message.size == 0 ? "" : message.data);
}

/* --- the configuration --- */

/* The file lets the next agent measure running pods before the runtime responds, and `keelson down` find them. */
static void driver_set(struct cri_monitor *m, const struct json *handler)
{
    struct runtime_cri *rt = m->rt;
    const bool is_systemd =
        m->driver >= 0 ? m->driver == CRI_SYSTEMD : json_bool_at(handler, "options.SystemdCgroup", false);
    struct err err;
    if (is_systemd == host_is_slice(rt->cgroup_root))
        return;
    char *file = mem_printf("%s/" HOST_SLICE_FILE, rt->place.root);
    rt->cgroup_root = is_systemd ? rt->slice_root : rt->cgroupfs_root;
    log_info(rt->env->log, "using the container runtime's cgroup driver", "driver=%s source=%s",
             is_systemd ? "systemd" : "cgroupfs", m->driver >= 0 ? "RuntimeConfig" : "Status");
    if ((is_systemd ? host_write_file(file, slice_str(rt->slice_root), 0644, &err) : host_remove_empty(file, &err)) < 0)
        log_warn(rt->env->log, "cannot record the cgroup driver", "why=%s", err.message);
    mem_free(file);
    rt->changed(rt->events.arg);
}

static const struct json *handler_find(const struct json *status, const char *name)
{
    for (struct json_iterator at = json_iterate(json_get(status, "runtime_handlers")); json_next(&at);)
        if (slice_is(json_string_at(at.value, "name"), name))
            return at.value;
    return NULL;
}

/* containerd 1 lacks the CRI's handlers and cgroup driver, and 1.6 does not pin the sandbox image. Its configuration
 * has these, in a format that no longer changes. `config` is NULL for other runtimes. */
static void handlers_read(struct cri_monitor *m, const struct json *status, const struct json *config)
{
    const char *handler = m->rt->default_handler;
    const struct json *runtimes = json_at(config, "containerd.runtimes");
    const struct json *runtime = json_get_slice(
        runtimes, *handler != '\0' ? slice_str(handler) : json_string_at(config, "containerd.defaultRuntimeName"));
    const bool lists_handlers = runtimes != NULL || json_size(json_get(status, "runtime_handlers")) > 0;
    m->lacks_handler = *handler != '\0' && lists_handlers && runtime == NULL && handler_find(status, handler) == NULL;
    if (!m->lacks_handler)
        driver_set(m, runtime);

    (void)snprintf(m->sandbox_image, sizeof m->sandbox_image, "%.*s",
                   SLICE_ARGS(json_string(json_get(config, "sandboxImage"))));
}

/* No API has containerd's settings conf_dir and enable_cdi, so they come from its verbose status. */
static void config_read(struct cri_monitor *m, const struct json *status)
{
    struct json_doc *d SCOPED_DOC = json_doc_new();
    struct json *config = NULL;
    const struct slice text = json_string_at(status, "info.config");
    if (text.size > 0 && json_parse(d, text, &config, NULL) < 0)
        config = NULL;
    handlers_read(m, status, cri_config_is_containerd_1(m->version) ? config : NULL);
    m->rt->place.features.cdi = cri_config_has_cdi(m->version, config);

    struct slice directory = json_string_at(config, "cni.confDir");
    if (directory.size == 0)
        directory = slice_str(m->network.conf_dir != NULL ? m->network.conf_dir : HOST_CNI_CONFIGS);
    (void)snprintf(m->network_directory, sizeof m->network_directory, "%.*s", SLICE_ARGS(directory));
}

bool cri_monitor_knows(const struct cri_monitor *m) { return m->network_directory[0] != '\0'; }
bool cri_monitor_is_starting(const struct cri_monitor *m) { return !m->known; }
bool cri_monitor_heard(const struct cri_monitor *m, uint64_t since_ms) { return m->heard_ms >= since_ms; }
const char *cri_monitor_sandbox_image(const struct cri_monitor *m) { return m->sandbox_image; }

/* --- its state --- */

static void problem_set(struct cri_monitor *m, const char *text)
{
    struct runtime_cri *rt = m->rt;
    const bool changed = (*text == '\0') != (m->problem[0] == '\0') || !m->known;
    if (changed && *text != '\0')
        log_warn(rt->env->log, "the container runtime is not ready", "why=%s", text);
    else if (changed)
        log_info(rt->env->log, "the container runtime is ready", "socket=%s", rt->socket);
    (void)snprintf(m->problem, sizeof m->problem, "%s", text);
    m->known = true;
    if (changed)
        rt->changed(rt->events.arg);
}

/* Reports the first false condition, in the kubelet's words. */
static void conditions_read(struct cri_monitor *m, const struct json *status)
{
    char text[ERR_MESSAGE_MAX] = "";
    config_read(m, status);
    m->lacks_network = false;
    if (!m->network_prepared)
        network_prepare(m, text);
    struct json_iterator at = json_iterate(json_at(status, "status.conditions"));
    while (json_next(&at)) {
        const struct slice type = json_string(json_get(at.value, "type")),
                           reason = json_string(json_get(at.value, "reason"));
        const struct slice message = json_string(json_get(at.value, "message"));
        const bool is_network = slice_is(type, "NetworkReady");
        if (json_bool_at(at.value, "status", false) || *text != '\0' ||
            (!is_network && !slice_is(type, "RuntimeReady")))
            continue;
        (void)snprintf(text, sizeof text, "container runtime %snot ready: %.*s=false reason:%.*s message:%.*s",
                       is_network ? "network " : "", SLICE_ARGS(type), SLICE_ARGS(reason), SLICE_ARGS(message));
        m->lacks_network = is_network;
        if (is_network && m->network.conf_dir == NULL)
            network_restore(m, message, text);
    }
    if (*text == '\0' && m->lacks_handler)
        (void)snprintf(
            text, sizeof text,
            "the container runtime has no handler \"%s\": add it there, or change the node's default runtime handler",
            m->rt->default_handler);
    problem_set(m, text);
}

static void rest(struct cri_monitor *m)
{
    loop_timer_start(&m->rt->env->loop, &m->timer, m->problem[0] == '\0' ? POLL_MS : CRI_RETRY_MS);
}

/* --- orphaned sandboxes --- */

static void leftover_next(struct cri_monitor *m);

static void on_leftover_removed(struct cri_query *q, int status, const struct err *why)
{
    struct cri_monitor *m = container_of(q, struct cri_monitor, sweep);
    if (status < 0)
        log_warn(m->rt->env->log, "cannot remove the sandbox of a deleted pod", "why=%s", why->message);
    leftover_next(m);
}

static void on_leftover_stopped(struct cri_query *q, int status, const struct err *why)
{
    struct cri_monitor *m = container_of(q, struct cri_monitor, sweep);
    const struct json *sandbox = json_element(m->leftovers, m->next - 1);
    if (status < 0) {
        on_leftover_removed(q, status, why);
        return;
    }
    q->done = on_leftover_removed;
    cri_query_start(m->rt, q, &cri_sandbox_remove, sandbox, m->rt->request_ms);
}

/* A sandbox whose pod has a directory on this node is left to the pod's worker. */
static void leftover_next(struct cri_monitor *m)
{
    while (m->next < json_size(m->leftovers)) {
        struct host_stat st;
        const struct json *sandbox = json_element(m->leftovers, m->next++);
        char *directory =
            mem_printf("%s/run/%.*s", m->rt->place.root, SLICE_ARGS(json_string_at(sandbox, "metadata.uid")));
        const bool is_left = host_stat(directory, &st) == ERR_NOT_FOUND;
        mem_free(directory);
        if (!is_left)
            continue;
        m->sweep.done = on_leftover_stopped;
        cri_query_start(m->rt, &m->sweep, &cri_sandbox_stop, sandbox, m->rt->request_ms);
        return;
    }
}

static void on_sandboxes(struct cri_query *q, int status, const struct err *why)
{
    struct cri_monitor *m = container_of(q, struct cri_monitor, sweep);
    if (status < 0)
        log_warn(m->rt->env->log, "cannot list the runtime's sandboxes; retrying", "why=%s", why->message);
    m->swept = status == 0;
    m->leftovers = json_copy(m->doc, json_get(q->query.response, "items"));
    leftover_next(m);
}

/* --- polling --- */

static void sandboxes_list(struct cri_monitor *m)
{
    struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d), *labels = json_new_object(d);
    json_set_str(d, labels, CRI_NODE, m->rt->node);
    json_set(d, json_ensure_object(d, request, "filter"), "label_selector", labels);
    m->sweep.done = on_sandboxes;
    cri_query_start(m->rt, &m->sweep, &cri_sandbox_list, request, m->rt->request_ms);
    json_doc_free(d);
}

static unsigned silent_ms(const struct cri_monitor *m) { return MIN(m->rt->request_ms, (unsigned)SILENT_MS); }

/* The default handler stands for all. */
static struct runtime_features features_read(const struct json *response, const char *handler)
{
    return (struct runtime_features){
        .strict_groups = json_bool_at(response, "features.supplemental_groups_policy", false),
        .recursive_read_only =
            json_bool_at(handler_find(response, handler), "features.recursive_read_only_mounts", false)};
}

static void down_report(struct cri_monitor *m, const struct err *why)
{
    char text[ERR_MESSAGE_MAX + 32];
    (void)snprintf(text, sizeof text, "container runtime is down: %s", why->message);
    problem_set(m, text);
    rest(m);
}

static void on_status(struct cri_query *q, int status, const struct err *why)
{
    struct cri_monitor *m = container_of(q, struct cri_monitor, question);
    if (status < 0) {
        down_report(m, why);
        return;
    }

    m->heard_ms = clock_monotonic_ms(&m->rt->env->clock);
    memcpy(m->version, m->next_version, sizeof m->version);
    m->rt->place.features = features_read(q->query.response, m->rt->default_handler);
    json_doc_free(m->handlers_doc);
    m->handlers_doc = json_doc_new();
    m->handlers = json_copy(m->handlers_doc, json_get(q->query.response, "runtime_handlers"));
    conditions_read(m, q->query.response);

    if (!m->swept && !cri_query_open(&m->sweep))
        sandboxes_list(m);
    rest(m);
}

static void status_query(struct cri_monitor *m)
{
    struct json_doc *d = json_doc_new();
    m->question.done = on_status;
    cri_query_start(m->rt, &m->question, &cri_status, cri_by_id(d, ""), silent_ms(m));
    json_doc_free(d);
}

/* containerd has this method from version 2 on. The response omits CRI_SYSTEMD, which is 0. */
static void on_runtime_config(struct cri_query *q, int status, const struct err *why)
{
    struct cri_monitor *m = container_of(q, struct cri_monitor, question);
    m->lacks_runtime_config = status < 0 && q->query.call.code == GRPC_UNIMPLEMENTED;
    if (status < 0 && !m->lacks_runtime_config) {
        down_report(m, why);
        return;
    }
    const struct json *platform = status < 0 ? NULL : json_get(q->query.response, "linux");
    m->driver = platform == NULL ? -1 : json_int_at(platform, "cgroup_driver", CRI_SYSTEMD);
    status_query(m);
}

static void on_version(struct cri_query *q, int status, const struct err *why)
{
    struct cri_monitor *m = container_of(q, struct cri_monitor, question);
    if (status < 0) {
        down_report(m, why);
        return;
    }

    (void)snprintf(m->next_version, sizeof m->next_version, "%.*s://%.*s",
                   SLICE_ARGS(json_string(json_get(q->query.response, "runtime_name"))),
                   SLICE_ARGS(json_string(json_get(q->query.response, "runtime_version"))));
    if (m->lacks_runtime_config && strcmp(m->next_version, m->version) == 0) {
        status_query(m);
        return;
    }

    struct json_doc *d SCOPED_DOC = json_doc_new();
    q->done = on_runtime_config;
    cri_query_start(m->rt, q, &cri_runtime_config, json_new_object(d), silent_ms(m));
}

/* The runtime can be updated between two polls. */
static void look(struct timer *t)
{
    struct cri_monitor *m = container_of(t, struct cri_monitor, timer);
    struct json_doc *d SCOPED_DOC = json_doc_new();
    m->question.done = on_version;
    cri_query_start(m->rt, &m->question, &cri_version, json_new_object(d), silent_ms(m));
}

struct cri_monitor *cri_monitor_new(struct runtime_cri *rt, const struct netns_options *network)
{
    struct cri_monitor *m = NEW(struct cri_monitor);
    m->rt = rt;
    m->driver = -1;
    m->network = (struct netns_options){.root = rt->place.root, .mtu = network->mtu};
    m->network.pod_cidr = arena_strdup(&m->texts, slice_str(network->pod_cidr));
    if (network->conf_dir != NULL)
        m->network.conf_dir = arena_strdup(&m->texts, slice_str(network->conf_dir));
    m->doc = json_doc_new();
    timer_init(&m->timer, look);
    loop_timer_start(&rt->env->loop, &m->timer, 0);
    return m;
}

void cri_monitor_free(struct cri_monitor *m)
{
    if (m == NULL)
        return;
    loop_timer_stop(&m->rt->env->loop, &m->timer);
    json_doc_free(m->doc);
    json_doc_free(m->handlers_doc);
    arena_clear(&m->texts);
    mem_free(m);
}

const char *runtime_cri_problem(const struct runtime_cri *rt)
{
    return rt->monitor->problem[0] == '\0' ? NULL : rt->monitor->problem;
}

const char *runtime_cri_network_problem(const struct runtime_cri *rt)
{
    return rt->monitor->lacks_network ? runtime_cri_problem(rt) : NULL;
}

const char *runtime_cri_cgroup_root(const struct runtime_cri *rt) { return rt->cgroup_root; }

const char *runtime_cri_version(const struct runtime_cri *rt) { return rt->monitor->version; }

struct json *runtime_cri_handlers(const struct runtime_cri *rt, struct json_doc *d)
{
    struct json *handlers = json_new_array(d);
    for (struct json_iterator at = json_iterate(rt->monitor->handlers); json_next(&at);) {
        struct json *handler = json_new_object(d), *features = json_ensure_object(d, handler, "features");
        const struct slice name = json_string_at(at.value, "name");
        json_set_string(d, handler, "name", name.size == 0 ? SLICE("") : name);
        json_set_bool(d, features, "recursiveReadOnlyMounts",
                      json_bool_at(at.value, "features.recursive_read_only_mounts", false));
        json_set_bool(d, features, "userNamespaces", false); /* see cri_config_check */
        json_append(handlers, handler);
    }
    return handlers;
}
