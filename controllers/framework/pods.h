/* The pods of one owner as workload controllers judge them. */
#ifndef CONTROLLERS_PODS_H
#define CONTROLLERS_PODS_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"
#include "controllers/framework/controller.h"

struct pod_list {
    struct object **pods; /* borrowed from the view */
    size_t count, capacity;
};

/* Appends an active one, as claim_owned calls it: neither finished nor being deleted. `list` is a struct pod_list. */
void pod_list_add(void *list, struct object *pod);
void pod_list_release(struct pod_list *l);

/* Ready for at least `min_ready_s`; when not yet, *again_ms is lowered to the time left. */
bool pod_available(const struct view *v, const struct object *pod, int64_t min_ready_s, uint64_t *again_ms);
/* True if the pod is deleted and its grace period is over, so that only finalizers keep it. */
bool pod_is_shut_down(const struct object *pod);
/* The opposite of Kubernetes' IsPodTerminated. A deleted pod starts no container, and if its node is dead, nothing ends it.
 * The status may be outdated, but a node that has the volume mounted lists it in volumesInUse. */
bool pod_needs_volumes(const struct object *pod);
bool pod_has_labels(const struct object *pod, const struct json *labels);
/* Does what its owner counts differ? */
bool pod_counts_differently(const struct object *old, const struct object *new);

/* Whom it costs least to lose comes first: unassigned, pending, unready, cheap, ready for the shortest time,
 * restarting, youngest (the order of Kubernetes' ActivePodsWithRanks). */
void pod_list_sort_for_deletion(struct pod_list *l);
/* The same, but after the deletion cost comes a node with more pods. `per_node`: node name → their number. */
void pod_list_sort_by_crowding(struct pod_list *l, const struct map *per_node);

#define POD_DISRUPTION "DisruptionTarget"
/* Plans to write `status` into this version of the pod. With a `reason` it also gets the condition POD_DISRUPTION, by which
 * a Job tells a disruption from a failure. */
void pod_plan_disruption(const struct view *v, struct plan *p, const struct object *pod, struct json *status, const char *reason,
                         const char *message);

#endif
