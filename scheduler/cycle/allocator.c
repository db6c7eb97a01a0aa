/* The search for devices; see allocator.h. */
#include "common/base.h"

#include "scheduler/cycle/allocator.h"

#include "common/kube/node_selector.h"
#include "common/kube/resource_claim.h"
#include "common/kube/taint.h"

#define STEPS_LOOKUP 8       /* a member of a JSON object */
#define STEPS_QUANTITY 30    /* a capacity with its policy */
#define STEPS_EVALUATION 200 /* a selector, besides the work that CEL counts */
#define STEP_WORK 5
/* Most searches never go back. Looking ahead pays only for those that do. */
#define RETREATS_BEFORE_LOOKAHEAD 4

enum hindrance { NONE, IN_USE, TAINTED, SMALL, NO_COUNTERS, CONSTRAINED };

struct cursor {
    size_t slice, device;
};

static void charge(struct allocator *a, size_t steps)
{
    (void)work_budget_spend(a->budget, steps * STEP_WORK, 0); /* the search pauses before its next node or selector */
}

static void spend(struct allocator *a, size_t steps)
{
    charge(a, steps);
    a->steps += steps;
    if (a->steps > SEARCH_STEPS_MAX && a->stop == SEARCH_NOTHING)
        a->stop = SEARCH_TOO_HARD;
}

static bool goes_on(const struct allocator *a) { return a->stop == SEARCH_NOTHING; }

/* --- the devices of a node --- */

static bool reaches(struct allocator *a, const struct device_reach *r)
{
    if (r->selector == NULL)
        return r->node.size == 0 || slice_is(r->node, a->node->name);
    spend(a, 4 * STEPS_LOOKUP);
    return node_selector_matches(r->selector, a->node->labels, slice_str(a->node->name));
}

static bool reaches_slice(struct allocator *a, const struct device_slice *s)
{
    if (!s->per_device)
        return s->reach.selector == NULL || reaches(a, &s->reach);
    for (size_t i = 0; i < s->count; i++) {
        spend(a, 1);
        if (reaches(a, &s->devices[i].reach))
            return true;
    }
    return false;
}

static void gather_slice(struct allocator *a, struct device_slice *s)
{
    spend(a, 1);
    if (s->generation != s->pool->generation || !reaches_slice(a, s))
        return;
    if (s->pool->state == POOL_USABLE) {
        ARENA_GROW(a->memory, a->slices, a->slice_count, a->slice_capacity, (size_t)8);
        a->slices[a->slice_count++] = s;
    } else if (a->flawed == NULL || s->pool->state == POOL_INVALID) {
        a->flawed = s->pool;
    }
}

/* Merges the node's own slices with those that name no node. The size of the cluster does not make a claim hard, so
 * this counts only against the budget. */
static void begin(struct allocator *a, const struct node_info *node)
{
    struct device_host none = {0}, *own = map_get(&a->devices->hosts, slice_str(node->name));
    struct device_host *roaming = &a->devices->roaming;
    own = own != NULL ? own : &none;
    a->node = node;
    a->flawed = NULL;
    a->slice_count = a->pick_count = 0;
    device_host_sort(own);
    device_host_sort(roaming);
    for (size_t i = 0, k = 0; i < own->count || k < roaming->count;) {
        const bool first =
            k == roaming->count || (i < own->count && device_slice_order(own->slices[i], roaming->slices[k]) < 0);
        gather_slice(a, first ? own->slices[i++] : roaming->slices[k++]);
    }
    spend(a, 2 * STEPS_LOOKUP);
    a->steps = a->retreats = 0;
    a->stop = SEARCH_NOTHING;
}

/* NULL at the end, and when the search has stopped. */
static struct device *next_device(struct allocator *a, struct cursor *at)
{
    while (at->slice < a->slice_count && goes_on(a)) {
        struct device_slice *s = a->slices[at->slice];
        if (at->device == s->count) {
            *at = (struct cursor){at->slice + 1, 0};
            continue;
        }
        struct device *d = &s->devices[at->device++];
        spend(a, 1);
        if (!s->per_device || reaches(a, &d->reach))
            return d;
    }
    return NULL;
}

/* --- selectors --- */

/* A selector that has begun runs to its own limit, so that every cycle makes progress. */
static bool afford(struct allocator *a)
{
    if (allocator_is_paused(a)) {
        a->stop = SEARCH_UNFINISHED;
        return false;
    }
    charge(a, STEPS_EVALUATION);
    return true;
}

