/* Tracks failed sandbox starts; see health.h. */
#include "common/base.h"
#include "nodeagent/node/health.h"

#include <stdio.h>

#include "common/map.h"
#include "nodeagent/pod/resources.h"

/* Network plugins and runtimes take settings from annotations with names of their own choice. */
static bool has_annotations(const struct pod *p)
{
    for (struct json_iterator at = json_iterate(json_at(p->tree, "metadata.annotations")); json_next(&at);)
        if (!slice_has_prefix(at.key, SLICE("kubectl.kubernetes.io/")))
            return true;
    return false;
}

static bool has_image_volume(const struct pod *p)
{
    for (size_t i = 0; i < p->volume_count; i++)
        if (p->volumes[i].kind == POD_VOLUME_IMAGE)
            return true;
    return false;
}

bool health_is_plain(const struct pod *p)
{
    const struct cgroup_limits limits = pod_cgroup_limits(p);
    return limits.cpu_limit_milli <= 0 && limits.memory_limit_bytes <= 0 && p->runtime_class == NULL && !p->own_users &&
           p->sysctl_count == 0 && p->port_count == 0 && !has_annotations(p) && !has_image_volume(p);
}

void health_started(struct health *h) { *h = (struct health){0}; }

void health_failed(struct health *h, const char *uid, const char *why, uint64_t now_ms)
{
    uint64_t pod = hash_bytes(slice_str(uid));
    bool known = false;
    if (now_ms - h->failed_at_ms > HEALTH_KEEPS_MS)
        h->failed_count = 0;
    for (size_t i = 0; i < h->failed_count; i++)
        known |= h->failed[i] == pod;
    if (!known && h->failed_count < HEALTH_PODS)
        h->failed[h->failed_count++] = pod;
    h->failed_at_ms = now_ms;
    (void)snprintf(h->why, sizeof h->why, "%s", why);
}

const char *health_problem(const struct health *h, uint64_t now_ms)
{
    return h->failed_count == HEALTH_PODS && now_ms - h->failed_at_ms <= HEALTH_KEEPS_MS ? h->why : NULL;
}
