/* Checks the lists and watches of the workload replicas against its writes.
 *
 *   garbage        a list or an event shows a write that was not sent, or gives a write a second version
 *   write-order    a write has an older version than one that was acknowledged before it was sent
 *   wrong-list     a list differs from the state at its resourceVersion
 *   stale-list     a consistent or paged list is older than a write that was acknowledged before it was requested
 *   watch-order    an event is not newer than the previous one, or than the watch's start
 *   watch-gap      a watch skipped a write
 *   silent-watch   an open watch neither delivered an acknowledged write nor ended in time
 *
 * A write's version comes from its response, or from any list or event that shows it. A write without a known version
 * is never required. If it is a deletion, the object may be missing from then on. */
#include "common/base.h"

#include "jepsen/check/replicas.h"

#include <stdio.h>

#define DIRECT_SILENCE_MS_MAX 5000
#define BALANCER_SILENCE_MS_MAX 15000

struct write {
    const struct attempt *attempt;  /* NULL: not sent */
    int64_t version;                /* 0: not known */
    const struct attempt *shown_by; /* the list or watch that is being checked, if it has this write */
    int64_t shown_ms;
};

struct objects {
    struct report *report;
    const struct history *history;
    struct write *writes; /* STEP_COUNT for each object */
    size_t count;
    size_t lists[LIST_MODE_COUNT];
    struct silence {
        size_t delivered;
        int64_t longest_ms;
    } direct, balanced;
};

static int64_t ms_of(const struct operation *o) { return o->time_ns / 1000000; }
static size_t index_of(struct edn item) { return (size_t)(item.items[0].number * STEP_COUNT + item.items[1].number); }

static bool add_write(struct objects *s, const struct attempt *a)
{
    const size_t i = index_of(a->invoke->value);
    if (s->writes[i].attempt != NULL) {
        report_unknown(s->report, "operation %lld repeats a write", (long long)a->invoke->index);
        return false;
    }
    s->writes[i] = (struct write){.attempt = a, .version = attempt_ok(a) ? a->done->value.items[3].number : 0};
    s->count = MAX(s->count, i - i % STEP_COUNT + STEP_COUNT);
    return true;
}

static bool sent_before(const struct write *w, const struct operation *o)
{
    return w->attempt != NULL && w->attempt->invoke->index < o->index;
}

/* False: the read shows garbage, and is not checked further. */
static bool learn_versions(struct objects *s, const struct attempt *read)
{
    const struct edn items = read->done->value.items[3];
    for (uint32_t i = 0; i < items.count; i++) {
        const int64_t version = items.items[i].items[2].number;
        struct write *w = index_of(items.items[i]) < s->count ? &s->writes[index_of(items.items[i])] : NULL;
        if (w == NULL || !sent_before(w, read->done) || (w->version != 0 && w->version != version)) {
            replicas_anomaly(s->report, "garbage", "no write has that content and version",
                             w == NULL ? NULL : w->attempt, read);
            return false;
        }
        w->version = version;
    }
    return true;
}

static void check_write_order(struct objects *s, const struct write *w)
{
    for (const struct write *other = s->writes; w->version != 0 && other < s->writes + s->count; other++) {
        if (other->version > w->version && attempt_end(other->attempt) < w->attempt->invoke->index) {
            replicas_anomaly(s->report, "write-order", "the later write has the older version", other->attempt,
                             w->attempt);
            return;
        }
    }
}

/* --- lists --- */

/* Returns a write of the object that the list wrongly shows or lacks, or NULL. */
static const struct write *contradiction(const struct write steps[STEP_COUNT], const struct attempt *list)
{
    const struct write *current = NULL, *deletion = &steps[STEP_DELETE];
    for (const struct write *w = steps; w <= deletion; w++)
        if (w->version != 0 && w->version <= list->done->value.items[2].number)
            current = w;
    for (const struct write *w = steps; w <= deletion; w++)
        if (w->shown_by == list && w != current)
            return current != NULL ? current : w;
    if (current == NULL || current == deletion || current->shown_by == list)
        return NULL;
    return deletion->version == 0 && sent_before(deletion, list->done) ? NULL : current;
}

static void check_list(struct objects *s, const struct attempt *a)
{
    const struct edn *v = a->done->value.items;
    const size_t mode = replicas_name_index(v[0], list_mode_names, LIST_MODE_COUNT);
    const struct write *wrong = NULL;
    s->lists[mode]++;
    for (uint32_t i = 0; i < v[3].count; i++) {
        struct write *w = &s->writes[index_of(v[3].items[i])];
        if (w->shown_by == a)
            wrong = w;
        w->shown_by = a;
    }
    for (size_t i = 0; i < s->count && wrong == NULL; i += STEP_COUNT)
        wrong = contradiction(&s->writes[i], a);
    if (wrong != NULL)
        replicas_anomaly(s->report, "wrong-list", "the list is not the state at its version", wrong->attempt, a);
    for (const struct write *w = s->writes; mode != LIST_CACHED && w < s->writes + s->count; w++) {
        if (w->version > v[2].number && attempt_end(w->attempt) < a->invoke->index) {
            replicas_anomaly(s->report, "stale-list", "the write was acknowledged before the list was requested",
                             w->attempt, a);
            break;
        }
    }
}

/* --- watches --- */

