/* See session.h. Here is the side of the process, and how a request becomes a session. */
#include "common/base.h"
#include "nodeagent/server/streams.h"

#include <stdio.h>
#include <strings.h>

#include "common/encoding/json.h"
#include "common/kube/query.h"
#include "common/mem.h"
#include "common/transition.h"
#include "nodeagent/server/session.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/server/respond.h"

#define BEGIN_MS 30000 /* until the client has opened what it asked for */
/* The client closes once it has read everything. Until then megabytes may be in the buffers of proxies, where the agent
 * sees no progress, and closing would discard them. So only short output gets a short wait. */
#define LEAVE_MS (4 * 60 * 60 * 1000)
#define SHORT_LEAVE_MS 5000
#define SHORT_OUTPUT_BYTES (16 * 1024)

/* What a request asks for, in its arena. */
struct wanted {
    struct arena arena;
    const char **command; /* NULL-terminated */
    size_t command_size;
    bool attach, input, output, errors, terminal;
};

/* --- the request --- */

static void flags_read(struct wanted *w, struct slice query)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {{"stdin", &w->input},   {"stdout", &w->output}, {"stderr", &w->errors}, {"tty", &w->terminal},
                 {"input", &w->input}, {"output", &w->output}, {"error", &w->errors}}; /* the last as kube-apiserver has them */
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        *flags[i].flag |= query_bool(query, flags[i].name);
}

static int wanted_parse(struct slice query, struct wanted *w, struct err *reterr)
{
    struct buf text = {0};
    int rv = 0;
    w->command = arena_alloc(&w->arena, (query.size / strlen("command") + 1) * sizeof *w->command);
    flags_read(w, query);
    while (rv == 0 && query.size > 0) {
        struct slice value = slice_cut(&query, '&'), key = slice_cut(&value, '=');
        buf_reset(&text);
        rv = http_percent_decode(value, true, &text);
        if (rv < 0)
            err_set(reterr, rv, "malformed query");
        else if (slice_is(key, "command"))
            w->command[w->command_size++] = arena_strdup(&w->arena, buf_slice(&text));
    }
    buf_release(&text);
    if (rv == 0 && !w->attach && w->command_size == 0)
        rv = err_set(reterr, ERR_BAD_REQUEST, "you must specify at least 1 command");
    if (rv == 0 && !w->input && !w->output && !w->errors)
        rv = err_set(reterr, ERR_BAD_REQUEST, "you must specify at least 1 of stdin, stdout, stderr");
    if (w->terminal)
        w->errors = false; /* a terminal mixes both */
    return rv;
}

/* The front that speaks what the client offers, and which protocol that is. */
static int protocol_check(const struct http_request *r, const struct session_frontend **ret, struct slice *ret_protocol, struct err *reterr)
{
    struct slice wanted = http_upgrade_wanted(r);
    bool spdy = wanted.size >= 4 && strncasecmp(wanted.data, "SPDY", 4) == 0;
    int rv = spdy ? 0 : websocket_check(r, reterr);
    if (rv < 0)
        return rv;
    *ret = spdy ? &session_spdy : &session_websocket;
    *ret_protocol = spdy ? session_spdy_pick(r) : session_websocket_pick(r);
    if (ret_protocol->data != NULL)
        return 0;
    /* No ": " in it: an old kubectl would take the text for YAML, and print an empty Status. */
    return err_set(reterr, ERR_BAD_REQUEST, "%s must offer %s", spdy ? "X-Stream-Protocol-Version" : "Sec-WebSocket-Protocol",
                   spdy ? "v4.channel.k8s.io" : "v5.channel.k8s.io or v4.channel.k8s.io");
}

/* Index of the container in the pod, or -1. */
static int container_index(const struct pod *p, struct slice name)
{
    for (size_t i = 0; p != NULL && i < p->container_count; i++)
        if (slice_is(name, p->containers[i].name))
            return (int)i;
    return -1;
}

/* --- the end --- */

