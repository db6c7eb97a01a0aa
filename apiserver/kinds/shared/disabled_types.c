#include "common/base.h"

#include "apiserver/kinds/shared/disabled_types.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_eviction_responder[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the program."},
    {.name = "priority",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_POINTER,
     .doc = "Its rank among the responders."},
    {.name = NULL},
};
const struct type type_eviction_responder = {.name = "EvictionResponder",
                                             .doc = "A program that handles evictions.",
                                             .atomic = true,
                                             .fields = fields_eviction_responder};

static const struct field fields_volume_health_condition[] = {
    {.name = "status",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .published = WORDS("DataLoss", "Degraded", "Inaccessible"),
     .doc = "Category of the problem."},
    {.name = "reason",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Machine-readable reason."},
    {.name = "message", .type = FIELD_STRING, .proto = 3, .doc = "Human-readable details."},
    {.name = NULL},
};
static const struct type type_volume_health_condition = {
    .name = "VolumeHealthCondition", .doc = "A problem of a volume.", .fields = fields_volume_health_condition};

static const struct field fields_volume_health_status[] = {
    {.name = "healthConditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_volume_health_condition,
     .proto = 1,
     .list = LIST_MAP,
     .list_keys = "status,reason",
     .patch = PATCH_MERGE,
     .merge_key = "status",
     .doc = "Current problems."},
    {.name = "lastTransitionTime",
     .type = FIELD_TIME,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "When the health last changed."},
    {.name = NULL},
};
const struct type type_volume_health_status = {
    .name = "VolumeHealthStatus", .doc = "The health of a claim's volume.", .fields = fields_volume_health_status};

static const struct field fields_workload_pod_group_basic_scheduling_policy[] = {
    {.name = NULL},
};
static const struct type type_workload_pod_group_basic_scheduling_policy = {
    .name = "WorkloadPodGroupBasicSchedulingPolicy",
    .doc = "Scheduling of single pods.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupBasicSchedulingPolicy",
    .fields = fields_workload_pod_group_basic_scheduling_policy};

static const struct field fields_workload_pod_group_gang_scheduling_policy[] = {
    {.name = "minCount",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Number of pods that must fit at once."},
    {.name = NULL},
};
static const struct type type_workload_pod_group_gang_scheduling_policy = {
    .name = "WorkloadPodGroupGangSchedulingPolicy",
    .doc = "Scheduling of several pods together.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupGangSchedulingPolicy",
    .fields = fields_workload_pod_group_gang_scheduling_policy};

static const struct field fields_workload_pod_group_scheduling_policy[] = {
    {.name = "basic",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_basic_scheduling_policy,
     .proto = 1,
     .doc = "Each pod alone."},
    {.name = "gang",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_gang_scheduling_policy,
     .proto = 2,
     .doc = "Several pods together."},
    {.name = NULL},
};
static const struct type type_workload_pod_group_scheduling_policy = {
    .name = "WorkloadPodGroupSchedulingPolicy",
    .doc = "The unit of scheduling.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupSchedulingPolicy",
    .fields = fields_workload_pod_group_scheduling_policy};

static const struct field fields_topology_constraint[] = {
    {.name = "key",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Node label that names the domain."},
    {.name = NULL},
};
static const struct type type_topology_constraint = {.name = "TopologyConstraint",
                                                     .doc = "A domain that all pods of a group share.",
                                                     .definition = "io.k8s.api.scheduling.v1alpha3.TopologyConstraint",
                                                     .fields = fields_topology_constraint};

static const struct field fields_workload_pod_group_scheduling_constraints[] = {
    {.name = "topology",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_topology_constraint,
     .proto = 1,
     .doc = "Domains that all pods must share."},
    {.name = NULL},
};
static const struct type type_workload_pod_group_scheduling_constraints = {
    .name = "WorkloadPodGroupSchedulingConstraints",
    .doc = "The limits of a group's placement.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupSchedulingConstraints",
    .fields = fields_workload_pod_group_scheduling_constraints};

static const struct field fields_workload_pod_group_single_disruption_mode[] = {
    {.name = NULL},
};
static const struct type type_workload_pod_group_single_disruption_mode = {
    .name = "WorkloadPodGroupSingleDisruptionMode",
    .doc = "Disruption of single pods.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupSingleDisruptionMode",
    .fields = fields_workload_pod_group_single_disruption_mode};

static const struct field fields_workload_pod_group_all_disruption_mode[] = {
    {.name = NULL},
};
static const struct type type_workload_pod_group_all_disruption_mode = {
    .name = "WorkloadPodGroupAllDisruptionMode",
    .doc = "Disruption of all pods together.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupAllDisruptionMode",
    .fields = fields_workload_pod_group_all_disruption_mode};

static const struct field fields_workload_pod_group_disruption_mode[] = {
    {.name = "single",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_single_disruption_mode,
     .proto = 1,
     .doc = "Each pod alone."},
    {.name = "all",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_all_disruption_mode,
     .proto = 2,
     .doc = "All pods together."},
    {.name = NULL},
};
static const struct type type_workload_pod_group_disruption_mode = {
    .name = "WorkloadPodGroupDisruptionMode",
    .doc = "The unit of a disruption.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupDisruptionMode",
    .fields = fields_workload_pod_group_disruption_mode};

static const struct field fields_workload_pod_group_resource_claim[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name by which pods refer to it."},
    {.name = "resourceClaimName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Name of an existing claim."},
    {.name = "resourceClaimTemplateName",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Name of the claim's template."},
    {.name = NULL},
};
static const struct type type_workload_pod_group_resource_claim = {
    .name = "WorkloadPodGroupResourceClaim",
    .doc = "A claim that a group of pods shares.",
    .definition = "io.k8s.api.scheduling.v1alpha3.WorkloadPodGroupResourceClaim",
    .fields = fields_workload_pod_group_resource_claim};

static const struct field fields_job_scheduling_configuration[] = {
    {.name = "schedulingPolicy",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_scheduling_policy,
     .proto = 1,
     .doc = "Whether pods are scheduled singly or together."},
    {.name = "schedulingConstraints",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_scheduling_constraints,
     .proto = 2,
     .doc = "Limits of the group's placement."},
    {.name = "disruptionMode",
     .type = FIELD_OBJECT,
     .object = &type_workload_pod_group_disruption_mode,
     .proto = 3,
     .doc = "Whether pods are disrupted singly or together."},
    {.name = "resourceClaims",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_workload_pod_group_resource_claim,
     .proto = 4,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Claims that the pods share."},
    {.name = NULL},
};
const struct type type_job_scheduling_configuration = {.name = "JobSchedulingConfiguration",
                                                       .doc = "The scheduling of a Job's pods as a group.",
                                                       .fields = fields_job_scheduling_configuration};

static const struct field fields_node_pod_preemption_policy[] = {
    {.name = "disableResizePreemption",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .list = LIST_SET,
     .doc = "Who has forbidden preemption for a resize."},
    {.name = NULL},
};
const struct type type_node_pod_preemption_policy = {.name = "NodePodPreemptionPolicy",
                                                     .doc = "The limits of preemption on a node.",
                                                     .fields = fields_node_pod_preemption_policy};

static const struct field fields_node_allocatable_mapped_resources[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the resource."},
    {.name = "quantity", .type = FIELD_QUANTITY, .proto = 2, .flags = FIELD_ZERO | FIELD_POINTER, .doc = "The amount."},
    {.name = NULL},
};
static const struct type type_node_allocatable_mapped_resources = {
    .name = "NodeAllocatableMappedResources",
    .doc = "An amount of a node resource that devices provide.",
    .fields = fields_node_allocatable_mapped_resources};

static const struct field fields_node_allocatable_overhead_resources[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the resource."},
    {.name = "perPod", .type = FIELD_QUANTITY, .proto = 2, .flags = FIELD_POINTER, .doc = "Amount for each pod."},
    {.name = "perContainer",
     .type = FIELD_QUANTITY,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Amount for each container."},
    {.name = NULL},
};
static const struct type type_node_allocatable_overhead_resources = {
    .name = "NodeAllocatableOverheadResources",
    .doc = "An amount of a node resource that the use of devices costs.",
    .fields = fields_node_allocatable_overhead_resources};

static const struct field fields_pod_volume_health[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the volume."},
    {.name = "healthConditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_volume_health_condition,
     .proto = 2,
     .list = LIST_MAP,
     .list_keys = "status,reason",
     .patch = PATCH_MERGE,
     .merge_key = "status",
     .doc = "Current problems."},
    {.name = "lastTransitionTime",
     .type = FIELD_TIME,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "When the health last changed."},
    {.name = NULL},
};
const struct type type_pod_volume_health = {
    .name = "PodVolumeHealth", .doc = "The health of a pod's volume.", .fields = fields_pod_volume_health};

static const struct field fields_device_derived_attribute[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the attribute."},
    {.name = "expression",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "CEL expression for the value."},
    {.name = NULL},
};
const struct type type_device_derived_attribute = {.name = "DeviceDerivedAttribute",
                                                   .doc = "An attribute that an expression computes.",
                                                   .fields = fields_device_derived_attribute};

static const struct field fields_node_allocatable_mapping[] = {
    {.name = "capacityKey",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Capacity that determines the amount."},
    {.name = "capacityMultiplier",
     .type = FIELD_QUANTITY,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Amount for each unit of that capacity."},
    {.name = "deviceMultiplier",
     .type = FIELD_QUANTITY,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Amount for each device."},
    {.name = NULL},
};
static const struct type type_node_allocatable_mapping = {.name = "NodeAllocatableMapping",
                                                          .doc =
                                                              "The amount of a node resource that a device provides.",
                                                          .fields = fields_node_allocatable_mapping};

static const struct field fields_node_allocatable_overhead[] = {
    {.name = "perPod", .type = FIELD_QUANTITY, .proto = 1, .flags = FIELD_POINTER, .doc = "Amount for each pod."},
    {.name = "perContainer",
     .type = FIELD_QUANTITY,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Amount for each container."},
    {.name = NULL},
};
static const struct type type_node_allocatable_overhead = {
    .name = "NodeAllocatableOverhead",
    .doc = "The amount of a node resource that the use of a device costs.",
    .fields = fields_node_allocatable_overhead};

static const struct field fields_node_allocatable_resource[] = {
    {.name = "mapping",
     .type = FIELD_OBJECT,
     .object = &type_node_allocatable_mapping,
     .proto = 3,
     .doc = "What the device provides."},
    {.name = "overhead",
     .type = FIELD_OBJECT,
     .object = &type_node_allocatable_overhead,
     .proto = 4,
     .doc = "What its use costs."},
    {.name = NULL},
};
const struct type type_node_allocatable_resource = {.name = "NodeAllocatableResource",
                                                    .doc = "How a device relates to a node resource.",
                                                    .fields = fields_node_allocatable_resource};

static const struct field fields_storage_health_condition[] = {
    {.name = "status",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .published = WORDS("StorageDegraded", "StorageUnreachable"),
     .doc = "Category of the problem."},
    {.name = "reason",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Machine-readable reason."},
    {.name = "message", .type = FIELD_STRING, .proto = 3, .doc = "Human-readable details."},
    {.name = "accessMode",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .published = WORDS("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"),
     .doc = "Access mode that is affected."},
    {.name = "volumeMode",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .published = WORDS("Block", "Filesystem"),
     .doc = "Volume mode that is affected."},
    {.name = "lastTransitionTime",
     .type = FIELD_TIME,
     .proto = 6,
     .flags = FIELD_ALWAYS,
     .doc = "When the health last changed."},
    {.name = NULL},
};
static const struct type type_storage_health_condition = {.name = "StorageHealthCondition",
                                                          .doc = "A problem of a driver's storage.",
                                                          .fields = fields_storage_health_condition};

static const struct field fields_storage_health[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the driver."},
    {.name = "healthConditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_storage_health_condition,
     .proto = 2,
     .doc = "Current problems."},
    {.name = NULL},
};
static const struct type type_storage_health = {
    .name = "StorageHealth", .doc = "The health of one driver's storage.", .fields = fields_storage_health};

static const struct field fields_csi_node_status[] = {
    {.name = "storageHealth",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_storage_health,
     .proto = 1,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .since = SINCE_DISABLED,
     .doc = "Health, by driver. The feature is disabled."},
    {.name = NULL},
};
const struct type type_csi_node_status = {
    .name = "CSINodeStatus", .doc = "The health of a node's storage.", .fields = fields_csi_node_status};

static const struct field fields_node_allocatable_resource_claim_status[] = {
    {.name = "resourceClaimName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the claim."},
    {.name = "containers",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .list = LIST_SET,
     .doc = "Containers that use it."},
    {.name = "mapping",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_allocatable_mapped_resources,
     .proto = 4,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Amounts that its devices provide."},
    {.name = "overhead",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_allocatable_overhead_resources,
     .proto = 5,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Amounts that the use of its devices costs."},
    {.name = NULL},
};
const struct type type_node_allocatable_resource_claim_status = {.name = "NodeAllocatableResourceClaimStatus",
                                                                 .doc = "Node resources that a claim provides.",
                                                                 .fields =
                                                                     fields_node_allocatable_resource_claim_status};
