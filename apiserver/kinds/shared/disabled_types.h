/* Types that only disabled fields have (SINCE_DISABLED). They are decoded and published, so they have no rules. */
#ifndef APISERVER_KINDS_SHARED_DISABLED_TYPES_H
#define APISERVER_KINDS_SHARED_DISABLED_TYPES_H

#include "apiserver/fields/kind.h"

extern const struct type type_csi_node_status;
extern const struct type type_device_derived_attribute;
extern const struct type type_eviction_responder;
extern const struct type type_job_scheduling_configuration;
extern const struct type type_node_allocatable_resource_claim_status;
extern const struct type type_node_allocatable_resource;
extern const struct type type_node_pod_preemption_policy;
extern const struct type type_pod_volume_health;
extern const struct type type_volume_health_status;

#endif
