/* How long a pod waits for its node: pods come at a steady rate, whether the ones before have one or not, and a watch
 * tells when each is bound. The time begins when the pod was due, not when it was sent. */
#include "common/base.h"

#include "common/process/flags.h"
#include "common/kube/client/informer.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"

#include <stdio.h>
#include <stdlib.h>

#define LIMIT_MS 120000

struct placed {
    struct uv_env *uv;
    struct env *env;
    struct kube_client *client;
    struct informer *pods;
    struct timer tick, limit;
    int64_t rate, total, sent, bound, failed;
    uint64_t began_ns;
    struct kube_call *calls;
    uint32_t *took_us;
};

static uint64_t due_ns(const struct placed *p, int64_t n)
{
    return p->began_ns + (uint64_t)n * 1000000000u / (uint64_t)p->rate;
}

static void created(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct placed *p = call->data;
    (void)body;
    if (status != 0 && p->failed++ == 0)
        (void)fprintf(stderr, "%s\n", why->message);
}

static void send_due(struct timer *t)
{
    struct placed *p = container_of(t, struct placed, tick);
    const uint64_t now = clock_monotonic_ns(&p->env->clock);
    for (; p->sent < p->total && due_ns(p, p->sent) <= now; p->sent++) {
        char *body =
            mem_printf("{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"placed-%lld\"},\"spec\":{"
                       "\"containers\":[{\"name\":\"c\",\"image\":\"registry.example/team/app:1.2.3\","
                       "\"resources\":{\"requests\":{\"cpu\":\"10m\",\"memory\":\"16Mi\"}}}]}}",
                       (long long)p->sent);
        p->calls[p->sent] = (struct kube_call){.done = created, .data = p};
        kube_create(p->client, &p->calls[p->sent], "/api/v1/namespaces/default/pods", slice_str(body));
        mem_free(body);
    }
    if (p->sent < p->total)
        loop_timer_start(&p->env->loop, t, 1);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    struct placed *p = arg;
    if (new == NULL || new->node.size == 0 || (old != NULL && old->node.size > 0) ||
        !slice_has_prefix(new->name, SLICE("placed-")))
        return;
    const int64_t n = strtoll(new->name.data + strlen("placed-"), NULL, 10);
    p->took_us[p->bound++] = (uint32_t)((clock_monotonic_ns(&p->env->clock) - due_ns(p, n)) / 1000);
    if (p->bound == p->total)
        uv_env_stop(p->uv);
}

static void synced(void *arg)
{
    struct placed *p = arg;
    p->began_ns = clock_monotonic_ns(&p->env->clock);
    loop_timer_start(&p->env->loop, &p->tick, 0);
    loop_timer_start(&p->env->loop, &p->limit, LIMIT_MS);
}

static void too_long(struct timer *t) { uv_env_stop(container_of(t, struct placed, limit)->uv); }
static void closed(void *arg) { uv_env_stop(arg); }

static int by_size(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

int main(int argc, char **argv)
{
    struct placed p = {.rate = 500, .total = 5000};
    const char *server = NULL, *ca = NULL, *certificate = NULL, *key = NULL;
    const struct flag flags[] = {
        {"server", FLAG_TEXT, &server, "URL of an apiserver", 0, NULL},
        {"ca", FLAG_TEXT, &ca, "PEM file of its authority", 0, NULL},
        {"cert", FLAG_TEXT, &certificate, "PEM file of an administrator's certificate", 0, NULL},
        {"key", FLAG_TEXT, &key, "PEM file of its key", 0, NULL},
        {"rate", FLAG_INT, &p.rate, "pods a second", 0, NULL},
        {"pods", FLAG_INT, &p.total, "how many", 0, NULL},
        {0},
    };
    struct flags_result result = {0};
    struct tls *tls = NULL;
    struct err err;
    int rv = flags_parse(flags, argc, argv, NULL, &result, &err);
    if (rv == 0 && (server == NULL || p.rate < 1 || p.total < 1))
        rv = err_set(&err, ERR_BAD_REQUEST, "--server is needed, and a rate and a number above 0");
    if (rv == 0)
        rv =
            tls_new(&(struct tls_options){.certificate_file = certificate, .key_file = key, .ca_file = ca}, &tls, &err);
    flags_release(&result);
    if (rv != 0) {
        (void)fprintf(stderr, "placed: %s\n", err.message);
        return 2;
    }
    p.uv = uv_env_new("placed", LOG_ERROR);
    uv_env_add_http(p.uv);
    p.env = uv_env_env(p.uv);
    p.calls = mem_zalloc((size_t)p.total * sizeof p.calls[0]);
    p.took_us = mem_zalloc((size_t)p.total * sizeof p.took_us[0]);
    timer_init(&p.tick, send_due);
    timer_init(&p.limit, too_long);
    p.client = kube_client_new(
        p.env,
        &(struct kube_client_options){.endpoints = &server, .endpoint_count = 1, .tls = tls, .user_agent = "placed"});
    p.pods = informer_new(p.client,
                          &(struct informer_options){
                              .path = "/api/v1/pods", .newest = true, .changed = changed, .synced = synced, .arg = &p});
    uv_env_run(p.uv, NULL, NULL);
    qsort(p.took_us, (size_t)p.bound, sizeof p.took_us[0], by_size);
    if (p.bound > 0)
        printf(
            "%lld of %lld pods bound, %lld a second asked for: from due to bound p50 %.1f, p99 %.1f, longest %.1f ms\n",
            (long long)p.bound, (long long)p.total, (long long)p.rate, p.took_us[p.bound / 2] / 1e3,
            p.took_us[p.bound * 99 / 100] / 1e3, p.took_us[p.bound - 1] / 1e3);
    loop_timer_stop(&p.env->loop, &p.tick);
    loop_timer_stop(&p.env->loop, &p.limit);
    informer_close(p.pods, closed, p.uv);
    uv_env_run(p.uv, NULL, NULL);
    kube_client_close(p.client, closed, p.uv);
    uv_env_run(p.uv, NULL, NULL);
    uv_env_free(p.uv);
    tls_unref(tls);
    mem_free(p.calls);
    mem_free(p.took_us);
    return p.failed > 0 || p.bound < p.total;
}
