/* The two halves of the checker of the workload replicas. check_replicas.c calls them with well-formed operations. */
#ifndef JEPSEN_CHECK_REPLICAS_H
#define JEPSEN_CHECK_REPLICAS_H

#include "common/base.h"
#include "jepsen/check/check.h"
#include "jepsen/history/replicas.h"

/* With fewer checked operations of any sort, the verdict is unknown. */
#define REPLICAS_PROBES_MIN 3 /* for each kind of guard and direction, both after a change and standing */
#define REPLICAS_READS_MIN                                                                                             \
    20 /* lists of each mode; writes delivered on direct watches, and through the load balancer */

void replicas_check_guards(const struct attempt *attempts, size_t count, struct report *r);
void replicas_check_objects(const struct attempt *attempts, size_t count, const struct history *h, struct report *r);

size_t replicas_name_index(struct edn keyword, const char *const *names, size_t count); /* `count` if it is none */
/* `cause` is the change or write that `a` contradicts, or NULL. */
void replicas_anomaly(struct report *r, const char *name, const char *what, const struct attempt *cause,
                      const struct attempt *a);

#endif
