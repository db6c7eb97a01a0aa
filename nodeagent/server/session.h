/* One exec or attach: between the process (streams.c) and its client stands a front, which speaks the client's
 * protocol.
 *
 *   begun ──(the client has opened what it asked for)──▶ speaking ──(the process ended)──▶ leaving (status and farewell
 * are sent, │                                                     │                              the client's is
 * awaited) ──┐ └──────(the client left)──────────────────────────────┴────▶ orphaned (the process is being ended)
 * ──────────────┴▶ freed */
#ifndef NODEAGENT_SERVER_SESSION_H
#define NODEAGENT_SERVER_SESSION_H

#include "nodeagent/node/agent.h"
#include "nodeagent/server/channel_link.h"
#include "nodeagent/server/spdy_link.h"

#define SESSION_WINDOW_BYTES (256 * 1024) /* on its way in either direction before the sender is held back */

enum session_channel { CHANNEL_STDIN, CHANNEL_STDOUT, CHANNEL_STDERR, CHANNEL_ERROR, CHANNEL_RESIZE, CHANNEL_COUNT };
enum session_state { SESSION_BEGUN, SESSION_SPEAKING, SESSION_LEAVING, SESSION_ORPHANED };

struct session;

struct session_front {
    /* Answers the exchange and begins to serve `protocol`, one that the front has picked. As http_upgrade. */
    int (*upgrade)(struct session *s, struct http_exchange *x, struct slice protocol);
    void (*send)(struct session *s, enum session_channel channel, struct slice bytes);
    void (*leave)(struct session *s, bool failed, const char *text); /* a farewell, after which the client closes */
    void (*close)(struct session *s);                                /* now, but what was sent goes first */
    void (*pause)(struct session *s, bool paused);                   /* what the client sends */
    size_t (*pending)(const struct session *s);                      /* bytes on their way to the client */
};
extern const struct session_front session_websocket, session_spdy;

struct session {
    struct nodeagent *agent;
    struct list link;
    struct fair_claim share;
    const struct session_front *front;
    enum session_state state;
    char *uid, *container; /* of the process */
    const char **command;  /* in `arena`, NULL-terminated */
    struct arena arena;
    struct runtime_stream stream;
    bool running, connected;             /* the stream, the client: each has its end still to come */
    bool attach, terminal, plain_status; /* plain_status: as words, and nothing where all went well */
    bool wants_input, wants_output, wants_errors, input_ended, held; /* held: the client is, for the process's sake */
    struct timer timer;

    struct { /* of session_websocket */
        struct channel_link link;
        bool version5;
    } web;
    struct { /* of session_spdy */
        struct spdy_link link;
        uint32_t streams[CHANNEL_COUNT]; /* 0: not open */
        bool resizes;                    /* the protocol has a stream for it */
        struct buf resize;               /* the line begun */
    } spdy;
};

/* The protocol that is served of those that a request offers; empty: none. */
struct slice session_websocket_pick(const struct http_request *r);
struct slice session_spdy_pick(const struct http_request *r);

/* What fronts tell of their client. */
void session_start(struct session *s); /* everything is open: the process may begin */
void session_input(struct session *s, struct slice bytes);
void session_input_end(struct session *s);
void session_resize(struct session *s, struct slice text); /* {"Width": n, "Height": n} */
void session_drained(struct session *s);                   /* `pending` fell to 0 */
void session_abandon(struct session *s); /* it left, or says nothing that can be understood: the process goes too */
void session_disconnected(struct session *s); /* the last of the front's words; the session may be gone afterwards */

#endif
