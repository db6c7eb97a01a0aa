/* The HTTP client of each process. All calls to API servers use HTTP/2, because the HTTP/1.1 pool needs libuv. */
#include "common/base.h"

#include "tests/sim/cluster/http.h"

#include "common/http/http2/calls.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"

/* A former leader may still repeat a write, which the API server then fences. */
static void check_standby(struct process *p, const struct http_call *call)
{
    if (p->program != PROGRAM_CONTROLLERS && p->program != PROGRAM_SCHEDULER)
        return;

    p->run.has_led |= program_leads(p);
    if (!p->run.has_led && strcmp(call->method, "GET") != 0 && strstr(call->url, "/leases") == NULL)
        timeline_violation("a standby only reads", "", "%s sends %s %s", p->name, call->method, call->url);
}

static void end_health_call(void *arg)
{
    struct http_call *call = arg;
    const int status = (int)(intptr_t)call->impl;
    struct err why = {0};
    if (status == 0)
        call->http_status = 200;
    else
        err_set(&why, status, "%s", err_text(status));
    call->done(call, status, &why);
}

/* The load balancer's health port needs libuv. It responds as soon as that process runs. */
static void start_health_call(struct process *p, struct http_call *call)
{
    const struct sim_node *balancer = p->host->processes[PROGRAM_BALANCER]->node;
    const uint64_t pause_us = MAX(balancer->paused_until_us, world_now()) - world_now();
    const uint64_t timeout_us = call->timeout_ms * MS;
    const int status = pause_us < timeout_us ? 0 : ERR_TIMEOUT;

    call->impl = (void *)(intptr_t)(balancer->up ? status : ERR_CONNECT);
    process_later(p, MIN(pause_us, timeout_us), end_health_call, call);
}

static void start(void *process, struct http_call *call)
{
    struct process *p = process;
    if (call->external) {
        webhook_review_start(p, call);
        return;
    }

    if (strcmp(call->url, "http://" BALANCER_HEALTH "/livez") == 0) {
        start_health_call(p, call);
        return;
    }

    check_standby(p, call);
    call->shares = true;
    if (!http2_calls_start(p->run.calls, call))
        PANIC("%s calls %s, which is not simulated", p->name, call->url);
}

static void cancel(void *process, struct http_call *call)
{
    if (call->external)
        webhook_review_cancel(process, call);
    else if (call->shared)
        http2_calls_cancel(call);
}

static void use_http1(UNUSED void *process, struct http_call *call) { PANIC("%s has refused HTTP/2", call->url); }

void http_client_attach(struct process *p)
{
    static const struct http_client_ops ops = {.start = start, .cancel = cancel};
    p->run.calls = http2_calls_new(&p->node->env, use_http1, p);
    p->node->env.http = (struct http_client){&ops, p};
}
