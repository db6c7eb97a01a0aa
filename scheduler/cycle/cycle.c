/* One scheduling cycle; see cycle.h. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

#define TOO_COSTLY "the pod takes too much work to schedule; use fewer affinity terms, spread constraints or claims"

bool plugin_filters(const struct pod_info *pod, size_t place)
{
    return pod->profile == NULL || !pod->profile->without_filter[place];
}

int32_t plugin_weight(const struct pod_info *pod, size_t place)
{
    return pod->profile == NULL ? scheduler_plugins()[place]->weight : pod->profile->weights[place];
}

static bool fits(struct cycle *c, size_t place, const struct node_info *node)
{
    const struct plugin *p = scheduler_plugins()[place];
    if (c->skips[place] || !plugin_filters(c->pod, place))
        return true;
    if (p->fits != NULL)
        return p->fits(c, c->state[place], node);
    if (p->filter == NULL)
        return true;
    const uint8_t before = c->verdicts[node->slot];
    c->verdicts[node->slot] = 0;
    p->filter(c, c->state[place], (struct span){node->slot, node->slot + 1}, 1);
    const bool stands = c->verdicts[node->slot] == 0;
    c->verdicts[node->slot] = before;
    return stands;
}

static bool refused(struct cycle *c, const struct node_info *node, bool of_node)
{
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++)
        if (scheduler_plugins()[i]->of_node == of_node && !fits(c, i, node)) {
            c->verdicts[node->slot] = (uint8_t)(i + 1);
            return true;
        }
    return false;
}

bool cycle_refuses(struct cycle *c, size_t place, const struct node_info *node) { return !fits(c, place, node); }

bool cycle_minds_pods(const struct cycle *c)
{
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++)
        if (scheduler_plugins()[i]->of_pods && !c->skips[i])
            return true;
    return false;
}

/* Plugins that count pods count them again, in separate memory. */
bool cycle_fits_uncached(struct cycle *c, const struct node_info *node)
{
    struct cycle now = *c;
    now.memory = (struct arena){0};
    now.obstacle = NULL;
    now.anew = true;
    struct work_budget *budget = &c->pod->budget;
    const struct work_budget left = *budget;
    if (left.exceeded)
        return false;
    budget->work += cycle_work_ordinary(c->snapshot);
    c->pod->indexing_work = 0;
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        if (p->of_pods && !c->skips[i])
            now.skips[i] = p->pre_filter(&now, &now.state[i], &now.obstacle) == PRE_FILTER_SKIP;
    }
    const bool affordable = cycle_spend_on_node(c->pod, node);
    c->trial_work += left.work + cycle_work_ordinary(c->snapshot) - budget->work - c->pod->indexing_work;
    budget->work = MIN(budget->work, left.work);
    budget->bytes = left.bytes; /* the counts are freed below */
    const uint8_t before = c->verdicts[node->slot];
    const bool stands = affordable && !refused(&now, node, true) && !refused(&now, node, false);
    c->verdicts[node->slot] = before;
    arena_clear(&now.memory);
    return stands;
}

/* Applies the filters that depend only on the node. False: the budget is spent, and the next cycle continues. */
static bool begin_with_nodes(struct cycle *c)
{
    const struct table *t = c->table;
    if (t->used > 0 && c->pod->only_node.size == 0) {
        const struct shape *shape = shapes_of(c->snapshot, c->pod);
        if (shape != NULL)
            memcpy(c->verdicts, shape->verdicts, t->used);
        return shape != NULL;
    }
    size_t affinity = 0;
    while (scheduler_plugins()[affinity] != &plugin_node_affinity)
        affinity++;
    for (uint32_t i = 0; i < t->used; i++)
        c->verdicts[i] = t->there[i] ? (uint8_t)(affinity + 1) : VERDICT_ABSENT;
    const struct node_info *only = map_get(&c->snapshot->nodes, c->pod->only_node);
    if (only != NULL && only->known) {
        c->verdicts[only->slot] = 0;
        (void)refused(c, only, true);
    }
    return true;
}

/* False if no node can fit the pod. */
static bool look_at_pod(struct cycle *c)
{
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        const char *why = NULL; /* a disabled plugin's objection does not count */
        enum pre_filter response = p->pre_filter == NULL ? PRE_FILTER_LOOK : p->pre_filter(c, &c->state[i], &why);
        c->skips[i] = response == PRE_FILTER_SKIP || !plugin_filters(c->pod, i);
        if (c->pod->budget.exceeded || (response == PRE_FILTER_NEVER && !c->skips[i])) {
            c->obstacle = c->pod->budget.exceeded ? TOO_COSTLY : why;
            ASSERT(c->obstacle != NULL);
            c->obstacle_of = p;
            return false;
        }
    }
    return true;
}

