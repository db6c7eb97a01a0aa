/* ValidatingAdmissionPolicyBinding, admissionregistration.k8s.io/v1. */
#include "common/base.h"
#include "common/kube/fields.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/extension/policy_parts.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const char *const not_found_actions[] = {"Deny", "Allow", NULL};
static const char *const actions[] = {"Audit", "Deny", "Warn", NULL};

static void check_param_ref(struct check *c, const struct json *v);
static void check_binding_spec(struct check *c, const struct json *v);
static void check_actions(struct check *c, const struct json *v);

static const struct field fields_param_ref[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_path_segment,
     .doc = "Name of the object. Excludes `selector`."},
    {.name = "namespace",
     .type = FIELD_STRING,
     .proto = 2,
     .doc = "Namespace of the parameters. Default: that of the request."},
    {.name = "selector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 3,
     .doc = "All objects with these labels. Excludes `name`."},
    {.name = "parameterNotFoundAction",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .one_of = not_found_actions,
     .doc = "Action if no parameter object is found: Allow or Deny."},
    {.name = NULL},
};
const struct type type_param_ref = {
    .name = "ParamRef",
    .doc = "Objects with a policy's parameters.",
    .atomic = true,
    .fields = fields_param_ref,
    .check = check_param_ref,
};

static const struct field fields_validating_admission_policy_binding_spec[] = {
    {.name = "policyName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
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
     .doc = "Further restricts the requests that the policy matches."},
    {.name = "validationActions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 4,
     .flags = FIELD_REQUIRED | FIELD_TOLD | FIELD_OMITTED,
     .list = LIST_SET,
     .check = check_actions,
     .published = actions,
     .doc = "Actions if a validation fails: Deny, Warn or Audit."},
    {.name = NULL},
};
static const struct type type_validating_admission_policy_binding_spec = {
    .name = "ValidatingAdmissionPolicyBindingSpec",
    .doc = "The policy, its parameters and the actions.",
    .fields = fields_validating_admission_policy_binding_spec,
    .check = check_binding_spec,
};

static const struct field fields_validating_admission_policy_binding[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_validating_admission_policy_binding_spec, FIELD_REQUIRED | FIELD_TOLD | FIELD_ALWAYS),
    {.name = NULL},
};
static const struct type type_validating_admission_policy_binding = {
    .name = "ValidatingAdmissionPolicyBinding",
    .doc = "Enables a policy, with parameters.",
    .fields = fields_validating_admission_policy_binding,
};

static void check_param_ref(struct check *c, const struct json *v)
{
    bool named = json_string_at(v, "name").size > 0, selects = json_get(v, "selector") != NULL;
    if (named && selects) {
        check_fail_at(c, "name", CHECK_FORBIDDEN, NULL, "name and selector are mutually exclusive");
        check_fail_at(c, "selector", CHECK_FORBIDDEN, NULL, "name and selector are mutually exclusive");
    }
    if (!named && !selects)
        check_fail(c, CHECK_REQUIRED, NULL, "one of name or selector must be specified");
    if (json_string_at(v, "parameterNotFoundAction").size > 0)
        return;
    check_supersede(c, "parameterNotFoundAction");
    check_fail_at(c, "parameterNotFoundAction", CHECK_REQUIRED, NULL, "%s", "");
}

static void check_actions(struct check *c, const struct json *v)
{
    check_each_of(c, v, actions);
    check_each_once(c, v);
    if (json_has(v, "Deny") && json_has(v, "Warn"))
        check_fail(c, CHECK_INVALID, v,
                   "must not contain both Deny and Warn (repeating the same validation failure information in the API "
                   "response and headers serves no purpose)");
}

void check_policy_name(struct check *c, const struct json *spec)
{
    if (json_string_at(spec, "policyName").size > 0)
        return;
    check_supersede(c, "policyName");
    check_fail_at(c, "policyName", CHECK_REQUIRED, NULL, "%s", "");
}

static void check_binding_spec(struct check *c, const struct json *v)
{
    check_policy_name(c, v);
    if (json_size(json_get(v, "validationActions")) == 0)
        check_fail_at(c, "validationActions", CHECK_REQUIRED, NULL, "%s", "");
}

const struct column policy_binding_columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "PolicyName", .type = "string", .doc = "Name of the bound policy."},
    {.name = "ParamRef", .type = "string", .doc = "Reference to the policy's parameters."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void param_cell(const struct json *ref, struct cells *out)
{
    struct slice name = json_string_at(ref, "name"), namespace = json_string_at(ref, "namespace");
    struct buf text = {0};
    if (name.size > 0)
        buf_printf(&text, "%.*s/%.*s", SLICE_ARGS(namespace.size > 0 ? namespace : SLICE("*")), SLICE_ARGS(name));
    else if (json_get(ref, "selector") != NULL)
        selector_text(json_get(ref, "selector"), &text);
    cells_or(out, buf_slice(&text), "<unset>");
    buf_release(&text);
}

void policy_binding_row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "spec.policyName"));
    param_cell(json_at(o, "spec.paramRef"), out);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_validatingadmissionpolicybinding = {
    .group = "admissionregistration.k8s.io",
    .version = "v1",
    .name = "ValidatingAdmissionPolicyBinding",
    .plural = "validatingadmissionpolicybindings",
    .singular = "validatingadmissionpolicybinding",
    .categories = api_extensions,
    .storage_prefix = "validatingadmissionpolicybindings",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_validating_admission_policy_binding,
    .columns = policy_binding_columns,
    .row = policy_binding_row,
    .update_needs_version = true,
};
