/* ValidatingAdmissionPolicy, admissionregistration.k8s.io/v1. Expressions are kept as they are; whether they compile
 * is for admission to say. */
#include "common/base.h"

#include "apiserver/custom/custom.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/extension/policy_parts.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

#define AUDIT_ANNOTATIONS_MAX 20
#define AUDIT_EXPRESSION_BYTES_MAX (5 * 1024)

static const char *const reasons[] = {"Forbidden", "Invalid", "RequestEntityTooLarge", NULL};

static void check_param_version(struct check *c, const struct json *v);
static void check_validation(struct check *c, const struct json *v);
static void check_variable(struct check *c, const struct json *v);
static void check_audit_annotation(struct check *c, const struct json *v);
static void check_policy_spec(struct check *c, const struct json *v);
static void check_audit_keys(struct check *c, const struct json *policy);

static const struct field fields_audit_annotation[] = {
    {.name = "key",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Annotation key, which is prefixed with the policy's name."},
    {.name = "valueExpression",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "CEL expression for the value; null omits the annotation."},
    {.name = NULL},
};
static const struct type type_audit_annotation = {
    .name = "AuditAnnotation",
    .doc = "An annotation that a policy puts on the audit event of a request.",
    .fields = fields_audit_annotation,
    .check = check_audit_annotation,
};

static const struct field fields_param_kind[] = {
    {.name = "apiVersion", .type = FIELD_STRING, .proto = 1, .doc = "Group and version of the kind."},
    {.name = "kind", .type = FIELD_STRING, .proto = 2, .check = check_kind_name, .doc = "The kind."},
    {.name = NULL},
};
const struct type type_param_kind = {
    .name = "ParamKind",
    .doc = "Kind of the policy's parameter objects.",
    .atomic = true,
    .fields = fields_param_kind,
    .check = check_param_version,
};

static const struct field fields_validation[] = {
    {.name = "expression",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "CEL expression."},
    {.name = "message", .type = FIELD_STRING, .proto = 2, .check = check_rule_message,
     .doc = "Error message if the validation fails."},
    {.name = "reason",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .one_of = reasons,
     .doc = "Reason of the denial, such as Forbidden or Invalid."},
    {.name = "messageExpression",
     .type = FIELD_STRING,
     .proto = 4,
     .doc = "CEL expression for the error message; overrides `message`."},
    {.name = NULL},
};
static const struct type type_validation = {
    .name = "Validation",
    .doc = "An expression that must be true.",
    .fields = fields_validation,
    .check = check_validation,
};

static const struct field fields_variable[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .required = "name is not specified",
     .doc = "Name by which expressions refer to it, as variables.NAME."},
    {.name = "expression",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "CEL expression."},
    {.name = NULL},
};
const struct type type_policy_variable = {
    .name = "Variable",
    .doc = "An expression with a name.",
    .atomic = true,
    .fields = fields_variable,
    .check = check_variable,
};

