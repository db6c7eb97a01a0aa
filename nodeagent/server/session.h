/* One exec or attach. streams.c runs the process, and a frontend (session_spdy.c, session_websocket.c) speaks the
 * client's protocol.
 *
 *   BEGUN ──(all streams are open)──▶ SPEAKING ──(the process exited)──▶ LEAVING ──(the client closed)──▶ freed
 *     │                                  │                                                                  ▲
 *     └────(the client disconnected)─────┴──▶ ORPHANED ──(its streams are closed)───────────────────────────┘
 *
 * In LEAVING, the status has been sent and the client has been asked to close. */
#ifndef NODEAGENT_SERVER_SESSION_H
#define NODEAGENT_SERVER_SESSION_H

#include "nodeagent/node/agent.h"
#include "nodeagent/server/channel_link.h"
#include "nodeagent/server/spdy_link.h"

#define SESSION_WINDOW_BYTES (256 * 1024) /* buffered in each direction before the sender is paused */

enum session_channel { CHANNEL_STDIN, CHANNEL_STDOUT, CHANNEL_STDERR, CHANNEL_ERROR, CHANNEL_RESIZE, CHANNEL_COUNT };
enum session_state { SESSION_BEGUN, SESSION_SPEAKING, SESSION_LEAVING, SESSION_ORPHANED };

struct session;

struct session_frontend {
    /* Like http_upgrade. Responds and starts to serve `protocol`, which the frontend has picked. */
    int (*upgrade)(struct session *s, struct http_exchange *x, struct slice protocol);
    void (*send)(struct session *s, enum session_channel channel, struct slice bytes);
    void (*leave)(struct session *s, bool failed, const char *text); /* asks the client to close */
    void (*close)(struct session *s);                                /* flushes pending data first */
    void (*pause)(struct session *s, bool paused);                   /* stops reading from the client */
    size_t (*pending)(const struct session *s);                      /* bytes not yet sent to the client */
};
extern const struct session_frontend session_websocket, session_spdy;

struct session {
    struct nodeagent *agent;
    struct list link;
    struct fair_claim share;
    const struct session_frontend *front;
    enum session_state state;
    char *uid, *container; /* where the process runs */
    const char **command;  /* in `arena`, NULL-terminated */
    struct arena arena;
    struct runtime_stream stream;
    bool running, connected;             /* the process and the connection; both must finish */
    bool attach, terminal, plain_status; /* plain_status: errors as plain text, nothing on success */
    bool wants_input, wants_output, wants_errors, input_ended,
        held; /* held: the client is paused until the process reads */
    uint64_t output_bytes;
    struct timer timer;

    struct { /* state of session_websocket */
        struct channel_link link;
        bool version5;
    } web;
    struct { /* state of session_spdy */
        struct spdy_link link;
        uint32_t streams[CHANNEL_COUNT]; /* 0: not open */
        bool resizes;                    /* the protocol has a stream for it */
        struct buf resize;               /* an incomplete line */
    } spdy;
};

/* Picks a supported protocol among those that the request offers; empty: none. */
struct slice session_websocket_pick(const struct http_request *r);
struct slice session_spdy_pick(const struct http_request *r);

/* The frontends call these. */
void session_start(struct session *s); /* all streams are open: starts the process */
void session_input(struct session *s, struct slice bytes);
void session_input_end(struct session *s);
void session_resize(struct session *s, struct slice text); /* {"Width": n, "Height": n} */
void session_drained(struct session *s);                   /* `pending` fell to 0 */
void session_abandon(struct session *s);                   /* the client left or sent invalid data */
void session_disconnected(struct session *s);              /* a frontend's last call; it may free the session */

#endif
