/* The streams on which nodes wait for dial requests, and the watch of the store that feeds them. Every node has one,
 * so a stream takes over its exchange and keeps no request. */
#include "common/base.h"

#include "apiserver/proxy/reverse/parts.h"
#include "common/env/beat.h"
#include "common/kube/reverse_tunnel.h"

#include <inttypes.h>

#define TICK_MS 1000
#define TICK_STREAMS_MAX 256 /* then the tick continues after a pause, so that the event loop's iteration stays short */
#define TICK_PAUSE_MS 10
#define KEEP_ALIVE_MS 60000         /* clients give up on a watch after 90 seconds of silence */
#define LIFE_MIN_MS (5 * 60 * 1000) /* up to twice as long, like a watch; then the node is authorized again */
#define UNREAD_BYTES_MAX (64 * 1024)

struct node_stream {
    struct reverse_tunnels *of;
    struct http_exchange *exchange;
    struct list link;
    uint64_t keep_alive_ms, end_ms;
    char node[];
};

static uint64_t now_of(const struct reverse_tunnels *t) { return clock_monotonic_ms(&t->api->env->clock); }

static void stream_free(struct node_stream *s)
{
    map_remove(&s->of->streams, slice_str(s->node));
    list_remove(&s->link);
    mem_free(s);
}

static void stream_end(struct node_stream *s)
{
    struct http_exchange *x = s->exchange;
    stream_free(s);
    http_end(x, true);
}

static void on_gone(struct http_exchange *x) { stream_free(x->data); }

/* The HTTP server closes a stream that stays unread. */
static void stream_write(struct node_stream *s, struct slice line)
{
    if (s->exchange->pending_bytes > UNREAD_BYTES_MAX)
        return;
    struct bytes *chunk = bytes_new(line);
    http_write(s->exchange, chunk);
    bytes_unref(chunk);
}

static void keep_alive(struct node_stream *s)
{
    s->keep_alive_ms = now_of(s->of) + KEEP_ALIVE_MS;
    list_remove(&s->link);
    list_push_back(&s->of->quiet, &s->link);
    stream_write(s, SLICE("{\"type\":\"BOOKMARK\",\"object\":{}}\n"));
}

/* --- the store --- */

static void pass_on(struct reverse_tunnels *t, const struct kv *kv)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct dial_request q;
    struct node_stream *s = dial_request_parse(d, kv->value, &q) ? map_get(&t->streams, q.node) : NULL;
    if (s != NULL) {
        SCOPED(buf_release) struct buf line = {0};
        buf_append_str(&line, "{\"type\":\"" REVERSE_TUNNEL_DIAL "\",\"object\":{\"master\":");
        json_print_string(q.master, &line);
        buf_printf(&line, ",\"id\":%" PRId64 "}}\n", kv->mod_revision);
        stream_write(s, buf_slice(&line));
    }
}

static void on_events(struct store_watch *w, int64_t revision, const struct kv_event *events, size_t n)
{
    (void)revision; /* each event has it */
    for (size_t i = 0; i < n; i++)
        pass_on(w->data, &events[i].kv);
}

static void on_watch_closed(struct store_watch *w, int status, int64_t compact_revision, const struct err *why)
{
    struct reverse_tunnels *t = w->data;
    (void)status, (void)compact_revision, (void)why; /* the next tick watches again, and dial requests are repeated */
    t->watching = false;
    api_op_end(t->api);
}

static void watch(struct reverse_tunnels *t)
{
    if (t->watching)
        return;
    t->watching = true;
    t->api->ops_open++;
    t->watch = (struct store_watch){.on_events = on_events, .on_closed = on_watch_closed, .data = t};
    store_watch_start(t->api->store, &t->watch,
                      &(struct store_watch_options){.span = {.key = SLICE(DIAL_KEY)}, .no_delete = true});
}

/* --- all streams --- */

/* Without the store no dial request arrives here, so the nodes must go to another API server. */
static void on_tick(struct timer *timer)
{
    struct reverse_tunnels *t = container_of(timer, struct reverse_tunnels, tick);
    struct env *env = t->api->env;
    const uint64_t now_ms = now_of(t);
    size_t served = 0;
    for (; served < TICK_STREAMS_MAX && !list_empty(&t->quiet); served++) {
        struct node_stream *s = LIST_FIRST(&t->quiet, struct node_stream, link);
        if (!t->api->store_lost && s->keep_alive_ms > now_ms)
            break;
        if (t->api->store_lost || s->end_ms <= now_ms)
            stream_end(s);
        else
            keep_alive(s);
    }
    if (list_empty(&t->quiet))
        return;
    watch(t);
    loop_timer_start(&env->loop, timer,
                     served == TICK_STREAMS_MAX ? TICK_PAUSE_MS : beat_delay_ms(&env->clock, TICK_MS, 0));
}

void node_stream_begin(struct api_request *r, struct slice node)
{
    struct reverse_tunnels *t = r->api->reverse_tunnels;
    struct env *env = r->api->env;
    if (request_refuse_if_lost(r))
        return;
    struct node_stream *s = map_get(&t->streams, node);
    if (s != NULL)
        stream_end(s);
    s = mem_zalloc(sizeof *s + node.size + 1);
    memcpy(s->node, node.data, node.size);
    s->of = t;
    s->end_ms = now_of(t) + LIFE_MIN_MS + random_below(&env->random, LIFE_MIN_MS);
    list_init(&s->link);
    map_put_borrowed(&t->streams, slice_str(s->node), s);
    request_begin_stream(r, "application/json");
    s->exchange = r->x;
    s->exchange->data = s;
    s->exchange->gone = on_gone;
    r->x = NULL;
    request_settle(r);
    keep_alive(s);
    watch(t);
    if (!timer_armed(&t->tick))
        loop_timer_start(&env->loop, &t->tick, TICK_MS);
}

void node_streams_init(struct reverse_tunnels *t)
{
    list_init(&t->quiet);
    timer_init(&t->tick, on_tick);
}

void node_streams_stop(struct reverse_tunnels *t)
{
    LIST_FOR_EACH(at, &t->quiet)
    stream_end(container_of(at, struct node_stream, link));
    loop_timer_stop(&t->api->env->loop, &t->tick);
    if (t->watching)
        store_watch_stop(t->api->store, &t->watch);
}
