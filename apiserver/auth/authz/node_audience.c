/* Finds the audiences in a pod's projected and CSI volumes. */
#include "common/base.h"

#include "apiserver/auth/authz/node_audience.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "common/map.h"

struct search {
    const struct admission_view *view;
    struct slice namespace, audience;
    struct map claims, drivers; /* already examined: a pod may name one many times */
    bool found;
};

static void examine_driver(struct search *s, struct slice name)
{
    if (s->found || name.size == 0 || map_put(&s->drivers, name, s) != NULL)
        return;
    const struct json *driver = s->view->get(s->view, &kind_csidriver, SLICE(""), name);
    s->found = json_find(json_at(driver, "spec.tokenRequests"), "audience", s->audience) != NULL;
}

static void examine_claim(void *arg, enum pod_use use, struct slice name)
{
    struct search *s = arg;
    if (s->found || use != POD_USES_CLAIM || map_put(&s->claims, name, s) != NULL)
        return;
    const struct json *claim = s->view->get(s->view, &kind_persistentvolumeclaim, s->namespace, name);
    const struct slice volume = json_string_at(claim, "spec.volumeName");
    if (volume.size > 0)
        examine_driver(
            s, json_string_at(s->view->get(s->view, &kind_persistentvolume, SLICE(""), volume), "spec.csi.driver"));
}

bool pod_names_audience(const struct admission_view *view, const struct json *pod, struct slice audience)
{
    struct search s = {.view = view, .namespace = json_string_at(pod, "metadata.namespace"), .audience = audience};
    struct json_iterator volume = json_iterate(json_at(pod, "spec.volumes"));
    while (json_next(&volume)) {
        struct json_iterator source = json_iterate(json_at(volume.value, "projected.sources"));
        while (json_next(&source)) {
            const struct json *token = json_get(source.value, "serviceAccountToken");
            s.found |= token != NULL && slice_equal(json_string_at(token, "audience"), audience);
        }
        examine_driver(&s, json_string_at(volume.value, "csi.driver"));
    }
    if (!s.found)
        pod_uses(json_get(pod, "spec"), json_string_at(pod, "metadata.name"), examine_claim, &s);
    map_release(&s.claims);
    map_release(&s.drivers);
    return s.found;
}
