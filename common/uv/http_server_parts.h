/* What the files http_server*.c share. Private to them. */
#ifndef COMMON_HTTP_SERVER_PARTS_H
#define COMMON_HTTP_SERVER_PARTS_H

#include "common/env/env.h"
#include "common/fair_share.h"
#include "common/uv/http_server.h"
#include "common/list.h"
#include "common/uv/uv_env.h"

#include <time.h>
#include <uv.h>

#define HTTP_STATUS_TEXT(code, reason, message)                                                                        \
    "{\"kind\":\"Status\",\"apiVersion\":\"v1\",\"metadata\":{},\"status\":\"Failure\",\"message\":\"" message         \
    "\",\"reason\":\"" reason "\",\"code\":" code "}\n"

#define HTTP_STATUS_BUSY HTTP_STATUS_TEXT("429", "TooManyRequests", "Too many requests, please try again later.")

struct http_server {
    struct env *env;
    struct uv_env *uv;
    struct http_server_options options;
    struct tls *tls;
    int listen_fd, port;    /* -1: nobody is listened for */
    uv_poll_t accepting;
    uv_idle_t end; /* never runs; closed with the server, which so outlives the call that closes it */
    unsigned handles_open;
    struct timer look;      /* for deadlines that have passed */
    struct list connections; /* struct connection */
    struct list unused;      /* those between two requests, the longest idle first */
    size_t connection_count, tunnel_count;
    const struct board *connection_board; /* counts the connections of all processes; may be NULL */
    struct fair_pool connection_shares, tunnel_shares, body_shares;
    struct fair_pool trusted_body_shares; /* of exempt callers: others cannot crowd them out, but memory is limited */
    uint64_t full_told_ms; /* when the log was last told that there is no room; 0: never */
    char date[32];         /* of answers, as of second `dated` */
    time_t dated;
    struct buf out; /* of one answer: of nobody between two */
    bool retires, closing;
    void (*closed)(void *arg);
    void *closed_arg;
};

/* Who is at the other end, by the certificate that it has shown. */
struct http_identity {
    int status; /* of its check; 0: `peer` is who it says */
    struct net_peer peer;
    char proxy[NET_PEER_NAME_MAX]; /* of peer.proxy */
};

struct connection;

/* What a connection speaks. The owner of `net` from its first byte to its end, which http_connection_over tells. */
struct http_protocol {
    void (*begin)(struct connection *c);
    void (*look)(struct connection *c, uint64_t now_ms); /* once a second: for deadlines that have passed */
    void (*retire)(struct connection *c);                /* the server will close soon; may be NULL */
    bool (*works)(const struct connection *c);           /* on an answer that is not a stream, or has not all been taken */
    void (*close)(struct connection *c);                 /* the server closes */
};
extern const struct http_protocol http_1, http_2; /* http_server_h1.c, http_server_h2.c */

struct connection {
    struct http_server *server;
    struct net_conn net;
    const struct http_protocol *protocol; /* NULL: it shakes hands */
    void *speaker;                        /* of the protocol */
    struct list link, unused;
    uint64_t accepted_ms;
    bool judged;               /* by its first request */
    struct http_identity *who; /* large; NULL: no certificate was shown */
    struct fair_claim share;
    bool evicted;
    struct http_caller caller; /* of the latest request */
    struct buf credential;     /* its Authorization header, which yields `caller` until `caller_until_ms` */
    uint64_t caller_until_ms;
    size_t free_body_bytes; /* in use, of HTTP_SERVER_FREE_BODY_BYTES */
};

/* What one request's body takes, from its first byte until the response ends. Zero-initialised. */
struct http_body_charge {
    struct fair_claim share;
    size_t free_bytes;
    bool pending; /* so is its caller */
};

/* http_server_callers.c */
void http_connection_charge(struct connection *c); /* a new one, to the share of all unidentified connections */
/* Valid until the connection's next request. Exempt if the server has no `identify`. */
const struct http_caller *http_connection_caller(struct connection *c, const struct http_request *head);
/* Closes the oldest connection of the caller that has most, if it has more than `above`. */
bool http_server_evict(struct http_server *s, size_t above);
/* Assigns the body to its caller, also again. False: the caller is refused. */
bool http_body_charge(struct connection *c, struct http_body_charge *b, const struct http_request *head);
bool http_body_hold(struct connection *c, struct http_body_charge *b, size_t bytes); /* in all; false: too many */
void http_body_discharge(struct connection *c, struct http_body_charge *b);

static inline size_t http_head_bytes_max(const struct http_server *s)
{
    return s->options.large_heads ? HTTP_SERVER_LARGE_HEAD_BYTES_MAX : HTTP_SERVER_HEAD_BYTES_MAX;
}

static inline size_t http_headers_max(const struct http_server *s)
{
    return s->options.large_heads ? HTTP_SERVER_LARGE_HEADERS_MAX : HTTP_SERVER_HEADERS_MAX;
}

/* A large head takes from the bodies' pool: first from the connection's share, and once it is complete from its
 * caller's. `bytes` and `headers` are what is kept of it so far. False: beyond the share. */
bool http_head_hold(struct connection *c, struct fair_claim *claim, size_t bytes, size_t headers);
bool http_head_charge(struct connection *c, struct fair_claim *claim, const struct http_request *head);

/* http_server_accept.c: connections are accepted from now on, if they were not since one could not be. */
void http_server_accept(struct http_server *s);
struct connection *http_connection_new(struct http_server *s);
void http_connection_over(struct connection *c); /* `net` has closed: frees it */

/* http_server.c */
void http_server_hit(const struct http_server *s, enum http_server_limit which);
const struct http_identity *http_connection_who(struct connection *c);
/* It waits for its next request, or begins one. The one that waits for longest ends when there is no room for another. */
void http_connection_unused(struct connection *c);
void http_connection_used(struct connection *c);
bool http_server_is_full(const struct http_server *s); /* with the connections of its siblings */
void http_server_make_room(struct http_server *s);
struct slice http_server_date(struct http_server *s);
/* What a request asks for. Why the core does not get to see it; NULL: it does, with its path decoded into `path`. `text` has room
 * for the answer. */
struct http_asked {
    struct slice target;
    bool body_too_large, too_many_headers;
    size_t line_bytes, header_bytes; /* of the head */
};
const char *http_server_refusal(struct http_server *s, const struct http_asked *asked, const struct http_identity *who,
                                struct buf *path, struct slice *ret_query, char text[256], int *ret_status);
void http_server_settle(struct http_server *s); /* the last part of one that closes frees it */

#endif