static const struct field fields_validating_admission_policy_spec[] = {
    {.name = "paramKind",
     .type = FIELD_OBJECT,
     .object = &type_param_kind,
     .proto = 1,
     .doc = "Kind of the parameter objects, if any."},
    {.name = "matchConstraints",
     .type = FIELD_OBJECT,
     .object = &type_match_resources,
     .proto = 2,
     .doc = "Requests that the policy applies to."},
    {.name = "validations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_validation,
     .proto = 3,
     .doc = "Expressions that must be true."},
    {.name = "failurePolicy",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "\"Fail\"",
     .one_of = failure_policies,
     .doc = "Action if the policy cannot be evaluated: Fail or Ignore."},
    {.name = "auditAnnotations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_audit_annotation,
     .proto = 5,
     .doc = "Annotations for the audit log."},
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
    {.name = "variables",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_policy_variable,
     .proto = 7,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Named expressions for use in other expressions."},
    {.name = NULL},
};
static const struct type type_validating_admission_policy_spec = {
    .name = "ValidatingAdmissionPolicySpec",
    .doc = "Validations, and the requests they apply to.",
    .fields = fields_validating_admission_policy_spec,
    .check = check_policy_spec,
};

static const struct field fields_expression_warning[] = {
    {.name = "fieldRef",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .doc = "Path of the field that holds the expression."},
    {.name = "warning",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .doc = "Text of the warning."},
    {.name = NULL},
};
static const struct type type_expression_warning = {
    .name = "ExpressionWarning",
    .doc = "A type-checking warning for an expression.",
    .fields = fields_expression_warning,
};

static const struct field fields_type_checking[] = {
    {.name = "expressionWarnings",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_expression_warning,
     .proto = 1,
     .doc = "Expressions with errors."},
    {.name = NULL},
};
static const struct type type_type_checking = {
    .name = "TypeChecking",
    .doc = "Result of type-checking the expressions.",
    .fields = fields_type_checking,
};

static const struct field fields_validating_admission_policy_status[] = {
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 1,
     .doc = "Generation of the object that was observed."},
    {.name = "typeChecking",
     .type = FIELD_OBJECT,
     .object = &type_type_checking,
     .proto = 2,
     .doc = "Result of type-checking the expressions."},
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_condition,
     .proto = 3,
     .list = LIST_MAP,
     .list_keys = "type",
     .check = check_conditions_fully,
     .doc = "Current conditions, one per type."},
    {.name = NULL},
};
static const struct type type_validating_admission_policy_status = {
    .name = "ValidatingAdmissionPolicyStatus",
    .doc = "Observed state of a policy.",
    .fields = fields_validating_admission_policy_status,
};

static const struct field fields_validating_admission_policy[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_validating_admission_policy_spec, FIELD_ALWAYS),
    STATUS_ROW(type_validating_admission_policy_status, 3),
    {.name = NULL},
};
static const struct type type_validating_admission_policy = {
    .name = "ValidatingAdmissionPolicy",
    .doc = "CEL rules that validate objects at admission.",
    .fields = fields_validating_admission_policy,
    .check = check_audit_keys,
};

static void check_group_version(struct check *c, const struct json *v)
{
    struct slice version = json_string(v);
    const struct slice group = text_has(version, "/") ? slice_cut(&version, '/') : SLICE("");
    struct err why;
    if (text_has(version, "/")) {
        check_fail(c, CHECK_INVALID, v, "unexpected GroupVersion string: %.*s", SLICE_ARGS(json_string(v)));
        return;
    }
    if (group.size > 0 && name_check_subdomain(group, &why) != 0)
        check_fail_text(c, CHECK_INVALID, group, "%s", why.message);
    if (version.size == 0)
        check_fail(c, CHECK_INVALID, v, "version must be specified");
    else if (name_check_label1035(version, &why) != 0)
        check_fail_text(c, CHECK_INVALID, version, "%s", why.message);
}

static void check_param_version(struct check *c, const struct json *v)
{
    struct slice version = json_string_at(v, "apiVersion"), kind = json_string_at(v, "kind");
    if (version.size == 0)
        check_fail_at(c, "apiVersion", CHECK_REQUIRED, NULL, "%s", "");
    else
        check_member(c, v, "apiVersion", check_group_version);
    if (kind.size == 0)
        check_fail_at(c, "kind", CHECK_REQUIRED, NULL, "%s", "");
}

static void check_validation(struct check *c, const struct json *v)
{
    const struct json *message = json_get(v, "messageExpression");
    if (is_blank(json_string_at(v, "expression")))
        check_fail_at(c, "expression", CHECK_REQUIRED, NULL, "expression is not specified");
    if (json_string(message).size > 0 && is_blank(json_string(message)))
        check_fail_at(c, "messageExpression", CHECK_INVALID, message, "must be non-empty if specified");
}

