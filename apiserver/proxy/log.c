/* pods/log: relayed from the node agent's /containerLogs, which is read only as fast as the client reads.
 *
 *   pod is read ──▶ node is dialed ──▶ relayed ──▶ the client reads the rest ──▶ over */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/pod_target.h"
#include "apiserver/proxy/proxy.h"
#include "apiserver/proxy/reverse/node_route.h"
#include "apiserver/request/watch_socket.h"
#include "apiserver/request/request.h"
#include "common/http/http_dial.h"
#include "common/kube/path.h"
#include "common/kube/query.h"
#include "common/mem.h"

#include <stdio.h>

#define ERROR_BYTES_MAX 900

struct log_stream {
    struct http_dial dial;
    struct api_request *request; /* NULL once it is over; then only the dial's end is awaited */
    struct apiserver *api;
    struct buf target, error;
    char container[POD_TARGET_NAME_MAX], address[POD_TARGET_ADDRESS_MAX];
    struct node_route route;
    struct tls *tls;     /* NULL: plain HTTP */
    unsigned timeout_ms; /* until the response begins; 0: only the connection must come in time */
    bool begun, dialing;
    struct deferred over;
};

static void stream_release(struct log_stream *l)
{
    buf_release(&l->target);
    buf_release(&l->error);
    mem_free(l);
}

static void stream_over(struct deferred *d)
{
    struct log_stream *l = container_of(d, struct log_stream, over);
    struct apiserver *a = l->api;
    stream_release(l);
    api_op_end(a);
}

/* The request goes; a dial under way is canceled and frees its struct when it has ended. */
void log_free(struct log_stream *l)
{
    if (l == NULL)
        return;
    l->request = NULL;
    if (l->dialing)
        http_dial_cancel(&l->dial);
    else
        stream_release(l);
}

static void on_drained(struct http_exchange *x)
{
    struct api_request *r = x->data;
    if (r->log->dialing)
        http_dial_pause(&r->log->dial, false);
    else
        request_end_stream(r, true);
}

static bool has_client(const struct log_stream *l) { return l->request != NULL && l->request->x != NULL; }

static void on_head(struct http_dial *d)
{
    struct log_stream *l = d->data;
    struct api_request *r = l->request;
    if (!has_client(l) || d->http_status != 200)
        return;

    l->begun = true;
    r->x->drained = on_drained;
    if (watch_socket_wanted(r))
        (void)watch_socket_begin_bytes(r); /* a refusal ends the request */
    else
        request_begin_stream(r, "text/plain");
}

static void on_body(struct http_dial *d, struct slice bytes)
{
    struct log_stream *l = d->data;
    if (!has_client(l))
        return;
    if (!l->begun) {
        buf_append(&l->error, bytes.data, MIN(bytes.size, ERROR_BYTES_MAX - l->error.size));
        return;
    }

    struct bytes *chunk = bytes_new(bytes);
    http_write(l->request->x, chunk);
    bytes_unref(chunk);
    if (l->request->x->pending_bytes > STREAM_WINDOW_BYTES)
        http_dial_pause(d, true);
}

static int code_of(int http_status)
{
    switch (http_status) {
    case 400: return ERR_BAD_REQUEST;
    case 403: return ERR_FORBIDDEN;
    case 404: return ERR_NOT_FOUND;
    case 429: return ERR_BUSY;
    default: return ERR_INTERNAL;
    }
}

static void fail_from_node(struct api_request *r, const struct log_stream *l)
{
    struct slice text = buf_slice(&l->error);
    while (text.size > 0 && text.data[text.size - 1] == '\n')
        text.size--;
    request_fail_with(r, code_of(l->dial.http_status), "%.*s",
                      SLICE_ARGS(text.size == 0 ? SLICE("the node agent rejected the request") : text));
}

static void dial(struct log_stream *l);

static void on_answered(struct http_dial *d, int status, const struct err *why)
{
    struct log_stream *l = d->data;
    struct api_request *r = l->request;
    l->dialing = false;
    if (r == NULL) {
        loop_defer(&l->api->env->loop, &l->over);
        return;
    }
    l->api->ops_open--;
    if (r->x == NULL)
        return;

    if (l->begun && status == 0 && r->x->pending_bytes > 0)
        return; /* on_drained ends it, so that what waits for the client stays in its share */
    if (l->begun)
        request_end_stream(r, status == 0);
    else if (status != 0 && node_route_failed(l->api, &l->route, d->http_status == 0, status, why))
        dial(l);
    else if (status != 0)
        request_fail_with(r, ERR_INTERNAL, "Get \"%s://%s%s\": error dialing backend: %s", l->tls == NULL ? "http" : "https",
                          l->address, l->target.data, l->route.failure.message);
    else
        fail_from_node(r, l);
}

static void dial(struct log_stream *l)
{
    static const struct http_header closes = {SLICE("Connection"), SLICE("close")};
    l->dial = (struct http_dial){.env = l->api->env,
                                 .address = l->address,
                                 .tls = l->tls,
                                 .method = "GET",
                                 .target = buf_slice(&l->target),
                                 .headers = &closes,
                                 .header_count = 1,
                                 .timeout_ms = l->timeout_ms,
                                 .patient = l->timeout_ms == 0,
                                 .on_head = on_head,
                                 .on_body = on_body,
                                 .answered = on_answered,
                                 .data = l};
    node_route_apply_dial(&l->route, &l->dial);
    l->dialing = true;
    l->api->ops_open++;
    http_dial_start(&l->dial);
}

