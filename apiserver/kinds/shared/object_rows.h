/* Field rows that the tables of many kinds share: the top level of an object, and conditions. */
#ifndef APISERVER_KINDS_SHARED_OBJECT_ROWS_H
#define APISERVER_KINDS_SHARED_OBJECT_ROWS_H

#include "apiserver/kinds/shared/types.h"

/* The first rows of every top-level object. */
#define OBJECT_ROWS                                                                                                    \
    {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object."},                                              \
        {.name = "apiVersion", .type = FIELD_STRING, .doc = "API group and version of the object."},                   \
        {.name = "metadata",                                                                                           \
         .type = FIELD_OBJECT,                                                                                         \
         .object = &type_object_meta,                                                                                  \
         .proto = 1,                                                                                                   \
         .flags = FIELD_ALWAYS,                                                                                        \
         .doc = "Object metadata: name, namespace, labels and annotations."}

#define SPEC_ROW(TYPE, FLAGS)                                                                                          \
    {.name = "spec", .type = FIELD_OBJECT, .object = &(TYPE), .proto = 2, .flags = (FLAGS), .doc = "Desired state."}

#define STATUS_ROW(TYPE, PROTO)                                                                                        \
    {.name = "status",                                                                                                 \
     .type = FIELD_OBJECT,                                                                                             \
     .object = &(TYPE),                                                                                                \
     .proto = (PROTO),                                                                                                 \
     .flags = FIELD_ALWAYS,                                                                                            \
     .doc = "Observed state, written by controllers."}

#define CONDITIONS_ROW(TYPE, PROTO)                                                                                    \
    {.name = "conditions",                                                                                             \
     .type = FIELD_OBJECT,                                                                                             \
     .shape = FIELD_LIST,                                                                                              \
     .object = &(TYPE),                                                                                                \
     .proto = (PROTO),                                                                                                 \
     .list = LIST_MAP,                                                                                                 \
     .list_keys = "type",                                                                                              \
     .patch = PATCH_MERGE,                                                                                             \
     .merge_key = "type",                                                                                              \
     .doc = "Current conditions, one per type."}

/* The first rows of a condition. */
#define CONDITION_STATE_ROWS(FLAGS)                                                                                    \
    {.name = "type", .type = FIELD_STRING, .proto = 1, .flags = (FLAGS), .doc = "Type of the condition."},             \
        {.name = "status", .type = FIELD_STRING, .proto = 2, .flags = (FLAGS), .doc = "True, False or Unknown."}

/* The last rows of a condition. The arguments are their protobuf numbers. */
#define CONDITION_CHANGE_ROWS(TIME, REASON, MESSAGE)                                                                   \
    {.name = "lastTransitionTime",                                                                                     \
     .type = FIELD_TIME,                                                                                               \
     .proto = (TIME),                                                                                                  \
     .flags = FIELD_ALWAYS,                                                                                            \
     .doc = "When the status last changed."},                                                                          \
        {.name = "reason", .type = FIELD_STRING, .proto = (REASON), .doc = "Machine-readable reason, in one word."},   \
        {.name = "message", .type = FIELD_STRING, .proto = (MESSAGE), .doc = "Human-readable details."}

#endif
