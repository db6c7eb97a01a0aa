/* SubjectAccessReview, authorization.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_subject_access_review[] = {
    {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object."},
    {.name = "apiVersion", .type = FIELD_STRING, .doc = "API group and version of the object."},
    {.name = "metadata",
     .type = FIELD_OBJECT,
     .object = &type_object_meta,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "Object metadata: name, namespace, labels and annotations."},
    {.name = "spec",
     .type = FIELD_OBJECT,
     .object = &type_subject_access_review_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Desired state."},
    {.name = "status",
     .type = FIELD_OBJECT,
     .object = &type_subject_access_review_status,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "Observed state, written by controllers."},
    {.name = NULL},
};
static const struct type type_subject_access_review = {.name = "SubjectAccessReview",
                                                       .doc = "Checks whether a user is authorized for a request.",
                                                       .fields = fields_subject_access_review};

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
