/* Preemption; see preemption.h. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/preemption.h"

#include <stdlib.h>

#define CANDIDATES_LEAST 100              /* or a tenth of all nodes, as in kube-scheduler */
#define COMPARING_WORK (15 * WORK_PER_MS) /* the search for a better candidate ends then */
#define POD_WORK 768
#define RECOUNT_WORK 1024 /* for each pod, if neighbours matter */
#define BUDGET_WORK 32    /* for each pod */
#define PODS_MAX 1024     /* pods per node */

/* The cost of preempting on a node. Fields are compared in order, and smaller is better. */
struct cost {
    int64_t violations, highest, sum, count, newest; /* newest: the negated start time of the most important victim */
    int64_t running;                                 /* victims that are not terminating yet */
};

struct trial {
    struct cycle *c;
    const struct node_info *node;
    struct placed_pod *lower[PODS_MAX]; /* the most important one first */
    bool violates[PODS_MAX], stays[PODS_MAX];
    size_t count;
};

static int by_importance(const void *a, const void *b)
{
    const struct placed_pod *x = *(struct placed_pod *const *)a, *y = *(struct placed_pod *const *)b;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    if (x->started_us != y->started_us)
        return x->started_us < y->started_us ? -1 : 1;
    return x->deleting != y->deleting ? x->deleting - y->deleting : strcmp(x->key, y->key);
}

static bool fits(struct trial *t) { return cycle_fits_uncached(t->c, t->node); }

/* Restores the pods that can stay, first those whose disruption budgets would be violated. */
static void reprieve(struct trial *t, bool violating)
{
    for (size_t i = 0; i < t->count; i++) {
        if (t->violates[i] != violating)
            continue;
        snapshot_put_back(t->c->snapshot, t->lower[i]);
        t->stays[i] = fits(t);
        if (!t->stays[i])
            snapshot_lift(t->c->snapshot, t->lower[i]);
    }
}

/* True if the pod would fit without all pods of lower priority. It runs for every node, so it changes nothing. */
static bool could_fit(const struct cycle *c, uint32_t slot)
{
    const struct needs *wanted = &c->pod->requests;
    int64_t missing[NEEDS_MAX];
    size_t lower = 0;
    for (size_t i = 0; i < wanted->count; i++) {
        const struct need *n = &wanted->all[i];
        const bool counts = n->value > 0 && !pod_gets_devices(c->pod, i, c->table, slot);
        missing[i] = counts ? n->value - table_free(c->table, slot, n->kind) : 0;
    }
    LIST_FOR_EACH(at, &c->snapshot->by_slot[slot]->pods)
    {
        const struct placed_pod *p = container_of(at, struct placed_pod, link);
        if (p->priority >= c->pod->priority || p->lifted)
            continue;
        lower++;
        for (size_t i = 0; i < wanted->count; i++)
            for (size_t k = 0; missing[i] > 0 && k < p->load->request_count; k++)
                missing[i] -= p->load->requests[k].kind == wanted->all[i].kind ? p->load->requests[k].value : 0;
    }
    for (size_t i = 0; i < wanted->count; i++)
        if (missing[i] > 0)
            return false;
    return lower > 0;
}

static void take_lower(struct trial *t)
{
    t->count = 0;
    LIST_FOR_EACH(at, &t->node->pods)
    {
        struct placed_pod *p = container_of(at, struct placed_pod, link);
        if (p->priority < t->c->pod->priority && !p->lifted && t->count < PODS_MAX)
            t->lower[t->count++] = p;
    }
    if (t->count > 1)
        qsort(t->lower, t->count, sizeof(struct placed_pod *), by_importance);
    for (size_t i = 0; i < t->count; i++) {
        t->stays[i] = false;
        snapshot_lift(t->c->snapshot, t->lower[i]);
    }
}

/* A terminating pod costs as much as another, because its grace period may be long. */
static struct cost cost_of(const struct trial *t)
{
    struct cost cost = {.highest = INT64_MIN};
    for (size_t i = 0; i < t->count; i++) {
        const struct placed_pod *p = t->lower[i];
        if (t->stays[i])
            continue;
        if (p->priority > cost.highest)
            cost.newest = -p->started_us;
        cost.highest = MAX(cost.highest, p->priority);
        cost.sum += p->priority - INT32_MIN; /* every victim adds, also with a negative priority */
        cost.violations += t->violates[i];
        cost.count++;
        cost.running += !p->deleting;
    }
    return cost;
}

static bool is_less(const struct cost *a, const struct cost *b)
{
    const int64_t x[] = {a->violations, a->highest, a->sum, a->count, a->newest, a->running},
                  y[] = {b->violations, b->highest, b->sum, b->count, b->newest, b->running};
    for (size_t i = 0; i < ARRAY_LEN(x); i++)
        if (x[i] != y[i])
            return x[i] < y[i];
    return false;
}

