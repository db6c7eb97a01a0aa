/* The terminated-pod-gc controller keeps terminated pods for inspection up to a limit, and deletes the oldest beyond
 * it. Evicted pods go first, because their controllers have replaced them. */
#include "common/base.h"

#include "common/mem.h"
#include "controllers/framework/shared.h"

#include <stdlib.h>

#define KEPT 12500     /* Kubernetes' --terminated-pod-gc-threshold */
#define BURST 500      /* removed in one plan */
#define ALL "finished" /* the only key; a pod's key has a '/' */

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    (void)v;
    if (pod->ended)
        add(arg, SLICE(ALL));
}

static bool has_ended(const struct object *old, const struct object *new) { return !old->ended && new->ended; }

static const struct controller_watch terminated_watches[] = {
    {.resource = "pods", .keys = pod_keys, .matters = has_ended},
    {0},
};

struct finished {
    const struct object **pods;
    size_t count, capacity;
};

static void add_finished(void *arg, struct object *pod)
{
    struct finished *f = arg;
    if (!pod->ended || pod->deleting)
        return;
    ARRAY_GROW(f->pods, f->count, f->capacity, 1024);
    f->pods[f->count++] = pod;
}

static int older(const void *x, const void *y)
{
    const struct object *a = *(const struct object *const *)x, *b = *(const struct object *const *)y;
    int order = (a->created_us > b->created_us) - (a->created_us < b->created_us);
    return order != 0 ? order : strcmp(a->key, b->key);
}

/* Moves the evicted pods to the front, and returns their number. */
static size_t put_evicted_first(struct finished *f)
{
    size_t count = 0;
    for (size_t i = 0; i < f->count; i++) {
        const struct object *pod = f->pods[i];
        if (strstr(pod->json->data, "\"reason\":\"Evicted\"") == NULL)
            continue;
        f->pods[i] = f->pods[count];
        f->pods[count++] = pod;
    }
    return count;
}

static void terminated_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct finished f = {0};
    const size_t kept = v->finished_pods > 0 ? (size_t)v->finished_pods : KEPT;
    (void)key;
    view_each(v, "pods", add_finished, &f);
    if (f.count > kept) {
        size_t n = MIN(f.count - kept, (size_t)BURST);
        const size_t evicted = put_evicted_first(&f);
        qsort(f.pods, evicted, sizeof f.pods[0], older);
        qsort(f.pods + evicted, f.count - evicted, sizeof f.pods[0], older);
        for (size_t i = 0; i < n; i++)
            plan_delete(plan, "pods", f.pods[i], "");
        plan->cut = f.count - kept > n;
    }
    mem_free(f.pods);
}

const struct controller controller_terminated_pod_gc = {
    .name = "terminated-pod-gc",
    .watches = terminated_watches,
    .reconcile = terminated_reconcile,
};
