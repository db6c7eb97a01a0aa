/* What the files server*.c share. Private to them. */
#ifndef RAFTSTORE_SERVER_INTERNAL_H
#define RAFTSTORE_SERVER_INTERNAL_H

#include "common/base.h"
#include "common/closing.h"
#include "common/list.h"
#include "common/map.h"
#include "raftstore/server/store_api.h"
#include "raftstore/api/store_errors.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/server/frames.h"
#include "raftstore/server/server.h"
#include "raftstore/server/span_index.h"

#define SERVER_TICK_MS 200 /* the interval of heartbeats, so that both share a wakeup */

/* A read under way: waiting for its round, or being answered in parts. */
struct read {
    struct read_index round;
    struct server *server;
    struct caller *caller;      /* NULL: it has gone */
    struct list link;           /* in caller->reads */
    struct list queue;          /* in server->retries or server->pumped */
    uint64_t id, deadline_ms;
    struct watch *watch;        /* of a STORE_WATCH_ASK; NULL once the watch is gone */
    bool needs_time;            /* the leader's, for a lease */
    bool is_ask;                /* of a watch's */
    void (*proved)(struct read *r); /* answers something else than a range; `data` is its own */
    void *data;
    bool waiting;               /* waiting: the round is the driver's */
    struct kv_range range;      /* borrowed from arena */
    const struct kv_txn *txn;   /* a read-only transaction in place of the range, in arena; NULL: none */
    struct arena arena;
    struct mvcc_hold hold;      /* while answering in parts */
    bool holding, measuring;
    bool is_stream;             /* serve_range_stream */
    int64_t left, count, revision; /* keys still wanted; count and header of the answer */
    int64_t page_keys;             /* looked up for the next part */
    struct buf next_key;
};

/* A write waiting for its result. */
struct write {
    uint8_t key[STORE_ID_BYTES + 8]; /* client, sequence */
    struct caller *caller;           /* NULL: nobody waits any more */
    struct list caller_link, link;   /* link: in server->writes, oldest first */
    uint64_t id, deadline_ms, sent_ms; /* sent_ms 0: not proposed or forwarded yet */
    unsigned sends, formats;         /* formats: command_formats */
    bool doubtful, is_delayed;       /* is_delayed: the leader has let it wait */
    struct slice command;            /* encoded, behind the struct */
    struct slice forwarded;          /* the same bytes, and the purpose */
};

struct watch {
    struct caller *caller;
    struct list caller_link;
    struct list queue;         /* in server->live or, catching up, in server->pumped_watches */
    struct span_node node;     /* in server->live_spans while it is live */
    struct list due, owed;     /* in the server's lists of these names, or self-linked */
    uint64_t id, progress_ms, quiet_since_ms;
    struct kv_span span;       /* behind the struct */
    int64_t next;              /* first revision not sent yet; of a live one, unless server->given is later */
    bool prev_kv, no_put, no_delete;
    bool live, joined;         /* joined: live, begun, and told so; a live one that begins in the future is not yet */
    unsigned asks;             /* answers owed once it has joined */
};

struct checkpoint {
    uint64_t index, hash; /* of the state behind entry `index`; index 0: none */
};

/* What a member last told its leader. */
struct member_report {
    uint64_t member;
    bool low, agrees;
    bool has_reserve;     /* while it is low: its space_has_reserve */
    bool is_used_up;      /* its space_is_used_up */
    struct checkpoint at; /* compared with our own there */
    unsigned formats;     /* that its clients read */
};

struct retention_sample {
    uint64_t time_ms; /* cluster time */
    int64_t revision; /* the newest then */
};

struct retention {
    struct retention_sample samples[COMPACT_SAMPLES]; /* a ring */
    uint64_t count, looked_ms;                        /* count: ever noted */
    uint64_t logged_ms;
};

