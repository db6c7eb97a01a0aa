/* A scenario file of keelson chaos. One that is accepted must also be accepted as it is saved for a replay. */
#include "tests/fuzz/fuzz.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/manifests/documents.c"
#include "tools/keelson/scenario/reader.c"
#include "tools/keelson/scenario/scenario.c"
#include "tools/keelson/scenario/schedule.c"
/* NOLINTEND(bugprone-suspicious-include) */

#define SURVEY "{\"writes\":[[\"create pods/\"]],\"watched\":{\"pods\":true}}"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    SCOPED(scenario_release) struct scenario s, again = {};
    struct err why = {};
    if (scenario_parse(slice_of(data, size), &s, &why) != 0) {
        ASSERT(why.message[0] != '\0');
        return 0;
    }

    struct json *survey;
    ASSERT(json_parse(s.doc, SLICE(SURVEY), &survey, NULL) == 0);
    const struct schedule_places places = schedule_explore(&s, survey);
    const struct scenario_faults faults = s.mode == SCENARIO_GIVEN ? s.faults : schedule_random(&s, places, size);
    mem_free(places.of);

    SCOPED(buf_release) struct buf saved = {};
    scenario_print(&s, &faults, "/", &saved);
    if (saved.size <= SCENARIO_BYTES_MAX) {
        ASSERT(scenario_parse(buf_slice(&saved), &again, &why) == 0);
        ASSERT(again.faults.count == faults.count);
    }
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    add(arg, "explored",
        SLICE(
            "setup:\n  - apply: crd.yaml\nprogram: {run: ./operator, replicas: 2, leaderElection: true}\n"
            "objects: [pods, things.example.com]\nignore: [pods.status]\nnamespace: shop\nworkload:\n"
            "  - apply: {apiVersion: v1, kind: Pod, metadata: {name: a}}\n  - {patch: things/a, with: {spec: {n: 1}}}\n"
            "  - {delete: pods/a, namespace: b}\n  - wait: pods.size() == 0\n  - run: 'true'\n"
            "always:\n  - {name: few, rule: \"pods.size() < 3 || write.verb == 'delete'\"}\n"
            "eventually: things.all(t, has(t.status))\ntimeout: 10s\nsettle: 1\n"));
    add(arg, "given",
        SLICE("cluster: {masters: 3, nodes: 1}\nprogram: ./operator\nworkload: [{run: a}, {run: b}]\ncheck: {run: c}\n"
              "faults:\n  - {fault: stale, step: 1, write: 2, steps: 2, resource: pods, for: 1s}\n"
              "  - {fault: partition leader, step: 2, after: 500ms, seed: 3}\n  - crash\n"));
    add(arg, "random",
        SLICE("cluster: existing\nprogram: {pods: app=a}\nprobes: [{run: a, outage: 10s}]\ncleanup: [{delete: a/b}]\n"
              "directory: ..\nrandom: [process kill --process apiserver, pod delete --selector app=a]\n"));
}
