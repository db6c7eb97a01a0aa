/* The request core: route → who → may it → verb. Requests are structs that live until they are answered and nothing of
 * theirs is in flight. */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/explain/decision.h"
#include "apiserver/fields/convert.h"
#include "apiserver/flow/flow.h"
#include "apiserver/flow/shares.h"
#include "apiserver/request/request.h"
#include "apiserver/ui/ui.h"
#include "common/encoding/gzip.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct watch_cache *api_cache(struct apiserver *a, struct registry_entry *e)
{
    if (e->cache == NULL && !e->kind->never_stored && !a->closing) {
        e->cache = watch_cache_new_foreign(a->env, a->store, e->kind, e->kind->webhook != NULL ? &a->converter : NULL);
        a->caches_open++;
    }
    return e->cache;
}

struct watch_cache *request_cache(const struct api_request *r) { return api_cache(r->api, r->entry); }
struct watch_cache *stored_cache(const struct api_request *r) { return api_cache(r->api, r->entry->stored); }

static void request_release(struct deferred *d)
{
    struct api_request *r = container_of(d, struct api_request, over);
    struct apiserver *a = r->api;
    audit_over(r);
    list_remove(&r->link);
    a->request_count--;
    fair_leave(&r->share);
    write_free(r->write);
    list_free(r->list);
    watch_free(r->watch);
    log_free(r->log);
    connection_free(r->connection);
    proxy_free(r->proxy);
    components_leave(r->components);
    usages_leave(r->usages);
    blockers_free(r->blockers);
    changes_free(r->changes);
    metadata_free(r->metadata);
    gzip_free(r->gzip);
    mem_free(r->pretty);
    failure_release(&r->failure);
    strict_release(&r->strict);
    strict_release(&r->notes);
    asked_release(&r->asked);
    browser_token_release(&r->browser_token);
    flow_forget(r);
    json_doc_free(r->doc);
    registry_unref(r->entry);
    mem_free(r);
    if (a->closing)
        loop_defer(&a->env->loop, &a->finish);
}

/* Freed a turn later, so that whoever answered may still look at it. */
static void settle(struct api_request *r)
{
    flow_leave(r);
    watch_cache_wait_cancel(&r->wait);
    list_remove(&r->answer_wait.link);
    if (r->x == NULL && r->ops == 0)
        loop_defer(&r->api->env->loop, &r->over);
}

#define HEADERS_MAX (20 + WARNINGS_MAX)
_Static_assert(STRICT_ERRORS_MAX == WARNINGS_MAX, "what is noted is what can be told");

struct headers {
    struct http_header list[HEADERS_MAX];
    size_t count;
    char audit[UUID_TEXT_SIZE], retry[16];
    bool gzip;
    struct buf warnings[WARNINGS_MAX], deprecated;
};

static void header_add(struct headers *h, const char *name, struct slice value)
{
    if (h->count < HEADERS_MAX)
        h->list[h->count++] = (struct http_header){slice_str(name), value};
}

/* At most so many bytes of a text, and no half character. */
static struct slice cut_text(struct slice text, size_t max)
{
    size_t n = MIN(text.size, max);
    while (n < text.size && n > 0 && ((unsigned char)text.data[n] & 0xc0) == 0x80)
        n--;
    return slice_of(text.data, n);
}

static size_t texts_take(const struct strict *s, const char **texts, size_t n)
{
    for (size_t i = 0; i < s->count && n < WARNINGS_MAX; i++)
        texts[n++] = s->texts[i];
    return n;
}

/* When they are long, each is cut, and those beyond the bound are left out: a head has to fit into what clients take.
 */
static void warnings_make(struct api_request *r, struct headers *h)
{
    const char *texts[WARNINGS_MAX];
    size_t bytes = 0, told = 0, unread = r->warn ? r->strict.count + r->strict.dropped : 0;
    size_t n = texts_take(&r->notes, texts, unread > 0 ? texts_take(&r->strict, texts, 0) : 0);
    for (size_t i = 0; i < n; i++)
        bytes += strlen(texts[i]);
    bool cuts = bytes > WARNINGS_BYTES_MAX;
    for (bytes = 0; told < n && (!cuts || bytes < WARNINGS_BYTES_MAX); told++) {
        struct slice text = slice_str(texts[told]);
        if (cuts)
            text = cut_text(text, WARNING_CUT_BYTES);
        bytes += text.size;
        buf_append_str(&h->warnings[told], "299 - ");
        json_print_string(text, &h->warnings[told]);
        header_add(h, "Warning", buf_slice(&h->warnings[told]));
    }
    if (told < unread + r->notes.count + r->notes.dropped)
        limit_hit(&r->api->count.limits, LIMIT_WARNINGS);
}

