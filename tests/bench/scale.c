/* The load of tests/bench/scale: Deployments with a Service each, one change of all of them, a user who writes
 * meanwhile, and the moment in which every EndpointSlice is right. For tests/bench/counts, many similar requests. One of
 * these a run. */
#include "common/base.h"

#include "common/process/flags.h"
#include "common/kube/client/informer.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"

#include <stdio.h>
#include <stdlib.h>

#define AT_ONCE 64
#define WRITE_MS 50  /* a user's writes come so often */
#define AGAIN_MS 100 /* after a 404 */
#define SLOW_WRITE_MS 250
#define NOISE_BYTES 512
#define WRITES_MAX 100000

struct numbered {
    struct scale *scale;
    int64_t n;
    struct timer again;
};

struct scale {
    struct uv_env *uv;
    struct env *env;
    struct kube_client *client;
    const char *server, *ca, *certificate, *key;
    int64_t deployments, replicas, first, await, seconds, namespaces, every_ms;
    bool change;
    int64_t each;
    const char *method, *path, *body;
    struct numbered numbered[AT_ONCE]; /* by index of `calls` */
    int64_t next, ended, total, failed;
    struct kube_call calls[AT_ONCE];
    struct informer *slices;
    int64_t ready; /* endpoints of all slices */
    struct timer write, end, pace;
    uint32_t *took_us;
    uint64_t began_ns;
    int64_t writes;
    bool writing, over;
};

/* --- Deployments and Services --- */

static char *collection(const struct scale *s, const char *group, const char *resource, int64_t deployment)
{
    if (s->namespaces == 0)
        return mem_printf("%s/namespaces/default/%s", group, resource);
    return mem_printf("%s/namespaces/team-%lld/%s", group, (long long)(deployment % s->namespaces), resource);
}

static void create_one(struct scale *s, struct kube_call *call, int64_t n)
{
    const long long i = (long long)(s->first + n / 2);
    char *body;
    if (n % 2 == 0)
        body = mem_printf("{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"d%lld\"},\"spec\":{"
                          "\"clusterIP\":\"%s\",\"selector\":{\"app\":\"d%lld\"},\"ports\":[{\"port\":80}]}}",
                          i, s->namespaces == 0 ? "None" : "", i);
    else
        body =
            mem_printf("{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"d%lld\"},"
                       "\"spec\":{\"replicas\":%lld,\"selector\":{\"matchLabels\":{\"app\":\"d%lld\"}},\"template\":{"
                       "\"metadata\":{\"labels\":{\"app\":\"d%lld\"}},\"spec\":{\"containers\":[{\"name\":\"c\","
                       "\"image\":\"registry.example/team/app:1.2.3\",\"resources\":{\"requests\":{\"cpu\":\"100m\","
                       "\"memory\":\"128Mi\"}}}]}}}}",
                       i, (long long)s->replicas, i, i);
    char *path =
        n % 2 == 0 ? collection(s, "/api/v1", "services", i) : collection(s, "/apis/apps/v1", "deployments", i);
    kube_create(s->client, call, path, slice_str(body));
    mem_free(path);
    mem_free(body);
}

static void change_one(struct scale *s, struct kube_call *call, int64_t n)
{
    char *all = collection(s, "/apis/apps/v1", "deployments", s->first + n);
    char *path = mem_printf("%s/d%lld", all, (long long)(s->first + n));
    char *body = mem_printf("{\"spec\":{\"replicas\":%lld}}", (long long)s->replicas);
    kube_patch(s->client, call, path, KUBE_PATCH_MERGE, slice_str(body));
    mem_free(all);
    mem_free(path);
    mem_free(body);
}

/* --- many similar requests --- */

