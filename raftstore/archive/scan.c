/* Chooses the files for a question, and reads them in order; see scan.h. */
#include "common/base.h"
#include "raftstore/archive/scan.h"

#include <inttypes.h>

#include "raftstore/archive/difference.h"
#include "raftstore/archive/encrypted.h"
#include "raftstore/archive/timeline.h"
#include "raftstore/state/mvcc_internal.h"

/* --- versions --- */

struct loading {
    struct archive_scan scan;
    const struct kv_span *span;
    size_t bytes_min; /* smaller values are left out */
    struct archive_state *state;
    struct buf value;
    int64_t unreadable; /* the revision of a difference that does not fit; 0: none */
};

static int load(const struct archive *a, int64_t revision, struct loading *l, struct err *reterr);

static void remember(struct archive_state *s, const struct change *c, size_t bytes_min)
{
    ASSERT(!c->is_difference);

    if (c->is_delete || c->kv.value.size < bytes_min) {
        mem_free(map_remove(&s->versions, c->kv.key));
        return;
    }

    struct kv *kv = mem_alloc(sizeof *kv + c->kv.key.size + c->kv.value.size);
    char *bytes = (char *)(kv + 1);
    *kv = c->kv;
    kv->key.data = memcpy(bytes, c->kv.key.data, c->kv.key.size);
    kv->value.data = bytes + c->kv.key.size;
    if (c->kv.value.size > 0)
        memcpy(bytes + c->kv.key.size, c->kv.value.data, c->kv.value.size);
    mem_free(map_put_borrowed(&s->versions, kv->key, kv));
}

/* The change then borrows from `s` and `value`. False: `s` lacks its predecessor. */
static bool make_whole(const struct archive_state *s, struct change *c, struct slice head, struct buf *value)
{
    if (!c->is_difference)
        return true;

    const struct kv *from = map_get(&s->versions, c->kv.key);
    if (from == NULL || from->version != c->kv.version - 1 ||
        !encrypted_difference_apply(head, c->kv.key, from->value, c->kv.value, value))
        return false;

    c->is_difference = false;
    c->kv.value = buf_slice(value);
    if (c->author.is_deliberate)
        c->previous = from->value;
    return true;
}

static int refuse_difference(int64_t revision, struct err *reterr)
{
    return err_set(reterr, ERR_CORRUPT, "the archive's change at revision %" PRId64 " does not fit the value before it",
                   revision);
}

/* --- changes --- */

/* A file may break within a revision, and another file then has to continue there. */
struct progress {
    struct archive_scan *scan;
    int64_t partial; /* the revision after the scan's position whose changes are being passed; 0: none */
    size_t passed;   /* so many of them */
    bool stops;

    struct archive_state large; /* the values that differences refer to, from the first difference on */
    struct buf value;
};

static int resolve(const struct archive *a, struct progress *p, struct change *c, struct slice head, struct err *reterr)
{
    static const struct kv_span all = {SLICE("\0"), SLICE("\0")};
    if (p->scan->omits_values || make_whole(&p->large, c, head, &p->value))
        return 0;

    struct loading l = {.span = &all, .bytes_min = DIFFERENCE_FROM_BYTES, .state = &p->large};
    archive_state_release(&p->large);
    const int rv = load(a, c->kv.mod_revision - 1, &l, reterr);
    if (rv != 0)
        return rv;
    return make_whole(&p->large, c, head, &p->value) ? 0 : refuse_difference(c->kv.mod_revision, reterr);
}

static void pass(struct progress *p, const struct change *c, size_t number, struct slice head)
{
    ASSERT(IMPLIES(c->is_difference, p->scan->omits_values));

    if (c->kv.mod_revision != p->partial) {
        p->partial = c->kv.mod_revision;
        p->passed = 0;
    }
    if (number < p->passed)
        return;
    p->passed++;
    p->stops |= !p->scan->on_change(p->scan, c, head);
    if (p->large.revision != 0)
        remember(&p->large, c, DIFFERENCE_FROM_BYTES);
}

