/* Submits a job to the environment's threads, or runs it on the loop if there are none. */
#include "common/base.h"

#include "common/env/workers.h"
#include "common/loop_only.h"

void work_run(struct work *work)
{
    thread_is_in_job = true;
    work->run(work);
    thread_is_in_job = false;
}

static void run_on_loop(struct deferred *d)
{
    struct work *work = container_of(d, struct work, later);
    work_run(work);
    work->done(work);
}

void workers_submit(const struct workers *w, struct loop *loop, struct work *work)
{
    ASSERT_ON_LOOP();
    if (w->submit != NULL) {
        w->submit(w->impl, work);
        return;
    }
    deferred_init(&work->later, run_on_loop);
    loop_defer(loop, &work->later);
}
