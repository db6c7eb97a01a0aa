/* Parses HTTP/1.1 responses with llhttp; see http_response.h.
 *
 * Pods and webhooks are written against Go's client, which accepts more than llhttp does in any lenient mode: a
 * repeated equal Content-Length, a tab after a length, and any text as a reason phrase. So llhttp gets the head line by
 * line, without those parts. It does not see the body, because it refuses chunk extensions that Go accepts. */
#include "common/base.h"

#include "common/buf.h"
#include "common/err.h"
#include "common/hex.h"
#include "common/http/http_response.h"
#include "common/mem.h"

#include <llhttp.h>

#define CRLF SLICE("\r\n")
#define STATUS_LINE_KEPT (sizeof "HTTP/1.1 200 " - 1)
#define SKIP_BODY 1 /* a result of on_headers_complete */

struct reader {
    llhttp_t parser;
    bool to_head; /* the request's method is HEAD */
    enum { LINE_STATUS, LINE_HEADER, LINE_CHUNK_SIZE, LINE_CHUNK_END, LINE_TRAILER } next;
    struct buf line;    /* the start of a line that was cut */
    size_t line_bytes;  /* since the start or the last byte of the body */
    struct buf texts;   /* names and values, one after the other */
    struct buf headers; /* struct http_header */
};

static struct reader *reader_of(llhttp_t *parser) { return container_of(parser, struct reader, parser); }

/* Valid until `texts` or `headers` grows. */
static void point_at_texts(struct http_response *r)
{
    const struct reader *reader = r->impl;
    struct http_header *headers = (struct http_header *)(void *)reader->headers.data;
    const char *at = reader->texts.data;
    r->headers = headers;
    for (size_t i = 0; i < r->header_count; i++) {
        headers[i].name.data = at;
        headers[i].value.data = at + headers[i].name.size;
        at = headers[i].value.data + headers[i].value.size;
    }
}

/* --- llhttp's callbacks --- */

/* A name is never cut, because lines are whole. */
static int on_name(llhttp_t *parser, const char *at, size_t size)
{
    struct http_response *r = parser->data;
    if (r->header_count == HTTP_RESPONSE_HEADERS_MAX)
        return HPE_USER;
    r->header_count++;
    buf_append(&reader_of(parser)->headers, &(struct http_header){.name.size = size}, sizeof(struct http_header));
    buf_append(&reader_of(parser)->texts, at, size);
    return 0;
}

static int on_value(llhttp_t *parser, const char *at, size_t size)
{
    const struct http_response *r = parser->data;
    struct reader *reader = reader_of(parser);
    ((struct http_header *)(void *)reader->headers.data)[r->header_count - 1].value.size += size;
    buf_append(&reader->texts, at, size);
    return 0;
}

static int on_head_end(llhttp_t *parser)
{
    struct http_response *r = parser->data;
    struct reader *reader = reader_of(parser);
    r->status = llhttp_get_status_code(parser);
    if (llhttp_get_http_major(parser) != 1 || r->status < 100)
        return -1;
    /* A tab means a space (RFC 9110, section 5.6.3), and not every frontend passes it on. */
    for (char *at = reader->texts.data; at != NULL && (at = strchr(at, '\t')) != NULL;)
        *at = ' ';
    point_at_texts(r);
    r->has_head = true;
    reader->next = LINE_CHUNK_SIZE;
    if (reader->to_head || r->status < 200 || r->status == 204 || r->status == 304)
        r->left = 0;
    else if ((parser->flags & F_CHUNKED) != 0)
        r->framing = HTTP_BODY_CHUNKED;
    else if ((parser->flags & (F_CONTENT_LENGTH | F_TRANSFER_ENCODING)) == F_CONTENT_LENGTH)
        r->left = parser->content_length;
    else
        r->framing = HTTP_BODY_TO_END;
    r->done = r->framing == HTTP_BODY_LENGTH && r->left == 0;
    return SKIP_BODY;
}

static int on_end(llhttp_t *parser)
{
    struct http_response *r = parser->data;
    /* llhttp was set to skip the body, so it does not know that only the end of the connection ends this one. */
    r->keeps_alive = r->status != 101 && r->framing != HTTP_BODY_TO_END && llhttp_should_keep_alive(parser) == 1;
    return 0;
}

/* --- lines --- */

static int feed(struct reader *reader, struct slice bytes)
{
    const llhttp_errno_t rv = llhttp_execute(&reader->parser, bytes.data, bytes.size);
    return rv == HPE_OK || rv == HPE_PAUSED_UPGRADE ? 0 : ERR_FORMAT;
}

/* Feeds the first `kept` bytes of a line, and a line end. */
static int feed_line(struct reader *reader, struct slice line, size_t kept)
{
    if (kept + CRLF.size == line.size && line.data[kept] == '\r')
        return feed(reader, line);
    const int rv = feed(reader, slice_of(line.data, kept));
    return rv != 0 ? rv : feed(reader, CRLF);
}

static size_t size_without_blanks(struct slice text)
{
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
        text.size--;
    return text.size;
}

static bool repeats_length(struct http_response *r, struct slice text)
{
    const struct reader *reader = r->impl;
    if ((reader->parser.flags & F_CONTENT_LENGTH) == 0)
        return false;
    const struct http_header header = {.name = slice_cut(&text, ':')};
    if (!http_header_is(&header, "Content-Length"))
        return false;
    point_at_texts(r);
    return slice_equal(slice_trim(text), http_header_get(r->headers, r->header_count, "Content-Length"));
}

