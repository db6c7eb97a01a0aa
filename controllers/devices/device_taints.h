/* Which taints an allocated device has, and when they evict. For taint_eviction.c and taint_rule.c. Pure. */
#ifndef CONTROLLERS_DEVICES_DEVICE_TAINTS_H
#define CONTROLLERS_DEVICES_DEVICE_TAINTS_H

#include "common/base.h"
#include "controllers/framework/view.h"

#define DEVICE_RESULTS "status.allocation.devices.results" /* in a claim; a `result` is one of them */

/* The seconds for which a result tolerates a NoExecute taint; -1: without a limit. */
int64_t device_tolerated_s(const struct json *result, const struct json *taint);
bool device_rule_selects_result(const struct json *spec, const struct json *result);
/* Visits the DeviceTaintRules that may evict from the result's pool. */
void device_each_evicting_rule(const struct view *v, const struct json *result, cache_each_fn *each, void *arg);
/* The newest generation of a pool, which is "driver/pool". Only its slices count. */
int64_t device_pool_generation(const struct view *v, const char *pool);

static inline bool pod_can_be_evicted(const struct object *pod)
{
    return !pod->deleting && !pod->ended && pod->node.size > 0;
}

#endif
