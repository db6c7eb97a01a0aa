/* The API client; see client.h.
 *
 * A slow server is not a dead one. A call without a timeout waits while its server responds to anything or sends data.
 * When that stops, the client sends a health check, and gives the server up only if that fails too. */
#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/call_queue.h"
#include "common/kube/client/client.h"
#include "common/kube/heartbeat.h"
#include "common/list.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/kube/client/client_tls.h"
#include "common/kube/client/client_metrics.h"
#include "common/kube/client/elect_signs.h"
#include "common/kube/client/multiplex.h"
#include "common/kube/client/adaptive_timeout.h"

#include <stdio.h>

/* How long a live server may work on a call without sending a byte. kube-apiserver ends a request after 60 seconds.
 * Ours has no such limit, and a write may pass several webhooks of 30 seconds each. */
#define KUBE_READ_SILENCE_MS 70000
#define KUBE_WRITE_SILENCE_MS 310000
#define KUBE_QUIET_MS 5000    /* of a server before its health check, and the timeout of that check */
#define KUBE_PROGRESS_MS 1000 /* between two looks at a call */
#define KUBE_RETRY_MS 100
#define KUBE_ATTEMPTS_MAX 20
#define KUBE_WATCH_SILENCE_MS 90000 /* without heartbeats: a bookmark comes every minute */
#define KUBE_WATCH_LINE_MAX (16 * 1024 * 1024)

struct endpoint {
    char *url;
    uint64_t heard_ms;    /* its last response or event; heartbeats and bookmarks do not prove that requests work */
    uint64_t transfer_ms; /* the last part of an incomplete response or event, which may delay everything else */
    struct adaptive_timeout timeout;
    struct kube_call check; /* the health check */
};

struct kube_client {
    struct env *env;
    struct endpoint endpoints[KUBE_ENDPOINTS_MAX];
    size_t endpoint_count, current;
    struct tls *tls;
    char *user_agent;
    char *leads; /* by which Lease, and since when; NULL: by none */
    char *holder; /* percent-encoded */
    void (*fenced)(void *arg);
    void *fenced_arg;
    struct kube_informer_counts informers;
    uint64_t writes;
    struct metrics *metrics; /* may be NULL */
    char heartbeat_phase[8];
    bool multiplexes, is_cut_off;
    struct list requests;
    struct call_queue queue;
    struct deferred closed_turn;
    struct closing close;
};

/* What a call and a watch stream have in common: one HTTP request at a time, to the current endpoint. */
struct request {
    struct kube_client *client;
    struct list link;
    struct call_place place;
    struct http_call http;
    struct http_header headers[7];
    const char *method, *content_type;
    char *path, *url, *leads, *holder;
    struct buf body;
    size_t endpoint;
    unsigned refused_by; /* a bit for each endpoint */
    bool refused;        /* its last attempt */
    unsigned attempts;
    bool idempotent, canceled;
    struct timer retry;
    struct kube_call *call;     /* of a call */
    struct kube_stream *stream; /* of a watch */
    struct buf line;            /* what has come of the current line, or of an error's body */
    bool accepted, has_heartbeats, abandoned;
    uint64_t received_ms, sent_ms, sent_ns;
    size_t received_bytes; /* of a call's response, at the last look */
    unsigned factor;       /* of its endpoint's timeout, when it was sent */
    struct timer silence;
};

static void send(struct request *r);

static void send_queued(struct call_place *p) { send(container_of(p, struct request, place)); }

static uint64_t now_of(const struct kube_client *c) { return clock_monotonic_ms(&c->env->clock); }

static struct endpoint *endpoint_of(const struct request *r) { return &r->client->endpoints[r->endpoint]; }

static bool is_check(const struct request *r) { return r->call == &endpoint_of(r)->check; }

