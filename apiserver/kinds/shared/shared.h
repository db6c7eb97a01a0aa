/* What the shared types and hooks offer to code outside kinds/. */
#ifndef APISERVER_KINDS_SHARED_SHARED_H
#define APISERVER_KINDS_SHARED_SHARED_H

#include "apiserver/fields/kind.h"

extern const struct type type_delete_options;

/* Guaranteed, Burstable or BestEffort, of a pod's spec. */
const char *pod_qos_class(const struct json *spec);
/* Refuses changes of the annotations that are fixed at a pod's creation. Every write that can change annotations calls it. */
void check_pod_annotation_changes(struct check *c, const struct json *pod, const struct json *old);

#endif
