/* The sequence of a run: setup, the program, each step of the workload until the objects have settled, and the checks.
 *
 * With expected objects, a run goes on as soon as it has them, and fails only after the timeout. So a slow machine makes
 * it slower, and not wrong. Without them it can only wait until nothing has changed for a while. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#define BUSY_MAX_MS 3000  /* a program may compute all the time */
#define UNDISTURBED_MS 40 /* the quiet that suffices after a step without faults */

/* --- settling --- */

struct settling {
    int64_t revision; /* that `differences` are for */
    struct buf differences;
    const struct scenario_invariant *unmet;
    struct err why_unmet;
};

static void settling_release(struct settling *s) { buf_release(&s->differences); }

static void examine_objects(struct tester *t, struct settling *s, bool is_final)
{
    if (s->revision == t->changed_revision)
        return;

    s->revision = t->changed_revision;
    s->unmet = NULL;
    for (size_t i = 0; is_final && s->unmet == NULL && i < t->scenario->eventually.count; i++)
        if (!world_satisfies(&t->world, t->scenario->eventually.of[i].rule, NULL, &s->why_unmet))
            s->unmet = &t->scenario->eventually.of[i];

    SCOPED_DOC struct json_doc *d = json_doc_new();
    buf_reset(&s->differences);
    if (t->setting->expected != NULL)
        (void)expected_compare(t->setting->expected, t->step, world_snapshot(&t->world, d), &s->differences);
}

static const char *step_title(const struct tester *t)
{
    return t->step == 0 ? "the program's start" : t->scenario->workload.of[t->step - 1].title;
}

static unsigned step_line(const struct tester *t)
{
    return t->step == 0 ? t->scenario->program_line : t->scenario->workload.of[t->step - 1].line;
}

static void fail_to_settle(struct tester *t, const struct settling *s)
{
    const char *unless_faulty = t->is_disturbed ? "failed" : "undecided";
    const double seconds = t->scenario->timeout_ms / 1000.0;
    if (!program_is_up(t))
        (void)tester_conclude(t, unless_faulty, "down", t->scenario->program_line, "the program has %s within %g s%s",
                              t->replicas[0].has_asked && t->scenario->elects_leader ? "taken no Lease"
                                                                                     : "sent no request to $KUBECONFIG",
                              seconds, tester_log_tail(t, t->replicas[0].log));
    else if (s->unmet != NULL)
        json_set_int(t->doc,
                     tester_fail(t, "eventually", s->unmet->line,
                                 "%g s after the last step and fault, \"%s\" %s; the last write is %s", seconds,
                                 s->unmet->name, s->why_unmet.message, t->last_write.data),
                     "revision", t->revision);
    else if (s->differences.size > 0)
        json_set_int(t->doc,
                     tester_fail(t, "difference", step_line(t),
                                 "%g s after step %u (%s), the objects still differ from those without faults:%s",
                                 seconds, t->step, step_title(t), s->differences.data),
                     "revision", t->revision);
    else
        (void)tester_conclude(t, unless_faulty, "restless", step_line(t),
                              "%g s after step %u (%s), the program or its objects have not come to rest; the last "
                              "write is %s",
                              seconds, t->step, step_title(t), t->last_write.data);
}

/* Not every write shows in the compared fields, and one that came late would count for the next step. */
static bool is_quiet(const struct tester *t, bool is_final)
{
    const bool is_foreseen = t->setting->expected != NULL && !is_final && !t->is_disturbed &&
                             !injections_await_write(t) &&
                             t->writes >= json_size(json_element(t->setting->writes, t->step));
    const uint64_t quiet_ms = tester_now(t) - MAX(t->active_ms, t->step_done_ms);
    if (is_foreseen)
        return quiet_ms >= UNDISTURBED_MS;
    return quiet_ms >= t->scenario->settle_ms &&
           (quiet_ms >= t->scenario->settle_ms + BUSY_MAX_MS || !program_is_busy(t));
}

/* The next step begins while a fault lasts, so nothing can be compared after this one. */
static bool may_go_on_unsettled(const struct tester *t)
{
    return injections_outlast_step(t) && tester_is_calm(t) &&
           (!injections_await_write(t) || is_quiet(t, false) ||
            tester_now(t) >= t->step_done_ms + t->scenario->timeout_ms);
}

