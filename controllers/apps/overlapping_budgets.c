/* The overlapping-budgets controller warns of a pod that several disruption budgets select. The API server refuses to
 * evict such a pod, so a drain would otherwise be the first to show the mistake. */
#include "common/base.h"

#include "controllers/apps/apps.h"
#include "controllers/framework/shared.h"

#define BUDGETS "poddisruptionbudgets.policy"

static void count(void *budgets, struct object *) { ++*(size_t *)budgets; }

static size_t count_budgets(const struct view *v, const struct object *pod)
{
    size_t budgets = 0;
    if (pod != NULL && !pod->deleting && !pod->ended)
        view_selecting(v, BUDGETS, pod, count, &budgets);
    return budgets;
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (count_budgets(v, pod) > 1)
        add(arg, slice_str(pod->key));
}

static bool pod_matters(const struct object *old, const struct object *new) { return old->ready != new->ready; }

static const struct controller_watch overlap_watches[] = {
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {.resource = BUDGETS, .keys = controller_no_keys},
    {0},
};

static void overlap_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *pod = view_get(v, "pods", key);
    const size_t budgets = count_budgets(v, pod);
    if (budgets > 1)
        plan_event_once(plan, plan_about(plan, "pods", pod), "controllermanager", "Warning",
                        "MultiplePodDisruptionBudgets",
                        arena_printf(&plan->arena, "Pod %s matches %zu PodDisruptionBudgets, so it cannot be evicted",
                                     pod->key, budgets),
                        v->wall_us);
}

const struct controller controller_overlapping_budgets = {
    .name = "overlapping-budgets",
    .watches = overlap_watches,
    .reconcile = overlap_reconcile,
};