struct kube_client *kube_client_new(struct env *env, const struct kube_client_options *o)
{
    ASSERT(o->endpoint_count > 0 && o->endpoint_count <= KUBE_ENDPOINTS_MAX);
    struct kube_client *c = NEW(struct kube_client);
    c->env = env;
    for (size_t i = 0; i < o->endpoint_count; i++)
        c->endpoints[i] = (struct endpoint){.url = mem_strdup(o->endpoints[i]), .timeout.base_ms = KUBE_QUIET_MS};
    c->endpoint_count = o->endpoint_count;
    c->tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    c->user_agent = mem_strdup(o->user_agent);
    c->queue = (struct call_queue){.calls_max = o->calls_max, .start = send_queued};
    (void)snprintf(c->heartbeat_phase, sizeof c->heartbeat_phase, "%u",
                   (unsigned)((uint64_t)clock_wall_ms(&env->clock) % HEARTBEAT_PERIOD_MS));
    list_init(&c->requests);
    return c;
}

struct tls *kube_client_tls(const struct kube_client *c) { return c->tls; }
struct env *kube_client_env(struct kube_client *c) { return c->env; }

uint64_t kube_client_writes(const struct kube_client *c) { return c->writes; }
struct kube_informer_counts *kube_client_informers(struct kube_client *c) { return &c->informers; }

void kube_client_set_cut_off(struct kube_client *c, bool is_cut_off) { c->is_cut_off = is_cut_off; }

bool kube_client_is_cut_off(const struct kube_client *c) { return c->is_cut_off; }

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
        mem_free(c->endpoints[i].url);
    tls_unref(c->tls);
    mem_free(c->user_agent);
    mem_free(c->leads);
    mem_free(c->holder);
    closing_free(c->close, c);
}

