/* The store's requests and answers as values, apart from how a client speaks them. A front (frames.h is one) keeps a caller per
 * connection, decodes what comes in and calls serve_…; answers, parts and events come back through the functions it gave, in the
 * order in which they are to be sent: the events of a revision stand before any answer that names it.
 *
 *   bytes ──▶ front ──serve_…(caller, id, values)──▶ server ──▶ round, log, state machine
 *   bytes ◀── front ◀──caller->front->…(caller, id, values)── server
 *
 * Everything runs on the loop. An answer may come within the call that asks for it. Ids are the front's: requests under way on one
 * caller have different ones, and so have its watches. Rights (roles.h), bounds (store_limits.h) and etcd's texts (store_errors.h)
 * are the server's matter: a front checks nothing but its own encoding. */
#ifndef RAFTSTORE_STORE_API_H
#define RAFTSTORE_STORE_API_H

#include "common/base.h"
#include "common/list.h"
#include "common/map.h"
#include "raftstore/api/kv.h"
#include "raftstore/api/store_wire.h"
#include "raftstore/consensus/driver.h"
#include "raftstore/state/lease.h"

struct auth;
struct caller;
struct server;
struct snapshot_stream;

/* A member about itself. */
struct member_status {
    struct driver_status consensus;
    uint64_t state_bytes;
    int64_t compact_revision;
    bool learner, over_quota; /* what a witness is stands in `consensus` */
    uint64_t data_bytes, data_bytes_max; /* in memory, and what its own budget allows; 0: it has none */
    uint64_t quota_bytes;                /* the voters' smallest quota, or else their smallest budget; 0: neither */
    bool calls_archiver;
    uint64_t connections, watches, requests_total;
    uint64_t disk_free_bytes; /* as last polled; 0: not known */
    unsigned formats;         /* server_formats */
    unsigned formats_logged;  /* driver_formats_logged: what the log and the state may hold, whatever clients read */
};

/* Of its state as it is. */
struct member_hash {
    uint64_t keys;        /* of keys and events up to the header's revision: equal on all members at a revision */
    int64_t compact_revision;
    uint64_t index, state; /* of the whole replicated state behind entry `index` */
};

/* Leases at cluster time `now_ms`. */
struct lease_list {
    const struct lease *const *leases;
    size_t count;
    uint64_t now_ms;
    bool with_keys;
};

/* Formats of encoded events that a server keeps at a time: one per kind of front. */
enum caller_format { CALLER_FRAMES, CALLER_GRPC, CALLER_FORMATS_END };

/* What a front does with answers. All that is passed is borrowed for the call. None may end the caller. */
struct caller_front {
    /* Exactly one of these ends a request. */
    void (*error)(struct caller *c, uint64_t id, const struct kv_header *h, int status, const char *message);
    void (*written)(struct caller *c, uint64_t id, const struct kv_header *h, struct slice result); /* as the state machine encodes it: result_decode */
    void (*range)(struct caller *c, uint64_t id, const struct kv_header *h, const struct kv_range_result *last); /* after its parts */
    void (*status)(struct caller *c, uint64_t id, const struct kv_header *h, const struct member_status *m);
    void (*hash)(struct caller *c, uint64_t id, const struct kv_header *h, const struct member_hash *m);
    void (*leases)(struct caller *c, uint64_t id, const struct kv_header *h, const struct lease_list *l);
    void (*members)(struct caller *c, uint64_t id, const struct kv_header *h, const struct configuration *members);
    void (*snapshot)(struct caller *c, uint64_t id, const struct kv_header *h, struct slice bytes, bool last);
    void (*token)(struct caller *c, uint64_t id, const struct kv_header *h, struct slice token);
    void (*hashed)(struct caller *c, uint64_t id, struct slice hash);
    void (*users)(struct caller *c, uint64_t id, const struct kv_header *h, const struct auth *a, struct slice name);

    /* Of a range that goes in parts, all key-values before the first part: for a front that has to say beforehand how long the answer
     * is. May be NULL. */
    void (*measure)(struct caller *c, uint64_t id, const struct kv_header *h, const struct kv *kvs, size_t n);
    /* Key-values of a range of which more follows. */
    void (*part)(struct caller *c, uint64_t id, const struct kv *kvs, size_t n);

    /* Watches. An event is encoded once for all callers of a format; `events` are n of them, one after the other, of one revision;
     * `end`: it has no more for this watch. */
    enum caller_format format;
    void (*event_encode)(struct buf *out, const struct kv_event *e, bool with_prev); /* appends */
    void (*events)(struct caller *c, uint64_t watch, int64_t revision, bool end, size_t n, struct slice events);
    /* Nothing up to `revision` is missing. First when the watch has caught up; `asked`: an answer to serve_watch_ask. */
    void (*progress)(struct caller *c, uint64_t watch, int64_t revision, bool asked);
    void (*closed)(struct caller *c, uint64_t watch, int status, int64_t compact_revision, const char *message);

    bool (*full)(const struct caller *c); /* so much is unsent that long answers and history wait for caller_drained */
    void (*refuse)(struct caller *c, int status, const char *message); /* nothing it asks will be answered any more: close it */

    bool awaits_elections; /* its clients do not repeat a failed write at another member */
};

