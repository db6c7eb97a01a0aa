/* What the files of the plugin DynamicResources share: dynamic_resources.c chooses the devices, and
 * dynamic_resources_bind.c writes the choice to the API. dynamic_resources_why.c explains a refusal. */
#ifndef SCHEDULER_CYCLE_PLUGINS_DYNAMIC_RESOURCES_H
#define SCHEDULER_CYCLE_PLUGINS_DYNAMIC_RESOURCES_H

#include "common/base.h"
#include "scheduler/cycle/allocation.h"
#include "scheduler/cycle/framework.h"

#define VARIANTS_MAX 16

/* A pod's extended resources need a claim only on the nodes that have none of them. So a demand is a variant for the
 * set of those resources. */
struct demand_variant {
    uint32_t resources; /* a set of positions in device_state.resources */
    struct device_demand demand;
    struct device_memo *memo; /* NULL: `error` says why the demand cannot be met */
    struct err error;
    const struct demand_claim **claims; /* by the position in pod_devices.claims; NULL: it is allocated */
    struct json *spec, *mappings;       /* parts of the claim for the extended resources */
};

/* The plugin's state from PreFilter to Reserve, in the memory of pod_info.devices. */
struct device_state {
    struct snapshot *snapshot;
    struct pod_info *pod;
    struct allocator allocator;
    struct extended_resource *resources;
    size_t resource_count;
    struct demand_variant *variants[VARIANTS_MAX];
    size_t variant_count;
    bool explains; /* the budget is that of the explanation by now */
};

/* The first allocated claim that the node cannot use; NULL: none. */
struct device_claim *dynamic_resources_unavailable(const struct device_state *s, const struct node_info *node);
struct demand_variant *dynamic_resources_variant(struct device_state *s,
                                                 const struct node_info *node); /* NULL: too many */
enum search_outcome dynamic_resources_search(struct device_state *s, const struct node_info *node, int32_t *ret_score);
int64_t dynamic_resources_timeout_us(const struct pod_info *pod);

int64_t dynamic_resources_miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same);
void dynamic_resources_explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret);

enum pre_bind dynamic_resources_pre_bind(struct snapshot *s, struct pod_info *pod, const char *node,
                                         struct api_writes *writes, struct err *reterr);
void dynamic_resources_post_filter(struct snapshot *s, struct pod_info *pod, struct api_writes *writes);

#endif
