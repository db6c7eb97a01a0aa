/* How many pods each set of a deployment shall have now. */
#include "common/base.h"

#include "common/saturate.h"
#include "controllers/apps/deployment.h"
#include "controllers/framework/claim.h"

#include <stdlib.h>

int64_t set_wanted(const struct replica_set *s) { return s->wanted; }
int64_t set_scale_to(const struct replica_set *s) { return s->scale_to; }
int64_t set_replicas(const struct replica_set *s) { return s->replicas; }
int64_t set_ready(const struct replica_set *s) { return s->ready; }
int64_t set_available(const struct replica_set *s) { return s->available; }
int64_t set_held(const struct replica_set *s) { return s->behind ? INT32_MAX : MAX(s->wanted, s->replicas); }

int64_t rollout_sum(const struct rollout *r, int64_t (*of)(const struct replica_set *s))
{
    int64_t total = 0;
    for (size_t i = 0; i < r->count; i++)
        total += of(&r->sets[i]);
    return total;
}

void rollout_read_strategy(struct rollout *r)
{
    r->wanted = json_int_at(r->deployment, "spec.replicas", 1);
    r->paused = json_bool_at(r->deployment, "spec.paused", false);
    r->recreate = slice_is(json_string_at(r->deployment, "spec.strategy.type"), "Recreate");
    if (r->recreate)
        return;
    const struct json *rolling = json_at(r->deployment, "spec.strategy.rollingUpdate");
    r->surge = count_or_percent(json_get(rolling, "maxSurge"), r->wanted, true);
    r->unavailable = MIN(count_or_percent(json_get(rolling, "maxUnavailable"), r->wanted, false), r->wanted);
    if (r->surge == 0 && r->unavailable == 0)
        r->unavailable = 1; /* or nothing could ever move */
}

/* Somebody changed spec.replicas since the sets that have pods were written. */
bool rollout_is_resized(const struct rollout *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->sets[i].wanted > 0 && rollout_annotation(r->sets[i].tree, DEPLOYMENT_DESIRED, r->wanted) != r->wanted)
            return true;
    return false;
}

/* The one set that has pods; with none, the current or else the newest; NULL when several have pods. */
static struct replica_set *only_active(struct rollout *r)
{
    struct replica_set *active = NULL;
    for (size_t i = 0; i < r->count; i++) {
        if (r->sets[i].wanted > 0 && active != NULL)
            return NULL;
        if (r->sets[i].wanted > 0)
            active = &r->sets[i];
    }
    if (active == NULL)
        active = r->current != NULL ? r->current : r->count > 0 ? &r->sets[r->count - 1] : NULL;
    return active;
}

/* The current set has all the pods there shall be, and they are available. */
static bool saturated(const struct rollout *r)
{
    const struct replica_set *s = r->current;
    return s != NULL && s->wanted == r->wanted && s->available == r->wanted &&
           rollout_annotation(s->tree, DEPLOYMENT_DESIRED, -1) == r->wanted;
}

/* What a set's share of the new size is, against the size it was written for; rounded to the nearest. */
static int64_t share(const struct rollout *r, const struct replica_set *s)
{
    if (r->wanted == 0)
        return -s->wanted;
    int64_t before = rollout_annotation(s->tree, DEPLOYMENT_MAX, json_int_at(r->deployment, "status.replicas", 0));
    if (before <= 0)
        return 0;
    const __int128 twice = (__int128)2 * s->wanted * (r->wanted + r->surge);
    return saturate_int64((twice + before) / ((__int128)2 * before)) - s->wanted;
}

/* The sets are stored oldest first. Of sets of one size the newer ones grow first and the older ones shrink first. */
static int larger_then_newer(const void *x, const void *y)
{
    const struct replica_set *a = *(struct replica_set *const *)x, *b = *(struct replica_set *const *)y;
    return a->wanted != b->wanted ? (a->wanted < b->wanted) - (a->wanted > b->wanted) : (a < b) - (a > b);
}

static int larger_then_older(const void *x, const void *y)
{
    const struct replica_set *a = *(struct replica_set *const *)x, *b = *(struct replica_set *const *)y;
    return a->wanted != b->wanted ? larger_then_newer(x, y) : (a > b) - (a < b);
}

