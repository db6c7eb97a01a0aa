/* Fills a cluster with what controllers look after, and times them: Services, pods with addresses behind them, changes
 * of those pods, and a Deployment that grows. No agent and no scheduler has a part in it. Driven by
 * tests/bench/controllers; tests/bench/network has it make what proxies look after, without pods. */
#include "common/base.h"

#include "common/process/flags.h"
#include "common/kube/client/client.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"

#include <stdio.h>
#include <stdlib.h>

#define AT_ONCE_MAX 256

struct bench {
    struct uv_env *uv;
    struct env *env;
    struct kube_client *client;
    const char *server, *ca, *certificate, *key, *namespace;
    int64_t services, addressed, spread, pods, touches, replicas, at_once;
    void (*step)(struct bench *b, struct kube_call *call, int64_t n); /* what is done for each of `total` */
    int64_t next, ended, total, failed;
    int64_t began_s;   /* wall time */
    uint64_t first_ms; /* when the first pod of the Deployment was seen */
    struct kube_call calls[AT_ONCE_MAX];
    struct kube_stream stream;
    bool watching;
};

static char *path_of(const struct bench *b, const char *group, const char *rest)
{
    return mem_printf("%s/namespaces/%s/%s", group, b->namespace, rest);
}

static void create(struct bench *b, struct kube_call *call, const char *group, const char *plural, char *body)
{
    char *path = path_of(b, group, plural);
    kube_create(b->client, call, path, slice_str(body));
    mem_free(path);
    mem_free(body);
}

static void create_service(struct bench *b, struct kube_call *call, int64_t n)
{
    create(b, call, "/api/v1", "services",
           mem_printf("{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"s%lld\"},\"spec\":{"
                      "\"clusterIP\":\"None\","
                      "\"selector\":{\"tier\":\"web\",\"app\":\"a%lld\"},\"ports\":[{\"port\":80}]}}",
                      (long long)n, (long long)n));
}

static void create_addressed(struct bench *b, struct kube_call *call, int64_t n)
{
    create(b, call, "/api/v1", "services",
           mem_printf(
               "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"n%lld\"},\"spec\":{\"ports\":[{"
               "\"port\":80}]}}",
               (long long)n));
}

static void create_slice(struct bench *b, struct kube_call *call, int64_t n)
{
    create(
        b, call, "/apis/discovery.k8s.io/v1", "endpointslices",
        mem_printf(
            "{\"apiVersion\":\"discovery.k8s.io/v1\",\"kind\":\"EndpointSlice\",\"metadata\":{\"name\":\"n%lld\","
            "\"labels\":{\"kubernetes.io/service-name\":\"n%lld\"}},\"addressType\":\"IPv4\",\"ports\":[{\"name\":\"\","
            "\"port\":8080}],\"endpoints\":[{\"addresses\":[\"10.200.%d.%d\"]},{\"addresses\":[\"10.201.%d.%d\"]}]}",
            (long long)n, (long long)n, (int)(n >> 8 & 255), (int)(n & 255), (int)(n >> 8 & 255), (int)(n & 255)));
}

/* About as large as pods are. */
static void create_pod(struct bench *b, struct kube_call *call, int64_t n)
{
    create(b, call, "/api/v1", "pods",
           mem_printf(
               "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p%lld\",\"labels\":{\"tier\":\"web\","
               "\"app\":\"a%lld\"}},"
               "\"spec\":{\"schedulerName\":\"none\",\"containers\":[{\"name\":\"c\",\"image\":\"registry.example/team/"
               "app:1.2.3\","
               "\"ports\":[{\"name\":\"http\",\"containerPort\":8080}],\"env\":[{\"name\":\"POD_NAME\",\"valueFrom\":{"
               "\"fieldRef\":{\"fieldPath\":\"metadata.name\"}}}],"
               "\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":\"128Mi\"},\"limits\":{\"memory\":\"256Mi\"}},"
               "\"readinessProbe\":{\"httpGet\":{\"path\":\"/ready\",\"port\":8080}}}]}}",
               (long long)n, (long long)(n % b->spread)));
}

