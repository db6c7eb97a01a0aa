/* The verdicts of a run's sequence. The cluster is a model with one pod, whose watch lags until the run asks for it. */
#include "tests/test.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/manifests/documents.c"
#include "tools/keelson/scenario/expected.c"
#include "tools/keelson/scenario/reader.c"
#include "tools/keelson/scenario/scenario.c"
#include "tools/keelson/scenario/tester_faults.c"
#include "tools/keelson/scenario/tester_loop.c"
#include "tools/keelson/scenario/tester_sequence.c"
#include "tools/keelson/scenario/world.c"
/* NOLINTEND(bugprone-suspicious-include) */

#define BASE "program: operator\nobjects: [pods]\nsettle: 20ms\ntimeout: 100ms\n"

static bool has_unseen_pod;

bool tester_follow(UNUSED struct tester *t) { return true; }
bool program_start(UNUSED struct tester *t) { return true; }
bool program_is_up(UNUSED struct tester *t) { return true; }
bool program_is_busy(UNUSED const struct tester *t) { return false; }
void program_kill(UNUSED struct tester *t, UNUSED unsigned replicas) {}
bool probes_start(UNUSED struct tester *t) { return true; }
bool probes_await_recovery(UNUSED struct tester *t) { return true; }
bool scripts_heal(UNUSED struct tester *t) { return true; }
void scripts_tick(UNUSED struct tester *t, UNUSED struct injection *i) {}

bool tester_catch_up(struct tester *t)
{
    SCOPED(world_write_release) struct world_write write = {};
    const struct kv_event event = {.kv = {SLICE("a"), SLICE("{\"apiVersion\":\"v1\",\"kind\":\"Pod\"}")}};
    if (!has_unseen_pod)
        return true;

    has_unseen_pod = false;
    t->changed_revision = ++t->revision;
    assert_ok(world_apply(&t->world, &event, &write, NULL));
    return true;
}

/* The command `create` makes the pod. During any other, the program writes once, and the command then fails. */
int tester_step(struct tester *t, const struct scenario_step *step, struct err *reterr)
{
    const struct proxied_request write = {.verb = PROXIED_WRITE, .action = "create", .resource = SLICE("pods")};
    if (step->action == SCENARIO_WAIT)
        return world_satisfies(&t->world, step->condition, NULL, reterr) ? 0 : ERR_BUSY;
    if (strcmp(step->text, "create") == 0) {
        has_unseen_pod = true;
        return 0;
    }

    (void)injection_hooks.on_response(t, &write, 201);
    if (strcmp(step->text, "fail-later") == 0)
        (void)tester_pause(t, 2 * t->scenario->settle_ms);
    return err_set(reterr, strcmp(step->text, "time-out") == 0 ? ERR_TIMEOUT : ERR_INVALID, "it has failed");
}

static void on_pause_over(struct timer *timer) { uv_env_stop(container_of(timer, struct tester, pause)->uv); }

static void assert_verdict(const char *text, const char *wanted)
{
    SCOPED(scenario_release) struct scenario s;
    assert_ok(scenario_parse(slice_str(text), &s, NULL));

    struct tester t = {.setting = &(struct tester_setting){.scenario = &s},
                       .scenario = &s,
                       .order = &(struct tester_order){.faults = s.faults},
                       .doc = s.doc,
                       .result = json_new_object(s.doc),
                       .uv = uv_env_new("test", LOG_ERROR),
                       .world = {.scenario = &s, .resources = {{.kind = SLICE("Pod")}}},
                       .replicas = {{.process.is_running = true}},
                       .injections = {{.fault = &s.faults.of[0]}},
                       .last_write.data = "none"};
    t.env = uv_env_env(t.uv);
    json_set(t.doc, t.result, "timeline", json_new_array(t.doc));
    timer_init(&t.pause, on_pause_over);
    has_unseen_pod = false;

    SCOPED_TEXT char *verdict = tester_test(&t) ? mem_strdup("passed")
                                                : mem_printf("%s: %s", json_string_at(t.result, "result").data,
                                                             json_string_at(t.result, "cause.kind").data);
    world_release(&t.world);
    uv_env_free(t.uv);
    assert_string_equal(verdict, wanted);
}

static void eventually_sees_the_last_step(UNUSED void **state)
{
    assert_verdict(BASE "faults: []\nworkload: {run: create}\neventually: pods.size() == 0", "failed: eventually");
    assert_verdict(BASE "faults: []\nworkload: {run: create}\neventually: pods.size() == 1", "passed");
}

static void a_check_sees_the_one_before_it(UNUSED void **state)
{
    assert_verdict(BASE "faults: []\ncheck: [{run: create}, {wait: pods.size() == 0}]", "failed: check");
    assert_verdict(BASE "faults: []\ncheck: [{run: create}, {wait: pods.size() == 1}]", "passed");
}

static void a_failed_command_is_excused_only_while_the_fault_delays_the_program(UNUSED void **state)
{
    assert_verdict(BASE "faults: [{fault: crash, write: 1}]\nworkload: {run: fail-later}", "skipped: workload");
    assert_verdict(BASE "faults: [{fault: lost-response, write: 1}]\nworkload: {run: fail-later}", "failed: workload");
    assert_verdict(BASE "faults: [{fault: crash, write: 1}]\nworkload: {run: time-out}", "undecided: workload");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(eventually_sees_the_last_step), cmocka_unit_test(a_check_sees_the_one_before_it),
        cmocka_unit_test(a_failed_command_is_excused_only_while_the_fault_delays_the_program)};
    return RUN_TESTS(tests);
}
