/* Applies the tables of invariants to each write. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/users.h"

static const struct invariant *const groups[] = {
    deletion_invariants, capacity_invariants, holder_invariants, workload_invariants, lease_invariants,
};

const struct invariant *invariant_at(size_t index)
{
    ASSERT(index < INVARIANTS_MAX);
    for (size_t i = 0; i < ARRAY_LEN(groups); i++)
        for (const struct invariant *row = groups[i]; row->name != NULL; row++)
            if (index-- == 0)
                return row;
    return NULL;
}

static void note_loss(const struct object_write *w)
{
    if (!record_is(w->record, "Pod") || !is_serving_pod(w->before))
        return;

    const bool is_by_user = slice_is(w->author, USER_NAME);
    const bool is_by_controller = begins_deletion(w) && !has_condition(w->record->json, "DisruptionTarget");
    if (is_by_user || (!is_serving_pod(w->after) && !is_by_controller))
        w->record->lost_us = world_now();
}

void invariants_check(const struct object_write *w)
{
    note_loss(w);

    const struct invariant *row;
    for (size_t i = 0; (row = invariant_at(i)) != NULL; i++) {
        if ((row->kind != NULL && !record_is(w->record, row->kind)) || !row->applies(w))
            continue;

        world.outcome->applied[i]++;
        const char *wrong = row->check(w);
        if (wrong != NULL)
            timeline_violation(row->name, w->record->title, "%s %s", w->record->title, wrong);
    }
}