static void headers_make(struct api_request *r, const char *content_type, struct headers *h)
{
    struct slice audit = http_header_get(r->x->request.headers, r->x->request.header_count, "Audit-Id");
    random_uuid(&r->api->env->random, h->audit);
    if (audit_id(r) != NULL)
        audit = slice_str(audit_id(r));
    header_add(h, "Audit-Id", audit.size > 0 ? audit : slice_str(h->audit));
    header_add(h, "Cache-Control", r->cache.control == NULL ? SLICE("no-cache, private") : slice_str(r->cache.control));
    if (r->cache.etag[0] != '\0') {
        header_add(h, "ETag", slice_str(r->cache.etag));
        header_add(h, "Vary", SLICE("Accept"));
    }
    if (r->cache.location != NULL)
        header_add(h, "Location", slice_str(r->cache.location));
    if (r->cache.policy != NULL) {
        header_add(h, "Content-Security-Policy", slice_str(r->cache.policy));
        header_add(h, "X-Content-Type-Options", SLICE("nosniff"));
        header_add(h, "Referrer-Policy", SLICE("no-referrer"));
    }
    bool yaml = r->accept.yaml && strcmp(content_type, "application/json") == 0;
    header_add(h, "Content-Type", slice_str(yaml ? "application/yaml" : content_type));
    if (h->gzip) {
        header_add(h, "Content-Encoding", SLICE("gzip"));
        header_add(h, "Vary", SLICE("Accept-Encoding"));
    }
    if (flow_schema_uid(r) != NULL)
        header_add(h, "X-Kubernetes-Pf-Flowschema-Uid", slice_str(flow_schema_uid(r)));
    if (flow_level_uid(r) != NULL)
        header_add(h, "X-Kubernetes-Pf-Prioritylevel-Uid", slice_str(flow_level_uid(r)));
    if (r->route.kind != NULL && r->route.kind->deprecated != NULL && r->route.about != ABOUT_MEMBERS) {
        buf_append_str(&h->deprecated, "299 - ");
        json_print_string(slice_str(r->route.kind->deprecated), &h->deprecated);
        header_add(h, "Warning", buf_slice(&h->deprecated));
    }
    warnings_make(r, h);
}

static void headers_release(struct headers *h)
{
    for (size_t i = 0; i < WARNINGS_MAX; i++)
        buf_release(&h->warnings[i]);
    buf_release(&h->deprecated);
}

/* "q=0", "q=0.000": not wanted. */
static bool weighs_nothing(struct slice weight)
{
    bool zero = slice_has_prefix(weight, SLICE("q="));
    for (size_t i = 2; zero && i < weight.size; i++)
        zero = weight.data[i] == '0' || weight.data[i] == '.';
    return zero;
}

/* Does the client name gzip among what it takes (RFC 9110, section 12.5.3)? */
static bool takes_gzip(const struct api_request *r)
{
    struct slice rest = http_header_get(r->x->request.headers, r->x->request.header_count, "Accept-Encoding");
    while (rest.size > 0) {
        struct slice weight = slice_cut(&rest, ',');
        struct slice coding = slice_trim(slice_cut(&weight, ';'));
        if (slice_is(coding, "gzip"))
            return !weighs_nothing(slice_trim(weight));
    }
    return false;
}

/* For people: where `pretty` asks for it, and where it says nothing to browsers and tools for the command line, and
 * whoever has something explained. */
static bool wants_pretty(const struct api_request *r, const char *content_type)
{
    static const char *const yes[] = {"1", "t", "T", "true", "TRUE", "True"}, *const people[] = {"curl", "Wget", "Mozilla/5.0"};
    struct slice agent = http_header_get(r->x->request.headers, r->x->request.header_count, "User-Agent");
    struct buf text = {0};
    bool said = request_query(r, "pretty", &text) && text.size > 0;
    bool wanted = !said && r->route.about != ABOUT_NOTHING;
    for (size_t i = 0; said && i < ARRAY_LEN(yes); i++)
        wanted |= slice_is(buf_slice(&text), yes[i]);
    for (size_t i = 0; !said && i < ARRAY_LEN(people); i++)
        wanted |= slice_has_prefix(agent, slice_str(people[i]));
    buf_release(&text);
    return wanted && slice_has_prefix(slice_str(content_type), SLICE("application/json"));
}

static void answer(struct api_request *r, int status, const char *content_type, struct slice body, struct bytes *shared)
{
    struct headers h = {.count = 0};
    if (r->x == NULL)
        return;
    counts_answered(r, status);
    audit_answered(r, status, body);
    struct buf small = {0}, pretty = {0};
    if (wants_pretty(r, content_type)) {
        pretty_write(&(struct pretty){.depth = 0}, body, &pretty);
        body = buf_slice(&pretty);
        shared = NULL;
    }
    h.gzip = body.size >= GZIP_BYTES_MIN && takes_gzip(r);
    if (h.gzip) {
        struct gzip *g = gzip_new();
        gzip_write(g, body, true, &small);
        gzip_free(g);
        body = buf_slice(&small);
        shared = NULL;
    }
    headers_make(r, content_type, &h);
    if (r->failure.retry_after_seconds > 0) {
        (void)snprintf(h.retry, sizeof h.retry, "%d", r->failure.retry_after_seconds); /* fits */
        header_add(&h, "Retry-After", slice_str(h.retry));
    }
    struct http_exchange *x = r->x;
    r->x = NULL;
    http_respond(x, status, h.list, h.count, body, shared);
    headers_release(&h);
    buf_release(&small);
    buf_release(&pretty);
    settle(r);
}

void request_answer(struct api_request *r, int status, const char *content_type, struct slice body)
{
    answer(r, status, content_type, body, NULL);
}

