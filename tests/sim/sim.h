/* Deterministic simulation of a raftstore cluster in one process: the real driver, log, consensus and snapshot files over
 * a simulated clock, disk and network. Everything that happens is an event with a virtual time; the same seed gives the
 * same events, and so the same trace hash. */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/map.h"
#include "raftstore/api/store_wire.h"
#include "raftstore/begin.h"
#include "raftstore/consensus/driver_parts.h"
#include "raftstore/state/witness.h"
#include "tests/sim/register_machine.h"

#define SIM_MEMBERS_MAX 24 /* that ever were; 5 at the beginning at most */
#define SIM_CLIENTS_MAX 8
#define SIM_HOSTS_MAX (SIM_MEMBERS_MAX + SIM_CLIENTS_MAX)
#define SIM_PROCESSES_MAX 40 /* hosts of tests/sim/cluster, which has its own network */
#define SIM_PADDING 32ull /* a small entry takes about so many times its size on disk */
#define MS 1000ull /* virtual time is in microseconds */

struct sim;
struct sim_node;
struct store_sim;
struct archive_sim;

struct sim_event {
    struct heap_node heap;
    uint64_t at_us, sequence;
    struct sim_node *node; /* whose turn it is; NULL: the world's */
    uint32_t generation;   /* of the node; another one: `drop` instead of `run`. 0: any */
    void (*run)(struct sim *s, struct sim_event *e);
    void (*drop)(struct sim *s, struct sim_event *e);
};

/* fake_disk.c */
struct fake_disk {
    struct sim *sim;
    struct sim_node *node;
    struct map files;      /* name → struct fake_file */
    struct fake_lane {
        struct list queue; /* jobs accepted; the first is being carried out */
        bool busy;
    } lanes[2];            /* the threads of the log and of bulk work */
    bool dead;
    uint64_t bulk_stalled_until_us;
    uint64_t latency_min_us, latency_max_us;
    bool is_full;               /* no file is created or grows */
    uint64_t writes_until_full; /* counted fault: 0 none */
};
void fake_disk_init(struct fake_disk *f, struct sim *s, struct sim_node *n);
void fake_disk_release(struct fake_disk *f);
struct disk fake_disk_disk(struct fake_disk *f);
void fake_disk_crash(struct fake_disk *f);  /* what was not synced is kept, lost or torn; jobs end with ERR_CANCELED */
void fake_disk_restart(struct fake_disk *f);
void fake_disk_take(struct fake_disk *f, struct fake_disk *from); /* all its files; it has none itself */
bool fake_disk_forget(struct fake_disk *f); /* while it is down: the last batch with entries, as if never written; false: there is none */
struct buf *fake_disk_damageable(struct fake_disk *f); /* the first segment of a log, as it will be read; NULL: none */
struct buf *fake_disk_bytes(struct fake_disk *f, const char *name); /* for tests that damage them; NULL: no such file */
struct slice fake_disk_durable(struct fake_disk *f, const char *name); /* what a crash cannot take; empty: no such file */
void fake_disk_remove(struct fake_disk *f, const char *prefix);        /* while it is down: all files whose name begins so */

/* stored.c: what a member's disk holds durably, read from its bytes */
struct stored {
    uint64_t *terms; /* by index, from base + 1 to last */
    size_t capacity;
    uint64_t base, last, snapshot, term, vote;
    uint64_t segment, offset, nonce; /* where the next batch is expected */
    uint64_t forgotten;              /* up to here the disk may have lost synced entries (forget.c) */
    uint64_t forgotten_term;         /* of that entry */
};
void stored_follow(struct sim_node *n, const struct disk_job *job); /* that job is done */
void stored_read(struct sim_node *n);                               /* everything, after a crash */
bool stored_holds(const struct sim_node *n, uint64_t index, uint64_t term); /* term 0: any */

