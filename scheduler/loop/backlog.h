/* Pods that fit nowhere, and what may help them: room on a node, a node that takes what it did not take, or the claims,
 * classes and volumes that the pod is after. A pod is looked at again for its own causes only, and after a time that
 * grows with each try. */
#ifndef SCHEDULER_LOOP_BACKLOG_H
#define SCHEDULER_LOOP_BACKLOG_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/kube/client/workqueue.h"
#include "common/map.h"
#include "scheduler/cycle/framework.h"

/* What was last written of a pod that waits, for report.h. Zero-initialised: nothing. */
struct told {
    int64_t first_us; /* the event's own time, of which its name is made */
    uint64_t salt;
    uint64_t looked_ms, written_ms, hash; /* of the decision that it has */
    unsigned times;
};

/* Zero-initialised is empty. */
struct backlog {
    unsigned backoff_min_ms, backoff_max_ms; /* 0: 1 and 10 s */
    struct map pods;                         /* key → struct waiting * */
    struct map storage;                      /* what changed of it since pods were last woken: hashes */
    bool room, nodes, pods_came; /* so did these: a pod has left its node; a node takes more; a pod has got a node */
};

void backlog_release(struct backlog *b);
/* The pod fits nowhere for `text`; `d` NULL: only time helps. True when it was not the last reason, too. */
bool backlog_put(struct backlog *b, const char *key, const char *text, const struct decision *d,
                 const struct pod_info *pod, uint64_t now_ms);
struct told *backlog_told(struct backlog *b, const char *key); /* of a pod that was put there */
void backlog_remove(struct backlog *b, struct slice key);
uint64_t backlog_delay_ms(const struct backlog *b, const char *key, uint64_t now_ms); /* until it may be tried again */

/* `old` or `new` is NULL as informers tell it. */
void backlog_claim_changed(struct backlog *b, const struct object *claim);
void backlog_class_changed(struct backlog *b, const struct object *class);
void backlog_volume_changed(struct backlog *b, const struct object *old, const struct object *new);
/* A pod does not get the node that it was to have: room and volumes are free again. */
void backlog_given_back(struct backlog *b, const struct pod_info *pod);

/* Pods that wait for something to happen, and those that wait only for their time. */
void backlog_count(const struct backlog *b, uint64_t now_ms, size_t *ret_waiting, size_t *ret_delayed);
/* Those that something may help now, or all, go into the queue; their number. */
size_t backlog_wake(struct backlog *b, bool all, struct workqueue *q, uint64_t now_ms);

#endif
