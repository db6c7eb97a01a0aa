/* Consecutive failures of pods; see streaks.h. */
#include "common/base.h"

#include "controllers/framework/streaks.h"

#include "common/mem.h"

#define IDLE_SWEEPS_MAX 3 /* half an hour, which is twice the longest back-off */

static int64_t offset_us(const struct view *v) { return v->timeline->clock.offset_ms * 1000; }

static struct streak *find(const struct view *v, const char *key)
{
    struct streak *s = map_get(&v->timeline->streaks, slice_str(key));
    if (s != NULL)
        s->idle_sweeps = 0;
    return s;
}

/* The count if the pod is not in the streak. */
static size_t position_of(const struct streak *s, uint64_t pod)
{
    size_t at = 0;
    while (at < s->count && s->failures[at].pod != pod)
        at++;
    return at;
}

static void replace_oldest(struct streak *s, struct streak_failure failure)
{
    struct streak_failure *oldest = &s->failures[0];
    for (size_t i = 1; i < s->count; i++)
        if (s->failures[i].at_us < oldest->at_us)
            oldest = &s->failures[i];
    if (failure.at_us > oldest->at_us)
        *oldest = failure;
}

void streak_note_failure(const struct view *v, const char *key, const struct object *pod, int64_t at_us)
{
    struct streak *s = find(v, key);
    if (s == NULL) {
        s = NEW(struct streak);
        s->success_us = INT64_MIN;
        map_put(&v->timeline->streaks, slice_str(key), s);
    }

    const struct streak_failure failure = {hash_bytes(slice_str(pod->uid)), at_us - offset_us(v)};
    const size_t at = position_of(s, failure.pod);
    if (at == STREAK_FAILURES_MAX) {
        replace_oldest(s, failure);
        return;
    }
    s->failures[at] = failure;
    s->count = MAX(s->count, at + 1);
}

bool streak_has(const struct view *v, const char *key, const struct object *pod)
{
    const struct streak *s = find(v, key);
    return s != NULL && position_of(s, hash_bytes(slice_str(pod->uid))) < s->count;
}

void streak_note_success(const struct view *v, const char *key, int64_t at_us)
{
    struct streak *s = find(v, key);
    if (s != NULL)
        s->success_us = MAX(s->success_us, at_us - offset_us(v));
}

int64_t streak_length(const struct view *v, const char *key, int64_t *ret_last_us)
{
    const struct streak *s = find(v, key);
    int64_t length = 0, last_us = 0;
    for (size_t i = 0; s != NULL && i < s->count; i++) {
        length += s->failures[i].at_us >= s->success_us;
        last_us = MAX(last_us, s->failures[i].at_us + offset_us(v));
    }
    if (ret_last_us != NULL)
        *ret_last_us = last_us;
    return length;
}

void streaks_sweep(struct map *all)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(all, &at)) != NULL;)
        if (++((struct streak *)e->value)->idle_sweeps > IDLE_SWEEPS_MAX)
            mem_free(map_remove(all, map_key(e)));
}
