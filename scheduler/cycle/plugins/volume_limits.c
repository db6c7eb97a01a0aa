/* NodeVolumeLimits keeps the number of a CSI driver's volumes on a node within the limit of the node's CSINode. It
 * also keeps a pod from the nodes that lack its driver, if the driver asks for that. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

/* The driver of the claim's volume, or the provisioner that will create it. Empty: none. */
static struct slice driver_of(const struct storage *s, const char *key)
{
    const struct object *claim = storage_claim(s, key);
    const struct object *volume = storage_volume(s, storage_text(claim, "spec.volumeName"));
    return volume != NULL ? storage_text(volume, "spec.csi.driver")
                          : storage_text(storage_class(s, storage_text(claim, "spec.storageClassName")), "provisioner");
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    (void)ret_state, (void)ret_why;
    const struct drivers *drivers = &c->snapshot->storage.drivers;
    return c->pod->claim_count > 0 && drivers->limits.size + drivers->required.size > 0 ? PRE_FILTER_LOOK
                                                                                        : PRE_FILTER_SKIP;
}

/* PersistentVolumes with the same handle are one volume. One that does not exist yet is known by its claim. */
static void note(const struct storage *s, struct map *volumes, const char *key, struct slice driver)
{
    const struct object *volume = storage_volume(s, storage_text(storage_claim(s, key), "spec.volumeName"));
    const struct slice handle = storage_text(volume, "spec.csi.volumeHandle");
    if (slice_equal(driver_of(s, key), driver))
        (void)map_put(volumes, handle.size > 0 ? handle : slice_str(key), volumes);
}

/* A volume stays attached for some time after its pod has gone. */
static void note_attached(const struct storage *s, struct map *volumes, const struct node_info *node,
                          struct slice driver)
{
    const struct map *attached = map_get(&s->drivers.attached, slice_str(node->name));
    struct map_entry *e;
    for (size_t at = 0; attached != NULL && (e = map_next(attached, &at)) != NULL;) {
        const struct object *volume = storage_volume(s, map_key(e));
        if (slice_equal(storage_text(volume, "spec.csi.driver"), driver))
            (void)map_put(volumes, storage_text(volume, "spec.csi.volumeHandle"), volumes);
    }
}

/* A pod that adds no volume fits even on a node that is beyond its limit. */
static bool is_within(const struct cycle *c, const struct node_info *node, struct slice driver, size_t limit)
{
    const struct storage *s = &c->snapshot->storage;
    SCOPED(map_release) struct map volumes = {0};
    note_attached(s, &volumes, node, driver);
    LIST_FOR_EACH(at, &node->pods)
    {
        const struct placed_pod *p = container_of(at, struct placed_pod, link);
        for (size_t i = 0; i < p->claim_count && !p->lifted; i++)
            note(s, &volumes, p->claims[i], driver);
    }
    const size_t before = volumes.size;
    for (size_t i = 0; i < c->pod->claim_count; i++)
        note(s, &volumes, c->pod->claims[i].key, driver);
    return volumes.size == before || volumes.size <= limit;
}

static bool is_within_all(const struct cycle *c, const struct node_info *node)
{
    const struct storage *s = &c->snapshot->storage;
    SCOPED(map_release) struct map checked = {0}; /* drivers */
    const struct map *attached = map_get(&s->drivers.attached, slice_str(node->name));
    size_t most = c->pod->claim_count + (attached == NULL ? 0 : attached->size);
    bool within = true;
    LIST_FOR_EACH(at, &node->pods)
    most += container_of(at, struct placed_pod, link)->claim_count;
    for (size_t i = 0; i < c->pod->claim_count && within; i++) {
        const struct slice driver = driver_of(s, c->pod->claims[i].key);
        const int64_t limit = driver.size == 0 ? -1 : drivers_limit(&s->drivers, node->name, driver);
        if (limit >= 0 && most > (size_t)limit && map_put(&checked, driver, &checked) == NULL)
            within = is_within(c, node, driver, (size_t)limit);
    }
    return within;
}

/* NULL: the node lacks none. */
static const char *missing_driver(const struct cycle *c, const struct node_info *node)
{
    const struct storage *s = &c->snapshot->storage;
    const char *reason = NULL;
    for (size_t i = 0; i < c->pod->claim_count && s->drivers.required.size > 0 && reason == NULL; i++)
        reason = drivers_miss(&s->drivers, node->name, driver_of(s, c->pod->claims[i].key));
    return reason;
}

static bool fits(struct cycle *c, void *, const struct node_info *node)
{
    return missing_driver(c, node) == NULL && is_within_all(c, node);
}

static size_t why(struct cycle *c, void *, const struct node_info *node, const char *ret[WHY_MAX])
{
    const char *missing = missing_driver(c, node);
    ret[0] = missing != NULL ? missing : "node(s) exceed max volume count";
    return 1;
}

const struct plugin plugin_volume_limits = {
    .name = "NodeVolumeLimits",
    .pre_filter = pre_filter,
    .fits = fits,
    .why = why,
    .eviction_helps = true,
    .storage_helps = true,
};
