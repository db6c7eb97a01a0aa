/* Protobuf messages to JSON trees, and JSON text to messages, by the field numbers of the tables. Pure. */
#ifndef APISERVER_PROTO_H
#define APISERVER_PROTO_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define PROTO_DEPTH_MAX 64

struct proto_memo;

/* Opens Kubernetes' envelope ("k8s\0", then message Unknown). Slices are borrowed from `body`. ERR_BAD_REQUEST. */
struct proto_envelope {
    struct slice api_version, kind, raw, content_type;
};
int proto_open(struct slice body, struct proto_envelope *ret, struct err *reterr);

/* The message as a tree in `d`: what is on the wire, zero values included (schema_decode drops what omitempty would),
 * empty times as null, inlined messages flattened. ERR_BAD_REQUEST on anything malformed, with the message's name. */
int proto_decode(struct json_doc *d, const struct type *t, struct slice message, struct json **ret, struct err *reterr);

/* Appends the message of the object that `json` begins with. The type is one of our tables, not made of a schema.
 * False, with nothing appended, if the text is found to be no JSON. `memo` may be NULL. */
MUST_USE bool proto_encode(const struct type *t, struct slice json, struct proto_memo *memo, struct buf *out);

/* An envelope has this head, the message as a field, and the tail: an empty encoding and content type. */
void proto_seal_head(struct slice api_version, struct slice kind, struct buf *out);
#define PROTO_SEALED_MESSAGE 2
#define PROTO_SEAL_TAIL SLICE("\x1a\0\x22\0")

#endif
