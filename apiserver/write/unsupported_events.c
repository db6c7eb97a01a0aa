/* Records one Event for each new object that has an unsupported field, with the texts of verbs/admission/unsupported_fields.c.
 * The Events are written one at a time, after the responses. */
#include "common/base.h"

#include "apiserver/cluster/self.h"
#include "apiserver/verbs/admission/unsupported_fields.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/env/clock.h"
#include "common/kube/event.h"
#include "common/mem.h"

#define WAITING_MAX 1000 /* further Events are dropped; the client still gets its warning */

struct unsupported_event {
    struct list link;
    struct buf path, body;
};

struct unsupported_events {
    struct self_call call;
    struct deferred next;
    struct list waiting; /* list of struct unsupported_event */
    size_t count;
};

static void event_free(struct unsupported_event *e)
{
    list_remove(&e->link);
    buf_release(&e->path);
    buf_release(&e->body);
    mem_free(e);
}

static void send_next(struct deferred *d)
{
    struct unsupported_events *u = container_of(d, struct unsupported_events, next);
    struct unsupported_event *e = LIST_FIRST(&u->waiting, struct unsupported_event, link);
    if (e == NULL || u->call.open || u->call.api->closing)
        return;
    buf_reset(&u->call.path);
    buf_reset(&u->call.body);
    buf_append_slice(&u->call.path, buf_slice(&e->path));
    buf_append_slice(&u->call.body, buf_slice(&e->body));
    event_free(e);
    u->count--;
    self_send(&u->call, "POST");
}

static void sent(struct self_call *call, int status, struct slice body)
{
    struct unsupported_events *u = container_of(call, struct unsupported_events, call);
    if (status != 201) /* its namespace may be gone by now */
        log_info(call->api->env->log, "cannot write the Event about an unsupported field", "status=%d why=\"%.*s\"",
                 status, (int)MIN(body.size, (size_t)200), body.data);
    loop_defer(&call->api->env->loop, &u->next);
}

static void make_event(const struct api_request *r, const struct strict *notes, struct unsupported_event *e)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf message = {0};
    for (size_t i = 0; i < notes->count; i++)
        buf_printf(&message, "%s%s", i == 0 ? "" : "; ", notes->texts[i]);
    struct event_facts facts = {.component = "apiserver",
                                .type = "Warning",
                                .reason = "NotServed",
                                .message = message.data,
                                .wall_us = clock_wall_ms(&r->api->env->clock) * 1000};
    const struct json *event = event_new(d, r->write->result.object, &facts);
    buf_printf(&e->path, "/api/v1/namespaces/%.*s/events", SLICE_ARGS(json_string_at(event, "metadata.namespace")));
    json_print(event, &e->body);
}

void unsupported_events_record(struct api_request *r)
{
    struct unsupported_events *u = r->api->unsupported_events;
    struct strict notes = {.count = 0};
    if (!r->write->creating || r->write->dry_run || r->notes.count == 0 || u->count == WAITING_MAX)
        return;
    unsupported_fields_note(kinds_stored(r->route.kind), r->write->result.object, NULL, &notes);
    if (notes.count > 0) { /* the others are Kubernetes' own warnings */
        struct unsupported_event *e = NEW(struct unsupported_event);
        make_event(r, &notes, e);
        list_push_back(&u->waiting, &e->link);
        u->count++;
        loop_defer(&r->api->env->loop, &u->next);
    }
    strict_release(&notes);
}

void unsupported_events_start(struct apiserver *a)
{
    struct unsupported_events *u = a->unsupported_events = NEW(struct unsupported_events);
    self_init(&u->call, a, sent);
    deferred_init(&u->next, send_next);
    list_init(&u->waiting);
}

void unsupported_events_free(struct unsupported_events *u)
{
    loop_undefer(&u->call.api->env->loop, &u->next);
    LIST_FOR_EACH(node, &u->waiting)
    event_free(container_of(node, struct unsupported_event, link));
    self_release(&u->call);
    mem_free(u);
}
