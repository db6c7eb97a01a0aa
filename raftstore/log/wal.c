/* Writing the log and reading it back; see wal.h. Driven by the driver and by completions of the disk seam. Invariants:
 * one write is under way at a time, batches follow each other without gaps, a synced batch never changes, and an entry is
 * reported durable only after the sync of the batch that holds it. */
#include "common/base.h"

#include "raftstore/log/wal_parts.h"

#include "common/mem.h"
#include "common/transition.h"

#define SEGMENT_BYTES_DEFAULT (64ull * 1024 * 1024)
#define CACHE_BYTES_DEFAULT (8ull * 1024 * 1024)
#define ZERO_BYTES (1024 * 1024) /* a spare segment is filled in such pieces, so that the log waits for one at most */
#define SEAL_AFTER_MS 10
#define SEAL_AFTER_SYNCS 3 /* a batch waits for a seal in progress, and often follows a sync on another member */
#define SLOW_SYNC_MS 100
#define STALLED_SYNC_MS 5000
#define REMOVE_PAUSE_MS 1000
#define SPARE_RETRY_MS 1000
#define AHEAD_BYTES (256 * 1024)

static void kick(struct wal *w);

/* Entries in memory */

/* Room for more blocks: where others have gone, if these are many. */
static void grow_slots(struct wal *w)
{
    const size_t gone = w->slot_begin / WAL_SLOT_BLOCK, kept = w->block_capacity - gone;
    size_t capacity = w->block_capacity;
    if (gone <= capacity / 2) {
        capacity = MAX((size_t)16, capacity * 2);
        w->slots = mem_realloc(w->slots, capacity * sizeof *w->slots);
    }
    if (gone > 0)
        memmove(w->slots, w->slots + gone, kept * sizeof *w->slots);
    for (size_t i = kept; i < capacity; i++)
        w->slots[i] = NULL;
    w->slot_begin -= gone * WAL_SLOT_BLOCK;
    w->block_capacity = capacity;
}

void wal_slot_push(struct wal *w, struct wal_slot slot)
{
    if (w->slot_begin + w->slot_count == w->block_capacity * WAL_SLOT_BLOCK)
        grow_slots(w);
    struct wal_slot **block = &w->slots[(w->slot_begin + w->slot_count) / WAL_SLOT_BLOCK];
    if (*block == NULL)
        *block = mem_alloc(WAL_SLOT_BLOCK * sizeof **block);
    w->slot_count++;
    *wal_slot_at(w, wal_last_index(w)) = slot;
    w->cached_bytes += slot.data == NULL ? 0 : slot.size;
}

static void slot_evict(struct wal *w, struct wal_slot *s)
{
    if (s->data == NULL)
        return;
    w->cached_bytes -= s->size;
    bytes_unref(s->data);
    s->data = NULL;
}

void wal_slots_truncate(struct wal *w, uint64_t index)
{
    ASSERT(index > w->base_index);
    for (; wal_last_index(w) >= index; w->slot_count--)
        slot_evict(w, wal_slot_at(w, wal_last_index(w)));
    w->cached_from = MIN(w->cached_from, index);
    w->durable_index = MIN(w->durable_index, index - 1);
    w->pending_index = MIN(w->pending_index, index - 1);
}

/* Forgets entries up to `index`: a whole block at a time, for there may be a million. */
static void slots_drop(struct wal *w, uint64_t index)
{
    const uint64_t last = MIN(index, wal_last_index(w));
    if (last > w->base_index) {
        size_t block = w->slot_begin / WAL_SLOT_BLOCK;
        w->base_term = wal_slot_at(w, last)->term;
        for (uint64_t i = MAX(w->cached_from, w->base_index + 1); i <= last; i++)
            slot_evict(w, wal_slot_at(w, i));
        w->slot_begin += last - w->base_index;
        w->slot_count -= last - w->base_index;
        w->base_index = last;
        for (; block < w->slot_begin / WAL_SLOT_BLOCK; block++) {
            mem_free(w->slots[block]);
            w->slots[block] = NULL;
        }
    }
    w->cached_from = MAX(w->cached_from, w->base_index + 1);
}

/* Oldest first, never what is not on disk yet. */
void wal_cache_trim(struct wal *w)
{
    while (w->cached_bytes > w->options.cache_bytes && w->cached_from <= wal_last_index(w)) {
        struct wal_slot *s = wal_slot_at(w, w->cached_from);
        if (s->offset == WAL_NOT_WRITTEN || w->cached_from > w->durable_index)
            return;
        slot_evict(w, s);
        w->cached_from++;
    }
}

