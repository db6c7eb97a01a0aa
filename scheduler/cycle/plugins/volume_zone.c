/* VolumeZone keeps a pod in the zones and regions that the labels of its bound volumes name. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

/* A volume's older label also matches a node that has only the newer one. */
static const struct {
    const char *label, *newer;
} places[] = {
    {"topology.kubernetes.io/zone", NULL},
    {"topology.kubernetes.io/region", NULL},
    {"failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"},
    {"failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"},
};

static bool has_place(const struct json *labels)
{
    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (json_get(labels, places[i].label) != NULL)
            return true;
    return false;
}

/* VolumeBinding has looked the volumes up. */
static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    (void)ret_state, (void)ret_why;
    for (size_t i = 0; i < c->pod->claim_count; i++)
        if (has_place(c->pod->claims[i].volume_labels))
            return PRE_FILTER_LOOK;
    return PRE_FILTER_SKIP;
}

/* `list` has the form "a__b". */
static bool is_listed(const char *list, struct slice value)
{
    for (const char *end; (end = strstr(list, "__")) != NULL; list = end + 2)
        if (slice_equal(slice_of(list, (size_t)(end - list)), value))
            return true;
    return slice_is(value, list);
}

static bool reaches(const struct json *node, const struct json *volume)
{
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        const struct slice wanted = json_string(json_get(volume, places[i].label));
        const struct json *own = json_get(node, places[i].label);
        if (own == NULL && places[i].newer != NULL)
            own = json_get(node, places[i].newer);
        if (wanted.size > 0 && (own == NULL || !is_listed(wanted.data, json_string(own))))
            return false;
    }
    return true;
}

/* A node without any such label is in a cluster of one zone. */
static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    for (size_t i = 0; i < c->pod->claim_count && has_place(node->labels); i++)
        if (!reaches(node->labels, c->pod->claims[i].volume_labels))
            return false;
    return true;
}

const struct plugin plugin_volume_zone = {
    .name = "VolumeZone",
    .pre_filter = pre_filter,
    .fits = fits,
    .reason = "node(s) had no available volume zone",
    .storage_helps = true,
};
