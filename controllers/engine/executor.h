/* Carries plans out: requests beside each other up to a bound over all plans, whose turns go round, and then waits
 * until the caches show what was done, so that nobody decides on old news. */
#ifndef CONTROLLERS_ENGINE_EXECUTOR_H
#define CONTROLLERS_ENGINE_EXECUTOR_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "common/kube/client/informer.h"
#include "controllers/framework/plan.h"

struct executor;

/* One plan under way. Embedded by the caller, who says what it is for and hears of its end. */
struct execution {
    const char *controller; /* for the log, and for its share of the calls */
    const char *key;
    struct plan *plan; /* the caller's, and changed on the way: events are added */
    void (*done)(struct execution *x, bool failed);
    void *data;
    /* of the executor */
    struct executor *executor;
    size_t next, in_flight;
    bool failed, settling;
    struct expectation *expectations;
    size_t expectation_count, expectations_met;
    struct timer settle;
    struct list link, turn, calls;
};

/* `caches` by index of resource_at; borrowed for its life. */
struct executor *executor_new(struct env *env, struct kube_client *client, struct informer *const *caches);
void executor_run(struct executor *e, struct execution *x); /* `done` may be called at once */
void executor_caches_moved(struct executor *e);             /* something that plans may wait for has been seen */
/* Begins nothing more and cancels what is under way: each `done` follows, soon. */
void executor_stop(struct executor *e);
void executor_metrics(const struct executor *e, struct buf *out);
bool executor_is_idle(const struct executor *e);
void executor_free(struct executor *e); /* an idle one */

#endif
