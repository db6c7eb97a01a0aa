/* DeleteOptions: the body of a DELETE. */
#include "common/base.h"

#include "apiserver/kinds/shared/types.h"

static const struct field fields_preconditions[] = {
    {.name = "uid", .type = FIELD_STRING, .proto = 1, .flags = FIELD_POINTER, .doc = "UID that the object must have."},
    {.name = "resourceVersion",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Version that the object must have."},
    {.name = NULL},
};
static const struct type type_preconditions = {.name = "Preconditions",
                                               .definition = META_V1 "Preconditions",
                                               .doc = "Conditions that a deletion requires.",
                                               .fields = fields_preconditions};

static const struct field fields_delete_options[] = {
    {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object."},
    {.name = "apiVersion", .type = FIELD_STRING, .doc = "API group and version of the object."},
    {.name = "gracePeriodSeconds",
     .type = FIELD_INT64,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Grace period in seconds; 0 deletes immediately. The default depends on the kind."},
    {.name = "preconditions",
     .type = FIELD_OBJECT,
     .object = &type_preconditions,
     .proto = 2,
     .doc = "Conditions that must be met, or the response is 409."},
    {.name = "orphanDependents",
     .type = FIELD_BOOL,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Deprecated form of propagationPolicy."},
    {.name = "propagationPolicy",
     .type = FIELD_STRING,
     .proto = 4,
     .doc = "How dependents are deleted: Orphan, Background or Foreground."},
    {.name = "dryRun", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 5, .doc = "All: nothing is stored."},
    {.name = "ignoreStoreReadErrorWithClusterBreakingPotential",
     .type = FIELD_BOOL,
     .proto = 6,
     .doc = "Deletes the object even if it cannot be read from storage."},
    {.name = NULL},
};
const struct type type_delete_options = {.name = "DeleteOptions",
                                         .definition = META_V1 "DeleteOptions",
                                         .doc = "How an object is deleted.",
                                         .fields = fields_delete_options};
