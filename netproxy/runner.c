/* Runs a netproxy with the enabled parts; see runner.h.
 *
 *   running ──other parts are disabled──▶ stopping ──▶ running
 *      └──────────────closed─────────────────▲  └────▶ freed
 *
 * A stopped netproxy leaves its rules, and a starting one removes what its disabled parts have left. So a change takes
 * the same path as a restart of the process. */
#include "common/base.h"
#include "netproxy/runner.h"

#include "common/closing.h"
#include "common/env/http.h"
#include "common/ip.h"
#include "common/kube/network_parts.h"
#include "common/kube/policy_gate.h"
#include "common/mem.h"
#include "common/nft/nft_holder.h"
#include "common/process/health.h"
#include "common/uv/uv_host_probe.h"
#include "netproxy/handover.h"
#include "netproxy/parts.h"
#include "netproxy/status_ports.h"

#define MOVE_AGAIN_MS 5000
#define HOLD_AGAIN_MS 1000

enum { AT_DNS_ADDRESS, AT_ENDPOINT, DNS_METRICS_SERVERS };

struct runner {
    struct runner_options options;
    struct parts *parts; /* NULL on a master without pods */
    unsigned wanted;     /* the parts to disable */
    bool confirmed;      /* by the API */
    struct netproxy *proxy;
    struct nft_holder *holder;
    struct policy_gate_key signer;
    struct status_ports *status_ports;
    struct health *dns_metrics[DNS_METRICS_SERVERS]; /* the port "metrics" of the Service kube-dns */
    unsigned stopping;                               /* components that are closing; 0: running */
    struct timer move, hold;
    struct closing close;
};

bool runner_ready(const struct runner *r) { return r->stopping == 0 && netproxy_ready(r->proxy); }
bool runner_node_is_leaving(struct runner *r) { return r->stopping == 0 && netproxy_node_is_leaving(r->proxy); }

void runner_waits(const struct runner *r, struct buf *out)
{
    if (r->stopping == 0)
        netproxy_waits(r->proxy, out);
    else
        buf_append_str(out, r->close.begun ? "it is stopping" : "it is restarting with other parts disabled");
}

void runner_metrics(const struct runner *r, struct buf *out)
{
    if (r->stopping == 0)
        netproxy_metrics(r->proxy, out);
}

/* Each question costs the API a request, and the health port is open to other hosts and to pods. */
bool runner_ask(struct runner *r, struct http_exchange *x)
{
    SCOPED(buf_release) struct buf scratch = {};
    struct slice value;
    struct ip client;
    struct err why;
    const bool is_about_pod = http_query_get(x->request.query, POLICY_GATE_NAMESPACE, &scratch, &value);
    if (!is_about_pod && !(runner_ready(r) && http_query_get(x->request.query, POLICY_GATE_NONCE, &scratch, &value)))
        return false;

    if (!ip_read(slice_str(x->request.remote_address), &client) || !host_has_address(x->request.remote_address))
        http_respond(x, 403, NULL, 0, SLICE("only this node's agent may ask for a signature"), NULL);
    else if (r->stopping > 0)
        http_respond(x, 503, NULL, 0, SLICE("netproxy is restarting"), NULL);
    else if (policy_gate_publish(&r->signer, &why) != 0)
        http_respond(x, 503, NULL, 0, slice_str(why.message), NULL);
    else if (is_about_pod)
        netproxy_ask(r->proxy, x, &r->signer);
    else
        policy_gate_respond(&r->signer, x, 200, "ok");
    return true;
}

/* --- HTTP ports --- */

static bool is_ready(void *arg) { return runner_ready(arg); }
static void write_metrics(void *arg, struct buf *out) { runner_metrics(arg, out); }

static void serve_dns_metrics(struct runner *r, size_t which, const char *host, unsigned port)
{
    char address[NET_ADDRESS_MAX];
    struct err why;
    ip_host_port(slice_str(host), port, address, sizeof address);
    const struct health_options o = {.address = address, .ready = is_ready, .metrics = write_metrics, .arg = r};
    if (r->stopping == 0 && r->options.dns_metrics_port > 0 &&
        health_new(r->options.process->uv, &o, &r->dns_metrics[which], &why) != 0)
        log_error(r->options.process->env->log, "cannot serve the metrics of the cluster DNS", "reason=\"%s\"",
                  why.message);
}

static void on_dns_address(void *arg)
{
    struct runner *r = arg;
    serve_dns_metrics(r, AT_DNS_ADDRESS, r->options.proxy.dns_address, r->options.dns_metrics_port);
}

static void on_dns_endpoint(void *arg, const char *address)
{
    serve_dns_metrics(arg, AT_ENDPOINT, address, DNS_ENDPOINT_METRICS_PORT);
}