/* A container that has not started has no log yet. */
static int check_started(struct api_request *r, const struct json *pod, const struct log_stream *l)
{
    static const char *const lists[] = {"containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"};
    struct slice reason = {NULL, 0};
    bool known = false;
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        const struct json *status = json_find(json_get(json_get(pod, "status"), lists[i]), "name", slice_str(l->container));
        if (status == NULL)
            continue;
        known = json_at(status, "state.waiting") == NULL || json_at(status, "lastState.terminated") != NULL;
        reason = json_string_at(status, "state.waiting.reason");
    }
    if (known)
        return 0;

    if (slice_is(reason, "ErrImagePull"))
        reason = SLICE("image can't be pulled");
    else if (slice_is(reason, "ImagePullBackOff"))
        reason = SLICE("trying and failing to pull image");
    return failure_set(&r->failure, ERR_BAD_REQUEST, "container \"%s\" in pod \"%.*s\" is waiting to start: %.*s",
                       l->container, SLICE_ARGS(r->route.name), reason.size > 0 ? (int)reason.size : 17,
                       reason.size > 0 ? reason.data : "ContainerCreating");
}

static void copy_query(struct api_request *r, struct buf *url)
{
    static const char *const passed[] = {"follow", "previous", "timestamps", "tailLines", "limitBytes", "sinceSeconds", "sinceTime", "stream"};
    const char *separator = "?";
    struct buf value = {0};
    for (size_t i = 0; i < ARRAY_LEN(passed); i++) {
        if (!request_query(r, passed[i], &value))
            continue;
        buf_printf(url, "%s%s=", separator, passed[i]);
        http_percent_encode(buf_slice(&value), url);
        separator = "&";
    }
    buf_release(&value);
}

static void start(struct api_request *r)
{
    struct log_stream *l = r->log;
    const bool verifies = !query_bool(r->x->request.query, "insecureSkipTLSVerifyBackend");
    kube_path_append(&l->target, "/containerLogs/%.*s/%.*s/%s", SLICE_ARGS(r->route.namespace), SLICE_ARGS(r->route.name), l->container);
    copy_query(r, &l->target);
    l->tls = verifies ? r->api->kubelet_tls : r->api->unverified_kubelet_tls;
    dial(l);
}

static void pod_done(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct json *pod = NULL;
    struct err bad;
    char *address = r->log->address;
    if (!request_found(r, call, status, why, r->route.name))
        return;
    if (json_parse(r->doc, call->range.kvs[0].value, &pod, &bad) != 0) {
        failure_from(&r->failure, &bad);
        request_fail(r);
    } else if (pod_target_container(r, r->x->request.query, pod, r->log->container) != 0) {
        request_fail(r);
    } else if (json_string_at(pod, "spec.nodeName").size == 0) {
        request_answer(r, 204, "text/plain", SLICE("")); /* nobody runs it yet: an empty log, not an error */
    } else if (check_started(r, pod, r->log) != 0 || pod_target_node(r, pod, address) != 0) {
        request_fail(r);
    } else if (node_route_begin(r->api, &r->log->route, json_string_at(pod, "spec.nodeName"), address, &bad) != 0) {
        request_fail_with(r, ERR_INTERNAL, "error dialing backend: %s", bad.message);
    } else {
        start(r);
    }
}

/* PodLogOptions that are numbers: not negative, or positive. */
static int check_options(struct api_request *r)
{
    static const struct {
        const char *name;
        int64_t least;
    } numbers[] = {{"tailLines", 0}, {"limitBytes", 1}, {"sinceSeconds", 1}};
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        int64_t v;
        int code = request_query_int(r, numbers[i].name, numbers[i].least, &v);
        if (code != 0)
            return code;
        if (v < numbers[i].least)
            check_fail_at(&r->failure.check, numbers[i].name, CHECK_INVALID, json_new_int(r->doc, v),
                          numbers[i].least == 0 ? "must be greater than or equal to %d" : "must be greater than %d", 0);
    }
    SCOPED(buf_release) struct buf value = {0};
    if (request_query(r, "sinceTime", &value) && request_query(r, "sinceSeconds", &value))
        check_fail_at(&r->failure.check, "sinceTime", CHECK_FORBIDDEN, NULL,
                      "at most one of `sinceTime` or `sinceSeconds` may be specified");
    if (r->failure.check.count == 0)
        return 0;
    r->failure.code = ERR_INVALID;
    buf_printf(&r->failure.message, "PodLogOptions \"%.*s\" is invalid: ", SLICE_ARGS(r->route.name));
    check_message(&r->failure.check, &r->failure.message);
    return ERR_INVALID;
}

static void stream_new(struct api_request *r)
{
    struct log_stream *l = NEW(struct log_stream);
    l->api = r->api;
    l->request = r;
    deferred_init(&l->over, stream_over);
    r->log = l;
}

void log_relay(struct api_request *r, struct slice address, const char *path, unsigned timeout_ms)
{
    stream_new(r);
    (void)snprintf(r->log->address, sizeof r->log->address, "%.*s", SLICE_ARGS(address)); /* numeric, so it fits */
    buf_append_str(&r->log->target, path);
    r->log->timeout_ms = timeout_ms;
    dial(r->log);
}

void log_begin(struct api_request *r)
{
    if (check_options(r) != 0) {
        request_fail(r);
        return;
    }
    stream_new(r);
    request_get(r, r->route.name, pod_done);
}
