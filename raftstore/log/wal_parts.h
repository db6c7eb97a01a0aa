/* What wal.c and wal_recover.c share; private to them. */
#ifndef RAFTSTORE_WAL_PARTS_H
#define RAFTSTORE_WAL_PARTS_H

#include "common/closing.h"
#include "raftstore/log/recent.h"
#include "raftstore/log/wal.h"
#include "raftstore/log/wal_segment.h"

#define WAL_BATCH_TARGET_BYTES (1024 * 1024) /* a batch ends with the entry that reaches it */
#define WAL_BATCH_BYTES_MAX (WAL_BATCH_TARGET_BYTES + WAL_ENTRY_BYTES_MAX + 2 * WAL_BLOCK_BYTES)

#define WAL_NOT_WRITTEN UINT64_MAX
#define WAL_SLOT_BLOCK 512

/* One entry of the log: where it stands on disk, and its bytes while they are cached. */
struct wal_slot {
    struct bytes *data; /* NULL: read it back */
    uint64_t term, segment;
    uint64_t offset;    /* of the data in the segment; WAL_NOT_WRITTEN */
    uint32_t size;
    enum entry_kind kind;
};

/* Read back beyond what was asked for, because entries are read in order. */
struct wal_ahead {
    uint64_t segment, offset; /* of the first byte */
    uint64_t next;            /* the offset behind what was asked for last */
    struct buf bytes;
};

struct wal_segment {
    uint64_t number, first_index;
    uint64_t position; /* of its header */
};

/*        append              no room              header synced
 *  IDLE ───────▶ WRITING     IDLE ──▶ HEADER ──────────────────▶ IDLE
 *    ▲  batch synced │         │ no spare segment yet  ▲
 *    └───────────────┘         └──────▶ WAITING ───────┘ spare filled
 *  every state ──▶ FAILED on an error of the disk; ──▶ CLOSED */
enum wal_writer { WAL_IDLE, WAL_WAITING, WAL_HEADER, WAL_WRITING, WAL_FAILED, WAL_CLOSED };

struct wal_spare {
    uint64_t number, filled, target; /* zeros written so far and wanted; ready when equal */
    uint64_t needed;                 /* by the batch that waits for it */
    bool is_postponed;               /* the disk had no space for the last piece */
    bool busy;
    char name[WAL_NAME_MAX];
    struct disk_job job;
};

struct wal {
    struct env *env;
    struct wal_options options;
    uint64_t write_began_ns;        /* of `job` */
    struct recent syncs;            /* of headers and batches */
    uint64_t end_position;          /* a position counts the bytes of all headers and batches before it */

    uint64_t base_index, base_term; /* the entry before the first slot */
    struct wal_slot **slots;        /* in blocks of WAL_SLOT_BLOCK, so that a long log grows without being copied */
    size_t slot_begin, slot_count, block_capacity;
    uint64_t cached_from;           /* entries below it have no data in memory */
    uint64_t cached_bytes;
    struct wal_ahead ahead;

    struct wal_segment *segments;   /* oldest first; the last is written to once `current_open` */
    size_t segment_count, segment_capacity;
    bool current_open;
    uint64_t current_nonce, current_size, current_used;
    bool reset_wanted;              /* the next header declares the log before it void */
    bool trim_previous;             /* found at opening: cut to its end once its successor exists */
    uint64_t next_number;
    uint64_t sequence;              /* of the next batch */
    uint32_t crc;                   /* of the last batch */
    uint64_t term, vote;            /* as on disk */
    uint64_t written_index, written_term; /* last entry in batches begun */
    uint64_t pending_index;         /* last entry of the batch under way that still stands */
    uint64_t durable_index;

    enum wal_writer writer;
    bool seal_wanted;
    struct list queue, writing;     /* struct wal_append */
    struct wal_batch batch;
    char header[WAL_BLOCK_BYTES];
    char name[WAL_NAME_MAX];
    struct disk_job job;
    struct wal_spare spare;
    char *zeros;
    struct timer seal;
    struct timer retry;      /* armed while the spare waits for free space */
    struct timer remove;     /* armed while released segments wait for their removal */
    uint64_t released_index; /* of the latest wal_release */
    struct deferred close_turn;
    unsigned jobs;                  /* with the disk */
    struct closing close;
};

/* In two parts: the first reads the files, beside the caller's own work if `aside`; the second waits for it, says how it went, and
 * fits the log to the snapshot. */
struct wal_recovery;
struct wal_recovery *wal_recover_begin(struct wal *w, bool aside);
void wal_recover_abandon(struct wal_recovery *r); /* instead */
int wal_recover_end(struct wal_recovery *r, uint64_t snapshot_index, uint64_t snapshot_term, bool *ret_tail_cut, struct err *reterr);
void wal_slot_push(struct wal *w, struct wal_slot slot); /* takes the reference to its data */
void wal_slots_truncate(struct wal *w, uint64_t index);  /* entries from `index` on go */
void wal_cache_trim(struct wal *w);
bool wal_spare_adopt(struct wal *w, uint64_t number, uint64_t size); /* a blank segment of the last run; false: not used */
void wal_segment_push(struct wal *w, uint64_t number, uint64_t first_index);

static inline struct wal_slot *wal_slot_at(const struct wal *w, uint64_t index)
{
    ASSERT(index > w->base_index && index <= w->base_index + w->slot_count);
    const size_t at = w->slot_begin + (size_t)(index - w->base_index - 1);
    return &w->slots[at / WAL_SLOT_BLOCK][at % WAL_SLOT_BLOCK];
}

#endif