struct server_space {
    bool low;
    bool stops_writes; /* it led at the last poll, and its log or a majority's was used up */
    uint64_t free_bytes, polled_ms, admitted_bytes; /* admitted_bytes: since it was polled */
};

#define NO_ARCHIVER INT64_MAX

struct member_limits {
    uint64_t member;                    /* 0: the place is free */
    uint64_t memory_bytes, quota_bytes; /* 0: none */
    int64_t archived;                   /* the revision up to which its archiver has read, or NO_ARCHIVER */
    uint64_t heard_ms, advanced_ms;     /* advanced_ms: when `archived` changed */
    bool is_abandoned;                  /* no compaction waits for its archiver, until that advances */
};

struct smallest_limits {
    uint64_t memory_bytes, quota_bytes; /* 0: none */
    uint64_t memory_of, quota_of;       /* the members that have them */
    int64_t archived;
};

struct server {
    struct env *env;
    struct server_options options;
    struct frames *frames;      /* NULL: closed */
    struct list callers;
    struct list retries;        /* reads whose round failed, until the next tick */
    struct list pumped;         /* reads answering in parts */
    struct list pumped_watches; /* watches catching up */
    struct list live;
    struct span_index live_spans;
    int64_t given;              /* live watches have been given all their events up to this revision */
    struct list due;            /* live watches that wait for the events of the revision after it */
    struct list owed;           /* live watches that wait to be told their progress */
    struct list fanned;         /* struct shared_events: what not all live watches have been given yet, oldest first */
    size_t fanned_bytes;
    struct deferred fan;
    struct list member_calls;   /* requests about the membership */
    size_t member_call_count;
    uint64_t next_link_id;      /* of requests passed on to the leader */
    struct list snapshots;      /* read by clients */
    size_t snapshot_count;
    struct list writes;
    struct map writes_by_key;
    size_t write_bytes;
    struct buf batch;           /* commands of this turn, without the entry's head */
    unsigned batch_formats;     /* the newest that one of them needs */
    size_t proposals, proposed_bytes, reads_waiting;
    size_t member_proposals; /* apart from those of writes, whose group commit must not wait for them */
    struct list passed_on;      /* of struct link_caller: members that pass on what their clients ask */
    struct {
        uint64_t cluster_ms, own_ms; /* it was this cluster time, then by our own clock */
        uint64_t term, after;        /* in which we lead, and the last entry that others may have stamped; term 0: none */
        uint64_t serving_ms;         /* counted since we last started, were frozen, or had lacked a leader for LEADERLESS_MS */
        uint64_t commit_wait_ms;     /* for how long our entries have been in flight without any of them finishing */
        bool stood;                  /* we have stamped while it stood */
    } clock;
    struct {
        uint64_t term, cluster_ms, own_ms; /* what the leader of that term last reported, and when */
    } leader_clock;
    uint64_t leaderless_ms;     /* since when no leader is known; 0: one is */
    int64_t revision_seen;      /* after the last entry: live watches have been given everything up to it */
    struct deferred pump, propose;
    struct timer tick, tidy;
    uint64_t ticked_ms;
    bool ticks_early; /* by server_heard_peer */
    struct buf scratch, event_bytes;
    struct arena arena;
    struct server_metrics metrics;
    struct server_space space;
    struct {
        struct member_limits of[2 * CONSENSUS_MEMBERS_MAX]; /* its own are the first */
        struct smallest_limits least;
        unsigned told; /* a bit for each place in the newest configuration */
        uint64_t told_ms, archiver_until_ms;
    } limits;
    struct {
        uint64_t delays_since_ms;        /* the history has made large writes wait since then; 0: it does not */
        uint64_t peak_bytes, trimmed_ms; /* of the heap since it was trimmed */
        size_t backlog_bytes_max;        /* unsent to each watcher */
        uint64_t events_sent;            /* when that was derived */
        bool refuses;                    /* as last logged */
    } memory;
    struct retention retention;
    struct checkpoint checkpoints[CHECKPOINTS];
    struct member_report reports[2 * CONSENSUS_MEMBERS_MAX];
    size_t report_count;
    uint64_t reported_ms;
    uint64_t handover_ms; /* the earliest time of the next automatic transfer of leadership */
    struct {
        bool running;
        uint64_t began_ms; /* 0: never */
    } scrub;
    struct {
        struct map used;        /* here, by their text */
        uint64_t enabled_at, looked_ms; /* enabled_at: of users, then */
    } tokens;
    struct list passwords;      /* to be hashed */
    bool hashing;
    uint64_t auth_revision;     /* at which watches were judged last; 0: not yet */
    bool quarantined;
    struct closing close;
};

