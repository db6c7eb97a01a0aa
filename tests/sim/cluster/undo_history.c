/* The course of a history with an undo.
 *
 *   application ──▶ mistake ──▶ pause ──▶ undos, some killed ──▶ undo ──▶ the same again ──▶ undo --force
 *                               └─── faults, Bob and GitOps ──┘
 *
 * Exit code 0 must mean that the application is as before. Any other complete run must name each difference. */
#include "common/base.h"

#include "tests/sim/cluster/undo.h"

#include "common/env/clock.h"
#include "tests/sim/cluster/commits.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"
#include "tools/keelson/undo/undo.h"

#include <stdlib.h>

#define LOOK_US (100 * MS)
#define QUIET_US (300 * MS)
#define BACKOFF_US (18 * MINUTE) /* a controller's backoff reaches 1000 seconds */
#define NEVER UINT64_MAX

/* What the runs must have printed at some time, over enough seeds. */
static const char *const outcomes[] = {
    "verified: ",
    "not as before",
    "nothing to undo",
    "waiting until",
    "not verified, so run this again",
    "-/+ services",
    "-/+ persistentvolumec",
    "-/+ secrets",
    "-/+ statefulsets",
    "is taken by",
    "+ pods/db-0",
    "would also delete",
    "undo-unfinished",
    "its deletion waits for",
};

static uint64_t kill_at_write, kill_at_us;
static bool has_succeeded;

bool undo_report_reach(const struct outcome *sums)
{
    _Static_assert(ARRAY_LEN(outcomes) <= INVARIANTS_MAX, "each has a counter");
    bool has_all = true;
    for (size_t i = 0; i < ARRAY_LEN(outcomes); i++) {
        printf("%8llu  runs print \"%s\"\n", (unsigned long long)sums->applied[i], outcomes[i]);
        has_all &= sums->applied[i] > 0;
    }
    return has_all;
}

/* --- the script --- */

/* A time in --since relies on the clocks, so they do not jump. */
static bool is_usable(const struct fault *f) { return f->needs == NULL && (f->upsets != 0 || f->course == FAULT_SLOW); }

/* Three masters cost several times as much as one, so most seeds have one, and no fault. */
void undo_script_draw(struct script *s, uint64_t seed)
{
    struct prng prng;
    prng_seed(&prng, ~seed);
    *s = (struct script){.seed = seed, .is_undo = true, .shape.nodes = 1};
    s->shape.masters = ONE_OF(prng_next(&prng), 1, 1, 1, 3);
    s->shape.page_objects = ONE_OF(prng_next(&prng), 0, 3);
    s->shape.compaction_ms = ONE_OF(prng_next(&prng), 300000, 12000);

    while (s->shape.masters > 1 && s->step_count < 3) {
        struct step step = {.fault = &faults[prng_next(&prng) % fault_count]};
        step.at_us = prng_next(&prng) % (2 * SECOND);
        step.duration_us = step.fault->course == FAULT_INSTANT ? 0 : SECOND + prng_next(&prng) % (4 * SECOND);
        step.subject = (unsigned)prng_next(&prng);
        step.variant = (unsigned)prng_next(&prng);
        if (is_usable(step.fault))
            s->steps[s->step_count++] = step;
    }
}

static void inject(void *index) { faults_inject(&world.run->script->steps[(uintptr_t)index]); }

/* Returns when the last one ends. */
static uint64_t schedule_faults(uint64_t delay_us)
{
    const struct script *script = world.run->script;
    uint64_t end_us = world_now();
    for (uintptr_t i = 0; i < script->step_count; i++) {
        const struct step *s = &script->steps[i];
        if (s->is_dropped)
            continue;
        world_later(delay_us + s->at_us, inject, (void *)i);
        end_us = MAX(end_us, world_now() + delay_us + s->at_us + s->duration_us);
    }
    return end_us;
}

/* --- one run --- */

struct result {
    int code;
    const char *output;
    bool is_complete, has_written;
};

static struct sim_node *desk(void) { return world.processes[world.process_count - 1].node; }
static bool is_violated(void) { return world.sim.violation[0] != '\0'; }

static bool pass(unsigned ms)
{
    sim_node_drain(desk());
    return world_pass(ms * MS) && undo_judge_writes() < kill_at_write && world_now() < kill_at_us;
}

/* A killed undo sends nothing more, and its last request may still take effect. */
static struct result run_undo(struct undo_options o, bool is_killed)
{
    const struct api_loop loop = {&desk()->env, pass};
    const char *address = TEXT("%s:" API_PORT, world_master(world_below(3))->ip);
    struct api *api = api_open(&(struct api_options){.address = address, .tls = world.tls, .loop = &loop});
    kill_at_write = is_killed ? undo_judge_writes() + 1 + world_below(ONE_OF(world_below(3), 2, 8, 30)) : NEVER;
    kill_at_us = is_killed ? world_now() + world_below(20 * SECOND) : NEVER;

    const uint64_t writes = undo_judge_writes();
    char *text, answer[] = "y\n";
    size_t size;
    o.in = fmemopen(answer, strlen(answer), "r");
    o.out = o.errors = open_memstream(&text, &size);
    timeline_add("undo", "starts%s", o.force ? " with --force" : "");
    struct result r = {.code = undo_run(api, &o)};
    fclose(o.in);
    fclose(o.out);
    api_close(api);