/* A cached node-only verdict may come from a later plugin than this one. The first plugin in the table that refuses
 * counts. */
static void filter_one_by_one(struct cycle *c, size_t place)
{
    const struct plugin *p = scheduler_plugins()[place];
    for (uint32_t i = 0; i < c->table->used; i++)
        if ((c->verdicts[i] == 0 || (c->verdicts[i] > place + 1 && c->verdicts[i] != VERDICT_ABSENT)) &&
            !p->fits(c, c->state[place], c->snapshot->by_slot[i]))
            c->verdicts[i] = (uint8_t)(place + 1);
}

bool cycle_filter(struct cycle *c, struct snapshot *s, struct pod_info *pod)
{
    const uint32_t used = s->table.used;
    *c = (struct cycle){.snapshot = s, .table = &s->table, .pod = pod};
    c->verdicts = arena_alloc(&c->memory, used + 1);
    snapshot_hide_nominees(s, pod->priority, true);
    domains_begin(s);
    cycle_work_begin(s, pod);
    if (!look_at_pod(c))
        return false;
    if (!begin_with_nodes(c)) {
        pod->unfinished = true;
        c->obstacle = TOO_COSTLY;
        c->obstacle_of = &plugin_node_affinity;
        return false;
    }
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        ASSERT(i < PLUGINS_MAX);
        if (p->of_node || c->skips[i])
            continue;
        if (p->filter != NULL)
            p->filter(c, c->state[i], (struct span){0, used}, (uint8_t)(i + 1));
        else if (p->fits != NULL)
            filter_one_by_one(c, i);
        if (c->obstacle != NULL)
            return false;
    }
    return memchr(c->verdicts, 0, used) != NULL;
}

bool cycle_stands(const struct cycle *c, const struct node_info *node) { return c->verdicts[node->slot] == 0; }

const struct plugin *cycle_refused_at(const struct cycle *c, uint32_t slot)
{
    const uint8_t verdict = c->verdicts[slot];
    return verdict == 0 || verdict == VERDICT_ABSENT ? NULL : scheduler_plugins()[verdict - 1];
}

const struct plugin *cycle_refused_by(const struct cycle *c, const struct node_info *node)
{
    return cycle_refused_at(c, node->slot);
}

bool cycle_eviction_helps(struct cycle *c, uint32_t slot)
{
    const struct plugin *p = cycle_refused_at(c, slot);
    return p != NULL && p->eviction_helps &&
           (p->is_final == NULL || !p->is_final(c, c->state[c->verdicts[slot] - 1], c->snapshot->by_slot[slot]));
}

size_t cycle_why(struct cycle *c, const struct node_info *node, const char *ret[WHY_MAX])
{
    const struct plugin *p = cycle_refused_by(c, node);
    if (p == NULL)
        return 0;
    if (p->reason == NULL)
        return p->why(c, c->state[c->verdicts[node->slot] - 1], node, ret);
    ret[0] = p->reason;
    return 1;
}

/* --- scores --- */

static void rate_one_by_one(struct cycle *c, size_t place, int32_t *rates)
{
    const struct plugin *p = scheduler_plugins()[place];
    for (uint32_t i = 0; i < c->table->used; i++)
        if (c->verdicts[i] == 0)
            rates[i] = p->rate(c, c->state[place], c->snapshot->by_slot[i]);
}

/* A rate becomes a score of 0..100: (rate − less) × times ÷ by. */
static struct rated scale(const struct cycle *c, enum rating rating, const int32_t *rates)
{
    int32_t lowest = INT32_MAX, highest = INT32_MIN;
    for (uint32_t i = 0; rating != RATING_PERCENT && i < c->table->used; i++) {
        if (c->verdicts[i] == 0 && (rates[i] > highest || rates[i] < lowest)) {
            highest = MAX(highest, rates[i]);
            lowest = MIN(lowest, rates[i]);
        }
    }
    const int64_t least = lowest, most = highest;
    switch (rating) {
    case RATING_PERCENT: return (struct rated){.rates = rates, .times = 1, .by = 1};
    case RATING_FROM_LEAST:
        return (struct rated){.rates = rates, .less = least, .times = 100, .by = most - least, .inexact = true};
    case RATING_MORE_IS_BETTER:
    case RATING_LESS_IS_BETTER: break;
    }
    return (struct rated){.rates = rates, .times = 100, .by = most};
}

static int32_t weighted(const struct rated *r, uint32_t slot)
{
    const int64_t rate = r->rates[slot] - r->less;
    const int32_t score =
        r->inexact ? (int32_t)((double)rate / (double)r->by * (double)r->times) : (int32_t)(rate * r->times / r->by);
    return r->weight * (r->reversed ? 100 - score : score);
}