/* aim.c: the rare states. Each is counted, and faults are aimed at it. */
#define SIM_MOMENTS(X)                                                  \
    X(MOMENT_CHANGE_PROPOSED, "a leader has an uncommitted change")     \
    X(MOMENT_CHANGE_RECEIVED, "a follower has an uncommitted change")   \
    X(MOMENT_CHANGE_OVERWRITTEN, "a change is overwritten")             \
    X(MOMENT_CHANGES_AT_ONCE, "several changes are requested at once")  \
    X(MOMENT_MEMBERS_MOVED, "a change of equal size moves members")     \
    X(MOMENT_SECOND_VOTER, "a cluster grows from one voter")            \
    X(MOMENT_SNAPSHOT_WRITE, "a snapshot is being written")             \
    X(MOMENT_SNAPSHOT_TRANSFER, "a snapshot is in transfer")            \
    X(MOMENT_SNAPSHOT_VERIFY, "a snapshot is being verified")           \
    X(MOMENT_SNAPSHOT_OUTDATED, "the term ends during a verification")  \
    X(MOMENT_SNAPSHOT_INSTALL, "a snapshot is being installed")         \
    X(MOMENT_TRUNCATION, "a log is truncated")                          \
    X(MOMENT_TRANSFER, "leadership is being transferred")               \
    X(MOMENT_ELECTED, "a member has just been elected")                 \
    X(MOMENT_FIRST_APPEND, "the first append after a start")            \
    X(MOMENT_DIRECTORY_LOST, "a member has lost its directory")         \
    X(MOMENT_REMOVED, "a member learns of its removal")                 \
    X(MOMENT_MAJORITY_ONLY, "a bare majority has made progress")
enum sim_moment {
#define X(name, text) name,
    SIM_MOMENTS(X)
#undef X
    MOMENT_COUNT
};
void aim_configure(struct sim *s);
void aim_moment(struct sim_node *n, enum sim_moment moment);
void aim_observe(struct sim_node *n); /* after each of its events */

/* fake_net.c */
struct fake_net {
    bool blocked[SIM_HOSTS_MAX][SIM_HOSTS_MAX]; /* from, to */
    unsigned loss_permille, copy_permille;
    unsigned resend_permille[SIM_HOSTS_MAX]; /* of a member's messages in both directions, which TCP retransmits */
    struct fake_link {
        struct net_segments segments; /* since the driver last asked */
        uint64_t held_until_us;       /* later messages wait for a retransmission */
    } links[SIM_HOSTS_MAX][SIM_HOSTS_MAX];
    uint64_t delay_min_us, delay_max_us;
    uint64_t bytes_per_s; /* of each direction of a stream; 0: unlimited */
    bool whole; /* what is written to a stream together arrives together */
};
struct transport fake_net_transport(struct sim_node *n);

/* peers.c: the registers, with the real connections between members in place of fake_net's messages */
extern const struct sim_kind sim_kind_peers;
void peers_move(struct sim *s); /* a member restarts at another address */
void peers_follow(struct sim *s);

/* lasting.c */
void lasting_run(struct sim *s); /* after the cluster has converged */

/* fake_stream.c: connections of clients, and of members that forward. Addresses are "sim:ID". */
struct net fake_stream_net(struct sim_node *n);
void fake_stream_crash(struct sim_node *n); /* what the others see of it; its own ends close with its memory */
void fake_stream_break(struct sim *s);      /* one connection, at both sides sooner or later */

struct sim_loop {
    struct heap timers;
    struct list deferred;
    uint64_t sequence;
};