    r.output = TEXT("%s", text);
    r.is_complete = r.code == 0 || strstr(text, "not as before") != NULL;
    for (size_t i = 0; i < ARRAY_LEN(outcomes); i++)
        world.outcome->applied[i] += strstr(text, outcomes[i]) != NULL;
    timeline_add("undo", "exits with %d:\n%s", r.code, text);
    free(text);

    r.has_written = undo_judge_writes() != writes;
    if (has_succeeded && r.has_written)
        timeline_violation("a second run changes nothing", "", "it has written after a success");
    has_succeeded |= r.code == 0;
    return r;
}

static bool is_quiet(void) { return world_now() > commits_last_write().at_us + QUIET_US; }

static void judge(struct result r)
{
    const char *report = r.code == 0 ? "" : r.output;
    const uint64_t end_us = world_now() + (world.shape->masters > 1 ? BACKOFF_US : 2 * MINUTE);
    while (!(is_quiet() && undo_judge_unnamed(report).record == NULL) && world_now() < end_us && world_pass(LOOK_US))
        continue;

    const struct unnamed d = undo_judge_unnamed(report);
    if (d.record != NULL)
        timeline_violation("each difference is named", d.record->title, "after exit code %d, %s differs in its %s",
                           r.code, d.record->title, d.what);
}

/* --- phases --- */

static void await_application(void)
{
    const uint64_t end_us = world_now() + MINUTE;
    while (world_pass(LOOK_US) && !(is_quiet() && application_is_ready()))
        if (world_now() > end_us)
            timeline_violation("the application starts", "", "not within a minute");
}

/* An object's last change is the mistake only if no loop creates it again. */
static struct undo_options draw_command(struct mistake m, const char *time, bool has_gitops)
{
    struct undo_options o = {.default_namespace = "shop", .wait_ms = 60000, .server = "the cluster"};
    o.yes = world_below(3) > 0;
    o.force = !m.is_shared && world_below(2) == 0;

    /* With --yes, so small a revision would be taken for an age without its unit. */
    const char *since = o.yes ? time : TEXT("%lld", (long long)undo_judge_mistake() - 1);
    const uint64_t form = world_below(4);
    if (form < 2 && m.kind != NULL) {
        o.kind = m.kind;
        o.name = m.name;
        o.revision = has_gitops || strcmp(m.kind, "Secret") == 0 ? undo_judge_mistake() : 0;
    } else if (form == 2 && m.is_in_shop) {
        o.namespace = "shop";
        o.since = since;
    } else {
        o.user = "ann";
        o.since = since;
    }
    timeline_add("command", "%s", o.kind != NULL ? o.name : TEXT("%s --since", o.user != NULL ? "--user" : "-n"));
    return o;
}

static void run_in_storm(struct undo_options o)
{
    const uint64_t pause_us = world_below(ONE_OF(world_below(8), 1, 50, 1000, 2000, 4000, 6000, 8000, 40000) * MS);
    const uint64_t calm_us = schedule_faults(pause_us - MIN(pause_us, SECOND / 2));
    bob_start(o.namespace == NULL);
    world_pass(pause_us);

    for (uint64_t kills = world_below(3); kills > 0 && !has_succeeded; kills--) {
        run_undo(o, true);
        world_pass(world_below(SECOND));
    }

    const struct result r = run_undo(o, false);
    if (r.code == 0 || (r.is_complete && world.shape->masters == 1))
        judge(r);

    bob_stop();
    gitops_set(false);
    world_pass(calm_us - MIN(calm_us, world_now()) + QUIET_US);
}

/* The masters may still be recovering, and a race may have left work. A gap in the archive needs --force. */
static struct result run_until_unchanged(struct undo_options o)
{
    for (int i = 0; i < 10 && !is_violated(); i++) {
        const struct result r = run_undo(o, false);
        if (strstr(r.output, "are missing") != NULL)
            return r;

        if (r.is_complete)
            judge(r);
        else
            world_pass(5 * SECOND);
        if (r.is_complete && !r.has_written)
            return r;
    }

    timeline_violation("a second run changes nothing", "", "ten runs have come to no end");
    return (struct result){.output = ""};
}

/* An undo that always failed and named everything would pass the other checks. */
static void check_excuse(struct result r)
{
    static const char *const excuses[] = {"is taken by services/bobs", "used by pods/bare", "are missing"};
    bool is_excused = r.code == 0;
    for (size_t i = 0; i < ARRAY_LEN(excuses); i++)
        is_excused |= strstr(r.output, excuses[i]) != NULL;

    if (!is_excused)
        timeline_violation("--force restores the application", "", "the exit code is %d", r.code);
}

void undo_history_run(void)
{
    world.has_booted = true;
    application_create();
    await_application();
    application_roll();
    await_application();
    if (is_violated())
        return;

    char time[TIME_TEXT_MAX];
    time_format(world_wall_ms(world_master(0)) * 1000, 3, time);
    undo_judge_remember();
    const struct mistake m = mistake_make();
    const bool has_gitops = world_below(2) == 0;
    gitops_set(has_gitops);

    struct undo_options o = draw_command(m, time, has_gitops);
    run_in_storm(o);
    struct result r = run_until_unchanged(o);
    if (r.code == 0 || m.is_shared)
        return;

    o.force = true;
    check_excuse(run_until_unchanged(o));
}
