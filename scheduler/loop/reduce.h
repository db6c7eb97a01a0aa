/* Reduces objects for the scheduler's caches. A pending pod keeps all its requirements, and a scheduled pod what it
 * occupies on its node. Claims, volumes and classes keep the fields that decide a match. */
#ifndef SCHEDULER_LOOP_REDUCE_H
#define SCHEDULER_LOOP_REDUCE_H

#include "common/base.h"
#include "common/buf.h"

/* For struct informer_options. */
void scheduler_reduce(struct slice json, struct buf *out);
void scheduler_reduce_service(struct slice json, struct buf *out);
void scheduler_reduce_storage(struct slice json, struct buf *out);

#endif
