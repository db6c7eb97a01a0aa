/* The pods and claims of a StatefulSet; see statefulset.h. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "common/map.h"
#include "controllers/apps/statefulset.h"
#include "controllers/framework/shared.h"
#include "controllers/framework/template.h"

#include <stdlib.h>

#define COMPONENT "statefulset-controller"

int64_t statefulset_ordinal(const struct json *set, const struct object *pod)
{
    struct slice name = json_string_at(set, "metadata.name"),
                 rest = slice_from(pod->name, MIN(name.size, pod->name.size));
    if (!slice_has_prefix(pod->name, name) || rest.size < 2 || rest.size > 11 || rest.data[0] != '-' ||
        (rest.data[1] == '0' && rest.size > 2))
        return -1;
    for (size_t i = 1; i < rest.size; i++)
        if (rest.data[i] < '0' || rest.data[i] > '9')
            return -1;
    return strtoll(rest.data + 1, NULL, 10);
}

static char *member_name(struct plan *p, const struct json *set, int64_t ordinal)
{
    return arena_printf(&p->arena, "%.*s-%lld", SLICE_ARGS(json_string_at(set, "metadata.name")), (long long)ordinal);
}

static char *claim_name(struct plan *p, const struct json *set, const struct json *claim, int64_t ordinal)
{
    return arena_printf(&p->arena, "%.*s-%.*s-%lld", SLICE_ARGS(json_string_at(claim, "metadata.name")),
                        SLICE_ARGS(json_string_at(set, "metadata.name")), (long long)ordinal);
}

static struct object *claim_get(const struct view *v, struct plan *p, const struct json *set, const char *name)
{
    char *key = arena_printf(&p->arena, "%.*s/%s", SLICE_ARGS(json_string_at(set, "metadata.namespace")), name);
    return view_get(v, "persistentvolumeclaims", slice_str(key));
}

/* A claim's volume replaces a volume of the same name in the template. */
static void mount_claims(struct json_doc *d, const struct json *set, struct json *spec, const char *pod)
{
    struct json *volumes = json_new_array(d);
    SCOPED(map_release) struct map names = {0};
    struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates"));
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "metadata.name");
        struct json *volume = json_new_object(d);
        SCOPED_TEXT char *claim = mem_printf("%.*s-%s", SLICE_ARGS(name), pod);
        json_set_string(d, volume, "name", name);
        json_set_str(d, json_ensure_object(d, volume, "persistentVolumeClaim"), "claimName", claim);
        json_append(volumes, volume);
        (void)map_put(&names, name, volume); /* duplicates are harmless */
    }
    i = json_iterate(json_get(spec, "volumes"));
    while (json_next(&i))
        if (map_put(&names, json_string_at(i.value, "name"), i.value) == NULL)
            json_append(volumes, json_copy(d, i.value));
    if (json_size(volumes) > 0)
        json_set(d, spec, "volumes", volumes);
}

struct json *statefulset_pod(struct json_doc *d, const struct json *set, const struct json *template,
                             struct slice revision, int64_t ordinal)
{
    struct json *pod = pod_of_template(d, set, template), *metadata = json_get(pod, "metadata"),
                *spec = json_get(pod, "spec");
    struct json *labels = json_ensure_object(d, metadata, "labels");
    struct slice service = json_string_at(set, "spec.serviceName");
    SCOPED_TEXT char *index = mem_printf("%lld", (long long)ordinal);
    SCOPED_TEXT char *name = mem_printf("%.*s-%s", SLICE_ARGS(json_string_at(set, "metadata.name")), index);
    json_set_str(d, metadata, "name", name);
    json_set_string(d, metadata, "generateName", slice_of(name, strlen(name) - strlen(index)));
    json_set_str(d, labels, STATEFULSET_NAME_LABEL, name);
    json_set_str(d, labels, STATEFULSET_INDEX_LABEL, index);
    json_set_string(d, labels, STATEFULSET_REVISION_LABEL, revision);
    json_set_str(d, spec, "hostname", name);
    if (service.size > 0)
        json_set_string(d, spec, "subdomain", service);
    mount_claims(d, set, spec, name);
    return pod;
}

