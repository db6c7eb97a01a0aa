/* Exec, attach and port-forward on a CRI runtime; see the stream operations of runtime.h. The runtime returns a
 * single-use URL of its streaming server, which speaks SPDY/3.1 like a kubelet.
 *
 *   Exec, Attach or PortForward ──(URL)──▶ connected, streams are open ──(all are closed)──▶ finished */
#include "common/base.h"
#include "nodeagent/cri/parts.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/http/http_dial.h"
#include "common/http/spdy.h"
#include "nodeagent/runtime/recovery.h"

#define END_POLL_MS 20
#define CAUSE_BYTES_MAX ((size_t)300)
#define ERROR_BYTES_MAX 65536 /* contents of the error stream */
#define EXEC_PROTOCOL "v4.channel.k8s.io"
#define FORWARD_PROTOCOL "portforward.k8s.io"

enum channel { CHANNEL_ERROR, CHANNEL_INPUT, CHANNEL_OUTPUT, CHANNEL_ERRORS, CHANNEL_SIZE, CHANNEL_COUNT };

struct stream {
    struct runtime_cri *rt;
    struct runtime_stream *request;
    struct list link;
    struct grpc_query query;
    struct http_dial dial;
    struct http_tunnel tunnel;
    struct spdy *spdy;
    struct buf waiting; /* frames written before the connection was up */
    struct buf given;   /* contents of the error stream */
    char *address, *target;
    struct http_header headers[4];
    bool is_open[CHANNEL_COUNT];   /* the streams in use */
    bool is_ended[CHANNEL_COUNT];  /* closed by the runtime */
    bool is_closed[CHANNEL_COUNT]; /* by us */
    bool querying, dialing, connected, paused, canceled;
    char *id, *directory; /* identify the container, for attach */
    int64_t connected_ms;
    bool heard; /* some output has arrived */
    struct timer timer;
    struct deferred finished;
    int status;
    struct err err;
};

static uint32_t number_of(enum channel c) { return (uint32_t)c * 2 + 1; } /* clients use odd stream IDs */

/* --- the end --- */

static void on_finished(struct deferred *d)
{
    struct stream *s = container_of(d, struct stream, finished);
    struct runtime_stream *request = s->request;
    struct err err = s->err;
    const int status = s->status;
    list_remove(&s->link);
    spdy_free(s->spdy);
    buf_release(&s->waiting);
    buf_release(&s->given);
    mem_free(s->address);
    mem_free(s->target);
    mem_free(s->id);
    mem_free(s->directory);
    mem_free(s);
    request->impl = NULL;
    request->done(request, status, status == 0 ? NULL : &err);
}

static void finish(struct stream *s, int status)
{
    s->status = s->canceled ? err_set(&s->err, ERR_CANCELED, "the client has disconnected") : status;
    loop_defer(&s->rt->env->loop, &s->finished);
}

/* Go's errors end with the cause: "while this: while that: refused". So a long text loses its beginning. */
static struct slice cause_of(struct slice text)
{
    while (text.size > CAUSE_BYTES_MAX) {
        const char *next = memmem(text.data, text.size, ": ", 2);
        if (next == NULL)
            break;
        text = slice_from(text, (size_t)(next - text.data) + 2);
    }
    return text;
}

/* The error stream holds a Status object for a command, plain text for a port, and nothing after success. */
static int verdict(struct stream *s)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *given = NULL;
    const struct slice text = buf_slice(&s->given);
    int rv = 0;
    if (text.size > 0 && s->request->port > 0) {
        const struct slice cause = cause_of(text);
        rv = err_set(&s->err, ERR_UNAVAILABLE, "%.*s", (int)MIN(cause.size, CAUSE_BYTES_MAX), cause.data);
    } else if (text.size > 0 && json_parse(d, text, &given, NULL) == 0 &&
               !slice_is(json_string(json_get(given, "status")), "Success")) {
        const struct json *cause = json_element(json_at(given, "details.causes"), 0);
        const struct slice code = json_string(json_get(cause, "message"));
        if (slice_is(json_string(json_get(given, "reason")), "NonZeroExitCode") && code.size > 0)
            s->request->exit_code = (int)strtol(code.data, NULL, 10);
        else
            rv = err_set(&s->err, ERR_UNAVAILABLE, "%.*s", SLICE_ARGS(json_string(json_get(given, "message"))));
    }
    return rv;
}

