/* The server's side of HTTP/2 (RFC 9113) on the env's network: an accepted connection, and the streams that its client
 * starts. The HTTP server and the store's etcd frontend call it.
 *
 *   client:  begin ─▶ headers ─▶ data … ─▶ end of the request ─┬▶ gone
 *   server:              └─▶ response ─▶ write … ─▶ end ───────┘
 *
 * The server may respond before the request has ended. The output of all streams is sent together at the end of the
 * event-loop iteration. The caller owns the memory. It may free a stream from `gone` on, and the connection after
 * http2_serving_end. Callbacks other than `limit` run inside no function of this header, except http2_serving_read,
 * _farewell and _end. */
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
    void (*header)(struct http2_exchange *x, struct slice name, struct slice value); /* pseudo-headers first */
    void (*headers_end)(struct http2_exchange *x);
    void (*data)(struct http2_exchange *x, struct slice bytes); /* report buffered bytes with http2_exchange_gathers */
    void (*sent_all)(struct http2_exchange *x);
    void (*sent)(struct http2_exchange *x); /* all output has passed to the connection; may be NULL */
    void (*gone)(struct http2_exchange *x); /* the stream ended or was canceled, or the connection closed */
};

struct http2_exchange {
    const struct http2_exchange_ops *ops;

    struct http2_serving *serving; /* private from here on */
    struct list link, emptied, waiting;
    int32_t id;
    enum { HTTP2_REQUEST_SHORT, HTTP2_REQUEST_WAITS, HTTP2_REQUEST_LONG } request; /* windows.c */
    uint32_t gathered, lacks, gathered_most, kept;
    struct buf out; /* `taken` bytes of it are sent; `pieces` follows it */
    struct pieces pieces;
    size_t taken, header_bytes;
    size_t copied, shared;         /* bytes of `out` and `pieces`, as counted in the connection's sums */
    struct http2_header *trailers; /* followed by their texts */
    size_t trailer_count;
    bool answered, ended, idle, received_all, is_reset;
    bool moved; /* some output was sent since guard.c last checked */
};

struct http2_allowance {
    uint32_t left;
    uint64_t filled_ms;
};

struct http2_serving {
    struct http2_exchange *(*begin)(struct http2_serving *s); /* memory for a new stream; NULL refuses it */
    void (*room)(struct http2_serving *s);                    /* there is space for more output; may be NULL */
    bool takes_any_header;                 /* also invalid ones: etcd's clients send an invalid ":authority" */
    void (*over)(struct http2_serving *s); /* close the connection: it is finished, or the client broke the protocol */
    void (*limit)(struct http2_serving *s, enum http2_limit which); /* a limit was hit, for metrics; may be NULL */
    unsigned silent_ms;       /* then http2_serving_look sends a PING and waits as long again */
    size_t more_header_bytes; /* that a request may have beyond HTTP2_HEADER_BYTES_MAX */

    struct env *env; /* this and what follows is of this room */
    struct net_conn *conn;
    void *session;
    struct list exchanges, emptied;
    size_t exchange_count;
    struct buf wire;
    struct timer late_ack, late_flush;
    bool has_only_credit;    /* the current read has had no frames but small WINDOW_UPDATEs */
    bool has_awaited_credit; /* some of it was for a stream that waits for it */
    struct deferred flush;
    size_t copied, shared; /* unsent bytes of all responses */
    int32_t last_id;       /* the last stream that was started */
    uint32_t last_code;    /* error code of the pending GOAWAY */
    bool is_over, owes_goaway, retires;

    struct list waiting; /* streams that wait for a turn (windows.c) */
    size_t long_count, long_bytes;
    bool agreed;

    struct http2_allowance resets, idle_frames; /* guard.c */
    uint64_t heard_ms, roomy_ms;
    bool heard, asked;
};

/* The caller sets the fields before `env` and zeroes the rest. It then forwards the connection's events. */
void http2_serving_begin(struct http2_serving *s, struct env *env, struct net_conn *conn);
void http2_serving_read(struct http2_serving *s, struct slice bytes);
void http2_serving_drained(struct http2_serving *s);
void http2_serving_end(struct http2_serving *s); /* the connection is closed */
/* Call it at least once a second. It closes silent connections and resets streams that block others. */
void http2_serving_look(struct http2_serving *s, uint64_t now_ms);
/* True if so much output is unsent that deferrable responses should wait for `room`. */
static inline bool http2_serving_is_crowded(const struct http2_serving *s)
{
    return s->copied > HTTP2_UNREAD_BYTES_MAX / 2;
}
/* Sends a PING. The reply arrives as ordinary input. */
void http2_serving_ping(struct http2_serving *s);
/* Moves new streams to another connection, and lets open streams finish. Call it twice, a moment apart: streams that
 * the client starts before it sees the first GOAWAY are still served. `over` follows after the second call and the
 * last stream. */
void http2_serving_retire(struct http2_serving *s);
/* Sends GOAWAY on a closing connection, so that the client retries unprocessed requests elsewhere. */
void http2_serving_farewell(struct http2_serving *s);

/* Call it inside `data`, with the buffered bytes of an incomplete request or message, and the bytes still missing
 * (UINT32_MAX: unknown). They determine the stream's window. The caller must limit the size of one request. */
static inline void http2_exchange_gathers(struct http2_exchange *x, uint32_t bytes, uint32_t lacks)
{
    x->gathered = bytes;
    x->gathered_most = MAX(x->gathered_most, bytes);
    x->lacks = lacks;
}

/* ":status" comes first. `end`: there is no body. */
void http2_exchange_respond(struct http2_exchange *x, const struct http2_header *headers, size_t n, bool end);
/* The buffer for the body, between the response's headers and its end. Call http2_exchange_flush after appending. */
struct buf *http2_exchange_out(struct http2_exchange *x);
/* The same without a copy, after all appended bytes. Nothing can be appended until these are sent. */
void http2_exchange_push(struct http2_exchange *x, struct bytes *bytes);
/* May drop unsent output and reset the stream (HTTP2_UNREAD_BYTES_MAX). Further output is then dropped until `gone`. */
void http2_exchange_flush(struct http2_exchange *x);
size_t http2_exchange_unsent(const struct http2_exchange *x); /* bytes of this stream */
void http2_exchange_end(struct http2_exchange *x, const struct http2_header *trailers, size_t n);
void http2_exchange_reset(struct http2_exchange *x); /* aborts the stream with INTERNAL_ERROR */

#endif
