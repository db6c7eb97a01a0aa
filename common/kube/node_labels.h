/* The labels that a node may set on its own Node. NodeRestriction enforces the rule, and `keelson` checks a host's
 * settings against it. */
#ifndef COMMON_KUBE_NODE_LABELS_H
#define COMMON_KUBE_NODE_LABELS_H

#include "common/base.h"

/* In Kubernetes' domains, a node may set only the labels that describe it. */
bool node_may_set_label(struct slice key);

#endif
