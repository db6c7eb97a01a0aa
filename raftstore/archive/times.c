/* Asks every file whose clock may have shown a time, and compares their results; see times.h. */
#include "common/base.h"
#include "raftstore/archive/times.h"

#include <inttypes.h>

#include "common/env/clock.h"
#include "raftstore/archive/reading.h"
#include "raftstore/archive/timeline.h"

#define CANDIDATES_SHOWN 8
#define STEPS_SHOWN 5

static bool is_within(int64_t value, int64_t low, int64_t high) { return low <= value && value <= high; }

/* A file with a step has no duration in its name, so few heads need to be read. */
static struct archive_reading step_of(const struct archive *a, const struct archive_entry *e)
{
    return e->is_base || e->begin_ms < e->end_ms ? (struct archive_reading){0} : archive_reading_of(a, e);
}

/* --- searches --- */

/* Looks for the first change whose time is outside of a period. */
struct search {
    struct archive_scan scan;
    int64_t from_ms, to_ms;
    bool wants_deliberate;
    int64_t found; /* 0: none */
};

static bool see_time(struct archive_scan *scan, const struct change *c, UNUSED struct slice head)
{
    struct search *s = container_of(scan, struct search, scan);
    const bool counts = c->author.is_deliberate || !s->wants_deliberate;
    if (s->found == 0 && counts && !is_within(c->author.time_ms, s->from_ms, s->to_ms))
        s->found = c->kv.mod_revision;
    return s->found == 0;
}

/* Only the file itself has the times of its master's clock. Those of others serve if it is damaged. */
static int search_file(const struct archive *a, struct archive_entry e, int64_t after, struct search *s,
                       struct err *reterr)
{
    struct archive part = {{.directory = a->index.directory, .entries = &e, .count = 1}, a->key, a->on_damage};
    s->scan = (struct archive_scan){after, archive_entry_reach(&e), see_time, .omits_values = true};
    if (archive_scan(&part, &s->scan, NULL) == 0)
        return 0;

    archive_index_branch(&a->index, e.after, &part.index);
    const int rv = archive_scan(&part, &s->scan, reterr);
    archive_index_release(&part.index);
    return rv;
}

/* --- candidates --- */

struct candidates {
    int64_t shown[CANDIDATES_SHOWN], lowest, highest;
    size_t count;
    bool has_undated; /* the changes of a file in which the clock went back */
};

static void candidate_add(struct candidates *c, int64_t revision)
{
    c->lowest = c->count == 0 ? revision : MIN(c->lowest, revision);
    c->highest = MAX(c->highest, revision);
    for (size_t i = 0; i < c->count; i++)
        if (c->shown[i] == revision)
            return;
    if (c->count < CANDIDATES_SHOWN)
        c->shown[c->count++] = revision;
}

static bool may_have_shown(const struct archive_entry *e, const struct archive_reading *step, int64_t time_ms)
{
    if (step->from_ms == 0)
        return is_within(time_ms, e->begin_ms, e->end_ms);
    return is_within(time_ms - step->from_ms, 0, step->elapsed_ms) ||
           is_within(step->wall_ms - time_ms, 0, step->elapsed_ms);
}

/* A write that is under way when a file ends gets that time, but is in the next file. */
static bool is_continued_at(const struct archive_index *x, const struct archive_entry *e, int64_t time_ms)
{
    for (size_t i = 0; e->end_ms == time_ms && i < x->total; i++) {
        const struct archive_entry *next = &x->entries[i];
        if (next->is_related && !next->is_base && next->after == e->last && next->begin_ms == time_ms &&
            next->end_ms > time_ms && strcmp(next->cluster, e->cluster) == 0)
            return true;
    }
    return false;
}

static int ask_file(const struct archive *a, struct archive_entry e, int64_t time_ms, struct candidates *c,
                    struct err *reterr)
{
    const struct archive_reading step = step_of(a, &e);
    if (!may_have_shown(&e, &step, time_ms))
        return 0;

    if (archive_reading_went_back(&step) || archive_reading_of(a, &e).has_wrong_times) {
        candidate_add(c, e.after);
        candidate_add(c, e.last);
        c->has_undated = true;
        return 0;
    }

    struct search s = {.to_ms = time_ms};
    e.fork = 0;
    const int rv = search_file(a, e, e.after, &s, reterr);
    if (s.found != 0 || !is_continued_at(&a->index, &e, time_ms))
        candidate_add(c, s.found != 0 ? s.found - 1 : e.last);
    return rv;
}

