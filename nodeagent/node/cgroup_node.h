/* The cgroups above those of pods, with a kubelet's values: `kubepods` for all pods, and below it `burstable` and
 * `besteffort`. nodeagent.c creates them at start and reports when the pods' requests or the
 * cgroup driver may have changed. */
#ifndef NODEAGENT_NODE_CGROUP_NODE_H
#define NODEAGENT_NODE_CGROUP_NODE_H

#include "common/base.h"

struct nodeagent;
struct cgroup_node;

/* Failures are logged: pods run without these values. */
struct cgroup_node *cgroup_node_new(struct nodeagent *a);
void cgroup_node_changed(struct cgroup_node *n); /* NULL is fine; the weights follow in this event-loop iteration */
void cgroup_node_free(struct cgroup_node *n);    /* NULL is fine; the cgroups stay */

#endif
