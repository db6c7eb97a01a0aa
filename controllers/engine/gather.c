/*   idle ──somebody is to be fed──▶ streaming ──it broke──▶ pausing ──▶ streaming, from the last bookmark on
 *                                       └──there is none here──▶ pausing for long; informers begin by themselves
 *
 * The stream may tell of a definition before discovery does: its lines are kept until its informer comes. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/mem.h"
#include "controllers/engine/gather.h"

#include <inttypes.h>
#include <stdlib.h>

#define PATH "/keelson.io/v1/metadata?watch=true"
#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 5000
#define RETRY_NONE_MS 60000         /* an older apiserver may be replaced by a newer one */
#define ALONE_MS 10                 /* between two informers that begin by themselves: each has a connection to make */
#define KEPT_BYTES_MAX (256 * 1024) /* of one resource; with more the stream begins anew for it */

/* One resource of the stream, or of ours. */
struct fed {
    struct informer *informer; /* NULL: discovery has not told of it yet */
    struct buf kept;           /* lines for it: type, a space, object */
    enum {
        FED_NOTHING, /* the stream has not begun with it */
        FED_PART,
        FED_WHOLE,
        FED_GAPS /* lines were dropped: only a new beginning helps */
    } has;
};

struct gather {
    struct kube_client *client;
    struct env *env;
    struct map fed;
    struct kube_stream stream;
    bool open, alone; /* open: `closed` of the stream is due. alone: there is no stream here */
    uint64_t since;   /* everything up to it was told; 0: all is to be told */
    unsigned retry_ms;
    struct timer retry, part;
    struct deferred end;
    void (*closed)(void *arg); /* NULL: it goes on */
    void *closed_arg;
};

static void fed_free(struct fed *f)
{
    buf_release(&f->kept);
    mem_free(f);
}

static uint64_t version_in(struct slice quoted) { return quoted.size < 2 ? 0 : strtoull(quoted.data + 1, NULL, 10); }

static void hand_over(struct fed *f, struct slice type, struct slice object, uint64_t version)
{
    if (slice_is(type, "BEGIN")) {
        informer_feed_begin(f->informer);
    } else if (slice_is(type, "WHOLE")) {
        informer_feed_whole(f->informer);
        informer_feed_seen(f->informer, version);
    } else {
        informer_feed(f->informer, object, slice_is(type, "DELETED"));
    }
}

static void keep(struct fed *f, struct slice type, struct slice object)
{
    if (f->kept.size + object.size > KEPT_BYTES_MAX) {
        buf_release(&f->kept);
        f->has = FED_GAPS;
        return;
    }
    buf_printf(&f->kept, "%.*s %.*s\n", SLICE_ARGS(type), SLICE_ARGS(object));
}

static void take(struct gather *g, struct slice resource, struct slice type, struct slice object, uint64_t version)
{
    struct fed *f = map_get(&g->fed, resource);
    if (f == NULL) {
        f = NEW(struct fed);
        (void)map_put(&g->fed, resource, f); /* it was not there */
    }
    if (slice_is(type, "GONE")) {
        buf_release(&f->kept);
        f->has = FED_NOTHING;
        if (f->informer == NULL) {
            (void)map_remove(&g->fed, resource); /* `f` */
            fed_free(f);
        } else { /* and all its objects with it */
            informer_feed_begin(f->informer);
            informer_feed_whole(f->informer);
        }
        return;
    }
    if (slice_is(type, "BEGIN")) {
        buf_release(&f->kept);
        f->has = FED_PART;
    } else if (slice_is(type, "WHOLE") && f->has == FED_PART) {
        f->has = FED_WHOLE;
    }
    if (f->has == FED_GAPS || f->has == FED_NOTHING)
        return;
    if (f->informer == NULL)
        keep(f, type, object);
    else
        hand_over(f, type, object, version);
}

static void seen(struct gather *g, uint64_t version)
{
    struct map_entry *e;
    g->since = version;
    for (size_t i = 0; (e = map_next(&g->fed, &i)) != NULL;) {
        const struct fed *f = e->value;
        if (f->informer != NULL && f->has == FED_WHOLE)
            informer_feed_seen(f->informer, version);
    }
}

static void on_event(struct kube_stream *s, struct slice type, struct slice object)
{
    static const char *const paths[] = {"resource", "metadata.resourceVersion"};
    struct gather *g = s->data;
    struct slice v[ARRAY_LEN(paths)];
    g->retry_ms = RETRY_MIN_MS;
    g->alone = false;
    if (json_pick(object, paths, ARRAY_LEN(paths), v, NULL) != 0)
        log_warn(g->env->log, "the metadata stream sent an invalid object", "type=%.*s", SLICE_ARGS(type));
    else if (slice_is(type, "BOOKMARK"))
        seen(g, version_in(v[1]));
    else if (v[0].size > 2)
        take(g, json_unquoted(v[0]), type, object, version_in(v[1]));
}

