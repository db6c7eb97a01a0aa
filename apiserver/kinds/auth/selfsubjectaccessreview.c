/* SelfSubjectAccessReview, authorization.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_self_subject_access_review_spec[] = {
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
    {.name = NULL},
};
static const struct type type_self_subject_access_review_spec = {.name = "SelfSubjectAccessReviewSpec",
                                                                 .doc = "The request to authorize.",
                                                                 .fields = fields_self_subject_access_review_spec};

static const struct field fields_self_subject_access_review[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_self_subject_access_review_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_subject_access_review_status, 3),
    {.name = NULL},
};
static const struct type type_self_subject_access_review = {.name = "SelfSubjectAccessReview",
                                                            .doc = "Checks whether the caller is authorized for a request.",
                                                            .fields = fields_self_subject_access_review};

const struct kind kind_selfsubjectaccessreview = {
    .group = "authorization.k8s.io",
    .version = "v1",
    .name = "SelfSubjectAccessReview",
    .plural = "selfsubjectaccessreviews",
    .singular = "selfsubjectaccessreview",
    .namespaced = false,
    .verbs = "create",
    .type = &type_self_subject_access_review,
    .never_stored = true,
    .no_generation = true,
};
