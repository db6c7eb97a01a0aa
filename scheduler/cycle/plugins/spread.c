/* PodTopologySpread: pods of a kind spread evenly over zones, nodes, or whatever a label of nodes tells. A constraint
 * counts the pods that its selector means in each domain; the pod may go where it leaves the counts within maxSkew of the
 * smallest one, or better goes there. A pod without constraints spreads among those of its owner. */
#include "common/base.h"

#include "common/kube/list_limits.h"
#include "common/kube/taint.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

#define TOLERATION_WORK 48
#define READING_FACTOR 4 /* reading a selector takes so many times the work of matching it */

struct constraint {
    struct slice key;
    const struct domains *domains;
    const uint32_t *of; /* by slot: its domain; 0: what is on that node does not count */
    int32_t *counts; /* by domain; −1: no node that counts is in it */
    int32_t least, skew, self; /* self: the pod is one of those that are counted */
    bool hard;
};

struct spread {
    struct constraint *all;
    size_t count;
};

static bool honors(const struct json *constraint, const char *policy, bool by_default)
{
    struct slice text = json_string_at(constraint, policy);
    return text.size == 0 ? by_default : slice_is(text, "Honor");
}

/* Nodes that lack the label of some constraint are passed by, and those that the pod could not use anyway, as far as
 * the constraint says so. */
static const uint32_t *nodes_that_count(struct cycle *c, const struct json *json, const struct spread *state,
                                        const struct constraint *t)
{
    const struct pod_info *pod = c->pod;
    const bool affinity = honors(json, "nodeAffinityPolicy", true) &&
                          (pod->node_selector != NULL || pod->required_affinity != NULL);
    const bool taints = honors(json, "nodeTaintsPolicy", false);
    if (!affinity && !taints && state->count == 1)
        return t->domains->of;
    uint32_t *of = arena_alloc(&c->memory, c->table->used * sizeof of[0]);
    const size_t work = state->count + (affinity ? pod->node_work : 0) + (taints ? TOLERATION_WORK * json_size(pod->tolerations) : 0);
    for (uint32_t i = 0; i < c->table->used && work_budget_spend(&c->pod->budget, work, 0); i++) {
        const struct node_info *node = c->snapshot->by_slot[i];
        bool counts = t->domains->of[i] != 0;
        for (size_t n = 0; n < state->count; n++)
            counts = counts && (state->all[n].hard != t->hard || state->all[n].domains->of[i] != 0);
        if (counts && (!affinity || plugin_node_affinity.fits(c, NULL, node)) &&
            (!taints || plugin_taint_toleration.fits(c, NULL, node)))
            of[i] = t->domains->of[i];
    }
    return of;
}

static void find_domains(struct cycle *c, struct constraint *t)
{
    t->counts = arena_alloc(&c->memory, (t->domains->count + 1) * sizeof t->counts[0]);
    for (uint32_t d = 0; d <= t->domains->count; d++)
        t->counts[d] = -1;
    for (uint32_t i = 0; i < c->table->used; i++)
        t->counts[t->of[i]] = 0;
    t->counts[0] = -1;
}

struct counting {
    struct cycle *cycle;
    struct constraint *of;
};

static void count_crowd(const struct crowd *crowd, struct constraint *t)
{
    for (size_t i = 0; i < crowd->count; i++) {
        const uint32_t d = t->of[crowd->slots[i]];
        t->counts[d] += d != 0 && (crowd->deleting == 0 || !crowd->pods[i]->deleting);
    }
}

static void count_group(void *arg, const struct pod_group *group)
{
    const struct counting *n = arg;
    if (slice_equal(group->namespace, n->cycle->pod->namespace) && work_budget_spend(&n->cycle->pod->budget, group->crowd.count, 0))
        count_crowd(&group->crowd, n->of);
}

