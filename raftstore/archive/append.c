/* Turns the store's history into files of the archive; see append.h. */
#include "common/base.h"
#include "raftstore/archive/append.h"

#include "common/text_file.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/archive/breaks.h"
#include "raftstore/archive/encrypted.h"
#include "raftstore/archive/timeline.h"

#define FILE_PLAIN_BYTES ((uint64_t)64 << 20) /* after which a file of changes ends */
#define IDLE_FILE_MS 120000                   /* a file without changes, before the store compacts its revisions */
#define BASE_TIMEOUT_MS 600000
#define WHOLE_EVERY 128 /* versions; these make a base due before a reader has too many differences to apply */

/* --- files --- */

/* It is empty until the tail has started. */
static struct archive_reading reading_now(const struct archive_append *a)
{
    const struct store_tail *t = &a->tail;
    struct archive_reading now = {t->current, t->author, t->clock.limit_ms, (int64_t)t->monotonic_ms, .boot = a->boot};
    now.monotonic_ms += a->slept_ms;
    archive_reading_find_step(&now, &a->before);
    now.has_wrong_times = a->has_wrong_times;
    now.error_ms = a->error_ms;
    now.error_from_ms = a->error_ms != 0 ? a->before.wall_ms : 0;
    return now;
}

static int file_begin(struct archive_append *a)
{
    ASSERT(a->writer.path == NULL);

    const struct archive_reading now = reading_now(a);
    SCOPED(buf_release) struct buf own = {0}, head = {0};
    if (a->entry.is_base)
        archive_breaks_print(a->archive, &(struct archive_entry){.after = a->entry.after, .begin_ms = now.wall_ms},
                             a->head, &own);
    else
        buf_append_slice(&own, a->head);

    if (now.revision != 0)
        archive_reading_print(&now, buf_slice(&own), &head);
    else
        buf_append_slice(&head, buf_slice(&own));

    return archive_writer_begin(&a->writer, a->archive->index.directory, &a->archive->key, buf_slice(&head),
                                &a->failure);
}

static int file_add(struct archive_append *a, const struct change *c)
{
    int rv = a->writer.path != NULL ? 0 : file_begin(a);
    if (rv == 0 && c != NULL)
        rv = archive_writer_add(&a->writer, c, &a->failure);
    if (rv == 0 && a->writer.bytes >= a->room_bytes)
        rv = err_set(&a->failure, ERR_NO_SPACE, "the disk of %s is nearly full, and the rest is left to the store",
                     a->archive->index.directory);
    return rv;
}

/* A recovery changes the store before it changes its host's files. */
static int check_cluster(struct archive_append *a)
{
    SCOPED(buf_release) struct buf id = {0};
    store_client_print_cluster(a->client, &id);
    const bool is_same = strcmp(id.data, a->cluster) == 0;
    return is_same ? 0 : err_set(&a->failure, ERR_IDENTITY, "the store belongs to another cluster than the archive");
}

/* The next file continues where this one ends. */
static int file_publish(struct archive_append *a, int64_t last, int64_t end_ms)
{
    struct archive_entry *e = &a->entry;
    e->last = last;
    e->end_ms = end_ms;
    e->begin_ms = e->begin_ms == 0 || reading_now(a).from_ms != 0 ? end_ms : MIN(e->begin_ms, end_ms);
    SCOPED_TEXT char *path = archive_entry_path(&a->archive->index, e);
    int rv = check_cluster(a);
    if (rv == 0)
        rv = file_add(a, NULL);
    if (rv == 0)
        rv = archive_writer_end(&a->writer, e, &a->failure);
    if (rv == 0)
        rv = a->publish(a, e, a->writer.path, path, &a->failure);
    if (rv == 0) {
        e->bytes = file_stamp(path).size;
        a->room_bytes -= MIN(a->room_bytes, e->bytes);
        archive_index_add(&a->archive->index, e);
        e->after = last;
        e->begin_ms = end_ms;
        e->has_differences = false;
    }
    archive_writer_release(&a->writer);
    return rv;
}

