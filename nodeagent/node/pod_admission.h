/* The gate between the API's pods and the workers. A new pod is admitted (pod_admission_rules.h) before it gets a
 * worker; a rejected one fails without one. A pod that any agent has accepted before is never checked again.
 * nodeagent.c feeds it. It also watches the node's own Node. */
#ifndef NODEAGENT_NODE_POD_ADMISSION_H
#define NODEAGENT_NODE_POD_ADMISSION_H

#include "common/base.h"
#include "common/kube/object.h"
#include "nodeagent/pod/pod_spec.h"
#include "nodeagent/worker/pod_resize.h"

struct pod_admission;
struct nodeagent;

struct pod_admission *pod_admission_new(struct nodeagent *a);
void pod_admission_close(struct pod_admission *m, void (*closed)(void *arg), void *arg); /* and frees it */

/* A pod was added or changed. `p` is the parsed `o`, and is taken. If the pod is admitted, agent_run is called,
 * inside this call or later. */
void pod_admission_update(struct pod_admission *m, const struct object *o, struct pod *p);
void pod_admission_gone(struct pod_admission *m, const char *uid);
/* Rejects a pod that cannot be parsed. False: it is on the node already, or its name is invalid. */
bool pod_admission_refuse(struct pod_admission *m, const struct object *o, const struct err *why);
/* A new static pod is never rejected, but it may preempt other pods. */
void pod_admission_static(struct pod_admission *m, const struct pod *p);
/* Takes the verdict of pod_resize_decide and its `why`, and returns the final one. A critical pod may preempt others.
 * `m` may be NULL. */
enum pod_resize pod_admission_resize(struct pod_admission *m, const struct pod *p, enum pod_resize by_room, char *why);
void pod_admission_wake(struct pod_admission *m); /* the list of pods is complete, or a pod has terminated */

struct json *pod_admission_node_object(const struct pod_admission *m, struct json_doc *d); /* NULL: not known */

#endif