static void expand(struct scale *s, const char *template, int64_t n, struct buf *out)
{
    static const struct {
        const char *name;
        int64_t divisor, modulus;
    } numbers[] = {{"{n}", 1, INT64_MAX}, {"{n/10}", 10, INT64_MAX}, {"{n/100}", 100, INT64_MAX}, {"{n%200}", 1, 200}};
    for (struct slice rest = slice_str(template); rest.size > 0;) {
        size_t i = 0;
        while (i < ARRAY_LEN(numbers) && !slice_has_prefix(rest, slice_str(numbers[i].name)))
            i++;
        if (i < ARRAY_LEN(numbers)) {
            buf_append_int(out, (s->first + n) / numbers[i].divisor % numbers[i].modulus);
            rest = slice_from(rest, strlen(numbers[i].name));
        } else if (slice_has_prefix(rest, SLICE("{noise}"))) {
            for (size_t size = 0; size < NOISE_BYTES; size += 16)
                buf_printf(out, "%016llx", (unsigned long long)random_u64(&s->env->random));
            rest = slice_from(rest, strlen("{noise}"));
        } else {
            buf_append_char(out, rest.data[0]);
            rest = slice_from(rest, 1);
        }
    }
}

static void send_one(struct scale *s, struct kube_call *call, int64_t n)
{
    struct buf path = {0}, body = {0};
    s->numbered[call - s->calls].n = n;
    expand(s, s->path, n, &path);
    expand(s, s->body == NULL ? "" : s->body, n, &body);
    if (strcmp(s->method, "POST") == 0)
        kube_create(s->client, call, path.data, buf_slice(&body));
    else if (strcmp(s->method, "PATCH") == 0)
        kube_patch(s->client, call, path.data, KUBE_PATCH_MERGE, buf_slice(&body));
    else if (strcmp(s->method, "DELETE") == 0)
        kube_delete(s->client, call, path.data, buf_slice(&body));
    else
        kube_get(s->client, call, path.data);
    buf_release(&path);
    buf_release(&body);
}

static void send_again(struct timer *t)
{
    struct numbered *one = container_of(t, struct numbered, again);
    struct scale *s = one->scale;
    send_one(s, &s->calls[one - s->numbered], one->n);
}

static void next(struct scale *s, struct kube_call *call);

static void one_done(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct scale *s = call->data;
    (void)body;
    if (s->each > 0 && strcmp(s->method, "POST") == 0 && (status == ERR_NOT_FOUND || status == ERR_UNEXPLAINED)) {
        struct numbered *one = &s->numbered[call - s->calls]; /* its CRD is not established yet */
        one->scale = s;
        timer_init(&one->again, send_again);
        loop_timer_start(&s->env->loop, &one->again, AGAIN_MS);
        return;
    }
    s->ended++;
    if (status != 0 && s->failed++ == 0)
        fprintf(stderr, "%s\n", why->message);
    if (status != ERR_CANCELED && (s->every_ms == 0 || s->ended == s->total)) /* canceled: by a signal */
        next(s, call);
}

static void next(struct scale *s, struct kube_call *call)
{
    if (s->ended == s->total)
        uv_env_stop(s->uv);
    if (s->next == s->total)
        return;
    *call = (struct kube_call){.done = one_done, .data = s};
    (s->each > 0 ? send_one : s->change ? change_one : create_one)(s, call, s->next++);
}

static void pace(struct timer *t)
{
    struct scale *s = container_of(t, struct scale, pace);
    const int64_t due = (int64_t)(clock_monotonic_ns(&s->env->clock) - s->began_ns) / 1000000 / s->every_ms + 1;
    for (size_t i = 0; i < AT_ONCE && s->next < MIN(due, s->total); i++)
        if (s->calls[i].impl == NULL)
            next(s, &s->calls[i]);
    if (s->next < s->total)
        loop_timer_start(&s->env->loop, t, (uint64_t)s->every_ms);
}

/* --- every EndpointSlice --- */

static int64_t ready_in(const struct object *o)
{
    int64_t n = 0;
    if (o == NULL)
        return 0;
    struct json_doc *d = json_doc_new();
    struct json_iterator i = json_iterate(json_get(object_tree(o, d), "endpoints"));
    while (json_next(&i))
        n += json_bool_at(i.value, "conditions.ready", false) ? (int64_t)json_size(json_get(i.value, "addresses")) : 0;
    json_doc_free(d);
    return n;
}

static void look(struct scale *s)
{
    if (informer_synced(s->slices) && s->ready == s->await)
        uv_env_stop(s->uv);
}

