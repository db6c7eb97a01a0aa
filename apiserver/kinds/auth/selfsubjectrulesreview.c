/* SelfSubjectRulesReview, authorization.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_self_subject_rules_review_spec[] = {
    {.name = "namespace", .type = FIELD_STRING, .proto = 1, .doc = "The namespace."},
    {.name = NULL},
};
static const struct type type_self_subject_rules_review_spec = {
    .name = "SelfSubjectRulesReviewSpec", .doc = "The namespace to evaluate.", .fields = fields_self_subject_rules_review_spec};

static const struct field fields_resource_rule[] = {
    {.name = "verbs",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "Allowed verbs; '*' for all."},
    {.name = "apiGroups",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .doc = "Groups of the resources; '*' for all."},
    {.name = "resources",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .doc = "Names of the resources; '*' for all."},
    {.name = "resourceNames",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 4,
     .doc = "Names of the objects. Default: all."},
    {.name = NULL},
};
static const struct type type_resource_rule = {
    .name = "ResourceRule", .doc = "Permissions on resources.", .fields = fields_resource_rule};

static const struct field fields_non_resource_rule[] = {
    {.name = "verbs",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "HTTP methods in lowercase; '*' for all."},
    {.name = "nonResourceURLs",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .doc = "The paths; they may end with '*'."},
    {.name = NULL},
};
static const struct type type_non_resource_rule = {
    .name = "NonResourceRule", .doc = "Permissions on non-resource URLs.", .fields = fields_non_resource_rule};

static const struct field fields_subject_rules_review_status[] = {
    {.name = "resourceRules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_resource_rule,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "Permissions on resources."},
    {.name = "nonResourceRules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_non_resource_rule,
     .proto = 2,
     .flags = FIELD_ZERO,
     .doc = "Permissions on non-resource URLs."},
    {.name = "incomplete",
     .type = FIELD_BOOL,
     .proto = 3,
     .flags = FIELD_ZERO,
     .doc = "Whether the rules may be incomplete."},
    {.name = "evaluationError", .type = FIELD_STRING, .proto = 4, .doc = "Error during authorization."},
    {.name = NULL},
};
static const struct type type_subject_rules_review_status = {
    .name = "SubjectRulesReviewStatus", .doc = "The caller's permissions.", .fields = fields_subject_rules_review_status};

static const struct field fields_self_subject_rules_review[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_self_subject_rules_review_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_subject_rules_review_status, 3),
    {.name = NULL},
};
static const struct type type_self_subject_rules_review = {.name = "SelfSubjectRulesReview",
                                                           .doc = "Lists the caller's permissions in a namespace.",
                                                           .fields = fields_self_subject_rules_review};

const struct kind kind_selfsubjectrulesreview = {
    .group = "authorization.k8s.io",
    .version = "v1",
    .name = "SelfSubjectRulesReview",
    .plural = "selfsubjectrulesreviews",
    .singular = "selfsubjectrulesreview",
    .namespaced = false,
    .verbs = "create",
    .type = &type_self_subject_rules_review,
    .never_stored = true,
    .no_generation = true,
};