/* A freeze is four operations (history/windows.h), and lasts from the first to the last. */
static int64_t frozen_ms(const struct history *h, int64_t server, int64_t from_ms, int64_t to_ms)
{
    char name[24];
    int64_t total = 0, since_ms = 0;
    size_t seen = 0;
    (void)snprintf(name, sizeof name, "%lld", (long long)server);
    for (const struct operation *o = h->operations; o < h->operations + h->count; o++) {
        if (o->process != PROCESS_NEMESIS || !slice_has_suffix(o->f, SLICE("-frozen")) ||
            !edn_equal(o->value, edn_string(slice_str(name))))
            continue;
        if (seen % 4 == 0)
            since_ms = MAX(ms_of(o), from_ms);
        const int64_t until_ms = MIN(ms_of(o), to_ms);
        if (++seen % 4 == 0 && until_ms > since_ms)
            total += until_ms - since_ms;
    }
    return total;
}

static void check_silence(struct objects *s, const struct attempt *a)
{
    const struct edn *v = a->done->value.items;
    const bool direct = v[0].number != REPLICAS_BALANCER;
    struct silence *all = direct ? &s->direct : &s->balanced;
    const struct attempt *slowest = NULL;
    int64_t longest_ms = 0;
    for (const struct write *w = s->writes; w < s->writes + s->count; w++) {
        if (w->version <= v[1].number || attempt_end(w->attempt) > a->done->index)
            continue;
        const int64_t from_ms = MAX(ms_of(w->attempt->done), v[2].number);
        const int64_t to_ms = w->shown_by == a ? w->shown_ms : ms_of(a->done);
        int64_t silent_ms = to_ms - from_ms;
        all->delivered += w->shown_by == a;
        if (direct && silent_ms > longest_ms)
            silent_ms -= frozen_ms(s->history, v[0].number, from_ms, to_ms);
        if (silent_ms > longest_ms) {
            longest_ms = silent_ms;
            slowest = w->attempt;
        }
    }
    all->longest_ms = MAX(all->longest_ms, longest_ms);
    if (longest_ms > (direct ? DIRECT_SILENCE_MS_MAX : BALANCER_SILENCE_MS_MAX)) {
        char what[96];
        (void)snprintf(what, sizeof what, "the watch stayed open for %lld ms without this write",
                       (long long)longest_ms);
        replicas_anomaly(s->report, "silent-watch", what, slowest, a);
    }
}

static void check_watch(struct objects *s, const struct attempt *a)
{
    const struct edn *v = a->done->value.items;
    int64_t reached = v[1].number;
    for (uint32_t i = 0; i < v[3].count; i++) {
        struct write *w = &s->writes[index_of(v[3].items[i])];
        if (w->version <= reached) {
            replicas_anomaly(s->report, "watch-order", "the watch had already passed this write", w->attempt, a);
            return;
        }
        reached = w->version;
        w->shown_by = a;
        w->shown_ms = v[3].items[i].items[3].number;
    }
    for (const struct write *w = s->writes; w < s->writes + s->count; w++) {
        if (w->version > v[1].number && w->version < reached && w->shown_by != a) {
            replicas_anomaly(s->report, "watch-gap", "the watch skipped this write", w->attempt, a);
            return;
        }
    }
    check_silence(s, a);
}

static void summarize_watches(struct report *r, const char *name, const struct silence *s)
{
    report_note(r, "%s: %zu writes delivered, longest silence %lld ms", name, s->delivered, (long long)s->longest_ms);
    if (s->delivered < REPLICAS_READS_MIN)
        report_unknown(r, "%s: fewer than %d writes were delivered", name, REPLICAS_READS_MIN);
}

static void check_reads(struct objects *s, const struct attempt *attempts, size_t count)
{
    const struct attempt **reads = mem_alloc((count + 1) * sizeof reads[0]);
    size_t n = 0;
    for (const struct attempt *a = attempts; a < attempts + count; a++)
        if ((attempt_is(a, "list") || attempt_is(a, "watch")) && attempt_ok(a) && learn_versions(s, a))
            reads[n++] = a;
    for (size_t i = 0; i < n; i++)
        (attempt_is(reads[i], "list") ? check_list : check_watch)(s, reads[i]);
    mem_free(reads);
    for (size_t i = 0; i < LIST_MODE_COUNT; i++) {
        report_note(s->report, "%s lists: %zu checked", list_mode_names[i], s->lists[i]);
        if (s->lists[i] < REPLICAS_READS_MIN)
            report_unknown(s->report, "%s lists: fewer than %d were checked", list_mode_names[i], REPLICAS_READS_MIN);
    }
    summarize_watches(s->report, "direct watches", &s->direct);
    summarize_watches(s->report, "watches through the load balancer", &s->balanced);
}

void replicas_check_objects(const struct attempt *attempts, size_t count, const struct history *h, struct report *r)
{
    struct objects s = {.report = r, .history = h, .writes = mem_zalloc((count + 1) * STEP_COUNT * sizeof s.writes[0])};
    bool unique = true;
    for (const struct attempt *a = attempts; a < attempts + count && unique; a++)
        if (attempt_is(a, "write") && attempt_outcome(a) != OPERATION_FAIL)
            unique = add_write(&s, a);
    for (size_t i = 0; i < s.count && unique; i++)
        check_write_order(&s, &s.writes[i]);
    if (unique)
        check_reads(&s, attempts, count);
    mem_free(s.writes);
}
