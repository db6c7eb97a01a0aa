/* Computes the work budget of a scheduling cycle; see work.h. */
#include "common/base.h"

#include "scheduler/cycle/work.h"

#define CYCLE_BYTES ((size_t)64 << 20)
#define ALLOWED_FOR_NODE 4096
#define ALLOWED_FOR_POD 256
#define ORDINARY_LEAST 16384

#define REQUIREMENT_WORK 48 /* a term, an expression or a toleration */
#define VALUE_WORK 4
#define IMAGE_WORK 16
#define TAINTS_UNINDEXED 8 /* with more, each toleration is read once */
#define SLOT_WORK 32
#define SLOT_BYTES 8
#define PARSING_WORK 4 /* for a byte of text */
#define PARSING_BYTES 13

static size_t work_of(const struct json *affinity)
{
    size_t work = json_type(affinity) == JSON_OBJECT ? REQUIREMENT_WORK : VALUE_WORK;
    for (struct json_iterator i = json_iterate(affinity); json_next(&i);)
        work += work_of(i.value);
    return work;
}

void cycle_work_begin(const struct snapshot *s, struct pod_info *pod)
{
    pod->work_max = CYCLE_WORK + s->known * ALLOWED_FOR_NODE + s->placed.size * ALLOWED_FOR_POD;
    pod->budget = (struct work_budget){.work = pod->work_max, .bytes = CYCLE_BYTES};
    pod->node_work = work_of(pod->required_affinity) + work_of(pod->preferred_affinity) + work_of(pod->node_selector);
}

size_t cycle_work_spent(const struct pod_info *pod) { return pod->work_max - pod->budget.work; }

size_t cycle_work_ordinary(const struct snapshot *s)
{
    return ORDINARY_LEAST + s->known * (ALLOWED_FOR_NODE / 4) + s->placed.size * ALLOWED_FOR_POD;
}

bool cycle_spend_on_node(struct pod_info *pod, const struct node_info *node)
{
    const size_t taints = node->taints == NULL ? 0 : MIN(json_size(node->taints), (size_t)TAINTS_UNINDEXED);
    const size_t images = node->images == NULL ? 0 : json_size(node->images);
    const size_t tolerations = taints == 0 ? 0 : taints * json_size(pod->tolerations);
    return work_budget_spend(
        &pod->budget, pod->node_work + tolerations * REQUIREMENT_WORK + pod->images.count * (images + 1) * IMAGE_WORK,
        0);
}

bool cycle_spend_on_tree(struct pod_info *pod, const struct object *o)
{
    const size_t size = o == NULL ? 0 : bytes_slice(o->json).size;
    return work_budget_spend(&pod->budget, size * PARSING_WORK, size * PARSING_BYTES);
}

bool cycle_spend_on_column(struct pod_info *pod, const struct snapshot *s)
{
    const size_t slots = s->table.used;
    if (!work_budget_spend(&pod->budget, slots * SLOT_WORK, slots * SLOT_BYTES))
        return false;

    pod->indexing_work += slots * (SLOT_WORK - 1);
    return true;
}