static int ask_files(const struct archive *a, int64_t time_ms, struct candidates *c, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < a->index.total; i++)
        if (a->index.entries[i].is_related)
            rv = ask_file(a, a->index.entries[i], time_ms, c, reterr);
    return rv;
}

/* If the times around this one have an error, the states at both ends of that error are candidates. A file may
 * report an error of the files before it. */
static int ask_within_error(const struct archive *a, int64_t time_ms, struct candidates *c, struct err *reterr)
{
    int64_t from_ms = time_ms, to_ms = time_ms;
    for (const struct archive_entry *e = a->index.entries; e < a->index.entries + a->index.total; e++) {
        if (!e->is_related || e->is_base || !is_within(time_ms, e->begin_ms - ARCHIVE_PAUSE_MS_MAX, e->end_ms))
            continue;

        const struct archive_reading r = archive_reading_of(a, e);
        if (r.error_ms > 0 && r.error_from_ms <= time_ms) {
            /* A change that seemed to be before `error_from_ms` was given that time. */
            from_ms = MIN(from_ms, MAX(time_ms - r.error_ms, r.error_from_ms - 1));
            to_ms = MAX(to_ms, MIN(time_ms + r.error_ms, e->end_ms));
        }
    }
    if (from_ms == to_ms)
        return 0;

    c->has_undated = true;
    const int rv = ask_files(a, from_ms, c, reterr);
    return rv == 0 ? ask_files(a, to_ms, c, reterr) : rv;
}

/* The clock has also shown the times just before the first file and after the last one. */
static void ask_edges(const struct archive_index *x, int64_t time_ms, struct candidates *c)
{
    const struct archive_entry *oldest = x->entries, *newest = archive_index_newest(x);
    if (newest == NULL)
        return;

    if (c->lowest > oldest->last && is_within(oldest->begin_ms - time_ms, 1, ARCHIVE_PAUSE_MS_MAX))
        candidate_add(c, MAX(oldest->after, (int64_t)1));
    if (c->highest < newest->last && is_within(time_ms - newest->end_ms, 1, ARCHIVE_PAUSE_MS_MAX))
        candidate_add(c, newest->last);
}

/* The masters' clocks differ a little, so their files may disagree about the changes around that time. */
static bool candidates_agree(const struct archive *a, const struct candidates *c, int64_t time_ms)
{
    struct search s = {{c->lowest, c->highest, see_time, .omits_values = true},
                       .from_ms = c->has_undated ? INT64_MAX : time_ms - CLOCK_TOLERANCE_MS,
                       .to_ms = time_ms + CLOCK_TOLERANCE_MS};
    struct archive branch = {.key = a->key};
    archive_index_branch(&a->index, c->lowest, &branch.index);
    const int rv = archive_scan(&branch, &s.scan, NULL);
    archive_index_release(&branch.index);
    return rv == 0 && s.found == 0 && s.scan.position == c->highest;
}

static int refuse_candidates(const struct candidates *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf list = {0};
    for (size_t i = 0; i < c->count; i++)
        buf_printf(&list, "%s%" PRId64, i > 0 ? ", " : "", c->shown[i]);

    return err_set(reterr, ERR_CONFLICT,
                   "that time is ambiguous, because a clock has jumped or the masters' clocks differ: give a "
                   "revision instead. The candidates are %s",
                   list.data);
}

/* --- a time that no file has --- */

static int refuse_time(int code, const char *text, int64_t time_ms, struct err *reterr)
{
    char when[TIME_TEXT_MAX];
    time_format(time_ms * 1000, 0, when);
    return err_set(reterr, code, "%s %s", text, when);
}

/* The position of the first file in the history that reaches the time. */
static size_t first_reaching(const struct archive_index *x, int64_t time_ms)
{
    size_t i = 0;
    while (i < x->count && x->entries[i].end_ms < time_ms)
        i++;
    return i;
}

static const struct archive_entry *file_before(const struct archive_index *x, int64_t time_ms)
{
    return archive_index_newest(&(struct archive_index){.entries = x->entries, .count = first_reaching(x, time_ms)});
}

static bool has_jumped_over(const struct archive *a, int64_t time_ms)
{
    const size_t next = first_reaching(&a->index, time_ms);
    return next < a->index.count && is_within(step_of(a, &a->index.entries[next]).from_ms, 1, time_ms);
}

