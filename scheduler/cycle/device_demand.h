/* What a pod's unallocated claims ask for, read once for all nodes. Pure. The plugin DynamicResources builds it, and
 * the allocator searches for it. */
#ifndef SCHEDULER_CYCLE_DEVICE_DEMAND_H
#define SCHEDULER_CYCLE_DEVICE_DEMAND_H

#include "common/base.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "scheduler/state/devices.h"

#define DEMAND_DEVICES_MAX 1024 /* devices in all claims of a pod; also the limit of their requests and subrequests */
#define CONSTRAINTS_MAX 32      /* constraints per claim */

struct device_constraint {
    struct slice attribute; /* "example.com/numa" */
    bool distinct;          /* else it must match */
};

struct demand_claim {
    const char *key;
    const struct json *spec; /* its spec.devices */
    struct device_constraint constraints[CONSTRAINTS_MAX];
};

struct demand_selector {
    struct slice expression;
    struct device_filter *filter; /* NULL until it is needed */
};

/* One way to satisfy a request: its `exactly`, or one of its `firstAvailable`. */
struct device_option {
    const struct demand_claim *claim;
    struct slice request;
    const char *name; /* "request" or "request/subrequest" */
    const struct device_class *class;
    struct demand_selector *selectors; /* those of the class come first */
    size_t selector_count, class_selector_count;
    const struct json *tolerations, *capacity;
    size_t count;         /* 0: all devices that match */
    uint32_t constraints; /* the set of those that apply */
    int32_t score;        /* higher for earlier subrequests */
    bool admin;
};

struct device_request {
    struct device_option *options; /* in order of preference */
    size_t count;
};

/* Zero-initialised but for `memory`. It borrows the claims and the classes. */
struct device_demand {
    struct arena *memory;
    struct device_request *requests; /* from all claims, in their order */
    size_t count, capacity, option_count;
    uint64_t hash; /* the same for claims with the same specs */
    bool ranked;   /* a request has subrequests */
};

/* Appends a claim's requests. ERR_NOT_FOUND: a class does not exist. ERR_INVALID: no allocation can satisfy them. */
int device_demand_add(struct device_demand *d, const struct devices *devices, const char *key, const struct json *claim,
                      const struct demand_claim **ret, struct err *reterr);

/* True if a list of request names, as constraints and configurations have it, includes the option. */
bool device_option_is_listed(const struct device_option *o, const struct json *names);
/* What the option would consume of one of a device's capacities, rounded up by its requestPolicy. False if the policy
 * or the device's total does not allow that amount. */
bool device_option_consumes(const struct device_option *o, struct slice name, const struct json *capacity,
                            struct quantity *ret, struct quantity *ret_total);

#endif