static void session_check(struct session *s)
{
    struct nodeagent *a = s->agent;
    if (s->running || s->connected)
        return;
    loop_timer_stop(&a->env->loop, &s->timer);
    list_remove(&s->link);
    a->session_count--;
    fair_leave(&s->share);
    mem_free(s->uid);
    mem_free(s->container);
    arena_clear(&s->arena);
    buf_release(&s->spdy.resize);
    mem_free(s);
    if (a->session_count == 0 && a->sessions_closed != NULL)
        a->sessions_closed(a);
}

static void leave(struct session *s, bool failed, const char *text)
{
    if (s->state != SESSION_SPEAKING && s->state != SESSION_BEGUN)
        return;
    s->state = SESSION_LEAVING;
    s->front->leave(s, failed, text);
    loop_timer_start(&s->agent->env->loop, &s->timer, s->output_bytes <= SHORT_OUTPUT_BYTES ? SHORT_LEAVE_MS : LEAVE_MS);
}

/* The client does not open its streams, or does not leave. */
static void on_timeout(struct timer *t)
{
    struct session *s = container_of(t, struct session, timer);
    if (s->connected)
        s->front->close(s);
}

/* Status objects as the kubelet writes them: clients take the exit code from the cause. */
static void status_print(struct session *s, int status, const struct err *why, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *object = json_new_object(d);
    (void)json_ensure_object(d, object, "metadata");
    json_set_str(d, object, "status", status == 0 && s->stream.exit_code == 0 ? "Success" : "Failure");
    char text[ERR_MESSAGE_MAX + 128], code[16];
    if (status < 0) {
        (void)snprintf(text, sizeof text, "%s: %s",
                       s->attach ? "error attaching to container" : "error executing command in container", why->message);
        json_set_str(d, object, "message", text);
        json_set_str(d, object, "reason", "InternalError");
        json_set_int(d, object, "code", 500);
    } else if (s->stream.exit_code != 0) {
        (void)snprintf(code, sizeof code, "%d", s->stream.exit_code);
        (void)snprintf(text, sizeof text, "command terminated with non-zero exit code: exit status %s", code);
        json_set_str(d, object, "message", text);
        json_set_str(d, object, "reason", "NonZeroExitCode");
        struct json *causes = json_new_array(d), *cause = json_new_object(d);
        json_set_str(d, cause, "reason", "ExitCode");
        json_set_str(d, cause, "message", code);
        json_append(causes, cause);
        json_set(d, json_ensure_object(d, object, "details"), "causes", causes);
    }
    json_print(object, out);
    json_doc_free(d);
}

/* Older protocols have its message alone, and nothing where all went well. */
static void status_send(struct session *s, int status, const struct err *why)
{
    struct buf text = {0};
    struct json_doc *d = json_doc_new();
    struct json *object = NULL;
    status_print(s, status, why, &text);
    struct slice said = buf_slice(&text);
    if (s->plain_status && json_parse(d, said, &object, NULL) == 0) /* our own text */
        said = json_string(json_get(object, "message"));
    if (said.size > 0)
        s->front->send(s, CHANNEL_ERROR, said);
    json_doc_free(d);
    buf_release(&text);
}

static void on_stream_done(struct runtime_stream *stream, int status, const struct err *why)
{
    struct session *s = stream->data;
    s->running = false;
    if (s->state == SESSION_SPEAKING) {
        status_send(s, status, why);
        leave(s, false, "");
    }
    session_check(s);
}

/* --- from the process to the client --- */

static void on_output(struct runtime_stream *stream, bool is_error, struct slice bytes)
{
    struct session *s = stream->data;
    if (s->state != SESSION_SPEAKING || !(is_error ? s->wants_errors : s->wants_output))
        return;
    s->output_bytes += bytes.size;
    s->front->send(s, is_error ? CHANNEL_STDERR : CHANNEL_STDOUT, bytes);
    if (s->front->pending(s) > SESSION_WINDOW_BYTES)
        runtime_stream_pause(&s->agent->runtime, stream, true);
}