/* True if preemption on this node works. All pods are restored afterwards. */
static bool look_at(struct trial *t, struct cost *ret)
{
    const struct map *budgets = &t->c->snapshot->budgets;
    take_lower(t);
    const bool helps = t->count > 0 && fits(t);
    const size_t pod_work = POD_WORK + (cycle_minds_pods(t->c) ? RECOUNT_WORK : 0);
    t->c->trial_work += t->count * (pod_work + budgets->size * BUDGET_WORK);
    budgets_begin(budgets);
    for (size_t i = 0; helps && i < t->count; i++)
        t->violates[i] = budgets_take(budgets, slice_str(t->lower[i]->key), t->lower[i]->group->labels);
    if (helps) {
        reprieve(t, true);
        reprieve(t, false);
        *ret = cost_of(t);
    }
    for (size_t i = 0; i < t->count; i++)
        if (!t->stays[i])
            snapshot_put_back(t->c->snapshot, t->lower[i]);
    return helps && !t->c->pod->budget.exceeded; /* else it has not found out which pods can stay */
}

static void keep(const struct trial *t, const struct cost *cost, struct preemption *ret)
{
    *ret = (struct preemption){.node = t->node,
                               .violations = cost->violations,
                               .victims = arena_alloc(&t->c->memory, (t->count + 1) * sizeof(struct placed_pod *))};
    for (size_t i = 0; i < t->count; i++)
        if (!t->stays[i])
            ret->victims[ret->count++] = t->lower[i];
}

/* Ties go to the first node, so a nomination stays. Pods begin at different nodes if not all nodes are examined. */
static uint32_t first_slot(const struct cycle *c)
{
    if (c->pod->nominated != NULL)
        return c->pod->nominated->slot;
    return c->table->used <= CANDIDATES_LEAST ? 0 : (uint32_t)(hash_bytes(slice_str(c->pod->uid)) % c->table->used);
}

static bool has_seen_enough(const struct cycle *c, size_t candidates, const struct cost *best)
{
    if (candidates == 0)
        return false;
    if (c->trial_work > COMPARING_WORK)
        return true;
    return best->violations == 0 && candidates >= MAX((size_t)CANDIDATES_LEAST, c->snapshot->known / 10);
}

void preemption_find(struct cycle *c, struct preemption *ret, preemption_each_fn *each, void *arg)
{
    *ret = (struct preemption){.node = NULL};
    if (c->pod->priority <= c->snapshot->placed_floor)
        return;

    const uint32_t first = first_slot(c);
    struct trial *t = NEW(struct trial);
    struct cost best = {0}, cost;
    size_t tried = 0;
    t->c = c;
    for (uint32_t n = 0; n < c->table->used && !has_seen_enough(c, tried, &best) && !c->pod->budget.exceeded; n++) {
        const uint32_t i = (first + n) % c->table->used;
        t->node = c->snapshot->by_slot[i];
        if (!cycle_eviction_helps(c, i) || !could_fit(c, i) || !look_at(t, &cost))
            continue;
        tried++;
        if (each != NULL) {
            struct preemption one;
            keep(t, &cost, &one);
            each(arg, &one);
        }
        if (ret->node == NULL || is_less(&cost, &best)) {
            best = cost;
            keep(t, &cost, ret);
        }
    }
    mem_free(t);
}

/* Takes the victims that an extender named. The extender has checked that the pod fits. */
static void take_named(struct trial *t, const struct json *pods)
{
    t->count = 0;
    LIST_FOR_EACH(at, &t->node->pods)
    {
        struct placed_pod *p = container_of(at, struct placed_pod, link);
        struct json_iterator i = json_iterate(pods);
        while (json_next(&i) && t->count < PODS_MAX)
            if (slice_is(json_string_at(i.value, "UID"), p->uid) && !p->nominated) {
                t->stays[t->count] = t->violates[t->count] = false;
                t->lower[t->count++] = p;
                break;
            }
    }
    if (t->count > 1)
        qsort(t->lower, t->count, sizeof(struct placed_pod *), by_importance);
}

void preemption_among(struct cycle *c, const struct json *nodes, struct preemption *ret)
{
    struct trial *t = NEW(struct trial);
    struct cost best = {0};
    struct json_iterator i = json_iterate(nodes);
    *ret = (struct preemption){.node = NULL};
    t->c = c;
    while (json_next(&i)) {
        t->node = map_get(&c->snapshot->nodes, i.key);
        if (t->node == NULL || !t->node->known)
            continue;
        take_named(t, json_get(i.value, "Pods"));
        if (t->count == 0)
            continue;
        struct cost cost = cost_of(t);
        cost.violations = json_int_at(i.value, "NumPDBViolations", 0);
        if (ret->node == NULL || is_less(&cost, &best)) {
            best = cost;
            keep(t, &cost, ret);
        }
    }
    mem_free(t);
}

void preemption_on(struct cycle *c, const struct node_info *node, struct preemption *ret)
{
    struct trial *t = NEW(struct trial);
    struct cost cost;
    t->c = c;
    t->node = node;
    *ret = (struct preemption){.node = NULL};
    if (look_at(t, &cost))
        keep(t, &cost, ret);
    mem_free(t);
}
