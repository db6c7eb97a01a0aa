/* The store's client library, for the apiserver and the tools. Other components include it as raftstore/client.h.
 *
 * It keeps one connection to one of the endpoints, and fails over to the others. It resumes watches after the last
 * revision seen. It resends a write only with its original client ID and sequence number, so the write is executed
 * exactly once. All callbacks run on the loop, never inside the call that started them. */
#ifndef RAFTSTORE_CLIENT_H
#define RAFTSTORE_CLIENT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/mem.h"
#include "raftstore/api/auth_change.h"
#include "raftstore/api/kv.h"
#include "raftstore/api/purpose.h"
#include "raftstore/api/store_errors.h"

struct store_client;
struct tls;

#define STORE_ENDPOINTS_MAX 9

/* Transforms values on their way to and from the store, for example to encrypt them. Callers see only the original
 * values, in responses, parts and events. Comparisons in transactions apply to the stored bytes. */
struct store_codec {
    /* Returns the bytes to store under `key`: allocated in `arena`, or `value` itself. */
    struct slice (*seal)(void *data, struct slice key, struct slice value, struct arena *arena);
    /* Returns the value: allocated in `arena`, or `stored` itself, also if that cannot be decoded. Sets
     * *ret_outdated if the value would now be stored differently. */
    struct slice (*open)(void *data, struct slice key, struct slice stored, struct arena *arena, bool *ret_outdated);
    void *data;
    /* May be NULL. Returns why `seal` cannot be called for `key` now, or NULL. The transaction is then not sent, and
     * fails with ERR_INTERNAL. */
    const char *(*refusal)(void *data, struct slice key);
    /* May be NULL, and may change. False: `open` needs something that is on its way. The client then holds back this
     * response and all later ones until store_client_resume, so their order stays. The codec must limit that time. */
    bool (*ready)(void *data, struct slice key, struct slice stored);
};

struct store_client_options {
    const char *const *endpoints; /* numeric "host:port"; tried in order, starting at a random one unless `pinned` */
    size_t endpoint_count;
    bool pinned; /* stay with the first one (rsctl endpoint status, tests) */
    bool quiet;  /* no pings: only a call's timeout shows a silent member, and the member closes an idle connection */
    struct tls *tls; /* a reference is taken; NULL: plain TCP (tests) */
    unsigned
        formats; /* generation that the caller reads (raftstore/api/formats.h); 0: FORMATS_READ. Tests use later ones */
    size_t calls_max;                /* in flight; ERR_BUSY above; 0 means 4096 */
    const struct store_codec *codec; /* borrowed; NULL: values are stored as they are */
    /* The user to log in as if authentication is enabled (docs/etcd.md). NULL: the user in the certificate. */
    const char *user, *password;
    unsigned connect_timeout_ms; /* duration of each attempt; 0: 800, doubled after each round without a connection */
    const char *own_address;     /* the caller's "host:port", or NULL; it starts at an endpoint on that host */
};

/* `env` must outlive it. */
struct store_client *store_client_new(struct env *env, const struct store_client_options *o);
/* Completes every call with ERR_CANCELED and closes every watch. Then calls `closed` and frees the client. */
void store_client_close(struct store_client *c, void (*closed)(void *arg), void *arg);
/* Asks the codec's `ready` again. Must not be called from a callback of the client. */
void store_client_resume(struct store_client *c);
/* A header for events, which have none: the connected member, and the term of the latest response. */
struct kv_header store_client_header(const struct store_client *c, int64_t revision);
bool store_client_is_local(const struct store_client *c); /* its only endpoint is on the host of `own_address` */
/* Appends the store's cluster ID in hex digits. They are zeros until a member has responded. */
void store_client_print_cluster(const struct store_client *c, struct buf *out);

/* One member's view: the results of store_status, store_hashkv and store_member_list. */
struct store_status_result {
    uint64_t leader, commit_index, applied_index, last_index, snapshot_index, log_bytes,
        state_bytes; /* leader 0: unknown */
    int64_t compact_revision;
    bool learner;
    uint64_t connections, watches, requests_total, disk_free_bytes;
    uint64_t formats;        /* the newest that may be written (raftstore/api/formats.h), as this member knows */
    uint64_t formats_logged; /* the newest that its log and state may hold; a replacement must read it */
    bool witness;            /* it keeps the log and no state, and serves no clients */
    uint64_t needed; /* the member that writes are waiting for, because only it has the latest entries; 0: none */
    bool stalled;    /* the others commit without it */
    bool disk_hangs; /* a write to its log does not complete */
    bool over_quota;
    bool is_lossy;                       /* its network loses packets, and a majority works without it */
    uint64_t data_bytes, data_bytes_max; /* in memory, and what its budget allows; 0 from a member of 1.2.0 */
    uint64_t quota_bytes;                /* the voters' smallest quota, or else budget; 0 from a member of 1.2.0 */
    bool calls_archiver;                 /* it is short of memory for the history after store_archived's revision */
    enum { STORE_FOLLOWER, STORE_CANDIDATE, STORE_LEADER } role;
};

