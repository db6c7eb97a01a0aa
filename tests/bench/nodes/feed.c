/* A list and a watch whose objects are discarded. The requests and pauses are those of an informer. */
#include "common/base.h"

#include "common/decimal.h"
#include "common/encoding/json_scan.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/mem.h"
#include "tests/bench/nodes/nodes.h"

#include <inttypes.h>

#define PROTOBUF "application/vnd.kubernetes.protobuf"
#define PROTOBUF_MAGIC_BYTES 4
#define FRAME_HEADER_BYTES 4
#define FIRST_PAGE 200
#define PAGE_MAX 4000
#define PAGE_BYTES ((uint64_t)1024 * 1024)
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 5000

struct feed {
    struct node *node;
    const struct feed_row *row;
    struct buf path, selectors;
    uint64_t version; /* 0: it must list */
    uint64_t limit, pause_ms, watched_ms;
    bool has_watched, closing;
    struct timer pause;
    struct kube_call call;
    struct kube_stream stream;
    struct http_call frames; /* a watch in protobuf, which a kube_stream cannot read */
    struct http_header headers[2];
    struct buf url, partial;
    bool frames_open;
};

static void list(struct feed *f, struct slice continuation);
static void watch(struct feed *f);

static struct kube_client *client_of(const struct feed *f) { return f->node->clients[f->row->process]; }

static bool is_plain(const struct feed *f) { return f->row->selectors == NULL; }

static uint64_t version_of(struct slice text) { return (uint64_t)MAX(decimal_parse(text, INT64_MAX), (int64_t)0); }

static void feed_free(struct feed *f)
{
    loop_timer_stop(&f->node->env->loop, &f->pause);
    f->node->feeds_waiting -= !f->has_watched;
    buf_release(&f->path);
    buf_release(&f->selectors);
    buf_release(&f->url);
    buf_release(&f->partial);
    mem_free(f);
}

static void pause_over(struct timer *t)
{
    struct feed *f = container_of(t, struct feed, pause);
    if (f->version == 0 && !is_plain(f))
        list(f, (struct slice){0});
    else
        watch(f);
}

static void ended(struct feed *f, int status, const struct err *why)
{
    struct env *env = f->node->env;
    if (f->closing) {
        feed_free(f);
        return;
    }
    if (status != 0 && status != ERR_CANCELED) {
        f->node->totals->failures++;
        log_info(env->log, "feed failed", "node=%s reason=\"%s\"", f->node->facts.name, why->message);
    }
    if (status == ERR_EXPIRED)
        f->version = 0;
    if ((f->version != 0 || is_plain(f)) && clock_monotonic_ms(&env->clock) - f->watched_ms >= PAUSE_MAX_MS)
        f->pause_ms = PAUSE_MIN_MS;
    loop_timer_start(&env->loop, &f->pause, f->pause_ms / 2 + random_below(&env->random, f->pause_ms));
    f->pause_ms = MIN(f->pause_ms * 2, (uint64_t)PAUSE_MAX_MS);
}

static void reach(struct feed *f, uint64_t version)
{
    f->version = version;
    if (strstr(f->row->path, "/endpointslices") != NULL)
        f->node->slice_version = version;
}

/* False: the watch must end. */
static bool take_event(struct feed *f, struct slice type, uint64_t version, bool expired)
{
    struct totals *totals = f->node->totals;
    const bool bookmark = slice_is(type, "BOOKMARK");
    if (slice_is(type, "ERROR")) {
        f->version = expired ? 0 : f->version;
        return false;
    }
    if (version < f->version + !bookmark) {
        totals->disorders++;
        log_error(f->node->env->log, "event is out of order", "node=%s path=%s after=%" PRIu64 " version=%" PRIu64,
                  f->node->facts.name, f->path.data, f->version, version);
    }
    totals->events += !bookmark;
    f->pause_ms = PAUSE_MIN_MS;
    reach(f, version);
    return true;
}

/* --- JSON --- */

