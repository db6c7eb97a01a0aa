#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/client.h"
#include "common/kube/heartbeat.h"
#include "common/list.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/kube/client/client_metrics.h"
#include "common/kube/client/multiplex.h"

#include <stdio.h>

#define KUBE_CALL_TIMEOUT_MS 10000
#define KUBE_RETRY_MS 100
#define KUBE_ATTEMPTS_MAX 20
#define KUBE_WATCH_SILENCE_MS 90000 /* without heartbeats: a bookmark comes every minute */
#define KUBE_WATCH_LINE_MAX (16 * 1024 * 1024)

struct kube_client {
    struct env *env;
    char *endpoints[KUBE_ENDPOINTS_MAX];
    size_t endpoint_count, current;
    struct tls *tls;
    char *user_agent;
    char *leads; /* by which Lease, and since when; NULL: by none */
    char *holder; /* percent-encoded */
    void (*fenced)(void *arg);
    void *fenced_arg;
    struct kube_informer_counts informers;
    struct metrics *metrics; /* may be NULL */
    char heartbeat_phase[8];
    bool multiplexes;
    struct list requests, waiting; /* waiting: for a turn, the first first */
    size_t calls, calls_max;
    struct deferred closed_turn;
    struct closing close;
};

/* What a call and a watch stream have in common: one HTTP request at a time, to the current endpoint. */
struct request {
    struct kube_client *client;
    struct list link, turn; /* turn: in the client's `waiting`, or by itself */
    struct http_call http;
    struct http_header headers[7];
    const char *method, *content_type;
    char *path, *url, *leads, *holder;
    struct buf body;
    size_t endpoint;
    unsigned refused_by; /* a bit for each endpoint */
    bool refused;        /* its last attempt */
    unsigned attempts;
    bool idempotent, canceled, counts; /* counts: among the client's `calls` */
    struct timer retry;
    struct kube_call *call;     /* of a call */
    struct kube_stream *stream; /* of a watch */
    struct buf line;            /* what has come of the current line, or of an error's body */
    bool accepted, has_heartbeats, abandoned;
    uint64_t received_ms, sent_ns;
    struct timer silence;
};

struct kube_client *kube_client_new(struct env *env, const struct kube_client_options *o)
{
    ASSERT(o->endpoint_count > 0 && o->endpoint_count <= KUBE_ENDPOINTS_MAX);
    struct kube_client *c = NEW(struct kube_client);
    c->env = env;
    for (size_t i = 0; i < o->endpoint_count; i++)
        c->endpoints[i] = mem_strdup(o->endpoints[i]);
    c->endpoint_count = o->endpoint_count;
    c->tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    c->user_agent = mem_strdup(o->user_agent);
    c->calls_max = o->calls_max;
    (void)snprintf(c->heartbeat_phase, sizeof c->heartbeat_phase, "%u",
                   (unsigned)((uint64_t)clock_wall_ms(&env->clock) % HEARTBEAT_PERIOD_MS));
    list_init(&c->requests);
    list_init(&c->waiting);
    return c;
}

struct env *kube_client_env(struct kube_client *c) { return c->env; }

struct kube_informer_counts *kube_client_informers(struct kube_client *c) { return &c->informers; }

void kube_client_measure(struct kube_client *c, struct metrics *m) { c->metrics = m; }

void kube_client_multiplex(struct kube_client *c) { c->multiplexes = true; }

void kube_client_on_fenced(struct kube_client *c, void (*fenced)(void *arg), void *arg)
{
    c->fenced = fenced;
    c->fenced_arg = arg;
}

void kube_client_lead(struct kube_client *c, const char *namespace, const char *lease, const char *holder, struct slice since)
{
    struct buf encoded = {0};
    http_percent_encode(slice_str(holder), &encoded);
    mem_free(c->holder);
    c->holder = mem_slice_dup(buf_slice(&encoded));
    buf_release(&encoded);
    mem_free(c->leads);
    c->leads = mem_printf("%s/%s %.*s", namespace, lease, SLICE_ARGS(since));
}

static void client_free(struct deferred *d)
{
    struct kube_client *c = container_of(d, struct kube_client, closed_turn);
    for (size_t i = 0; i < c->endpoint_count; i++)
        mem_free(c->endpoints[i]);
    tls_unref(c->tls);
    mem_free(c->user_agent);
    mem_free(c->leads);
    mem_free(c->holder);
    closing_free(c->close, c);
}

