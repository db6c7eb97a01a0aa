/* SPDY/3.1 framing; see spdy.h.
 *
 *  a control frame:  1, version (15 bits) | type (16) | flags (8), size (24) | size bytes
 *  a data frame:     0, stream (31 bits)  |             flags (8), size (24) | size bytes */
#include "common/base.h"
#include "common/http/spdy.h"

#include <zlib.h>

#include "common/mem.h"

#define HEAD_SIZE 8
#define VERSION 3
#define SIZE_MAX_24 0xffffffU
#define FLAG_LAST 1
#define CONTROL_BIT 0x80000000U

enum {
    SYN_STREAM = 1,
    SYN_REPLY = 2,
    RST_STREAM = 3,
    SETTINGS = 4,
    PING = 6,
    GOAWAY = 7,
    HEADERS = 8,
    WINDOW_UPDATE = 9
};

/* The compression dictionary for header blocks (section 2.6.10.1). N is a length-prefixed text. */
#define N(size, text) "\0\0\0" size text
static const char dictionary[] = N("\7", "options") N("\4", "head") N("\4", "post") N("\3", "put") N("\6", "delete") N(
    "\5", "trace") N("\6", "accept") N("\16", "accept-charset") N("\17", "accept-encoding") N("\17", "accept-language")
    N("\15", "accept-ranges") N("\3", "age") N("\5", "allow") N("\15", "authorization") N("\15", "cache-control")
        N("\12", "connection") N("\14", "content-base") N("\20", "content-encoding") N("\20", "content-language")
            N("\16", "content-length") N("\20", "content-location") N("\13", "content-md5") N("\15", "content-range")
                N("\14", "content-type") N("\4", "date") N("\4", "etag") N("\6", "expect") N("\7", "expires") N(
                    "\4", "from") N("\4", "host") N("\10", "if-match") N("\21", "if-modified-since") N("\15",
                                                                                                       "if-none-match")
                    N("\10", "if-range") N("\23", "if-unmodified-since") N("\15", "last-modified") N("\10", "location")
                        N("\14", "max-forwards") N("\6", "pragma") N("\22", "proxy-authenticate") N(
                            "\23", "proxy-authorization") N("\5", "range")
                            N("\7", "referer") N("\13", "retry-after") N("\6", "server") N("\2", "te")
                                N("\7", "trailer") N("\21", "transfer-encoding") N("\7", "upgrade")
                                    N("\12", "user-agent") N("\4", "vary") N("\3", "via") N("\7", "warning")
                                        N("\20", "www-authenticate") N("\6", "method") N("\3", "get") N("\6", "status")
                                            N("\6", "200 OK") N("\7", "version") N("\10", "HTTP/1.1") N("\3", "url")
                                                N("\6", "public") N("\12", "set-cookie") N("\12", "keep-alive")
                                                    N("\6",
                                                      "origin") "100101201202205206300302303304305306307402405406407408"
                                                                "409410411412413414415416417502504505"
                                                                "203 Non-Authoritative Information204 No Content301 "
                                                                "Moved Permanently400 Bad Request401 Unauthorized"
                                                                "403 Forbidden404 Not Found500 Internal Server "
                                                                "Error501 Not Implemented503 Service Unavailable"
                                                                "Jan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec "
                                                                "00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMT"
                                                                "chunked,text/html,image/png,image/jpg,image/"
                                                                "gif,application/xml,application/xhtml+xml,text/plain,"
                                                                "text/"
                                                                "javascript,publicprivatemax-age=gzip,deflate,"
                                                                "sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0.";
_Static_assert(sizeof dictionary - 1 == 1423, "the dictionary of the protocol");

struct spdy {
    z_stream inflate, deflate;
    struct buf in, headers;          /* unparsed input; the last returned header block */
    size_t consumed;                 /* bytes of `in` that the last event used */
    uint32_t data_stream, data_left; /* the rest of a data frame that is returned in parts */
    bool data_last;
    struct err failure; /* code 0: none */
};

struct spdy *spdy_new(void)
{
    struct spdy *s = NEW(struct spdy);
    int in = inflateInit(&s->inflate), out = deflateInit(&s->deflate, Z_BEST_SPEED);
    ASSERT(in == Z_OK); /* fails only when out of memory */
    ASSERT(out == Z_OK);
    out = deflateSetDictionary(&s->deflate, (const Bytef *)dictionary, sizeof dictionary - 1);
    ASSERT(out == Z_OK);
    return s;
}

void spdy_free(struct spdy *s)
{
    if (s == NULL)
        return;
    (void)inflateEnd(&s->inflate); /* the result only reports leftover data */
    (void)deflateEnd(&s->deflate);
    buf_release(&s->in);
    buf_release(&s->headers);
    mem_free(s);
}

/* --- reading --- */