struct sim_node {
    struct sim *sim;
    size_t index;
    uint64_t id;
    uint64_t origin; /* the machine: of those that were it one after the other, the last has the address "sim:ORIGIN" */
    bool up, failed; /* up without a driver: it asks to be added */
    bool retired; /* its folder is gone: it comes back under another id, in another slot */
    bool was_voter; /* in some log */
    uint32_t runs_met[SIM_MEMBERS_MAX]; /* generation of each member that it last heard from; 0: of none */
    bool damaged; /* its folder is: it must not start */
    bool removal_asked; /* by the operator: it may take effect at any later time */
    bool removed;       /* it has learned of its removal, and stops */
    bool joining;       /* membership.c asks in its place */
    bool stays_down;    /* majority.c */
    bool lost_vote;     /* it was a committed voter when it lost its directory */
    bool learner;       /* it joins with --learner */
    struct stored durable;
    struct logged { /* causes.c: its log after the last event, durable or not */
        uint64_t last, last_term, change_index, change_term;
        struct configuration configuration; /* the newest */
        bool known, appended;               /* in this run */
    } logged;
    uint64_t votes[SIM_MEMBERS_MAX]; /* the last term in which each member's vote has reached it */
    uint32_t moments;                /* aim.c: a bit for each that lasts */
    struct list requests;            /* operator.c: those that it is working on */
    uint32_t generation;
    uint64_t paused_until_us;
    struct env env;
    struct sim_loop loop;
    struct prng prng;
    struct fake_disk disk;
    struct driver *driver; /* NULL: down, or a host of a client */
    struct register_machine machine;
    struct witness witness; /* instead, with options.witness */
    uint64_t stored, snapshot; /* the newest entry it ever had on its disk, and the newest that a snapshot of it covers */
    struct apply *apply;   /* of the store's kind, as what follows */
    struct server *server;
    struct peer *peer;     /* of peers.c */
    char moved_to[MEMBER_TEXT_MAX]; /* the only address at which it is reached; empty: any with its port */
    struct net_listener *listener;
    struct deferred listener_closed;
    bool disk_full;
    struct sim_begin { /* of the store's kind: the command line, and what came of it */
        uint64_t named_id;
        bool existing;
        char join[CONSENSUS_MEMBERS_MAX][MEMBER_TEXT_MAX];
        size_t join_count;
        unsigned damaged; /* times, for the machine has a bound */
        struct identity identity;
        char address[MEMBER_TEXT_MAX]; /* that others are told */
        struct rejoin *rejoin; /* while it joins */
    } begin;
    struct driver_options options;
    struct log log;
    /* seen by check.c after the last event */
    uint64_t applied_seen, term_seen, version_seen;
    struct configuration newest_seen; /* as leader of term_seen */
    bool misconfigured; /* libraft's configuration is not that of its log: a violation, except with --stops */
};

/* One operation of a client at a time. */
struct sim_client {
    struct sim *sim;
    size_t index;
    bool busy, write;
    struct proposal proposal;
    struct read_index read;
    struct sim_node *node;
    unsigned key;
    uint64_t value, floor; /* floor: what was already certain about the register when the operation began */
};

/* What is known to be true; see check.c. */
struct sim_truth {
    struct { uint64_t index, term, commit_term, value, hash, at_us; } *entries; /* by index */
    size_t capacity, count;
    uint64_t hashes_checked;
    uint64_t floor[REGISTERS];    /* index of the newest write or value that a finished operation has seen */
    uint64_t acknowledged;        /* highest index of an acknowledged write */
    struct { uint64_t term, id; } *leaders;
    size_t leader_count, leader_capacity;
    uint64_t commit, commit_term, leader_term; /* the highest */
    struct configuration *configurations;      /* the committed ones, in order */
    size_t configuration_count, configuration_capacity;
    struct map log;               /* (index, term) → what stands there, from appends on the wire */
};

/* What the members run. */
struct sim_kind {
    /* Who it is, by its folder and command line, before the driver. *ret_joins: it asks to be added first, and sim_node_open
     * follows. NULL: it is what it was made as; so the others. */
    int (*begin)(struct sim_node *n, bool *ret_joins, struct err *reterr);
    int (*damaged)(struct sim_node *n, const struct err *why, struct err *reterr); /* its log is: it joins anew */
    struct machine (*machine)(struct sim_node *n); /* fresh, before the driver */
    int (*front)(struct sim_node *n, struct err *reterr); /* behind the driver */
    void (*front_close)(struct sim_node *n); /* before the driver closes */
    bool (*closed)(const struct sim_node *n);
    void (*release)(struct sim_node *n);
    void (*changed)(void *node);
    void (*passed)(void *node, uint64_t from, struct slice bytes); /* between servers; NULL: the machine has none */
    uint64_t (*hash)(struct sim_node *n);
};
extern const struct sim_kind sim_kind_registers, sim_kind_store;

struct sim_options {
    uint64_t seed;
    size_t members;   /* 0: by seed */
    bool quiet;
    const char *scenario; /* NULL: swarm */
    bool fixed;           /* no changes of membership: what seeds below 10000 were first found with */
    bool verbose;
    bool store;           /* the real store behind the driver, and real clients */
    bool archive;         /* with `store`: an archiver is one more client */
    bool witness;         /* the last of the first members is one: witness.c */
    bool stops;           /* libraft is known to be wrong: a member that the tally stops is started again */
};

