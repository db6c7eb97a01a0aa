/* Delays, deduplicates and sends writes to the API; see status_writer.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/map.h"
#include "common/mem.h"
#include "netproxy/ingress/status/status_writer.h"

#define TICK_MS 500
#define EVENT_REST_MS 3000 /* an Ingress is often created before its Service and Secret */
#define RANK_REST_MS 5000  /* for each node that comes before this one */
#define RETRY_MS 10000
#define OPEN_MAX 8

struct entry {
    struct status_writer *writer;
    char *path;
    struct buf body;
    enum kube_patch type;
    bool patch, is_event, is_urgent, open, written;
    bool wanted; /* in the latest round */
    uint64_t due_ms;
    struct kube_call call;
};

struct status_writer {
    struct env *env;
    struct kube_client *client;
    struct map entries; /* id → struct entry * */
    struct timer tick;
    size_t rank;
    unsigned open;
    struct deferred end;
    struct closing close;
};

static void free_entry(struct entry *e)
{
    mem_free(e->path);
    buf_release(&e->body);
    mem_free(e);
}

static void end(struct deferred *d)
{
    struct status_writer *t = container_of(d, struct status_writer, end);
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->entries, &at)) != NULL;)
        free_entry(e->value);
    map_release(&t->entries);
    closing_free(t->close, t);
}

static void written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct entry *e = call->data;
    struct status_writer *t = e->writer;
    (void)body;
    e->open = false;
    /* The write is not needed if the object exists already, or if its subject was deleted. */
    e->written = status == 0 || status == ERR_EXISTS || status == ERR_NOT_FOUND;
    e->due_ms = clock_monotonic_ms(&t->env->clock) + RETRY_MS;
    if (!e->written && status != ERR_CONFLICT && !t->close.begun) /* the newer version causes another round */
        log_warn(t->env->log, "cannot write a status or an Event", "path=%s reason=\"%s\" retry_ms=%d", e->path,
                 why->message, RETRY_MS);
    t->open--;
    if (!t->close.begun)
        loop_timer_start(&t->env->loop, &t->tick, 0); /* more may be waiting than can be in flight */
    else if (t->open == 0)
        loop_defer(&t->env->loop, &t->end);
}

static void write_entry(struct status_writer *t, struct entry *e)
{
    e->open = true;
    t->open++;
    e->call = (struct kube_call){.done = written, .data = e};
    if (e->patch)
        kube_patch(t->client, &e->call, e->path, e->type, buf_slice(&e->body));
    else
        kube_create(t->client, &e->call, e->path, buf_slice(&e->body));
}

static void tick(struct timer *timer)
{
    struct status_writer *t = container_of(timer, struct status_writer, tick);
    const uint64_t now_ms = clock_monotonic_ms(&t->env->clock);
    struct map_entry *m;
    bool more = false;
    for (size_t at = 0; (m = map_next(&t->entries, &at)) != NULL;) {
        struct entry *e = m->value;
        if (!e->wanted && !e->open) {
            free_entry(map_remove(&t->entries, map_key(m)));
            continue;
        }
        if (!e->written && !e->open && e->due_ms <= now_ms) {
            if (e->is_event && t->rank > 0)
                e->written = true;
            else if (t->open < OPEN_MAX || e->is_urgent)
                write_entry(t, e);
        }
        more |= !e->written || !e->wanted;
    }
    if (more)
        loop_timer_start(&t->env->loop, &t->tick, TICK_MS);
}

void status_writer_begin(struct status_writer *t, size_t rank)
{
    struct map_entry *e;
    t->rank = rank;
    for (size_t at = 0; (e = map_next(&t->entries, &at)) != NULL;)
        ((struct entry *)e->value)->wanted = false;
}

void status_writer_add(struct status_writer *t, const struct note *n)
{
    struct entry *e = map_get(&t->entries, slice_str(n->id));
    if (e != NULL) {
        e->wanted = true;
        if (e->written && !e->is_event &&
            e->due_ms <= clock_monotonic_ms(&t->env->clock)) /* another client has undone it */
            e->written = false;
        return;
    }
    const uint64_t rank_rest_ms = n->is_urgent ? TICK_MS : RANK_REST_MS;
    e = NEW(struct entry);
    *e = (struct entry){.writer = t,
                        .path = mem_strdup(n->path),
                        .patch = n->patch,
                        .type = n->type,
                        .is_event = n->is_event,
                        .is_urgent = n->is_urgent,
                        .wanted = true,
                        .due_ms = clock_monotonic_ms(&t->env->clock) +
                                  (n->is_event ? EVENT_REST_MS : t->rank * rank_rest_ms)};
    buf_append_slice(&e->body, n->body);
    map_put(&t->entries, slice_str(n->id), e);
}

void status_writer_end(struct status_writer *t)
{
    if (!t->close.begun)
        loop_timer_start(&t->env->loop, &t->tick, 0);
}

struct status_writer *status_writer_new(struct env *env, struct kube_client *client)
{
    struct status_writer *t = NEW(struct status_writer);
    t->env = env;
    t->client = client;
    timer_init(&t->tick, tick);
    deferred_init(&t->end, end);
    return t;
}

void status_writer_close(struct status_writer *t, void (*closed)(void *arg), void *arg)
{
    struct map_entry *e;
    closing_begin(&t->close, closed, arg);
    loop_timer_stop(&t->env->loop, &t->tick);
    for (size_t at = 0; (e = map_next(&t->entries, &at)) != NULL;)
        if (((struct entry *)e->value)->open)
            kube_cancel(t->client, &((struct entry *)e->value)->call);
    if (t->open == 0)
        loop_defer(&t->env->loop, &t->end);
}
