/* Small core/v1 types that pods, volumes and nodes share. */
#include "common/base.h"

#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_node_selector_requirement[] = {
    {.name = "key",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_qualified, .doc = "Key of the label, or name of the field."},
    {.name = "operator",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .published = node_operators,
     .doc = "In, NotIn, Exists, DoesNotExist, Gt or Lt."},
    {.name = "values",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .doc = "Values; one integer with Gt and Lt."},
    {.name = NULL},
};
static const struct type type_node_selector_requirement = {
    .name = "NodeSelectorRequirement",
    .doc = "One requirement on a node.",
    .fields = fields_node_selector_requirement,
    .check = check_node_requirement,
};

/* The same about a field of the node. */
static const struct type type_node_field_requirement = {
    .name = "NodeSelectorRequirement",
    .doc = "One requirement on a node.",
    .fields = fields_node_selector_requirement,
    .shown_as = &type_node_selector_requirement,
    .check = check_node_fields,
};

static const struct field fields_node_selector_term[] = {
    {.name = "matchExpressions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_selector_requirement,
     .proto = 1,
     .doc = "Requirements on labels."},
    {.name = "matchFields",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_field_requirement,
     .proto = 2,
     .doc = "Requirements on fields."},
    {.name = NULL},
};
const struct type type_node_selector_term = {.name = "NodeSelectorTerm",
                                             .doc = "Selects nodes; all requirements must match.",
                                             .fields = fields_node_selector_term,
                                             .atomic = true};

static const struct field fields_node_selector[] = {
    {.name = "nodeSelectorTerms",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_selector_term,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .required = "must have at least one node selector term", .doc = "The terms."},
    {.name = NULL},
};
const struct type type_node_selector = {.name = "NodeSelector",
                                        .doc = "Selects nodes; at least one term must match.",
                                        .fields = fields_node_selector,
                                        .atomic = true, .check = check_node_selector_values};

static const struct field fields_resource_claim[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_TOLD, .doc = "Name of the claim in the pod."},
    {.name = "request", .type = FIELD_STRING, .proto = 2, .doc = "Request of the claim to use. Default: all."},
    {.name = NULL},
};
static const struct type type_container_claim = {
    .name = "ResourceClaim", .doc = "A claim of the pod that a container uses.", .fields = fields_resource_claim};

static const struct field fields_resource_requirements[] = {
    {.name = "limits",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 1,
     .check = check_container_resources,
     .doc = "Maximum resources it may use."},
    {.name = "requests",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 2,
     .check = check_container_resources,
     .doc = "Resources reserved for it. Default: the limits."},
    {.name = "claims",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_claim,
     .proto = 3,
     .list = LIST_MAP,
     .list_keys = "name",
     .flags = FIELD_REPEATS,
     .doc = "Resource claims that it uses."},
    {.name = NULL},
};
const struct type type_resource_requirements = {
    .name = "ResourceRequirements",
    .doc = "Resource requests and limits.",
    .fields = fields_resource_requirements,
    .check = check_requests,
};

static const struct field fields_resource_field_selector[] = {
    {.name = "containerName", .type = FIELD_STRING, .proto = 1, .doc = "Name of the container. Default: this container."},
    {.name = "resource",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .doc = "Resource, such as limits.cpu."},
    {.name = "divisor", .type = FIELD_QUANTITY, .proto = 3, .fallback = "\"0\"", .doc = "Unit of the value."},
    {.name = NULL},
};
const struct type type_resource_field_selector = {
    .name = "ResourceFieldSelector",
    .doc = "A request or limit of a container.",
    .fields = fields_resource_field_selector,
    .atomic = true,
};

static const struct field fields_object_field_selector[] = {
    {.name = "apiVersion",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"v1\"",
     .doc = "API version of the field path."},
    {.name = "fieldPath",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_field_path,
     .doc = "Path of the field."},
    {.name = NULL},
};
const struct type type_object_field_selector = {
    .name = "ObjectFieldSelector",
    .doc = "A field of an object.",
    .fields = fields_object_field_selector,
    .atomic = true,
};

static const char *const toleration_operators[] = {"Equal", "Exists", NULL};

static const struct field fields_toleration[] = {
    {.name = "key", .type = FIELD_STRING, .proto = 1, .check = check_qualified, .doc = "Key of the taint; empty with Exists matches all."},
    {.name = "operator", .type = FIELD_STRING, .proto = 2, .one_of = toleration_operators,
     .published = WORDS("Equal", "Exists", "Gt", "Lt"), .doc = "Equal or Exists."},
    {.name = "value", .type = FIELD_STRING, .proto = 3, .doc = "Value of the taint. Only for Equal."},
    {.name = "effect", .type = FIELD_STRING, .proto = 4, .published = taint_effects,
     .doc = "Effect of the taint; empty for all."},
    {.name = "tolerationSeconds",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Seconds a NoExecute taint is tolerated. Default: forever."},
    {.name = NULL},
};
const struct type type_toleration = {.name = "Toleration",
                                     .doc = "Taints that a pod tolerates.",
                                     .fields = fields_toleration,
                                     .check = check_toleration};
