/* Consensus: libraft 0.22.1's raft_step() behind one interface, and the only file that includes <raft.h>.
 *
 * Pure: an event in, an update out; no I/O, clock or thread. It holds the driver rules (docs/internals/raftstore.md) that
 * the core needs: those about messages are applied here, those about the order of actions are asserted here and carried
 * out by driver.c. Entry bytes are opaque and shared by count. Thesis: D. Ongaro, "Consensus: Bridging Theory and
 * Practice", 2014. */
#ifndef RAFTSTORE_CONSENSUS_H
#define RAFTSTORE_CONSENSUS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "raftstore/api/member.h"
#include "raftstore/log/entry.h"

struct consensus;

enum message_kind {
    MESSAGE_REQUEST_VOTE = 1, MESSAGE_REQUEST_VOTE_RESULT, MESSAGE_APPEND, MESSAGE_APPEND_RESULT,
    MESSAGE_INSTALL_SNAPSHOT, MESSAGE_TIMEOUT_NOW,
};

struct message {
    enum message_kind kind;
    uint64_t from, to; /* member ids */
    union {
        struct { uint64_t term, candidate, last_index, last_term; bool disrupt_leader, pre_vote; } request_vote;
        struct { uint64_t term; bool granted, pre_vote; uint16_t features; uint16_t capacity; } request_vote_result;
        struct { uint64_t term, prev_index, prev_term, leader_commit; } append;
        struct { uint64_t term, rejected, last_index; uint16_t features; uint16_t capacity; } append_result;
        struct { uint64_t term, last_index, last_term, configuration_index; } install_snapshot;
        struct { uint64_t term, last_index, last_term; } timeout_now;
    };
    struct entry *entries; /* of append; after a step: index range only, the driver fills them in */
    size_t entry_count;
};

enum role { ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER };

/* What a step asks for. Order owed by the driver: term and vote durable before any message of the same update leaves
 * (R5); entries may be written while messages to followers are under way; commit only after. Valid until the next step. */
struct consensus_update {
    const struct err *stop;  /* libraft and tally.h disagree: the rest is empty, and the member must stop */
    bool hard_state;         /* term or vote changed: `term`, `vote` */
    uint64_t term, vote;
    struct entry *entries;   /* to append from `entries_index` on, truncating what stands there; references are the driver's,
                              * to be dropped before the next step */
    uint64_t entries_index;
    size_t entry_count;
    struct message *messages;
    size_t message_count;
    bool install;            /* take over the snapshot just received: `install_index`, `install_term` */
    uint64_t install_index, install_term;
    bool commit_changed;     /* see consensus_commit_index */
    uint64_t next_timeout_ms; /* monotonic; feed consensus_tick then */
};

struct consensus_options {
    uint64_t id, random_seed;
    unsigned election_timeout_ms, heartbeat_ms;
    bool witness; /* it stands for election one timeout later than others would */
    uint64_t joined_term; /* in which this member was added (R28); 0: a founder, or unknown */
};

/* What was found on disk. A founding member has a configuration and nothing else; one that joins has not even that and
 * waits for a leader to send it one. Entries that are changes have their data, others need none. */
struct consensus_start {
    uint64_t now_ms, term, vote;
    uint64_t snapshot_index, snapshot_term; /* 0: none */
    struct configuration configuration;     /* of the snapshot, or the bootstrap one */
    uint64_t configuration_index;
    uint64_t first_index;                   /* of `entries` */
    const struct entry *entries;
    size_t entry_count;
};

/* Is the libraft that was loaded the one that the rules are written for? */
int consensus_check_library(struct err *reterr);

struct consensus *consensus_new(const struct consensus_options *o);
void consensus_free(struct consensus *c);

int consensus_start(struct consensus *c, const struct consensus_start *s, struct consensus_update *ret, struct err *reterr);
int consensus_tick(struct consensus *c, uint64_t now_ms, struct consensus_update *ret);
int consensus_receive(struct consensus *c, uint64_t now_ms, const struct message *m, struct consensus_update *ret);
/* ERR_NOT_LEADER; ERR_BUSY while leadership is being transferred. Takes a reference to each entry's data.
 * An ENTRY_CHANGE stands alone, holds configuration_encode()'s bytes, differs from the newest configuration by one voter at
 * most and keeps this leader a voter (ERR_INVALID: it must transfer first). ERR_BUSY before a no-op of the leader's own term
 * has committed (R4) and while another change is uncommitted. */
int consensus_submit(struct consensus *c, uint64_t now_ms, const struct entry *entries, size_t n, struct consensus_update *ret);
/* Entries up to `index` are durable. Ignored while installing and when they have been replaced meanwhile (R6). */
int consensus_persisted(struct consensus *c, uint64_t now_ms, uint64_t index, struct consensus_update *ret);
/* The snapshot of update.install is durable and the machine has taken it over; its configuration comes from its file. */
int consensus_installed(struct consensus *c, uint64_t now_ms, uint64_t index, uint64_t term,
                        const struct configuration *configuration, uint64_t configuration_index,
                        struct consensus_update *ret);