struct sim {
    struct sim_options options;
    const struct sim_kind *kind;
    struct prng prng;
    struct heap events;
    uint64_t now_us, sequence, trace;
    size_t members;
    struct sim_node nodes[SIM_MEMBERS_MAX];
    struct sim_node hosts[SIM_PROCESSES_MAX]; /* of the store's clients: nodes without a driver */
    size_t host_count;
    struct list streams;
    struct store_sim *store;
    struct archive_sim *archive;
    uint64_t archived, gaps_found; /* revisions that were compared with it, and planted gaps */
    int64_t keep_revisions; /* the store compacts by itself to so many; 0: it does not */
    size_t pending_bytes;   /* for a client that does not read, before it is cut off; 0: as in the real store */
    struct fake_net net;
    struct sim_client clients[SIM_CLIENTS_MAX];
    size_t client_count;
    bool clients_stopped;
    uint64_t next_value, write_pause_us;
    uint64_t lost; /* the id whose folder is gone, until the configuration no longer holds it */
    uint64_t covered; /* the newest entry that a witness was told it may drop */
    uint64_t witnessed; /* times that a witness led */
    struct sim_truth truth;
    uint64_t events_run, acknowledged_writes, reads, installs, snapshots, crashes, elections;
    uint64_t forgotten; /* times that a disk had lied */
    bool ended_early;   /* `violation` names faults that no protocol survives (forget.c) */
    uint64_t added, removed, transfers, wiped, damaged, promoted, cut_off;
    uint64_t stopped; /* by the tally */
    uint64_t moments[MOMENT_COUNT];
    unsigned aim_permille[MOMENT_COUNT];
    unsigned interleave_permille; /* how often I/O comes between two iterations of a member's deferred work */
    bool aiming;
    bool refusing; /* members refuse those that are in none of their configurations, as peer.c does */
    char violation[512];
};

void sim_init(struct sim *s, const struct sim_options *o);
void sim_release(struct sim *s);
uint64_t sim_below(struct sim *s, uint64_t bound);
bool sim_chance(struct sim *s, unsigned permille);
void sim_schedule(struct sim *s, struct sim_event *e, uint64_t delay_us);
void sim_later(struct sim_node *n, uint64_t delay_us, void (*run)(struct sim_node *n)); /* whatever becomes of `n` */
void sim_trace(struct sim *s, uint64_t a, uint64_t b, uint64_t c);
void sim_violation(struct sim *s, const char *format, ...) PRINTF_ARGS(2, 3); /* the first one is kept */
void sim_node_start(struct sim_node *n);
int sim_node_open(struct sim_node *n, struct err *reterr); /* its log, and what stands behind it */
void sim_node_failed(void *node, const struct err *why);
struct sim_node *sim_node_add(struct sim *s); /* one that joins, not started; NULL: no slot is left */
bool sim_node_free(const struct sim *s);
struct sim_node *sim_node_of(struct sim *s, uint64_t id); /* the last that had this ID */
bool sim_node_runs(const struct sim_node *n);            /* with an open log, and is not paused */
void sim_node_revive(struct sim_node *n);                /* starts it if it is down and may return */
void sim_node_crash(struct sim_node *n);
struct sim_node *sim_host_add(struct sim *s); /* a machine for a client, up */
uint64_t sim_node_hash(struct sim_node *n);
void sim_node_drain(struct sim_node *n); /* runs what was deferred */
void sim_run_until(struct sim *s, uint64_t at_us); /* or a violation */
bool sim_step(struct sim *s, uint64_t limit_us);
struct sim_node *sim_leader(struct sim *s); /* of the highest term that is up; NULL */
void sim_clients_start(struct sim *s, size_t count, uint64_t pause_us);
bool sim_converged(struct sim *s);
void sim_dump(struct sim *s); /* where every member stands, to standard error */

/* check.c */
void check_node(struct sim_node *n);
void check_applied(void *node, uint64_t index, uint64_t term, uint64_t value, uint64_t hash);
void check_vote(struct sim_node *n); /* it grants one */
void check_append(struct sim *s, const struct message *m);
void check_converged(struct sim *s);
void check_release(struct sim *s);
uint64_t check_floor(struct sim *s, unsigned key);
void check_write_done(struct sim *s, struct sim_client *c, uint64_t index);
void check_read_done(struct sim *s, struct sim_client *c, uint64_t value, uint64_t index);