/* The first such key is the object's own, and a search for it saves parsing the whole object on thousands of nodes. */
static struct slice first_value(struct slice json, const char *key)
{
    const char *at = memmem(json.data, json.size, key, strlen(key));
    struct slice rest = at == NULL ? (struct slice){0} : slice_from(json, (size_t)(at - json.data) + strlen(key));
    return slice_of(rest.data, slice_find(rest, '"'));
}

static uint64_t json_version(struct slice json) { return version_of(first_value(json, "\"resourceVersion\":\"")); }

static void json_event(struct kube_stream *s, struct slice type, struct slice object)
{
    struct feed *f = s->data;
    const bool expired = slice_is(type, "ERROR") && slice_is(first_value(object, "\"reason\":\""), "Expired");
    f->node->totals->bytes += object.size;
    if (!is_plain(f) && !take_event(f, type, json_version(object), expired))
        kube_watch_stop(client_of(f), s);
}

static void json_ended(struct kube_stream *s, int status, const struct err *why) { ended(s->data, status, why); }

/* --- protobuf --- */

static struct slice field(struct slice message, uint64_t number)
{
    struct proto_reader r = proto_reader(message);
    for (struct proto_field one; proto_next(&r, &one);)
        if (one.number == number)
            return one.bytes;
    return (struct slice){0};
}

static struct slice unwrap(struct slice envelope)
{
    return field(slice_from(envelope, MIN((size_t)PROTOBUF_MAGIC_BYTES, envelope.size)), 2);
}

static bool take_frame(struct feed *f, struct slice event)
{
    const struct slice type = field(event, 1), object = unwrap(field(field(event, 2), 1));
    const bool expired = slice_is(type, "ERROR") && slice_is(field(object, 4), "Expired");
    return take_event(f, type, version_of(field(field(object, 1), 6)), expired);
}

static void frames_arrived(struct http_call *call, struct slice bytes)
{
    struct feed *f = call->data;
    if (call->http_status != 200 || !f->frames_open)
        return;
    f->node->totals->bytes += bytes.size;
    buf_append_slice(&f->partial, bytes);
    struct slice rest = buf_slice(&f->partial);
    while (f->frames_open && rest.size >= FRAME_HEADER_BYTES) {
        size_t size = 0;
        for (size_t i = 0; i < FRAME_HEADER_BYTES; i++)
            size = size << 8 | (uint8_t)rest.data[i];
        if (rest.size < FRAME_HEADER_BYTES + size)
            break;
        f->frames_open = take_frame(f, slice_of(rest.data + FRAME_HEADER_BYTES, size));
        rest = slice_from(rest, FRAME_HEADER_BYTES + size);
    }
    buf_consume(&f->partial, f->partial.size - rest.size);
    if (!f->frames_open)
        http_call_cancel(&f->node->env->http, call);
}

static void frames_ended(struct http_call *call, int status, const struct err *why)
{
    struct feed *f = call->data;
    struct err refusal;
    f->frames_open = false;
    buf_release(&call->response);
    buf_release(&call->content_type);
    if (status == 0 && call->http_status != 200) {
        status = err_set(&refusal, call->http_status == 410 ? ERR_EXPIRED : ERR_INTERNAL, "%s: %d", call->url,
                         call->http_status);
        why = &refusal;
    }
    ended(f, status, why);
}

static void watch_frames(struct feed *f, const char *path)
{
    const struct node *n = f->node;
    buf_reset(&f->url);
    buf_reset(&f->partial);
    buf_printf(&f->url, "%s%s", n->server, path);
    f->headers[0] = (struct http_header){SLICE("Accept"), SLICE(PROTOBUF)};
    f->headers[1] =
        (struct http_header){SLICE("User-Agent"), slice_str(n->profile->identities[f->row->process].user_agent)};
    f->frames = (struct http_call){.method = "GET",
                                   .url = f->url.data,
                                   .headers = f->headers,
                                   .header_count = ARRAY_LEN(f->headers),
                                   .tls = n->tls[f->row->process],
                                   .shares = true,
                                   .on_data = frames_arrived,
                                   .done = frames_ended,
                                   .data = f};
    f->frames_open = true;
    http_call_start(&n->env->http, &f->frames);
}