uint64_t wal_first_index(const struct wal *w) { return w->base_index + 1; }
uint64_t wal_last_index(const struct wal *w) { return w->base_index + w->slot_count; }
uint64_t wal_durable_index(const struct wal *w) { return w->durable_index; }
uint64_t wal_segment_count(const struct wal *w) { return w->segment_count; }

uint64_t wal_term_of(const struct wal *w, uint64_t index)
{
    if (index == w->base_index)
        return w->base_term;
    return index > w->base_index && index <= wal_last_index(w) ? wal_slot_at(w, index)->term : 0;
}

bool wal_is_starting(const struct wal *w) { return !w->current_open && w->spare.filled == 0; }

uint64_t wal_prepared_bytes(const struct wal *w)
{
    return w->spare.filled + (w->current_open ? w->current_size - w->current_used : 0);
}

static uint64_t write_age_ms(const struct wal *w) { return (clock_monotonic_ns(&w->env->clock) - w->write_began_ns) / 1000000; }

uint64_t wal_sync_ms(const struct wal *w)
{
    const bool is_writing = w->writer == WAL_WRITING || w->writer == WAL_HEADER;
    return is_writing && write_age_ms(w) >= STALLED_SYNC_MS ? write_age_ms(w) : recent_least_ms(&w->syncs, RECENT_ALL);
}

/* Where the entry behind `index` begins, or will begin. */
static uint64_t position_after(const struct wal *w, uint64_t index)
{
    const uint64_t next = MAX(index, w->base_index) + 1;
    if (next > wal_last_index(w) || wal_slot_at(w, next)->offset == WAL_NOT_WRITTEN)
        return w->end_position;

    const struct wal_slot *s = wal_slot_at(w, next);
    const uint64_t place = s->segment - w->segments[0].number;
    ASSERT(place < w->segment_count);
    return w->segments[place].position + s->offset - WAL_ENTRY_HEADER_BYTES;
}

uint64_t wal_bytes_between(const struct wal *w, uint64_t after, uint64_t last)
{
    return position_after(w, MAX(after, last)) - position_after(w, after);
}

uint64_t wal_trailing(const struct wal *w, uint64_t index, uint64_t bytes_max, uint64_t disk_bytes_max)
{
    const uint64_t last = MIN(index, wal_last_index(w)), end = position_after(w, last);
    uint64_t after = last;
    for (uint64_t bytes = 0; after > w->base_index; after--) {
        bytes += wal_slot_at(w, after)->size + WAL_ENTRY_HEADER_BYTES;
        if (bytes > bytes_max || end - position_after(w, after - 1) > disk_bytes_max)
            break;
    }
    return last - after;
}

/* `size` bytes of a segment, from the last read if they are among them. `anew`: not so. */
static int read_back(struct wal *w, uint64_t segment, uint64_t offset, size_t size, bool anew, struct slice *ret, struct err *reterr)
{
    struct wal_ahead *a = &w->ahead;
    char name[WAL_NAME_MAX];
    const bool follows = a->segment == segment && a->next == offset;
    a->next = offset + size;
    if (anew || a->segment != segment || offset < a->offset || offset + size > a->offset + a->bytes.size) {
        const size_t want = follows ? MAX(size, (size_t)AHEAD_BYTES) : size;
        buf_reset(&a->bytes);
        buf_reserve(&a->bytes, want);
        wal_segment_name(segment, name);
        int rv = disk_read(&w->env->disk, name, offset, a->bytes.data, want, &a->bytes.size, reterr);
        if (rv != 0)
            return rv;
        a->segment = segment;
        a->offset = offset;
    }
    *ret = slice_of(a->bytes.data + (offset - a->offset), MIN(size, (size_t)(a->offset + a->bytes.size - offset)));
    return 0;
}

/* Reads one entry back from its segment and checks it. What was read ahead may be older than the entry. */
static int slot_read(struct wal *w, uint64_t index, struct wal_slot *s, struct bytes **ret, struct err *reterr)
{
    const size_t want = WAL_ENTRY_HEADER_BYTES + s->size;
    struct slice bytes = {0};
    bool good = false;
    int rv = 0;
    for (int again = 0; again < 2 && rv == 0 && !good; again++) {
        rv = read_back(w, s->segment, s->offset - WAL_ENTRY_HEADER_BYTES, want, again, &bytes, reterr);
        good = rv == 0 && bytes.size == want && wal_entry_intact(bytes, index, s->term);
    }
    if (good)
        *ret = bytes_new(slice_from(bytes, WAL_ENTRY_HEADER_BYTES));
    if (index + 1 >= w->cached_from || w->ahead.bytes.capacity > 4 * AHEAD_BYTES) /* the next ones are in memory */
        buf_release(&w->ahead.bytes);
    char name[WAL_NAME_MAX];
    wal_segment_name(s->segment, name);
    return good || rv != 0 ? rv : err_set(reterr, ERR_CORRUPT, "entry %llu in %s is damaged", (unsigned long long)index, name);
}

