/* The persistentvolume-binder controller binds claims and volumes. It writes in this order, so that the next reconcile
 * can complete an interrupted binding:
 *
 *   1. the volume's claimRef, with the claim's uid: no other claim takes the volume;
 *   2. the claim's volumeName and the annotation bind-completed: the claim never takes another volume;
 *   3. the phases of both.
 *
 * Keys are those of claims ("namespace/name") and of volumes ("name"). persistentvolume_phase.c handles the volumes. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/quantity.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#define COMPONENT "persistentvolume-controller"
#define PROVISIONER "volume.kubernetes.io/storage-provisioner"
#define PRE_RESIZE "volume.alpha.kubernetes.io/pre-resize-capacity"
#define NODE_RETRY_MS 2000

struct binding {
    const struct view *view;
    struct plan *plan;
    const struct json *claim;
};

/* --- keys --- */

static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    add(arg, slice_str(claim->key));
    view_claiming(v, VOLUMES, claim->namespace, claim->name, controller_add_key, &(struct controller_adder){add, arg});
}

struct waiting {
    struct controller_adder adder;
    struct slice volume; /* claims that name a volume match only if it is this one; empty: never */
};

static void add_if_waiting(void *arg, struct object *claim)
{
    static const char *const paths[] = {"spec.volumeName"};
    struct waiting *w = arg;
    struct slice name;
    if (json_pick(bytes_slice(claim->json), paths, 1, &name, NULL) != 0)
        return;
    bool names_it = name.size == w->volume.size + 2 && slice_has_prefix(slice_from(name, 1), w->volume);
    if (name.size <= 2 || names_it)
        controller_add_key(&w->adder, claim);
}

static bool is_free(const struct object *volume)
{
    static const char *const paths[] = {"status.phase"};
    struct slice phase;
    return volume->claim_count == 0 && !volume->deleting &&
           json_pick(bytes_slice(volume->json), paths, 1, &phase, NULL) == 0 && slice_is(phase, "\"Available\"");
}

static void volume_keys(const struct view *v, struct object *volume, controller_add_fn *add, void *arg)
{
    add(arg, slice_str(volume->key));
    volume_add_claim_keys(volume, add, arg);
    if (is_free(volume) && view_get(v, VOLUMES, volume->name) == volume)
        view_each(v, CLAIMS, add_if_waiting, &(struct waiting){{add, arg}, volume->name});
}

static void class_keys(const struct view *v, struct object *class, controller_add_fn *add, void *arg)
{
    (void)class;
    view_each(v, CLAIMS, add_if_waiting, &(struct waiting){.adder = {add, arg}});
}

static bool was_placed(const struct object *old, const struct object *new) { return old->node.size != new->node.size; }

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    (void)v;
    if (pod->node.size > 0)
        volume_add_claim_keys(pod, add, arg);
}

static const struct controller_watch binder_watches[] = {
    {.resource = CLAIMS, .keys = claim_keys},
    {.resource = VOLUMES, .keys = volume_keys},
    {.resource = CLASSES, .keys = class_keys},
    {.resource = "pods", .keys = pod_keys, .matters = was_placed},
    {.resource = "nodes", .keys = controller_no_keys, .matters = controller_never},
    {0},
};

/* --- steps --- */

static void emit_event(struct binding *b, const char *type, const char *reason, const char *message)
{
    plan_event_once(b->plan, b->claim, COMPONENT, type, reason, message, b->view->wall_us);
}

static bool is_in(const struct binding *b, const char *phase)
{
    return slice_is(json_string_at(b->claim, "status.phase"), phase);
}

/* A resizer notes the earlier size on a volume whose file system has yet to grow. A new claim starts with that size,
 * so that a node completes the expansion. */
static struct json *capacity_at_binding(struct json_doc *d, const struct json *volume)
{
    struct json *capacity = json_copy(d, json_at(volume, "spec.capacity"));
    struct quantity before;
    if (capacity != NULL && quantity_parse(volume_annotation(volume, PRE_RESIZE), &before, NULL) == 0)
        json_set_string(d, capacity, "storage", volume_annotation(volume, PRE_RESIZE));
    return capacity;
}

