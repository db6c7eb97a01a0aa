/* API Priority and Fairness, which core.c applies to every request. It drives the pure parts (match.h, queues.h,
 * levels.h). With --enable-priority-and-fairness=false it only limits the reads and the writes in flight.
 *
 *   flow_enter ──▶ go(r), once it has seats ──▶ flow_work for each piece of a long response ──▶ flow_leave
 *       └──▶ 429 */
#ifndef APISERVER_FLOW_H
#define APISERVER_FLOW_H

#include "common/base.h"
#include "common/buf.h"

struct api_request;
struct apiserver;
struct flow;
struct route;

struct flow_options {
    bool unfair; /* no priority levels, only the two limits */
    unsigned reads_max,
        mutations_max;     /* in flight; with fairness their sum is the server's seats; FLOW_NO_LIMIT: no limit */
    size_t job_weight_min; /* from which work waits for a worker */
};

struct flow *flow_new(struct apiserver *a, const struct flow_options *o);
void flow_stop(struct flow *f);
void flow_free(struct flow *f); /* after every request has left; accepts NULL */

/* Called after authentication. Calls `go` now or later, or rejects the request. A restarted request continues at
 * once. */
void flow_enter(struct api_request *r, void (*go)(struct api_request *r));
/* True for a log, a proxied request or a connection to a node. These are long-running and take no seat. */
bool flow_lasts(const struct route *r);
/* Releases the seats of a request that is complete or disconnected, or of a watch that has begun. May be repeated. */
void flow_leave(struct api_request *r);
void flow_forget(struct api_request *r); /* the request is freed */

/* Runs one piece of a long response, which takes a few milliseconds at most. It runs now if this event-loop
 * iteration has time left and no piece waits, and otherwise in the order of levels and flows. A request has one
 * piece at a time, which is dropped when it leaves. */
void flow_work(struct api_request *r, void (*work)(struct api_request *r));
/* Must the work be split into pieces? */
bool flow_cuts(const struct api_request *r);
/* Charges the request for the time that sending these bytes will take. */
void flow_sends(struct api_request *r, size_t bytes);

/* jobs.c: the hooks of request/job.c. */
bool flow_wants_job(struct api_request *r, size_t weight);
void flow_queue_job(struct api_request *r, size_t weight);

/* The UIDs of the request's FlowSchema and priority level, for response headers. NULL: it has none, or the object is
 * not stored yet. */
const char *flow_schema_uid(const struct api_request *r);
const char *flow_level_uid(const struct api_request *r);

/* report.c: Kubernetes' metrics, and its tables under /debug/api_priority_and_fairness/. */
void flow_metrics(const struct flow *f, struct buf *out);
bool flow_dump(const struct flow *f, struct slice what, bool details, struct buf *out); /* false: no such table */

#endif
