/* Hides which container runtime the agent has: the built-in one with crun or runc, or a CRI service. nodeagent.c
 * opens and closes it; node/ and server/ query it. */
#ifndef NODEAGENT_NODE_AGENT_RUNTIME_H
#define NODEAGENT_NODE_AGENT_RUNTIME_H

#include "nodeagent/node/agent.h"

int agent_runtime_open(struct nodeagent *a, const struct nodeagent_options *o, const struct runtime_events *events,
                       struct err *reterr);
/* Call it after the last runtime call has finished. `closed` never runs inside the call. agent_runtime_free frees
 * the built-in runtime. */
void agent_runtime_close(struct nodeagent *a, void (*closed)(void *arg));
void agent_runtime_free(struct nodeagent *a);

/* Starts reporting the Node's status once the runtime has been checked. */
void agent_runtime_report(struct nodeagent *a);
/* Waits for a running check, and stops reporting. `closed` gets the agent, and may run inside the call. */
void agent_runtime_report_close(struct nodeagent *a, void (*closed)(void *arg));

struct json *agent_runtime_images(void *agent, struct json_doc *d, size_t max);
struct json *agent_runtime_handlers(void *agent, struct json_doc *d); /* Node.status.runtimeHandlers */
const struct runtime_features *agent_runtime_features(void *agent);   /* NULL: the runtime has not responded yet */
const char *agent_runtime_image_directory(const struct nodeagent *a); /* on the image filesystem; NULL: not known yet */
/* Calls `each` for the CRI service's process, or for the shims of the built-in runtime. */
void agent_runtime_processes(const struct nodeagent *a, void (*each)(void *arg, int pid), void *arg);
void agent_runtime_collect_images(struct nodeagent *a);               /* begins to remove all unused images */
bool agent_runtime_is_collecting(const struct nodeagent *a);          /* that removal has not ended */
const char *agent_runtime_problem(const struct nodeagent *a);         /* why pods cannot start, or NULL */
const char *agent_runtime_network_problem(const struct nodeagent *a); /* the same, if hostNetwork pods can */
void agent_runtime_metrics(const struct nodeagent *a, struct buf *out);
/* The usage of a writable layer outside the agent's directory. `container` NULL: the sum for the pod. */
struct runtime_layer_usage agent_runtime_layers(const struct nodeagent *a, const char *uid, const char *container);
/* A CRI runtime's own measurement. The built-in runtime has none. */
struct runtime_usage agent_runtime_usage(const struct nodeagent *a, const char *uid, const char *container);
/* The directory with everything else that a container has written, except its log. As under a kubelet, exited
 * attempts do not count. The caller frees the path. NULL: the container is not running. */
char *agent_runtime_attempt_directory(const struct nodeagent *a, const struct pod_worker *w, const char *container);
/* Without its prefix, such as "crun://"; "": it has not started yet. */
const char *agent_runtime_container_id(const struct pod_worker *w, const char *container);
/* For cgroup.h. The pointer changes with a CRI runtime's cgroup driver, and only then. */
const char *agent_runtime_cgroup_root(const struct nodeagent *a);
/* The cgroup of a running container. The caller frees the path. */
char *agent_runtime_cgroup(const struct nodeagent *a, const struct pod_worker *w, const char *container);

#endif
