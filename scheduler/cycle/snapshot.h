/* What scheduling knows: nodes with what their pods take. Kept up to date from the caches; a cycle reads it as it stands.
 * A pod that was just bound is assumed on its node until the cache shows it. */
#ifndef SCHEDULER_SNAPSHOT_H
#define SCHEDULER_SNAPSHOT_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "common/list.h"
#include "common/map.h"
#include "common/work_budget.h"
#include "scheduler/state/budgets.h"
#include "scheduler/state/devices.h"
#include "scheduler/cycle/domains.h"
#include "scheduler/cycle/groups.h"
#include "scheduler/state/images.h"
#include "scheduler/state/pod_requests.h"
#include "scheduler/cycle/shapes.h"
#include "scheduler/state/services.h"
#include "scheduler/state/storage.h"
#include "scheduler/state/table.h"

#define HOST_PORTS_MAX 64 /* of one pod; more are not looked at */

/* A claim among a pod's volumes, with what VolumeBinding finds out about it. */
struct pod_claim {
    char *key;      /* "namespace/name" */
    bool ephemeral; /* made for this pod alone */

    /* For one cycle. */
    const struct object *object;
    bool bound;                       /* else it waits for the pod's node */
    struct slice volume_name;         /* as the claim says it; empty: none */
    const struct object *kept;        /* the volume that it has, or that is kept for it */
    const struct json *affinity;      /* of that volume; NULL: every node reaches it */
    const struct drivers *reporting;  /* NULL unless the class's driver reports its capacity */
    const struct json *class;         /* who makes volumes for it; NULL: nobody */
    struct slice only_node;           /* where its volume is already being made; empty: nowhere */
    struct storage_facts facts;       /* what it asks for */
    const struct free_volume **fits;  /* on some node, the smallest first */
    size_t fit_count;
    const struct object *chosen; /* for the node looked at last; NULL: a volume would be made */
    int64_t offered_bytes;       /* the size of that volume, or the free capacity for a new one; -1: unknown */

    struct promise *promise; /* from reserve on */
};

/* A ResourceClaim of a pod, with what DynamicResources finds out about it. */
struct device_claim {
    const char *key, *name;
    const char *uid;                      /* NULL: it does not exist */
    const struct json *tree, *allocation; /* as the cycle saw them; NULL: none */
    bool owned;                           /* the pod is its controller */
    bool extended;                        /* the scheduler creates it for the pod's extended resources */
    bool failed;                          /* its binding conditions have failed or timed out */
    bool blocks;                          /* its allocation keeps the pod from a node */

    /* From Reserve on. */
    uint64_t promise;        /* devices.h; 0: it was allocated before */
    uint64_t based_on;       /* the version that the last update was conditional on; 0: none */
    bool created, reserving; /* that write was asked for */
};

struct pod_devices {
    struct arena memory; /* of everything below */
    struct json_doc *doc;
    struct device_claim *claims; /* the extended one is the last */
    size_t count;
    const char *obstacle; /* NULL: none */
    bool failed;          /* the obstacle is an error */
    struct device_state *state;
    struct json *spec, *mappings; /* of the extended claim for the chosen node; NULL: it needs none */
    bool named;                   /* the write of the pod's status was asked for */
};
void pod_devices_free(struct pod_devices *p);

#define FEATURE_RESTART_ALL "RestartAllContainersOnContainerExits"

/* The pod a cycle is about. What plugins ask for on every node is looked up once. */
struct pod_info {
    const struct advice *advice;   /* of extenders (extender.h); NULL: none is asked */
    const struct profile *profile; /* how it is placed; NULL: by the defaults of the table */
    const struct json *tree;
    const char *key, *uid;
    uint64_t version; /* its resourceVersion */
    int64_t generation;
    uint64_t owner; /* hash of its controller's uid; 0: it has none */
    bool is_replica; /* that is a ReplicaSet, StatefulSet or ReplicationController */
    const struct node_info *nominated; /* its node of an earlier cycle; NULL: none, or it is gone */
    struct wanted_images images;
    struct slice namespace;
    const struct json *labels; /* NULL: none */
    char *group;               /* key of its group (groups.h) */
    uint64_t shape; /* hash of all that it asks of a node's object (shapes.h) */
    struct slice only_node; /* by affinity to a name, as a DaemonSet's pods have it; empty: any */
    int64_t priority;
    bool deleting;
    bool restarts_all; /* it needs FEATURE_RESTART_ALL */
    bool unfinished;   /* a plugin ran out of time in its cycle */
    struct work_budget budget;                   /* of its cycle; see work.h */
    size_t work_max, node_work; /* node_work: of its node selector and affinity, on one node */
    size_t indexing_work;       /* what it has spent on finding topology domains, which are then cached */
    struct needs requests;
    uint32_t device_backed; /* the set of requests that a DeviceClass provides on the nodes that have none */
    const struct json *resource_claims; /* NULL: none */
    char *awaited_claim;                /* the key of one that PreEnqueue waits for; NULL: none */
    struct pod_devices *devices;        /* NULL: it needs none, or no cycle has looked */
    int64_t felt[2]; /* of CPU and memory, as scores count them */
    const struct json *tolerations, *node_selector, *required_affinity, *preferred_affinity; /* NULL: none */
    struct slice node_name;                                                                 /* empty: any */
    struct host_port ports[HOST_PORTS_MAX];
    size_t port_count;
    struct pod_claim *claims;
    size_t claim_count;
    struct json_doc *doc; /* of what plugins read; NULL: nothing yet */
    char *obstacle;       /* why no node can help, where that had to be put into words */
    struct choice *choice; /* how its node was chosen (why.h); NULL: it has none yet */
};

