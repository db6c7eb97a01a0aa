/* The ephemeral-volume controller creates the claim "POD-VOLUME" for each volume with a claim template. The pod owns
 * the claim. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#define COMPONENT "ephemeral_volume"

/* --- keys --- */

/* The cache keeps only a volume's template or its claim (reduce.h). */
static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    static const char *const list[] = {"spec.volumes"}, *const path[] = {"ephemeral"};
    struct slice volumes, one, template = {0};
    size_t at = 0;
    (void)v;
    if (pod->deleting || json_pick(bytes_slice(pod->json), list, 1, &volumes, NULL) != 0)
        return;
    while (template.size == 0 && json_pick_element(volumes, &at, &one))
        if (json_pick(one, path, 1, &template, NULL) != 0)
            return;
    if (template.size > 0)
        add(arg, slice_str(pod->key));
}

/* A claim that is gone may have had a name that a pod needs, whoever owned it. The pod's name ends at any dash. */
static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    if (view_get(v, CLAIMS, slice_str(claim->key)) == claim)
        return;

    for (const char *dash = strchr(claim->key, '-'); dash != NULL; dash = strchr(dash + 1, '-')) {
        struct object *pod = view_get(v, "pods", slice_of(claim->key, (size_t)(dash - claim->key)));
        if (pod != NULL)
            pod_keys(v, pod, add, arg);
    }
}

static const struct controller_watch ephemeral_watches[] = {
    {.resource = "pods", .keys = pod_keys, .matters = controller_never}, /* a pod's volumes are immutable */
    {.resource = CLAIMS, .keys = claim_keys, .matters = controller_never},
    {0},
};

/* --- claims --- */

static struct json *new_claim(struct plan *p, const struct json *pod, const struct json *template, const char *name)
{
    static const char *const kept[] = {"annotations", "labels"};
    struct json_doc *d = p->doc;
    struct json *claim = json_new_object(d), *metadata = json_ensure_object(d, claim, "metadata");
    json_set_str(d, claim, "apiVersion", "v1");
    json_set_str(d, claim, "kind", "PersistentVolumeClaim");
    json_set_str(d, metadata, "name", name);
    json_set_string(d, metadata, "namespace", json_string_at(pod, "metadata.namespace"));
    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        const struct json *value = json_get(json_get(template, "metadata"), kept[i]);
        if (value != NULL)
            json_set(d, metadata, kept[i], json_copy(d, value));
    }
    json_set(d, metadata, "ownerReferences", controller_reference(d, pod));
    if (json_get(template, "spec") != NULL)
        json_set(d, claim, "spec", json_copy(d, json_get(template, "spec")));
    return claim;
}

static void ensure_claim(const struct view *v, struct plan *p, const struct object *o, const struct json *pod,
                         const struct json *volume)
{
    struct slice volume_name = json_string_at(volume, "name");
    char *name = arena_printf(&p->arena, "%.*s-%.*s", SLICE_ARGS(o->name), SLICE_ARGS(volume_name));
    char *key = arena_printf(&p->arena, "%.*s/%s", SLICE_ARGS(o->namespace), name);
    const char *what = arena_printf(&p->arena, "ephemeral volume %.*s: ", SLICE_ARGS(volume_name));
    const struct object *claim = view_get(v, CLAIMS, slice_str(key));
    if (claim == NULL) {
        plan_create(p, CLAIMS, o->namespace, new_claim(p, pod, json_at(volume, "ephemeral.volumeClaimTemplate"), name));
        plan_told(p, &(struct plan_told){pod, COMPONENT, NULL, NULL, false, "FailedBinding", what});
    } else if (claim->controller_uid == NULL || strcmp(claim->controller_uid, o->uid) != 0) {
        plan_event_once(
            p, pod, COMPONENT, "Warning", "FailedBinding",
            arena_printf(&p->arena, "%sPVC %s was not created for pod %s (pod is not owner)", what, key, o->key),
            v->wall_us);
    }
}

static void ephemeral_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *o = view_get(v, "pods", key);
    if (o == NULL || o->deleting)
        return;
    const struct json *pod = object_tree(o, plan->doc);
    struct json_iterator i = json_iterate(json_at(pod, "spec.volumes"));
    while (json_next(&i))
        if (json_get(i.value, "ephemeral") != NULL && plan_has_capacity(plan, PLAN_ACTIONS_MAX))
            ensure_claim(v, plan, o, pod, i.value);
}

const struct controller controller_ephemeral_volume = {
    .name = "ephemeral-volume",
    .watches = ephemeral_watches,
    .reconcile = ephemeral_reconcile,
};
