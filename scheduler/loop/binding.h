/* The binding cycle: from a pod that has its node in our books to one that has it in the API. What has to be so before
 * is brought about by PreBind, which may take minutes; any number of pods may be in it, and none waits for another. */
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
    bool waited;   /* for PreBind or an extender: binding_start said so */
    bool prepared; /* PreBind is over; what failed was the binding itself */
};

/* The owner sets all but `all`, `waiting` and `again` before bindings_init. */
struct bindings {
    struct env *env;
    struct kube_client *client;
    struct snapshot *snapshot;
    struct list all;
    struct map waiting; /* pod key → the binding that is in PreBind */
    struct timer again;
    /* Once for each, never inside binding_start. Not bound: what was kept for the pod is given back already. `status`
     * as of kube_call; ERR_CANCELED: the pod is going, or all is being closed. */
    void (*ended)(void *arg, const struct binding *b, int status, const struct err *why);
    void (*idle)(void *arg); /* after the last one's memory is free */
    void *arg;
};

void bindings_init(struct bindings *s);
void bindings_release(struct bindings *s); /* none is under way any more */

/* Takes `pod`'s contents and `d`, in which its tree is. The pod is assumed on the node, and everything is reserved.
 * True: it waits for something, and what it holds of a queue should be let go. */
bool binding_start(struct bindings *s, struct object *o, struct pod_info *pod, struct json_doc *d, const char *node);
void bindings_look(struct bindings *s);                         /* claims or volumes have changed, or a node is gone */
void bindings_forget(struct bindings *s, struct slice pod_key); /* the pod has gone or is going: it needs no node */
void bindings_cancel(struct bindings *s);                       /* all end; `idle` follows when any is under way */

#endif
