/* Event, events.k8s.io/v1: the same objects as the core group's events, kept as those. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"


static const char *const event_types[] = {"Normal", "Warning", NULL};

static void check_new_event(struct check *c, const struct json *v);
static void check_series(struct check *c, const struct json *v);

static const struct field fields_event_series[] = {
    {.name = "count",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .fallback = "0",
     .doc = "How often it was observed."},
    {.name = "lastObservedTime",
     .type = FIELD_MICRO_TIME,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_ALWAYS,
     .doc = "When it was last observed."},
    {.name = NULL},
};
static const struct type type_event_series = {
    .name = "EventSeries",
    .doc = "A recurring event.",
    .fields = fields_event_series,
    .check = check_series,
};

static const struct field fields_event[] = {
    OBJECT_ROWS,
    {.name = "eventTime",
     .type = FIELD_MICRO_TIME,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_ALWAYS,
     .doc = "When it was first observed."},
    {.name = "series",
     .type = FIELD_OBJECT,
     .object = &type_event_series,
     .proto = 3,
     .doc = "Set if the event recurs."},
    {.name = "reportingController", .type = FIELD_STRING, .proto = 4, .doc = "Name of the controller that reports it."},
    {.name = "reportingInstance", .type = FIELD_STRING, .proto = 5, .doc = "Instance of the reporting controller."},
    {.name = "action", .type = FIELD_STRING, .proto = 6, .doc = "Action that was taken or failed, in one word."},
    {.name = "reason", .type = FIELD_STRING, .proto = 7, .doc = "Why the action was taken, in one word."},
    {.name = "regarding",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 8,
     .flags = FIELD_ALWAYS,
     .doc = "Object that the event is about."},
    {.name = "related",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 9,
     .doc = "A second object involved in the event."},
    {.name = "note", .type = FIELD_STRING, .proto = 10, .doc = "Human-readable description."},
    {.name = "type", .type = FIELD_STRING, .proto = 11, .doc = "Normal or Warning."},
    {.name = "deprecatedSource",
     .type = FIELD_OBJECT,
     .object = &type_event_source,
     .proto = 12,
     .flags = FIELD_ALWAYS,
     .doc = "Deprecated: source of the event."},
    {.name = "deprecatedFirstTimestamp",
     .type = FIELD_TIME,
     .proto = 13,
     .flags = FIELD_ALWAYS,
     .doc = "Deprecated: time of the first occurrence."},
    {.name = "deprecatedLastTimestamp",
     .type = FIELD_TIME,
     .proto = 14,
     .flags = FIELD_ALWAYS,
     .doc = "Deprecated: time of the last occurrence."},
    {.name = "deprecatedCount", .type = FIELD_INT32, .proto = 15, .doc = "Deprecated: number of occurrences."},
    {.name = NULL},
};
static const struct type type_event = {
    .name = "Event",
    .doc = "A report about an object, kept for a limited time.",
    .fields = fields_event,
    .check = check_new_event,
};

static void check_series(struct check *c, const struct json *v)
{
    if (json_int_at(v, "count", 0) < 2)
        check_fail_text_at(c, "count", CHECK_INVALID, SLICE(""), "should be at least 2");
}


static void check_old_fields(struct check *c, const struct json *v)
{
    static const struct {
        const char *field, *told;
    } unset[] = {{"deprecatedFirstTimestamp", "firstTimestamp"},
                 {"deprecatedLastTimestamp", "lastTimestamp"},
                 {"deprecatedCount", "count"},
                 {"deprecatedSource", "source"}};
    for (size_t i = 0; i < ARRAY_LEN(unset); i++) {
        const struct json *value = json_get(v, unset[i].field);
        bool empty = json_type(value) == JSON_OBJECT ? json_size(value) == 0 : json_string(value).size == 0;
        if (json_type(value) == JSON_NUMBER ? json_int_or(value, 0) != 0 : !empty)
            check_fail_text_at(c, unset[i].told, CHECK_INVALID, SLICE(""), "needs to be unset");
    }
}

/* What an event of this version must say; what events have in common is checked as they are stored. One that came as
 * core/v1 may say less: only that version changes it. */
