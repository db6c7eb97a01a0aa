/* One run of a scenario with one set of faults. It has a process of its own, because it changes the environment and the
 * working directory, and because runs mostly wait, so that many can share a few cores. */
#ifndef TOOLS_KEELSON_SCENARIO_TESTER_H
#define TOOLS_KEELSON_SCENARIO_TESTER_H

#include "common/base.h"
#include "tools/keelson/model/cluster.h"
#include "tools/keelson/scenario/expected.h"
#include "tools/keelson/scenario/scenario.h"

#define TESTER_RESULT_FILE "result.json"

/* What all runs of a command share. The paths are absolute. */
struct tester_setting {
    const struct scenario *scenario;
    const char *directory;           /* has the scenario's files */
    const char *programs, *scripts;  /* the directories of keelson and of jepsen/nemesis */
    const struct cluster *existing;  /* NULL: each run starts its own */
    const char *inventory;           /* the existing cluster's */
    const struct expected *expected; /* NULL: nothing is compared */
    const struct json *writes;       /* with `expected`: those of a survey */
};

enum tester_purpose {
    TESTER_TEST,
    TESTER_SURVEY, /* also records what the program does, and the objects after each step */
    TESTER_PLAN,   /* changes nothing, and only asks the scripts whether they can inject the faults */
};

struct tester_order {
    enum tester_purpose purpose;
    struct scenario_faults faults;
};

/* Writes the logs and TESTER_RESULT_FILE into `directory`. SIGINT and SIGTERM, which the caller has blocked, end it
 * early. The result has these members, with times in ms since its start:
 *
 *   result     "passed", "failed", "undecided", or "skipped" if a fault has made the workload impossible
 *   cause      unless it has passed: kind, message and at; line, revision, write and author where they apply
 *   faults     each as in a scenario, with "ran", and with "reason" if it did not
 *   probes     for each: run, limit and outage
 *   timeline   events with lane, from, to and text
 *   survey     that of schedule_explore, with "states" for expected_learn
 *   plan       a sentence for each fault of the cluster
 *   unhealed   true if a fault may still be active; "uncleaned" likewise if a step of cleanup has failed
 *   duration */
void tester_run(const struct tester_setting *setting, const struct tester_order *order, const char *directory);

#endif