static void request_free(struct request *r)
{
    struct kube_client *c = r->client;
    call_queue_leave(&c->queue, &r->place);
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

/* A server that reports after a long wait that it is unavailable has timed out in the client's place. */
static bool has_waited_enough(const struct request *r, int status)
{
    const uint64_t took_ms = now_of(r->client) - r->sent_ms;
    if (status == 0)
        return r->call->gives_up && took_ms >= KUBE_QUIET_MS;
    return status == ERR_TIMEOUT && took_ms >= KUBE_READ_SILENCE_MS;
}

/* Was it certainly not carried out, or is it harmless to do it again? */
static bool may_retry(const struct request *r, int status)
{
    if (r->stream != NULL)
        return (r->refused || status == ERR_CONNECT) && r->attempts < r->client->endpoint_count;
    if (r->attempts >= (r->call->attempts_max != 0 ? r->call->attempts_max : KUBE_ATTEMPTS_MAX))
        return false;
    if (has_waited_enough(r, status))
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

/* A late first heartbeat or health check shows a slow link. Other responses may be late because of their work. */
static void note_response(const struct request *r)
{
    struct endpoint *e = endpoint_of(r);
    e->heard_ms = now_of(r->client);

    const uint64_t took_ms = e->heard_ms - r->sent_ms;
    if (is_check(r) || r->has_heartbeats || took_ms < KUBE_PROGRESS_MS)
        adaptive_timeout_responded(&e->timeout, took_ms);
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
    if (status == 0 && r->call != NULL)
        note_response(r);
    if (is_check(r)) {
        finish(r, status, (struct slice){0}, why);
        return;
    }
    if (r->abandoned) {
        r->abandoned = false;
        status = err_set(&err, ERR_TIMEOUT, "%s does not respond", endpoint_of(r)->url);
        why = &err;
    }
    if (r->stream != NULL && status == ERR_BUSY) /* a newer connection has replaced the watch's, so the server is not at fault */
        status = 0;
    if (c->metrics != NULL && r->call != NULL)
        kube_metrics_add(c->metrics, endpoint_of(r)->url, r->method, status == 0 ? http->http_status : 0,
                         clock_monotonic_ns(&c->env->clock) - r->sent_ns);
    const bool failed = status != 0 && status != ERR_TOO_LARGE;
    r->refused = status == 0 && (http->http_status == 503 || http->http_status == 429 || /* another replica may have room */
                                 http->http_status == 504 || (r->stream != NULL && http->http_status >= 500));
    r->refused_by |= (unsigned)r->refused << r->endpoint;
    if (failed || (r->refused && r->attempts == 1 && !may_retry(r, status)))
        next_endpoint(r);
    else if (!r->refused && !r->accepted)
        follow(r);
    if ((failed || http->http_status == 503) && r->call != NULL && r->call->is_urgent && c->endpoint_count > 1)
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
    r->sent_ms = r->received_ms = now_of(c);
    r->received_bytes = 0;
    if (!is_check(r))
        r->endpoint = r->refused_by != 0 ? (r->endpoint + 1) % c->endpoint_count : c->current;
    r->factor = adaptive_timeout_factor(&endpoint_of(r)->timeout);
    mem_free(r->url);
    r->url = mem_printf("%s%s", endpoint_of(r)->url, r->path);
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
        loop_timer_start(&c->env->loop, &r->silence, HEARTBEAT_SILENCE_MS);
        buf_reset(&r->line);
    } else if (r->call->timeout_ms == 0) {
        loop_timer_start(&c->env->loop, &r->silence, KUBE_PROGRESS_MS);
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
    if (r->has_heartbeats)
        note_response(r);
    follow(r);
    if (r->stream->accepted != NULL)
        r->stream->accepted(r->stream);
}

static void check_watch(struct timer *t)
{
    struct request *r = container_of(t, struct request, silence);
    struct endpoint *e = endpoint_of(r);
    const unsigned factor = MIN(r->factor, adaptive_timeout_factor(&e->timeout)); /* the watches of a dead server end together */
    const uint64_t limit_ms = HEARTBEAT_PERIOD_MS + (uint64_t)(HEARTBEAT_SILENCE_MS - HEARTBEAT_PERIOD_MS) * factor;
    const uint64_t silent_ms = now_of(r->client) - MAX(r->received_ms, e->transfer_ms);
    if (r->http.http_status == 200 && !r->has_heartbeats) {
        note_accepted(r);
    } else if (silent_ms < limit_ms) {
        loop_timer_start(&r->client->env->loop, t, MIN(limit_ms - silent_ms, (uint64_t)HEARTBEAT_SILENCE_MS));
    } else {
        adaptive_timeout_expired(&e->timeout, factor);
        abandon(r);
        if (r->has_heartbeats)
            abandon_unmonitored(r->client, r->endpoint);
    }
}

static void check_call(struct timer *t);

static struct request *request_new(struct kube_client *c, const char *method, const char *path)
{
    ASSERT(!c->close.begun);
    struct request *r = NEW(struct request);
    r->client = c;
    r->method = method;
    r->path = mem_strdup(path);
    r->content_type = "application/json";
    timer_init(&r->retry, retry_now);
    timer_init(&r->silence, check_call);
    list_push_back(&c->requests, &r->link);
    return r;
}

/* Any response passes, and so does other data that has arrived meanwhile. */
static void health_checked(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct endpoint *e = container_of(call, struct endpoint, check);
    const struct request *check = call->data;
    struct kube_client *c = check->client;
    (void)body;
    if (status == ERR_CANCELED || e->heard_ms >= check->sent_ms)
        return;

    log_warn(c->env->log, "the API server does not respond; ending its calls", "server=%s reason=\"%s\"", e->url, why->message);
    if (status == ERR_TIMEOUT)
        adaptive_timeout_expired(&e->timeout, check->factor);

    LIST_FOR_EACH(node, &c->requests) {
        struct request *r = container_of(node, struct request, link);
        if (r->call != NULL && timer_armed(&r->silence) && r->endpoint == check->endpoint)
            abandon(r);
    }
}

static void check_health(struct kube_client *c, size_t endpoint)
{
    struct endpoint *e = &c->endpoints[endpoint];
    if (e->check.impl != NULL)
        return;

    struct request *r = request_new(c, "GET", "/livez");
    e->check = (struct kube_call){.done = health_checked, .data = r, .timeout_ms = adaptive_timeout_ms(&e->timeout), .impl = r};
    r->call = &e->check;
    r->endpoint = endpoint;
    r->http.timeout_ms = e->check.timeout_ms;
    r->http.silence_ms = KUBE_READ_SILENCE_MS;
    r->http.shares = true;
    send(r);
}

static void check_call(struct timer *t)
{
    struct request *r = container_of(t, struct request, silence);
    struct endpoint *e = endpoint_of(r);
    const uint64_t now_ms = now_of(r->client);
    if (r->canceled || r->abandoned)
        return;

    if (r->http.response.size > r->received_bytes)
        e->heard_ms = e->transfer_ms = now_ms;
    r->received_bytes = r->http.response.size;

    if (now_ms - MAX(r->sent_ms, e->heard_ms) >= KUBE_QUIET_MS)
        check_health(r->client, r->endpoint);
    loop_timer_start(&r->client->env->loop, t, KUBE_PROGRESS_MS);
}

static bool shares_connection(const struct kube_client *c, const struct kube_call *call, const char *path)
{
    if (call->is_urgent && call->timeout_ms != 0) /* a leader needs this response in time, also during a large list */
        return false;
    return c->multiplexes || strchr(path, '?') == NULL; /* otherwise lists get connections of their own, for speed */
}

static void start_call(struct kube_client *c, struct kube_call *call, const char *method, const char *path,
                       const char *content_type, struct slice body, bool idempotent)
{
    ASSERT(call->impl == NULL); /* it is not in flight, so `done` runs once */
    struct request *r = request_new(c, method, path);
    r->call = call;
    r->content_type = content_type;
    r->idempotent = idempotent;
    r->http.timeout_ms = call->timeout_ms;
    r->http.silence_ms = strcmp(method, "GET") == 0 ? KUBE_READ_SILENCE_MS : KUBE_WRITE_SILENCE_MS;
    r->http.body_bytes_max = call->body_bytes_max;
    r->http.shares = shares_connection(c, call, path);
    buf_append_slice(&r->body, body);
    if (c->leads != NULL && strcmp(method, "GET") != 0) { /* a queued or retried write keeps the term that decided it */
        r->leads = mem_strdup(c->leads);
        r->holder = mem_strdup(c->holder);
    }
    c->writes += strcmp(method, "GET") != 0 && !call->is_urgent;
    call->impl = r;
    if (c->queue.calls_max == 0 || call->is_urgent)
        send(r);
    else
        call_queue_join(&c->queue, &r->place, path);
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
        [KUBE_PATCH_APPLY] = "application/apply-patch+yaml",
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
    const bool waits = r->place.waits;
    if (waits)
        call_queue_leave(&r->client->queue, &r->place);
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
    if (!slice_is(v[0], "\"BOOKMARK\""))
        endpoint_of(r)->heard_ms = r->received_ms;
    if (slice_is(v[0], "\"ERROR\"") && blames_server(v[1]))
        next_endpoint(r);
    r->stream->on_event(r->stream, slice_of(v[0].data + 1, v[0].size - 2), v[1]);
}

static void note_stream_progress(struct request *r, struct slice bytes)
{
    struct endpoint *e = endpoint_of(r);
    r->received_ms = now_of(r->client);
    r->factor = adaptive_timeout_factor(&e->timeout);

    if (!slice_has_suffix(bytes, SLICE("\n")))
        e->heard_ms = e->transfer_ms = r->received_ms;
}

static void stream_data(struct http_call *http, struct slice bytes)
{
    struct request *r = http->data;
    buf_append_slice(&r->line, bytes);
    if (http->http_status != 200 || bytes.size == 0)
        return; /* an error's body, read at the end */
    note_stream_progress(r, bytes);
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
    timer_init(&r->silence, check_watch);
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
