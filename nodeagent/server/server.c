/* What the agent serves: health, its pods, what they use, container logs, and (streams.c) exec and attach. A follower reads on where it stopped whenever the file has
 * grown, and ends when its container has ended and everything is told. */
#include "common/base.h"
#include "nodeagent/server/server.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/server/cadvisor.h"
#include "nodeagent/server/forward.h"

#include <stdio.h>

#include "common/http/http_gateway.h"
#include "common/process/health.h"
#include "common/kube/query.h"
#include "common/kube/version.h"
#include "common/mem.h"
#include "nodeagent/server/log_reader.h"
#include "nodeagent/host/logs.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/server/server_auth.h"
#include "nodeagent/server/stats_summary.h"
#include "nodeagent/server/streams.h"
#include "nodeagent/server/system_logs.h"
#include "nodeagent/server/tunnels.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/server/respond.h"
#include "nodeagent/volume/volume_metrics.h"

#define READ_BYTES (256 * 1024)
#define FOLLOW_MS 200

struct log_stream {
    struct nodeagent *agent;
    struct http_exchange *exchange;
    struct list link;
    struct fair_claim share;
    struct timer timer;
    struct logs_options options;
    struct log_reader reader;
    char *uid, *container;
    unsigned attempt;
    struct buf held; /* read and not yet a whole line */
};

/* --- log streams --- */

static void stream_free(struct log_stream *s)
{
    loop_timer_stop(&s->agent->env->loop, &s->timer);
    list_remove(&s->link);
    fair_leave(&s->share);
    log_reader_close(&s->reader);
    mem_free(s->uid);
    mem_free(s->container);
    buf_release(&s->held);
    mem_free(s);
}

static void on_gone(struct http_exchange *x) { stream_free(x->data); }

static bool still_runs(const struct log_stream *s)
{
    struct pod_worker *w = map_get(&s->agent->workers, slice_str(s->uid));
    return w != NULL && pod_worker_runs(w, s->container) && pod_worker_attempts(w, s->container) == s->attempt + 1;
}

/* Sends what is there, at most one piece; true when there may be more at once. */
static bool stream_pump(struct log_stream *s)
{
    if (log_reader_seek(&s->reader))
        return true;

    bool next;
    size_t before = s->held.size, got = log_reader_read(&s->reader, READ_BYTES, &s->held, &next);
    if (next)
        buf_consume(&s->held, before);
    struct buf out = {0};
    struct slice rest = buf_slice(&s->held);
    logs_render(&rest, &s->options, &out);
    buf_consume(&s->held, s->held.size - rest.size);
    if (out.size > 0) {
        struct bytes *chunk = bytes_new(buf_slice(&out));
        http_write(s->exchange, chunk);
        bytes_unref(chunk);
    }
    buf_release(&out);
    return got > 0 && s->options.limit_bytes != 0;
}

static void stream_run(struct log_stream *s)
{
    bool running = s->options.follow && still_runs(s); /* asked before reading: what it wrote until then is read */
    bool more = stream_pump(s);
    bool over = !more && (!running || s->options.limit_bytes == 0);
    if (over) {
        http_end(s->exchange, true);
        stream_free(s);
        return;
    }
    /* A slow client is waited for: its `drained` goes on. */
    if (s->exchange->pending_bytes < READ_BYTES)
        loop_timer_start(&s->agent->env->loop, &s->timer, more ? 0 : FOLLOW_MS);
}

static void on_stream_timer(struct timer *t) { stream_run(container_of(t, struct log_stream, timer)); }

static void on_drained(struct http_exchange *x)
{
    struct log_stream *s = x->data;
    if (!timer_armed(&s->timer))
        loop_timer_start(&s->agent->env->loop, &s->timer, 0);
}

