/* Blocking requests to the API; see api.h. */
#include "common/base.h"
#include "tools/keelson/api/api.h"

#include <stdio.h>
#include <time.h>

#include "common/backoff.h"
#include "common/env/clock.h"
#include "common/env/http_client.h"
#include "common/ip.h"
#include "common/kube/client/deletion.h"
#include "common/kube/fields.h"
#include "common/kube/merge_patch.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "tools/keelson/process/clock.h"
#include "tools/keelson/api/secret_refusal.h"

#define REQUEST_MS 65000 /* a write may wait for several webhooks, and a list for a slow link */
#define READ_SILENCE_MS 10000
#define AGAIN_MS 250
#define FIRST_PAUSE_MS 10 /* a controller usually acts within it */
#define ONLY_METADATA "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

struct api {
    struct uv_env *uv; /* NULL with a loop of the caller */
    struct env *env;
    struct api_options options;
    char address[320], *authorization;
    struct http_call call;
    int status;
    struct err err;
    bool interrupted, is_waiting;
    bool applies;        /* the current PATCH is a server-side apply */
    bool deletes;        /* the current request comes from api_delete */
    bool wants_metadata; /* the current request comes from api_list_metadata */
    struct buf *text;    /* receives the body of the current response; NULL: nothing does */
};

struct api *api_open(const struct api_options *o)
{
    struct api *a = NEW(struct api);
    a->options = *o;
    a->options.tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    if (o->loop == NULL) {
        a->uv = uv_env_new("keelson", LOG_ERROR + 1);
        uv_env_add_http(a->uv);
    }
    a->env = o->loop == NULL ? uv_env_env(a->uv) : o->loop->env;

    (void)snprintf(a->address, sizeof a->address, "%s", o->address);
    a->options.address = a->address;
    if (o->token != NULL)
        a->authorization = mem_printf("Bearer %s", o->token);
    return a;
}

struct api *api_open_plain(const char *host, unsigned port, unsigned timeout_ms)
{
    char address[80];
    ip_host_port(slice_str(host), port, address, sizeof address);
    return api_open(&(struct api_options){.address = address, .plain = true, .timeout_ms = timeout_ms});
}

void api_lengthen_timeout(struct api *a, unsigned timeout_ms)
{
    if (a->options.timeout_ms != 0)
        a->options.timeout_ms = MAX(a->options.timeout_ms, timeout_ms);
}

void api_close(struct api *a)
{
    if (a == NULL)
        return;
    if (a->uv != NULL)
        uv_env_free(a->uv);
    tls_unref(a->options.tls);
    mem_free(a->authorization);
    mem_free(a);
}

struct clock *api_clock(struct api *a) { return &a->env->clock; }

void api_sleep(struct api *a, unsigned ms)
{
    if (a->uv != NULL)
        sleep_ms(ms);
    else
        (void)a->options.loop->pass(ms); /* the next request notices an interruption */
}

static void responded(struct http_call *call, int status, const struct err *why)
{
    struct api *a = call->data;
    a->status = status;
    if (status != 0)
        a->err = *why;
    a->is_waiting = false;
    if (a->uv != NULL)
        uv_env_stop(a->uv);
}

static void interrupted(void *arg)
{
    struct api *a = arg;
    if (!a->interrupted)
        http_call_cancel(&a->env->http, &a->call);
    a->interrupted = true;
}

static void call_and_wait(struct api *a)
{
    a->is_waiting = true;
    http_call_start(&a->env->http, &a->call);
    if (a->uv != NULL) {
        uv_env_run(a->uv, interrupted, a);
        return;
    }

    while (a->is_waiting)
        if (!a->options.loop->pass(1) && a->is_waiting)
            interrupted(a);
}

static void call_with_headers(struct api *a, const struct http_call *call, const struct api_user *u)
{
    struct http_header *headers = mem_alloc((call->header_count + u->header_count) * sizeof *headers);
    a->call = *call;
    a->call.headers = memcpy(headers, call->headers, call->header_count * sizeof *headers);
    for (size_t i = 0; i < u->header_count; i++)
        headers[a->call.header_count++] = u->headers[i];

    a->call.address = u->dialed;
    a->call.external = u->uses_proxy;
    call_and_wait(a);
    mem_free(headers);
}

