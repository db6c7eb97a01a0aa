/* Waits for a cluster to become ready; see wait.h. */
#include "common/base.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/api/api.h"

#include <stdio.h>
#include <sys/wait.h>

#include "common/encoding/json.h"
#include "common/env/clock.h"
#include "tools/keelson/state/files.h"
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

/* Ingresses get the default class when they are created, so the class must exist first. After a rollback, 1.2.0
 * isolates hosts and buffers uploads only with these annotations. */
static const char ingress_class[] =
    "{\"apiVersion\":\"networking.k8s.io/"
    "v1\",\"kind\":\"IngressClass\",\"metadata\":{\"name\":\"keelson\",\"annotations\":{"
    "\"keelson.io/isolate-hosts\":\"true\",\"keelson.io/request-buffering\":\"true\","
    "\"ingressclass.kubernetes.io/is-default-class\":\"true\"}},\"spec\":{\"controller\":\"keelson.io/ingress\"}}";

struct waiting {
    const struct cluster *c;
    struct api *api;
    uint64_t end_ms;
    char began[TIME_TEXT_MAX], since[TIME_TEXT_MAX];
    size_t ready;
    struct err last;    /* why the last request has failed */
    struct err failure; /* ends the wait; code 0: none */
};

struct request {
    struct api *api;
    const char *path, *object;
};

static unsigned nodes_of(const struct cluster *c) { return c->nodes + (c->local.static_masters ? c->masters : 0); }

static void note_exits(struct waiting *w)
{
    siginfo_t ended = {0}; /* an ephemeral cluster's processes are our children, so waitid is a cheaper check */
    if (w->c->local.inherited != NULL && waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 &&
        ended.si_pid == 0)
        return;

    for (struct process_iterator i = plan_iterate(w->c, NULL); w->failure.code == 0 && plan_next(&i);) {
        if (process_state(w->c, i.member, i.name, NULL) != PROCESS_DIED)
            continue;

        SCOPED(buf_release) struct buf tail = {0};
        log_tail(w->c, i.member, i.name, LOG_LINES_SHOWN, &tail);
        (void)err_set(&w->failure, ERR_UNAVAILABLE, "%s of %s has exited; its last log lines:\n%s", i.name,
                      i.member->name, tail.size == 0 ? "(none)" : tail.data);
    }
}

/* A restarted cluster still has the conditions of its last run. */
static void note_broken_runtime(struct waiting *w, const struct json *node)
{
    const struct json *ready = condition_of(node, "Ready");
    const struct slice message = json_string_at(ready, "message"), at = json_string_at(ready, "lastHeartbeatTime");
    if (message.size > 0 && strstr(message.data, NODE_RUNTIME_FAILED) != NULL && at.size > 0 &&
        strcmp(at.data, w->began) > 0)
        (void)err_set(&w->failure, ERR_UNAVAILABLE, "%.*s is not Ready: %s",
                      SLICE_ARGS(json_string_at(node, "metadata.name")), message.data);
}

/* --- attempts: each returns 0 once it has succeeded --- */

static int count_nodes(struct waiting *w, struct request r)
{
    struct json_doc *d = json_doc_new();
    struct json *list;
    size_t ready = 0;
    const int rv = api_get(r.api, r.path, d, &list, &w->last);
    for (struct json_iterator node = json_iterate(json_get(list, "items")); json_next(&node);) {
        const struct slice at = json_string_at(condition_of(node.value, "Ready"), "lastHeartbeatTime");
        ready += node_has_started(node.value) && slice_compare(at, slice_str(w->since)) >= 0;
        note_broken_runtime(w, node.value);
    }
    json_doc_free(d);
    if (rv != 0)
        return rv;

    if (ready != w->ready)
        (void)printf("%zu of %u node%s Ready\n", ready, nodes_of(w->c), plural_s(nodes_of(w->c)));
    (void)fflush(stdout);
    w->ready = ready;
    return ready < nodes_of(w->c);
}

static int probe(struct waiting *w, struct request r)
{
    return api_result(api_text(r.api, r.path, NULL, &w->last), &w->last);
}