int wal_entries(struct wal *w, uint64_t index, size_t n, size_t bytes_max, struct entry *ret, size_t *ret_count,
                struct err *reterr)
{
    size_t count = 0, bytes = 0;
    if (index <= w->base_index)
        return err_set(reterr, ERR_COMPACTED, "entry %llu is compacted; the log begins at %llu",
                       (unsigned long long)index, (unsigned long long)w->base_index + 1);
    if (index > wal_last_index(w))
        return err_set(reterr, ERR_NOT_FOUND, "entry %llu does not exist; the log ends at %llu",
                       (unsigned long long)index, (unsigned long long)wal_last_index(w));
    for (; count < n && index + count <= wal_last_index(w); count++) {
        struct wal_slot *s = wal_slot_at(w, index + count);
        if (count > 0 && bytes + s->size > bytes_max)
            break;
        struct bytes *data;
        int rv = 0;
        if (s->data != NULL)
            data = bytes_ref(s->data);
        else
            rv = slot_read(w, index + count, s, &data, reterr);
        if (rv != 0) {
            while (count > 0)
                bytes_unref(ret[--count].data);
            return rv;
        }
        bytes += s->size;
        ret[count] = (struct entry){s->term, s->kind, data};
    }
    *ret_count = count;
    return 0;
}

/* Segments */

void wal_segment_push(struct wal *w, uint64_t number, uint64_t first_index)
{
    ARRAY_GROW(w->segments, w->segment_count, w->segment_capacity, 16);
    w->segments[w->segment_count++] = (struct wal_segment){number, first_index, w->end_position};
}

static void settle(struct wal *w)
{
    if (w->writer == WAL_CLOSED && w->jobs == 0)
        loop_defer(&w->env->loop, &w->close_turn);
}

static void fail(struct wal *w, const struct err *why, const char *doing)
{
    if (w->writer == WAL_FAILED || w->writer == WAL_CLOSED)
        return;
    struct err e = *why;
    err_wrap(&e, e.code, "log: %s", doing);
    w->writer = WAL_FAILED;
    loop_timer_stop(&w->env->loop, &w->seal);
    loop_timer_stop(&w->env->loop, &w->retry);
    loop_timer_stop(&w->env->loop, &w->remove);
    w->options.failed(w->options.arg, &e);
}

static void submit(struct wal *w, struct disk_job *job)
{
    w->jobs++;
    disk_submit(&w->env->disk, job);
}

/* A job that nobody waits for, but whose failure counts. */
struct side_job {
    struct disk_job job;
    struct wal *wal;
    char name[WAL_NAME_MAX];
};

static void side_done(struct disk_job *job, int status, const struct err *why)
{
    struct side_job *s = container_of(job, struct side_job, job);
    struct wal *w = s->wal;
    w->jobs--;
    if (status != 0)
        fail(w, why, s->name);
    mem_free(s);
    settle(w);
}

static void side_submit(struct wal *w, enum disk_job_kind kind, uint64_t number, uint64_t size)
{
    struct side_job *s = NEW(struct side_job);
    s->wal = w;
    wal_segment_name(number, s->name);
    s->job = (struct disk_job){.kind = kind, .name = s->name, .size = size, .done = side_done};
    submit(w, &s->job);
}

static void segments_drop(struct wal *w, size_t n)
{
    for (size_t i = 0; i < n; i++)
        side_submit(w, DISK_REMOVE, w->segments[i].number, 0);
    w->segment_count -= n;
    memmove(w->segments, w->segments + n, w->segment_count * sizeof *w->segments);
}

/* The number of segments that have no entry behind `index`. */
static size_t segments_up_to(const struct wal *w, uint64_t index)
{
    size_t n = 0;
    while (w->current_open && n + 1 < w->segment_count && w->segments[n + 1].first_index <= index + 1)
        n++;
    return n;
}

uint64_t wal_last_removable(const struct wal *w, uint64_t index)
{
    const size_t n = segments_up_to(w, index);
    return n == 0 ? 0 : w->segments[n].first_index - 1;
}

