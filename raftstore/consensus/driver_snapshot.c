/* Snapshots: when they are taken, how they travel, how they are taken over. See the diagram at struct incoming.
 *
 * A snapshot replaces nothing until it is verified. Our own is compared with the state's hashes and read back. A received one is
 * loaded beside the current state.
 *
 * A received file is renamed to its final name, synced, before the log is reset: a crash between the two leaves a snapshot
 * that the log does not continue, and opening the log then voids it (wal.h). */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#include "common/mem.h"
#include "common/transition.h"
#include "raftstore/state/witness.h"

#include <stdio.h>

#define SNAPSHOT_LOG_BYTES (64ull * 1024 * 1024)
#define RECLAIM_RETRY_MS 10000
#define WORK_BYTES (4u * 1024 * 1024) /* read of an incoming snapshot per job */

static uint64_t machine_bytes(const struct driver *d)
{
    return d->machine.ops->bytes == NULL ? 0 : d->machine.ops->bytes(d->machine.impl);
}

/* Jobs on files whose result matters little */

struct file_job {
    struct disk_job job;
    struct driver *driver;
    char name[SNAPFILE_NAME_MAX];
};

static void file_removed(struct disk_job *job, int status, const struct err *why)
{
    struct file_job *f = container_of(job, struct file_job, job);
    struct driver *d = f->driver;
    /* An old file that stays takes space only; the next start tries again. */
    if (status != 0 && status != ERR_NOT_FOUND && status != ERR_CANCELED)
        log_warn(d->env->log, "cannot remove a snapshot file", "file=%s why=\"%s\"", f->name, why->message);
    d->jobs--;
    mem_free(f);
    driver_settle(d);
}

static void remove_file(struct driver *d, const char *name)
{
    struct file_job *f = NEW(struct file_job);
    f->driver = d;
    snprintf(f->name, sizeof f->name, "%s", name);
    f->job = (struct disk_job){.kind = DISK_REMOVE, .name = f->name, .bulk = true, .done = file_removed};
    d->jobs++;
    disk_submit(&d->env->disk, &f->job);
}

static void remove_snapshot(struct driver *d, uint64_t index, uint64_t term)
{
    char name[SNAPFILE_NAME_MAX];
    snapfile_name(index, term, name);
    LIST_FOR_EACH(node, &d->sends)
        if (strcmp(container_of(node, struct snapshot_send, link)->name, name) == 0)
            return; /* it goes when its last reader has gone */
    remove_file(d, name);
}

/* Start: the newest file is the state; others are left-overs */

struct listing {
    struct driver *driver;
    uint64_t index, term;
};

static void find_newest(void *arg, const char *name)
{
    struct listing *l = arg;
    uint64_t index, term;
    if (snapfile_parse_name(name, &index, &term) && index > l->index) {
        l->index = index;
        l->term = term;
    }
}

static void remove_others(void *arg, const char *name)
{
    struct listing *l = arg;
    uint64_t index, term;
    bool old = snapfile_parse_name(name, &index, &term) && index != l->index;
    if (old || strcmp(name, SNAPFILE_PART) == 0 || strcmp(name, SNAPFILE_INCOMING) == 0)
        remove_file(l->driver, name);
}

int driver_snapshot_load(struct driver *d, const struct wal_options *o, struct wal_opening **ret_opening, struct err *reterr)
{
    struct listing l = {.driver = d};
    char name[SNAPFILE_NAME_MAX];
    struct snapfile_reader *r = NULL;
    int rv = disk_list(&d->env->disk, find_newest, &l, reterr);
    if (rv == 0 && l.index > 0) {
        snapfile_name(l.index, l.term, name);
        rv = snapfile_open(d->env, name, d->options.cluster_id, &r, reterr);
    }
    if (rv != 0)
        return rv;
    *ret_opening = wal_open_begin(d->env, o, r != NULL && snapfile_info(r)->file_bytes >= PREFAULT_FROM_BYTES);
    if (r != NULL) {
        rv = snapfile_restore(r, d->machine, reterr);
        if (rv == 0)
            d->snapshot = *snapfile_info(r);
        snapfile_close(r);
        if (rv == 0 && (d->snapshot.index != l.index || d->snapshot.term != l.term))
            rv = err_set(reterr, ERR_CORRUPT, "snapshot %s does not match its file name", name);
        if (rv != 0)
            return rv;
    }
    d->pinned_bytes = machine_bytes(d);
    d->applied = d->snapshot.index;
    d->applied_term = d->snapshot.term;
    return disk_list(&d->env->disk, remove_others, &l, reterr);
}