/* False: the member gets no new entries, so its state may be old. */
static inline bool store_status_has_leader(const struct store_status_result *s)
{
    return s->leader != 0 && s->needed == 0 && !s->stalled && !s->is_lossy;
}

struct store_hashkv_result {
    uint64_t hash; /* covers keys and events at header.revision: equal on all members at a revision */
    int64_t compact_revision;
    uint64_t applied_index, state_hash; /* covers the whole replicated state: equal at an applied index */
};

struct store_member {
    uint64_t id;
    struct slice peer_address, client_address, name;
    bool voter, automatic; /* a learner that is promoted as soon as it is in sync */
    bool witness;
    uint64_t replaces;
};

/* A membership change. Any member accepts it, and the leader executes it. */
struct store_member_request {
    enum {
        STORE_MEMBER_ADD = 1,
        STORE_MEMBER_PROMOTE,
        STORE_MEMBER_REMOVE,
        STORE_MEMBER_UPDATE,
        STORE_MEMBER_LEAD
    } verb;
    uint64_t id;           /* the member to change; for a new member, random and never used before */
    uint64_t replaces;     /* add: its ID before it lost its data, removed once the new ID votes; or 0 */
    bool automatic, force; /* add: promote when in sync; remove: even if too few responding voters remain */
    bool witness;          /* add: it keeps the log and no state */
    const char *name, *peer_address, *client_address; /* add, update: NULL or "" for none */
};

struct store_members_result {
    struct store_member members[STORE_ENDPOINTS_MAX];
    size_t count;
};

struct store_lease {
    int64_t id, granted_s;
    uint64_t remaining_ms;
    struct slice *keys; /* the attached keys, if requested */
    size_t key_count;
};

struct store_leases_result {
    struct store_lease *leases; /* granted or renewed: those that exist */
    size_t count;
};

/* The next bytes of a snapshot file. */
struct store_snapshot_part {
    struct slice bytes;
    bool last;
};

/* A call in flight. The caller embeds it in a struct that stays valid until `done`. */
struct store_call {
    /* status: 0; ERR_TIMEOUT (a read: nothing happened; a write: see `why`), ERR_OUTCOME_UNKNOWN, ERR_UNAVAILABLE,
     * ERR_COMPACTED, ERR_FUTURE_REVISION, ERR_INVALID, ERR_TOO_LARGE, ERR_NO_SPACE, ERR_BUSY, ERR_CANCELED */
    void (*done)(struct store_call *call, int status, const struct err *why);
    void *data; /* for the caller's use */
    /* For a range: receives the parts of a large response as they arrive, borrowed for the call. `done` gets the
     * rest, or everything if there was no part. After the first part, a lost connection gives ERR_UNAVAILABLE
     * instead of a retry. NULL: the parts are collected for `done`. */
    void (*part)(struct store_call *call, const struct kv *kvs, size_t n);
    enum store_purpose purpose; /* only writes have one */

    bool sent;     /* valid in done; false: the request never left this client, so a failed write did not happen */
    bool outdated; /* valid in done: the codec would now store a value of the response differently */
    struct kv_header header; /* valid in done, status 0 */
    union {
        struct kv_range_result range;
        struct kv_txn_result txn;
        struct store_status_result status;
        struct store_hashkv_result hashkv;
        struct store_members_result members;
        struct store_leases_result leases;
        struct store_snapshot_part snapshot;
    }; /* valid in done, borrowed from `arena` */
    struct arena arena; /* released by the library after done; copy what must stay */
    void *impl;         /* private to the library */
};

/* Requests are copied. `timeout_ms` covers fail-over and waiting for a leader; 0 means 10 000. */
void store_range(struct store_client *c, struct store_call *call, const struct kv_range *range, unsigned timeout_ms);
void store_txn(struct store_client *c, struct store_call *call, const struct kv_txn *txn, unsigned timeout_ms);
void store_compact(struct store_client *c, struct store_call *call, int64_t revision, unsigned timeout_ms);
/* Changes a user, a role or their permissions (auth_change.h). ERR_EXISTS, ERR_NOT_FOUND, ERR_INVALID and
 * ERR_CONFLICT have etcd's texts. ERR_FORMAT: a member's version does not support users. */
