/* The metadata stream; see metadata_stream.h.
 *
 *   idle ──an informer is added──▶ streaming ──it broke──▶ pausing ──▶ streaming, from the last bookmark
 *
 * The stream may report a CRD before discovery does. Its lines are then buffered until its informer is added. */
#include "common/base.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/mem.h"
#include "controllers/engine/metadata_stream.h"

#include <inttypes.h>
#include <stdlib.h>

#define PATH "/keelson.io/v1/metadata?watch=true"
#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 5000
#define KEPT_BYTES_MAX (256 * 1024) /* backlog of one resource; beyond it the stream restarts */

/* A resource that the stream or discovery has reported. */
struct streamed {
    struct informer *informer; /* NULL: discovery has not reported it yet */
    struct buf kept;           /* buffered lines: type, a space, object */
    enum {
        STREAMED_NOTHING, /* the stream has not started it */
        STREAMED_PART,
        STREAMED_WHOLE,
        STREAMED_GAPS /* lines were dropped: the stream must restart */
    } has;
};

struct metadata_stream {
    struct kube_client *client;
    struct env *env;
    struct map resources;
    struct kube_stream stream;
    bool open;         /* `closed` is due */
    bool has_bookmark; /* the open stream has sent one */
    uint64_t since;    /* the version up to which all was received; 0: start from the beginning */
    unsigned retry_ms;
    struct timer retry;
    struct deferred end;
    struct closing close;
};

static void streamed_free(struct streamed *f)
{
    buf_release(&f->kept);
    mem_free(f);
}

static uint64_t version_in(struct slice quoted) { return quoted.size < 2 ? 0 : strtoull(quoted.data + 1, NULL, 10); }

static void hand_over(struct streamed *f, struct slice type, struct slice object, uint64_t version)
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

static void keep(struct streamed *f, struct slice type, struct slice object)
{
    if (f->kept.size + object.size > KEPT_BYTES_MAX) {
        buf_release(&f->kept);
        f->has = STREAMED_GAPS;
        return;
    }
    buf_printf(&f->kept, "%.*s %.*s\n", SLICE_ARGS(type), SLICE_ARGS(object));
}

static void take(struct metadata_stream *m, struct slice resource, struct slice type, struct slice object,
                 uint64_t version)
{
    struct streamed *f = map_get(&m->resources, resource);
    if (f == NULL) {
        f = NEW(struct streamed);
        (void)map_put(&m->resources, resource, f); /* it was not there */
    }
    if (slice_is(type, "GONE")) {
        buf_release(&f->kept);
        f->has = STREAMED_NOTHING;
        if (f->informer == NULL) {
            (void)map_remove(&m->resources, resource); /* `f` */
            streamed_free(f);
        } else if (!informer_synced(f->informer)) { /* nothing may wait for it */
            informer_feed_begin(f->informer);
            informer_feed_whole(f->informer);
        }
        return; /* a cache keeps its objects until discovery removes it, because they may still be stored */
    }
    if (slice_is(type, "BEGIN")) {
        buf_release(&f->kept);
        f->has = STREAMED_PART;
    } else if (slice_is(type, "WHOLE") && f->has == STREAMED_PART) {
        f->has = STREAMED_WHOLE;
    }
    if (f->has == STREAMED_GAPS || f->has == STREAMED_NOTHING)
        return;
    if (f->informer == NULL)
        keep(f, type, object);
    else
        hand_over(f, type, object, version);
}

static void seen(struct metadata_stream *m, uint64_t version)
{
    struct map_entry *e;
    m->since = version;
    m->has_bookmark = true;
    for (size_t i = 0; (e = map_next(&m->resources, &i)) != NULL;) {
        const struct streamed *f = e->value;
        if (f->informer != NULL && f->has == STREAMED_WHOLE)
            informer_feed_seen(f->informer, version);
    }
}

static void on_event(struct kube_stream *s, struct slice type, struct slice object)
{
    static const char *const paths[] = {"resource", "metadata.resourceVersion"};
    struct metadata_stream *m = s->data;
    struct slice v[ARRAY_LEN(paths)];
    m->retry_ms = RETRY_MIN_MS;
    if (json_pick(object, paths, ARRAY_LEN(paths), v, NULL) != 0)
        log_warn(m->env->log, "the metadata stream sent an invalid object", "type=%.*s", SLICE_ARGS(type));
    else if (slice_is(type, "BOOKMARK"))
        seen(m, version_in(v[1]));
    else if (v[0].size > 2)
        take(m, json_unquoted(v[0]), type, object, version_in(v[1]));
}

