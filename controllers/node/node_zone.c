/* Kubernetes' eviction rates; see node_zone.h. Normally one node of a zone is evicted every 10 s. While more than 55
 * % of a zone are not ready, the rate is one in 100 s if the zone has more than 50 nodes, and zero otherwise. A zone
 * with no ready node has the normal rate, but nothing is evicted if the whole cluster has none. No state is kept:
 * the taints give the time of the last eviction, and the node that has waited longest is next. */
#include "common/base.h"

#include "controllers/node/node_zone.h"

#define USUAL_MS 10000
#define REDUCED_MS 100000
#define LARGE_ZONE 50
#define MOST_PERCENT 55
#define LOOK_AGAIN_MS 10000 /* the zone may have changed by then */

struct zone {
    const struct view *view;
    const struct object *node; /* the node to decide on */
    struct slice region, name;
    bool any_ready;       /* in the whole cluster */
    size_t ready, silent; /* in the zone */
    size_t ahead;         /* nodes in the zone that have waited longer */
    int64_t last_us;      /* the time of the last eviction */
};

/* Kubernetes prefers the deprecated labels. */
static struct slice region_of(const struct object *node)
{
    const struct slice old = object_label(node, SLICE("failure-domain.beta.kubernetes.io/region"));
    return old.data != NULL ? old : object_label(node, SLICE("topology.kubernetes.io/region"));
}

static struct slice zone_of(const struct object *node)
{
    const struct slice old = object_label(node, SLICE("failure-domain.beta.kubernetes.io/zone"));
    return old.data != NULL ? old : object_label(node, SLICE("topology.kubernetes.io/zone"));
}

static bool waits_longer(const struct object *a, const struct object *b)
{
    return a->ready_since_us != b->ready_since_us ? a->ready_since_us < b->ready_since_us : strcmp(a->key, b->key) < 0;
}

static void count(void *arg, struct object *node)
{
    struct zone *z = arg;
    bool ready = node->ready == OBJECT_READY;
    const bool counts = object_label(node, SLICE("node.kubernetes.io/exclude-disruption")).data == NULL;
    z->any_ready = z->any_ready || (counts && ready);
    if (!slice_equal(zone_of(node), z->name) || !slice_equal(region_of(node), z->region))
        return;
    z->ready += counts && ready;
    z->silent += counts && !ready;
    if (node->silenced_us != 0)
        z->last_us = MAX(z->last_us, view_since_us(z->view, node, node->silenced_us));
    z->ahead += !ready && node->silenced_us == 0 && waits_longer(node, z->node);
}

/* The interval between two evictions in the zone, in ms; 0: evictions are stopped. */
static uint64_t pace(const struct zone *z)
{
    size_t total = z->ready + z->silent;
    if (z->ready == 0 || z->silent <= 2 || z->silent * 100 < total * MOST_PERCENT)
        return USUAL_MS;
    return total > LARGE_ZONE ? REDUCED_MS : 0;
}

bool node_zone_evicts(const struct view *v, const struct object *node, uint64_t *ret_again_ms)
{
    struct zone z = {.view = v, .node = node, .region = region_of(node), .name = zone_of(node)};
    view_each(v, "nodes", count, &z);
    uint64_t pace_ms = pace(&z);
    *ret_again_ms = LOOK_AGAIN_MS;
    if (!z.any_ready)
        return false;
    if (node->silenced_us != 0)
        return true; /* its eviction has begun */
    if (pace_ms == 0)
        return false;
    int64_t left_ms = (z.last_us - v->wall_us) / 1000 + (int64_t)pace_ms;
    if (z.ahead == 0 && left_ms <= 0)
        return true;
    if (z.ahead == 0)
        *ret_again_ms = MIN((uint64_t)left_ms + 1, (uint64_t)LOOK_AGAIN_MS);
    return false;
}
