/* The simulator's command line: see usage() and README.md. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static char abort_text[64];

/* A failed assertion must name its seed too. */
static void on_abort(int number)
{
    (void)!write(STDOUT_FILENO, abort_text, strlen(abort_text));
    signal(number, SIG_DFL);
}

static int usage(void)
{
    fputs("usage: sim --seed N | --seeds A-B [--members 1..5] [--witness] [--scenario NAME] [--store] [--fixed] [--verbose]\n"
          "           [--seconds N] [--first] [--reach] [--stops] [--archive]\n", stderr);
    return 2;
}

struct totals {
    uint64_t writes, reads, crashes, elections, events, added, promoted, removed, transfers, wiped, damaged, forgotten, cut_off, witnessed;
    uint64_t stopped, ended_early, archived, gaps_found, moments[MOMENT_COUNT];
};

/* False: one was never reached. */
static bool print_moments(const struct totals *totals)
{
    static const char *const texts[] = {
#define X(name, text) text,
        SIM_MOMENTS(X)
#undef X
    };
    bool all = true;
    for (size_t i = 0; i < MOMENT_COUNT; i++) {
        printf("%12" PRIu64 " %s%s\n", totals->moments[i], texts[i], totals->moments[i] == 0 ? ": NEVER REACHED" : "");
        all &= totals->moments[i] > 0;
    }
    return all;
}

/* True when the history is clean. */
static bool run_one(const struct sim_options *o, struct totals *totals)
{
    struct sim *s = mem_alloc(sizeof *s);
    snprintf(abort_text, sizeof abort_text, "seed %" PRIu64 " VIOLATION an assertion failed\n", o->seed);
    sim_init(s, o);
    if (o->scenario == NULL) {
        swarm_run(s);
    } else if (!scenario_run(s, o->scenario)) {
        fprintf(stderr, "sim: no scenario is called %s\n", o->scenario);
        exit(2);
    }
    bool clean = s->violation[0] == '\0' || s->ended_early;
    if (!o->quiet || !clean)
        printf("seed %" PRIu64 " members %zu hash %016" PRIx64 " events %" PRIu64 " writes %" PRIu64 " reads %" PRIu64
               " crashes %" PRIu64 " elections %" PRIu64 " virtual_ms %" PRIu64 "%s%s\n",
               o->seed, s->members, s->trace, s->events_run, s->acknowledged_writes, s->reads, s->crashes, s->elections,
               (uint64_t)(s->now_us / MS), clean ? " ok" : " VIOLATION ", s->violation);
    if (!clean)
        sim_dump(s);
    totals->writes += s->acknowledged_writes;
    totals->reads += s->reads;
    totals->crashes += s->crashes;
    totals->elections += s->elections;
    totals->events += s->events_run;
    totals->added += s->added;
    totals->promoted += s->promoted;
    totals->removed += s->removed;
    totals->transfers += s->transfers;
    totals->wiped += s->wiped;
    totals->damaged += s->damaged;
    totals->forgotten += s->forgotten;
    totals->witnessed += s->witnessed;
    totals->archived += s->archived;
    totals->gaps_found += s->gaps_found;
    totals->stopped += s->stopped;
    totals->ended_early += s->ended_early;
    for (size_t i = 0; i < MOMENT_COUNT; i++)
        totals->moments[i] += s->moments[i];
    sim_release(s);
    totals->cut_off += s->cut_off; /* counted as members end */
    mem_free(s);
    return clean;
}

int main(int argc, char **argv)
{
    struct sim_options o = {0};
    uint64_t from = 0, to = 0, seconds = 0;
    bool first = false, reach = false;
    const struct { const char *name; bool *value; } switches[] = {
        {"--verbose", &o.verbose}, {"--store", &o.store}, {"--witness", &o.witness}, {"--fixed", &o.fixed},
        {"--stops", &o.stops},     {"--first", &first},   {"--reach", &reach},       {"--archive", &o.archive},
    };
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
        char *end = NULL;
        size_t k = 0;
        while (k < ARRAY_LEN(switches) && strcmp(argv[i], switches[k].name) != 0)
            k++;
        if (k < ARRAY_LEN(switches)) {
            *switches[k].value = true;
            continue;
        }
        if (value == NULL)
            return usage();
        i++;
        if (strcmp(argv[i - 1], "--seed") == 0) {
            from = to = strtoull(value, &end, 10);
        } else if (strcmp(argv[i - 1], "--seeds") == 0) {
            from = strtoull(value, &end, 10);
            if (*end != '-')
                return usage();
            to = strtoull(end + 1, &end, 10);
        } else if (strcmp(argv[i - 1], "--members") == 0) {
            o.members = strtoul(value, &end, 10);
            if (o.members < 1 || o.members > 5)
                return usage();
        } else if (strcmp(argv[i - 1], "--seconds") == 0) {
            seconds = strtoull(value, &end, 10);
        } else if (strcmp(argv[i - 1], "--scenario") == 0) {
            o.scenario = value;
        } else {
            return usage();
        }
        if (end != NULL && (*end != '\0' || end == value))
            return usage();
    }
    if (to == 0 || from > to)
        return usage();
    struct totals totals = {0};
    uint64_t bad = 0;
    o.quiet = from != to;
    o.store |= o.archive;
    if (o.witness && o.members == 0)
        o.members = 3;
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGABRT, on_abort);
    for (uint64_t seed = from; seed <= to; seed++) {
        o.seed = seed;
        bad += !run_one(&o, &totals);
        if ((first && bad > 0) || (seconds > 0 && (uint64_t)clock() / CLOCKS_PER_SEC >= seconds))
            to = seed;
    }
    if (o.quiet)
        printf("%" PRIu64 " seeds, %" PRIu64 " violations: %" PRIu64 " events, %" PRIu64 " writes, %" PRIu64 " reads, %" PRIu64
               " crashes, %" PRIu64 " elections; %" PRIu64 " members added, %" PRIu64 " promoted, %" PRIu64 " removed, %" PRIu64
               " transfers, %" PRIu64 " folders lost, %" PRIu64 " damaged, %" PRIu64 " records forgotten, %" PRIu64 " slow clients cut off, %" PRIu64 " times a witness led, %" PRIu64 " ended early\n",
               to - from + 1, bad, totals.events, totals.writes, totals.reads, totals.crashes, totals.elections,
               totals.added, totals.promoted, totals.removed, totals.transfers, totals.wiped, totals.damaged, totals.forgotten, totals.cut_off, totals.witnessed, totals.ended_early);
    if (o.stops)
        printf("%" PRIu64 " times the tally stopped a member\n", totals.stopped);
    if (o.archive)
        printf("%" PRIu64 " archived revisions equal the store's, and %" PRIu64 " planted gaps were found\n", totals.archived, totals.gaps_found);
    if (o.archive && o.quiet && (seconds == 0 || seconds >= 30) && (totals.archived < 1000 || totals.gaps_found == 0))
        return 1;
    return (!reach || print_moments(&totals)) && (!o.stops || totals.stopped > 0) && bad == 0 ? 0 : 1;
}
