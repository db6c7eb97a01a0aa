/* What a seed decides before its history begins: the cluster, and the steps that happen to it. A step never depends on another, so any of them can be dropped. */
#ifndef TESTS_SIM_CLUSTER_SCRIPT_H
#define TESTS_SIM_CLUSTER_SCRIPT_H

#include "common/base.h"

#define MASTERS_MAX 5
#define NODES_MAX 4
#define STEPS_MAX 96

/* A limit of 0 is the product's default. */
struct shape {
    size_t masters, nodes;
    bool has_balancers;       /* as installed hosts; otherwise each client has all API servers or stores */
    bool has_virtual_address; /* needs the balancers */
    unsigned page_objects, requests_max, compaction_ms, finished_pods, snapshot_log_bytes;
    unsigned scheduler_calls;
};

struct step {
    const struct operation *operation; /* exactly one of these two */
    const struct fault *fault;
    uint64_t at_us;
    uint64_t duration_us; /* of a fault; 0: it never ends */
    unsigned subject;     /* selects the application, host or process */
    unsigned variant;     /* selects the amounts */
    bool is_dropped;
};

struct script {
    uint64_t seed;
    bool is_undo;    /* undo.h; its steps are only the faults */
    bool has_probes; /* outages.h; its steps are only the faults */
    struct shape shape;
    struct step steps[STEPS_MAX];
    size_t step_count;
};

/* One of the listed numbers. */
#define ONE_OF(n, ...) ((const unsigned[]){__VA_ARGS__}[(n) % (sizeof((unsigned[]){__VA_ARGS__}) / sizeof(unsigned))])

void script_draw(struct script *s, uint64_t seed);

#endif
