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

static bool is_placed(const struct object *volume)
{
    for (size_t i = 0; i < ARRAY_LEN(places) && volume != NULL; i++)
        if (object_label(volume, slice_str(places[i].label)).size > 0)
            return true;
    return false;
}

/* The state is the list of the pod's volumes that name a place, ended by NULL. */
static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    (void)ret_why;
    if (c->pod->claim_count == 0)
        return PRE_FILTER_SKIP;
    const struct storage *s = &c->snapshot->storage;
    const struct object **volumes = arena_alloc(&c->memory, (c->pod->claim_count + 1) * sizeof(struct object *));
    size_t count = 0;
    for (size_t i = 0; i < c->pod->claim_count; i++) {
        const struct object *claim = storage_claim(s, c->pod->claims[i].key);
        const struct object *volume = storage_volume(s, storage_text(claim, "spec.volumeName"));
        if (is_placed(volume))
            volumes[count++] = volume;
    }
    volumes[count] = NULL;
    *ret_state = volumes;
    return count > 0 ? PRE_FILTER_LOOK : PRE_FILTER_SKIP;
}

/* `list` has the form "a__b". */
static bool is_listed(struct slice list, struct slice value)
{
    for (const char *end; (end = memmem(list.data, list.size, "__", 2)) != NULL;) {
        const size_t size = (size_t)(end - list.data);
        if (slice_equal(slice_of(list.data, size), value))
            return true;
        list = slice_from(list, size + 2);
    }
    return slice_equal(list, value);
}

static bool reaches(const struct json *node, const struct object *volume)
{
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        const struct slice wanted = object_label(volume, slice_str(places[i].label));
        const struct json *own = json_get(node, places[i].label);
        if (own == NULL && places[i].newer != NULL)
            own = json_get(node, places[i].newer);
        if (wanted.size > 0 && (own == NULL || !is_listed(wanted, json_string(own))))
            return false;
    }
    return true;
}

/* A node without any such label is in a cluster of one zone. */
static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)c;
    for (const struct object **volume = state; *volume != NULL && has_place(node->labels); volume++)
        if (!reaches(node->labels, *volume))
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