/* If-None-Match: a list of tags, or "*"; weak ones count as well (RFC 9110, section 13.1.2). */
static bool has_etag(const struct api_request *r)
{
    struct slice rest = http_header_get(r->x->request.headers, r->x->request.header_count, "If-None-Match");
    while (rest.data != NULL) {
        struct slice tag = slice_cut(&rest, ',');
        while (tag.size > 0 && tag.data[0] == ' ')
            tag = slice_from(tag, 1);
        if (slice_has_prefix(tag, SLICE("W/")))
            tag = slice_from(tag, 2);
        if (slice_is(tag, "*") || slice_is(tag, r->cache.etag))
            return true;
    }
    return false;
}

void request_answer_tagged(struct api_request *r, const char *content_type, struct slice body, uint64_t hash)
{
    hash += wants_pretty(r, content_type) ? 1 : 0; /* other bytes, another tag */
    (void)snprintf(r->cache.etag, sizeof r->cache.etag, "\"%016" PRIX64 "\"", hash); /* fits */
    if (has_etag(r))
        request_answer(r, 304, content_type, SLICE(""));
    else
        request_answer(r, 200, content_type, body);
}

void request_answer_bytes(struct api_request *r, int status, struct bytes *json)
{
    answer(r, status, "application/json", bytes_slice(json), json);
}

void request_fail(struct api_request *r)
{
    struct buf body = {0};
    if ((r->failure.code == ERR_FORBIDDEN || r->failure.code == ERR_UNAUTHORIZED) && request_decides_again(r))
        return;
    limit_hit(&r->api->count.limits, r->failure.limit);
    strict_release(&r->notes); /* of what did not happen */
    status_failure(&r->failure, &body);
    request_answer(r, err_http(r->failure.code), "application/json", buf_slice(&body));
    buf_release(&body);
}

int request_fail_with(struct api_request *r, int code, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args); /* cut when longer */
    va_end(args);
    failure_set(&r->failure, code, "%s", text);
    request_fail(r);
    return code;
}

int request_forbid(struct api_request *r, struct slice name, const char *format, ...)
{
    char why[512];
    struct buf resource = {0};
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, sizeof why, format, args); /* cut when longer */
    va_end(args);
    kind_resource_text(r->route.kind, &resource);
    failure_about(&r->failure, r->route.kind, name);
    int code =
        failure_set(&r->failure, ERR_FORBIDDEN, "%s \"%.*s\" is forbidden: %s", resource.data, SLICE_ARGS(name), why);
    buf_release(&resource);
    return code;
}

/* A write whose outcome is unknown must not carry Retry-After: the client would repeat it. */
void request_fail_store(struct api_request *r, int status, const struct err *why)
{
    switch (status) {
    case ERR_COMPACTED: status = ERR_EXPIRED; break;
    case ERR_CANCELED: status = ERR_UNAVAILABLE; break;
    default: break;
    }
    failure_set(&r->failure, status, "the store did not carry it out: %s",
                why == NULL ? err_text(status) : why->message);
    request_fail(r);
}

bool request_found(struct api_request *r, const struct store_call *call, int status, const struct err *why, struct slice name)
{
    if (status != 0) {
        request_fail_store(r, status, why);
        return false;
    }
    if (call->range.kv_count == 0) {
        failure_not_found(&r->failure, r->route.kind, name);
        request_fail(r);
        return false;
    }
    return true;
}

void request_fail_wait(struct api_request *r, int status)
{
    const struct err *why = r->entry == NULL || r->entry->cache == NULL ? NULL : watch_cache_trouble(r->entry->cache);
    if (why != NULL) {
        request_fail_with(r, ERR_UNEXPLAINED, "%s", why->message);
        return;
    }
    if (status == ERR_TIMEOUT)
        failure_limit(&r->failure, LIMIT_FRESH_WAIT);
    request_fail_with(r, ERR_UNAVAILABLE, "the store does not answer: %s", err_text(status));
}

void request_fail_too_new(struct api_request *r, int64_t wanted, int64_t have)
{
    failure_limit(&r->failure, LIMIT_FRESH_WAIT);
    r->failure.cause_reason = "ResourceVersionTooLarge";
    r->failure.cause_message = "Too large resource version";
    r->failure.retry_after_seconds = 1;
    request_fail_with(r, ERR_TIMEOUT, "Timeout: Too large resource version: %" PRId64 ", current: %" PRId64, wanted,
                      have);
}

/* A request that waits until the webhook has converted a stored object. */
struct shown {
    struct conversion conversion;
    struct api_request *request;
    request_converted_fn *then;
    int64_t revision;
    struct buf own, converted;
    struct slice text;
};

/* `stored` is as `k` has it. */
static void answer_object(struct api_request *r, int status, const struct kind *k, struct slice stored, int64_t revision);

static void shown_converted(struct conversion *c, int status, const struct err *why)
{
    struct shown *s = c->data;
    struct api_request *r = s->request;
    if (r->x != NULL && status == 0)
        s->then(r, buf_slice(&s->converted), s->revision);
    else if (r->x != NULL)
        request_fail_with(r, status, "%s", why->message);
    buf_release(&s->own);
    buf_release(&s->converted);
    mem_free(s);
    request_let_go(r);
}

