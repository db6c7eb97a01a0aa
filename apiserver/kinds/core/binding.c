/* Binding, core/v1: written, never stored; names the node of a pod. */
#include "common/base.h"

#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_binding[] = {
    OBJECT_ROWS,
    {.name = "target",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The node."},
    {.name = NULL},
};
static const struct type type_binding = {
    .name = "Binding", .doc = "Assigns a pod to a node.", .fields = fields_binding, .check = check_binding};

const struct kind kind_binding = {
    .group = "",
    .version = "v1",
    .name = "Binding",
    .plural = "bindings",
    .singular = "binding",
    .namespaced = true,
    .verbs = "create",
    .type = &type_binding,
    .never_stored = true,
    .no_generation = true,
};