/* Removes up to `most` segments that have only released entries. True: there are more. */
static bool remove_released(struct wal *w, size_t most)
{
    const size_t n = segments_up_to(w, w->released_index);
    segments_drop(w, MIN(n, most));
    return n > most;
}

/* A snapshot releases a log of half the state's size. Freeing that at once delays the log's syncs by hundreds of
 * milliseconds on a disk with discard. */
static void remove_due(struct timer *t)
{
    struct wal *w = container_of(t, struct wal, remove);
    if (remove_released(w, (size_t)MAX(w->options.remove_bytes / w->options.segment_bytes, (uint64_t)1)))
        loop_timer_start(&w->env->loop, t, REMOVE_PAUSE_MS);
}

void wal_release(struct wal *w, uint64_t index)
{
    ASSERT(index <= w->durable_index);
    slots_drop(w, index);
    if (timer_armed(&w->remove)) /* the log grows faster than it is removed */
        (void)remove_released(w, SIZE_MAX);
    w->released_index = index;
    remove_due(&w->remove);
}

/* The spare segment: created and filled with zeros ahead of use */

static void spare_fill(struct wal *w);

static bool spare_is_lacking(const struct wal *w) { return w->writer == WAL_WAITING && w->spare.filled < w->spare.needed; }

bool wal_is_full(const struct wal *w) { return spare_is_lacking(w) && w->spare.is_postponed; }

static void retry_due(struct timer *t)
{
    struct wal *w = container_of(t, struct wal, retry);
    if (w->writer != WAL_HEADER)
        spare_fill(w);
}

/* The piece held no data, and is written again as a whole. Until then the log uses the space that it has, or waits. */
static void spare_postpone(struct wal *w, const struct err *why)
{
    if (w->writer == WAL_FAILED || w->writer == WAL_CLOSED)
        return;
    if (!w->spare.is_postponed)
        log_warn(w->env->log, "the disk is full: the log continues in its prepared space", "prepared_bytes=%llu why=\"%s\"",
                 (unsigned long long)wal_prepared_bytes(w), why->message);
    w->spare.is_postponed = true;
    loop_timer_start(&w->env->loop, &w->retry, SPARE_RETRY_MS);
    if (w->writer == WAL_WAITING && !spare_is_lacking(w))
        kick(w);
}

/* A new log refuses a disk that could not hold its first whole segment even if it were empty. */
static bool disk_is_too_small(const struct wal *w)
{
    struct disk_space space;
    return w->spare.number <= 2 && disk_space(&w->env->disk, &space, NULL) == 0 &&
           space.total_bytes <= w->options.segment_bytes;
}

static void spare_done(struct disk_job *job, int status, const struct err *why)
{
    struct wal *w = container_of(job, struct wal, spare.job);
    w->jobs--;
    w->spare.busy = false;
    const bool can_postpone = !spare_is_lacking(w) || (w->options.may_wait != NULL && w->options.may_wait(w->options.arg));
    if (status == ERR_NO_SPACE && can_postpone && !disk_is_too_small(w)) {
        spare_postpone(w, why);
    } else if (status != 0) {
        fail(w, why, w->spare.name);
    } else if (w->writer != WAL_CLOSED) {
        w->spare.is_postponed = false;
        w->spare.filled += job->kind == DISK_CREATE ? job->size : job->bytes.size;
        if (w->writer == WAL_WAITING)
            kick(w);
        if (w->writer != WAL_HEADER)
            spare_fill(w);
    }
    settle(w);
}

/* Each piece delays a batch by one sync. So on a slow disk the spare grows only as the current segment fills. */
static bool spare_can_wait(const struct wal *w)
{
    return w->syncs.ms[0] >= SLOW_SYNC_MS && w->writer != WAL_WAITING && w->spare.filled + w->current_size / 2 > 3 * w->current_used;
}

static void spare_fill(struct wal *w)
{
    struct wal_spare *s = &w->spare;
    if (s->busy || s->filled >= s->target || w->writer == WAL_FAILED || spare_can_wait(w))
        return;
    if (w->writer != WAL_WAITING && s->is_postponed && timer_armed(&w->retry))
        return;
    uint64_t n = MIN(s->target - s->filled, (uint64_t)ZERO_BYTES);
    if (s->filled == 0) {
        if (s->number == 0)
            s->number = w->next_number++;
        wal_segment_name(s->number, s->name);
        s->job = (struct disk_job){.kind = DISK_CREATE, .name = s->name, .size = n, .done = spare_done};
    } else {
        s->job = (struct disk_job){.kind = DISK_WRITE, .name = s->name, .offset = s->filled, .sync = true,
                                   .bytes = slice_of(w->zeros, (size_t)n), .done = spare_done};
    }
    s->busy = true;
    submit(w, &s->job);
}

