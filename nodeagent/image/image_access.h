/* Decides which pods may use an image that is already on the node. An image that was pulled with a pod's own
 * credentials is only for pods that have them too; any other pod must pull it, so that the registry decides. An image
 * without a record is for every pod: it was imported, preloaded, or pulled by an earlier release. image.c and cri.c
 * call this.
 *
 *   ROOT/image-access/HASH.json    of an image ID: {REPOSITORY: [PROOF…]}, see credentials.h; an empty list admits every pod
 *   ROOT/image-access/pulls/HASH/  a file for each pull from that repository whose result is not recorded yet
 *   ROOT/image-access/layers/HEX/  an entry for each repository and proof with which that layer was downloaded */
#ifndef NODEAGENT_IMAGE_IMAGE_ACCESS_H
#define NODEAGENT_IMAGE_IMAGE_ACCESS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/image/image_ref.h"

#define IMAGE_ACCESS_PROOFS_MAX 200 /* proofs per image and repository; the oldest are dropped */

/* `id` is "sha256:…", of the image's configuration. `keyring` is the pod's. */
bool image_access_allows(const char *root, struct slice id, const struct image_ref *ref, struct slice keyring);
/* A pull has succeeded with these credentials_proofs_of. */
int image_access_record(const char *root, struct slice id, const struct image_ref *ref, const struct json *proofs,
                        struct err *reterr);
void image_access_forget(const char *root, struct slice id); /* the image was removed */

/* For a runtime that has the image before the agent can record it, also if the agent is killed meanwhile. Between
 * these calls, images of the repository that have no record must be pulled. `owner` is a file name. */
int image_access_pull_begin(const char *root, const struct image_ref *ref, const char *owner, struct err *reterr);
void image_access_pull_end(const char *root, const struct image_ref *ref, const char *owner);

/* Any manifest can name any digest. So a pull may skip a layer's download only if the node got the layer from the same
 * repository, with the same credentials, or without a pod's credentials. `layer` is the digest in hexadecimal, and
 * `proofs` are the pull's credentials_proofs_of. */
bool image_access_allows_layer(const char *root, const char *layer, const struct image_ref *ref,
                               const struct json *proofs);
void image_access_record_layer(const char *root, const char *layer, const struct image_ref *ref,
                               const struct json *proofs);
#define IMAGE_ACCESS_LAYERS "image-access/layers"

#endif
