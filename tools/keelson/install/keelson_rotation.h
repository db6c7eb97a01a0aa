/* The exchange of a cluster's authorities: keelson pki rotate-ca says how far everybody shall go, and the keeper of
 * each host follows and tells when it is there. Nobody shows a certificate that somebody else does not trust yet:
 *
 *   trust: both are trusted ──▶ issue: certificates are made by the new ones ──▶ alone: the old ones are trusted no
 * more
 *
 * The ConfigMap kube-public/keelson-authorities holds, readable by nodes:
 *   id                   of the new authority: the first digits of its key's hash
 *   old, new             the Kubernetes authorities, PEM
 *   nodes, master.HOST   the step that nodes, and that master, shall take; absent: none yet
 *   done.HOST            the step that a master has taken. A node notes "ID STEP" at its Node
 *   since                when the first certificate was made by the new ones
 * The Secret kube-system/keelson-authorities holds all authorities with their keys, encrypted with backup.key, which
 * each master has. Both go with the last step.
 *
 * A witness has no certificate that the API knows. Its wish, and then what it has done, stand in the store itself:
 *   keelson/exchange/HOST   JSON: id, step, old, new as above, store-ca (old, new, cross, and the new key, sealed with
 *                           the old one); once it is done, "ID STEP" */
#ifndef TOOLS_KEELSON_ROTATION_H
#define TOOLS_KEELSON_ROTATION_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_api.h"
#include "tools/keelson/cluster/keelson_settings.h"

#define ROTATION_MAPS "/api/v1/namespaces/kube-public/configmaps"
#define ROTATION_SECRETS "/api/v1/namespaces/kube-system/secrets"
#define ROTATION_NAME "keelson-authorities"
#define ROTATION_ANNOTATION "keelson.io/authorities"
#define ROTATION_ID_DIGITS 16

enum rotation_step { ROTATION_NONE, ROTATION_TRUST, ROTATION_ISSUE, ROTATION_ALONE };
enum rotation_step rotation_step_of(struct slice name);
const char *rotation_step_name(enum rotation_step step);

/* The authorities that there are: file in pki/ without its ending, name. NULL behind the last one. */
const char *rotation_ca(size_t at, const char **ret_name);

/* What the Secret holds, as JSON by authority: old, new, key, cross; and of the store's "sealed", the key for a
 * witness, which rotation_seal adds. */
int rotation_seal(const struct cluster *c, struct json_doc *d, struct json *all, struct buf *ret, struct err *reterr);

int rotation_open(const struct cluster *c, struct slice sealed, struct json_doc *d, struct json **ret,
                  struct err *reterr);

/* What stands in the store for a witness: *ret stays empty where nothing does. */
int rotation_witness_put(const struct cluster *c, const char *host, struct slice message, struct err *reterr);
int rotation_witness_get(const struct cluster *c, const char *host, struct buf *ret, struct err *reterr);
int rotation_witness_clear(const struct cluster *c, struct err *reterr); /* all of them */

/* The keeper's part; also of the master where the command runs, which does not wait for its keeper. */
int64_t rotation_due_s(const struct cluster *c);
int rotation_follow(const struct cluster *c, struct err *reterr);

#endif
