/* The pod table: one worker for each pod UID. Admission and static pods add pods, the runtime adds those that it finds
 * at startup, and the server looks them up. */
#ifndef NODEAGENT_NODE_PODS_H
#define NODEAGENT_NODE_PODS_H

#include "common/base.h"
#include "nodeagent/worker/pod_worker.h"

struct nodeagent;

/* Both return NULL if the node has no such pod. */
struct pod_worker *agent_worker(struct nodeagent *a, const char *uid);
struct pod_worker *agent_worker_named(struct nodeagent *a, struct slice namespace, struct slice name);

/* Visits all workers, also those of finished pods. `at` is zero at first. Returns NULL at the end. */
struct agent_cursor {
    size_t active, retired;
};
struct pod_worker *agent_worker_next(const struct nodeagent *a, struct agent_cursor *at);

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
void agent_worker_retired(void *arg, struct pod_worker *w);
void agent_worker_forgotten(void *arg, struct pod_worker *w);

#endif