/* A token may expire while a command waits. */
static void call_as_user(struct api *a, struct api_user *u)
{
    const struct http_call call = a->call;
    call_with_headers(a, &call, u);
    if (a->status != 0 || a->call.http_status != 401 || u->renew == NULL || !u->renew(u))
        return;

    buf_release(&a->call.response);
    buf_release(&a->call.content_type);
    call_with_headers(a, &call, u);
}

/* The part of a plain response that an error quotes. A health endpoint may list many passed checks before a failed one. */
static struct slice excerpt_of(struct slice text)
{
    const char *failed = text.size == 0 ? NULL : memmem(text.data, text.size, "\n[-]", 4);
    if (failed != NULL && slice_has_prefix(text, SLICE("[+]")))
        text = slice_from(text, (size_t)(failed + 1 - text.data));
    return slice_of(text.data, MIN(text.size, (size_t)300));
}

int api_request(struct api *a, const char *method, const char *path, const struct json *body, struct json_doc *d,
                struct json **ret, struct err *why)
{
    ASSERT(a->deletes == (strcmp(method, "DELETE") == 0));

    const char *type = strcmp(method, "PATCH") != 0 ? "application/json"
                       : a->applies                 ? "application/apply-patch+yaml"
                                                    : "application/merge-patch+json";
    struct http_header headers[3] = {{SLICE("Content-Type"), slice_str(type)}};
    size_t header_count = 1;
    if (a->authorization != NULL)
        headers[header_count++] = (struct http_header){SLICE("Authorization"), slice_str(a->authorization)};
    if (a->wants_metadata)
        headers[header_count++] = (struct http_header){SLICE("Accept"), SLICE(ONLY_METADATA)};

    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *url = mem_printf("http%s://%s%s", a->options.plain ? "" : "s", a->options.address, path);
    if (body != NULL)
        json_print(body, &text);
    a->call = (struct http_call){.method = method,
                                 .url = url,
                                 .headers = headers,
                                 .header_count = header_count,
                                 .body = buf_slice(&text),
                                 .tls = a->options.tls,
                                 .unverified = a->options.tls == NULL && a->options.ca == NULL,
                                 .authorities = slice_str(a->options.ca == NULL ? "" : a->options.ca),
                                 .timeout_ms = a->options.timeout_ms == 0 ? REQUEST_MS : a->options.timeout_ms,
                                 .done = responded,
                                 .data = a};
    if (a->options.timeout_ms == 0 && strcmp(method, "GET") == 0)
        a->call.silence_ms = READ_SILENCE_MS;
    if (a->options.user != NULL)
        call_as_user(a, a->options.user);
    else
        call_and_wait(a);
    *ret = NULL;
    int status = a->status != 0 ? a->status : a->call.http_status;
    if (a->status == 0 && json_parse(d, buf_slice(&a->call.response), ret, NULL) != 0)
        *ret = NULL; /* /readyz responds with plain text */
    if (status >= 300 && body != NULL && secret_is_path(path))
        *ret = secret_refusal(d, status, *ret, body);

    if (a->interrupted)
        status = err_set(why, ERR_CANCELED, "interrupted");
    else if (a->status != 0)
        status = err_set(why, a->err.code, "%s: %s", a->options.address, a->err.message);
    else if (status == 401 && a->options.token != NULL)
        (void)err_set(
            why, ERR_UNAUTHORIZED,
            "--token: the token is unknown or has expired: run keelson token on a master to create a new one");
    else if (status >= 300)
        (void)err_set(
            why, ERR_UNAVAILABLE, "%s %s: %d %.*s", method, path, status,
            SLICE_ARGS(*ret == NULL ? excerpt_of(buf_slice(&a->call.response)) : json_string_at(*ret, "message")));
    if (a->text != NULL)
        buf_append_slice(a->text, buf_slice(&a->call.response));
    buf_release(&a->call.response);
    buf_release(&a->call.content_type);
    return status;
}

int api_apply(struct api *a, const char *path, const char *manager, const struct json *object, struct json_doc *d,
              struct json **ret, struct err *why)
{
    SCOPED_TEXT char *target = mem_printf("%s?fieldManager=%s&force=true&fieldValidation=Strict", path, manager);
    a->applies = true;
    const int status = api_request(a, "PATCH", target, object, d, ret, why);
    a->applies = false;
    return status;
}

int api_list_metadata(struct api *a, const char *path, struct json_doc *d, struct json **ret, struct err *why)
{
    a->wants_metadata = true;
    const int status = api_request(a, "GET", path, NULL, d, ret, why);
    a->wants_metadata = false;
    return status;
}

