#include "common/base.h"

#include "tools/bench/bench_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define CONNECT_MS 60000 /* thousands of handshakes at once take their time */

/* The only patches are server-side applies. */
static const char *content_type(const char *method)
{
    return strcmp(method, "PATCH") == 0 ? "application/apply-patch+yaml" : "application/json";
}

static const char *accepted_type(const struct bench *b)
{
    return b->protobuf ? "application/vnd.kubernetes.protobuf" : "application/json";
}

static void on_open(struct net_conn *c)
{
    struct bench_http *h = container_of(c, struct bench_http, conn);
    h->open = true;
    h->on_open(h);
}

static void closed(struct bench_http *h, const struct err *why)
{
    h->closed = true;
    buf_release(&h->in);
    buf_release(&h->sent);
    if (h->on_close != NULL) {
        h->on_close(h);
    } else if (why->code != ERR_CANCELED) {
        bench_failed(h->b, why);
        uv_env_stop(h->b->uv); /* a load with fewer connections than asked for says nothing */
    }
    if (--h->b->open == 0)
        uv_env_stop(h->b->uv);
}

static void on_close(struct net_conn *c, const struct err *why) { closed(container_of(c, struct bench_http, conn), why); }

static bool header_is(struct slice line, const char *name, struct slice *ret)
{
    size_t n = strlen(name);
    if (line.size <= n || strncasecmp(line.data, name, n) != 0 || line.data[n] != ':')
        return false;
    *ret = slice_trim(slice_from(line, n + 1));
    return true;
}

/* The lines up to the empty one. */
static void read_head(struct bench_http *h, struct slice head)
{
    struct slice value, line = slice_cut(&head, '\n');
    h->status = line.size > 12 ? (int)strtol(line.data + 9, NULL, 10) : 0;
    h->left = 0;
    h->body_bytes = 0;
    h->at = HTTP_BODY;
    while (head.size > 0) {
        line = slice_cut(&head, '\n');
        if (line.size > 0)
            line.size--; /* the carriage return */
        if (header_is(line, "Content-Length", &value))
            h->left = strtoull(value.data, NULL, 10);
        else if (header_is(line, "Transfer-Encoding", &value))
            h->at = HTTP_CHUNK_SIZE;
    }
}

static void end(struct bench_http *h)
{
    h->at = HTTP_HEAD;
    h->on_end(h);
}

static size_t take_body(struct bench_http *h, struct slice in)
{
    size_t n = MIN(in.size, h->left);
    h->left -= n;
    h->body_bytes += n;
    if (n > 0 && h->on_body != NULL)
        h->on_body(h, slice_of(in.data, n));
    return n;
}

/* Consumes one thing; how many bytes it took, 0: it is not all there yet. */
static size_t step(struct bench_http *h, struct slice in, bool *ret_ended)
{
    size_t line = slice_find(in, '\n') + 1, taken;
    const char *found;
    switch (h->at) {
    case HTTP_HEAD:
        found = memmem(in.data, in.size, "\r\n\r\n", 4);
        if (found == NULL)
            return 0;
        taken = (size_t)(found - in.data) + 4;
        read_head(h, slice_of(in.data, taken - 2));
        *ret_ended = h->at == HTTP_BODY && h->left == 0;
        return taken;
    case HTTP_BODY:
        taken = take_body(h, in);
        *ret_ended = h->left == 0;
        return taken;
    case HTTP_CHUNK_SIZE:
        if (line > in.size)
            return 0;
        h->left = strtoull(in.data, NULL, 16);
        h->at = h->left == 0 ? HTTP_CHUNK_END : HTTP_CHUNK;
        return line;
    case HTTP_CHUNK:
        taken = take_body(h, in);
        if (h->left == 0) {
            h->at = HTTP_CHUNK_END;
            h->left = 1; /* it was not the last */
        }
        return taken;
    case HTTP_CHUNK_END:
        if (line > in.size)
            return 0;
        *ret_ended = h->left == 0;
        h->at = HTTP_CHUNK_SIZE;
        return line;
    }
    return 0;
}

static void on_read(struct net_conn *c, struct slice bytes)
{
    struct bench_http *h = container_of(c, struct bench_http, conn);
    struct slice in = bytes;
    bool kept = h->in.size > 0, ended = false;
    if (kept) {
        buf_append_slice(&h->in, bytes);
        in = buf_slice(&h->in);
    }
    const size_t all = in.size;
    for (size_t n = 1; in.size > 0 && n > 0 && !ended; in = slice_from(in, n))
        n = step(h, in, &ended);
    if (kept)
        buf_consume(&h->in, all - in.size);
    else if (in.size > 0)
        buf_append_slice(&h->in, in);
    if (ended)
        end(h); /* last: it may send the next request, and one answer at a time is on the way */
}

