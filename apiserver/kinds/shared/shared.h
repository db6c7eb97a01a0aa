/* What the shared types and hooks offer to code outside kinds/. */
#ifndef APISERVER_KINDS_SHARED_SHARED_H
#define APISERVER_KINDS_SHARED_SHARED_H

#include "apiserver/fields/kind.h"

extern const struct type type_delete_options;

/* Guaranteed, Burstable or BestEffort, of a pod's spec. */
const char *pod_qos_class(const struct json *spec);
/* Completes spec.resources from the containers. It comes after mutating admission, which may add containers. */
void fill_pod_resources(struct json_doc *d, struct json *spec);

/* The node label that replaces a deprecated one, and since when; NULL: `label` is not deprecated. */
const char *node_label_successor(struct slice label);
const char *node_label_deprecated_since(struct slice label);

#endif
