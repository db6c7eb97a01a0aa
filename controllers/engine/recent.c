/* A ring of the latest changes, for runtime.c. */
#include "common/base.h"

#include "common/mem.h"
#include "controllers/engine/recent.h"

static void drop_oldest(struct recent *r) { object_unref(r->ring[r->first++ % RECENT_MAX].object); }

void recent_expire(struct recent *r, uint64_t now_ms)
{
    while (r->first < r->end && now_ms - r->ring[r->first % RECENT_MAX].seen_ms > RECENT_MS)
        drop_oldest(r);
}

void recent_add(struct recent *r, size_t resource, struct object *o, uint64_t now_ms)
{
    if (r->ring == NULL)
        r->ring = mem_alloc(RECENT_MAX * sizeof *r->ring);
    recent_expire(r, now_ms);
    if (r->end - r->first == RECENT_MAX)
        drop_oldest(r);
    r->ring[r->end++ % RECENT_MAX] = (struct recent_change){object_ref(o), resource, now_ms};
}

const struct recent_change *recent_before(const struct recent *r, uint64_t *at)
{
    return *at > r->first ? &r->ring[--*at % RECENT_MAX] : NULL;
}

void recent_release(struct recent *r)
{
    while (r->first < r->end)
        drop_oldest(r);
    mem_free(r->ring);
}
