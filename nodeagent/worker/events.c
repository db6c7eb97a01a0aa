#include "common/base.h"
#include "nodeagent/worker/events.h"

#include <stdio.h>

#include "common/kube/event.h"
#include "common/kube/path.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"

struct remembered {
    char *namespace, *name; /* of the Event */
    int64_t count;
};

struct posting {
    struct events *events;
    struct list link;
    char *path;
    struct buf body;
    bool repeat;
};

struct events {
    struct env *env;
    struct kube_client *client;
    char *component, *host;
    struct map remembered; /* subject, reason and message → struct remembered */
    struct list queue;
    size_t queued;
    struct kube_call call;
    bool calling;
    uint64_t posted; /* events so far */
};

static void posting_free(struct posting *p)
{
    list_remove(&p->link);
    p->events->queued--;
    mem_free(p->path);
    buf_release(&p->body);
    mem_free(p);
}

static void send_next(struct events *e);

static void on_posted(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)body;
    struct events *e = call->data;
    struct posting *p = LIST_FIRST(&e->queue, struct posting, link);
    e->calling = false;
    if (status < 0 && status != ERR_CANCELED)
        log_debug(e->env->log, "cannot create an Event", "path=%s why=%s", p->path, why->message);
    posting_free(p);
    if (status != ERR_CANCELED)
        send_next(e);
}

static void send_next(struct events *e)
{
    struct posting *p = LIST_FIRST(&e->queue, struct posting, link);
    if (p == NULL || e->calling)
        return;
    e->calling = true;
    e->call = (struct kube_call){.done = on_posted, .data = e};
    if (p->repeat)
        kube_patch(e->client, &e->call, p->path, KUBE_PATCH_MERGE, buf_slice(&p->body));
    else
        kube_create(e->client, &e->call, p->path, buf_slice(&p->body));
}

static void remembered_free(struct remembered *r)
{
    if (r == NULL)
        return;
    mem_free(r->namespace);
    mem_free(r->name);
    mem_free(r);
}

/* Bounded: at the limit everything is forgotten, which only costs exact counts. */
static void forget_all(struct events *e)
{
    MAP_RELEASE_WITH(&e->remembered, remembered_free);
    e->remembered = (struct map){0};
}

static struct posting *posting_new(struct events *e, bool repeat)
{
    if (e->queued >= EVENTS_QUEUED_MAX) {
        log_warn(e->env->log, "the Event queue is full; dropping an Event", "queued=%zu", e->queued);
        return NULL;
    }
    struct posting *p = NEW(struct posting);
    p->events = e;
    p->repeat = repeat;
    list_push_back(&e->queue, &p->link);
    e->queued++;
    return p;
}

static void post_repeat(struct events *e, struct remembered *r)
{
    char now[TIME_TEXT_MAX];
    struct posting *p = posting_new(e, true);
    if (p == NULL)
        return;
    r->count++;
    time_format(clock_wall_ms(&e->env->clock) * 1000, 0, now);
    p->path = kube_path("/api/v1/namespaces/%s/events/%s", r->namespace, r->name);
    buf_printf(&p->body, "{\"count\":%lld,\"lastTimestamp\":\"%s\"}", (long long)r->count, now);
}

/* The fields of the subject that event_new reads. */
static struct json *subject_object(struct json_doc *d, const struct events_subject *s)
{
    struct json *object = json_new_object(d), *meta = json_ensure_object(d, object, "metadata");
    json_set_str(d, object, "kind", s->kind);
    json_set_str(d, object, "apiVersion", "v1");
    json_set_str(d, meta, "namespace", s->namespace);
    json_set_str(d, meta, "name", s->name);
    json_set_str(d, meta, "uid", s->uid);
    return object;
}

static struct remembered *post_new(struct events *e, const struct events_subject *s, bool warning, const char *reason,
                                   const char *message)
{
    /* The time is part of the name, so a list is in the order of what happened. Within a millisecond our own count keeps
     * the order, and the salt keeps two agents apart. */
    const struct event_facts facts = {.component = e->component, .host = e->host, .type = warning ? "Warning" : "Normal",
                                      .reason = reason, .message = message, .field_path = s->field_path,
                                      .wall_us = clock_wall_ms(&e->env->clock) * 1000 + (int64_t)(e->posted++ % 1000),
                                      .salt = random_u64(&e->env->random)};
    struct json_doc *d = json_doc_new();
    const struct json *event = event_new(d, subject_object(d, s), &facts);
    struct remembered *r = NEW(struct remembered);
    r->count = 1;
    r->namespace = mem_slice_dup(json_string_at(event, "metadata.namespace"));
    r->name = mem_slice_dup(json_string_at(event, "metadata.name"));
    struct posting *p = posting_new(e, false);
    if (p != NULL) {
        p->path = kube_path("/api/v1/namespaces/%s/events", r->namespace);
        json_print(event, &p->body);
    }
    json_doc_free(d);
    return r;
}

void events_post(struct events *e, const struct events_subject *s, bool warning, const char *reason, const char *format, ...)
{
    char message[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    char *key = mem_printf("%s/%s/%s/%s", s->uid, s->field_path == NULL ? "" : s->field_path, reason, message);
    struct remembered *r = map_get(&e->remembered, slice_str(key));
    if (r != NULL) {
        post_repeat(e, r);
    } else {
        if (e->remembered.size >= EVENTS_REMEMBERED_MAX)
            forget_all(e);
        (void)map_put(&e->remembered, slice_str(key), post_new(e, s, warning, reason, message));
    }
    mem_free(key);
    send_next(e);
}

struct events *events_new(struct env *env, struct kube_client *client, const char *component, const char *host)
{
    struct events *e = NEW(struct events);
    e->env = env;
    e->client = client;
    e->component = mem_strdup(component);
    e->host = mem_strdup(host);
    list_init(&e->queue);
    return e;
}

void events_free(struct events *e)
{
    if (e == NULL)
        return;
    ASSERT(!e->calling);
    while (!list_empty(&e->queue))
        posting_free(LIST_FIRST(&e->queue, struct posting, link));
    forget_all(e);
    mem_free(e->component);
    mem_free(e->host);
    mem_free(e);
}
