/* Reads and writes the records of timelines, and selects a history by them; see timeline.h. */
#include "common/base.h"
#include "raftstore/archive/timeline.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/env/clock.h"
#include "common/hex.h"
#include "common/map.h"
#include "common/text_file.h"
#include "raftstore/archive/file.h"

static bool is_restore(const struct archive_timeline *t) { return t != NULL && t->parent[0] != '\0'; }

static bool belongs_to(const struct archive_entry *e, const char *cluster)
{
    return !e->is_replaced && strcmp(e->cluster, cluster) == 0;
}

/* --- records --- */

struct archive_entry archive_timeline_entry(const struct archive_timeline *t)
{
    struct archive_entry e = {.is_timeline = true, .end_ms = is_restore(t) ? 0 : t->time_ms};
    memcpy(e.cluster, t->cluster, sizeof e.cluster);
    return e;
}

static void names_print(const struct archive_index *x, const char *cluster, struct buf *out)
{
    for (size_t i = 0, listed = 0; i < x->total; i++) {
        char name[ARCHIVE_NAME_MAX];
        archive_entry_name(&x->entries[i], name);
        if (strcmp(x->entries[i].cluster, cluster) == 0)
            buf_printf(out, "%s\n\"%s\"", listed++ > 0 ? "," : "", name);
    }
}

static void record_print(const struct archive_index *x, const struct archive_timeline *t, struct buf *out)
{
    buf_printf(out, "{\"parent\":\"%s\",\"fork\":%" PRId64 ",\"start\":%" PRId64 ",\"time\":%" PRId64 ",\"replaced\":[",
               t->parent, t->fork, t->start, t->time_ms);
    if (!is_restore(t))
        names_print(x, t->cluster, out);

    if (t->breaks != NULL) {
        buf_append_str(out, "],\"breaks\":[");
        names_print(t->breaks, t->cluster, out);
    }
    buf_append_str(out, "]}\n");
}

int archive_timeline_write(const struct archive_index *x, const struct archive_timeline *t, const char *path,
                           struct err *reterr)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_set_errno(reterr, errno, "write %s", path);

    SCOPED(buf_release) struct buf text = {0};
    record_print(x, t, &text);
    int failure = fd_write_all(fd, buf_slice(&text));
    if (failure == 0 && (fchmod(fd, archive_format.mode) != 0 || fsync(fd) != 0))
        failure = errno;

    (void)close(fd);
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "write %s", path);
}

/* The target of the backup command also has the files that had expired before the list was made. Each of those is
 * among the breaks, or ends exactly where the next one begins. Returns the time at which the last listed file ends. */
static int64_t mark_listed(struct archive_index *x, const char *cluster, const struct json *names)
{
    int64_t last_ms = 0;
    SCOPED(map_release) struct map set = {0}, beginnings = {0};
    for (struct json_iterator i = json_iterate(names); json_next(&i);) {
        struct archive_entry listed;
        const struct slice name = json_string(i.value);
        if (name.size == 0 || !archive_entry_parse(name.data, &listed))
            continue;
        last_ms = MAX(last_ms, listed.end_ms);
        (void)map_put(&set, name, x);
        (void)map_put(&beginnings, ARCHIVE_POINT(listed.after, listed.begin_ms), x);
    }

    for (size_t i = x->total; i-- > 0;) {
        struct archive_entry *e = &x->entries[i];
        char name[ARCHIVE_NAME_MAX];
        archive_entry_name(e, name);
        const bool had_expired =
            belongs_to(e, cluster) && map_get(&beginnings, ARCHIVE_POINT(e->last, e->end_ms)) != NULL;
        if (had_expired)
            (void)map_put(&beginnings, ARCHIVE_POINT(e->after, e->begin_ms), x);
        e->is_replaced |= had_expired || map_get(&set, slice_str(name)) != NULL;
    }
    return last_ms;
}

/* The target also has the files of masters that have left, which no record lists. Only their times tell them from the
 * new store's. `copy` is the earliest time at which the record was sent there, so it shows a clock that was set back. */
static void mark_replaced(struct archive_index *x, const struct archive_timeline *t, int64_t copy,
                          const struct json *record)
{
    const int64_t last_ms = mark_listed(x, t->cluster, json_get(record, "replaced"));
    (void)mark_listed(x, t->cluster, json_get(record, "breaks"));

    const struct archive_timeline *former = archive_timeline_of(x, t->cluster);
    const bool was_known = former != NULL && !is_restore(former) && former->time_ms > last_ms; /* to another master */
    if (was_known || copy / 1000 < t->time_ms)
        return;

    for (size_t i = 0; i < x->total; i++) {
        struct archive_entry *e = &x->entries[i];
        e->is_replaced |= belongs_to(e, t->cluster) && e->end_ms < t->time_ms;
    }
}