static int scan_file(const struct archive *a, const struct archive_entry *e, struct progress *p, struct err *reterr)
{
    struct archive_scan *s = p->scan;
    struct archive_reader r;
    struct change c;
    SCOPED_TEXT char *path = archive_entry_path(&a->index, e);
    const int64_t until = MIN(archive_entry_reach(e), s->until);
    int64_t revision = 0;
    size_t number = 0; /* the change's position in its revision */
    int rv = archive_reader_open(&r, path, e, &a->key, reterr);
    while (rv >= 0 && (rv = archive_reader_next(&r, &c, reterr)) == 1) {
        number = c.kv.mod_revision == revision ? number + 1 : 0;
        revision = c.kv.mod_revision;
        if (revision <= s->position)
            continue;
        s->position = MIN(revision - 1, until);
        if (revision > until || (p->stops && revision != p->partial))
            break;
        rv = resolve(a, p, &c, buf_slice(&r.head), reterr);
        if (rv == 0)
            pass(p, &c, number, buf_slice(&r.head));
    }
    if (rv == 0)
        s->position = until;
    archive_reader_release(&r);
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

/* The revisions between a fork and its start are not missing. */
static int advance_to(const struct archive_index *x, struct archive_scan *s, int64_t revision, struct err *damage,
                      struct err *reterr)
{
    int rv = 0;
    while (rv == 0) {
        s->position = MIN(archive_timeline_bridge(x, s->position), s->until);
        if (s->position >= MIN(revision, s->until))
            break;

        int64_t last = revision;
        for (size_t i = 0; i < x->timeline_count; i++) {
            const struct archive_timeline *t = &x->timelines[i];
            if (t->is_followed && t->fork > s->position && t->fork < t->start)
                last = MIN(last, t->fork);
        }
        rv = pass_gap(s, last, damage, reterr);
    }
    return rv;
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
            rv = advance_to(&a->index, s, e->after, &damage, reterr);
        if (rv != 0 || archive_entry_reach(e) <= s->position || s->position >= s->until)
            continue;
        if (damage.code != 0 && a->on_damage != NULL)
            a->on_damage(&damage);
        damage.code = 0;
        if (scan_file(a, e, &p, &damage) != 0)
            damaged_last = archive_entry_reach(e);
    }

    archive_state_release(&p.large);
    buf_release(&p.value);
    return rv == 0 && damage.code != 0 ? pass_gap(s, damaged_last, &damage, reterr) : rv;
}

/* --- states --- */

static bool apply_change(struct archive_scan *scan, const struct change *c, struct slice head)
{
    struct loading *l = container_of(scan, struct loading, scan);
    struct change whole = *c;
    if (!span_holds(l->span, c->kv.key))
        return true;

    if (make_whole(l->state, &whole, head, &l->value))
        remember(l->state, &whole, l->bytes_min);
    else
        l->unreadable = c->kv.mod_revision;
    return l->unreadable == 0;
}

static int load_base(const struct archive *a, const struct archive_entry *e, struct loading *l, struct err *reterr)
{
    struct archive_reader r;
    struct change c;
    SCOPED_TEXT char *path = archive_entry_path(&a->index, e);
    archive_state_release(l->state);
    int rv = archive_reader_open(&r, path, e, &a->key, reterr);
    while (rv >= 0 && (rv = archive_reader_next(&r, &c, reterr)) == 1)
        (void)apply_change(&l->scan, &c, SLICE("")); /* a base has no differences */
    l->state->revision = rv == 0 ? e->last : 0;
    archive_reader_release(&r);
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

/* Each timeline has its own bases, so a state never depends on the record of a fork. */
static int load(const struct archive *a, int64_t revision, struct loading *l, struct err *reterr)
{
    struct archive branch = *a;
    archive_index_branch(&a->index, revision, &branch.index);
    l->scan = (struct archive_scan){.until = revision, .on_change = apply_change, .omits_values = true};

    int rv = choose_base(&branch, l, reterr);
    l->scan.position = l->state->revision;
    if (rv == 0)
        rv = archive_scan(&branch, &l->scan, reterr);
    if (rv == 0 && l->unreadable != 0)
        rv = refuse_difference(l->unreadable, reterr);
    if (rv == 0 && l->scan.position < revision)
        rv = err_set(reterr, ERR_FUTURE_REVISION, "the archive ends at revision %" PRId64, l->scan.position);

    if (rv == 0)
        l->state->revision = revision;
    else
        archive_state_release(l->state);
    buf_release(&l->value);
    archive_index_release(&branch.index);
    return rv;
}

int archive_state_load(const struct archive *a, const struct kv_span *span, int64_t revision, struct archive_state *s,
                       struct err *reterr)
{
    return load(a, revision, &(struct loading){.span = span, .state = s}, reterr);
}

void archive_state_release(struct archive_state *s)
{
    MAP_RELEASE_WITH(&s->versions, mem_free);
    *s = (struct archive_state){0};
}