static bool deletes(const struct json *set, const char *when)
{
    return slice_is(json_string_at(json_at(set, "spec.persistentVolumeClaimRetentionPolicy"), when), "Delete");
}

static struct json *new_claim(struct json_doc *d, const struct json *set, const struct json *template, const char *name)
{
    struct json *claim = json_copy(d, template), *metadata = json_ensure_object(d, claim, "metadata");
    struct json *labels = json_ensure_object(d, metadata, "labels");
    json_set_str(d, claim, "apiVersion", "v1");
    json_set_str(d, claim, "kind", "PersistentVolumeClaim");
    json_set_str(d, metadata, "name", name);
    json_set_string(d, metadata, "namespace", json_string_at(set, "metadata.namespace"));
    json_remove(metadata, "creationTimestamp");
    json_remove(claim, "status");
    if (deletes(set, "whenDeleted") && json_size(json_get(metadata, "ownerReferences")) == 0)
        json_set(d, metadata, "ownerReferences", controller_reference(d, set)); /* its pod may never come */
    struct json_iterator i = json_iterate(json_at(set, "spec.selector.matchLabels"));
    while (json_next(&i))
        json_set_slice(d, labels, i.key, json_copy(d, i.value));
    return claim;
}

/* True if the claim belongs to an earlier pod of this name, so that the garbage collector will delete it. */
static bool is_condemned(const struct object *claim, struct slice name, const struct object *pod)
{
    for (size_t i = 0; i < claim->owner_count; i++)
        if (slice_is(claim->owners[i].kind, "Pod") && slice_equal(claim->owners[i].name, name))
            return pod == NULL || !slice_is(claim->owners[i].uid, pod->uid);
    return false;
}

bool statefulset_claims(const struct view *v, struct plan *p, const struct json *set, int64_t ordinal,
                        const struct object *pod)
{
    struct slice owner = json_string_at(set, "metadata.name");
    const char *member = member_name(p, set, ordinal);
    struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates"));
    while (json_next(&i)) {
        char *name = claim_name(p, set, i.value, ordinal);
        const struct object *claim = claim_get(v, p, set, name);
        if (claim != NULL && deletes(set, "whenScaled") && is_condemned(claim, slice_str(member), pod))
            return false;
        if (claim != NULL && claim->deleting) {
            const char *why =
                arena_printf(&p->arena, "Create Pod %s in StatefulSet %.*s failed error: pvc %s is being deleted",
                             member, SLICE_ARGS(owner), name);
            plan_event_once(p, set, COMPONENT, "Warning", "FailedCreate", why, v->wall_us);
            return false;
        }
        if (claim != NULL)
            continue;
        if (!plan_has_capacity(p, PLAN_ACTIONS_MAX))
            return false;
        char *made = arena_printf(&p->arena, "Create Claim %s Pod %.*s-%lld in StatefulSet %.*s success", name,
                                  SLICE_ARGS(owner), (long long)ordinal, SLICE_ARGS(owner));
        char *failed =
            arena_printf(&p->arena, "Create Claim %s for Pod %.*s-%lld in StatefulSet %.*s failed error: ", name,
                         SLICE_ARGS(owner), (long long)ordinal, SLICE_ARGS(owner));
        plan_create(p, "persistentvolumeclaims", json_string_at(set, "metadata.namespace"),
                    new_claim(p->doc, set, i.value, name));
        plan_told(p, &(struct plan_told){set, COMPONENT, "SuccessfulCreate", made, false, "FailedCreate", failed});
    }
    return true;
}

static bool refers_to(const struct json *reference, const struct json *owner)
{
    return slice_equal(json_string_at(reference, "kind"), json_string_at(owner, "kind")) &&
           slice_equal(json_string_at(reference, "apiVersion"), json_string_at(owner, "apiVersion")) &&
           slice_equal(json_string_at(reference, "name"), json_string_at(owner, "metadata.name"));
}