/* Several sets have pods: the difference is spread in proportion, what rounding leaves goes to the largest. */
static void resize_in_proportion(struct rollout *r)
{
    int64_t allowed = r->wanted > 0 ? r->wanted + r->surge : 0;
    int64_t difference = allowed - rollout_sum(r, set_wanted), done = 0;
    struct replica_set **active = arena_alloc(&r->plan->arena, (r->count + 1) * sizeof(struct replica_set *));
    size_t n = 0;
    for (size_t i = 0; i < r->count; i++)
        if (r->sets[i].wanted > 0)
            active[n++] = &r->sets[i];
    if (n == 0 || difference == 0)
        return;
    qsort(active, n, sizeof(struct replica_set *), difference > 0 ? larger_then_newer : larger_then_older);
    for (size_t i = 0; i < n && done != difference; i++) {
        int64_t change = share(r, active[i]), left = difference - done;
        change = difference > 0 ? MIN(change, left) : MAX(change, left);
        active[i]->scale_to = active[i]->wanted + change;
        done += change;
    }
    active[0]->scale_to = MAX(active[0]->scale_to + difference - done, (int64_t)0);
}

void rollout_resize(struct rollout *r)
{
    struct replica_set *only = only_active(r);
    if (only != NULL)
        only->scale_to = r->wanted;
    else if (saturated(r))
        for (size_t i = 0; i < r->count; i++)
            r->sets[i].scale_to = &r->sets[i] == r->current ? r->wanted : 0;
    else if (!r->recreate)
        resize_in_proportion(r);
}

static void pod_runs(void *arg, struct object *pod)
{
    bool *runs = arg;
    *runs = *runs || !pod->ended;
}

/* Pods being deleted count: strategy Recreate waits until they are gone. So do those that a set may still be creating. */
bool rollout_old_pods_run(const struct rollout *r)
{
    bool runs = false;
    for (size_t i = 0; i < r->count && !runs; i++) {
        if (&r->sets[i] == r->current)
            continue;
        runs = set_held(&r->sets[i]) > 0;
        claim_each_controlled(r->view, "pods", r->sets[i].object, pod_runs, &runs);
    }
    return runs;
}

/* How far the new set may grow now: never more pods than wanted + surge. */
int64_t rollout_new_size(const struct rollout *r, int64_t now, int64_t others)
{
    if (r->recreate || now > r->wanted)
        return r->wanted;
    int64_t room = r->wanted + r->surge - now - others;
    return MIN(r->wanted, now + MAX(room, (int64_t)0));
}

static int64_t take(struct replica_set *s, int64_t n)
{
    int64_t taken = MIN(s->scale_to, MAX(n, (int64_t)0));
    s->scale_to -= taken;
    return taken;
}

/* Old sets give up first what is not available anyway, then what may be unavailable. */
static void shrink_old(struct rollout *r)
{
    int64_t least = r->wanted - r->unavailable;
    int64_t grown = r->current->scale_to; /* by pods that this very plan asks for, and that are not available yet */
    int64_t new_unavailable = grown - MIN(r->current->available, grown);
    int64_t removable = rollout_sum(r, set_scale_to) - least - new_unavailable;
    for (size_t i = 0; i < r->count && removable > 0; i++)
        if (&r->sets[i] != r->current)
            removable -= take(&r->sets[i], MIN(removable, r->sets[i].wanted - MIN(r->sets[i].available, r->sets[i].wanted)));
    int64_t spare = MIN(removable, rollout_sum(r, set_available) - least);
    for (size_t i = 0; i < r->count && spare > 0; i++)
        if (&r->sets[i] != r->current)
            spare -= take(&r->sets[i], spare);
}

void rollout_move(struct rollout *r)
{
    struct replica_set *current = r->current;
    int64_t others = rollout_sum(r, set_wanted) - current->wanted;
    if (!r->recreate) {
        current->scale_to = rollout_new_size(r, current->wanted, rollout_sum(r, set_held) - set_held(current));
        if (others > 0 && current->available > current->wanted) /* after a rollback, its status counts pods that are leaving */
            current->scale_to = MIN(current->scale_to, current->wanted);
        shrink_old(r);
        return;
    }
    for (size_t i = 0; i < r->count; i++)
        r->sets[i].scale_to = &r->sets[i] == current ? current->wanted : 0;
    if (others == 0 && !rollout_old_pods_run(r))
        current->scale_to = r->wanted;
}
