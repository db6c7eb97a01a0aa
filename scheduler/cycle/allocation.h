/* Builds and reads status.allocation of a ResourceClaim, and builds the claim for a pod's extended resources. Pure. The
 * plugin DynamicResources calls it. */
#ifndef SCHEDULER_CYCLE_ALLOCATION_H
#define SCHEDULER_CYCLE_ALLOCATION_H

#include "common/base.h"
#include "common/env/random.h"
#include "scheduler/cycle/allocator.h"

/* One claim's part of the allocator's last search, which was successful. `random` makes the IDs of shares. */
struct json *allocation_build(struct json_doc *d, const struct allocator *a, const struct demand_claim *claim,
                              struct random *random);

/* Checks the binding conditions of an allocated claim. Returns 0 when all are true. ERR_BUSY: one is not true yet, and
 * *ret_left_us is the time until its timeout. ERR_TIMEOUT or ERR_CONFLICT: the allocation has failed. */
int allocation_check(const struct json *claim, int64_t wall_us, int64_t timeout_us, int64_t *ret_left_us,
                     struct err *reterr);

/* An extended resource of a pod that the devices of a class provide. */
struct extended_resource {
    struct slice name;
    const struct device_class *class;
    uint32_t kind; /* in the table of nodes */
};

/* The name is a function of the pod, so that every scheduler finds the claim of an interrupted binding. */
char *extended_claim_name(struct arena *memory, struct slice pod_name, const char *pod_uid);
/* Returns the claim's spec for these resources, which are sorted by name. *ret_mappings is for the pod's
 * status.extendedResourceClaimStatus. */
struct json *extended_claim_spec(struct json_doc *d, const struct json *pod, const struct extended_resource *all,
                                 size_t count, struct json **ret_mappings);

#endif
