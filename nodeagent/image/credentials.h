/* What a pod's images may be pulled with: its imagePullSecrets, the node's own file, then its credential providers.
 * Entries are matched and ordered as a kubelet does it. Pure. */
#ifndef NODEAGENT_IMAGE_CREDENTIALS_H
#define NODEAGENT_IMAGE_CREDENTIALS_H

#include "common/base.h"
#include "common/buf.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/pod/pod_data.h"

#define CREDENTIALS_TRIED_MAX 16 /* for one image, of the pod, of the node and of its providers each */

/* The keyring that the functions below take. Nothing is appended where there are none. What cannot be read is
 * ignored: the pull then reports the failure. `fetched` NULL: only the node's. */
void credentials_build(const struct pod *p, const struct pod_data *fetched, struct slice node_file, struct buf *out);
/* The first of them that is not there; NULL: all are. */
const char *credentials_missing(const struct pod *p, const struct pod_data *fetched);

/* Adds the `auth` of a credential provider's response to a keyring. */
void credentials_add_provided(struct buf *keyring, const struct json *auth);

/* Each label of the pattern's host is a glob. The ports are equal, and its path is a prefix of the repository's. */
bool credentials_match(struct slice pattern, const char *repository);
/* The logins to try for an image, in order: an array of CRI AuthConfig in `d`, empty where none matches. */
struct json *credentials_lookup(struct json_doc *d, struct slice keyring, const struct image_ref *ref);
/* Docker's config.json with `login` (may be NULL) for this image, and the entries of other registries, which may be
 * its mirrors. Nothing is appended where there are none. */
void credentials_authfile(struct slice keyring, const struct image_ref *ref, const struct json *login, struct buf *out);
void credentials_basic(const struct json *login, struct buf *out); /* base64 of USER:PASSWORD */

/* A sentence about the settings of the node's file that have no effect, a literal; NULL: it has none. */
const char *credentials_warning(struct slice keyring);
/* Appends " (NOTE)" to the error of a pull, whose message is shortened if necessary. */
void credentials_note(struct err *pull_error, const char *note);

#endif