/* server.c */
uint64_t server_now_ms(struct server *s);
struct mvcc *server_store(struct server *s);
struct driver_status server_status(struct server *s);
bool server_leads(struct server *s); /* and takes what others pass on: a witness never does */
void server_note_leader(struct server *s); /* role, leader or term changed, or it begins */
bool server_leaderless_for(struct server *s, uint64_t ms);
bool server_leaderless(struct server *s); /* for LEADERLESS_MS: nobody should wait here */
const struct configuration *server_configuration(struct server *s, bool newest); /* valid until the next event */
struct kv_header server_header(struct server *s);
/* With etcd's text before `detail`. */
void caller_refuse(struct caller *c, uint64_t id, enum store_error cause, const char *detail);
/* Whether a request may begin: the member is quarantined, too many under way, or none of `rights` anywhere, and it has been answered. */
bool caller_admits(struct caller *c, uint64_t id, unsigned rights);
/* The same without the quarantine, for the status by which an operator sees it. */
bool caller_admits_status(struct caller *c, uint64_t id, unsigned rights);
/* False: this member keeps no state or is quarantined, and the client has been told to ask another one. */
bool caller_served(struct caller *c, uint64_t id);
/* The same for a request that reads the state without asking the leader: a member that is catching up refuses it too. */
bool caller_served_locally(struct caller *c, uint64_t id);
void server_finish_close(struct server *s); /* calls closed once nothing is left */

/* server_auth.c: 0 where users are not judged. */
int caller_reads(struct caller *c, const struct kv_span *span, struct err *reterr);
int caller_reads_txn(struct caller *c, const struct kv_txn *txn, struct err *reterr);
int caller_reads_lease(struct caller *c, int64_t lease, struct err *reterr); /* all keys that hang on it; 0: that it is a user */
int caller_is_root(struct caller *c, struct err *reterr);
/* Puts the caller's name to what he writes; `body` is its memory. */
int caller_signs(struct caller *c, struct store_command *command, struct buf *body, struct err *reterr);
/* Whether a write about users is answered elsewhere, because there are none that it could change. */
bool caller_changes_nobody(struct caller *c, uint64_t id, const struct store_command *command);
void passwords_forget(const struct caller *c);
void tokens_tick(struct server *s);
void tokens_release(struct server *s);

/* server_kv.c */
/* A read that is answered by `proved`, after a round that read_start begins. */
struct read *read_new(struct caller *c, uint64_t id, void (*proved)(struct read *r));
void read_start(struct read *r);
void read_ask(struct watch *w);       /* a round, then watch_answer */
void read_forget(struct read *r);     /* its caller goes */
void reads_tick(struct server *s);
bool reads_pump(struct server *s);    /* true when another turn is wanted */
void reads_restored(struct server *s);

/* server_write.c */
void write_forget(struct write *w);
void writes_tick(struct server *s);
void writes_propose(struct deferred *d);
void server_batch(struct server *s, struct slice command, unsigned formats); /* leader: into the next entry */
void writes_restored(struct server *s);
void writes_release(struct server *s);
void writes_unsend(struct server *s); /* what was proposed or passed on may be lost: the tick sends it again */
void write_bounced(struct server *s, const uint8_t *client, uint64_t sequence, int status); /* the leader did not take it */

