/* Parses HTTP/1.1 requests with llhttp; see http1.h. */
#include "common/base.h"

#include "common/http/http1.h"
#include "common/mem.h"

#include <llhttp.h>
#include <strings.h>

#define HEADERS_STEP 16
#define HEAD_TIMES_READ 4 /* an oversized head is read up to this multiple of the limit */
#define BODY_KEPT_BYTES (16 * 1024)

struct reader {
    llhttp_t parser;
    struct http1 *h;
    struct http1_limits limits;
    struct buf texts; /* the strings of the head, one after the other: target, names and values */
    struct http_header *headers;
    size_t header_capacity;
    bool in_body, whole;
    enum http1_event why; /* set by the callback that stopped the parser */
};

/* --- llhttp's callbacks --- */

static int on_begin(llhttp_t *parser)
{
    struct reader *r = parser->data;
    struct buf body = r->h->request.body;
    buf_reset(&body);
    buf_reset(&r->texts);
    r->h->request = (struct http1_request){.headers = r->headers, .body = body};
    r->h->begun = true;
    r->in_body = r->whole = false;
    if (r->header_capacity > 0)
        r->headers[0] = (struct http_header){.name = {0}};
    return 0;
}

static size_t head_bytes(const struct reader *r) { return r->h->request.line_bytes + r->h->request.header_bytes; }

static bool keep_text(struct reader *r, size_t *bytes, const char *at, size_t size)
{
    *bytes += size;
    if (head_bytes(r) > r->limits.head_bytes)
        return false;
    buf_append(&r->texts, at, size);
    return true;
}

static int end_with(struct reader *r, enum http1_event why)
{
    r->why = why;
    return HPE_USER;
}

static int go_on(struct reader *r)
{
    return head_bytes(r) > HEAD_TIMES_READ * r->limits.head_bytes ? end_with(r, HTTP1_HEAD_TOO_LARGE) : HPE_OK;
}

static int on_target(llhttp_t *parser, const char *at, size_t size)
{
    struct reader *r = parser->data;
    if (keep_text(r, &r->h->request.line_bytes, at, size))
        r->h->request.target.size += size;
    return go_on(r);
}

static int on_name(llhttp_t *parser, const char *at, size_t size)
{
    struct reader *r = parser->data;
    struct http1_request *q = &r->h->request;
    if (r->in_body) /* trailers are ignored */
        return 0;
    q->too_many_headers = q->too_many_headers || q->header_count == r->limits.headers;
    if (q->header_count == r->header_capacity && !q->too_many_headers) {
        const size_t more = MAX(r->header_capacity / 2, (size_t)HEADERS_STEP);
        r->header_capacity += more;
        q->headers = r->headers = mem_realloc(r->headers, r->header_capacity * sizeof r->headers[0]);
        memset(r->headers + q->header_count, 0, more * sizeof r->headers[0]);
    }
    if (keep_text(r, &q->header_bytes, at, size) && !q->too_many_headers)
        r->headers[q->header_count].name.size += size;
    return go_on(r);
}

static int on_value(llhttp_t *parser, const char *at, size_t size)
{
    struct reader *r = parser->data;
    struct http1_request *q = &r->h->request;
    if (r->in_body)
        return 0;
    if (keep_text(r, &q->header_bytes, at, size) && !q->too_many_headers)
        r->headers[q->header_count].value.size += size;
    return go_on(r);
}

static int on_header_end(llhttp_t *parser)
{
    struct reader *r = parser->data;
    struct http1_request *q = &r->h->request;
    if (r->in_body)
        return 0;
    q->header_bytes += strlen(": \r\n");
    q->header_count += !q->too_many_headers;
    if (q->header_count < r->header_capacity)
        r->headers[q->header_count] = (struct http_header){.name = {0}};
    return 0;
}

/* Called when `texts` can no longer move. */
static void point_at_texts(struct reader *r)
{
    struct http1_request *q = &r->h->request;
    const char *at = r->texts.data;
    q->target.data = at;
    at += q->target.size;
    for (size_t i = 0; i < q->header_count; i++) {
        struct http_header *one = &r->headers[i];
        one->name.data = at;
        one->value.data = at + one->name.size;
        at = one->value.data + one->value.size;
        one->value = slice_trim(one->value);
    }
}

/* Refuses ambiguous framing. A proxy in front may have chosen the other length, which allows request smuggling (RFC
 * 9112, section 6.3). llhttp refuses most such requests itself. */
static bool read_framing(struct http1_request *q)
{
    unsigned ways = 0;
    for (size_t i = 0; i < q->header_count; i++) {
        const struct http_header *one = &q->headers[i];
        const bool length = http_header_is(one, "Content-Length"), coding = http_header_is(one, "Transfer-Encoding");
        if (!length && !coding)
            continue;
        if (coding &&
            (one->value.size != strlen("chunked") || strncasecmp(one->value.data, "chunked", one->value.size) != 0))
            return false;
        for (size_t at = 0; length && at < one->value.size; at++) /* llhttp has validated the number */
            q->length = q->length * 10 + (uint64_t)(one->value.data[at] - '0');
        q->has_body = coding || q->length > 0;
        ways++;
    }
    return ways <= 1;
}

