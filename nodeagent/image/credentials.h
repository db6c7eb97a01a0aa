/* Registry credentials for a pod's images: its imagePullSecrets, then the node's config.json, then the credential
 * providers. Entries are matched and ordered as by a kubelet. Pure. Both runtimes call this before a pull. */
#ifndef NODEAGENT_IMAGE_CREDENTIALS_H
#define NODEAGENT_IMAGE_CREDENTIALS_H

#include "common/base.h"
#include "common/buf.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/pod/pod_data.h"

#define CREDENTIALS_TRIED_MAX 16 /* per image and per source (pod, node, providers) */

/* Appends the keyring that the functions below take, or nothing if there are no credentials. Unreadable entries are
 * ignored, and the pull then reports the failure. `fetched` NULL: only the node's credentials. */
void credentials_build(const struct pod *p, const struct pod_data *fetched, struct slice node_file, struct buf *out);
/* Returns the name of the first imagePullSecret that is missing, or NULL. */
const char *credentials_missing(const struct pod *p, const struct pod_data *fetched);

/* The pod's ServiceAccount, as {"uid", "annotations", "tokens": {AUDIENCE: TOKEN}, "error"}. Each member may be
 * missing. NULL: the pod has none, or no provider wants it. */
const struct json *credentials_account(struct json_doc *d, struct slice keyring);
/* Adds the `auth` of a credential provider's response to a keyring. `of_account`: the plugin got the pod's token. */
void credentials_add_provided(struct buf *keyring, const struct json *auth, bool of_account);

/* Each label of the pattern's host is a glob. The ports are equal, and its path is a prefix of the repository's. */
bool credentials_match(struct slice pattern, const char *repository);
/* The logins to try for an image, in order: an array of CRI AuthConfig in `d`, empty where none matches. */
struct json *credentials_lookup(struct json_doc *d, struct slice keyring, const struct image_ref *ref);
/* Proofs are strings that identify a pod's own credentials without revealing them: the hash of a login, and the UID
 * of its Secret or of the ServiceAccount. These return arrays of them, in `d`. */
struct json *credentials_proofs_held(struct json_doc *d, struct slice keyring, const struct image_ref *ref);
/* Those of one of the logins. There are none if it is NULL, or if every pod of the node has it. */
struct json *credentials_proofs_of(struct json_doc *d, struct slice keyring, const struct image_ref *ref,
                                   const struct json *login);
bool credentials_has_node_file(struct slice keyring);              /* with a login for any registry */
void credentials_basic(const struct json *login, struct buf *out); /* base64 of USER:PASSWORD */

/* Returns a literal that names the pod's ignored Secrets or the ignored settings of the node's config.json, or NULL. */
const char *credentials_warning(struct slice keyring);
/* Appends " (NOTE)" to the error of a pull, whose message is shortened if necessary. */
void credentials_note(struct err *pull_error, const char *note);

#endif