/* `volume` is NULL for an unbound claim. A bound claim's capacity may have grown since binding. */
static void set_status(struct binding *b, const char *phase, const struct json *volume)
{
    struct json_doc *d = b->plan->doc;
    struct json *status = json_copy(d, json_get(b->claim, "status"));
    status = status != NULL ? status : json_new_object(d);
    json_set_str(d, status, "phase", phase);
    if (volume == NULL) {
        (void)json_remove(status, "accessModes");
        (void)json_remove(status, "capacity");
        (void)json_remove(status, "currentVolumeAttributesClassName");
    } else {
        json_set(d, status, "accessModes", json_copy(d, json_at(volume, "spec.accessModes")));
        if (!is_in(b, "Bound") || json_get(status, "capacity") == NULL)
            json_set(d, status, "capacity", capacity_at_binding(d, volume));
        if (is_in(b, "Pending") && volume_attributes_class(volume).size > 0) /* later it is the resizer's field */
            json_set_string(d, status, "currentVolumeAttributesClassName", volume_attributes_class(volume));
    }
    plan_status(b->plan, CLAIMS, b->claim, status);
}

/* True when it was written. */
static bool name_the_claim(struct binding *b, const struct json *volume)
{
    struct json_doc *d = b->plan->doc;
    const struct json *ref = json_at(volume, "spec.claimRef");
    struct slice uid = json_string_at(b->claim, "metadata.uid"), name = json_string_at(volume, "metadata.name");
    if (slice_equal(json_string_at(ref, "uid"), uid))
        return false;
    struct json *body = json_copy(d, volume), *now = json_ensure_object(d, body, "spec.claimRef");
    json_set_str(d, now, "apiVersion", "v1");
    json_set_str(d, now, "kind", "PersistentVolumeClaim");
    json_set_string(d, now, "namespace", json_string_at(b->claim, "metadata.namespace"));
    json_set_string(d, now, "name", json_string_at(b->claim, "metadata.name"));
    json_set_string(d, now, "uid", uid);
    json_set_string(d, now, "resourceVersion", json_string_at(b->claim, "metadata.resourceVersion"));
    if (ref == NULL)
        volume_annotate(d, body, BOUND_BY_CONTROLLER, "yes");
    plan_update(b->plan, VOLUMES, (struct slice){0}, name, NULL, body);
    return true;
}

static bool name_the_volume(struct binding *b, const struct json *volume)
{
    struct json_doc *d = b->plan->doc;
    struct slice name = json_string_at(volume, "metadata.name"), named = json_string_at(b->claim, "spec.volumeName");
    if (slice_equal(named, name) && volume_annotation(b->claim, BIND_COMPLETED).size > 0)
        return false;
    struct json *body = json_copy(d, b->claim);
    json_set_string(d, json_ensure_object(d, body, "spec"), "volumeName", name);
    volume_annotate(d, body, BIND_COMPLETED, "yes");
    if (named.size == 0)
        volume_annotate(d, body, BOUND_BY_CONTROLLER, "yes");
    plan_update(b->plan, CLAIMS, json_string_at(b->claim, "metadata.namespace"),
                json_string_at(b->claim, "metadata.name"), NULL, body);
    plan_waits(b->plan);
    return true;
}

static void bind(struct binding *b, const struct object *o)
{
    const struct json *volume = object_tree(o, b->plan->doc);
    bool written = name_the_claim(b, volume);
    written = name_the_volume(b, volume) || written;
    if (!written) /* a status write needs the version that the other writes produce */
        set_status(b, "Bound", volume);
}

/* --- a claim that no volume satisfies --- */

static void choose_default(void *arg, struct object *o)
{
    const struct object **best = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *class = object_tree(o, d);
    bool is_default = slice_is(volume_annotation(class, "storageclass.kubernetes.io/is-default-class"), "true") ||
                      slice_is(volume_annotation(class, "storageclass.beta.kubernetes.io/is-default-class"), "true");
    if (is_default && (*best == NULL || o->created_us > (*best)->created_us ||
                       (o->created_us == (*best)->created_us && slice_compare(o->name, (*best)->name) < 0)))
        *best = o;
}

/* A claim that predates the default class gets it retroactively. A claim with the class "" does not. */
static bool give_class(struct binding *b)
{
    const struct object *class = NULL;
    if (json_get(json_at(b->claim, "metadata.annotations"), BETA_CLASS) != NULL ||
        json_at(b->claim, "spec.storageClassName") != NULL)
        return false;
    view_each(b->view, CLASSES, choose_default, &class);
    if (class == NULL)
        return false;
    struct json *body = json_copy(b->plan->doc, b->claim);
    json_set_string(b->plan->doc, json_ensure_object(b->plan->doc, body, "spec"), "storageClassName", class->name);
    plan_update(b->plan, CLAIMS, json_string_at(b->claim, "metadata.namespace"),
                json_string_at(b->claim, "metadata.name"), NULL, body);
    return true;
}

