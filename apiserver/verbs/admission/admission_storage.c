/* The admission plugins StorageObjectInUseProtection and PersistentVolumeClaimResize. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "common/kube/quantity.h"

int admission_protection(const struct admission *a, struct failure *f)
{
    const struct verb_facts *v = a->v;
    struct json_doc *d = a->d;
    (void)f; /* it rejects nothing */
    const char *name = v->kind == &kind_persistentvolumeclaim   ? "kubernetes.io/pvc-protection"
                       : v->kind == &kind_persistentvolume      ? "kubernetes.io/pv-protection"
                       : v->kind == &kind_volumeattributesclass ? "kubernetes.io/vac-protection"
                                                                : NULL;
    if (name == NULL || a->old != NULL)
        return 0;
    struct json *metadata = json_ensure_object(d, a->object, "metadata");
    struct json_iterator i = json_iterate(json_get(metadata, "finalizers"));
    while (json_next(&i))
        if (slice_is(json_string(i.value), name))
            return 0;
    member_append(d, metadata, "finalizers", json_new_str(d, name));
    return 0;
}

static bool grows(const struct json *claim, const struct json *old)
{
    static const char path[] = "spec.resources.requests.storage";
    struct quantity now, before;
    return quantity_parse(json_string_at(claim, path), &now, NULL) == 0 &&
           quantity_parse(json_string_at(old, path), &before, NULL) == 0 && quantity_compare(now, before) > 0;
}

static struct slice class_of(const struct json *claim)
{
    struct slice old =
        json_string(json_get(json_at(claim, "metadata.annotations"), "volume.beta.kubernetes.io/storage-class"));
    return old.size > 0 ? old : json_string_at(claim, "spec.storageClassName");
}

int admission_resize(const struct admission *a, struct failure *f)
{
    const struct verb_facts *v = a->v;
    bool allowed = false;
    if (v->kind != &kind_persistentvolumeclaim || a->old == NULL || v->subresource != NULL || !grows(a->object, a->old))
        return 0;
    for (size_t i = 0; i < v->class_count; i++)
        if (slice_equal(json_string_at(v->classes[i], "metadata.name"), class_of(a->object)))
            allowed = json_bool_at(v->classes[i], "allowVolumeExpansion", false);
    if (allowed && slice_equal(class_of(a->object), class_of(a->old)))
        return 0;
    return admission_forbid(a, f,
                            "only dynamically provisioned pvc can be resized and the storageclass that "
                            "provisions the pvc must support resize");
}