static void send(struct request *r);

static void begin(struct request *r)
{
    r->counts = true;
    r->client->calls++;
    send(r);
}

static void request_free(struct request *r)
{
    struct kube_client *c = r->client;
    struct request *next = LIST_FIRST(&c->waiting, struct request, turn);
    c->calls -= r->counts;
    if (next != NULL && c->calls < c->calls_max) {
        list_remove(&next->turn);
        begin(next);
    }
    list_remove(&r->turn);
    loop_timer_stop(&c->env->loop, &r->retry);
    loop_timer_stop(&c->env->loop, &r->silence);
    list_remove(&r->link);
    buf_release(&r->http.response);
    buf_release(&r->http.content_type);
    buf_release(&r->body);
    buf_release(&r->line);
    mem_free(r->path);
    mem_free(r->url);
    mem_free(r->leads);
    mem_free(r->holder);
    mem_free(r);
    if (c->close.begun && list_empty(&c->requests))
        loop_defer(&c->env->loop, &c->closed_turn);
}

static int code_of_reason(struct slice reason, int http_status)
{
#define X(code, number, http, text, words) \
    if (slice_is(reason, text))            \
        return code;
    ERR_TABLE(X)
#undef X
    if (slice_is(reason, "Gone"))
        return ERR_EXPIRED;
    if (slice_is(reason, "ServerTimeout"))
        return ERR_TIMEOUT;
    return http_status == 404 ? ERR_NOT_FOUND : http_status == 401 ? ERR_UNAUTHORIZED : ERR_INTERNAL;
}

static void report_fenced(const struct request *r)
{
    struct kube_client *c = r->client;
    log_warn(c->env->log, "write refused: this process no longer holds the Lease", "method=%s path=%s lease=\"%s\"",
             r->method, r->path, r->leads);
    if (c->fenced != NULL && strcmp(r->leads, c->leads) == 0)
        c->fenced(c->fenced_arg);
}

/* The error of an answer that is not 2xx, with the Status message where there is one. */
static int status_of(struct request *r, struct slice body, struct err *ret)
{
    struct json_doc *d = json_doc_new();
    struct json *status = NULL;
    if (json_parse(d, body, &status, NULL) != 0)
        status = NULL;
    int code = code_of_reason(json_string_at(status, "reason"), r->http.http_status);
    /* A group that is not served has no Status. It has nothing to list or delete, but a get proves nothing: an owner may
     * exist in another version. */
    if (code == ERR_UNEXPLAINED && r->http.http_status == 404 &&
        (r->stream != NULL || strcmp(r->method, "DELETE") == 0 || strstr(r->path, "?limit=") != NULL))
        code = ERR_NOT_FOUND;
    struct slice message = json_string_at(status, "message");
    if (code == ERR_CONFLICT && r->leads != NULL && slice_has_prefix(message, SLICE("the sender no longer holds the Lease ")))
        report_fenced(r);
    if (message.size == 0)
        message = body;
    err_set(ret, code, "%s %s: %d: %.*s", r->method, r->path, r->http.http_status, (int)MIN(message.size, (size_t)300),
            message.data == NULL ? "" : message.data);
    json_doc_free(d);
    return code;
}

static void finish(struct request *r, int status, struct slice body, const struct err *why)
{
    struct kube_call *call = r->call;
    struct kube_stream *stream = r->stream;
    if (call != NULL) {
        call->impl = NULL;
        call->answer = &r->http.response;
        call->done(call, status, body, why);
    } else {
        stream->impl = NULL;
        stream->closed(stream, status, why);
    }
    request_free(r);
}

static void finish_canceled(struct request *r)
{
    struct err err;
    err_set(&err, ERR_CANCELED, "%s %s: canceled", r->method, r->path);
    finish(r, ERR_CANCELED, (struct slice){0}, &err);
}

