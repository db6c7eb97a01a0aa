/* kube-proxy's status ports; see status_ports.h. */
#include "common/base.h"
#include "netproxy/status_ports.h"

#include "common/closing.h"
#include "common/mem.h"
#include "common/process/health.h"
#include "common/uv/http_server.h"
#include "netproxy/netproxy.h"

#define CONNECTIONS_MAX 64 /* per port */
#define BODY_BYTES_MAX 1024
#define RETRY_MS 60000

struct status_port {
    const char *flag, *address;
    void (*serve)(void *core, struct http_exchange *x);
    struct http_server *server; /* NULL: not listening */
};

struct status_ports {
    struct status_ports_options options;
    struct status_port ports[2];
    struct timer retry;
    struct closing close;
};

static void respond(struct http_exchange *x, int status, const char *type, struct slice body)
{
    const struct http_header header = {SLICE("Content-Type"), slice_str(type)};
    http_respond(x, status, &header, 1, body, NULL);
}

static void serve_health(void *core, struct http_exchange *x)
{
    const struct status_ports *s = core;
    struct clock *clock = &s->options.env->clock;
    char updated[TIME_TEXT_MAX], now[TIME_TEXT_MAX];
    if (!slice_is(x->request.path, "/healthz") && !slice_is(x->request.path, "/livez")) {
        respond(x, 404, "text/plain", SLICE("404 page not found\n"));
        return;
    }
    const bool healthy = netproxy_has_rules(s->options.proxy);
    const bool asks_for_node = slice_is(x->request.path, "/healthz"); /* a leaving node is no reason for a restart */
    const bool is_leaving = asks_for_node && netproxy_node_is_leaving(s->options.proxy);
    const char *eligibility = is_leaving ? "\"nodeEligible\":false," : "\"nodeEligible\":true,";
    time_format(netproxy_updated_ms(s->options.proxy) * 1000, 3, updated);
    time_format(clock_wall_ms(clock) * 1000, 3, now);
    SCOPED_TEXT char *body = mem_printf("{\"lastUpdated\":\"%s\",\"currentTime\":\"%s\",%s\"healthy\":%s}", updated,
                                        now, asks_for_node ? eligibility : "", healthy ? "true" : "false");
    respond(x, healthy && !is_leaving ? 200 : 503, "application/json", slice_str(body));
}

static void serve_metrics(void *core, struct http_exchange *x)
{
    const struct status_ports *s = core;
    SCOPED(buf_release) struct buf text = {0};
    if (slice_is(x->request.path, "/proxyMode")) {
        respond(x, 200, "text/plain", slice_str(s->options.mode));
    } else if (slice_is(x->request.path, "/metrics")) {
        health_process_metrics(&text);
        netproxy_metrics(s->options.proxy, &text);
        respond(x, 200, "text/plain; version=0.0.4", buf_slice(&text));
    } else {
        serve_health(core, x);
    }
}

static int listen_on_all(struct status_ports *s, enum log_level level, struct err *reterr)
{
    for (struct status_port *p = s->ports; p < s->ports + ARRAY_LEN(s->ports); p++) {
        struct err why;
        const struct http_server_options o = {.address = p->address,
                                              .connections_max = CONNECTIONS_MAX,
                                              .body_bytes_max = BODY_BYTES_MAX,
                                              .on_request = p->serve,
                                              .core = s};
        const int rv =
            p->server != NULL || p->address[0] == '\0' ? 0 : http_server_new(s->options.uv, &o, &p->server, &why);
        if (rv == ERR_BAD_REQUEST)
            return err_set(reterr, rv, "--%s: %s", p->flag, why.message);
        if (rv == 0)
            continue;
        log_line(s->options.env->log, level, "cannot listen on a status port; running without it until it is free",
                 "flag=%s reason=\"%s\"", p->flag, why.message);
        loop_timer_start(&s->options.env->loop, &s->retry, RETRY_MS);
    }
    return 0;
}

static void on_retry(struct timer *t)
{
    (void)listen_on_all(container_of(t, struct status_ports, retry), LOG_DEBUG, NULL); /* the addresses were valid */
}

int status_ports_new(const struct status_ports_options *o, struct status_ports **ret, struct err *reterr)
{
    struct status_ports *s = NEW(struct status_ports);
    *s = (struct status_ports){.options = *o,
                               .ports = {{"healthz-bind-address", o->health_address, serve_health, NULL},
                                         {"metrics-bind-address", o->metrics_address, serve_metrics, NULL}}};
    timer_init(&s->retry, on_retry);
    *ret = s; /* also after an error, because the first port may be open */
    return listen_on_all(s, LOG_WARN, reterr);
}

static void close_next(void *arg)
{
    struct status_ports *s = arg;
    for (struct status_port *p = s->ports; p < s->ports + ARRAY_LEN(s->ports); p++) {
        struct http_server *server = p->server;
        p->server = NULL;
        if (server != NULL) {
            http_server_close(server, close_next, s);
            return;
        }
    }
    closing_free(s->close, s);
}

void status_ports_close(struct status_ports *s, void (*closed)(void *arg), void *arg)
{
    if (s == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&s->close, closed, arg);
    loop_timer_stop(&s->options.env->loop, &s->retry);
    close_next(s);
}
