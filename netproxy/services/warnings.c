/* Writes Warning Events about objects that netproxy cannot serve; see warnings.h. */
#include "common/base.h"
#include "netproxy/services/warnings.h"

#include "common/kube/event.h"
#include "common/kube/path.h"
#include "common/mem.h"

struct posting {
    struct list link;
    struct kube_call call;
};

void warnings_init(struct warnings *w, struct env *env, struct kube_client *client)
{
    *w = (struct warnings){.env = env, .client = client};
    list_init(&w->postings);
}

static void on_posted(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct posting *p = container_of(call, struct posting, call);
    struct warnings *w = call->data;
    (void)body;
    if (status != 0 && status != ERR_EXISTS && !w->close.begun)
        log_warn(w->env->log, "cannot create an Event", "reason=\"%s\"", why->message);
    list_remove(&p->link);
    mem_free(p);
    if (w->close.begun && list_empty(&w->postings))
        closing_end(w->close);
}

void warnings_post(struct warnings *w, const struct object *about, const struct warning *warning)
{
    if (w->close.begun)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = object_tree(about, d);
    SCOPED(buf_release) struct buf body = {0};
    SCOPED_TEXT char *name = mem_printf("%s.invalid.%s", about->uid, about->resource_version);
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s/events", SLICE_ARGS(about->namespace));
    json_set_str(d, tree, "apiVersion", warning->api_version);
    json_set_str(d, tree, "kind", warning->kind);
    struct json *event = event_new(d, tree,
                                   &(struct event_facts){.component = "netproxy",
                                                         .type = "Warning",
                                                         .reason = warning->reason,
                                                         .message = warning->message,
                                                         .wall_us = clock_wall_ms(&w->env->clock) * 1000});
    json_set_str(d, json_get(event, "metadata"), "name", name);
    json_print(event, &body);
    struct posting *p = NEW(struct posting);
    p->call = (struct kube_call){.done = on_posted, .data = w};
    list_push_back(&w->postings, &p->link);
    kube_create(w->client, &p->call, path, buf_slice(&body));
}

void warnings_close(struct warnings *w, void (*closed)(void *arg), void *arg)
{
    closing_begin(&w->close, closed, arg);
    if (list_empty(&w->postings)) {
        closed(arg);
        return;
    }
    LIST_FOR_EACH(at, &w->postings) { kube_cancel(w->client, &container_of(at, struct posting, link)->call); }
}
