/* The table of faults, and which of them are in force. */
#ifndef TESTS_SIM_CLUSTER_FAULTS_H
#define TESTS_SIM_CLUSTER_FAULTS_H

#include "tests/sim/cluster/world.h"

/* What a fault excuses, as bits. */
enum upset {
    UPSETS_CACHES = 1,  /* controllers may act on old state; every fault has it */
    UPSETS_LEADERS = 2, /* the controllers or the scheduler may lose their Lease */
    UPSETS_NODES = 4,   /* a node may miss its heartbeats */
    UPSETS_ALL = UPSETS_LEADERS | UPSETS_NODES,
};

struct fault {
    /* Begins or ends it, and returns its description. */
    const char *(*set)(const struct step *s, bool is_on);
    enum {
        FAULT_INSTANT,
        FAULT_OUTAGE, /* it ends before progress is checked */
        FAULT_LONG,   /* the same, but it takes a person to end it */
        FAULT_SLOW,   /* it may stay, and the cluster must make progress nevertheless */
    } course;
    unsigned upsets;
    unsigned weight;
    const struct operation *needs; /* without which it has no effect; may be NULL */
};

extern const struct fault faults[];
extern const size_t fault_count;
extern const struct fault master_faults[]; /* each acts only on the master whose index is the step's subject */
extern const size_t master_fault_count;

void faults_inject(const struct step *s);
bool faults_have_subject(size_t subject); /* one that is in force */
uint64_t faults_last(enum upset upset);   /* when such a fault was last in force; 0: never */
uint64_t faults_cache_horizon(void);      /* no decision may rest on state that was replaced before this time */

/* True while such a fault is in force, and for that long afterwards. */
bool faults_excuse(enum upset upset, uint64_t aftermath_us);

#endif