/* The first segment of a run is taken as short as the first piece of it, and later ones while they are twice as long as the one
 * before, until they are whole: a member that has just started waits for one piece until it can vote, not for 64 MiB of zeros on
 * a disk that other members may be starting from too. A reset starts short again, because a slow disk has no whole spare. */
static bool spare_enough(const struct wal *w, uint64_t size)
{
    uint64_t least = w->current_open && !w->reset_wanted && !w->spare.is_postponed ? MIN(2 * w->current_size, w->spare.target) : 0;
    return !w->spare.busy && w->spare.filled >= MAX(size, least);
}

/* Makes sure that a spare is on its way; true when one of `size` bytes is there, and no piece of it is being written. */
static bool spare_ready(struct wal *w, uint64_t size)
{
    w->spare.needed = size;
    w->spare.target = MAX(w->spare.target, MAX(w->options.segment_bytes, size));
    if (!spare_enough(w, size))
        spare_fill(w);
    return spare_enough(w, size);
}

/* A second piece proves that the file's creation was synced. */
bool wal_spare_adopt(struct wal *w, uint64_t number, uint64_t size)
{
    if (w->spare.number != 0 || number != w->next_number || size <= ZERO_BYTES)
        return false;

    w->spare.number = w->next_number++;
    w->spare.filled = size - size % WAL_BLOCK_BYTES;
    wal_segment_name(number, w->spare.name);
    return true;
}

/* The writer */

static void header_done(struct disk_job *job, int status, const struct err *why)
{
    struct wal *w = container_of(job, struct wal, job);
    w->jobs--;
    if (status != 0)
        fail(w, why, w->name);
    if (w->writer != WAL_HEADER) {
        settle(w);
        return;
    }
    recent_add(&w->syncs, write_age_ms(w));
    if (w->trim_previous && w->segment_count > 1)
        side_submit(w, DISK_TRUNCATE, w->segments[w->segment_count - 2].number, w->current_used);
    w->trim_previous = false;
    w->current_open = true;
    w->current_size = w->spare.filled;
    w->current_used = WAL_BLOCK_BYTES;
    w->seal_wanted = false; /* a header proves the last batch of the segment before it */
    w->spare = (struct wal_spare){0};
    const bool was_reset = w->reset_wanted; /* a reset that was queued after this header was made needs its own */
    if (was_reset)
        segments_drop(w, w->segment_count - 1);
    w->reset_wanted = false;
    struct wal_append *a = LIST_FIRST(&w->queue, struct wal_append, link);
    if (was_reset && a != NULL && a->reset) {
        list_remove(&a->link);
        a->done(a);
    }
    if (w->writer == WAL_HEADER) {
        w->writer = WAL_IDLE;
        spare_ready(w, WAL_BLOCK_BYTES);
        kick(w);
    }
}

static void rotate(struct wal *w)
{
    struct wal_header h = {
        .member_id = w->options.member_id,
        .nonce = random_u64(&w->env->random),
        .number = w->spare.number,
        .first_sequence = w->sequence,
        .first_index = w->written_index + 1,
        .previous_term = w->written_term,
        .term = w->term,
        .vote = w->vote,
        .previous_end = w->segment_count > 0 ? w->current_used : 0,
        .previous_crc = w->crc,
        .reset = w->reset_wanted,
    };
    memcpy(h.cluster_id, w->options.cluster_id, sizeof h.cluster_id);
    wal_header_encode(&h, w->header);
    wal_segment_name(h.number, w->name);
    wal_segment_push(w, h.number, h.first_index);
    w->current_nonce = h.nonce;
    w->end_position += WAL_BLOCK_BYTES;
    w->write_began_ns = clock_monotonic_ns(&w->env->clock);
    TRANSITION(w->writer, FROM(WAL_WAITING), WAL_HEADER);
    w->job = (struct disk_job){.kind = DISK_WRITE, .name = w->name, .bytes = slice_of(w->header, WAL_BLOCK_BYTES),
                               .sync = true, .done = header_done};
    submit(w, &w->job);
}

static size_t batch_target(const struct wal *w)
{
    return w->options.batch_bytes != 0 ? w->options.batch_bytes : WAL_BATCH_TARGET_BYTES;
}

