/* The structs and functions that the files of the etcd frontend share. */
#ifndef RAFTSTORE_ETCD_PARTS_H
#define RAFTSTORE_ETCD_PARTS_H

#include "common/base.h"
#include "common/http/grpc_serving.h"
#include "common/mem.h"
#include "raftstore/server/store_api.h"
#include "raftstore/api/store_errors.h"
#include "raftstore/etcd/front.h"

struct etcd_call;

/* The session of the replicated state under which this member's writes for etcd's clients are executed exactly once. An
 * etcd client has no session of its own, so a write whose result is lost is not retried. The client gets an error that
 * leaves the outcome unknown.
 *
 *   none ──(a write)──▶ opening ──▶ open ──(the session has expired, or was idle for too long)──▶ none */
struct etcd_identity {
    struct caller caller;
    enum { IDENTITY_NONE, IDENTITY_OPENING, IDENTITY_OPEN } state;
    uint8_t client[STORE_ID_BYTES];
    uint64_t next, generation, used_ms;
    struct list in_flight; /* struct etcd_write, by sequence */
    struct list waiting;   /* for the session, or for room in its window */
    size_t waiting_bytes;
    bool sending;
};

struct etcd_write {
    struct list link;
    uint64_t sequence, generation; /* sequence 0: it is waiting */
    enum store_command_kind kind;
    struct buf body; /* while it waits */
};

struct etcd_front {
    struct env *env;
    struct server *server;
    struct etcd_http http;
    bool tls;
    bool plain_clients; /* from anywhere */
    struct etcd_limits limits;
    struct etcd_identity identity;
    struct list json;                       /* calls in JSON, gateway.c */
    struct buf body;                        /* encoded command of the current write */
    char successor[2 * STORE_ID_BYTES + 1]; /* the cluster ID for etcd_successor; "": none */
    struct arena arena;
};

/* A gRPC connection begins with "PRI". Any other is HTTP/1.1, and is passed through to the HTTP server. */
struct etcd_connection {
    struct http2_serving serving;
    struct etcd_front *front;
    struct net_conn *net;
    uint64_t began_ms;
    bool admitted; /* etcd_front_admits */
    enum { CONNECTION_NEW, CONNECTION_HTTP2, CONNECTION_PASSTHROUGH } state;
    struct buf first; /* its first bytes, until they identify the protocol */
    struct etcd_passthrough *passthrough;
};

struct etcd_method {
    const char *path;
    void (*message)(struct etcd_call *c, struct slice message);
    /* Handles a write's result; `u` is positioned at its body. NULL for methods that do not write. */
    void (*written)(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
    void (*half_closed)(struct etcd_call *c); /* for streams; NULL: the response completes the call */
    bool no_codes; /* etcd serves it through an internal client, which loses the errors' codes */
};

struct etcd_call {
    struct caller caller;
    struct grpc_serving grpc;
    struct etcd_front *front;
    const struct etcd_method *method;
    struct etcd_write write;
    struct timer deadline;
    int64_t asked;           /* the lease, member or revision that the response is about */
    bool asks_one, received; /* the request is for one lease; a message has arrived */

    size_t range_bytes; /* kv.c: size of the key-values of a response in parts */
    struct kv_header range_header;
    bool range_begun;
    struct buf renewals; /* lease.c: ids, of which the first `renewing` are being written */
    size_t renewing;
    bool renews_no_more;
    struct buf kept;              /* auth.c: a message whose password is being hashed */
    struct etcd_watches *watches; /* watch.c */
    struct etcd_place *place;     /* lock.c */
    struct etcd_json *json;       /* gateway.c; NULL for gRPC */
};

/* front.c */
struct etcd_call *etcd_call_new(struct etcd_front *f,
                                const struct net_peer *peer); /* freed by its grpc's `gone` callback */
static inline struct etcd_front *etcd_of(const struct etcd_call *c) { return c->front; }
void etcd_fail(struct etcd_call *c, int status, const char *message); /* completes the call */
void etcd_malformed(struct etcd_call *c);
struct etcd_fields;
/* etcd_read_fields for a request. False: it is malformed, and the call has been failed. */
bool etcd_take_fields(struct etcd_call *c, struct slice message, struct etcd_fields *ret);
bool etcd_take_nothing(struct etcd_call *c, struct slice message); /* the same, where no field is needed */
/* Submits a write whose command body is the number in the message's first field. */
void etcd_write_number(struct etcd_call *c, struct slice message, enum store_command_kind kind);
/* Send one response message: the header, and the fields that are appended to the buffer between the two calls. */
struct buf *etcd_response_begin(struct etcd_call *c, const struct kv_header *h, size_t *ret_mark);
void etcd_response_end(struct etcd_call *c, size_t mark);

/* identity.c */
void identity_begin(struct etcd_identity *i, struct etcd_front *f);
void identity_end(struct etcd_identity *i);
/* Submits the command in front->body. Then the method's `written` is called, or the call fails. */
void etcd_write(struct etcd_call *c, enum store_command_kind kind);
/* identity_settle: the write has a result, or its client has left. identity_lost: its session is unknown, so it may
 * or may not have happened. */
void identity_settle(struct etcd_identity *i, struct etcd_write *w);
void identity_lost(struct etcd_identity *i, const struct etcd_write *w);

/* passthrough.c: a connection whose bytes go to the HTTP server. NULL: there is no HTTP server. */
struct etcd_passthrough *etcd_passthrough_begin(struct etcd_front *f, struct net_conn *client);
void etcd_passthrough_read(struct etcd_passthrough *p, struct slice bytes);
void etcd_passthrough_drained(struct etcd_passthrough *p);
void etcd_passthrough_end(struct etcd_passthrough *p); /* the client's connection is closed; NULL is fine */

/* gateway.c */
void etcd_json_end_all(struct etcd_front *f);
/* Starts a call on the member's own behalf, and discards its response. */
void etcd_call_detached(struct etcd_front *f, const char *method, struct slice message);

void etcd_place_free(struct etcd_call *c); /* lock.c */

/* watch.c */
void etcd_watch_message(struct etcd_call *c, struct slice message);
void etcd_watch_half_closed(struct etcd_call *c);
void etcd_watches_free(struct etcd_call *c);
void etcd_watch_events(struct caller *c, uint64_t watch, int64_t revision, bool end, size_t n, struct slice events);
void etcd_watch_progress(struct caller *c, uint64_t watch, int64_t revision, bool asked);
void etcd_watch_closed(struct caller *c, uint64_t watch, int status, int64_t compact_revision, const char *message);

#endif
