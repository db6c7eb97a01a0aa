/* Loads on apiservers: pods of 3 to 5 KB (--settings), or custom resources of the same content, created, read, listed, their status written, watched by many. Every client
 * has a connection of its own with one request under way. */
#include "common/base.h"

#include "tools/bench/bench_http.h"

#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The collection that a load works on: pods, or the custom resource of that name in --group. */
static void put_path(const struct bench *b, struct buf *out)
{
    buf_printf(out, "%s%s/namespaces/bench/pods", b->group == NULL ? "/api/" : "/apis/", b->group == NULL ? "v1" : b->group);
}

struct api_request {
    const char *method;
    enum { AT_COLLECTION, AT_POD, AT_NEW_POD, AT_STATUS, AT_NAMESPACE } target;
    int expected;
    void (*body)(struct bench *b, int64_t i, struct buf *out); /* NULL: none */
};

struct api_worker {
    struct bench_http http;
    const struct api_request *request;
    uint64_t began_ns;
    uint64_t until_ns; /* no request begins later */
    int64_t number;    /* of the request in flight */
    struct timer pause;
};

/* Printing thousands of variables for each request would take as long as the server needs to parse them. */
static struct slice variables(struct bench *b)
{
    if (b->variables.size == 0)
        for (int64_t v = 0; v < b->settings; v++)
            buf_printf(&b->variables,
                       "%s{\"name\":\"SETTING_%02" PRId64 "\",\"value\":\"a value of the length that values have %02" PRId64 "\"}",
                       v == 0 ? "" : ",", v, v);
    return buf_slice(&b->variables);
}

/* A status needs them too, because its write replaces a pod's labels. */
#define POD_LABELS "\"labels\":{\"app\":\"bench\",\"pod-template-hash\":\"7d4c9b6f55\",\"shard\":\"%" PRId64 "\"}"

/* A pod as a Deployment would make it, with enough environment to weigh what pods weigh. */
static void pod_body(struct bench *b, int64_t i, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"%s\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"bench-%07" PRId64
               "\",\"namespace\":\"bench\"," POD_LABELS "},\"spec\":{\"schedulerName\":\"bench\","
               "\"containers\":[{\"name\":\"main\",\"image\":\"registry.local/team/service:1.27.3\",\"ports\":[{"
               "\"containerPort\":8080,\"name\":\"http\"}],\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":"
               "\"128Mi\"},\"limits\":{\"memory\":\"256Mi\"}},\"env\":[",
               b->group == NULL ? "v1" : b->group, i, i % 100);
    buf_append_slice(out, variables(b));
    buf_append_str(out,
                   "],\"volumeMounts\":[{\"name\":\"data\",\"mountPath\":\"/data\"}],\"readinessProbe\":{\"httpGet\":{"
                   "\"path\":\"/ready\",\"port\":8080}}}],\"volumes\":[{\"name\":\"data\",\"emptyDir\":{}}]}}");
}

/* The message holds the time of the write, for watchers that measure. */
static void status_body(struct bench *b, int64_t i, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"%s\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"bench-%07" PRId64
               "\",\"namespace\":\"bench\"," POD_LABELS "},"
               "\"status\":{\"phase\":\"Running\",\"message\":\"%020" PRIu64
               "\",\"conditions\":[{\"type\":\"Ready\",\"status\":"
               "\"True\",\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}],\"podIP\":\"10.1.2.3\"}}",
               b->group == NULL ? "v1" : b->group, i % b->keys, i % b->keys % 100, bench_now_ns(b));
}

static const struct api_request create = {"POST", AT_COLLECTION, 201, pod_body};
static const struct api_request apply = {"PATCH", AT_NEW_POD, 201, pod_body};
static const struct api_request status = {"PUT", AT_STATUS, 200, status_body};
static const struct api_request get = {"GET", AT_POD, 200, NULL};
static const struct api_request probe = {"GET", AT_NAMESPACE, 200, NULL};
static const struct api_request list = {"GET", AT_COLLECTION, 200, NULL};

static void put_target(const struct bench *b, const struct api_request *q, int64_t i, struct buf *out)
{
    if (q->target == AT_NAMESPACE)
        buf_append_str(out, "/api/v1/namespaces/bench");
    else
        put_path(b, out);
    if (q->target == AT_POD || q->target == AT_STATUS)
        buf_printf(out, "/bench-%07" PRId64 "%s", i % b->keys, q->target == AT_STATUS ? "/status" : "");
    if (q->target == AT_NEW_POD)
        buf_printf(out, "/bench-%07" PRId64 "?fieldManager=bench", i);
    if (b->dry_run && q->body != NULL)
        buf_printf(out, "%cdryRun=All", q->target == AT_NEW_POD ? '&' : '?');
}

