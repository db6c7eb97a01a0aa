/* Decides whether the node admits a pod, and which pods a critical one preempts. The checks, their order, reasons
 * and messages are those of a kubelet. Pure; pod_admission.c calls it. */
#ifndef NODEAGENT_NODE_POD_ADMISSION_RULES_H
#define NODEAGENT_NODE_POD_ADMISSION_RULES_H

#include "common/base.h"
#include "common/mem.h"
#include "nodeagent/pod/pod_spec.h"

struct pod_admission_node {
    const struct json *object; /* the Node */
    bool apparmor;
    const char *unsafe_sysctls; /* see pod_support.h */
    bool memory_pressure, disk_pressure, pid_pressure;
    const struct json *plugin_resources; /* an object with their names; the allocation of devices checks these */
    const struct pod *const *pods;       /* admitted, and not terminated yet */
    size_t pod_count;
};

struct pod_admission_verdict {
    const char *reason, *message; /* NULL: admitted */
    const struct pod **victims;   /* must terminate before the pod starts */
    size_t victim_count;
};

/* The verdict lives in `arena`. */
struct pod_admission_verdict pod_admission_decide(const struct pod *p, const struct pod_admission_node *node,
                                                  struct arena *arena);
/* For the requested resize of a pod that is not among the node's `pods`. A reason defers it. pod_resize_decide checks
 * the resources: if they are short, pass `lacks_room`, and a critical pod gets victims. */
struct pod_admission_verdict pod_admission_decide_resize(const struct pod *p, const struct pod_admission_node *node,
                                                         bool lacks_room, struct arena *arena);

#endif