/* --- both --- */

static void watch(struct feed *f)
{
    struct env *env = f->node->env;
    struct buf path = {0};
    buf_printf(&path, "%s?watch=true&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%" PRIu64 "%.*s",
               f->path.data, 300 + (int)random_below(&env->random, 300), f->version,
               SLICE_ARGS(buf_slice(&f->selectors)));
    f->node->feeds_waiting -= !f->has_watched;
    f->has_watched = true;
    f->watched_ms = clock_monotonic_ms(&env->clock);
    if (f->node->profile->protobuf) {
        watch_frames(f, path.data);
    } else {
        f->stream =
            (struct kube_stream){.on_event = json_event, .closed = json_ended, .data = f, .accept = f->row->accept};
        kube_watch(client_of(f), &f->stream, is_plain(f) ? f->path.data : path.data);
    }
    buf_release(&path);
}

static void listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    static const char *const paths[] = {"metadata.resourceVersion", "metadata.continue"};
    struct feed *f = call->data;
    struct slice v[ARRAY_LEN(paths)] = {{0}};
    if (status != 0 || f->closing) {
        ended(f, status, why);
        return;
    }
    if (f->node->profile->protobuf) {
        v[0] = field(field(unwrap(body), 1), 2);
        v[1] = field(field(unwrap(body), 1), 3);
    } else if (json_pick(body, paths, ARRAY_LEN(paths), v, NULL) == 0) {
        v[0] = json_unquoted(v[0]);
        v[1] = json_unquoted(v[1]);
    }
    ASSERT(version_of(v[0]) > 0);
    f->node->totals->bytes += body.size;
    f->limit = MAX(MIN(MIN(f->limit * PAGE_BYTES / body.size, f->limit * 4), (uint64_t)PAGE_MAX), (uint64_t)1);
    if (v[1].size > 0) {
        list(f, v[1]);
        return;
    }
    f->node->totals->lists++;
    reach(f, version_of(v[0]));
    watch(f);
}

static void list(struct feed *f, struct slice continuation)
{
    const bool protobuf = f->node->profile->protobuf;
    struct buf path = {0};
    buf_printf(&path, "%s?limit=%" PRIu64 "%.*s", f->path.data, protobuf ? 500 : f->limit,
               SLICE_ARGS(buf_slice(&f->selectors)));
    if (continuation.size > 0) {
        buf_append_str(&path, "&continue=");
        http_percent_encode(continuation, &path);
    } else if (protobuf) {
        buf_append_str(&path, "&resourceVersion=0");
    }
    f->call = (struct kube_call){.done = listed, .data = f, .accept = protobuf ? PROTOBUF : f->row->accept};
    kube_get(client_of(f), &f->call, path.data);
    buf_release(&path);
}

struct feed *feed_new(struct node *n, const struct feed_row *row, const struct pod_facts *pod)
{
    struct feed *f = NEW(struct feed);
    *f = (struct feed){.node = n, .row = row, .limit = FIRST_PAGE, .pause_ms = PAUSE_MIN_MS};
    template_expand(row->path, n, pod, &f->path);
    if (!is_plain(f))
        template_expand(row->selectors, n, pod, &f->selectors);
    timer_init(&f->pause, pause_over);
    n->feeds_waiting++;
    pause_over(&f->pause);
    return f;
}

void feed_close(struct feed *f)
{
    f->closing = true;
    if (timer_armed(&f->pause)) {
        feed_free(f);
    } else if (f->frames_open) {
        f->frames_open = false;
        http_call_cancel(&f->node->env->http, &f->frames);
    } else {
        kube_cancel(client_of(f), &f->call);
        kube_watch_stop(client_of(f), &f->stream);
    }
}
