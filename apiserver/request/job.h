/* Lends a request to a worker thread for a piece of pure work. Writes, lists and responses call this, and flow/jobs.c
 * decides when a job runs.
 *
 *   request_lend ──▶ queued ──▶ start (loop) ──▶ run (worker) ──▶ done (loop)
 *                      └── the client has left, or the server closes ──▶ the request ends
 *
 * Meanwhile r->x is NULL, so the loop treats the request as answered and leaves it alone. No call of the request may be
 * in flight unless it has its response. It keeps its seats. */
#ifndef APISERVER_REQUEST_JOB_H
#define APISERVER_REQUEST_JOB_H

#include "common/base.h"
#include "common/env/http.h"
#include "common/mem.h"

/* A job's weight estimates its CPU time, as the bytes of JSON that a write handles in that time. */
#define JOB_NS_A_BYTE 16
#define JOB_WEIGHT_MIN 16384         /* by default, lighter work stays on the loop */
#define JOB_WEIGHT_SLOW (256 * 1024) /* such a job runs alone, within its user's share of the workers */

struct api_request;

/* Each gets the job's `data`. */
struct job_ops {
    void (*start)(struct api_request *r, void *data); /* gathers what `run` needs of the loop's state; may be NULL */
    /* It may use what the request owns and immutable data. Anything else needs request_on_loop. */
    void (*run)(struct api_request *r, void *data);
    void (*done)(struct api_request *r, void *data); /* r->x is back */
    void (*release)(void *data);                     /* last, also if the others were skipped; may be NULL */
};

/* True if a worker should do that much work. The caller then lends the request, and otherwise does the work itself. */
bool request_wants_job(struct api_request *r, size_t weight);
void request_lend(struct api_request *r, const struct job_ops *ops, void *data, size_t weight);

/* For `start`. The route, the user and request_http then borrow nothing from the client, who may leave during `run`.
 * The body is there only if it is asked for, and only during this job. */
void request_detach(struct api_request *r, bool with_body);
/* The HTTP request, also for a job that has detached it. */
const struct http_request *request_http(const struct api_request *r);

/* Calls `fn` on the loop and returns afterwards. A worker waits up to one event-loop iteration for it. If the server is
 * closing, `fn` is not called, and the job's result is dropped. */
void request_on_loop(struct api_request *r, void (*fn)(void *arg), void *arg);

/* For flow/jobs.c. If job_start is false, the job must not run. `blocks` are the worker's. */
bool job_start(struct api_request *r, struct mem_pool *blocks);
void job_run(struct api_request *r);
void job_finish(struct api_request *r);

#endif
