/* The admission plugins that are disabled by default. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "common/map.h"

/* The ephemeral containers are last, because only they are added through a subresource. */
static const struct {
    const char *list, *holder, *member, *path;
} pullers[] = {
    {"initContainers", NULL, "imagePullPolicy", "imagePullPolicy"},
    {"containers", NULL, "imagePullPolicy", "imagePullPolicy"},
    {"volumes", "image", "pullPolicy", "image.pullPolicy"},
    {"ephemeralContainers", NULL, "imagePullPolicy", "imagePullPolicy"},
};

static struct json *list_of(const struct json *pod, size_t puller)
{
    return json_get(json_get(pod, "spec"), pullers[puller].list);
}

static bool has_new_image(const struct json *pod, const struct json *old)
{
    SCOPED(map_release) struct map known = {0};
    bool found = false;
    for (size_t p = 0; p < ARRAY_LEN(pullers); p++)
        for (struct json_iterator i = json_iterate(list_of(old, p)); json_next(&i);)
            (void)map_put(&known, json_string_at(i.value, "image"), i.value); /* containers may share an image */

    for (size_t p = 0; p < ARRAY_LEN(pullers); p++)
        for (struct json_iterator i = json_iterate(list_of(pod, p)); json_next(&i);)
            found |= map_get(&known, json_string_at(i.value, "image")) == NULL;
    return found;
}

/* The pull policy is immutable, so a pod that is older than the plugin can be updated only if it is left alone. */
static bool must_pull(const struct admission *a)
{
    return a->v->kind == &kind_pod && a->v->subresource == NULL && (a->old == NULL || has_new_image(a->object, a->old));
}

/* Leaves out the elements that `skipped` names too. */
static void set_always(const struct admission *a, size_t p, const struct json *skipped)
{
    for (struct json_iterator i = json_iterate(list_of(a->object, p)); json_next(&i);) {
        struct json *holder = pullers[p].holder == NULL ? i.value : json_get(i.value, pullers[p].holder);
        if (holder != NULL && json_find(skipped, "name", json_string_at(i.value, "name")) == NULL)
            json_set_str(a->d, holder, pullers[p].member, "Always");
    }
}

/* AlwaysPullImages: a user who cannot pull an image must not use a copy that is on the node. */
int admission_pull_change(const struct admission *a, struct failure *f)
{
    const size_t ephemeral = ARRAY_LEN(pullers) - 1;
    (void)f; /* this step rejects nothing */
    if (a->v->subresource != NULL && strcmp(a->v->subresource, "ephemeralcontainers") == 0)
        set_always(a, ephemeral, list_of(a->old, ephemeral));
    if (!must_pull(a))
        return 0;

    for (size_t p = 0; p < ARRAY_LEN(pullers); p++)
        set_always(a, p, NULL);
    return 0;
}

int admission_pull_validate(const struct admission *a, struct failure *f)
{
    if (!must_pull(a))
        return 0;

    for (size_t p = 0; p < ARRAY_LEN(pullers); p++) {
        for (struct json_iterator i = json_iterate(list_of(a->object, p)); json_next(&i);) {
            const struct slice policy = json_string_at(i.value, pullers[p].path);
            if ((pullers[p].holder == NULL || json_get(i.value, pullers[p].holder) != NULL) &&
                !slice_is(policy, "Always"))
                return admission_forbid(a, f,
                                        "spec.%s[%zu].%s: Unsupported value: \"%.*s\": supported values: \"Always\"",
                                        pullers[p].list, i.position - 1, pullers[p].path, SLICE_ARGS(policy));
        }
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
            return admission_forbid(a, f, "Use of external IPs is denied by admission control");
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
