/* The HTTP server: HTTP/1.1, and HTTP/2 for clients that ask for it where `tls` offers it. Hands each complete request (body within
 * the limit) to a core as a `struct http_exchange` (http.h). */
#ifndef COMMON_HTTP_SERVER_H
#define COMMON_HTTP_SERVER_H

#include "common/base.h"
#include "common/err.h"
#include "common/env/http.h"
#include "common/http/http2/limits.h"

struct http_server;
struct net_conn;
struct siblings;
struct uv_env;
struct tls;

/* Bounds that callers can meet. What is refused gets a Status object. */
#define HTTP_SERVER_HEADERS_MAX 128            /* 431 */
#define HTTP_SERVER_HEAD_BYTES_MAX (48 * 1024) /* request line and headers: 431, 414 when it is the path and query */
#define HTTP_SERVER_IDLE_S 120                 /* nothing moves on a connection: closed; counted of HTTP/2 only */
#define HTTP_SERVER_HEAD_S 32                  /* from its first line to the end of a request's headers: cut */
#define HTTP_SERVER_BODY_S 60                  /* from there to the end of its body: cut */
#define HTTP_SERVER_STALL_S 60                 /* a client takes nothing of what waits for it: cut */
#define HTTP_SERVER_DISCARD_BYTES                                                                                      \
    (64 * 1024 * 1024) /* of a body that is too large, read so that the answer is seen; then cut */

/* With `large_heads`, as in Kubernetes. What exceeds the two bounds above counts like a body. */
#define HTTP_SERVER_LARGE_HEADERS_MAX 16384
#define HTTP_SERVER_LARGE_HEAD_BYTES_MAX (1024 * 1024) /* the request line keeps its bound */

#define HTTP_SERVER_BODIES_BYTES (256 * 1024 * 1024) /* of all request bodies; beyond a caller's share: 429 */
#define HTTP_SERVER_FREE_BODY_BYTES (16 * 1024)      /* of each connection, outside any share: Leases always fit */

enum http_server_limit {
    HTTP_LIMIT_BODY_BYTES,
    HTTP_LIMIT_HEADER_BYTES,
    HTTP_LIMIT_HEADERS,
    HTTP_LIMIT_CONNECTIONS,
    HTTP_LIMIT_TUNNELS,
    HTTP_LIMIT_SLOW_HEAD,
    HTTP_LIMIT_SLOW_BODY,
    HTTP_LIMIT_SLOW_READER,
    HTTP_LIMIT_BODY_SHARE,
    HTTP_LIMIT_CONNECTION_SHARE,
    HTTP_LIMIT_HTTP2, /* plus an enum http2_limit */
    HTTP_LIMIT_COUNT = HTTP_LIMIT_HTTP2 + HTTP2_LIMIT_COUNT
};

/* The holder of a share (common/fair_share.h) of the server's connections, tunnels and request bodies. */
struct http_caller {
    enum http_caller_trust {
        HTTP_CALLER_REFUSED,       /* the server does not wait for its body */
        HTTP_CALLER_PENDING,       /* not known yet; asked again every second while its body arrives */
        HTTP_CALLER_ANONYMOUS,     /* may send this request's body */
        HTTP_CALLER_AUTHENTICATED, /* may send any body; the connection counts as its own */
    } trust;
    unsigned percent;
    char name[128];
};

struct http_server_options {
    const char *address;    /* numeric "host:port"; port 0 picks one; NULL: only http_server_join */
    bool shared;            /* other processes listen on the same address */
    struct siblings *siblings; /* those that also share the limits (common/siblings.h); may be NULL */
    struct tls *tls;        /* server certificate; client certificates are asked for and verified against its CA,
                               a caller without one arrives with peer == NULL, one with a bad one is refused with 401.
                               NULL serves plain HTTP */
    struct tls *proxies;    /* its CA names front proxies, who say in headers whom they speak for: net_peer.proxy; a
                               certificate that only this one knows has no other name. NULL: there are none */
    size_t body_bytes_max;  /* 413 above; 0 means 3 MiB */
    bool large_heads;       /* for users whose groups come in one header each */
    size_t connections_max; /* 0 means 16384 */
    size_t tunnels_max;     /* upgraded connections among them; 0 means 1024 */
    void (*on_request)(void *core, struct http_exchange *x); /* must answer it, now or later */
    void *core;
    void (*on_limit)(void *core, enum http_server_limit which); /* a bound was met, for counting; may be NULL */
    /* Identifies the caller before the body is read. NULL: there are no shares, and every body is read. */
    void (*identify)(void *core, const struct http_request *head, struct http_caller *ret);
    /* With `identify`: replaces on_request for a refused caller, whose request may lack its body. */
    void (*on_head_only)(void *core, struct http_exchange *x);
    /* Called when a stream begins. True: its client may stop reading for as long as it likes, so the core must pause
     * the source and limit the number of such streams. May be NULL. */
    bool (*is_patient)(const struct http_exchange *x);
    size_t bodies_bytes_max; /* 0 means HTTP_SERVER_BODIES_BYTES */
    unsigned head_ms, body_ms, stall_ms;                        /* other times than the above, for tests; 0: those */
};

/* ERR_ADDRESS_IN_USE, ERR_PERMISSION, ERR_TLS; the message names the address. */
int http_server_new(struct uv_env *uv, const struct http_server_options *o, struct http_server **ret,
                    struct err *reterr);
int http_server_port(const struct http_server *s);
/* Opens `c`, a connection to a plain server from within the process, for bytes that somebody else has accepted. Its requests
 * are `peer`'s, of which a copy is taken. ERR_IO and its like: there are no descriptors left. */
int http_server_join(struct http_server *s, const struct net_peer *peer, struct net_conn *c, struct err *reterr);
/* It will close soon: clients that would stay are told to go elsewhere with what they ask next, by GOAWAY over HTTP/2 and
 * by `Connection: close` over HTTP/1.1. */
void http_server_retire(struct http_server *s);
/* Is a request being answered, or due on a new connection? Streams that go on, such as watches, and tunnels do not count. */
bool http_server_works(const struct http_server *s);
/* Stops accepting, calls `gone` of every open exchange and on_close of every tunnel, then `closed`; the server is freed
 * before it. */
void http_server_close(struct http_server *s, void (*closed)(void *arg), void *arg);

#endif
