/* Decides whether a DaemonSet runs on a node, and builds its pod, for daemonset.c. Pure. */
#ifndef CONTROLLERS_APPS_DAEMONSET_H
#define CONTROLLERS_APPS_DAEMONSET_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"

enum daemon_place {
    DAEMON_NOWHERE, /* no pod is created or kept */
    DAEMON_STAYS,   /* an existing pod may stay: only a NoSchedule taint prevents a new one */
    DAEMON_RUNS,
};

/* `spec` is the result of daemonset_spec. */
enum daemon_place daemonset_place(struct json_doc *d, const struct json *spec, const struct object *node);

/* The template's spec plus the tolerations of every daemon, which let it run on nodes that accept no other pods. */
struct json *daemonset_spec(struct json_doc *d, const struct json *template);

/* The scheduler binds the pod to this node or none. */
void daemonset_pin(struct json_doc *d, struct json *spec, struct slice node);

/* The node that a pod runs on or is pinned to; empty if none. */
struct slice daemonset_node_of(struct json_doc *d, const struct object *pod);

#endif
