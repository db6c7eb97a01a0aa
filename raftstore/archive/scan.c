/* Chooses the files for a question, and reads them in order; see scan.h. */
#include "common/base.h"
#include "raftstore/archive/scan.h"

#include <inttypes.h>

#include "common/env/clock.h"
#include "raftstore/state/mvcc_internal.h"

/* --- changes --- */

/* A file may break within a revision, and another file then has to continue there. */
struct progress {
    struct archive_scan *scan;
    int64_t partial; /* the revision after the scan's position whose changes are being passed; 0: none */
    size_t passed;   /* so many of them */
    bool stops;
};

static void pass(struct progress *p, const struct change *c, size_t number, struct slice head)
{
    if (c->kv.mod_revision != p->partial) {
        p->partial = c->kv.mod_revision;
        p->passed = 0;
    }
    if (number < p->passed)
        return;
    p->passed++;
    p->stops |= !p->scan->on_change(p->scan, c, head);
}

static int scan_file(const struct archive *a, const struct archive_entry *e, struct progress *p, struct err *reterr)
{
    struct archive_scan *s = p->scan;
    struct archive_reader r;
    struct change c;
    char *path = archive_entry_path(&a->index, e);
    int64_t revision = 0;
    size_t number = 0; /* the change's position in its revision */
    int rv = archive_reader_open(&r, path, e, &a->key, reterr);
    while (rv >= 0 && (rv = archive_reader_next(&r, &c, reterr)) == 1) {
        number = c.kv.mod_revision == revision ? number + 1 : 0;
        revision = c.kv.mod_revision;
        if (revision <= s->position)
            continue;
        s->position = MIN(revision - 1, s->until);
        if (revision > s->until || (p->stops && revision != p->partial))
            break;
        pass(p, &c, number, buf_slice(&r.head));
    }
    if (rv == 0)
        s->position = MIN(e->last, s->until);
    archive_reader_release(&r);
    mem_free(path);
    return MIN(rv, 0);
}

/* `damage` is the error of a file that should have had the revisions, or has the code 0. */
static int pass_gap(struct archive_scan *s, int64_t last, struct err *damage, struct err *reterr)
{
    struct err why = *damage;
    damage->code = 0;
    if (why.code == 0)
        (void)err_set(&why, ERR_COMPACTED, "the archive has a gap: it lacks the revisions %" PRId64 " to %" PRId64,
                      s->position + 1, last);
    if (s->on_gap == NULL)
        return err_set(reterr, why.code, "%s", why.message);
    s->on_gap(s, last, &why);
    s->position = MIN(last, s->until);
    return 0;
}

int archive_scan(const struct archive *a, struct archive_scan *s, struct err *reterr)
{
    struct progress p = {.scan = s};
    struct err damage = {0};
    int64_t damaged_last = 0;
    int rv = 0;
    for (size_t i = 0; rv == 0 && !p.stops && s->position < s->until && i < a->index.count; i++) {
        const struct archive_entry *e = &a->index.entries[i];
        if (e->after > s->position)
            rv = pass_gap(s, e->after, &damage, reterr);
        if (rv != 0 || e->last <= s->position || s->position >= s->until)
            continue;
        if (damage.code != 0 && a->on_damage != NULL)
            a->on_damage(&damage);
        damage.code = 0;
        if (scan_file(a, e, &p, &damage) != 0)
            damaged_last = e->last;
    }
    return rv == 0 && damage.code != 0 ? pass_gap(s, damaged_last, &damage, reterr) : rv;
}

/* --- times --- */

struct search {
    struct archive_scan scan;
    int64_t time_ms, later; /* the first revision after that time; 0: none so far */
};

static bool see_time(struct archive_scan *scan, const struct change *c, struct slice head)
{
    struct search *s = container_of(scan, struct search, scan);
    (void)head;
    if (s->later == 0 && c->author.time_ms > s->time_ms)
        s->later = c->kv.mod_revision;
    return s->later == 0;
}

static int refuse_time(int code, const char *text, int64_t time_ms, struct err *reterr)
{
    char when[TIME_TEXT_MAX];
    time_format(time_ms * 1000, 0, when);
    return err_set(reterr, code, "%s %s", text, when);
}

