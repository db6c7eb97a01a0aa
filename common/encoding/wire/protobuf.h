/* Protobuf messages (proto3) as JSON trees, by tables of their fields, in protobuf's own mapping to JSON. What has its
 * zero value is not written, and does not stand in what was read; fields that no table names are skipped. Pure. */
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
    PROTOBUF_INT64,  /* a text in JSON, whose numbers are not exact */
    PROTOBUF_UINT64, /* likewise */
    PROTOBUF_ENUM,   /* by name */
    PROTOBUF_BYTES,  /* as base64 */
    PROTOBUF_BOOL,
    PROTOBUF_MESSAGE, /* an object, also an empty one */
    PROTOBUF_MAP,     /* of strings: an object */
};

struct protobuf_field {
    unsigned number;
    const char *name; /* in the tree */
    enum protobuf_type type;
    bool repeated; /* an array; not of maps */
    const struct protobuf_message *message;
    const char *const *names; /* of an enum's values from 0 on; ends with NULL */
};

struct protobuf_message {
    const char *name;                    /* for errors */
    const struct protobuf_field *fields; /* ends with number 0 */
};

/* `value` is the caller's own: keys that no field names are left out. */
void protobuf_write(const struct protobuf_message *m, const struct json *value, struct buf *out);

/* The same of a stranger's. "range_end" may also be written "rangeEnd", any number as a text, an enum as its number;
 * null counts as absent. ERR_BAD_REQUEST names what is of another type or in no table; `out` then holds a part. */
int protobuf_parse(const struct protobuf_message *m, const struct json *value, struct buf *out, struct err *reterr);

/* ERR_BAD_REQUEST names the message: it is cut, nested too deep, has a field of another type or a string that is not
 * UTF-8. */
int protobuf_read(struct json_doc *d, const struct protobuf_message *m, struct slice in, struct json **ret,
                  struct err *reterr);

#endif