static void patch_pod(struct bench *b, struct kube_call *call, int64_t n, int network)
{
    char *name = mem_printf("pods/p%lld/status", (long long)n), *path = path_of(b, "/api/v1", name);
    char *body = mem_printf("{\"status\":{\"phase\":\"Running\",\"podIP\":\"%d.%d.%d.%d\",\"conditions\":[{\"type\":"
                            "\"Ready\",\"status\":\"True\"}]}}",
                            network, (int)(n >> 16 & 255), (int)(n >> 8 & 255), (int)(n & 255));
    kube_patch(b->client, call, path, KUBE_PATCH_STRATEGIC, slice_str(body));
    mem_free(name);
    mem_free(path);
    mem_free(body);
}

static void run_pod(struct bench *b, struct kube_call *call, int64_t n) { patch_pod(b, call, n, 10); }

/* Another address each time. */
static void touch_pod(struct bench *b, struct kube_call *call, int64_t n)
{
    patch_pod(b, call, n % b->pods, 11 + (int)((b->began_s + n / b->pods) % 100));
}

static void next(struct bench *b, struct kube_call *call);

static void step_done(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct bench *b = call->data;
    (void)body;
    b->ended++;
    if (status != 0 && b->failed++ == 0)
        fprintf(stderr, "%s\n", why->message);
    next(b, call);
}

static void next(struct bench *b, struct kube_call *call)
{
    if (b->ended == b->total)
        uv_env_stop(b->uv);
    if (b->next == b->total)
        return;
    *call = (struct kube_call){.done = step_done, .data = b};
    b->step(b, call, b->next++);
}

static void each(struct bench *b, const char *what, int64_t total,
                 void (*step)(struct bench *b, struct kube_call *call, int64_t n))
{
    uint64_t began = clock_monotonic_ms(&b->env->clock);
    if (total == 0)
        return;
    b->step = step;
    b->total = total;
    b->next = b->ended = b->failed = 0;
    for (int64_t i = 0; i < MIN(b->at_once, (int64_t)AT_ONCE_MAX); i++)
        next(b, &b->calls[i]);
    uv_env_run(b->uv, NULL, NULL);
    uint64_t took = MAX(clock_monotonic_ms(&b->env->clock) - began, UINT64_C(1));
    printf("%s %lld in %llu ms, %llu a second, failed %lld\n", what, (long long)total, (unsigned long long)took,
           (unsigned long long)((uint64_t)total * 1000 / took), (long long)b->failed);
    fflush(stdout);
}

/* --- a Deployment from 0 to so many pods, as a watcher sees them come --- */

static void pod_seen(struct kube_stream *s, struct slice type, struct slice object)
{
    struct bench *b = s->data;
    (void)object;
    if (slice_is(type, "ADDED") && b->ended++ == 0)
        b->first_ms = clock_monotonic_ms(&b->env->clock);
    if (b->ended == b->total)
        uv_env_stop(b->uv);
}

static void watch_ended(struct kube_stream *s, int status, const struct err *why)
{
    struct bench *b = s->data;
    b->watching = false;
    if (status != ERR_CANCELED)
        fprintf(stderr, "the watch ended: %s\n", why == NULL ? "without a reason" : why->message);
    uv_env_stop(b->uv);
}

static void create_deployment(struct bench *b, struct kube_call *call, int64_t n)
{
    (void)n;
    create(b, call, "/apis/apps/v1", "deployments",
           mem_printf("{\"apiVersion\":\"apps/"
                      "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"grows\"},\"spec\":{\"replicas\":%lld,"
                      "\"selector\":{\"matchLabels\":{\"grows\":\"yes\"}},\"template\":{\"metadata\":{\"labels\":{"
                      "\"grows\":\"yes\"}},"
                      "\"spec\":{\"schedulerName\":\"none\",\"containers\":[{\"name\":\"c\",\"image\":\"registry."
                      "example/team/app:1.2.3\"}]}}}}",
                      (long long)b->replicas));
}

