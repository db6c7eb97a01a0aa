/* MutatingAdmissionPolicyBinding, admissionregistration.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields[] = {
    OBJECT_ROWS,
    {.name = NULL},
};
static const struct type type = {.name = "MutatingAdmissionPolicyBinding", .doc = "Incomplete.", .fields = fields};

const struct kind kind_mutatingadmissionpolicybinding = {
    .group = "admissionregistration.k8s.io",
    .version = "v1",
    .name = "MutatingAdmissionPolicyBinding",
    .plural = "mutatingadmissionpolicybindings",
    .singular = "mutatingadmissionpolicybinding",
    .since = 36,
    .storage_prefix = "mutatingadmissionpolicybindings",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type,
};
