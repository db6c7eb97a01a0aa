/* cluster-sim: runs the histories of some seeds, and explains the first that fails. */
#include "common/base.h"

#include "common/process/flags.h"
#include "tests/sim/cluster/invariants.h"
#include "tests/sim/cluster/outages.h"
#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/undo.h"

#include <stdio.h>
#include <stdlib.h>

struct options {
    const char *seeds, *steps, *focus;
    int64_t seconds, reduce_seconds;
    bool is_undo, has_probes, keeps_going, runs_twice, checks_reach, has_timeline, is_verbose;
};

struct totals {
    unsigned histories, violations;
    struct outcome sums;
};

/* Takes the next item of a list such as "1,5-9". */
static bool next_range(const char **list, uint64_t *ret_first, uint64_t *ret_last)
{
    if (**list == '\0')
        return false;

    char *end;
    *ret_first = *ret_last = strtoull(*list, &end, 10);
    if (*end == '-')
        *ret_last = strtoull(end + 1, &end, 10);
    if (end == *list || *ret_last < *ret_first || (*end != ',' && *end != '\0')) {
        fprintf(stderr, "cluster-sim: \"%s\" is not a list such as 1,5-9\n", *list);
        exit(2);
    }

    *list = end + (*end == ',');
    return true;
}

static void keep_steps(struct script *s, const char *list)
{
    for (size_t i = 0; i < s->step_count; i++)
        s->steps[i].is_dropped = true;

    for (uint64_t first, last; next_range(&list, &first, &last);)
        for (uint64_t i = first; i <= last && i < s->step_count; i++)
            s->steps[i].is_dropped = false;
}

static void explain(const struct options *o, struct script *s, struct outcome outcome)
{
    reduce_script(s, &outcome, (double)o->reduce_seconds);
    run_script((struct run){.script = s, .has_timeline = true, .focus = outcome.object});

    const char *separator = "";
    printf("replay: cluster-sim%s%s --timeline --seeds %llu --steps=", o->is_undo ? " --undo" : "",
           o->has_probes ? " --outages" : "", (unsigned long long)s->seed);
    for (size_t i = 0; i < s->step_count; i++) {
        if (s->steps[i].is_dropped)
            continue;
        printf("%s%zu", separator, i);
        separator = ",";
    }
    printf("\n");
}

static void add(struct totals *t, const struct outcome *o)
{
    t->histories++;
    t->sums.trace ^= o->trace;
    t->sums.commits += o->commits;
    t->sums.simulated_us += o->simulated_us;
    for (size_t i = 0; i < INVARIANTS_MAX; i++)
        t->sums.applied[i] += o->applied[i];
    for (size_t i = 0; i < ARRAY_LEN(o->outages_us); i++)
        t->sums.outages_us[i] = MAX(t->sums.outages_us[i], o->outages_us[i]);
}

static void run_seed(const struct options *o, uint64_t seed, struct totals *t)
{
    struct script script;
    if (o->has_probes)
        outages_script_draw(&script, seed);
    else
        (o->is_undo ? undo_script_draw : script_draw)(&script, seed);
    if (o->steps != NULL)
        keep_steps(&script, o->steps);

    const bool has_timeline = o->has_timeline || o->is_verbose || o->focus != NULL;
    const struct outcome outcome = run_script((struct run){&script, has_timeline, o->is_verbose, o->focus, NULL});
    add(t, &outcome);

    if (outcome.invariant[0] != '\0') {
        t->violations++;
        printf("VIOLATION seed %llu after %.0f s of CPU time: %s: %s\n", (unsigned long long)seed, run_cpu_seconds(),
               outcome.invariant, outcome.message);
        if (!has_timeline && !o->keeps_going)
            explain(o, &script, outcome);
    } else if (o->runs_twice && run_script((struct run){.script = &script}).trace != outcome.trace) {
        t->violations++;
        printf("VIOLATION seed %llu: a second run has another trace\n", (unsigned long long)seed);
    }
}

