/* NodeAffinity: nodeSelector and required terms must match; preferred terms add their weights. */
#include "common/base.h"

#include "common/kube/node_selector.h"
#include "scheduler/cycle/framework.h"

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    return node_labels_match(c->pod->node_selector, node->labels) &&
           node_selector_matches(c->pod->required_affinity, node->labels, slice_str(node->name));
}

static struct slice label(const struct node_info *node, struct slice key)
{
    return json_string(json_get_slice(node->labels, key));
}

/* Of a term: expressions that do not hold. */
static size_t count_failing(const struct json *term, const struct node_info *node)
{
    size_t n = 0;
    struct json_iterator i = json_iterate(json_get(term, "matchExpressions")),
                         fields = json_iterate(json_get(term, "matchFields"));
    while (json_next(&i))
        n += !node_requirement_holds(i.value, label(node, json_string_at(i.value, "key")));
    while (json_next(&fields))
        n += !node_requirement_holds(fields.value, slice_str(node->name));
    return n;
}

/* The term that the node is closest to; NULL: one matches, or there is none. */
static const struct json *closest_term(const struct pod_info *pod, const struct node_info *node, size_t *ret_failing)
{
    const struct json *best = NULL;
    struct json_iterator i = json_iterate(json_get(pod->required_affinity, "nodeSelectorTerms"));
    *ret_failing = 0;
    if (node_selector_matches(pod->required_affinity, node->labels, slice_str(node->name)))
        return NULL;
    while (json_next(&i)) {
        const size_t n = count_failing(i.value, node);
        if (n == 0 || (best != NULL && n >= *ret_failing))
            continue; /* 0: a term without expressions, which selects nothing */
        best = i.value;
        *ret_failing = n;
    }
    return best;
}

/* Labels that tell where a node is cannot be given to it, and of its own place nothing needs to be said. */
static bool tells_where(const struct cycle *c, struct slice key)
{
    return slice_is(key, "kubernetes.io/hostname") || slice_has_prefix(key, SLICE("topology.kubernetes.io/")) ||
           map_get(&c->snapshot->domains, key) != NULL; /* pods are spread by it, or kept apart */
}

static void note_label(const struct cycle *c, struct slice key, struct slice value, uint64_t *same)
{
    if (value.size > 0 && !tells_where(c, key))
        *same = *same * 31 + hash_bytes(value);
}

/* What is said depends on the labels that were asked for. */
static int64_t miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same)
{
    (void)state;
    size_t failing, missing = 0;
    const struct json *term = closest_term(c->pod, node, &failing);
    struct json_iterator i = json_iterate(c->pod->node_selector);
    while (json_next(&i)) {
        struct slice value = label(node, i.key);
        missing += !slice_equal(value, json_string(i.value));
        note_label(c, i.key, value, same);
    }
    i = json_iterate(json_get(term, "matchExpressions"));
    while (json_next(&i)) {
        struct slice key = json_string_at(i.value, "key");
        note_label(c, key, label(node, key), same);
    }
    return MISS_ONE * (int64_t)(failing + missing) + (json_get(term, "matchFields") != NULL ? MISS_UNKNOWN : 0);
}

/* "disk in (ssd, nvme)" */
static void print_requirement(const struct json *e, struct buf *out)
{
    static const struct {
        const char *operator, *words;
    } spoken[] = {{"In", " in"}, {"NotIn", " not in"}, {"Exists", ""}, {"DoesNotExist", " absent"}, {"Gt", " above"}, {"Lt", " below"}};
    struct json_iterator values = json_iterate(json_get(e, "values"));
    buf_printf(out, "%.*s", SLICE_ARGS(json_string_at(e, "key")));
    for (size_t i = 0; i < ARRAY_LEN(spoken); i++)
        if (slice_is(json_string_at(e, "operator"), spoken[i].operator))
            buf_append_str(out, spoken[i].words);
    while (json_next(&values))
        buf_printf(out, "%s%.*s", values.position == 1 ? " (" : ", ", SLICE_ARGS(json_string(values.value)));
    if (values.position > 0)
        buf_append_char(out, ')');
}

/* One label that is not as it should be. True: it could be given to the node. */
static bool say_label(const struct cycle *c, const struct node_info *node, struct slice key, const struct buf *wanted,
                      struct refusal *ret)
{
    const bool fixed = tells_where(c, key);
    struct slice has = label(node, key);
    buf_printf(&ret->says, "%s%s", ret->says.size > 0 ? ", " : "needs the label ", wanted->data);
    if (has.data != NULL && !fixed)
        buf_printf(&ret->says, " but has %.*s=%.*s", SLICE_ARGS(key), SLICE_ARGS(has));
    buf_printf(&ret->change, "%s%s", ret->change.size > 0 ? " and " : "the label ", wanted->data);
    return !fixed;
}

static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)state;
    size_t n;
    bool helps = true;
    struct buf wanted = {0};
    struct json_iterator i = json_iterate(c->pod->node_selector);
    while (json_next(&i)) {
        if (slice_equal(label(node, i.key), json_string(i.value)))
            continue;
        buf_reset(&wanted);
        buf_printf(&wanted, "%.*s=%.*s", SLICE_ARGS(i.key), SLICE_ARGS(json_string(i.value)));
        helps &= say_label(c, node, i.key, &wanted, ret);
    }
    const struct json *term = closest_term(c->pod, node, &n);
    i = json_iterate(json_get(term, "matchExpressions"));
    while (json_next(&i)) {
        struct slice key = json_string_at(i.value, "key");
        if (node_requirement_holds(i.value, label(node, key)))
            continue;
        buf_reset(&wanted);
        print_requirement(i.value, &wanted);
        helps &= say_label(c, node, key, &wanted, ret);
    }
    i = json_iterate(json_get(term, "matchFields"));
    while (json_next(&i)) {
        struct slice name = json_string(json_element(json_get(i.value, "values"), 0));
        if (node_requirement_holds(i.value, slice_str(node->name)))
            continue;
        buf_printf(&ret->says, "%sis not %.*s, which the pod asks for by name", ret->says.size > 0 ? ", " : "", SLICE_ARGS(name));
        helps = false;
        break;
    }
    if (!helps)
        buf_reset(&ret->change);
    if (ret->says.size == 0)
        buf_append_str(&ret->says, "matches no term of the pod's node affinity");
    buf_release(&wanted);
}

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    int64_t sum = 0;
    struct json_iterator i = json_iterate(c->pod->preferred_affinity);
    while (json_next(&i))
        if (node_term_matches(json_get(i.value, "preference"), node->labels, slice_str(node->name)))
            sum += json_int_at(i.value, "weight", 0); /* 1 to 100 */
    return (int32_t)MIN(sum, (int64_t)INT32_MAX);
}

const struct plugin plugin_node_affinity = {
    .name = "NodeAffinity",
    .of_node = true,
    .fits = fits,
    .reason = "node(s) didn't match Pod's node affinity/selector",
    .miss = miss,
    .explain = explain,
    .rate = rate,
    .rating = RATING_MORE_IS_BETTER,
    .weight = 2,
};