static void slice_changed(void *arg, struct object *old, struct object *new)
{
    struct scale *s = arg;
    s->ready += ready_in(new) - ready_in(old);
    look(s);
}

static void slices_synced(void *arg) { look(arg); }

/* --- a user --- */

static void written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct scale *s = call->data;
    (void)body;
    s->took_us[s->writes++] = (uint32_t)((clock_monotonic_ns(&s->env->clock) - s->began_ns) / 1000);
    s->writing = false;
    if (s->took_us[s->writes - 1] >= SLOW_WRITE_MS * 1000) /* with its time, to compare with the masters' logs */
        log_error(s->env->log, "slow write", "took_ms=%u", s->took_us[s->writes - 1] / 1000);
    if (status == 0)
        printf("acknowledged %lld\n", (long long)(s->first + s->writes - 1));
    if (status != 0 && s->failed++ == 0)
        fprintf(stderr, "%s\n", why->message);
    if (s->over)
        uv_env_stop(s->uv);
}

static void write_one(struct timer *t)
{
    struct scale *s = container_of(t, struct scale, write);
    loop_timer_start(&s->env->loop, &s->write, WRITE_MS);
    if (s->writing || s->writes == WRITES_MAX)
        return; /* its own time says enough */
    char *body = mem_printf("{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"generateName\":\"user-\"},"
                            "\"data\":{\"n\":\"%lld\"}}",
                            (long long)(s->first + s->writes));
    s->writing = true;
    s->began_ns = clock_monotonic_ns(&s->env->clock);
    s->calls[0] = (struct kube_call){.done = written, .data = s};
    kube_create(s->client, &s->calls[0], "/api/v1/namespaces/default/configmaps", slice_str(body));
    mem_free(body);
}

static void user_ends(struct timer *t)
{
    struct scale *s = container_of(t, struct scale, end);
    loop_timer_stop(&s->env->loop, &s->write);
    s->over = true;
    if (!s->writing)
        uv_env_stop(s->uv);
}

static void on_signal(void *arg)
{
    struct scale *s = arg;
    if (s->seconds > 0)
        user_ends(&s->end);
    else
        uv_env_stop(s->uv);
}

