/* What a DaemonSet has to do with one node; pure. */
#ifndef CONTROLLERS_APPS_DAEMONSET_H
#define CONTROLLERS_APPS_DAEMONSET_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"

enum daemon_place {
    DAEMON_NOWHERE, /* neither made nor left there */
    DAEMON_STAYS,   /* one that runs there may go on: only a taint against new pods keeps it away */
    DAEMON_RUNS,
};

/* `spec` is that of the pods, as daemonset_spec made it. */
enum daemon_place daemonset_place(struct json_doc *d, const struct json *spec, const struct object *node);

/* The template's spec with what every daemon tolerates: it runs on nodes that take no other pods. */
struct json *daemonset_spec(struct json_doc *d, const struct json *template);

/* The scheduler binds the pod to this node or none. */
void daemonset_pin(struct json_doc *d, struct json *spec, struct slice node);

/* The node that a pod runs on or is pinned to; empty: none. */
struct slice daemonset_node_of(struct json_doc *d, const struct object *pod);

#endif
