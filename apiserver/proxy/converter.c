/* Calls the conversion webhook of a CRD, in batches of limited count and size.
 *
 *   call ──response──▶ next call … ──▶ done
 *     └──no response, or an invalid one──▶ done */
#include "common/base.h"

#include "apiserver/auth/remote/slow_calls.h"
#include "apiserver/cache/converter.h"
#include "apiserver/kinds/conversion.h"
#include "apiserver/proxy/proxy.h"
#include "apiserver/proxy/webhook_server.h"
#include "common/mem.h"

#define TIMEOUT_S 30
#define QUESTION_BYTES_MAX (1024 * 1024) /* a single object may be larger */
#define RESPONSE_BYTES_MAX (8 * 1024 * 1024)

struct converting {
    struct http_call http;
    struct list link; /* entry in api->conversions */
    struct apiserver *api;
    struct conversion *c;
    struct webhook_server server;
    struct buf body;
    struct deferred turn;
    size_t at, requested; /* objects that are converted, and objects in the current call */
    char uid[UUID_TEXT_SIZE];
    uint64_t began_ms; /* the start of the current call */
    int status;
    struct err why;
};

static void end(struct deferred *d)
{
    struct converting *t = container_of(d, struct converting, turn);
    struct conversion *c = t->c;
    struct apiserver *a = t->api;
    int status = t->status;
    struct err why = t->why;
    list_remove(&t->link);
    webhook_server_release(&t->server);
    buf_release(&t->body);
    mem_free(t);
    c->done(c, status, status == 0 ? NULL : &why);
    api_op_end(a);
}

static void finish(struct converting *t, int status)
{
    t->status = status;
    loop_defer(&t->api->env->loop, &t->turn);
}

static void ask(struct converting *t);

static int failed(struct converting *t, const struct err *why)
{
    SCOPED(buf_release) struct buf text = {0};
    webhook_server_failure(&t->server, why, &text);
    return conversion_failed(t->c->from, text.data, &t->why);
}

static void responded(struct http_call *http, int status, const struct err *why)
{
    struct converting *t = container_of(http, struct converting, http);
    struct conversion *c = t->c;
    char *name = mem_printf("conversion.%s.%s", c->from->plural, c->from->group);
    slow_calls_note(t->api->env, t->api->metrics, slice_str(name), t->began_ms);
    mem_free(name);

    if (status != 0)
        status = failed(t, why);
    else
        status = conversion_response(c->from, c->to, t->uid, c->objects + t->at, t->requested, http->http_status,
                                     buf_slice(&http->response), c->converted + t->at, &t->why);
    buf_release(&http->response);
    buf_release(&http->content_type);
    t->at += t->requested;
    if (status != 0 || t->at == c->count)
        finish(t, status);
    else
        ask(t);
}

static void ask(struct converting *t)
{
    const struct conversion *c = t->c;
    struct err why;
    size_t bytes = 0;
    for (t->requested = 0; t->at + t->requested < c->count && t->requested < CONVERSION_OBJECTS_MAX; t->requested++) {
        bytes += c->objects[t->at + t->requested].size;
        if (t->requested > 0 && bytes > QUESTION_BYTES_MAX)
            break;
    }
    webhook_server_release(&t->server);
    t->server = (struct webhook_server){.address = ""};
    if (t->api->closing) {
        finish(t, err_set(&t->why, ERR_CANCELED, "the apiserver is shutting down"));
        return;
    }
    if (webhook_server_find(t->api, c->basis, c->from->webhook, TIMEOUT_S, &t->server, &why) != 0) {
        finish(t, failed(t, &why));
        return;
    }
    random_uuid(&t->api->env->random, t->uid);
    buf_reset(&t->body);
    conversion_question(c->to, t->uid, c->objects + t->at, t->requested, &t->body);
    webhook_server_call(&t->server, buf_slice(&t->body), TIMEOUT_S, &t->http);
    t->http.body_bytes_max = RESPONSE_BYTES_MAX;
    t->http.done = responded;
    t->began_ms = clock_monotonic_ms(&t->api->env->clock);
    metric_add(t->api->count.webhooks, 1);
    http_call_start(&t->api->env->http, &t->http);
}

void conversion_start(struct apiserver *a, struct conversion *c)
{
    struct converting *t = NEW(struct converting);
    t->api = a;
    t->c = c;
    deferred_init(&t->turn, end);
    list_init(&t->link);
    list_push_back(&a->conversions, &t->link);
    a->ops_open++;
    ask(t);
}

void conversions_cancel(struct apiserver *a)
{
    LIST_FOR_EACH(node, &a->conversions)
    {
        struct converting *t = container_of(node, struct converting, link);
        if (t->http.impl != NULL) /* otherwise it completes by itself */
            http_call_cancel(&a->env->http, &t->http);
    }
}