static enum filter_result test(struct allocator *a, struct demand_selector *s, struct slice namespace,
                               const struct device *d)
{
    struct device_filters *filters = &a->devices->filters;
    if (s->filter == NULL) {
        charge(a, STEPS_LOOKUP + s->expression.size / 16);
        s->filter = device_filters_find(filters, namespace, s->expression);
    }
    if (filters->recent_bytes > FILTERS_POD_BYTES_MAX) {
        a->stop = SEARCH_ERROR;
        (void)err_set(&a->error, ERR_INVALID, "the pod's selectors take more than %zu MiB; use fewer or smaller ones",
                      FILTERS_POD_BYTES_MAX >> 20);
        return FILTER_UNKNOWN;
    }
    if (s->filter == NULL && afford(a))
        s->filter = device_filters_compile(filters, namespace, s->expression, a->budget);
    if (s->filter == NULL)
        return FILTER_UNKNOWN;
    const enum filter_result known = device_filter_known(s->filter, d->number);
    if (known != FILTER_UNKNOWN || !afford(a))
        return known;
    return device_filter_evaluate(s->filter, d->number, d->slice->pool->driver, d->json, a->budget);
}

/* *ret_last: the last selector that was tested. */
static enum filter_result test_all(struct allocator *a, const struct device_option *o, const struct device *d,
                                   size_t *ret_last)
{
    enum filter_result result = FILTER_MATCHES;
    for (size_t i = 0; i < o->selector_count && result == FILTER_MATCHES; i++) {
        spend(a, 1);
        result = test(a, &o->selectors[i], i < o->class_selector_count ? SLICE("") : a->namespace, d);
        *ret_last = i;
    }
    return result;
}

/* Stops the search if a selector fails. */
static bool selects(struct allocator *a, const struct device_option *o, const struct device *d, size_t *ret_last)
{
    const enum filter_result result = test_all(a, o, d, ret_last);
    if (result != FILTER_FAILS)
        return result == FILTER_MATCHES;
    const char *error = o->selectors[*ret_last].filter->error;
    a->stop = SEARCH_ERROR;
    if (*ret_last < o->class_selector_count)
        (void)err_set(&a->error, ERR_INVALID, "class %.*s: selector #%zu on device %s/%s: %s",
                      SLICE_ARGS(o->class->name), *ret_last, d->slice->pool->key, d->use->name, error);
    else
        (void)err_set(&a->error, ERR_INVALID, "claim %s: selector #%zu on device %s/%s: %s", o->claim->key,
                      *ret_last - o->class_selector_count, d->slice->pool->key, d->use->name, error);
    return false;
}

/* --- the other tests --- */

/* A name in the driver's own domain may be published without it. */
static const struct json *attribute_of(struct allocator *a, const struct device *d, struct slice name)
{
    const struct json *all = json_get(d->json, "attributes"), *found = json_get_slice(all, name);
    spend(a, 2 * STEPS_LOOKUP);
    if (found != NULL || !slice_equal(slice_cut(&name, '/'), d->slice->pool->driver))
        return found;
    return json_get_slice(all, name);
}

static bool meets_constraint(struct allocator *a, const struct device_option *o, size_t n, const struct device *d)
{
    const struct device_constraint *c = &o->claim->constraints[n];
    const struct json *value = attribute_of(a, d, c->attribute);
    for (size_t i = a->pick_count; value != NULL && i-- > 0 && a->picks[i].option->claim == o->claim;) {
        if ((a->picks[i].option->constraints >> n & 1) == 0)
            continue;
        const bool same = json_equal(value, attribute_of(a, a->picks[i].device, c->attribute));
        if (!c->distinct || same)
            return same && !c->distinct;
    }
    return value != NULL;
}

/* `if_unused`: the shares of the device do not count. */
static bool has_capacity(struct allocator *a, const struct device_option *o, struct device *d, bool if_unused)
{
    if (!d->shareable && o->capacity == NULL)
        return true;
    const struct json *all = json_get(d->json, "capacity");
    struct quantity amount, total;
    for (struct json_iterator i = json_iterate(o->capacity); json_next(&i);) {
        spend(a, STEPS_LOOKUP);
        if (json_get_slice(all, i.key) == NULL)
            return false;
    }
    for (struct json_iterator i = json_iterate(all); json_next(&i);) {
        spend(a, STEPS_QUANTITY);
        if (!device_option_consumes(o, i.key, i.value, &amount, &total))
            return false;
        if (d->shareable && !o->admin &&
            (if_unused ? 0 : *device_use_consumed(d->use, i.key)) + amount.nano > total.nano)
            return false;
    }
    return true;
}

/* A device that is already shared has taken its counters. */
static bool has_counters(struct allocator *a, const struct device *d)
{
    spend(a, d->draw_count);
    for (uint32_t i = 0; d->use->shares == 0 && i < d->draw_count; i++)
        if (*d->draws[i].left < d->draws[i].amount)
            return false;
    return true;
}

