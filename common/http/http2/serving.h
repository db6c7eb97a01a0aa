/* HTTP/2 over the network seam (RFC 9113), the server's side: a connection that somebody has accepted, and the streams
 * that its client begins.
 *
 *   begin ─▶ headers ─▶ data … ─▶ all is said          (the client)
 *                └──────▶ answer ─▶ write … ─▶ end     (the server, as soon as it likes)      ─▶ gone
 *
 * What is written goes out at the end of the loop's turn, with all other streams' of the connection. Memory is the
 * caller's: a stream's from its `gone` on, the connection's from http2_serving_end on. No callback comes inside a call
 * of this header, but for those of http2_serving_read, _farewell and _end, and for `limit`. */
#ifndef COMMON_HTTP_HTTP2_SERVING_H
#define COMMON_HTTP_HTTP2_SERVING_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/http/http2/http2.h"
#include "common/http/http2/limits.h"
#include "common/list.h"
#include "common/http/pieces.h"

struct http2_serving;
struct http2_exchange;

struct http2_exchange_ops {
    void (*header)(struct http2_exchange *x, struct slice name, struct slice value); /* ":method" and its like first */
    void (*headers_end)(struct http2_exchange *x);
    void (*data)(struct http2_exchange *x, struct slice bytes); /* who keeps them says so: http2_exchange_gathers */
    void (*said_all)(struct http2_exchange *x);
    void (*sent)(struct http2_exchange *x); /* all that was written is the connection's now; may be NULL */
    void (*gone)(struct http2_exchange *x); /* it has ended, the client gave it up, or the connection is over */
};

struct http2_exchange {
    const struct http2_exchange_ops *ops;

    struct http2_serving *serving; /* this and what follows is of this room */
    struct list link, emptied, waiting;
    int32_t id;
    enum { HTTP2_REQUEST_SHORT, HTTP2_REQUEST_WAITS, HTTP2_REQUEST_LONG } request; /* windows.c */
    uint32_t gathered, lacks, gathered_most, kept;
    struct buf out; /* of which `taken` bytes are on their way; behind it: */
    struct pieces pieces;
    size_t taken, header_bytes;
    size_t copied, shared;         /* of `out` and `pieces`, as the connection's sums have them */
    struct http2_header *trailers; /* texts behind it */
    size_t trailer_count;
    bool answered, ended, idle, heard_all, is_reset;
    bool moved; /* some of it was sent since guard.c looked */
};

struct http2_allowance {
    uint32_t left;
    uint64_t filled_ms;
};

struct http2_serving {
    struct http2_exchange *(*begin)(struct http2_serving *s); /* memory for a new stream; NULL refuses it */
    void (*room)(struct http2_serving *s); /* the client has taken enough that more may be written; may be NULL */
    bool takes_any_header; /* also those that HTTP forbids: clients of etcd send an ":authority" that is none */
    void (*over)(
        struct http2_serving *s); /* the connection is to be closed: all was said, or the client broke the protocol */
    void (*limit)(struct http2_serving *s, enum http2_limit which); /* a bound was met, for counting; may be NULL */
    unsigned silent_ms; /* then http2_serving_look asks whether the client is there, and waits as long again */

    struct env *env; /* this and what follows is of this room */
    struct net_conn *conn;
    void *session;
    struct list exchanges, emptied;
    size_t exchange_count;
    struct buf wire;
    struct deferred flush;
    size_t copied, shared; /* bytes of all streams' answers that wait */
    int32_t last_id;       /* of the streams that were begun */
    uint32_t last_code;    /* of the GOAWAY that it owes */
    bool is_over, owes_goaway, retires;

    struct list waiting; /* windows.c: streams, for a turn */
    size_t long_count, long_bytes;
    bool agreed;

    struct http2_allowance resets, idle_frames; /* guard.c */
    uint64_t heard_ms, roomy_ms;
    bool heard, asked;
};

/* What stands before `env` is set, the rest is zero. The connection's owner passes on what it hears of it. */
void http2_serving_begin(struct http2_serving *s, struct env *env, struct net_conn *conn);
void http2_serving_read(struct http2_serving *s, struct slice bytes);
void http2_serving_drained(struct http2_serving *s);
void http2_serving_end(struct http2_serving *s); /* the connection is closed */
/* Every second or more often: ends connections that are silent, and streams that hold up others. */
void http2_serving_look(struct http2_serving *s, uint64_t now_ms);
/* So much waits for the client that answers which can wait should, until `room`. */
static inline bool http2_serving_is_crowded(const struct http2_serving *s)
{
    return s->copied > HTTP2_UNREAD_BYTES_MAX / 2;
}
/* The client is asked whether it is there; its answer arrives as bytes. */
void http2_serving_ping(struct http2_serving *s);
/* New streams are to go to another connection; those under way go on. To be called twice, a moment apart: what the
 * client sends until it has heard the first is still served. After the second and the last stream: `over`. */
void http2_serving_retire(struct http2_serving *s);
/* The last words on a connection that is being closed: the client asks elsewhere what it did not ask here. */
void http2_serving_farewell(struct http2_serving *s);

/* Within `data`: so many bytes are kept of a request, or of a message, that is not whole yet, and so many it lacks;
 * UINT32_MAX: who knows. The stream's window goes by it. Whoever keeps bytes has a bound for one request. */
static inline void http2_exchange_gathers(struct http2_exchange *x, uint32_t bytes, uint32_t lacks)
{
    x->gathered = bytes;
    x->gathered_most = MAX(x->gathered_most, bytes);
    x->lacks = lacks;
}

/* ":status" first. `end`: that was all. */
void http2_exchange_answer(struct http2_exchange *x, const struct http2_header *headers, size_t n, bool end);
/* Where to append what is to be sent, after the answer has begun and before its end; then http2_exchange_flush. */
struct buf *http2_exchange_out(struct http2_exchange *x);
/* The same without a copy, behind all that was appended; nothing can be appended then until that is sent. */
void http2_exchange_push(struct http2_exchange *x, struct bytes *bytes);
/* May drop what is unsent and reset the stream (HTTP2_UNREAD_BYTES_MAX); what is written until `gone` is dropped, too.
 */
void http2_exchange_flush(struct http2_exchange *x);
size_t http2_exchange_unsent(const struct http2_exchange *x); /* of this stream */
void http2_exchange_end(struct http2_exchange *x, const struct http2_header *trailers, size_t n);
void http2_exchange_reset(struct http2_exchange *x); /* it failed in the middle: the client hears "internal error" */

#endif