static void find_least(struct constraint *t, int64_t domains_wanted)
{
    int64_t domains = 0;
    t->least = INT32_MAX;
    for (uint32_t d = 1; d <= t->domains->count; d++) {
        t->least = t->counts[d] >= 0 ? MIN(t->least, t->counts[d]) : t->least;
        domains += t->counts[d] >= 0;
    }
    t->least = domains < domains_wanted || domains == 0 ? 0 : t->least;
}

static void count_pods(struct cycle *c, const struct json *json, const struct spread *state, struct json_doc *d,
                       struct constraint *t)
{
    struct selector s = {0};
    const struct json *selector = selector_with_own(json_get(json, "labelSelector"), json_get(json, "matchLabelKeys"),
                                                    c->pod->labels, "In", d);
    const bool any = selector_from_json_or_all(selector, &s);
    t->skew = (int32_t)MIN(json_int_at(json, "maxSkew", 1), (int64_t)INT32_MAX / 2);
    t->self = any && selector_matches_json(&s, c->pod->labels);
    t->of = nodes_that_count(c, json, state, t);
    find_domains(c, t);
    if (any && work_budget_spend(&c->pod->budget, READING_FACTOR * pod_selector_work(&s), 0))
        groups_matching(&c->snapshot->groups, &s, &c->pod->budget, count_group, &(struct counting){c, t});
    find_least(t, t->hard ? json_int_at(json, "minDomains", 1) : 1);
    selector_release(&s);
}

/* By nodes, and by zones a little less, among the pods of the same owner. */
static void read_defaults(struct cycle *c, struct spread *state)
{
    static const struct {
        struct slice key;
        int32_t skew;
    } defaults[] = {{{"kubernetes.io/hostname", 22}, 3}, {{"topology.kubernetes.io/zone", 27}, 5}};
    const struct crowd *crowd = snapshot_owned(c->snapshot, c->pod->owner);
    if (crowd == NULL)
        return;
    state->all = arena_alloc(&c->memory, ARRAY_LEN(defaults) * sizeof state->all[0]);
    for (size_t i = 0; i < ARRAY_LEN(defaults); i++) {
        struct constraint *t = &state->all[state->count];
        *t = (struct constraint){.domains = domains_by(c->snapshot, defaults[i].key), .skew = defaults[i].skew};
        if (t->domains->live == 0)
            continue;
        t->of = t->domains->of;
        t->counts = arena_alloc(&c->memory, (t->domains->count + 1) * sizeof t->counts[0]);
        count_crowd(crowd, t);
        state->count++;
    }
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    const struct json *constraints = json_at(c->pod->tree, "spec.topologySpreadConstraints");
    struct spread *state = *ret_state = arena_alloc(&c->memory, sizeof *state);
    struct json_iterator i = json_iterate(constraints);
    bool hard = false;
    if (json_size(constraints) == 0) {
        read_defaults(c, state);
        return PRE_FILTER_SKIP;
    }
    if (json_size(constraints) > SPREAD_CONSTRAINTS_MAX) {
        mem_free(c->pod->obstacle); /* the decision outlives the cycle's memory */
        *ret_why = c->pod->obstacle =
            mem_printf("pod %s has %zu topology spread constraints, and the limit is %d: create it again with fewer",
                       c->pod->key, json_size(constraints), SPREAD_CONSTRAINTS_MAX);
        return PRE_FILTER_NEVER;
    }
    struct json_doc *d = json_doc_new();
    state->all = arena_alloc(&c->memory, json_size(constraints) * sizeof state->all[0]);
    while (json_next(&i)) {
        struct constraint *t = &state->all[state->count++];
        t->key = json_string_at(i.value, "topologyKey");
        t->domains = domains_by(c->snapshot, t->key);
        t->hard = !slice_is(json_string_at(i.value, "whenUnsatisfiable"), "ScheduleAnyway");
        hard |= t->hard;
    }
    i = json_iterate(constraints);
    for (size_t n = 0; json_next(&i) && cycle_spend_on_column(c->pod, c->snapshot); n++)
        count_pods(c, i.value, state, d, &state->all[n]);
    json_doc_free(d);
    return hard ? PRE_FILTER_LOOK : PRE_FILTER_SKIP;
}