static void send_request(struct bench_http *h, const struct api_request *q, int64_t i)
{
    struct buf path = {0}, body = {0};
    put_target(h->b, q, i, &path);
    if (q->body != NULL)
        q->body(h->b, i, &body);
    bench_http_send(h, q->method, buf_slice(&path), buf_slice(&body));
    buf_release(&path);
    buf_release(&body);
}

static void send_own(struct bench_http *h)
{
    const struct api_worker *w = container_of(h, struct api_worker, http);
    send_request(h, w->request, w->number);
}

static void reopen(struct bench_http *h)
{
    *h = (struct bench_http){.b = h->b, .host = h->host, .on_open = send_own, .on_end = h->on_end};
    bench_http_open(h);
}

static void begin(struct timer *t)
{
    struct api_worker *w = container_of(t, struct api_worker, pause);
    w->began_ns = bench_now_ns(w->http.b);
    if (!w->http.b->reconnect) {
        send_own(&w->http);
        return;
    }
    w->http.on_close = reopen;
    bench_http_close(&w->http);
}

static void next(struct api_worker *w)
{
    struct bench *b = w->http.b;
    w->number = b->first + b->started++;
    if (b->pause_ms > 0)
        loop_timer_start(&b->env->loop, &w->pause, (uint64_t)b->pause_ms);
    else
        begin(&w->pause);
}

static void answered(struct bench_http *h)
{
    struct api_worker *w = container_of(h, struct api_worker, http);
    struct bench *b = h->b;
    b->latencies_us[b->finished++] = (uint32_t)MIN((bench_now_ns(b) - w->began_ns) / 1000, (uint64_t)UINT32_MAX);
    b->bytes += (int64_t)h->body_bytes;
    if (h->status != w->request->expected) {
        struct err why;
        (void)err_set(&why, ERR_INTERNAL, "%s returned %d", w->request->method, h->status);
        bench_failed(b, &why);
    }
    if (bench_now_ns(b) >= w->until_ns)
        b->total = b->started;
    if (b->started < b->total)
        next(w);
    else if (b->finished == b->total)
        uv_env_stop(b->uv);
}

/* The load begins when all are there: handshakes are not part of it. */
static void opened(struct bench_http *h)
{
    struct bench *b = h->b;
    if (++b->ready == b->clients)
        uv_env_stop(b->uv);
}

static void tell_cpu(const struct bench *b, const char *name, const int64_t before[BENCH_CPU_GROUPS], int64_t n)
{
    int64_t after[BENCH_CPU_GROUPS];
    bench_cpu_ms(b, after);
    if (b->cpu_of != NULL && n > 0)
        printf("%s: cpu %.4f + %.4f ms each\n", name, (double)(after[0] - before[0]) / (double)n,
               (double)(after[1] - before[1]) / (double)n);
}

static int run_workers(struct bench *b, const char *name, const struct api_request *q, struct api_worker *workers)
{
    uv_env_run(b->uv, NULL, NULL); /* until all are open, or one is not */
    if (b->failed > 0)
        return bench_verdict(b);
    int64_t before[BENCH_CPU_GROUPS];
    bench_cpu_ms(b, before); /* handshakes are not part of it */
    uint64_t began = bench_now_ns(b);
    for (int64_t i = 0; i < b->clients && b->started < b->total; i++) {
        workers[i].request = q;
        workers[i].until_ns = b->limit_ms == 0 ? UINT64_MAX : began + (uint64_t)b->limit_ms * 1000000;
        next(&workers[i]);
    }
    uv_env_run(b->uv, NULL, NULL);
    uint64_t took = bench_now_ns(b) - began;
    tell_cpu(b, name, before, b->finished);
    if (b->finished > 0)
        bench_report(name, b->latencies_us, b->finished, took);
    if (q == &list)
        printf("%s: %.0f MB/s, %.1f MB each\n", name, (double)b->bytes * 1e3 / (double)took,
               (double)b->bytes / 1e6 / (double)MAX(b->finished, (int64_t)1));
    return bench_verdict(b);
}

static void close_all(struct bench *b, struct api_worker *workers, int64_t n)
{
    for (int64_t i = 0; i < n; i++) {
        workers[i].http.on_close = NULL;
        bench_http_close(&workers[i].http);
    }
    while (b->open > 0)
        uv_env_run(b->uv, NULL, NULL);
}

