/* Waits for a cluster to become ready; see wait.h. */
#include "common/base.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/api/api.h"

#include <stdio.h>
#include <sys/wait.h>

#include "common/encoding/json.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "common/kube/node_marks.h"
#include "common/plural.h"

#define READY_WAIT_MS 120000
#define PROBE_MS 100
#define PROBE_SOON_MS 5 /* for an ephemeral cluster, which a test is waiting for */
#define PROBE_TIMEOUT_MS 3000
#define LOG_LINES_SHOWN 5

/* `kubectl cluster-info` lists this Service, and pods query its address. A controller writes its Endpoints. */
void dns_service_print(const struct cluster *c, struct buf *out)
{
    char address[IP_TEXT_MAX];
    buf_printf(
        out,
        "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"kube-dns\",\"namespace\":\"kube-system\","
        "\"labels\":{"
        "\"k8s-app\":\"kube-dns\",\"kubernetes.io/cluster-service\":\"true\",\"kubernetes.io/name\":\"CoreDNS\"}},"
        "\"spec\":{\"clusterIP\":\"%s\",\"ports\":["
        "{\"name\":\"dns\",\"port\":53,\"protocol\":\"UDP\",\"targetPort\":53},"
        "{\"name\":\"dns-tcp\",\"port\":53,\"protocol\":\"TCP\",\"targetPort\":53},"
        "{\"name\":\"metrics\",\"port\":9153,\"protocol\":\"TCP\",\"targetPort\":9153}]}}",
        plan_service_address(c, SERVICE_DNS, address));
}

/* Pods need it. A controller creates it in every namespace, but slightly later. */
static const char default_account[] =
    "{\"apiVersion\":\"v1\",\"kind\":\"ServiceAccount\",\"metadata\":{\"name\":\"default\"}}";

/* Ingresses get the default class when they are created, so the class must exist first. */
static const char ingress_class[] =
    "{\"apiVersion\":\"networking.k8s.io/"
    "v1\",\"kind\":\"IngressClass\",\"metadata\":{\"name\":\"keelson\",\"annotations\":{"
    "\"keelson.io/isolate-hosts\":\"true\",\"keelson.io/request-buffering\":\"true\","
    "\"ingressclass.kubernetes.io/is-default-class\":\"true\"}},\"spec\":{\"controller\":\"keelson.io/ingress\"}}";

/* An object that is created, in order, once all nodes are Ready. */
struct first {
    const char *path, *name, *object;
};

struct waiting {
    const struct cluster *c;
    struct uv_env *uv;
    struct env *env;
    struct timer probe, deadline;
    struct http_call call;
    struct tls *tls;
    char endpoint[64], url[160], first_url[160];
    char began[TIME_TEXT_MAX];
    struct first firsts[3];
    size_t first_count, made;
    bool reads_first; /* its creation has failed: admission can refuse to create an object that exists */
    bool calling, over;
    bool made_all;     /* only /readyz remains: the apiserver may still be creating the default roles */
    size_t next_proxy; /* counts through the members and their proxies */
    size_t ready;
    int status;
    struct err err;
    struct err last; /* why the API does not respond yet */
};

static unsigned nodes_of(const struct cluster *c) { return c->nodes + (c->static_masters ? c->masters : 0); }

static void finish(struct waiting *w, int status)
{
    w->status = status;
    w->over = true;
    loop_timer_stop(&w->env->loop, &w->probe);
    loop_timer_stop(&w->env->loop, &w->deadline);
    if (w->calling)
        http_call_cancel(&w->env->http, &w->call);
    else
        uv_env_stop(w->uv);
}

static int died_check(struct waiting *w)
{
    int rv = 0;
    for (size_t i = 0; i < w->c->member_count; i++) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        const struct member *m = &w->c->members[i];
        size_t count = plan_processes(w->c, m, plans);
        for (size_t j = 0; j < count; j++) {
            if (rv == 0 && process_state(w->c, m, plans[j].name, NULL) == PROCESS_DIED) {
                struct buf tail = {0};
                log_tail(w->c, m, plans[j].name, LOG_LINES_SHOWN, &tail);
                rv = err_set(&w->err, ERR_UNAVAILABLE, "%s of %s has exited; its last log lines:\n%s", plans[j].name,
                             m->name, tail.size == 0 ? "(none)" : tail.data);
                buf_release(&tail);
            }
            plan_release(&plans[j]);
        }
    }
    return rv;
}

