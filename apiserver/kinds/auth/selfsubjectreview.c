/* SelfSubjectReview, authentication.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_self_subject_review_status[] = {
    {.name = "userInfo",
     .type = FIELD_OBJECT,
     .object = &type_user_info,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "The authenticated caller."},
    {.name = NULL},
};
static const struct type type_self_subject_review_status = {
    .name = "SelfSubjectReviewStatus", .doc = "Identity of the caller.", .fields = fields_self_subject_review_status};

static const struct field fields_self_subject_review[] = {
    OBJECT_ROWS,
    STATUS_ROW(type_self_subject_review_status, 2),
    {.name = NULL},
};
static const struct type type_self_subject_review = {
    .name = "SelfSubjectReview", .doc = "Returns the caller's identity.", .fields = fields_self_subject_review};

const struct kind kind_selfsubjectreview = {
    .group = "authentication.k8s.io",
    .version = "v1",
    .name = "SelfSubjectReview",
    .plural = "selfsubjectreviews",
    .singular = "selfsubjectreview",
    .namespaced = false,
    .verbs = "create",
    .type = &type_self_subject_review,
    .never_stored = true,
    .no_generation = true,
};