static int between_files(const struct archive *a, int64_t time_ms, int64_t *ret, struct err *reterr)
{
    const struct archive_entry *newest = archive_index_newest(&a->index), *e = file_before(&a->index, time_ms);
    if (newest == NULL)
        return err_set(reterr, ERR_FUTURE_REVISION, "%s has no files of an archive", a->index.directory);
    if (time_ms > newest->end_ms)
        return refuse_time(ERR_FUTURE_REVISION, "the archive ends at", newest->end_ms, reterr);
    if (e == NULL)
        return refuse_time(ERR_COMPACTED, "the archive begins only at", a->index.entries[0].begin_ms, reterr);

    const struct archive_entry *next = &a->index.entries[first_reaching(&a->index, time_ms)];
    if (next->after > e->last)
        return refuse_time(ERR_COMPACTED, "that time is in a gap of the archive, which begins at", e->end_ms, reterr);
    if (has_jumped_over(a, time_ms))
        return refuse_time(ERR_COMPACTED, "the clock has jumped over that time, from", e->end_ms, reterr);
    *ret = e->last;
    return 0;
}

/* --- entry points --- */

int archive_revision_at(const struct archive *a, int64_t time_ms, int64_t *ret, struct err *reterr)
{
    struct candidates c = {0};
    int rv = ask_files(a, time_ms, &c, reterr);
    if (rv == 0 && c.count == 0)
        return between_files(a, time_ms, ret, reterr);
    if (rv == 0)
        rv = ask_within_error(a, time_ms, &c, reterr);
    if (rv != 0)
        return rv;

    ask_edges(&a->index, time_ms, &c);
    if (c.count > 1 && !candidates_agree(a, &c, time_ms))
        return refuse_candidates(&c, reterr);
    *ret = c.lowest;
    return 0;
}

/* A reader that selects changes by their times would miss these. */
static int refuse_backdated(const struct archive *a, int64_t after, int64_t time_ms, struct err *reterr)
{
    struct search s = {.from_ms = time_ms - CLOCK_TOLERANCE_MS, .to_ms = INT64_MAX, .wants_deliberate = true};
    for (size_t i = 0; s.found == 0 && i < a->index.count; i++) {
        const struct archive_entry *e = &a->index.entries[i];
        if (e->last > after && (e->begin_ms < time_ms || e->begin_ms == e->end_ms))
            (void)search_file(a, *e, MAX(after, e->after), &s, NULL); /* the caller's scan reports damage */
    }
    if (s.found == 0)
        return 0;

    return err_set(reterr, ERR_CONFLICT,
                   "that time is ambiguous, because the clock was set back afterwards: give a revision instead. It "
                   "was reached at revision %" PRId64 ", and the change at revision %" PRId64 " has an earlier time",
                   after, s.found);
}

int archive_revision_since(const struct archive *a, int64_t time_ms, int64_t *ret, struct err *reterr)
{
    struct err why;
    int64_t after = 0;
    int rv = archive_revision_at(a, time_ms - 1, &after, &why);
    if (rv == ERR_CONFLICT)
        return err_set(reterr, rv, "%s", why.message);

    const bool is_recent = rv == ERR_FUTURE_REVISION && has_jumped_over(a, time_ms);
    const struct archive_entry *before = is_recent ? archive_index_newest(&a->index) : file_before(&a->index, time_ms);
    if (rv != 0 && before != NULL)
        after = before->last;

    rv = time_ms > 0 ? refuse_backdated(a, after, time_ms, reterr) : 0;
    if (rv == 0)
        *ret = after;
    return rv;
}

/* A later base that this cluster's key opens, although no record connects it to the history. */
static const struct archive_entry *find_successor(const struct archive *a, const struct archive_entry *newest)
{
    const struct archive_entry *found = NULL;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *unused;
    for (size_t i = a->index.count; found == NULL && i < a->index.total; i++) {
        const struct archive_entry *e = &a->index.entries[i];
        const bool is_restored = e->last >= TIMELINE_STEP || archive_timeline_of(&a->index, e->cluster) != NULL;
        if (e->is_base && !e->is_related && !e->is_replaced && is_restored && e->end_ms > newest->end_ms &&
            !archive_is_of_trial(&a->index, e) && archive_file_head(&a->index, e, &a->key, d, &unused, NULL) == 0)
            found = e;
    }
    return found;
}