/* One who asks. Embedded in the front's connection; the fields are the server's but for `closing`. */
struct caller {
    const struct caller_front *front;
    struct server *server;
    const struct net_peer *peer; /* borrowed; NULL: this process itself, which may do everything */
    const char *token;           /* that it shows, where users are judged; the front's; NULL: none */
    struct buf user;             /* as whom it has logged in; empty: by its certificate, if at all */
    uint64_t user_since;
    uint64_t member_id;          /* a member that passes on what others ask; 0: a client */
    bool closing;                /* the front sends no more */
    bool wants_leader;           /* caller_require_leader */
    struct list link;            /* in server->callers */
    struct list reads, writes, watches, member_calls;
    struct map watches_by_id; /* empty, and without memory, while it has none */
    size_t call_count, watch_count;
    struct snapshot_stream *snapshot; /* being read; NULL: none */
};

/* `peer` (for the roles) and `front` must outlive the caller. */
void caller_begin(struct caller *c, struct server *s, const struct caller_front *front, const struct net_peer *peer);
/* What it asked for is forgotten and answered no more; writes under way go on, and may be asked for again under their sequence. */
void caller_end(struct caller *c);
void caller_drained(struct caller *c); /* it is full no more */
size_t caller_unsent_bytes_max(const struct caller *c); /* above it, the client counts as too slow */
bool caller_may(const struct caller *c, unsigned right, const struct kv_span *span); /* roles_allow */
struct kv_header caller_header(const struct caller *c); /* of the state as it is */
void caller_error(struct caller *c, uint64_t id, int status, const char *message); /* answers through the front */
bool caller_user(struct caller *c, uint64_t id); /* false: users are judged, it is none, and has been refused */
bool caller_root(struct caller *c, uint64_t id); /* false: users are judged, it is not root's, and has been refused */
/* For who would rather ask another member than wait at one that may be cut off: `refuse` ends it now, if this one has known no leader
 * for LEADERLESS_MS, or later, after LEADERLESS_STREAM_MS. */
void caller_require_leader(struct caller *c);

/* --- requests --- */

void serve_range(struct caller *c, uint64_t id, const struct kv_range *range);
/* The same without `measure`. It can fail with ERR_COMPACTED after some parts. */
void serve_range_stream(struct caller *c, uint64_t id, const struct kv_range *range);
/* An encoded transaction that is well-formed and read-only. It needs no session and no log entry. `written` responds. */
void serve_read_txn(struct caller *c, uint64_t id, struct slice body);
/* Under its exactly-once identity; asked again under the same one, it takes the place of the first. */
void serve_write(struct caller *c, uint64_t id, const struct store_command *command);
void serve_status(struct caller *c, uint64_t id);
/* A status for this member's archiver, which has read up to `revision`. Compaction by size keeps the later ones. */
void serve_archived(struct caller *c, uint64_t id, int64_t revision);
void serve_hash(struct caller *c, uint64_t id);
void serve_leases(struct caller *c, uint64_t id, int64_t lease, bool with_keys); /* lease 0: all of them, without keys */
/* The same, not older than anything acknowledged by now: a member that lags would call a new lease gone. */
void serve_lease(struct caller *c, uint64_t id, int64_t lease, bool with_keys);
void serve_members(struct caller *c, uint64_t id, bool serializable);            /* serializable: as this member has heard of them */
void serve_member(struct caller *c, uint64_t id, const struct member_request *m);
/* Users (state/auth.h). `token` answers, which is for callers elsewhere, too; this one is the user's from then on. */
void serve_authenticate(struct caller *c, uint64_t id, struct slice name, struct slice password);
/* `hashed` answers, with what a COMMAND_AUTH takes. */
void serve_hash_password(struct caller *c, uint64_t id, struct slice password);
enum users_ask { USERS_STATUS, USERS_ALL, USERS_ONE, USERS_ROLE };
/* `users` answers, if the caller may know: with all there is, of which it tells what was asked for. */
void serve_users(struct caller *c, uint64_t id, enum users_ask what, struct slice name);
/* Part `number` of a snapshot's file, which begins with 0; the next one only after the answer to this one. */
void serve_snapshot(struct caller *c, uint64_t id, uint64_t number);
/* All parts of a file that etcd restores, as the caller has room for them (`full`); each is an answer to this one request. */
void serve_etcd_snapshot(struct caller *c, uint64_t id);
uint64_t serve_snapshot_left(const struct caller *c); /* bytes of it that come after the part at hand */

struct watch_request {
    uint64_t id;
    struct kv_span span;
    int64_t start_revision; /* 0: after the newest */
    bool prev_kv;
    unsigned filters;       /* WATCH_NO_* */
    uint64_t progress_ms;   /* progress when quiet for so long; 0: never */
};
void serve_watch(struct caller *c, const struct watch_request *w);
void serve_watch_stop(struct caller *c, uint64_t id); /* `closed` follows, unless it has closed before */
void serve_watch_ask(struct caller *c, uint64_t id);  /* `progress` follows, not older than anything acknowledged by now */
/* The revision up to which the watch has been sent all events; 0 if there is no such watch. */
int64_t serve_watch_delivered(struct caller *c, uint64_t id);
/* The revision up to which all watches of the caller have got their events; 0: one may be catching up, or it has none. */
int64_t caller_watched(struct caller *c);

/* --- between members --- */

/* A write that another member has taken and passes on: 0 when this one leads and has taken it, else why not. */
int serve_forwarded(struct server *s, struct slice command, enum store_purpose purpose);
/* What a member tells the leader each second. True: a majority has another state than it. */
bool serve_report(struct server *s, uint64_t member, bool low, uint64_t index, uint64_t hash, unsigned formats);

/* 0, or STORE_STATE_CORRUPT: this member answers nobody. */
int server_trusted(const struct server *s, struct err *reterr);

#endif
