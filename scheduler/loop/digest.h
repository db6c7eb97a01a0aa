/* What the scheduler keeps of objects: of a pod that waits all that it may ask for, of one that has a node what it
 * takes there; of claims, volumes and classes what decides whether they fit. */
#ifndef SCHEDULER_LOOP_DIGEST_H
#define SCHEDULER_LOOP_DIGEST_H

#include "common/base.h"
#include "common/buf.h"

/* For struct informer_options. */
void scheduler_digest(struct slice json, struct buf *out);
void scheduler_digest_storage(struct slice json, struct buf *out);

#endif
