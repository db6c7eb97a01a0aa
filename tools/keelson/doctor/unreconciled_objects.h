/* Finds stored objects that an upgrade activates, for `keelson status`. */
#ifndef TOOLS_KEELSON_DOCTOR_UNRECONCILED_OBJECTS_H
#define TOOLS_KEELSON_DOCTOR_UNRECONCILED_OBJECTS_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

/* Appends a table of stored objects that no controller has acted on yet, or only long after they were created. */
void unreconciled_objects_print(const struct cluster *c, struct buf *out);

#endif