static bool settle(struct tester *t, bool is_final)
{
    SCOPED(settling_release) struct settling s = {.revision = -1};
    uint64_t deadline_ms = tester_now(t) + t->scenario->timeout_ms;
    bool has_caught_up = false;
    while (tester_pause(t, TESTER_TICK_MS)) {
        if (may_go_on_unsettled(t))
            return true;
        if (!injections_are_idle(t) || (is_final && t->has_scripted && !t->is_healed && !injections_await_write(t))) {
            if (injections_are_idle(t) && !scripts_heal(t))
                return false;
            deadline_ms = tester_now(t) + t->scenario->timeout_ms;
            has_caught_up = false;
            continue;
        }

        /* A watch that lags is quiet too, and `eventually` may be true of the objects before the last step. */
        if (is_final && !has_caught_up) {
            has_caught_up = tester_catch_up(t);
            continue;
        }

        /* Other users of an existing cluster may never stop. */
        const bool is_late = tester_now(t) >= deadline_ms;
        const bool is_at_rest = is_quiet(t, is_final) || (is_late && t->setting->existing != NULL);
        if (!is_at_rest && !is_late)
            continue;

        examine_objects(t, &s, is_final);
        if (is_at_rest && program_is_up(t) && s.unmet == NULL && s.differences.size == 0) {
            t->is_disturbed = false;
            return true;
        }
        if (is_late)
            fail_to_settle(t, &s);
    }
    return false;
}

/* --- steps --- */

bool tester_do_steps(struct tester *t, const struct scenario_steps *steps, const char *result, const char *kind)
{
    for (const struct scenario_step *step = steps->of; step < steps->of + steps->count; step++) {
        if (step->action == SCENARIO_WAIT && !tester_catch_up(t)) /* the step before it has not settled */
            return false;

        const uint64_t began_ms = tester_now(t);
        struct err why;
        const int rv = tester_step(t, step, &why);
        tester_note(t, "steps", began_ms, "%s: %s", kind, step->title);
        if (rv == 0)
            continue;

        (void)tester_conclude(t, result, kind, step->line, "%s: %s: %s", kind, step->title, why.message);
        if (!t->is_ending)
            return false;
        json_set_bool(t->doc, t->result, "uncleaned", true);
    }
    return !tester_has_result(t);
}

/* A command may need what a fault has delayed, and it cannot be repeated safely. But a program that has come to rest
 * is not delayed: it has not recovered. */
static const char *result_of_disturbed_command(struct tester *t, int status)
{
    if (injections_are_idle(t) && program_is_up(t) && is_quiet(t, true))
        return "failed";
    return status == ERR_TIMEOUT ? "undecided" : "skipped";
}

static bool act(struct tester *t)
{
    if (t->step == 0)
        return program_start(t);

    const struct scenario_step *step = &t->scenario->workload.of[t->step - 1];
    const bool is_early = t->is_disturbed;
    struct err why;
    const int rv = tester_step(t, step, &why);
    if (rv == 0)
        return true;

    const char *result = t->order->faults.count == 0 ? "undecided" : "failed";
    if (step->action == SCENARIO_RUN && (is_early || t->is_disturbed) && !t->has_scripted)
        result = result_of_disturbed_command(t, rv);
    (void)tester_conclude(t, result, "workload", step->line, "step %u (%s): %s", t->step, step->title, why.message);
    return false;
}

static bool do_workload_step(struct tester *t)
{
    t->writes = 0;
    t->step_began_ms = t->step_done_ms = 0;
    for (unsigned i = 0; i < t->scenario->replicas; i++)
        t->replicas[i].exits = 0;
    if (t->order->purpose == TESTER_SURVEY) {
        json_append(json_at(t->result, "survey.writes"), json_new_array(t->doc));
        json_append(json_at(t->result, "survey.changed"), json_new_object(t->doc));
    }
    if (t->step > 0 && !injections_begin_step(t))
        return false;

    t->step_began_ms = tester_now(t);
    const bool has_acted = act(t);
    t->step_done_ms = tester_now(t);
    tester_note(t, "steps", t->step_began_ms, "step %u: %s", t->step, step_title(t));
    if (!has_acted || (t->step == 0 && !(probes_start(t) && injections_begin_step(t))))
        return false;
    if (!settle(t, t->step == t->scenario->workload.count))
        return false;

    injections_end_step(t);
    if (t->order->purpose == TESTER_SURVEY)
        json_append(json_at(t->result, "survey.states"), world_snapshot(&t->world, t->doc));
    return true;
}

bool tester_test(struct tester *t)
{
    const struct scenario *s = t->scenario;
    if (!tester_do_steps(t, &s->setup, "undecided", "setup") || !tester_follow(t))
        return false;

    for (unsigned step = 0; step <= s->workload.count; step++) {
        t->step = step;
        if (!do_workload_step(t))
            return false;
    }
    return scripts_heal(t) && probes_await_recovery(t) && tester_do_steps(t, &s->check, "failed", "check") &&
           tester_catch_up(t);
}
