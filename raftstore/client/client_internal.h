/* What the files client*.c share. Private to them. */
#ifndef RAFTSTORE_CLIENT_INTERNAL_H
#define RAFTSTORE_CLIENT_INTERNAL_H

#include "common/base.h"
#include "common/closing.h"
#include "common/list.h"
#include "common/map.h"
#include "raftstore/client/client.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/api/store_wire.h"

#define CLIENT_CALLS_MAX 4096
#define CLIENT_TIMEOUT_MS 10000
#define CLIENT_CONNECT_MS 800u /* twice as long each time all endpoints have been tried in vain: some are far away */
#define CLIENT_CONNECT_MAX_MS 6400u
#define CLIENT_PING_MS 500
#define CLIENT_LATE_MS 100 /* a later tick shows that the process has stalled */
#define CLIENT_SILENCE_MS 1500 /* and two round trips */
#define CLIENT_UNSERVED_MS 3000 /* a shorter timeout says nothing about the member */
#define CLIENT_ROUNDS_QUICK 50 /* through all endpoints; who finds nobody for so long asks less often */
#define CLIENT_RETRY_MAX_MS 1000
#define CLIENT_RETRY_MS 100 /* before an endpoint is tried again, and before a busy store is */

struct client_call {
    struct store_client *client;
    struct store_call *call; /* NULL: the client's own (opening a session) */
    struct list link;        /* in client->calls, or client->ended */
    struct list write_link;  /* in client->writes: those with a sequence, in its order */
    uint64_t id;
    enum store_frame type;
    enum store_command_kind kind; /* of a write */
    enum member_verb verb;   /* of a change of membership */
    struct buf body;         /* of the frame or of the command */
    uint64_t sequence;       /* of a write; 0: has none yet */
    unsigned attempts;       /* times sent under this sequence */
    bool sent;               /* on this connection */
    bool needs_quorum;       /* so its success shows that the member makes progress */
    uint64_t sent_ms;
    bool parted;             /* a part went to call->part */
    struct timer deadline, again;
    struct kv *kvs;          /* of parts, in call->arena */
    size_t kv_count, kv_capacity;
    int status;              /* in client->ended */
    struct err why;          /* of that status; before it, of the last attempt that has failed */
};

struct client_watch {
    struct store_client *client;
    struct store_watch *watch;
    struct list link;        /* in client->watches, or client->ended_watches */
    struct list leader_link; /* in a list of client->leader, or self-linked */
    uint64_t id;
    struct kv_span span;     /* behind the struct */
    int64_t next;            /* first revision wanted; 0: from whatever comes next */
    bool prev_kv, no_put, no_delete, synced;
    bool joined;             /* it has caught up on the present connection */
    unsigned progress_ms, asks;
    struct arena arena;      /* of a revision that comes in several frames */
    struct kv_event *events;
    size_t event_count, event_capacity;
};

struct client_leader {
    enum { LEADER_PRESENT, LEADER_MISSING, LEADER_SEARCHING, LEADER_UNREACHABLE } state;
    struct list served, stalled; /* watches that require a leader; stalled: on_leader has reported its loss */
    uint64_t missing_ms, connected_ms; /* since when */
    unsigned failed;             /* a bit for each endpoint that had no leader or no connection during the search */
    struct timer poll;
    struct store_call call;
};

enum client_state { CLIENT_WAITING, CLIENT_CONNECTING, CLIENT_GREETING, CLIENT_READY, CLIENT_HANGING_UP };
enum session_state { SESSION_NONE, SESSION_OPENING, SESSION_OPEN };

