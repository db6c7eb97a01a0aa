/* MutatingAdmissionPolicyBinding, admissionregistration.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/extension/policy_parts.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_spec[] = {
    {.name = "policyName",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_dns_subdomain,
     .doc = "Name of the policy."},
    {.name = "paramRef",
     .type = FIELD_OBJECT,
     .object = &type_param_ref,
     .proto = 2,
     .doc = "Objects with parameters."},
    {.name = "matchResources",
     .type = FIELD_OBJECT,
     .object = &type_match_resources,
     .proto = 3,
     .check = check_mutating_rules,
     .doc = "Further restricts the requests that the policy matches."},
    {.name = NULL},
};
static const struct type type_spec = {
    .name = "MutatingAdmissionPolicyBindingSpec",
    .doc = "The policy and its parameters.",
    .fields = fields_spec,
    .check = check_policy_name,
};

static const struct field fields[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_spec, FIELD_ALWAYS),
    {.name = NULL},
};
static const struct type type = {
    .name = "MutatingAdmissionPolicyBinding",
    .doc = "Enables a mutating policy, with parameters.",
    .fields = fields,
};

const struct kind kind_mutatingadmissionpolicybinding = {
    .group = "admissionregistration.k8s.io",
    .version = "v1",
    .name = "MutatingAdmissionPolicyBinding",
    .plural = "mutatingadmissionpolicybindings",
    .singular = "mutatingadmissionpolicybinding",
    .categories = api_extensions,
    .since = 36,
    .storage_prefix = "mutatingadmissionpolicybindings",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type,
    .columns = policy_binding_columns,
    .row = policy_binding_row,
    .update_needs_version = true,
};