/* NULL: the judged object lacks a field that a precondition needs. */
static struct json *delete_options(struct api_deletion evidence, struct json_doc *d)
{
    const struct slice uid = json_string_at(evidence.judged, "metadata.uid");
    const struct slice version = json_string_at(evidence.judged, "metadata.resourceVersion");
    if ((uid.size == 0 && evidence.judged != NULL) || (version.size == 0 && evidence.exception == NULL))
        return NULL;

    const struct kube_deletion deletion = {.uid = uid.size > 0 ? uid.data : NULL,
                                           .version = evidence.exception == NULL ? version.data : NULL,
                                           .exception = evidence.exception,
                                           .propagation = evidence.orphans ? "Orphan" : "Background"};
    struct json *options = kube_deletion_options(d, &deletion);
    if (evidence.is_dry_run)
        json_append(json_ensure_array(d, options, "dryRun"), json_new_str(d, "All"));
    return options;
}

int api_delete(struct api *a, const char *path, struct api_deletion evidence, struct json_doc *d, struct json **ret,
               struct err *why)
{
    const struct json *options = delete_options(evidence, d);
    *ret = NULL;
    if (options == NULL)
        return err_set(why, ERR_CORRUPT, "%s is not deleted, because its UID or resourceVersion is unknown", path);

    a->deletes = true;
    const int status = api_request(a, "DELETE", path, options, d, ret, why);
    a->deletes = false;
    return status;
}

int api_text(struct api *a, const char *path, struct buf *out, struct err *why)
{
    a->text = out;
    const int status = api_send(a, "GET", path, NULL, why);
    a->text = NULL;
    return status;
}

int api_probe(struct api *a, const char *path, struct buf *out, struct err *why)
{
    const int status = a == NULL ? ERR_TLS : api_text(a, path, out, why);
    api_close(a);
    return status;
}

int api_get(struct api *a, const char *path, struct json_doc *d, struct json **ret, struct err *why)
{
    const int status = api_request(a, "GET", path, NULL, d, ret, why);
    if (status == 404)
        why->code = ERR_NOT_FOUND;
    return api_result(status, why);
}

int api_get_optional(struct api *a, const char *path, struct json_doc *d, struct json **ret, struct err *why)
{
    const int rv = api_get(a, path, d, ret, why);
    if (rv != ERR_NOT_FOUND)
        return rv;
    *ret = NULL;
    return 0;
}

int api_send(struct api *a, const char *method, const char *path, const struct json *body, struct err *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *unused;
    return api_request(a, method, path, body, d, &unused, why);
}

int api_patch_key(struct api *a, const char *path, const char *map, const char *key, struct slice value,
                  struct err *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *patch = json_new_object(d);
    json_set(d, json_ensure_object(d, patch, map), key,
             value.data == NULL ? json_new_null(d) : json_new_string(d, value));
    return api_send(a, "PATCH", path, patch, why);
}

int api_ensure_key(struct api *a, const char *name, const char *key, struct slice value, struct err *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map = json_new_object(d);
    json_set_str(d, json_ensure_object(d, map, "metadata"), "name", name);
    json_set_string(d, json_ensure_object(d, map, "data"), key, value);
    return api_ensure(a, "/api/v1/namespaces/kube-system/configmaps", map, why);
}

int api_each(struct api *a, const char *path, int (*see)(void *arg, const struct json *item, struct err *why),
             void *arg, struct err *why)
{
    SCOPED(buf_release) struct buf target = {0};
    int rv = 0;
    buf_append_str(&target, path);
    for (bool has_more = true; rv == 0 && has_more;) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct json *page;
        rv = api_get(a, target.data, d, &page, why);
        for (struct json_iterator i = json_iterate(json_get(page, "items")); rv == 0 && json_next(&i);)
            rv = see(arg, i.value, why);

        has_more = json_string_at(page, "metadata.continue").size > 0;
        buf_reset(&target);
        buf_printf(&target, "%s&continue=", path);
        http_percent_encode(json_string_at(page, "metadata.continue"), &target);
    }
    return rv;
}

