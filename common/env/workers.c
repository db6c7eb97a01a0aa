/* Submits a job to the environment's threads, or runs it on the loop if there are none. */
#include "common/base.h"

#include "common/env/workers.h"

static void run_on_loop(struct deferred *d)
{
    struct work *work = container_of(d, struct work, later);
    work->run(work);
    work->done(work);
}

void workers_submit(const struct workers *w, struct loop *loop, struct work *work)
{
    if (w->submit != NULL) {
        w->submit(w->impl, work);
        return;
    }
    deferred_init(&work->later, run_on_loop);
    loop_defer(loop, &work->later);
}