/* Returns the cluster's last file, if that is later than `time_ms` and has revisions that the history leaves out. */
static const struct archive_entry *abandoned_after(const struct archive_index *x, const char *cluster, int64_t time_ms)
{
    const struct archive_entry *last = NULL;
    for (size_t i = 0; i < x->total; i++) {
        const struct archive_entry *e = &x->entries[i];
        if (e->is_related && strcmp(e->cluster, cluster) == 0 && (last == NULL || e->last > last->last))
            last = e;
    }
    if (last == NULL || last->end_ms <= time_ms + CLOCK_TOLERANCE_MS)
        return NULL;
    return last >= x->entries + x->count || last->fork != 0 ? last : NULL;
}

const struct archive_entry *archive_survivor(const struct archive_index *x)
{
    const struct archive_entry *newest = archive_index_newest(x), *found = NULL;
    ASSERT(newest != NULL);

    for (size_t i = 0; i < x->timeline_count; i++) {
        const char *const clusters[] = {x->timelines[i].parent, x->timelines[i].cluster};
        for (size_t k = 0; k < ARRAY_LEN(clusters); k++) {
            const struct archive_entry *later = abandoned_after(x, clusters[k], newest->end_ms);
            if (later != NULL && later->last < newest->last && (found == NULL || later->end_ms > found->end_ms))
                found = later;
        }
    }
    return found;
}

/* Two stores whose files share no revision cannot be compared. If the one with the lower revisions has the later
 * files, it may have replaced the other. */
static const struct archive_entry *later_before_gap(const struct archive_index *x, const struct archive_entry *newest)
{
    const struct archive_entry *reach = NULL;
    for (const struct archive_entry *e = x->entries; e < x->entries + x->count; e++) {
        if (strcmp(e->cluster, newest->cluster) != 0)
            continue;
        if (reach != NULL && reach->last < e->after && reach->end_ms > newest->end_ms + CLOCK_TOLERANCE_MS)
            return reach;
        if (reach == NULL || e->last >= reach->last)
            reach = e;
    }
    return NULL;
}

int archive_latest(const struct archive *a, const char *backup_cluster, int64_t backup_revision,
                   const struct archive_entry **ret, struct err *reterr)
{
    const struct archive_entry *newest = archive_index_newest(&a->index);
    ASSERT(newest != NULL);

    const struct archive_entry *successor = find_successor(a, newest);
    if (successor != NULL)
        return err_set(reterr, ERR_CONFLICT,
                       "latest is ambiguous: the archive has later files of the cluster %s, and no record of its "
                       "origin. Use a backup of that cluster, or the revision %" PRId64 " of this one",
                       successor->cluster, newest->last);

    const struct archive_entry *survivor = archive_survivor(&a->index);
    if (survivor != NULL)
        return err_set(reterr, ERR_CONFLICT,
                       "latest is ambiguous: the timeline %.12s began last, and %.12s has later files. Give the "
                       "revision %" PRId64 " for the former, or %" PRId64 " for the latter",
                       newest->cluster, survivor->cluster, newest->last, survivor->last);

    const struct archive_entry *later = later_before_gap(&a->index, newest);
    if (later != NULL)
        return err_set(reterr, ERR_CONFLICT,
                       "latest is ambiguous: a clock was set back, or the store's data was replaced. Give the revision "
                       "%" PRId64 " for the latest file, or %" PRId64 " for the highest one",
                       later->last, newest->last);

    const struct archive_timeline *t = archive_timeline_of(&a->index, backup_cluster);
    if (backup_revision > newest->last && t != NULL && t->parent[0] == '\0')
        return err_set(reterr, ERR_CONFLICT,
                       "latest is ambiguous: the store's data was replaced, and the backup may be from before that. "
                       "Give the revision %" PRId64 " for the archive's end, or name the backup without --at",
                       newest->last);

    *ret = backup_revision > newest->last ? NULL : newest;
    return 0;
}

void archive_steps_print(const struct archive *a, const char *indent, struct buf *out)
{
    size_t first = a->index.count;
    for (size_t count = 0; first > 0 && count < STEPS_SHOWN;)
        count += step_of(a, &a->index.entries[--first]).from_ms != 0;

    for (size_t i = first; i < a->index.count; i++) {
        const struct archive_entry *e = &a->index.entries[i];
        const struct archive_reading step = step_of(a, e);
        if (step.from_ms == 0)
            continue;

        char from[TIME_TEXT_MAX], to[TIME_TEXT_MAX];
        time_format(step.from_ms * 1000, 0, from);
        time_format(step.wall_ms * 1000, 0, to);
        buf_printf(out, "%sthe clock jumped %s: it showed %s at revision %" PRId64 ", and %s at %" PRId64 "\n", indent,
                   archive_reading_went_back(&step) ? "back" : "ahead", from, e->after, to, e->last);
    }
}