/* By how much the pod would go beyond maxSkew there. */
static int32_t excess(const struct constraint *t, uint32_t slot)
{
    return MAX(t->counts[t->domains->of[slot]], 0) + t->self - t->least - t->skew;
}

static const char *obstacle(const struct spread *state, uint32_t slot)
{
    for (size_t i = 0; i < state->count; i++) {
        const struct constraint *t = &state->all[i];
        if (t->hard && t->domains->of[slot] == 0)
            return "node(s) didn't match pod topology spread constraints (missing required label)";
        if (t->hard && excess(t, slot) > 0)
            return "node(s) didn't match pod topology spread constraints";
    }
    return NULL;
}

/* Without a look at any node: columns are read much faster. */
static void filter(struct cycle *c, void *state, struct span span, uint8_t mark)
{
    for (uint32_t i = span.begin; i < span.end; i++)
        if (c->verdicts[i] == 0 && obstacle(state, i) != NULL)
            c->verdicts[i] = mark;
}

static size_t why(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX])
{
    (void)c;
    ret[0] = obstacle(state, node->slot);
    return 1;
}

static int64_t miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same)
{
    (void)c;
    const struct spread *s = state;
    int64_t sum = 0;
    for (size_t i = 0; i < s->count; i++) {
        const struct constraint *t = &s->all[i];
        const uint32_t d = t->domains->of[node->slot];
        if (t->hard)
            sum += MISS_ONE * (d == 0 ? 1 : (int64_t)MAX(excess(t, node->slot), 0));
        *same = *same * 31 + (d == 0 ? 0 : (uint64_t)MAX(t->counts[d], 0) + 1);
    }
    return sum;
}

static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)c;
    const struct spread *s = state;
    ret->of_pod = true;
    for (size_t i = 0; i < s->count; i++) {
        const struct constraint *t = &s->all[i];
        const uint32_t d = t->domains->of[node->slot];
        if (!t->hard || (d != 0 && excess(t, node->slot) <= 0))
            continue;
        buf_append_str(&ret->says, ret->says.size > 0 ? ", " : "");
        buf_append_str(&ret->change, ret->change.size > 0 ? " and " : "");
        if (d == 0) {
            buf_printf(&ret->says, "has no label %.*s to spread by", SLICE_ARGS(t->key));
            buf_printf(&ret->change, "a label %.*s", SLICE_ARGS(t->key));
            ret->of_pod = false;
            continue;
        }
        buf_printf(&ret->says, "has %d matching pods in its %.*s, the minimum is %d, and maxSkew is %d",
                   MAX(t->counts[d], 0), SLICE_ARGS(t->key), t->least, t->skew);
        buf_printf(&ret->change, "a maxSkew of %d by %.*s", t->skew + excess(t, node->slot), SLICE_ARGS(t->key));
    }
}

/* How crowded a node's domains are. A constraint over many domains weighs more, as each count is small then. */
static void rate_all(struct cycle *c, void *state, int32_t *ret)
{
    const struct spread *s = state;
    for (size_t n = 0; n < s->count; n++) {
        const struct constraint *t = &s->all[n];
        if (t->hard)
            continue;
        int32_t weight = 1;
        for (uint32_t size = t->domains->live + 2; size > 1; size /= 2)
            weight++;
        for (uint32_t i = 0; i < c->table->used; i++)
            ret[i] += weight * (t->domains->of[i] == 0 ? 1 : MAX(t->counts[t->domains->of[i]], 0)) * 16;
    }
}

const struct plugin plugin_spread = {
    .name = "PodTopologySpread",
    .of_pods = true,
    .pre_filter = pre_filter,
    .filter = filter,
    .why = why,
    .miss = miss,
    .explain = explain,
    .rate_all = rate_all,
    .rating = RATING_LESS_IS_BETTER,
    .weight = 2,
    .eviction_helps = true,
    .newcomers_help = true,
};
