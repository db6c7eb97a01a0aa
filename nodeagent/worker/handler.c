#include "common/base.h"
#include "nodeagent/host/addresses.h"
#include "nodeagent/worker/handler.h"

#include "common/ip.h"
#include "common/kube/version.h"
#include "common/http/http_route.h"
#include "common/encoding/wire/protobuf_flat.h"

#include <ctype.h>
#include <stdio.h>

#define USER_AGENT "kube-probe/" KUBE_MAJOR "." KUBE_MINOR
#define HOOK_USER_AGENT "kube-lifecycle/" KUBE_MAJOR "." KUBE_MINOR
#define REQUESTS_MAX 10 /* of one run: Go's limit for redirects */
#define BODY_BYTES_MAX 10240 /* a kubelet reads no more of a response */

static void on_finished(struct deferred *d)
{
    struct handler *h = container_of(d, struct handler, deferred);
    char message[HANDLER_MESSAGE_MAX];
    memcpy(message, h->message, sizeof message);
    arena_clear(&h->arena);
    h->open = false;
    h->done(h, h->ok && !h->canceled, message);
}

static void finish(struct handler *h, bool ok)
{
    h->ok = ok;
    loop_timer_stop(&h->env->loop, &h->timer);
    loop_defer(&h->env->loop, &h->deferred);
}

static unsigned left_ms(const struct handler *h)
{
    const uint64_t now_ms = clock_monotonic_ms(&h->env->clock);
    return h->deadline_ms > now_ms ? (unsigned)(h->deadline_ms - now_ms) : 1;
}

/* --- a command --- */

static void on_exec(struct runtime_call *call, int status, const struct err *why)
{
    struct handler *h = call->data;
    if (status < 0)
        (void)snprintf(h->message, sizeof h->message, "%s", why->message);
    else
        (void)snprintf(h->message, sizeof h->message, "%.*s", SLICE_ARGS(call->output));
    if (status == 0 && call->exit_code == 0)
        h->message[0] = '\0';
    h->unknown = status < 0 && status != ERR_TIMEOUT;
    finish(h, status == 0 && call->exit_code == 0);
}

static void exec_start(struct handler *h, const struct handler_options *o)
{
    h->exec = (struct runtime_call){.verb = RUNTIME_CONTAINER_EXEC, .pod = o->pod, .index = o->index, .attempt = o->attempt,
                                    .command = o->what->command, .timeout_ms = o->timeout_ms, .is_hook = o->is_hook,
                                    .done = on_exec, .data = h};
    runtime_call(h->runtime, &h->exec);
}

/* --- an HTTP request --- */

static void on_body(struct http_call *call, struct slice bytes)
{
    struct handler *h = call->data;
    if (h->body.size == BODY_BYTES_MAX)
        return;

    buf_append(&h->body, bytes.data, MIN(bytes.size, BODY_BYTES_MAX - h->body.size));
    if (h->body.size == BODY_BYTES_MAX)
        http_call_cancel(&h->env->http, call);
}

/* A space or a byte beyond ASCII is not allowed in a request line. */
static char *url_escaped(struct handler *h, struct slice url)
{
    struct buf text = {0};
    for (size_t i = 0; i < url.size; i++) {
        const unsigned char c = (unsigned char)url.data[i];
        buf_printf(&text, c == ' ' || c > '~' ? "%%%02X" : "%c", c);
    }
    char *escaped = arena_strdup(&h->arena, buf_slice(&text));
    buf_release(&text);
    return escaped;
}

/* As a kubelet, it follows redirects on the same host only. Any other redirect counts as a success. NULL: none to follow. */
static const char *redirect_of(struct handler *h)
{
    struct http_target from, to;
    struct buf text = {0};
    const int status = h->http.http_status;
    const bool redirects = status == 301 || status == 302 || status == 303 || status == 307 || status == 308;
    if (!redirects || h->location.size == 0 || h->canceled || !http_target_parse(h->http.url, &from))
        return NULL;
    http_route_resolve(&from, buf_slice(&h->location), &text);
    const char *url = url_escaped(h, buf_slice(&text));
    buf_release(&text);
    return http_target_parse(url, &to) && strcmp(to.host, from.host) == 0 ? url : NULL;
}

static void on_answer(struct http_call *call, int status, const struct err *why);

static void request_start(struct handler *h, const char *url, size_t header_count)
{
    h->requests++;
    h->http = (struct http_call){.method = "GET", .url = url, .headers = h->headers, .header_count = header_count, .unverified = true,
                                 .timeout_ms = left_ms(h),
                                 .location = &h->location, .on_data = on_body, .done = on_answer, .data = h};
    http_call_start(&h->env->http, &h->http);
}

