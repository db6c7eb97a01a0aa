/* The storage-protection controller keeps a deleted claim while a scheduled pod uses it, and a deleted volume while
 * it is bound. The API server adds the finalizers at creation. This controller adds missing ones, and removes them
 * at the end. Keys are those of claims ("namespace/name") and of volumes ("name"). It also reports in a bound claim's
 * condition `Unused` whether a pod needs the claim.
 *
 * The attributes-class-protection controller does the same for a VolumeAttributesClass that a claim or a volume names. */
#include "common/base.h"

#include "controllers/framework/pods.h"
#include "controllers/framework/references.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#include <stdlib.h>

#define SETTLE_US 1000000 /* by then a busy cache has passed the deletion by itself */
#define CATCH_UP_MS 200
#define MARK_OF_1_37 DEVICE_TAINT_RULES /* it is served once all masters are upgraded */

static bool pod_matters(const struct object *old, const struct object *new)
{
    return pod_is_shut_down(old) != pod_is_shut_down(new) || pod_needs_volumes(old) != pod_needs_volumes(new);
}

/* A pod owns the claims of its ephemeral volumes. */
static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    volume_add_claim_keys(pod, add, arg);
    view_owned(v, CLAIMS, slice_str(pod->uid), controller_add_key, &(struct controller_adder){add, arg});
}

static const struct controller_watch protection_watches[] = {
    {.resource = CLAIMS},
    {.resource = VOLUMES},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {.resource = MARK_OF_1_37, .keys = controller_no_keys},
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

static bool claim_in_use(const struct view *v, const struct object *claim, const struct json *tree)
{
    size_t users = 0;
    (void)tree;
    view_claiming(v, "pods", claim->namespace, claim->name, count_placed, &users);
    claim_each_user(v, claim, count_running, &users);
    return users > 0;
}

/* Also true while its claim is being bound to it. */
static bool volume_in_use(const struct view *v, const struct object *o, const struct json *volume)
{
    (void)v;
    (void)o;
    struct slice phase = json_string_at(volume, "status.phase");
    return slice_is(phase, "Bound") || (json_string_at(volume, "spec.claimRef.uid").size > 0 &&
                                        !slice_is(phase, "Released") && !slice_is(phase, "Failed"));
}

struct protection {
    const char *resource, *finalizer;
    bool (*in_use)(const struct view *v, const struct object *o, const struct json *tree);
    const char *users[2]; /* other caches, which may lag; NULL: no more */
};

/* A cache that has not reached this version of `o` may lack a user from before it. */
static bool users_are_known(const struct protection *p, const struct view *v, const struct object *o, struct plan *plan)
{
    const int64_t left_us = p->users[0] != NULL ? view_seen_us(v, o) + SETTLE_US - v->wall_us : 0;
    if (left_us > 0) {
        plan->again_ms = (uint64_t)left_us / 1000 + 1;
        return false;
    }

    const uint64_t version = strtoull(o->resource_version, NULL, 10);
    for (size_t i = 0; v->version != NULL && i < ARRAY_LEN(p->users) && p->users[i] != NULL; i++)
        if (v->version(v, p->users[i]) < version) {
            plan->lagging = p->users[i];
            plan->lagging_version = version;
            plan->again_ms = CATCH_UP_MS;
            return false;
        }
    return true;
}

static void protect(const struct protection *p, const struct view *v, struct slice key, struct plan *plan)
{
    const char *resource = p->resource, *name = p->finalizer;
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
    if (o->deleting && rest != NULL && !p->in_use(v, o, tree) && users_are_known(p, v, o, plan))
        plan_patch_metadata(plan, resource, o, "finalizers", json_size(rest) > 0 ? rest : NULL);
}

static const struct protection claims = {CLAIMS, CLAIM_PROTECTION, claim_in_use, {"pods"}},
                               volumes = {VOLUMES, VOLUME_PROTECTION, volume_in_use, {NULL}};

static void note_need(void *is_needed, struct object *pod) { *(bool *)is_needed |= pod_needs_volumes(pod); }

/* An older leader would leave the condition outdated, and people delete claims by it. So it waits for the upgrade's end. */
static void report_use(const struct view *v, const struct object *claim, struct plan *plan)
{
    if (claim == NULL || claim->deleting || !view_is_filled(v, MARK_OF_1_37))
        return;

    const struct json *tree = object_tree(claim, plan->doc);
    const struct slice stored = json_string_at(condition_find(json_get(tree, "status"), "Unused"), "status");
    bool is_needed = false;
    claim_each_user(v, claim, note_need, &is_needed);
    if (!slice_is(json_string_at(tree, "status.phase"), "Bound") || slice_is(stored, is_needed ? "False" : "True") ||
        (!is_needed && !users_are_known(&claims, v, claim, plan)))
        return;

    struct json *status = json_copy(plan->doc, json_get(tree, "status"));
    if (is_needed)
        condition_set(plan->doc, status, "Unused", "False", "PodUsingPVC", "A pod is currently referencing this PVC",
                      v->wall_us);
    else
        condition_set(plan->doc, status, "Unused", "True", "NoPodsUsingPVC",
                      "No pods are currently referencing this PVC", v->wall_us);
    plan_status(plan, CLAIMS, tree, status);
}

static void protection_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const bool is_claim = slice_find(key, '/') < key.size;
    protect(is_claim ? &claims : &volumes, v, key, plan);
    if (is_claim && plan->count == 0)
        report_use(v, view_get(v, CLAIMS, key), plan);
}

const struct controller controller_storage_protection = {
    .name = "storage-protection",
    .watches = protection_watches,
    .reconcile = protection_reconcile,
};

/* --- VolumeAttributesClasses --- */

static void add_if_deleting(void *adder, struct object *class)
{
    if (class->deleting)
        controller_add_key(adder, class);
}

/* A changed object no longer names the class that it has left. */
static void class_user_keys(const struct view *v, struct object *user, controller_add_fn *add, void *arg)
{
    (void)user;
    view_each(v, ATTRIBUTES_CLASSES, add_if_deleting, &(struct controller_adder){add, arg});
}

static bool had_class(const struct object *old, const struct object *new)
{
    (void)new;
    return storage_has_attributes_class(old);
}

static const struct controller_watch class_watches[] = {
    {.resource = ATTRIBUTES_CLASSES},
    {.resource = CLAIMS, .keys = class_user_keys, .matters = had_class},
    {.resource = VOLUMES, .keys = class_user_keys, .matters = had_class},
    {0},
};

static void note_user(void *found, struct object *user)
{
    (void)user;
    *(bool *)found = true;
}

static bool class_in_use(const struct view *v, const struct object *class, const struct json *tree)
{
    bool found = false;
    (void)tree;
    view_referring(v, CLAIMS, TO_ATTRIBUTES, class->key, note_user, &found);
    view_referring(v, VOLUMES, TO_ATTRIBUTES, class->key, note_user, &found);
    return found;
}

static void class_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    static const struct protection classes = {
        ATTRIBUTES_CLASSES, "kubernetes.io/vac-protection", class_in_use, {CLAIMS, VOLUMES}};
    protect(&classes, v, key, plan);
}

const struct controller controller_attributes_class_protection = {
    .name = "attributes-class-protection",
    .watches = class_watches,
    .reconcile = class_reconcile,
};
