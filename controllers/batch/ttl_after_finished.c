/* The ttl-after-finished controller deletes a Job ttlSecondsAfterFinished after it has finished. */
#include "common/base.h"

#include "common/env/clock.h"
#include "controllers/framework/shared.h"

static const struct controller_watch ttl_watches[] = {{.resource = "jobs.batch"}, {0}};

static void ttl_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "jobs.batch", key);
    if (o == NULL || o->deleting)
        return;
    const struct json *job = object_tree(o, plan->doc), *ttl = json_at(job, "spec.ttlSecondsAfterFinished");
    struct json_iterator i = json_iterate(json_at(job, "status.conditions"));
    int64_t ended_us = 0;
    while (json_next(&i))
        if ((slice_is(json_string_at(i.value, "type"), "Complete") ||
             slice_is(json_string_at(i.value, "type"), "Failed")) &&
            slice_is(json_string_at(i.value, "status"), "True"))
            (void)time_parse(json_string_at(i.value, "lastTransitionTime"), &ended_us);
    if (ttl == NULL || ended_us == 0)
        return;
    int64_t left_us = view_since_us(v, o, ended_us) + json_int_or(ttl, 0) * 1000000 - v->wall_us;
    if (left_us > 0)
        plan->again_ms = (uint64_t)left_us / 1000 + 1;
    else
        plan_delete_with(plan, "jobs.batch", o, "spec.ttlSecondsAfterFinished", "Foreground");
}

const struct controller controller_ttl_after_finished = {
    .name = "ttl-after-finished",
    .watches = ttl_watches,
    .reconcile = ttl_reconcile,
};