/* What a claim's owner references say, apart from those to the set and the member. */
struct other_owners {
    struct json *list;
    bool stale;      /* one names an earlier set or pod of the same name */
    bool controlled; /* one is a controller */
};

static struct other_owners other_owners(struct json_doc *d, const struct json *references, const struct json *set,
                                        const struct json *pod)
{
    struct other_owners others = {.list = json_new_array(d)};
    for (struct json_iterator i = json_iterate(references); json_next(&i);) {
        const struct json *own = refers_to(i.value, set) ? set : refers_to(i.value, pod) ? pod : NULL;
        if (own != NULL) {
            others.stale |= !slice_equal(json_string_at(i.value, "uid"), json_string_at(own, "metadata.uid"));
            continue;
        }
        others.controlled |= json_bool_at(i.value, "controller", false);
        json_append(others.list, json_copy(d, i.value));
    }
    return others;
}

/* All of `wanted` but its last element was taken from `was`. */
static bool same_references(const struct json *wanted, const struct json *was)
{
    if (json_size(wanted) != json_size(was) || json_size(was) == 0)
        return json_size(wanted) == json_size(was);
    const struct json *last = json_element(wanted, json_size(wanted) - 1);
    return json_equal(last, json_find(was, "uid", json_string_at(last, "uid")));
}

/* A pod that does not exist yet has no uid, so every reference to its name is stale. */
static const struct json *about_member(struct plan *p, const struct json *set, const struct retention *r)
{
    if (r->pod != NULL)
        return plan_about(p, "pods", r->pod);
    struct json *about = json_new_object(p->doc);
    json_set_str(p->doc, about, "apiVersion", "v1");
    json_set_str(p->doc, about, "kind", "Pod");
    json_set_str(p->doc, json_ensure_object(p->doc, about, "metadata"), "name", member_name(p, set, r->ordinal));
    return about;
}

bool statefulset_retain(const struct view *v, struct plan *p, const struct json *set, const struct retention *r)
{
    const bool by_set = deletes(set, "whenDeleted"), by_scaling = deletes(set, "whenScaled");
    bool settled = true;
    struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates"));
    while (json_next(&i)) {
        const struct object *claim = claim_get(v, p, set, claim_name(p, set, i.value, r->ordinal));
        if (claim == NULL || claim->deleting || (claim->owner_count == 0 && !by_set && !by_scaling))
            continue;
        const struct json *member = about_member(p, set, r), *was = object_owners(claim, p->doc);
        const bool may_follow_pod = !r->waits || json_find(was, "uid", json_string_at(member, "metadata.uid")) != NULL;
        const struct json *owner = by_set ? set : NULL;
        if (by_scaling && r->leaving && may_follow_pod)
            owner = member;
        const struct other_owners others = other_owners(p->doc, was, set, member);
        if (others.stale)
            continue; /* the garbage collector decides */
        if (others.controlled && (by_set || by_scaling))
            plan_event_once(
                p, set, COMPONENT, "Warning", "ConflictingController",
                arena_printf(
                    &p->arena,
                    "PersistentVolumeClaim %.*s has another controller, so the retention policy does not apply to it",
                    SLICE_ARGS(claim->name)),
                v->wall_us);
        else if (owner != NULL && (!r->waits || json_size(others.list) < json_size(was)))
            json_append(others.list, json_copy(p->doc, json_element(controller_reference(p->doc, owner), 0)));
        if (same_references(others.list, was))
            continue;
        plan_patch_metadata(p, "persistentvolumeclaims", claim, "ownerReferences",
                            json_size(others.list) > 0 ? others.list : NULL);
        plan_premise_of(
            v, p, set,
            "metadata.deletionTimestamp spec.persistentVolumeClaimRetentionPolicy spec.replicas spec.ordinals");
        settled = false;
    }
    return settled;
}
