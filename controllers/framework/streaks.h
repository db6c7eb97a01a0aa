/* Remembers consecutive failures of pods, for the back-off of Jobs and DaemonSets, because failed pods may be deleted.
 * Noting a pod twice counts it once, so a reconcile stays idempotent. A new leader knows only the pods that exist. */
#ifndef CONTROLLERS_FRAMEWORK_STREAKS_H
#define CONTROLLERS_FRAMEWORK_STREAKS_H

#include "common/base.h"
#include "controllers/framework/view.h"

#define STREAK_FAILURES_MAX 12 /* the latest are kept; no back-off grows beyond that */

/* Its times are by the monotonic clock. Those of the functions are by the view's. */
struct streak {
    struct streak_failure {
        uint64_t pod; /* hash of its UID */
        int64_t at_us;
    } failures[STREAK_FAILURES_MAX];
    size_t count;
    int64_t success_us;
    unsigned idle_sweeps;
};

void streak_note_failure(const struct view *v, const char *key, const struct object *pod, int64_t at_us);
bool streak_has(const struct view *v, const char *key, const struct object *pod);
void streak_note_success(const struct view *v, const char *key, int64_t at_us);
/* The number of failures since the last success. `ret_last_us` gets the time of the latest, and may be NULL. */
int64_t streak_length(const struct view *v, const char *key, int64_t *ret_last_us);
void streaks_sweep(struct map *all); /* forgets those that were not used for several sweeps */

#endif