/* Taking */

static void take_over(struct driver *d, const struct snapfile_info *info)
{
    uint64_t old_index = d->snapshot.index, old_term = d->snapshot.term;
    d->snapshot = *info;
    d->snapshot_retry_bytes = 0;
    d->snapshot_file = SNAPSHOT_GOOD;
    if (old_index > 0 && old_index != info->index)
        remove_snapshot(d, old_index, old_term);
}

/* Between a half and five eighths, by the member's place in the configuration. All members apply the same log, so with the same
 * share they would take their snapshots at once, and every majority would be slow. */
static uint64_t share_of_state(const struct driver *d, uint64_t state_bytes)
{
    uint64_t index, place = 0;
    const struct configuration *c = consensus_configuration(d->consensus, &index);
    while (place + 1 < c->count && c->members[place].id != d->options.member_id)
        place++;
    return state_bytes / 2 + (place == 0 ? 0 : state_bytes / 8 * place / (c->count - 1));
}

/* The current state counts if it has grown: a snapshot of a state that only grows is as long to read as the log that it
 * replaces. */
uint64_t driver_snapshot_threshold(const struct driver *d)
{
    const uint64_t state_bytes = machine_bytes(d);
    uint64_t bytes = d->options.snapshot_log_bytes;
    if (bytes == 0)
        bytes = MAX((uint64_t)SNAPSHOT_LOG_BYTES, share_of_state(d, MAX(state_bytes, d->snapshot.state_bytes)));
    return bytes + d->snapshot_retry_bytes;
}

uint64_t driver_log_bytes(const struct driver *d) { return wal_bytes_between(d->wal, d->snapshot.index, d->applied); }

void driver_distrust(struct driver *d)
{
    d->distrusted = true;
    if (d->writer != NULL)
        snapfile_cancel(d->writer);
    driver_snapshot_follow(d);
}

static void not_taken(struct driver *d, int status, uint64_t index, const struct err *why)
{
    d->snapshot_retry_bytes += driver_snapshot_threshold(d) / 4; /* again when the log has grown by a quarter */
    d->snapshot_file = SNAPSHOT_GOOD;                            /* or when another transfer has failed */
    remove_file(d, SNAPFILE_PART);                               /* it may have filled the disk */
    if (status != ERR_CANCELED)
        log_warn(d->env->log, "snapshot failed", "index=%llu why=\"%s\"", (unsigned long long)index, why->message);
    if (status != ERR_CORRUPT)
        return;

    driver_distrust(d);
    if (d->options.state_damaged != NULL)
        d->options.state_damaged(d->options.arg, why);
}

static void taken(void *arg, int status, const struct snapfile_info *info, const struct err *why)
{
    struct driver *d = arg;
    d->writer = NULL;
    d->jobs--;
    if (d->close.begun || d->failed) {
        driver_settle(d);
        return;
    }
    if (status != 0) {
        not_taken(d, status, info->index, why);
        return;
    }
    if (info->index == d->snapshot.index) { /* in place of a damaged file */
        take_over(d, info);
        return;
    }
    if (info->index < d->snapshot.index || d->incoming.state == INCOMING_INSTALL) {
        remove_snapshot(d, info->index, info->term); /* overtaken by an installed one */
        return;
    }
    take_over(d, info);
    log_info(d->env->log, "snapshot taken", "index=%llu state_bytes=%llu file_bytes=%llu took_ms=%llu", (unsigned long long)info->index,
             (unsigned long long)info->state_bytes, (unsigned long long)info->file_bytes,
             (unsigned long long)(driver_now_ms(d) - d->writer_began_ms));
    const uint64_t trailing = driver_trailing_decide(d, info->index);
    struct consensus_update u;
    int rv = consensus_snapshot_taken(d->consensus, driver_now_ms(d), info->index, trailing, &info->configuration,
                                      info->configuration_index, &u);
    ASSERT(rv == 0);
    wal_release(d->wal, info->index - trailing);
    driver_carry_out(d, &u);
}

/* What a snapshot has replaced is freed where it holds up nobody. */
struct free_job {
    struct disk_job job;
    struct driver *driver;
    void *replaced;
};

static int free_work(struct disk_job *job)
{
    struct free_job *f = container_of(job, struct free_job, job);
    f->driver->machine.ops->free_replaced(f->replaced);
    f->replaced = NULL;
    return 0;
}

