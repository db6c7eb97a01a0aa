/* LocalSubjectAccessReview, authorization.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/types.h"

static const struct type type_local_subject_access_review = {
    .name = "LocalSubjectAccessReview",
    .doc = "Checks whether a user is authorized for a request in one namespace.",
    .fields = fields_access_review};

const struct kind kind_localsubjectaccessreview = {
    .group = "authorization.k8s.io",
    .version = "v1",
    .name = "LocalSubjectAccessReview",
    .plural = "localsubjectaccessreviews",
    .singular = "localsubjectaccessreview",
    .namespaced = true,
    .verbs = "create",
    .type = &type_local_subject_access_review,
    .never_stored = true,
    .no_generation = true,
};
