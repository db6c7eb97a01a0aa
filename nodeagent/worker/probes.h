/* The probes of one pod's containers: when each runs is decided by what is observed, and what it finds goes back there. */
#ifndef NODEAGENT_PROBES_H
#define NODEAGENT_PROBES_H

#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

/* --- pure --- */

/* PROBE_ERROR: the probe could not run, which says nothing about the container. */
enum probe_result { PROBE_UNDECIDED, PROBE_SUCCESS, PROBE_FAILURE, PROBE_ERROR };

struct probe_tally {
    bool last_ok;
    unsigned in_a_row;
};

/* After one more outcome; undecided until a threshold is reached. */
enum probe_result probe_tally_add(struct probe_tally *t, const struct pod_probe *p, bool ok);
/* Does this probe run at all, as things are? */
bool probe_wanted(const struct pod *p, const struct pod_observed *o, size_t index, enum pod_probe_kind kind);

/* A kubelet probes at whole periods from the container's start, and users size their thresholds for that. Startup and
 * readiness probes also run before the first such tick, so that a quick program does not wait for it. */
struct probe_schedule {
    uint64_t first_ms, tick_ms, run_ms; /* the container's age at the first run, the first tick and the current run */
};

/* A `ready` container waits for its tick. Otherwise a restarted agent would run all readiness probes at once, and again
 * in every period. */
struct probe_schedule probe_schedule_make(const struct pod_probe *p, enum pod_probe_kind kind, uint64_t age_ms,
                                          bool ready);
/* False: a failure of the current run is neither counted nor reported. */
bool probe_failure_counts(const struct probe_schedule *s, enum pod_probe_kind kind, bool ready);
/* Returns the time from the current run to the next. `is_awaited`: the run failed, and the container is not ready. */
uint64_t probe_schedule_advance(struct probe_schedule *s, const struct pod_probe *p, enum pod_probe_kind kind, bool is_awaited);

/* --- the driver --- */

struct probes;

struct probes_options {
    struct env *env;
    struct runtime *runtime;
    /* `ok` and `message` are those of the last run (handler.h). Never inside a call of this file. */
    void (*outcome)(void *arg, size_t index, enum pod_probe_kind kind, enum probe_result result, bool ok, const char *message);
    void (*idle)(void *arg); /* after probes_stop: nothing is open any more */
    void *arg;
};

struct probes *probes_new(const struct probes_options *o);
/* Starts and ends what should run; call it after every change of either. `p` and `o` must stay, in content also changed,
 * until the next call. */
void probes_sync(struct probes *s, const struct pod *p, const struct pod_observed *o);
void probes_print_counts(const struct probes *s, const struct pod *p, struct buf *out); /* samples of prober_probe_total */
void probes_stop(struct probes *s);           /* for good */
bool probes_idle(const struct probes *s);
void probes_free(struct probes *s);           /* idle; NULL is fine */

#endif