/* Go's client names the previous URL, unless the probe has its own Referer or the redirect leaves HTTPS. */
static void follow(struct handler *h, const char *url)
{
    const struct slice from = slice_str(h->http.url);
    const bool leaves_https = slice_has_prefix(from, SLICE("https:")) && slice_has_prefix(slice_str(url), SLICE("http:"));
    size_t count = h->header_count;
    if (!leaves_https && http_header_get(h->headers, count, "Referer").data == NULL)
        h->headers[count++] = (struct http_header){SLICE("Referer"), from};
    request_start(h, url, count);
}

/* OpenSSL's words for a response that is no TLS record. They differ between its releases. */
static bool server_lacks_tls(int status, const struct err *why)
{
    return status == ERR_TLS && (strstr(why->message, "wrong version number") != NULL ||
                                 strstr(why->message, "packet length too long") != NULL);
}

/* Kubelets before 1.26 ignored a hook's scheme, so manifests name HTTPS for servers without it. */
static void fall_back_to_http(struct handler *h)
{
    size_t count = 0;
    for (size_t i = 0; i < h->header_count; i++)
        if (http_header_get(&h->headers[i], 1, "Authorization").data == NULL)
            h->headers[count++] = h->headers[i];

    h->header_count = count;
    h->fell_back = true;
    request_start(h, arena_printf(&h->arena, "http%s", h->http.url + strlen("https")), count);
}

static void on_answer(struct http_call *call, int status, const struct err *why)
{
    struct handler *h = call->data;
    const char *next = redirect_of(h);
    const char *location = next == NULL ? "" : arena_strdup(&h->arena, buf_slice(&h->location));
    buf_release(&call->response);
    buf_release(&call->content_type);
    buf_release(&h->location);
    if (next == NULL && call->http_status >= 300 && call->http_status < 400)
        (void)snprintf(h->message, sizeof h->message, "Probe terminated redirects, Response body: %.*s", SLICE_ARGS(buf_slice(&h->body)));
    const bool is_cut = status < 0 && call->http_status != 0 && h->body.size < BODY_BYTES_MAX;
    buf_release(&h->body);
    if (next != NULL && h->requests < REQUESTS_MAX) {
        follow(h, next);
        return;
    }
    if (h->is_hook && h->requests == 1 && !h->canceled && server_lacks_tls(status, why)) {
        fall_back_to_http(h);
        return;
    }
    if (is_cut && next == NULL && !h->is_hook) { /* a kubelet counts it neither as a success nor as a failure */
        (void)snprintf(h->message, sizeof h->message, "Get \"%s\": incomplete response: %s", call->url, why->message);
        h->unknown = true;
        finish(h, false);
        return;
    }
    /* A kubelet ignores the status of a hook's response. */
    const bool accepted = h->is_hook ? call->http_status != 0 : call->http_status >= 200 && call->http_status < 400;
    if (next != NULL)
        (void)snprintf(h->message, sizeof h->message, "Get \"%.500s\": stopped after %d redirects", location, REQUESTS_MAX);
    else if (status < 0 && call->http_status == 0)
        (void)snprintf(h->message, sizeof h->message, "Get \"%s\": %s", call->url, why->message);
    else if (!accepted)
        (void)snprintf(h->message, sizeof h->message, "HTTP probe failed with statuscode: %d", call->http_status);
    finish(h, next == NULL && accepted);
}

static bool is_plain(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if ((unsigned char)text.data[i] < ' ' || text.data[i] == 127)
            return false;
    return true;
}

/* The asked-for headers stand before ours, which stand only where none of that name was asked for. */
static bool headers_fill(struct handler *h, const struct json *asked, bool is_hook)
{
    const struct http_header own[] = {{SLICE("User-Agent"), slice_str(is_hook ? HOOK_USER_AGENT : USER_AGENT)},
                                      {SLICE("Accept"), SLICE("*/*")}, {SLICE("Connection"), SLICE("close")}};
    struct json_iterator at = json_iterate(asked);
    size_t n = 0;
    while (json_next(&at)) {
        struct slice name = json_string(json_get(at.value, "name")), value = json_string(json_get(at.value, "value"));
        if (n + ARRAY_LEN(own) == HANDLER_HEADERS_MAX || !is_plain(name) || !is_plain(value))
            return false;
        h->headers[n++] = (struct http_header){arena_slice(&h->arena, name), arena_slice(&h->arena, value)};
    }
    size_t asked_count = n;
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (http_header_get(h->headers, asked_count, own[i].name.data).data == NULL)
            h->headers[n++] = own[i];
    h->header_count = 0;
    for (size_t i = 0; i < n; i++) /* an empty one of ours is how a pod asks for none */
        if (h->headers[i].value.size > 0 || http_header_get(own, ARRAY_LEN(own), h->headers[i].name.data).data == NULL)
            h->headers[h->header_count++] = h->headers[i];
    return true;
}

