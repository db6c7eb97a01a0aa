/* ComponentStatus, core/v1: read-only and never stored; components.c asks the components when it is read. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_component_condition[] = {
    {.name = "type", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Healthy."},
    {.name = "status", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "True, False or Unknown."},
    {.name = "message", .type = FIELD_STRING, .proto = 3, .doc = "Response of the health check."},
    {.name = "error", .type = FIELD_STRING, .proto = 4, .doc = "Error of the health check."},
    {.name = NULL},
};
static const struct type type_component_condition = {
    .name = "ComponentCondition", .doc = "Health of a component.", .fields = fields_component_condition};

static const struct field fields_component_status[] = {
    OBJECT_ROWS,
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_component_condition,
     .proto = 2,
     .list = LIST_MAP,
     .list_keys = "type",
     .patch = PATCH_MERGE,
     .merge_key = "type",
     .doc = "Observed conditions."},
    {.name = NULL},
};
static const struct type type_component_status = {.name = "ComponentStatus",
                                                  .doc = "Health of a control plane component, checked on each read.",
                                                  .fields = fields_component_status};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the component."},
    {.name = "Status", .type = "string", .doc = "Healthy, Unhealthy or Unknown."},
    {.name = "Message", .type = "string", .doc = "Response of the health check."},
    {.name = "Error", .type = "string", .doc = "Error of the health check."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    const char *status = "Unknown";
    struct slice message = SLICE(""), error = SLICE("");
    struct json_iterator i = json_iterate(json_get(o, "conditions"));
    (void)now; /* what is read has no age */
    while (json_next(&i)) {
        if (!slice_is(json_string_at(i.value, "type"), "Healthy"))
            continue;
        status = slice_is(json_string_at(i.value, "status"), "True") ? "Healthy" : "Unhealthy";
        message = json_string_at(i.value, "message");
        error = json_string_at(i.value, "error");
    }
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_str(out, status);
    cells_add(out, message);
    cells_add(out, error);
}

static const char *const short_names[] = {"cs", NULL};

const struct kind kind_componentstatus = {
    .group = "",
    .version = "v1",
    .name = "ComponentStatus",
    .plural = "componentstatuses",
    .singular = "componentstatus",
    .short_names = short_names,
    .namespaced = false,
    .deprecated = "v1 ComponentStatus is deprecated in v1.19+",
    .verbs = "get,list",
    .type = &type_component_status,
    .columns = columns,
    .row = row,
    .never_stored = true,
    .no_generation = true,
};
