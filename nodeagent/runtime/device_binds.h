/* Adds the mounts and device nodes that plugins and CDI specs give a container (`edits` in environment_facts) to its
 * binds. binds.c calls it for both runtimes. */
#ifndef NODEAGENT_RUNTIME_DEVICE_BINDS_H
#define NODEAGENT_RUNTIME_DEVICE_BINDS_H

#include "common/base.h"
#include "nodeagent/runtime/binds.h"

/* An upper limit of what device_binds_add appends to `binds`, and to `devices`. */
size_t device_binds_count(const struct json *edits);
/* ERR_INVALID: an edit is not supported. ERR_UNAVAILABLE: its source is missing. */
int device_binds_add(struct binds *b, struct err *reterr);

#endif
