/* The storage-protection controller keeps a deleted claim while a scheduled pod uses it, and a deleted volume while
 * it is bound. The API server adds the finalizers at creation. This controller adds missing ones, and removes them
 * at the end. Keys are those of claims ("namespace/name") and of volumes ("name"). */
#include "common/base.h"

#include "controllers/framework/pods.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#define SETTLE_US 1000000 /* by then the cache has every pod that was scheduled before the deletion */

static bool pod_matters(const struct object *old, const struct object *new)
{
    return pod_is_shut_down(old) != pod_is_shut_down(new);
}

/* Only a pod's end matters. A pod owns the claims of its ephemeral volumes. */
static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (view_get(v, "pods", slice_str(pod->key)) == pod && !pod_is_shut_down(pod))
        return;
    for (size_t i = 0; i < pod->claim_count; i++) {
        char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(pod->claims[i].namespace), SLICE_ARGS(pod->claims[i].name));
        add(arg, slice_str(key));
        mem_free(key);
    }
    view_owned(v, CLAIMS, slice_str(pod->uid), controller_add_key, &(struct controller_adder){add, arg});
}

static const struct controller_watch protection_watches[] = {
    {.resource = CLAIMS},
    {.resource = VOLUMES},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {0},
};

/* Unscheduled pods do not count, because no agent starts a pod whose claim is terminating. */
static void count_placed(void *arg, struct object *pod) { *(size_t *)arg += pod->node.size > 0; }

/* A pod that is deleted in the foreground waits for its ephemeral claims, so these must not wait for it to go. */
static void count_running(void *arg, struct object *pod)
{
    if (!pod_is_shut_down(pod))
        count_placed(arg, pod);
}

static bool claim_in_use(const struct view *v, const struct object *claim)
{
    size_t users = 0;
    view_claiming(v, "pods", claim->namespace, claim->name, count_placed, &users);
    claim_each_user(v, claim, count_running, &users);
    return users > 0;
}

/* Also true while its claim is being bound to it. */
static bool volume_in_use(const struct json *volume)
{
    struct slice phase = json_string_at(volume, "status.phase");
    return slice_is(phase, "Bound") || (json_string_at(volume, "spec.claimRef.uid").size > 0 &&
                                        !slice_is(phase, "Released") && !slice_is(phase, "Failed"));
}

static void protection_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    bool of_claim = slice_find(key, '/') < key.size;
    const char *resource = of_claim ? CLAIMS : VOLUMES, *name = of_claim ? CLAIM_PROTECTION : VOLUME_PROTECTION;
    const struct object *o = view_get(v, resource, key);
    if (o == NULL)
        return;
    const struct json *tree = object_tree(o, plan->doc);
    struct json *rest = volume_finalizers_without(plan->doc, tree, name);
    if (!o->deleting && rest == NULL) {
        struct json *all = json_copy(plan->doc, json_at(tree, "metadata.finalizers"));
        all = all != NULL ? all : json_new_array(plan->doc);
        json_append(all, json_new_str(plan->doc, name));
        plan_patch_metadata(plan, resource, o, "finalizers", all);
        return;
    }
    if (!o->deleting || rest == NULL || (of_claim ? claim_in_use(v, o) : volume_in_use(tree)))
        return;
    int64_t left_us = of_claim ? o->seen_us + SETTLE_US - v->wall_us : 0;
    if (left_us > 0 && left_us <= SETTLE_US) /* more: the clock was set back */
        plan->again_ms = (uint64_t)left_us / 1000 + 1;
    else
        plan_patch_metadata(plan, resource, o, "finalizers", json_size(rest) > 0 ? rest : NULL);
}

const struct controller controller_storage_protection = {
    .name = "storage-protection",
    .watches = protection_watches,
    .reconcile = protection_reconcile,
};
