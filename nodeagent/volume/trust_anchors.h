/* Builds the file of a clusterTrustBundle source. volume_files.c calls it. Pure. */
#ifndef NODEAGENT_VOLUME_TRUST_ANCHORS_H
#define NODEAGENT_VOLUME_TRUST_ANCHORS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

/* Appends each certificate of the selected `bundles` once, as plain PEM. Their order follows from `seed`: programs
 * cannot rely on it, and a refresh does not change it. `bundles` are those with the source's name or signer.
 * ERR_NOT_FOUND: none is selected, and the source is not optional. ERR_INVALID: its selector is. */
int trust_anchors_print(const struct json *source, const struct json *bundles, const char *seed, struct buf *out,
                        struct err *reterr);

#endif