int api_create(struct api *a, const char *collection, const struct json *object, struct json_doc *d, struct json **ret,
               struct err *why)
{
    char *own = api_object_path(collection, object);
    const int status = api_text(a, own, NULL, why);
    mem_free(own);
    *ret = NULL;
    if (status < 0 || status == 200)
        return status == 200 ? 409 : status;
    return api_request(a, "POST", collection, object, d, ret, why); /* also for a caller that may not read it */
}

int api_make(struct api *a, const char *path, const char *body, struct err *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object, *response;
    int status = json_parse(d, slice_str(body), &object, why);
    if (status == 0)
        status = api_create(a, path, object, d, &response, why);
    return status == 409 ? 0 : api_result(status, why);
}

char *api_object_path(const char *collection, const struct json *object)
{
    SCOPED_TEXT char *name = kube_path("/%.*s", SLICE_ARGS(json_string_at(object, "metadata.name")));
    return mem_printf("%s%s", collection, name);
}

static int send_with(struct api *a, const char *method, const char *path, const char *query, const struct json *body,
                     struct err *why)
{
    SCOPED_TEXT char *target = mem_printf("%s%s", path, query);
    return api_send(a, method, target, body, why);
}

int api_merge(struct api *a, const char *collection, const char *query, const struct json *object, struct err *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *stored;
    SCOPED_TEXT char *own = api_object_path(collection, object);

    int status = api_request(a, "GET", own, NULL, d, &stored, why);
    const bool is_outdated = status == 200 && merge_patch_changes(object, stored);
    if (status == 404)
        status = send_with(a, "POST", collection, query, object, why);
    if (is_outdated || status == 409)
        status = send_with(a, "PATCH", own, query, object, why);

    return status;
}

int api_ensure(struct api *a, const char *path, const struct json *object, struct err *why)
{
    return api_result(api_merge(a, path, "", object, why), why);
}

int node_label_set(struct api *a, const char *node, const char *label, bool on, struct err *why)
{
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", node);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *stored;
    int status = api_request(a, "GET", path, NULL, d, &stored, why);
    const struct json *value = json_get(json_at(stored, "metadata.labels"), label);

    /* A policy, or a webhook that is down, also refuses a write that changes nothing. */
    if (status == 200 && (on ? value == NULL || json_string(value).size > 0 : value != NULL))
        status = api_patch_key(a, path, "metadata.labels", label, on ? SLICE("") : (struct slice){0}, why);
    return api_result(status, why);
}

int api_await(struct api *a, const char *path, bool (*is)(const struct json *response), unsigned timeout_ms,
              struct json_doc *d, struct json **ret, struct err *why)
{
    struct clock *clock = api_clock(a);
    const uint64_t end = clock_monotonic_ms(clock) + timeout_ms;
    struct err last = {0};
    for (unsigned pause_ms = FIRST_PAUSE_MS;; pause_ms = backoff_next_ms(pause_ms, FIRST_PAUSE_MS, AGAIN_MS)) {
        struct json_doc *own = d == NULL ? json_doc_new() : NULL;
        struct json *response;
        const int status = api_request(a, "GET", path, NULL, d != NULL ? d : own, &response, &last);
        const bool is_accepted = status == 200 && (is == NULL || is(response));
        json_doc_free(own);
        if (d != NULL)
            *ret = response;

        if (status == ERR_CANCELED)
            return err_set(why, status, "%s", last.message);
        if (is_accepted)
            return 0;
        if (clock_monotonic_ms(clock) >= end)
            return err_set(why, ERR_TIMEOUT, "timed out after %u s%s%s", timeout_ms / 1000, status == 200 ? "" : ": ",
                           status == 200 ? "" : last.message);
        api_sleep(a, pause_ms);
    }
}

const struct json *condition_of(const struct json *object, const char *type)
{
    struct json_iterator i = json_iterate(json_at(object, "status.conditions"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), type))
            return i.value;
    return NULL;
}

bool node_has_kubelet(const struct json *node)
{
    const struct slice version = json_string_at(node, "status.nodeInfo.kubeletVersion");
    return version.size > 0 && !slice_has_suffix(version, SLICE("keelson"));
}

bool node_is_ready(const struct json *node)
{
    return slice_is(json_string_at(condition_of(node, "Ready"), "status"), "True");
}

bool node_has_started(const struct json *node)
{
    const struct slice message = json_string_at(condition_of(node, "Ready"), "message");
    return node_is_ready(node) || (message.size > 0 && strstr(message.data, "reason:NetworkPluginNotReady") != NULL);
}
