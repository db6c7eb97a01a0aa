/* The limits that an HTTP/2 server imposes on a client, and their names in the metrics. */
#ifndef COMMON_HTTP_HTTP2_LIMITS_H
#define COMMON_HTTP_HTTP2_LIMITS_H

#define HTTP2_STREAMS_MAX 4096 /* open on one connection */
#define HTTP2_CONTINUATIONS_MAX 8

/* Each stream may send HTTP2_STREAM_WINDOW of its request at once. A longer request waits for a turn (windows.c). */
#define HTTP2_STREAM_WINDOW (32 * 1024)
#define HTTP2_LONG_REQUESTS_MAX 16                /* that have a turn */
#define HTTP2_LONG_WINDOW (1024 * 1024)           /* in flight for each of them */
#define HTTP2_LONG_BYTES_MAX (32 * 1024 * 1024)   /* complete long requests without a response; then no new turns */
#define HTTP2_CONNECTION_WINDOW (8 * 1024 * 1024) /* in flight for all streams */

/* Limits of responses. */
#define HTTP2_UNSENT_MAX (256 * 1024)              /* in the connection's buffer; beyond it streams wait */
#define HTTP2_UNREAD_BYTES_MAX (256 * 1024 * 1024) /* in all streams; from half of it on the connection is crowded */
#define HTTP2_CROWDED_MS 30000     /* a crowded connection resets a stream that is unread for this long */
#define HTTP2_UNREAD_ACKS_MAX 1000 /* acknowledgements of PING and SETTINGS */
#define HTTP2_UNREAD_FRAMES_MAX (4 * HTTP2_STREAMS_MAX)

/* Applies to canceled streams, and separately to frames that request nothing. A client may cancel all its streams at
 * once, and again each second. */
#define HTTP2_WASTE_BURST (4 * HTTP2_STREAMS_MAX)
#define HTTP2_WASTE_PER_S HTTP2_STREAMS_MAX

/* X(limit, name in /metrics). The comments give the client's error; "calm" is ENHANCE_YOUR_CALM. */
#define HTTP2_LIMITS(X)                                                                                                \
    X(HTTP2_LIMIT_STREAMS, "http2_streams")             /* REFUSED_STREAM; PROTOCOL_ERROR if it knew the limit */      \
    X(HTTP2_LIMIT_HEADER_BYTES, "http2_header_bytes")   /* HTTP2_HEADER_BYTES_MAX: reset, calm */                      \
    X(HTTP2_LIMIT_CONTINUATIONS, "http2_continuations") /* GOAWAY, calm */                                             \
    X(HTTP2_LIMIT_FRAME_BYTES, "http2_frame_bytes")     /* 16 KiB, or what its type has: FRAME_SIZE_ERROR */           \
    X(HTTP2_LIMIT_WINDOW, "http2_window")               /* FLOW_CONTROL_ERROR */                                       \
    X(HTTP2_LIMIT_LONG_REQUESTS, "http2_long_requests") /* it waits for its window */                                  \
    X(HTTP2_LIMIT_UNREAD_BYTES, "http2_unread_bytes")   /* reset, calm; REFUSED_STREAM for a new one */                \
    X(HTTP2_LIMIT_UNREAD_FRAMES, "http2_unread_frames") /* GOAWAY, calm */                                             \
    X(HTTP2_LIMIT_RESETS, "http2_resets")               /* GOAWAY, calm */                                             \
    X(HTTP2_LIMIT_IDLE_FRAMES, "http2_idle_frames")     /* GOAWAY, calm */                                             \
    X(HTTP2_LIMIT_SILENCE, "http2_silence")             /* no reply to a PING: GOAWAY, NO_ERROR */                     \
    X(HTTP2_LIMIT_PROTOCOL, "http2_protocol")           /* PROTOCOL_ERROR, COMPRESSION_ERROR, STREAM_CLOSED */

enum http2_limit {
#define X(limit, name) limit,
    HTTP2_LIMITS(X)
#undef X
        HTTP2_LIMIT_COUNT
};

#endif
