/* MutatingAdmissionPolicy, admissionregistration.k8s.io/v1. Admission checks that its expressions compile. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/extension/policy_parts.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/fields.h"

static const char *const patch_types[] = {"ApplyConfiguration", "JSONPatch", NULL};

static void check_expression(struct check *c, const struct json *v)
{
    if (is_blank(json_string_at(v, "expression")))
        check_fail_at(c, "expression", CHECK_REQUIRED, NULL, "%s", "");
}

static void check_mutation(struct check *c, const struct json *v)
{
    static const char *const members[] = {"applyConfiguration", "jsonPatch"}, *const shown[] = {"{applyConfiguration}",
                                                                                                "{jsonPatch}"};
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        if (!slice_is(json_string_at(v, "patchType"), patch_types[i]))
            continue;
        if (json_get(v, members[i]) == NULL)
            check_fail_at(c, members[i], CHECK_REQUIRED, NULL, "must be specified when patchType is %s",
                          patch_types[i]);
        check_member(c, v, members[i], check_expression);
        if (json_get(v, members[1 - i]) != NULL)
            check_fail_text_at(c, members[1 - i], CHECK_INVALID, slice_str(shown[1 - i]),
                               "must not be specified when patchType is %s", patch_types[i]);
    }
}

void check_mutating_rules(struct check *c, const struct json *match)
{
    static const char *const operations[] = {"*", "CONNECT", "CREATE", "UPDATE", NULL};
    const size_t mark = check_enter(c, "resourceRules.operations");
    for (struct json_iterator i = json_iterate(json_get(match, "resourceRules")); json_next(&i);)
        if (json_has(json_get(i.value, "operations"), "DELETE"))
            check_fail_one_of_text(c, SLICE("DELETE"), operations);
    check_leave(c, mark);
}

static void check_spec(struct check *c, const struct json *v)
{
    check_match_constraints(c, v);
    if (json_size(json_get(v, "mutations")) == 0)
        check_fail_at(c, "mutations", CHECK_REQUIRED, NULL, "mutations must contain at least one item");
    if (json_string_at(v, "reinvocationPolicy").size == 0)
        check_fail_at(c, "reinvocationPolicy", CHECK_REQUIRED, NULL, "%s", "");
}

static const struct field fields_apply_configuration[] = {
    {.name = "expression", .type = FIELD_STRING, .proto = 1, .doc = "CEL expression that yields an Object{…}."},
    {.name = NULL},
};
static const struct type type_apply_configuration = {
    .name = "ApplyConfiguration",
    .doc = "Fields to merge into the object. It must not contain atomic lists, maps or structs.",
    .fields = fields_apply_configuration,
};

static const struct field fields_json_patch[] = {
    {.name = "expression",
     .type = FIELD_STRING,
     .proto = 1,
     .doc = "CEL expression that yields a list of JSONPatch{…}."},
    {.name = NULL},
};
static const struct type type_json_patch = {
    .name = "JSONPatch",
    .doc = "Operations of a JSON patch (RFC 6902).",
    .fields = fields_json_patch,
};

static const struct field fields_mutation[] = {
    {.name = "patchType",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .one_of = patch_types,
     .doc = "ApplyConfiguration or JSONPatch."},
    {.name = "applyConfiguration",
     .type = FIELD_OBJECT,
     .object = &type_apply_configuration,
     .proto = 3,
     .doc = "The change, if the type is ApplyConfiguration."},
    {.name = "jsonPatch",
     .type = FIELD_OBJECT,
     .object = &type_json_patch,
     .proto = 4,
     .doc = "The change, if the type is JSONPatch."},
    {.name = NULL},
};
static const struct type type_mutation = {
    .name = "Mutation",
    .doc = "One change of an object.",
    .fields = fields_mutation,
    .check = check_mutation,
};

static const struct field fields_spec[] = {
    {.name = "paramKind",
     .type = FIELD_OBJECT,
     .object = &type_param_kind,
     .proto = 1,
     .doc = "Kind of the parameter objects, if any."},
    {.name = "matchConstraints",
     .type = FIELD_OBJECT,
     .object = &type_match_resources,
     .proto = 2,
     .check = check_mutating_rules,
     .doc = "Requests that the policy applies to. DELETE is not allowed."},
    {.name = "variables",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_policy_variable,
     .proto = 3,
     .doc = "Named expressions for use in the mutations."},
    {.name = "mutations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_mutation,
     .proto = 4,
     .doc = "Changes, which are applied in this order."},
    {.name = "failurePolicy",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .fallback = "\"Fail\"",
     .one_of = failure_policies,
     .doc = "Action if the policy cannot be evaluated: Fail or Ignore."},
    {.name = "matchConditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_match_condition,
     .proto = 6,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .check = check_match_conditions,
     .doc = "Conditions that a request must meet for the policy to apply."},
    {.name = "reinvocationPolicy",
     .type = FIELD_STRING,
     .proto = 7,
     .one_of = WORDS("IfNeeded", "Never"),
     .doc = "Whether it is applied again after the other mutations: Never or IfNeeded."},
    {.name = NULL},
};
static const struct type type_spec = {
    .name = "MutatingAdmissionPolicySpec",
    .doc = "Mutations, and the requests they apply to.",
    .fields = fields_spec,
    .check = check_spec,
};

static const struct field fields[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_spec, FIELD_ALWAYS),
    {.name = NULL},
};
static const struct type type = {
    .name = "MutatingAdmissionPolicy",
    .doc = "CEL expressions that change objects at admission.",
    .fields = fields,
};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Mutations", .type = "integer", .doc = "Number of mutations."},
    {.name = "ParamKind", .type = "string", .doc = "Kind of the policy's parameter objects."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

const struct kind kind_mutatingadmissionpolicy = {
    .group = "admissionregistration.k8s.io",
    .version = "v1",
    .name = "MutatingAdmissionPolicy",
    .plural = "mutatingadmissionpolicies",
    .singular = "mutatingadmissionpolicy",
    .categories = api_extensions,
    .since = 36,
    .storage_prefix = "mutatingadmissionpolicies",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type,
    .columns = columns,
    .row = policy_row,
    .update_needs_version = true,
};
