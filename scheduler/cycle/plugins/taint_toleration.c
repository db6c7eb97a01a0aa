/* TaintToleration: taints that the pod does not tolerate keep it away, or make the node less welcome. */
#include "common/base.h"

#include "common/kube/taint.h"
#include "scheduler/cycle/framework.h"

static bool keeps_away(const struct json *taint, const struct tolerations *tolerations)
{
    const bool hard = taint_has_effect(taint, "NoSchedule") || taint_has_effect(taint, "NoExecute");
    return hard && tolerations_find(tolerations, taint) == NULL;
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    struct json_iterator i = json_iterate(node->taints);
    struct tolerations tolerations;
    bool tolerated = true;
    (void)state;
    tolerations_init(&tolerations, c->pod->tolerations, node->taints);
    while (tolerated && json_next(&i))
        tolerated = !keeps_away(i.value, &tolerations);
    tolerations_release(&tolerations);
    return tolerated;
}

static size_t why(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX])
{
    (void)c;
    (void)state;
    (void)node;
    ret[0] = "node(s) had untolerated taint(s)";
    return 1;
}

/* A cordoned node gets a taint for it, too: NodeUnschedulable tells of both. */
static bool is_cordon(const struct json *taint, const struct node_info *node)
{
    return node->unschedulable && slice_is(json_string_at(taint, "key"), "node.kubernetes.io/unschedulable");
}

static int64_t miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same)
{
    (void)state;
    int64_t sum = 0;
    struct tolerations tolerations;
    tolerations_init(&tolerations, c->pod->tolerations, node->taints);
    struct json_iterator i = json_iterate(node->taints);
    while (json_next(&i)) {
        if (!keeps_away(i.value, &tolerations) || is_cordon(i.value, node))
            continue;
        sum += MISS_ONE;
        *same = *same * 31 + hash_bytes(json_string_at(i.value, "key"));
        *same = *same * 31 + hash_bytes(json_string_at(i.value, "value"));
    }
    tolerations_release(&tolerations);
    return sum;
}

/* The node controller adds such a taint again while the Node has its condition, so removing it would not help. */
static const char *remedy_for(struct slice key)
{
    static const char *const rows[][2] = {
        {"node.kubernetes.io/disk-pressure", "more free disk space"},
        {"node.kubernetes.io/memory-pressure", "more free memory"},
        {"node.kubernetes.io/pid-pressure", "fewer processes"},
        {"node.kubernetes.io/network-unavailable", "a working pod network"},
        {"node.kubernetes.io/not-ready", "fixing the cause of NotReady (keelson doctor)"},
        {"node.kubernetes.io/unreachable", "starting or reconnecting the node agent"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (slice_is(key, rows[i][0]))
            return rows[i][1];
    return NULL;
}

/* A pod may tolerate what people taint nodes with; a node that is not ready should rather become so. */
static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)state;
    struct json_iterator i = json_iterate(node->taints);
    struct tolerations tolerations;
    tolerations_init(&tolerations, c->pod->tolerations, node->taints);
    ret->of_pod = true;
    while (json_next(&i)) {
        struct slice key = json_string_at(i.value, "key"), value = json_string_at(i.value, "value");
        const bool of_node = slice_has_prefix(key, SLICE("node.kubernetes.io/"));
        if (!keeps_away(i.value, &tolerations) || is_cordon(i.value, node))
            continue;
        buf_printf(&ret->says, "%s%.*s%s%.*s", ret->says.size > 0 ? ", " : "has an untolerated taint: ",
                   SLICE_ARGS(key), value.size > 0 ? "=" : "", SLICE_ARGS(value));
        const char *remedy = remedy_for(key), *joint = ret->change.size > 0 ? " and " : "";
        if (remedy == NULL)
            buf_printf(&ret->change, "%s%s %.*s%s%.*s", joint, of_node ? "removing the taint" : "a toleration of",
                       SLICE_ARGS(key), value.size > 0 ? "=" : "", SLICE_ARGS(value));
        else if (ret->change.size == 0 || strstr(ret->change.data, remedy) == NULL) /* a taint may have two effects */
            buf_printf(&ret->change, "%s%s", joint, remedy);
        ret->of_pod &= !of_node;
    }
    tolerations_release(&tolerations);
}

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    int32_t unwelcome = 0;
    struct tolerations tolerations;
    tolerations_init(&tolerations, c->pod->tolerations, node->taints);
    struct json_iterator i = json_iterate(node->taints);
    while (json_next(&i))
        unwelcome += taint_has_effect(i.value, "PreferNoSchedule") &&
                     tolerations_find(&tolerations, i.value) == NULL;
    tolerations_release(&tolerations);
    return unwelcome;
}

const struct plugin plugin_taint_toleration = {
    .name = "TaintToleration",
    .of_node = true,
    .fits = fits,
    .why = why,
    .miss = miss,
    .explain = explain,
    .rate = rate,
    .rating = RATING_LESS_IS_BETTER,
    .weight = 3,
};
