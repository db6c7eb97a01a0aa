/* Which container runtime this agent has: its own over crun or runc, or a service that the machine has already. */
#ifndef NODEAGENT_NODE_AGENT_RUNTIME_H
#define NODEAGENT_NODE_AGENT_RUNTIME_H

#include "nodeagent/node/agent.h"

int agent_runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
                       struct err *reterr);
/* After the last call; `closed` is not called within it. What is of the agent's own runtime goes with
 * agent_runtime_free. */
void agent_runtime_close(struct nodeagent *a, void (*closed)(void *arg));
void agent_runtime_free(struct nodeagent *a);

/* Begins to report the Node once the runtime has told its version. */
void agent_runtime_report(struct nodeagent *a);
/* Stops reporting, or waits for the version query. `closed` gets the agent, and may run inside the call. */
void agent_runtime_report_close(struct nodeagent *a, void (*closed)(void *arg));

struct json *agent_runtime_images(void *agent, struct json_doc *d, size_t max);
void agent_runtime_make_room(struct nodeagent *a);            /* the disk is low: images that nobody uses go */
const char *agent_runtime_trouble(const struct nodeagent *a); /* why it starts no pod; NULL: it does */
void agent_runtime_metrics(const struct nodeagent *a, struct buf *out);
/* What containers have written into files that are not below the agent's folder; `container` NULL: all of the pod's. */
uint64_t agent_runtime_layers(const struct nodeagent *a, const char *uid, const char *container);
/* Holds what a container has written besides its log and those layers. As under a kubelet, attempts that have exited do
 * not count. The caller frees it; NULL: the container does not run. */
char *agent_runtime_attempt_directory(const struct nodeagent *a, const struct pod_worker *w, const char *container);
/* Of a running container; the caller's. */
char *agent_runtime_cgroup(const struct nodeagent *a, const char *cgroup_root, const struct pod_worker *w,
                           const char *container);

#endif
