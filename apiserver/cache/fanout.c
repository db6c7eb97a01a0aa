/* Sends changes in rounds; see fanout.h. Each member is in one of three lists:
 *
 *   waiting ──a round begins──▶ round ──it has the batch, or has no room──▶ waiting
 *      └──it has room again──▶ behind ◀──it needs more than the batch──┘
 *                                └──it has caught up, or has no room──▶ waiting
 *
 * A member has no queue. One that has missed a batch catches up from the cache's ring. */
#include "common/base.h"

#include "apiserver/cache/fanout.h"
#include "apiserver/fields/limits.h"
#include "apiserver/kinds/kinds.h"
#include "common/mem.h"

/* Work is counted in bytes of about a nanosecond each. A clock would miss the encryption and the system call, which
 * follow a write in later iterations. */
#define WORK_MAX (1024 * 1024) /* in one event-loop iteration, in which six resources may have a round */
#define WORK_OF_WRITE (16 * 1024)
#define WORK_OF_EVENT 256
#define WORK_OF_SKIP 128
#define BATCH_BYTES RESPONSE_CHUNK_BYTES /* a larger write saves nothing */

/* The visible changes up to `released` that came after the previous batch. */
struct batch {
    struct bytes *lines; /* NULL: its round is over */
    size_t count;
    int64_t after, first; /* there is no visible change between these revisions */
};

struct fanout {
    struct loop *loop;
    struct watch_cache *cache; /* NULL: its events were lost, and the members are being ended */
    struct view_filter filter;
    struct cache_watcher cursor;
    struct view_changes pending; /* all visible changes after `released` */
    int64_t released;
    struct batch batch;
    struct list waiting, round, behind;
    size_t member_count;
    struct timer pause;
    struct deferred work;
    bool is_working; /* a callback may remove the last member */
};

static void move_to(struct list *to, struct fanout_member *m)
{
    list_remove(&m->link);
    list_push_back(to, &m->link);
}

static void detach(struct fanout *f)
{
    if (f->cache != NULL && *watch_cache_fanout(f->cache) == f)
        *watch_cache_fanout(f->cache) = NULL;
    f->cache = NULL;
    watch_cache_leave(&f->cursor);
    view_changes_release(&f->pending);
}

static void free_if_unused(struct fanout *f)
{
    if (f->member_count > 0 || f->is_working)
        return;
    detach(f);
    loop_timer_stop(f->loop, &f->pause);
    loop_undefer(f->loop, &f->work);
    bytes_unref(f->batch.lines);
    mem_free(f);
}

/* --- one member; these functions return their work --- */

static size_t lose(struct fanout_member *m)
{
    fanout_leave(m);
    m->ops->lost(m);
    return WORK_OF_WRITE;
}

static size_t write_lines(struct fanout_member *m, struct bytes *lines, size_t count)
{
    m->ops->write(m, lines, count);
    return WORK_OF_WRITE + lines->size;
}

/* Advances the member's revision over one piece of the ring. A piece ends between two revisions. */
static size_t read_piece(struct fanout *f, struct fanout_member *m, struct cache_watcher *cursor,
                         struct view_changes *ret)
{
    size_t work = WORK_OF_SKIP;
    bool lost;
    for (struct cache_event *e;
         (e = watch_cache_next(f->cache, cursor, &lost)) != NULL && e->revision <= f->released;) {
        if (e->revision > m->revision && (work >= WORK_MAX || ret->bytes >= BATCH_BYTES))
            return work;
        work += WORK_OF_EVENT + view_changes_add(ret, &f->filter, e);
        m->revision = e->revision;
    }
    ASSERT(!lost); /* the cursor has just joined */
    m->revision = f->released;
    return work;
}

static size_t catch_up(struct fanout *f, struct fanout_member *m)
{
    struct cache_watcher cursor = {.group = NULL};
    struct view_changes changes;
    if (watch_cache_join(f->cache, &cursor, m->revision, NULL) != 0)
        return lose(m);
    view_changes_init(&changes);
    size_t work = read_piece(f, m, &cursor, &changes);
    watch_cache_leave(&cursor);
    if (m->revision < f->released)
        move_to(&f->behind, m);
    if (changes.first != 0) {
        struct bytes *lines = view_changes_print(&changes);
        work += write_lines(m, lines, changes.by_key.size);
        bytes_unref(lines);
    }
    view_changes_release(&changes);
    return work;
}

static size_t serve(struct fanout *f, struct fanout_member *m)
{
    const bool fits = f->batch.after <= m->revision && m->revision < f->batch.first;
    if (f->cache == NULL)
        return lose(m);
    move_to(&f->waiting, m);
    if (fits)
        m->revision = f->batch.first - 1; /* the ring may no longer have the invisible events before that */
    if (m->revision >= f->released || !m->ops->has_room(m))
        return WORK_OF_SKIP;
    if (!fits || f->batch.lines == NULL)
        return catch_up(f, m);
    m->revision = f->released;
    return write_lines(m, f->batch.lines, f->batch.count);
}

/* --- rounds --- */

static bool round_is_due(const struct fanout *f)
{
    return f->pending.first != 0 && list_empty(&f->round) &&
           (!timer_armed(&f->pause) || f->pending.bytes >= BATCH_BYTES);
}

