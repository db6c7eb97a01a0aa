/* Runs a script in a child process, so that a failed assertion is an outcome like any other. */
#ifndef TESTS_SIM_CLUSTER_RUN_H
#define TESTS_SIM_CLUSTER_RUN_H

#include "tests/sim/cluster/script.h"

#define INVARIANTS_MAX 32

enum { PROBE_BALANCER, PROBE_ADDRESS, PROBE_FIRST_MASTER, PROBES_MAX = PROBE_FIRST_MASTER + MASTERS_MAX };

struct run {
    const struct script *script;
    bool has_timeline, is_verbose;
    const char *focus;     /* the timeline has the writes of objects with this in their names; may be NULL */
    const char *directory; /* for the archives; run_script sets it */
};

struct outcome {
    char invariant[64]; /* empty: none is violated */
    char message[512];
    char object[128];
    uint64_t trace, simulated_us, commits;
    uint64_t applied[INVARIANTS_MAX]; /* how often each safety invariant had something to check */
    uint64_t outages_us[PROBES_MAX];  /* outages.h: the longest of each client */
};

struct outcome run_script(struct run run);
double run_cpu_seconds(void); /* of all runs so far */

void history_run(const struct run *run, struct outcome *outcome); /* history.c: the child's work */
/* reduce.c: drops steps while the same invariant stays violated, for at most that much CPU time. */
void reduce_script(struct script *s, struct outcome *outcome, double seconds);

#endif