void request_convert(struct api_request *r, const struct kind *k, struct slice stored, int64_t revision,
                     request_converted_fn *then)
{
    const struct kind *from;
    struct err why;
    if (stored.data == NULL || !convert_needs_webhook(k, stored)) {
        then(r, stored, revision);
        return;
    }
    struct shown *s = NEW(struct shown);
    if (convert_for_webhook(k, stored, &s->own, &from, &why) != 0) {
        mem_free(s);
        failure_from(&r->failure, &why);
        request_fail(r);
        return;
    }
    s->request = r;
    s->then = then;
    s->revision = revision;
    s->text = buf_slice(&s->own);
    s->conversion = (struct conversion){.from = from,
                                        .to = k,
                                        .objects = &s->text,
                                        .count = 1,
                                        .converted = &s->converted,
                                        .done = shown_converted,
                                        .data = s};
    r->ops++;
    conversion_start(r->api, &s->conversion);
}

static void answer_converted(struct api_request *r, struct slice object, int64_t revision)
{
    answer_object(r, r->converted_status, r->route.kind, object, revision);
}

void request_answer_object(struct api_request *r, int status, const struct kind *k, struct slice stored,
                           int64_t revision)
{
    struct buf own = {0};
    struct err why;
    if (convert_needs_webhook(k, stored)) {
        ASSERT(k == r->route.kind);
        r->converted_status = status;
        request_convert(r, k, stored, revision, answer_converted);
    } else if (!convert_reads(k)) {
        answer_object(r, status, k, stored, revision);
    } else if (convert_bytes(k, stored, &own, &why) == 0) {
        answer_object(r, status, k, buf_slice(&own), revision);
    } else {
        failure_from(&r->failure, &why);
        request_fail(r);
    }
    buf_release(&own);
}

static void answer_object(struct api_request *r, int status, const struct kind *k, struct slice stored, int64_t revision)
{
    struct buf json = {0}, out = {0};
    struct err why;
    int code = 0;
    if (revision == 0)
        buf_append_slice(&json, stored); /* a dry run's new object has none */
    if (code == 0 && revision != 0)
        code = splice_revision(stored, revision, &json, &why);
    if (code != 0) {
        failure_from(&r->failure, &why);
        request_fail(r);
    } else {
        struct buf *shown = r->accept.format == EVENT_JSON ? &json : &out;
        if (shown == &out)
            format_object(k, r->accept.format, buf_slice(&json), clock_wall_ms(&r->api->env->clock), true, &out);
        buf_append_char(shown, '\n');
        request_answer(r, status, "application/json", buf_slice(shown));
    }
    buf_release(&json);
    buf_release(&out);
}

void request_begin_stream(struct api_request *r, const char *content_type)
{
    struct headers h = {.count = 0, .gzip = r->gzip != NULL};
    counts_answered(r, 200);
    audit_started(r, 200);
    headers_make(r, content_type, &h);
    r->streaming = true;
    http_begin(r->x, 200, h.list, h.count);
    headers_release(&h);
}

void request_begin_relay(struct api_request *r, int status, const struct http_header *headers, size_t n)
{
    counts_answered(r, status);
    audit_started(r, status);
    flow_leave(r); /* what is left to do for it is little */
    r->streaming = true;
    http_begin(r->x, status, headers, n);
}

void request_begin_long(struct api_request *r, const char *content_type)
{
    if (wants_pretty(r, content_type))
        r->pretty = NEW(struct pretty);
    if (takes_gzip(r))
        r->gzip = gzip_new();
    request_begin_stream(r, content_type);
}

void request_write(struct api_request *r, struct slice piece, bool last)
{
    struct buf small = {0}, pretty = {0};
    if (r->pretty != NULL) {
        pretty_write(r->pretty, piece, &pretty);
        piece = buf_slice(&pretty);
    }
    if (r->gzip != NULL) {
        gzip_write(r->gzip, piece, last, &small);
        piece = buf_slice(&small);
    }
    flow_sends(r, piece.size);
    if (piece.size > 0) {
        struct bytes *chunk = bytes_new(piece);
        http_write(r->x, chunk);
        bytes_unref(chunk);
    }
    buf_release(&pretty);
    buf_release(&small);
}

void request_end_stream(struct api_request *r, bool clean)
{
    struct http_exchange *x = r->x;
    if (x == NULL)
        return;
    r->x = NULL;
    http_end(x, clean);
    settle(r);
}

int request_upgrade(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t)
{
    int rv = http_upgrade(r->x, headers, n, t);
    if (rv < 0)
        return rv;
    counts_answered(r, 101);
    audit_started(r, 101);
    r->x = NULL;
    settle(r);
    return 0;
}

int request_upgrade_to(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t,
                       struct http_exchange *next)
{
    struct http_exchange *x = r->x;
    next->data = r;
    next->gone = x->gone;
    next->drained = x->drained;
    int rv = http_upgrade(x, headers, n, t);
    if (rv < 0)
        return rv;
    counts_answered(r, 101);
    r->streaming = true;
    r->x = next;
    return 0;
}

bool request_query(const struct api_request *r, const char *name, struct buf *out)
{
    struct buf scratch = {0};
    struct slice value;
    bool found = http_query_get(r->x->request.query, name, &scratch, &value);
    buf_reset(out);
    buf_append(out, "", 0);
    if (found)
        buf_append_slice(out, value);
    buf_release(&scratch);
    return found;
}

