/* The resource-claim controller keeps a claim's reservations true. With the last one it takes the allocation away, then
 * the finalizer, and then deletes a generated claim whose pod has finished. A reconcile does one of these steps. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "common/kube/resource_claim.h"
#include "controllers/devices/devices.h"
#include "controllers/framework/references.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

static bool is_done(const struct object *pod) { return pod->ended || (pod->deleting && pod->node.size == 0); }

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    struct controller_adder adder = {add, arg};
    view_referring(v, RESOURCE_CLAIMS, TO_CONSUMER, pod->uid, controller_add_key, &adder);
    view_owned(v, RESOURCE_CLAIMS, slice_str(pod->uid), controller_add_key, &adder);
    pod_each_resource_claim(v, pod, controller_add_key, &adder);
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return is_done(old) != is_done(new) || old->node.size != new->node.size || pod_has_resource_claims(new);
}

static const struct controller_watch claim_watches[] = {
    {.resource = RESOURCE_CLAIMS},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {0},
};

struct tending {
    const struct view *view;
    struct plan *plan;
    const struct object *claim;
    struct json *tree, *status;
    bool protected; /* it has the scheduler's finalizer */
    bool awaited;   /* the scheduler may be allocating it for a pod */
    bool reserved;  /* a reservation was added to `status` */
};

static const struct object *pod_named(const struct tending *t, struct slice name)
{
    return view_get(
        t->view, "pods",
        slice_str(arena_printf(&t->plan->arena, "%.*s/%.*s", SLICE_ARGS(t->claim->namespace), SLICE_ARGS(name))));
}

static void write_status(struct tending *t)
{
    if (json_size(json_get(t->status, "reservedFor")) == 0 && t->protected)
        json_set(t->plan->doc, t->tree, "status", json_new_object(t->plan->doc));
    plan_update(t->plan, RESOURCE_CLAIMS, t->claim->namespace, t->claim->name, "status", t->tree);
}

/* Removes the pods that have finished, or with `missing` those that the cache lacks. The cache may lag, so the API
 * server must confirm that these are gone. */
static bool release(struct tending *t, bool missing)
{
    struct json *list = json_get(t->status, "reservedFor");
    struct plan_owner *gone = arena_alloc(&t->plan->arena, (json_size(list) + 1) * sizeof *gone);
    size_t count = 0;
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name"), uid = json_string_at(i.value, "uid");
        if (json_string_at(i.value, "apiGroup").size > 0 || !slice_is(json_string_at(i.value, "resource"), "pods"))
            continue;
        const struct object *pod = pod_named(t, name);
        const bool cached = pod != NULL && slice_is(uid, pod->uid);
        if (missing ? cached : !cached || !is_done(pod))
            continue;
        gone[count++] = (struct plan_owner){
            resource_path(&t->plan->arena, resource_find("pods"), t->claim->namespace, name, NULL), uid.data};
        json_iterator_remove(&i);
    }
    if (count > 0)
        write_status(t);
    if (count > 0 && missing)
        plan_if_gone(t->plan, gone, count);
    return count > 0;
}

/* A pod that was bound without the scheduler gets its reservation here. */
static void see_user(void *arg, struct object *pod)
{
    struct tending *t = arg;
    if (pod->deleting || pod->ended)
        return;
    t->awaited |= pod->node.size == 0;
    if (pod->node.size == 0 || json_get(t->status, "allocation") == NULL ||
        resource_claim_is_reserved_for(t->tree, pod->uid) ||
        json_size(json_get(t->status, "reservedFor")) >= RESOURCE_CLAIM_CONSUMERS_MAX ||
        !pod_may_use_claim(pod, t->claim))
        return;
    resource_claim_reserve(t->plan->doc, t->status, pod->name, pod->uid);
    t->reserved = true;
}

static void tend_unreserved(struct tending *t)
{
    const struct object_owner *owner = object_controller(t->claim);
    const bool of_pod = owner != NULL && slice_is(owner->kind, "Pod") && slice_is(owner->api_version, "v1");
    const struct object *pod = of_pod ? pod_named(t, owner->name) : NULL;
    struct json *finalizers = json_at(t->tree, "metadata.finalizers");
    const bool allocated = json_get(t->status, "allocation") != NULL;
    pod = pod != NULL && slice_is(owner->uid, pod->uid) ? pod : NULL; /* else it is the garbage collector's */
    t->awaited |= pod != NULL && !is_done(pod) && pod->node.size == 0;
    if (t->protected && allocated && t->claim->deleting) {
        write_status(t);
    } else if (t->protected && !allocated && (t->claim->deleting || !t->awaited)) {
        json_remove_all(finalizers, NULL, SLICE(RESOURCE_CLAIM_FINALIZER));
        plan_update(t->plan, RESOURCE_CLAIMS, t->claim->namespace, t->claim->name, NULL, t->tree);
    } else if (pod != NULL && is_done(pod) && !t->claim->deleting) {
        plan_delete(t->plan, RESOURCE_CLAIMS, t->claim, "status.reservedFor");
    }
}

static void claim_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct tending t = {.view = v, .plan = plan, .claim = view_get(v, RESOURCE_CLAIMS, key)};
    if (t.claim == NULL)
        return;
    t.tree = object_tree(t.claim, plan->doc);
    t.status = json_get(t.tree, "status");
    t.protected = json_has(json_at(t.tree, "metadata.finalizers"), RESOURCE_CLAIM_FINALIZER);
    view_referring(v, "pods", TO_CLAIM, t.claim->key, see_user, &t);
    if (t.reserved)
        write_status(&t);
    else if (!release(&t, false) && !release(&t, true) && json_size(json_get(t.status, "reservedFor")) == 0)
        tend_unreserved(&t);
}

const struct controller controller_resource_claim = {
    .name = "resource-claim", .watches = claim_watches, .reconcile = claim_reconcile};
