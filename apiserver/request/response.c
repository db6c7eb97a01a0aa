/* Builds the headers and the body of a response, and hands it to the exchange. */
#include "common/base.h"

#include "apiserver/request/damaged.h"
#include "apiserver/request/encrypted.h"
#include "apiserver/request/protobuf.h"
#include "apiserver/request/request.h"
#include "common/encoding/gzip.h"
#include "common/encoding/utf8.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define GZIP_BYTES_A_WEIGHT 8   /* compressing so much noise has the weight 1 (job.h) */
#define AUDIT_ID_BYTES_MAX 1024 /* that is echoed: a response's head is in nobody's share */
#define HEADERS_MAX (20 + WARNINGS_MAX)
_Static_assert(STRICT_ERRORS_MAX == WARNINGS_MAX, "every note must fit into a Warning header");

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

/* Truncates to at most `max` bytes, at a character boundary. */
static struct slice cut_text(struct slice text, size_t max) { return slice_of(text.data, utf8_cut(text, max)); }

static size_t texts_take(const struct strict *s, const char **texts, size_t n)
{
    for (size_t i = 0; i < s->count && n < WARNINGS_MAX; i++)
        texts[n++] = s->texts[i];
    return n;
}

/* If the warnings are too long, each is truncated and those beyond the limit are dropped, so that clients accept the
 * headers. */
static void warnings_make(struct api_request *r, struct headers *h)
{
    const char *texts[WARNINGS_MAX];
    size_t bytes = 0, sent = 0, unread = r->warn ? r->strict.count + r->strict.dropped : 0;
    size_t n = texts_take(&r->notes, texts, unread > 0 ? texts_take(&r->strict, texts, 0) : 0);
    for (size_t i = 0; i < n; i++)
        bytes += strlen(texts[i]);
    bool cuts = bytes > WARNINGS_BYTES_MAX;
    for (bytes = 0; sent < n && (!cuts || bytes < WARNINGS_BYTES_MAX); sent++) {
        struct slice text = slice_str(texts[sent]);
        if (cuts)
            text = cut_text(text, WARNING_CUT_BYTES);
        bytes += text.size;
        buf_append_str(&h->warnings[sent], "299 - ");
        json_print_string(text, &h->warnings[sent]);
        header_add(h, "Warning", buf_slice(&h->warnings[sent]));
    }
    if (sent < unread + r->notes.count + r->notes.dropped)
        limit_hit(&r->api->count.limits, LIMIT_WARNINGS);
}

static void headers_make(struct api_request *r, const char *content_type, struct headers *h)
{
    struct slice audit = http_header_get(r->x->request.headers, r->x->request.header_count, "Audit-Id");
    struct response_ids ids;
    r->api->hooks->ids(r, &ids);
    random_uuid(&r->api->env->random, h->audit);
    if (ids.audit != NULL)
        audit = slice_str(ids.audit);
    header_add(h, "Audit-Id", audit.size > 0 && audit.size <= AUDIT_ID_BYTES_MAX ? audit : slice_str(h->audit));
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
    if (ids.flow_schema != NULL)
        header_add(h, "X-Kubernetes-Pf-Flowschema-Uid", slice_str(ids.flow_schema));
    if (ids.priority_level != NULL)
        header_add(h, "X-Kubernetes-Pf-Prioritylevel-Uid", slice_str(ids.priority_level));
    if (r->route.kind != NULL && r->route.kind->deprecated != NULL && r->route.about != ABOUT_MEMBERS) {
        buf_append_str(&h->deprecated, "299 - ");
        json_print_string(slice_str(r->route.kind->deprecated), &h->deprecated);
        header_add(h, "Warning", buf_slice(&h->deprecated));
    }
    /* The client's next connection may reach another server. Health checks are meant for this one. */
    if (r->api->store_lost && (r->route.is_resource || r->route.about == ABOUT_ALL))
        header_add(h, "Connection", SLICE("close"));
    warnings_make(r, h);
}

