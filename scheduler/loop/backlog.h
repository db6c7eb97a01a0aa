/* Tracks unschedulable pods and what may help them: free capacity, a node that accepts more, or a change of their
 * claims, classes, volumes and devices. A pod is retried only for its own causes, with a growing backoff while retries are frequent. session.c calls it. */
#ifndef SCHEDULER_LOOP_BACKLOG_H
#define SCHEDULER_LOOP_BACKLOG_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/kube/client/workqueue.h"
#include "common/map.h"
#include "common/rate_limit.h"
#include "scheduler/cycle/framework.h"

/* What was last reported about a pending pod, for report.h. Zeroed: nothing. */
struct told {
    int64_t first_us; /* the event's first time, which is part of its name */
    uint64_t salt;
    uint64_t looked_ms, written_ms, hash; /* hash: of the reported decision */
    unsigned times;
    bool is_outdated; /* a newer reason awaits its report */
};

/* Zero-initialised is empty. */
struct backlog {
    unsigned backoff_min_ms, backoff_max_ms; /* 0: 1 and 10 s */
    struct map pods;                         /* key → struct waiting * */
    struct map storage;                      /* hashes of the storage objects that changed since the last wake-up */
    bool room, nodes, pods_came; /* since then: a pod left its node; a node accepts more; pods count differently */
    bool devices;                /* since then: devices were published or freed, or a DeviceClass changed */
    uint64_t arrivals;           /* pods that have entered so far */
    struct rate_limit early;     /* retries that skipped their backoff */
    struct map rests;            /* namespace → the end of its rest, as a pointer */
    uint64_t rested_ms;          /* the end of the last one */
};

void backlog_release(struct backlog *b);
/* Records that the pod is unschedulable because of `text`. If `d` is NULL, only time helps. True if the reason or
 * the pod's generation is new. */
bool backlog_put(struct backlog *b, const char *key, const char *text, const struct decision *d,
                 const struct pod_info *pod, uint64_t now_ms);
void backlog_note_cycle(struct backlog *b, const char *key, uint64_t ns); /* how long it took to find no node */
void backlog_hold(struct backlog *b, const struct pod_info *pod);         /* until its awaited claim changes */
/* After a costly cycle, the pod's namespace rests for as long, so that the pods of others overtake its next ones. */
void backlog_charge(struct backlog *b, const struct pod_info *pod, uint64_t now_ms);
uint64_t backlog_rest_ms(struct backlog *b, struct slice namespace, uint64_t now_ms); /* what is left of that */
/* Records that the pod's cycle ran out of time. False if that has happened too often to continue at once. */
bool backlog_continue(struct backlog *b, const char *key);
struct told *backlog_told(struct backlog *b, const char *key); /* for a pod in the backlog */
void backlog_remove(struct backlog *b, struct slice key);
uint64_t backlog_delay_ms(const struct backlog *b, const char *key, uint64_t now_ms); /* until it may be tried again */

/* `old` or `new` may be NULL, as in an informer's callback. */
void backlog_claim_changed(struct backlog *b, const struct object *claim);
void backlog_resource_claim_changed(struct backlog *b, const struct object *claim);
void backlog_class_changed(struct backlog *b, const struct object *class);
void backlog_capacity_changed(struct backlog *b, const struct object *capacity);
void backlog_volume_changed(struct backlog *b, const struct object *old, const struct object *new);
/* A binding has failed, so its capacity, volumes and devices are free again. */
void backlog_given_back(struct backlog *b, const struct pod_info *pod);

/* Counts the pods that wait for an event, and those that only wait for their backoff. */
void backlog_count(const struct backlog *b, uint64_t now_ms, size_t *ret_waiting, size_t *ret_delayed);
/* Queues the pods that a change may have helped, or all pods, by priority and then by arrival. Returns their number. */
size_t backlog_wake(struct backlog *b, bool all, struct workqueue *q, uint64_t now_ms);

#endif