int request_query_int(struct api_request *r, const char *name, int64_t fallback, int64_t *ret)
{
    struct buf text = {0};
    char *end = NULL;
    int code = 0;
    *ret = fallback;
    if (request_query(r, name, &text) && text.size > 0) {
        long long v = strtoll(text.data, &end, 10);
        if (*end != '\0' || text.size > 18)
            code = failure_set(&r->failure, ERR_BAD_REQUEST, "strconv.ParseInt: parsing \"%.100s\": invalid syntax",
                               text.data);
        else
            *ret = v;
    }
    buf_release(&text);
    return code;
}

int request_query_watch_timeout(struct api_request *r, uint64_t *ret_ms)
{
    int64_t seconds = 0;
    int code = request_query_int(r, "timeoutSeconds", 0, &seconds);
    *ret_ms = seconds > 0 ? (uint64_t)MIN(seconds, (int64_t)86400) * 1000
                          : WATCH_TIMEOUT_MIN_MS + random_below(&r->api->env->random, WATCH_TIMEOUT_SPREAD_MS);
    return code;
}

int request_query_revision(struct api_request *r, bool watch, int64_t *ret)
{
    struct buf text = {0};
    char *end = NULL;
    int code = 0;
    *ret = 0;
    if (request_query(r, "resourceVersion", &text) && text.size > 0) {
        long long v = strtoll(text.data, &end, 10);
        if (*end == '\0' && text.size <= 18 && text.data[0] >= '0' && text.data[0] <= '9') {
            *ret = v;
        } else if (watch) {
            check_fail_at(&r->failure.check, "resourceVersion", CHECK_INVALID, json_new_string(r->doc, buf_slice(&text)),
                          "strconv.ParseUint: parsing \"%.100s\": invalid syntax", text.data);
            code = failure_invalid_resource(&r->failure, r->route.kind, (struct slice){NULL, 0});
        } else {
            code =
                failure_set(&r->failure, ERR_BAD_REQUEST,
                            "invalid resource version: resourceVersion: Invalid value: \"%.100s\": strconv.ParseUint: "
                            "parsing \"%.100s\": invalid syntax",
                            text.data, text.data);
        }
    }
    buf_release(&text);
    return code;
}

static void op_over(struct deferred *d)
{
    struct store_op *op = container_of(d, struct store_op, over);
    struct apiserver *a = op->api;
    a->ops_open--;
    mem_free(op);
    if (a->closing)
        loop_defer(&a->env->loop, &a->finish);
}

static void op_done(struct store_call *call, int status, const struct err *why)
{
    struct store_op *op = container_of(call, struct store_op, call);
    struct apiserver *a = op->api;
    struct api_request *r = op->request;
    uint64_t now = clock_monotonic_ms(&a->env->clock);
    list_remove(&op->link);
    loop_defer(&a->env->loop, &op->over);
    metric_observe_ms(a->count.store_seconds, now - op->began_ms);
    if (status == 0)
        a->store_seen_ms = now;
    if (r == NULL) {
        if (!a->closing)
            op->own(a, call, status, why);
        return;
    }
    r->ops--;
    if (r->x != NULL)
        op->done(r, call, status, why);
    else
        settle(r);
}

void request_let_go(struct api_request *r)
{
    r->ops--;
    if (r->x == NULL)
        settle(r);
}

static struct store_op *op_new(struct apiserver *a)
{
    struct store_op *op = NEW(struct store_op);
    op->api = a;
    op->call.done = op_done;
    op->began_ms = clock_monotonic_ms(&a->env->clock);
    deferred_init(&op->over, op_over);
    list_push_back(&a->ops, &op->link);
    a->ops_open++;
    return op;
}

struct store_op *request_op(struct api_request *r,
                            void (*done)(struct api_request *, struct store_call *, int, const struct err *))
{
    struct store_op *op = op_new(r->api);
    op->request = r;
    op->done = done;
    r->ops++;
    return op;
}

struct store_op *own_op(struct apiserver *a,
                        void (*own)(struct apiserver *, struct store_call *, int, const struct err *))
{
    struct store_op *op = op_new(a);
    op->own = own;
    return op;
}

static void wait_done(struct cache_wait *w, int status)
{
    struct api_request *r = w->data;
    if (r->x != NULL)
        r->after_wait(r, status);
}

void request_wait(struct api_request *r, struct watch_cache *c, int64_t revision, uint64_t timeout_ms,
                  void (*after)(struct api_request *, int))
{
    r->after_wait = after;
    r->wait.done = wait_done;
    r->wait.data = r;
    watch_cache_wait(c, &r->wait, revision, timeout_ms);
}

void request_wait_fresh(struct api_request *r, struct watch_cache *c, void (*after)(struct api_request *, int))
{
    r->after_wait = after;
    r->wait.done = wait_done;
    r->wait.data = r;
    watch_cache_wait_fresh(c, &r->wait);
}

void store_key(const struct kind *k, struct slice namespace, struct slice name, struct buf *out)
{
    buf_reset(out);
    buf_append_str(out, "/registry/");
    buf_append_str(out, k->storage_prefix);
    buf_append_char(out, '/');
    if (k->namespaced) {
        buf_append_slice(out, namespace);
        buf_append_char(out, '/');
    }
    buf_append_slice(out, name);
}

void request_key(const struct api_request *r, struct slice name, struct buf *out)
{
    store_key(r->route.kind, r->route.namespace, name, out);
}