static bool is_over(const struct stream *s)
{
    static const enum channel theirs[] = {CHANNEL_ERROR, CHANNEL_OUTPUT, CHANNEL_ERRORS};
    for (size_t i = 0; i < ARRAY_LEN(theirs); i++)
        if (s->is_open[theirs[i]] && !s->is_ended[theirs[i]])
            return false;
    return true;
}

/* --- from the runtime --- */

static void send(struct stream *s, struct buf *frames)
{
    if (s->connected)
        http_tunnel_write(&s->tunnel, buf_slice(frames));
    else
        buf_append_slice(&s->waiting, buf_slice(frames));
    s->request->input_bytes_pending = s->connected ? s->tunnel.pending_bytes : s->waiting.size;
    buf_release(frames);
}

static void put(struct stream *s, enum channel c, struct slice bytes, bool last)
{
    struct buf out = {0};
    if (!s->is_open[c] || s->is_closed[c] || s->canceled)
        return;
    s->is_closed[c] = last;
    spdy_put_data(number_of(c), last, bytes, &out);
    send(s, &out);
}

static enum channel input_of(const struct stream *s) { return s->request->port > 0 ? CHANNEL_OUTPUT : CHANNEL_INPUT; }

static void on_event(struct stream *s, const struct spdy_event *e)
{
    struct buf out = {0};
    const size_t channel = (e->stream - 1) / 2;
    const bool is_ours = e->stream % 2 == 1 && channel < CHANNEL_COUNT;
    if (e->kind == SPDY_PING && e->number % 2 == 0) { /* odd IDs are replies to our pings */
        spdy_put_ping(e->number, &out);
        send(s, &out);
    }
    if (!is_ours || (e->kind != SPDY_DATA && e->kind != SPDY_RESET && e->kind != SPDY_REPLY))
        return;
    if (channel == CHANNEL_ERROR && s->given.size + e->bytes.size <= ERROR_BYTES_MAX) {
        buf_append_slice(&s->given, e->bytes); /* only data frames have bytes */
    } else if (e->bytes.size > 0 && !s->canceled) {
        s->heard = true;
        s->request->on_output(s->request, channel == CHANNEL_ERRORS, e->bytes);
    }
    s->is_ended[channel] |= e->last || e->kind == SPDY_RESET;
    if (s->request->port > 0 &&
        s->is_ended[CHANNEL_OUTPUT]) /* the runtime sends the result after we have closed our side */
        put(s, CHANNEL_OUTPUT, (struct slice){0}, true);
}

static void on_read(struct http_tunnel *t, struct slice bytes)
{
    struct stream *s = t->data;
    struct spdy_event e;
    int rv = 1;
    spdy_feed(s->spdy, bytes);
    while ((rv = spdy_next(s->spdy, &e, NULL)) == 1)
        on_event(s, &e);
    if (rv < 0 || is_over(s))
        http_tunnel_close(t, true);
}

static void on_drain(struct http_tunnel *t)
{
    struct stream *s = t->data;
    s->request->input_bytes_pending = 0;
    s->request->on_drained(s->request);
}

static void end_query(struct stream *s);
static void on_end_timer(struct timer *t) { end_query(container_of(t, struct stream, timer)); }

/* A runtime attaches to a container that has just exited as if it were running. Clients need an error then, so that
 * they fall back to the log. */
static void on_end(struct grpc_query *a, int status, const struct err *why)
{
    struct stream *s = a->data;
    struct host_stat st;
    char path[32];
    struct runtime_exit exit = {0};
    const int pid = cri_info_pid(a->response);
    (void)why; /* it was removed and its exit is recorded, or the runtime is down */
    (void)snprintf(path, sizeof path, "/proc/%d", pid);
    s->querying = false;
    if (status == 0 && json_int_at(a->response, "status.state", 0) == CRI_RUNNING && pid > 0 && !s->canceled &&
        host_stat(path, &st) == ERR_NOT_FOUND) { /* the runtime has not noticed the exit yet */
        loop_timer_start(&s->rt->env->loop, &s->timer, END_POLL_MS);
        return;
    }
    if (status == 0)
        exit.finished_ms = json_int_at(a->response, "status.finished_at", 0) / 1000000;
    else
        (void)recovery_exit(s->directory, &exit);
    const bool was_over = exit.finished_ms > 0 && exit.finished_ms <= s->connected_ms;
    finish(s, was_over ? err_set(&s->err, ERR_UNAVAILABLE, "the container has exited") : 0);
}