static int by_size(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

static void tell_user(struct scale *s)
{
    if (s->writes == 0)
        return;
    qsort(s->took_us, (size_t)s->writes, sizeof *s->took_us, by_size);
    printf("%lld writes of a user, %lld failed: p50 %.1f, p99 %.1f, longest %.1f ms\n", (long long)s->writes,
           (long long)s->failed, s->took_us[s->writes / 2] / 1e3, s->took_us[s->writes * 99 / 100] / 1e3,
           s->took_us[s->writes - 1] / 1e3);
}

static void run(struct scale *s)
{
    uint64_t began = clock_monotonic_ms(&s->env->clock);
    if (s->await >= 0) {
        s->slices = informer_new(s->client,
                                 &(struct informer_options){.path = "/apis/discovery.k8s.io/v1/endpointslices",
                                                            .label_selector = "endpointslice.kubernetes.io/managed-by",
                                                            .changed = slice_changed,
                                                            .synced = slices_synced,
                                                            .arg = s});
    } else if (s->seconds > 0) {
        s->took_us = mem_alloc(WRITES_MAX * sizeof *s->took_us);
        loop_timer_start(&s->env->loop, &s->write, 0);
        loop_timer_start(&s->env->loop, &s->end, (uint64_t)s->seconds * 1000);
    } else {
        s->total = s->each > 0 ? s->each : s->change ? s->deployments : 2 * s->deployments;
        s->began_ns = clock_monotonic_ns(&s->env->clock);
        if (s->every_ms > 0)
            loop_timer_start(&s->env->loop, &s->pace, 0);
        for (int64_t i = 0; s->every_ms == 0 && i < AT_ONCE; i++)
            next(s, &s->calls[i]);
    }
    uv_env_run(s->uv, on_signal, s);
    double seconds = (double)(clock_monotonic_ms(&s->env->clock) - began) / 1000;
    if (s->await >= 0)
        printf("%lld of %lld endpoints ready after %.1f s\n", (long long)s->ready, (long long)s->await, seconds);
    else if (s->seconds > 0)
        tell_user(s);
    else
        printf("%lld writes in %.1f s, %lld failed\n", (long long)s->total, seconds, (long long)s->failed);
}

static void closed(void *arg) { uv_env_stop(arg); }

int main(int argc, char **argv)
{
    struct scale s = {.await = -1, .replicas = 10};
    const struct flag flags[] = {
        {"server", FLAG_TEXT, &s.server, "URL of an apiserver", 0, NULL},
        {"ca", FLAG_TEXT, &s.ca, "PEM file of its authority", 0, NULL},
        {"cert", FLAG_TEXT, &s.certificate, "PEM file of an administrator's certificate", 0, NULL},
        {"key", FLAG_TEXT, &s.key, "PEM file of its key", 0, NULL},
        {"deployments", FLAG_INT, &s.deployments, "Deployments to create, each with a Service", 0, NULL},
        {"first", FLAG_INT, &s.first, "number of the first Deployment, request or write", 0, NULL},
        {"replicas", FLAG_INT, &s.replicas, "pods of each", 0, NULL},
        {"namespaces", FLAG_INT, &s.namespaces, "spreads them over team-0 and so on, with cluster IPs", 0, NULL},
        {"every", FLAG_INT, &s.every_ms, "milliseconds between requests; 0: as fast as possible", 0, NULL},
        {"change", FLAG_BOOL, &s.change, "they are there: only their number of pods changes", 0, NULL},
        {"await", FLAG_INT, &s.await, "ends when so many endpoints are ready", 0, NULL},
        {"seconds", FLAG_INT, &s.seconds, "writes a ConfigMap every 50 ms for so long, or until SIGTERM", 0, NULL},
        {"each", FLAG_INT, &s.each,
         "requests to send; {n}, {n/10}, {n/100} and {n%200} are their number, {noise} is random", 0, NULL},
        {"method", FLAG_TEXT, &s.method, "their method: GET, POST, PATCH or DELETE", 0, NULL},
        {"path", FLAG_TEXT, &s.path, "their path", 0, NULL},
        {"body", FLAG_TEXT, &s.body, "their body", 0, NULL},
        {0},
    };
    struct flags_result result = {0};
    struct tls *tls = NULL;
    struct err err;
    int rv = flags_parse(flags, argc, argv, NULL, &result, &err);
    if (rv == 0 && (s.server == NULL || (s.await < 0 && s.seconds <= 0 && s.deployments <= 0 && s.each <= 0)))
        rv = err_set(&err, ERR_BAD_REQUEST, "--server is needed, and one of --deployments, --await, --seconds, --each");
    if (rv == 0 && s.each > 0 && (s.method == NULL || s.path == NULL))
        rv = err_set(&err, ERR_BAD_REQUEST, "--each needs --method and --path");
    if (rv == 0)
        rv = tls_new(&(struct tls_options){.certificate_file = s.certificate, .key_file = s.key, .ca_file = s.ca}, &tls,
                     &err);
    flags_release(&result);
    if (rv != 0) {
        fprintf(stderr, "scale: %s\n", err.message);
        return 2;
    }
    s.uv = uv_env_new("scale", LOG_ERROR);
    uv_env_add_http(s.uv);
    s.env = uv_env_env(s.uv);
    timer_init(&s.write, write_one);
    timer_init(&s.end, user_ends);
    timer_init(&s.pace, pace);
    s.client = kube_client_new(
        s.env,
        &(struct kube_client_options){.endpoints = &s.server, .endpoint_count = 1, .tls = tls, .user_agent = "scale"});
    run(&s);
    if (s.slices != NULL) {
        informer_close(s.slices, closed, s.uv);
        uv_env_run(s.uv, NULL, NULL);
    }
    kube_client_close(s.client, closed, s.uv);
    uv_env_run(s.uv, NULL, NULL);
    uv_env_free(s.uv);
    tls_unref(tls);
    mem_free(s.took_us);
    return s.failed > 0;
}
