/* PodTopologySpread: pods of a kind spread evenly over zones, nodes, or whatever a label of nodes tells. A constraint
 * counts the pods that its selector means in each domain; the pod may go where it leaves the counts within maxSkew of the
 * smallest one, or better goes there. A pod without constraints spreads among the replicas of its owner, or else among
 * the pods of its Services. */
#include "common/base.h"

#include "common/kube/list_limits.h"
#include "common/kube/taint.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

#include <math.h>

#define HOSTNAME "kubernetes.io/hostname"
#define TOLERATION_WORK 48
#define READING_FACTOR 4 /* reading a selector takes so many times the work of matching it */

struct constraint {
    struct slice key;
    const struct domains *domains;
    const uint32_t *of; /* by slot: its domain; 0: what is on that node does not count */
    int32_t *counts; /* by domain; −1: no node that counts is in it */
    int32_t least, skew, self; /* self: the pod is one of those that are counted */
    bool hard;
    bool with_nominees;            /* nominated pods are counted */
    const struct constraint *firm; /* the same without them, which must hold too, as they may never come; NULL: none */
};

struct spread {
    struct constraint *all;
    size_t count;
    bool rates;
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
    struct slice namespace;
    struct work_budget *budget;
    struct constraint *of;
};

static void count_crowd(const struct crowd *crowd, struct constraint *t)
{
    const bool all = crowd->deleting + crowd->nominated == 0;
    for (size_t i = 0; i < crowd->count; i++) {
        const uint32_t d = t->of[crowd->slots[i]];
        t->counts[d] += d != 0 && (all || (!crowd->pods[i]->deleting && (t->with_nominees || !crowd->pods[i]->nominated)));
    }
}

static void count_group(void *arg, const struct pod_group *group)
{
    const struct counting *n = arg;
    if (slice_equal(group->namespace, n->namespace) && work_budget_spend(n->budget, group->crowd.count, 0))
        count_crowd(&group->crowd, n->of);
}

static void count_selected(struct cycle *c, const struct selector *s, struct work_budget *budget, struct constraint *t)
{
    if (work_budget_spend(budget, READING_FACTOR * pod_selector_work(s), 0))
        groups_matching(&c->snapshot->groups, s, budget, count_group, &(struct counting){c->pod->namespace, budget, t});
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
                                                    c->pod->labels, d);
    const bool any = selector_from_json_or_all(selector, &s);
    t->skew = (int32_t)MIN(json_int_at(json, "maxSkew", 1), (int64_t)INT32_MAX / 2);
    t->self = any && selector_matches_json(&s, c->pod->labels);
    t->of = nodes_that_count(c, json, state, t);

    /* As in Kubernetes, an empty selector counts no pod. */
    const bool counts = json_size(json_get(selector, "matchLabels")) + json_size(json_get(selector, "matchExpressions")) > 0;
    const int passes = t->hard && c->snapshot->nominees.count > 0 ? 2 : 1;
    for (int pass = 0; pass < passes; pass++) {
        t->firm = pass == 0 ? NULL : arena_dup(&c->memory, t, sizeof *t);
        t->with_nominees = pass > 0;
        find_domains(c, t);
        if (counts)
            count_selected(c, &s, &c->pod->budget, t);
        find_least(t, t->hard ? json_int_at(json, "minDomains", 1) : 1);
    }
    selector_release(&s);
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    const struct json *constraints = json_at(c->pod->tree, "spec.topologySpreadConstraints");
    struct spread *state = *ret_state = arena_alloc(&c->memory, sizeof *state);
    struct json_iterator i = json_iterate(constraints);
    bool hard = false;
    if (json_size(constraints) == 0) {
        state->rates = c->pod->only_node.size == 0 && (c->pod->is_replica || c->snapshot->services.by_label.size > 0);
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
        state->rates |= !t->hard;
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
    const uint32_t d = t->domains->of[slot];
    int32_t lead = MAX(t->counts[d], 0) - t->least;
    if (t->firm != NULL)
        lead = MAX(lead, MAX(t->firm->counts[d], 0) - t->firm->least);
    return lead + t->self - t->skew;
}

static const char unlabelled[] = "node(s) didn't match pod topology spread constraints (missing required label)";

