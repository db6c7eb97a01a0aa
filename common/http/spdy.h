/* SPDY/3.1 framing (draft-mbelshe-httpbis-spdy-00, section 2), as far as Kubernetes' streams need it. It turns bytes
 * into events and does no I/O. The client's side exists for tests. There is no flow control, because Kubernetes'
 * clients neither send nor obey windows. */
#ifndef COMMON_HTTP_SPDY_H
#define COMMON_HTTP_SPDY_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define SPDY_HEADERS_MAX 32               /* headers per stream */
#define SPDY_HEADER_BYTES_MAX (16 * 1024) /* size of a header block, decompressed */
#define SPDY_CONTROL_BYTES_MAX (32 * 1024)
#define SPDY_STREAM_MAX 0x7fffffffU

enum spdy_kind {
    SPDY_OPEN,  /* `stream` begins, with headers; `last`: nothing will come on it */
    SPDY_REPLY, /* `stream` was accepted */
    SPDY_DATA,  /* `bytes` of `stream`, maybe a part of a frame; `last`: no more will come */
    SPDY_RESET, /* `stream` is reset; `number` is the reason */
    SPDY_PING,  /* echo `number` if the peer chose it */
    SPDY_LEAVE, /* the other side takes no new streams */
};

enum spdy_status { SPDY_PROTOCOL_ERROR = 1, SPDY_REFUSED_STREAM = 3, SPDY_CANCEL = 5, SPDY_INTERNAL_ERROR = 6 };

struct spdy_header {
    struct slice name, value; /* names are in lower case; several values have a NUL between them */
};

/* Borrowed data is valid until the next call. */
struct spdy_event {
    enum spdy_kind kind;
    uint32_t stream, number;
    bool last;
    struct slice bytes;
    struct spdy_header headers[SPDY_HEADERS_MAX];
    size_t header_count;
};

struct spdy; /* one end of a connection, with its compression state */
struct spdy *spdy_new(void);
void spdy_free(struct spdy *s); /* NULL is fine */

/* Takes bytes; then spdy_next until it returns 0. */
void spdy_feed(struct spdy *s, struct slice bytes);
/* Returns 1 with an event, or 0 if more bytes are needed. After ERR_FORMAT or ERR_TOO_LARGE, close the connection. */
int spdy_next(struct spdy *s, struct spdy_event *ret, struct err *reterr);
struct slice spdy_header_get(const struct spdy_event *e, const char *name); /* data NULL: absent */

/* Each appends one frame. */
void spdy_put_open(struct spdy *s, uint32_t stream, bool last, const struct spdy_header *headers, size_t n,
                   struct buf *out);
void spdy_put_reply(struct spdy *s, uint32_t stream, struct buf *out);               /* without headers */
void spdy_put_data(uint32_t stream, bool last, struct slice bytes, struct buf *out); /* less than 16 MiB */
void spdy_put_reset(uint32_t stream, enum spdy_status status, struct buf *out);
void spdy_put_ping(uint32_t number, struct buf *out);
void spdy_put_leave(uint32_t last_stream, struct buf *out);

#endif