/* Was it certainly not carried out, or is it harmless to do it again? */
static bool may_retry(const struct request *r, int status)
{
    if (r->stream != NULL)
        return (r->refused || status == ERR_CONNECT) && r->attempts < r->client->endpoint_count;
    if (r->attempts >= (r->call->attempts_max != 0 ? r->call->attempts_max : KUBE_ATTEMPTS_MAX))
        return false;
    if (status == 0)
        return r->http.http_status == 429 || (r->http.http_status == 503 && r->idempotent);
    if (status == ERR_CONNECT)
        return true;
    return r->idempotent && (status == ERR_EOF || (status == ERR_TIMEOUT && !r->call->gives_up));
}

static void next_endpoint(struct request *r)
{
    struct kube_client *c = r->client;
    if (c->current == r->endpoint)
        c->current = (c->current + 1) % c->endpoint_count;
}

/* The client follows a refused request only to a server that accepts it. Otherwise a request that all servers refuse,
 * such as one for a broken aggregated API, would keep sending the others to an unhealthy server. */
static void follow(const struct request *r)
{
    if ((r->refused_by >> r->client->current & 1) != 0)
        r->client->current = r->endpoint;
}

static void abandon(struct request *r)
{
    if (r->canceled || r->abandoned || timer_armed(&r->retry))
        return;
    r->abandoned = true;
    http_call_cancel(&r->client->env->http, &r->http);
}

/* Older API servers and aggregated ones send no heartbeats, so their watches rely on what other requests find out. */
static void abandon_unmonitored(struct kube_client *c, size_t endpoint)
{
    LIST_FOR_EACH(node, &c->requests) {
        struct request *r = container_of(node, struct request, link);
        if (r->stream != NULL && r->endpoint == endpoint && !r->has_heartbeats)
            abandon(r);
    }
}

static void answered(struct http_call *http, int status, const struct err *why)
{
    struct request *r = http->data;
    struct kube_client *c = r->client;
    struct err err = {0};
    loop_timer_stop(&c->env->loop, &r->silence);
    if (r->canceled) {
        finish_canceled(r);
        return;
    }
    if (r->abandoned) {
        status = err_set(&err, ERR_TIMEOUT, "%s does not respond", c->endpoints[r->endpoint]);
        why = &err;
    }
    if (r->stream != NULL && status == ERR_BUSY) /* a newer connection has replaced the watch's, so the server is not at fault */
        status = 0;
    if (c->metrics != NULL && r->call != NULL)
        kube_metrics_add(c->metrics, c->endpoints[r->endpoint], r->method, status == 0 ? http->http_status : 0,
                         clock_monotonic_ns(&c->env->clock) - r->sent_ns);
    const bool failed = status != 0 && status != ERR_TOO_LARGE;
    r->refused = status == 0 && (http->http_status == 503 || http->http_status == 429 || /* another replica may have room */
                                 (r->stream != NULL && http->http_status >= 500));
    r->refused_by |= (unsigned)r->refused << r->endpoint;
    if (failed || (r->refused && r->attempts == 1 && !may_retry(r, status)))
        next_endpoint(r);
    else if (!r->refused && !r->accepted)
        follow(r);
    if ((failed || http->http_status == 503) && r->call != NULL && r->call->probes && c->endpoint_count > 1)
        abandon_unmonitored(c, r->endpoint);
    if (may_retry(r, status)) {
        loop_timer_start(&r->client->env->loop, &r->retry, KUBE_RETRY_MS);
        return;
    }
    struct slice body = buf_slice(r->stream != NULL ? &r->line : &http->response);
    if (status != 0)
        finish(r, status, (struct slice){0}, why);
    else if (http->http_status >= 200 && http->http_status < 300)
        finish(r, 0, body, NULL);
    else
        finish(r, status_of(r, body, &err), body, &err);
}