static const char *obstacle(const struct spread *state, uint32_t slot)
{
    for (size_t i = 0; i < state->count; i++) {
        const struct constraint *t = &state->all[i];
        if (t->hard && t->domains->of[slot] == 0)
            return unlabelled;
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

static bool lacks_label(struct cycle *c UNUSED, void *state, const struct node_info *node)
{
    return obstacle(state, node->slot) == unlabelled;
}

/* --- scores --- */

/* The domains of the nodes that match the pod's node affinity. The filters have found that out for most nodes. */
static const uint32_t *within_affinity(struct cycle *c, const struct domains *domains, struct work_budget *budget)
{
    if (c->pod->node_selector == NULL && c->pod->required_affinity == NULL)
        return domains->of;

    uint32_t *of = arena_dup(&c->memory, domains->of, c->table->used * sizeof of[0]);
    for (uint32_t i = 0; i < c->table->used; i++) {
        const struct plugin *p = cycle_refused_at(c, i);
        const bool unknown = p == &plugin_node_unschedulable || p == &plugin_taint_toleration;
        if (p == &plugin_node_affinity || (unknown && work_budget_spend(budget, c->pod->node_work, 0) &&
                                           !plugin_node_affinity.fits(c, NULL, c->snapshot->by_slot[i])))
            of[i] = 0;
    }
    return of;
}

/* The constraints of a pod that has none. They have their own budget, so that they never keep it from a node. */
static struct spread read_defaults(struct cycle *c)
{
    static const struct {
        const char *key;
        int32_t skew;
    } defaults[] = {{HOSTNAME, 3}, {"topology.kubernetes.io/zone", 5}};
    const struct pod_info *pod = c->pod;
    struct work_budget budget = {.work = pod->work_max / 4};
    struct selector services = {0};
    if (!pod->is_replica) {
        struct json_doc *d = json_doc_new();
        const bool any = selector_from_json_or_all(
            service_selectors_of_pod(&c->snapshot->services, pod->namespace, pod->labels, &budget, d), &services);
        json_doc_free(d);
        if (!any)
            return (struct spread){0};
    }

    const struct crowd *replicas = snapshot_owned(c->snapshot, pod->owner);
    struct spread s = {.all = arena_alloc(&c->memory, ARRAY_LEN(defaults) * sizeof s.all[0]), .rates = true};
    for (size_t i = 0; i < ARRAY_LEN(defaults); i++) {
        const struct slice key = slice_str(defaults[i].key);
        struct constraint t = {.key = key, .domains = domains_by(c->snapshot, key), .skew = defaults[i].skew};
        if (t.domains->live == 0)
            continue;
        t.of = slice_is(key, HOSTNAME) ? t.domains->of : within_affinity(c, t.domains, &budget);
        t.counts = arena_alloc(&c->memory, (t.domains->count + 1) * sizeof t.counts[0]);
        if (!pod->is_replica)
            count_selected(c, &services, &budget, &t);
        else if (replicas != NULL)
            count_crowd(replicas, &t);
        s.all[s.count++] = t;
    }
    selector_release(&services);
    return s;
}

/* The nodes that get a score. */
struct contest {
    uint32_t *slots, count;
    double *crowding; /* by position in `slots` */
};

/* A node that lacks the label of one of the pod's own constraints gets no points. */
static struct contest contest_of(struct cycle *c, const struct spread *own)
{
    const uint32_t used = c->table->used;
    uint32_t *slots = arena_alloc(&c->memory, used * sizeof slots[0]), count = 0;
    const uint8_t *verdicts = c->verdicts;
    for (uint32_t i = 0; i < used; i++) {
        slots[count] = i;
        count += verdicts[i] == 0;
    }

    for (size_t n = 0; n < own->count; n++) {
        const uint32_t before = count;
        count = 0;
        for (uint32_t i = 0; i < before; i++)
            if (own->all[n].domains->of[slots[i]] != 0)
                slots[count++] = slots[i];
    }
    return (struct contest){slots, count, arena_alloc(&c->memory, count * sizeof(double))};
}

/* Nodes without the label count as one domain. */
static uint32_t domains_among(struct cycle *c, const struct constraint *t, struct contest all)
{
    if (slice_is(t->key, HOSTNAME))
        return all.count;

    bool *seen = arena_alloc(&c->memory, t->domains->count + 1);
    const uint32_t *of = t->domains->of;
    uint32_t count = 0;
    for (uint32_t i = 0; i < all.count; i++)
        seen[of[all.slots[i]]] = true;
    for (uint32_t d = 0; d <= t->domains->count; d++)
        count += seen[d];
    return count;
}

/* A constraint over many domains weighs more, as each count is small then. A large maxSkew dilutes the differences. */
static void add_crowding(struct cycle *c, const struct constraint *t, struct contest all)
{
    const double weight = log(domains_among(c, t, all) + 2), base = MAX(t->skew - 1, 0);
    for (uint32_t i = 0; i < all.count; i++) {
        const uint32_t d = t->domains->of[all.slots[i]];
        if (d != 0)
            all.crowding[i] += MAX(t->counts[d], 0) * weight + base;
    }
}

static int64_t rounded(double positive) { return (int64_t)(positive * 2 + 1) >> 1; }

/* The least crowded node gets 100. The others lose their surplus, as a share of the highest crowding. */
static void rank(struct contest all, int32_t *ret)
{
    double lowest = all.crowding[0], highest = lowest;
    for (uint32_t i = 1; i < all.count; i++) {
        lowest = MIN(lowest, all.crowding[i]);
        highest = MAX(highest, all.crowding[i]);
    }

    const int64_t least = rounded(lowest), most = MAX(rounded(highest), (int64_t)1);
    for (uint32_t i = 0; i < all.count; i++) /* exact for such small numbers, and faster than an integer division */
        ret[all.slots[i]] = (int32_t)((double)((most + least - rounded(all.crowding[i])) * 100) / (double)most);
}

static bool has_rates(const void *state) { return ((const struct spread *)state)->rates; }

static void rate_all(struct cycle *c, void *state, int32_t *ret)
{
    const struct spread *own = state, s = own->count > 0 ? *own : read_defaults(c);
    if (!s.rates)
        return;

    const struct contest all = contest_of(c, own);
    for (size_t n = 0; n < s.count; n++)
        if (!s.all[n].hard)
            add_crowding(c, &s.all[n], all);
    if (all.count > 0)
        rank(all, ret);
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
    .has_rates = has_rates,
    .weight = 2,
    .eviction_helps = true,
    .is_final = lacks_label,
    .newcomers_help = true,
};
