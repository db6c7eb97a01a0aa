/* The core kinds, for the table in kinds.c, and the types and hooks that they share. */
#ifndef APISERVER_KINDS_CORE_CORE_H
#define APISERVER_KINDS_CORE_CORE_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_binding, kind_componentstatus, kind_configmap, kind_event, kind_event_v1, kind_lease,
    kind_limitrange, kind_namespace, kind_node, kind_nodemetrics, kind_pod, kind_podmetrics, kind_podtemplate,
    kind_priorityclass, kind_resourcequota, kind_runtimeclass, kind_secret, kind_nodemetrics_v1, kind_podmetrics_v1;

/* event.c */
extern const struct type type_event_source;
extern const struct column event_columns[];

/* namespace.c */
void fill_namespace(struct json_doc *d, struct json *v);

/* resourcequota.c */
bool resource_is_standard(struct slice name);

/* node.c */
void fill_node_status(struct json_doc *d, struct json *v);

#endif