static bool is_tolerated(struct allocator *a, const struct device_option *o, const struct device *d)
{
    if (d->taints == NULL && d->rule_taint_count == 0)
        return true;
    spend(a, (json_size(d->taints) + d->rule_taint_count) * (json_size(o->tolerations) + 2) * STEPS_LOOKUP);
    for (uint32_t i = 0; i < d->rule_taint_count; i++)
        if (taint_tolerated_by(d->rule_taints[i], o->tolerations) == NULL)
            return false;
    return taints_tolerated(d->taints, o->tolerations, "NoSchedule") &&
           taints_tolerated(d->taints, o->tolerations, "NoExecute");
}

/* adminAccess ignores other claims, but a claim lists an unshared device only once. */
static bool is_in_use(const struct allocator *a, const struct device_option *o, const struct device *d)
{
    if (!o->admin)
        return d->use->holders > 0 || (!d->shareable && d->use->shares + d->use->watchers > 0);
    for (size_t i = a->pick_count; !d->shareable && i-- > 0 && a->picks[i].option->claim == o->claim;)
        if (a->picks[i].device == d)
            return true;
    return false;
}

/* Everything but the selectors. A further pick never removes a hindrance. */
static enum hindrance hindrance_of(struct allocator *a, const struct device_option *o, struct device *d)
{
    if (is_in_use(a, o, d))
        return IN_USE;
    if (!is_tolerated(a, o, d))
        return TAINTED;
    if (!has_capacity(a, o, d, false))
        return SMALL;
    if (!o->admin && !has_counters(a, d))
        return NO_COUNTERS;
    for (uint32_t rest = o->constraints; rest != 0; rest &= rest - 1)
        if (!meets_constraint(a, o, (size_t)__builtin_ctz(rest), d))
            return CONSTRAINED;
    return NONE;
}

/* --- looking ahead --- */

/* A selector that fails counts as a match here. The search reports it if it gets that far. */
static bool may_serve(struct allocator *a, const struct device_option *o, struct device *d)
{
    size_t last;
    return !is_in_use(a, o, d) && test_all(a, o, d, &last) != FILTER_DIFFERS && hindrance_of(a, o, d) == NONE;
}

static bool has_enough(struct allocator *a, const struct device_option *o, size_t wanted, struct cursor at)
{
    for (struct device *d; wanted > 0 && (d = next_device(a, &at)) != NULL;)
        wanted -= may_serve(a, o, d);
    return wanted == 0;
}

static bool may_serve_later(struct allocator *a, size_t first, struct device *d)
{
    for (const struct device_request *r = a->demand->requests + first; r < a->demand->requests + a->demand->count; r++)
        for (size_t n = 0; n < r->count; n++) {
            spend(a, 1);
            if (!r->options[n].admin && may_serve(a, &r->options[n], d))
                return true;
        }
    return false;
}

/* True if the rest of this request or a later one lacks devices, alone or all together. */
static bool is_hopeless(struct allocator *a, size_t request, const struct device_option *o, size_t left,
                        struct cursor at)
{
    if (a->retreats < RETREATS_BEFORE_LOOKAHEAD)
        return false;
    if (!has_enough(a, o, left, at))
        return true;
    size_t total = o->admin ? 0 : left;
    for (const struct device_request *r = a->demand->requests + request + 1; r < a->demand->requests + a->demand->count;
         r++) {
        size_t least = SIZE_MAX;
        for (const struct device_option *later = r->options; later < r->options + r->count; later++) {
            const size_t count = MAX(later->count, (size_t)1), exclusive = later->admin ? 0 : count;
            if (exclusive < least && has_enough(a, later, count, (struct cursor){0}))
                least = exclusive;
        }
        if (least == SIZE_MAX)
            return true;
        total += least;
    }
    at = (struct cursor){0};
    for (struct device *d; total > 0 && (d = next_device(a, &at)) != NULL;)
        if (may_serve(a, o, d) || may_serve_later(a, request + 1, d))
            total = d->shareable ? 0 : total - 1;
    return total > 0;
}

/* --- the search --- */

static void count_pick(const struct device_pick *p, int sign)
{
    struct device *d = p->device;
    struct quantity amount, total;
    if (p->option->admin) {
        d->use->watchers += (uint32_t)sign;
        return;
    }
    device_use_count(d->use, d->shareable, sign);
    for (struct json_iterator i = json_iterate(d->shareable ? json_get(d->json, "capacity") : NULL); json_next(&i);)
        if (device_option_consumes(p->option, i.key, i.value, &amount, &total))
            *device_use_consumed(d->use, i.key) += sign * amount.nano;
}

static void pick(struct allocator *a, const struct device_option *o, struct device *d)
{
    ARENA_GROW(a->memory, a->picks, a->pick_count, a->pick_capacity, (size_t)4);
    a->picks[a->pick_count] = (struct device_pick){d, o};
    count_pick(&a->picks[a->pick_count++], 1);
    spend(a, STEPS_LOOKUP);
}

