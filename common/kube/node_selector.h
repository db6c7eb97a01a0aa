/* Matches nodes against the nodeSelector and node affinity of a pod or a volume. Pure. */
#ifndef COMMON_KUBE_NODE_SELECTOR_H
#define COMMON_KUBE_NODE_SELECTOR_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Are all labels of a pod's spec.nodeSelector there? NULL selects every node. */
bool node_labels_match(const struct json *node_selector, const struct json *labels);
/* True if one expression of a NodeSelectorTerm holds for this value of its key. data NULL: the label is absent. */
bool node_requirement_holds(const struct json *requirement, struct slice value);
/* Do all expressions of a NodeSelectorTerm hold? One without any selects nothing. */
bool node_term_matches(const struct json *term, const struct json *labels, struct slice name);
/* Does one of a NodeSelector's nodeSelectorTerms match? NULL selects every node. */
bool node_selector_matches(const struct json *selector, const struct json *labels, struct slice name);

#endif