/* A restarted cluster still has the conditions of its last run. */
static void note_broken_runtime(struct waiting *w, const struct json *node)
{
    const struct json *ready = condition_of(node, "Ready");
    const struct slice message = json_string_at(ready, "message"), at = json_string_at(ready, "lastHeartbeatTime");
    if (message.size > 0 && strstr(message.data, NODE_RUNTIME_FAILED) != NULL && at.size > 0 &&
        strcmp(at.data, w->began) > 0 && !w->over)
        (void)err_set(&w->err, ERR_UNAVAILABLE, "%.*s is not Ready: %s",
                      SLICE_ARGS(json_string_at(node, "metadata.name")), message.data);
}

static size_t count_ready(struct waiting *w, struct slice body)
{
    struct json_doc *d = json_doc_new();
    struct json *list;
    size_t ready = 0;
    if (json_parse(d, body, &list, NULL) == 0) {
        struct json_iterator node = json_iterate(json_get(list, "items"));
        while (json_next(&node)) {
            ready += node_has_started(node.value);
            note_broken_runtime(w, node.value);
        }
    }
    json_doc_free(d);
    return ready;
}

/* The object already exists in a restarted cluster. If the API is busy, the next probe retries. */
static void make_first(struct waiting *w);

static void ask_master(struct waiting *w)
{
    w->made_all = true;
    (void)snprintf(w->url, sizeof w->url, "https://%s/readyz", w->endpoint); /* fits */
    loop_timer_start(&w->env->loop, &w->probe, 0);
}

/* The proxies start before their roles exist, so they may become ready seconds after their nodes. */
static void ask_next_proxy(struct waiting *w)
{
    static const struct {
        const char *name;
        unsigned port;
    } proxies[] = {{"netproxy", 10256}, {"ingress", 10254}};
    char address[80];
    while (w->next_proxy < w->c->member_count * ARRAY_LEN(proxies)) {
        const struct member *m = &w->c->members[w->next_proxy / ARRAY_LEN(proxies)];
        const size_t i = w->next_proxy++ % ARRAY_LEN(proxies);
        if (plan_has_node(w->c, m) && process_state(w->c, m, proxies[i].name, NULL) == PROCESS_RUNNING) {
            ip_host_port(slice_str(m->address), proxies[i].port, address, sizeof address);
            (void)snprintf(w->url, sizeof w->url, "http://%s/readyz", address); /* fits */
            loop_timer_start(&w->env->loop, &w->probe, 0);
            return;
        }
    }
    finish(w, 0);
}

static void on_first_made(struct http_call *call, int status, const struct err *why)
{
    struct waiting *w = call->data;
    const bool made = status == 0 && (call->http_status / 100 == 2 || call->http_status == 409);
    w->calling = false;
    w->made += made;
    w->reads_first = !made && !w->reads_first;
    if (status < 0)
        w->last = *why;
    else if (w->reads_first)
        (void)err_set(&w->last, ERR_UNAVAILABLE, "%s: the API returned %d: %.*s", w->first_url, call->http_status,
                      (int)MIN(call->response.size, (size_t)200), call->response.size == 0 ? "" : call->response.data);
    buf_release(&call->response);
    buf_release(&call->content_type);
    if (w->over)
        uv_env_stop(w->uv);
    else if (w->made == w->first_count)
        ask_master(w);
    else if (made)
        make_first(w);
    else
        loop_timer_start(&w->env->loop, &w->probe, PROBE_MS);
}

static void make_first(struct waiting *w)
{
    static const struct http_header headers[] = {{SLICE("Content-Type"), SLICE("application/json")}};
    const struct first *first = &w->firsts[w->made];
    (void)snprintf(w->first_url, sizeof w->first_url, "https://%s%s%s%s", w->endpoint, first->path,
                   w->reads_first ? "/" : "", w->reads_first ? first->name : ""); /* fits */
    w->calling = true;
    w->call = (struct http_call){.method = w->reads_first ? "GET" : "POST",
                                 .url = w->first_url,
                                 .tls = w->tls,
                                 .timeout_ms = PROBE_TIMEOUT_MS,
                                 .headers = headers,
                                 .header_count = ARRAY_LEN(headers),
                                 .body = slice_str(w->reads_first ? NULL : first->object),
                                 .done = on_first_made,
                                 .data = w};
    http_call_start(&w->env->http, &w->call);
}