int archive_revision_at(const struct archive *a, int64_t time_ms, int64_t *ret, struct err *reterr)
{
    const struct archive_entry *e = archive_index_at(&a->index, time_ms);
    if (a->index.count == 0)
        return err_set(reterr, ERR_FUTURE_REVISION, "%s has no files of an archive", a->index.directory);
    if (e == NULL)
        return refuse_time(ERR_COMPACTED, "the archive begins only at", a->index.entries[0].begin_ms, reterr);
    if (time_ms > e->end_ms && e == archive_index_newest(&a->index))
        return refuse_time(ERR_FUTURE_REVISION, "the archive ends at", e->end_ms, reterr);
    if (time_ms > e->end_ms &&
        !archive_index_covers(&a->index, &(struct archive_entry){.after = e->last, .last = e->last + 1}))
        return refuse_time(ERR_COMPACTED, "that time is in a gap of the archive, which begins at", e->end_ms, reterr);
    struct search s = {.scan = {.position = e->after, .until = e->last, .on_change = see_time}, .time_ms = time_ms};
    const int rv = archive_scan(a, &s.scan, reterr);
    if (rv == 0)
        *ret = s.later != 0 ? s.later - 1 : e->last;
    return rv;
}

/* --- states --- */

struct loading {
    struct archive_scan scan;
    const struct kv_span *span;
    struct archive_state *state;
};

static bool apply_change(struct archive_scan *scan, const struct change *c, struct slice head)
{
    const struct loading *l = container_of(scan, struct loading, scan);
    (void)head;
    if (!span_holds(l->span, c->kv.key))
        return true;
    if (c->is_delete) {
        mem_free(map_remove(&l->state->versions, c->kv.key));
        return true;
    }
    struct kv *kv = mem_alloc(sizeof *kv + c->kv.key.size + c->kv.value.size);
    char *bytes = (char *)(kv + 1);
    *kv = c->kv;
    kv->key.data = memcpy(bytes, c->kv.key.data, c->kv.key.size);
    kv->value.data = bytes + c->kv.key.size;
    if (c->kv.value.size > 0)
        memcpy(bytes + c->kv.key.size, c->kv.value.data, c->kv.value.size);
    mem_free(map_put_borrowed(&l->state->versions, kv->key, kv));
    return true;
}

static int load_base(const struct archive *a, const struct archive_entry *e, struct loading *l, struct err *reterr)
{
    struct archive_reader r;
    struct change c;
    char *path = archive_entry_path(&a->index, e);
    archive_state_release(l->state);
    int rv = archive_reader_open(&r, path, e, &a->key, reterr);
    while (rv >= 0 && (rv = archive_reader_next(&r, &c, reterr)) == 1)
        (void)apply_change(&l->scan, &c, SLICE("")); /* always true */
    l->state->revision = rv == 0 ? e->last : 0;
    archive_reader_release(&r);
    mem_free(path);
    return rv;
}

/* Takes the newest base that can be read, unless the loaded state is newer. */
static int choose_base(const struct archive *a, struct loading *l, struct err *reterr)
{
    struct err why = {0};
    for (size_t i = a->index.count; i-- > 0;) {
        const struct archive_entry *e = &a->index.entries[i];
        if (!e->is_base || e->last > l->scan.until)
            continue;
        if (why.code != 0 && a->on_damage != NULL)
            a->on_damage(&why);
        if ((l->state->revision >= e->last && l->state->revision <= l->scan.until) || load_base(a, e, l, &why) == 0)
            return 0;
    }
    if (why.code != 0)
        return err_set(reterr, why.code, "%s", why.message);
    return err_set(reterr, ERR_COMPACTED, "the archive has no base file at or before revision %" PRId64, l->scan.until);
}

int archive_state_load(const struct archive *a, const struct kv_span *span, int64_t revision, struct archive_state *s,
                       struct err *reterr)
{
    struct loading l = {.scan = {.until = revision, .on_change = apply_change}, .span = span, .state = s};
    int rv = choose_base(a, &l, reterr);
    l.scan.position = s->revision;
    if (rv == 0)
        rv = archive_scan(a, &l.scan, reterr);
    if (rv == 0 && l.scan.position < revision)
        rv = err_set(reterr, ERR_FUTURE_REVISION, "the archive ends at revision %" PRId64, l.scan.position);
    if (rv == 0)
        s->revision = revision;
    else
        archive_state_release(s);
    return rv;
}

void archive_state_release(struct archive_state *s)
{
    MAP_RELEASE_WITH(&s->versions, mem_free);
    *s = (struct archive_state){0};
}
