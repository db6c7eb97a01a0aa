/* Places the times in objects on the controllers' clock. Those times come from many hosts, and any host's clock may be
 * wrong for a while. A reconcile compares a recorded time with `wall_us` only through these functions. */
#ifndef CONTROLLERS_FRAMEWORK_TIMELINE_H
#define CONTROLLERS_FRAMEWORK_TIMELINE_H

#include "common/base.h"
#include "common/env/steady_clock.h"
#include "common/kube/object.h"
#include "common/map.h"

struct view;

/* Zero-initialised is ready for use. */
struct timeline {
    struct steady_clock clock;
    int64_t term_us; /* when this process began to lead, by the monotonic clock */
    /* An object's uid and a future time in it, or a missing Node's name → its first sighting, by the monotonic clock. */
    struct map sightings, older_sightings;
    struct map streaks;   /* key → struct streak * (streaks.h) */
    struct map evictions; /* by the UID of their cause (evictions.h) */
    struct map postponed; /* by the key of their pod (evictions.h) */
};

void timeline_release(struct timeline *t);
void timeline_sweep(struct timeline *t); /* forgets the sightings that were not needed since the last sweep */

/* When the cache got this version, but not before the term began: a standby may have been cut off, or the store down. */
int64_t view_seen_us(const struct view *v, const struct object *o);
int64_t view_sighting_us(const struct view *v, int64_t monotonic_us); /* the same for any time that a cache has noted */
bool view_is_future(const struct view *v, int64_t time_us);           /* by more than clocks usually differ */
/* When something happened that `o` records at `time_us`. Time that the clock has skipped does not count as its age.
 * A future time counts from when it was first seen. */
int64_t view_since_us(const struct view *v, const struct object *o, int64_t time_us);
/* When something expires that was created with `o`, to last until `until_us`. */
int64_t view_until_us(const struct view *v, const struct object *o, int64_t until_us);
/* When this was first called for the missing Node in this term, and since view_end_absence. */
int64_t view_absent_since_us(const struct view *v, struct slice node);
void view_end_absence(const struct view *v, struct slice node);

#endif
