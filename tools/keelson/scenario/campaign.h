/* keelson chaos run --scenario, and keelson chaos replay: all runs of one scenario file, and their verdict. */
#ifndef TOOLS_KEELSON_SCENARIO_CAMPAIGN_H
#define TOOLS_KEELSON_SCENARIO_CAMPAIGN_H

#include "common/base.h"
#include "tools/keelson/caller/cli.h"

/* The exit codes of `keelson chaos run`. */
enum { CAMPAIGN_PASSED, CAMPAIGN_FAILED, CAMPAIGN_UNDECIDED, CAMPAIGN_REFUSED };

struct campaign_options {
    const char *file; /* for a replay, also the directory of a report */
    const char *out;
    const char *programs, *scripts; /* the directories of keelson and of jepsen/nemesis */
    bool replays, yes, allows_damage;
    bool names_cluster, names_seed; /* the command line does */
    int64_t seed;
    int64_t runs, jobs; /* FLAG_INT_NONE: not given */

    /* For a scenario with an existing cluster: loads and locks that, and writes its inventory. */
    int (*open_cluster)(void *arg, struct cluster *ret, const char **ret_inventory, struct err *reterr);
    void *arg;
};

bool campaign_is_asked(struct keelson_args a);
/* Parses the flags of `keelson chaos`, and refuses those that a scenario ignores. */
int campaign_take_arguments(struct keelson_args a, const struct flag *flags, struct campaign_options *o,
                            struct err *reterr);
int campaign_run(const struct campaign_options *o); /* prints everything, and returns the exit code */

#endif