static bool is_identifier(struct slice s)
{
    for (size_t i = 0; i < s.size; i++) {
        char ch = s.data[i];
        bool letter = (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') || ch == '_';
        if (!letter && (i == 0 || ch < '0' || ch > '9'))
            return false;
    }
    return s.size > 0 && !custom_is_keyword(s);
}

static void check_variable(struct check *c, const struct json *v)
{
    struct slice name = json_string_at(v, "name");
    if (name.size > 0 && !is_identifier(name))
        check_fail_at(c, "name", CHECK_INVALID, json_get(v, "name"), "must be a valid CEL identifier");
    if (is_blank(json_string_at(v, "expression")))
        check_fail_at(c, "expression", CHECK_REQUIRED, NULL, "expression is not specified");
}

static void check_audit_annotation(struct check *c, const struct json *v)
{
    if (is_blank(json_string_at(v, "valueExpression")))
        check_fail_at(c, "valueExpression", CHECK_REQUIRED, NULL, "valueExpression is not specified");
    else if (go_trim(json_string_at(v, "valueExpression")).size > AUDIT_EXPRESSION_BYTES_MAX)
        check_fail_at(c, "valueExpression", CHECK_REQUIRED, NULL, "must not exceed %d bytes in length",
                      AUDIT_EXPRESSION_BYTES_MAX);
}

/* The audit log has each key behind the policy's name and a slash. */
static void check_audit_keys(struct check *c, const struct json *policy)
{
    const struct json *list = json_at(policy, "spec.auditAnnotations");
    struct names seen = {.count = 0};
    struct buf whole = {0};
    if (json_size(list) > AUDIT_ANNOTATIONS_MAX)
        check_fail_shown(c, "spec.auditAnnotations", CHECK_INVALID, "[]admissionregistration.AuditAnnotation",
                         "must not have more than %d auditAnnotations", AUDIT_ANNOTATIONS_MAX);
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice key = json_string_at(i.value, "key");
        const size_t mark = check_enter_item(c, "spec.auditAnnotations", i.position - 1);
        (void)check_enter(c, "key"); /* check_leave(mark) undoes it */
        buf_reset(&whole);
        buf_append_slice(&whole, json_string_at(policy, "metadata.name"));
        buf_append_char(&whole, '/');
        buf_append_slice(&whole, key);
        check_qualified_name(c, buf_slice(&whole), buf_slice(&whole));
        if (key.size > 0 && !names_add(&seen, key))
            check_fail_text(c, CHECK_DUPLICATE, key, "%s", "");
        check_leave(c, mark);
    }
    names_release(&seen);
    buf_release(&whole);
}

void check_match_constraints(struct check *c, const struct json *spec)
{
    if (json_get(spec, "matchConstraints") == NULL)
        check_fail_at(c, "matchConstraints", CHECK_REQUIRED, NULL, "%s", "");
    else if (json_size(json_at(spec, "matchConstraints.resourceRules")) == 0)
        check_fail_at(c, "matchConstraints.resourceRules", CHECK_REQUIRED, NULL, "%s", "");
}

static void check_policy_spec(struct check *c, const struct json *v)
{
    static const char *const either[] = {"validations", "auditAnnotations"};
    bool any = false;
    check_match_constraints(c, v);
    for (size_t i = 0; i < ARRAY_LEN(either); i++)
        any |= json_size(json_get(v, either[i])) > 0;
    for (size_t i = 0; i < ARRAY_LEN(either) && !any; i++)
        check_fail_at(c, either[i], CHECK_REQUIRED, NULL, "validations or auditAnnotations must contain at least one item");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Validations", .type = "integer", .doc = "Number of validations."},
    {.name = "ParamKind", .type = "string", .doc = "Kind of the policy's parameter objects."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

void policy_row(const struct json *o, const struct column_now *now, struct cells *out)
{
    const struct json *kind = json_at(o, "spec.paramKind");
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_int(out, (int64_t)(json_size(json_at(o, "spec.validations")) + json_size(json_at(o, "spec.mutations"))));
    if (kind == NULL)
        cells_str(out, "<unset>");
    else
        cells_printf(out, "%.*s/%.*s", SLICE_ARGS(json_string_at(kind, "apiVersion")),
                     SLICE_ARGS(json_string_at(kind, "kind")));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct subresource subresources[] = {
    {"status", "admissionregistration.k8s.io", "v1", "ValidatingAdmissionPolicy", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_validatingadmissionpolicy = {
    .group = "admissionregistration.k8s.io",
    .version = "v1",
    .name = "ValidatingAdmissionPolicy",
    .plural = "validatingadmissionpolicies",
    .singular = "validatingadmissionpolicy",
    .categories = api_extensions,
    .storage_prefix = "validatingadmissionpolicies",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_validating_admission_policy,
    .subresources = subresources,
    .columns = columns,
    .row = policy_row,
    .update_needs_version = true,
    .status_keeps = KEPT_ALL,
};