static bool is_away(int status)
{
    return status == 0 || status == ERR_CANCELED || status == ERR_CONNECT || status == ERR_EOF ||
           status == ERR_TIMEOUT || status == ERR_UNAVAILABLE || status == ERR_BUSY;
}

static void on_closed(struct kube_stream *s, int status, const struct err *why)
{
    struct metadata_stream *m = s->data;
    struct map_entry *e;
    m->open = false;
    if (m->close.begun) {
        loop_defer(&m->env->loop, &m->end);
        return;
    }
    if (!is_away(status)) {
        log_warn(m->env->log, "the metadata stream has failed; retrying from its beginning", "reason=\"%s\"",
                 why->message);
        m->since = 0;
    }
    for (size_t i = 0; (e = map_next(&m->resources, &i)) != NULL;) {
        const struct streamed *f = e->value;
        if (f->has == STREAMED_PART || f->has == STREAMED_GAPS)
            m->since = 0;
    }
    loop_timer_start(&m->env->loop, &m->retry, m->retry_ms);
    m->retry_ms = backoff_next_ms(m->retry_ms, 0, RETRY_MAX_MS);
}

static void ask(struct timer *t)
{
    struct metadata_stream *m = container_of(t, struct metadata_stream, retry);
    SCOPED_TEXT char *path = m->since == 0 ? mem_strdup(PATH) : mem_printf(PATH "&resourceVersion=%" PRIu64, m->since);
    m->open = true;
    m->has_bookmark = false;
    m->stream = (struct kube_stream){.on_event = on_event, .closed = on_closed, .data = m};
    kube_watch(m->client, &m->stream, path);
}

static void ended(struct deferred *d)
{
    struct metadata_stream *m = container_of(d, struct metadata_stream, end);
    MAP_RELEASE_WITH(&m->resources, streamed_free);
    closing_free(m->close, m);
}

struct metadata_stream *metadata_stream_new(struct kube_client *c)
{
    struct metadata_stream *m = NEW(struct metadata_stream);
    m->client = c;
    m->env = kube_client_env(c);
    m->retry_ms = RETRY_MIN_MS;
    timer_init(&m->retry, ask);
    deferred_init(&m->end, ended);
    return m;
}

static void hand_over_kept(struct streamed *f)
{
    static const char *const paths[] = {"metadata.resourceVersion"};
    struct slice rest = buf_slice(&f->kept), version;
    while (rest.size > 0) {
        struct slice object = slice_cut(&rest, '\n'), type = slice_cut(&object, ' ');
        (void)json_pick(object, paths, 1, &version, NULL); /* validated on arrival */
        hand_over(f, type, object, version_in(version));
    }
    buf_release(&f->kept);
}

void metadata_stream_add(struct metadata_stream *m, const char *resource, struct informer *i)
{
    struct streamed *f = map_get(&m->resources, slice_str(resource));
    if (f == NULL) {
        f = NEW(struct streamed);
        (void)map_put(&m->resources, slice_str(resource), f); /* it was not there */
    }
    ASSERT(f->informer == NULL);
    f->informer = i;
    hand_over_kept(f);
    if (m->open && f->has == STREAMED_GAPS)
        kube_watch_stop(m->client, &m->stream); /* and restarts from the beginning */
    else if (informer_is_fed(i) && !m->open && !timer_armed(&m->retry))
        loop_timer_start(&m->env->loop, &m->retry, 0);
}

/* The resource's streamed objects are dropped with its informer. */
void metadata_stream_remove(struct metadata_stream *m, const char *resource)
{
    struct streamed *f = map_get(&m->resources, slice_str(resource));
    f->informer = NULL;
    if (f->has == STREAMED_NOTHING) {
        (void)map_remove(&m->resources, slice_str(resource)); /* `f` */
        streamed_free(f);
    } else {
        f->has = STREAMED_GAPS;
    }
}

void metadata_stream_catch_up(struct metadata_stream *m, uint64_t version)
{
    if (m->open && m->has_bookmark && m->since < version)
        kube_watch_stop(m->client, &m->stream);
}

void metadata_stream_close(struct metadata_stream *m, void (*closed)(void *arg), void *arg)
{
    closing_begin(&m->close, closed, arg);
    loop_timer_stop(&m->env->loop, &m->retry);
    if (m->open)
        kube_watch_stop(m->client, &m->stream);
    else
        loop_defer(&m->env->loop, &m->end);
}
