/* Reduces numerous or large objects to the fields that controllers read, for the caches. The result has the object's
 * shape, but is never written back: changes are patches. */
#ifndef CONTROLLERS_FRAMEWORK_REDUCE_H
#define CONTROLLERS_FRAMEWORK_REDUCE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

/* For objects that are also kept whole and compressed: the metadata, and of a workload its scale and what it selects. */
void reduce_to_outline(struct slice json, struct buf *out);
/* Keeps the metadata without managedFields, generateName and most annotations, the node, status and claims, the
 * containers' ports and requests, and the tolerations. */
void reduce_pod(struct slice json, struct buf *out);
/* A cached pod's tolerations. Read them only through this, because the default ones are stored as a marker. */
const struct json *reduced_tolerations(const struct json *pod, struct json_doc *d);
/* Keeps the metadata, and the data only of the ConfigMaps that this process writes. */
void reduce_config_map(struct slice json, struct buf *out);

/* For a ServiceAccount's token Secret: keeps everything but the token, of which only the presence is recorded. */
void reduce_account_token(struct slice json, struct buf *out);
/* For a bootstrap token's Secret: keeps the metadata and the expiration, and the token only if it is for signing. */
void reduce_bootstrap_token(struct slice json, struct buf *out);

#endif
