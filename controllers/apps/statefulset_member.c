/* The pods and claims of a StatefulSet; see statefulset.h. */
#include "common/base.h"

#include "common/map.h"
#include "controllers/apps/statefulset.h"
#include "controllers/framework/template.h"

#include <stdlib.h>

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
    struct map names = {0};
    struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates"));
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "metadata.name");
        struct json *volume = json_new_object(d);
        char *claim = mem_printf("%.*s-%s", SLICE_ARGS(name), pod);
        json_set_string(d, volume, "name", name);
        json_set_str(d, json_ensure_object(d, volume, "persistentVolumeClaim"), "claimName", claim);
        json_append(volumes, volume);
        (void)map_put(&names, name, volume); /* duplicates are harmless */
        mem_free(claim);
    }
    i = json_iterate(json_get(spec, "volumes"));
    while (json_next(&i))
        if (map_put(&names, json_string_at(i.value, "name"), i.value) == NULL)
            json_append(volumes, json_copy(d, i.value));
    map_release(&names);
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
    char *index = mem_printf("%lld", (long long)ordinal);
    char *name = mem_printf("%.*s-%s", SLICE_ARGS(json_string_at(set, "metadata.name")), index);
    json_set_str(d, metadata, "name", name);
    json_set_str(d, labels, STATEFULSET_NAME_LABEL, name);
    json_set_str(d, labels, "apps.kubernetes.io/pod-index", index);
    json_set_string(d, labels, STATEFULSET_REVISION_LABEL, revision);
    json_set_str(d, spec, "hostname", name);
    if (service.size > 0)
        json_set_string(d, spec, "subdomain", service);
    mount_claims(d, set, spec, name);
    mem_free(name);
    mem_free(index);
    return pod;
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
    struct json_iterator i = json_iterate(json_at(set, "spec.selector.matchLabels"));
    while (json_next(&i))
        json_set_slice(d, labels, i.key, json_copy(d, i.value));
    return claim;
}

bool statefulset_claims(const struct view *v, struct plan *p, const struct json *set, int64_t ordinal)
{
    struct slice owner = json_string_at(set, "metadata.name");
    struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates"));
    while (json_next(&i)) {
        char *name = claim_name(p, set, i.value, ordinal);
        const struct object *claim = claim_get(v, p, set, name);
        if (claim != NULL && claim->deleting)
            return false;
        if (claim != NULL)
            continue;
        char *made = arena_printf(&p->arena, "create Claim %s Pod %.*s-%lld in StatefulSet %.*s success", name,
                                  SLICE_ARGS(owner), (long long)ordinal, SLICE_ARGS(owner));
        char *failed =
            arena_printf(&p->arena, "create Claim %s for Pod %.*s-%lld in StatefulSet %.*s failed error: ", name,
                         SLICE_ARGS(owner), (long long)ordinal, SLICE_ARGS(owner));
        plan_create(p, "persistentvolumeclaims", json_string_at(set, "metadata.namespace"),
                    new_claim(p->doc, set, i.value, name));
        plan_told(p, &(struct plan_told){set, "statefulset-controller", "SuccessfulCreate", made, false, "FailedCreate",
                                         failed});
    }
    return true;
}

static void set_owner(struct json_doc *d, struct json *owners, const char *api_version, const char *kind,
                      struct slice name, struct slice uid, bool wanted)
{
    struct json_iterator i = json_iterate(owners);
    while (json_next(&i))
        if (slice_equal(json_string_at(i.value, "uid"), uid)) {
            if (!wanted)
                json_iterator_remove(&i);
            wanted = false;
        }
    if (!wanted)
        return;
    struct json *owner = json_new_object(d);
    json_set_str(d, owner, "apiVersion", api_version);
    json_set_str(d, owner, "kind", kind);
    json_set_string(d, owner, "name", name);
    json_set_string(d, owner, "uid", uid);
    json_append(owners, owner);
}

bool statefulset_retain(const struct view *v, struct plan *p, const struct json *set, const struct object *pod,
                        int64_t ordinal, bool leaving)
{
    const struct json *policy = json_at(set, "spec.persistentVolumeClaimRetentionPolicy");
    bool by_set = slice_is(json_string_at(policy, "whenDeleted"), "Delete");
    bool by_pod = slice_is(json_string_at(policy, "whenScaled"), "Delete") && leaving;
    bool settled = true;
    struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates"));
    while (json_next(&i)) {
        const struct object *claim = claim_get(v, p, set, claim_name(p, set, i.value, ordinal));
        if (claim == NULL || claim->deleting)
            continue;
        struct json *was = object_owners(claim, p->doc),
                    *owners = was == NULL ? json_new_array(p->doc) : json_copy(p->doc, was);
        set_owner(p->doc, owners, "apps/v1", "StatefulSet", json_string_at(set, "metadata.name"),
                  json_string_at(set, "metadata.uid"), by_set && !by_pod);
        set_owner(p->doc, owners, "v1", "Pod", pod->name, slice_str(pod->uid), by_pod);
        if (was == NULL ? json_size(owners) == 0 : json_equal(was, owners))
            continue;
        plan_patch_metadata(p, "persistentvolumeclaims", claim, "ownerReferences",
                            json_size(owners) > 0 ? owners : NULL);
        settled = false;
    }
    return settled;
}