static void freed(struct disk_job *job, int status, const struct err *why)
{
    struct free_job *f = container_of(job, struct free_job, job);
    struct driver *d = f->driver;
    (void)status, (void)why; /* it can only have been canceled */
    if (f->replaced != NULL)
        d->machine.ops->free_replaced(f->replaced);
    mem_free(f);
    d->jobs--;
    driver_settle(d);
}

static void free_replaced(struct driver *d)
{
    void *replaced = d->machine.ops->replaced == NULL ? NULL : d->machine.ops->replaced(d->machine.impl);
    if (replaced == NULL)
        return;
    struct free_job *f = NEW(struct free_job);
    f->driver = d;
    f->replaced = replaced;
    f->job = (struct disk_job){.kind = DISK_WORK, .name = "", .bulk = true, .prepare = free_work, .done = freed};
    d->jobs++;
    disk_submit(&d->env->disk, &f->job);
}

/* R8. The log's own durable index runs ahead of it while an append spans several batches. */
static uint64_t durable_index(const struct driver *d)
{
    return consensus_stored_index(d->consensus);
}

/* Under steady writes, a member with a slower disk has always applied more than it has stored. So the state is pinned at once,
 * and written when the log has caught up with it. */
static void start_writer(struct driver *d)
{
    if (d->writer != NULL && d->writer_index <= durable_index(d))
        snapfile_start(d->writer);
}

/* By removing a segment, or by replacing the file of a much larger state. */
static bool frees_space(struct driver *d, uint64_t index)
{
    if (d->snapshot_retry_bytes > 0) /* the last one failed, and the log hardly grows while puts are refused */
        return driver_now_ms(d) - d->writer_began_ms >= RECLAIM_RETRY_MS;
    return wal_last_removable(d->wal, index) >= wal_first_index(d->wal) || machine_bytes(d) < d->pinned_bytes / 2;
}

static bool is_due(struct driver *d, uint64_t index)
{
    if (index <= d->snapshot.index)
        return false;
    if (index == 1) /* libraft would send an empty follower neither that snapshot nor the entry */
        return false;
    if (d->snapshot.index == 1 && d->snapshot_retry_bytes == 0) /* an import can have left such a snapshot */
        return true;
    return driver_log_bytes(d) >= driver_snapshot_threshold(d) || (d->short_of_space && frees_space(d, index));
}

/* One of `index`, which is applied. */
static void consider(struct driver *d, uint64_t index, uint64_t term)
{
    if (d->writer != NULL || d->close.begun || d->failed || d->distrusted || d->incoming.state == INCOMING_INSTALL)
        return;
    if (!is_due(d, index) && d->snapshot_file != SNAPSHOT_DAMAGED)
        return;
    struct snapfile_info info = {.index = index, .term = term};
    memcpy(info.cluster_id, d->options.cluster_id, sizeof info.cluster_id);
    info.configuration = *consensus_configuration(d->consensus, &info.configuration_index);
    if (info.configuration_index > index) /* of a later entry: the next entry applied brings us here again */
        return;
    d->jobs++;
    d->writer_began_ms = driver_now_ms(d);
    d->writer_index = index;
    d->pinned_bytes = machine_bytes(d);
    d->writer = snapfile_pin(d->env, d->machine, &info, taken, d);
    start_writer(d);
}

void driver_reclaim(struct driver *d, bool is_short, uint64_t spare_bytes)
{
    d->spare_bytes = spare_bytes;
    d->short_of_space = is_short;
    if (is_short)
        driver_snapshot_consider(d);
}

static void drop_overtaken(struct driver *d);

void driver_snapshot_consider(struct driver *d)
{
    if (!d->close.begun && !d->failed) {
        free_replaced(d); /* what was still being read when it was replaced */
        drop_overtaken(d);
    }
    start_writer(d);
    if (d->applied < d->replay_last) /* clients wait for that, and the snapshot would be outdated at once */
        return;
    if (!d->options.witness) /* which may drop nothing before it is told so */
        consider(d, d->applied, d->applied_term);
}

/* Not for a few entries of a log that somebody else still needs. */
void driver_snapshot_mark(struct driver *d, uint64_t index)
{
    uint64_t since = d->applied - d->snapshot.index;
    if (index > d->snapshot.index && index - d->snapshot.index >= since / 4)
        consider(d, index, wal_term_of(d->wal, index));
}

/* Checking our own file, after a transfer of it has failed */

