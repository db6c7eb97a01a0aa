/* The servers of admission webhooks. Permitted faults: one is slow, never responds, or refuses connections. */
#include "common/base.h"

#include "tests/sim/cluster/http.h"

#include "common/encoding/json.h"

struct webhook_faults webhook_faults[WEBHOOK_COUNT];

struct review {
    struct timer timer;
    struct http_call *call;
    int status;
};

static void allow(struct http_call *call)
{
    static const char *const uid = "request.uid";
    struct json_doc *d = json_doc_new();
    struct json *review = NULL;
    const int rv = json_parse_paths(d, call->body, &uid, 1, &review, NULL);
    ASSERT(rv == 0);

    call->http_status = 200;
    buf_append_str(&call->content_type, "application/json");
    buf_printf(&call->response,
               "{\"apiVersion\":\"admission.k8s.io/v1\",\"kind\":\"AdmissionReview\","
               "\"response\":{\"uid\":\"%s\",\"allowed\":true}}",
               json_string_at(review, uid).data);
    json_doc_free(d);
}

static void finish(struct timer *t)
{
    const struct review r = *container_of(t, struct review, timer);
    struct err why = {0};
    mem_free(r.call->impl);
    r.call->impl = NULL;

    if (r.status == 0)
        allow(r.call);
    else
        err_set(&why, r.status, "%s", err_text(r.status));
    r.call->done(r.call, r.status, &why);
}

static void finish_after(struct process *p, struct review *r, uint64_t delay_ms, int status)
{
    r->status = status;
    loop_timer_start(&p->node->env.loop, &r->timer, delay_ms);
}

void webhook_review_start(struct process *p, struct http_call *call)
{
    const struct webhook_faults *f =
        &webhook_faults[strstr(call->url, "/Fail") != NULL ? WEBHOOK_FAIL : WEBHOOK_IGNORE];
    struct review *r = call->impl = NEW(struct review);
    r->call = call;
    timer_init(&r->timer, finish);

    if (f->refusals > 0)
        finish_after(p, r, 1, ERR_CONNECT);
    else if (f->hangs > 0 || f->delay_us / MS >= call->timeout_ms)
        finish_after(p, r, call->timeout_ms, ERR_TIMEOUT);
    else
        finish_after(p, r, 1 + f->delay_us / MS, 0);
}

void webhook_review_cancel(struct process *p, struct http_call *call)
{
    if (call->impl != NULL)
        finish_after(p, call->impl, 0, ERR_CANCELED);
}
