/* Merges the metrics of a server's processes, in Prometheus' text format, into one set of series. Pure. */
#ifndef COMMON_METRICS_MERGE_H
#define COMMON_METRICS_MERGE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"

/* Zero-initialised but for `is_repeated`. */
struct metrics_merge {
    /* True for a family in which each process reports the same thing. It gets the maximum instead of the sum. */
    bool (*is_repeated)(struct slice family);
    struct map families;
};

/* Each family must start with its HELP or TYPE line. Of a text that is not current only counters and histograms are
 * taken, because they must not go down. */
void metrics_merge_add(struct metrics_merge *m, struct slice text, bool is_current);
void metrics_merge_print(const struct metrics_merge *m, struct buf *out);
void metrics_merge_release(struct metrics_merge *m); /* it is empty again */

#endif
