#include "common/base.h"
#include "nodeagent/worker/events.h"

#include <stdio.h>

#include "common/fair_share.h"
#include "common/kube/event.h"
#include "common/kube/path.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"

struct remembered {
    int64_t first_us; /* with the salt, it gives the Event's name */
    uint64_t salt;
    int64_t count;
    uint64_t full_at_ms; /* monotonic: when it has its whole burst again */
};

struct posting {
    struct events *events;
    struct list link;
    char *namespace, *uid; /* of its subject */
    struct fair_claim place;
    struct kube_call call;
    char *collection, *path;
    struct buf event, patch; /* without a patch, the Event is created */
};

struct events {
    struct env *env;
    struct kube_client *client;
    char *component, *host, *node_uid;
    struct map remembered; /* subject, reason and message → struct remembered */
    struct list queue;     /* of those that are not sent yet */
    struct fair_pool places;
    struct map namespace_calls, subject_calls; /* counts */
    uint64_t posted; /* events so far */
};

static void posting_free(struct posting *p)
{
    list_remove(&p->link);
    fair_leave(&p->place);
    mem_free(p->namespace);
    mem_free(p->uid);
    mem_free(p->path);
    mem_free(p->collection);
    buf_release(&p->event);
    buf_release(&p->patch);
    mem_free(p);
}

static void send_next(struct events *e, const char *namespace);

static void count_call(struct posting *p, bool up)
{
    map_count(&p->events->namespace_calls, slice_str(p->namespace), up);
    map_count(&p->events->subject_calls, slice_str(p->uid), up);
}

static void send_now(struct posting *p)
{
    if (p->patch.size > 0)
        kube_patch(p->events->client, &p->call, p->path, KUBE_PATCH_MERGE, buf_slice(&p->patch));
    else
        kube_create(p->events->client, &p->call, p->collection, buf_slice(&p->event));
}

static void on_posted(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)body;
    struct posting *p = container_of(call, struct posting, call);
    struct events *e = p->events;
    if (status == ERR_NOT_FOUND && p->patch.size > 0) { /* the Event has expired, or its creation had failed */
        buf_reset(&p->patch);
        send_now(p);
        return;
    }
    count_call(p, false);
    if (status < 0 && status != ERR_CANCELED)
        log_debug(e->env->log, "cannot create an Event", "path=%s why=%s", p->path, why->message);
    if (status != ERR_CANCELED)
        send_next(e, p->namespace);
    posting_free(p);
}

static bool has_free_call(const struct events *e, const char *namespace)
{
    return map_counted(&e->namespace_calls, slice_str(namespace)) < EVENTS_CALLS_MAX;
}

static void send_if_free(struct posting *p)
{
    if (!has_free_call(p->events, p->namespace) || map_counted(&p->events->subject_calls, slice_str(p->uid)) > 0)
        return;
    list_remove(&p->link);
    count_call(p, true);
    p->call.done = on_posted;
    send_now(p);
}

/* The end of a call frees only its own namespace. */
static void send_next(struct events *e, const char *namespace)
{
    LIST_FOR_EACH(node, &e->queue) {
        struct posting *p = container_of(node, struct posting, link);
        if (strcmp(p->namespace, namespace) != 0)
            continue;
        if (!has_free_call(e, namespace))
            return;
        send_if_free(p);
    }
}

/* Bounded: at the limit everything is forgotten, which only costs exact counts. */
static void forget_all(struct events *e)
{
    MAP_RELEASE_WITH(&e->remembered, mem_free);
    e->remembered = (struct map){0};
}