/* Decompresses a block into s->headers. */
static int block_unpack(struct spdy *s, struct slice block, struct err *reterr)
{
    z_stream *z = &s->inflate;
    int code = Z_OK;
    buf_reset(&s->headers);
    buf_reserve(&s->headers, SPDY_HEADER_BYTES_MAX + 1);
    z->next_in = (Bytef *)(uintptr_t)block.data; /* zlib does not write to it */
    z->avail_in = (uInt)block.size;
    z->next_out = (Bytef *)s->headers.data;
    z->avail_out = SPDY_HEADER_BYTES_MAX + 1;
    while (code == Z_OK && z->avail_in > 0 && z->avail_out > 0) {
        code = inflate(z, Z_SYNC_FLUSH);
        if (code == Z_NEED_DICT)
            code = inflateSetDictionary(z, (const Bytef *)dictionary, sizeof dictionary - 1);
    }
    s->headers.size = SPDY_HEADER_BYTES_MAX + 1 - z->avail_out;
    if (code != Z_OK && code != Z_BUF_ERROR)
        return err_set(reterr, ERR_FORMAT, "cannot decompress a header block");
    if (z->avail_out == 0)
        return err_set(reterr, ERR_TOO_LARGE, "more than %d bytes of headers", SPDY_HEADER_BYTES_MAX);
    return 0;
}

/* Takes a length-prefixed text. data is NULL if it is truncated. */
static struct slice text_take(struct slice *rest)
{
    uint32_t size = rest->size < 4 ? 0 : be32_at(rest->data);
    if (rest->size < 4 || size > rest->size - 4)
        return (struct slice){0};
    struct slice text = slice_of(rest->data + 4, size);
    *rest = slice_from(*rest, 4 + (size_t)size);
    return text;
}

static int headers_read(struct spdy *s, struct slice block, struct spdy_event *e, struct err *reterr)
{
    int rv = block_unpack(s, block, reterr);
    struct slice rest = buf_slice(&s->headers);
    if (rv < 0)
        return rv;
    uint32_t count = rest.size < 4 ? UINT32_MAX : be32_at(rest.data);
    if (count > SPDY_HEADERS_MAX)
        return err_set(reterr, ERR_FORMAT, "a header block without a count, or with more than %d headers",
                       SPDY_HEADERS_MAX);
    rest = slice_from(rest, 4);
    for (; e->header_count < count; e->header_count++) {
        struct slice name = text_take(&rest), value = name.data == NULL ? name : text_take(&rest);
        if (value.data == NULL)
            return err_set(reterr, ERR_FORMAT, "a header block ends within a header");
        e->headers[e->header_count] = (struct spdy_header){name, value};
    }
    return 0;
}

/* Returns 1 with an event, or 0 for an ignored frame. */
static int control_read(struct spdy *s, unsigned type, unsigned flags, struct slice body, struct spdy_event *e,
                        struct err *reterr)
{
    static const uint8_t least[] = {[SYN_STREAM] = 10, [SYN_REPLY] = 4, [RST_STREAM] = 8,
                                    [PING] = 4,        [GOAWAY] = 4,    [HEADERS] = 4};
    static const enum spdy_kind kinds[] = {[SYN_STREAM] = SPDY_OPEN,  [SYN_REPLY] = SPDY_REPLY,
                                           [RST_STREAM] = SPDY_RESET, [PING] = SPDY_PING,
                                           [GOAWAY] = SPDY_LEAVE,     [HEADERS] = SPDY_REPLY};
    if (type >= ARRAY_LEN(least) || least[type] == 0)
        return 0;
    if (body.size < least[type])
        return err_set(reterr, ERR_FORMAT, "a frame of type %u is too short: %zu bytes", type, body.size);
    uint32_t first = be32_at(body.data);
    *e = (struct spdy_event){.kind = kinds[type], .last = (flags & FLAG_LAST) != 0};
    if (type == PING || type == GOAWAY)
        e->number = first;
    else
        e->stream = first & SPDY_STREAM_MAX;
    if (type == RST_STREAM)
        e->number = be32_at(body.data + 4);
    if (type == SYN_STREAM || type == SYN_REPLY || type == HEADERS) {
        int rv = headers_read(s, slice_from(body, least[type]), e,
                              reterr); /* even if unused: all blocks share one zlib stream */
        if (rv < 0)
            return rv;
    }
    return type == HEADERS ? 0 : 1;
}

/* Returns the received part of a data frame. */
static int data_read(struct spdy *s, struct spdy_event *e)
{
    struct slice rest = slice_from(buf_slice(&s->in), s->consumed);
    size_t size = MIN((size_t)s->data_left, rest.size);
    if (size == 0 && s->data_left > 0)
        return 0;
    s->consumed += size;
    s->data_left -= (uint32_t)size;
    *e = (struct spdy_event){.kind = SPDY_DATA,
                             .stream = s->data_stream,
                             .last = s->data_last && s->data_left == 0,
                             .bytes = slice_of(rest.data, size)};
    return 1;
}

void spdy_feed(struct spdy *s, struct slice bytes)
{
    if (s->failure.code == 0)
        buf_append_slice(&s->in, bytes);
}