static void headers_release(struct headers *h)
{
    for (size_t i = 0; i < WARNINGS_MAX; i++)
        buf_release(&h->warnings[i]);
    buf_release(&h->deprecated);
}

/* "q=0" and "q=0.000" reject a coding. */
static bool weighs_nothing(struct slice weight)
{
    bool zero = slice_has_prefix(weight, SLICE("q="));
    for (size_t i = 2; zero && i < weight.size; i++)
        zero = weight.data[i] == '0' || weight.data[i] == '.';
    return zero;
}

/* Does the client accept gzip (RFC 9110, section 12.5.3)? */
bool request_takes_gzip(const struct api_request *r)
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

/* The parameter `pretty` decides. Without it, JSON is indented for browsers, curl, Wget and the /keelson.io
 * endpoints. */
static bool wants_pretty(const struct api_request *r, const char *content_type)
{
    static const char *const yes[] = {"1", "t", "T", "true", "TRUE", "True"}, *const people[] = {"curl", "Wget",
                                                                                                 "Mozilla/5.0"};
    struct slice agent = http_header_get(r->x->request.headers, r->x->request.header_count, "User-Agent");
    SCOPED(buf_release) struct buf text = {0};
    bool given = request_query(r, "pretty", &text) && text.size > 0;
    bool wanted = !given && r->route.about != ABOUT_NOTHING;
    for (size_t i = 0; given && i < ARRAY_LEN(yes); i++)
        wanted |= slice_is(buf_slice(&text), yes[i]);
    for (size_t i = 0; !given && i < ARRAY_LEN(people); i++)
        wanted |= slice_has_prefix(agent, slice_str(people[i]));
    return wanted && slice_has_prefix(slice_str(content_type), SLICE("application/json"));
}

/* What happens to a whole body. */
struct encoding {
    bool protobuf, pretty, gzip;
};

/* Clears in `e` what does not apply after all. The result is `body`, or is in `out`. */
static struct slice encode(struct encoding *e, struct slice body, struct buf *out)
{
    e->protobuf = e->protobuf && protobuf_response(body, out);
    if (!e->protobuf && e->pretty)
        pretty_write(&(struct pretty){.depth = 0}, body, out);
    if (e->protobuf || e->pretty)
        body = buf_slice(out);
    e->gzip = e->gzip && body.size >= GZIP_BYTES_MIN;
    if (!e->gzip)
        return body;
    struct buf small = {0};
    struct gzip *g = gzip_new();
    gzip_write(g, body, true, &small);
    gzip_free(g);
    buf_release(out);
    *out = small;
    return buf_slice(out);
}

static bool changes_body(const struct encoding *e) { return e->protobuf || e->pretty || e->gzip; }

static size_t weight_of(const struct encoding *e, size_t bytes)
{
    return (e->protobuf ? bytes / PROTOBUF_BYTES_A_WEIGHT : 0) + (e->pretty ? bytes / 4 : 0) +
           (e->gzip && bytes >= GZIP_BYTES_MIN ? bytes / GZIP_BYTES_A_WEIGHT : 0);
}

static void send_whole(struct api_request *r, int status, const char *content_type, const struct encoding *e,
                       struct slice body, struct bytes *shared)
{
    struct headers h = {.count = 0, .gzip = e->gzip};
    headers_make(r, e->protobuf ? PROTOBUF_TYPE : content_type, &h);
    if (r->failure.retry_after_seconds > 0) {
        (void)snprintf(h.retry, sizeof h.retry, "%d", r->failure.retry_after_seconds); /* fits */
        header_add(&h, "Retry-After", slice_str(h.retry));
    }
    struct http_exchange *x = r->x;
    r->x = NULL;
    http_respond(x, status, h.list, h.count, body, shared);
    headers_release(&h);
    request_settle(r);
}

