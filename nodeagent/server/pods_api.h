/* A kubelet's pods API: the gRPC service v1alpha1.Pods in /var/lib/kubelet/pods-api. It serves the node's pods with
 * the status that the agent knows, also while that cannot be written to the API server. nodeagent.c owns it. */
#ifndef NODEAGENT_SERVER_PODS_API_H
#define NODEAGENT_SERVER_PODS_API_H

#include "common/base.h"

struct nodeagent;
struct pods_api;

struct pods_api *pods_api_new(struct nodeagent *a);         /* logs a warning if it cannot listen */
void pods_api_changed(struct pods_api *p, const char *uid); /* the pod may have come, changed or gone; NULL is fine */
void pods_api_close(struct pods_api *p, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
