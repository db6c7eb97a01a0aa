/* Visits the agent's pods in time slices; see pod_walk.h. */
#include "common/base.h"
#include "nodeagent/node/pod_walk.h"

#include "common/kube/client/share.h"
#include "nodeagent/node/agent.h"

static void on_timer(struct timer *t)
{
    struct pod_walk *walk = container_of(t, struct pod_walk, timer);
    const struct share share = share_begin(walk->agent->env);
    loop_timer_start(&walk->agent->env->loop, t, 0);
    if (walk->unvisited.size == 0) {
        walk->finish(walk);
        return;
    }
    do {
        const struct pod_worker *w = map_get(&walk->agent->workers, slice_cut(&walk->unvisited, '\n'));
        if (w != NULL)
            walk->visit(walk, w);
    } while (walk->unvisited.size > 0 && !share_is_over(&share));
}

void pod_walk_start(struct pod_walk *walk)
{
    struct map_entry *e;
    ASSERT(walk->uids.size == 0);
    for (size_t i = 0; (e = map_next(&walk->agent->workers, &i)) != NULL;)
        buf_printf(&walk->uids, "%s\n", e->key);
    walk->unvisited = buf_slice(&walk->uids);
    timer_init(&walk->timer, on_timer);
    loop_timer_start(&walk->agent->env->loop, &walk->timer, 0);
}

void pod_walk_stop(struct pod_walk *walk)
{
    loop_timer_stop(&walk->agent->env->loop, &walk->timer);
    buf_release(&walk->uids);
}
