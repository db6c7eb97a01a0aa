#include "common/base.h"

#include "common/kube/condition.h"
#include "common/mem.h"
#include "common/encoding/json_scan.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/pods.h"

#include <stdlib.h>

void pod_list_add(void *list, struct object *pod)
{
    struct pod_list *l = list;
    if (pod->deleting || pod->ended)
        return;
    ARRAY_GROW(l->pods, l->count, l->capacity, 8);
    l->pods[l->count++] = pod;
}

void pod_list_release(struct pod_list *l)
{
    mem_free(l->pods);
    *l = (struct pod_list){0};
}

bool pod_available(const struct view *v, const struct object *pod, int64_t min_ready_s, uint64_t *again_ms)
{
    bool ready = pod->ready == OBJECT_READY;
    if (!ready || min_ready_s == 0)
        return ready;
    int64_t left_us = view_since_us(v, pod, pod->ready_since_us) + min_ready_s * 1000000 - v->wall_us;
    if (left_us <= 0)
        return true;
    uint64_t left_ms = (uint64_t)left_us / 1000 + 1;
    *again_ms = *again_ms == 0 ? left_ms : MIN(*again_ms, left_ms);
    return false;
}

static bool may_run_containers(const struct object *pod)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses",
                                        "status.ephemeralContainerStatuses"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *tree = object_tree(pod, d);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (struct json_iterator at = json_iterate(json_at(tree, lists[i])); json_next(&at);)
            if (json_at(at.value, "state.terminated") == NULL && json_at(at.value, "state.waiting") == NULL)
                return true;
    return false;
}

bool pod_needs_volumes(const struct object *pod)
{
    return !pod->ended && (!pod->deleting || may_run_containers(pod));
}

bool pod_is_shut_down(const struct object *pod)
{
    static const char *const paths[] = {"metadata.deletionGracePeriodSeconds"};
    struct slice grace;
    return pod->deleting && json_pick(bytes_slice(pod->json), paths, 1, &grace, NULL) == 0 && slice_is(grace, "0");
}

bool pod_has_labels(const struct object *pod, const struct json *labels)
{
    struct json_iterator i = json_iterate(labels);
    while (json_next(&i)) {
        struct slice value = object_label(pod, i.key);
        if (value.data == NULL || !slice_equal(value, json_string(i.value)))
            return false;
    }
    return true;
}

bool pod_counts_differently(const struct object *old, const struct object *new)
{
    return old->ready != new->ready || old->ready_since_us != new->ready_since_us || old->ended != new->ended ||
           old->deleting != new->deleting || old->labels_hash != new->labels_hash;
}

static int compare(int64_t a, int64_t b) { return (a > b) - (a < b); }

struct ranked {
    struct object *pod;
    int64_t neighbours;
};

static int cheaper_to_lose(const void *x, const void *y)
{
    const struct ranked *first = x, *second = y;
    const struct object *a = first->pod, *b = second->pod;
    bool ready = a->ready == OBJECT_READY;
    int order = compare(a->node.size > 0, b->node.size > 0);
    if (order == 0)
        order = compare(a->running, b->running);
    if (order == 0)
        order = compare(ready, b->ready == OBJECT_READY);
    if (order == 0)
        order = compare(a->deletion_cost, b->deletion_cost);
    if (order == 0)
        order = compare(second->neighbours, first->neighbours);
    if (order == 0 && ready)
        order = compare(b->ready_since_us, a->ready_since_us);
    if (order == 0)
        order = compare(b->restarts, a->restarts);
    if (order == 0)
        order = compare(b->created_us, a->created_us);
    return order != 0 ? order : strcmp(a->key, b->key);
}

void pod_list_sort_by_crowding(struct pod_list *l, const struct map *per_node)
{
    if (l->count < 2)
        return;
    struct ranked *all = mem_alloc(l->count * sizeof *all);
    for (size_t i = 0; i < l->count; i++)
        all[i] = (struct ranked){l->pods[i], (intptr_t)map_get(per_node, l->pods[i]->node)};
    qsort(all, l->count, sizeof *all, cheaper_to_lose);
    for (size_t i = 0; i < l->count; i++)
        l->pods[i] = all[i].pod;
    mem_free(all);
}

void pod_list_sort_for_deletion(struct pod_list *l) { pod_list_sort_by_crowding(l, &(struct map){0}); }

void pod_plan_disruption(const struct view *v, struct plan *p, const struct object *pod, struct json *status, const char *reason,
                         const char *message)
{
    if (reason != NULL)
        condition_observe(p->doc, condition_set(p->doc, status, POD_DISRUPTION, "True", reason, message, v->wall_us), pod);
    plan_patch_status(p, "pods", pod, status);
    plan_while_same(p, pod, "spec.nodeName spec.tolerations status.phase");
}
