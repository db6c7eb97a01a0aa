/* The binder's reconcile of a volume. The phase follows from the claim, and from the reclaim policy once the claim is
 * gone. Nothing is released until the server confirms that the claim is gone, because the cache of claims may lag behind
 * that of volumes.
 *
 *   Available → Bound → Released → deleted (Delete), or kept until a user removes the claimRef (Retain)
 *                              ↘ Failed (no provisioner can delete it, or Recycle): also kept */
#include "common/base.h"

#include "common/kube/fields.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#define COMPONENT "persistentvolume-controller"

struct half {
    const struct view *view;
    struct plan *plan;
    const struct object *object;
    const struct json *volume;
};

static bool is_in(const struct half *h, const char *phase)
{
    return slice_is(json_string_at(h->volume, "status.phase"), phase);
}

static void set_phase(struct half *h, const char *phase, const char *message)
{
    struct json_doc *d = h->plan->doc;
    if (is_in(h, phase))
        return;
    struct json *status = json_new_object(d);
    json_set_str(d, status, "phase", phase);
    json_set_time(d, status, "lastPhaseTransitionTime", h->view->wall_us);
    if (message != NULL)
        json_set_str(d, status, "message", message);
    plan_status(h->plan, VOLUMES, h->volume, status);
}

/* Makes the last planned action conditional on the claim's absence. */
static void if_claim_is_gone(struct half *h)
{
    struct plan_owner *claim = arena_alloc(&h->plan->arena, sizeof *claim);
    const struct json *ref = json_at(h->volume, "spec.claimRef");
    *claim = (struct plan_owner){
        .path = resource_path(&h->plan->arena, resource_find(CLAIMS), json_string_at(ref, "namespace"),
                              json_string_at(ref, "name"), NULL),
        .uid = arena_strdup(&h->plan->arena, json_string_at(ref, "uid")),
    };
    plan_if_gone(h->plan, claim, 1);
}

static void fail(struct half *h, const char *reason, const char *message)
{
    if (is_in(h, "Failed"))
        return;
    set_phase(h, "Failed", message);
    plan_event_once(h->plan, h->volume, COMPONENT, "Warning", reason, message, h->view->wall_us);
}

/* The volume's provisioner deletes the storage: an external one at the phase Released, and local-path when the
 * object is deleted. A CSI driver's provisioner also deletes volumes that it did not create. */
static void reclaim(struct half *h, bool claim_gone)
{
    struct slice policy = json_string_at(h->volume, "spec.persistentVolumeReclaimPolicy");
    struct slice provisioner = volume_annotation(h->volume, PROVISIONED_BY);
    if (slice_is(policy, "Recycle")) {
        fail(h, "VolumeFailedRecycle", "No recycler plugin found for the volume!");
    } else if (slice_is(policy, "Delete") && provisioner.size == 0 && json_at(h->volume, "spec.csi") == NULL) {
        fail(h, "VolumeFailedDelete", "no deletable volume plugin matched");
    } else if (slice_is(policy, "Delete") && slice_is(provisioner, LOCAL_PATH_PROVISIONER) && !h->object->deleting) {
        plan_delete(h->plan, VOLUMES, h->object, "spec status.phase");
        if (claim_gone)
            if_claim_is_gone(h);
    }
}

/* Sets Released now and reclaims in a later plan. A policy that was patched before the claim's deletion is seen by
 * then. */
static void release(struct half *h, bool claim_gone)
{
    size_t before = h->plan->count;
    if (is_in(h, "Released") || is_in(h, "Failed")) {
        reclaim(h, claim_gone);
        return;
    }
    set_phase(h, "Released", NULL);
    if (claim_gone && h->plan->count > before)
        if_claim_is_gone(h);
}

void volume_unbind(struct plan *plan, const struct object *o, const struct json *volume)
{
    struct json *body = json_copy(plan->doc, volume);
    if (volume_annotation(volume, BOUND_BY_CONTROLLER).size > 0) {
        (void)json_remove(json_get(body, "spec"), "claimRef");
        (void)json_remove(json_at(body, "metadata.annotations"), BOUND_BY_CONTROLLER);
    } else {
        (void)json_remove(json_at(body, "spec.claimRef"), "uid");
        (void)json_remove(json_at(body, "spec.claimRef"), "resourceVersion");
    }
    plan_update(plan, VOLUMES, o->namespace, o->name, NULL, body);
}

void volume_reconcile(const struct view *v, const struct object *o, struct plan *plan)
{
    struct half h = {v, plan, o, object_tree(o, plan->doc)};
    const struct json *ref = json_at(h.volume, "spec.claimRef");
    struct slice uid = json_string_at(ref, "uid");
    if (uid.size == 0) {
        set_phase(&h, "Available", NULL); /* to any claim, or to the one that it is reserved for */
        return;
    }
    char *key = arena_printf(&plan->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(ref, "namespace")),
                             SLICE_ARGS(json_string_at(ref, "name")));
    const struct object *claim = view_get(v, CLAIMS, slice_str(key));
    if (claim == NULL || !slice_is(uid, claim->uid)) {
        release(&h, true);
        return;
    }
    struct slice name = json_string_at(object_tree(claim, plan->doc), "spec.volumeName");
    bool made_for_it = volume_annotation(h.volume, PROVISIONED_BY).size > 0 &&
                       slice_is(json_string_at(h.volume, "spec.persistentVolumeReclaimPolicy"), "Delete");
    if (slice_equal(name, o->name))
        set_phase(&h, "Bound", NULL);
    else if (name.size > 0 && made_for_it)
        release(&h, false); /* it was never used: a claim keeps its first volume */
    else if (name.size > 0)
        volume_unbind(h.plan, o, h.volume);
}