/* WAITING ─▶ CONNECTING ─▶ GREETING ─▶ READY ─▶ HANGING_UP ─▶ WAITING (at once or after CLIENT_RETRY_MS) */
struct store_client {
    struct env *env;
    char *endpoints[STORE_ENDPOINTS_MAX];
    size_t endpoint_count, endpoint, failures; /* failures: in a row, of connecting */
    size_t refusals; /* after a welcome, which resets `failures`; a round of them also causes a pause */
    size_t home;        /* the endpoint that each search starts at */
    unsigned tried;     /* a bit for each endpoint that has failed in this search */
    uint64_t served_ms; /* when a member last showed progress */
    bool pinned, is_local;
    struct tls *tls;
    size_t calls_max, call_count;
    unsigned formats, connect_timeout_ms;
    const struct store_codec *codec; /* NULL: none */
    char *user, *password;           /* NULL: none */
    enum client_state state;
    struct net_conn net;
    struct buf in, out;
    bool held; /* the first frame of `in` waits for the codec */
    uint64_t heard_ms, dialled_ms, ticked_ms;
    uint64_t round_trip_ms; /* of the last ping, or of connecting */
    struct timer retry, tick;
    struct deferred flush, end;
    struct list calls, writes, ended, watches, ended_watches;
    struct map watches_by_id; /* those of `watches` */
    int64_t watched;          /* all joined watches have their events up to this revision */
    struct map calls_by_id;
    uint64_t next_id;
    enum session_state session;
    uint8_t session_id[STORE_ID_BYTES], nonce[STORE_ID_BYTES];
    uint64_t next_sequence;
    uint8_t cluster_id[STORE_ID_BYTES];
    uint64_t member_id;
    uint64_t term; /* of the latest response */
    struct err last; /* why there is no connection */
    struct client_leader leader;
    struct closing close;
};

/* client.c */
void client_send(struct store_client *c, enum store_frame type, struct slice values, struct slice more);
void client_hang_up(struct store_client *c, int code, const char *why); /* and try the next endpoint */
void client_finish_close(struct store_client *c);

/* client_call.c */
void calls_ready(struct store_client *c); /* a connection is up: send everything */
void calls_lost(struct store_client *c);  /* it is gone */
void call_part(struct store_client *c, struct unpack *u, struct slice payload);
void call_result(struct store_client *c, struct unpack *u, struct slice payload);
void calls_cancel_all(struct store_client *c);
void calls_refuse_all(struct store_client *c, const struct err *why); /* it is no use to try again */
void calls_run_ended(struct store_client *c);

/* client_codec.c: nothing without a codec. `arena` gets what is made. */
void codec_open(const struct store_codec *codec, struct kv *kv, struct arena *arena, bool *ret_outdated);
void codec_open_range(const struct store_codec *codec, struct kv_range_result *r, struct arena *arena, bool *ret_outdated);
void codec_open_txn(const struct store_codec *codec, struct kv_txn_result *r, struct arena *arena, bool *ret_outdated);
struct kv_txn codec_seal(const struct store_client *c, const struct kv_txn *txn, struct arena *arena);
const char *codec_refusal(const struct store_codec *codec, const struct kv_txn *txn); /* NULL: it can be sealed */
bool codec_is_ready(const struct store_codec *codec, struct slice payload);           /* for all values of a frame */

/* client_endpoint.c */
void endpoint_choose_home(struct store_client *c, const char *own_address);
void endpoint_choose_next(struct store_client *c);
void endpoint_served(struct store_client *c);                           /* ends the search */
void endpoint_leave(struct store_client *c, int code, const char *why); /* if there is another one */

/* client_leader.c */
void leader_init(struct store_client *c);
void leader_require(struct client_watch *w); /* until its leader_link is removed */
void leader_connected(struct store_client *c);
void leader_endpoint_failed(struct store_client *c); /* the current one */

/* client_watch.c */
void watches_ready(struct store_client *c);
void watch_frame(struct store_client *c, enum store_frame type, struct unpack *u, struct slice payload);
void watches_cancel_all(struct store_client *c);
void watches_refuse_all(struct store_client *c, const struct err *why);
void watches_run_ended(struct store_client *c);

#endif