/* Revision 1 is the empty store, so a history from there needs only an empty base. */
static int file_finish(struct archive_append *a, int64_t last, int64_t end_ms)
{
    struct archive_entry first = a->entry;
    int rv = file_publish(a, last, end_ms);
    if (rv != 0 || first.after != 0)
        return rv;
    const struct archive_entry next = a->entry;
    first.is_base = true;
    first.after = 1;
    a->entry = first;
    rv = file_publish(a, 1, first.begin_ms == 0 ? end_ms : MIN(first.begin_ms, end_ms));
    a->entry = next;
    return rv;
}

static void note_failure(struct archive_append *a, int status, const struct err *why)
{
    if (status != 0 && a->failure.code == 0)
        (void)err_set(&a->failure, status, "read the store: %s", why == NULL ? err_text(status) : why->message);
}

static void finish(struct deferred *d)
{
    struct archive_append *a = container_of(d, struct archive_append, ending);
    archive_writer_release(&a->writer);
    archive_index_order(&a->archive->index, a->cluster);
    a->done(a);
}

/* --- a base --- */

static void on_base_part(struct store_call *call, const struct kv *kvs, size_t n)
{
    struct archive_append *a = container_of(call, struct archive_append, base);
    for (size_t i = 0; a->failure.code == 0 && i < n; i++)
        if (change_key_is_archived(&kvs[i]))
            (void)file_add(a, &(struct change){.kv = kvs[i]}); /* it sets the failure */
}

static void on_base(struct store_call *call, int status, const struct err *why)
{
    struct archive_append *a = container_of(call, struct archive_append, base);
    note_failure(a, status, why);
    if (status == 0)
        on_base_part(call, call->range.kvs, call->range.kv_count);
    if (a->failure.code == 0)
        (void)file_finish(a, a->tail.position, a->tail.clock.limit_ms); /* likewise */
    loop_defer(&a->env->loop, &a->ending);
}

static void base_begin(struct archive_append *a, void (*done)(struct store_call *, int, const struct err *))
{
    ASSERT(a->writer.path == NULL);

    archive_index_order(&a->archive->index, a->cluster);
    const struct kv_range all = {.span = {SLICE("\0"), SLICE("\0")}, .revision = a->entry.after};
    a->entry.is_base = true;
    a->entry.begin_ms = 0;
    a->base = (struct store_call){.done = done, .part = on_base_part};
    store_range(a->client, &a->base, &all, BASE_TIMEOUT_MS);
}

/* --- changes --- */

static void cut_file(struct archive_append *a)
{
    const struct change_clock *clock = &a->tail.clock;
    if (a->failure.code == 0)
        (void)file_finish(a, a->tail.position,
                          clock->now_ms != 0 ? clock->now_ms : clock->limit_ms); /* it sets the failure */
}

static void add_change(struct archive_append *a, struct change c)
{
    ASSERT(!a->entry.is_base);
    ASSERT(!c.is_difference);

    SCOPED(buf_release) struct buf difference = {0};
    if (a->writes_differences && a->is_restorable && c.kv.version % WHOLE_EVERY != 0 &&
        encrypted_difference_make(a->head, c.kv.key, c.replaced, c.kv.value, &difference)) {
        c.kv.value = buf_slice(&difference);
        c.previous = SLICE("");
        c.is_difference = a->entry.has_differences = true;
    }

    (void)file_add(a, &c); /* it sets the failure */
}

/* A jump that is reversed before this run, or that a reboot hides, shows only in the authors' times. The changes from
 * there on get files of their own, which say so. A jump that has lasted is in the reading. */
