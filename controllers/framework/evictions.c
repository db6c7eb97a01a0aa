/* Counts of evicted pods; see evictions.h. */
#include "common/base.h"

#include "controllers/framework/evictions.h"

#include "common/mem.h"

#define IDLE_SWEEPS_MAX 3

struct evictions {
    struct map planned; /* a pod's UID → its key */
    int64_t done;
    unsigned idle_sweeps;
};

void evictions_note(const struct view *v, const struct object *cause, const struct object *pod)
{
    struct evictions *e = map_get(&v->timeline->evictions, slice_str(cause->uid));
    if (e == NULL) {
        e = NEW(struct evictions);
        (void)map_put(&v->timeline->evictions, slice_str(cause->uid), e); /* it was not there */
    }
    mem_free(map_put(&e->planned, slice_str(pod->uid), mem_strdup(pod->key)));
}

int64_t evictions_count(const struct view *v, const struct object *cause)
{
    struct evictions *e = map_get(&v->timeline->evictions, slice_str(cause->uid));
    if (e == NULL)
        return 0;

    struct map_entry *one;
    for (size_t at = 0; (one = map_next(&e->planned, &at)) != NULL;) {
        const struct object *pod = view_get(v, "pods", slice_str(one->value));
        if (pod != NULL && !pod->deleting && slice_is(map_key(one), pod->uid))
            continue;
        mem_free(map_remove(&e->planned, map_key(one)));
        e->done++;
    }
    e->idle_sweeps = 0;
    return e->done;
}

void evictions_postpone(const struct view *v, const struct object *pod)
{
    const struct postponed_eviction p = {hash_bytes(slice_str(pod->uid)), INT64_MAX};
    mem_free(map_put(&v->timeline->postponed, slice_str(pod->key), mem_dup(&p, sizeof p)));
}

bool evictions_cancel(const struct view *v, const struct object *pod)
{
    struct postponed_eviction *p = map_get(&v->timeline->postponed, slice_str(pod->key));
    if (p == NULL || p->pod != hash_bytes(slice_str(pod->uid)))
        return false;
    const int64_t now_us = v->wall_us - v->timeline->clock.offset_ms * 1000;
    p->cancelled_us = MIN(p->cancelled_us, now_us);
    return p->cancelled_us == now_us;
}

void evictions_forget(const struct view *v, struct slice key) { mem_free(map_remove(&v->timeline->postponed, key)); }

static void evictions_free(struct evictions *e)
{
    MAP_RELEASE_WITH(&e->planned, mem_free);
    mem_free(e);
}

void evictions_sweep(struct map *all)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(all, &at)) != NULL;)
        if (++((struct evictions *)e->value)->idle_sweeps > IDLE_SWEEPS_MAX)
            evictions_free(map_remove(all, map_key(e)));
}

void evictions_release(struct map *all) { MAP_RELEASE_WITH(all, evictions_free); }