/* A response that waits for its confirmation, or that a job encodes. */
struct reply {
    int status;
    char *content_type;
    struct encoding encoding;
    struct bytes *body;
    struct bytes *encoded; /* shared with the connection, so that the loop copies nothing; NULL: `body` is sent */
};

static void reply_encode(struct api_request *r, void *data)
{
    struct reply *p = data;
    SCOPED(buf_release) struct buf out = {0};
    (void)r;
    const struct slice encoded = encode(&p->encoding, bytes_slice(p->body), &out);
    if (changes_body(&p->encoding))
        p->encoded = bytes_new(encoded);
}

static void reply_send(struct api_request *r, void *data)
{
    const struct reply *p = data;
    struct bytes *sent = p->encoded != NULL ? p->encoded : p->body;
    send_whole(r, p->status, p->content_type, &p->encoding, bytes_slice(sent), sent);
}

static void reply_free(void *data)
{
    struct reply *p = data;
    mem_free(p->content_type);
    bytes_unref(p->body);
    bytes_unref(p->encoded);
    mem_free(p);
}

static struct reply *reply_new(int status, const char *content_type, struct slice body, struct bytes *shared)
{
    struct reply *p = NEW(struct reply);
    *p = (struct reply){.status = status,
                        .content_type = mem_strdup(content_type),
                        .body = shared != NULL ? bytes_ref(shared) : bytes_new(body)};
    return p;
}

static void respond_now(struct api_request *r, int status, const char *content_type, struct slice body,
                        struct bytes *shared)
{
    static const struct job_ops ops = {.run = reply_encode, .done = reply_send, .release = reply_free};
    counts_responded(r, status);
    r->api->hooks->responded(r, status, body);
    struct encoding e = {.protobuf = r->accept.protobuf && strcmp(content_type, "application/json") == 0,
                         .pretty = wants_pretty(r, content_type),
                         .gzip = request_takes_gzip(r)};
    const size_t weight = weight_of(&e, body.size);
    if (r->cache.location == NULL && request_wants_job(r, weight)) { /* a location is only borrowed */
        struct reply *p = reply_new(status, content_type, body, shared);
        p->encoding = e;
        request_lend(r, &ops, p, weight);
        return;
    }
    SCOPED(buf_release) struct buf out = {0};
    body = encode(&e, body, &out);
    send_whole(r, status, content_type, &e, body, changes_body(&e) ? NULL : shared);
}

void request_drop_held(struct api_request *r)
{
    if (r->held != NULL)
        reply_free(r->held);
    r->held = NULL;
}

static void respond_held(struct api_request *r)
{
    const struct reply *p = r->held;
    respond_now(r, p->status, p->content_type, bytes_slice(p->body), p->body);
}

/* No response rests on a cache that lags or is not loaded, or on a pending webhook, except one that tells the client
 * to try again. */
static void response(struct api_request *r, int status, const char *content_type, struct slice body,
                     struct bytes *shared)
{
    if (r->x == NULL)
        return;
    const bool is_sure = r->is_final || status == 429 || status == 503;
    if (!is_sure && r->held == NULL && r->ops == 0 && request_decides_again(r))
        return;
    if (is_sure || (r->held == NULL && request_is_confirmed(r))) {
        respond_now(r, status, content_type, body, shared);
    } else if (r->held == NULL) {
        if (r->cache.location != NULL) /* it is only borrowed */
            r->cache.location = arena_strdup(&r->basis.memory, slice_str(r->cache.location));
        r->held = reply_new(status, content_type, body, shared);
        watch_cache_wait_cancel(&r->wait);
        request_confirm(r, respond_held);
    }
}