static void stream_begin(struct nodeagent *a, struct http_exchange *x, const struct pod *p, const char *container,
                         unsigned attempt, const struct logs_options *options)
{
    struct log_stream *s = NEW(struct log_stream);
    struct http_header type = {SLICE("Content-Type"), SLICE("text/plain")};
    char *folder = runtime_log_directory(a->root, p->namespace, p->name, p->uid, container);
    s->agent = a;
    s->exchange = x;
    s->options = *options;
    char *path = mem_printf("%s/%u.log", folder, attempt);
    log_reader_open(&s->reader, path, options->tail_lines, options->follow);
    mem_free(path);
    s->uid = mem_strdup(p->uid);
    s->container = mem_strdup(container);
    s->attempt = attempt;
    mem_free(folder);
    timer_init(&s->timer, on_stream_timer);
    list_push_back(&a->log_streams, &s->link);
    (void)fair_take(&a->log_shares, slice_str(p->namespace), FAIR_HALF, &s->share); /* serve_logs has asked */
    x->data = s;
    x->gone = on_gone;
    x->drained = on_drained;
    http_begin(x, 200, &type, 1);
    stream_run(s);
}

void agent_server_close(struct nodeagent *a)
{
    server_auth_free(a->auth);
    a->auth = NULL;
    while (!list_empty(&a->log_streams)) {
        struct log_stream *s = LIST_FIRST(&a->log_streams, struct log_stream, link);
        http_end(s->exchange, true);
        stream_free(s);
    }
}

static void serve_logs(struct nodeagent *a, struct http_exchange *x, struct slice rest)
{
    struct slice namespace = slice_cut(&rest, '/'), pod = slice_cut(&rest, '/'), container = slice_cut(&rest, '/');
    struct logs_options options;
    struct err err;
    char name[256], text[ERR_MESSAGE_MAX];
    (void)snprintf(name, sizeof name, "%.*s", SLICE_ARGS(container));
    struct pod_worker *w = agent_worker_named(a, namespace, pod);
    if (w == NULL || rest.data != NULL) {
        (void)snprintf(text, sizeof text, "pod \"%.*s/%.*s\" is not on this node\n", SLICE_ARGS(namespace), SLICE_ARGS(pod));
        server_respond(x, 404, text);
        return;
    }
    if (logs_options_parse(x->request.query, clock_wall_ms(&a->env->clock) * 1000, &options, &err) < 0) {
        server_respond(x, 400, err.message);
        return;
    }
    unsigned attempts = options.previous ? pod_worker_last_attempts(w, name) : pod_worker_attempts(w, name);
    if (attempts == 0) {
        (void)snprintf(text, sizeof text,
                       options.previous ? "previous terminated container \"%.200s\" in pod \"%.*s\" not found"
                                        : "container \"%.200s\" in pod \"%.*s\" is waiting to start: ContainerCreating",
                       name, SLICE_ARGS(pod));
        server_respond(x, 400, text);
        return;
    }
    if (!fair_allows(&a->log_shares, namespace, FAIR_HALF, 1)) {
        server_respond(x, 429, "too many log streams on this node; try again later");
        return;
    }
    stream_begin(a, x, pod_worker_pod(w), name, attempts - 1, &options);
}

static bool has_running_container(const struct pod_worker *w, const struct pod *p)
{
    for (size_t i = 0; i < p->container_count; i++)
        if (pod_worker_runs(w, p->containers[i].name))
            return true;
    return false;
}

static void serve_pods(struct nodeagent *a, struct http_exchange *x, bool only_running)
{
    struct buf out = {0};
    struct map_entry *e;
    bool first = true;
    struct http_header type = {SLICE("Content-Type"), SLICE("application/json")};
    buf_append_str(&out, "{\"kind\":\"PodList\",\"apiVersion\":\"v1\",\"metadata\":{},\"items\":[");
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const struct pod *p = pod_worker_pod(e->value);
        if (p == NULL || (only_running && !has_running_container(e->value, p)))
            continue;
        buf_append_str(&out, first ? "" : ",");
        first = false;
        json_print(p->tree, &out);
    }
    for (size_t i = 0; !only_running && !a->close.begun && (e = map_next(informer_objects(a->pods), &i)) != NULL;) {
        const struct object *o = e->value;
        if (!agent_is_retired(a, o->uid))
            continue;
        buf_append_str(&out, first ? "" : ",");
        first = false;
        buf_append_slice(&out, bytes_slice(o->json));
    }
    buf_append_str(&out, "]}");
    http_respond(x, 200, &type, 1, buf_slice(&out), NULL);
    buf_release(&out);
}

