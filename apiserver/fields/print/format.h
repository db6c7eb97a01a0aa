/* Prints objects as JSON, as a Table or as metadata only, for responses and watch events. */
#ifndef APISERVER_FIELDS_PRINT_FORMAT_H
#define APISERVER_FIELDS_PRINT_FORMAT_H

#include "apiserver/fields/print/columns.h"
#include "common/buf.h"

enum event_format {
    EVENT_JSON,
    EVENT_TABLE,
    EVENT_TABLE_OBJECT,
    EVENT_TABLE_NONE,
    EVENT_PARTIAL,
    EVENT_POD_NETWORK,
    EVENT_PROTOBUF, /* this and the next are only places for the frames that watchers share */
    EVENT_PROTOBUF_PARTIAL,
    EVENT_FORMATS
};

/* `json` is the object with its resourceVersion. format_row prints one row of a Table. */
void format_object(const struct kind *k, enum event_format format, struct slice json, int64_t wall_ms, bool columns,
                   struct buf *out);
void format_row(const struct kind *k, enum event_format format, struct slice json, struct column_now now,
                struct buf *out);

#endif