static int check_work(struct disk_job *job)
{
    const struct file_job *f = container_of(job, struct file_job, job);
    return snapfile_check(f->driver->env, f->name, &job->err);
}

static void checked(struct disk_job *job, int status, const struct err *why)
{
    struct file_job *f = container_of(job, struct file_job, job);
    struct driver *d = f->driver;
    mem_free(f);
    d->jobs--;
    if (d->close.begun || d->failed || d->snapshot_file != SNAPSHOT_CHECKING) {
        driver_settle(d);
        return;
    }

    d->snapshot_file = status == 0 ? SNAPSHOT_GOOD : SNAPSHOT_DAMAGED;
    if (status == 0)
        return;
    log_error(d->env->log, "this member's snapshot file is damaged: writing a new one; check the disk", "why=\"%s\"", why->message);
    driver_snapshot_follow(d);
    driver_snapshot_consider(d);
}

/* Ends `s` if a newer file exists, which the core then asks for. */
static void suspect_file(struct driver *d, struct snapshot_send *s)
{
    if (s->info.index != d->snapshot.index) {
        driver_snapshot_send_end(d, s);
        return;
    }
    if (d->snapshot_file != SNAPSHOT_GOOD)
        return;

    struct file_job *f = NEW(struct file_job);
    f->driver = d;
    memcpy(f->name, s->name, sizeof f->name);
    f->job = (struct disk_job){.kind = DISK_WORK, .name = f->name, .bulk = true, .prepare = check_work, .done = checked};
    d->snapshot_file = SNAPSHOT_CHECKING;
    d->jobs++;
    disk_submit(&d->env->disk, &f->job);
}

/* Sending */

static struct snapshot_send *send_to(struct driver *d, uint64_t to)
{
    LIST_FOR_EACH(node, &d->sends) {
        struct snapshot_send *s = container_of(node, struct snapshot_send, link);
        if (s->to == to)
            return s;
    }
    return NULL;
}

static void send_free(struct snapshot_send *s)
{
    buf_release(&s->whole);
    mem_free(s->piece);
    mem_free(s);
}

void driver_snapshot_send_end(struct driver *d, struct snapshot_send *s)
{
    uint64_t index = s->info.index, term = s->info.term;
    list_remove(&s->link);
    s->ended = true;
    if (!s->reading)
        send_free(s);
    if (index != d->snapshot.index && !d->close.begun)
        remove_snapshot(d, index, term);
}

static bool readable(struct driver *d, uint64_t to)
{
    unsigned state = d->machine.ops->state_formats == NULL ? 0 : d->machine.ops->state_formats(d->machine.impl);
    return driver_reads(d, to, MAX(state, configuration_formats(&d->snapshot.configuration)));
}

/* False: no room for it now. Without bytes it is an offer. */
static bool send_piece(struct driver *d, struct snapshot_send *s, struct slice bytes)
{
    struct peer_message m = {.kind = PEER_PIECE};
    m.piece.term = consensus_term(d->consensus);
    m.piece.index = s->info.index;
    m.piece.index_term = s->info.term;
    m.piece.configuration_index = s->info.configuration_index;
    m.piece.file_id = s->info.file_id;
    m.piece.file_bytes = s->info.file_bytes;
    m.piece.offset = s->sent;
    m.piece.bytes = bytes;
    return readable(d, s->to) && driver_send(d, s->to, &m, true); /* it may have been rolled back since the offer */
}

/* On the bulk thread: the file may have to come from the disk. */
static int read_piece(struct disk_job *job)
{
    struct snapshot_send *s = container_of(job, struct snapshot_send, job);
    size_t got = 0;
    if (s->whole.size > 0) {
        memcpy(s->piece, s->whole.data + job->offset, (size_t)job->size);
        return 0;
    }
    int rv = disk_read(&s->driver->env->disk, s->name, job->offset, s->piece, (size_t)job->size, &got, &job->err);
    return rv != 0 || got == job->size ? rv : err_set(&job->err, ERR_CORRUPT, "it is too short");
}

static void send_more(struct driver *d, struct snapshot_send *s);

