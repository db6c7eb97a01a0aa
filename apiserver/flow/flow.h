/* Priority and fairness of one apiserver: drives match.h, queues.h and levels.h with its requests, the objects of its
 * caches, its loop and its clock. Without fairness (--enable-priority-and-fairness=false) it only counts reads and
 * writes under way against two bounds.
 *
 *   flow_enter ──▶ go(r), now or once it has seats ──▶ flow_work, again and again, for a long answer ──▶ flow_leave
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
    bool unfair; /* no priority levels: only the bounds */
    unsigned reads_max,
        mutations_max; /* under way; with fairness their sum is the server's seats; FLOW_NO_BOUND: none */
};

struct flow *flow_new(struct apiserver *a, const struct flow_options *o);
void flow_stop(struct flow *f);
void flow_free(struct flow *f); /* every request has left; NULL is fine */

/* Once it is known who asks: `go` goes on with the request, now or later, or it is refused. A request that decides anew
 * goes on at once. */
void flow_enter(struct api_request *r, void (*go)(struct api_request *r));
/* True for a log, a proxied request or a connection to a node. It lasts as long as its client likes, and takes no seat.
 */
bool flow_lasts(const struct route *r);
/* It is answered, gone, or a watch that has begun: others may have its seats. Harmless when repeated. */
void flow_leave(struct api_request *r);
void flow_forget(struct api_request *r); /* the request is freed */

/* One piece of the work on a long answer, of some milliseconds at most: now if this turn of the loop has time left and
 * nobody waits, else when it is the level's and the flow's turn. One at a time; dropped when the request leaves. */
void flow_work(struct api_request *r, void (*work)(struct api_request *r));
/* Has the work to be cut into pieces? */
bool flow_cuts(const struct api_request *r);
/* So many bytes were handed over for sending, which will take time, too. */
void flow_sends(struct api_request *r, size_t bytes);

/* UIDs of its flow schema and priority level, as the answer's headers tell them; NULL: it has none, or that is not
 * stored yet. */
const char *flow_schema_uid(const struct api_request *r);
const char *flow_level_uid(const struct api_request *r);

/* report.c: Kubernetes' metrics, and its tables under /debug/api_priority_and_fairness/. */
void flow_metrics(const struct flow *f, struct buf *out);
bool flow_dump(const struct flow *f, struct slice what, bool details, struct buf *out); /* false: no such table */

#endif
