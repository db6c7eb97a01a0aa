/* Executes plans, for runtime.c. Requests run concurrently up to a global limit, and plans take turns. A plan then
 * waits until the caches show its writes, so that the next reconcile does not see stale data. */
#ifndef CONTROLLERS_ENGINE_EXECUTOR_H
#define CONTROLLERS_ENGINE_EXECUTOR_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/env/steady_clock.h"
#include "common/kube/client/client.h"
#include "common/kube/client/informer.h"
#include "controllers/framework/plan.h"

struct executor;

/* One plan in progress. The caller embeds it, and fills in its purpose and callback. */
struct execution {
    const char *controller; /* for the log, and for its share of the calls */
    const char *key;
    struct plan *plan; /* the caller's; the executor adds events to it */
    void (*done)(struct execution *x, bool failed);
    void *data;
    /* private from here on */
    struct executor *executor;
    size_t next, in_flight;
    bool failed;
    bool is_confirmed;     /* the plan's premise holds, or it has none */
    unsigned begun;        /* actions in its current turn */
    struct tenant *tenant; /* in whose turns it is; NULL: in none */
    struct expectation *expectations;
    size_t expectation_count, expectations_met;
    struct timer settle;
    unsigned waited_ms;            /* for the caches */
    struct list link, turn, calls; /* turn: in its tenant's turns, or among those that wait for the caches */
};

/* `caches` by index of resource_at. All are borrowed for its life. */
struct executor *executor_new(struct env *env, struct kube_client *client, struct informer *const *caches,
                              struct steady_clock *clock);
void executor_run(struct executor *e, struct execution *x); /* `done` may be called at once */
void executor_caches_moved(struct executor *e);             /* a cache has changed, so waiting plans are checked */
/* True if so many plans of the key's namespace wait for their turn that a new one would be stale when it gets its own. */
bool executor_is_crowded(const struct executor *e, struct slice key);
/* Starts nothing more and cancels the requests in flight. Each `done` follows soon. */
void executor_stop(struct executor *e);
void executor_metrics(const struct executor *e, struct buf *out);
bool executor_is_idle(const struct executor *e);
void executor_free(struct executor *e); /* it must be idle */

#endif