static int closed_loop(struct bench *b, const char *name, const struct api_request *q)
{
    const char *endpoints[STORE_ENDPOINTS_MAX];
    char *text = mem_strdup(b->endpoints);
    size_t count = bench_endpoints(text, endpoints);
    struct api_worker *workers = mem_zalloc((size_t)b->clients * sizeof workers[0]);
    for (int64_t i = 0; i < b->clients; i++) {
        workers[i].http =
            (struct bench_http){.b = b, .host = endpoints[(size_t)i % count], .on_open = opened, .on_end = answered};
        timer_init(&workers[i].pause, begin);
        bench_http_open(&workers[i].http);
    }
    int code = run_workers(b, name, q, workers);
    for (int64_t i = 0; i < b->clients; i++)
        loop_timer_stop(&b->env->loop, &workers[i].pause);
    close_all(b, workers, b->clients);
    mem_free(workers);
    mem_free(text);
    return code;
}

int bench_api_create(struct bench *b, const struct bench_load *load) { return closed_loop(b, load->name, &create); }
int bench_api_apply(struct bench *b, const struct bench_load *load) { return closed_loop(b, load->name, &apply); }
int bench_api_probe(struct bench *b, const struct bench_load *load) { return closed_loop(b, load->name, &probe); }
int bench_api_status(struct bench *b, const struct bench_load *load) { return closed_loop(b, load->name, &status); }
int bench_api_get(struct bench *b, const struct bench_load *load) { return closed_loop(b, load->name, &get); }
int bench_api_list(struct bench *b, const struct bench_load *load) { return closed_loop(b, load->name, &list); }

/* Watchers, and one writer of statuses at a steady rate. An event's delay is the time between the write's sending and
 * its arrival here, which the message tells; the clock is one. */
#define OPENED_AT_ONCE 100 /* watchers; each handshake takes the server a millisecond */

struct fan {
    struct bench *b;
    struct api_worker *watchers, writer;
    struct timer tick;
    const char **endpoints;
    size_t endpoint_count;
    int64_t opened;      /* watchers: so many are on their way or there */
    int64_t connections; /* the first ones have their own; with HTTP/2 the others share these */
    int64_t written, events;
    uint64_t began_ns;
    uint32_t *delays_us;
    int64_t delay_count, delay_max;
};

#define MARK "\"message\":\""
#define MARK_DIGITS 20

static void saw_events(struct bench_http *h, struct slice piece)
{
    struct fan *f = h->data;
    uint64_t now = bench_now_ns(f->b);
    /* A mark that lies across two pieces is missed: the count of events by lines is not. */
    for (const char *at = piece.data; (at = memchr(at, '\n', piece.size - (size_t)(at - piece.data))) != NULL; at++)
        f->events++;
    for (struct slice rest = piece;;) {
        const char *at = memmem(rest.data, rest.size, MARK, strlen(MARK));
        if (at == NULL || (size_t)(at - rest.data) + strlen(MARK) + MARK_DIGITS > rest.size)
            break;
        uint64_t sent = strtoull(at + strlen(MARK), NULL, 10);
        if (f->delay_count < f->delay_max && sent >= f->began_ns)
            f->delays_us[f->delay_count++] = (uint32_t)((now - sent) / 1000);
        rest = slice_from(rest, (size_t)(at - rest.data) + strlen(MARK));
    }
    if (f->b->finished == f->b->total && f->events >= f->b->total * f->b->watchers)
        uv_env_stop(f->b->uv);
}

static void watch_ended(struct bench_http *h)
{
    bench_failed(h->b, &(struct err){.message = "a watch was closed"});
    uv_env_stop(h->b->uv);
}

static void watch_opened(struct bench_http *h);

static struct bench_http *next_watcher(struct fan *f)
{
    const int64_t i = f->opened++;
    struct bench_http *h = &f->watchers[i].http;
    *h = (struct bench_http){.b = f->b,
                             .host = f->endpoints[(size_t)i % f->endpoint_count],
                             .on_open = watch_opened,
                             .on_body = saw_events,
                             .on_end = watch_ended,
                             .data = f};
    return h;
}

static void begin_watch(struct bench_http *h)
{
    struct fan *f = h->data;
    struct buf path = {0};
    put_path(f->b, &path);
    buf_printf(&path, "?watch=1&resourceVersion=%" PRId64, f->b->revision);
    bench_http_send(h, "GET", buf_slice(&path), (struct slice){NULL, 0});
    buf_release(&path);
}

static void watch_opened(struct bench_http *h)
{
    struct fan *f = h->data;
    if (f->opened < f->connections)
        bench_http_open(next_watcher(f));
    begin_watch(h);
    opened(h);
}

static void writer_answered(struct bench_http *h)
{
    struct fan *f = h->data;
    struct bench *b = f->b;
    b->latencies_us[b->finished++] = (uint32_t)((bench_now_ns(b) - f->writer.began_ns) / 1000);
    if (h->status != 200)
        bench_failed(b, &(struct err){.message = "a status update was rejected"});
}

