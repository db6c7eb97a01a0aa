/* Event, core/v1. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_event_source[] = {
    {.name = "component", .type = FIELD_STRING, .proto = 1, .doc = "Name of the component."},
    {.name = "host", .type = FIELD_STRING, .proto = 2, .doc = "Node that the component runs on."},
    {.name = NULL},
};
const struct type type_event_source = {
    .name = "EventSource", .doc = "Component that reported the event.", .fields = fields_event_source};

static const struct field fields_event_series[] = {
    {.name = "count", .type = FIELD_INT32, .proto = 1, .doc = "How often it was observed."},
    {.name = "lastObservedTime", .type = FIELD_MICRO_TIME, .proto = 2, .flags = FIELD_ALWAYS, .doc = "When it was last observed."},
    {.name = NULL},
};
static const struct type type_event_series = {
    .name = "EventSeries", .doc = "A recurring event.", .fields = fields_event_series};

static const struct field fields_event[] = {
    {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object."},
    {.name = "apiVersion", .type = FIELD_STRING, .doc = "API group and version of the object."},
    {.name = "metadata",
     .type = FIELD_OBJECT,
     .object = &type_object_meta,
     .proto = 1,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Object metadata: name, namespace, labels and annotations."},
    {.name = "involvedObject",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Object that the event is about."},
    {.name = "reason", .type = FIELD_STRING, .proto = 3, .doc = "Machine-readable reason, in one word."},
    {.name = "message", .type = FIELD_STRING, .proto = 4, .doc = "Human-readable description."},
    {.name = "source",
     .type = FIELD_OBJECT,
     .object = &type_event_source,
     .proto = 5,
     .flags = FIELD_ALWAYS,
     .doc = "Component that reported the event."},
    {.name = "firstTimestamp",
     .type = FIELD_TIME,
     .proto = 6,
     .flags = FIELD_ALWAYS,
     .doc = "When it was first observed."},
    {.name = "lastTimestamp",
     .type = FIELD_TIME,
     .proto = 7,
     .flags = FIELD_ALWAYS,
     .doc = "When it was last observed."},
    {.name = "count", .type = FIELD_INT32, .proto = 8, .doc = "How often it was observed."},
    {.name = "type", .type = FIELD_STRING, .proto = 9, .doc = "Normal or Warning."},
    {.name = "eventTime",
     .type = FIELD_MICRO_TIME,
     .proto = 10,
     .flags = FIELD_ALWAYS,
     .doc = "When it was first observed, to the microsecond."},
    {.name = "series",
     .type = FIELD_OBJECT,
     .object = &type_event_series,
     .proto = 11,
     .doc = "Set if the event recurs."},
    {.name = "action", .type = FIELD_STRING, .proto = 12, .doc = "Action that was taken or failed, in one word."},
    {.name = "related",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 13,
     .doc = "A second object involved in the event."},
    {.name = "reportingComponent", .type = FIELD_STRING, .proto = 14, .flags = FIELD_ALWAYS, .doc = "Name of the controller that reports it."},
    {.name = "reportingInstance", .type = FIELD_STRING, .proto = 15, .flags = FIELD_ALWAYS, .doc = "Instance of the reporting controller."},
    {.name = NULL},
};
static const struct type type_event = {.name = "Event",
                                       .doc = "A report about an object, kept for a limited time.",
                                       .fields = fields_event,
                                       .check = check_event};

const struct column event_columns[] = {
    {.name = "Last Seen", .type = "string", .doc = "Time since it was last observed."},
    {.name = "Type", .type = "string", .doc = "Normal or Warning."},
    {.name = "Reason", .type = "string", .doc = "Short, machine-readable cause."},
    {.name = "Object", .type = "string", .doc = "Object that the event is about."},
    {.name = "Subobject", .type = "string", .doc = "Part of that object.", .priority = 1},
    {.name = "Source", .type = "string", .doc = "Component that reported the event.", .priority = 1},
    {.name = "Message", .type = "string", .doc = "What happened."},
    {.name = "First Seen", .type = "string", .doc = "Time since it was first observed.", .priority = 1},
    {.name = "Count", .type = "string", .doc = "How often it was observed.", .priority = 1},
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the event.", .priority = 1},
    {.name = NULL},
};

static struct slice last_seen(const struct json *o)
{
    static const char *const times[] = {"series.lastObservedTime", "lastTimestamp", "firstTimestamp", "eventTime"};
    for (size_t i = 0; i < ARRAY_LEN(times); i++) {
        if (json_string_at(o, times[i]).size > 0)
            return json_string_at(o, times[i]);
    }
    return (struct slice){NULL, 0};
}

static void object_text(const struct json *o, struct buf *out)
{
    struct slice kind = json_string_at(o, "involvedObject.kind");
    for (size_t i = 0; i < kind.size; i++)
        buf_append_char(out, kind.data[i] >= 'A' && kind.data[i] <= 'Z' ? (char)(kind.data[i] + 32) : kind.data[i]);
    if (json_string_at(o, "involvedObject.name").size > 0)
        buf_printf(out, "/%.*s", SLICE_ARGS(json_string_at(o, "involvedObject.name")));
}

static void source_text(const struct json *o, struct buf *out)
{
    struct slice component = json_string_at(o, "source.component"), host = json_string_at(o, "source.host");
    if (component.size == 0)
        component = json_string_at(o, "reportingComponent");
    if (host.size == 0)
        host = json_string_at(o, "reportingInstance");
    buf_append_slice(out, component);
    if (host.size > 0)
        buf_printf(out, ", %.*s", SLICE_ARGS(host));
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct buf text = {0};
    struct slice first = json_string_at(o, "firstTimestamp");
    cells_age(out, last_seen(o), now);
    cells_add(out, json_string_at(o, "type"));
    cells_add(out, json_string_at(o, "reason"));
    object_text(o, &text);
    cells_add(out, buf_slice(&text));
    cells_add(out, json_string_at(o, "involvedObject.fieldPath"));
    buf_reset(&text);
    source_text(o, &text);
    cells_add(out, buf_slice(&text));
    buf_release(&text);
    cells_add(out, go_trim(json_string_at(o, "message")));
    cells_age(out, first.size > 0 ? first : json_string_at(o, "eventTime"), now);
    cells_int(out, MAX(json_int_at(o, "series.count", json_int_at(o, "count", 1)), (int64_t)1));
    cells_add(out, json_string_at(o, "metadata.name"));
}

/* The garbage collector does not watch Events, so it would never remove its finalizers. */
static void prepare_delete(struct json_doc *d, struct json *object)
{
    (void)d;
    for (struct json_iterator i = json_iterate(json_at(object, "metadata.finalizers")); json_next(&i);)
        if (is_one_of(json_string(i.value), WORDS("orphan", "foregroundDeletion")))
            json_iterator_remove(&i);
}

static const char *const short_names[] = {"ev", NULL};
static const struct selectable selectable[] = {
    {.label = "involvedObject.kind"},
    {.label = "involvedObject.namespace"},
    {.label = "involvedObject.name"},
    {.label = "involvedObject.uid"},
    {.label = "involvedObject.apiVersion"},
    {.label = "involvedObject.resourceVersion"},
    {.label = "involvedObject.fieldPath"},
    {.label = "reason"},
    {.label = "reportingComponent"},
    {.label = "source", .path = "source.component", .instead = "reportingComponent"},
    {.label = "type"},
    {.label = NULL},
};

const struct kind kind_event = {
    .group = "",
    .version = "v1",
    .name = "Event",
    .plural = "events",
    .singular = "event",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "events",
    .check_name = name_check_path_segment,
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_event,
    .selectable = selectable,
    .columns = event_columns,
    .row = row,
    .prepare_delete = prepare_delete,
    .update_creates = true,
    .expires = true,
    .cached_on_demand = true,
    .no_generation = true,
};
