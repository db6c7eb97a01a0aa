#include "common/base.h"

#include "common/process/health.h"
#include "common/closing.h"
#include "common/uv/http_server.h"
#include "common/env/loop.h"
#include "common/mem.h"

#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

struct health {
    struct health_options options;
    struct http_server *server;
    struct closing close;
};

void health_process_metrics(struct buf *out)
{
    struct rusage used;
    if (getrusage(RUSAGE_SELF, &used) == 0)
        buf_printf(out, "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total %.6f\n",
                   (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                       (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6);
    buf_printf(out, "# TYPE process_resident_memory_bytes gauge\nprocess_resident_memory_bytes %lld\n",
               (long long)mem_resident());
}

void health_loop_metrics(const char *component, const struct loop *loop, struct buf *out)
{
    if (loop->turns == NULL)
        return;
    buf_printf(out, "# TYPE %s_loop_longest_turn_milliseconds gauge\n%s_loop_longest_turn_milliseconds %llu\n", component,
               component, (unsigned long long)loop->turns->longest_ms);
    buf_printf(out, "# TYPE %s_loop_longest_turn_cpu_milliseconds gauge\n%s_loop_longest_turn_cpu_milliseconds %llu\n", component,
               component, (unsigned long long)loop->turns->longest_cpu_ms);
    buf_printf(out, "# TYPE %s_loop_long_turns_total counter\n%s_loop_long_turns_total %llu\n", component, component,
               (unsigned long long)loop->turns->long_count);
}

static void serve_metrics(struct health *h, struct http_exchange *x)
{
    struct http_header headers[] = {{SLICE("Content-Type"), SLICE("text/plain; version=0.0.4")}};
    struct buf text = {0};
    health_process_metrics(&text);
    if (h->options.metrics != NULL)
        h->options.metrics(h->options.arg, &text);
    http_respond(x, 200, headers, 1, buf_slice(&text), NULL);
    buf_release(&text);
}

static void serve_not_ready(struct health *h, struct http_exchange *x)
{
    struct buf text = {0};
    buf_append_str(&text, "not ready");
    if (h->options.waits != NULL) {
        buf_append_str(&text, ": ");
        h->options.waits(h->options.arg, &text);
    }
    http_respond(x, 503, NULL, 0, buf_slice(&text), NULL);
    buf_release(&text);
}

static void on_request(void *core, struct http_exchange *x)
{
    struct health *h = core;
    struct slice path = x->request.path;
    if (slice_is(path, "/metrics"))
        serve_metrics(h, x);
    else if (slice_is(path, "/healthz") || slice_is(path, "/livez"))
        http_respond(x, 200, NULL, 0, SLICE("ok"), NULL);
    else if (slice_is(path, "/readyz") && h->options.ready(h->options.arg))
        http_respond(x, 200, NULL, 0, SLICE("ok"), NULL);
    else if (slice_is(path, "/readyz"))
        serve_not_ready(h, x);
    else
        http_respond(x, 404, NULL, 0, SLICE("404 page not found\n"), NULL);
}

int health_new(struct uv_env *uv, const struct health_options *o, struct health **ret, struct err *reterr)
{
    struct health *h = NEW(struct health);
    h->options = *o;
    struct http_server_options server = {.address = o->address, .connections_max = 64, .on_request = on_request, .core = h};
    int rv = http_server_new(uv, &server, &h->server, reterr);
    if (rv != 0) {
        mem_free(h);
        return rv;
    }
    *ret = h;
    return 0;
}

static void server_closed(void *arg)
{
    struct health *h = arg;
    closing_free(h->close, h);
}

void health_close(struct health *h, void (*closed)(void *arg), void *arg)
{
    closing_begin(&h->close, closed, arg);
    http_server_close(h->server, server_closed, h);
}