static void notice_wrong_time(struct archive_append *a)
{
    const struct store_tail *t = &a->tail;
    const bool is_wrong = t->clock.trusted_ms != 0;
    if (a->has_wrong_times || (!is_wrong && t->clock.error_ms == a->error_ms) || reading_now(a).from_ms != 0)
        return;

    if (a->writer.path != NULL)
        (void)file_finish(a, t->position - 1, a->last_ms != 0 ? a->last_ms : t->clock.now_ms); /* it sets the failure */
    a->has_wrong_times = is_wrong;
    a->error_ms = is_wrong ? 0 : t->clock.error_ms;
}

static bool on_revision(struct store_tail *t, const struct change *changes, size_t n)
{
    struct archive_append *a = container_of(t, struct archive_append, tail);
    notice_wrong_time(a);
    a->last_ms = t->clock.now_ms;
    if (a->entry.begin_ms == 0 && t->clock.now_ms > a->before_gap_ms)
        a->entry.begin_ms = t->clock.now_ms;
    for (size_t i = 0; a->failure.code == 0 && i < n; i++)
        add_change(a, changes[i]);
    if (a->writer.plain_bytes >= FILE_PLAIN_BYTES)
        cut_file(a);
    return a->failure.code == 0;
}

static void on_gap(struct store_tail *t, int64_t last)
{
    struct archive_append *a = container_of(t, struct archive_append, tail);
    if (a->archive->index.total > 0)
        a->on_gap(a, t->position + 1, last);
    if (a->writer.path != NULL)
        cut_file(a);
    a->is_restorable = false;
    a->before_gap_ms = t->clock.now_ms;
    a->entry.after = last;
    a->entry.begin_ms = 0;
}

static bool is_file_due(const struct archive_append *a)
{
    const int64_t idle_ms = a->tail.clock.limit_ms - a->entry.begin_ms;
    return a->writer.path != NULL || a->error_ms != 0 || idle_ms < 0 || reading_now(a).from_ms != 0 ||
           a->tail.read_bytes >= ARCHIVER_CALL_BYTES_MIN || /* the store may wait for the archive to pass Events */
           idle_ms >= MIN((int64_t)IDLE_FILE_MS, a->limits.keep_ms / 4);
}

/* A base needs a file of changes that ends at its revision, or it would follow a gap. */
static void on_tail(struct store_tail *t, int status, const struct err *why)
{
    struct archive_append *a = container_of(t, struct archive_append, tail);
    note_failure(a, status, why);
    if (a->failure.code == 0 && is_file_due(a))
        (void)file_finish(a, t->position, t->clock.limit_ms); /* it sets the failure */
    archive_index_order(&a->archive->index, a->cluster);
    const bool needs_base = a->needs_base || archive_base_is_due(&a->archive->index, &a->limits);
    if (a->failure.code == 0 && needs_base && a->entry.after < t->position)
        (void)file_finish(a, t->position, t->clock.limit_ms);
    if (a->failure.code == 0 && needs_base)
        base_begin(a, on_base);
    else
        loop_defer(&a->env->loop, &a->ending);
}

static void tail_begin(struct archive_append *a)
{
    if (a->failure.code != 0) {
        loop_defer(&a->env->loop, &a->ending);
        return;
    }

    struct archive_span last = {0};
    archive_index_order(&a->archive->index, a->cluster);
    for (size_t at = 0; archive_span_next(&a->archive->index, &at, &last);) {
    }
    a->is_restorable = last.last > 0 && last.last == a->entry.after && !a->needs_base;

    a->tail = (struct store_tail){
        a->env,           a->client,      a->entry.after, {.now_ms = a->entry.begin_ms}, .on_revision = on_revision,
        .on_gap = on_gap, .done = on_tail};
    store_tail_start(&a->tail);
}

/* --- the beginning of a timeline --- */

/* A record's name has its time, which a clock that was set back can show twice. */
static int64_t unused_time(const struct archive_index *x, int64_t time_ms)
{
    for (size_t i = 0; i < x->timeline_count;)
        if (x->timelines[i++].time_ms == time_ms) {
            time_ms--;
            i = 0;
        }
    return time_ms;
}

