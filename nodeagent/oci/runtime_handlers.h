/* The handlers of RuntimeClasses on the built-in runtime. Each names an OCI runtime program. `configured` is the value
 * of --runtime-handlers: "NAME=PROGRAM,…", or NULL. options.c, runtime_oci.c and agent_runtime.c call this. */
#ifndef NODEAGENT_OCI_RUNTIME_HANDLERS_H
#define NODEAGENT_OCI_RUNTIME_HANDLERS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"
#include "common/mem.h"

/* `fallback` is the value of --default-runtime-handler, or NULL. ERR_BAD_REQUEST. */
int runtime_handlers_check(const char *configured, const char *fallback, struct err *reterr);

/* ERR_INVALID: there is no such handler, or its program is not installed. */
int runtime_handlers_find(const char *configured, const char *name, struct arena *arena, const char **ret_program,
                          struct err *reterr);

/* Node.status.runtimeHandlers: the default handler, and those whose program is installed. */
struct json *runtime_handlers_status(const char *configured, struct json_doc *d);

#endif