bool nodeagent_ready(const struct nodeagent *a) { return informer_synced(a->pods); }

static void volume_counts_print(const struct nodeagent *a, struct buf *out)
{
    struct metrics *counts = metrics_new();
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const struct pod_worker *w = e->value;
        if (pod_worker_pod(w) != NULL)
            volume_metrics_count(counts, pod_worker_pod(w), pod_worker_data(w), !pod_worker_is_over(w), pod_worker_has_sandbox(w));
    }
    metrics_print(counts, out);
    metrics_free(counts);
}

static void serve_metrics(struct nodeagent *a, struct http_exchange *x)
{
    struct buf out = {0};
    const struct http_header type = {SLICE("Content-Type"), SLICE("text/plain; version=0.0.4; charset=utf-8")};
    buf_printf(&out, "# HELP kubelet_node_name The node's name. The count is always 1.\n# TYPE kubelet_node_name gauge\n"
                     "kubelet_node_name{node=\"%s\"} 1\n", a->name);
    buf_append_str(&out, KUBE_BUILD_INFO_METRIC);
    agent_runtime_metrics(a, &out);
    metrics_print(a->metrics, &out);
    volume_counts_print(a, &out);
    stats_print_metrics(a->stats, &out);
    health_process_metrics(&out);
    health_loop_metrics("nodeagent", &a->env->loop, &out);
    http_respond(x, 200, &type, 1, buf_slice(&out), NULL);
    buf_release(&out);
}

static void serve_probes(struct nodeagent *a, struct http_exchange *x)
{
    struct buf out = {0};
    struct map_entry *e;
    const struct http_header type = {SLICE("Content-Type"), SLICE("text/plain; version=0.0.4; charset=utf-8")};
    buf_append_str(&out, "# HELP prober_probe_total Probes of a container, by result.\n# TYPE prober_probe_total counter\n");
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        pod_worker_print_probes(e->value, &out);
    http_respond(x, 200, &type, 1, buf_slice(&out), NULL);
    buf_release(&out);
}

/* `key` empty: the body is a manifest. */
static void serve_static_pod(struct nodeagent *a, struct http_exchange *x, struct slice key)
{
    struct err err;
    char line[ERR_MESSAGE_MAX + 2];
    const int rv = key.size == 0 ? static_pods_post(a->static_pods, x->request.body, &err)
                                 : static_pods_take_back(a->static_pods, key, &err);
    (void)snprintf(line, sizeof line, "%s\n", rv == 0 ? "ok" : err.message);
    server_respond(x, rv == 0 ? (key.size == 0 ? 201 : 200) : rv == ERR_NOT_FOUND ? 404 : 400, line);
}

static bool is_request(const struct http_exchange *x, const char *method, const char *prefix)
{
    return slice_is(x->request.method, method) && slice_has_prefix(x->request.path, slice_str(prefix));
}

static bool is_health(struct slice path) { return slice_is(path, "/healthz") || slice_is(path, "/livez") || slice_is(path, "/readyz"); }

static void serve_health(const struct nodeagent *a, struct http_exchange *x)
{
    const bool ok = !slice_is(x->request.path, "/readyz") || nodeagent_ready(a);
    server_respond(x, ok ? 200 : 503, ok ? "ok" : "the pods of this node have not been listed yet");
}

/* kube-prometheus scrapes this, and would report the target as down. */
static void serve_slis(const struct nodeagent *a, struct http_exchange *x)
{
    const struct http_header type = {SLICE("Content-Type"), SLICE("text/plain; version=0.0.4; charset=utf-8")};
    struct buf out = {0};
    buf_printf(&out,
               "# HELP kubernetes_healthcheck 1 if the health check passes, and 0 if it fails.\n"
               "# TYPE kubernetes_healthcheck gauge\n"
               "kubernetes_healthcheck{name=\"ping\",type=\"healthz\"} 1\n"
               "kubernetes_healthcheck{name=\"pods-listed\",type=\"readyz\"} %d\n",
               nodeagent_ready(a));
    http_respond(x, 200, &type, 1, buf_slice(&out), NULL);
    buf_release(&out);
}