void session_drained(struct session *s)
{
    if (s->running)
        runtime_stream_pause(&s->agent->runtime, &s->stream, false);
}

/* --- from the client to the process --- */

static void on_input_drained(struct runtime_stream *stream)
{
    struct session *s = stream->data;
    if (s->held && s->state == SESSION_SPEAKING && s->connected)
        s->front->pause(s, false);
    s->held = false;
}

void session_input(struct session *s, struct slice bytes)
{
    if (!s->wants_input || s->input_ended || !s->running)
        return;
    runtime_stream_write(&s->agent->runtime, &s->stream, bytes);
    if (s->stream.input_bytes_pending > SESSION_WINDOW_BYTES && !s->held) {
        s->held = true;
        s->front->pause(s, true);
    }
}

/* Go's decoder ignores the case of keys, and clients in other languages send "width". */
static int64_t dimension_of(const struct json *size, const char *name)
{
    for (struct json_iterator at = json_iterate(size); json_next(&at);)
        if (at.key.size == strlen(name) && strncasecmp(at.key.data, name, at.key.size) == 0)
            return json_int_or(at.value, 0);
    return 0;
}

void session_resize(struct session *s, struct slice text)
{
    struct json_doc *d = json_doc_new();
    struct json *size = NULL;
    if (json_parse(d, text, &size, NULL) == 0) { /* a client's nonsense changes nothing */
        int64_t width = dimension_of(size, "width"), height = dimension_of(size, "height");
        if (width > 0 && width <= UINT16_MAX && height > 0 && height <= UINT16_MAX && s->running)
            runtime_stream_resize(&s->agent->runtime, &s->stream, (unsigned)width, (unsigned)height);
    }
    json_doc_free(d);
}

void session_input_end(struct session *s)
{
    if (!s->wants_input || s->input_ended || !s->running)
        return;
    s->input_ended = true;
    runtime_stream_input_end(&s->agent->runtime, &s->stream);
}

void session_abandon(struct session *s)
{
    s->state = SESSION_ORPHANED;
    if (s->running)
        runtime_stream_cancel(&s->agent->runtime, &s->stream);
}

void session_disconnected(struct session *s)
{
    s->connected = false;
    session_abandon(s);
    session_check(s);
}

/* --- the start --- */

/* The pod may have gone on since the request came: the client opens its streams at its leisure. */
void session_start(struct session *s)
{
    struct nodeagent *a = s->agent;
    struct pod_worker *w = map_get(&a->workers, slice_str(s->uid));
    const struct pod *p = w == NULL ? NULL : pod_worker_pod(w);
    int index = container_index(p, slice_str(s->container));
    struct err gone = {.code = ERR_UNAVAILABLE, .message = "the container has exited"};
    TRANSITION(s->state, FROM(SESSION_BEGUN), SESSION_SPEAKING);
    loop_timer_stop(&a->env->loop, &s->timer);
    if (index < 0 || !pod_worker_runs(w, s->container)) {
        status_send(s, gone.code, &gone);
        leave(s, false, "");
        return;
    }
    s->running = true;
    s->stream = (struct runtime_stream){
        .pod = p,
        .index = (size_t)index,
        .attempt = pod_worker_attempts(w, s->container) - 1,
        .command = s->attach ? NULL : s->command,
        .input = s->wants_input,
        .terminal = s->terminal,
        .on_output = on_output,
        .on_drained = on_input_drained,
        .done = on_stream_done,
        .data = s,
    };
    runtime_stream_start(&a->runtime, &s->stream);
}

