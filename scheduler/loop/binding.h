/* The binding cycle takes a pod from assumed on a node to bound in the API. PreBind establishes the preconditions,
 * which may take minutes. Any number of pods may be binding, and none waits for another. session.c calls it. */
#ifndef SCHEDULER_LOOP_BINDING_H
#define SCHEDULER_LOOP_BINDING_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "common/list.h"
#include "scheduler/cycle/snapshot.h"

struct binding {
    struct object *pod;
    char *node;
    const struct pod_info *info;
    bool waited;    /* it has no slot in the queue: binding_start returned true, or `stalled` was called */
    bool nominated; /* the pod's status.nominatedNodeName was set, because PreBind waited for others */
    bool prepared;  /* PreBind succeeded, so a failure is of the binding itself */
};

/* The owner sets all but `all`, `waiting` and `again` before bindings_init. */
struct bindings {
    struct env *env;
    struct kube_client *client;
    struct snapshot *snapshot;
    struct list all;
    struct map waiting; /* pod key → the binding that is in PreBind */
    struct timer again;
    /* Called once for each binding, never inside binding_start. After a failure the pod's reservations are already
     * released. `status` is as for kube_call. ERR_CANCELED: the pod is being deleted, or the scheduler is closing. */
    void (*ended)(void *arg, const struct binding *b, int status, const struct err *why);
    void (*awaits_devices)(void *arg,
                           const struct binding *b);     /* once, when it begins to wait for binding conditions */
    void (*stalled)(void *arg, const struct binding *b); /* its write is slow; the caller should release its slot */
    void (*idle)(void *arg);                             /* after the last binding is freed */
    void *arg;
};

void bindings_init(struct bindings *s);
void bindings_release(struct bindings *s); /* no binding may be in progress */

/* Takes the contents of `pod`, and `d`, which holds its tree. The pod must be assumed on the node, with everything
 * reserved. True if the binding must wait; the caller should then release the pod's slot in the queue. */
bool binding_start(struct bindings *s, struct object *o, struct pod_info *pod, struct json_doc *d, const char *node);
void bindings_look(struct bindings *s);                          /* claims or volumes have changed, or a node is gone */
void bindings_forget(struct bindings *s, struct slice pod_key);  /* the pod is deleted or terminating */
bool bindings_preempt(struct bindings *s, struct slice pod_key); /* fails it in PreBind; false: it is not there */
void bindings_cancel(struct bindings *s);                        /* `idle` follows if any was in progress */

#endif
