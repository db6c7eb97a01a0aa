/* Confirms that a pod which the informer lacks is deleted, before its containers and volumes are removed. Lists and
 * watches also omit a pod whose stored value is corrupt. The pod table calls it. */
#ifndef NODEAGENT_NODE_ABSENT_PODS_H
#define NODEAGENT_NODE_ABSENT_PODS_H

#include "common/base.h"

struct nodeagent;

struct absent_pods *absent_pods_new(struct nodeagent *a);
/* Calls pod_worker_gone for the worker `uid` once the API server confirms, unless the pod reappears first. */
void absent_pods_add(struct absent_pods *s, const char *uid);
void absent_pods_close(struct absent_pods *s, void (*closed)(void *arg), void *arg);

#endif