static void add_scores(const struct cycle *c, size_t place, const int32_t *rates, int32_t *total)
{
    const struct plugin *p = scheduler_plugins()[place];
    struct rated r = scale(c, p->rating, rates);
    r.weight = plugin_weight(c->pod, place);
    r.reversed = p->rating == RATING_LESS_IS_BETTER;
    c->rated[place] = r;
    if (r.by <= 0)
        return;
    const uint8_t *verdicts = c->verdicts;
    const uint32_t used = c->table->used;
    if (p->rating == RATING_PERCENT) {
        for (uint32_t i = 0; i < used; i++)
            total[i] += r.weight * rates[i];
        return;
    }

    int64_t rate = INT64_MIN; /* most nodes have the rate of the one before, and a score costs a division */
    int32_t score = 0;
    for (uint32_t i = 0; i < used; i++) {
        if (verdicts[i] != 0)
            continue;
        if (rates[i] != rate) {
            rate = rates[i];
            score = weighted(&r, i);
        }
        total[i] += score;
    }
}

int32_t cycle_score_by(struct cycle *c, size_t place, const struct node_info *node)
{
    const struct plugin *p = scheduler_plugins()[place];
    const struct rated *r = &c->rated[place];
    if (r->rates != NULL)
        return r->by > 0 ? weighted(r, node->slot) : 0;
    const bool kept = p->of_node && p->rate != NULL && p->rating == RATING_PERCENT && c->pod->only_node.size == 0;
    return kept ? plugin_weight(c->pod, place) * p->rate(c, NULL, node) : 0;
}

/* Adds the scores that are cached for the pod's template. A pod that is pinned to one node needs none. */
static void add_kept(struct cycle *c, int32_t *total)
{
    const struct shape *shape = shapes_of(c->snapshot, c->pod);
    memcpy(total, shape->score, c->table->used * sizeof total[0]);
    for (size_t i = 0, scaled = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        if (!p->of_node || p->rate == NULL || p->rating == RATING_PERCENT)
            continue;
        if (shape->rated[scaled])
            add_scores(c, i, shape->rates[scaled], total);
        scaled++;
    }
}

const int32_t *cycle_scores(struct cycle *c)
{
    const uint32_t used = c->table->used;
    int32_t *total = arena_alloc(&c->memory, used * sizeof total[0]);
    c->rated = arena_alloc(&c->memory, PLUGINS_MAX * sizeof c->rated[0]);
    if (c->pod->only_node.size == 0)
        add_kept(c, total);
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        if (p->of_node || plugin_weight(c->pod, i) == 0 || (p->rate_all == NULL && p->rate == NULL) ||
            (p->has_rates != NULL && !p->has_rates(c->state[i])))
            continue;
        int32_t *own = arena_alloc(&c->memory, used * sizeof own[0]);
        if (p->rate_all != NULL)
            p->rate_all(c, c->state[i], own);
        else
            rate_one_by_one(c, i, own);
        add_scores(c, i, own, total);
    }
    return total;
}

/* Returns the score that a node must exceed to become a leader. */
static int32_t lead(struct cycle *c, const int32_t *scores, uint32_t slot)
{
    size_t at = c->leader_count < LEADERS_MAX ? c->leader_count++ : LEADERS_MAX - 1;
    for (; at > 0 && scores[c->leaders[at - 1]] < scores[slot]; at--)
        c->leaders[at] = c->leaders[at - 1];
    c->leaders[at] = slot;
    return c->leader_count < LEADERS_MAX ? INT32_MIN : scores[c->leaders[LEADERS_MAX - 1]];
}

const struct node_info *cycle_best(struct cycle *c, uint64_t random)
{
    const int32_t *scores = cycle_scores(c);
    const uint8_t *verdicts = c->verdicts;
    const uint32_t used = c->table->used;
    uint32_t equals = 0;
    int32_t most = INT32_MIN, least = INT32_MIN; /* the best score; the lowest score of the leaders */
    for (uint32_t i = 0; i < used; i++) {
        const int32_t score = scores[i];
        if (score < least || verdicts[i] != 0)
            continue;
        if (score > least)
            least = lead(c, scores, i);
        if (score < most)
            continue;
        equals = score == most ? equals + 1 : 1;
        most = score;
    }
    if (equals == 0)
        return NULL;
    uint32_t slot = c->leaders[0]; /* the first with the best score */
    for (uint64_t skip = random % equals; skip > 0; skip -= scores[slot] == most && verdicts[slot] == 0)
        slot++;
    return c->snapshot->by_slot[slot];
}

void cycle_release(struct cycle *c)
{
    if (c->snapshot != NULL)
        snapshot_hide_nominees(c->snapshot, c->pod->priority, false);
    arena_clear(&c->memory);
}