static void retreat_to(struct allocator *a, size_t count)
{
    while (a->pick_count > count)
        count_pick(&a->picks[--a->pick_count], -1);
    a->retreats++;
}

static bool has_space_for(const struct allocator *a, const struct device_option *o, size_t more)
{
    size_t own = 0;
    while (own < a->pick_count && a->picks[a->pick_count - 1 - own].option->claim == o->claim)
        own++;
    return own + more <= RESOURCE_CLAIM_DEVICES_MAX && a->pick_count + more <= DEMAND_DEVICES_MAX;
}

static bool satisfy_from(struct allocator *a, size_t request);

/* The devices of one request are picked in ascending order, so each combination is tried once. */
static bool pick_some(struct allocator *a, size_t request, const struct device_option *o, size_t left, struct cursor at)
{
    const size_t before = a->pick_count;
    size_t last;
    if (left == 0)
        return satisfy_from(a, request + 1);
    if (is_hopeless(a, request, o, left, at))
        return false;
    for (struct device *d; (d = next_device(a, &at)) != NULL;) {
        if (is_in_use(a, o, d) || !selects(a, o, d, &last) || hindrance_of(a, o, d) != NONE)
            continue;
        pick(a, o, d);
        if (pick_some(a, request, o, left - 1, at))
            return true;
        retreat_to(a, before);
        if (is_hopeless(a, request, o, left, at))
            return false;
    }
    return false;
}

/* "All" is unknown while a pool is incomplete. A device that is too small does not belong to it, but a full one does. */
static bool pick_all(struct allocator *a, size_t request, const struct device_option *o)
{
    const size_t before = a->pick_count;
    struct cursor at = {0};
    bool complete = a->flawed == NULL;
    size_t last;
    for (struct device *d; complete && (d = next_device(a, &at)) != NULL;) {
        if (!selects(a, o, d, &last) || !has_capacity(a, o, d, true))
            continue;
        complete = hindrance_of(a, o, d) == NONE && has_space_for(a, o, 1);
        if (complete)
            pick(a, o, d);
    }
    if (complete && goes_on(a) && a->pick_count > before && satisfy_from(a, request + 1))
        return true;
    retreat_to(a, before);
    return false;
}

static bool satisfy_from(struct allocator *a, size_t request)
{
    if (request == a->demand->count)
        return true;
    const struct device_request *r = &a->demand->requests[request];
    for (const struct device_option *o = r->options; o < r->options + r->count && goes_on(a); o++)
        if (o->count == 0 ? pick_all(a, request, o)
                          : has_space_for(a, o, o->count) && pick_some(a, request, o, o->count, (struct cursor){0})) {
            a->score += o->score;
            return true;
        }
    return false;
}

enum search_outcome allocator_search(struct allocator *a, const struct device_demand *demand,
                                     const struct node_info *node)
{
    a->demand = demand;
    a->score = 0;
    begin(a, node);
    const bool found = satisfy_from(a, 0);
    for (size_t i = 0; i < a->pick_count; i++)
        count_pick(&a->picks[i], -1);
    if (found)
        return SEARCH_FOUND;
    return goes_on(a) && a->flawed != NULL && a->flawed->state == POOL_INVALID ? SEARCH_INVALID_POOL : a->stop;
}

bool allocator_census(struct allocator *a, const struct device_option *o, const struct node_info *node,
                      struct device_census *ret)
{
    size_t refused[64] = {0}, last = 0; /* by selector: a class and a request have 32 each */
    struct cursor at = {0};
    begin(a, node);
    *ret = (struct device_census){.flawed = a->flawed};
    size_t *const counts[] = {[NONE] = &ret->free,
                              [IN_USE] = &ret->in_use,
                              [TAINTED] = &ret->tainted,
                              [SMALL] = &ret->small,
                              [NO_COUNTERS] = &ret->without_counters,
                              [CONSTRAINED] = &ret->without_attribute};
    for (struct device *d; (d = next_device(a, &at)) != NULL;) {
        const bool matches = selects(a, o, d, &last);
        ret->devices++;
        ret->of_class += matches || last >= o->class_selector_count;
        ret->matching += matches;
        if (matches)
            ++*counts[hindrance_of(a, o, d)];
        else if (last < ARRAY_LEN(refused))
            refused[last]++;
    }
    /* The class's selectors are the cause only if they leave too few devices. */
    const bool by_class = ret->of_class < MAX(o->count, (size_t)1);
    const size_t end = MIN(by_class ? o->class_selector_count : o->selector_count, ARRAY_LEN(refused));
    ret->selector = SIZE_MAX;
    for (size_t i = by_class ? 0 : o->class_selector_count; i < end; i++)
        if (refused[i] > (ret->selector == SIZE_MAX ? 0 : refused[ret->selector]))
            ret->selector = i;
    return goes_on(a);
}