/* External provisioners wait for these annotations. Old ones read only the first. */
static void ask_provisioner(struct binding *b, struct slice provisioner)
{
    static const char *const names[] = {"volume.beta.kubernetes.io/storage-provisioner", PROVISIONER};
    struct json *body = json_copy(b->plan->doc, b->claim);
    char *name = arena_strdup(&b->plan->arena, provisioner);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        volume_annotate(b->plan->doc, body, names[i], name);
    if (!json_equal(body, b->claim))
        plan_update(b->plan, CLAIMS, json_string_at(b->claim, "metadata.namespace"),
                    json_string_at(b->claim, "metadata.name"), NULL, body);
    emit_event(
        b, "Normal", "ExternalProvisioning",
        arena_printf(&b->plan->arena,
                     "Waiting for a volume to be created either by the external provisioner '%s' or manually by the "
                     "system administrator. If volume creation is delayed, please verify that the provisioner is "
                     "running and correctly registered.",
                     name));
}

/* local_path.c provisions without any action here. */
static void provision(struct binding *b, const struct json *class)
{
    struct slice name = volume_class_name(b->claim), provisioner = json_string_at(class, "provisioner");
    if (class == NULL)
        emit_event(b, "Warning", "ProvisioningFailed",
                   arena_printf(&b->plan->arena, "storageclass.storage.k8s.io \"%.*s\" not found", SLICE_ARGS(name)));
    else if (slice_has_prefix(provisioner, SLICE("kubernetes.io/")))
        emit_event(b, "Warning", "ProvisioningFailed",
                   arena_printf(&b->plan->arena, "no volume plugin matched name: %.*s", SLICE_ARGS(provisioner)));
    else if (!slice_is(provisioner, LOCAL_PATH_PROVISIONER))
        ask_provisioner(b, provisioner);
}

static void note_node(void *node, struct object *pod)
{
    if (pod->node.size > 0 && !pod->ended && !pod->deleting)
        *(struct slice *)node = pod->node;
}

/* A scheduler whose cache still has an earlier claim of this name places the pod and selects no node. Nothing else
 * would end that pod's wait. A provisioner that has been asked before has refused the node. */
static bool follow_placed_pod(struct binding *b, const struct json *class)
{
    const struct slice namespace = json_string_at(b->claim, "metadata.namespace"),
                       name = json_string_at(b->claim, "metadata.name");
    struct slice node = {0};
    view_claiming(b->view, "pods", namespace, name, note_node, &node);
    if (node.size == 0 || volume_annotation(b->claim, PROVISIONER).size > 0 ||
        slice_has_prefix(json_string_at(class, "provisioner"), SLICE("kubernetes.io/")))
        return false;
    if (view_get(b->view, "nodes", node) == NULL) {
        b->plan->again_ms = NODE_RETRY_MS;
        return false;
    }
    struct json *body = json_copy(b->plan->doc, b->claim);
    volume_annotate(b->plan->doc, body, SELECTED_NODE, arena_strdup(&b->plan->arena, node));
    plan_update(b->plan, CLAIMS, namespace, name, NULL, body);
    return true;
}

static void wait_for_volume(struct binding *b, const struct json *class)
{
    const bool lacks_node = volume_class_waits(class) && volume_annotation(b->claim, SELECTED_NODE).size == 0;
    if (give_class(b) || (lacks_node && follow_placed_pod(b, class)))
        return;
    if (lacks_node)
        emit_event(b, "Normal", "WaitForFirstConsumer", "waiting for first consumer to be created before binding");
    else if (volume_class_name(b->claim).size > 0)
        provision(b, class);
    else
        emit_event(b, "Normal", "FailedBinding",
                   "no persistent volumes available for this claim and no storage class is set");
}

/* --- the whole --- */

/* Binds a claim that names its volume. */
static void bind_named(struct binding *b, struct slice name)
{
    const struct object *o = view_get(b->view, VOLUMES, name);
    const struct json *volume = o == NULL ? NULL : object_tree(o, b->plan->doc);
    bool free = json_at(volume, "spec.claimRef") == NULL;
    const char *mismatch = volume == NULL || !free ? NULL : volume_mismatch(volume, b->claim);
    if (volume != NULL && free && o->deleting)
        mismatch = arena_printf(&b->plan->arena, "the volume is marked for deletion \"%s\"", o->key);
    if (mismatch != NULL)
        emit_event(
            b, "Warning", "VolumeMismatch",
            arena_printf(&b->plan->arena, "Cannot bind to requested volume \"%.*s\": %s", SLICE_ARGS(name), mismatch));
    else if (volume != NULL && !free && !volume_is_for(volume, b->claim))
        emit_event(
            b, "Warning", "FailedBinding",
            arena_printf(&b->plan->arena, "volume \"%.*s\" already bound to a different claim.", SLICE_ARGS(name)));
    else if (volume != NULL && !o->deleting)
        bind(b, o);
}

