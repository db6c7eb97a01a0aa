/* The output of jepsen-probe: when a write was acknowledged through each master and each shared address. Pure.
 * Each line has these fields, separated by tabs:
 *
 *   TIME  NAME  began|ok|failed|ended  WHY
 *
 * TIME is in seconds since 1970. A NAME that is no host of the run (events.h) is an address that the masters share. */
#ifndef JEPSEN_PROBES_H
#define JEPSEN_PROBES_H

#include "common/base.h"
#include "common/err.h"

#define PROBES_MAX 16

struct write_probe {
    struct slice name;
    double *writes; /* when they were acknowledged, sorted */
    size_t count, capacity;
};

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
