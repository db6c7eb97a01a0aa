/* Writes a pod's status whenever it has changed, with one call in flight.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_STATUS_H
#define NODEAGENT_WORKER_WORKER_STATUS_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "nodeagent/worker/pod_status.h"

struct pod_worker;

struct worker_status {
    char *mirror; /* the UID of a static pod's mirror pod; NULL: it has none yet */
    struct json_doc *mirror_doc;
    const struct json *mirror_object; /* its newest version, or NULL */
    struct kube_call call;
    bool writing;
    bool replacing;                /* the last result of pod_is_replacing */
    unsigned last_tries;           /* failed writes of the status of a deleted pod */
    char *written;                 /* the status that was last accepted */
    struct pod_status_mark stored; /* from the response to it */
    uint64_t omitted_phase;        /* the hash of the phase that the patch in flight leaves out, or 0 */
    bool was_replaced;             /* another write has changed the status at least once */
    bool may_be_stale;             /* the worker began with a terminating pod, and has written nothing */
    struct buf sending;
    int64_t accepted_ms; /* wall time at which the worker got its pod */
    struct timer timer;  /* no write starts while it is armed */
};

void worker_status_forget_replaced(struct pod_worker *w);
struct json *worker_status_build(struct pod_worker *w, struct json_doc *d);
void worker_status_adopt(struct pod_worker *w);
void worker_status_follow_phase(struct pod_worker *w);
void worker_status_write(struct pod_worker *w);
bool worker_status_delays_deletion(const struct pod_worker *w);
void worker_status_init(struct pod_worker *w);
void worker_status_release(struct pod_worker *w);

#endif