static const struct net_conn_callbacks callbacks = {on_open, on_read, on_close, NULL, NULL};

/* --- HTTP/2: one stream after the other --- */

static void http2_opened(struct http2 *http2) { on_open(&container_of(http2, struct bench_http, http2)->conn); }

static void http2_closed(struct http2 *http2, const struct err *why)
{
    closed(container_of(http2, struct bench_http, http2), why);
}

static void on_stream_header(struct http2_stream *s, struct slice name, struct slice value)
{
    if (slice_is(name, ":status"))
        container_of(s, struct bench_http, stream)->status = (int)strtol(value.data, NULL, 10);
}

static void on_stream_data(struct http2_stream *s, struct slice bytes)
{
    struct bench_http *h = container_of(s, struct bench_http, stream);
    h->left = bytes.size;
    (void)take_body(h, bytes);
}

/* What fails ends the connection, or counts as an answer without a status. */
static void on_stream_done(struct http2_stream *s, int status, const struct err *why)
{
    struct bench_http *h = container_of(s, struct bench_http, stream);
    (void)why;
    if (status == 0 || status == ERR_UNAVAILABLE || status == ERR_BUSY)
        h->on_end(h);
}

static void http2_send(struct bench_http *h, const char *method, struct slice path, struct slice body)
{
    char token[4096];
    struct http2_header headers[] = {
        {SLICE(":method"), slice_str(method)}, {SLICE(":scheme"), SLICE("https")},   {SLICE(":path"), path},
        {SLICE(":authority"), slice_str(h->host)}, {SLICE("accept"), slice_str(accepted_type(h->b))}, {SLICE("user-agent"), SLICE("bench/1")},
        {{NULL, 0}, {NULL, 0}}, {{NULL, 0}, {NULL, 0}}, {{NULL, 0}, {NULL, 0}}};
    size_t n = 6;
    if (h->b->token != NULL) {
        (void)snprintf(token, sizeof token, "Bearer %s", h->b->token); /* cut: refused */
        headers[n++] = (struct http2_header){SLICE("authorization"), slice_str(token)};
    }
    if (h->b->gzip)
        headers[n++] = (struct http2_header){SLICE("accept-encoding"), SLICE("gzip")};
    buf_reset(&h->sent);
    if (body.size > 0) {
        headers[n++] = (struct http2_header){SLICE("content-type"), slice_str(content_type(method))};
        buf_append_slice(&h->sent, body);
    }
    h->status = 0;
    h->body_bytes = 0;
    h->stream = (struct http2_stream){.headers = headers,
                                      .header_count = n,
                                      .body = buf_slice(&h->sent),
                                      .on_header = on_stream_header,
                                      .on_data = on_stream_data,
                                      .done = on_stream_done};
    http2_request(h->shares != NULL ? &h->shares->http2 : &h->http2, &h->stream);
}

/* --- */

void bench_http_open(struct bench_http *h)
{
    const struct net_connect_options o = {.address = h->host, .tls = h->tls != NULL ? h->tls : h->b->tls, .timeout_ms = CONNECT_MS};
    h->b->open++;
    if (h->b->http2) {
        h->http2.opened = http2_opened;
        h->http2.closed = http2_closed;
        http2_connect(&h->http2, h->b->env, &o);
        return;
    }
    h->conn.callbacks = &callbacks;
    net_connect(&h->b->env->net, &h->conn, &o);
}

void bench_http_send(struct bench_http *h, const char *method, struct slice path, struct slice body)
{
    if (h->b->http2) {
        http2_send(h, method, path, body);
        return;
    }
    struct buf head = {0};
    buf_printf(&head, "%s %.*s HTTP/1.1\r\nHost: %s\r\nAccept: %s\r\nUser-Agent: bench/1\r\n", method,
               SLICE_ARGS(path), h->host, accepted_type(h->b));
    if (h->b->token != NULL)
        buf_printf(&head, "Authorization: Bearer %s\r\n", h->b->token);
    if (h->b->gzip)
        buf_append_str(&head, "Accept-Encoding: gzip\r\n");
    if (body.size > 0)
        buf_printf(&head, "Content-Type: %s\r\nContent-Length: %zu\r\n", content_type(method), body.size);
    buf_append_str(&head, "\r\n");
    struct slice parts[] = {buf_slice(&head), body};
    net_write(&h->b->env->net, &h->conn, parts, body.size > 0 ? 2 : 1);
    buf_release(&head);
}

void bench_http_close(struct bench_http *h)
{
    if (!h->closed && h->b->http2)
        http2_close(&h->http2);
    else if (!h->closed)
        net_close(&h->b->env->net, &h->conn, false);
}