static void piece_read(struct disk_job *job, int status, const struct err *why)
{
    struct snapshot_send *s = container_of(job, struct snapshot_send, job);
    struct driver *d = s->driver;
    const bool ended = s->ended;
    d->jobs--;
    s->reading = false;
    if (ended)
        send_free(s);
    if (d->close.begun || d->failed) {
        driver_settle(d);
    } else if (ended) {
        return;
    } else if (status != 0) { /* the pulse tries again, until it gives up */
        log_warn(d->env->log, "cannot read a snapshot file", "file=%s why=\"%s\"", s->name, why->message);
        suspect_file(d, s);
    } else if (job->offset != s->sent) { /* the follower has begun anew meanwhile */
        send_more(d, s);
    } else if (send_piece(d, s, slice_of(s->piece, (size_t)job->size))) { /* else no room: the pulse or the next answer goes on */
        s->sent += job->size;
        send_more(d, s);
    }
}

/* For a witness: the snapshot that we have, without its state. */
static void make_stateless(struct driver *d, struct snapshot_send *s)
{
    struct witness nothing;
    struct snapfile_maker maker;
    struct snapfile_info info = {.index = d->snapshot.index, .term = d->snapshot.term, .configuration = d->snapshot.configuration,
                                 .configuration_index = d->snapshot.configuration_index};
    memcpy(info.cluster_id, d->options.cluster_id, sizeof info.cluster_id);
    snapfile_maker_begin(&maker, d->env, witness_machine(&nothing, NULL), &info);
    int rv = snapfile_make(&maker, &s->whole, NULL);
    ASSERT(rv == 0 && maker.last);
    s->info = maker.info;
    s->info.file_bytes = s->whole.size;
    snapfile_maker_end(&maker);
}

static bool is_witness(const struct driver *d, uint64_t member)
{
    const struct member *m = configuration_member(consensus_newest(d->consensus, NULL), member);
    return m != NULL && m->witness;
}

static void send_more(struct driver *d, struct snapshot_send *s)
{
    if (s->reading || s->sent >= s->info.file_bytes || s->sent >= s->acked + DRIVER_SEND_WINDOW * d->options.piece_bytes)
        return;
    uint64_t bytes = MIN(s->info.file_bytes - s->sent, (uint64_t)d->options.piece_bytes);
    s->reading = true;
    s->job = (struct disk_job){.kind = DISK_WORK, .name = s->name, .bulk = true, .offset = s->sent, .size = bytes,
                               .prepare = read_piece, .done = piece_read};
    d->jobs++;
    disk_submit(&d->env->disk, &s->job);
}

void driver_snapshot_send(struct driver *d, const struct message *m)
{
    struct snapshot_send *s = send_to(d, m->to);
    ASSERT(d->snapshot.index > 0);
    if (d->options.witness) { /* ours has no state */
        driver_witness_lacks(d, m->to);
        return;
    }
    if (d->distrusted || d->snapshot_file == SNAPSHOT_DAMAGED || !readable(d, m->to))
        return;
    if (s != NULL)
        return; /* the core repeats itself; the transfer goes on */
    struct contact *c = driver_contact(d, m->to);
    if (c != NULL)
        c->is_catching_up = true;
    s = NEW(struct snapshot_send);
    s->to = m->to;
    s->driver = d;
    s->piece = mem_alloc(d->options.piece_bytes);
    s->info = d->snapshot;
    if (is_witness(d, m->to))
        make_stateless(d, s);
    snapfile_name(s->info.index, s->info.term, s->name);
    s->progress_ms = driver_now_ms(d);
    list_push_back(&d->sends, &s->link);
    (void)send_piece(d, s, (struct slice){0}); /* the offer: its answer says where to begin */
    driver_pulse_start(d);
}

/* A repeated offer travels behind the pieces. So only a response without progress shows their loss, and silence does not. */
static void rewind_if_lost(struct driver *d, struct snapshot_send *s)
{
    const uint64_t now_ms = driver_now_ms(d);
    if (now_ms - MAX(s->progress_ms, s->rewound_ms) < DRIVER_SEND_REPEAT_MS + 2 * d->delays.round_trip_ms)
        return;
    s->sent = s->acked;
    s->rewound_ms = now_ms;
}

void driver_snapshot_ack(struct driver *d, uint64_t from, const struct peer_message *m)
{
    struct snapshot_send *s = send_to(d, from);
    if (s == NULL || s->info.file_id != m->ack.file_id || m->ack.next > s->info.file_bytes)
        return;
    if (m->ack.refused || m->ack.next == s->info.file_bytes) {
        driver_snapshot_send_end(d, s);
        return;
    }
    if (m->ack.next > s->acked || s->sent == 0) {
        s->acked = m->ack.next;
        s->sent = MAX(s->sent, s->acked);
        s->progress_ms = driver_now_ms(d);
    } else if (m->ack.next < s->acked) { /* it began anew */
        const bool was_discarded = m->ack.next == 0 && s->acked + 1 == s->info.file_bytes; /* it had all bytes */
        s->acked = s->sent = m->ack.next;
        if (was_discarded) {
            suspect_file(d, s); /* the pulse continues the transfer */
            return;
        }
    } else {
        rewind_if_lost(d, s);
    }
    send_more(d, s);
}