static int selector_too_long(struct api_request *r, const char *name, struct err *reterr)
{
    failure_limit(&r->failure, LIMIT_SELECTOR_BYTES);
    return err_set(reterr, ERR_BAD_REQUEST, "%s is longer than %d bytes", name, SELECTOR_BYTES_MAX);
}

int request_selection(struct api_request *r, struct selection *ret)
{
    struct selection s = {0};
    struct buf text = {0};
    struct err why;
    int code = 0;
    if (r->route.kind->namespaced)
        s.namespace = r->route.namespace;
    if (request_query(r, "labelSelector", &text) && text.size > SELECTOR_BYTES_MAX)
        code = selector_too_long(r, "labelSelector", &why);
    else
        code = selector_parse_labels(buf_slice(&text), &s.labels, &why);
    if (code == 0 && request_query(r, "fieldSelector", &text)) {
        code = text.size > SELECTOR_BYTES_MAX ? selector_too_long(r, "fieldSelector", &why)
                                              : selector_parse_fields(buf_slice(&text), &s.fields, &why);
    }
    if (code == 0)
        code = selection_check(&s, r->route.kind, &why);
    buf_release(&text);
    if (code != 0) {
        selection_release(&s);
        return failure_from(&r->failure, &why);
    }
    *ret = s;
    return 0;
}

void selection_release(struct selection *s)
{
    selector_release(&s->labels);
    selector_release(&s->fields);
}

static void on_gone(struct http_exchange *x)
{
    struct api_request *r = x->data;
    r->x = NULL;
    settle(r);
}

static void not_found_path(struct api_request *r)
{
    request_answer(r, 404, "text/plain; charset=utf-8", SLICE("404 page not found\n"));
}

void request_find_kind(struct api_request *r)
{
    struct route *route = &r->route;
    struct registry_entry *e =
        route->is_resource ? registry_find(r->api->registry, route->group, route->version, route->resource) : NULL;
    struct registry_entry *before = r->entry;
    r->entry = e == NULL ? NULL : registry_ref(e);
    route->sub = NULL;
    route_set_kind(route, e == NULL ? NULL : e->kind);
    registry_unref(before);
}

void request_set_kind(struct api_request *r, const struct kind *k)
{
    registry_unref(r->entry);
    r->entry = registry_ref(registry_of(r->api->registry, k));
    r->route.kind = k;
}

static bool verb_allowed(const struct route *r)
{
    if (r->sub != NULL && r->sub->connects == CONNECTS_PROXY && strcmp(r->verb, "options") == 0)
        return true;
    if (r->subresource.size > 0)
        return r->sub != NULL && kinds_has_verb(r->sub->verbs, r->verb);
    return kinds_has_verb(r->kind->verbs, r->verb);
}

/* POST to a name and the like: the path exists, the verb does not. */
static bool shape_fits(const struct route *r)
{
    bool named = r->name.size > 0;
    if (strcmp(r->verb, "create") == 0)
        return named == (r->subresource.size > 0);
    if (strcmp(r->verb, "update") == 0 || strcmp(r->verb, "patch") == 0)
        return named;
    return true;
}

/* A list that leaves out what cannot be decrypted would say that it is gone. */
static bool lacks_some(const struct api_request *r)
{
    bool many = strcmp(r->route.verb, "list") == 0 || strcmp(r->route.verb, "watch") == 0 ||
                strcmp(r->route.verb, "deletecollection") == 0;
    return many && vault_misses(r->api->vault, kinds_stored(r->route.kind)->storage_prefix);
}

/* Kinds whose requests are not reads and writes of what is stored, nor reviews. */
void api_set_begins(struct registry *registry)
{
    static const struct {
        const struct kind *kind;
        void (*begin)(struct api_request *r);
    } begins[] = {{&kind_binding, write_begin},
                  {&kind_componentstatus, components_begin},
                  {&kind_nodemetrics, usages_begin},
                  {&kind_podmetrics, usages_begin}};
    for (size_t i = 0; i < ARRAY_LEN(begins); i++)
        registry_of(registry, begins[i].kind)->begin = begins[i].begin;
}

/* About an object that is stored, as who may get it asks. */
static void explain(struct api_request *r)
{
    const struct route *route = &r->route;
    if (strcmp(route->verb, "get") != 0 || route->sub != NULL || route->kind->never_stored || r->entry->begin != NULL) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
    } else if (route->about == ABOUT_BLOCKERS) {
        blockers_begin(r);
    } else if (route->about == ABOUT_DECISION) {
        decision_begin(r);
    } else {
        changes_begin(r);
    }
}