static void check_new_event(struct check *c, const struct json *v)
{
    const struct json *type = json_get(v, "type");
    if (json_string_at(v, "eventTime").size > 0) /* a missing one is reported by itself */
        check_event_report(c, v, "reportingController", "note");
    if (!is_one_of(json_string(type), event_types))
        check_fail_text_at(c, "type", CHECK_INVALID, SLICE(""), "has invalid value: %.*s", SLICE_ARGS(json_string(type)));
    check_old_fields(c, v);
}

/* --- the two shapes --- */

static const struct {
    const char *stored, *shown;
} renamed[] = {
    {"involvedObject", "regarding"},
    {"message", "note"},
    {"source", "deprecatedSource"},
    {"firstTimestamp", "deprecatedFirstTimestamp"},
    {"lastTimestamp", "deprecatedLastTimestamp"},
    {"count", "deprecatedCount"},
    {"reportingComponent", "reportingController"},
};

static void rename_member(struct json_doc *d, struct json *object, const char *from, const char *to)
{
    const struct json *value = json_get(object, from);
    if (value == NULL)
        return;
    json_set(d, object, to, json_copy(d, value));
    (void)json_remove(object, from); /* it is there */
}

static void from_stored(struct json_doc *d, struct json *object)
{
    for (size_t i = 0; i < ARRAY_LEN(renamed); i++)
        rename_member(d, object, renamed[i].stored, renamed[i].shown);
}

static void to_stored(struct json_doc *d, struct json *object)
{
    for (size_t i = 0; i < ARRAY_LEN(renamed); i++)
        rename_member(d, object, renamed[i].shown, renamed[i].stored);
}

/* Only the series of an event, and what it says of itself in metadata, goes on. */
static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    static const struct {
        const char *field, *told;
    } fixed[] = {{"regarding", "involvedObject"},
                 {"reason", "reason"},
                 {"note", "message"},
                 {"deprecatedSource", "source"},
                 {"deprecatedFirstTimestamp", "firstTimestamp"},
                 {"deprecatedLastTimestamp", "lastTimestamp"},
                 {"deprecatedCount", "count"},
                 {"type", "type"},
                 {"eventTime", "eventTime"},
                 {"action", "action"},
                 {"related", "related"},
                 {"reportingController", "reportingController"},
                 {"reportingInstance", "reportingInstance"}};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++) {
        const struct json *now = json_get(object, fixed[i].field);
        if (!json_equal(now, json_get(old, fixed[i].field)))
            check_fail_at(c, fixed[i].told, CHECK_INVALID, now, "field is immutable");
    }
}

/* The row is that of the core group's. */
static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct json_doc *d = json_doc_new();
    struct json *stored = json_copy(d, o);
    to_stored(d, stored);
    kind_event.row(stored, now, out);
    json_doc_free(d);
}

static const char *const short_names[] = {"ev", NULL};
static const struct selectable selectable[] = {
    {.label = "reason"},
    {.label = "regarding.kind"},
    {.label = "regarding.namespace"},
    {.label = "regarding.name"},
    {.label = "regarding.uid"},
    {.label = "regarding.apiVersion"},
    {.label = "regarding.resourceVersion"},
    {.label = "regarding.fieldPath"},
    {.label = "reportingController"},
    {.label = "type"},
    {.label = NULL},
};

static const struct renamed_field owned_as[] = {
    {"f:regarding", "f:involvedObject"},
    {"f:note", "f:message"},
    {"f:reportingController", "f:reportingComponent"},
    {"f:deprecatedSource f:component", "f:source f:component"},
    {"f:deprecatedSource f:host", "f:source f:host"},
    {"f:deprecatedFirstTimestamp", "f:firstTimestamp"},
    {"f:deprecatedLastTimestamp", "f:lastTimestamp"},
    {"f:deprecatedCount", "f:count"},
    {NULL, NULL},
};

const struct kind kind_event_v1 = {
    .group = "events.k8s.io",
    .version = "v1",
    .name = "Event",
    .plural = "events",
    .singular = "event",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "events",
    .renamed = owned_as,
    .stored_as = &kind_event,
    .from_stored = from_stored,
    .to_stored = to_stored,
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_event,
    .selectable = selectable,
    .columns = event_columns,
    .row = row,
    .check_update = check_update,
    .update_creates = true,
    .no_generation = true,
};