/* A kubelet accepts a whole URL as the path, and ignores its scheme and host. */
static const char *path_of(const char *text)
{
    const char *end = text + strcspn(text, ":/?#");
    if (end == text || strncmp(end, "://", 3) != 0)
        return text;
    return end + 3 + strcspn(end + 3, "/?#");
}

static void http_start(struct handler *h, const struct handler_options *o)
{
    const struct pod_handler *what = o->what;
    const char *host = what->host == NULL ? o->address : what->host;
    const char *path = path_of(what->path);
    const char *url = arena_printf(&h->arena, "%s://%s%s%s", what->https ? "https" : "http", addresses_port(&h->arena, host, what->port),
                                   path[0] == '/' ? "" : "/", url_escaped(h, slice_str(path)));
    if (what->port == 0 || !is_plain(slice_str(url)) || !headers_fill(h, what->headers, o->is_hook)) {
        (void)snprintf(h->message, sizeof h->message, "httpGet has an invalid port, path or header");
        h->unknown = what->port == 0;
        finish(h, false);
        return;
    }
    h->requests = 0;
    h->deadline_ms = clock_monotonic_ms(&h->env->clock) + o->timeout_ms;
    request_start(h, url, h->header_count);
}

/* --- a connection --- */

static void on_open(struct net_conn *c)
{
    struct handler *h = c->data;
    h->ok = true;
    net_close(&h->env->net, c, false);
}

static void on_read(struct net_conn *c, struct slice bytes)
{
    (void)c;
    (void)bytes;
}

static bool dial_next(struct handler *h);

static void on_close(struct net_conn *c, const struct err *why)
{
    struct handler *h = c->data;
    if (!h->ok && !h->canceled && dial_next(h))
        return;
    if (!h->ok) { /* in Go's wording, which users search for */
        char *cause = arena_strdup(&h->arena, slice_str(why->message)), *colon = strstr(cause, ": ");
        if (colon != NULL)
            colon[2] = (char)tolower((unsigned char)colon[2]);
        (void)snprintf(h->message, sizeof h->message, "dial tcp %s: %s", h->dialed, cause);
    }
    finish(h, h->ok);
}

static void dial(struct handler *h, const char *address)
{
    static const struct net_conn_callbacks callbacks = {.on_open = on_open, .on_read = on_read, .on_close = on_close};
    h->dialed = addresses_port(&h->arena, address, h->port);
    h->conn = (struct net_conn){.callbacks = &callbacks, .data = h};
    const struct net_connect_options to = {.address = h->dialed, .timeout_ms = left_ms(h)};
    net_connect(&h->env->net, &h->conn, &to);
}

/* The lines of getent are like "127.0.0.1  STREAM localhost". False: none is left. */
static bool dial_next(struct handler *h)
{
    while (h->found.size > 0) {
        struct slice line = slice_cut(&h->found, '\n');
        const struct slice address = slice_cut(&line, ' ');
        if (slice_has_prefix(slice_trim(line), SLICE("STREAM"))) {
            dial(h, arena_strdup(&h->arena, address));
            return true;
        }
    }
    return false;
}

static void on_looked_up(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct handler *h = run->data;
    h->lookup = NULL;
    h->found = arena_slice(&h->arena, buf_slice(&run->output));
    buf_release(&run->output);
    buf_release(&run->errors);
    if (!h->canceled && dial_next(h))
        return;

    h->unknown = status < 0;
    const char *cause = status == 0 && exit->signal != 0 ? "i/o timeout" : "no such host";
    (void)snprintf(h->message, sizeof h->message, "dial tcp: lookup %.255s: %s", h->dialed,
                   status < 0 ? run->err.message : cause);
    finish(h, false);
}

