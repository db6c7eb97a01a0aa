/* Runs of a scenario in processes of their own, several at a time. */
#ifndef TOOLS_KEELSON_SCENARIO_POOL_H
#define TOOLS_KEELSON_SCENARIO_POOL_H

#include "common/base.h"
#include "tools/keelson/scenario/tester.h"

#define POOL_JOBS_MAX 64

struct pool {
    const struct tester_setting *setting;
    const char *directory; /* each run gets a subdirectory run-N */
    unsigned jobs;
    unsigned started; /* the last N */
    bool is_interrupted;
};

struct pool_batch {
    size_t count;
    struct tester_order (*order)(void *arg, size_t index);
    /* `result` is borrowed, and has the run's subdirectory as "directory". False ends the batch: the runs that are
     * under way are then interrupted, and leave nothing. */
    bool (*see)(void *arg, size_t index, struct json *result);
    void *arg;
};

/* Returns when no process of the batch is left. SIGINT, SIGTERM and SIGHUP end it, and set `is_interrupted`. */
void pool_run(struct pool *p, const struct pool_batch *batch);

#endif
