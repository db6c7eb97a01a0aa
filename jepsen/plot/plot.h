/* What a run looked like: availability figures (plot.c, outages.c), a picture (picture.c) and a report (page.c). Pure. */
#ifndef JEPSEN_PLOT_H
#define JEPSEN_PLOT_H

#include "common/base.h"
#include "common/buf.h"
#include "jepsen/history/events.h"
#include "jepsen/history/history.h"
#include "jepsen/history/probes.h"
#include "jepsen/history/windows.h"

struct plot {
    struct attempt *attempts;
    size_t count;
    struct window *faults;
    size_t fault_count;
    struct run_events events; /* may be empty */
    struct write_probes probes; /* may be empty */
};

/* Operations and latencies, the longest time without an acknowledged write in all and around each fault, and the time from the
 * beginning of healing to the first acknowledged write that began after it. Markdown. */
void plot_figures(const struct plot *p, struct buf *out);
void plot_probe_figures(const struct plot *p, struct buf *out); /* the part of them that needs no history */
void plot_svg(const struct plot *p, struct buf *out);

struct page {
    int verdict;                 /* of plot_verdict_find */
    struct slice title, checked; /* checked: the checker's output */
};
int plot_verdict_find(const char *name); /* "valid", "invalid" or "unknown"; -1 for any other */
void plot_page(const struct plot *p, const struct page *page, struct buf *out);

/* --- shared by these files --- */

/* RESULT_CONFLICT: refused as the workload intends, because of another client or for lack of permission. */
enum result { RESULT_OK, RESULT_CONFLICT, RESULT_FAILED, RESULT_UNKNOWN, RESULT_COUNT };
enum result plot_result(const struct attempt *a);
bool plot_has_latency(const struct attempt *a); /* it has ended, and does not wait by its nature */

struct latency {
    double p50_ms, p99_ms, max_ms;
    size_t count; /* of operations that succeeded */
};
struct latency plot_latency(const struct plot *p);

struct outage {
    double from, seconds;
    const struct write_probe *probe; /* NULL: of the load, or no probe was healthy */
};
struct outage plot_outage(const struct plot *p, double from, double to); /* the longest time without an acknowledged write */
double *plot_writes(const struct plot *p, size_t *ret_count);            /* when they were acknowledged, sorted; the caller frees it */
double plot_end_s(const struct plot *p);
double plot_writes_end_s(const struct plot *p);                   /* of the last attempt to write; the final reads are no outage */
double plot_aftermath_end_s(const struct plot *p, size_t fault); /* until then, errors and outages count as that fault's */
void plot_escape(struct buf *out, struct slice text);             /* for HTML and SVG */
double plot_longest_gap(const double *at, size_t n, double from, double to, double *ret_when);

struct period {
    double from, to;
};
/* Advances `period` to the next one before `end` in which no fault excuses the probe. False: there is none. */
bool plot_next_healthy(const struct plot *p, const struct write_probe *probe, double end, struct period *period);
/* The longest time without an acknowledged write within such periods: of one probe, and of the worst. */
struct outage plot_probe_outage(const struct plot *p, const struct write_probe *probe, double from, double to);
struct outage plot_worst_outage(const struct plot *p, enum probe_kind kind, double from, double to);

#endif
