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

static void start(void *process, struct http_call *call)
{
    struct process *p = process;
    if (call->external) {
        webhook_review_start(p, call);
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
