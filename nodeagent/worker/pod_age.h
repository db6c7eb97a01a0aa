/* When a pod became active on this node, on the monotonic clock, so that no jump of the wall clock moves its
 * activeDeadlineSeconds. The pod worker calls this.
 *
 *   ROOT/run/UID/active.json   {"boot": BOOT_ID, "sinceMs": N}, for the next agent of the same boot */
#ifndef NODEAGENT_WORKER_POD_AGE_H
#define NODEAGENT_WORKER_POD_AGE_H

#include "common/base.h"
#include "common/env/clock.h"
#include "nodeagent/pod/pod_spec.h"

#define POD_AGE_FILE "active.json"

/* Without a record of this boot, it follows from the pod's startTime. It is negative if that was before the boot. */
int64_t pod_age_since_ms(const struct pod *p, const char *root, const char *boot_id, struct clock *clock);
void pod_age_record(const struct pod *p, const char *root, const char *boot_id,
                    int64_t since_ms); /* once it has a sandbox */

#endif