static void end_query(struct stream *s)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    s->querying = true;
    s->query = (struct grpc_query){.done = on_end, .data = s};
    grpc_query_start(s->rt->env, &s->query, s->rt->socket, &cri_container_status, cri_by_id(d, s->id),
                     s->rt->request_ms);
}

static void on_close(struct http_tunnel *t)
{
    struct stream *s = t->data;
    int rv = verdict(s);
    s->connected = false;
    if (rv == 0 && !is_over(s))
        rv = err_set(&s->err, ERR_UNAVAILABLE, "the container runtime closed the connection");
    if (rv < 0 || s->id == NULL || s->heard || s->canceled)
        finish(s, rv);
    else
        end_query(s);
}

/* --- the connection --- */

static void open_stream(struct stream *s, enum channel c, const char *type, struct buf *out)
{
    char port[16];
    (void)snprintf(port, sizeof port, "%u", s->request->port);
    const struct spdy_header headers[] = {
        {SLICE("streamtype"), slice_str(type)}, {SLICE("port"), slice_str(port)}, {SLICE("requestid"), SLICE("0")}};
    s->is_open[c] = true;
    spdy_put_open(s->spdy, number_of(c), false, headers, s->request->port > 0 ? ARRAY_LEN(headers) : 1, out);
}

static void on_responded(struct http_dial *dial, int status, const struct err *why)
{
    static const struct http_tunnel_callbacks callbacks = {on_read, on_drain, on_close};
    struct stream *s = dial->data;
    s->dialing = false;
    if (status < 0) {
        s->err = *why;
        finish(s, err_wrap(&s->err, ERR_UNAVAILABLE, "streaming server of the container runtime"));
        return;
    }
    if (dial->http_status != 101) {
        finish(s, err_set(&s->err, ERR_UNAVAILABLE, "streaming server of the container runtime: HTTP status %d: %.*s",
                          dial->http_status, (int)MIN(dial->body.size, (size_t)300),
                          dial->body.data == NULL ? "" : dial->body.data));
        return;
    }
    s->tunnel.callbacks = &callbacks;
    s->tunnel.data = s;
    s->connected = true;
    s->connected_ms = clock_wall_ms(&s->rt->env->clock);
    if (s->canceled) {
        http_tunnel_close(&s->tunnel, false);
        return;
    }
    struct buf waiting = s->waiting;
    s->waiting = (struct buf){0};
    send(s, &waiting);
    if (s->paused)
        http_tunnel_pause(&s->tunnel, true);
}

/* "http://127.0.0.1:41234/exec/TOKEN" */
static int url_take(struct stream *s, struct slice url)
{
    if (!slice_has_prefix(url, SLICE("http://")))
        return err_set(&s->err, ERR_UNAVAILABLE,
                       "the container runtime serves streams at \"%.*s\", but only plain HTTP is supported: turn off "
                       "enable_tls_streaming",
                       SLICE_ARGS(url));
    struct slice rest = slice_from(url, strlen("http://")), address = slice_cut(&rest, '/');
    s->address = mem_slice_dup(address);
    s->target = mem_printf("/%.*s", SLICE_ARGS(rest));
    return 0;
}

static void on_url(struct grpc_query *a, int status, const struct err *why)
{
    struct stream *s = a->data;
    s->querying = false;
    if (status == 0)
        status = url_take(s, json_string(json_get(a->response, "url")));
    else
        s->err = *why;
    if (status < 0 || s->canceled) {
        finish(s, status < 0 ? ERR_UNAVAILABLE : 0);
        return;
    }
    s->headers[0] = (struct http_header){SLICE("Connection"), SLICE("Upgrade")};
    s->headers[1] = (struct http_header){SLICE("Upgrade"), SLICE("SPDY/3.1")};
    s->headers[2] = (struct http_header){SLICE("X-Stream-Protocol-Version"),
                                         s->request->port > 0 ? SLICE(FORWARD_PROTOCOL) : SLICE(EXEC_PROTOCOL)};
    s->headers[3] = (struct http_header){SLICE("Content-Length"), SLICE("0")};
    s->dialing = true;
    s->dial = (struct http_dial){.env = s->rt->env,
                                 .address = s->address,
                                 .method = "POST",
                                 .target = slice_str(s->target),
                                 .headers = s->headers,
                                 .header_count = ARRAY_LEN(s->headers),
                                 .answered = on_responded,
                                 .data = s,
                                 .tunnel = &s->tunnel};
    http_dial_start(&s->dial);
}

