/* Docker's first manifest format, in which registries still serve old images. Pure. image_pull.c calls this. */
#ifndef NODEAGENT_IMAGE_IMAGE_SCHEMA1_H
#define NODEAGENT_IMAGE_IMAGE_SCHEMA1_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

/* Removes the signatures from the manifest's text, because its digest covers only the rest. */
void image_schema1_strip(struct json_doc *d, const struct json *manifest, struct buf *text);
/* Returns a manifest of schema 2 without "config", and appends the configuration. NULL: `old` is invalid. */
struct json *image_schema1_convert(struct json_doc *d, const struct json *old, struct buf *config);

#endif
