/* The admission plugins that are disabled by default. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"

static const char *const lists[] = {"initContainers", "containers", "ephemeralContainers"};

/* AlwaysPullImages: a user who cannot pull an image must not use a copy that is on the node. */
int admission_pull_change(const struct admission *a, struct failure *f)
{
    (void)f; /* this step rejects nothing */
    if (a->v->kind != &kind_pod || (a->v->subresource != NULL && strcmp(a->v->subresource, "ephemeralcontainers") != 0))
        return 0;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(json_get(a->object, "spec"), lists[l]));
        while (json_next(&i))
            json_set_str(a->d, i.value, "imagePullPolicy", "Always");
    }
    return 0;
}

int admission_pull_validate(const struct admission *a, struct failure *f)
{
    if (a->v->kind != &kind_pod || a->old != NULL)
        return 0;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(json_get(a->object, "spec"), lists[l]));
        while (json_next(&i))
            if (!slice_is(json_string_at(i.value, "imagePullPolicy"), "Always"))
                return admission_forbid(a, f,
                                        "spec.%s[%zu].imagePullPolicy: Unsupported value: \"%.*s\": supported values: "
                                        "\"Always\"",
                                        lists[l], i.position - 1,
                                        SLICE_ARGS(json_string_at(i.value, "imagePullPolicy")));
    }
    return 0;
}

static bool has(const struct json *list, const struct json *value)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        if (json_equal(i.value, value))
            return true;
    return false;
}

/* DenyServiceExternalIPs: existing external IPs may stay. */
int admission_external_ips(const struct admission *a, struct failure *f)
{
    if (a->v->kind != &kind_service || a->v->subresource != NULL)
        return 0;
    struct json_iterator i = json_iterate(json_at(a->object, "spec.externalIPs"));
    while (json_next(&i))
        if (!has(json_at(a->old, "spec.externalIPs"), i.value))
            return admission_forbid(a, f, "Use of external IPs is denied by admission control.");
    return 0;
}

/* LimitPodHardAntiAffinityTopology: one pod must not keep others off a whole zone. */
int admission_topology(const struct admission *a, struct failure *f)
{
    static const char path[] = "spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution";
    if (a->v->kind != &kind_pod || a->v->subresource != NULL)
        return 0;
    struct json_iterator i = json_iterate(json_at(a->object, path));
    while (json_next(&i))
        if (!slice_is(json_string_at(i.value, "topologyKey"), "kubernetes.io/hostname"))
            return admission_forbid(
                a, f,
                "affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey %.*s but only key "
                "kubernetes.io/hostname is allowed",
                SLICE_ARGS(json_string_at(i.value, "topologyKey")));
    return 0;
}
