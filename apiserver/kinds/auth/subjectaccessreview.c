/* SubjectAccessReview, authorization.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/types.h"

static const struct type type_subject_access_review = {.name = "SubjectAccessReview",
                                                       .doc = "Checks whether a user is authorized for a request.",
                                                       .fields = fields_access_review};

const struct kind kind_subjectaccessreview = {
    .group = "authorization.k8s.io",
    .version = "v1",
    .name = "SubjectAccessReview",
    .plural = "subjectaccessreviews",
    .singular = "subjectaccessreview",
    .namespaced = false,
    .verbs = "create",
    .type = &type_subject_access_review,
    .never_stored = true,
    .no_generation = true,
};