/* RFC 9112, section 7.1. Extensions are ignored. */
static int take_chunk_size(struct http_response *r, struct slice text)
{
    struct reader *reader = r->impl;
    const struct slice digits = slice_cut(&text, ';');
    const size_t count = size_without_blanks(digits);
    for (size_t i = 0; i < count; i++) {
        const int digit = hex_digit(digits.data[i]);
        if (digit < 0 || r->left > UINT64_MAX / 16)
            return ERR_FORMAT;
        r->left = r->left * 16 + (uint64_t)digit;
    }
    reader->next = r->left > 0 ? LINE_CHUNK_END : LINE_TRAILER;
    return count > 0 ? 0 : ERR_FORMAT;
}

/* `line` ends with LF or CRLF. */
static int take_line(struct http_response *r, struct slice line)
{
    struct reader *reader = r->impl;
    struct slice text = slice_of(line.data, line.size - 1);
    if (text.size > 0 && text.data[text.size - 1] == '\r')
        text.size--;
    switch (reader->next) {
    case LINE_STATUS:
        reader->next = LINE_HEADER;
        return text.size == 0 ? ERR_FORMAT : feed_line(reader, line, MIN(text.size, STATUS_LINE_KEPT));
    case LINE_HEADER:
        if (line.data[0] == ' ' || line.data[0] == '\t') /* a folded line */
            return ERR_FORMAT;
        return repeats_length(r, text) ? 0 : feed_line(reader, line, size_without_blanks(text));
    case LINE_CHUNK_SIZE: return take_chunk_size(r, text);
    case LINE_CHUNK_END: reader->next = LINE_CHUNK_SIZE; return text.size > 0 ? ERR_FORMAT : 0;
    case LINE_TRAILER: r->done = text.size == 0; return 0; /* trailers are ignored */
    }
    PANIC("unknown kind of line");
}

/* Consumes one line, or keeps its start. */
static int read_line(struct http_response *r, struct slice *in)
{
    struct reader *reader = r->impl;
    const size_t end = slice_find(*in, '\n');
    const bool whole = end < in->size;
    struct slice line = slice_of(in->data, end + whole);
    *in = slice_from(*in, line.size);
    reader->line_bytes += line.size;
    if (reader->line_bytes > HTTP_RESPONSE_HEAD_MAX)
        return ERR_FORMAT;
    if (whole && reader->line.size == 0)
        return take_line(r, line);
    buf_append_slice(&reader->line, line);
    if (!whole)
        return 0;
    const int rv = take_line(r, buf_slice(&reader->line));
    buf_release(&reader->line);
    return rv;
}

/* --- the interface --- */

static void restart(struct http_response *r)
{
    struct reader *reader = r->impl;
    *r = (struct http_response){.impl = reader};
    llhttp_reset(&reader->parser);
    reader->next = LINE_STATUS;
    reader->line_bytes = 0;
    buf_reset(&reader->line);
    buf_reset(&reader->texts);
    buf_reset(&reader->headers);
}

void http_response_start(struct http_response *r, const char *method)
{
    static const llhttp_settings_t settings = {.on_header_field = on_name,
                                               .on_header_value = on_value,
                                               .on_headers_complete = on_head_end,
                                               .on_message_complete = on_end};
    struct reader *reader = r->impl;
    if (reader == NULL) {
        r->impl = reader = NEW(struct reader);
        llhttp_init(&reader->parser, HTTP_RESPONSE, &settings);
        llhttp_set_lenient_version(&reader->parser, 1);        /* HTTP/1.2 */
        llhttp_set_lenient_chunked_length(&reader->parser, 1); /* chunks override a length (RFC 9112, section 6.3) */
    }
    reader->parser.data = r;
    reader->to_head = strcmp(method, "HEAD") == 0;
    restart(r);
}

void http_response_release(struct http_response *r)
{
    struct reader *reader = r->impl;
    if (reader == NULL)
        return;
    buf_release(&reader->line);
    buf_release(&reader->texts);
    buf_release(&reader->headers);
    mem_free(reader);
    r->impl = NULL;
}

int http_response_head(struct http_response *r, struct slice *in)
{
    int rv = 0;
    while (rv == 0 && !r->has_head && in->size > 0) {
        rv = read_line(r, in);
        if (r->has_head && r->status < 200 && r->status != 101) /* RFC 9110, section 15.2 */
            restart(r);
        r->begun = true;
    }
    return rv;
}

int http_response_body(struct http_response *r, struct slice *in, struct slice *ret)
{
    struct reader *reader = r->impl;
    int rv = 0;
    ASSERT(r->has_head);
    *ret = (struct slice){NULL, 0};
    while (rv == 0 && r->framing == HTTP_BODY_CHUNKED && r->left == 0 && !r->done && in->size > 0)
        rv = read_line(r, in);
    if (rv != 0 || r->done || in->size == 0)
        return rv;
    *ret = slice_of(in->data, r->framing == HTTP_BODY_TO_END ? in->size : (size_t)MIN(r->left, (uint64_t)in->size));
    *in = slice_from(*in, ret->size);
    r->left -= MIN(r->left, (uint64_t)ret->size);
    reader->line_bytes = 0;
    r->done = r->framing == HTTP_BODY_LENGTH && r->left == 0;
    return 0;
}