/* How much of `a` fits: entries from a->next on until the batch has its size. */
static size_t append_bytes(const struct wal *w, const struct wal_append *a, size_t bytes, uint64_t *ret_next)
{
    uint64_t i = a->next;
    for (; i <= a->last && bytes < batch_target(w); i++)
        bytes += WAL_ENTRY_HEADER_BYTES + wal_slot_at(w, i)->size;
    *ret_next = i;
    return bytes;
}

/* Must count exactly as batch_fill does: an overestimate would stop an entry earlier than the batch. */
static size_t batch_bytes(const struct wal *w)
{
    size_t bytes = WAL_BATCH_HEADER_BYTES;
    LIST_FOR_EACH(node, &w->queue) {
        struct wal_append *a = container_of(node, struct wal_append, link);
        uint64_t next;
        if (a->reset || bytes >= batch_target(w))
            break;
        bytes = append_bytes(w, a, bytes + (a->hard_state ? WAL_HARD_STATE_BYTES : 0), &next);
    }
    return (bytes + WAL_BLOCK_BYTES - 1) / WAL_BLOCK_BYTES * WAL_BLOCK_BYTES;
}

/* Moves what goes into this batch from the queue; an append that does not fit whole stays in front. */
static void batch_fill(struct wal *w)
{
    LIST_FOR_EACH(node, &w->queue) {
        struct wal_append *a = container_of(node, struct wal_append, link);
        uint64_t next;
        if (a->reset || w->batch.bytes.size >= batch_target(w))
            return;
        if (a->hard_state) {
            wal_batch_hard_state(&w->batch, a->term, a->vote);
            w->term = a->term;
            w->vote = a->vote;
            a->hard_state = false;
        }
        append_bytes(w, a, w->batch.bytes.size, &next);
        for (; a->next < next; a->next++) {
            struct wal_slot *s = wal_slot_at(w, a->next);
            struct entry e = {s->term, s->kind, s->data};
            s->offset = w->current_used + wal_batch_entry(&w->batch, a->next, &e);
            s->segment = w->segments[w->segment_count - 1].number;
            w->written_index = w->pending_index = a->next;
            w->written_term = s->term;
        }
        if (a->next <= a->last)
            return;
        list_remove(&a->link);
        list_push_back(&w->writing, &a->link);
    }
}

static void batch_done(struct disk_job *job, int status, const struct err *why)
{
    struct wal *w = container_of(job, struct wal, job);
    w->jobs--;
    if (status != 0)
        fail(w, why, w->name);
    else
        metric_observe_ns(w->options.sync_seconds, clock_monotonic_ns(&w->env->clock) - w->write_began_ns);
    if (w->writer != WAL_WRITING) {
        settle(w);
        return;
    }
    recent_add(&w->syncs, write_age_ms(w));
    if (!list_empty(&w->writing)) /* else this was a seal, or the rest of an append follows */
        loop_timer_start(&w->env->loop, &w->seal, MAX((uint64_t)SEAL_AFTER_MS, SEAL_AFTER_SYNCS * w->syncs.ms[0]));
    w->current_used += job->bytes.size;
    w->durable_index = MAX(w->durable_index, w->pending_index);
    ASSERT(w->base_index <= w->durable_index && w->durable_index <= wal_last_index(w));
    w->pending_index = 0;
    wal_cache_trim(w);
    /* What the callbacks add goes into the next batch together. */
    while (w->writer == WAL_WRITING && !list_empty(&w->writing)) {
        struct wal_append *a = LIST_FIRST(&w->writing, struct wal_append, link);
        list_remove(&a->link);
        a->done(a);
    }
    if (w->writer == WAL_WRITING) {
        w->writer = WAL_IDLE;
        kick(w);
        if (w->writer != WAL_HEADER)
            spare_fill(w);
    }
}

static void batch_write(struct wal *w, bool seal)
{
    wal_batch_begin(&w->batch);
    if (!seal)
        batch_fill(w);
    w->crc = wal_batch_end(&w->batch, w->current_nonce, w->sequence++, w->crc, seal);
    ASSERT(w->batch.bytes.size <= WAL_BATCH_BYTES_MAX);
    ASSERT(w->current_used + w->batch.bytes.size <= w->current_size);
    w->seal_wanted = false;
    TRANSITION(w->writer, FROM(WAL_IDLE), WAL_WRITING);
    w->job = (struct disk_job){.kind = DISK_WRITE, .name = w->name, .offset = w->current_used,
                               .bytes = buf_slice(&w->batch.bytes), .sync = true, .done = batch_done};
    loop_timer_stop(&w->env->loop, &w->seal);
    w->end_position += w->batch.bytes.size;
    w->write_began_ns = clock_monotonic_ns(&w->env->clock);
    submit(w, &w->job);
}