/* --- the request --- */

static void streams_open(struct stream *s, bool input, bool terminal)
{
    struct buf out = {0};
    open_stream(s, CHANNEL_ERROR, "error", &out);
    if (s->request->port > 0) {
        /* Port forwarding uses one stream for both directions. */
        open_stream(s, CHANNEL_OUTPUT, "data", &out);
        send(s, &out);
        return;
    }
    if (input)
        open_stream(s, CHANNEL_INPUT, "stdin", &out);
    open_stream(s, CHANNEL_OUTPUT, "stdout", &out);
    if (!terminal)
        open_stream(s, CHANNEL_ERRORS, "stderr", &out);
    if (terminal)
        open_stream(s, CHANNEL_SIZE, "resize", &out);
    send(s, &out);
}

static void query(struct stream *s, const struct cri_watch *w)
{
    const struct runtime_stream *r = s->request;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = cri_by_id(d, w->id), *words = json_new_array(d);
    const struct pod_container *container = r->port > 0 ? NULL : &r->pod->containers[r->index];
    const bool attach = r->port == 0 && r->command == NULL;
    const bool terminal = attach ? container->tty : r->terminal;
    const bool input = r->input && (!attach || container->has_stdin);
    if (r->port > 0)
        json_append(words, json_new_int(d, r->port));
    for (const char *const *at = r->command; at != NULL && *at != NULL; at++)
        json_append(words, json_new_str(d, *at));
    json_set(d, request, r->port > 0 ? "port" : "cmd", words);
    json_set_bool(d, request, "tty", terminal);
    json_set_bool(d, request, "stdin", input);
    json_set_bool(d, request, "stdout", true);
    json_set_bool(d, request, "stderr", !terminal);
    streams_open(s, input, terminal);
    s->id = attach ? mem_strdup(w->id) : NULL;
    s->directory = attach ? mem_strdup(w->directory) : NULL;
    s->querying = true;
    s->query = (struct grpc_query){.done = on_url, .data = s};
    grpc_query_start(s->rt->env, &s->query, s->rt->socket,
                     r->port > 0 ? &cri_port_forward
                     : attach    ? &cri_attach
                                 : &cri_exec,
                     request, s->rt->request_ms);
}

void runtime_cri_stream_start(void *impl, struct runtime_stream *request)
{
    struct stream *s = NEW(struct stream);
    s->rt = impl;
    s->request = request;
    s->spdy = spdy_new();
    request->impl = s;
    request->input_bytes_pending = 0;
    deferred_init(&s->finished, on_finished);
    timer_init(&s->timer, on_end_timer);
    list_push_back(&s->rt->streams, &s->link);
    const struct cri_watch *w = cri_watch_find(
        s->rt, request->pod->uid, request->port > 0 ? NULL : request->pod->containers[request->index].name);
    if (w == NULL)
        finish(s, err_set(&s->err, ERR_UNAVAILABLE, "the container is not running"));
    else
        query(s, w);
}

void runtime_cri_stream_write(struct runtime_stream *request, struct slice bytes)
{
    put(request->impl, input_of(request->impl), bytes, false);
}

void runtime_cri_stream_input_end(struct runtime_stream *request)
{
    put(request->impl, input_of(request->impl), (struct slice){0}, true);
}

void runtime_cri_stream_pause(struct runtime_stream *request, bool paused)
{
    struct stream *s = request->impl;
    s->paused = paused;
    if (s->connected)
        http_tunnel_pause(&s->tunnel, paused);
}

void runtime_cri_stream_resize(struct runtime_stream *request, unsigned width, unsigned height)
{
    char text[64];
    (void)snprintf(text, sizeof text, "{\"Width\":%u,\"Height\":%u}\n", width, height);
    put(request->impl, CHANNEL_SIZE, slice_str(text), false);
}

/* Closes the connection. The runtime decides what happens to the command. */
void runtime_cri_stream_cancel(struct runtime_stream *request)
{
    struct stream *s = request->impl;
    if (s->canceled)
        return;
    s->canceled = true;
    if (s->querying)
        grpc_query_cancel(&s->query);
    else if (s->dialing)
        http_dial_cancel(&s->dial);
    else if (s->connected)
        http_tunnel_close(&s->tunnel, false);
    /* otherwise it is already finishing */
}