/* Writes the status first, and only if the server confirms the loss, because the cache of volumes may lag behind
 * that of claims. The event follows when the status is seen. */
static void lose(struct binding *b, const char *reason, const char *message)
{
    struct slice name = json_string_at(b->claim, "spec.volumeName");
    if (is_in(b, "Lost")) {
        emit_event(b, "Warning", reason, message);
        return;
    }
    set_status(b, "Lost", NULL);
    if (name.size == 0 || view_get(b->view, VOLUMES, name) != NULL)
        return;
    struct plan_owner *volume = arena_alloc(&b->plan->arena, sizeof *volume);
    *volume = (struct plan_owner){
        .path = resource_path(&b->plan->arena, resource_find(VOLUMES), (struct slice){0}, name, NULL),
    };
    plan_if_gone(b->plan, volume, 1);
}

/* A claim that was bound once never gets another volume. */
static void keep_bound(struct binding *b, struct slice name)
{
    const struct object *o = view_get(b->view, VOLUMES, name);
    const struct json *volume = o == NULL ? NULL : object_tree(o, b->plan->doc);
    if (name.size == 0)
        lose(b, "ClaimLost", "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!");
    else if (volume == NULL)
        lose(b, "ClaimLost", "Bound claim has lost its PersistentVolume. Data on the volume is lost!");
    else if (json_at(volume, "spec.claimRef") == NULL || volume_is_for(volume, b->claim))
        bind(b, o);
    else
        lose(b, "ClaimMisbound", "Two claims are bound to the same volume, this one is bound incorrectly");
}

/* A volume that is deleted before its claim has taken it would wait for that claim forever. Only the claim's
 * reconcile knows that no binding is in progress. */
static void let_go_if_going(void *arg, struct object *o)
{
    struct binding *b = arg;
    const struct json *volume = object_tree(o, b->plan->doc);
    if (o->deleting &&
        slice_equal(json_string_at(volume, "spec.claimRef.uid"), json_string_at(b->claim, "metadata.uid")))
        volume_unbind(b->plan, o, volume);
}

static void claim_reconcile(struct binding *b)
{
    struct slice name = json_string_at(b->claim, "spec.volumeName");
    if (volume_annotation(b->claim, BIND_COMPLETED).size > 0) {
        keep_bound(b, name);
        return;
    }
    if (!is_in(b, "Pending")) {
        set_status(b, "Pending", NULL);
        return;
    }
    view_claiming(b->view, VOLUMES, json_string_at(b->claim, "metadata.namespace"),
                  json_string_at(b->claim, "metadata.name"), let_go_if_going, b);
    if (b->plan->count > 0)
        return;
    if (name.size > 0) {
        bind_named(b, name);
        return;
    }
    const struct json *class = volume_class(b->view, b->plan, b->claim);
    const struct object *volume = volume_for_claim(b->view, b->claim, !volume_class_waits(class));
    if (volume != NULL)
        bind(b, volume);
    else
        wait_for_volume(b, class);
}

/* A terminating claim keeps its volume while a pod uses it. Otherwise another claim could get a volume that is
 * mounted. The server confirms the claim, because a binding to a deleted one would release the volume. */
static void keep_while_used(struct binding *b, const struct object *claim)
{
    const struct slice name = json_string_at(b->claim, "spec.volumeName");
    const struct object *volume = view_get(b->view, VOLUMES, name);
    struct slice node = {0};
    if (volume_annotation(b->claim, BIND_COMPLETED).size == 0 || (volume != NULL && volume->claim_count > 0))
        return;

    claim_each_user(b->view, claim, note_node, &node);
    if (node.size == 0)
        return;
    plan_premise(b->plan, CLAIMS, claim, "spec.volumeName");
    keep_bound(b, name);
}

static void binder_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    bool of_claim = slice_find(key, '/') < key.size;
    const struct object *o = view_get(v, of_claim ? CLAIMS : VOLUMES, key);
    if (o != NULL && !of_claim)
        volume_reconcile(v, o, plan);
    else if (o != NULL && o->deleting)
        keep_while_used(&(struct binding){v, plan, object_tree(o, plan->doc)}, o);
    else if (o != NULL)
        claim_reconcile(&(struct binding){v, plan, object_tree(o, plan->doc)});
}

const struct controller controller_persistentvolume_binder = {
    .name = "persistentvolume-binder",
    .watches = binder_watches,
    .reconcile = binder_reconcile,
};