static void kick(struct wal *w)
{
    if (w->writer != WAL_IDLE && w->writer != WAL_WAITING)
        return;
    struct wal_append *first = LIST_FIRST(&w->queue, struct wal_append, link);
    if (first == NULL && !w->seal_wanted)
        return;
    w->writer = WAL_IDLE;
    bool reset = first != NULL && first->reset;
    size_t bytes = first == NULL || reset ? WAL_BLOCK_BYTES : batch_bytes(w);
    if (reset) {
        w->reset_wanted = true;
        w->written_index = first->index;
        w->written_term = first->reset_term;
    }
    if (!reset && w->current_open && w->current_used + bytes <= w->current_size) {
        batch_write(w, first == NULL);
        return;
    }
    w->writer = WAL_WAITING;
    if (spare_ready(w, WAL_BLOCK_BYTES + bytes))
        rotate(w);
}

static void seal_due(struct timer *t)
{
    struct wal *w = container_of(t, struct wal, seal);
    w->seal_wanted = true;
    if (w->writer == WAL_IDLE)
        kick(w);
}

/* A later request replaces what earlier ones were to write from `index` on. */
static void cap(struct list *appends, uint64_t index)
{
    LIST_FOR_EACH(node, appends) {
        struct wal_append *a = container_of(node, struct wal_append, link);
        if (!a->reset)
            a->last = MIN(a->last, index - 1);
    }
}

void wal_append(struct wal *w, struct wal_append *a)
{
    ASSERT(w->writer != WAL_CLOSED);
    ASSERT(a->hard_state || a->entry_count > 0);
    a->reset = false;
    a->next = a->index;
    a->last = a->entry_count == 0 ? 0 : a->index + a->entry_count - 1;
    if (a->entry_count == 0)
        a->next = 1;
    else
        ASSERT(a->index > w->base_index && a->index <= wal_last_index(w) + 1);
    if (a->entry_count > 0 && a->index <= wal_last_index(w)) {
        cap(&w->queue, a->index);
        cap(&w->writing, a->index);
        wal_slots_truncate(w, a->index);
    }
    for (size_t i = 0; i < a->entry_count; i++) {
        const struct entry *e = &a->entries[i];
        ASSERT(e->data->size <= WAL_ENTRY_BYTES_MAX);
        wal_slot_push(w, (struct wal_slot){bytes_ref(e->data), e->term, 0, WAL_NOT_WRITTEN, (uint32_t)e->data->size, e->kind});
    }
    a->entries = NULL;
    list_push_back(&w->queue, &a->link);
    kick(w);
}

void wal_reset(struct wal *w, uint64_t index, uint64_t term, struct wal_append *a)
{
    ASSERT(w->writer != WAL_CLOSED);
    loop_timer_stop(&w->env->loop, &w->remove); /* the reset removes all segments */
    cap(&w->queue, 1);
    cap(&w->writing, 1);
    wal_slots_truncate(w, w->base_index + 1);
    w->base_index = w->durable_index = index;
    w->pending_index = 0;
    w->base_term = term;
    w->cached_from = index + 1;
    a->reset = true;
    a->index = index;
    a->reset_term = term;
    list_push_back(&w->queue, &a->link);
    kick(w);
}

void wal_free(struct wal *w)
{
    for (; w->slot_count > 0; w->slot_count--)
        slot_evict(w, wal_slot_at(w, wal_last_index(w)));
    for (size_t i = 0; i < w->block_capacity; i++)
        mem_free(w->slots[i]);
    mem_free(w->slots);
    mem_free(w->segments);
    mem_free(w->zeros);
    buf_release(&w->batch.bytes);
    buf_release(&w->ahead.bytes);
    mem_free(w);
}

static void close_turn(struct deferred *d)
{
    struct wal *w = container_of(d, struct wal, close_turn);
    const struct closing closing = w->close;
    wal_free(w);
    closing_end(closing);
}

void wal_close(struct wal *w, void (*closed)(void *arg), void *arg)
{
    ASSERT(w->writer != WAL_CLOSED);
    loop_timer_stop(&w->env->loop, &w->seal);
    loop_timer_stop(&w->env->loop, &w->retry);
    loop_timer_stop(&w->env->loop, &w->remove);
    w->writer = WAL_CLOSED;
    closing_begin(&w->close, closed, arg);
    settle(w);
}