void store_auth(struct store_client *c, struct store_call *call, const struct auth_change *change, unsigned timeout_ms);
/* These report on the member that the client is connected to, which `pinned` fixes. */
void store_status(struct store_client *c, struct store_call *call, unsigned timeout_ms);
/* store_status for an archiver that has read up to `revision`. For a minute, compaction by size keeps the later ones. */
void store_archived(struct store_client *c, struct store_call *call, int64_t revision, unsigned timeout_ms);
void store_hashkv(struct store_client *c, struct store_call *call, unsigned timeout_ms);
/* `serializable`: the connected member's local view, even without a leader. */
void store_member_list(struct store_client *c, struct store_call *call, bool serializable, unsigned timeout_ms);
/* The result lists the members after the change. It is empty if an earlier response was lost and the retry found the
 * change done. Errors have etcd's texts (raftstore/api/member.h): ERR_NOT_FOUND, ERR_EXISTS, ERR_INVALID,
 * ERR_CONFLICT (not in sync, unhealthy cluster, too many), ERR_UNAVAILABLE (no leader in time: the change may have
 * happened). */
void store_member_change(struct store_client *c, struct store_call *call, const struct store_member_request *m,
                         unsigned timeout_ms);
/* Leases expire in cluster time. `ttl_s` is 1 to 9 000 000 000; `id` 0 picks a random one. ERR_EXISTS, ERR_INVALID. */
void store_lease_grant(struct store_client *c, struct store_call *call, int64_t id, int64_t ttl_s, unsigned timeout_ms);
void store_lease_revoke(struct store_client *c, struct store_call *call, int64_t id,
                        unsigned timeout_ms); /* ERR_NOT_FOUND */
/* Resets up to 4096 leases to their full TTL. The result lists those that still exist. */
void store_lease_keepalive(struct store_client *c, struct store_call *call, const int64_t *ids, size_t n,
                           unsigned timeout_ms);
/* Gets one lease, or all of them if `id` is 0, from the connected member's local state. An expired lease is not
 * listed. */
void store_lease_list(struct store_client *c, struct store_call *call, int64_t id, bool with_keys, unsigned timeout_ms);
/* Gets part `number` of a snapshot of the connected member, as of the request for part 0. Request the parts one at a
 * time, in order. ERR_NOT_FOUND: the connection was lost; start again with part 0. */
void store_snapshot(struct store_client *c, struct store_call *call, uint64_t number, unsigned timeout_ms);
/* Cancels a call. `done` follows with ERR_CANCELED; a write may or may not have happened. */
void store_cancel(struct store_client *c, struct store_call *call);

struct store_watch_options {
    struct kv_span span;
    int64_t start_revision; /* first revision wanted; 0: from the next one on */
    bool prev_kv;
    bool no_put, no_delete; /* filters such events out; a revision without other events is not delivered */
    unsigned progress_ms;   /* maximum interval of `on_progress` while there are no events; 0: never */
    /* A watch on a cut-off member is silent. With this option the client, with all its calls and watches, leaves a
     * member that has had no leader for three election timeouts. It costs the client one status request a second. */
    bool require_leader;
};

/* A watch. The caller embeds it in a struct that stays valid until on_closed. The library resumes it after a
 * reconnect, and no event is lost, repeated or reordered. */
struct store_watch {
    /* All events of one revision, in order (sub order); borrowed for the call. */
    void (*on_events)(struct store_watch *w, int64_t revision, const struct kv_event *events, size_t n);
    /* Every event up to `revision` has been delivered. Called first when the watch has caught up. May be NULL. */
    void (*on_progress)(struct store_watch *w, int64_t revision);
    /* ERR_COMPACTED (with compact_revision: the oldest readable one), ERR_CANCELED. */
    void (*on_closed)(struct store_watch *w, int status, int64_t compact_revision, const struct err *why);
    /* With `require_leader`; may be NULL. False: no endpoint has responded with a leader for three seconds, so events
     * may be outstanding. The watch stays open and the client keeps searching. True follows when it has found one;
     * the missed events may come before or after that call. */
    void (*on_leader)(struct store_watch *w, bool reachable);
    void *data;
    void *impl;
};

void store_watch_start(struct store_client *c, struct store_watch *w, const struct store_watch_options *o);
void store_watch_stop(struct store_client *c, struct store_watch *w); /* on_closed follows with ERR_CANCELED */
/* Stops all watches, so that their owners list everything again. */
void store_watches_stop(struct store_client *c);
/* Requests one call of on_progress, with a revision not older than any state acknowledged before this call. */
void store_watch_progress(struct store_client *c, struct store_watch *w);
/* A revision up to which all events have been delivered, or 0. In `done` of a range it is usually that range's revision,
 * which saves a store_watch_progress. */
int64_t store_watch_revision(const struct store_watch *w);

#endif
