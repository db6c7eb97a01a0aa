/* Converts recorded times to the controllers' clock; see timeline.h. */
#include "common/base.h"

#include "controllers/framework/timeline.h"

#include "common/mem.h"
#include "common/saturate.h"
#include "common/table_hash.h"
#include "controllers/framework/evictions.h"
#include "controllers/framework/streaks.h"
#include "controllers/framework/view.h"

#define SIGHTINGS_MAX 200000 /* beyond it, a future time counts from its object's last change */

void timeline_release(struct timeline *t)
{
    MAP_RELEASE_WITH(&t->streaks, mem_free);
    evictions_release(&t->evictions);
    MAP_RELEASE_WITH(&t->postponed, mem_free);
    map_release(&t->sightings);
    map_release(&t->older_sightings);
}

void timeline_sweep(struct timeline *t)
{
    map_release(&t->older_sightings);
    t->older_sightings = t->sightings;
    t->sightings = (struct map){0};
    streaks_sweep(&t->streaks);
    evictions_sweep(&t->evictions);
}

int64_t view_sighting_us(const struct view *v, int64_t monotonic_us)
{
    const struct timeline *t = v->timeline;
    return (t->term_us != 0 ? MAX(monotonic_us, t->term_us) : monotonic_us) + t->clock.offset_ms * 1000;
}

int64_t view_seen_us(const struct view *v, const struct object *o) { return view_sighting_us(v, o->seen_us); }

bool view_is_future(const struct view *v, int64_t time_us) { return time_us > v->wall_us + STEADY_STEP_MS * 1000; }

static bool find_sighting(const struct timeline *t, struct slice key, int64_t *ret_us)
{
    const void *known = map_get(&t->sightings, key);
    known = known != NULL ? known : map_get(&t->older_sightings, key);
    if (known != NULL)
        *ret_us = (intptr_t)known - 1;
    return known != NULL;
}

static void keep_sighting(struct timeline *t, struct slice key, int64_t seen_us)
{
    (void)map_put(&t->sightings, key, (void *)(intptr_t)(seen_us + 1)); /* a number, and never NULL */
}

int64_t view_absent_since_us(const struct view *v, struct slice node)
{
    int64_t seen_us = v->wall_us - v->timeline->clock.offset_ms * 1000;
    (void)find_sighting(v->timeline, node, &seen_us); /* otherwise this is the first */
    keep_sighting(v->timeline, node, seen_us);
    return view_sighting_us(v, seen_us);
}

void view_end_absence(const struct view *v, struct slice node)
{
    (void)map_remove(&v->timeline->sightings, node);
    (void)map_remove(&v->timeline->older_sightings, node);
}

/* A sighting stays valid when the time is no longer in the future, so that an age never decreases. */
int64_t view_since_us(const struct view *v, const struct object *o, int64_t time_us)
{
    struct timeline *t = v->timeline;
    const int64_t since_us = time_us + steady_clock_skipped_ms(&t->clock, time_us / 1000) * 1000;
    const bool future = view_is_future(v, since_us);
    if (!future && t->sightings.size + t->older_sightings.size == 0)
        return since_us;
    const uint64_t id[] = {table_hash(slice_str(o->uid)), (uint64_t)time_us};
    const struct slice key = slice_of(id, sizeof id);
    int64_t seen_us = o->seen_us;
    if (!find_sighting(t, key, &seen_us) && !future)
        return since_us;
    if (t->sightings.size < SIGHTINGS_MAX)
        keep_sighting(t, key, seen_us);
    return MIN(since_us, seen_us + t->clock.offset_ms * 1000);
}

int64_t view_until_us(const struct view *v, const struct object *o, int64_t until_us)
{
    if (until_us == INT64_MAX || until_us < o->created_us) /* the two times come from different clocks */
        return until_us;
    return saturate_add(until_us, view_since_us(v, o, o->created_us) - o->created_us);
}