/* `keelson` probes with the node's certificate, also while no API server could review the request. */
static bool health_needs_review(const struct nodeagent *a, const struct net_peer *peer)
{
    return a->guards_health && (peer == NULL || peer->common_name[0] == '\0');
}

static bool has_allowed_method(const struct http_exchange *x)
{
    const bool connects = is_request(x, "POST", "/exec/") || is_request(x, "POST", "/attach/") || is_request(x, "POST", "/portForward/");
    const bool sends = slice_is(x->request.method, "POST") && slice_is(x->request.path, "/pods");
    return slice_is(x->request.method, "GET") || connects || sends || is_request(x, "POST", HTTP_GATEWAY_PATH) || is_request(x, "DELETE", "/pods/");
}

static void serve_allowed(void *agent, struct http_exchange *x)
{
    struct nodeagent *a = agent;
    const struct slice path = x->request.path, logs = SLICE("/containerLogs/"), exec = SLICE("/exec/"), attach = SLICE("/attach/");
    const struct slice forward = SLICE("/portForward/");
    if (!has_allowed_method(x))
        server_respond(x, 405, "only GET is allowed\n");
    else if (is_request(x, "DELETE", "/pods/"))
        serve_static_pod(a, x, slice_from(path, strlen("/pods/")));
    else if (is_request(x, "POST", HTTP_GATEWAY_PATH))
        tunnels_serve(a, x, slice_from(path, strlen(HTTP_GATEWAY_PATH)));
    else if (is_request(x, "POST", "/pods"))
        serve_static_pod(a, x, (struct slice){NULL, 0});
    else if (slice_is(path, "/pods") || slice_is(path, "/pods/"))
        serve_pods(a, x, false);
    else if (slice_is(path, "/runningpods") || slice_is(path, "/runningpods/"))
        serve_pods(a, x, true);
    else if (slice_is(path, "/configz") && a->configz != NULL)
        http_respond(x, 200, &(struct http_header){SLICE("Content-Type"), SLICE("application/json")}, 1, slice_str(a->configz), NULL);
    else if (is_health(path))
        serve_health(a, x);
    else if (slice_is(path, "/metrics"))
        serve_metrics(a, x);
    else if (slice_is(path, "/metrics/probes"))
        serve_probes(a, x);
    else if (slice_is(path, "/metrics/slis"))
        serve_slis(a, x);
    else if (slice_is(path, "/metrics/cadvisor"))
        cadvisor_serve(a, x);
    else if (slice_is(path, "/metrics/resource"))
        stats_summary_serve(a, x, STATS_RESOURCE_METRICS);
    else if (slice_is(path, "/stats/summary"))
        stats_summary_serve(a, x, query_bool(x->request.query, "only_cpu_and_memory") ? STATS_CPU_AND_MEMORY : STATS_WHOLE_SUMMARY);
    else if (slice_is(path, "/logs") || slice_has_prefix(path, SLICE("/logs/")))
        system_logs_serve(a->system_logs, x, slice_from(path, strlen("/logs")));
    else if (slice_has_prefix(path, logs))
        serve_logs(a, x, slice_from(path, logs.size));
    else if (slice_has_prefix(path, forward))
        forward_serve(a, x, slice_from(path, forward.size));
    else if (slice_has_prefix(path, exec) || slice_has_prefix(path, attach))
        streams_serve(a, x, slice_from(path, slice_has_prefix(path, attach) ? attach.size : exec.size), slice_has_prefix(path, attach));
    else
        server_respond(x, 404, "404 page not found\n");
}

static struct server_auth *auth_of(struct nodeagent *a)
{
    const struct server_auth_options o = {.env = a->env, .client = a->client, .node = a->name, .allowed = serve_allowed, .arg = a};
    if (a->auth == NULL)
        a->auth = server_auth_new(&o);
    return a->auth;
}

void nodeagent_handle(void *agent, struct http_exchange *x)
{
    struct nodeagent *a = agent;
    const struct slice path = x->request.path;
    if (is_health(path) && has_allowed_method(x) && !health_needs_review(a, x->request.peer))
        serve_health(a, x);
    else if (a->close.begun)
        server_respond(x, 503, "the node agent is shutting down\n");
    else
        server_auth_check(auth_of(a), x);
}