static void send(struct request *r)
{
    struct kube_client *c = r->client;
    r->attempts++;
    r->sent_ns = c->metrics == NULL ? 0 : clock_monotonic_ns(&c->env->clock);
    r->endpoint = r->refused_by != 0 ? (r->endpoint + 1) % c->endpoint_count : c->current;
    mem_free(r->url);
    r->url = mem_printf("%s%s", c->endpoints[r->endpoint], r->path);
    const char *accept = r->call != NULL ? r->call->accept : r->stream->accept;
    r->headers[0] = (struct http_header){SLICE("Accept"), accept == NULL ? SLICE("application/json") : slice_str(accept)};
    r->headers[1] = (struct http_header){SLICE("User-Agent"), slice_str(c->user_agent)};
    size_t n = 2;
    if (r->body.size > 0)
        r->headers[n++] = (struct http_header){SLICE("Content-Type"), slice_str(r->content_type)};
    if (r->call != NULL && r->call->as_node != NULL) {
        r->headers[n++] = (struct http_header){SLICE("Impersonate-User"), slice_str(r->call->as_node)};
        r->headers[n++] = (struct http_header){SLICE("Impersonate-Group"), SLICE("system:nodes")};
    }
    if (r->leads != NULL) {
        r->headers[n++] = (struct http_header){SLICE("Keelson-Leads"), slice_str(r->leads)};
        r->headers[n++] = (struct http_header){SLICE("Keelson-Holder"), slice_str(r->holder)};
    }
    if (r->stream != NULL) {
        r->headers[n++] = (struct http_header){SLICE(HEARTBEAT_HEADER), slice_str(c->heartbeat_phase)};
        r->received_ms = clock_monotonic_ms(&c->env->clock);
        loop_timer_start(&c->env->loop, &r->silence, HEARTBEAT_SILENCE_MS);
        buf_reset(&r->line);
    }
    r->http.http_status = 0;
    buf_reset(&r->http.response);
    r->http.method = r->method;
    r->http.url = r->url;
    r->http.headers = r->headers;
    r->http.header_count = n;
    r->http.body = buf_slice(&r->body);
    r->http.tls = c->tls;
    r->http.done = answered;
    r->http.data = r;
    http_call_start(&c->env->http, &r->http);
}

static void retry_now(struct timer *t)
{
    struct request *r = container_of(t, struct request, retry);
    if (r->canceled)
        finish_canceled(r);
    else
        send(r);
}

static void note_accepted(struct request *r)
{
    if (r->accepted || r->canceled)
        return;
    r->accepted = true;
    follow(r);
    if (r->stream->accepted != NULL)
        r->stream->accepted(r->stream);
}

static void check_silence(struct timer *t)
{
    struct request *r = container_of(t, struct request, silence);
    struct env *env = r->client->env;
    const uint64_t silent_ms = clock_monotonic_ms(&env->clock) - r->received_ms;
    if (r->http.http_status == 200 && !r->has_heartbeats) {
        note_accepted(r);
    } else if (silent_ms < HEARTBEAT_SILENCE_MS) {
        loop_timer_start(&env->loop, t, HEARTBEAT_SILENCE_MS - silent_ms);
    } else {
        abandon(r);
        if (r->has_heartbeats)
            abandon_unmonitored(r->client, r->endpoint);
    }
}

static struct request *request_new(struct kube_client *c, const char *method, const char *path)
{
    ASSERT(!c->close.begun);
    struct request *r = NEW(struct request);
    r->client = c;
    r->method = method;
    r->path = mem_strdup(path);
    r->content_type = "application/json";
    timer_init(&r->retry, retry_now);
    timer_init(&r->silence, check_silence);
    list_push_back(&c->requests, &r->link);
    list_init(&r->turn);
    return r;
}

static void start_call(struct kube_client *c, struct kube_call *call, const char *method, const char *path,
                       const char *content_type, struct slice body, bool idempotent)
{
    ASSERT(call->impl == NULL); /* it is not in flight, so `done` runs once */
    struct request *r = request_new(c, method, path);
    r->call = call;
    r->content_type = content_type;
    r->idempotent = idempotent;
    r->http.timeout_ms = call->timeout_ms != 0 ? call->timeout_ms : KUBE_CALL_TIMEOUT_MS;
    r->http.body_bytes_max = call->body_bytes_max;
    r->http.shares = c->multiplexes || strchr(path, '?') == NULL; /* otherwise lists get connections of their own, for speed */
    buf_append_slice(&r->body, body);
    if (c->leads != NULL && strcmp(method, "GET") != 0) { /* a queued or retried write keeps the term that decided it */
        r->leads = mem_strdup(c->leads);
        r->holder = mem_strdup(c->holder);
    }
    call->impl = r;
    if (c->calls_max > 0 && c->calls >= c->calls_max)
        list_push_back(&c->waiting, &r->turn);
    else
        begin(r);
}

void kube_get(struct kube_client *c, struct kube_call *call, const char *path)
{
    start_call(c, call, "GET", path, "application/json", (struct slice){0}, true);
}

