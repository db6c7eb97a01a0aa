/* Two loads of bench.c that run for --seconds. api-flood lists as kubectl and client-go do, with gzip, and retries a
 * second after a 429. api-lease renews one Lease, like a node's heartbeat. */
#include "common/base.h"

#include "tools/bench/bench_http.h"

#include "common/env/clock.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define AGAIN_MS 1000 /* the value of Retry-After */

struct flood;
struct caller {
    struct bench_http http;
    struct flood *flood;
    struct timer again;
    uint64_t began_ns;
};

struct flood {
    struct bench *b;
    struct caller *callers;
    int64_t count;
    void (*send)(struct caller *c);
    struct timer end;
    bool over, open_counts; /* open_counts: a request that is unfinished at the end counts with its time so far */
    int64_t refused;
};

static void end(struct timer *t)
{
    struct flood *f = container_of(t, struct flood, end);
    f->over = true;
    uv_env_stop(f->b->uv);
}

static void go_again(struct timer *t)
{
    struct caller *c = container_of(t, struct caller, again);
    c->began_ns = bench_now_ns(c->http.b);
    c->flood->send(c);
}

static void opened(struct bench_http *h)
{
    if (++h->b->ready == h->b->clients)
        uv_env_stop(h->b->uv);
}

static void note(struct caller *c)
{
    struct bench *b = c->http.b;
    if (b->finished < b->total)
        b->latencies_us[b->finished++] = (uint32_t)MIN((bench_now_ns(b) - c->began_ns) / 1000, (uint64_t)UINT32_MAX);
}

/* All clients connect first, so that handshakes are not measured. */
static int run(struct bench *b, const char *name, struct flood *f, void (*responded)(struct bench_http *h))
{
    const char *endpoints[STORE_ENDPOINTS_MAX];
    char *text = mem_strdup(b->endpoints);
    const size_t count = bench_endpoints(text, endpoints);
    f->b = b;
    f->count = b->clients;
    f->callers = mem_zalloc((size_t)f->count * sizeof f->callers[0]);
    timer_init(&f->end, end);
    for (int64_t i = 0; i < f->count; i++) {
        f->callers[i].flood = f;
        f->callers[i].http =
            (struct bench_http){.b = b, .host = endpoints[(size_t)i % count], .on_open = opened, .on_end = responded};
        timer_init(&f->callers[i].again, go_again);
        bench_http_open(&f->callers[i].http);
    }
    uv_env_run(b->uv, NULL, NULL);
    printf("%s: %" PRId64 " clients are connected\n", name, b->ready);
    (void)fflush(stdout); /* a script waits for that line; it is not measured */
    const uint64_t began = bench_now_ns(b);
    loop_timer_start(&b->env->loop, &f->end, (uint64_t)b->seconds * 1000);
    for (int64_t i = 0; i < f->count && b->failed == 0; i++)
        go_again(&f->callers[i].again);
    while (!f->over && b->failed == 0)
        uv_env_run(b->uv, NULL, NULL);
    const uint64_t took = bench_now_ns(b) - began;
    f->over = true;
    for (int64_t i = 0; i < f->count; i++) {
        if (f->open_counts && !timer_armed(&f->callers[i].again))
            note(&f->callers[i]);
        loop_timer_stop(&b->env->loop, &f->callers[i].again);
        bench_http_close(&f->callers[i].http);
    }
    loop_timer_stop(&b->env->loop, &f->end);
    while (b->open > 0)
        uv_env_run(b->uv, NULL, NULL);
    if (b->finished > 0)
        bench_report(name, b->latencies_us, b->finished, took);
    printf("%s: %" PRId64 " answered, %" PRId64 " refused\n", name, b->finished, f->refused);
    mem_free(f->callers);
    mem_free(text);
    return bench_verdict(b);
}

static void list_sent(struct caller *c)
{
    bench_http_send(&c->http, "GET", SLICE("/api/v1/namespaces/bench/pods"), (struct slice){NULL, 0});
}

static void list_responded(struct bench_http *h)
{
    struct caller *c = container_of(h, struct caller, http);
    struct flood *f = c->flood;
    if (f->over)
        return;
    if (h->status == 429) {
        f->refused++;
        loop_timer_start(&h->b->env->loop, &c->again, AGAIN_MS);
        return;
    }
    if (h->status != 200) {
        struct err why;
        (void)err_set(&why, ERR_INTERNAL, "a list returned %d", h->status);
        bench_failed(h->b, &why);
    }
    note(c);
    go_again(&c->again);
}

int bench_api_flood(struct bench *b, const struct bench_load *load)
{
    struct flood f = {.send = list_sent};
    b->gzip = true;
    return run(b, load->name, &f, list_responded);
}

/* Records the Lease's current version, which the next renewal must name. */
static void saw_lease(struct bench_http *h, struct slice piece)
{
    h->b->revision = MAX(h->b->revision, bench_revision_in(piece));
}

void bench_lease_body(const struct bench *b, const char *name, int64_t revision, struct buf *out)
{
    char now[TIME_TEXT_MAX];
    time_format(clock_wall_ms(&b->env->clock) * 1000, 6, now);
    buf_printf(out,
               "{\"apiVersion\":\"coordination.k8s.io/"
               "v1\",\"kind\":\"Lease\",\"metadata\":{\"name\":\"%s\",\"namespace\":\"kube-node-lease\"",
               name);
    if (revision != 0)
        buf_printf(out, ",\"resourceVersion\":\"%" PRId64 "\"", revision);
    buf_printf(out, "},\"spec\":{\"holderIdentity\":\"%s\",\"leaseDurationSeconds\":40,\"renewTime\":\"%s\"}}", name,
               now);
}

static void lease_sent(struct caller *c)
{
    struct bench *b = c->http.b;
    struct buf path = {0}, body = {0};
    const bool first = b->revision == 0;
    c->http.on_body = saw_lease;
    buf_printf(&path, BENCH_LEASES "%s%s", first ? "" : "/", first ? "" : b->name);
    bench_lease_body(b, b->name, b->revision, &body);
    bench_http_send(&c->http, first ? "POST" : "PUT", buf_slice(&path), buf_slice(&body));
    buf_release(&path);
    buf_release(&body);
}

static void lease_responded(struct bench_http *h)
{
    struct caller *c = container_of(h, struct caller, http);
    struct bench *b = h->b;
    if (c->flood->over)
        return;
    note(c);
    if (h->status != 200 && h->status != 201) {
        struct err why;
        (void)err_set(&why, ERR_INTERNAL, "the Lease's renewal returned %d", h->status);
        bench_failed(b, &why);
        uv_env_stop(b->uv);
        return;
    }
    const uint64_t took_ms = (bench_now_ns(b) - c->began_ns) / 1000000, pause_ms = (uint64_t)(1000 / b->rate);
    loop_timer_start(&b->env->loop, &c->again, pause_ms - MIN(pause_ms, took_ms));
}

int bench_api_lease(struct bench *b, const struct bench_load *load)
{
    struct flood f = {.send = lease_sent, .open_counts = true};
    b->clients = 1;
    return run(b, load->name, &f, lease_responded);
}
