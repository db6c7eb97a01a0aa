/* The output of jepsen-probe: when a write was acknowledged through each master and each shared address. Pure.
 * Each line has these fields, separated by tabs:
 *
 *   TIME  NAME  began|ok|failed|ended  WHY
 *
 * TIME is in seconds since 1970. A NAME that is no host of the run (events.h) is an address that the masters share,
 * except for the names below. */
#ifndef JEPSEN_PROBES_H
#define JEPSEN_PROBES_H

#include "common/base.h"
#include "common/err.h"

#define PROBES_MAX 16
#define PROBE_CONTROLLERS "controllers" /* these two succeed when their leader renews its Lease */
#define PROBE_SCHEDULER "scheduler"
#define PROBE_PODS "pods on " /* and a node's name: clients in a pod, through the Service kubernetes */

struct write_probe {
    struct slice name;
    double *writes; /* when they were acknowledged, sorted */
    size_t count, capacity;
};

enum probe_kind { PROBE_OF_HOSTS, PROBE_OF_LEADERS, PROBE_OF_PODS };
enum probe_kind write_probe_kind(const struct write_probe *probe);

/* Zero-initialized is empty. Times are seconds of the history's time. */
struct write_probes {
    struct write_probe list[PROBES_MAX];
    size_t count;
    double from, to; /* the times of the first and the last line */
};

/* The empty `p` then refers to `text`. Release it also after ERR_BAD_REQUEST, which names the line. */
int write_probes_read(struct write_probes *p, struct slice text, double began_s, struct err *reterr);
void write_probes_release(struct write_probes *p);

#endif