/* Those that only the stream would feed list and watch, one after the other. */
static void part_next(struct timer *t)
{
    struct gather *g = container_of(t, struct gather, part);
    struct map_entry *e;
    for (size_t i = 0; g->alone && (e = map_next(&g->fed, &i)) != NULL;) {
        const struct fed *f = e->value;
        if (f->informer == NULL || !informer_is_fed(f->informer))
            continue;
        informer_feed_end(f->informer);
        loop_timer_start(&g->env->loop, &g->part, ALONE_MS);
        return;
    }
}

static bool is_away(int status)
{
    return status == 0 || status == ERR_CANCELED || status == ERR_CONNECT || status == ERR_EOF ||
           status == ERR_TIMEOUT || status == ERR_UNAVAILABLE || status == ERR_BUSY;
}

static void on_closed(struct kube_stream *s, int status, const struct err *why)
{
    struct gather *g = s->data;
    struct map_entry *e;
    g->open = false;
    if (g->closed != NULL) {
        loop_defer(&g->env->loop, &g->end);
        return;
    }
    if (!is_away(status) && !g->alone) {
        log_info(g->env->log, "the API server has no metadata stream: watching each custom resource separately",
                 "reason=\"%s\"", why->message);
        g->alone = true;
        loop_timer_start(&g->env->loop, &g->part, 0);
    }
    for (size_t i = 0; (e = map_next(&g->fed, &i)) != NULL;) {
        const struct fed *f = e->value;
        if (g->alone || f->has == FED_PART || f->has == FED_GAPS)
            g->since = 0;
    }
    loop_timer_start(&g->env->loop, &g->retry, g->alone ? RETRY_NONE_MS : g->retry_ms);
    g->retry_ms = MIN(g->retry_ms * 2, (unsigned)RETRY_MAX_MS);
}

static void ask(struct timer *t)
{
    struct gather *g = container_of(t, struct gather, retry);
    char *path = g->since == 0 ? mem_strdup(PATH) : mem_printf(PATH "&resourceVersion=%" PRIu64, g->since);
    g->open = true;
    g->stream = (struct kube_stream){.on_event = on_event, .closed = on_closed, .data = g};
    kube_watch(g->client, &g->stream, path);
    mem_free(path);
}

static void ended(struct deferred *d)
{
    struct gather *g = container_of(d, struct gather, end);
    void (*closed)(void *arg) = g->closed;
    void *arg = g->closed_arg;
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&g->fed, &i)) != NULL;)
        fed_free(e->value);
    map_release(&g->fed);
    mem_free(g);
    closed(arg);
}

struct gather *gather_new(struct kube_client *c)
{
    struct gather *g = NEW(struct gather);
    g->client = c;
    g->env = kube_client_env(c);
    g->retry_ms = RETRY_MIN_MS;
    timer_init(&g->retry, ask);
    timer_init(&g->part, part_next);
    deferred_init(&g->end, ended);
    return g;
}

static void hand_over_kept(struct fed *f)
{
    static const char *const paths[] = {"metadata.resourceVersion"};
    struct slice rest = buf_slice(&f->kept), version;
    while (rest.size > 0) {
        struct slice object = slice_cut(&rest, '\n'), type = slice_cut(&object, ' ');
        (void)json_pick(object, paths, 1, &version, NULL); /* it was read when it came */
        hand_over(f, type, object, version_in(version));
    }
    buf_release(&f->kept);
}

void gather_add(struct gather *g, const char *resource, struct informer *i)
{
    struct fed *f = map_get(&g->fed, slice_str(resource));
    if (f == NULL) {
        f = NEW(struct fed);
        (void)map_put(&g->fed, slice_str(resource), f); /* it was not there */
    }
    ASSERT(f->informer == NULL);
    f->informer = i;
    hand_over_kept(f);
    if (g->open && f->has == FED_GAPS)
        kube_watch_stop(g->client, &g->stream); /* and from the beginning */
    else if (informer_is_fed(i) && !g->open && !timer_armed(&g->retry))
        loop_timer_start(&g->env->loop, &g->retry, 0);
    if (g->alone && !timer_armed(&g->part))
        loop_timer_start(&g->env->loop, &g->part, ALONE_MS);
}

/* What it was fed is gone with it. */
void gather_remove(struct gather *g, const char *resource)
{
    struct fed *f = map_get(&g->fed, slice_str(resource));
    f->informer = NULL;
    if (f->has == FED_NOTHING) {
        (void)map_remove(&g->fed, slice_str(resource)); /* `f` */
        fed_free(f);
    } else {
        f->has = FED_GAPS;
    }
}

void gather_close(struct gather *g, void (*closed)(void *arg), void *arg)
{
    g->closed = closed;
    g->closed_arg = arg;
    loop_timer_stop(&g->env->loop, &g->retry);
    loop_timer_stop(&g->env->loop, &g->part);
    if (g->open)
        kube_watch_stop(g->client, &g->stream);
    else
        loop_defer(&g->env->loop, &g->end);
}