static int on_head_end(llhttp_t *parser)
{
    struct reader *r = parser->data;
    struct http1_request *q = &r->h->request;
    q->method = llhttp_method_name((llhttp_method_t)llhttp_get_method(parser));
    q->line_bytes += strlen(q->method) + strlen("  HTTP/1.1\r\n");
    q->is_1_1 = llhttp_get_http_minor(parser) >= 1; /* llhttp refuses other major versions */
    q->keeps_alive = llhttp_should_keep_alive(parser) == 1;
    r->in_body = true;
    point_at_texts(r);
    return read_framing(q) ? HPE_PAUSED : end_with(r, HTTP1_BAD_FRAMING);
}

static int on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct reader *r = parser->data;
    struct buf *body = &r->h->request.body;
    if (body->size + size > r->limits.body_bytes)
        return end_with(r, HTTP1_BODY_TOO_LARGE);
    buf_append(body, at, size);
    return 0;
}

static int on_end(llhttp_t *parser)
{
    ((struct reader *)parser->data)->whole = true;
    return HPE_PAUSED;
}

/* --- the interface --- */

static const llhttp_settings_t *settings(void)
{
    static llhttp_settings_t s;
    if (s.on_message_begin != NULL)
        return &s;
    llhttp_settings_init(&s);
    s.on_url = on_target;
    s.on_header_field = on_name;
    s.on_header_value = on_value;
    s.on_header_value_complete = on_header_end;
    s.on_headers_complete = on_head_end;
    s.on_body = on_body;
    s.on_message_complete = on_end;
    s.on_message_begin = on_begin;
    return &s;
}

void http1_init(struct http1 *h, const struct http1_limits *limits)
{
    struct reader *r = NEW(struct reader);
    *h = (struct http1){.impl = r};
    r->h = h;
    r->limits = *limits;
    llhttp_init(&r->parser, HTTP_REQUEST, settings());
    r->parser.data = r;
}

void http1_release(struct http1 *h)
{
    struct reader *r = h->impl;
    buf_release(&h->request.body);
    buf_release(&r->texts);
    mem_free(r->headers);
    mem_free(r);
}

void http1_forget_body(struct http1 *h)
{
    if (h->request.body.capacity > BODY_KEPT_BYTES)
        buf_release(&h->request.body);
}

void http1_forget_head(struct http1 *h)
{
    struct reader *r = h->impl;
    ASSERT(!h->begun);
    buf_release(&r->texts);
    mem_free(r->headers);
    h->request.target = (struct slice){0};
    h->request.headers = r->headers = NULL;
    h->request.header_count = r->header_capacity = 0;
}

/* True for a line such as "BREW /coffee", in which only the method is wrong. */
static bool looks_like_a_request(struct slice line)
{
    size_t i = 0;
    while (i < line.size && line.data[i] >= 'A' && line.data[i] <= 'Z')
        i++;
    return i > 0 && i + 1 < line.size && line.data[i] == ' ' && line.data[i + 1] == '/';
}

static enum http1_event why_not(const struct reader *r, llhttp_errno_t error, struct slice line)
{
    switch (error) {
    case HPE_USER: return r->why;
    case HPE_INVALID_CONTENT_LENGTH:
    case HPE_UNEXPECTED_CONTENT_LENGTH:
    case HPE_INVALID_TRANSFER_ENCODING:
    case HPE_INVALID_CHUNK_SIZE: return HTTP1_BAD_FRAMING;
    case HPE_INVALID_METHOD: return looks_like_a_request(line) ? HTTP1_BAD_METHOD : HTTP1_MALFORMED;
    default: return HTTP1_MALFORMED;
    }
}

enum http1_event http1_read(struct http1 *h, struct slice *bytes)
{
    struct reader *r = h->impl;
    const struct slice all = bytes->data == NULL ? SLICE("") : *bytes;
    if (all.size == 0 && !r->in_body) /* a request can complete after its head without more bytes */
        return HTTP1_MORE;
    const llhttp_errno_t rv = llhttp_execute(&r->parser, all.data, all.size);
    if (rv == HPE_OK) {
        *bytes = slice_from(all, all.size);
        return HTTP1_MORE;
    }
    if (rv != HPE_PAUSED) {
        if (!r->in_body) { /* an incomplete head has no valid texts */
            h->request.target = (struct slice){0};
            h->request.header_count = 0;
        }
        return why_not(r, rv, all);
    }
    *bytes = slice_from(all, (size_t)(llhttp_get_error_pos(&r->parser) - all.data));
    if (!r->whole) {
        llhttp_resume(&r->parser);
        return HTTP1_HEAD;
    }
    llhttp_reset(&r->parser);
    h->begun = r->in_body = false;
    return HTTP1_WHOLE;
}

const char *http1_status_text(int status)
{
    switch (status) {
#define TEXT_OF(number, name, text)                                                                                    \
    case number: return #text;
        HTTP_STATUS_MAP(TEXT_OF)
#undef TEXT_OF
    default: return "";
    }
}