void wal_state_release(struct wal_state *s)
{
    for (size_t i = 0; i < s->entry_count; i++)
        bytes_unref(s->entries[i].data);
    mem_free(s->entries);
    *s = (struct wal_state){0};
}

/* Consensus reads the data of changes of configuration; of other entries it needs to know the terms only. */
static int state_of(struct wal *w, bool tail_cut, struct wal_state *ret, struct err *reterr)
{
    int rv = 0;
    *ret = (struct wal_state){.term = w->term, .vote = w->vote, .first_index = w->base_index + 1,
                              .entry_count = w->slot_count, .tail_cut = tail_cut};
    ret->entries = mem_alloc(w->slot_count * sizeof *ret->entries);
    for (size_t i = 0; i < w->slot_count; i++) {
        struct wal_slot *s = wal_slot_at(w, w->base_index + 1 + i);
        struct bytes *data = s->data == NULL ? NULL : bytes_ref(s->data);
        if (data == NULL && s->kind == ENTRY_CHANGE && rv == 0)
            rv = slot_read(w, w->base_index + 1 + i, s, &data, reterr);
        ret->entries[i] = (struct entry){s->term, s->kind, data};
    }
    if (rv != 0)
        wal_state_release(ret);
    return rv;
}

struct wal_opening {
    struct wal *wal;
    struct wal_recovery *recovery;
};

struct wal_opening *wal_open_begin(struct env *env, const struct wal_options *o, bool aside)
{
    struct wal_opening *opening = NEW(struct wal_opening);
    struct wal *w = opening->wal = NEW(struct wal);
    w->env = env;
    w->options = *o;
    if (w->options.segment_bytes == 0)
        w->options.segment_bytes = SEGMENT_BYTES_DEFAULT;
    if (w->options.remove_bytes == 0)
        w->options.remove_bytes = SEGMENT_BYTES_DEFAULT;
    if (w->options.cache_bytes == 0)
        w->options.cache_bytes = CACHE_BYTES_DEFAULT;
    w->options.segment_bytes = (w->options.segment_bytes + WAL_BLOCK_BYTES - 1) / WAL_BLOCK_BYTES * WAL_BLOCK_BYTES;
    w->options.segment_bytes = MAX(w->options.segment_bytes, 4ull * WAL_BLOCK_BYTES);
    w->cached_from = 1;
    w->next_number = 1;
    w->sequence = 1;
    list_init(&w->queue);
    list_init(&w->writing);
    timer_init(&w->seal, seal_due);
    timer_init(&w->retry, retry_due);
    timer_init(&w->remove, remove_due);
    deferred_init(&w->close_turn, close_turn);
    w->zeros = mem_zalloc(ZERO_BYTES);
    opening->recovery = wal_recover_begin(w, aside);
    return opening;
}

int wal_open_end(struct wal_opening *opening, uint64_t snapshot_index, uint64_t snapshot_term, struct wal **ret,
                 struct wal_state *ret_state, struct err *reterr)
{
    struct wal *w = opening->wal;
    bool tail_cut;
    int rv = wal_recover_end(opening->recovery, snapshot_index, snapshot_term, &tail_cut, reterr);
    mem_free(opening);
    if (rv == 0)
        rv = state_of(w, tail_cut, ret_state, reterr);
    if (rv != 0) {
        wal_free(w);
        return err_wrap(reterr, rv, "log");
    }
    if (w->writer != WAL_CLOSED)
        spare_ready(w, WAL_BLOCK_BYTES);
    *ret = w;
    return 0;
}

void wal_open_abandon(struct wal_opening *opening)
{
    if (opening == NULL)
        return;
    wal_recover_abandon(opening->recovery);
    wal_free(opening->wal);
    mem_free(opening);
}

int wal_open_read_only(struct env *env, const struct wal_options *o, uint64_t snapshot_index, uint64_t snapshot_term,
                       struct wal **ret, struct err *reterr)
{
    struct wal_opening *opening = wal_open_begin(env, o, false);
    struct wal_state state = {0};
    opening->wal->writer = WAL_CLOSED;
    int rv = wal_open_end(opening, snapshot_index, snapshot_term, ret, &state, reterr);
    wal_state_release(&state);
    return rv;
}

int wal_open(struct env *env, const struct wal_options *o, uint64_t snapshot_index, uint64_t snapshot_term,
             struct wal **ret, struct wal_state *ret_state, struct err *reterr)
{
    return wal_open_end(wal_open_begin(env, o, false), snapshot_index, snapshot_term, ret, ret_state, reterr);
}
