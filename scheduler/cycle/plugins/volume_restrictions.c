/* VolumeRestrictions allows only one pod in the cluster to use a ReadWriteOncePod claim. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "scheduler/cycle/framework.h"

static bool is_for_one_pod(const struct object *claim)
{
    static const char *const paths[] = {"spec.accessModes"};
    struct slice modes, mode;
    if (claim == NULL || json_pick(bytes_slice(claim->json), paths, 1, &modes, NULL) != 0)
        return false;
    for (size_t at = 0; json_pick_element(modes, &at, &mode);)
        if (slice_is(mode, "\"ReadWriteOncePod\""))
            return true;
    return false;
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    (void)ret_state, (void)ret_why;
    for (size_t i = 0; i < c->pod->claim_count; i++)
        if (snapshot_claim_users(c->snapshot, c->pod->claims[i].key) > 0 &&
            is_for_one_pod(storage_claim(&c->snapshot->storage, c->pod->claims[i].key)))
            return PRE_FILTER_LOOK;
    return PRE_FILTER_SKIP;
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)c, (void)state, (void)node;
    return false;
}

const struct plugin plugin_volume_restrictions = {
    .name = "VolumeRestrictions",
    .of_pods = true,
    .pre_filter = pre_filter,
    .fits = fits,
    .reason = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by "
              "another pod",
    .eviction_helps = true,
};
