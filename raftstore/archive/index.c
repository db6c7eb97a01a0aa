/* Parses the names of an archive's files, and decides from them; see index.h. */
#include "common/base.h"
#include "raftstore/archive/index.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/decimal.h"
#include "common/env/clock.h"
#include "common/hex.h"
#include "common/mem.h"
#include "common/text_file.h"
#include "raftstore/archive/timeline.h"

#define STAMP_SIZE 20                /* 20261229T213000.123Z */
#define FILE_AGE_MS_MAX (300 * 1000) /* what one file adds to an age, whatever the clock has done meanwhile */
#define BASE_AGE_MS (24 * 3600 * 1000)
#define BASE_AFTER_BYTES ((uint64_t)16 << 20) /* or the size of the last base, if that is larger */
#define DURATION_MS_MAX ((int64_t)1 << 47)

/* --- names --- */

static const char *suffix_of(const struct archive_entry *e)
{
    if (e->is_base)
        return "base";
    return e->has_differences ? "differences" : "changes";
}

void archive_entry_name(const struct archive_entry *e, char ret[ARCHIVE_NAME_MAX])
{
    if (e->is_timeline && e->copy != 0) {
        (void)snprintf(ret, ARCHIVE_NAME_MAX, "%.32s-%" PRId64 "-%" PRId64 ".timeline", e->cluster, e->end_ms, e->copy);
        return;
    }
    if (e->is_timeline) {
        (void)snprintf(ret, ARCHIVE_NAME_MAX, "%.32s-%" PRId64 ".timeline", e->cluster, e->end_ms);
        return;
    }

    const time_t seconds = e->end_ms / 1000;
    char stamp[STAMP_SIZE];
    struct tm parts;
    (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%S", gmtime_r(&seconds, &parts));
    (void)snprintf(ret, ARCHIVE_NAME_MAX, "%.15s.%03dZ-%" PRId64 "-%" PRId64 "-%" PRId64 "-%.32s.%s", stamp,
                   (int)(e->end_ms % 1000), e->end_ms - e->begin_ms, e->after, e->last, e->cluster, suffix_of(e));
}

static bool stamp_parse(struct slice s, int64_t *ret_ms)
{
    char text[TIME_TEXT_MAX];
    int64_t us;
    if (s.size != STAMP_SIZE)
        return false;
    (void)snprintf(text, sizeof text, "%.4s-%.2s-%.5s:%.2s:%.7s", s.data, s.data + 4, s.data + 6, s.data + 11,
                   s.data + 13);
    if (time_parse(slice_str(text), &us) != 0 || us < 0)
        return false;
    *ret_ms = us / 1000;
    return true;
}

static bool cluster_parse(struct slice text, struct archive_entry *e)
{
    if (text.size != sizeof e->cluster - 1 || !hex_is_lower(text))
        return false;
    memcpy(e->cluster, text.data, text.size);
    return true;
}

static bool record_name_parse(struct slice rest, struct archive_entry *e)
{
    const struct slice cluster = slice_cut(&rest, '-');
    struct slice numbers = slice_cut(&rest, '.');
    *e = (struct archive_entry){.is_timeline = true, .end_ms = decimal_parse(slice_cut(&numbers, '-'), INT64_MAX / 2)};
    if (numbers.size > 0)
        e->copy = decimal_parse(numbers, INT64_MAX / 2);
    return e->end_ms >= 0 && e->copy >= 0 && cluster_parse(cluster, e);
}

static bool file_name_parse(struct slice rest, struct archive_entry *e)
{
    if (!stamp_parse(slice_cut(&rest, '-'), &e->end_ms))
        return false;

    const int64_t duration_ms = decimal_parse(slice_cut(&rest, '-'), MIN(e->end_ms, DURATION_MS_MAX));
    e->after = decimal_parse(slice_cut(&rest, '-'), INT64_MAX / 2);
    e->last = decimal_parse(slice_cut(&rest, '-'), INT64_MAX / 2);
    const struct slice cluster = slice_cut(&rest, '.');
    e->begin_ms = e->end_ms - duration_ms;
    e->is_base = slice_is(rest, "base");
    e->has_differences = slice_is(rest, "differences");

    return duration_ms >= 0 && e->after >= 0 && e->last >= e->after && (!e->is_base || e->last == e->after) &&
           cluster_parse(cluster, e);
}

bool archive_entry_parse(const char *name, struct archive_entry *ret)
{
    struct archive_entry e = {0};
    char canonical[ARCHIVE_NAME_MAX];
    if (!file_name_parse(slice_str(name), &e) && !record_name_parse(slice_str(name), &e))
        return false;

    archive_entry_name(&e, canonical);
    *ret = e;
    return strcmp(canonical, name) == 0;
}

char *archive_entry_path(const struct archive_index *x, const struct archive_entry *e)
{
    char name[ARCHIVE_NAME_MAX];
    archive_entry_name(e, name);
    return mem_printf("%s/%s", x->directory, name);
}

/* --- the index --- */

void archive_index_add(struct archive_index *x, const struct archive_entry *e)
{
    ARRAY_GROW(x->entries, x->total, x->capacity, 64);
    x->entries[x->total++] = *e;
}

static int order(int64_t a, int64_t b) { return (a > b) - (a < b); }

static bool is_same_record(const struct archive_entry *a, const struct archive_entry *b)
{
    return a->is_timeline && b->is_timeline && a->end_ms == b->end_ms && strcmp(a->cluster, b->cluster) == 0;
}

/* Records come first, and a base comes before the changes that follow it. */
static int by_revision(const void *left, const void *right)
{
    const struct archive_entry *a = left, *b = right;
    if (a->is_timeline != b->is_timeline)
        return a->is_timeline ? -1 : 1;
    if (is_same_record(a, b))
        return order(a->copy, b->copy);
    if (a->is_timeline && a->end_ms == b->end_ms)
        return strcmp(a->cluster, b->cluster);
    if (a->after != b->after)
        return order(a->after, b->after);
    if (a->is_base != b->is_base)
        return a->is_base ? -1 : 1;
    return a->last != b->last ? order(a->last, b->last) : order(a->end_ms, b->end_ms);
}

void archive_index_sort(struct archive_index *x, size_t count)
{
    ASSERT(count <= x->total);

    x->count = count;
    if (x->count > 1)
        qsort(x->entries, x->count, sizeof x->entries[0], by_revision);
}

static int newest_first(const void *left, const void *right)
{
    const struct archive_entry *a = left, *b = right;
    return a->is_timeline != b->is_timeline ? order(b->is_timeline, a->is_timeline) : order(b->end_ms, a->end_ms);
}

void archive_index_keep_newest(struct archive_index *x, size_t count)
{
    if (x->total <= count)
        return;

    qsort(x->entries, x->total, sizeof x->entries[0], newest_first);
    x->unread += x->total - count;
    x->total = count;
    x->count = 0;
}

/* Nothing deletes the copies at a backup command's target, and a restore must work there after any time. */
int archive_index_list(const char *directory, struct archive_index *ret, struct err *reterr)
{
    struct archive_entry e;
    *ret = (struct archive_index){.directory = mem_strdup(directory)};
    DIR *listing = opendir(directory);
    if (listing == NULL)
        return err_set_errno(reterr, errno, "read the archive %s", directory);
    errno = 0;
    for (const struct dirent *f; (f = readdir(listing)) != NULL; errno = 0) {
        if (archive_entry_parse(f->d_name, &e))
            archive_index_add(ret, &e);
        if (ret->total == 2 * ARCHIVE_FILES_MAX)
            archive_index_keep_newest(ret, ARCHIVE_FILES_MAX);
    }
    const int failure = errno;
    (void)closedir(listing);
    if (failure != 0)
        return err_set_errno(reterr, failure, "read the archive %s", directory);
    archive_index_keep_newest(ret, ARCHIVE_FILES_MAX);
    archive_index_sort(ret, ret->total);
    return 0;
}

/* Loads the first intact copy of the record at `*at`, and moves on to the next record. */
static int load_record(struct archive_index *x, const struct archive_index *names, size_t *at, struct err *reterr)
{
    const struct archive_entry *first = &names->entries[*at];
    struct err why = {0};
    int rv = ERR_NOT_FOUND;
    for (; *at < names->count && is_same_record(first, &names->entries[*at]); ++*at) {
        if (rv == 0)
            continue;
        SCOPED_TEXT char *path = archive_entry_path(x, &names->entries[*at]);
        rv = archive_timeline_load(x, &names->entries[*at], path, &why);
    }
    return rv == 0 ? 0 : err_set(reterr, rv, "%s", why.message);
}

int archive_index_read(const char *directory, const char *cluster, struct archive_index *ret, struct err *reterr)
{
    struct archive_index names;
    int rv = archive_index_list(directory, &names, reterr);
    *ret = (struct archive_index){.directory = mem_strdup(directory), .unread = names.unread};
    for (size_t i = 0; i < names.count; i++)
        if (!names.entries[i].is_timeline)
            archive_index_add(ret, &names.entries[i]);

    for (size_t i = 0; rv == 0 && i < names.count && names.entries[i].is_timeline;)
        rv = load_record(ret, &names, &i, reterr);

    if (rv == 0)
        archive_index_order(ret, cluster);
    archive_index_release(&names);
    return rv;
}

void archive_index_measure(struct archive_index *x)
{
    for (size_t i = 0; i < x->total; i++) {
        SCOPED_TEXT char *path = archive_entry_path(x, &x->entries[i]);
        x->entries[i].bytes = file_stamp(path).size;
    }
}

void archive_index_release(struct archive_index *x)
{
    mem_free(x->directory);
    mem_free(x->entries);
    mem_free(x->timelines);
    *x = (struct archive_index){0};
}

/* --- lookups --- */

const struct archive_entry *archive_index_newest(const struct archive_index *x)
{
    const struct archive_entry *found = NULL;
    for (size_t i = 0; i < x->count; i++) {
        const struct archive_entry *e = &x->entries[i];
        if (found == NULL || e->last > found->last || (e->last == found->last && e->end_ms > found->end_ms))
            found = e;
    }
    return found;
}

bool archive_index_covers(const struct archive_index *x, const struct archive_entry *e)
{
    int64_t reached = e->after;
    for (size_t i = 0; i < x->count && x->entries[i].after <= reached && reached < e->last; i++)
        reached = MAX(reached, x->entries[i].last);
    return reached >= e->last;
}

/* --- spans --- */

bool archive_span_next(const struct archive_index *x, size_t *at, struct archive_span *ret)
{
    while (*at < x->count && !x->entries[*at].is_base)
        ++*at;
    if (*at == x->count)
        return false;
    const struct archive_entry *base = &x->entries[*at];
    *ret = (struct archive_span){base->last, base->last, base->end_ms, base->end_ms};
    for (size_t i = 0; i < x->count && x->entries[i].after <= ret->last; i++) {
        const struct archive_entry *e = &x->entries[i];
        const int64_t last = archive_entry_reach(e);
        if (last > ret->last || (last == ret->last && e->end_ms > ret->end_ms)) {
            ret->last = last;
            ret->end_ms = e->end_ms;
        }
        *at = MAX(*at, i + 1);
    }
    return true;
}

static void print_period(const char *indent, const char *what, struct archive_span s, struct buf *out)
{
    char begin[TIME_TEXT_MAX], end[TIME_TEXT_MAX];
    time_format(s.begin_ms * 1000, 0, begin);
    time_format(s.end_ms * 1000, 0, end);
    buf_printf(out, "%s%s from %s to %s (revisions %" PRId64 " to %" PRId64 ")\n", indent, what, begin, end, s.first,
               s.last);
}

/* Returns false if no revision is missing between the span and `last`. */
static bool print_gap(const struct archive_index *x, const char *indent, struct archive_span before, int64_t last,
                      int64_t end_ms, struct buf *out)
{
    const int64_t first = archive_timeline_bridge(x, before.last) + 1;
    if (first <= last)
        print_period(indent, "GAP", (struct archive_span){first, last, before.end_ms, end_ms}, out);
    return first <= last;
}

size_t archive_spans_print(const struct archive_index *x, const char *indent, struct buf *out)
{
    struct archive_span s, before = {0};
    size_t gaps = 0;
    archive_timelines_print(x, indent, out);
    if (x->unread > 0)
        buf_printf(out, "%s%zu older files were not read: move newer ones away to restore from them\n", indent,
                   x->unread);

    for (size_t at = 0; archive_span_next(x, &at, &s); before = s) {
        if (before.last > 0)
            gaps += print_gap(x, indent, before, MAX(s.first - 1, before.last + 1), s.begin_ms, out);
        print_period(indent, "restorable", s, out);
    }

    const struct archive_entry *newest = archive_index_newest(x);
    if (before.last == 0)
        buf_printf(out, "%snothing can be restored yet\n", indent);
    else
        gaps += print_gap(x, indent, before, newest->last, newest->end_ms, out);
    return gaps;
}

/* --- limits --- */

/* Sums from the newest file back. */
struct sums {
    int64_t age_ms, reached;
    uint64_t bytes;
};

static void sums_add(struct sums *s, const struct archive_entry *e)
{
    s->bytes += e->bytes;
    if (e->is_base || e->last > s->reached) /* it overlaps another master's file, which has counted */
        return;
    s->age_ms += MIN(e->end_ms - e->begin_ms, (int64_t)FILE_AGE_MS_MAX);
    s->reached = e->after;
}

int64_t archive_expired_before(const struct archive_index *x, const struct archive_limits *limits)
{
    struct sums s = {.reached = INT64_MAX};
    int64_t kept = 0;
    for (size_t i = x->count; i-- > 0;) {
        sums_add(&s, &x->entries[i]);
        if (s.bytes > limits->bytes_max && kept != 0)
            return kept;
        kept = x->entries[i].is_base ? x->entries[i].last : kept;
        if (x->entries[i].is_base && s.age_ms >= limits->keep_ms)
            return kept;
    }
    return 0;
}

bool archive_base_is_due(const struct archive_index *x, const struct archive_limits *limits)
{
    struct archive_span last = {0};
    struct sums s = {.reached = INT64_MAX};
    for (size_t at = 0; archive_span_next(x, &at, &last);) {
    }
    if (last.first == 0 || last.last < archive_index_newest(x)->last)
        return true;
    size_t i = x->count - 1;
    for (; !x->entries[i].is_base; i--)
        sums_add(&s, &x->entries[i]);
    return s.age_ms >= MIN(limits->keep_ms / 2, (int64_t)BASE_AGE_MS) ||
           s.bytes > MAX(x->entries[i].bytes, MIN(limits->bytes_max / 4, BASE_AFTER_BYTES));
}
