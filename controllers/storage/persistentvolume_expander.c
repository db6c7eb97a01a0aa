/* The persistentvolume-expander controller resizes bound claims. A local-path directory has no real size, so only
 * the recorded capacities change. The volume is written first, so that no claim is larger than its volume. */
#include "common/base.h"

#include "common/kube/quantity.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#define COMPONENT "volume_expand"

static const struct controller_watch expander_watches[] = {
    {.resource = CLAIMS},
    {.resource = VOLUMES, .keys = controller_no_keys}, /* the claim is reconciled after its volume is written */
    {0},
};

/* Is the amount at `path` less than `wanted`? */
static bool is_less(const struct json *object, const char *path, struct quantity wanted)
{
    struct quantity has = {.nano = 0};
    return quantity_parse(json_string_at(object, path), &has, NULL) == 0 && quantity_compare(has, wanted) < 0;
}

static void grow_volume(struct plan *p, const struct json *volume, struct slice size)
{
    struct json *body = json_copy(p->doc, volume);
    json_set_string(p->doc, json_ensure_object(p->doc, body, "spec.capacity"), "storage", size);
    plan_update(p, VOLUMES, (struct slice){0}, json_string_at(volume, "metadata.name"), NULL, body);
}

static void grow_claim(struct plan *p, const struct json *claim, struct slice size)
{
    struct json *status = json_copy(p->doc, json_get(claim, "status"));
    json_set_string(p->doc, json_ensure_object(p->doc, status, "capacity"), "storage", size);
    plan_status(p, CLAIMS, claim, status);
    plan_waits(p);
    plan_told(p, &(struct plan_told){claim, COMPONENT, "VolumeResizeSuccessful",
                                     arena_printf(&p->arena, "the volume has %.*s now", SLICE_ARGS(size)), false, NULL,
                                     NULL});
}

static void expander_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *o = view_get(v, CLAIMS, key);
    const struct json *claim = o == NULL || o->deleting ? NULL : object_tree(o, plan->doc);
    struct slice size = json_string_at(claim, "spec.resources.requests.storage");
    struct quantity wanted;
    if (!slice_is(json_string_at(claim, "status.phase"), "Bound") || quantity_parse(size, &wanted, NULL) != 0 ||
        !is_less(claim, "status.capacity.storage", wanted))
        return;
    const struct object *bound = view_get(v, VOLUMES, json_string_at(claim, "spec.volumeName"));
    const struct json *volume = bound == NULL ? NULL : object_tree(bound, plan->doc);
    if (!volume_is_for(volume, claim))
        return;
    const bool is_directory = json_at(volume, "spec.hostPath") != NULL ||
                              slice_is(volume_annotation(volume, PROVISIONED_BY), LOCAL_PATH_PROVISIONER);
    if (!is_directory) { /* for a local volume, the administrator and then the node */
        plan_event_once(plan, claim, COMPONENT, "Normal", "ExternalExpanding",
                        "waiting for an external controller to expand this PVC", v->wall_us);
        return;
    }
    if (is_less(volume, "spec.capacity.storage", wanted))
        grow_volume(plan, volume, size);
    grow_claim(plan, claim, size);
}

const struct controller controller_persistentvolume_expander = {
    .name = "persistentvolume-expander",
    .watches = expander_watches,
    .reconcile = expander_reconcile,
};