void request_answer(struct api_request *r, int status, const char *content_type, struct slice body)
{
    response(r, status, content_type, body, NULL);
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

static void set_etag(struct api_request *r, const char *content_type, uint64_t hash)
{
    hash += wants_pretty(r, content_type) ? 1 : 0; /* a different body needs a different tag */
    (void)snprintf(r->cache.etag, sizeof r->cache.etag, "\"%016" PRIX64 "\"", hash); /* fits */
}

bool request_answer_if_unchanged(struct api_request *r, const char *content_type, uint64_t hash)
{
    set_etag(r, content_type, hash);
    if (!has_etag(r)) {
        r->cache.etag[0] = '\0';
        return false;
    }
    request_answer(r, 304, content_type, SLICE(""));
    return true;
}

static void answer_tagged(struct api_request *r, const char *content_type, struct slice body, struct bytes *shared,
                          uint64_t hash)
{
    set_etag(r, content_type, hash);
    if (has_etag(r))
        request_answer(r, 304, content_type, SLICE(""));
    else
        response(r, 200, content_type, body, shared);
}

void request_answer_tagged(struct api_request *r, const char *content_type, struct slice body, uint64_t hash)
{
    answer_tagged(r, content_type, body, NULL, hash);
}

void request_answer_tagged_bytes(struct api_request *r, const char *content_type, struct bytes *body, uint64_t hash)
{
    answer_tagged(r, content_type, bytes_slice(body), body, hash);
}

void request_answer_bytes(struct api_request *r, int status, struct bytes *json)
{
    response(r, status, "application/json", bytes_slice(json), json);
}

void request_fail(struct api_request *r)
{
    struct buf body = {0};
    if ((r->failure.code == ERR_FORBIDDEN || r->failure.code == ERR_UNAUTHORIZED) && request_decides_again(r))
        return;
    limit_hit(&r->api->count.limits, r->failure.limit);
    strict_release(&r->notes); /* the others are about a write that did not happen */
    r->notes = r->advice;
    r->advice = (struct strict){.count = 0};
    status_failure(&r->failure, &body);
    request_answer(r, err_http(r->failure.code), "application/json", buf_slice(&body));
    buf_release(&body);
}

void request_advise(struct api_request *r, struct slice text)
{
    strict_note(&r->notes, mem_slice_dup(text));
    strict_note(&r->advice, mem_slice_dup(text));
}

int request_fail_with(struct api_request *r, int code, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args); /* truncates a longer text */
    va_end(args);
    failure_set(&r->failure, code, "%s", text);
    request_fail(r);
    return code;
}

int request_forbid(struct api_request *r, struct slice name, const char *format, ...)
{
    char why[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, sizeof why, format, args); /* truncates a longer text */
    va_end(args);
    return failure_forbidden(&r->failure, r->route.kind, name, "%s", why);
}

/* A write whose outcome is unknown must not carry Retry-After: the client would repeat it. */
void request_fail_store(struct api_request *r, int status, const struct err *why)
{
    switch (status) {
    case ERR_COMPACTED: status = ERR_EXPIRED; break;
    case ERR_CANCELED: status = ERR_UNAVAILABLE; break;
    default: break;
    }
    r->is_final = true; /* a write may have happened */
    failure_set(&r->failure, status, "the store request failed: %s", why == NULL ? err_text(status) : why->message);
    request_fail(r);
}

bool request_found(struct api_request *r, const struct store_call *call, int status, const struct err *why,
                   struct slice name)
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
    struct kv *kv = &call->range.kvs[0];
    if (encrypted_defers(r, kv))
        return false;
    if (damaged_check(r, kv->key, kv->mod_revision, &kv->value) == 0)
        return true;
    request_fail(r);
    return false;
}

void request_fail_wait(struct api_request *r, int status)
{
    const struct err *why = r->entry == NULL || r->entry->cache == NULL ? NULL : watch_cache_trouble(r->entry->cache);
    if (status == ERR_INTERNAL) {
        encrypted_fail_wait(r);
        return;
    }
    if (why != NULL) {
        request_fail_with(r, ERR_UNEXPLAINED, "%s", why->message);
        return;
    }
    if (status == ERR_TIMEOUT)
        failure_limit(&r->failure, LIMIT_FRESH_WAIT);
    request_fail_with(r, ERR_UNAVAILABLE, "the store does not respond: %s", err_text(status));
}

