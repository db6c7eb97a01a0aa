/* The pod table: one worker for each pod UID. Admission and static pods add pods, the runtime adds those that it finds
 * at startup, and the server looks them up. A finished pod is retired: it has a worker only while it is needed for
 * its logs or its deletion. */
#ifndef NODEAGENT_NODE_PODS_H
#define NODEAGENT_NODE_PODS_H

#include "common/base.h"
#include "nodeagent/worker/pod_worker.h"

struct nodeagent;
struct object;

struct pod_worker *agent_worker(struct nodeagent *a, const char *uid); /* NULL: the pod is unknown or retired */
bool agent_is_retired(const struct nodeagent *a, const char *uid);
/* These give a retired pod a worker again. NULL: the node has no such pod. */
struct pod_worker *agent_worker_of(struct nodeagent *a, const struct object *o);
struct pod_worker *agent_worker_named(struct nodeagent *a, struct slice namespace, struct slice name);

/* Starts or updates a pod. Takes `p`. */
void agent_run(struct nodeagent *a, const char *uid, struct pod *p);
/* From now on the static pod `uid` writes its status to the mirror pod with the UID `mirror`. */
void agent_mirrored(struct nodeagent *a, const char *uid, const char *mirror);
/* Cancels every pod's back-off, after the runtime has recovered. */
void agent_retry(struct nodeagent *a);
/* Called when a source of pods has delivered its first list. Once all have, it removes the pods that none lists. */
void agent_pods_known(struct nodeagent *a);

/* Callbacks for runtime_recover and pod_worker_options. `arg` is the agent. */
void agent_pod_found(void *arg, const struct runtime_found *f);
bool agent_worker_retire(void *arg, struct pod_worker *w);
void agent_worker_forgotten(void *arg, struct pod_worker *w);

#endif
