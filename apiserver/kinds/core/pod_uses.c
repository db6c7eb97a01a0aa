/* Finds the object references in a pod spec. */
#include "common/base.h"

#include "apiserver/kinds/core/pod_uses.h"
#include "common/buf.h"

#define MEMBER(name) {(name), sizeof(name) - 1}

/* Members that name an object, at any depth: in volumes, projected sources and the environment. */
static const struct {
    struct slice member;
    const char *name;
    enum pod_use use;
} users[] = {
    {MEMBER("secret"), "secretName", POD_USES_SECRET},
    {MEMBER("secret"), "name", POD_USES_SECRET},
    {MEMBER("secretRef"), "name", POD_USES_SECRET},
    {MEMBER("secretKeyRef"), "name", POD_USES_SECRET},
    {MEMBER("nodePublishSecretRef"), "name", POD_USES_SECRET},
    {MEMBER("azureFile"), "secretName", POD_USES_SECRET},
    {MEMBER("imagePullSecrets"), "name", POD_USES_SECRET},
    {MEMBER("configMap"), "name", POD_USES_CONFIG_MAP},
    {MEMBER("configMapRef"), "name", POD_USES_CONFIG_MAP},
    {MEMBER("configMapKeyRef"), "name", POD_USES_CONFIG_MAP},
    {MEMBER("persistentVolumeClaim"), "claimName", POD_USES_CLAIM},
};

struct search {
    struct slice pod;
    void (*see)(void *arg, enum pod_use use, struct slice name);
    void *arg;
};

static void report(const struct search *s, enum pod_use use, struct slice name)
{
    if (name.size > 0)
        s->see(s->arg, use, name);
}

/* The PVC of an ephemeral volume is named after the pod and the volume. */
static void look_at_ephemeral(const struct search *s, const struct json *volume)
{
    struct buf name = {0};
    if (json_type(json_get(volume, "ephemeral")) != JSON_OBJECT)
        return;
    buf_printf(&name, "%.*s-%.*s", SLICE_ARGS(s->pod), SLICE_ARGS(json_string_at(volume, "name")));
    report(s, POD_USES_CLAIM, buf_slice(&name));
    buf_release(&name);
}

/* `member` is the key of the value or of its list. The JSON parser limits the depth. */
static void look(const struct search *s, struct slice member, const struct json *value)
{
    struct json_iterator i = json_iterate(value);
    bool list = json_type(value) == JSON_ARRAY;
    for (size_t n = 0; n < ARRAY_LEN(users) && !list; n++)
        if (slice_equal(member, users[n].member))
            report(s, users[n].use, json_string_at(value, users[n].name));
    if (!list && slice_is(member, "volumes"))
        look_at_ephemeral(s, value);
    while (json_next(&i))
        if (json_type(i.value) == JSON_OBJECT || json_type(i.value) == JSON_ARRAY)
            look(s, list ? member : i.key, i.value);
}

void pod_uses(const struct json *spec, struct slice pod, void (*see)(void *arg, enum pod_use use, struct slice name),
              void *arg)
{
    struct search s = {pod, see, arg};
    look(&s, SLICE("spec"), spec);
}

static void note_use(void *arg, enum pod_use use, struct slice name)
{
    static const char *const words[] = {[POD_USES_SECRET] = "secrets",
                                        [POD_USES_CONFIG_MAP] = "configmaps",
                                        [POD_USES_CLAIM] = "persistentvolumeclaims"};
    const char **ret_word = arg;
    (void)name;
    *ret_word = words[use];
}

/* The type of an API object that the pod refers to, besides those of pod_uses; NULL: none. */
static const char *other_reference(const struct json *spec)
{
    struct json_iterator volume = json_iterate(json_get(spec, "volumes"));
    while (json_next(&volume)) {
        if (json_get(volume.value, "csi") != NULL)
            return "csidrivers (via CSI volumes)";
        if (json_get(volume.value, "glusterfs") != NULL)
            return "endpoints (via glusterFS volumes)";
        struct json_iterator source = json_iterate(json_at(volume.value, "projected.sources"));
        while (json_next(&source)) {
            if (json_get(source.value, "serviceAccountToken") != NULL)
                return "serviceaccounts (via projected volumes)";
            if (json_get(source.value, "clusterTrustBundle") != NULL)
                return "clustertrustbundles";
            if (json_get(source.value, "podCertificate") != NULL)
                return "podcertificates";
        }
    }
    return json_size(json_get(spec, "resourceClaims")) > 0 ? "resourceclaims" : NULL;
}

const char *pod_uses_any(const struct json *pod)
{
    const char *used = NULL;
    if (json_string_at(pod, "spec.serviceAccountName").size > 0)
        return "a service account";

    pod_uses(json_get(pod, "spec"), json_string_at(pod, "metadata.name"), note_use, &used);
    return used != NULL ? used : other_reference(json_get(pod, "spec"));
}