/* net_connect takes only addresses. */
static void look_up(struct handler *h, const char *name)
{
    h->dialed = arena_strdup(&h->arena, slice_str(name));
    const char *words[] = {"getent", "ahosts", "--", h->dialed, NULL};
    const char **argv = memcpy(arena_alloc(&h->arena, sizeof words), words, sizeof words);
    h->lookup = arena_alloc(&h->arena, sizeof *h->lookup);
    *h->lookup = (struct proc_run){
        .argv = argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = left_ms(h), .done = on_looked_up, .data = h};
    proc_run(&h->env->proc, h->lookup);
}

static void tcp_start(struct handler *h, const struct handler_options *o)
{
    const char *host = o->what->host;
    struct ip ip;
    if (o->what->port == 0) {
        (void)snprintf(h->message, sizeof h->message, "tcpSocket names a port that the container does not have");
        h->unknown = true;
        finish(h, false);
        return;
    }
    h->port = o->what->port;
    h->found = (struct slice){0};
    h->deadline_ms = clock_monotonic_ms(&h->env->clock) + o->timeout_ms;
    if (host == NULL || host[0] == '[' || ip_read(slice_str(host), &ip))
        dial(h, host == NULL ? o->address : host);
    else
        look_up(h, host);
}

/* --- gRPC's health protocol --- */

static void on_health(struct grpc_call *c, int status, const struct err *why)
{
    static const char *const names[] = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};
    struct handler *h = c->data;
    struct proto_reader r = proto_reader(buf_slice(&c->response));
    struct proto_field f;
    uint64_t said = 0;
    while (proto_next(&r, &f))
        said = f.number == 1 ? f.value : said;
    const bool serves = status == 0 && !r.bad && said == 1;
    if (status != 0)
        (void)snprintf(h->message, sizeof h->message, "%s", why->message);
    else if (!serves)
        (void)snprintf(h->message, sizeof h->message, "service unhealthy (responded with \"%s\")",
                       said < ARRAY_LEN(names) ? names[said] : "an unknown status");
    buf_release(&c->response);
    finish(h, serves);
}

static void grpc_start(struct handler *h, const struct handler_options *o)
{
    struct buf message = {0};
    if (o->what->port == 0) {
        (void)snprintf(h->message, sizeof h->message, "grpc names a port that the container does not have");
        finish(h, false);
        return;
    }
    proto_put_bytes(&message, 1, slice_str(o->what->service));
    h->grpc = (struct grpc_call){.address = addresses_port(&h->arena, o->address, o->what->port),
                                 .method = "/grpc.health.v1.Health/Check",
                                 .request = arena_slice(&h->arena, buf_slice(&message)),
                                 .timeout_ms = o->timeout_ms,
                                 .done = on_health,
                                 .data = h};
    buf_release(&message);
    grpc_call_start(h->env, &h->grpc);
}

static void on_slept(struct timer *t) { finish(container_of(t, struct handler, timer), true); }

void handler_start(struct handler *h, const struct handler_options *o)
{
    ASSERT(!h->open);
    h->open = true;
    h->ok = h->canceled = h->unknown = h->fell_back = false;
    h->env = o->env;
    h->runtime = o->runtime;
    h->kind = o->what->kind;
    h->is_hook = o->is_hook;
    h->message[0] = '\0';
    timer_init(&h->timer, on_slept);
    deferred_init(&h->deferred, on_finished);
    switch (h->kind) {
    case POD_HANDLER_EXEC: exec_start(h, o); break;
    case POD_HANDLER_HTTP: http_start(h, o); break;
    case POD_HANDLER_TCP: tcp_start(h, o); break;
    case POD_HANDLER_GRPC: grpc_start(h, o); break;
    case POD_HANDLER_SLEEP: loop_timer_start(&h->env->loop, &h->timer, (uint64_t)o->what->sleep_s * 1000); break;
    default: finish(h, true);
    }
}

void handler_cancel(struct handler *h)
{
    if (!h->open || h->canceled)
        return;
    h->canceled = true;
    if (!list_empty(&h->deferred.link))
        return; /* it is over: only `done` is left */
    switch (h->kind) {
    case POD_HANDLER_EXEC: runtime_cancel(h->runtime, &h->exec); break;
    case POD_HANDLER_HTTP: http_call_cancel(&h->env->http, &h->http); break;
    case POD_HANDLER_TCP:
        if (h->lookup != NULL)
            proc_run_kill(&h->env->proc, h->lookup);
        else if (!h->ok)
            net_close(&h->env->net, &h->conn, false);
        break;
    case POD_HANDLER_GRPC: grpc_call_cancel(&h->grpc); break;
    default: finish(h, false);
    }
}