static struct posting *posting_new(struct events *e, const struct events_subject *s)
{
    struct posting *p = NEW(struct posting);
    if (!fair_take(&e->places, slice_str(s->namespace), FAIR_HALF, &p->place)) {
        log_warn(e->env->log, "the Event queue is full; dropping an Event", "namespace=%s queued=%zu", s->namespace, e->places.used);
        mem_free(p);
        return NULL;
    }
    p->namespace = mem_strdup(s->namespace);
    p->uid = mem_strdup(s->uid);
    p->events = e;
    list_push_back(&e->queue, &p->link);
    return p;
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

static struct remembered *remember(struct events *e, const char *key)
{
    struct remembered *r = map_get(&e->remembered, slice_str(key));
    if (r != NULL)
        return r;
    if (e->remembered.size >= EVENTS_REMEMBERED_MAX)
        forget_all(e);
    /* The time is part of the name, so a list is in the order of what happened. Within a millisecond our own count keeps
     * the order, and the salt keeps two agents apart. */
    r = NEW(struct remembered);
    r->first_us = clock_wall_ms(&e->env->clock) * 1000 + (int64_t)(e->posted++ % 1000);
    r->salt = random_u64(&e->env->random);
    (void)map_put(&e->remembered, slice_str(key), r); /* the key is new */
    return r;
}

static void post(struct events *e, const struct events_subject *s, const struct event_facts *facts, int64_t count,
                 const struct json *annotations)
{
    struct posting *p = posting_new(e, s);
    if (p == NULL)
        return;
    struct json_doc *d = json_doc_new();
    struct json *event = event_new(d, subject_object(d, s), facts);
    if (annotations != NULL)
        json_set(d, json_get(event, "metadata"), "annotations", json_copy(d, annotations));
    if (count > 1) {
        char now[TIME_TEXT_MAX];
        time_format(clock_wall_ms(&e->env->clock) * 1000, 0, now);
        json_set_int(d, event, "count", count);
        json_set_str(d, event, "lastTimestamp", now);
        buf_printf(&p->patch, "{\"count\":%lld,\"lastTimestamp\":\"%s\"}", (long long)count, now);
    }

    const struct slice namespace = json_string_at(event, "metadata.namespace"), name = json_string_at(event, "metadata.name");
    p->collection = kube_path("/api/v1/namespaces/%.*s/events", SLICE_ARGS(namespace));
    p->path = kube_path("/api/v1/namespaces/%.*s/events/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    json_print(event, &p->event);
    json_doc_free(d);
    send_if_free(p);
}

static bool take_token(struct events *e, struct remembered *r)
{
    const uint64_t now_ms = clock_monotonic_ms(&e->env->clock);
    if (r->full_at_ms > now_ms + (uint64_t)(EVENTS_BURST - 1) * EVENTS_REFILL_MS)
        return false;
    r->full_at_ms = MAX(r->full_at_ms, now_ms) + EVENTS_REFILL_MS;
    return true;
}

/* Counts the Event. NULL: it is not to be written now. */
static const struct remembered *admit(struct events *e, const struct events_subject *s, const char *reason, const char *message)
{
    char *group = mem_printf("%s/%s/%s", s->uid, s->field_path == NULL ? "" : s->field_path, reason);
    char *key = mem_printf("%s/%s", group, message);
    struct remembered *r = map_get(&e->remembered, slice_str(key));
    if (r == NULL && take_token(e, remember(e, group)))
        r = remember(e, key);
    mem_free(key);
    mem_free(group);

    if (r != NULL)
        r->count++;
    return r != NULL && take_token(e, r) ? r : NULL;
}

void events_post(struct events *e, const struct events_subject *s, bool warning, const char *reason, const char *format, ...)
{
    char message[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    events_post_annotated(e, s, warning, reason, message, NULL);
}

void events_post_annotated(struct events *e, const struct events_subject *s, bool warning, const char *reason,
                           const char *message, const struct json *annotations)
{
    const struct remembered *r = admit(e, s, reason, message);
    if (r == NULL)
        return;
    const struct event_facts facts = {.component = e->component, .host = e->host, .type = warning ? "Warning" : "Normal",
                                      .reason = reason, .message = message, .field_path = s->field_path,
                                      .wall_us = r->first_us, .salt = r->salt};
    post(e, s, &facts, r->count, annotations);
}

struct events_subject events_node(const struct events *e)
{
    return (struct events_subject){"Node", "", e->host, e->node_uid != NULL ? e->node_uid : e->host, NULL};
}

void events_set_node_uid(struct events *e, struct slice uid)
{
    mem_free(e->node_uid);
    e->node_uid = mem_slice_dup(uid);
}

struct events *events_new(struct env *env, struct kube_client *client, const char *component, const char *host)
{
    struct events *e = NEW(struct events);
    e->env = env;
    e->client = client;
    e->component = mem_strdup(component);
    e->host = mem_strdup(host);
    e->places.capacity = EVENTS_QUEUED_MAX;
    list_init(&e->queue);
    return e;
}

void events_free(struct events *e)
{
    if (e == NULL)
        return;
    ASSERT(e->subject_calls.size == 0);
    map_release(&e->subject_calls);
    map_release(&e->namespace_calls);
    while (!list_empty(&e->queue))
        posting_free(LIST_FIRST(&e->queue, struct posting, link));
    forget_all(e);
    mem_free(e->component);
    mem_free(e->host);
    mem_free(e->node_uid);
    mem_free(e);
}
