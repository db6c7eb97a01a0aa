/* Field rows that NodeMetrics and PodMetrics share. */
#ifndef APISERVER_KINDS_CORE_METRICS_ROWS_H
#define APISERVER_KINDS_CORE_METRICS_ROWS_H

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/shared/types.h"

#define METRICS_FIELDS                                                                                                 \
    {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object."},                                              \
        {.name = "apiVersion", .type = FIELD_STRING, .doc = "API group and version of the object."},                   \
        {.name = "metadata",                                                                                           \
         .type = FIELD_OBJECT,                                                                                         \
         .object = &type_object_meta,                                                                                  \
         .proto = 1,                                                                                                   \
         .flags = FIELD_ALWAYS,                                                                                        \
         .doc = "Name and labels of the measured object."},                                                            \
        {.name = "timestamp",                                                                                          \
         .type = FIELD_TIME,                                                                                           \
         .proto = 2,                                                                                                   \
         .flags = FIELD_REQUIRED,                                                                                      \
         .doc = "When it was measured."},                                                                              \
        {.name = "window",                                                                                             \
         .type = FIELD_DURATION,                                                                                       \
         .proto = 3,                                                                                                   \
         .flags = FIELD_REQUIRED,                                                                                      \
         .doc = "Interval before the timestamp over which CPU usage is averaged."}

static const struct column metrics_columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the measured object."},
    {.name = "cpu", .type = "string", .doc = "CPU usage."},
    {.name = "memory", .type = "string", .doc = "Memory usage."},
    {.name = "Window", .type = "string", .format = "duration", .doc = "Interval of the CPU measurement."},
    {.name = NULL},
};

#endif
