/* Repairs a stored built-in role or binding, for bootstrap.c. Pure. */
#ifndef APISERVER_CLUSTER_BOOTSTRAP_REPAIR_H
#define APISERVER_CLUSTER_BOOTSTRAP_REPAIR_H

#include "common/base.h"
#include "common/buf.h"

/* Replaces `body`, the built-in object, by `stored` with the rules, subjects, selectors, labels and annotations that it
 * lacks. False: it needs no change, or its annotation protects it. */
bool bootstrap_repair(struct slice stored, struct buf *body);

#endif