/* Takes the arena of `wanted`. */
static void session_begin(struct nodeagent *a, struct http_exchange *x, struct pod_worker *w, int index, struct wanted *wanted,
                          const struct session_frontend *front, struct slice protocol)
{
    struct session *s = NEW(struct session);
    s->agent = a;
    s->front = front;
    s->uid = mem_strdup(pod_worker_uid(w));
    s->container = mem_strdup(pod_worker_pod(w)->containers[index].name);
    s->arena = wanted->arena;
    s->command = wanted->command;
    wanted->arena = (struct arena){0};
    s->attach = wanted->attach;
    s->terminal = wanted->terminal;
    s->wants_input = wanted->input;
    s->wants_output = wanted->output;
    s->wants_errors = wanted->errors;
    s->connected = true;
    timer_init(&s->timer, on_timeout);
    list_push_back(&a->sessions, &s->link);
    a->session_count++;
    (void)fair_take(&a->session_shares, slice_str(pod_worker_pod(w)->namespace), FAIR_HALF, &s->share); /* it was allowed */
    loop_timer_start(&a->env->loop, &s->timer, BEGIN_MS);
    int rv = front->upgrade(s, x, protocol);
    if (rv == 0)
        return;
    s->connected = false;
    session_check(s);
    server_respond(x, err_http(rv), rv == ERR_BUSY ? "too many connections of this kind on this node; try again later"
                                           : "the connection cannot be upgraded");
}

/* 0, or the HTTP status and why. */
static int session_check_target(struct nodeagent *a, struct slice rest, struct pod_worker **ret_w, int *ret_index,
                                struct err *reterr)
{
    struct slice namespace = slice_cut(&rest, '/'), pod = slice_cut(&rest, '/'), container = slice_cut(&rest, '/');
    struct pod_worker *w = rest.data != NULL ? NULL : agent_worker_named(a, namespace, pod);
    int index = w == NULL ? -1 : container_index(pod_worker_pod(w), container);
    if (w == NULL || pod_worker_pod(w) == NULL) {
        err_set(reterr, ERR_NOT_FOUND, "pod does not exist");
        return 404;
    }
    /* The kubelet's words for one that is not there and for one that does not run. */
    if (index < 0 || !pod_worker_runs(w, pod_worker_pod(w)->containers[index].name)) {
        err_set(reterr, ERR_INTERNAL, "container not found (\"%.*s\")", SLICE_ARGS(container));
        return 500;
    }
    if (!fair_allows(&a->session_shares, namespace, FAIR_HALF, 1)) {
        err_set(reterr, ERR_BUSY, "too many exec and attach sessions on this node; try again later");
        return 429;
    }
    *ret_w = w;
    *ret_index = index;
    return 0;
}

void streams_serve(struct nodeagent *a, struct http_exchange *x, struct slice rest, bool attach)
{
    struct wanted wanted = {.attach = attach};
    const struct session_frontend *front;
    struct slice protocol;
    struct err why;
    struct pod_worker *w;
    int index = 0, status = wanted_parse(x->request.query, &wanted, &why) < 0 ? 400 : 0;
    if (status == 0)
        status = session_check_target(a, rest, &w, &index, &why);
    if (status == 0 && protocol_check(&x->request, &front, &protocol, &why) < 0)
        status = 400;
    if (status != 0)
        server_respond(x, status, why.message);
    else
        session_begin(a, x, w, index, &wanted, front, protocol);
    arena_clear(&wanted.arena);
}

void streams_interrupt(struct nodeagent *a)
{
    const struct err why = {.code = ERR_UNAVAILABLE, .message = "the node agent is stopping"};
    LIST_FOR_EACH (at, &a->sessions) {
        struct session *s = container_of(at, struct session, link);
        if (s->state == SESSION_SPEAKING)
            status_send(s, why.code, &why);
        leave(s, true, why.message);
    }
}

void streams_close(struct nodeagent *a, void (*closed)(void *agent))
{
    if (a->session_count == 0) {
        closed(a);
        return;
    }
    a->sessions_closed = closed;
    streams_interrupt(a);
    LIST_FOR_EACH (at, &a->sessions) {
        struct session *s = container_of(at, struct session, link);
        if (s->connected)
            s->front->close(s);
        session_abandon(s);
    }
}
