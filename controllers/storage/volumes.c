/* Matches volumes and claims; see volumes.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "common/kube/quantity.h"
#include "common/kube/selector.h"
#include "common/map.h"
#include "controllers/storage/volumes.h"

struct slice volume_annotation(const struct json *object, const char *name)
{
    return json_string(json_get(json_at(object, "metadata.annotations"), name));
}

void volume_annotate(struct json_doc *d, struct json *object, const char *name, const char *value)
{
    json_set_str(d, json_ensure_object(d, object, "metadata.annotations"), name, value);
}

bool claim_is_ephemeral_of(const struct object *claim, const struct object *pod)
{
    static const char *const list[] = {"spec.volumes"}, *const paths[] = {"name", "ephemeral"};
    struct slice volumes, one, v[ARRAY_LEN(paths)];
    const size_t dash = strlen(pod->key); /* the claim's key is the pod's, a dash and the volume's name */
    if (claim->controller_uid == NULL || strcmp(claim->controller_uid, pod->uid) != 0 ||
        strncmp(claim->key, pod->key, dash) != 0 || claim->key[dash] != '-' ||
        json_pick(bytes_slice(pod->json), list, 1, &volumes, NULL) != 0)
        return false;

    for (size_t at = 0; json_pick_element(volumes, &at, &one);)
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) == 0 && v[1].size > 0 &&
            slice_is(json_unquoted(v[0]), claim->key + dash + 1))
            return true;
    return false;
}

void claim_each_user(const struct view *v, const struct object *claim, cache_each_fn *each, void *arg)
{
    const struct object_owner *owner = object_controller(claim);
    view_claiming(v, "pods", claim->namespace, claim->name, each, arg);
    if (owner == NULL || !slice_is(owner->kind, "Pod"))
        return;
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(claim->namespace), SLICE_ARGS(owner->name));
    struct object *pod = view_get(v, "pods", slice_str(key));
    if (pod != NULL && claim_is_ephemeral_of(claim, pod))
        each(arg, pod);
}

struct json *volume_finalizers_without(struct json_doc *d, const struct json *object, const char *name)
{
    struct json *rest = json_copy(d, json_at(object, "metadata.finalizers"));
    return json_remove_all(rest, NULL, slice_str(name)) ? rest : NULL;
}

struct slice volume_class_name(const struct json *object)
{
    struct slice old = volume_annotation(object, BETA_CLASS);
    return old.size > 0 ? old : json_string_at(object, "spec.storageClassName");
}

const struct json *volume_class(const struct view *v, struct plan *p, const struct json *claim)
{
    const struct object *class = view_get(v, CLASSES, volume_class_name(claim));
    return class == NULL ? NULL : object_tree(class, p->doc);
}

bool volume_class_waits(const struct json *class)
{
    return slice_is(json_string_at(class, "volumeBindingMode"), "WaitForFirstConsumer");
}

bool volume_is_for(const struct json *volume, const struct json *claim)
{
    const struct json *ref = json_at(volume, "spec.claimRef");
    struct slice uid = json_string_at(ref, "uid");
    return ref != NULL && slice_equal(json_string_at(ref, "name"), json_string_at(claim, "metadata.name")) &&
           slice_equal(json_string_at(ref, "namespace"), json_string_at(claim, "metadata.namespace")) &&
           (uid.size == 0 || slice_equal(uid, json_string_at(claim, "metadata.uid")));
}

static struct quantity quantity_at(const struct json *object, const char *path)
{
    struct quantity q = {.nano = 0};
    (void)quantity_parse(json_string_at(object, path), &q, NULL); /* an invalid quantity counts as zero */
    return q;
}

static bool has_mode(const struct json *modes, const struct json *wanted)
{
    struct json_iterator i = json_iterate(modes);
    while (json_next(&i))
        if (json_equal(i.value, wanted))
            return true;
    return false;
}

static bool has_modes(const struct json *volume, const struct json *claim)
{
    struct json_iterator i = json_iterate(json_at(claim, "spec.accessModes"));
    while (json_next(&i))
        if (!has_mode(json_at(volume, "spec.accessModes"), i.value))
            return false;
    return true;
}