static bool record_parse(const struct json *record, const struct archive_entry *e, struct archive_timeline *t)
{
    const struct slice parent = json_string_at(record, "parent");
    *t = (struct archive_timeline){.fork = json_int_at(record, "fork", -1),
                                   .start = json_int_at(record, "start", -1),
                                   .time_ms = json_int_at(record, "time", 0)};
    memcpy(t->cluster, e->cluster, sizeof t->cluster);
    if (t->fork < 0 || t->start < t->fork || t->start > INT64_MAX / 2 || t->time_ms <= 0 ||
        t->time_ms > CHANGE_TIME_MS_MAX)
        return false;
    if (parent.size == 0)
        return e->end_ms == t->time_ms;

    if (e->end_ms != 0 || parent.size != sizeof t->parent - 1 || !hex_is_lower(parent))
        return false;
    memcpy(t->parent, parent.data, parent.size);
    return true;
}

int archive_timeline_load(struct archive_index *x, const struct archive_entry *e, const char *path, struct err *reterr)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "read %s", path);

    SCOPED(buf_release) struct buf text = {0};
    const int failure = fd_read_all(fd, TIMELINE_BYTES_MAX, &text);
    (void)close(fd);
    int rv = failure == 0 ? 0 : err_set_errno(reterr, failure, "read %s", path);

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = NULL;
    struct archive_timeline t = {0};
    if (rv == 0 && (json_parse(d, buf_slice(&text), &record, NULL) != 0 || !record_parse(record, e, &t)))
        rv = err_set(reterr, ERR_CORRUPT, "%s is damaged: replace it with a copy, or move it away", path);
    if (rv == 0 && !is_restore(&t))
        mark_replaced(x, &t, e->copy, record);
    if (rv == 0) {
        ARRAY_GROW(x->timelines, x->timeline_count, x->timeline_capacity, 4);
        x->timelines[x->timeline_count++] = t;
    }

    return rv;
}

/* --- lookups --- */

struct archive_timeline *archive_timeline_of(const struct archive_index *x, const char *cluster)
{
    struct archive_timeline *found = NULL;
    for (size_t i = 0; i < x->timeline_count; i++) {
        struct archive_timeline *t = &x->timelines[i];
        const bool is_later = found == NULL || is_restore(found) || (!is_restore(t) && t->time_ms > found->time_ms);
        if (is_later && strcmp(t->cluster, cluster) == 0)
            found = t;
    }
    return found;
}

bool archive_is_of_trial(const struct archive_index *x, const struct archive_entry *e)
{
    const struct archive_timeline *t = archive_timeline_of(x, e->cluster);
    return t != NULL && t->is_trial;
}

/* The count bounds the walk, because edited records can form a cycle. */
static const char *root_of(const struct archive_index *x, const char *cluster)
{
    for (size_t i = 0; i < x->timeline_count && is_restore(archive_timeline_of(x, cluster)); i++)
        cluster = archive_timeline_of(x, cluster)->parent;
    return cluster;
}

int64_t archive_timeline_bridge(const struct archive_index *x, int64_t revision)
{
    for (size_t i = 0; i < x->timeline_count;) {
        const struct archive_timeline *t = &x->timelines[i++];
        if (t->is_followed && t->fork <= revision && revision < t->start) {
            revision = t->start;
            i = 0; /* that start may be the next fork */
        }
    }
    return revision;
}

int64_t archive_timeline_start(const struct archive_index *x, int64_t fork, int64_t parent_age_ms)
{
    int64_t highest = fork + MAX(parent_age_ms, (int64_t)0) * 1000;
    for (size_t i = 0; i < x->total; i++)
        highest = MAX(highest, x->entries[i].last);
    for (size_t i = 0; i < x->timeline_count; i++)
        highest = MAX(highest, x->timelines[i].start);
    return highest + TIMELINE_STEP;
}