static void on_response(struct http_call *call, int status, const struct err *why)
{
    struct waiting *w = call->data;
    w->calling = false;
    size_t before = w->ready;
    if (status == 0 && call->http_status == 200 && !w->made_all)
        w->ready = count_ready(w, buf_slice(&call->response));
    else if (status < 0)
        w->last = *why;
    else
        (void)err_set(&w->last, ERR_UNAVAILABLE, "%s returned %d: %.*s", w->url, call->http_status,
                      (int)MIN(call->response.size, (size_t)200), call->response.size == 0 ? "" : call->response.data);
    bool responded = status == 0 && call->http_status == 200;
    buf_release(&call->response);
    buf_release(&call->content_type);
    if (w->over) {
        uv_env_stop(w->uv);
        return;
    }
    if (w->ready != before)
        (void)printf("%zu of %u node%s Ready\n", w->ready, nodes_of(w->c), plural_s(nodes_of(w->c)));
    (void)fflush(stdout);
    if (w->err.code != 0)
        finish(w, w->err.code);
    else if (responded && w->made_all)
        ask_next_proxy(w);
    else if (responded && w->ready >= nodes_of(w->c))
        make_first(w);
    else
        loop_timer_start(&w->env->loop, &w->probe, w->c->inherited != NULL ? PROBE_SOON_MS : PROBE_MS);
}

static void on_probe(struct timer *t)
{
    struct waiting *w = container_of(t, struct waiting, probe);
    siginfo_t ended = {0}; /* an ephemeral cluster's processes are our children, so waitid is a cheaper check */
    const bool look =
        w->c->inherited == NULL || waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid != 0;
    int rv = look ? died_check(w) : 0;
    if (rv < 0) {
        finish(w, rv);
        return;
    }
    w->calling = true;
    w->call = (struct http_call){.method = "GET",
                                 .url = w->url,
                                 .tls = w->next_proxy == 0 ? w->tls : NULL,
                                 .timeout_ms = PROBE_TIMEOUT_MS,
                                 .done = on_response,
                                 .data = w};
    http_call_start(&w->env->http, &w->call);
}

static void on_deadline(struct timer *t)
{
    struct waiting *w = container_of(t, struct waiting, deadline);
    finish(w, err_set(&w->err, ERR_TIMEOUT, "%zu of %u node%s Ready after %d s (last response: %.200s)", w->ready,
                      nodes_of(w->c), plural_s(nodes_of(w->c)), READY_WAIT_MS / 1000,
                      w->last.message[0] == '\0' ? "fine" : w->last.message));
}

static void on_interrupt(void *arg)
{
    struct waiting *w = arg;
    if (!w->over)
        finish(w, err_set(&w->err, ERR_CANCELED, "interrupted: stopping the processes that were started"));
}

int wait_ready(const struct cluster *c, struct err *reterr)
{
    char paths[3][600];
    struct waiting w = {.c = c};
    struct buf dns = {0};
    static const char *const names[] = {"admin.crt", "admin.key", "ca.crt"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        (void)snprintf(paths[i], sizeof paths[i], "%s/pki/%s", c->directory, names[i]);
    struct tls_options files = {.certificate_file = paths[0], .key_file = paths[1], .ca_file = paths[2]};
    int rv = tls_new(&files, &w.tls, reterr);
    if (rv < 0)
        return rv;
    w.uv = uv_env_new("keelson", LOG_WARN);
    uv_env_add_http(w.uv);
    w.env = uv_env_env(w.uv);
    time_format(clock_wall_ms(&w.env->clock) * 1000, 0, w.began);
    plan_endpoint(c, w.endpoint, sizeof w.endpoint);
    (void)snprintf(w.url, sizeof w.url, "https://%s%s", w.endpoint, c->inherited != NULL ? "/readyz" : "/api/v1/nodes");
    w.firsts[w.first_count++] =
        (struct first){"/api/v1/namespaces/default/serviceaccounts", "default", default_account};
    dns_service_print(c, &dns);
    if (c->inherited == NULL && nodes_of(c) > 0)
        w.firsts[w.first_count++] = (struct first){"/api/v1/namespaces/kube-system/services", "kube-dns", dns.data};
    if (c->ingress)
        w.firsts[w.first_count++] =
            (struct first){"/apis/networking.k8s.io/v1/ingressclasses", "keelson", ingress_class};
    timer_init(&w.probe, on_probe);
    timer_init(&w.deadline, on_deadline);
    loop_timer_start(&w.env->loop, &w.probe, 0);
    loop_timer_start(&w.env->loop, &w.deadline, READY_WAIT_MS);
    uv_env_run(w.uv, on_interrupt, &w);
    uv_env_free(w.uv);
    tls_unref(w.tls);
    buf_release(&dns);
    if (w.status < 0 && reterr != NULL)
        *reterr = w.err;
    return w.status;
}
