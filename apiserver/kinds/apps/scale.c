/* Scale, autoscaling/v1: the body of the scale subresource; never stored. */
#include "common/base.h"

#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_scale_spec[] = {
    {.name = "replicas", .type = FIELD_INT32, .proto = 1, .check = check_not_negative, .doc = "Desired number of pods."},
    {.name = NULL},
};
static const struct type type_scale_spec = {
    .name = "ScaleSpec", .doc = "Desired number of pods.", .fields = fields_scale_spec};

static const struct field fields_scale_status[] = {
    {.name = "replicas", .type = FIELD_INT32, .proto = 1, .flags = FIELD_ZERO, .doc = "Desired number of pods."},
    {.name = "selector", .type = FIELD_STRING, .proto = 2, .doc = "Labels of the pods, as text."},
    {.name = NULL},
};
static const struct type type_scale_status = {
    .name = "ScaleStatus", .doc = "Current number of pods.", .fields = fields_scale_status};

static const struct field fields_scale[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_scale_spec, FIELD_ALWAYS),
    STATUS_ROW(type_scale_status, 3),
    {.name = NULL},
};
const struct type type_scale = {.name = "Scale", .doc = "The number of pods of a workload.", .fields = fields_scale};

const struct kind kind_scale = {
    .group = "autoscaling",
    .version = "v1",
    .name = "Scale",
    .plural = "",
    .singular = "",
    .namespaced = true,
    .verbs = "",
    .type = &type_scale,
    .never_stored = true,
    .no_generation = true,
};
