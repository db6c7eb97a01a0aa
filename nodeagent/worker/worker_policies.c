/* Asks netproxy about a new sandbox until it confirms the pod's NetworkPolicies; see worker_policies.h. */
#include "common/base.h"
#include "nodeagent/worker/worker_policies.h"

#include <stdio.h>

#include "common/backoff.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/uv/uv_pod_ports.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/worker/worker.h"

#define TIMEOUT_MS 60000 /* netproxy responds sooner, unless it is paused */
#define RESPONSE_BYTES_MAX 4096
#define RETRY_MIN_MS 50
#define RETRY_MAX_MS 1000
#define REPORT_FIRST_MS 5000
#define REPORT_AGAIN_MS 30000

struct policies_question {
    struct http_call call;
    char *url;
    bool is_canceled;
};

static struct slice uid_of(const struct pod_worker *w) { return slice_str(w->pod->is_static ? "" : w->uid); }

static void retry_later(struct pod_worker *w, struct slice problem)
{
    struct worker_policies *p = &w->policies;
    mem_free(p->problem);
    p->problem = mem_slice_dup(problem);
    p->retry_ms = backoff_next_ms(p->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
    loop_timer_start(&w->o->env->loop, &p->retry, p->retry_ms);
}

static void take_response(struct pod_worker *w, const struct http_call *call)
{
    struct worker_policies *p = &w->policies;
    const struct slice body = slice_trim(buf_slice(&call->response));
    struct slice text;
    if (call->http_status != 200 && call->http_status != POLICY_GATE_ASK_AGAIN)
        retry_later(w, body);
    else if (!policy_gate_verify(slice_str(strchr(call->url, '?') + 1), call->http_status, body, &text))
        retry_later(w, SLICE(POLICY_GATE_UNSIGNED));
    else if (call->http_status == 200)
        p->is_confirmed = true;
    else if (p->listed[0] == '\0' && text.size > 0)
        (void)snprintf(p->listed, sizeof p->listed, "%.*s", SLICE_ARGS(text));
    else
        retry_later(w, SLICE("netproxy asks again"));
}

static void on_response(struct http_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    struct policies_question *q = container_of(call, struct policies_question, call);
    if (!q->is_canceled && status != 0)
        retry_later(w, slice_str(why->message));
    else if (!q->is_canceled)
        take_response(w, call);

    buf_release(&call->response);
    buf_release(&call->content_type);
    mem_free(q->url);
    mem_free(q);
    w->policies.question = NULL;

    if (!w->closing)
        worker_wake(w);
    worker_check_closed(w);
}

static bool has_run(const struct pod_worker *w)
{
    for (size_t i = 0; i < w->pod->container_count; i++)
        if (w->observed.containers[i].attempts > 0)
            return true;
    return false;
}

static void ask(struct pod_worker *w, const char *addresses)
{
    struct policies_question *q = NEW(struct policies_question);
    const struct slice uid = uid_of(w);
    char *query =
        kube_path("?" POLICY_GATE_NAMESPACE "=%s&" POLICY_GATE_NAME "=%s&" POLICY_GATE_UID
                  "=%.*s&" POLICY_GATE_ADDRESSES "=%s&" POLICY_GATE_LISTED "=%s&" POLICY_GATE_WITHOUT_API "=%s",
                  w->pod->namespace, w->pod->name, SLICE_ARGS(uid), addresses, w->policies.listed,
                  w->pod->is_static || has_run(w) ? "true" : "false");
    SCOPED_TEXT char *nonce = policy_gate_nonce(&w->o->env->random);
    q->url = mem_printf("%s%s&%s", w->o->netproxy_url(w->o->arg), query, nonce);
    mem_free(query);

    q->call = (struct http_call){.method = "GET",
                                 .url = q->url,
                                 .timeout_ms = TIMEOUT_MS,
                                 .body_bytes_max = RESPONSE_BYTES_MAX,
                                 .done = on_response,
                                 .data = w};
    w->policies.question = q;
    http_call_start(&w->o->env->http, &q->call);
}

static void assign_port(struct pod_worker *w)
{
    struct pod_port_owner owner;
    struct err why;
    pod_port_owner_init(&owner, slice_str(w->pod->namespace), slice_str(w->pod->name), uid_of(w),
                        slice_str(w->observed.address));
    SCOPED_TEXT char *sandbox = mem_printf("%s/run/%s/sandbox", w->o->root, w->uid);
    w->policies.is_port_due = pod_ports_assign(&owner, (int)recovery_number(sandbox, "pid"), &why) != 0;
    if (w->policies.is_port_due)
        retry_later(w, slice_str(why.message));
}

static bool is_wanted(const struct pod_worker *w)
{
    return !w->gone && w->observed.sandbox == POD_SANDBOX_READY && !pod_is_stopping(w->pod, &w->observed);
}

void worker_policies_follow(struct pod_worker *w)
{
    struct worker_policies *p = &w->policies;
    if (!is_wanted(w) || timer_armed(&p->retry))
        return;

    if (p->is_port_due)
        assign_port(w);
    if (p->is_port_due || !w->observed.awaits_policies || p->question != NULL)
        return;

    if (p->is_confirmed) {
        w->observed.awaits_policies = false;
        worker_policies_cancel(w);
    } else {
        ask(w, w->observed.address);
    }
}

/* A sandbox that is found with a running container was confirmed before. */
void worker_policies_begin(struct pod_worker *w)
{
    struct worker_policies *p = &w->policies;
    if (w->pod->host_network || w->o->netproxy_url == NULL)
        return;

    worker_policies_cancel(w);
    p->is_port_due = true;
    p->is_confirmed = false;
    p->listed[0] = '\0';
    p->retry_ms = 0;

    const bool is_found = w->observed.sandbox == POD_SANDBOX_READY;
    w->observed.awaits_policies = !is_found || !pod_has_running_container(w->pod, &w->observed);
    if (w->observed.awaits_policies)
        loop_timer_start(&w->o->env->loop, &p->report, REPORT_FIRST_MS);
    if (!is_found && p->question == NULL)
        ask(w, "");
}

void worker_policies_cancel(struct pod_worker *w)
{
    struct worker_policies *p = &w->policies;
    loop_timer_stop(&w->o->env->loop, &p->retry);
    loop_timer_stop(&w->o->env->loop, &p->report);
    mem_free(p->problem);
    p->problem = NULL;

    if (p->question != NULL && !p->question->is_canceled) {
        p->question->is_canceled = true;
        http_call_cancel(&w->o->env->http, &p->question->call);
    }
}

static void on_retry(struct timer *t) { worker_wake(container_of(t, struct pod_worker, policies.retry)); }

/* A slow sandbox or a pull of an image is no problem of the network. */
static void on_report(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, policies.report);
    const struct worker_policies *p = &w->policies;
    if (w->gone || pod_is_stopping(w->pod, &w->observed))
        return;

    const bool waits = is_wanted(w) && w->state == WORKER_IDLE;
    if (waits)
        worker_event(w, NULL, true, "NetworkNotReady", "The pod's NetworkPolicies are not in force yet: %s",
                     p->problem != NULL ? p->problem : "netproxy does not respond");
    loop_timer_start(&w->o->env->loop, t, waits ? REPORT_AGAIN_MS : REPORT_FIRST_MS);
}

void worker_policies_init(struct pod_worker *w)
{
    timer_init(&w->policies.retry, on_retry);
    timer_init(&w->policies.report, on_report);
}