static void resource_request(struct api_request *r)
{
    struct route *route = &r->route;
    bool hidden = r->entry != NULL && r->entry->hidden && !slice_is(r->user.name, SELF_USER);
    bool known =
        route->kind != NULL && !hidden && *route->kind->plural != '\0' && (route->subresource.size == 0 || route->sub != NULL) &&
        (!route->nested || route->kind->namespaced) &&
        (route->name.size == 0 || route->namespace.size > 0 || !route->kind->namespaced);
    bool defined = route->kind == NULL || r->entry->custom != NULL; /* and may have changed meanwhile */
    if (!known && defined && definitions_may_have(r, resource_request))
        return;
    if (!known && !registry_serves(r->api->registry, route->group, route->version)) {
        not_found_path(r);
        return;
    }
    if (!known) {
        failure_generic(&r->failure, ERR_NOT_FOUND);
        request_fail(r);
        return;
    }
    if (route->about != ABOUT_NOTHING) {
        explain(r);
        return;
    }
    if (!verb_allowed(route) || !shape_fits(route) ||
        (route->kind->namespaced && route->namespace.size == 0 && strcmp(route->verb, "list") != 0 &&
         strcmp(route->verb, "watch") != 0)) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
        return;
    }
    if (lacks_some(r)) {
        request_fail_with(r, ERR_INTERNAL, "Internal error occurred: no key here opens some of the stored %s", route->kind->plural);
        return;
    }
    if (r->entry->ending && strcmp(route->verb, "create") == 0) {
        request_fail_with(r, ERR_METHOD, "create not allowed while custom resource definition is terminating");
        return;
    }
    bool reads =
        strcmp(route->verb, "get") == 0 || strcmp(route->verb, "list") == 0 || strcmp(route->verb, "watch") == 0;
    if (route->sub != NULL && strcmp(route->sub->name, "log") == 0)
        log_begin(r);
    else if (route->sub != NULL && route->sub->connects == CONNECTS_PROXY)
        admit_connection(r, proxy_begin);
    else if (route->sub != NULL && route->sub->connects == CONNECTS_NODE)
        admit_connection(r, connect_begin);
    else if (route->sub != NULL && strcmp(route->sub->name, "token") == 0)
        token_begin(r);
    else if (r->entry->begin != NULL)
        r->entry->begin(r);
    else if (!reads && route->kind->never_stored)
        review_begin(r);
    else if (!reads)
        write_begin(r);
    else if (strcmp(route->verb, "get") == 0)
        read_get(r);
    else if (strcmp(route->verb, "list") == 0)
        read_list(r);
    else
        watch_begin(r);
}

/* Reviews and tokens are answers to a question, not objects with columns. */
static bool has_rows(const struct route *r)
{
    bool question = r->kind != NULL && r->kind->never_stored && strcmp(r->verb, "create") == 0;
    return !question && (r->sub == NULL || strcmp(r->sub->name, "token") != 0);
}

static int negotiate(struct api_request *r)
{
    const struct http_request *q = &r->x->request;
    struct buf include = {0};
    (void)request_query(r, "includeObject", &include); /* absent is empty */
    /* Logs are text whatever the client would like, and a connection is no document. */
    bool any = r->route.sub != NULL && (r->route.sub->connects || strcmp(r->route.sub->name, "log") == 0);
    int code = any || !r->route.is_resource ? 0
                                            : accept_parse(http_header_get(q->headers, q->header_count, "Accept"),
                                                           buf_slice(&include), has_rows(&r->route), &r->accept,
                                                           &r->failure);
    if (r->pod_network) /* a Table or metadata would show more */
        r->accept = (struct accepted){.format = EVENT_POD_NETWORK};
    buf_release(&include);
    return code;
}

void request_fail_crowded(struct api_request *r, enum limit which)
{
    failure_limit(&r->failure, which);
    r->failure.retry_after_seconds = 1;
    request_fail_with(r, ERR_BUSY, "Too many requests, please try again later.");
}

static void members_begin(struct api_request *r)
{
    if (strcmp(r->route.verb, "list") != 0) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
    } else if (!authorizer_may_read(&r->api->authorizer, &r->user, "list", &kind_componentstatus, SLICE(""), SLICE(""))) {
        /* The request was authorized for the name in its field selector, but the response has all members. */
        request_fail_with(r, ERR_FORBIDDEN, "the members are shown only to users who may list all componentstatuses");
    } else {
        components_begin(r);
    }
}

static void discover(struct api_request *r)
{
    if (!ui_answer(r) && !discovery_answer(r))
        not_found_path(r);
}

static bool is_read(const struct http_request *q) { return slice_is(q->method, "GET") || slice_is(q->method, "HEAD"); }

static void serve(struct api_request *r)
{
    const struct extension *e = slice_is(r->user.name, SELF_USER) ? NULL : extensions_find(r->api, r->x->request.path);
    if (r->head_only && !is_read(&r->x->request)) /* it was allowed only after its body had been dropped */
        request_fail_crowded(r, LIMIT_BODY_SHARE);
    else if (e != NULL)
        extension_begin(r, e);
    else if (negotiate(r) != 0)
        request_fail(r);
    else if (r->route.about == ABOUT_ALL)
        metadata_begin(r);
    else if (r->route.about == ABOUT_MEMBERS)
        members_begin(r);
    else if (r->route.is_resource)
        resource_request(r);
    else if (!definitions_may_have(r, discover))
        discover(r);
}

static int may(struct api_request *r, bool *ret_unsure)
{
    struct ruling ruling = {.brief = r->audit == NULL};
    int code = authorize(&r->api->authorizer, &r->user, &r->route, &r->x->request, &ruling, &r->failure);
    *ret_unsure = ruling.unsure;
    r->pod_network = ruling.pod_network;
    audit_decided(r, code == 0, buf_slice(&ruling.reason));
    ruling_release(&ruling);
    return code;
}

static void may_at_last(struct api_request *r, int status)
{
    bool unsure;
    if (status != 0)
        request_fail_wait(r, status);
    else if (may(r, &unsure) != 0)
        request_fail(r);
    else
        serve(r);
}