static void grow(struct bench *b)
{
    char *path = path_of(b, "/api/v1", "pods?watch=true&labelSelector=grows");
    b->stream = (struct kube_stream){.on_event = pod_seen, .closed = watch_ended, .data = b};
    b->watching = true;
    kube_watch(b->client, &b->stream, path);
    mem_free(path);
    each(b, "deployments created", 1, create_deployment);
    uint64_t began = clock_monotonic_ms(&b->env->clock);
    b->total = b->replicas;
    b->ended = 0;
    uv_env_run(b->uv, NULL, NULL);
    printf("%lld of %lld pods of a Deployment after %llu ms, the first after %llu\n", (long long)b->ended,
           (long long)b->replicas, (unsigned long long)(clock_monotonic_ms(&b->env->clock) - began),
           (unsigned long long)(b->first_ms - began));
    if (b->watching) {
        kube_watch_stop(b->client, &b->stream);
        uv_env_run(b->uv, NULL, NULL);
    }
}

static void closed(void *arg) { uv_env_stop(arg); }

int main(int argc, char **argv)
{
    struct bench b = {.namespace = "default", .spread = 10000, .at_once = 64};
    const struct flag flags[] = {
        {"server", FLAG_TEXT, &b.server, "URL of an apiserver", 0, NULL},
        {"ca", FLAG_TEXT, &b.ca, "PEM file of its authority", 0, NULL},
        {"cert", FLAG_TEXT, &b.certificate, "PEM file of an administrator's certificate", 0, NULL},
        {"key", FLAG_TEXT, &b.key, "PEM file of its key", 0, NULL},
        {"namespace", FLAG_TEXT, &b.namespace, "where all of it stands", 0, NULL},
        {"services", FLAG_INT, &b.services, "Services to create", 0, NULL},
        {"addressed", FLAG_INT, &b.addressed,
         "Services with a cluster address and two endpoints each, behind which nobody is", 0, NULL},
        {"spread", FLAG_INT, &b.spread, "how many of them the pods are behind", 0, NULL},
        {"pods", FLAG_INT, &b.pods, "pods to create, with an address and ready", 0, NULL},
        {"touches", FLAG_INT, &b.touches, "changes of these pods' addresses", 0, NULL},
        {"replicas", FLAG_INT, &b.replicas, "pods of a Deployment that is created and timed", 0, NULL},
        {"at-once", FLAG_INT, &b.at_once, "requests beside each other", 0, NULL},
        {0},
    };
    struct flags_result result = {0};
    struct tls *tls = NULL;
    struct err err;
    int rv = flags_parse(flags, argc, argv, NULL, &result, &err);
    if (rv == 0 && (b.server == NULL || b.at_once < 1 || b.spread < 1 || (b.touches > 0 && b.pods < 1)))
        rv = err_set(&err, ERR_BAD_REQUEST,
                     "--server is needed, --at-once and --spread are at least 1, and --touches needs --pods");
    if (rv == 0)
        rv = tls_new(&(struct tls_options){.certificate_file = b.certificate, .key_file = b.key, .ca_file = b.ca}, &tls,
                     &err);
    flags_release(&result);
    if (rv != 0) {
        fprintf(stderr, "objects: %s\n", err.message);
        return 2;
    }
    b.uv = uv_env_new("objects", LOG_ERROR);
    uv_env_add_http(b.uv);
    b.env = uv_env_env(b.uv);
    b.client =
        kube_client_new(b.env, &(struct kube_client_options){
                                   .endpoints = &b.server, .endpoint_count = 1, .tls = tls, .user_agent = "objects"});
    b.began_s = clock_wall_ms(&b.env->clock) / 1000;
    each(&b, "services created", b.services, create_service);
    each(&b, "services with an address created", b.addressed, create_addressed);
    each(&b, "their endpoints created", b.addressed, create_slice);
    if (b.touches == 0) {
        each(&b, "pods created", b.pods, create_pod);
        each(&b, "pods made ready", b.pods, run_pod);
    }
    each(&b, "pods touched", b.touches, touch_pod);
    if (b.replicas > 0)
        grow(&b);
    kube_client_close(b.client, closed, b.uv);
    uv_env_run(b.uv, NULL, NULL);
    uv_env_free(b.uv);
    tls_unref(tls);
    return 0;
}
