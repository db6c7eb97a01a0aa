/* The write-ahead log: entries, term and vote in preallocated, checksummed segments; an acknowledged block is never
 * rewritten. Layout in docs/internals/formats.md, byte by byte. Asynchronous writes through the disk seam; opening is synchronous.
 * A failed write or sync is reported once through `failed` and the process must stop: nothing is retried. Only the zeros of
 * the next segment are written again after a full disk. */
#ifndef RAFTSTORE_WAL_H
#define RAFTSTORE_WAL_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"
#include "raftstore/api/member.h"
#include "raftstore/log/entry.h"

#define WAL_ENTRY_BYTES_MAX (4u * 1024 * 1024) /* data of one entry */

struct wal;

struct wal_options {
    uint8_t cluster_id[16];
    uint64_t member_id;
    uint64_t segment_bytes; /* 0 means 64 MiB */
    uint64_t remove_bytes;  /* of released segments in each second, and one segment at least; 0: 64 MiB */
    size_t batch_bytes;     /* a batch ends with the entry that reaches it; 0: 1 MiB, which is also the most */
    uint64_t cache_bytes;   /* of entries kept in memory; 0 means 8 MiB */
    void (*failed)(void *arg, const struct err *why);
    bool (*may_wait)(void *arg); /* for free space, when a write finds none; otherwise the log fails. NULL: no */
    void *arg;
    struct metric *sync_seconds; /* of each batch: written and on the disk; NULL: nobody asks */
};

/* What a recovery found, as far as it continues the snapshot it was opened with. */
struct wal_state {
    uint64_t term, vote;
    uint64_t first_index;  /* of entries */
    struct entry *entries; /* owned by the caller: wal_state_release; `data` is NULL where the cache did not hold it */
    size_t entry_count;
    bool tail_cut;         /* an unsealed, torn last batch was dropped */
};

/* `snapshot_index`, `snapshot_term`: of the newest snapshot, 0 for none; a log that does not contain that entry is dropped.
 * ERR_CORRUPT (damage anywhere but in an unsealed last batch: do not vote, rejoin), ERR_IDENTITY (another cluster's or
 * member's folder), ERR_FORMAT (unknown format byte, named), ERR_IO. */
int wal_open(struct env *env, const struct wal_options *o, uint64_t snapshot_index, uint64_t snapshot_term,
             struct wal **ret, struct wal_state *ret_state, struct err *reterr);
/* The same in two steps. `aside`: the files are read beside what the caller does in between, which has to do with no other part of
 * the log. The first step is ended by one of the others. */
struct wal_opening;
struct wal_opening *wal_open_begin(struct env *env, const struct wal_options *o, bool aside);
int wal_open_end(struct wal_opening *opening, uint64_t snapshot_index, uint64_t snapshot_term, struct wal **ret,
                 struct wal_state *ret_state, struct err *reterr);
void wal_open_abandon(struct wal_opening *opening); /* NULL is fine */
/* Opens a log only for wal_entries, and changes no file. It ends with wal_free instead of wal_close. */
int wal_open_read_only(struct env *env, const struct wal_options *o, uint64_t snapshot_index, uint64_t snapshot_term,
                       struct wal **ret, struct err *reterr);
void wal_free(struct wal *w);
void wal_state_release(struct wal_state *s);

/* One request to write; embedded in the caller's struct, which stays until done. */
struct wal_append {
    bool hard_state;
    uint64_t term, vote;
    uint64_t index; /* of entries[0]; truncates what stands there */
    const struct entry *entries; /* borrowed for the call; the log takes references */
    size_t entry_count;
    /* Durable; in the order of the calls; never inside the call. `last` tells how far: a later append may have replaced
     * the end of this one, or all of it (then it is below `index`). Not called after wal_close or a failure. */
    void (*done)(struct wal_append *a);
    uint64_t last;
    /* of the log */
    uint64_t next, reset_term;
    bool reset;
    struct list link;
};

void wal_append(struct wal *w, struct wal_append *a); /* everything queued while a sync runs goes into one batch */
/* Entries [index, index + n) from cache or disk, each with a reference for the caller; fewer when the byte budget ends, but
 * at least one. ERR_COMPACTED below the first index; ERR_NOT_FOUND behind the last; ERR_IO, ERR_CORRUPT from the disk. */
int wal_entries(struct wal *w, uint64_t index, size_t n, size_t bytes_max, struct entry *ret, size_t *ret_count,
                struct err *reterr);
uint64_t wal_term_of(const struct wal *w, uint64_t index); /* 0 when it is not there; known for first index - 1 too */
uint64_t wal_first_index(const struct wal *w);
uint64_t wal_last_index(const struct wal *w);
uint64_t wal_durable_index(const struct wal *w); /* up to here a crash keeps it */
/* The disk space of the written entries behind `after` and up to `last`, with the padding and seals between them. */
uint64_t wal_bytes_between(const struct wal *w, uint64_t after, uint64_t last);
/* The number of entries up to `index` that together stay within both limits. */
uint64_t wal_trailing(const struct wal *w, uint64_t index, uint64_t bytes_max, uint64_t disk_bytes_max);
uint64_t wal_last_removable(const struct wal *w, uint64_t index); /* in the segments that wal_release would remove; 0: none */
uint64_t wal_segment_count(const struct wal *w);
bool wal_is_starting(const struct wal *w); /* a write would wait for the creation of this run's first segment */
uint64_t wal_prepared_bytes(const struct wal *w); /* allocated, and not used yet */
bool wal_is_full(const struct wal *w);            /* a write waits until the disk has free space */
uint64_t wal_sync_ms(const struct wal *w); /* what each of the last syncs took at least, or the age of a stalled one */
void wal_release(struct wal *w, uint64_t index);  /* entries up to `index` are no longer needed; whole segments go, at the rate of remove_bytes */
/* After an installed snapshot: the log is empty and begins behind `index`. done->done once that is durable. */
void wal_reset(struct wal *w, uint64_t index, uint64_t term, struct wal_append *done);
void wal_close(struct wal *w, void (*closed)(void *arg), void *arg);

#endif