void archive_timelines_print(const struct archive_index *x, const char *indent, struct buf *out)
{
    for (size_t i = 0; i < x->timeline_count; i++) {
        const struct archive_timeline *t = &x->timelines[i];
        char when[TIME_TEXT_MAX];
        time_format(t->time_ms * 1000, 0, when);

        buf_printf(out, "%s%stimeline %.12s began at %s", indent, t->is_followed ? "" : "other ", t->cluster, when);
        if (is_restore(t))
            buf_printf(out, " with revision %" PRId64 ", from revision %" PRId64 " of %.12s\n", t->start, t->fork,
                       t->parent);
        else
            buf_append_str(out, ", when the store's data was replaced\n");
    }
}

/* --- the history --- */

static bool newest_cluster(const struct archive_index *x, char ret[ARCHIVE_CLUSTER_TEXT])
{
    const struct archive_entry *newest = NULL;
    for (size_t i = 0; i < x->total; i++) {
        const struct archive_entry *e = &x->entries[i];
        if (!e->is_replaced && (newest == NULL || e->end_ms > newest->end_ms))
            newest = e;
    }
    if (newest != NULL)
        memcpy(ret, newest->cluster, ARCHIVE_CLUSTER_TEXT);
    return newest != NULL;
}

/* Moves the cluster's files up to `fork` into the history. */
static void adopt(struct archive_index *x, const char *cluster, int64_t fork)
{
    for (size_t i = x->count; i < x->total; i++) {
        struct archive_entry e = x->entries[i];
        if (!belongs_to(&e, cluster) || (e.last > fork && e.after >= fork))
            continue;

        e.fork = e.last > fork ? fork : 0;
        x->entries[i] = x->entries[x->count];
        x->entries[x->count++] = e;
    }
}

/* A cluster without a record has no ancestor: the other files may be those of any earlier cluster on the host. */
static void adopt_ancestors(struct archive_index *x, const char *cluster)
{
    for (struct archive_timeline *t; (t = archive_timeline_of(x, cluster)) != NULL; cluster = t->parent) {
        const bool is_last = t->is_followed || !is_restore(t);
        t->is_followed = true;
        if (is_last || x->count == 0)
            return;
        adopt(x, t->parent, t->fork);
    }
}

static void order_for(struct archive_index *x, const char *cluster)
{
    char own[ARCHIVE_CLUSTER_TEXT];
    (void)snprintf(own, sizeof own, "%s", cluster); /* it may point into the entries, which move */

    x->count = 0;
    for (size_t i = 0; i < x->total; i++)
        x->entries[i].fork = 0;
    for (size_t i = 0; i < x->timeline_count; i++)
        x->timelines[i].is_followed = false;
    adopt(x, own, INT64_MAX);
    adopt_ancestors(x, own);

    const char *root = root_of(x, own);
    for (size_t i = 0; i < x->total; i++) {
        struct archive_entry *e = &x->entries[i];
        const bool is_apart = i >= x->count && (e->is_replaced || archive_is_of_trial(x, e));
        e->is_related = i < x->count || (!is_apart && strcmp(root_of(x, e->cluster), root) == 0);
    }
    archive_index_sort(x, x->count);
}

void archive_index_order(struct archive_index *x, const char *cluster)
{
    char newest[ARCHIVE_CLUSTER_TEXT];
    x->count = 0;
    if (cluster != NULL) {
        order_for(x, cluster);
    } else if (newest_cluster(x, newest)) {
        order_for(x, newest);
        archive_index_follow(x);
    }
}

void archive_index_follow(struct archive_index *x)
{
    const struct archive_entry *newest = archive_index_newest(x);
    for (size_t i = x->count; i < x->total; i++) {
        const struct archive_entry *e = &x->entries[i];
        if (e->is_related && e->is_base && (newest == NULL || e->last > newest->last))
            newest = e;
    }
    if (newest != NULL)
        order_for(x, newest->cluster);
}

void archive_index_branch(const struct archive_index *x, int64_t revision, struct archive_index *ret)
{
    const struct archive_entry *nearest = NULL;
    for (size_t i = 0; i < x->total; i++) {
        const struct archive_entry *e = &x->entries[i];
        if (e->is_related && e->after <= revision && (nearest == NULL || e->after > nearest->after))
            nearest = e;
    }

    *ret = (struct archive_index){.directory = mem_strdup(x->directory)};
    for (size_t i = 0; nearest != NULL && i < x->total; i++) {
        struct archive_entry e = x->entries[i];
        e.fork = 0;
        if (belongs_to(&e, nearest->cluster))
            archive_index_add(ret, &e);
    }
    archive_index_sort(ret, ret->total);
}
