/* The scheduler's view of dynamic resource allocation: the devices of ResourceSlices by pool and node, DeviceClasses,
 * and what each ResourceClaim holds. session.c reports every change, and the allocator reads the result.
 *
 * A device counts as allocated from the moment of the decision. That promise ends only when the cache shows the claim's
 * allocation, or proves that its write can no longer succeed. So no device is allocated twice. */
#ifndef SCHEDULER_STATE_DEVICES_H
#define SCHEDULER_STATE_DEVICES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "common/map.h"
#include "scheduler/state/device_filters.h"

/* The allocations of one device. It outlives the slices that list the device. */
struct device_use {
    uint32_t holders, shares; /* allocations of the whole device; of a part of it */
    uint32_t watchers;        /* requests with adminAccess in the search that is running */
    struct map consumed;      /* name of a capacity → __int128 *, in nano units */
    struct device *device;    /* in the pool's newest generation; NULL: none */
    struct device_pool *pool;
    size_t references;
    char name[];
};

/* What a device takes from a counter that it shares with others, in nano units. */
struct device_draw {
    __int128 *left, amount;
};

/* The nodes that can use a device. With neither member, all can. */
struct device_reach {
    struct slice node;
    const struct json *selector;
};

struct device {
    struct device_use *use;
    const struct json *json, *taints;
    const struct json **rule_taints; /* from the DeviceTaintRules that select it, in its pool's memory */
    uint32_t rule_taint_count, rule_taint_capacity;
    struct device_slice *slice;
    struct device_reach reach;
    struct device_draw *draws;
    uint32_t draw_count;
    uint32_t number; /* for device_filters.h */
    bool shareable;  /* allowMultipleAllocations */
};

struct device_slice {
    struct device_pool *pool;
    struct device_host *host;
    int64_t generation;
    bool per_device; /* its devices have different reaches; else all have `reach` */
    struct device_reach reach;
    struct json_doc *doc;
    const struct json *spec;
    struct slice name;
    size_t count;
    struct device devices[];
};

enum pool_state { POOL_USABLE, POOL_INCOMPLETE, POOL_INVALID };

struct device_pool {
    int64_t generation; /* the newest; slices of others are ignored */
    enum pool_state state;
    bool has_conditions;      /* a device has binding conditions, so other pools are preferred */
    struct device_host *host; /* the only one that its slices have; NULL: several */
    const char *flaw;         /* why it is not usable */
    char *key;                /* "driver/pool" */
    struct slice driver, name;
    struct map slices, uses; /* by name */
    struct arena memory;     /* counters, draws, lists of taints and `flaw` */
};

/* The slices that name one node, or all those that name none. */
struct device_host {
    uint64_t changed_at;
    struct device_slice **slices;
    size_t count, capacity;
    bool sorted;
    char *name;
};

struct device_class {
    struct json_doc *doc;
    const struct json *spec;
    struct slice name;
    int64_t created_us;
};

/* A DeviceTaintRule that keeps devices from claims. */
struct device_rule {
    struct json_doc *doc;
    const struct json *spec;
};

/* The allocation of one claim. */
struct device_holding {
    struct json_doc *doc;
    const struct json *allocation;
    uint64_t hash;    /* covers the allocation's text in the cache */
    uint64_t promise; /* its number while the cache does not show the allocation; else 0 */
    uint64_t sent_on; /* the version of the claim on which the promise's last write is conditional; 0: none */
    bool abandoned;   /* its binding has failed, but that write may still succeed */
};

/* The outcome of a search for one set of claims on each node. It holds until the node or its devices change. */
#define DEVICE_MEMOS 32
struct device_memo {
    uint64_t hash, last_use;
    struct device_verdict {
        uint64_t at; /* the clock of the search; 0: there was none */
        int32_t score;
        uint8_t outcome; /* enum search_outcome */
    } *nodes;            /* by slot */
    uint32_t slots;
};

/* Zero-initialised is empty. */
struct devices {
    bool served;              /* the caches of slices, classes and claims are filled */
    const struct map *claims; /* key → struct object *; the owner's cache, which may be NULL */
    struct map slices, pools, hosts, classes, rules;
    struct map holdings;  /* claim key → struct device_holding * */
    struct map unsettled; /* the pools whose slices have changed */
    struct map extended;  /* name of an extended resource → its class; filled on demand */
    bool extended_known;
    struct device_host roaming; /* the slices without a node name. Its change affects every node */
    struct device_filters filters;
    uint32_t numbers, *vacant; /* device numbers that were handed out; those that came back */
    size_t vacant_count, vacant_capacity;
    struct device_memo memos[DEVICE_MEMOS];
    uint64_t clock;     /* counts changes */
    uint32_t next_slot; /* where the last filter ran out of time */
};

void devices_release(struct devices *d);
/* `old` or `new` may be NULL, as in an informer's callback. */
void devices_slice_changed(struct devices *d, const struct object *old, const struct object *new);
void devices_class_changed(struct devices *d, const struct object *old, const struct object *new);
bool devices_rule_changed(struct devices *d, const struct object *old,
                          const struct object *new); /* true: its effect has changed */
bool devices_claim_changed(struct devices *d, const struct object *old,
                           const struct object *new); /* true: some are free again */
/* Brings the pools up to date. Call it before reading them. */
void devices_settle(struct devices *d);

const struct object *devices_claim(const struct devices *d, const char *key);                   /* NULL: none */
const struct device_class *devices_class_of_resource(struct devices *d, struct slice resource); /* NULL: none */
/* The order in which devices are tried: pools without binding conditions first, then by driver, pool and slice. */
int device_slice_order(const struct device_slice *a, const struct device_slice *b);
void device_host_sort(struct device_host *h);
/* The memo of that hash, with a verdict for each of `slots`. It replaces the least recently used one. */
struct device_memo *devices_memo(struct devices *d, uint64_t hash, uint32_t slots);

/* Counts one allocation more or less. The device takes from its counters while it has any. */
void device_use_count(struct device_use *u, bool share, int sign);
__int128 *device_use_consumed(struct device_use *u, struct slice capacity);

/* Takes `doc`, which holds the allocation. The claim must have no holding. Returns the promise's number. */
uint64_t devices_promise(struct devices *d, const char *key, struct json_doc *doc, const struct json *allocation);
struct device_holding *devices_promised(const struct devices *d, const char *key,
                                        uint64_t promise); /* NULL: it has ended */
void devices_abandon(struct devices *d, const char *key, uint64_t promise);

#endif