/* Hands leadership to the voter `to`, which must share the whole log (consensus_match): it is told to stand at once.
 * ERR_NOT_LEADER; ERR_BUSY: it lacks entries, or another transfer is under way; ERR_INVALID: no other voter. Until the
 * transfer ends, by a new leader or after an election timeout, nothing can be submitted. */
int consensus_transfer(struct consensus *c, uint64_t now_ms, uint64_t to, struct consensus_update *ret);
/* A snapshot of this member at `index` <= applied <= last stored exists (R8); entries up to index - trailing may go. The
 * configuration is the one in the snapshot: a newer one may have been committed since it was begun. */
int consensus_snapshot_taken(struct consensus *c, uint64_t now_ms, uint64_t index, uint64_t trailing,
                             const struct configuration *configuration, uint64_t configuration_index,
                             struct consensus_update *ret);
/* `member` has started anew. The leader forgets what it has acknowledged, for a disk can lose what it said it had, and asks it
 * from the newest committed entry on; anybody else need not care. */
int consensus_restarted(struct consensus *c, uint64_t now_ms, uint64_t member, struct consensus_update *ret);
/* The newest entry that a leader has named to us as committed, stored here or not; 0: none since the start. */
uint64_t consensus_named_index(const struct consensus *c);
/* The leader's connection broke: stand for (pre-)election after `delay_ms` unless it is heard of before. Only ever shortens
 * the wait; harmless for a leader or candidate. */
void consensus_hurry(struct consensus *c, uint64_t now_ms, unsigned delay_ms);
/* While it is set, a follower whose leader is silent forgets that leader at a tick, and does not stand. */
void consensus_set_yielding(struct consensus *c, bool yields);
/* `member` is reachable. A leader counts it for the majority without which it steps down. A follower of that member restarts its
 * election timer. */
void consensus_heard(struct consensus *c, uint64_t now_ms, uint64_t member);
/* From the next event on. A leader that hears no majority steps down `grace_ms` later than after an election timeout. */
void consensus_set_timeout(struct consensus *c, unsigned election_ms, unsigned grace_ms);
bool consensus_in_grace(const struct consensus *c);
bool consensus_is_probing(struct consensus *c, uint64_t member); /* leader: it repeats its append with each heartbeat */
/* Entries that may be under way to one follower (R11); the driver derives it from a byte budget. */
void consensus_set_inflight(struct consensus *c, unsigned entries);

enum role consensus_role(const struct consensus *c);
uint64_t consensus_leader(const struct consensus *c); /* 0: unknown */
uint64_t consensus_term(const struct consensus *c);
uint64_t consensus_vote(const struct consensus *c); /* in this term; 0: none */
uint64_t consensus_commit_index(const struct consensus *c);
uint64_t consensus_last_index(const struct consensus *c);
uint64_t consensus_stored_index(const struct consensus *c); /* the durable index: as far as consensus_persisted has counted */
/* Leader only: the last entry that a member is known to share with us; 0 when unknown. */
uint64_t consensus_match(const struct consensus *c, uint64_t member);
/* True once an entry of the leader's own term is committed (R4): before it no reads and no membership change. */
bool consensus_ready(const struct consensus *c);
/* True if it leads as the only voter and has committed all entries of earlier terms. Reads then need no no-op (R4). */
bool consensus_leads_alone(const struct consensus *c);
bool consensus_installing(const struct consensus *c);
uint64_t consensus_next_timeout_ms(const struct consensus *c);
uint64_t consensus_transferee(const struct consensus *c); /* 0: no transfer is under way */
/* The last committed configuration, valid until the next event, and its index; `ret_index` may be NULL. A snapshot may carry
 * it when everything up to that index has been applied. */
const struct configuration *consensus_configuration(const struct consensus *c, uint64_t *ret_index);
/* The newest entry, or snapshot, that holds a configuration with a witness, committed or not; 0: none was seen. */
uint64_t consensus_witness_index(const struct consensus *c);
/* Differs whenever one of the two may have changed. */
uint64_t consensus_configuration_version(const struct consensus *c);
/* The newest one in the log, committed or not: the one that counts for elections and commits (thesis 4.1). */
const struct configuration *consensus_newest(const struct consensus *c, uint64_t *ret_index);
/* The newest one that the log proves to be committed, also before a leader is heard: a change follows only a committed one. */
const struct configuration *consensus_certain(const struct consensus *c, uint64_t *ret_index);
/* The index of the first configuration from the committed one on that has this member; UINT64_MAX: none. */
uint64_t consensus_member_since(const struct consensus *c);
/* Was the removal of this ID committed since the start? A leader so knows all removals of its term (R28). */
bool consensus_was_removed(const struct consensus *c, uint64_t member);
/* Does libraft count by the IDs and roles of this configuration? */
bool consensus_core_has(const struct consensus *c, const struct configuration *configuration);

#endif
