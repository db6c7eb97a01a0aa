/* Takes the exchange from a request while a job has the request, and gives it back; see job.h. */
#include "common/base.h"

#include "apiserver/request/job.h"
#include "apiserver/request/request.h"
#include "common/encoding/json_threads.h"
#include "common/loop_only.h"

struct job {
    const struct job_ops *ops;
    void *data;
    struct http_exchange *x; /* NULL: the client has left */
    void (*gone)(struct http_exchange *x);
    void (*drained)(struct http_exchange *x);
    struct buf body;
    bool on_worker;
};

static void note_gone(struct http_exchange *x) { ((struct api_request *)x->data)->job->x = NULL; }

bool request_wants_job(struct api_request *r, size_t weight)
{
    return weight > 0 && !r->api->closing && r->api->hooks->wants_job(r, weight);
}

void request_lend(struct api_request *r, const struct job_ops *ops, void *data, size_t weight)
{
    ASSERT(r->job == NULL);
    r->job = NEW(struct job);
    *r->job = (struct job){.ops = ops, .data = data, .x = r->x, .gone = r->x->gone, .drained = r->x->drained};
    r->x->gone = note_gone;
    r->x->drained = NULL; /* `done` reads pending_bytes */
    r->x = NULL;
    request_settle(r);
    r->api->hooks->queue_job(r, weight);
}

static void own(struct api_request *r, struct slice *s)
{
    if (s->data != NULL)
        s->data = memcpy(json_doc_alloc(request_lasting_doc(r), s->size + 1), s->data, s->size);
}

static void detach_head(struct api_request *r)
{
    const struct http_request *from = &r->job->x->request;
    struct http_request *q = r->detached = json_doc_alloc(request_lasting_doc(r), sizeof *q);
    struct http_header *headers = json_doc_alloc(request_lasting_doc(r), (from->header_count + 1) * sizeof *headers);
    struct route *o = &r->route;
    *q = (struct http_request){.query = from->query, .headers = headers, .header_count = from->header_count};
    struct slice *const borrowed[] = {&q->query, &o->group,       &o->version, &o->resource,  &o->namespace,
                                      &o->name,  &o->subresource, &o->behind,  &r->user.name, &r->user.uid};
    for (size_t i = 0; i < ARRAY_LEN(borrowed); i++)
        own(r, borrowed[i]);
    for (size_t i = 0; i < r->user.group_count; i++)
        own(r, &r->user.groups[i]);
    own(r, &r->user.address);
    for (size_t i = 0; i < q->header_count; i++) {
        headers[i] = from->headers[i];
        own(r, &headers[i].name);
        own(r, &headers[i].value);
    }
}

void request_detach(struct api_request *r, bool with_body)
{
    if (r->detached == NULL)
        detach_head(r);
    if (with_body)
        buf_append_slice(&r->job->body, r->job->x->request.body);
    r->detached->body = buf_slice(&r->job->body);
}

const struct http_request *request_http(const struct api_request *r)
{
    return r->x != NULL ? &r->x->request : r->detached;
}

struct call {
    struct api_request *request;
    void (*fn)(void *arg);
    void *arg;
};

static void call_unless_closing(void *arg)
{
    const struct call *c = arg;
    const bool was_in_job = thread_is_in_job; /* without threads, the job itself makes the call */
    thread_is_in_job = false;
    if (!c->request->api->closing)
        c->fn(c->arg);
    thread_is_in_job = was_in_job;
}

void request_on_loop(struct api_request *r, void (*fn)(void *arg), void *arg)
{
    const struct loop_calls *calls = &r->api->calls;
    struct call c = {r, fn, arg};
    if (r->job == NULL || !r->job->on_worker || calls->call == NULL) {
        call_unless_closing(&c);
        return;
    }
    r->job->on_worker = false; /* `fn` may call this, too */
    calls->call(calls->impl, call_unless_closing, &c);
    r->job->on_worker = true;
}

bool job_start(struct api_request *r, struct mem_pool *blocks)
{
    struct job *j = r->job;
    if (j->x == NULL || r->api->closing)
        return false;
    if (j->ops->start != NULL)
        j->ops->start(r, j->data);
    j->on_worker = true;
    json_doc_move(request_lasting_doc(r), blocks);
    return true;
}

void job_run(struct api_request *r) { r->job->ops->run(r, r->job->data); }

void job_finish(struct api_request *r)
{
    struct job j = *r->job;
    mem_free(r->job);
    r->job = NULL;
    json_doc_move(request_lasting_doc(r), &r->api->blocks);
    buf_release(&j.body);
    r->x = j.x;
    if (r->x == NULL) {
        request_settle(r);
    } else {
        r->x->gone = j.gone;
        r->x->drained = j.drained;
        if (r->api->closing)
            request_abort(r);
        else
            j.ops->done(r, j.data);
    }
    if (j.ops->release != NULL)
        j.ops->release(j.data);
}
