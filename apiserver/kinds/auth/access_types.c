/* What the reviews of access and of tokens share. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_field_selector_requirement[] = {
    {.name = "key", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Path of the field."},
    {.name = "operator",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO,
     .doc = "In, NotIn, Exists or DoesNotExist."},
    {.name = "values", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 3, .doc = "Values, with In and NotIn."},
    {.name = NULL},
};
static const struct type type_field_selector_requirement = {.name = "FieldSelectorRequirement", .definition = META_V1 "FieldSelectorRequirement",
                                                            .doc = "One term of a field selector.",
                                                            .fields = fields_field_selector_requirement};

static const struct field fields_field_selector_attributes[] = {
    {.name = "rawSelector",
     .type = FIELD_STRING,
     .proto = 1,
     .doc = "The selector as text, as in the query."},
    {.name = "requirements",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_field_selector_requirement,
     .proto = 2,
     .doc = "Requirements, all of which must match."},
    {.name = NULL},
};
static const struct type type_field_selector_attributes = {.name = "FieldSelectorAttributes",
                                                           .doc = "The field selector of a request.",
                                                           .fields = fields_field_selector_attributes};

static const struct field fields_label_selector_attributes[] = {
    {.name = "rawSelector",
     .type = FIELD_STRING,
     .proto = 1,
     .doc = "The selector as text, as in the query."},
    {.name = "requirements",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_foreign_requirement,
     .proto = 2,
     .doc = "Requirements, all of which must match."},
    {.name = NULL},
};
static const struct type type_label_selector_attributes = {.name = "LabelSelectorAttributes",
                                                           .doc = "The label selector of a request.",
                                                           .fields = fields_label_selector_attributes};

static const struct field fields_resource_attributes[] = {
    {.name = "namespace",
     .type = FIELD_STRING,
     .proto = 1,
     .doc = "Namespace of the request; empty for all namespaces or a cluster-scoped object."},
    {.name = "verb",
     .type = FIELD_STRING,
     .proto = 2,
     .doc = "API verb, such as get, list, watch, create, update, patch or delete; '*' for all."},
    {.name = "group", .type = FIELD_STRING, .proto = 3, .doc = "Group of the resource; '*' for all."},
    {.name = "version", .type = FIELD_STRING, .proto = 4, .doc = "Version of the group; '*' for all."},
    {.name = "resource", .type = FIELD_STRING, .proto = 5, .doc = "Name of the resource; '*' for all."},
    {.name = "subresource", .type = FIELD_STRING, .proto = 6, .doc = "Name of the subresource, if any."},
    {.name = "name", .type = FIELD_STRING, .proto = 7, .doc = "Name of the object; empty for all."},
    {.name = "fieldSelector",
     .type = FIELD_OBJECT,
     .object = &type_field_selector_attributes,
     .proto = 8,
     .doc = "Field selector that limits the request."},
    {.name = "labelSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector_attributes,
     .proto = 9,
     .doc = "Label selector that limits the request."},
    {.name = NULL},
};
const struct type type_resource_attributes = {
    .name = "ResourceAttributes", .doc = "A request for a resource.", .fields = fields_resource_attributes};

static const struct field fields_non_resource_attributes[] = {
    {.name = "path", .type = FIELD_STRING, .proto = 1, .doc = "Path of the URL."},
    {.name = "verb", .type = FIELD_STRING, .proto = 2, .doc = "HTTP method in lowercase."},
    {.name = NULL},
};
const struct type type_non_resource_attributes = {.name = "NonResourceAttributes",
                                                  .doc = "A request for a non-resource URL.",
                                                  .fields = fields_non_resource_attributes};

static const struct field fields_subject_access_review_status[] = {
    {.name = "allowed", .type = FIELD_BOOL, .proto = 1, .flags = FIELD_ZERO, .doc = "Whether the request is allowed."},
    {.name = "reason", .type = FIELD_STRING, .proto = 2, .doc = "Reason for the decision, if known."},
    {.name = "evaluationError", .type = FIELD_STRING, .proto = 3, .doc = "Error during authorization."},
    {.name = "denied",
     .type = FIELD_BOOL,
     .proto = 4,
     .doc = "Whether the request is denied without consulting other authorizers."},
    {.name = NULL},
};
const struct type type_subject_access_review_status = {.name = "SubjectAccessReviewStatus",
                                                       .doc = "The authorization decision.",
                                                       .fields = fields_subject_access_review_status};

static const struct field fields_subject_access_review_spec[] = {
    {.name = "resourceAttributes",
     .type = FIELD_OBJECT,
     .object = &type_resource_attributes,
     .proto = 1,
     .doc = "A request for a resource. Excludes nonResourceAttributes."},
    {.name = "nonResourceAttributes",
     .type = FIELD_OBJECT,
     .object = &type_non_resource_attributes,
     .proto = 2,
     .doc = "A request for a path. Excludes resourceAttributes."},
    {.name = "user", .type = FIELD_STRING, .proto = 3, .doc = "Name of the user."},
    {.name = "groups", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 4, .doc = "Groups of the user."},
    {.name = "extra", .type = FIELD_RAW, .shape = FIELD_MAP, .proto = 5, .doc = "Additional attributes of the user."},
    {.name = "uid", .type = FIELD_STRING, .proto = 6, .doc = "UID of the user."},
    {.name = NULL},
};
const struct type type_subject_access_review_spec = {
    .name = "SubjectAccessReviewSpec", .doc = "The user and the request to authorize.", .fields = fields_subject_access_review_spec};

static const struct field fields_user_info[] = {
    {.name = "username", .type = FIELD_STRING, .proto = 1, .doc = "Name of the user."},
    {.name = "uid",
     .type = FIELD_STRING,
     .proto = 2,
     .doc = "UID, which distinguishes successive users of the same name."},
    {.name = "groups", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 3, .doc = "Groups of the user."},
    {.name = "extra", .type = FIELD_RAW, .shape = FIELD_MAP, .proto = 4, .doc = "Additional attributes."},
    {.name = NULL},
};
const struct type type_user_info = {
    .name = "UserInfo", .doc = "An authenticated user.", .fields = fields_user_info};

const struct field fields_access_review[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_subject_access_review_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_subject_access_review_status, 3),
    {.name = NULL},
};