void driver_snapshot_pulse(struct driver *d, uint64_t now_ms)
{
    LIST_FOR_EACH(node, &d->sends) {
        struct snapshot_send *s = container_of(node, struct snapshot_send, link);
        uint64_t quiet_ms = now_ms - s->progress_ms;
        /* The core asks for a newer snapshot while the member installs one, after which the log may suffice. */
        const bool is_needless = consensus_match(d->consensus, s->to) >= wal_first_index(d->wal);
        if (is_needless || quiet_ms >= DRIVER_SEND_GIVE_UP_MS) {
            driver_snapshot_send_end(d, s);
        } else if (quiet_ms / DRIVER_SEND_REPEAT_MS != (quiet_ms - MIN(quiet_ms, (uint64_t)DRIVER_PULSE_MS)) / DRIVER_SEND_REPEAT_MS) {
            (void)send_piece(d, s, (struct slice){0});
        } else {
            send_more(d, s);
        }
    }
}

void driver_snapshot_follow(struct driver *d)
{
    while (!list_empty(&d->sends))
        driver_snapshot_send_end(d, LIST_FIRST(&d->sends, struct snapshot_send, link));
}

/* Receiving */

static void ack(struct driver *d, uint64_t to, uint64_t index, uint64_t file_id, uint64_t next, bool refused)
{
    struct peer_message m = {.kind = PEER_PIECE_ACK,
                             .ack = {.index = index, .file_id = file_id, .next = next, .refused = refused}};
    driver_send(d, to, &m, true);
}

struct piece_job {
    struct disk_job job;
    struct driver *driver;
    uint64_t epoch;
    char bytes[];
};

static void incoming_drop(struct driver *d)
{
    struct incoming *in = &d->incoming;
    snapfile_close(in->reader);
    in->reader = NULL;
    if (in->restore != NULL)
        (void)d->machine.ops->restore_end(d->machine.impl, in->restore, false, NULL); /* discarding cannot fail */
    in->restore = NULL;
    free_replaced(d);
    in->state = INCOMING_IDLE;
    in->file_id = 0;
    in->epoch++;
}

static void incoming_abandon(struct driver *d)
{
    incoming_drop(d);
    remove_file(d, SNAPFILE_INCOMING); /* the bulk thread does so after its writes, and before the next transfer's */
}

/* The leader abandons a transfer without notice when its log suffices. */
static void drop_overtaken(struct driver *d)
{
    if (d->incoming.state == INCOMING_STAGING && d->incoming.index <= d->applied)
        incoming_abandon(d);
}

static int verify_work(struct disk_job *job);
static void verify_done(struct disk_job *job, int status, const struct err *why);

/* Loads the next WORK_BYTES or so of what has come in, on the bulk thread. */
static void work_submit(struct driver *d)
{
    struct incoming *in = &d->incoming;
    in->work = (struct disk_job){.kind = DISK_WORK, .name = in->name, .bulk = true, .prepare = verify_work, .done = verify_done};
    in->work_over = false;
    d->jobs++;
    disk_submit(&d->env->disk, &in->work);
}

static void piece_written(struct disk_job *job, int status, const struct err *why)
{
    struct piece_job *p = container_of(job, struct piece_job, job);
    struct driver *d = p->driver;
    struct incoming *in = &d->incoming;
    bool current = p->epoch == in->epoch && in->state == INCOMING_STAGING;
    uint64_t end = job->kind == DISK_WRITE ? job->offset + job->bytes.size : 0;
    d->jobs--;
    in->jobs--;
    mem_free(p);
    if (d->close.begun || d->failed) {
        driver_settle(d);
        return;
    }
    if (!current)
        return;
    if (status != 0) { /* a full disk, perhaps: the leader offers it again */
        log_warn(d->env->log, "cannot store an incoming snapshot", "index=%llu why=\"%s\"", (unsigned long long)in->index,
                 why->message);
        incoming_abandon(d);
        return;
    }
    in->written = end;
    ack(d, in->from, in->index, in->file_id, in->written == in->file_bytes ? in->written - 1 : in->written, false);
    if (in->written == in->file_bytes) {
        TRANSITION(in->state, FROM(INCOMING_STAGING), INCOMING_VERIFY);
        in->restore = d->machine.ops->restore_begin(d->machine.impl);
        work_submit(d);
    }
}

