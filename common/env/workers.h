/* The interface to workers: pure work on other cores, while the loop keeps owning all state.
 *
 * An environment without threads, such as the simulation, runs each job in a later iteration of its loop. The caller's
 * state can change before the job runs in both cases. */
#ifndef COMMON_WORKERS_H
#define COMMON_WORKERS_H

#include "common/base.h"
#include "common/env/loop.h"

#define WORKERS_MAX 32 /* threads */

/* Embedded in the caller's struct, which must live until `done`. A job cannot be canceled. */
struct work {
    /* Runs on any thread. It may use only what the job owns and immutable data, and nothing of struct env. */
    void (*run)(struct work *work);
    /* Runs once on the loop, after `run` and never within workers_submit. It may free or submit the job. */
    void (*done)(struct work *work);
    struct deferred later; /* private to the implementation of struct workers */
};

struct workers {
    void (*submit)(void *impl, struct work *work); /* NULL: there are no threads */
    void *impl;
    size_t threads;
};

/* The number of jobs that run at once. Further ones wait in order, so a caller with priorities submits no more. */
static inline size_t workers_count(const struct workers *w) { return MAX(w->threads, (size_t)1); }

void workers_submit(const struct workers *w, struct loop *loop, struct work *work);
/* For implementations of the seam: calls `run` under the rule of common/loop_only.h. */
void work_run(struct work *work);

#endif
