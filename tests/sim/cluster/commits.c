/* The linker passes the store's calls of apply_new through this file (--wrap). */
#include "common/base.h"

#include "tests/sim/cluster/commits.h"

#include "common/table_hash.h"
#include "raftstore/archive.h"
#include "raftstore/state/apply.h"
#include "tests/sim/cluster/invariants.h"
#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/undo.h"

#define FIRST_REVISION 2

struct apply *__real_apply_new(const struct apply_options *o);
struct apply *__wrap_apply_new(const struct apply_options *o);

static void (*store_on_events)(void *arg, int64_t revision, const struct kv_event *events, size_t count);

static struct revision {
    uint64_t digest, archived_sum;
} *revisions;
static size_t revision_count, revision_capacity;

static struct map archived; /* key → its hash */
static uint64_t archived_sum;
static int64_t last_archived;
static struct commit last_write;

struct commit commits_last_write(void) { return last_write; }
int64_t commits_last_archived(void) { return last_archived; }

/* --- hashes --- */

static uint64_t hash_of(const struct kv *kv)
{
    return table_hash(kv->key) * (2 * (uint64_t)kv->mod_revision + 1) ^ table_hash(kv->value);
}

uint64_t commits_hash(const struct kv *kv)
{
    return change_key_is_archived(kv) && !change_key_is_renewed(kv->key) ? hash_of(kv) : 0;
}

uint64_t commits_archived_sum(int64_t revision)
{
    ASSERT(revision < FIRST_REVISION + (int64_t)revision_count);
    return revision < FIRST_REVISION ? 0 : revisions[revision - FIRST_REVISION].archived_sum;
}

static void add_to_sum(const struct kv_event *e)
{
    const uint64_t hash = e->is_delete ? 0 : commits_hash(&e->kv);
    const uint64_t before = (uintptr_t)map_put(&archived, e->kv.key, (void *)(uintptr_t)hash);

    archived_sum += hash - before;
    if (hash != before)
        last_archived = e->kv.mod_revision;
}

/* --- objects --- */

static struct slice author_of(const struct kv_event *events, size_t count)
{
    struct arena scratch = {0};
    struct change *changes = NULL;
    struct slice user = SLICE("");

    if (changes_of_revision(events, count, &(struct change_clock){.limit_ms = INT64_MAX}, &scratch, &changes) > 0)
        user = arena_slice(&world.arena, changes[0].author.user);
    arena_clear(&scratch);
    return user;
}

static void observe(int64_t revision, const struct kv_event *events, size_t count)
{
    struct object_write *writes = mem_alloc(count * sizeof *writes);
    size_t write_count = 0;
    for (const struct kv_event *e = events; e < events + count; e++) {
        add_to_sum(e);
        write_count += objects_apply(e->kv.key, e->is_delete ? SLICE("") : e->kv.value, &writes[write_count]);
    }

    const struct slice author = author_of(events, count);
    for (struct object_write *w = writes; w < writes + write_count; w++) {
        w->author = author;
        w->record->revision = revision;
        if (!record_is(w->record, "Lease"))
            last_write = (struct commit){w->record->title, revision, world_now()};
        timeline_write(w);
        (world.run->script->is_undo ? undo_judge_write : invariants_check)(w);
    }

    world.outcome->commits++;
    mem_free(writes);
}

static void on_events(void *store, int64_t revision, const struct kv_event *events, size_t count)
{
    const size_t index = (size_t)(revision - FIRST_REVISION);
    uint64_t digest = 0;
    for (size_t i = 0; i < count; i++)
        digest += hash_of(&events[i].kv);

    ASSERT(index <= revision_count);
    if (index == revision_count) {
        observe(revision, events, count);
        ARRAY_GROW(revisions, revision_count, revision_capacity, 1024);
        revisions[revision_count++] = (struct revision){digest, archived_sum};
    }
    if (revisions[index].digest != digest)
        timeline_violation("members agree", "", "two members differ at revision %lld", (long long)revision);

    store_on_events(store, revision, events, count);
}

struct apply *__wrap_apply_new(const struct apply_options *o)
{
    struct apply_options observed = *o;
    if (o->on_events != NULL) {
        store_on_events = o->on_events;
        observed.on_events = on_events;
    }
    return __real_apply_new(&observed);
}