/* The store has the archive's ID and another past, as after an import. */
static void record_replacement(struct archive_append *a)
{
    struct archive_index *x = &a->archive->index;
    struct archive_timeline t = {
        .fork = a->entry.after, .start = a->entry.after, .time_ms = unused_time(x, clock_wall_ms(&a->env->clock))};
    memcpy(t.cluster, a->cluster, sizeof t.cluster);
    const struct archive_entry e = archive_timeline_entry(&t);
    SCOPED_TEXT char *part = mem_printf("%s/" ARCHIVE_PART, x->directory), *path = archive_entry_path(x, &e);

    struct archive_index breaks = {0};
    archive_breaks_read(a->archive, &breaks);
    t.breaks = &breaks;

    if (check_cluster(a) == 0 && archive_timeline_write(x, &t, part, &a->failure) == 0 &&
        a->publish(a, &e, part, path, &a->failure) == 0)
        (void)archive_timeline_load(x, &e, path, &a->failure); /* it sets the failure */

    a->before = (struct archive_reading){0};
    a->entry.after = a->entry.begin_ms = 0;
    archive_index_release(&breaks);
}

/* If the store has compacted its start, the tail reports the gap. */
static void on_first_base(struct store_call *call, int status, const struct err *why)
{
    struct archive_append *a = container_of(call, struct archive_append, base);
    if (status == 0)
        on_base_part(call, call->range.kvs, call->range.kv_count);
    else if (status != ERR_COMPACTED && status != ERR_FUTURE_REVISION)
        note_failure(a, status, why);
    if (status == 0 && a->failure.code == 0 && file_publish(a, a->entry.after, a->before.wall_ms) == 0)
        a->needs_base = false;

    archive_writer_release(&a->writer);
    a->entry.is_base = false;
    if (status == ERR_FUTURE_REVISION)
        record_replacement(a);
    tail_begin(a);
}

static void probe(struct archive_append *a, struct store_call *call, int64_t revision,
                  void (*done)(struct store_call *, int, const struct err *))
{
    *call = (struct store_call){.done = done, .data = a};
    store_range(a->client, call, &(struct kv_range){.span.key = SLICE(AUTHOR_KEY), .revision = revision}, 0);
}

/* After a compaction, only the key's creation is left to compare. */
static void on_current_author(struct store_call *call, int status, const struct err *why)
{
    struct archive_append *a = call->data;
    note_failure(a, status, why);

    const int64_t created = a->before.author.created;
    if (status == 0 && created != 0 && author_mark_of(&call->range).created != created)
        record_replacement(a);
    tail_begin(a);
}

static void on_former_author(struct store_call *call, int status, const struct err *why)
{
    struct archive_append *a = call->data;
    if (status == ERR_COMPACTED) {
        probe(a, &a->probes[1], 0, on_current_author);
        return;
    }

    const bool differs =
        status == 0 && a->before.revision != 0 && author_mark_of(&call->range).hash != a->before.author.hash;
    if (differs || status == ERR_FUTURE_REVISION)
        record_replacement(a);
    else
        note_failure(a, status, why);
    tail_begin(a);
}

void archive_append_start(struct archive_append *a)
{
    const struct archive_entry *newest = archive_index_newest(&a->archive->index);
    const struct archive_timeline *t = archive_timeline_of(&a->archive->index, a->cluster);
    ASSERT(strlen(a->cluster) == sizeof a->entry.cluster - 1);
    memcpy(a->entry.cluster, a->cluster, sizeof a->entry.cluster);
    deferred_init(&a->ending, finish);

    if (newest != NULL) {
        a->before = archive_reading_of(a->archive, newest);
        a->entry.after = newest->last;
        a->entry.begin_ms = newest->end_ms;
        probe(a, &a->probes[0], MAX(a->before.revision, newest->last), on_former_author);
    } else if (t != NULL && t->parent[0] != '\0') {
        a->before.wall_ms = t->time_ms;
        a->entry.after = t->start;
        base_begin(a, on_first_base);
    } else {
        tail_begin(a);
    }
}