/* causes.c */
void causes_check(struct sim_node *n);                            /* after each of its events */
void causes_elected(struct sim_node *n);
void causes_crashed(const struct sim_node *n); /* after its disk is read, before its driver is closed */
void causes_sent(struct sim_node *from, const struct message *m);
void causes_opened(struct sim_node *n);                           /* its log */
void causes_removed(void *node);                                  /* it says so */
const struct configuration *causes_committed(const struct sim *s);

/* operator.c: a request for a membership change; if it is acknowledged, it must take effect. The caller drains `n`. */
void operator_request(struct sim_node *n, enum member_verb verb, const struct member *m, bool force);
void operator_disconnect(struct sim_node *n); /* it crashes */

/* majority.c */
void majority_check(struct sim *s);

/* membership.c */
void membership_grow(struct sim *s, size_t members); /* more join the founder, each at its own time */
void membership_transfer(struct sim *s);
void membership_fault(struct sim *s);
void membership_follow(struct sim *s);

/* witness.c */
void witness_check(struct sim_node *n);  /* after each event of a member */
bool witness_can_lose(struct sim *s, const struct configuration *c, const struct sim_node *n); /* the folder of `n`: the others have the rest */
void scenario_witness_handover(struct sim *s);
void scenario_witness_bridges(struct sim *s);
void scenario_witness_needs(struct sim *s);
void scenario_witness_wiped(struct sim *s);

/* forget.c */
void forget_fault(struct sim *s);
void forget_crashed(struct sim_node *n); /* before its driver is closed */
void scenario_lost_record(struct sim *s);
void scenario_mixed_formats(struct sim *s); /* mixed.c */
void scenario_rights(struct sim *s);        /* users.c */

/* store_archive.c */
void store_archive_start(struct sim *s);
void store_archive_finish(struct sim *s); /* after the last write */
void store_archive_release(struct sim *s);

/* store_load.c: clients of the store */
struct store_client *store_load_client(struct sim_node *host); /* a new one, for the members that there are now */
void store_load_start(struct sim *s, size_t clients, uint64_t pause_us);
void store_load_fault(struct sim *s);  /* those that only the store knows */
void store_load_finish(struct sim *s); /* after the faults: everything is answered, seen and expired; then the clients close */
void store_load_release(struct sim *s);
void store_load_quiet(struct sim *s);  /* no operations of their own from now on */
void store_load_loud(struct sim *s);   /* and again */
int64_t store_load_lease(struct sim *s, int64_t ttl_s); /* granted and with a key; 0: it did not come about */
bool store_load_lease_ended(struct sim *s, int64_t id); /* its key was deleted */

/* swarm.c and scenarios: run a whole history */
void swarm_run(struct sim *s);
void swarm_crash(struct sim_node *n); /* and starts it again after a while */
void scenario_start(struct sim *s, uint64_t snapshot_log_bytes, uint64_t trailing_bytes);
struct sim_node *scenario_elect(struct sim *s); /* NULL: nobody, which is a violation */
void scenario_write(struct sim *s, struct sim_node *n, size_t count);
void scenario_converge(struct sim *s, uint64_t within_ms);
void scenario_slow_disks(struct sim *s); /* slow_disks.c */
void scenario_slow_voters(struct sim *s);
void scenario_slow_transfer(struct sim *s); /* slow_transfer.c */
void scenario_abandoned_transfer(struct sim *s);
void scenario_transfer_to_full_disk(struct sim *s);
void scenario_deaf_leader(struct sim *s); /* deaf.c */
void scenario_deaf_candidate(struct sim *s);
void scenario_slow_minority(struct sim *s);
void scenario_second_candidacy(struct sim *s);
void scenario_refused_candidacy(struct sim *s);
void scenario_lossy_member(struct sim *s); /* lossy.c */
void scenario_power_loss(struct sim *s);
void scenario_lease_handover(struct sim *s);
void scenario_lease_outage(struct sim *s);
void scenario_watch_leader(struct sim *s); /* scenario_watch.c */
void scenario_mute_follower(struct sim *s);
void scenario_lease_stalled_disks(struct sim *s);
void scenario_lease_under_writes(struct sim *s);
bool scenario_run(struct sim *s, const char *name); /* false: no such scenario */

#endif