static uint64_t pause_ms(const struct fanout *f)
{
    const struct kind *k = f->filter.kind;
    const bool is_for_policies = k == &kind_pod || k == &kind_namespace || k == &kind_networkpolicy;
    const size_t ms = MIN(f->member_count * FANOUT_PAUSE_MS_EACH, (size_t)FANOUT_PAUSE_MS_MAX);
    return is_for_policies ? ms / FANOUT_POLICY_DIVISOR : ms;
}

static void begin_round(struct fanout *f)
{
    bytes_unref(f->batch.lines);
    f->batch = (struct batch){.lines = view_changes_print(&f->pending),
                              .count = f->pending.by_key.size,
                              .after = f->released,
                              .first = f->pending.first};
    f->released = f->pending.last;
    view_changes_release(&f->pending);
    list_splice(&f->round, &f->waiting);
    loop_timer_start(f->loop, &f->pause, pause_ms(f));
}

static void schedule(struct fanout *f)
{
    if (!list_empty(&f->round) || !list_empty(&f->behind) || round_is_due(f))
        loop_defer(f->loop, &f->work);
}

/* Serves at least one member, so that neither list starves the other. */
static void serve_some(struct fanout *f, struct list *members, size_t *work)
{
    while (!list_empty(members)) {
        *work += serve(f, container_of(members->next, struct fanout_member, link));
        if (*work >= WORK_MAX)
            return;
    }
}

static void run(struct deferred *d)
{
    struct fanout *f = container_of(d, struct fanout, work);
    size_t work = 0;
    if (round_is_due(f))
        begin_round(f);
    f->is_working = true;
    serve_some(f, &f->round, &work);
    serve_some(f, &f->behind, &work);
    f->is_working = false;
    if (list_empty(&f->round)) {
        bytes_unref(f->batch.lines);
        f->batch.lines = NULL;
    }
    schedule(f);
    free_if_unused(f);
}

static void pause_over(struct timer *t) { schedule(container_of(t, struct fanout, pause)); }

/* --- the cache --- */

static void events_lost(struct cache_watcher *cursor, int64_t oldest)
{
    struct fanout *f = container_of(cursor, struct fanout, cursor);
    (void)oldest;
    detach(f);
    list_splice(&f->round, &f->waiting);
    schedule(f);
}

/* Events are read at once, so that a pause cannot make all members fall behind the ring. */
static void read_events(struct cache_watcher *cursor)
{
    struct fanout *f = container_of(cursor, struct fanout, cursor);
    bool lost;
    for (struct cache_event *e; (e = watch_cache_next(f->cache, cursor, &lost)) != NULL;)
        (void)view_changes_add(&f->pending, &f->filter, e); /* less work than the cache had with it */
    if (lost)
        events_lost(cursor, 0);
    else
        schedule(f);
}

/* --- members --- */

static bool selects_all(const struct selection *s)
{
    return s->namespace.size == 0 && s->labels.count == 0 && s->fields.count == 0;
}

static struct fanout *fanout_new(const struct fanout_options *o)
{
    static const struct selection all = {.namespace = {NULL, 0}};
    struct fanout *f = NEW(struct fanout);
    *f = (struct fanout){.loop = o->loop,
                         .cache = o->cache,
                         .filter = o->filter,
                         .cursor = {.wake = read_events, .lost = events_lost},
                         .released = watch_cache_revision(o->cache)};
    view_changes_init(&f->pending);
    list_init(&f->waiting);
    list_init(&f->round);
    list_init(&f->behind);
    timer_init(&f->pause, pause_over);
    deferred_init(&f->work, run);
    const int rv = watch_cache_join(f->cache, &f->cursor, f->released, NULL);
    ASSERT(rv == 0); /* the first member could join */
    watch_cache_narrow(f->cache, &f->cursor, f->filter.selection);
    if (selects_all(f->filter.selection)) {
        f->filter.selection = &all; /* the first member may leave before the others */
        *watch_cache_fanout(f->cache) = f;
    }
    return f;
}

static int check_history(const struct fanout_options *o, struct err *reterr)
{
    struct cache_watcher cursor = {.group = NULL};
    const int rv = watch_cache_join(o->cache, &cursor, o->revision, reterr);
    watch_cache_leave(&cursor);
    return rv;
}

int fanout_join(struct fanout_member *m, const struct fanout_options *o, struct err *reterr)
{
    struct fanout *f = selects_all(o->filter.selection) ? *watch_cache_fanout(o->cache) : NULL;
    const int rv = f != NULL && o->revision >= f->released ? 0 : check_history(o, reterr);
    ASSERT(m->fanout == NULL);
    if (rv != 0)
        return rv;
    m->fanout = f != NULL ? f : fanout_new(o);
    m->fanout->member_count++;
    m->revision = o->revision;
    list_push_back(&m->fanout->waiting, &m->link);
    fanout_resume(m);
    return 0;
}

void fanout_leave(struct fanout_member *m)
{
    struct fanout *f = m->fanout;
    if (f == NULL)
        return;
    m->fanout = NULL;
    list_remove(&m->link);
    f->member_count--;
    free_if_unused(f);
}

void fanout_resume(struct fanout_member *m)
{
    struct fanout *f = m->fanout;
    if (f == NULL || m->revision >= f->released)
        return;
    move_to(&f->behind, m);
    schedule(f);
}

int64_t fanout_revision(const struct fanout_member *m)
{
    const struct fanout *f = m->fanout;
    if (f == NULL || f->cache == NULL || m->revision < f->released)
        return m->revision;
    return MAX(m->revision, f->pending.first != 0 ? f->pending.first - 1 : watch_cache_revision(f->cache));
}