/* Writes that are due go one after the other: what is behind is caught up with at once. */
static void tick(struct timer *t)
{
    struct fan *f = container_of(t, struct fan, tick);
    struct bench *b = f->b;
    int64_t due = (int64_t)((bench_now_ns(b) - f->began_ns) * (uint64_t)b->rate / 1000000000u);
    if (f->written == b->finished && f->written < MIN(due, b->total)) {
        f->writer.began_ns = bench_now_ns(b);
        send_request(&f->writer.http, &status, f->written++);
    }
    if (b->finished < b->total)
        loop_timer_start(&b->env->loop, &f->tick, 1);
    else if (f->events >= b->total * b->watchers)
        uv_env_stop(b->uv);
}

int64_t bench_revision_in(struct slice piece)
{
    static const char mark[] = "\"resourceVersion\":\"";
    const char *at = memmem(piece.data, piece.size, mark, strlen(mark));
    return at == NULL ? 0 : strtoll(at + strlen(mark), NULL, 10);
}

/* The list's resourceVersion, which stands at its beginning. */
static void saw_list(struct bench_http *h, struct slice piece)
{
    if (h->b->revision == 0)
        h->b->revision = bench_revision_in(piece);
}

static void list_ended(struct bench_http *h) { uv_env_stop(h->b->uv); }

static void fan_connect(struct fan *f, const char **endpoints, size_t count)
{
    struct bench *b = f->b;
    f->writer.http = (struct bench_http){.b = b,
                                         .host = endpoints[0],
                                         .on_open = opened,
                                         .on_body = saw_list,
                                         .on_end = list_ended,
                                         .data = f};
    b->clients = 1;
    bench_http_open(&f->writer.http);
    uv_env_run(b->uv, NULL, NULL);
    struct buf path = {0};
    put_path(b, &path);
    buf_append_str(&path, "?limit=1");
    bench_http_send(&f->writer.http, "GET", buf_slice(&path), (struct slice){NULL, 0});
    buf_release(&path);
    uv_env_run(b->uv, NULL, NULL);
    f->writer.http.on_body = NULL;
    f->writer.http.on_end = writer_answered;
    f->connections = b->http2 ? MIN(b->watchers, b->connections) : b->watchers;
    b->clients = 1 + f->connections;
    f->endpoints = endpoints;
    f->endpoint_count = count;
    while (f->opened < MIN(f->connections, (int64_t)OPENED_AT_ONCE) && b->failed == 0)
        bench_http_open(next_watcher(f));
    uv_env_run(b->uv, NULL, NULL);
    while (f->opened < b->watchers && b->failed == 0) {
        struct bench_http *h = next_watcher(f);
        h->shares = &f->watchers[(f->opened - 1) % f->connections].http;
        h->host = h->shares->host;
        begin_watch(h);
    }
}

int bench_api_watch(struct bench *b, const struct bench_load *load)
{
    const char *endpoints[STORE_ENDPOINTS_MAX];
    char *text = mem_strdup(b->endpoints);
    size_t count = bench_endpoints(text, endpoints);
    struct fan f = {.b = b, .watchers = mem_zalloc((size_t)b->watchers * sizeof f.watchers[0])};
    b->total = MIN(b->rate * b->seconds, b->total);
    f.delay_max = b->total * b->watchers;
    f.delays_us = mem_zalloc((size_t)f.delay_max * sizeof f.delays_us[0]);
    timer_init(&f.tick, tick);
    fan_connect(&f, endpoints, count);
    if (b->failed == 0) {
        int64_t before[BENCH_CPU_GROUPS];
        bench_cpu_ms(b, before);
        f.began_ns = bench_now_ns(b);
        loop_timer_start(&b->env->loop, &f.tick, 0);
        uv_env_run(b->uv, NULL, NULL);
        uint64_t took = bench_now_ns(b) - f.began_ns;
        tell_cpu(b, load->name, before, f.events);
        bench_report("writes", b->latencies_us, MAX(b->finished, (int64_t)1), took);
        if (f.delay_count > 0)
            bench_report("deliveries", f.delays_us, f.delay_count, took);
        printf("%s: %lld events to %lld watchers\n", load->name, (long long)f.events, (long long)b->watchers);
    }
    loop_timer_stop(&b->env->loop, &f.tick);
    for (int64_t i = 0; i < f.connections; i++)
        if (f.watchers[i].http.b != NULL)
            bench_http_close(&f.watchers[i].http);
    close_all(b, &f.writer, 1);
    mem_free(f.delays_us);
    mem_free(f.watchers);
    mem_free(text);
    return bench_verdict(b);
}
