/* Reduces an object of a manifest to what its file declares, so that it can be applied again and again. Pure. */
#ifndef TOOLS_KEELSON_MANIFESTS_DECLARATION_H
#define TOOLS_KEELSON_MANIFESTS_DECLARATION_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Returns a copy without the fields that the server or a controller owns, and with a Secret's values in `data`. */
struct json *declaration_of(struct json_doc *d, const struct json *object);
/* True for work that ends, and that the cluster may then delete. */
bool declaration_runs_once(const struct json *object);

#endif