static int frame_read(struct spdy *s, struct spdy_event *ret, struct err *reterr)
{
    if (s->data_left > 0)
        return data_read(s, ret);
    for (;;) {
        struct slice rest = slice_from(buf_slice(&s->in), s->consumed);
        if (rest.size < HEAD_SIZE)
            return 0;
        uint32_t first = be32_at(rest.data), second = be32_at(rest.data + 4), size = second & SIZE_MAX_24;
        if ((first & CONTROL_BIT) == 0) {
            s->data_stream = first;
            s->data_left = size;
            s->data_last = (second >> 24 & FLAG_LAST) != 0;
            s->consumed += HEAD_SIZE;
            return data_read(s, ret);
        }
        if ((first & ~CONTROL_BIT) >> 16 != VERSION)
            return err_set(reterr, ERR_FORMAT, "a frame's version is not SPDY/3");
        if (size > SPDY_CONTROL_BYTES_MAX)
            return err_set(reterr, ERR_TOO_LARGE, "a control frame of more than %d bytes", SPDY_CONTROL_BYTES_MAX);
        if (rest.size - HEAD_SIZE < size)
            return 0;
        s->consumed += HEAD_SIZE + size;
        int rv = control_read(s, first & 0xffff, second >> 24, slice_of(rest.data + HEAD_SIZE, size), ret, reterr);
        if (rv != 0)
            return rv;
    }
}

int spdy_next(struct spdy *s, struct spdy_event *ret, struct err *reterr)
{
    buf_consume(&s->in, s->consumed);
    s->consumed = 0;
    int rv = s->failure.code != 0 ? s->failure.code : frame_read(s, ret, &s->failure);
    if (rv < 0)
        return err_set(reterr, rv, "%s", s->failure.message);
    return rv;
}

struct slice spdy_header_get(const struct spdy_event *e, const char *name)
{
    for (size_t i = 0; i < e->header_count; i++)
        if (slice_is(e->headers[i].name, name))
            return e->headers[i].value;
    return (struct slice){0};
}

/* --- writing --- */

static void put_control(unsigned type, unsigned flags, size_t size, struct buf *out)
{
    ASSERT(size <= SIZE_MAX_24);
    buf_append_be32(out, CONTROL_BIT | VERSION << 16 | type);
    buf_append_be32(out, flags << 24 | (uint32_t)size);
}

static void put_text(struct slice text, struct buf *out)
{
    buf_append_be32(out, (uint32_t)text.size);
    buf_append_slice(out, text);
}

static void block_pack(struct spdy *s, const struct spdy_header *headers, size_t n, struct buf *out)
{
    SCOPED(buf_release) struct buf plain = {0};
    z_stream *z = &s->deflate;
    buf_append_be32(&plain, (uint32_t)n);
    for (size_t i = 0; i < n; i++) {
        put_text(headers[i].name, &plain);
        put_text(headers[i].value, &plain);
    }
    ASSERT(plain.size <= SPDY_HEADER_BYTES_MAX);
    size_t room = deflateBound(z, plain.size) + 64; /* and a flush */
    buf_reserve(out, room);
    z->next_in = (Bytef *)plain.data;
    z->avail_in = (uInt)plain.size;
    z->next_out = (Bytef *)out->data + out->size;
    z->avail_out = (uInt)room;
    int code = deflate(z, Z_SYNC_FLUSH);
    ASSERT(code == Z_OK);
    ASSERT(z->avail_in == 0);
    out->size += room - z->avail_out;
}

void spdy_put_open(struct spdy *s, uint32_t stream, bool last, const struct spdy_header *headers, size_t n,
                   struct buf *out)
{
    SCOPED(buf_release) struct buf block = {0};
    block_pack(s, headers, n, &block);
    put_control(SYN_STREAM, last ? FLAG_LAST : 0, 10 + block.size, out);
    buf_append_be32(out, stream);
    buf_append_be32(out, 0);    /* no associated stream */
    buf_append(out, "\0\0", 2); /* priority, slot */
    buf_append_slice(out, buf_slice(&block));
}

void spdy_put_reply(struct spdy *s, uint32_t stream, struct buf *out)
{
    SCOPED(buf_release) struct buf block = {0};
    block_pack(s, NULL, 0, &block);
    put_control(SYN_REPLY, 0, 4 + block.size, out);
    buf_append_be32(out, stream);
    buf_append_slice(out, buf_slice(&block));
}

void spdy_put_data(uint32_t stream, bool last, struct slice bytes, struct buf *out)
{
    ASSERT(stream <= SPDY_STREAM_MAX);
    ASSERT(bytes.size <= SIZE_MAX_24);
    buf_append_be32(out, stream);
    buf_append_be32(out, (last ? FLAG_LAST : 0U) << 24 | (uint32_t)bytes.size);
    buf_append_slice(out, bytes);
}

void spdy_put_reset(uint32_t stream, enum spdy_status status, struct buf *out)
{
    put_control(RST_STREAM, 0, 8, out);
    buf_append_be32(out, stream);
    buf_append_be32(out, status);
}

void spdy_put_ping(uint32_t number, struct buf *out)
{
    put_control(PING, 0, 4, out);
    buf_append_be32(out, number);
}

void spdy_put_leave(uint32_t last_stream, struct buf *out)
{
    put_control(GOAWAY, 0, 8, out);
    buf_append_be32(out, last_stream);
    buf_append_be32(out, 0); /* in order */
}