/* kube-proxy may keep the usual port for a while after the Service proxy has returned. */
static void move_health(struct timer *t)
{
    struct runner *r = container_of(t, struct runner, move);
    struct kube_process *p = r->options.process;
    const bool spare = (r->wanted & PART_SERVICE_PROXY) != 0;
    struct err why;
    if (kube_process_move_health(p, spare, &why) == 0)
        return;
    log_line(p->env->log, spare ? LOG_ERROR : LOG_DEBUG, "cannot move the health port", "reason=\"%s\"", why.message);
    loop_timer_start(&p->env->loop, t, MOVE_AGAIN_MS);
}

/* --- starting and stopping --- */

static void run_holder(struct timer *t)
{
    struct runner *r = container_of(t, struct runner, hold);
    struct env *env = r->options.process->env;
    struct err why;
    if (nft_holder_run(r->holder, &why) != 0)
        log_error(env->log, "cannot keep the tables locked beyond netproxy's exit", "reason=\"%s\"", why.message);
    loop_timer_start(&env->loop, t, HOLD_AGAIN_MS);
}

static int start(struct runner *r, struct err *reterr)
{
    struct netproxy_options *o = &r->options.proxy;
    o->returning = o->disabled & ~r->wanted;
    o->disabled = r->wanted;
    o->is_provisional = !r->confirmed;
    const int rv = netproxy_new(r->options.process->env, o, &r->proxy, reterr);
    if (rv != 0 || o->master_ip != NULL)
        return rv;
    loop_timer_start(&r->options.process->env->loop, &r->move, 0);
    const struct status_ports_options ports = {
        r->options.process->env, o->uv, r->proxy, o->mode, r->options.health_address, r->options.metrics_address};
    return (o->disabled & PART_SERVICE_PROXY) != 0 ? 0 : status_ports_new(&ports, &r->status_ports, reterr);
}

static void component_closed(void *arg)
{
    struct runner *r = arg;
    struct err why;
    if (--r->stopping > 0)
        return;
    if (r->close.begun) {
        nft_holder_free(r->holder);
        closing_free(r->close, r);
    } else if (start(r, &why) != 0) { /* only for an invalid flag that a disabled part has hidden */
        log_error(r->options.process->env->log, "cannot serve the status ports", "reason=\"%s\"", why.message);
    }
}

/* The status ports read the proxy until they are closed. */
static void status_ports_closed(void *arg)
{
    struct runner *r = arg;
    r->status_ports = NULL;
    netproxy_close(r->proxy, component_closed, r);
}

static void stop(struct runner *r)
{
    r->stopping += DNS_METRICS_SERVERS + 1;
    loop_timer_stop(&r->options.process->env->loop, &r->move);
    for (size_t i = 0; i < DNS_METRICS_SERVERS; i++) {
        health_close(r->dns_metrics[i], component_closed, r);
        r->dns_metrics[i] = NULL;
    }
    status_ports_close(r->status_ports, status_ports_closed, r);
}

static void learned(void *arg, unsigned disabled)
{
    struct runner *r = arg;
    r->wanted = disabled;
    r->confirmed = true;
    r->options.proxy.covers_node = parts_cover_node(r->parts, r->options.proxy.covers_node);
    if (r->stopping > 0)
        return;
    if (disabled == r->options.proxy.disabled) {
        netproxy_confirm(r->proxy, r->options.proxy.covers_node);
        return;
    }
    log_info(r->options.process->env->log, "the disabled parts have changed",
             "dns=%d service_proxy=%d network_policy=%d", (disabled & PART_DNS) != 0,
             (disabled & PART_SERVICE_PROXY) != 0, (disabled & PART_NETWORK_POLICY) != 0);
    stop(r);
}

int runner_new(const struct runner_options *o, struct runner **ret, struct err *reterr)
{
    const bool is_node = o->proxy.master_ip == NULL;
    struct runner *r = NEW(struct runner);
    *r = (struct runner){.options = *o, .wanted = is_node ? handover_recall() : 0};
    r->options.proxy.has_dns_address = on_dns_address;
    r->options.proxy.is_dns_endpoint = on_dns_endpoint;
    r->options.proxy.arg = r;
    random_fill(&o->process->env->random, &r->signer, sizeof r->signer);
    timer_init(&r->move, move_health);
    timer_init(&r->hold, run_holder);
    *ret = r; /* also after an error, because ports may be open */
    int rv = nft_holder_new(&r->holder, reterr);
    if (rv != 0)
        return rv;

    run_holder(&r->hold);
    r->options.proxy.holder = r->holder;
    rv = start(r, reterr);
    if (rv == 0 && is_node)
        r->parts = parts_new(o->proxy.client, r->wanted, learned, r);
    return rv;
}

void runner_close(struct runner *r, void (*closed)(void *arg), void *arg)
{
    const bool runs = r->stopping++ == 0;
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->options.process->env->loop, &r->hold);
    if (runs)
        stop(r);
    parts_close(r->parts, component_closed, r);
}