/* A pod that takes room on a node. All that is known of it is here, and there may be hundreds of thousands. */
struct placed_pod {
    char *key; /* in names */
    const char *uid; /* in names */
    struct node_info *node;
    const struct pod_requests *load;
    struct pod_group *group;
    uint64_t owner;   /* as in pod_info */
    uint64_t content; /* hash of what its room was counted from */
    uint64_t version; /* its resourceVersion */
    int64_t priority, generation;
    int64_t started_us; /* INT64_MAX: it has not started */
    char **claims; /* keys */
    uint32_t claim_count;
    bool assumed, deleting;
    bool nominated; /* it is not there: the room is kept for it while others make it */
    bool preempted; /* it terminates because of a preemption, or its deletion has been sent */
    bool lifted; /* it is thought to be gone, for a moment */
    uint32_t seats[SEATS]; /* in its group, among its owner's pods, and among the nominees */
    struct list link;      /* in node_info.pods */
    char names[];
};

struct node_info {
    char *name;
    uint32_t slot; /* in the table */
    bool known; /* the Node object exists; else only pods that name it were seen */
    bool unschedulable;
    bool restarts_all; /* it declares FEATURE_RESTART_ALL */
    uint64_t changed_at; /* by the clock of `devices` */
    struct object *object; /* the Node as it was told last */
    uint64_t content;      /* hash of what scheduling reads of it */
    struct json_doc *doc;  /* with that alone */
    const struct json *labels, *taints, *images; /* in it; NULL: none */
    const struct json *cordon; /* in doc: the taint that being unschedulable amounts to */
    struct list pods;
};

struct snapshot {
    struct map nodes;  /* name → struct node_info * */
    struct map placed; /* pod key → struct placed_pod * */
    size_t known;      /* nodes whose object exists */
    struct table table;
    struct node_info **by_slot; /* as many as the table has slots; NULL: vacant */
    struct shapes shapes;
    struct map domains; /* key of a label → struct domains * */
    struct groups groups;
    struct pod_requests_pool loads;
    struct map owners;            /* hash of an owner's uid → struct crowd *, its pods */
    int64_t placed_floor;         /* no placed pod has a lower priority */
    struct crowd nominees;
    int64_t nominees_floor;       /* no nominee has a lower priority */
    struct map images;            /* images.h */
    struct service_selectors services;
    struct map budgets;           /* budgets.h */
    const struct map *namespaces; /* name → struct object *; the owner's cache; NULL: none is known */
    struct map claim_users; /* claim key → how many placed pods have it, as a pointer */
    struct storage storage;
    struct devices devices;
    int64_t wall_us; /* the owner sets it before a cycle and before PreBind */
    const struct extender *extenders; /* of whom some count resources alone; the owner's */
    size_t extender_count;
};

void snapshot_release(struct snapshot *s);
/* True when the node may now take a pod that it did not take before. */
bool snapshot_set_node(struct snapshot *s, struct object *node);
void snapshot_remove_node(struct snapshot *s, struct slice name);

/* Records where a pod is; one without a node, finished or gone takes no room. Overrides an assumption. */
void snapshot_set_pod(struct snapshot *s, const struct object *pod);
void snapshot_remove_pod(struct snapshot *s, struct slice key);
void snapshot_assume(struct snapshot *s, const struct pod_info *pod, const char *node_name);
/* Keeps room for a pod that others go for. */
void snapshot_nominate(struct snapshot *s, const struct pod_info *pod, const char *node_name);
void snapshot_forget(struct snapshot *s, struct slice key); /* drops an assumption, nothing else */
size_t snapshot_claim_users(const struct snapshot *s, const char *claim); /* placed pods that have it */

/* How an event about `pod` names `other`. Readers of the event may not be allowed to list other namespaces. */
const char *placed_pod_shown(const struct placed_pod *other, const struct pod_info *pod);

/* As if the pod were not there; nothing but cycle_fits_anew is asked of the snapshot until it is put back, so that what is
 * kept of its node (shapes.h) stays true. */
void snapshot_lift(struct snapshot *s, struct placed_pod *p);
void snapshot_put_back(struct snapshot *s, struct placed_pod *p);

/* Lifts the nominated pods below that priority, or puts them back. They reserve nothing against a more important pod. */
void snapshot_hide_nominees(struct snapshot *s, int64_t priority, bool hidden);

/* Pods of one owner that have a node; NULL: none has. */
const struct crowd *snapshot_owned(const struct snapshot *s, uint64_t owner);

/* True if the pod's request at that position comes from devices on this node, and not from its allocatable. */
static inline bool pod_gets_devices(const struct pod_info *pod, size_t request, const struct table *t, uint32_t slot)
{
    return (pod->device_backed >> request & 1) != 0 && table_room(t, slot, pod->requests.all[request].kind) == 0;
}

/* The host ports that a pod's containers ask for; their number. */
size_t host_ports_read(const struct json *pod, struct host_port ports[HOST_PORTS_MAX]);

/* `pod` and `tree` must stay while `ret` is used. */
void pod_info_read(struct snapshot *s, struct pod_info *ret, const struct object *pod, const struct json *tree);
void pod_info_release(struct pod_info *pod);

#endif