static void piece_submit(struct driver *d, enum disk_job_kind kind, uint64_t offset, struct slice bytes, bool sync)
{
    struct piece_job *p = mem_zalloc(sizeof *p + bytes.size);
    if (bytes.size > 0)
        memcpy(p->bytes, bytes.data, bytes.size);
    p->driver = d;
    p->epoch = d->incoming.epoch;
    p->job = (struct disk_job){.kind = kind, .name = SNAPFILE_INCOMING, .offset = offset, .sync = sync, .bulk = true,
                               .bytes = slice_of(p->bytes, bytes.size), .done = piece_written};
    d->jobs++;
    d->incoming.jobs++;
    disk_submit(&d->env->disk, &p->job);
}

static void incoming_begin(struct driver *d, uint64_t from, const struct peer_message *m)
{
    struct incoming *in = &d->incoming;
    incoming_drop(d);
    TRANSITION(in->state, FROM(INCOMING_IDLE), INCOMING_STAGING);
    in->from = from;
    in->index = m->piece.index;
    in->index_term = m->piece.index_term;
    in->configuration_index = m->piece.configuration_index;
    in->file_id = m->piece.file_id;
    in->file_bytes = m->piece.file_bytes;
    in->next = in->written = 0;
    piece_submit(d, DISK_CREATE, 0, (struct slice){0}, false);
}

void driver_snapshot_piece(struct driver *d, uint64_t from, const struct peer_message *m)
{
    struct incoming *in = &d->incoming;
    if (m->piece.term < consensus_term(d->consensus) || m->piece.index == 0 || m->piece.index_term == 0 ||
        m->piece.file_bytes == 0 || m->piece.bytes.size > m->piece.file_bytes ||
        m->piece.offset > m->piece.file_bytes - m->piece.bytes.size)
        return;
    if (m->piece.index <= d->applied) {
        ack(d, from, m->piece.index, m->piece.file_id, 0, true);
        return;
    }
    if (in->state == INCOMING_VERIFY || in->state == INCOMING_INSTALL)
        return;
    if (in->state == INCOMING_IDLE || in->file_id != m->piece.file_id || in->file_bytes != m->piece.file_bytes) {
        if (in->jobs == 0) /* else the jobs of the transfer before it are still under way: it will be offered again */
            incoming_begin(d, from, m);
        return;
    }
    in->from = from;
    in->term = m->piece.term;
    if (m->piece.offset == in->next && m->piece.bytes.size > 0 && in->jobs < DRIVER_INCOMING_JOBS_MAX) {
        in->next += m->piece.bytes.size;
        bool sync = in->next == in->file_bytes || in->next / SNAPFILE_SYNC_BYTES != m->piece.offset / SNAPFILE_SYNC_BYTES;
        piece_submit(d, DISK_WRITE, m->piece.offset, m->piece.bytes, sync);
    } else if (in->jobs == 0) {
        ack(d, from, in->index, in->file_id, in->next, false);
    }
}

/* Taking over */

static void verified(struct driver *d)
{
    struct incoming *in = &d->incoming;
    const struct snapfile_info *info = snapfile_info(in->reader);
    struct message m = {.kind = MESSAGE_INSTALL_SNAPSHOT, .from = in->from, .to = d->options.member_id};
    struct consensus_update u;
    bool as_offered = info->index == in->index && info->term == in->index_term && info->file_id == in->file_id;
    if (!as_offered || in->index <= d->applied) {
        incoming_abandon(d);
        return;
    }
    m.install_snapshot.term = in->term;
    m.install_snapshot.last_index = in->index;
    m.install_snapshot.last_term = in->index_term;
    m.install_snapshot.configuration_index = in->configuration_index;
    ack(d, in->from, in->index, in->file_id, in->file_bytes, false);
    (void)consensus_receive(d->consensus, driver_now_ms(d), &m, &u); /* a refusal shows in u.install */
    if (!u.install)
        incoming_abandon(d);
    driver_carry_out(d, &u);
}