/* A node hears of its new pod through one replica and may ask another one for what the pod uses: nobody is refused
 * because our cache is behind. */
static void decide(struct api_request *r)
{
    bool unsure = false;
    r->excused_ms = clock_monotonic_ms(&r->api->env->clock) - r->began_ms;
    if (may(r, &unsure) == 0) {
        serve(r);
    } else if (unsure) {
        failure_release(&r->failure);
        request_wait_fresh(r, r->api->caches[kinds_index(&kind_pod)], may_at_last);
    } else {
        request_fail(r);
    }
}

static struct share_holder holder_of(const struct api_request *r, bool authenticated)
{
    return authenticated ? share_holder_of(&r->user)
                         : (struct share_holder){SLICE(SHARE_PENDING_NAME), SHARE_PENDING_PERCENT};
}

static bool take_share(struct api_request *r, bool authenticated)
{
    const struct share_holder h = holder_of(r, authenticated);
    const bool exempt = authenticated && share_exempts(&r->route, r->x->request.path);
    struct fair_pool *pool = flow_lasts(&r->route) ? &r->api->node_stream_shares : &r->api->request_shares;
    return fair_take(pool, h.name, exempt ? FAIR_EXEMPT : h.percent, &r->share);
}

static void admit(struct api_request *r)
{
    int code = authn_request(r);
    const bool authenticated = code == 0;
    if (code == 0 || r->asked.missing == NULL)
        audit_received(r);
    if (code == 0 && (code = impersonate(r)) == 0)
        audit_acts_as(r);
    if ((code == 0 || r->asked.missing != NULL) && !take_share(r, authenticated)) {
        failure_release(&r->failure);
        request_fail_crowded(r, flow_lasts(&r->route) ? LIMIT_NODE_STREAMS : LIMIT_REQUESTS);
    } else if (code == 0) {
        flow_enter(r, decide);
    } else {
        request_fail(r);
    }
}

/* Nothing was done yet: whoever refuses has only looked. */
static void begin_again(struct answer_wait *w)
{
    struct api_request *r = container_of(w, struct api_request, answer_wait);
    ASSERT(r->ops == 0);
    strict_release(&r->strict);
    strict_release(&r->notes);
    write_free(r->write);
    r->write = NULL;
    r->asked.missing = NULL;
    route_parse(&r->x->request, &r->route);
    request_find_kind(r);
    admit(r);
}

bool request_decides_again(struct api_request *r)
{
    if (r->x == NULL || r->api->closing || r->asked.missing == NULL)
        return false;
    failure_release(&r->failure);
    r->answer_wait.done = begin_again;
    answer_wait(r->asked.missing, &r->answer_wait);
    return true;
}

/* An anonymous caller's body is read only for a write that RBAC grants to everybody. */
static enum http_caller_trust anonymous_trust(struct api_request *r)
{
    bool unsure;
    if (is_read(&r->x->request))
        return HTTP_CALLER_REFUSED;
    route_parse(&r->x->request, &r->route);
    if (may(r, &unsure) == 0)
        return HTTP_CALLER_ANONYMOUS;
    return r->asked.missing != NULL ? HTTP_CALLER_PENDING : HTTP_CALLER_REFUSED;
}

void api_identify(struct apiserver *a, const struct http_request *head, struct http_caller *ret)
{
    struct http_exchange x = {.request = *head};
    struct api_request r = {.api = a, .x = &x, .doc = json_doc_new()};
    const int code = a->closing ? ERR_UNAVAILABLE : authn_request(&r);
    if (code != 0)
        ret->trust = r.asked.missing != NULL ? HTTP_CALLER_PENDING : HTTP_CALLER_REFUSED;
    else
        ret->trust = slice_is(r.user.name, "system:anonymous") ? anonymous_trust(&r) : HTTP_CALLER_AUTHENTICATED;
    const struct share_holder h = holder_of(&r, code == 0 && ret->trust != HTTP_CALLER_PENDING);
    ret->percent = h.percent;
    (void)snprintf(ret->name, sizeof ret->name, "%.*s", SLICE_ARGS(h.name)); /* longer names share by their prefix */
    failure_release(&r.failure);
    asked_release(&r.asked);
    browser_token_release(&r.browser_token);
    json_doc_free(r.doc);
}

static void handle(struct apiserver *a, struct http_exchange *x, bool head_only)
{
    struct api_request *r = NEW(struct api_request);
    r->head_only = head_only;
    r->api = a;
    r->x = x;
    /* A pool's block is large, and a watch keeps its document for as long as it lasts. */
    r->doc = x->request.body.size > 0 ? json_doc_new_in(&a->blocks) : json_doc_new();
    r->began_ms = clock_monotonic_ms(&a->env->clock);
    deferred_init(&r->over, request_release);
    list_init(&r->answer_wait.link);
    list_push_back(&a->requests, &r->link);
    a->request_count++;
    x->data = r;
    x->gone = on_gone;
    route_parse(&x->request, &r->route);
    request_find_kind(r);
    if (a->closing)
        request_fail_with(r, ERR_UNAVAILABLE, "the apiserver is shutting down");
    else
        admit(r);
}

void api_handle(struct apiserver *a, struct http_exchange *x) { handle(a, x, false); }
void api_handle_head(struct apiserver *a, struct http_exchange *x) { handle(a, x, true); }