static bool is_block(const struct json *object) { return slice_is(json_string_at(object, "spec.volumeMode"), "Block"); }

static bool is_large_enough(const struct json *volume, const struct json *claim)
{
    return quantity_compare(quantity_at(volume, "spec.capacity.storage"),
                            quantity_at(claim, "spec.resources.requests.storage")) >= 0;
}

struct slice volume_attributes_class(const struct json *object)
{
    return json_string_at(object, "spec.volumeAttributesClassName");
}

static bool has_attributes(const struct json *volume, const struct json *claim)
{
    return slice_equal(volume_attributes_class(volume), volume_attributes_class(claim));
}

const char *volume_mismatch(const struct json *volume, const struct json *claim)
{
    if (!is_large_enough(volume, claim))
        return "requested PV is too small";
    if (!slice_equal(volume_class_name(volume), volume_class_name(claim)))
        return "storageClassName does not match";
    if (!has_attributes(volume, claim))
        return "volumeAttributesClassName does not match";
    if (is_block(volume) != is_block(claim))
        return "incompatible volumeMode";
    return has_modes(volume, claim) ? NULL : "incompatible accessMode";
}

/* --- the choice --- */

struct choice {
    const struct json *claim;
    struct selector selector; /* matches labels; empty: all */
    struct object *best;
    struct quantity size;
    size_t modes;
    uint64_t order;
};

/* A volume that is reserved for the claim by name need not match its StorageClass or selector. */
static void try_kept(void *arg, struct object *o)
{
    struct choice *c = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *volume = object_tree(o, d);
    if (c->best == NULL && !o->deleting && volume_is_for(volume, c->claim) && is_large_enough(volume, c->claim) &&
        is_block(volume) == is_block(c->claim) && has_modes(volume, c->claim) && has_attributes(volume, c->claim))
        c->best = o;
}

/* Each claim prefers a different one of equally good volumes, so that simultaneous claims do not compete for the
 * same one. */
static uint64_t order_of(const struct json *claim, const struct object *volume)
{
    return hash_bytes(json_string_at(claim, "metadata.uid")) * 31 ^ hash_bytes(volume->name);
}

/* A volume that several nodes can share is kept for a claim that needs that. */
static bool is_better(const struct choice *c, struct quantity size, size_t modes, uint64_t order)
{
    if (c->best == NULL || modes != c->modes)
        return c->best == NULL || modes < c->modes;

    const int larger = quantity_compare(size, c->size);
    return larger < 0 || (larger == 0 && order < c->order);
}

static void try_free(void *arg, struct object *o)
{
    struct choice *c = arg;
    if (o->claim_count > 0 || o->deleting || !object_matches(o, &c->selector))
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *volume = object_tree(o, d);
    struct quantity size = quantity_at(volume, "spec.capacity.storage");
    size_t modes = json_size(json_at(volume, "spec.accessModes"));
    uint64_t order = order_of(c->claim, o);
    if (slice_is(json_string_at(volume, "status.phase"), "Available") && volume_mismatch(volume, c->claim) == NULL &&
        is_better(c, size, modes, order)) {
        c->best = o;
        c->size = size;
        c->modes = modes;
        c->order = order;
    }
}

struct object *volume_for_claim(const struct view *v, const struct json *claim, bool free)
{
    struct choice c = {.claim = claim};
    const struct json *selector = json_at(claim, "spec.selector");
    view_claiming(v, VOLUMES, json_string_at(claim, "metadata.namespace"), json_string_at(claim, "metadata.name"),
                  try_kept, &c);
    if (c.best == NULL && free && (selector == NULL || selector_from_json(selector, &c.selector, NULL) == 0))
        view_each(v, VOLUMES, try_free, &c);
    selector_release(&c.selector);
    return c.best;
}

void volume_add_claim_keys(const struct object *o, controller_add_fn *add, void *arg)
{
    for (size_t i = 0; i < o->claim_count; i++) {
        SCOPED_TEXT char *key =
            mem_printf("%.*s/%.*s", SLICE_ARGS(o->claims[i].namespace), SLICE_ARGS(o->claims[i].name));
        add(arg, slice_str(key));
    }
}
