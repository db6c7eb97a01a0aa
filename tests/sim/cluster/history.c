/* The course of one history.
 *
 *   boot ──▶ the script's steps ──▶ outages end ──▶ the wanted state ──▶ no more writes ──▶ the archives
 *                                   (slow faults stay) */
#include "common/base.h"

#include "tests/sim/cluster/run.h"

#include "controllers/controllers.h"
#include "tests/sim/cluster/archiver.h"
#include "tests/sim/cluster/commits.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/invariants.h"
#include "tests/sim/cluster/outages.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/progress.h"
#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/undo.h"
#include "tests/sim/cluster/users.h"
#include "tests/sim/cluster/virtual_address.h"

#define STUCK_US (18 * MINUTE) /* a controller's backoff reaches 1000 seconds, as in Kubernetes */
#define SETTLE_US (60 * MINUTE)
#define QUIET_US (60 * SECOND)
#define LOOK_US (5 * SECOND)
#define AUDIT_US (15 * SECOND)

/* --- periodic checks --- */

static void check_heartbeats(void *arg)
{
    invariants_check_heartbeats();
    world_later(SECOND, check_heartbeats, arg);
}

/* Every change must wake the controllers that it concerns. Work counts if two audits in a row find it, because a cache
 * may not show a controller's own write yet. */
static void check_resync(void *arg)
{
    static struct buf earlier;
    struct buf work = {0};
    FOR_EACH_PROCESS(p)
    {
        if (p->program == PROGRAM_CONTROLLERS && program_leads(p) && p->node->paused_until_us < world_now())
            controllers_audit(p->run.component, &work);
    }

    const bool are_watches_alive = faults_last(UPSETS_NODES) + AUDIT_US < world_now();
    for (struct slice rest = buf_slice(&work); are_watches_alive && earlier.size > 0 && rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        if (memmem(earlier.data, earlier.size, line.data, line.size) != NULL)
            timeline_violation("a resync finds no work", "", "%.*s", SLICE_ARGS(line));
    }

    buf_release(&earlier);
    earlier = work;
    world_later(AUDIT_US, check_resync, arg);
}

/* --- phases --- */

static bool await(bool (*holds)(void), uint64_t limit_us, const char *invariant)
{
    for (const uint64_t end_us = world_now() + limit_us; world_pass(SECOND);) {
        if (holds())
            return true;
        if (world_now() > end_us)
            timeline_violation(invariant, "", "not within %llu s", limit_us / SECOND);
    }
    return false;
}

static bool has_address(void) { return !world.shape->has_virtual_address || virtual_address_is_held(); }

static bool has_booted(void)
{
    size_t nodes = 0, leaders = 0;
    FOR_EACH(node, "Node") { nodes++; }
    FOR_EACH_PROCESS(p) { leaders += program_leads(p); }
    return nodes == world.shape->nodes && leaders == 2 && has_address() && progress_shortfall().record == NULL;
}

static bool await_users(void) { return await(users_are_idle, SETTLE_US, "requests get responses"); }

static bool perform(const struct operation *operation)
{
    struct step *s = LASTING(struct step);
    s->operation = operation;
    users_perform(s);
    return await_users();
}

static bool play(const struct script *script)
{
    const uint64_t begin_us = world_now();
    uint64_t end_us = begin_us;
    for (const struct step *s = script->steps; s < script->steps + script->step_count; s++) {
        if (s->is_dropped)
            continue;
        if (!world_pass(begin_us + s->at_us - world_now()))
            return false;

        end_us = MAX(end_us, world_now() + s->duration_us);
        if (s->fault != NULL)
            faults_inject(s);
        else
            users_perform(s);
    }
    return world_pass(end_us - world_now()) && await_users();
}

static bool is_same(struct shortfall a, struct shortfall b)
{
    return a.record == b.record && (a.record == NULL || strcmp(a.what, b.what) == 0);
}

static void report_stuck(struct shortfall s)
{
    const char *written = commits_last_write().title;
    if (s.record != NULL)
        timeline_violation("the wanted state is reached", s.record->title, "%s %s", s.record->title, s.what);
    else
        timeline_violation("writes stop", written, "%s is still written", written);
}

/* A request that a user has given up can still arrive after a partition. Without one, this writes nothing. */
static void lift_guards_again(UNUSED void *arg)
{
    static const struct step step = {.operation = &operation_lift_guards};
    users_perform(&step);
}

static bool settle(void)
{
    uint64_t begin_us = world_now(), changed_us = begin_us;
    struct shortfall last = {0};
    world_later(3 * MINUTE, lift_guards_again, NULL);

    while (world_pass(LOOK_US)) {
        const struct shortfall now = progress_shortfall();
        if (now.record == NULL && world_now() >= commits_last_write().at_us + QUIET_US)
            return true;

        if (!is_same(now, last))
            changed_us = world_now();
        if (record_is(now.record, "Namespace")) /* its content only shrinks */
            begin_us = changed_us;
        last = now;

        if (world_now() > changed_us + STUCK_US || world_now() > begin_us + SETTLE_US)
            report_stuck(now);
    }
    return false;
}

static bool archives_are_current(void)
{
    for (size_t i = 0; i < world.shape->masters; i++)
        if (!archiver_has_reached(world_master(i), commits_last_archived()))
            return false;
    return true;
}

static void run_phases(const struct script *script)
{
    if (!await(has_booted, MINUTE, "the cluster boots") || !perform(&operation_set_up))
        return;

    world.has_booted = true;
    check_heartbeats(NULL);
    check_resync(NULL);
    if (script->has_probes) {
        outages_start_probes();
        if (play(script))
            (void)world_pass(OUTAGES_REST_US);
        return;
    }

    if (!play(script) || !perform(&operation_lift_guards) || !settle())
        return;
    if (!await(has_address, MINUTE, "a master takes the virtual address"))
        return;

    if (await(archives_are_current, STUCK_US, "the archives catch up"))
        for (size_t i = 0; i < world.shape->masters; i++)
            archiver_check(world_master(i));
}

void history_run(const struct run *run, struct outcome *outcome)
{
    const struct shape *s = &run->script->shape;
    world_begin(run, outcome);
    timeline_add(
        "cluster",
        "masters=%zu nodes=%zu balancers=%d address=%d page=%u requests=%u compaction_ms=%u scheduler_calls=%u",
        s->masters, s->nodes, s->has_balancers, s->has_virtual_address, s->page_objects, s->requests_max,
        s->compaction_ms, s->scheduler_calls);

    if (!run->script->is_undo)
        run_phases(run->script);
    else if (await(has_booted, MINUTE, "the cluster boots"))
        undo_history_run();
    outcome->trace = world.sim.trace;
    outcome->simulated_us = world_now();
}