static bool should_stop(const struct options *o, const struct totals *t)
{
    return (t->violations > 0 && !o->keeps_going) || (o->seconds > 0 && run_cpu_seconds() >= (double)o->seconds);
}

static bool report_reach(const struct totals *t)
{
    bool has_all = true;
    for (size_t i = 0; invariant_at(i) != NULL; i++) {
        const unsigned long long count = t->sums.applied[i];
        printf("%8llu  %s%s\n", count, invariant_at(i)->name, count == 0 ? ": NEVER CHECKED" : "");
        has_all &= count > 0;
    }
    return has_all;
}

static int search(const struct options *o)
{
    struct totals t = {0};
    const char *list = o->seeds;
    for (uint64_t first, last; next_range(&list, &first, &last);)
        for (uint64_t seed = first; seed <= last && !should_stop(o, &t); seed++)
            run_seed(o, seed, &t);

    if (o->has_probes)
        outages_report(&t.sums);
    const bool has_reach = !o->checks_reach || (o->is_undo ? undo_report_reach(&t.sums) : report_reach(&t));
    printf("%u histories, %u violations, %llu commits, %.2f simulated hours in %.1f s of CPU time, trace %016llx\n",
           t.histories, t.violations, (unsigned long long)t.sums.commits, (double)t.sums.simulated_us / (60 * MINUTE),
           run_cpu_seconds(), (unsigned long long)t.sums.trace);
    return t.histories > 0 && t.violations == 0 && has_reach ? 0 : 1;
}

int main(int argc, char **argv)
{
    static struct options o = {.seeds = "1", .reduce_seconds = 60};
    static const struct flag flags[] = {
        {"seeds", FLAG_TEXT, &o.seeds, "seeds to run, such as 1,5-9", 0, NULL},
        {"undo", FLAG_BOOL, &o.is_undo, "make a mistake in each history, and judge keelson undo", 0, NULL},
        {"outages", FLAG_BOOL, &o.has_probes, "make masters sick in turn, and judge the outage of each other one", 0,
         NULL},
        {"steps", FLAG_TEXT, &o.steps, "steps of the script to keep, in the same form", 0, NULL},
        {"seconds", FLAG_INT, &o.seconds, "CPU time after which no history begins; 0 is unlimited", 0, NULL},
        {"reduce", FLAG_INT, &o.reduce_seconds, "CPU seconds for the reduction of a failing seed", 0, NULL},
        {"keep-going", FLAG_BOOL, &o.keeps_going, "list all failing seeds, and reduce none", 0, NULL},
        {"twice", FLAG_BOOL, &o.runs_twice, "run each seed twice, and compare the traces", 0, NULL},
        {"reach", FLAG_BOOL, &o.checks_reach, "fail if an invariant never had anything to check", 0, NULL},
        {"timeline", FLAG_BOOL, &o.has_timeline, "print the steps, warnings and changes of leaders", 0, NULL},
        {"focus", FLAG_TEXT, &o.focus, "also print the writes of objects with this text in their names", 0, NULL},
        {"verbose", FLAG_BOOL, &o.is_verbose, "also print all writes, logs and refused requests", 0, NULL},
        {0},
    };
    static struct flags_result parsed;
    struct err why = {.message = "unexpected argument"};
    setvbuf(stdout, NULL, _IOLBF, 0);

    if (flags_parse(flags, argc, argv, getenv, &parsed, &why) != 0 || parsed.argument_count > 0) {
        fprintf(stderr, "cluster-sim: %s\n", why.message);
        return 2;
    }
    if (!parsed.help)
        return search(&o);

    struct buf help = {0};
    flags_help(flags, "cluster-sim: simulates whole clusters\nusage: cluster-sim [FLAGS]", &help);
    fputs(help.data, stdout);
    buf_release(&help);
    return 0;
}