void request_fail_too_new(struct api_request *r, int64_t wanted, int64_t have)
{
    failure_too_new(&r->failure, wanted, have);
    request_fail(r);
}

void request_begin_stream(struct api_request *r, const char *content_type)
{
    request_begin_coded(r, content_type, r->gzip != NULL);
}

void request_begin_coded(struct api_request *r, const char *content_type, bool is_gzip)
{
    struct headers h = {.count = 0, .gzip = is_gzip};
    counts_responded(r, 200);
    r->api->hooks->stream_began(r, 200);
    headers_make(r, content_type, &h);
    r->streaming = true;
    basis_release(&r->basis); /* a watch lasts long */
    http_begin(r->x, 200, h.list, h.count);
    headers_release(&h);
}

void request_begin_relay(struct api_request *r, int status, const struct http_header *headers, size_t n)
{
    counts_responded(r, status);
    r->api->hooks->stream_began(r, status);
    r->api->hooks->release_seats(r); /* relaying costs little */
    r->streaming = true;
    http_begin(r->x, status, headers, n);
}

void request_begin_long(struct api_request *r, const char *content_type)
{
    if (wants_pretty(r, content_type))
        r->pretty = NEW(struct pretty);
    if (request_takes_gzip(r))
        r->gzip = gzip_new();
    request_begin_stream(r, content_type);
}

size_t request_encoding_weight(const struct api_request *r, size_t bytes)
{
    return (r->pretty != NULL ? bytes / 4 : 0) + (r->gzip != NULL ? bytes / GZIP_BYTES_A_WEIGHT : 0);
}

static void replace(struct buf *b, struct buf by)
{
    buf_release(b);
    *b = by;
}

void request_encode(struct api_request *r, struct slice piece, bool last, struct buf *out)
{
    struct buf small = {0}, pretty = {0};
    if (r->pretty != NULL) {
        pretty_write(r->pretty, piece, &pretty);
        replace(out, pretty);
        piece = buf_slice(out);
    }
    if (r->gzip != NULL) {
        gzip_write(r->gzip, piece, last, &small);
        replace(out, small);
    }
}

void request_write(struct api_request *r, struct slice encoded)
{
    r->api->hooks->stream_wrote(r, encoded.size);
    if (encoded.size > 0) {
        struct bytes *chunk = bytes_new(encoded);
        http_write(r->x, chunk);
        bytes_unref(chunk);
    }
}

void request_abort(struct api_request *r)
{
    if (r->x == NULL)
        return;
    failure_release(&r->failure);
    if (r->streaming)
        request_end_stream(r, false);
    else
        request_fail_with(r, ERR_UNAVAILABLE, "the apiserver is shutting down");
}

void request_end_stream(struct api_request *r, bool clean)
{
    struct http_exchange *x = r->x;
    if (x == NULL)
        return;
    r->x = NULL;
    http_end(x, clean);
    request_settle(r);
}

int request_upgrade(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t)
{
    int rv = http_upgrade(r->x, headers, n, t);
    if (rv < 0)
        return rv;
    counts_responded(r, 101);
    r->api->hooks->stream_began(r, 101);
    r->x = NULL;
    request_settle(r);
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
    counts_responded(r, 101);
    r->streaming = true;
    r->x = next;
    return 0;
}

void request_fail_crowded(struct api_request *r, enum limit which)
{
    failure_limit(&r->failure, which);
    r->failure.retry_after_seconds = 1;
    request_fail_with(r, ERR_BUSY, "Too many requests, please try again later.");
}

bool request_decides_again(struct api_request *r)
{
    if (r->x == NULL || r->api->closing || r->asked.missing == NULL || r->asked.missing->here)
        return false;
    failure_release(&r->failure);
    watch_cache_wait_cancel(&r->wait);
    r->answer_wait.done = r->api->hooks->restart;
    answer_wait(r->asked.missing, &r->answer_wait);
    return true;
}