/* server_link.c */
bool link_request(struct server *s, enum store_frame type, struct slice values); /* to the leader; false: not now */
void link_request_time(struct server *s); /* the response precedes that of a later read */
bool link_limits(struct server *s, uint64_t to, const struct member_limits *l); /* false: not now */
void links_forget(struct server *s); /* it closes */

/* server_clock.c */
uint64_t server_cluster_time_ms(struct server *s);          /* what the next entry would be stamped with here */
uint64_t server_clock_stamp(struct server *s);              /* the same, of an entry that is proposed now */
uint64_t server_leader_time_ms(struct server *s);           /* the best estimate of the leader's; only for responses */
void server_clock_tick(struct server *s);
void server_clock_changed(struct server *s);                /* role or term, or it begins */
void server_clock_follow(struct server *s, uint64_t index); /* the entry was applied; 0: a snapshot, or the beginning */

/* server_space.c */
void space_tick(struct server *s);
bool space_has_reserve(struct server *s); /* this member's log has space for more than deletions */
bool space_is_used_up(struct server *s);  /* this member's log has space for elections at most */
/* Leader. ERR_NO_SPACE; ERR_BUSY: the write must wait for a compaction. */
int space_admit(struct server *s, const struct store_command *c, struct err *reterr);

/* server_limits.c */
void limits_init(struct server *s);
void limits_tick(struct server *s);
void limits_heard(struct server *s, const struct member_limits *heard);
void limits_archived(struct server *s, int64_t revision); /* by this member's archiver */

/* server_memory.c */
void memory_tick(struct server *s);
void memory_restored(struct server *s);
uint64_t memory_data_bytes(const struct server *s);
bool memory_over_quota(struct server *s);
int memory_room(struct server *s, struct err *reterr); /* ERR_NO_SPACE: the data exceeds the budget or the quota */
bool memory_delays(struct server *s, size_t write_bytes);
int64_t memory_compaction_target(struct server *s);
bool memory_calls_archiver(struct server *s, int64_t archived); /* an archiver at that revision should run now */

/* server_handover.c */
void handover_tick(struct server *s);

/* server_compact.c */
void compact_tick(struct server *s);

/* server_report.c */
void report_entry(struct server *s, uint64_t index);
void reports_restored(struct server *s);
void reports_tick(struct server *s);
/* Leader: voters whose disk is low; *ret_silent: others that are not there to take anything. */
size_t reports_low(struct server *s, size_t *ret_silent, size_t *ret_voters);
void serve_report_reserve(struct server *s, uint64_t member, bool has_reserve, bool is_used_up);
bool reports_majority_has_reserve(struct server *s); /* with the leader, which must have one */
bool reports_log_has_space(const struct server *s, uint64_t member); /* it has reported, and its log is not used up */
bool reports_majority_is_used_up(struct server *s);                  /* every majority with the leader needs such a log */
bool reports_others_have_log_space(struct server *s);                /* a majority without the leader */
void scrub_tick(struct server *s);

/* server_member.c */
struct member_call;
void members_tick(struct server *s);
void members_unsend(struct server *s); /* what was passed on may be lost */
void member_link_result(struct server *s, struct unpack *u);
struct member_call *member_call_of(struct list *caller_link);
void member_forget(struct member_call *k);

/* server_watch.c */
void watch_free(struct watch *w);
void watch_answer(struct watch *w); /* progress, as an answer to an ask */
void watches_tick(struct server *s);
void watches_judge(struct server *s); /* after a change of users and roles */
void watches_fan(struct deferred *d); /* server->fan */
void watches_release(struct server *s);
bool watches_pump(struct server *s);

/* server_snapshot.c */
void snapshot_stream_forget(struct snapshot_stream *t); /* its caller goes; NULL is fine */
void snapshot_streams_tick(struct server *s);
void snapshot_streams_pump(struct server *s);

/* server_lease.c */
void leases_tick(struct server *s);

#endif