/* The object already exists in a restarted cluster. */
static int create(struct waiting *w, struct request r) { return api_make(r.api, r.path, r.object, &w->last); }

/* --- the wait --- */

/* It does nothing after a failure. */
static void repeat(struct waiting *w, int (*attempt)(struct waiting *w, struct request r), struct request r)
{
    for (note_exits(w); w->failure.code == 0; note_exits(w)) {
        const int rv = attempt(w, r);
        if (rv == 0)
            return;

        if (rv == ERR_CANCELED)
            (void)err_set(&w->failure, rv, "interrupted: stopping the processes that were started");
        else if (monotonic_ms() >= w->end_ms)
            (void)err_set(&w->failure, ERR_TIMEOUT, "%zu of %u node%s Ready after %d s (last response: %.200s)",
                          w->ready, nodes_of(w->c), plural_s(nodes_of(w->c)), READY_WAIT_MS / 1000,
                          w->last.message[0] == '\0' ? "fine" : w->last.message);
        else
            sleep_ms(w->c->local.inherited != NULL ? PROBE_SOON_MS : PROBE_MS);
    }
}

static void create_first_objects(struct waiting *w)
{
    SCOPED(buf_release) struct buf dns = {0};
    dns_service_print(w->c, &dns);
    repeat(w, create, (struct request){w->api, "/api/v1/namespaces/default/serviceaccounts", default_account});
    if (w->c->local.inherited == NULL && nodes_of(w->c) > 0)
        repeat(w, create, (struct request){w->api, "/api/v1/namespaces/kube-system/services", dns.data});
    if (w->c->ingress)
        repeat(w, create, (struct request){w->api, "/apis/networking.k8s.io/v1/ingressclasses", ingress_class});
}

/* The proxies start before their roles exist, so they may become ready seconds after their nodes. */
static void await_proxy(struct waiting *w, const struct member *m, const char *name, unsigned port)
{
    if (!plan_has_node(w->c, m) || process_state(w->c, m, name, NULL) != PROCESS_RUNNING)
        return;

    SCOPED_API struct api *a = api_open_plain(m->address, port, PROBE_TIMEOUT_MS);
    repeat(w, probe, (struct request){a, .path = "/readyz"});
}

int wait_ready(const struct cluster *c, int64_t since_s, struct err *reterr)
{
    struct waiting w = {c, cluster_api(c, "admin", NULL, PROBE_TIMEOUT_MS, reterr),
                        .end_ms = monotonic_ms() + READY_WAIT_MS};
    if (w.api == NULL)
        return ERR_TLS;

    time_format(clock_wall_ms(api_clock(w.api)) * 1000, 0, w.began);
    time_format(since_s * 1000000, 0, w.since);
    repeat(&w, count_nodes, (struct request){w.api, .path = c->local.inherited != NULL ? "/readyz" : "/api/v1/nodes"});
    create_first_objects(&w);
    repeat(&w, probe, (struct request){w.api, .path = "/readyz"}); /* it may still be creating the default roles */
    for (const struct member *m = c->members; m < c->members + c->member_count; m++) {
        await_proxy(&w, m, "netproxy", 10256);
        await_proxy(&w, m, "ingress", 10254);
    }

    api_close(w.api);
    return w.failure.code == 0 ? 0 : err_set(reterr, w.failure.code, "%s", w.failure.message);
}

int wait_virtual_address(const struct cluster *c, unsigned timeout_ms, struct err *reterr)
{
    const uint64_t deadline_ms = monotonic_ms() + timeout_ms;
    char address[80];
    struct err why;
    ip_host_port(slice_str(c->virtual_address), 6443, address, sizeof address);

    for (;; sleep_ms(PROBE_MS)) {
        const int rv = api_probe(cluster_api(c, "admin", address, PROBE_TIMEOUT_MS, &why), "/livez", NULL, &why);
        if (rv >= 0)
            return 0;
        if (rv == ERR_CANCELED || monotonic_ms() >= deadline_ms)
            return err_set(reterr, rv, "%s", why.message);
    }
}
