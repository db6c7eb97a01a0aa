/* Converts protobuf messages (proto3) to and from JSON trees, by tables of fields and protobuf's own JSON mapping.
 * Fields with the zero value are omitted in both directions. Unknown fields are skipped. Pure. */
#ifndef COMMON_ENCODING_WIRE_PROTOBUF_H
#define COMMON_ENCODING_WIRE_PROTOBUF_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define PROTOBUF_DEPTH_MAX 16

enum protobuf_type {
    PROTOBUF_STRING,
    PROTOBUF_INT,    /* also enums: by number */
    PROTOBUF_INT64,  /* a string in JSON, whose numbers are inexact */
    PROTOBUF_UINT64, /* likewise */
    PROTOBUF_ENUM,   /* by name */
    PROTOBUF_BYTES,  /* as base64 */
    PROTOBUF_BOOL,
    PROTOBUF_MESSAGE, /* an object, also an empty one */
    PROTOBUF_MAP,     /* a map of strings; in JSON an object */
};

struct protobuf_field {
    unsigned number;
    const char *name; /* in the tree */
    enum protobuf_type type;
    bool repeated; /* an array; not of maps */
    const struct protobuf_message *message;
    const char *const *names; /* an enum's names, for values from 0 on; ends with NULL */
};

struct protobuf_message {
    const char *name;                    /* for errors */
    const struct protobuf_field *fields; /* ends with number 0 */
};

/* For a trusted `value`. Keys that name no field are left out. */
void protobuf_write(const struct protobuf_message *m, const struct json *value, struct buf *out);

/* The same for untrusted input. "range_end" may also be written "rangeEnd", a number as a string, and an enum as its
 * number. null counts as absent. ERR_BAD_REQUEST names a field that is unknown or has the wrong type; `out` then
 * holds partial output. */
int protobuf_parse(const struct protobuf_message *m, const struct json *value, struct buf *out, struct err *reterr);

/* ERR_BAD_REQUEST names the message. It is truncated, is nested too deeply, or has a field of the wrong type or a
 * string that is not UTF-8. */
int protobuf_read(struct json_doc *d, const struct protobuf_message *m, struct slice in, struct json **ret,
                  struct err *reterr);

#endif