void kube_create(struct kube_client *c, struct kube_call *call, const char *path, struct slice body)
{
    start_call(c, call, "POST", path, "application/json", body, false);
}

void kube_update(struct kube_client *c, struct kube_call *call, const char *path, struct slice body)
{
    start_call(c, call, "PUT", path, "application/json", body, false);
}

void kube_patch(struct kube_client *c, struct kube_call *call, const char *path, enum kube_patch type, struct slice body)
{
    static const char *const types[] = {
        [KUBE_PATCH_MERGE] = "application/merge-patch+json",
        [KUBE_PATCH_STRATEGIC] = "application/strategic-merge-patch+json",
        [KUBE_PATCH_JSON] = "application/json-patch+json",
    };
    start_call(c, call, "PATCH", path, types[type], body, false);
}

void kube_delete(struct kube_client *c, struct kube_call *call, const char *path, struct slice options)
{
    start_call(c, call, "DELETE", path, "application/json", options, true);
}

static void cancel(struct request *r)
{
    if (r == NULL || r->canceled)
        return;
    r->canceled = true;
    const bool waits = !list_empty(&r->turn);
    list_remove(&r->turn);
    if (waits || timer_armed(&r->retry)) /* before the first attempt, or between two: end in a turn of its own */
        loop_timer_start(&r->client->env->loop, &r->retry, 0);
    else if (!r->abandoned)
        http_call_cancel(&r->client->env->http, &r->http);
}

void kube_cancel(struct kube_client *c, struct kube_call *call)
{
    (void)c;
    cancel(call->impl);
}

static bool blames_server(struct slice status)
{
    static const char *const paths[] = {"code"};
    struct slice code;
    return json_pick(status, paths, 1, &code, NULL) == 0 && (slice_is(code, "429") || slice_has_prefix(code, SLICE("5")));
}

static void deliver_line(struct request *r, struct slice line)
{
    static const char *const paths[] = {"type", "object"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(line, paths, ARRAY_LEN(paths), v, NULL) != 0 || v[0].size < 2 || v[1].size == 0) {
        log_warn(r->client->env->log, "watch sent a line that is not an event", "path=%s", r->path);
        return;
    }
    if (slice_is(v[0], "\"ERROR\"") && blames_server(v[1]))
        next_endpoint(r);
    r->stream->on_event(r->stream, slice_of(v[0].data + 1, v[0].size - 2), v[1]);
}

static void stream_data(struct http_call *http, struct slice bytes)
{
    struct request *r = http->data;
    buf_append_slice(&r->line, bytes);
    if (http->http_status != 200 || bytes.size == 0)
        return; /* an error's body, read at the end */
    r->received_ms = clock_monotonic_ms(&r->client->env->clock);
    if (!r->accepted)
        r->has_heartbeats = slice_has_prefix(bytes, SLICE("\n"));
    note_accepted(r);
    struct slice rest = buf_slice(&r->line);
    size_t end;
    while (!r->canceled && (end = slice_find(rest, '\n')) < rest.size) {
        if (end > 0)
            deliver_line(r, slice_of(rest.data, end));
        rest = slice_from(rest, end + 1);
    }
    buf_consume(&r->line, r->line.size - rest.size);
    if (r->line.size > KUBE_WATCH_LINE_MAX)
        http_call_cancel(&r->client->env->http, http);
}

void kube_watch(struct kube_client *c, struct kube_stream *s, const char *path)
{
    struct request *r = request_new(c, "GET", path);
    r->stream = s;
    r->http.on_data = stream_data;
    r->http.silence_ms = KUBE_WATCH_SILENCE_MS;
    r->http.shares = c->multiplexes;
    s->impl = r;
    send(r);
}

void kube_watch_stop(struct kube_client *c, struct kube_stream *s)
{
    (void)c;
    cancel(s->impl);
}

void kube_client_close(struct kube_client *c, void (*closed)(void *arg), void *arg)
{
    closing_begin(&c->close, closed, arg);
    deferred_init(&c->closed_turn, client_free);
    LIST_FOR_EACH(node, &c->requests)
        cancel(container_of(node, struct request, link));
    if (list_empty(&c->requests))
        loop_defer(&c->env->loop, &c->closed_turn);
}
