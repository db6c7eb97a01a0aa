/* Eviction, policy/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_eviction[] = {
    OBJECT_ROWS,
    {.name = "deleteOptions",
     .type = FIELD_OBJECT,
     .object = &type_delete_options,
     .proto = 2,
     .doc = "How the pod is deleted."},
    {.name = NULL},
};
static const struct type type_eviction = {.name = "Eviction",
                                          .doc = "Evicts a pod if its PodDisruptionBudgets allow it.",
                                          .fields = fields_eviction};

const struct kind kind_eviction = {
    .group = "policy",
    .version = "v1",
    .name = "Eviction",
    .plural = "",
    .singular = "",
    .namespaced = true,
    .verbs = "create",
    .type = &type_eviction,
    .never_stored = true,
    .no_generation = true,
    .former_version = "policy/v1beta1",
};
