/* Finds fields that the API stores but that have no effect. The write path returns them as Warning headers. Pure. */
#ifndef APISERVER_VERBS_ADMISSION_UNSUPPORTED_FIELDS_H
#define APISERVER_VERBS_ADMISSION_UNSUPPORTED_FIELDS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "common/base.h"
#include "common/encoding/json.h"

/* Adds a warning to `notes` for each such field, unless `old` (NULL for a create) has the same value there. */
void unsupported_fields_note(const struct kind *k, const struct json *object, const struct json *old,
                             struct strict *notes);

#endif