static int verify_work(struct disk_job *job)
{
    struct driver *d = container_of(job, struct driver, incoming.work);
    struct incoming *in = &d->incoming;
    struct slice piece;
    int rv = in->reader != NULL ? 0 : snapfile_open(d->env, SNAPFILE_INCOMING, d->options.cluster_id, &in->reader, &job->err);
    for (size_t bytes = 0; rv == 0 && bytes < WORK_BYTES && !in->work_over; bytes += piece.size) {
        piece = (struct slice){0};
        rv = snapfile_next(in->reader, &piece, &job->err);
        in->work_over = rv == 0;
        if (rv == 1)
            rv = d->machine.ops->restore_piece(in->restore, piece, &job->err);
        else if (rv == 0)
            rv = snapfile_seal(in->reader, d->machine.ops, in->restore, &job->err);
    }
    return rv;
}

static void verify_done(struct disk_job *job, int status, const struct err *why)
{
    struct driver *d = container_of(job, struct driver, incoming.work);
    struct incoming *in = &d->incoming;
    d->jobs--;
    if (d->close.begun || d->failed) {
        driver_settle(d);
    } else if (status != 0) {
        log_warn(d->env->log, "a received snapshot is damaged", "from=%016llx why=\"%s\"", (unsigned long long)in->from, why->message);
        incoming_abandon(d);
    } else if (in->work_over) {
        verified(d);
    } else {
        work_submit(d);
    }
}

static void install_failed(struct driver *d, struct err *e)
{
    err_wrap(e, e->code, "cannot install the snapshot at %llu", (unsigned long long)d->incoming.index);
    driver_fail(d, e);
}

static void installed(struct driver *d)
{
    struct incoming *in = &d->incoming;
    struct consensus_update u;
    take_over(d, snapfile_info(in->reader));
    ASSERT(in->state == INCOMING_INSTALL && in->index > d->applied); /* the state never goes back */
    d->applied = in->index;
    d->applied_term = in->index_term;
    d->pinned_bytes = machine_bytes(d);
    incoming_drop(d);
    int rv = consensus_installed(d->consensus, driver_now_ms(d), d->applied, d->applied_term, &d->snapshot.configuration,
                                 d->snapshot.configuration_index, &u);
    ASSERT(rv == 0);
    driver_carry_out(d, &u);
    read_index_applied(d);
}

static void log_reset(struct wal_append *a)
{
    struct driver *d = container_of(a, struct driver, incoming.reset);
    if (d->close.begun || d->failed)
        return;

    struct err e;
    void *restore = d->incoming.restore;
    d->incoming.restore = NULL;
    if (d->machine.ops->restore_end(d->machine.impl, restore, true, &e) != 0)
        install_failed(d, &e);
    else
        installed(d);
}

static void incoming_renamed(struct disk_job *job, int status, const struct err *why)
{
    struct file_job *f = container_of(job, struct file_job, job);
    struct driver *d = f->driver;
    struct incoming *in = &d->incoming;
    d->jobs--;
    mem_free(f);
    if (d->close.begun || d->failed) {
        driver_settle(d);
        return;
    }
    if (status != 0) {
        struct err e = *why;
        install_failed(d, &e);
        return;
    }
    in->reset = (struct wal_append){.done = log_reset};
    list_init(&in->reset.link);
    wal_reset(d->wal, in->index, in->index_term, &in->reset);
}

void driver_snapshot_install(struct driver *d, const struct consensus_update *u)
{
    struct incoming *in = &d->incoming;
    ASSERT(in->state == INCOMING_VERIFY && in->index == u->install_index && in->index_term == u->install_term);
    in->state = INCOMING_INSTALL;
    if (d->writer != NULL)
        snapfile_cancel(d->writer);
    snapfile_name(in->index, in->index_term, in->name);
    struct file_job *f = NEW(struct file_job);
    f->driver = d;
    f->job = (struct disk_job){.kind = DISK_RENAME, .name = SNAPFILE_INCOMING, .to = in->name, .bulk = true,
                              .done = incoming_renamed};
    d->jobs++;
    disk_submit(&d->env->disk, &f->job);
}

void driver_snapshot_close(struct driver *d)
{
    if (d->writer != NULL)
        snapfile_cancel(d->writer);
}

void driver_snapshot_release(struct driver *d)
{
    while (!list_empty(&d->sends)) {
        struct snapshot_send *s = LIST_FIRST(&d->sends, struct snapshot_send, link);
        list_remove(&s->link);
        send_free(s);
    }
    if (d->incoming.restore != NULL) /* closed in the middle: the machine keeps what it had */
        (void)d->machine.ops->restore_end(d->machine.impl, d->incoming.restore, false, NULL);
    snapfile_close(d->incoming.reader);
}
