/* The pure parts of scenarios: the file, the invariants, the comparison of runs and the places of faults. */
#include "tests/test.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/manifests/documents.c"
#include "tools/keelson/scenario/expected.c"
#include "tools/keelson/scenario/reader.c"
#include "tools/keelson/scenario/scenario.c"
#include "tools/keelson/scenario/schedule.c"
#include "tools/keelson/scenario/world.c"
/* NOLINTEND(bugprone-suspicious-include) */

#define BASE "program: ./operator\nobjects: [pods]\nworkload: [{run: a}, {run: b}]\n"

static struct json *from_yaml(struct json_doc *d, const char *text)
{
    SCOPED(buf_release) struct buf json = {};
    struct json *v;
    assert_ok(yaml_to_json(slice_str(text), &json, NULL));
    assert_ok(json_parse(d, buf_slice(&json), &v, NULL));
    return json_copy(d, v);
}

static void a_wrong_file_gets_its_line_and_the_cause(UNUSED void **state)
{
    static const char *const rows[][2] = {
        {"", "line 1: the file is empty"},
        {"- a", "line 1: a scenario must be a map"},
        {BASE "check: a: b\n", "line 4"},
        {BASE "program: b\n", "line 4: key \"program\" already set"},
        {BASE "---\nkind: Pod\n", "one YAML document"},
        {BASE "invariants: []\n", "line 4: unknown key \"invariants\""},
        {BASE "setup:\n  - run: a\n  - kubectl apply\n", "line 6: an entry of setup needs one of the keys"},
        {BASE "setup:\n  - run: true\n", "line 5: run must be text"},
        {BASE "setup:\n  - run: a\n    apply: b\n", "line 5: unknown key \"run\""},
        {BASE "setup:\n  - wait: 'true'\n", "line 5: the objects are not followed during setup"},
        {BASE "check:\n  - delete: web\n", "line 5: delete needs RESOURCE/NAME"},
        {BASE "check:\n  - patch: pods/web\n", "line 5: patch needs a merge patch"},
        {BASE "check:\n  - apply: {kind: Pod}\n", "line 5: "},
        {BASE "always:\n  - pods.size() < 2\n  - secrets.size() < 2\n", "line 6: ERROR: <input>:1:1: undeclared"},
        {BASE "always: pods.size()\n", "line 4: the expression must be true or false"},
        {BASE "eventually: write.verb == 'a'\n", "undeclared reference to 'write'"},
        {BASE "always:\n  - name: few\n", "line 5: rule needs a value"},
        {BASE "ignore: [status.podIP]\n", "line 4: \"status.podIP\" must begin with a plural"},
        {BASE "timeout: soon\n", "line 4: timeout must be a duration"},
        {BASE "settle: 20s\n", "line 4: timeout must be at least twice"},
        {BASE "probes: [{run: a}]\n", "line 4: a probe needs the limit"},
        {BASE "cluster: {masters: 2}\n", "line 4: masters must be 1, 3 or 5"},
        {BASE "faults: [crsh]\n", "line 4: unknown fault \"crsh\""},
        {BASE "faults:\n", "line 4: faults names no fault"},
        {BASE "faults: [partition leader]\n", "line 4: a fault of the cluster needs"},
        {BASE "faults:\n  - fault: crash\n    step: 3\n", "line 6: step must be a whole number from 0 to 2"},
        {BASE "faults: [{fault: crash, step: 2, steps: 2}]\n", "steps must be a whole number from 1 to 1"},
        {BASE "faults: [{fault: crash, resource: pods}]\n", "unknown key \"resource\": crash can have"},
        {BASE "faults: [lost-response]\n", "lost-response needs the number of a write"},
        {BASE "explore: [lost-lease]\n", "needs a program with leaderElection"},
        {BASE "faults: []\nrandom: [crash]\n", "line 5: a scenario has only one of"},
        {BASE "cluster: existing\ncheck: {run: a}\n", "add faults or random"},
        {"program: {pods: app=a}\n", "line 1: a throw-away cluster runs no containers"},
        {"program: a\nobjects: [Pods]\n", "line 2: \"Pods\" is not a resource's plural"},
        {"program: a\n", "nothing is checked"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED(scenario_release) struct scenario s;
        struct err why = {};
        assert_int_equal(scenario_parse(slice_str(rows[i][0]), &s, &why), ERR_BAD_REQUEST);
        if (strstr(why.message, rows[i][1]) == NULL)
            fail_msg("%s: wanted %s, got %s", rows[i][0], rows[i][1], why.message);
    }
}

static void a_saved_scenario_has_the_same_faults(UNUSED void **state)
{
    SCOPED(scenario_release) struct scenario s, again;
    SCOPED(buf_release) struct buf saved = {}, twice = {};
    assert_ok(scenario_parse(SLICE("\xef\xbb\xbf" BASE "cluster: {masters: 3}\r\nrandom: [crash, process kill]\r\n"),
                             &s, NULL));

    const struct schedule_places places = schedule_explore(&s, from_yaml(s.doc, "writes: [[], [create pods/], []]"));
    const struct scenario_faults faults = schedule_random(&s, places, 7);
    mem_free(places.of);
    scenario_print(&s, &faults, "/a \"b\"", &saved);
    assert_ok(scenario_parse(buf_slice(&saved), &again, NULL));
    scenario_print(&again, &again.faults, again.directory, &twice);

    assert_int_equal(again.mode, SCENARIO_GIVEN);
    assert_int_equal(again.faults.count, 2);
    assert_int_equal(again.faults.of[1].seed, faults.of[1].seed);
    assert_string_equal(saved.data, twice.data);
}

static void exploration_tries_each_fault_at_each_write_and_new_sorts_first(UNUSED void **state)
{
    SCOPED(scenario_release) struct scenario s;
    SCOPED(buf_release) struct buf all = {};
    assert_ok(scenario_parse(SLICE(BASE "explore: [lost-response, stale, stale-restart]\n"), &s, NULL));

    const struct schedule_places places =
        schedule_explore(&s, from_yaml(s.doc, "{writes: [[], [create pods/, create pods/], [patch things/status]], "
                                              "watched: {pods: true}, changed: [{}, {pods: 1}, {}]}"));
    for (size_t i = 0; i < places.count; i++) {
        scenario_fault_describe(&places.of[i], &all);
        buf_append_char(&all, '\n');
    }
    mem_free(places.of);

    assert_string_equal(all.data,
                        "lost-response at write 1 of step 1\nstale at write 1 of step 1\n"
                        "stale of pods at step 1, through step 2\nstale-restart of pods at write 2 of step 1\n"
                        "lost-response at write 1 of step 2\nstale-restart of pods at write 1 of step 2\n"
                        "lost-response at write 2 of step 1\nstale at write 2 of step 1\n");
}

static const char *judge_write(struct world *w, const char *key, const char *value, struct err *why)
{
    SCOPED(world_write_release) struct world_write write;
    const struct kv_event event = {.is_delete = value == NULL, .kv = {slice_str(key), slice_str(value)}};
    if (world_apply(w, &event, &write, why) != 0)
        return why->message;
    if (write.verb == NULL)
        return "other";
    return world_satisfies(w, w->scenario->always.of[0].rule, &write, why) ? write.verb : why->message;
}

#define POD(namespace, more)                                                                                           \
    "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"namespace\":\"" namespace "\"}" more "}"

static void an_invariant_sees_the_objects_and_the_write(UNUSED void **state)
{
    SCOPED(scenario_release) struct scenario s;
    assert_ok(scenario_parse(
        SLICE(BASE "always: pods.size() < 2 && (write.verb != 'delete' || write.oldObject.done)\n"), &s, NULL));
    SCOPED(world_release) struct world w = {.scenario = &s, .resources = {{.kind = SLICE("Pod")}}};
    struct err why;

    assert_string_equal(judge_write(&w, "a", POD("x", ""), &why), "create");
    assert_string_equal(judge_write(&w, "a", POD("x", ",\"done\":true"), &why), "update");
    assert_string_equal(judge_write(&w, "b", POD("kube-system", ""), &why), "other");
    assert_string_equal(judge_write(&w, "b", "{\"apiVersion\":\"x.io/v1\",\"kind\":\"Pod\"}", &why), "other");
    assert_string_equal(judge_write(&w, "b", POD("x", ""), &why), "is false");
    assert_string_equal(judge_write(&w, "a", NULL, &why), "delete");
    assert_string_equal(judge_write(&w, "b", NULL, &why), "cannot be evaluated (no such key: done)");

    assert_string_equal(judge_write(&w, "/registry/secrets/x/a", "k8s:enc:", &why), "other");
    assert_non_null(strstr(judge_write(&w, "/registry/pods/x/a", "k8s:enc:", &why), "line 2: the store has pods enc"));
}

static void an_encrypted_resource_is_refused_under_its_own_prefix(UNUSED void **state)
{
    static const char *const keys[] = {"/registry/minions/a", "/registry/ingress/x/a", "/registry/controllers/x/a",
                                       "/registry/services/endpoints/x/a"};
    SCOPED(scenario_release) struct scenario s;
    assert_ok(scenario_parse(SLICE("program: a\nobjects: [nodes, ingresses, replicationcontrollers, endpoints]\n"), &s,
                             NULL));
    SCOPED(world_release) struct world w = {.scenario = &s};
    struct err why;

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        assert_non_null(strstr(judge_write(&w, keys[i], "k8s:enc:", &why), s.resources[i].plural));
    assert_string_equal(judge_write(&w, "/registry/services/specs/x/a", "k8s:enc:", &why), "other");
}

#define UID(digit) digit "0000000-0000-4000-8000-000000000000"
#define SET(uid, more) "{metadata: {name: web, uid: " UID(uid) ", generation: " uid "}, " more "}"
#define STATUS(n, list)                                                                                                \
    "status: {observedGeneration: " n ", at: '2027-01-0" n "T00:00:00Z', token: t" n ", conditions: " list "}"
#define CHILD(name, owner)                                                                                             \
    "{volumes: [{name: kube-api-access-" name "}], metadata: {name: " name                                             \
    ", generateName: web-, ownerReferences: [{uid: " UID(owner) "}]}}"
#define READY "[{type: A, status: x}, {type: B, status: z}]"
#define RUN(n, name) "{sets: [" SET(n, STATUS(n, READY)) "], pods: [" CHILD(name, n) "]}"

static void runs_differ_only_in_what_a_fault_must_not_change(UNUSED void **state)
{
    static const char *const rows[][2] = {
        {RUN("3", "web-c"), ""},
        {"{sets: [" SET(
             "3", "spec: {a: 1}, " STATUS("3", "[{type: B, status: z}, {type: A, status: x}]")) "], "
                                                                                                "pods: [" CHILD(
                                                                                                    "web-c", "3") "]}",
         ""},
        {"{sets: [" SET("3", STATUS("2", "[{type: A, status: z}, {type: B, status: z}]")) "], "
                                                                                          "pods: [" CHILD("web-c",
                                                                                                          "2") "]}",
         "\n  sets web: status.observedGeneration is outdated instead of current"
         "\n  sets web: status.conditions.A.status is \"z\" instead of \"x\""
         "\n  pods web-*: metadata.ownerReferences.uid is \"a UID\" instead of \"the UID of sets web\""},
        {"{sets: [" SET("3", STATUS("3", READY)) "], pods: [" CHILD("web-c", "3") ", " CHILD("web-d", "3") "]}",
         "\n  pods web-*: 2 exist instead of 1"},
        {"{sets: [{metadata: {name: old}}]}",
         "\n  sets web is missing\n  pods web-* is missing\n  sets old should not exist"},
    };
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(expected_release) struct expected e;
    assert_ok(expected_learn(from_yaml(d, "[" RUN("1", "web-a") "]"), from_yaml(d, "[" RUN("2", "web-b") "]"),
                             from_yaml(d, "[sets.spec]"), &e, NULL));
    assert_int_equal(e.varying.size, 1);
    assert_non_null(map_get(&e.varying, SLICE("sets.status.token")));

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED(buf_release) struct buf lines = {};
        buf_append_str(&lines, "");
        assert_int_equal(expected_compare(&e, 0, from_yaml(d, rows[i][0]), &lines) > 0, rows[i][1][0] != '\0');
        assert_string_equal(lines.data, rows[i][1]);
    }
}

static void runs_without_faults_must_have_the_same_objects(UNUSED void **state)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(expected_release) struct expected e;
    struct err why;
    assert_int_equal(expected_learn(from_yaml(d, "[{pods: [" CHILD("web-a", "1") "]}]"),
                                    from_yaml(d, "[{pods: [" CHILD("web-b", "1") ", " CHILD("web-c", "1") "]}]"), NULL,
                                    &e, &why),
                     ERR_CONFLICT);
    assert_string_equal(why.message, "after step 0, one run without faults has 1 of pods web-*, and another has 2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_wrong_file_gets_its_line_and_the_cause),
                                       cmocka_unit_test(a_saved_scenario_has_the_same_faults),
                                       cmocka_unit_test(exploration_tries_each_fault_at_each_write_and_new_sorts_first),
                                       cmocka_unit_test(an_invariant_sees_the_objects_and_the_write),
                                       cmocka_unit_test(an_encrypted_resource_is_refused_under_its_own_prefix),
                                       cmocka_unit_test(runs_differ_only_in_what_a_fault_must_not_change),
                                       cmocka_unit_test(runs_without_faults_must_have_the_same_objects)};
    return RUN_TESTS(tests);
}
